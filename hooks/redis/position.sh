# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Finds out how much data Redis has.
#
# The position is the replication offset, except after a start from an append-only file, which does not keep the offset. But the
# file grows by the same commands as the offset. So a note says which size belonged to which offset, and the size after
# the start gives the difference. The note is stored beside the file, so that a backup of the directory has a matching note.

# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/history.sh"

noted='' writer='' note_failed=''

# Sets `note`, and two signs of the file's last rewrite: its time `born`, and its `serial` number. Each is 0 if it is unknown.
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

# Since version 7, a rewrite begins a new incremental file, which outlasts the rewrite. The new base file has only the writes
# before that, and a power cut can take the later ones. So this sets `survivor` to the file's number and the offset at which it
# begins. It needs `note` and `size`.
#
# It fails if the files do not get every write. That is so if the rewrite follows a full synchronization, or has turned
# appendonly on, which shows in a temporary file.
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

# Before version 7, the old file gets every write during a rewrite, unless that rewrite has turned appendonly on or follows a
# full synchronization. Redis does not say which it is, but the monitor can see the file grow during one and the same fork.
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

# If a rewrite has begun or ended meanwhile, we have looked at other files than those that Redis has told us about.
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
  # A file that is older than the note comes from a backup. So does a newer file without a higher serial number, since clocks differ.
  ((born >= noted_born && serial >= noted_serial)) || return 1
  [[ -z $second ]] || ((born == noted_born || serial > noted_serial)) || return 1
  # The size of a file that has been rewritten tells nothing.
  if ((born == noted_born && serial == noted_serial && (born != 0 || ${ours[aof_rewrites]:-0} == 0))); then
    offset=$((offset + size - noted_size))
  elif [[ $third =~ ^increment\ ([1-9][0-9]*)\ (-?[0-9]+)$ ]]; then
    number=${BASH_REMATCH[1]} start=${BASH_REMATCH[2]}
    read_manifest && ((newest >= number)) || return 1
    # If a further rewrite has removed the file, its base file has all that was noted.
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

# Redis may restart, with older data or none, between the last reading of its position and its promotion. So whoever
# tells conclave a position first notes which process it is from, and on-leader compares that.
noted_run=''
note_reading() {
  [[ $noted_run != "${ours[run_id]}" ]] || return 0
  noted_run=${ours[run_id]}
  write_note reading "$noted_run" || true
}

# Tells conclave in which history `position` counts.
report_history() {
  # A leader that has restarted has begun no history.
  if [[ ${CONCLAVE_ROLE:-} != leader ]] || is_promoted; then
    report "history $history"
    report_former_histories "$history"
  fi
  if [[ ${CONCLAVE_ROLE:-} == none && ${ours[role]} == master ]] && has_keys; then report own-history; fi
}

# The offset of data that are foreign to the election cannot be compared with the others'. on-follower writes a substitute into the note `standing`.
apply_standing() { if [[ -s $notes.standing ]] && has_keys; then read -r position < "$notes.standing" || true; fi; }

# It forgets the reading, so that a note which nobody renews prevents one promotion at most.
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
      # After a rewrite that no check has seen, only the noted offset is left. No replica can replace a master that goes on alone and seems to
      # have lost data, so that master notes every position.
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
  # Data of unknown age is still more than none.
  if ((position == 0)) && has_keys; then position=1; fi
}
