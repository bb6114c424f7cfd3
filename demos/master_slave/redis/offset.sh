#!/bin/sh
# --priority-from: the replica that has received most is the best successor.
redis-cli -p "${REDIS_PORT:-6379}" info replication | sed -n 's/^master_repl_offset:\([0-9]*\).*/\1/p'
