# shellcheck shell=bash
# Does this server take writes as the primary, and could it follow each of the others? Open connections outlast a new password or
# a new pg_hba.conf, so every test here logs in anew. periodic.sh runs the tests.
# shellcheck source-path=SCRIPTDIR
{
  . "${BASH_SOURCE[0]%/*}/commands.sh"
  . "${BASH_SOURCE[0]%/*}/drift.sh"
}

# Whether the server is read-only by default, with no role or database exempted. This reads the files, as the hooks' session overrides the setting.
IS_READ_ONLY="(SELECT setting ~* '^(on|t|y|1)' FROM pg_file_settings WHERE lower(name) = 'default_transaction_read_only' ORDER BY seqno DESC LIMIT 1)
  AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setconfig::text ~* 'default_transaction_read_only=(of|f|n|0)')"

# The oldest file that waits for the archiver. If the archiver hangs or its command is missing, no failure is counted, but this file stays the same.
WAITING_FILE="SELECT replace(min(name), '.ready', '') FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'
  AND coalesce(last_archived_time < now() - interval '10 s', true)"

# Two columns: the slots in use that exist only here, and the slots that the replicas should have copies of.
# The hooks create the slots of replicas on each primary, but not those of programs that only store the WAL.
SLOTS_IN_USE="SELECT concat(string_agg(slot_name, ', ' ORDER BY slot_name) FILTER (WHERE NOT is_copied), '|',
    string_agg(slot_name, ' ' ORDER BY slot_name) FILTER (WHERE is_copied))
  FROM pg_replication_slots slot, LATERAL (SELECT to_jsonb(slot) @> '{\"failover\": true}'
    OR slot_type = 'physical' OR current_setting('shared_preload_libraries') ~ 'pg_failover_slots') kind (is_copied)
  WHERE active AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' AND (slot_type = 'logical'
    OR active_pid IN (SELECT pid FROM pg_stat_replication WHERE write_lsn IS NOT NULL AND replay_lsn IS NULL AND application_name <> 'pg_basebackup'))"

# Settings that may contain any character. They are separated by the character 31, and 30 stands for the end of a line.
FREE_TEXTS="translate(concat_ws(chr(31), current_setting('cluster_name'), current_setting('restore_command'),
  current_setting('recovery_end_command'), CASE WHEN pg_is_in_recovery() AND current_setting('archive_mode') = 'on'
    AND coalesce(current_setting('archive_library', true), '') = '' THEN current_setting('archive_command') ELSE '' END,
  CASE WHEN current_setting('ssl')::bool THEN concat_ws(chr(31), current_setting('ssl_cert_file'), current_setting('ssl_key_file'),
    current_setting('ssl_ca_file'), current_setting('ssl_crl_file')) END), chr(10), chr(30))"

# A line of pg_hba.conf that PostgreSQL cannot parse has no type. The column `error` also has remarks about lines that can never match.
READINESS_QUERY="SELECT pg_is_in_recovery(), $IS_READ_ONLY, (SELECT min(line_number) FROM pg_hba_file_rules WHERE type IS NULL),
  current_setting('archive_mode'), ($WAITING_FILE), last_failed_wal, (SELECT count(*) FROM pg_stat_get_wal_senders() WHERE sync_priority > 0),
  current_setting('recovery_min_apply_delay'), $FREE_TEXTS FROM pg_stat_get_archiver()"

# The settings that a reload would change, of those that a failover depends on.
UNLOADED_SETTINGS="SELECT string_agg(name, ', ' ORDER BY name) FROM pg_settings LEFT JOIN (SELECT DISTINCT ON (1) lower(name) AS name, setting AS wanted
    FROM pg_file_settings WHERE error IS NULL ORDER BY 1, seqno DESC) files USING (name)
  WHERE name ~ '^(synchronous_standby_names|restore_command|recovery_end_command|ssl|ssl_.*_file)\$' AND source <> 'command line'
    AND CASE name WHEN 'ssl' THEN setting::bool <> coalesce(wanted, boot_val)::bool ELSE setting <> coalesce(wanted, boot_val) END"

# A rule's hash covers its map. pg_ident.conf is read only for a rule that has a map, because a site may lack that file.
HASHED_RULES="SELECT *, row_number() OVER () AS place, hashtext(concat(type, database, user_name, address, netmask, auth_method, options,
    CASE WHEN options::text ~ 'map=' THEN ARRAY(SELECT (sys_name, pg_username) FROM pg_ident_file_mappings WHERE 'map=' || map_name = ANY (options)) END)) AS hash
  FROM pg_hba_file_rules"

# The roles of the hooks' user, in pg_hba.conf's syntax. pg_has_role() would not do, because it counts a superuser as a member of every role.
OWN_ROLES="ARRAY(WITH RECURSIVE own (id) AS (SELECT oid FROM pg_roles WHERE rolname = session_user
  UNION SELECT roleid FROM pg_auth_members JOIN own ON member = id) SELECT '+' || pg_get_userbyid(id) FROM own)"

# Prints the condition that the rule's column $1 has the name $2, or one of the further words $3. Since version 16, a slash begins a pattern.
print_match() {
  echo "EXISTS (SELECT FROM unnest($1) word WHERE CASE WHEN word LIKE '/%' AND current_setting('server_version_num')::int >= 160000
    THEN $2 ~ substr(word, 2) ELSE word IN ('all', $2) OR word = ANY ($3) END)"
}

# The columns are those that `test_reload` reads. Rules for the loopback addresses count only if the candidates are on one machine.
print_reload_query() {
  local is_own same="CASE WHEN session_user = 'postgres' THEN '{sameuser,samerole,samegroup}'::text[]
    WHEN '+postgres' = ANY ($OWN_ROLES::text[]) THEN '{samerole,samegroup}' END"
  is_own="type = 'local' AND $(print_match database "'postgres'" "$same") AND $(print_match user_name session_user::text "$OWN_ROLES::text[]")"
  local replicates="type <> 'local' AND 'replication' = ANY (database) AND (user_name && ARRAY['all', '${PGUSER//\'/\'\'}'] OR user_name::text ~ '[+/]')"
  [[ ${CONCLAVE_VALUE:-} =~ ^(localhost|127\.|\[::1\]) ]] || replicates+=" AND concat(address) NOT IN ('127.0.0.1', '::1')"
  echo "SELECT ($UNLOADED_SETTINGS), extract(epoch FROM pg_conf_load_time()), count(type) = count(*),
    (array_agg(hash ORDER BY place) FILTER (WHERE $is_own))[1], string_agg(hash || ',', '' ORDER BY place) FILTER (WHERE $replicates), sum(hash * place),
    concat_ws('|', current_setting('hba_file'), current_setting('ident_file'), string_agg(DISTINCT to_jsonb(rules) ->> 'file_name', '|')) FROM ($HASHED_RULES) rules"
}

# Warns of configuration changes that are not loaded yet, because a failover would load them untested. PostgreSQL does not show its loaded rules, so
# this records the hashes of the files' rules whenever no file is newer than the last reload. $1 may be the query's result.
test_reload() {
  local settings loaded_at parses own replication all files noted_at='' noted_own='' noted_replication='' noted_all=''
  IFS='|' read -r settings loaded_at parses own replication all files <<< "${1:-$(PGAPPNAME=conclave sql "$(print_reload_query)" 2> /dev/null)}"
  [[ -z $settings ]] || finding 5 "a failover would load an untested change of $settings; reload PostgreSQL there now [unloaded_settings]"
  [[ $parses == t ]] || return 0
  rules_hash=$all
  IFS='|' read -ra files <<< "$files"
  { IFS='|' read -r noted_at noted_own noted_replication noted_all < "$state/loaded-rules"; } 2> /dev/null || noted_own=$own
  if [[ $loaded_at != "$noted_at" && -z $(run find -L "${files[@]}" -newerct "@$loaded_at" ! -newerct now 2> /dev/null) ]]; then
    write_file "$state/loaded-rules" <<< "$loaded_at|$own|$replication|$all" 2> /dev/null || true
  # A rule appended after the loaded rules locks nobody out. If the loaded rules are unknown, warn only if the file has no rule for replication.
  elif [[ ($own != "$noted_own" && $all != "$noted_all") || $replication != "$noted_replication"* ]] || [[ -z $noted_at && -z $replication && ${#peers[@]} != 0 ]]; then
    finding 5 "a failover would load untested rules for replication or the hooks from pg_hba.conf or pg_ident.conf; reload PostgreSQL there now [unloaded_rules]"
  elif [[ $all != "$noted_all" ]]; then
    finding 0 "note: pg_hba.conf or pg_ident.conf has changed since the last reload; reload PostgreSQL there, or a failover will [unloaded_files]"
  fi
}

test_primary() {
  local copies named_replicas row stranded slots=("$data"/pg_replslot/*)
  count_copies "${commit_level:-}" "${standby_names:-}"
  # Conclave itself reports fewer replicas than --copies needs.
  if ((replicas < copies - 1 && replicas >= ${CONCLAVE_COPIES:-1} - 1)); then
    finding 15 "takes no writes, because synchronous_standby_names waits for $named_replicas replicas, and $replicas of those are connected;" \
      "bring a replica back, or correct that setting [writes_wait]"
  fi
  [[ -e ${slots[0]} ]] && row=$(sql "$SLOTS_IN_USE" 2> /dev/null) || return 0
  IFS='|' read -r stranded failover_slots <<< "$row"
  [[ -z $stranded ]] || finding 0 "a failover would strand the consumers of these slots: $stranded; use the failover slots of" \
    "PostgreSQL 17, or be ready to create the slots again on the next primary [stranded_consumers]"
}

test_slot_copies() {
  local each copied
  copied=$(ask_leader "SELECT string_agg(slot_name, ' ') FROM pg_replication_slots WHERE NOT temporary AND wal_status IS DISTINCT FROM 'lost'
                         AND to_jsonb(pg_replication_slots) ->> 'invalidation_reason' IS NULL AND (slot_type = 'physical'
                           OR current_setting('shared_preload_libraries') ~ 'pg_failover_slots' OR to_jsonb(pg_replication_slots) ->> 'synced' = 'true'
                             AND current_setting('sync_replication_slots', true) = 'on' AND current_setting('hot_standby_feedback') = 'on')" 2> /dev/null) || return 0
  for each in $failover_slots; do
    [[ " $copied " == *" $each "* ]] || finding 30 "a failover to $1 would strand the slot $each; for a logical slot, set sync_replication_slots," \
      "hot_standby_feedback and primary_slot_name there; create a physical one there too [stranded_slot]"
  done
}

# Prints a value that changes when somebody changes the password, in the password file or with ALTER ROLE.
print_password_version() {
  stat -Lc %z "${PGPASSFILE:-${HOME:-}/.pgpass}" 2> /dev/null || true
  sql "SELECT xmin FROM pg_authid WHERE rolname = '${PGUSER//\'/\'\'}'" 2> /dev/null || true
}

# $1 is the other server, $2 this server's role, and $3 what `ask_all_servers` has got from the other server, if anything.
test_peer() {
  local problem peer_archive_mode peer_names own_name test=login:${1//[[:space:]]/_}
  if [[ -n ${postponed[$test]:-} ]] && is_postponed "$test" "$2 ${password_version:=$(print_password_version)}"; then return 0; fi
  if ! try_replication "$1" "$3"; then
    # Wait before warning, because a dead server soon leaves the list of peers. While the election is paused, a stopped peer may be deliberate.
    [[ $2 != none || ! $problem =~ Connection\ refused|system\ is ]] || return 0
    if is_passing_error "$problem"; then
      finding 20 "$problem [peer_unreachable]"
    elif [[ $problem == *'password authentication failed'* ]]; then
      # Retry rarely, because the peer may log each failure twice, with and without TLS. A changed password triggers a new test at once.
      postpone "$test" "$2 ${password_version:=$(print_password_version)}" '' "$POSTPONEMENT_MAX_S" "$problem [cannot_follow]"
    elif [[ $problem == *'authentication failed'* ]]; then
      postpone_failure "$test" "$2 ${password_version:=$(print_password_version)}" "$problem [cannot_follow]"
    else
      # Any other refusal is usually fixed on the other host, and only a new login can detect the fix. So keep retrying.
      postpone "$test" "$2 ${password_version:=$(print_password_version)}" 50 "$TEST_INTERVAL_S" "$problem [cannot_follow]"
    fi
    return 0
  fi
  end_postponement "$test"
  find_own_name "$cluster_name"
  # Do not warn about a delayed replica, or one whose PGAPPNAME is also missing from its own synchronous_standby_names. Both are deliberate.
  if ((${CONCLAVE_COPIES:-1} > 1)) && [[ -n $peer_names && $delay == 0 && ! -e $state/left-out ]] && ! names_replica "$peer_names" "$own_name" &&
    { [[ -z ${PGAPPNAME:-} ]] || names_replica "${standby_names:-}" "$own_name"; }; then
    finding 5 "could acknowledge no commit of $1; add \"$own_name\" to synchronous_standby_names there [not_named]"
  elif [[ $is_standby == f ]] && { [[ $peer_names != "${standby_names:-}" ]] || ! names_replica "$peer_names" "$own_name"; }; then
    would_get_acknowledgers "$1" || finding 15 "$problem [few_acknowledgers]"
  fi
  if [[ $is_standby == f && $archive_mode != off && $peer_archive_mode == off ]]; then
    finding 5 "a failover to $1 would end the archiving; set archive_mode and archive_command there, and restart that server [no_archiving]"
  fi
  reached_peers+=" $1"
  [[ -z $failover_slots ]] || test_slot_copies "$1"
}

# Starting psql costs as much as a login, so one psql visits all servers while nothing is wrong. Sets `row` and `reload_row` to this server's
# answers, and `answers` to those of the peers. If this fails, separate logins find the cause.
ask_all_servers() {
  local each lines options=${connection_options//\\/\\\\} commands=()
  for each in "${!found_since[@]}"; do [[ $each == note:* ]] || return 1; done
  for each in "${peers[@]}"; do
    parse_value "$each" || return 1
    commands+=("\\connect -reuse-previous=off 'host=$value_host port=$value_port ${options//\'/\'\'} $AS_RECEIVER'"
      'SHOW archive_mode' 'SHOW synchronous_standby_names')
  done
  each=$(PGAPPNAME=conclave sql "${reload_query:-$(print_reload_query)}" "$READINESS_QUERY" "${commands[@]}" '\echo end' 2> /dev/null) || return 1
  mapfile -t lines <<< "$each"
  ((${#lines[@]} == 2 * ${#peers[@]} + 3)) || return 1
  reload_row=${lines[0]} row=${lines[1]}
  for each in "${!peers[@]}"; do answers+=("${lines[*]:2*each+2:2}"); done
}

# The arguments are the files for TLS, without which the server does not start. While nothing is wrong, one program tests everything.
test_files() {
  local each files=() writable=(-d /) readable=()
  if [[ -d $state ]]; then writable=(-w "$data" -a -w "$state" -a -w "${data%/*}"); fi
  for each; do
    [[ $each != [!/]* ]] || each=$data/$each
    if [[ -n $each ]]; then files+=("$each") readable+=(-a -r "$each"); fi
  done
  ! run test "${writable[@]}" "${readable[@]}" || return 0
  run test "${writable[@]}" || finding 5 "could not change its role; let $owner write in $data, $state and ${data%/*} [not_writable]"
  for each in "${files[@]}"; do
    run test -r "$each" || finding 5 "would not start again; let $owner read $each [unreadable_file]"
  done
}

# Call is_running first.
test_readiness() {
  local row reload_row='' each texts is_standby is_read_only bad_line archive_mode waiting failed replicas delay cluster_name failover_slots='' password_version='' answers=()
  local rules_hash='' reached_peers=''
  note_saved_directories
  as_owner=(timeout --foreground 20 "${as_owner[@]}")
  connection_options=$(list_connection_options)
  if ! ask_all_servers && ! row=$(PGAPPNAME=conclave PGCONNECT_TIMEOUT=15 sql "$READINESS_QUERY" 2>&1); then
    finding 15 "refuses a new connection of the hooks; check max_connections, and the local lines of pg_hba.conf: ${row%%$'\n'*} [hooks_refused]"
    return
  fi
  IFS='|' read -r is_standby is_read_only bad_line archive_mode waiting failed replicas delay texts <<< "${row##*$'\n'}"
  mapfile -t -d $'\37' texts <<< "$texts"$'\37'
  unset 'texts[-1]'
  texts=("${texts[@]//$'\36'/$'\n'}") cluster_name=${texts[0]}
  [[ $is_read_only != t ]] || finding 5 "takes no writes as the primary; turn default_transaction_read_only off [read_only]"
  [[ -z $bad_line ]] || finding 5 "would not start again; correct line $bad_line of pg_hba.conf [bad_hba]"
  test_files "${texts[@]:4}"
  test_reload "$reload_row"
  if [[ -n $waiting && ($archive_mode == always || $archive_mode$is_standby == onf) ]]; then
    if [[ $waiting == "$failed" ]]; then each=15; else each=40; fi
    finding "$each" "its archiver keeps failing or hangs at $waiting; see the server's log, and mend archive_command [archiver_fails]"
  fi
  if [[ $is_standby == f ]]; then
    test_primary
  elif [[ $1 == none && -z $2 && -e $state/has-led ]]; then
    finding 15 "was the primary, but runs as a standby and takes no writes; if the election is paused, use --resume [runs_as_standby]"
  fi
  for each in "${!peers[@]}"; do test_peer "${peers[each]}" "$1" "${answers[each]:-}"; done
  [[ -z $rules_hash ]] || test_rules
  test_commands "${texts[@]:1:3}"
  test_collations
}
