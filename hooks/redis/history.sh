# shellcheck shell=bash
# Keeps track of the names that Redis gives to its history, which are its replication IDs.
#
# These are the moments at which Redis 6.2 to 8 and Valkey change or forget the ID. The class Histories in
# tests/system/failover/redis_hooks_test.py tries them out on real servers.
#
#   Moment                              New ID           Earlier ID          Offset
#   REPLICAOF NO ONE on a replica,      random           in master_replid2   stays
#     and FAILOVER on its target
#   The first SYNC to a master that     random           forgotten           stays
#     has no backlog, also by
#     redis-cli --rdb
#   The backlog expires, after          random           forgotten           stays
#     repl-backlog-ttl without replicas
#   DEBUG CHANGE-REPL-ID                random           forgotten           stays
#   A partial resynchronization         the master's     in master_replid2   stays
#   A full synchronization              the master's     forgotten           the master's
#   A start from an append-only file    random           forgotten           0; Redis 8.8 restores an offset
#   A start as a replica from a dump    the dump's       forgotten           the dump's
#   A start as a master from a dump     random           in master_replid2   the dump's; 6.2 keeps neither ID nor offset
#   A start without data, or from a     random           forgotten           0
#     dump that a master without a
#     backlog has written
#
# The ID stays when a master becomes a replica, when REPLICAOF NO ONE reaches a master, and through FLUSHALL, DEBUG RELOAD
# and DEBUG LOADAOF. A server has no backlog after its start, unless it has started as a master from a dump. A master
# without a backlog does not count the bytes of its writes.

# Makes a master create its backlog, as its first replica would. This fixes the ID, and from then on the offset counts
# every write and goes into every dump. The request ends at once, and with rdb-only it never counts as a replica.
# Without `capa eof`, Redis would save a dump to disk even if its replication is diskless.
create_backlog() {
  local request attempt
  [[ ${ours[repl_backlog_active]} == 0 ]] || return 0
  "${local_cli[@]}" <<< $'replconf capa eof rdb-only 1\nsync' > /dev/null 2>&1 &
  request=$!
  for ((attempt = 0; attempt < 40 && ours[repl_backlog_active] == 0; attempt++)); do
    sleep 0.025
    ask info replication || break
    parse_info ours "$answer"
  done
  kill "$request" 2> /dev/null || true
  wait "$request" 2> /dev/null || true
  problem="cannot make Redis count its writes; the hooks need the right to run SYNC and REPLCONF"
  [[ ${ours[repl_backlog_active]} == 1 ]]
}

# Records the promoted process, the replication ID $1 that it got at the promotion, and its current replication ID.
note_names() { write_note names "${ours[run_id]} $1 ${ours[master_replid]}" || true; }

# Reports the earlier replication IDs of the history $1. An ID is reported only if no other server can have written different data under it.
report_former_histories() {
  local run first latest
  # master_replid2 identifies the same data as master_replid until the first write under the new ID.
  if [[ $1 == "${ours[master_replid]}" ]] && ((ours[master_repl_offset] < ours[second_repl_offset])); then
    report "former-history ${ours[master_replid2]}"
  fi
  [[ -s $notes.names ]] && read -r run first latest < "$notes.names" || return 0
  if [[ ${ours[master_port]:-0} != 0 ]]; then
    remove_note names
    return 0
  fi
  if [[ $run == "${ours[run_id]}" && $latest != "${ours[master_replid]}" ]]; then
    # If Redis changed its ID by itself, master_replid2 is zero or the recorded ID. Any other value means that it has followed another master.
    if [[ ${ours[master_replid2]} == *[!0]* && ${ours[master_replid2]} != "$latest" ]]; then
      remove_note names
      return 0
    fi
    latest=${ours[master_replid]}
    note_names "$first"
  fi
  if [[ $1 == "$latest" && $1 != "$first" ]]; then report "former-history $first"; fi
}
