# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Starts and stops the server.

# These functions ask about the postmaster that was told to shut down. A service manager may have started another one since.
stopped_pid=
has_stopped() { is_gone || [[ $pid != "$stopped_pid" ]]; }
has_reacted() { has_stopped || [[ $status == stopping ]]; }
is_shut_down() { has_stopped || has_state '^shut down'; }

# Kills all of the server's processes, and sets `is_killed`. A process that survives SIGKILL hangs on a disk, and will never run again.
# A hook that starts no server afterwards can set `kill_rounds` to limit the wait for such a process.
kill_server() {
  local left before='' rounds=0
  while mapfile -t left < <(processes) && ((${#left[@]} > 0)); do
    kill -KILL "${left[@]}" 2> /dev/null || true
    is_killed=yes
    if [[ ${left[*]} == "$before" ]] && ((++rounds == ${kill_rounds:-0})); then return; fi
    # A process that does not hang is gone after a few milliseconds.
    if [[ -z $before ]]; then nap 0.005; else nap 0.05; fi
    before=${left[*]}
  done
}

kill_stuck_server() {
  say "the server does not shut down, and is killed"
  kill_server
}

# Begins a fast shutdown, which ends all sessions. A server that does not react within $1 ms is killed.
# shellcheck disable=SC2120  # on-demote gives the argument.
begin_shutdown() {
  if is_running; then
    stopped_pid=$pid
    kill -INT "$pid" 2> /dev/null || true
    if is_frozen || ! within "${1:-500}" has_reacted; then kill_stuck_server; fi
  else
    kill_server
  fi
}

# Kills a server whose data directory was moved or deleted, because it still serves its sessions. The server is recognized by the path
# on its command line. A server in a container is skipped, because it may use the same path for other data.
kill_displaced_server() {
  local each words children all_postgres
  list_all_postgres
  for each in "${all_postgres[@]}"; do
    { mapfile -d '' words < "/proc/$each/cmdline"; } 2> /dev/null || continue
    [[ ${words[1]:-} == -D && ! /proc/$each/cwd -ef ${words[2]:-/} && $(realpath -m -- "${words[2]:-/}") == "$data" ]] || continue
    run test "/proc/$each/root" -ef / -a ! "/proc/$each/cwd" -ef "$data" || continue
    say "kills the server, which has lost its directory $data"
    kill -STOP "$each" 2> /dev/null || continue
    read -ra children < "/proc/$each/task/$each/children" || true
    kill -KILL "$each" "${children[@]}" 2> /dev/null || true
  done
}

# Terminates the WAL senders of logical slots. The last checkpoint waits until each consumer has confirmed all WAL, and many consumers
# never do. A server that is shutting down answers no query, so before-hand-over has recorded the senders' process ids.
end_logical_senders() {
  local each senders
  read -r senders 2> /dev/null < "$state/logical-senders" || return 0
  for each in $(processes); do
    [[ " $senders " == *" $each "* ]] || continue
    say "disconnects a logical consumer that holds up the shutdown"
    kill "$each" 2> /dev/null || true
  done
}

# Waits for the last checkpoint. Afterwards, the server may still be sending WAL to a slow replica or to the archive.
await_shutdown() {
  within 100 has_stopped || patiently 10 is_shut_down || kill_stuck_server
  within 500 has_stopped || true
}

stop_writes() {
  begin_shutdown
  await_shutdown
}

# Waits for pg_ctlcluster to exit. If the server were stopped before then, systemd would count the start as failed.
await_launch() { [[ -z ${unfinished:-} ]] || patiently "$NO_LIMIT" has_exited "$unfinished"; }

# Stops the server for a restart. A service manager may start it again before the hook does.
end_server() {
  await_launch
  if is_running; then stop_writes; fi
  kill_server
}

# Stops the server, and blocks all starts until `start_server`. The server is stopped even if the starts cannot be blocked.
stop_server() {
  local is_barred=yes
  await_launch
  bar_starts || is_barred=
  end_server
  [[ -n $is_barred ]] || fail "has stopped the server, but cannot write in $data to keep it from starting"
}

# Sets `logs` to the file that gets the server's standard error. With logging_collector, the messages go to another file soon after
# the start, which is then the second element.
list_logs() {
  local path=
  if [[ -z $cluster ]]; then
    logs=("$data.log")
  elif [[ -L ${config%/*}/log ]]; then
    logs=("$(readlink "${config%/*}/log")")
  else
    logs=("/var/log/postgresql/postgresql-${cluster/\//-}.log")
  fi
  if [[ -e $data/current_logfiles ]]; then path=$(run sed -n '1s/^[a-z]* //p' "$data/current_logfiles"); fi
  [[ -z $path || $path == /* ]] || path=$data/$path
  [[ -z $path || $path == "${logs[0]}" ]] || logs+=("$path")
}

# `recent_log` prints what the server has logged since `mark_log`. An older line would name the cause of an older failure.
declare -A log_sizes
mark_log() {
  local file logs
  list_logs
  for file in "${logs[@]}"; do log_sizes[$file]=$(exec stat -c %s "$file" 2> /dev/null) || true; done
}
recent_log() {
  local file logs
  list_logs
  for file in "${logs[@]}"; do run tail -c "+$((${log_sizes[$file]:-0} + 1))" "$file" 2> /dev/null || true; done
}

fail_with_log() {
  local cause logs
  list_logs
  cause=$(recent_log | tail -n 20 |
    awk '/(FATAL|PANIC)[:,"]/ && !/starting up|accepting connections|shutting down|administrator command/ {
           text = $0; getline; if (/DETAIL:/) text = text " " $0 }
         END { gsub(/[0-9-]+ [0-9:.]+ [A-Z]+ \[[0-9]+\] /, "", text); print text }') || true
  fail "$1${advice:+; $advice}; see ${logs[-1]}. ${cause:-${2:-}}"
}

# Removes stale lock files, which keep PostgreSQL from starting. A stale file may name a zombie in a container without an init, or
# another program after a reboot. It may also be empty after a power cut. After a boot, the clock may be behind the file's date.
remove_stale_locks() {
  local name letter parent lock owner_of_lock=
  [[ -e $data/postmaster.pid ]] && is_gone || return 0
  if [[ ! $pid =~ ^-?[0-9]+$ ]]; then
    run find "$data/postmaster.pid" \( -mmin +0.1 -o -newermt '+6 seconds' \) -delete
  elif read_process "$pid" && { [[ $letter == Z || $name != post* ]] || run test -d "/proc/$pid/cwd"; } &&
    ! run test "/proc/$pid/cwd" -ef "$data"; then
    lock=${address[1]}/.s.PGSQL.${address[3]}.lock
    read -r owner_of_lock 2> /dev/null < "$lock" || true
    if [[ $owner_of_lock == "$pid" && ($letter == Z || $name != post*) ]]; then run rm -f "$lock"; fi
    run rm -f "$data/postmaster.pid"
  fi
}

# Resets the unit $1, because systemd refuses to start a unit after several failed starts, such as those that guard.sh blocks. A unit
# with Restart= is restarted, because a plain start would wait until RestartSec is over.
prepare_unit() {
  systemctl reset-failed "$1"
  [[ ! $(systemctl show --value -p SubState "$1") =~ ^(stop|final|auto-restart) ]] || systemctl restart --no-block "$1"
}

# Starts the stopped server in the role that its files give it, and sets `said`.
launch() {
  try_launch
  # A server that was killed during its start can leave the lock file of its socket empty. Only the log says where that file is.
  if ! is_running && [[ $(recent_log) =~ \"(/[^\"]*/\.s\.PGSQL\.[0-9]+\.lock)\"\ is\ empty ]]; then
    run find "${BASH_REMATCH[1]}" -empty -delete || true
    try_launch
  fi
}

try_launch() {
  remove_stale_locks
  mark_log
  if [[ -n $cluster ]]; then
    # For root, pg_ctlcluster starts the cluster's systemd unit.
    if ((EUID == 0)) && [[ -d /run/systemd/system ]]; then prepare_unit "postgresql@${cluster/\//-}.service" &> /dev/null || true; fi
    run_patiently pg_ctlcluster "$cluster" start || true
  else
    run_patiently run env -u PGPASSWORD setsid "$bin/pg_ctl" start -s -D "$data" -l "$data.log" ${port:+-o "-p $port"} || true
  fi
}

# If the server is stopped, this starts it as a standby. It may still be recovering when this returns.
start_server() {
  local said='' sizes='' has_tried='' before
  # An interrupted hook may have left settings that were meant for one start.
  lend_settings ''
  if is_stopping; then await_package; fi
  while is_stopping; do
    end_server
    boot_as_standby || fail "cannot write in $data"
    # After a failed start, the control file shows whether the WAL needs higher values of SIZE_SETTINGS, such as max_connections.
    if [[ -n $has_tried ]]; then
      before=$sizes sizes=$(needed_sizes setting)
      [[ $sizes != "$before" ]] || fail_with_log "the server does not start" "${said##*$'\n'}"
    fi
    has_tried=yes
    if [[ -e $state/borrowed ]]; then run rm -f "$state/borrowed"; fi
    [[ -z $sizes ]] || lend_settings "$sizes"
    launch
    [[ -z $sizes ]] || lend_settings ''
    if [[ -n $sizes ]] && is_running; then
      say "starts with ${sizes//$'\n'/, }, because the WAL was written with that"
      write_file "$state/borrowed" <<< "$pid ${sizes//$'\n'/, }"
    fi
  done
  [[ $status != standby ]] || fail "set hot_standby = on, and restart the server"
}

# Whether the server has stopped at a WAL record that needs higher values of SIZE_SETTINGS. Another start then gets further.
has_stopped_for_sizes() {
  local sizes borrowed=
  sizes=$(needed_sizes setting)
  has_borrowed_settings || borrowed=
  [[ -n $sizes && ${sizes//$'\n'/, } != "$borrowed" ]]
}
