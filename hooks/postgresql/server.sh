# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Finds the PostgreSQL server of this machine, and asks it. docs/postgresql.md lists the variables.
set -euo pipefail
# Bash is much quicker without multibyte characters. A new variable is not exported, so the server keeps its locale.
: "${LC_ALL=C}"
# shellcheck source-path=SCRIPTDIR
{
  . "${BASH_SOURCE[0]%/*}/processes.sh"
  . "${BASH_SOURCE[0]%/*}/session.sh"
  . "${BASH_SOURCE[0]%/*}/settings.sh"
  . "${BASH_SOURCE[0]%/*}/alone.sh"
  . "${BASH_SOURCE[0]%/*}/guard.sh"
  . "${BASH_SOURCE[0]%/*}/package.sh"
  . "${BASH_SOURCE[0]%/*}/start-stop.sh"
}

say() { printf 'postgresql: %s\n' "$*" >&2; }
report() { printf '%s\n' "${*//$'\n'/ }" >> "${CONCLAVE_REPORT:-/dev/null}"; }
fail() {
  say "$@"
  report error "$@"
  exit 1
}

# Sets `cluster` to Debian's only cluster. Among several, 15/main is the default.
find_cluster() {
  local root=${PG_CLUSTER_CONF_ROOT:-/etc/postgresql} each found=()
  for each in "$root"/*/*/postgresql.conf; do
    each=${each#"$root"/}
    if [[ -e $root/$each ]]; then found+=("${each%/*}"); fi
  done
  if ((${#found[@]} == 1)); then
    cluster=${found[0]}
  elif [[ -e $root/15/main/postgresql.conf ]]; then
    cluster=15/main
  elif ((${#found[@]} == 0)); then
    fail "$root has no cluster; set PGDATA to a data directory, or create a cluster and set PGCLUSTER"
  else
    fail "this machine has several clusters; set PGCLUSTER to one of ${found[*]}"
  fi
}

# Sets `data` to the path $1 without links.
resolve_data() { if [[ $1 == /* ]] && cd -P "$1" 2> /dev/null; then data=$PWD; else data=$(realpath -m "$1"); fi; }

# Sets `data`, `config` and `version`. For a cluster that Debian's tools manage, it also sets `cluster`.
find_server() {
  local stored='' installed=(/usr/lib/postgresql/*/bin/pg_ctl) up_to_data=$'^(.*\ndata_directory[[:blank:]=]*\')([^\']*)'
  version=15
  if [[ ${#installed[@]} == 1 && ${installed[0]} =~ /([0-9]+)/ ]]; then version=${BASH_REMATCH[1]}; fi
  cluster=${PGCLUSTER:-}
  if [[ -z $cluster && -n ${PGDATA:-} ]]; then
    resolve_data "$PGDATA"
    config=$data/postgresql.conf
    [[ -e $config || ! -e $data/PG_VERSION || -e $data.conclave/rebuild ]] ||
      fail "$config is missing; for a cluster of Debian, set PGCLUSTER instead of PGDATA; if it is lost, run touch $data.conclave/rebuild"
    # A damaged file must not keep the hooks from rebuilding the server.
    if [[ -r $data/PG_VERSION ]] && read -r stored < "$data/PG_VERSION" && [[ $stored =~ ^[0-9.]+$ ]]; then version=$stored; else stored=; fi
  else
    [[ -n $cluster ]] || find_cluster
    version=${cluster%%/*}
    config=${PG_CLUSTER_CONF_ROOT:-/etc/postgresql}/$cluster/postgresql.conf
    [[ -r $config ]] || fail "cannot read $config; set PGCLUSTER to another cluster, or PGDATA to a data directory"
    read_configuration
    data=${PGDATA:-}
    if [[ -z $data && ${configuration,,} =~ $up_to_data ]]; then
      data=${configuration:${#BASH_REMATCH[1]}:${#BASH_REMATCH[2]}}
    fi
    [[ -n $data ]] || fail "$config does not set data_directory; set PGDATA as well as PGCLUSTER"
    resolve_data "$data"
  fi
  [[ $version =~ ^[0-9]+$ ]] || fail "${version@Q} is no supported version of PostgreSQL; check PGCLUSTER or PGDATA"
  bin=${PG_BIN:-/usr/lib/postgresql/$version/bin}
  [[ -x $bin/pg_ctl ]] || fail "$bin/pg_ctl is missing; set PG_BIN to the directory of PostgreSQL's programs"
  if [[ -z $cluster && -z $stored && $("$bin/pg_ctl" -V) =~ \)\ ([0-9]+) ]]; then version=${BASH_REMATCH[1]}; fi
  # What the hooks remember lies beside the data directory, so that it outlasts a replacement.
  state=$data.conclave
}

# Sets `owner`, the user that the server runs as, and `as_owner`, the words that run a program as that user.
find_owner() {
  local path uid listed gid home modes
  for path in "$data/PG_VERSION" "$config" "$data" "${data%/*}"; do
    if [[ -e $path ]]; then break; fi
  done
  [[ -e $path ]] || fail "$path is missing; correct PGDATA, or create that directory for the server's user"
  modes=$(LC_ALL=C exec stat -Lc '%u %A' "$path" "$data" 2> /dev/null) || true
  uid=${modes%% *}
  if has_data && [[ $modes == *' drwxr-'[xs]--- ]]; then umask 027; fi
  while IFS=: read -r owner _ listed gid _ home _ && [[ $listed != "$uid" ]]; do :; done < /etc/passwd
  [[ $listed == "$uid" ]] || IFS=: read -r owner _ _ gid _ home _ < <(getent passwd "$uid") ||
    fail "the owner of $path is not a known user"
  ((uid != 0)) || fail "$path belongs to root; give it to the user that runs PostgreSQL"
  if ((EUID == 0)); then
    as_owner=(setpriv --reuid "$uid" --regid "$gid" --init-groups)
  elif ((EUID != uid)); then
    fail "$path belongs to $owner; run conclave as $owner or as root"
  fi
  # Debian starts a server without HOME, so it finds its password and certificates in its user's own home.
  if ((EUID == 0)) || [[ -n $cluster ]]; then export HOME=$home; fi
}

# Root never writes into the owner's directories itself, because it would follow a link that was put there.
run() { "${as_owner[@]}" "$@"; }

# Like PostgreSQL, the hooks make their files group-readable if the data directory is. This also fixes existing files, because a clone
# or the operator may have changed the directory's mode, and earlier releases left files that the group cannot read.
adopt_permissions() {
  [[ $(stat -c %A "$data" 2> /dev/null) == drwxr-[xs]--- ]] || return 0
  umask 027
  run find "$data"/{*.conf,standby.signal,postmaster.opts,pg_wal/*.history,{pg_wal,pg_tblspc/*/*}/pgsql_tmp.conclave} \
    -maxdepth 0 -type f ! -perm -g=r -exec chmod g+r {} + 2> /dev/null || true
}

# Runs the shell script $1 as the owner, with the further arguments, and stops at its first failure. Several programs then share one user switch.
run_script() { LC_ALL=C run sh -ec "$1" sh "${@:2}"; }

# Replaces the file $1 with standard input, atomically and durably.
# shellcheck disable=SC2016  # The script expands its own arguments.
write_file() { run_script 'dd of="$1.new" conv=fsync status=none; mv -f "$1.new" "$1"; exec sync "${1%/*}"' "$1"; }

# Sets `text` to the content of the file $1, without starting a program. Root would follow a link to any file, so the text must
# only be examined, and never be copied or reported.
peek() {
  text=
  { IFS= read -r -d '' text < "$1"; } 2> /dev/null || true
}

# Sets `lines` to the lines of the arguments that are not empty. `read` would take a system call for each byte of such a text.
split_lines() {
  local - IFS=$'\n'
  set -f
  # shellcheck disable=SC2048,SC2206  # The splitting is wanted.
  lines=($*)
}

has_data() { [[ -e $data/PG_VERSION ]]; }

# Fills `control` with the fields of the control file, and sets `system` to the database's identifier.
declare -A control
read_control() {
  local text lines line value
  control=() system=
  text=$(LC_ALL=C exec "${as_owner[@]}" "$bin/pg_controldata" "$data" 2>&1) || return 1
  # For a damaged file, the program only warns.
  [[ $text != *'CRC checksum does not match'* ]] || return 1
  split_lines "$text"
  for line in "${lines[@]}"; do
    value=${line#*:}
    control[${line%%:*}]=${value#"${value%%[! ]*}"}
  done
  system=${control[Database system identifier]}
}

# Whether the state matched $1 when the control file was last read.
had_state() { [[ ${control[Database cluster state]:-} =~ $1 ]]; }
has_state() { read_control && had_state "$1"; }
is_primary() { is_running && has_state '^in production$'; }

# Sends each argument to the local server. Call is_running first.
sql() {
  if any_is_frozen "$pid"; then
    echo "the server is frozen" >&2
    return 2
  fi
  PGOPTIONS=$SESSION_OPTIONS run "$bin/psql" -XAtqw -v ON_ERROR_STOP=1 "${address[@]}" "${@/#/--command=}"
}

# Sets `value_host` and `value_port` from $1. Anybody who may campaign chooses a VALUE, so only an address is accepted.
parse_value() {
  [[ $1 =~ ^(([[:alnum:]][[:alnum:]._-]*)|\[([[:xdigit:]:.]+)\])(:([0-9]{1,5}))?$ ]] &&
    value_host=${BASH_REMATCH[2]}${BASH_REMATCH[3]} value_port=${BASH_REMATCH[5]:-5432}
}

# Sets `leader_host` and `leader_port`.
parse_leader() {
  parse_value "${CONCLAVE_LEADER:=}" || fail "the leader's VALUE must be HOST:PORT, but is ${CONCLAVE_LEADER@Q}"
  leader_host=$value_host leader_port=$value_port
}

# Whether the address $1 accepts a connection. Unlike pg_isready, this leaves no failed login in the server's log.
# Sets `connect_error`, which is empty after a second without an answer.
accepts_connections() {
  connect_error=
  parse_value "$1" || return 1
  read -r -t 1 connect_error < <(LC_ALL=C && exec 2>&1 && : <> "/dev/tcp/$value_host/$value_port" && echo none) ||
    kill "$!" 2> /dev/null || true
  [[ $connect_error == none ]]
}

# Whether this host's VALUE once accepted connections, and is now refused or unreachable. An address that has never worked from here,
# as behind NAT, does not count. A timeout or a failed name lookup does not count either.
has_lost_address() {
  local answered='' connect_error
  if [[ -e $state/address ]]; then read -r answered < "$state/address"; fi
  if accepts_connections "${CONCLAVE_VALUE:-}"; then
    [[ $answered == "$CONCLAVE_VALUE" ]] || write_file "$state/address" <<< "$CONCLAVE_VALUE" 2> /dev/null || true
    return 1
  fi
  [[ -n $answered && $answered == "${CONCLAVE_VALUE:-}" && $connect_error =~ refused|unreachable|No\ route ]]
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

# Whether users have created any database or table. Their objects get OIDs from 16384 upwards, and the files are named after the OIDs.
has_user_data() {
  has_data || return 1
  { run find "$data/base" "$data/pg_tblspc" -maxdepth 2 -printf '%f\n' || echo unreadable; } |
    awk '/^[0-9]+$/ && $0 >= 16384 || /^unreadable$/ { found = 1 } END { exit !found }'
}

# Fails if this database must not be promoted. It may still follow.
check_may_lead() {
  local streams='' cure="to rebuild this replica, run touch $state/rebuild"
  [[ ! -e $state/rebuild ]] || cure="it will be rebuilt once another server leads"
  if ! read_control; then
    [[ ! -d $state/rewind ]] || fail "$data is being rewound"
    ! has_data || fail "cannot read $data/global/pg_control; $cure"
    fail "$data has no database; it will be cloned from the leader"
  fi
  [[ ! -e $data/conclave-catching-up ]] || fail "$data is a restored backup, which has not yet caught up with the primary"
  if [[ -n $remembered ]]; then
    [[ $remembered == "$system" ]] ||
      fail "$data is not this election's database; if it should become that, delete $state/system-id; $cure"
    return
  fi
  if is_running && [[ $status == ready ]]; then
    streams=$(sql "SELECT 'receives' FROM pg_stat_wal_receiver WHERE status = 'streaming'
                   UNION SELECT 'sends' FROM pg_stat_replication" 2>&1) ||
      fail "cannot ask the server as PG_SUPERUSER $superuser: ${streams%%$'\n'*}"
  fi
  [[ $streams != *receives* ]] || fail "this replica has not followed an elected primary yet; if nobody leads, start conclave on its primary"
  [[ -n $streams || -e $data/backup_label || -e $data/backup_label.old ]] || has_user_data ||
    fail "$data is empty, and will be cloned from the leader; on the first machine, create a database or a table"
}

# What the operator has set for applications, in a file or with ALTER ROLE, must not apply to the hooks' own sessions.
SESSION_OPTIONS='-c default_transaction_isolation=read\ committed -c default_transaction_read_only=off -c role=none'
SESSION_OPTIONS+=' -c statement_timeout=0 -c lock_timeout=0 -c search_path=pg_catalog -c client_min_messages=error'

umask 077
as_owner=()
find_server
find_owner
cd /
remembered=
if [[ -e $state/system-id ]]; then read -r remembered < "$state/system-id"; fi
superuser=${PG_SUPERUSER:-$owner} port=${PGPORT:-}
[[ $port =~ ^[0-9]*$ ]] || fail "PGPORT must be a number"
if ((version >= 14)); then SESSION_OPTIONS+=' -c idle_session_timeout=0'; fi
if ((version >= 17)); then SESSION_OPTIONS+=' -c transaction_timeout=0'; fi
export PGUSER=${PGUSER:-$superuser} PGCONNECT_TIMEOUT=5
unset PGHOSTADDR PGSERVICE PGOPTIONS PGTARGETSESSIONATTRS
