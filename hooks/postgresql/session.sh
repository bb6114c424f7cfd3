# shellcheck shell=bash
# Keeps one connection to the local server, because starting psql costs many times as much as a query.

session='' session_server=''

disconnect() {
  [[ -n $session ]] || return 0
  exec {to_session}>&- {from_session}<&-
  kill "$session" 2> /dev/null || true
  session=
}

is_connected() { [[ -n $session && $session_server == "$pid" ]]; }

# Returns at once, so that the caller can do other work while psql starts. Call is_running first.
# shellcheck disable=SC2120  # The monitor gives the time limit for the connection.
open_session() {
  disconnect
  # Catch SIGPIPE, so that a write to a closed session fails without killing the hook.
  trap : PIPE
  # Disconnect explicitly at exit, because a process that outlives the hook inherits the pipe, and would keep psql alive.
  trap disconnect EXIT
  {
    coproc psql {
      PGOPTIONS=$SESSION_OPTIONS PGAPPNAME=conclave PGCONNECT_TIMEOUT=${1:-$PGCONNECT_TIMEOUT} \
        exec "${as_owner[@]}" "$bin/psql" -XAtqw -v ON_ERROR_STOP=1 "${address[@]}"
    }
  } 2> /dev/null
  session=$! session_server=$pid
  # Duplicate the descriptors, because bash closes the originals as soon as the coprocess exits.
  { exec {to_session}>&"${psql[1]:-}" {from_session}<&"${psql[0]:-}"; } 2> /dev/null || { session= && return 1; }
}

# Sets `row` to the answer to $1, which must be exactly one line. psql exits at the first error.
ask() { echo "$1;" 2> /dev/null 1>&"$to_session" && read -r -u "$from_session" row; }

# Like `ask`, but connects if necessary. Call is_running first.
ask_server() {
  ! any_is_frozen "$pid" && { is_connected || open_session; } && ask "$1" && return
  disconnect
  return 1
}
