# shellcheck shell=bash
# Moves data directories with their tablespaces, WAL and settings, for a clone or a rewind. No data are lost here.

# Prints a line OID|DIRECTORY for each tablespace that the data directory $1 links to.
tablespaces_of() { run find "$1/pg_tblspc" -maxdepth 1 -type l -printf '%f|%l\n' 2> /dev/null || true; }

# Whether the tablespace directory $1 can be replaced with a rename.
is_replaceable() { [[ $1 == /* && $1 != "$data"/* && ! -L $1 ]] && ! mountpoint -q "$1" && run test -w "${1%/*}"; }

is_empty() { [[ -z $(run find "$1/" -mindepth 1 -print -quit 2> /dev/null) ]]; }

has_no_processes() { [[ -z $(processes) ]]; }

# Renames the data directory $1 to $2. Starts are already blocked, but a server that is about to fail its start may still have the directory open.
move_directory() {
  run mv -T "$1" "$2"
  local data=$2
  within 1000 has_no_processes || kill_server
  run rm -f "$2/postmaster.pid"
}

# Runs find on the entries of the directory $1, with the further arguments. Skips lost+found, which belongs to root.
find_entries() { run find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found "${@:2}"; }
copy_entries() { find_entries "$1" -exec cp -a --reflink=auto -t "$2" {} + && find_entries "$2" -exec sync "$2" {} +; }

# Runs the command after $1, which fills the directory $1. The hook's time limit starts only when that directory has not grown for ten minutes.
while_filling() {
  local job size last_size=0 since
  "${@:2}" < /dev/null >&2 &
  job=$!
  until within 5000 has_exited "$job"; do
    size=$(run du -skL "$1" 2> /dev/null) || true
    [[ $size == "$last_size" ]] || last_size=$size since=$now
    if ((now - since < 600)); then report progress; fi
  done
  wait "$job"
}

# Saves the data directory $1 under another name, with its tablespaces and WAL. Otherwise a server started on it would write into the live files.
move_aside() {
  local suffix link location wal=
  # A linked WAL directory is often a mount point, so its files are copied.
  if [[ -L $1/pg_wal && -d $1/pg_wal ]]; then
    wal=$(realpath "$1/pg_wal")
    run rm -rf "$1/conclave-wal"
    { run mkdir "$1/conclave-wal" && while_filling "$1/conclave-wal" copy_entries "$wal" "$1/conclave-wal"; } ||
      { run rm -rf "$1/conclave-wal"; fail "cannot keep a copy of $wal; free some space beside $data"; }
  fi
  printf -v suffix '.saved-%(%Y%m%d-%H%M%S)T' -1
  while [[ -e $data$suffix ]]; do suffix+=+; done
  for link in "$1"/pg_tblspc/*; do
    location=$(readlink "$link") || continue
    if [[ $location == "$data"/* ]]; then
      run ln -sfn "$data$suffix${location#"$data"}" "$link"
      continue
    elif ! is_replaceable "$location"; then
      say "cannot move the tablespace $location aside; its files belong in $location$suffix"
    elif [[ -e $location ]]; then
      run mv -T "$location" "$location$suffix"
    fi
    run ln -sfn "$location$suffix" "$link"
  done
  move_directory "$1" "$data$suffix"
  if [[ -n $wal ]]; then
    run env -C "$data$suffix" sh -ec 'rm pg_wal; mv conclave-wal pg_wal; exec sync . ..'
    [[ ! -d $wal ]] || find_entries "$wal" -exec rm -rf {} +
  fi
  if [[ -L $data$suffix/postmaster.opts ]]; then run rm -f "$data$suffix/postmaster.opts"; fi
  say "$2 in $data$suffix"
}

check_movable() {
  make_state_directory
  ! mountpoint -q "$data" || fail "$data is a mount point and cannot be moved aside; put data_directory one level below it"
}

# The entries of a data directory that PostgreSQL, its storage extensions or the hooks make. All others belong to this host: settings, certificates, logs and links.
MANAGED_FILES='base|global|PG_VERSION|pg_(commit_ts|dynshmem|logical|multixact|notify|replslot|serial|snapshots|stat|stat_tmp|subtrans|tblspc|tde|twophase|wal|xact)|orioledb_(data|undo)'
MANAGED_FILES+='|(backup_label|backup_manifest|tablespace_map|postmaster|current_logfiles|core|promote|pgsql_tmp|\.s\.PGSQL)(\.[^/]*)?|[^/]*\.signal|conclave-[^/]*'

# Notes where this host has its WAL and its tablespaces. A relative link would break while the directory has another name.
save_links() {
  if [[ $(readlink "$data/pg_wal") == [!/]* ]]; then run ln -sfn "$(realpath -m "$data/pg_wal")" "$data/pg_wal"; fi
  run rm -rf "$state/links"
  run mkdir "$state/links"
  run find "$data" -maxdepth 2 ! -readable ! -type l -prune -o -type l \( -name pg_wal -o -path '*/pg_tblspc/*' \) -exec cp -P -t "$state/links" {} +
}

# Saves this host's own files, such as settings and logs, in the state directory. A rewind or a clone would replace them with the leader's.
save_own_files() {
  local folder
  run rm -rf "$state/settings"
  run mkdir -p "$state"/{settings,logs}
  write_file "$state/former-system" <<< "${system:-}"
  # The logs may be large, so they are moved instead of copied.
  folder=$(setting log_directory)
  folder=${folder#"$data"/}
  if [[ $folder =~ ^[^/.]+$ && ! $folder =~ ^($MANAGED_FILES)$ && -d $data/$folder && ! -e $state/logs/$folder ]]; then run mv "$data/$folder" "$state/logs"; fi
  find_entries "$data" -regextype egrep \( -type l -name pg_stat_tmp -o ! -regex ".*/($MANAGED_FILES)" \( -type l -o -type f,d -readable \) \) \
    -exec cp -a -t "$state/settings" {} +
  run find "$state/settings" -type f,d -exec sync "$state" {} +
}

# Removes each entry of the directory $1 that save_own_files has saved a version of.
remove_own_files() {
  { run find "$state"/{settings,logs} -mindepth 1 -maxdepth 1 -printf '%f\0' 2> /dev/null || true; } | run env -C "$1" xargs -r0 rm -rf --
}

restore_own_files() { remove_own_files "$1" && { [[ ! -d $state/settings ]] || run cp -a "$state/settings/." "$1"; }; }

# Makes the directory $1 the data directory. Starts stay blocked, because the copied settings might make the server promote itself.
install_data() {
  restore_own_files "$1"
  if [[ -d $state/logs ]]; then find_entries "$state/logs" -exec mv --backup=numbered -t "$1" {} +; fi
  run touch "$1/standby.signal"
  run rm -f "$1/recovery.signal" "$state"/{has-led,former-system}
  link_options "$1"
  run find "$1" -maxdepth 2 -type f,d -readable -exec sync {} +
  run mv -T "$1" "$data"
  run sync "${data%/*}"
}
