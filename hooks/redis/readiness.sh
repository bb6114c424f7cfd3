# shellcheck shell=bash
# Does this server take writes as the master, and could it follow each of the others? Open connections outlast a new password, so
# every test here logs in anew. periodic.sh runs the tests.

# Tries the hooks' own certificate at the server $1. This runs seldom, because the checks use the certificate all the time here and at the leader.
try_hooks_certificate() {
  [[ ${replica_cli[*]} != "${cli[*]}" ]] && ! is_postponed "hooks:$1" '' || return 0
  try_replication "$1" "$login" "${cli[@]}" && postpone_success "hooks:$1" ''
}

# $1 is the other server, and $2 this server's role.
test_peer() {
  local test=login:${1//[[:space:]]/_} inputs="$2 $login ${replica_cli[*]}"
  ! is_postponed "$test" "$inputs" || return 0
  if try_replication "$1" "$login" "${replica_cli[@]}" && try_hooks_certificate "$1"; then
    end_postponement "$test"
  elif [[ $problem == *password* ]]; then
    postpone_failure "$test" "$inputs" "$problem [cannot_follow]"
  elif [[ $problem != *firewall* ]]; then
    postpone "$test" "$inputs" 50 "$TEST_INTERVAL_S" "$problem [cannot_follow]"
  elif [[ $2 != none || $problem != *'nothing listens'* ]]; then
    # Wait before warning, because a dead server soon leaves the list of peers. While the election is paused, a stopped peer may be deliberate.
    finding 20 "$problem [peer_unreachable]"
  fi
}

# $1 is this server's role.
test_readiness() {
  local each said login replica_cli
  local -A memory=()
  said=$(timeout --foreground 10 "${local_cli[@]}" --csv 2>&1 <<< "$LOGIN_QUESTIONS"$'\ninfo memory') || true
  if ! find_login "$said"; then
    # The monitor itself reports a Redis that is full.
    [[ $said != *AUTH* && $said != *NOPERM* ]] || finding 5 "refuses a new connection of the hooks; check REDISCLI_AUTH, and their user's rights [hooks_refused]"
    return
  fi
  if [[ $said =~ \"dir\",\"([^\"]+)\" ]]; then note_saved "${REDIS_DIR:-${BASH_REMATCH[1]}}"/*.saved-* "$notes".rdb.saved-*; fi
  parse_info memory "$said"
  if [[ ${memory[maxmemory_policy]:-} == noeviction ]] &&
    ((memory[maxmemory] > 0 && memory[used_memory] - memory[mem_not_counted_for_evict] > memory[maxmemory])); then
    finding 5 "refuses writes as the master, because it has reached maxmemory; raise that setting, or delete keys [maxmemory]"
  fi
  if [[ ${REDIS_CLI_ARGS:-} == *--tls* && $said == *'"tls-replication","no"'* ]]; then
    finding 5 "could follow no other server; set tls-replication yes [no_tls_replication]"
  fi
  if [[ $1 == none && -e $notes.promoted && ! -e $notes.upstream ]] && follows 127.0.0.1 0; then
    finding 15 "was the master, but has restarted as a replica and takes no writes; if the election is paused, use --resume [runs_as_replica]"
  fi
  for each in "${peers[@]}"; do test_peer "$each" "$1"; done
}
