#!/bin/sh
# --priority-from: the replica that has received most is the best successor.
set -eu
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

replication master_repl_offset
