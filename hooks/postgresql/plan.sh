# shellcheck shell=bash
# Decides whether a follower's data directory is kept, rewound or replaced. This file reads no file and asks no server.
#
# `plan_following` reads the lines NAME=VALUE that facts.sh prints, and prints one of these plans:
#
#   stream            The data stay as they are.
#   rewind POSITION   The WAL after that position is undone. If it has commits, a copy of the directory is kept.
#   clone REASON      A copy of the leader replaces the directory, which is kept under another name.
#   refuse REASON     Nothing changes.
#
# A missing fact counts as unknown, and never causes a directory to be replaced.

plan_following() {
  local -A fact=()
  local name value plan=stream
  while IFS='=' read -r name value; do fact[$name]=$value; done
  local timeline=${fact[timeline]:-} history=${fact[leader_history]:-} oldest=${fact[leader_oldest_wal]:-0} fork=
  local unrelated="the leader has never been on this server's timeline"
  local wal_is_gone="the leader has deleted WAL that this server needs; a larger wal_keep_size avoids that"
  local rebuild="to rebuild this replica, run touch ${fact[data]}.conclave/rebuild"
  # The position at which the leader has left this server's timeline.
  if [[ ";$history" =~ \;$timeline\ ([0-9A-F]+)/([0-9A-F]+) ]]; then
    fork=$((16#${BASH_REMATCH[1]} << 32 | 16#${BASH_REMATCH[2]}))
  fi

  if [[ -z ${fact[leader_system]:-} ]]; then
    plan="refuse ${fact[leader]} does not identify itself"
  elif [[ ${fact[wants_rebuild]:-} == yes ]]; then
    plan="clone the operator has asked for a rebuild" fact[is_catching_up]=no
  elif [[ -n ${fact[rewind_error]:-} ]]; then
    plan="clone ${fact[rewind_error]}"
  elif [[ ${fact[system]:-} != "${fact[leader_system]}" ]]; then
    if [[ ${fact[has_user_data]:-} == no ]]; then
      plan="clone ${fact[data]} is empty"
    elif [[ -z ${fact[system]:-} ]]; then
      plan="refuse cannot read ${fact[data]}/global/pg_control; $rebuild"
    else
      plan="refuse ${fact[data]} holds another database than ${fact[leader]} does; $rebuild"
    fi
  elif [[ -n $timeline ]] && [[ $history != "${fact[history]:-}"* || ($timeline != "${fact[leader_timeline]}" && -z $fork) ]]; then
    plan="clone $unrelated"
  elif [[ ${fact[is_restored]:-} == yes || $history =~ \ restored(\;#[^\;]*)*\;$timeline\  ]]; then
    plan="clone a restored backup has written other WAL on this server's timeline"
  elif [[ $timeline == "${fact[leader_timeline]}" && ${fact[was_primary]:-} == yes ]]; then
    # This server and the leader have both been primaries on the same timeline.
    plan="clone $unrelated"
  elif [[ -n $fork ]] && ((fact[last_start] >= fork)); then
    if [[ ${fact[logs_hints]:-} == no ]]; then
      plan="clone a rewind needs wal_log_hints = on"
    elif ((oldest > fork)); then
      plan="clone $wal_is_gone"
    else
      plan="rewind $fork"
    fi
  elif [[ ${fact[is_stalled]:-} == yes ]] && ((oldest > ${fact[last_end]:-oldest} || ${fact[refused_requests]:-0} >= 3)); then
    plan="clone $wal_is_gone"
  fi
  # Another clone would restore the same backup again, and fill the disk with saved directories.
  if [[ ${fact[is_catching_up]:-} == yes && $plan =~ ^(clone|rewind) ]]; then
    plan="refuse the backup from PG_CLONE_COMMAND cannot catch up with ${fact[leader]}; check restore_command, or take a new backup; $rebuild"
  fi
  echo "$plan"
}

# Whether the error $1 of a PostgreSQL program may be gone at the next attempt, without any change of a setting or a permission.
is_passing_error() {
  local pattern='too many (clients|connections)|slots are reserved|exceeds max_wal_senders|terminating connection|canceling'
  pattern+='|closed the connection|closed unexpectedly|was lost|Connection (refused|reset)|timeout expired|timed out|unreachable|No route'
  pattern+='|SSL SYSCALL|translate host name|could not fork|out of memory|allocate memory|No space left|checkpoint request failed'
  pattern+='|database system is (starting|shutting|in recovery|not)'
  [[ $1 =~ $pattern ]]
}
