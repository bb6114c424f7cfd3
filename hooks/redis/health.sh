# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Judges the health of Redis, for `check` and `monitor`. The functions that fail set `problem`.
# shellcheck source-path=SCRIPTDIR
. "${BASH_SOURCE[0]%/*}/eligibility.sh"

# Call this after read_theirs has failed. Returns whether a client would fail to connect too. A Redis at maxclients counts as reachable.
is_out_of_reach() {
  [[ -z ${answer// /} || $answer == *DENIED* || $answer == *'Could not connect'* && $answer != *SSL* ]]
}

# Whether this candidate's VALUE is an address of this machine. If not, as behind NAT, it cannot be tested from here.
has_own_address() {
  local address
  parse_address "${CONCLAVE_VALUE:-}" || return 1
  if [[ -z ${is_own:-} ]]; then
    is_own=no
    read -r address _ < <(timeout --foreground 1 getent ahosts "$host" || echo "$host")
    # Debian resolves a machine's own name to a loopback address, and other machines do not.
    if [[ $address != "$host" && ($address == 127.* || $address == ::1) ]]; then return 1; fi
    if [[ $(ip route get "$address" 2> /dev/null) == local\ * ]]; then is_own=yes; fi
  fi
  [[ $is_own == yes ]]
}

# A master is out of reach after this many probes in a row without any answer. A refused connection counts at once.
SILENT_PROBES_MAX=15

# Like read_theirs, for this server's own address. A busy host may time out too, so this fails only after $1 timeouts in a row. Sets
# `silences` to the number of timeouts, and saves the number in a note for `check`.
probe_own_address() {
  local status=0
  silences=0
  read_theirs 1 cluster || status=1
  if [[ -n ${answer// /} ]]; then
    remove_note silences
    return "$status"
  fi
  if [[ -s $notes.silences ]]; then read -r silences < "$notes.silences"; fi
  [[ $silences =~ ^[0-9]+$ ]] || silences=0
  write_note silences $((++silences)) && ((silences < $1))
}

examine_address() {
  problem="does not answer at $CONCLAVE_VALUE; check bind, protected-mode and the firewall"
  ! has_own_address || probe_own_address "$1" || ! is_out_of_reach
}

# Whether min-replicas-to-write was turned off by somebody other than set-copies. The note `alone` exists whenever set-copies has it off.
writes_alone_unasked() {
  [[ -z ${ours[min_slaves_good_slaves]:-} && ${REDIS_MIN_REPLICAS:-1} != 0 && ! -e $notes.alone ]] &&
    ask info replication && [[ $answer == *role:master* && $answer != *min_slaves_good_slaves* && ! -e $notes.alone ]]
}

# Uses Redis's own role instead of the role in the election, because the master has no role while the election is paused.
report_refused_writes() {
  local refuses="would refuse writes as the master"
  if [[ ${ours[role]} == master ]]; then refuses="refuses writes"; fi
  if [[ ${ours[role]} == master && -n ${ours[min_slaves_good_slaves]:-} ]] && read_setting min-replicas-to-write &&
    ((ours[min_slaves_good_slaves] < value)) && [[ ${CONCLAVE_ROLE:-} == leader || $value -lt $NO_WRITES ]]; then
    report "warning refuses writes, because fewer replicas are connected than min-replicas-to-write, which is $value [few_replicas]"
  fi
  if [[ ${ours[aof_last_write_status]} != ok ]] || { [[ ${ours[rdb_last_bgsave_status]} != ok ]] &&
    read_setting stop-writes-on-bgsave-error && [[ $value == yes ]] && read_setting save && [[ -n $value ]]; }; then
    report "warning $refuses, because it cannot save its data; see Redis's log [cannot_save]"
  fi
}

# Reports how many replicas can acknowledge a WAIT, including replicas that are not candidates. Skips dead replicas, the second entry
# of a rebooted replica, and clients that only fetch a dump, which have neither a port nor an offset.
report_acknowledgers() {
  local i
  local -A replicas=()
  for ((i = 0; i < ${ours[connected_slaves]:-0}; i++)); do
    if [[ ${ours[slave$i]:-}, =~ ^(.*),state=online,.*,lag=[0-9], && ${ours[slave$i]} != *,port=0,*,offset=0,* ]]; then replicas[${BASH_REMATCH[1]}]=; fi
  done
  report acknowledgers "${#replicas[@]}"
}

examine_leader() {
  problem="should be the master, but is a replica"
  # on-follower on a server with keys has demoted this empty leader. Report a crash, because further checks would change nothing.
  if [[ ${ours[role]} != master && -s $notes.promoted && $(< "$notes.promoted") == "${ours[run_id]}" ]] && ! has_keys; then
    problem="is empty, and has been made a replica"
    report crashed
  fi
  [[ ${ours[role]} == master ]] || return 1
  problem="has restarted as a master; add 'replicaof 127.0.0.1 0' to its configuration"
  is_promoted || return 1
  if [[ ${ours[min_slaves_good_slaves]:-${ours[connected_slaves]}} == 0 ]] && ! examine_address "$SILENT_PROBES_MAX"; then
    write_note unreachable "$CONCLAVE_VALUE" || true
    return 1
  fi
  if [ "${CONCLAVE_COPIES:-1}" -gt 1 ]; then
    if [[ -n ${ours[min_slaves_good_slaves]:-} ]] || { read_setting min-replicas-max-lag && ((value != 0)); }; then
      report copies "$CONCLAVE_COPIES"
    elif [[ -e $notes.alone ]]; then
      report copies 1
    fi
    report_acknowledgers
  fi
  if writes_alone_unasked; then
    report "warning would accept writes without a replica, because min-replicas-to-write or min-replicas-max-lag was set to 0 [writes_alone]"
  fi
}

# Whether `host` accepts a connection within a second. This is much cheaper than starting redis-cli, but a port for TLS
# would log it as an error.
is_listening() {
  local said=
  [[ ${REDIS_CLI_ARGS:-} != *--tls* ]] || return 1
  read -r -t 1 said < <(exec 2> /dev/null && : <> "/dev/tcp/$host/$port" && echo yes) || kill "$!" 2> /dev/null || true
  [[ $said == yes ]]
}

# With the argument `thoroughly`, it asks the leader even while the link to it seems to work.
examine_follower() {
  is_leader_unreachable=
  problem="is not a replica of ${CONCLAVE_LEADER?}"
  parse_address "$CONCLAVE_LEADER" && { follows "$host" "$port" || follows 127.0.0.1 0; } || return 1
  # After packet loss, a link can stay up but carry nothing until repl-timeout. A working link carries at least the master's pings.
  if ((${ours[master_last_io_seconds_ago]:-0} >= 10)) && read_setting repl-ping-replica-period &&
    ((ours[master_last_io_seconds_ago] > value + 3)); then
    report "warning receives nothing from $CONCLAVE_LEADER, although its link seems to be up [link_silent]"
  fi
  if [[ ${ours[master_link_status]} == up ]] && { [[ ${1:-} != thoroughly ]] || is_listening; }; then return 0; fi
  if ! read_theirs 1 replication; then
    if is_out_of_reach; then
      is_leader_unreachable=yes
      report leader-unreachable
    fi
    # If the master is down, its replicas are still fit to succeed it.
    return 0
  fi
  [[ ${ours[master_link_status]} != up ]] || return 0
  if follows "$host" "$port"; then
    problem="does not replicate from $CONCLAVE_LEADER; check masterauth, and Redis's log"
    # Detach if the leader has restarted with less data. Otherwise it would overwrite this server's data before on-follower has saved them.
    if ! leader_has "${ours[master_replid]}" "${ours[master_repl_offset]}"; then ask replicaof 127.0.0.1 0 || true; fi
  fi
  [[ ${theirs[role]:-} != master ]]
}

# Call read_state and keep_boot_line first.
examine() {
  problem="is loading its data"
  # While loading, Redis responds only between chunks of its file, so a response shows progress.
  [[ ${ours[loading]} == 0 ]] || { report progress && return 1; }
  if ((${CONCLAVE_HOOK_PROTOCOL:-0} >= 3)); then
    report position-unit bytes
    case ${CONCLAVE_ROLE:-none}:${ours[role]} in none:master) report acts-as leader ;; none:*) report acts-as follower ;; esac
  fi
  report_refused_writes
  case ${CONCLAVE_ROLE:-none} in
    leader) examine_leader; return ;;
    follower) examine_follower "$@" ;;
    # A former master that was unreachable must be reachable again. It has the most data, and would otherwise be re-elected at once.
    *) may_become_master && { [[ ! -e $notes.unreachable ]] || { examine_address 1 && remove_note unreachable; }; } ;;
  esac || return 1
  # If conclave does not say whether the candidate has --never-lead, only on-leader refuses.
  [[ ${CONCLAVE_NEVER_LEAD:-} != 0 ]] || allows_promotion
}
