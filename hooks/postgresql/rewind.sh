# shellcheck shell=bash
# Carries out the plan `rewind`; see plan.sh.

# A rewind undoes the transactions that the leader lacks. This keeps a copy, because somebody may need them.
save_discarded() {
  local copy=$state/copy original=$data needs_kb free_kb said
  if read_control && read_last_record && ! has_commits_since "$1"; then return; fi
  run rm -rf "$copy"
  if [[ ${PG_REWIND_KEEPS:-data} == wal ]]; then
    original=$data/pg_wal
  else
    needs_kb=$(run du -skL --exclude 'postmaster.*' "$data" | cut -f1) free_kb=$(df -k --output=avail "$state" | tail -n 1)
    ((needs_kb < free_kb)) || fail "has transactions that the leader lacks, and no room for a copy of $data;" \
      "free $needs_kb kB, or set PG_REWIND_KEEPS=wal"
  fi
  # Skip postmaster.opts, which is a broken link now (see guard.sh), and the lock files, which each refused start creates and removes.
  if ! said=$(run mkdir "$copy" 2>&1 && run find "$original/" -mindepth 1 -maxdepth 1 ! -name 'postmaster.*' ! -name '.s.PGSQL.*' ! -xtype l \
    -exec cp -RLp --reflink=auto -t "$copy" {} + 2>&1); then
    # Remove the partial copy, which may have filled the disk.
    run rm -rf "$copy"
    fail "has transactions that the leader lacks, and cannot keep a copy of them: ${said%%$'\n'*}"
  fi
  run find "$copy" -type f,d -exec sync {} +
  move_aside "$copy" "has transactions that the leader lacks, and keeps them"
}

# Runs CHECKPOINT on the leader, or pg_rewind would see the leader's former timeline. If PGUSER lacks the permission, this prints why and fails.
checkpoint_leader() {
  local said
  said=$(LC_ALL=C ask_leader CHECKPOINT 2>&1) && return
  if is_passing_error "$said" || ! ask_walsender IDENTIFY_SYSTEM &> /dev/null; then fail "cannot rewind yet: ${said%%$'\n'*}"; fi
  echo "a rewind needs PGUSER to be a superuser with access to the database postgres: ${said%%$'\n'*}"
  return 1
}

# The file conclave-intact says that pg_rewind has not changed the directory yet. But the crash recovery before pg_rewind has written WAL,
# so the directory is good only for another attempt at the rewind, from a leader with the noted history.
note_intact() { write_file "$state/rewind/conclave-intact" <<< "$1 $leader_system $leader_history"; }

# Also sets `fork`.
can_resume_rewind() {
  local text
  peek "$state/rewind/conclave-intact"
  fork=${text%% *}
  [[ ! -e $data && $fork =~ ^[0-9A-F]+/[0-9A-F]+$ && "$fork $leader_system $leader_history"$'\n' == "$text"* ]]
}

# Rewinds the server to the position $1. Prints the reason if a rewind is impossible. Fails if another attempt may succeed.
# Call stop_server first.
rewind() {
  local work=$state/rewind fork=$1 said result=0
  checkpoint_leader || return 0
  if [[ ! -d $work ]]; then
    check_movable
    save_discarded "$fork"
    save_links
    save_own_files
    note_lost_slots
    # A half-rewound directory is corrupt. Rename the directory first, so that nothing starts a server on it if this hook is interrupted.
    move_directory "$data" "$work"
    run sync "${data%/*}"
    note_intact "$fork"
  fi
  run rm -f "$work/standby.signal"
  # pg_rewind needs a clean shutdown, and all WAL since the fork. It fails at a read-only file, and at a link where the leader has a file.
  said=$(run "$bin/postgres" --single -D "$work" -c data_directory="$work" -c config_file="${config/#"$data"/$work}" \
    -c wal_keep_size=1000GB template1 2>&1 < /dev/null) && run rm "$work/conclave-intact" && run sync "$work" && remove_own_files "$work" &&
    said=$(LC_ALL=C on_leader pg_rewind --progress --target-pgdata "$work" --source-server "$connection_options dbname=postgres" 2>&1) ||
    result=$?
  ((result == 0)) || restore_own_files "$work"
  if ((result == 0)); then
    install_data "$work"
    say "is rewound to $fork"
  elif [[ $said != *'need to copy'* ]] && { ((result == 128 + 9 || result == 128 + 15)) || is_passing_error "$said"; }; then
    # pg_rewind has changed no file yet, because it has not printed how much it needs to copy.
    note_intact "$fork"
    fail "cannot rewind yet: ${said##*$'\n'}"
  else
    echo "the rewind has failed: ${said##*$'\n'}"
  fi
}
