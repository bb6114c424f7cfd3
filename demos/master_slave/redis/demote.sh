#!/bin/sh
# --on-demote: stops the writes, waits until the replicas have them all, and makes Redis a replica
# of nobody. If a replica stays behind, this fails and is repeated; the writes stay stopped.
set -eu
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

# First, since time is short on a machine that is cut off.
if ! answer=$(redis config set min-replicas-to-write 1000 2>&1); then
  # A Redis that does not run takes no writes, and starts as a replica. A frozen one may thaw.
  case $answer in
    *"Connection refused"*) exit 0 ;;
    *) exit 1 ;;
  esac
fi
info=$(redis info replication)
case $info in
  *role:master*)
    replicas=${info#*connected_slaves:}
    replicas=${replicas%%[!0-9]*}
    # WAIT is about what its own connection has sent to the replicas, hence the PUBLISH.
    answers=$(printf 'publish demotion now\nwait %s 2000\n' "$replicas" | redis)
    [ "${answers##*[!0-9]}" -ge "$replicas" ]
    redis replicaof 127.0.0.1 0 >/dev/null
    ;;
esac
echo "is demoted"
