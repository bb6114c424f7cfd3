#!/bin/sh
# --on-demote: stops the writes, waits until the replicas have them all, and makes Redis a replica
# of nobody. If a replica stays behind, this fails and is repeated; the writes stay stopped.
set -eu
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

if ! answer=$(redis ping 2>&1); then
  # A Redis that does not run takes no writes, and starts as a replica. A frozen one may thaw.
  case $answer in
    *"Connection refused"*) exit 0 ;;
    *) exit 1 ;;
  esac
fi
role=$(replication role)
if [ "$role" = master ]; then
  redis config set min-replicas-to-write 1000 >/dev/null
  replicas=$(replication connected_slaves)
  # WAIT is about what its own connection has sent to the replicas, hence the PUBLISH.
  confirmed=$(printf 'publish demotion now\nwait %s 1000\n' "$replicas" | redis | tail -n 1)
  [ "${confirmed:--1}" -ge "$replicas" ]
  redis replicaof 127.0.0.1 0 >/dev/null
fi
echo "takes no more writes"
