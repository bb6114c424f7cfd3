# shellcheck shell=bash
# Carries out the plan `clone`; see plan.sh.

# Sets `mappings`, the pg_basebackup flags that put each cloned tablespace beside this host's existing one, which stays intact until the clone is
# complete. If a tablespace directory has another server's files, the flag names that directory itself, so that pg_basebackup refuses it.
map_tablespaces() {
  local ours id theirs location
  ours=$(tablespaces_of "$data")
  while IFS='|' read -r id theirs && [[ -n $theirs ]]; do
    location=$(readlink "$state/links/$id") || location=$theirs
    if [[ -d $location ]]; then clone_disks+=("$location"); else clone_disks+=("${location%/*}/"); fi
    locations+=("$location")
    if is_replaceable "$location" && { [[ $ours$'\n' == *"|$location"$'\n'* ]] || is_empty "$location"; }; then
      clone_tablespaces+=("$location.conclave-clone") location+=.conclave-clone
    fi
    mappings+=(--tablespace-mapping "${theirs//=/\\=}=${location//=/\\=}")
  done < <(ask_leader "SELECT oid, pg_tablespace_location(oid) FROM pg_tablespace WHERE pg_tablespace_location(oid) LIKE '/%'" 2> /dev/null || echo "$ours")
  run rm -rf "${clone_tablespaces[@]}"
}

# Gives the tablespaces of the clone $1 their real names.
install_tablespaces() {
  local link location
  for link in "$1"/pg_tblspc/*; do
    location=$(readlink "$link") || continue
    [[ $location == *.conclave-clone ]] || continue
    run mv -T "$location" "${location%.*}"
    run ln -sfn "${location%.*}" "$link"
    run sync "${location%/*}/"
  done
}

# Prints the free space of all file systems that a clone would use, minus the space that move_aside needs to copy a linked WAL directory.
room_for_clone_kb() {
  { df -k --output=target,avail "$state" "${clone_disks[@]}" 2> /dev/null || true; } |
    awk -v wal="${wal:+$(run du -sk "$wal/" 2> /dev/null)}" 'NR > 1 { free = $NF; $NF = ""; if (!seen[$0]++) sum += free } END { printf "%.0f\n", sum - wal }'
}

# After a clone has run out of space, this fails until there is enough space, because each attempt forces a checkpoint on the leader.
# After an hour it allows another attempt, because the database may have shrunk.
check_room() {
  local needs_kb
  [[ -n $(run find "$state/clone-size" -mmin -60 ! -newermt '+1 minute' 2> /dev/null) ]] || return 0
  needs_kb=$(run cat "$state/clone-size")
  [[ ! $needs_kb =~ ^[0-9]+$ ]] || ((needs_kb <= $(room_for_clone_kb))) ||
    fail "has no room for a clone of $CONCLAVE_LEADER, which needs at least $((needs_kb / 1024 + 1)) MB; free some space beside $data"
}

# Copies the leader's database to $1. pg_basebackup prints the size first, so a clone that cannot fit is ended at once.
take_base_backup() {
  local output backup line cause='' copied_kb=0 needs_kb=0 free_kb names flags=("${mappings[@]}")
  free_kb=$(room_for_clone_kb)
  # If synchronous_standby_names matches this connection, as `*` does, the unfinished clone could confirm commits. --no-slot prevents that.
  if ! names=$(ask_walsender 'SHOW synchronous_standby_names' 2> /dev/null) || names_replica "${names//[$'\t\n']/ }" conclave; then
    flags+=(--no-slot)
  fi
  exec {output}< <(PGHOST=$leader_host PGPORT=$leader_port PGOPTIONS=$SESSION_OPTIONS LC_ALL=C exec "${as_owner[@]}" \
    "$bin/pg_basebackup" -w -D "$1" -d "$connection_options application_name=conclave" --checkpoint fast --progress \
    "${flags[@]}" 2>&1)
  backup=$!
  while read -r -u "$output" line; do
    if [[ $line =~ ^([0-9]+)/([0-9]+)\ kB ]]; then
      if ((BASH_REMATCH[1] > copied_kb)); then report progress; fi
      copied_kb=${BASH_REMATCH[1]} needs_kb=$((BASH_REMATCH[2] > needs_kb ? BASH_REMATCH[2] : needs_kb))
      if ((needs_kb > free_kb)); then kill "$backup" 2> /dev/null || true; fi
    elif [[ $line == *'No space left'* || $line == *'quota exceeded'* ]]; then
      # The disk filled up despite the estimate: the WAL needed more space, or one of several disks is too small.
      needs_kb=$((needs_kb > free_kb ? needs_kb : free_kb + free_kb / 10 + 1))
    elif [[ -z $cause && $line == *error:* ]]; then
      cause=$line
    fi
  done
  exec {output}<&-
  if wait "$backup"; then return; fi
  run rm -rf "$1" "${clone_tablespaces[@]}"
  if ((needs_kb > free_kb)); then
    write_file "$state/clone-size" <<< "$needs_kb"
    check_room
  fi
  fail "cannot clone $CONCLAVE_LEADER: ${cause:-pg_basebackup was interrupted}"
}

# Removes an unfinished clone, and what PG_CLONE_COMMAND has written into directories for tablespaces that were empty.
discard_clone() {
  local location
  if [[ -d $state/clone && -e $state/were-empty ]]; then
    while IFS= read -r location; do [[ -z $location ]] || run rm -rf "$location/PG_$version"_*; done < "$state/were-empty"
  fi
  run rm -rf "$state"/{were-empty,clone}
}

print_system_of() { local data=$1 && has_data && read_control && echo "$system"; }

# Runs PG_CLONE_COMMAND to fill the directory $1. The command's output may contain secrets, so it goes only to the log.
restore_backup() {
  local cause='' found location free_kb
  # The command writes tablespaces to their final places.
  if [[ -n $(tablespaces_of "$data") ]]; then retire_data; fi
  for location in "${locations[@]}"; do if is_empty "$location"; then echo "$location"; fi; done | write_file "$state/were-empty"
  run mkdir "$1"
  if ! while_filling "$1" run env PGDATA="$1" sh -c "$PG_CLONE_COMMAND"; then
    cause="has failed; see conclave's log"
  elif ! found=$(print_system_of "$1"); then
    cause="has left no database in the directory that it gets as PGDATA"
  elif [[ $found != "$leader_system" ]]; then
    cause="has restored a backup of another database"
  # A copy of a file system also has the primary's lock file and slots.
  elif ! run rm -rf "$1"/{postmaster.pid,pg_replslot/*} || ! while_filling "$1" run "$bin/initdb" --sync-only -D "$1"; then
    cause="has left files that cannot be synced; see conclave's log"
  fi
  if [[ -n $cause ]]; then
    free_kb=$(room_for_clone_kb)
    discard_clone
    # The command has filled the disk, so the next attempt needs more room than this one had.
    if ((free_kb < 32768)); then write_file "$state/clone-size" <<< $(($(room_for_clone_kb) * 11 / 10 + 1)); fi
    fail "cannot clone $CONCLAVE_LEADER: PG_CLONE_COMMAND $cause"
  fi
  # The backup lacks commits that this host may have confirmed. Until on-follower removes this file, the server has no position, and cannot lead.
  run touch "$1/conclave-catching-up"
}

# The lines that initdb writes into every postgresql.conf. They do not count as the operator's own settings.
INITDB_LINES='^(max_connections = 100|shared_buffers = 128MB|max_wal_size = 1GB|min_wal_size = 80MB)\b|^((log_)?timezone|datestyle|lc_|default_text_search)'

# Prints the lines of the leader's postgresql.auto.conf that the clone $1 keeps. A new server keeps the settings for which it has no value of its own.
# If the server had the same database before ($2 is its former identifier), it keeps only the restore_command that a backup needs.
list_inherited_settings() {
  local config=${config/#"$data"/$state/settings} configuration own line name
  read_configuration
  add_configuration "$state/settings/postgresql.auto.conf"
  own=$'\n'$(grep -vE "$INITDB_LINES" <<< "$configuration")$'\nport \nprimary_conninfo \nprimary_slot_name '
  while read -r line; do
    name=${line%%[[:space:]=]*}
    [[ $line == [a-zA-Z]* && $line != "$ALONE_LINE" && ${own,,} != *$'\n'"${name,,}"[[:space:]=]* ]] || continue
    # pgBackRest writes the directory that it has filled into restore_command.
    if [[ $2 != "$leader_system" || (-n ${PG_CLONE_COMMAND:-} && $name == restore_command) ]]; then printf '%s\n' "${line//"$1"/"$data"}"; fi
  done < <(run cat "$1/postgresql.auto.conf" 2> /dev/null)
}

merge_settings() {
  local file=$state/settings/postgresql.auto.conf text
  text=$(list_inherited_settings "$@")
  if [[ -e $file ]]; then
    text+=${text:+$'\n'}$(run cat "$file")
  else
    file=$1/postgresql.auto.conf
    if [[ -z $cluster && ${CONCLAVE_VALUE:-} =~ :([0-9]+)$ ]]; then run tee -a "$1/postgresql.conf" <<< "port = ${port:-${BASH_REMATCH[1]}}" > /dev/null; fi
  fi
  write_file "$file" <<< "$text"
}

# Sets `wal` to the directory that this host's pg_wal links to, if there is one.
find_wal_directory() {
  ! mountpoint -q "$data/pg_wal" || [[ -L $data/pg_wal ]] || fail "$data/pg_wal is a mount point; mount that disk elsewhere, and make pg_wal a link"
  if ! wal=$(readlink "$state/links/pg_wal") || [[ $wal == "$data"/* ]]; then wal= && return; fi
  run test -d "$wal" -a -w "$wal" || fail "has its pg_wal in $wal; mount or create that directory for $owner"
  [[ $data/pg_wal -ef $wal || -z $(find_entries "$wal" -print -quit) ]] || fail "has its pg_wal in $wal, whose files may be another server's; move them away"
}

install_wal() {
  [[ -n $wal && ! -L $1/pg_wal ]] || return 0
  while_filling "$wal" copy_entries "$1/pg_wal" "$wal" || { find_entries "$wal" -exec rm -rf {} +; fail "cannot copy the clone's WAL to $wal"; }
  run rm -rf "$1/pg_wal"
  run ln -s "$wal" "$1/pg_wal"
}

retire_data() {
  [[ -e $data ]] && ! run rmdir "$data" 2> /dev/null || return 0
  stop_server
  save_own_files
  note_lost_slots
  move_aside "$data" "keeps its former data directory"
}

clone() {
  local new=$state/clone wal mappings=() clone_tablespaces=() clone_disks=() locations=()
  check_movable
  discard_clone
  is_empty "$data" || save_links
  find_wal_directory
  map_tablespaces
  # Stop the replica first, or it would go on confirming commits that the clone lacks.
  if [[ -e $state/rebuild ]]; then stop_server; identify_leader; fi
  check_room
  if [[ -n ${PG_CLONE_COMMAND:-} ]]; then
    say "clones $CONCLAVE_LEADER with PG_CLONE_COMMAND, because $1"
    restore_backup "$new"
  else
    say "clones $CONCLAVE_LEADER, because $1"
    take_base_backup "$new"
  fi
  retire_data
  merge_settings "$new" "$(run cat "$state/former-system" 2> /dev/null)"
  remember_system "$leader_system"
  install_tablespaces "$new"
  install_wal "$new"
  install_data "$new"
  run rm -f "$state"/{clone-size,rebuild,were-empty}
}
