# shellcheck shell=bash
# Keeps the WAL archive complete when the primary changes, or reports a gap. Under `archive_mode = on` a standby archives nothing, so a
# file that the primary has not archived by the end of its term would be missing for good.

# The time limit for archiving one file. It is shorter than a hook's default time limit, so that the hook can still report the cause.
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

# Waits until the archiver has archived the files that are pending now. Fails if the archiver fails, hangs or exits first.
await_archiver() {
  local file since failures archiver found
  list_unarchived
  ((${#unarchived[@]} > 0)) && is_archiving || return 0
  find_background archiver
  archiver=${found[0]:-}
  # Wake the archiver, which sleeps for a minute after a failure.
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

# Logs the message $1, and saves it in the state file $2. The checks report that file as a warning.
note_archive_gap() {
  say "$1"
  write_file "$state/$2" <<< "$1; take a new base backup, and then delete $state/$2"
}

# Whether this server has been the primary since it last followed a leader. The file has-led remains after a start as a standby.
# Call read_control first.
was_primary() { [[ -e $state/has-led ]] || had_state '^(in production|shut down|shutting down)$'; }

# Records a possible gap in the archive after a promotion. A former primary that did not shut down cleanly may have unarchived WAL.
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

# Whether the leader's timeline branched off before the end of the WAL file $1. $2 is the leader's timeline history. The file must then
# not be archived, because a standby that restores it would replay WAL that the leader lacks.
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
        # Try the next files, as the archive may have refused only this one as a duplicate. Give up after 10 s, because the server is down meanwhile.
        if read_clock && ((now - ${gap_at:=$now} < 10)); then continue; fi
        break
      fi
      run mv "$data/pg_wal/archive_status/$file".{ready,done} || true
      say "has archived $file"
      report progress
    done
    # Creating this slot tells the new primary to clear the warning of note_archive_doubt. A user with only the replication permission
    # has no other way to send a message. The slot keeps no WAL, and the primary's next check drops it.
    if read_control && read_last_record; then
      ask_walsender "CREATE_REPLICATION_SLOT conclave_archived_$timeline PHYSICAL" > /dev/null 2>&1 || true
    fi
  fi
}

# pg_rewind copies the leader's .ready files, which mark WAL that waits for the archiver. If this server led again, it would archive that WAL twice,
# and a command that refuses to overwrite would block the archiver for good. So this moves the .ready files to the folder `inherited`. Unmarked WAL
# would be archived too, so each WAL file before the position $1 is marked as done. Call read_control first.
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

# Tries once to archive each WAL file listed in `inherited`, because the former primary may have died before archiving it. A failure
# usually means that the archive already has the file. If the file is really missing, the warning of note_archive_doubt remains.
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
