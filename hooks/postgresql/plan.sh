# shellcheck shell=bash
# When is the data directory replaced? This file decides that. It reads no file and asks no server.
#
# `plan_following` reads the lines NAME=VALUE that facts.sh prints, and prints one of these plans:
#
#   stream            The data stay as they are.
#   rewind POSITION   The WAL after that position is undone. If it has commits, a copy of the directory is kept.
#   clone REASON      A copy of the leader replaces the directory, which is kept under another name.
#   refuse REASON     Nothing changes.
#
# A fact that is missing is unknown, and no directory is replaced because of it.

plan_following() {
  local -A fact=()
  local name value
  while IFS='=' read -r name value; do fact[$name]=$value; done
  local timeline=${fact[timeline]:-} history=${fact[leader_history]:-} oldest=${fact[leader_oldest_wal]:-0} fork=
  local unrelated="the leader has never been on this server's timeline"
  local wal_is_gone="the leader has deleted WAL that this server needs; a larger wal_keep_size avoids that"
  # The position at which the leader has left our timeline.
  if [[ ";$history" =~ \;$timeline\ ([0-9A-F]+)/([0-9A-F]+) ]]; then
    fork=$((16#${BASH_REMATCH[1]} << 32 | 16#${BASH_REMATCH[2]}))
  fi

  if [[ -z ${fact[leader_system]:-} ]]; then
    echo "refuse ${fact[leader]} does not identify itself"
  elif [[ -n ${fact[rewind_error]:-} ]]; then
    echo "clone ${fact[rewind_error]}"
  elif [[ ${fact[system]:-} != "${fact[leader_system]}" ]]; then
    if [[ ${fact[has_user_data]:-} == no ]]; then
      echo "clone ${fact[data]} is empty"
    else
      echo "refuse ${fact[data]} holds another database than ${fact[leader]} does;" \
        "to clone the leader, stop the server and move that directory away"
    fi
  elif [[ -n $timeline ]] && [[ $history != "${fact[history]:-}"* || ($timeline != "${fact[leader_timeline]}" && -z $fork) ]]; then
    echo "clone $unrelated"
  elif [[ ${fact[is_restored]:-} == yes || $history =~ \ restored(\;#[^\;]*)*\;$timeline\  ]]; then
    echo "clone a restored backup has written other WAL on this server's timeline"
  elif [[ $timeline == "${fact[leader_timeline]}" && ${fact[was_primary]:-} == yes ]]; then
    # Both have been primaries on one timeline.
    echo "clone $unrelated"
  elif [[ -n $fork ]] && ((fact[last_start] >= fork)); then
    if [[ ${fact[logs_hints]:-} == no ]]; then
      echo "clone a rewind needs wal_log_hints = on"
    elif ((oldest > fork)); then
      echo "clone $wal_is_gone"
    else
      echo "rewind $fork"
    fi
  elif [[ ${fact[is_stalled]:-} == yes ]] && ((oldest > ${fact[last_end]:-oldest} || ${fact[refused_requests]:-0} >= 3)); then
    echo "clone $wal_is_gone"
  else
    echo stream
  fi
}

# Whether the error $1 of a PostgreSQL program may be gone at the next attempt, without any change of a setting or a right.
is_passing_error() {
  local pattern='too many (clients|connections)|slots are reserved|exceeds max_wal_senders|terminating connection|canceling'
  pattern+='|closed the connection|closed unexpectedly|was lost|Connection (refused|reset)|timeout expired|timed out|unreachable|No route'
  pattern+='|SSL SYSCALL|translate host name|could not fork|out of memory|allocate memory|No space left|checkpoint request failed'
  pattern+='|database system is (starting|shutting|in recovery|not)'
  [[ $1 =~ $pattern ]]
}
