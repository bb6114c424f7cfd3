# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# What `check` and `monitor` ask a running server, and how they judge its answers.
# shellcheck source-path=SCRIPTDIR
{
  . "${BASH_SOURCE[0]%/*}/copies.sh"
  . "${BASH_SOURCE[0]%/*}/replies.sh"
}

# The server-wide value of synchronous_commit. A setting for a role or a database may apply to this session and hide that value,
# which is then taken from the files. The view pg_settings is slow, so the monitor asks it only once for each session.
HIDES_COMMIT_LEVEL="(SELECT source IN ('global', 'database', 'user', 'database user') FROM pg_settings WHERE name = 'synchronous_commit')"
COMMIT_LEVEL="CASE WHEN $HIDES_COMMIT_LEVEL THEN coalesce((SELECT setting FROM pg_file_settings
    WHERE lower(name) = 'synchronous_commit' AND error IS NULL ORDER BY seqno DESC LIMIT 1), 'on')
  ELSE current_setting('synchronous_commit') END"

# Two columns: whether a role's or a database's setting lets this very session commit without a replica, and all roles and
# databases with such a setting.
EXEMPTIONS="SELECT concat(bool_or(coalesce(rolname, session_user) = session_user AND coalesce(datname, 'postgres') = 'postgres'), '|',
    translate(string_agg(coalesce(nullif(concat_ws(' in ', 'the role ' || rolname, 'the database ' || datname), ''), 'all roles'), ', '),
      chr(10) || '|', '  '))
  FROM pg_db_role_setting LEFT JOIN pg_authid role ON role.oid = setrole LEFT JOIN pg_database base ON base.oid = setdatabase
  WHERE rolcanlogin IS NOT FALSE
    AND EXISTS (SELECT FROM unnest(setconfig) item WHERE item ~* '^synchronous_commit=(off|local|false|no|0)\$')"

# Cheap enough for every second. `read_state` parses the row.
STATE_QUERY="SELECT pg_is_in_recovery(), $POSITION, $REPLAY_LAG, CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
  (SELECT count(*) || '|' || count(*) FILTER (WHERE sync_priority > 0) FROM pg_stat_get_wal_senders()), pid, sender_host || ':' || sender_port,
  greatest(extract(epoch FROM now() - last_msg_receipt_time), 0)::int,
  $COMMIT_LEVEL, translate(current_setting('synchronous_standby_names'), chr(9) || chr(10), '  ')
  FROM (SELECT) one LEFT JOIN pg_stat_wal_receiver ON status = 'streaming'"
read_state() {
  IFS='|' read -r in_recovery position replay_lag is_paused senders confirmers receiver upstream silence_s commit_level standby_names <<< "$1"
}

# After this long without a message, a standby tests whether the leader can still be reached.
QUIET_S=5

# A commit carries the time of the primary's clock, so its age is measured by that clock.
PRIMARY_NOW="(SELECT last_msg_send_time + (now() - last_msg_receipt_time) FROM pg_stat_wal_receiver)"

# Whether a query has blocked the replay for 10 s. A max_standby_streaming_delay of up to 30 s is ignored, as PostgreSQL then ends the query itself.
REPLAY_IS_BLOCKED="EXISTS (SELECT FROM pg_stat_activity startup WHERE backend_type = 'startup' AND $STARTUP_WAITS_FOR_QUERY
  AND current_setting('max_standby_streaming_delay')::interval NOT BETWEEN '0 s' AND '30 s'
  AND coalesce(pg_last_xact_replay_timestamp(), '-infinity') < coalesce($PRIMARY_NOW, 'infinity') - interval '10 s'
  AND EXISTS (SELECT FROM pg_stat_activity WHERE xact_start < now() - interval '10 s' OR state = 'disabled'))"

# Lists the unused slots that keep WAL. On the primary, a slot counts only once it keeps more WAL than wal_keep_size and max_wal_size.
# On a standby, every inactive slot counts, except the copies of the primary's slots that PostgreSQL 17 marks as `synced`.
IDLE_SLOTS="SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_get_replication_slots() slot
  WHERE NOT active AND restart_lsn IS NOT NULL AND CASE WHEN pg_is_in_recovery() THEN to_jsonb(slot) ->> 'synced' IS DISTINCT FROM 'true'
    ELSE pg_current_wal_lsn() - restart_lsn >
      greatest(pg_size_bytes(current_setting('wal_keep_size')), pg_size_bytes(current_setting('max_wal_size'))) END"

# The first error in the configuration files. This skips two false errors: a value that only needs a restart, and a value that only
# this session refuses, because the session is in a transaction or its database lacks the named object.
SETTINGS_ERROR="SELECT (SELECT translate(sourcefile || ', line ' || sourceline || ': ' || error, chr(10), ' ') FROM pg_file_settings file
  WHERE error IS NOT NULL AND sourcefile IS NOT NULL AND concat(name, '=', setting) !~* '^default_(tablespace|text_search_config|table_access_method)=.'
    AND concat(name, '=', setting) !~* '^transaction_(isolation=(serializable|repeatable read|read uncommitted)|deferrable=(on|off|true|false))\$'
    AND (SELECT context FROM pg_settings WHERE name = lower(file.name)) IS DISTINCT FROM 'postmaster' ORDER BY seqno LIMIT 1)"

# Prints why the running server ignores the files' value of the setting $1, if the cause is known.
explain_ignored_reload() {
  if is_on_command_line "$1"; then echo "$1 is on the server's command line"; else sql "$SETTINGS_ERROR" 2> /dev/null || true; fi
}

# The name under which a standby connects. It is empty for a standby that is delayed on purpose.
REPLICA_NAME="CASE WHEN pg_is_in_recovery() AND current_setting('recovery_min_apply_delay') = '0' THEN coalesce(
  btrim(substring(current_setting('primary_conninfo') FROM 'application_name=(''[^'']*''|[^ ]+)'), chr(39)),
  nullif(current_setting('cluster_name'), ''), 'walreceiver') END"

# Queries the state that changes slowly. `read_details` parses the row. It calls functions, which cost less than the corresponding views.
DETAILS_QUERY="SELECT CASE WHEN pg_is_in_recovery() THEN $REPLAY_IS_BLOCKED END,
  CASE WHEN pg_is_in_recovery() THEN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup') END, ($IDLE_SLOTS),
  (SELECT string_agg(substr(slot_name, 19), ' ') FROM pg_get_replication_slots() WHERE slot_name ~ '^conclave_archived_[0-9]+\$'),
  (SELECT count(DISTINCT (client_addr, application_name)) FILTER (WHERE sync_priority > 0) || '|' || count(*) FILTER (WHERE sync_priority = 0)
    || '|' || concat(translate(min(format('\"%s\" at %s', application_name, host(client_addr))) FILTER (WHERE sync_priority = 0), '|', ' '))
    FROM $LIVE_REPLICAS), ($LAST_REPLIES), ($EXEMPTIONS),
  (SELECT count(*) || '|' || concat(translate(min((SELECT application_name FROM pg_stat_get_activity(sender.pid))), '|', ' ')) FROM pg_stat_get_wal_senders() sender
    WHERE sync_priority > 0 AND NOT $IS_STANDBY),
  (SELECT count(*) FROM pg_get_replication_slots() WHERE active AND slot_type = 'logical'),
  CASE WHEN pg_is_in_recovery() THEN (pg_stat_get_wal_receiver()).received_tli
    ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int END,
  extract(epoch FROM pg_conf_load_time()), current_setting('wal_level'), current_setting('max_wal_senders')::int >= 2, current_setting('listen_addresses'), $REPLICA_NAME"
read_details() {
  local replies
  IFS='|' read -r is_blocked startup idle_slots archived_timelines synchronous_count other_count other_name replies is_exempt exempted \
    foreign_count foreign_name consumers own_timeline reloaded_at wal_level has_senders listens replica_name <<< "$1"
  note_replies "$replies"
  is_replaced=
  if runs_replaced_program; then is_replaced=yes; fi
}

# While the primary goes on alone, this prints how many replicas could acknowledge a commit under the operator's own setting.
list_future_acknowledgers() {
  local row each fields count=0 live=${LIVE_REPLICAS/"$NO_REPLIES"/$old_replies}
  if [[ -n ${commit_level:-} ]] && ask_server "SELECT concat(translate((SELECT setting FROM pg_file_settings
        WHERE lower(name) = 'synchronous_standby_names' AND name <> '${ALONE_LINE%% *}' ORDER BY seqno DESC LIMIT 1), chr(9) || chr(10), '  '),
      ' ', (SELECT string_agg(chr(9) || application_name, '') FROM (SELECT DISTINCT client_addr, application_name FROM $live) live))"; then
    IFS=$'\t' read -ra fields <<< "$row"
    # If the operator has set no synchronous_standby_names, no commit will wait for a replica.
    [[ ${fields[0]:-} == *[!\ ]* ]] || return 0
    for each in "${fields[@]:1}"; do
      if names_replica "${fields[0]}" "$each"; then count=$((count + 1)); fi
    done
  fi
  echo "acknowledgers $count"
}

# Whether the primary's commits hang because too few synchronous replicas are connected. Call read_state and read_details first.
lacks_acknowledgers() { [[ $in_recovery == f && -n $standby_names ]] && ((synchronous_count < ${CONCLAVE_COPIES:-1} - 1)); }

# Whether this replica's name may be missing from the leader's synchronous_standby_names by mistake. Such a replica acknowledges no
# commit. A name that is set with PGAPPNAME counts as deliberate. Call read_state and read_details first.
may_be_left_out() {
  ((${CONCLAVE_COPIES:-1} > 1)) && [[ -z ${PGAPPNAME:-} && -n $replica_name ]] && ! names_replica "$standby_names" "$replica_name"
}

# Whether the primary should fail its check to cause a failover, because its program was replaced. dpkg restarts only a server that
# Debian's unit has started. The failover must lose no commit, and leave enough copies. Call read_state and read_details first.
should_make_way() {
  [[ -n $is_replaced ]] && ((${CONCLAVE_COPIES:-1} >= 2 && senders >= CONCLAVE_COPIES)) && ! is_being_installed &&
    ! is_alone "$standby_names" && [[ -z $(judge_copies "$CONCLAVE_COPIES" "$commit_level" "$standby_names") ]]
}

# Prints the report's lines about --copies. A server that does not answer is judged by its files. The running server may have
# other settings than its files, so the files can only show that there are too few copies.
# $2, if given, is an upper limit for the number.
list_copies() {
  local role=$1 wanted=${CONCLAVE_COPIES:-1} level=${commit_level:-} names=${standby_names:-} copies named_replicas
  if [[ -z $level ]]; then
    ((wanted > 1)) && level=$(setting synchronous_commit) && [[ -n $level ]] || return 0
    names=$(setting synchronous_standby_names)
  fi
  count_copies "$level" "$names"
  if [[ $role == leader && -n ${commit_level:-} ]] && ((copies > 1)) && is_order_undone "$names"; then
    echo "warning does not go on alone any more, because synchronous_standby_names has been set again; commits wait for a replica" \
      "unless you repeat --go-alone [not_alone]"
  fi
  if is_alone "$names"; then
    copies=1
    if [[ $role == leader ]] && ((wanted > 1)); then list_future_acknowledgers; fi
  elif ((copies < wanted)); then
    judge_copies "$wanted" "$level" "$names"
  elif [[ -n ${commit_level:-} ]] && ((wanted > 1 && copies - foreign_count < wanted)); then
    echo "warning [foreign_stream] \"$foreign_name\" confirms commits but is no replica, so a crash can leave no primary;" \
      "let synchronous_standby_names match only the candidates"
  elif [[ -n ${commit_level:-} && -n $exempted ]] && ((wanted > 1)); then
    # Sessions that turn synchronous_commit off have accepted the risk. But while replicas are missing, their commits have only one copy.
    if lacks_acknowledgers; then
      copies=1
      echo "warning [commits_alone] too few replicas are connected, and commits go on without them, because synchronous_commit is off for $exempted"
    elif [[ $is_exempt == t ]]; then
      echo "warning [async_commits] a failover can lose the last commits, because synchronous_commit is off for $exempted"
    fi
  fi
  copies=$((copies > ${foreign_count:-0} ? copies - ${foreign_count:-0} : 1))
  if [[ $role == leader ]] && [[ -n ${commit_level:-} || $copies -lt $wanted ]]; then
    echo "copies $((copies < ${2:-copies} ? copies : ${2:-copies}))"
  fi
  ((wanted > 1)) && [[ -n ${commit_level:-} ]] && ! is_alone "$names" || return 0
  local had_patroni=no
  if [[ -e $data/patroni.dynamic.json ]]; then had_patroni=yes; fi
  [[ $in_recovery == t || -z $standby_names ]] || judge_replicas "$CONCLAVE_COPIES" "$synchronous_count" "$other_count" "$had_patroni" "$other_name"
}

# Sets `problem` if no replica could follow this server. Call read_details first.
judge_settings() {
  problem=
  if [[ $wal_level == minimal ]]; then
    problem="set wal_level = replica, and restart the server"
  elif [[ $has_senders != t ]]; then
    problem="set max_wal_senders to 10, and restart the server"
  elif [[ -z $listens ]] || [[ $listens == localhost && ! ${CONCLAVE_VALUE:-localhost} =~ ^(localhost|127\.|\[::1\]) ]]; then
    problem="add this machine's address to listen_addresses, and restart the server"
  fi
}

# Fails for a standby with recovery_min_apply_delay, because a promotion would apply the delayed WAL at once. A former primary that has
# not followed another server yet has no delayed WAL, and passes.
check_not_delayed() {
  local name=recovery_min_apply_delay delay=
  [[ -e $data/standby.signal && ! -e $state/has-led ]] || return 0
  may_set $name || { is_running && is_on_command_line $name; } || return 0
  if is_running; then delay=$(running_setting $name); fi
  [[ ${delay:-$(setting $name)} =~ ^0?$ ]] || fail "has $name, and must not be promoted; give its candidate --never-lead, or remove that setting"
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

# Terminates the sessions that block the replay. The blocking sessions can be identified only if the conflict is about a lock.
end_conflicting_sessions() {
  local row
  ask_server "SELECT count(pg_terminate_backend(session.pid)) FROM pg_stat_activity session, pg_stat_activity startup
              WHERE startup.backend_type = 'startup' AND $STARTUP_WAITS_FOR_QUERY
                AND session.backend_type = 'client backend' AND session.pid <> pg_backend_pid()
                AND CASE startup.wait_event_type WHEN 'Lock' THEN session.pid IN (SELECT held.pid FROM pg_locks held
                      JOIN pg_locks wanted USING (database, relation) WHERE wanted.pid = startup.pid AND NOT wanted.granted)
                    ELSE session.state <> 'idle' END" || return
  [[ $row == 0 ]] || say "ends $row sessions that hold up the replay"
}

# Ends the warnings about a gap in the archive, once the former primary has archived its last WAL; see archive.sh.
end_archive_doubts() {
  local each
  for each in $archived_timelines; do
    run rm -f "$state/archive-doubt-$each"
    sql "SELECT pg_drop_replication_slot('conclave_archived_$each')" > /dev/null 2>&1 || true
  done
  archived_timelines=
}

# Sets `obstacles` to whatever would keep a later hook from working, apart from errors in the configuration files.
obstacles=()
find_obstacles() {
  local name line unit=postgresql@${cluster/\//-}.service changed=(primary_conninfo primary_slot_name)
  obstacles=()
  if ((${CONCLAVE_COPIES:-1} > 1)); then changed+=(synchronous_standby_names); fi
  for name in "${changed[@]}"; do
    if is_on_command_line "$name"; then obstacles+=("$name is on the server's command line, where the hooks cannot change it; move it to a file [command_line]"); fi
  done
  # Root can write to any file, unless the file is immutable or on a read-only mount.
  if ((EUID == 0)) && [[ -e $data/postgresql.auto.conf && ! -w $data/postgresql.auto.conf ]]; then
    obstacles+=("the hooks cannot change $data/postgresql.auto.conf; make it writable [read_only_settings]")
  fi
  [[ -n $cluster ]] || return 0
  if [[ -r ${config%/*}/start.conf ]]; then
    while read -r line _; do
      if [[ $line == disabled ]]; then obstacles+=("the hooks cannot start the server; write manual or auto into ${config%/*}/start.conf [start_disabled]"); fi
    done < "${config%/*}/start.conf"
  fi
  if ((EUID == 0)) && [[ /etc/systemd/system/$unit -ef /dev/null || /run/systemd/system/$unit -ef /dev/null ]]; then
    obstacles+=("the hooks cannot start the server; run systemctl unmask $unit [unit_masked]")
  fi
}

# Such a server may still have the only copy of a commit. A leader that reported this would hand over unasked.
is_last_resort() { [[ $role != leader && (-e $state/lacks-rule || -e $state/rebuild) ]]; }

# Passes the report lines with facts and warnings to the command $@.
list_warnings() {
  local note kind text borrowed
  if ((${CONCLAVE_HOOK_PROTOCOL:-0} >= 3)); then
    "$@" "position-unit bytes"
    [[ -z ${own_timeline:-} ]] || "$@" "fact timeline $own_timeline"
    case $role:${in_recovery:-} in none:t) "$@" "acts-as follower" ;; none:f) "$@" "acts-as leader" ;; esac
  fi
  # The first on-follower drops the slots that the leader has replaced.
  if [[ -n ${idle_slots:-} && ($role != none || -n $remembered) ]]; then
    "$@" "warning unused replication slots keep WAL on this server: $idle_slots; drop them with pg_drop_replication_slot() [idle_slots]"
  fi
  if [[ -n ${pid:-} ]] && has_borrowed_settings; then
    "$@" "warning runs with $borrowed, as the primary did; give all servers the same value, and restart the primary first [borrowed_settings]"
  fi
  if [[ -n ${is_replaced:-} ]]; then
    "$@" "warning runs a program that has been replaced; restart the server, or use --step-down if it is the primary [program_replaced]"
  fi
  if [[ -n ${settings_error:-} ]]; then
    "$@" "warning $settings_error; correct that, or the server may ignore a reload and fail to start [bad_settings]"
  fi
  if [[ $role == leader && -e $state/rebuild ]]; then
    "$@" "warning [rebuild_asked] would be cloned after its term; delete $state/rebuild unless you want that"
  fi
  for text in "${obstacles[@]}"; do "$@" "warning $text"; done
  for note in "$state"/{left-out,lost-slots,archive-gap,archive-doubt-*}; do
    # Skip symbolic links below. Otherwise root could be made to publish the first line of any file.
    kind=${note##*/}
    kind=${kind/#archive-doubt-*/archive-doubt}
    if [[ -f $note && ! -L $note ]] && read -r text < "$note"; then "$@" "warning [${kind//-/_}] $text"; fi
  done
}
