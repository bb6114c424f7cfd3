"""The twin of shard_scheduler.cc: shard_scheduler.py NAME SHARDS TTL_S EVERY_MS."""
import sys
import time

import conclave

name, count, ttl_s, every_ms = sys.argv[1], *map(int, sys.argv[2:])
with conclave.connect(ttl=ttl_s) as c, open(f"{name}.steps", "a") as steps:
    for shards in c.shards("mail", name, count=count, every=every_ms / 1000, join_delay=0.1):
        for shard in shards:
            now = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
            if shard.held:
                steps.write(f"{shard.number} {shard.fence} {now}\n")
        steps.flush()
