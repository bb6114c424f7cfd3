#!/bin/sh
# --on-follower: makes Redis a replica of the leader, whose value is HOST:PORT. A replica drops its
# data for its master's, so those that the leader lacks are saved first, beside Redis's own dump.
set -eu
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

host=${CONCLAVE_LEADER%:*} port=${CONCLAVE_LEADER##*:}
host=${host#\[}
host=${host%\]}
ours=$(redis info)
theirs=$(redis -h "$host" -p "$port" info replication)
field() { printf '%s\n' "$1" | sed -n "s/^$2:\([-0-9a-f]*\).*/\1/p"; }

# The leader goes on with our history, or has left it at a later point than ours.
leader_has_our_data() {
  history=$(field "$ours" master_replid)
  [ "$history" = "$(field "$theirs" master_replid)" ] || {
    [ "$history" = "$(field "$theirs" master_replid2)" ] &&
      [ "$(field "$ours" master_repl_offset)" -lt "$(field "$theirs" second_repl_offset)" ]
  }
}

if [ "${ours#*:keys=}" != "$ours" ] && ! leader_has_our_data; then
  dump=$(redis config get dir | tail -n 1)/$(redis config get dbfilename | tail -n 1)
  # By this name a repeated hook finds its copy. But a master without replicas counts no writes.
  copy=$dump.saved-$(field "$ours" master_replid)-$(field "$ours" master_repl_offset)
  if [ ! -e "$copy" ] || [ "${ours#*role:master}" != "$ours" ]; then
    trap 'rm -f "$dump.saving"' EXIT
    # What a killed hook has left may be a link to the dump.
    rm -f "$dump.saving"
    (umask 077 && : >"$dump.saving")
    # Without the time limit of redis(): this takes long.
    redis-cli -e -p "${REDIS_PORT:-6379}" save >/dev/null
    # Redis never writes into a dump, so a link is a copy that takes neither time nor room.
    ln -f "$dump" "$dump.saving" 2>/dev/null || (umask 077 && cp "$dump" "$dump.saving")
    sync "$dump.saving"
    mv "$dump.saving" "$copy"
  fi
  echo "had data that $CONCLAVE_LEADER lacks; they are in $copy"
fi
redis replicaof "$host" "$port" >/dev/null
echo "is a replica of $CONCLAVE_LEADER"
