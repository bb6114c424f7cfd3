# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Finds, starts and stops the PostgreSQL server of this machine. docs/postgresql.md lists the variables.
set -euo pipefail

say() { printf 'postgresql: %s\n' "$*" >&2; }
fail() {
  say "$@"
  exit 1
}

# Sets `data` and `config`. For a cluster that Debian's tools manage, it also sets `cluster`.
find_server() {
  local version=15
  cluster=${PGCLUSTER:-}
  if [[ -z $cluster && -n ${PGDATA:-} ]]; then
    data=$(realpath -m "$PGDATA")
    config=$data/postgresql.conf
    [[ -e $config || ! -e $data/PG_VERSION ]] || fail "$config is missing; for a cluster of Debian, set PGCLUSTER instead of PGDATA"
    if [[ -r $data/PG_VERSION ]]; then read -r version < "$data/PG_VERSION"; fi
  else
    cluster=${cluster:-15/main}
    version=${cluster%%/*}
    config=${PG_CLUSTER_CONF_ROOT:-/etc/postgresql}/$cluster/postgresql.conf
    [[ -r $config ]] || fail "cannot read $config; set PGCLUSTER to another cluster, or PGDATA to a data directory"
    data=${PGDATA:-$(sed -n "s/^ *data_directory *=\? *'\([^']*\)'.*/\1/p" "$config" | tail -n 1)}
    [[ -n $data ]] || fail "$config does not set data_directory; set PGDATA as well as PGCLUSTER"
    data=$(realpath -m "$data")
  fi
  bin=${PG_BIN:-/usr/lib/postgresql/$version/bin}
  [[ -x $bin/pg_ctl ]] || fail "$bin/pg_ctl is missing; set PG_BIN to the directory of PostgreSQL's programs"
  # What the hooks remember lies beside the data directory, so that it outlasts a replacement.
  state=$data.conclave
}

# Sets `owner`, the user that the server runs as, and `as_owner`, the words that run a program as that user.
find_owner() {
  local path uid gid home
  for path in "$data/PG_VERSION" "$config" "$data" "${data%/*}"; do
    if [[ -e $path ]]; then break; fi
  done
  [[ -e $path ]] || fail "$path is missing; correct PGDATA, or create that directory for the server's user"
  uid=$(stat -Lc %u "$path")
  IFS=: read -r owner _ _ gid _ home _ < <(getent passwd "$uid") || fail "the owner of $path is not a known user"
  ((uid != 0)) || fail "$path belongs to root; give it to the user that runs PostgreSQL"
  as_owner=()
  if ((EUID == 0)); then
    as_owner=(setpriv --reuid "$uid" --regid "$gid" --init-groups)
    export HOME=$home
  elif ((EUID != uid)); then
    fail "$path belongs to $owner; run conclave as $owner or as root"
  fi
}

# Root never writes into the owner's directories itself, because it would follow a link that was put there.
run() { "${as_owner[@]}" "$@"; }

# Replaces the file $1 with standard input, atomically and durably.
write_file() {
  run dd of="$1.new" conv=fsync status=none
  run mv -f "$1.new" "$1"
  run sync "${1%/*}"
}

has_data() { [[ -e $data/PG_VERSION ]]; }

# Fills `control` with the fields of the control file, and sets `system` to the database's identifier.
declare -A control
read_control() {
  local text name value
  control=() system=
  text=$(LC_ALL=C exec "${as_owner[@]}" "$bin/pg_controldata" "$data" 2> /dev/null) || return 1
  while IFS=: read -r name value; do
    if [[ -n $name ]]; then control[$name]=${value#"${value%%[! ]*}"}; fi
  done <<< "$text"
  system=${control[Database system identifier]}
}

is_primary() { is_running && read_control && [[ ${control[Database cluster state]} == 'in production' ]]; }

# Also sets `pid` and `status` (starting, ready, standby or stopping), and `address`, the flags that reach the server.
is_running() {
  local lines=() name letter
  { mapfile -t lines < "$data/postmaster.pid"; } 2> /dev/null || return 1
  pid=${lines[0]:-} status=${lines[7]:-starting}
  status=${status%% *}
  address=(-h "${lines[4]:-localhost}" -p "${lines[3]:-5432}" -U "$superuser" -d postgres)
  # After a reboot, the file's process id may belong to another program or to another cluster.
  [[ $pid =~ ^[0-9]+$ ]] && { read -r _ name letter _ < "/proc/$pid/stat"; } 2> /dev/null &&
    [[ $letter != Z && ($name == '(postgres)' || $name == '(postmaster)') ]] &&
    { [[ /proc/$pid/cwd -ef $data ]] || run test "/proc/$pid/cwd" -ef "$data"; }
}

# Asks the local server. Call is_running first.
sql() { run "$bin/psql" -XAtqw "${address[@]}" -c "$1"; }

# Prints the ids of all processes of the server, including those that have outlived a killed postmaster.
processes() {
  local entry name candidates=()
  for entry in /proc/[0-9]*; do
    if { read -r name < "$entry/comm"; } 2> /dev/null && [[ $name == postgres || $name == postmaster ]]; then
      candidates+=("$entry/cwd")
    fi
  done
  if ((${#candidates[@]} > 0)); then
    { run find -L "${candidates[@]}" -maxdepth 0 -samefile "$data" 2> /dev/null || true; } | cut -d/ -f3
  fi
}

# Repeats a command until it succeeds, for at most $1 milliseconds.
within() {
  local end=$((${EPOCHREALTIME//[!0-9]/} + $1 * 1000))
  until "${@:2}"; do
    ((${EPOCHREALTIME//[!0-9]/} < end)) || return 1
    sleep 0.05
  done
}

is_gone() { ! is_running; }
is_stopping() { is_gone || [[ $status == stopping ]]; }
is_shut_down() { is_gone || { read_control && [[ ${control[Database cluster state]} == 'shut down'* ]]; }; }
is_frozen() {
  local each letter
  for each in $(processes); do
    if { read -r _ _ letter _ < "/proc/$each/stat"; } 2> /dev/null && [[ $letter == [Tt] ]]; then return 0; fi
  done
  return 1
}

kill_server() {
  local left
  while mapfile -t left < <(processes) && ((${#left[@]} > 0)); do
    kill -KILL "${left[@]}" 2> /dev/null || true
    sleep 0.05
  done
}

# Stops the writes within half a second, with a fast shutdown if the server responds. When this returns, the server
# may still be sending its last WAL to a slow replica.
stop_writes() {
  if is_running; then
    kill -INT "$pid" 2> /dev/null || true
    if ! is_frozen && within 500 is_stopping && within 10000 is_shut_down; then
      within 500 is_gone || true
      return
    fi
    say "the server does not shut down, and is killed"
  fi
  kill_server
}

stop_server() {
  stop_writes
  kill_server
}

# PostgreSQL reads this file only when it starts. Even the leader has it, so that only the election makes a primary.
boot_as_standby() {
  if has_data && [[ ! -e $data/standby.signal ]]; then write_file "$data/standby.signal" < /dev/null; fi
}

log_file() {
  if [[ -n $cluster ]]; then echo "/var/log/postgresql/postgresql-${cluster/\//-}.log"; else echo "$data.log"; fi
}

# PostgreSQL takes a killed postmaster for alive until its parent has reaped it. In a container, that may never happen.
remove_locks_of_zombie() {
  local letter
  if [[ ${pid:-} =~ ^[0-9]+$ ]] && { read -r _ _ letter _ < "/proc/$pid/stat"; } 2> /dev/null && [[ $letter == Z ]]; then
    run rm -f "$data/postmaster.pid" "${address[1]}/.s.PGSQL.${address[3]}.lock"
  fi
}

fail_with_log() {
  local cause
  cause=$(run tail -n 20 "$(log_file)" 2> /dev/null |
    awk '/FATAL:|PANIC:/ && !/starting up|accepting connections|shutting down/ { text = $0; getline; if (/DETAIL:/) text = text " " $0 }
         END { gsub(/[0-9-]+ [0-9:.]+ [A-Z]+ \[[0-9]+\] /, "", text); print text }') || true
  fail "$1; see $(log_file). ${cause:-${2:-}}"
}

# If the server is stopped, this starts it as a standby. It may still be recovering when this returns.
start_server() {
  local said=
  if is_stopping; then
    stop_server
    remove_locks_of_zombie
    boot_as_standby
    if [[ -n $cluster ]]; then
      # For root, this starts the cluster's systemd unit.
      said=$(pg_ctlcluster "$cluster" start 2>&1 < /dev/null) || true
    else
      said=$(run env -u PGPASSWORD setsid "$bin/pg_ctl" start -s -D "$data" -l "$data.log" \
        ${port:+-o "-p $port"} 2>&1 < /dev/null) || true
    fi
  fi
  if is_stopping; then fail_with_log "the server does not start" "${said##*$'\n'}"; fi
  [[ $status != standby ]] || fail "set hot_standby = on, and restart the server"
}

# Sets the server that a standby streams from. A replication slot would exist only on an earlier leader.
set_upstream() {
  local file=$data/postgresql.auto.conf value=${1//\\/\\\\} others
  others=$(run sed -E '/^ *primary_(conninfo|slot_name)\b/d' "$file" 2> /dev/null) || [[ ! -e $file ]]
  printf "%s\nprimary_conninfo = '%s'\nprimary_slot_name = ''\n" "$others" "${value//\'/\'\'}" | write_file "$file"
}

# Sets `leader_host` and `leader_port`. Anybody who may campaign chooses a VALUE, so only an address is accepted.
parse_leader() {
  [[ ${CONCLAVE_LEADER:-} =~ ^(([[:alnum:]][[:alnum:]._-]*)|\[([[:xdigit:]:.]+)\])(:([0-9]{1,5}))?$ ]] ||
    fail "the leader's VALUE must be HOST:PORT, but is ${CONCLAVE_LEADER@Q}"
  leader_host=${BASH_REMATCH[2]}${BASH_REMATCH[3]} leader_port=${BASH_REMATCH[5]:-5432}
}

make_state_directory() {
  [[ -d $state ]] || run mkdir "$state" 2> /dev/null || fail "$owner must be able to write in ${data%/*}"
}

# Records which database the election is about, so that no other database in this directory can lead.
remember_system() {
  make_state_directory
  [[ $remembered == "$1" ]] || write_file "$state/system-id" <<< "$1"
  remembered=$1
}

# Whatever a user creates gets a number from 16384 upwards, and a database or a table has a file of that name.
has_user_data() {
  has_data || return 1
  run find "$data/base" "$data/pg_tblspc" -maxdepth 2 -printf '%f\n' |
    awk '/^[0-9]+$/ && $0 >= 16384 { found = 1 } END { exit !found }'
}

# Fails if this database must not be promoted. It may still follow.
check_may_lead() {
  local streams=
  if ! read_control; then
    [[ ! -d $state/rewind ]] || fail "$data is being rewound"
    ! has_data || fail "cannot read $data/global/pg_control"
    fail "$data has no database; it will be cloned from the leader"
  fi
  if [[ -n $remembered ]]; then
    [[ $remembered == "$system" ]] ||
      fail "$data is not this election's database; if it should become that, delete $state/system-id"
    return
  fi
  if is_running && [[ $status == ready ]]; then
    streams=$(sql "SELECT 'receives' FROM pg_stat_wal_receiver WHERE status = 'streaming'
                   UNION SELECT 'sends' FROM pg_stat_replication" 2>&1) ||
      fail "cannot log in as $superuser; check PG_SUPERUSER and the local lines of pg_hba.conf: ${streams%%$'\n'*}"
  fi
  [[ $streams != *receives* ]] || fail "this server is a replica of a primary that has not been elected yet; start conclave there"
  [[ -n $streams || -e $data/backup_label || -e $data/backup_label.old ]] || has_user_data ||
    fail "$data is empty, and will be cloned from the leader; on the first machine, create a database or a table"
}

umask 077
find_server
find_owner
cd /
remembered=
if [[ -e $state/system-id ]]; then read -r remembered < "$state/system-id"; fi
superuser=${PG_SUPERUSER:-$owner} port=${PGPORT:-}
[[ $port =~ ^[0-9]*$ ]] || fail "PGPORT must be a number"
export PGUSER=${PGUSER:-$superuser} PGCONNECT_TIMEOUT=5
unset PGHOSTADDR PGSERVICE PGOPTIONS PGTARGETSESSIONATTRS
