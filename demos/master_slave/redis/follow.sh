#!/bin/sh
# --on-follower: makes Redis a replica of the leader, whose value is HOST:PORT.
set -eu
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

redis replicaof "${CONCLAVE_LEADER%:*}" "${CONCLAVE_LEADER##*:}" >/dev/null
echo "is a replica of $CONCLAVE_LEADER"
