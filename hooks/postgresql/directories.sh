# shellcheck shell=bash
# Moves data directories with their tablespaces and settings, for a clone or a rewind. No data are deleted here.

# Prints the directories of the tablespaces that the data directory $1 links to.
tablespaces_of() { run find "$1/pg_tblspc" -maxdepth 1 -type l -printf '%l\n' 2> /dev/null || true; }

# Whether the tablespace directory $1 can be replaced with a rename.
is_replaceable() { [[ $1 == /* && $1 != "$data"/* && ! -L $1 ]] && ! mountpoint -q "$1" && run test -w "${1%/*}"; }

is_empty() { [[ -z $(run find "$1/" -mindepth 1 -print -quit 2> /dev/null) ]]; }

has_no_processes() { [[ -z $(processes) ]]; }

# Renames the directory $1, in which no server can start, to $2. A start that is about to fail may still have it open.
move_directory() {
  run mv -T "$1" "$2"
  local data=$2
  within 1000 has_no_processes || kill_server
  run rm -f "$2/postmaster.pid"
}

# The directory $1 takes its tablespaces with it. Otherwise a server that is started on it would write into the live ones.
move_aside() {
  local suffix link location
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
  if [[ -L $data$suffix/postmaster.opts ]]; then run rm -f "$data$suffix/postmaster.opts"; fi
  say "$2 in $data$suffix"
}

check_movable() {
  make_state_directory
  ! mountpoint -q "$data" || fail "$data is a mount point and cannot be moved aside; put data_directory one level below it"
}

# A rewind and a clone both bring the leader's configuration files. Ours wait in the state directory meanwhile.
save_settings() {
  run rm -rf "$state/settings"
  run mkdir "$state/settings"
  run find "$data" -mindepth 1 -maxdepth 1 \( -name '*.conf' -o -name conf.d -o -name 'server.*' \) \
    -exec cp -a -t "$state/settings" {} +
  local file
  read_configuration
  while read -r file; do
    [[ $file == "$data"/* && -e $file && ! -e $state/settings/${file#"$data"/} ]] || continue
    run env -C "$data" cp -a --parents "${file#"$data"/}" "$state/settings"
  done < <(sed -n 's/^# includes //p' <<< "$configuration" | xargs -rd '\n' realpath -ms)
}

# Makes the directory $1 the data directory. It cannot start yet, because it may have settings with which it would promote itself.
install_data() {
  if [[ -d $state/settings ]]; then run cp -a --remove-destination "$state/settings/." "$1"; fi
  run touch "$1/standby.signal"
  run rm -f "$1/recovery.signal" "$state/has-led"
  link_options "$1"
  run find "$1" -maxdepth 1 -type f,d -exec sync {} +
  run mv -T "$1" "$data"
  run sync "${data%/*}"
}
