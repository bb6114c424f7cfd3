# shellcheck shell=bash
# Connects to the leader's server. First call parse_leader, and set `connection_options` from list_connection_options.

on_leader() { PGHOST=$leader_host PGPORT=$leader_port PGAPPNAME=conclave PGOPTIONS=$SESSION_OPTIONS run "$bin/$1" "${@:2}"; }
ask_leader() { on_leader psql -XAtqw -d "$connection_options dbname=postgres" -c "$1"; }
ask_walsender() { on_leader psql -XAtqw -d "$connection_options replication=true" -c "$1"; }

# Prints the parameters of all connections to the leader: those of the operator's own primary_conninfo, and then libpq's
# variables, which the server does not inherit. The password is left out, because ps shows a command line to everybody.
list_connection_options() {
  local name
  if has_data; then note_connection_options; fi
  if [[ -e $state/connection-options ]]; then printf %s "$(exec "${as_owner[@]}" cat "$state/connection-options")"; fi
  for name in passfile sslmode sslrootcert sslcert sslkey sslcrl sslcrldir gssencmode channel_binding require_auth \
    ssl_min_protocol_version sslnegotiation; do
    parameter "$name" "PG${name//_/}"
  done
}

# Prints the parameter $1 if the variable $2 is set.
parameter() {
  local variable=${2^^} value
  value=${!variable:-}
  value=${value//\\/\\\\}
  if [[ -n $value ]]; then printf " %s='%s'" "$1" "${value//\'/\\\'}"; fi
}

# Notes whether the leader's synchronous_standby_names lacks this replica; see may_be_left_out. The checks repeat the note as a warning.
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
