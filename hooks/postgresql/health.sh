# shellcheck shell=bash disable=SC2034,SC2153,SC2154  # server.sh sets some variables, and the hooks use the others.
# What `check` and `monitor` ask a running server, and how they judge its answers.
# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/copies.sh"

# Cheap enough for every second. `read_state` parses the row.
STATE_QUERY="SELECT pg_is_in_recovery(), $POSITION, CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
  (SELECT count(*) FROM pg_stat_get_wal_senders()), pid, sender_host || ':' || sender_port,
  greatest(extract(epoch FROM now() - last_msg_receipt_time), 0)::int
  FROM (SELECT) one LEFT JOIN pg_stat_wal_receiver ON status = 'streaming'"
read_state() { IFS='|' read -r in_recovery position is_paused senders receiver upstream silence_s <<< "$1"; }

# After this long without a message, a standby tests whether the leader can still be reached.
QUIET_S=5

# With the default delay of 30 s, PostgreSQL ends such a query by itself.
REPLAY_IS_BLOCKED="EXISTS (SELECT FROM pg_stat_activity startup WHERE backend_type = 'startup' AND $STARTUP_WAITS_FOR_QUERY
  AND current_setting('max_standby_streaming_delay')::interval NOT BETWEEN '0 s' AND '30 s'
  AND coalesce(pg_last_xact_replay_timestamp(), '-infinity') < now() - interval '10 s'
  AND EXISTS (SELECT FROM pg_stat_activity WHERE xact_start < now() - interval '10 s' OR state = 'disabled'))"

# Nobody reads a slot on a former primary. On the primary, a consumer may be away until its WAL exceeds the usual amount.
# Only PostgreSQL 17 has the column `synced`, which marks its own copies of the primary's slots.
IDLE_SLOTS="SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots slot
  WHERE NOT active AND restart_lsn IS NOT NULL AND CASE WHEN pg_is_in_recovery() THEN to_jsonb(slot) ->> 'synced' IS DISTINCT FROM 'true'
    ELSE pg_current_wal_lsn() - restart_lsn >
      greatest(pg_size_bytes(current_setting('wal_keep_size')), pg_size_bytes(current_setting('max_wal_size'))) END"

# What changes slowly. The connection of a dead replica stays for a minute, but a live one replies every 10 s.
# `read_details` parses the row.
DETAILS_QUERY="SELECT CASE WHEN pg_is_in_recovery() THEN $REPLAY_IS_BLOCKED END,
  CASE WHEN pg_is_in_recovery() THEN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup') END, ($IDLE_SLOTS),
  (SELECT string_agg(substr(slot_name, 19), ' ') FROM pg_replication_slots WHERE slot_name ~ '^conclave_archived_[0-9]+\$'),
  (SELECT count(DISTINCT (client_addr, application_name)) FILTER (WHERE sync_priority > 0) || '|' || count(*) FILTER (WHERE sync_priority = 0)
    FROM pg_stat_replication WHERE state = 'streaming' AND application_name <> 'conclave' AND replay_lsn IS NOT NULL
      AND reply_time > now() - interval '15 s'),
  current_setting('synchronous_commit'), translate(current_setting('synchronous_standby_names'), chr(9) || chr(10), '  ')"
read_details() {
  IFS='|' read -r is_blocked startup idle_slots archived_timelines synchronous_count other_count commit_level standby_names <<< "$1"
  is_replaced=
  if runs_replaced_program; then is_replaced=yes; fi
}

# Prints the report's lines about --copies. A server that does not answer is judged by its files.
list_copies() {
  ((${CONCLAVE_COPIES:-1} > 1)) || return 0
  if [[ -z ${commit_level:-} ]]; then
    local level
    level=$(setting synchronous_commit)
    [[ -z $level ]] || judge_copies "$CONCLAVE_COPIES" "$level" "$(setting synchronous_standby_names)"
    return
  fi
  judge_copies "$CONCLAVE_COPIES" "$commit_level" "$standby_names"
  local had_patroni=no
  if [[ -e $data/patroni.dynamic.json ]]; then had_patroni=yes; fi
  [[ $in_recovery == t || -z $standby_names ]] || judge_replicas "$CONCLAVE_COPIES" "$synchronous_count" "$other_count" "$had_patroni"
}

# Sets `problem` if a standby's replay has stopped.
judge_replay() {
  problem=
  if [[ $is_paused == t ]]; then
    problem="the replay is paused; the server's log says why, and pg_wal_replay_resume() continues it"
  elif [[ $is_blocked == t ]]; then
    problem="a query holds up the replay; end it, or lower max_standby_streaming_delay"
  elif any_is_frozen "$startup" || { ((${silence_s:-0} >= 15)) && any_is_frozen "$receiver"; }; then
    problem="the process that receives or replays the WAL is frozen"
  fi
}

# The replay waits for queries that it would disturb. Only a lock tells which sessions those are.
end_conflicting_sessions() {
  local count
  count=$(sql "SELECT count(pg_terminate_backend(session.pid)) FROM pg_stat_activity session, pg_stat_activity startup
               WHERE startup.backend_type = 'startup' AND $STARTUP_WAITS_FOR_QUERY
                 AND session.backend_type = 'client backend' AND session.pid <> pg_backend_pid()
                 AND CASE startup.wait_event_type WHEN 'Lock' THEN session.pid IN (SELECT held.pid FROM pg_locks held
                       JOIN pg_locks wanted USING (database, relation) WHERE wanted.pid = startup.pid AND NOT wanted.granted)
                     ELSE session.state <> 'idle' END" 2> /dev/null) || return
  [[ $count == 0 ]] || say "ends $count sessions that hold up the replay"
}

# A former primary has said that it has dealt with the archive; see archive.sh.
end_archive_doubts() {
  local each
  for each in $archived_timelines; do
    run rm -f "$state/archive-doubt-$each"
    sql "SELECT pg_drop_replication_slot('conclave_archived_$each')" > /dev/null 2>&1 || true
  done
  archived_timelines=
}

# Passes the report line of each warning to the command $@.
list_warnings() {
  local note text borrowed
  if [[ -n ${idle_slots:-} ]]; then
    "$@" "warning unused replication slots keep WAL on this server: $idle_slots; drop them with pg_drop_replication_slot()"
  fi
  if [[ -n ${pid:-} ]] && has_borrowed_settings; then
    "$@" "warning runs with $borrowed, as the primary did; give all servers the same value, and restart the primary first"
  fi
  if [[ -n ${is_replaced:-} ]]; then
    "$@" "warning runs a program that has been replaced; restart the server, or use --step-down if it is the primary"
  fi
  for note in "$state"/archive-{gap,doubt-*}; do
    # Root would follow a link, and publish the first line of any file.
    if [[ -f $note && ! -L $note ]] && read -r text < "$note"; then "$@" "warning $text"; fi
  done
}
