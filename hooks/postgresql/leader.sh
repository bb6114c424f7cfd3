# shellcheck shell=bash
# Connects to the leader's server. First call parse_leader, and set `connection_options` from list_connection_options.

# The WAL receiver looks up its password under the database name `replication`, whatever primary_conninfo says.
AS_RECEIVER='dbname=replication replication=true'

on_leader() { PGHOST=$leader_host PGPORT=$leader_port PGAPPNAME=conclave PGOPTIONS=$SESSION_OPTIONS run "$bin/$1" "${@:2}"; }
ask_leader() { on_leader psql -XAtqw -d "$connection_options dbname=postgres" -c "$1"; }
ask_walsender() { on_leader psql -XAtqw -d "$connection_options $AS_RECEIVER" -c "$1"; }

# Prints the parameters of all connections to the leader: those of the operator's own primary_conninfo, and then libpq's
# variables, which the server does not inherit. The password is left out, because ps shows a command line to everybody.
list_connection_options() {
  local name
  if has_data; then note_connection_options; fi
  if [[ -e $state/connection-options ]]; then printf %s "$(exec "${as_owner[@]}" cat "$state/connection-options")"; fi
  for name in passfile sslmode sslrootcert sslcert sslkey sslcrl sslcrldir gssencmode channel_binding require_auth \
    ssl_min_protocol_version sslnegotiation ssl_max_protocol_version sslsni krbsrvname; do
    parameter "$name" "PG${name//_/}"
  done
  ((version < 16)) || parameter sslcertmode PGSSLCERTMODE
}

# Prints the parameter $1 if the variable $2 is set.
parameter() {
  local variable=${2^^} value
  value=${!variable:-}
  if is_relative_file "$1" "$value"; then value=$data/$value; fi
  value=${value//\\/\\\\}
  if [[ -n $value ]]; then printf " %s='%s'" "$1" "${value//\'/\\\'}"; fi
}

# Records whether this replica is missing from the leader's synchronous_standby_names; see may_be_left_out. The checks report this as a warning.
# Call read_state and read_details first.
note_if_left_out() {
  local replica_name=$1 names=
  if may_be_left_out; then names=$(ask_walsender 'SHOW synchronous_standby_names' 2> /dev/null) || return 0; fi
  if [[ -n $names ]] && ! names_replica "${names//[$'\t\n']/ }" "$replica_name"; then
    [[ -e $state/left-out ]] || write_file "$state/left-out" <<< "acknowledges no commit, because the primary's\
 synchronous_standby_names lacks its name \"$replica_name\"; add that name on every machine, or set PGAPPNAME"
  elif [[ -e $state/left-out ]]; then
    run rm -f "$state/left-out"
  fi
}

# Sets `server_variables` to the running server's environment variables that affect its logins, except those that the hooks share or override.
server_variables=() variables_of=''
find_server_variables() {
  local each name all=()
  [[ $variables_of != "${pid:-}" ]] || return 0
  server_variables=() variables_of=${pid:-}
  { mapfile -d '' all < "/proc/${pid:-none}/environ"; } 2> /dev/null || return 0
  for each in "${all[@]}"; do
    name=${each%%=*}
    if [[ $name =~ ^PG(PASS|SSL)[A-Z]+$ && -z ${!name:-} ]] || [[ $name == HOME && $each != "HOME=${HOME:-}" ]]; then
      server_variables+=("$each")
    fi
  done
}

# Logs in to the server $1 as a replica would. Later calls treat $1 as the leader. Sets `peer_archive_mode`, and `peer_names` to its
# synchronous_standby_names. On failure it sets `problem`. A caller that has just logged in can pass both values as $2.
# shellcheck disable=SC2034  # The callers use the variables.
try_replication() {
  local said=${2:-} password=${PGPASSFILE:-${HOME:-}/.pgpass}
  problem="cannot replicate from ${1@Q}; give that candidate the VALUE HOST:PORT"
  parse_value "$1" || return 1
  leader_host=$value_host leader_port=$value_port
  if [[ -z $said ]] && ! said=$(on_leader psql -XAtqw -d "$connection_options $AS_RECEIVER" -c '\echo :' -c 'SHOW archive_mode' \
    -c 'SHOW synchronous_standby_names' 2>&1); then
    said=${said%%$'\n'*}
    if [[ -n ${PGPASSWORD:-} ]]; then password=PGPASSWORD; fi
    problem="could not follow $1; check listen_addresses, pg_hba.conf and the firewall there, and the password of $PGUSER"
    problem+=" in $password here: ${said#* failed: }"
    return 1
  fi
  # Warnings may precede the colon.
  said=${said#*:$'\n'}
  read -r peer_archive_mode peer_names <<< "${said//[$'\t\n']/ }"
  find_server_variables
  ((${#server_variables[@]} > 0)) || return 0
  said=$(export "${server_variables[@]}" && cd "$data" && ask_walsender IDENTIFY_SYSTEM 2>&1) && return
  said=${said%%$'\n'*}
  problem="could not follow $1; the server was started with its own ${server_variables[*]%%=*}; restart it without, or set PGPASSFILE,"
  problem+=" PGPASSWORD or the variables for TLS for conclave: ${said#* failed: }"
  return 1
}

# For the primary, after try_replication: whether enough of the other servers are in the synchronous_standby_names of the server $1.
# If not, it sets `problem`.
would_get_acknowledgers() {
  local copies named_replicas own_name each lines its_name its_level count=0
  [[ -n $peer_names ]] && each=$(sql "SELECT '=' || current_setting('cluster_name')" \
    "SELECT application_name FROM pg_stat_replication WHERE replay_lsn IS NOT NULL" 2> /dev/null) || return 0
  split_lines "$each"
  find_own_name "${lines[0]#=}"
  count_copies on "$peer_names"
  if names_replica "$peer_names" "$own_name"; then count=1; fi
  ((count < named_replicas)) || return 0
  IFS='|' read -r its_level its_name < <(ask_leader "SELECT $COMMIT_LEVEL, $REPLICA_NAME" 2> /dev/null) || true
  count_copies "$its_level" "$peer_names"
  for each in "${lines[@]:1}"; do
    # The server $1 cannot acknowledge its own commits. Skip its name only once, because another server may have the same name.
    if [[ $each == "$its_name" ]]; then its_name=; elif names_replica "$peer_names" "$each"; then count=$((count + 1)); fi
  done
  problem="too few servers could acknowledge the commits of $1; name every machine in synchronous_standby_names there, also \"$own_name\""
  ((count >= copies - 1))
}

# Sets `own_name`, under which this server connects as a replica. $1 is its cluster_name.
find_own_name() {
  own_name=${1:-walreceiver}
  if [[ $connection_options =~ \ application_name=(\'([^\']*)\'|([^ ]+)) ]]; then own_name=${BASH_REMATCH[2]}${BASH_REMATCH[3]}; fi
  own_name=${PGAPPNAME:-$own_name}
}
