# shellcheck shell=bash
# Keeps the WAL archive whole when the primary changes, or reports that it is not. Under `archive_mode = on` a standby
# archives nothing, so a file that the primary has not archived by the end of its term would be missing for good.

# Archiving one file may take this long. That is less than a hook's default time limit, so that the hook can still report the cause.
ARCHIVE_TIMEOUT_S=50

is_archiving() { may_set archive_mode && [[ $(setting archive_mode) == on && (-n $(setting archive_command) || -n $(setting archive_library)) ]]; }

# Sets `unarchived` to the names of the files that wait for the archiver, the oldest first.
list_unarchived() {
  unarchived=("$data"/pg_wal/archive_status/*.ready)
  [[ -e ${unarchived[0]} ]] || unarchived=()
  unarchived=("${unarchived[@]##*/}")
  unarchived=("${unarchived[@]%.ready}")
}

archive_failures() { sql 'SELECT failed_count FROM pg_stat_archiver' 2> /dev/null || echo 0; }

# Waits until the archiver has taken the files that wait now. Fails if the archiver fails, hangs or exits before that.
await_archiver() {
  local file since failures archiver found
  list_unarchived
  ((${#unarchived[@]} > 0)) && is_archiving || return 0
  find_background archiver
  archiver=${found[0]:-}
  # After a failure, the archiver sleeps for a minute.
  kill -USR1 "$archiver" 2> /dev/null || true
  for file in "${unarchived[@]}"; do
    read_clock && since=$now failures=$(archive_failures)
    until within 1000 test ! -e "$data/pg_wal/archive_status/$file.ready"; do
      if has_exited "$archiver" || ((now - since > ARCHIVE_TIMEOUT_S || $(archive_failures) - failures >= 2)); then
        list_unarchived
        return $((${#unarchived[@]} > 0))
      fi
    done
    report progress
  done
}

# Runs archive_command for the file $1, as the archiver would have.
archive_file() {
  local command
  command=$(setting archive_command)
  command=${command//%%/$'\1'}
  command=${command//%p/pg_wal/$1}
  command=${command//%f/$1}
  [[ -n $command ]] && run env -C "$data" timeout "$ARCHIVE_TIMEOUT_S" sh -c "${command//$'\1'/%}" >&2 < /dev/null
}

# The checks repeat this note as a warning.
note_archive_gap() {
  say "$1"
  write_file "$state/$2" <<< "$1; take a new base backup, and then delete $state/$2"
}

# Whether this server has been the primary since it last followed. The note outlasts a start as a standby.
# Call read_control first.
was_primary() { [[ -e $state/has-led ]] || had_state '^(in production|shut down|shutting down)$'; }

# For a server that has just replaced the primary. If the former primary has not shut down cleanly, some of its WAL may be unarchived.
note_archive_doubt() {
  local former file fork
  may_set archive_mode || return 0
  find_last_history
  read -r former fork < <(run cat "$file" | entries_of | tail -n 1)
  [[ $former =~ ^[0-9]+$ ]] || return 0
  file=${file##*/}
  ! follows_shutdown "$((16#${file%.history}))" "$fork" && is_archiving || return 0
  note_archive_gap "the archive may lack the last WAL of timeline $former, unless its primary comes back" "archive-doubt-$former"
}

# Whether the leader has left the timeline of the file $1 before that file's end. The archive needs no such file, and a
# standby that restores it would replay WAL that the leader lacks. $2 is the leader's history.
is_abandoned() {
  local fork size=${control[Bytes per WAL segment]}
  [[ $1 =~ ^[0-9A-F]{24}$ ]] || return 1
  fork=$(awk -v timeline=$((16#${1:0:8})) '$1 == timeline { print $2 }' <<< "$2")
  [[ -z $fork ]] || (((16#${1:8:8} << 32) + (16#${1:16} + 1) * size > $(bytes_of "$fork")))
}

# For on-follower. Archives the WAL files that still wait from this server's time as the primary, before a rewind or a restartpoint removes them.
complete_archive() {
  local leader_history=$1 file gap_at=
  read_control && was_primary || return 0
  if is_archiving; then
    # An archiver that is killed may leave half a file in the archive.
    if is_running && [[ $status == stopping ]]; then
      stopped_pid=$pid
      await_shutdown
      await_archiver || true
      kill_server
    fi
    list_unarchived
    for file in "${unarchived[@]}"; do
      if is_abandoned "$file" "$leader_history"; then continue; fi
      if ! archive_own_file "$file" "$gap_at"; then
        [[ -n $gap_at ]] || note_archive_gap "the archive has a gap from $file on" archive-gap
        # The archive may have refused only this file, as a duplicate. But a broken archive must not keep the server down for long.
        if read_clock && ((now - ${gap_at:=$now} < 10)); then continue; fi
        break
      fi
      run mv "$data/pg_wal/archive_status/$file".{ready,done} || true
      say "has archived $file"
      report progress
    done
    # This slot tells the new primary to end the warning of note_archive_doubt. A user who may only replicate can leave no other message.
    # The slot keeps no WAL, and the primary's next check drops it.
    if read_control && read_last_record; then
      ask_walsender "CREATE_REPLICATION_SLOT conclave_archived_$timeline PHYSICAL" > /dev/null 2>&1 || true
    fi
  fi
}

# pg_rewind copies the leader's .ready marks for the WAL files that wait for its archiver. If this server led again, its archiver would store those
# files a second time, and a command that refuses to overwrite would block the archiver for good. So the marks move to the folder `inherited`.
# A file without any mark would be archived too, so each file before the position $1 is marked as done. Call read_control first.
set_leaders_files_aside() {
  local file current unmarked=() size=${control[Bytes per WAL segment]}
  may_set archive_mode || return 0
  printf -v current %08X%08X $(($1 >> 32)) $((($1 & 0xFFFFFFFF) / size))
  list_unarchived
  for file in "$data"/pg_wal/????????????????????????; do
    file=${file##*/}
    if [[ ${file:8} < $current && ! -e $data/pg_wal/archive_status/$file.done ]]; then unmarked+=("$file"); fi
  done
  ((${#unarchived[@]} + ${#unmarked[@]} > 0)) && is_archiving || return 0
  # shellcheck disable=SC2016  # The script expands its own arguments.
  run_script 'cd "$1"; notes=$2; shift 2; mkdir -p "$notes"
    for file; do true > "$file.done"; [ ! -e "$file.ready" ] || mv "$file.ready" "$notes/"; done; exec sync . "$notes"' \
    "$data/pg_wal/archive_status" "$state/inherited" "${unarchived[@]}" "${unmarked[@]}"
}

# For a primary. Its predecessor may have died before it had archived the inherited files, so each gets one attempt. A failure usually
# means that the archive has the file. If it does not, the warning of note_archive_doubt stands.
archive_inherited_files() {
  local file
  for file in "$state"/inherited/*.ready; do
    file=${file##*/}
    file=${file%.ready}
    if [[ -e $data/pg_wal/$file ]] && archive_file "$file" 2> /dev/null; then
      say "has archived $file for the former primary"
      run tee -a "$state/archived-for-others" <<< "$file" > /dev/null
    fi
  done
  run rm -rf "$state/inherited"
}

# Like the archiver, this tries a file three times, unless $2 says that another file has failed.
# The leader may have archived the file in this server's place.
archive_own_file() {
  local pause
  for pause in 1 2 0; do
    archive_file "$1" && return
    [[ $(ask_leader "SELECT pg_read_file(current_setting('data_directory') || '.conclave/archived-for-others')" 2> /dev/null)$'\n' != *"$1"$'\n'* ]] ||
      return 0
    report progress
    [[ -z $2 ]] || break
    nap "$pause"
  done
  return 1
}
