# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Talks to Redis, and keeps the hooks' notes. docs/redis.md lists the variables.
set -euo pipefail
export LC_ALL=C
PATH=$PATH:/usr/sbin:/sbin
# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/plan.sh"

# Adds a line to the hook's report for conclave.
report() { printf '%s\n' "$*" >> "${CONCLAVE_REPORT:-/dev/null}"; }
fail() {
  printf 'redis: %s\n' "$*" >&2
  report "error $*"
  exit 1
}

# Sets `now` to the seconds since the boot. Unlike bash's own clocks, this one does not jump when the time is set.
read_clock() { IFS=. read -r now _ < /proc/uptime; }

# Sets `host` and `port` from $1. Anybody who may campaign chooses a VALUE, so only an address is accepted.
parse_address() {
  [[ $1 =~ ^\[?([0-9A-Za-z.:_][0-9A-Za-z.:_-]*)\]?:([0-9]+)$ ]] || return 1
  host=${BASH_REMATCH[1]} port=${BASH_REMATCH[2]}
}

for program in redis-cli valkey-cli ''; do
  if command -v "$program" > /dev/null; then break; fi
done
[[ -n $program ]] || fail "neither redis-cli nor valkey-cli is in PATH"
read -ra cli <<< "$program ${REDIS_CLI_ARGS:-}"
if [[ -z ${REDIS_PORT:-} ]]; then
  parse_address "${CONCLAVE_VALUE:-localhost:6379}" || fail "a candidate's VALUE must be HOST:PORT"
  REDIS_PORT=$port
fi
local_cli=("${cli[@]}" -p "$REDIS_PORT")
case ${REDIS_HOST:-} in
  '') ;;
  /*) local_cli+=(-s "$REDIS_HOST") ;;
  *) local_cli+=(-h "$REDIS_HOST") ;;
esac

# A hook has one connection to this machine's Redis, which a redis-cli in the background holds.
disconnect() {
  if [[ -n ${SESSION_PID:-} ]]; then
    kill "$SESSION_PID" 2> /dev/null || true
    wait "$SESSION_PID" 2> /dev/null || true
  fi
}
trap disconnect EXIT
trap : PIPE

# If redis-cli has exited, its flags are wrong. A second run prints the error.
give_up() {
  if (($1 <= 128)); then problem+="; check REDIS_CLI_ARGS: $(timeout --foreground 1 "${local_cli[@]}" ping 2>&1 | head -n 1)"; fi
  disconnect
}

# Sends a command to this machine's Redis, and sets `answer`. If that fails, it sets `problem`. A hook that cannot wait
# for a frozen Redis sets `patience_s`.
ask_once() {
  local piece end='Invalid argument(s)'
  answer='' problem="no answer on port $REDIS_PORT"
  if [[ -z ${SESSION_PID:-} ]]; then coproc SESSION { exec "${local_cli[@]}" --csv 2>&1; }; fi
  # Send a lone quote after the command. redis-cli rejects it locally, even without a connection, and that error marks the end of the response.
  printf '%s\n"\n' "$*" 2> /dev/null 1>&"${SESSION[1]:--}" || true
  until [[ $answer == *"$end" ]]; do
    IFS= read -r -d ')' ${patience_s:+-t "$patience_s"} piece 2> /dev/null 0<&"${SESSION[0]:--}" || { give_up $?; return 1; }
    answer+="$piece)"
  done
  answer=${answer%"$end"}
  answer=${answer%$'\n'}
  if [[ $1 == info ]]; then
    [[ $answer != *$'\n# '* && $answer != '# '* && -n ${answer//$'\n'/} ]] || return 0
  elif [[ ${answer##*$'\n'} =~ ^(\"|[0-9]+$|$) ]]; then
    answer=${answer##*$'\n'}
    return 0
  fi
  answer=${answer#$'\n'}
  problem="Redis on port $REDIS_PORT failed '$*': ${answer//$'\n'/ }"
  case $answer in *AUTH* | *WRONGPASS*) problem="check REDISCLI_AUTH and REDIS_CLI_ARGS; $problem" ;; esac
  return 1
}

# A change of role closes all connections, including that of a running check. Retrying is safe, because every command here is idempotent.
was_hung_up() { [[ $answer == *'reset by peer'* || $answer == *'closed the connection'* || $answer == *'Broken pipe'* ]]; }
ask() { ask_once "$@" || { was_hung_up && disconnect && must_be_same_process && ask_once "$@"; }; }
must() { "$@" || fail "$problem"; }

# A service manager can restart Redis between any two commands, and the new process lacks the settings and perhaps the data.
# After this call, the hook fails if the process is no longer the one in `ours`. $1 names the hook's work, for the message.
process_run=''
bind_to_process() { process_run=${ours[run_id]} work=$1; }
must_be_same_process() {
  [[ -n $process_run ]] || return 0
  ask_once info server || { was_hung_up && disconnect && ask_once info server; } || fail "$problem, during the $work"
  [[ $answer == *"run_id:$process_run"* ]] || fail "Redis has restarted during the $work"
}

is_stopped() { [[ $answer == *'Connection refused' || $answer == *"${REDIS_HOST:-/}: No such file or directory" ]]; }

# A Redis at maxclients sends an error and closes the connection. A client that is already sending can miss that error.
is_full() {
  local said=$answer
  if was_hung_up; then
    read -r -t 1 said 2> /dev/null < "/dev/tcp/${REDIS_HOST:-127.0.0.1}/$REDIS_PORT" || true
  fi
  [[ $said == *'max number of clients'* ]]
}

# Adds the fields of the answer $2 to INFO to the array named $1.
parse_info() {
  local -n fields=$1
  local - line IFS=$'\r\n'
  set -f
  for line in $2; do
    if [[ $line == [a-z]*:* ]]; then fields["${line%%:*}"]=${line#*:}; fi
  done
}

# Fills `ours` with the given sections of this machine's INFO.
declare -A ours theirs
read_ours() {
  local section
  ours=()
  for section; do
    ask info "$section" || return 1
    parse_info ours "$answer"
  done
}
read_state() { read_ours server replication persistence keyspace; }
has_keys() { [[ " ${!ours[*]}" == *' db'[0-9]* ]]; }
follows() { [[ "${ours[master_host]:-} ${ours[master_port]:-}" == "$1 $2" ]]; }

# Fills `theirs` with the section $2 of INFO at `host` and `port`, within $1 seconds. It also sets `answer`.
# Compare these fields with [ ]. (( )) and [[ ]] would execute code that an untrusted server has put in place of a number.
read_theirs() {
  theirs=()
  answer=$(exec timeout --foreground "$1" "${cli[@]}" -h "$host" -p "$port" info "$2" 2>&1 < /dev/null) || true
  parse_info theirs "$answer"
  answer=${answer//[$'\r\n']/ }
  [[ $answer == *'# '* ]]
}

# Sets `login` to the AUTH arguments with which this server replicates, and sets `replica_cli`. $1 has the responses to
# LOGIN_QUESTIONS, which are already quoted as redis-cli needs. Without masterauth, a replica logs in as the default user.
LOGIN_QUESTIONS=$'config get masteruser\nconfig get masterauth\nconfig get tls-*\nconfig get dir'
find_login() {
  local user pattern=$'"masteruser",([^\n]*)\n"masterauth",([^\n]*)'
  [[ $1 =~ $pattern ]] || return 1
  user=${BASH_REMATCH[1]} login=${BASH_REMATCH[2]}
  if [[ $login != \"?*\" ]]; then login='default ""'; elif [[ $user == \"?*\" ]]; then login="$user $login"; fi
  find_replica_cli "$1"
}

# Sets `replica_cli` to a redis-cli that uses TLS as this server does when it replicates. If the hooks cannot use the server's files, as
# with a container or an encrypted key, it uses the hooks' own flags. This needs the section server in `ours`.
find_replica_cli() {
  local each path flags=() own=tls previous=''
  local -A setting=()
  replica_cli=("${cli[@]}")
  if [[ $1 == *'"tls-replication","yes"'* ]]; then
    for each in dir tls-{,client-}{cert-file,key-file,key-file-pass} tls-ca-cert-{file,dir}; do
      if [[ $1 =~ \"$each\",\"([^\"]+)\" ]]; then setting[$each]=${BASH_REMATCH[1]}; fi
    done
    if [[ -n ${setting[tls-client-cert-file]:-} ]]; then own=tls-client; fi
    [[ -z ${setting[$own-key-file-pass]:-} ]] || return 0
    flags=(--tls)
    for each in "cert=$own-cert-file" "key=$own-key-file" cacert=tls-ca-cert-file cacertdir=tls-ca-cert-dir; do
      path=${setting[${each#*=}]:-}
      [[ -n $path ]] || continue
      [[ $path == /* ]] || path=${setting[dir]:-}/$path
      [[ -r $path ]] && shares_path "$path" || return 0
      flags+=("--${each%=*}" "$path")
    done
  fi
  replica_cli=()
  for each in "${cli[@]}"; do
    [[ "$previous $each" =~ (^|\ )--(cert|key|cacert|cacertdir)(\ |$) || $each =~ ^--(tls|insecure)$ ]] || replica_cli+=("$each")
    previous=$each
  done
  replica_cli+=("${flags[@]}")
}

# Logs in at the server $1 with the hooks' password, and then as a replica with the login $2. The further arguments are the redis-cli.
# If that fails, it sets `problem`, which never quotes Redis, because an error can repeat the password.
try_replication() {
  local said host port
  problem="cannot replicate from ${1@Q}; give that candidate the VALUE HOST:PORT"
  parse_address "$1" || return 1
  said=$(timeout --foreground 5 "${@:3}" -h "$host" -p "$port" --csv 2>&1 <<< $'info cluster\n'"auth $2"$'\nreplconf') || true
  case $said in
    *'# Cluster'*$'"OK"\n"OK"') return 0 ;;
    *'# Cluster'*) problem="check masterauth and masteruser here, and that user's password and rights there" ;;
    *AUTH* | *NOPERM*) problem="check REDISCLI_AUTH here, and the password and rights of the hooks' user there" ;;
    *'Connection refused'*) problem="nothing listens at that address; check bind and the firewall there" ;;
    *certificate* | *'unknown ca'* | *'private key'*)
      problem="check the certificates in REDIS_CLI_ARGS and in Redis's tls- settings here, and tls-ca-cert-file there" ;;
    *) problem="check bind, protected-mode, maxclients, TLS and the firewall there" ;;
  esac
  problem="could not follow $1; $problem"
  return 1
}

# Prints the facts for plan.sh, from `ours` and `theirs`. This server has the history $1 up to the offset $2.
gather_facts() {
  if has_keys; then echo has_keys=yes; else echo has_keys=no; fi
  printf '%s\n' "history=$1" "position=$2" "leader=$host:$port" "leader_role=${theirs[role]:-}" \
    "leader_history=${theirs[master_replid]:-}" "leader_position=${theirs[master_repl_offset]:-}" \
    "leader_former_history=${theirs[master_replid2]:-}" "leader_fork=${theirs[second_repl_offset]:-}"
}

# Whether the server in `theirs` could become our master without a loss. The arguments are those of gather_facts.
leader_has() { [[ $({ gather_facts "$@" && echo leader_role=master; } | plan_following) == replicate ]]; }

# Sets `value` to the setting $1. It is empty if this version of Redis lacks the setting.
read_setting() {
  ask config get "$1" || return 1
  value=${answer#*,\"}
  value=${value%\"}
  printf -v value %b "${value//\\\"/\"}"
}

# stop_writes adds NO_WRITES to min-replicas-to-write, so that the master has too few replicas and refuses writes. The operator's own
# value can still be recovered from the sum. On a replica, only replica-read-only stops writes.
NO_WRITES=1000
stop_writes() {
  read_setting min-replicas-to-write && ask config set min-replicas-to-write $((value % NO_WRITES + NO_WRITES)) &&
    restore_max_lag && ask config set replica-read-only yes
}

# Restores the min-replicas-max-lag that set-copies has saved. set-copies sets the lag to 0, which turns min-replicas-to-write off.
restore_max_lag() {
  local lag=
  if [[ -s $notes.alone ]]; then read -r lag < "$notes.alone"; fi
  [[ $lag == [12] ]] || lag=3
  read_setting min-replicas-max-lag && { ((value != 0)) || ask config set min-replicas-max-lag "$lag"; } || return 1
  remove_note alone || true
}

# Clients look the master up again only when their connection ends. Replicas stay connected.
close_clients() { ask client kill type normal && ask client kill type pubsub; }

# Whether the path $1 is the same file for Redis as for the hooks. It is not if Redis runs in a container, whose process
# has another number here, or another root. This needs the section server in `ours`.
shares_path() {
  local process=/proc/${ours[process_id]} name
  read -r name 2> /dev/null < "$process/comm" && [[ $name == redis* || $name == valkey* ]] &&
    [[ ! -d $process/root/. || $process/root/$1 -ef $1 ]]
}

# Runs a program as the owner of the path $1. Root never writes into another user's directory itself, because it would
# follow a link that was put there.
as_owner_of() {
  local uid gid
  if ((EUID != 0)); then
    "${@:2}"
  else
    read -r uid gid < <(stat -Lc '%u %g' -- "$1") && setpriv --reuid "$uid" --regid "$gid" --clear-groups "${@:2}"
  fi
}

# `notes` is the path prefix of this candidate's state files, which the hooks call notes.
if [[ -z ${REDIS_NOTES:-} ]]; then
  if ((EUID == 0)); then REDIS_NOTES=/var/lib/conclave-redis; else REDIS_NOTES=${HOME:-}/.local/state/conclave-redis; fi
fi
notes=${CONCLAVE_VALUE:-$REDIS_PORT}
notes=$REDIS_NOTES/${notes//[^0-9A-Za-z.-]/_}
make_notes_directory() { [[ -d $REDIS_NOTES ]] || (umask 077 && mkdir -p "$REDIS_NOTES"); }
write_note() { { make_notes_directory && printf '%s\n' "$2" > "$notes.$1"; } 2> /dev/null; }
remove_note() { [[ ! -e $notes.$1 ]] || rm -f "$notes.$1"; }

# Connects for a change of role. If Redis is at maxclients, this writes the request $1 for the monitor, which is already connected. For
# the request `room`, the monitor closes the clients' connections. For `demotion`, the monitor first stops the writes.
connect() {
  local attempts=0
  until ask info cluster; do
    if is_stopped || [[ -z $answer ]] || ((attempts++ == 25)); then return 1; fi
    # A demotion asks the monitor after any error, because with TLS a Redis at maxclients gives no reason, and the password may have changed.
    is_full || [[ $1 == demotion ]] || return 1
    write_note request "$1" || true
    disconnect
    sleep 0.1
  done
  remove_note request
}

# Whether on-leader has made this Redis process the master. If the note `promoted` is missing, this relies on an INFO field that exists
# only while min-replicas-to-write is set.
is_promoted() {
  local promoted=
  if [[ -s $notes.promoted ]]; then read -r promoted < "$notes.promoted"; fi
  [[ ${ours[role]} == master ]] || return 1
  [[ $promoted == "${ours[run_id]}" || -z $promoted && (-n ${ours[min_slaves_good_slaves]:-} || ${REDIS_MIN_REPLICAS:-} == 0) ]]
}
