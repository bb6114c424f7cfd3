# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Finds out how much data Redis has.
#
# The position is the replication offset. A start from an append-only file loses the offset, but the file grows by the same bytes as
# the offset. So a note records a file size together with its offset, and the offset after a start is computed from the file's growth.
# The note is stored beside the file, so that a backup of the directory has a matching note.

# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/history.sh"

noted='' writer='' note_failed=''

# Sets `note` to the note's path, and `born` and `serial` to the time and number of the append-only file's last rewrite (0 if unknown).
# It also clears `survivor`, which find_surviving_file sets.
find_append_only_file() {
  local directory name file
  note=$notes.position born=0 serial=0 survivor='0 0'
  read_setting dir && directory=${REDIS_DIR:-$value} && read_setting appendfilename && name=$value &&
    read_setting appenddirname || return 1
  [[ -n ${REDIS_DIR:-} ]] || shares_path "$directory" || return 0
  directory+=${value:+/$value}
  for file in "$directory/$name".*.base.* "$directory/$name"; do
    if [[ ! -f $file || ! -w $directory ]]; then continue; fi
    note=$directory/$name.conclave
    if [[ $file =~ \.([0-9]+)\.base\.[a-z]+$ ]]; then serial=${BASH_REMATCH[1]}; fi
    # The file begins with a dump, whose header has the field "ctime".
    if [[ $(od -An -v -tx1 -N128 -w128 "$file") =~ 63\ 74\ 69\ 6d\ 65\ c2\ (..)\ (..)\ (..)\ (..) ]]; then
      born=$((16#${BASH_REMATCH[4]}${BASH_REMATCH[3]}${BASH_REMATCH[2]}${BASH_REMATCH[1]}))
    fi
    return 0
  done
}

# Since version 7, a rewrite begins a new incremental file, which remains after the rewrite. The new base file has only the earlier
# writes, and a power cut can lose the later writes. So this sets `survivor` to the incremental file's number and the offset at which
# that file begins. It needs `note` and `size`.
#
# It fails if some writes do not reach the files. This happens if the rewrite follows a full synchronization, or was started by turning
# appendonly on. A temporary file shows these cases.
find_surviving_file() {
  local stem=${note%.conclave} newest files sizes bytes rest=$size
  [[ -n ${ours[aof_rewrites]:-} && $note != "$notes".* && ! -e ${stem%/*}/temp-${stem##*/}.incr ]] && read_manifest || return 1
  # The newest file may have grown since Redis told its size, but the others have not. Redis does not count its first base file.
  unset 'files[-1]'
  if [[ ${ours[aof_base_size]} == 0 ]]; then files=("${files[@]:1}"); fi
  if ((${#files[@]} > 0)); then
    sizes=$(stat -Lc %s -- "${files[@]}" 2> /dev/null) || return 1
    for bytes in $sizes; do rest=$((rest - bytes)); done
  fi
  ((rest >= 0)) && survivor="$newest $((position - rest))"
}

# Before version 7, the old append-only file gets every write during a rewrite, unless the rewrite follows a full synchronization or turning
# appendonly on. Redis does not report which case applies, so this checks whether the file grows while the same rewrite is running.
watched_fork='' watched_size=0
is_old_file_growing() {
  local -A fresh=()
  [[ -z ${ours[aof_rewrites]:-} ]] && ask info default && parse_info fresh "$answer" || return 1
  if [[ $watched_fork != "${fresh[run_id]} ${fresh[total_forks]:-}" ]]; then
    watched_fork="${fresh[run_id]} ${fresh[total_forks]:-}" watched_size=${fresh[aof_current_size]:-0}
  fi
  ((${fresh[aof_current_size]:-0} > watched_size))
}

# Sets `files` to those that Redis would load, in their order, and `newest` to the number of the last incremental one.
read_manifest() {
  local line manifest=${note%.conclave}.manifest
  files=() newest=0
  [[ -r $manifest ]] || return 1
  while read -r line; do
    [[ $line =~ ^file\ \"?([^\"]+)\"?\ seq\ ([1-9][0-9]*)\ type\ ([bi]) ]] || continue
    files+=("${note%/*}/${BASH_REMATCH[1]}")
    if [[ ${BASH_REMATCH[3]} == i ]]; then newest=${BASH_REMATCH[2]}; fi
  done < "$manifest"
  ((newest > 0))
}

# Whether no rewrite has begun or ended since INFO was read. After a rewrite, the files that we examined would not match INFO.
has_same_files() {
  local -A later=()
  local field
  ask info persistence && parse_info later "$answer" || return 1
  for field in aof_rewrite_in_progress aof_rewrites aof_base_size; do
    [[ ${later[$field]:-} == "${ours[$field]:-}" ]] || return 1
  done
}

# Raises `position` to what the note and the file's `size` show, and sets `history`. Fails if the note is about other data.
recall_position() {
  local line second='' third='' files newest number start bytes offset noted_size noted_born noted_serial=$serial
  [[ -f $note ]] && { read -r line && { read -r second && read -r third || true; }; } < "$note" || return 1
  if [[ $serial != 0 && $second =~ ^serial\ ([1-9][0-9]*)$ ]]; then noted_serial=${BASH_REMATCH[1]}; else second=''; fi
  [[ $line =~ ^([0-9a-f]{40})\ ([0-9]+)\ ([0-9]+)\ ([0-9]+)\ ([0-9]+)$ ]] || return 1
  offset=${BASH_REMATCH[2]} noted_size=${BASH_REMATCH[3]} noted_born=${BASH_REMATCH[5]}
  # Since version 7, Redis begins with a small base file, which it counts only after a restart.
  if [[ ${BASH_REMATCH[4]} == 0 && -n ${ours[aof_rewrites]:-} ]]; then noted_size=$((noted_size + ours[aof_base_size])); fi
  if ((born == 0 || born != noted_born)); then has_keys || return 1; fi
  # Reject a file from a backup. Such a file is older than the note, or, as clocks differ, newer but without a higher serial number.
  ((born >= noted_born && serial >= noted_serial)) || return 1
  [[ -z $second ]] || ((born == noted_born || serial > noted_serial)) || return 1
  # The file's size can be compared with the note only if the file has not been rewritten since.
  if ((born == noted_born && serial == noted_serial && (born != 0 || ${ours[aof_rewrites]:-0} == 0))); then
    offset=$((offset + size - noted_size))
  elif [[ $third =~ ^increment\ ([1-9][0-9]*)\ (-?[0-9]+)$ ]]; then
    number=${BASH_REMATCH[1]} start=${BASH_REMATCH[2]}
    read_manifest && ((newest >= number)) || return 1
    # If a later rewrite has removed the incremental file, the new base file has everything up to the noted offset.
    if bytes=$(stat -Lc %s -- "${note%.conclave}.$number.incr.aof" 2> /dev/null); then offset=$((start + bytes)); fi
  fi
  history=${line%% *}
  if ((offset > position)); then position=$offset; fi
}

# The note is written in the background, so that a slow disk does not fail a check. Only its first three lines count.
note_position() {
  local lines="$history $position $size ${ours[aof_base_size]} $born"$'\n'"serial $serial"$'\n'"increment $survivor" old=
  if [[ -f $note ]]; then read -r -d '' old < "$note" || true; fi
  [[ $old$'\n' != "$lines"$'\n'* ]] || return 0
  {
    if [[ $note == "$notes".* ]]; then make_notes_directory; fi
    as_owner_of "${note%/*}" dd of="$note" conv=notrunc,fsync status=none <<< "$lines"
  } > /dev/null 2>&1 &
  writer=$!
}

# Redis may restart, with older data or none, between the last reading of its position and its promotion. So this records the process's
# run id before a position is reported, and on-leader compares the run id.
noted_run=''
note_reading() {
  [[ $noted_run != "${ours[run_id]}" ]] || return 0
  noted_run=${ours[run_id]}
  write_note reading "$noted_run" || true
}

# Reports the replication ID that `position` belongs to.
report_history() {
  # Skip a leader whose Redis has restarted since its promotion, because the new replication ID does not belong to this term.
  if [[ ${CONCLAVE_ROLE:-} != leader ]] || is_promoted; then
    report "history $history"
    report_former_histories "$history"
  fi
  if [[ ${CONCLAVE_ROLE:-} == none && ${ours[role]} == master ]] && has_keys; then report own-history; fi
}

# If this server's data predate the election, its offset is not comparable. Use the position that on-follower has written to `standing` instead.
apply_standing() { if [[ -s $notes.standing ]] && has_keys; then read -r position < "$notes.standing" || true; fi; }

# Whether Redis has restarted since note_reading. If so, this removes the note, so that a stale note prevents at most one promotion.
has_restarted_since_reading() {
  local run
  [[ -s $notes.reading ]] && read -r run < "$notes.reading" && [[ $run != "${ours[run_id]}" ]] && remove_note reading
}

# Sets `position`, and `history`, the replication ID that it belongs to. It needs what read_state reads.
find_position() {
  local size state
  problem="is loading its data"
  [[ ${ours[loading]} == 0 ]] || return 1
  position=${ours[master_repl_offset]} history=${ours[master_replid]}
  if [[ -n $writer && ! -e /proc/$writer ]]; then
    if wait "$writer"; then note_failed=; else note_failed=$note noted=; fi
    writer=
  fi
  if [[ ${ours[aof_enabled]} == 1 ]]; then
    size=$((${ours[aof_current_size]:-0} + ${ours[aof_buffer_length]:-0}))
    if [[ ${ours[repl_backlog_active]} == 0 ]]; then
      # Redis has not replicated since its start. As a master it begins a new history, whose offsets count from now on.
      if [[ ${ours[role]} != master ]]; then
        find_append_only_file || return 1
        if recall_position && [[ -z $writer ]]; then note_position; fi
      fi
    elif [[ ${ours[aof_rewrite_scheduled]} == 0 && -z $writer ]]; then
      # Ordinary writes move offset and size alike, and need no new note.
      state="$history $((position - size)) ${ours[aof_base_size]} ${ours[aof_rewrite_in_progress]} ${ours[aof_rewrites]:-}"
      # After a rewrite that no check has seen, a restart recovers only the noted offset, and the master would seem to have lost data.
      # Under --go-alone no replica could replace that master, so it notes every position.
      if [[ -e $notes.alone ]]; then state+=" $position"; fi
      if [[ $state != "$noted" ]]; then
        find_append_only_file || return 1
        if { [[ ${ours[aof_rewrite_in_progress]} == 0 ]] || find_surviving_file || is_old_file_growing; } && has_same_files; then
          note_position
          noted=$state
        fi
      fi
    fi
  fi
  # A server with keys but no known offset must still rank above an empty server.
  if ((position == 0)) && has_keys; then position=1; fi
}
