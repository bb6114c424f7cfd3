# shellcheck shell=bash
# Carries out the plan `stream`, which also runs after a rewind or a clone; see plan.sh.

# The streaming has failed if no WAL arrives for this long.
PATIENCE_S=30

# PostgreSQL 17 needs a database to copy failover slots.
leader_conninfo() {
  printf 'host=%s port=%s' "$leader_host" "$leader_port"
  parameter user PGUSER
  printf ' dbname=postgres%s' "$connection_options"
  parameter password PGPASSWORD
  parameter application_name PGAPPNAME
}

is_fresh_copy=
start_streaming() {
  log_sizes=()
  if [[ -e $data/backup_label ]]; then is_fresh_copy=yes; fi
  set_upstream "$(leader_conninfo)"
  stop_going_alone
  prepare_slot
  if is_running && { is_on_command_line primary_conninfo || { [[ $status == ready ]] && obeys_recovery_target; }; }; then stop_server; fi
  stop_if_replaced
  start_server
  kill -HUP "$pid"
  # Mark the log last, because the leader's commits may be waiting for the reload. If this hook started the server, the log is marked already.
  ((${#log_sizes[@]} > 0)) || mark_log
}

# Sets `caught_up` and `progress`, and what `judge_replay` needs. The WAL receiver also shows `streaming` for a moment
# before it fails, so the position decides. A server that is not yet consistent answers no query.
ask_standby() {
  local row='' query="SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'
      AND sender_host = '$leader_host' AND sender_port = $leader_port AND received_tli >= $leader_timeline
      AND greatest(flushed_lsn, pg_last_wal_replay_lsn()) - '0/0' >= $leader_position),
    pg_is_wal_replay_paused(), $REPLAY_IS_BLOCKED, (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'),
    (SELECT pid FROM pg_stat_wal_receiver), (SELECT status FROM pg_stat_wal_receiver),
    pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()"
  # The open session hides errors, so a failed query is repeated with `sql` to learn the cause.
  [[ $status != ready ]] || ask_server "$query" || row=$(sql "$query" 2>&1) || refusal=${row%%$'\n'*} row=
  IFS='|' read -r caught_up is_paused is_blocked startup receiver receiver_status progress <<< "${row##*$'\n'}"
}

# A reload changes nothing if a configuration file has a syntax error.
check_reload() {
  local row cause
  ask_server "SELECT starts_with(current_setting('primary_conninfo'), 'host=$leader_host port=$leader_port ')" && [[ $row == f ]] || return 0
  cause=$(explain_ignored_reload primary_conninfo)
  [[ -z $cause ]] || fail "cannot change primary_conninfo: $cause"
}

# Called while no WAL arrives.
mend_streaming() {
  # End sessions that block the replay, because the replaying process also starts the streaming. The leader's commits may be waiting for it.
  [[ $status != ready ]] || end_conflicting_sessions || true
  [[ $status != ready ]] || check_reload
  # More WAL of the former leader may have arrived since the first plan.
  local plan
  plan=$(make_plan gather_stall)
  if [[ $plan != stream ]]; then
    carry_out "$plan"
    start_streaming
    read_clock && since=$now
  elif [[ $status == ready && -z $refusal && $receiver_status != streaming ]] && is_slot_taken; then
    stream_without_slot "another server uses it; give each machine its own primary_slot_name"
    kill -HUP "$pid"
  elif [[ -n $receiver && -z $has_reconnected ]]; then
    # The connection may be older than the leader's last restart, and would take a minute to time out.
    has_reconnected=yes
    if processes | grep -x "$receiver" > /dev/null; then kill "$receiver" || true; fi
  fi
}

await_streaming() {
  read_clock
  local caught_up progress refusal last_progress='' has_reconnected='' since=$now looked=$now
  while nap 0.05; do
    if ! is_running; then
      has_stopped_for_sizes || fail_with_log "the server has stopped"
      start_server
    fi
    refusal=
    ask_standby
    if [[ $is_paused == t ]] && is_paused_by_sizes; then
      stop_server
      start_server
      continue
    fi
    judge_replay
    [[ -z $problem || ($is_blocked == t && $caught_up != t) ]] || fail "$problem"
    if [[ $caught_up == t ]]; then break; fi
    read_clock
    if [[ $progress != "$last_progress" ]]; then
      if ((now != since)); then report progress && mark_log; fi
      last_progress=$progress since=$now looked=$now
    fi
    if ((now - since >= PATIENCE_S)); then
      [[ -z $refusal ]] || fail "cannot ask the server as PG_SUPERUSER $superuser; $advice. $refusal"
      fail_with_log "does not stream from $CONCLAVE_LEADER yet"
    fi
    if ((now - looked >= 2)); then
      if [[ $status == starting ]] && is_working; then
        since=$now
        report progress
      fi
      mend_streaming
      read_clock && looked=$now
    fi
  done
  # End a transaction on the leader. Until then, a commit that was waiting for a replica during the copy stays invisible on this server.
  [[ -z $is_fresh_copy ]] || ask_leader 'SET synchronous_commit = local; SELECT pg_current_xact_id()' &> /dev/null || true
}
