# shellcheck shell=bash
# Carries out the plan `clone`; see plan.sh.

# Sets `mappings`, the flags with which pg_basebackup puts each tablespace beside its directory. Ours then stay whole
# until the clone is complete. A directory with another server's files gets no mapping, so pg_basebackup refuses it.
map_tablespaces() {
  local ours location
  mappings=() clone_tablespaces=() clone_disks=() ours=$(tablespaces_of "$data")
  while IFS= read -r location; do
    if [[ -d $location ]]; then clone_disks+=("$location"); elif [[ $location == /* ]]; then clone_disks+=("${location%/*}/"); fi
    if is_replaceable "$location" && { grep -qxF "$location" <<< "$ours" || is_empty "$location"; }; then
      run rm -rf "$location.conclave-clone"
      clone_tablespaces+=("$location.conclave-clone")
      mappings+=(--tablespace-mapping "${location//=/\\=}=${location//=/\\=}.conclave-clone")
    fi
  done < <(ask_leader 'SELECT pg_tablespace_location(oid) FROM pg_tablespace' 2> /dev/null || echo "$ours")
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

# Prints the free space of all file systems that a clone would use.
room_for_clone_kb() {
  { df -k --output=target,avail "$state" "${clone_disks[@]}" 2> /dev/null || true; } |
    awk 'NR > 1 { free = $NF; $NF = ""; if (!seen[$0]++) sum += free } END { printf "%.0f\n", sum }'
}

# Each attempt forces a checkpoint on the leader. So a clone that did not fit is begun again only when there is room, or
# after an hour, in which the database may have shrunk.
check_room() {
  local needs_kb
  [[ -n $(run find "$state/clone-size" -mmin -60 ! -newermt '+1 minute' 2> /dev/null) ]] || return 0
  needs_kb=$(run cat "$state/clone-size")
  [[ ! $needs_kb =~ ^[0-9]+$ ]] || ((needs_kb <= $(room_for_clone_kb))) ||
    fail "has no room for a clone of $CONCLAVE_LEADER, which needs at least $((needs_kb / 1024 + 1)) MB; free some space beside $data"
}

# Copies the leader's database to $1. pg_basebackup first tells the size, without what it leaves out.
take_base_backup() {
  local output backup line cause='' copied_kb=0 needs_kb=0 free_kb names flags=("${mappings[@]}")
  free_kb=$(room_for_clone_kb)
  # If the leader counts a clone as a replica, as it does with `*`, an unfinished clone must confirm no commit. Without a slot, it confirms none.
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
      # The WAL came on top, or one of several disks is too small.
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

clone() {
  local new=$state/clone mappings clone_tablespaces clone_disks
  check_movable
  run rm -rf "$new"
  map_tablespaces
  check_room
  say "clones $CONCLAVE_LEADER, because $1"
  take_base_backup "$new"
  run rm -f "$state/clone-size"
  if has_data; then
    stop_server
    save_settings
    note_lost_slots
  fi
  # What was set with ALTER SYSTEM on the leader applies here too, unless this server has a value of its own.
  run sed -i -E '/^ *(port|primary_conninfo|primary_slot_name)\b/d;'"/^$ALONE_LINE\$/d" "$new/postgresql.auto.conf"
  if [[ -e $state/settings/postgresql.auto.conf ]]; then
    run cat "$new/postgresql.auto.conf" "$state/settings/postgresql.auto.conf" | tac | awk '!seen[$0]++' | tac |
      write_file "$state/settings/postgresql.auto.conf"
  elif [[ -z $cluster && ${CONCLAVE_VALUE:-} =~ :([0-9]+)$ ]]; then
    run tee -a "$new/postgresql.conf" <<< "port = ${port:-${BASH_REMATCH[1]}}" > /dev/null
  fi
  if [[ -e $data ]] && ! run rmdir "$data" 2> /dev/null; then move_aside "$data" "keeps its former data directory"; fi
  remember_system "$leader_system"
  install_tablespaces "$new"
  install_data "$new"
}
