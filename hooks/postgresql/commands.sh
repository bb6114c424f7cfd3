# shellcheck shell=bash
# Tries the operator's commands that PostgreSQL runs only when the roles change. hooks/README.md lists them. Call is_running first.

COMMAND_PATIENCE_S=10

# Runs the shell command $1 with the server's user, directory and environment. Fails, and sets `result`, only on a signal or a status
# above 125, which PostgreSQL treats as fatal. The command's output may contain secrets.
is_survivable() {
  read_clock
  local began=$now
  result=0
  # shellcheck disable=SC2016  # The script expands its own arguments.
  { run timeout -s KILL "$COMMAND_PATIENCE_S" env -i "$BASH" -c 'mapfile -d "" all < "/proc/$1/environ" && cd "$2" || exit 1
      export "${all[@]}"; exec /bin/sh -c "$3"' bash "$pid" "$data" "$1"; } &> /dev/null || result=$?
  read_clock && ((result <= 125 || now - began >= COMMAND_PATIENCE_S))
}

# Tests the restore_command $1 by requesting a timeline history that does not exist, as each promotion does. Like PostgreSQL, this
# replaces %r with a file name that sorts before all WAL, so that a command that also cleans up removes nothing.
can_restore() {
  local command=${1//%%/$'\1'} target=pg_wal/pgsql_tmp.conclave-history status=0
  command=${command//%p/$target}
  command=${command//%f/7FFFFFFF.history}
  command=${command//%r/000000000000000000000000}
  is_survivable "${command//$'\1'/%}" || status=1
  [[ ! -e $data/$target ]] || run rm -f "$data/$target"
  return "$status"
}

# Checks that the program of the command $1 exists, without running the command. Passes if the command is more than one program with arguments.
has_program() {
  [[ $1 != *[\;\&\|$'\n']* && $1 =~ ^\ *([[:alnum:]_./+-]+)(\ |$) ]] || return 0
  is_survivable "found=\$(command -v -- ${BASH_REMATCH[1]}) || exit 127; case \$found in */*) test -x \"\$found\" || exit 126; esac"
}

# The arguments are restore_command, recovery_end_command, and archive_command if the server does not run it yet.
test_commands() {
  local result
  if [[ -n $1 && ${PG_TEST_RESTORE:-yes} != no ]] && ! is_postponed restore "$pid $1"; then
    if can_restore "$1"; then
      postpone_success restore "$pid $1"
    else
      postpone_failure restore "$pid $1" "would stop at a failover, because restore_command exits with status $result; mend that command,\
 or let it exit with 1 [restore_fails]"
    fi
  fi
  [[ -n $2$3 ]] && ! is_postponed programs "$pid $2 $3" || return 0
  if ! has_program "$2"; then
    finding 5 "would stop when it is promoted; install the program of recovery_end_command [missing_program]"
  elif ! has_program "$3"; then
    finding 5 "would not archive as the primary; install the program of archive_command [missing_program]"
  else
    postpone_success programs "$pid $2 $3"
  fi
}
