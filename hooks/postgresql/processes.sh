# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Looks at the server's processes, which also works while the server answers no query.

# Sets `now` and `now_ms` to the time since the boot. Unlike bash's own clocks, this one does not jump when the time is set.
read_clock() { IFS='. ' read -r now now_ms _ < /proc/uptime && now_ms=$((10#$now${now_ms}0)); }

# Sets `name`, `letter` (the state, as ps shows it) and `parent` of the process $1.
read_process() {
  local line
  [[ -n $1 && $1 != *[!0-9]* ]] && { read -r -n 64 line < "/proc/$1/stat"; } 2> /dev/null || return 1
  # The monitor does this every second, and a regular expression would cost several times as much.
  name=${line#*(} line=${line##*) }
  name=${name%) *} letter=${line:0:1} parent=${line:2}
  parent=${parent%% *}
}

# Also sets `pid` and `status` (starting, ready, standby or stopping), `address`, the flags that reach the server, and
# `server_letter`, the state of the postmaster's process.
is_running() {
  local lines=() name letter parent
  { mapfile -t lines < "$data/postmaster.pid"; } 2> /dev/null || return 1
  pid=${lines[0]:-} status=${lines[7]:-starting}
  status=${status%% *}
  # A server writes its status only after it has passed the check of guard.sh. Without a permit, it fails that check and is about to exit.
  if [[ -z ${lines[7]:-} ]] && is_guarded && ! has_permit; then status=stopping; fi
  # The directory of the socket may be relative to the data directory.
  if [[ ${lines[4]:-} == [!/@]* ]]; then lines[4]=$data/${lines[4]}; fi
  address=(-h "${lines[4]:-localhost}" -p "${lines[3]:-5432}" -U "$superuser" -d postgres)
  # After a reboot, the file's process id may belong to another program or to another cluster.
  read_process "$pid" && [[ $letter != Z && ($name == postgres || $name == postmaster) ]] &&
    works_in_data "$pid" && server_letter=$letter
}

# Whether the process $1 runs in the data directory. In a container, root may have to ask as the server's user, and caches that result briefly.
checked_process='' checked_until=0
works_in_data() {
  if [[ -d /proc/$1/cwd ]] || ((EUID != 0)); then
    [[ /proc/$1/cwd -ef $data ]]
  elif read_clock && [[ $1 != "$checked_process" || $now -ge $checked_until ]]; then
    run test "/proc/$1/cwd" -ef "$data" && checked_process=$1 checked_until=$((now + 5))
  fi
}

# Records what might restart the running server, because this cannot be found out after a crash. Sets `unit` to the server's systemd
# unit. Sets `unattended` to the postmaster's id, unless a supervisor such as runit is its parent. Call is_running first.
unattended='' unit=''
note_supervisor() {
  local text own name letter parent pattern=$'(^|\n)(0:|[0-9]+:name=systemd):([^\n]*)/([^/\n]+[.]service)(\n|$)'
  unattended='' unit=''
  peek /proc/self/cgroup
  own=$text
  peek "/proc/$pid/cgroup"
  # A server that the hooks have started themselves is in conclave's unit.
  if [[ -d /run/systemd/system && $text != "$own" && $text =~ $pattern ]]; then
    [[ ${BASH_REMATCH[3]} != */user@* ]] || return 0
    unit=${BASH_REMATCH[4]}
  fi
  # PG_GRANDPARENT_PID shows that pg_ctl has started the server, and pg_ctl never restarts a server.
  if { [[ -n $unit ]] && read_process "$pid" && ((parent == 1)); } || run grep -qsz ^PG_GRANDPARENT_PID= "/proc/$pid/environ"; then
    unattended=$pid
  fi
}

# Whether the postmaster was killed, and nothing will restart it. A shutdown does not count, because it removes postmaster.pid. A
# backend's crash does not count, because the postmaster survives it. Call note_supervisor while the server runs.
has_crashed() {
  [[ -n $unattended ]] && is_dead "$unattended" || return 1
  pid=
  ! is_running && [[ $pid == "$unattended" && $status != stopping ]] || return 1
  [[ -z $unit || $(systemctl show --value -p Restart "$unit" 2> /dev/null) == no ]]
}

is_dead() {
  local name letter parent
  ! read_process "$1" || [[ $letter == Z ]]
}

is_asleep() {
  local name letter parent
  read_process "$1" && [[ $letter == S ]]
}

is_gone() { ! is_running; }
is_stopping() { is_gone || [[ $status == stopping ]]; }

# Sets `all_postgres` to the ids of the processes of all servers on this machine.
list_all_postgres() {
  local entry name
  all_postgres=()
  for entry in /proc/[0-9]*/comm; do
    if read -r name < "$entry" && [[ $name == postgres || $name == postmaster ]]; then all_postgres+=("${entry//[!0-9]/}"); fi
  done 2> /dev/null
}

# Prints the ids of all processes of the server, including those that have outlived a killed postmaster.
processes() {
  local each name letter parent all_postgres hidden=()
  list_all_postgres
  for each in "${all_postgres[@]}"; do
    if [[ /proc/$each/cwd -ef $data ]]; then
      echo "$each"
    elif ((EUID == 0)) && [[ ! -d /proc/$each/cwd ]] && read_process "$each" && [[ $letter != Z ]]; then
      hidden+=("/proc/$each/cwd")
    fi
  done
  if ((${#hidden[@]} > 0)); then
    { run find -L "${hidden[@]}" -maxdepth 0 -samefile "$data" 2> /dev/null || true; } | cut -d/ -f3
  fi
}

# Sets `family` to the ids of the server's processes. While the postmaster runs, this reads its children from /proc, which is quicker than a search.
list_family() {
  family=()
  if is_running && [[ -r /proc/$pid/task/$pid/children ]]; then
    { read -ra family < "/proc/$pid/task/$pid/children"; } 2> /dev/null || true
    family+=("$pid")
  else
    mapfile -t family < <(processes)
  fi
}

# Sets `found` to the ids of the background processes whose kind matches $1, such as `archiver`. The session of a user named `archiver`
# does not match, because a session's title also has the database and the client's address.
find_background() {
  local each title family
  found=()
  list_family
  for each in "${family[@]}"; do
    if read -r -d '' title < "/proc/$each/cmdline" && [[ $title != *'[local]'* && $title =~ ^postgres:\ (.*:\ )?($1)(\ |$) &&
      ! $title =~ \([0-9]+\) ]]; then
      found+=("$each")
    fi
  done 2> /dev/null
}

# Whether one of the given processes has been stopped by a signal or a debugger.
any_is_frozen() {
  local each name letter parent
  for each; do
    if read_process "$each" && [[ $letter == [Tt] ]]; then return 0; fi
  done
  return 1
}

is_frozen() {
  local family
  list_family
  any_is_frozen "${family[@]}"
}

# Whether a recovery or a checkpoint has advanced since the last call. A standby that only waits for missing WAL also reads files. It
# does not count, and is recognized by its wait for a timer or for restore_command.
last_work='' last_segment=''
is_working() {
  local each work='' before=$last_work title name letter parent found
  find_background 'startup|checkpointer'
  for each in "${found[@]}"; do
    if { read -r -d '' title < "/proc/$each/cmdline"; } 2> /dev/null &&
      [[ $title =~ [0-9A-F]{24} && ${BASH_REMATCH[0]} > $last_segment ]]; then
      last_segment=${BASH_REMATCH[0]}
      work+=$last_segment
    fi
    [[ ! $(run cat "/proc/$each/wchan" 2> /dev/null) =~ poll|do_wait ]] || continue
    work+=$(run grep '^[rw]char' "/proc/$each/io" 2> /dev/null) || true
    # A process in fsync shows no reads or writes. Count its context switches instead, which increase as the disk makes progress.
    if read_process "$each" && [[ $letter == D ]]; then work+=$(grep ^voluntary "/proc/$each/status" 2> /dev/null) || true; fi
  done
  last_work=${work:-$before}
  [[ -n $before && $last_work != "$before" ]]
}

# Sleeps for $1 seconds without starting a program, by reading from a pipe to which nobody writes.
exec {silence}<> <(:)
nap() { read -r -t "$1" -u "$silence" _ || true; }

# Repeats a command until it succeeds, for at most $1 milliseconds. Most waits are short, so the pauses begin at 2 ms and grow.
within() {
  read_clock
  local end_ms=$((now_ms + $1)) pause_ms=2 pause_s
  until "${@:2}"; do
    read_clock && ((now_ms < end_ms)) || return 1
    printf -v pause_s 0.%03d "$pause_ms"
    nap "$pause_s"
    pause_ms=$((pause_ms < 50 ? pause_ms + pause_ms / 4 + 1 : 50))
  done
}

# Repeats a command until it succeeds, or until the server has done no work for $1 seconds. While the server works, the
# hook's time limit does not run out.
patiently() {
  read_clock
  local since=$now
  until within 1000 "${@:2}"; do
    if is_working; then
      since=$now
      report progress
    elif (($1 != NO_LIMIT)); then
      # The hook must not be terminated during this wait, because it handles the timeout itself.
      report progress
    fi
    ((now - since < $1)) || return 1
  done
}

# Pass this to `patiently` to wait until the hook's own time limit.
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
