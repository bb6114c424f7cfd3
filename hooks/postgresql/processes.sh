# shellcheck shell=bash disable=SC2034,SC2154  # server.sh sets some variables, and the hooks use the others.
# Looks at the server's processes, which also works while the server answers no query.

# Sets `name`, `letter` (the state, as ps shows it) and `parent` of the process $1.
read_process() {
  local line
  [[ -n $1 && $1 != *[!0-9]* ]] && { read -r -n 64 line < "/proc/$1/stat"; } 2> /dev/null || return 1
  # The monitor does this every second, and a regular expression would cost several times as much.
  name=${line#*(} line=${line##*) }
  name=${name%) *} letter=${line:0:1} parent=${line:2}
  parent=${parent%% *}
}

# Also sets `pid` and `status` (starting, ready, standby or stopping), and `address`, the flags that reach the server.
is_running() {
  local lines=() name letter parent
  { mapfile -t lines < "$data/postmaster.pid"; } 2> /dev/null || return 1
  pid=${lines[0]:-} status=${lines[7]:-starting}
  status=${status%% *}
  # The directory of the socket may be relative to the data directory.
  if [[ ${lines[4]:-} == [!/@]* ]]; then lines[4]=$data/${lines[4]}; fi
  address=(-h "${lines[4]:-localhost}" -p "${lines[3]:-5432}" -U "$superuser" -d postgres)
  # After a reboot, the file's process id may belong to another program or to another cluster.
  read_process "$pid" && [[ $letter != Z && ($name == postgres || $name == postmaster) ]] &&
    { [[ /proc/$pid/cwd -ef $data ]] || run test "/proc/$pid/cwd" -ef "$data"; }
}

# Whether the postmaster was killed. After a shutdown in any mode it removes its file, and it outlives the crash of a backend.
has_crashed() {
  local name letter parent
  ! is_running && [[ ${pid:-} =~ ^[0-9]+$ ]] && { ! read_process "$pid" || [[ $letter == Z ]]; } || return 1
  # The server may have shut down in order since the file was read.
  local dead=$pid
  pid=
  ! is_running && [[ $pid == "$dead" && $status != stopping ]] || return 1
  # The operator may have told systemd to restart the server.
  [[ -z $cluster || ! -d /run/systemd/system ]] ||
    [[ $(systemctl show --value -p Restart "postgresql@${cluster/\//-}" 2> /dev/null) == @(no|) ]]
}

is_asleep() {
  local name letter parent
  read_process "$1" && [[ $letter == S ]]
}

is_gone() { ! is_running; }
is_stopping() { is_gone || [[ $status == stopping ]]; }

all_postgres_processes() {
  local entry name
  for entry in /proc/[0-9]*; do
    if { read -r name < "$entry/comm"; } 2> /dev/null && [[ $name == postgres || $name == postmaster ]]; then echo "${entry##*/}"; fi
  done
}

# Prints the ids of all processes of the server, including those that have outlived a killed postmaster.
processes() {
  local each candidates=()
  for each in $(all_postgres_processes); do candidates+=("/proc/$each/cwd"); done
  if ((${#candidates[@]} > 0)); then
    { run find -L "${candidates[@]}" -maxdepth 0 -samefile "$data" 2> /dev/null || true; } | cut -d/ -f3
  fi
}

# Prints the ids of the background processes whose kind matches $1, such as `archiver`. A session's title has its
# origin after the user and the database, so a user of that name does not match.
background_processes() {
  local each title
  for each in $(processes); do
    if { read -r -d '' title < "/proc/$each/cmdline"; } 2> /dev/null &&
      [[ $title =~ ^postgres:\ (.*:\ )?($1)(\ |$) && ! $title =~ \[local\]|\([0-9]+\) ]]; then
      echo "$each"
    fi
  done
}

# Whether one of the given processes has been stopped by a signal or a debugger.
any_is_frozen() {
  local each name letter parent
  for each; do
    if read_process "$each" && [[ $letter == [Tt] ]]; then return 0; fi
  done
  return 1
}

# shellcheck disable=SC2046  # The words are numbers.
is_frozen() { any_is_frozen $(processes); }

# Whether a recovery or a checkpoint has advanced since the last call. A standby that lacks WAL also reads files, but it
# is then found waiting for a timer or for restore_command.
last_work='' last_segment=''
is_working() {
  local each work='' before=$last_work title name letter parent
  for each in $(background_processes 'startup|checkpointer'); do
    if { read -r -d '' title < "/proc/$each/cmdline"; } 2> /dev/null &&
      [[ $title =~ [0-9A-F]{24} && ${BASH_REMATCH[0]} > $last_segment ]]; then
      last_segment=${BASH_REMATCH[0]}
      work+=$last_segment
    fi
    [[ ! $(run cat "/proc/$each/wchan" 2> /dev/null) =~ poll|do_wait ]] || continue
    work+=$(run grep '^[rw]char' "/proc/$each/io" 2> /dev/null) || true
    # A process that flushes files reads and writes nothing, but it wakes up whenever the disk has done a part.
    if read_process "$each" && [[ $letter == D ]]; then work+=$(grep ^voluntary "/proc/$each/status" 2> /dev/null) || true; fi
  done
  last_work=${work:-$before}
  [[ -n $before && $last_work != "$before" ]]
}

# Repeats a command until it succeeds, for at most $1 milliseconds.
within() {
  local end=$((${EPOCHREALTIME//[!0-9]/} + $1 * 1000))
  until "${@:2}"; do
    ((${EPOCHREALTIME//[!0-9]/} < end)) || return 1
    sleep 0.05
  done
}

# Repeats a command until it succeeds, or until the server has done no work for $1 seconds. While the server works, the
# hook's time limit does not run out.
patiently() {
  local since=$SECONDS
  until within 1000 "${@:2}"; do
    if is_working; then
      since=$SECONDS
      report progress
    elif (($1 != NO_LIMIT)); then
      # The hook must last until this wait ends, because it then knows what to do.
      report progress
    fi
    ((SECONDS - since < $1)) || return 1
  done
}

# For `patiently`, if only the hook's time limit shall end the wait.
NO_LIMIT=86400

has_exited() { ! kill -0 "$1" 2> /dev/null; }
has_exited_or_suffices() { has_exited "$1" || "${suffices:-false}"; }

# Runs a command that waits for the server's work, and sets `said` to its output. If `suffices` names a condition that
# comes true first, the command is left running, and `unfinished` is its process.
run_patiently() {
  local output job result=0
  exec {output}< <(set -o pipefail && "$@" 2>&1 < /dev/null | tail -n 20)
  job=$!
  patiently "$NO_LIMIT" has_exited_or_suffices "$job"
  if ! has_exited "$job"; then
    unfinished=$job said=
    exec {output}<&-
    return 0
  fi
  said=$(cat <&"$output")
  exec {output}<&-
  wait "$job" || result=$?
  return "$result"
}
