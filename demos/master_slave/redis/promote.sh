#!/bin/sh
# --on-leader: makes Redis the master. It takes writes only while a replica follows it, so it stops
# by itself if it thaws after its replicas have turned to another.
set -eu
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

redis config set min-replicas-to-write 1 min-replicas-max-lag 3 >/dev/null
redis replicaof no one >/dev/null
echo "is master, with fence $CONCLAVE_FENCE"
