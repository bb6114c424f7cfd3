# shellcheck shell=bash
# Gathers the facts for plan.sh, as lines NAME=VALUE. Nothing here changes a server or its data.

# Starts to ask the leader for its identity in the background, so that the caller can work during the login. `identify_leader` reads the response.
identity=
ask_identity() {
  # The first timeline has no history, so the error for that is ignored.
  local script='IDENTIFY_SYSTEM \gset
    \echo identity :systemid :timeline :xlogpos
    \set ON_ERROR_STOP off
    TIMELINE_HISTORY :timeline;'
  connection_options=$(list_connection_options)
  exec {identity}< <(on_leader psql -XAtqw -v ON_ERROR_STOP=1 -d "$connection_options $AS_RECEIVER" <<< "$script" 2>&1 && echo answered)
}

# Sets `connection_options`, `leader_system`, `leader_timeline`, `leader_position` and `leader_history`.
identify_leader() {
  local answer
  [[ -n $identity ]] || ask_identity
  IFS= read -r -d '' -u "$identity" answer || true
  exec {identity}<&-
  identity=
  [[ $answer == *answered$'\n' ]] || fail "cannot replicate from $CONCLAVE_LEADER as $PGUSER;" \
    "check listen_addresses and pg_hba.conf there, and the password in ${PGPASSFILE:-$HOME/.pgpass}: ${answer%%$'\n'*}"
  answer=${answer%$'\n'answered$'\n'}
  [[ $answer =~ identity\ ([0-9]+)\ ([0-9]+)\ ([0-9A-F]+)/([0-9A-F]+) ]] || fail "$CONCLAVE_LEADER does not identify itself"
  leader_system=${BASH_REMATCH[1]} leader_timeline=$((10#${BASH_REMATCH[2]})) leader_history=
  leader_position=$((16#${BASH_REMATCH[3]} << 32 | 16#${BASH_REMATCH[4]}))
  if ((leader_timeline > 1)); then
    [[ $answer == *.history\|* ]] || fail "$CONCLAVE_LEADER does not tell its history: ${answer##*$'\n'}"
    leader_history=$(entries_of <<< "${answer#*.history|}")
  fi
}

print_leader_facts() {
  printf '%s\n' "data=${data//$'\n'/ }" "leader=$CONCLAVE_LEADER" "leader_system=$leader_system" \
    "leader_timeline=$leader_timeline" "leader_history=${leader_history//$'\n'/;}"
}

# Sets `facts` for a running standby, without reading its WAL. The start of the last record is only an upper bound, so trust these
# facts only if they lead to the plan `stream`. Fails if the server cannot report them. Call read_control first.
ask_standby_facts() {
  local row file history='' segments=("$data"/pg_wal/????????????????????????)
  find_last_history
  local name=${file##*/} segment=${segments[-1]##*/}
  [[ ${name:0:8} == "${segment:0:8}" && $name =~ ^[0-9A-F]{8} ]] || return 1
  ask_server "SELECT CASE WHEN pg_is_in_recovery() THEN $POSITION END" && [[ $row =~ ^[0-9]+$ ]] || return 1
  if [[ $name != 00000001.* ]]; then history=$(entries_of < "$file") || return 1; fi
  facts=$(print_leader_facts && printf '%s\n' "system=$system" "timeline=$((16#${name:0:8}))" "history=${history//$'\n'/;}" \
    "last_start=$((row - 1))" "last_end=$row")
}

# Prints `$1=yes` if the command in the further arguments succeeds, and otherwise `$1=no`.
yes_or_no() { if "${@:2}"; then echo "$1=yes"; else echo "$1=no"; fi; }

# Call identify_leader first. Positions are in bytes, and the lines of a timeline's history are joined by semicolons.
gather_facts() (
  print_leader_facts
  if read_control; then echo "system=$system"; fi
  if [[ $system != "$leader_system" ]]; then
    yes_or_no has_user_data has_user_data
    return
  fi
  yes_or_no is_restored is_marked_as_restored
  yes_or_no logs_hints test "${control[wal_log_hints setting]} ${control[Data page checksum version]}" != 'off 0'
  if [[ ! -e $data/backup_label && ${control[Database cluster state]} != *recovery ]]; then echo was_primary=yes; fi
  read_last_record || return 0
  local history='' file
  printf -v file '%s/pg_wal/%08X.history' "$data" "$timeline"
  if ((timeline > 1)) && [[ -e $file ]]; then history=$(run cat "$file" | entries_of); fi
  printf '%s\n' "timeline=$timeline" "history=${history//$'\n'/;}" "last_start=$last_start" "last_end=$last_end"
  # After a start as a standby, the control file no longer shows that the server was the primary, so use the file has-led. Ignore
  # has-led if it is from an earlier timeline, or if the data have been replaced since.
  [[ ! -e $data/backup_label && $state/has-led -nt $data/backup_label.old ]] || return 0
  local led_at began=0/0
  [[ -z $history ]] || began=${history##* }
  if read -r led_at 2> /dev/null < "$state/has-led" && [[ $led_at =~ ^[0-9]+$ ]] && ((led_at > $(bytes_of "$began"))); then
    echo was_primary=yes
  fi
)

# Prints the leader's oldest WAL position, unless an archive may have older WAL. It costs a connection, so it runs only before a rewind or in a stall.
gather_oldest_wal() (
  [[ -z $(setting restore_command) ]] && read_control || return 0
  local oldest size=${control[Bytes per WAL segment]}
  oldest=$(ask_leader "SELECT min(substr(name, 9)) FROM pg_ls_dir('pg_wal', true, false) name
                       WHERE name ~ '^[0-9A-F]{24}\$'" 2> /dev/null) || return 0
  [[ ! $oldest =~ ^[0-9A-F]{16}$ ]] || echo "leader_oldest_wal=$(((16#${oldest:0:8} << 32) + 16#${oldest:8} * size))"
)

# Prints the facts for a standby that receives no WAL. It also counts the log's requests for deleted WAL, which are the only evidence
# in three cases: the archive lacks the WAL too, PGUSER may not list the leader's WAL, or a rewind has brought newer WAL after a gap.
gather_stall() {
  echo is_stalled=yes
  echo "refused_requests=$(recent_log | grep -c 'WAL segment .* has already been removed')"
  gather_oldest_wal
}
