# shellcheck shell=bash
# Replication slots exist on one server only, so they have to follow the primary. The hooks use a slot only if the operator
# has set primary_slot_name.

stream_without_slot() {
  say "streams without the slot $slot, because $1"
  report warning "streams without the slot $slot, because $1 [no_slot]"
  write_file "$state/without-slot" < /dev/null
  edit_settings '' "primary_slot_name = ''"
  slot=
}

create_slot() { ask_walsender "CREATE_REPLICATION_SLOT \"$slot\" PHYSICAL RESERVE_WAL"; }
leader_has_slot() { [[ $(ask_walsender "READ_REPLICATION_SLOT \"$slot\"" 2> /dev/null) == physical* ]]; }

# Sets `slot`, and creates that slot on the leader.
prepare_slot() {
  local said
  # An empty value hides the name in postgresql.conf. Release 0.3 wrote one, and a slot that came back unasked could fill the
  # primary's disk. So the value stays, unless stream_without_slot has written it, or failover slots need the name.
  slot=
  [[ -e $state/without-slot ]] || may_set primary_slot_name || return 0
  if [[ -e $state/without-slot ]] || { may_set sync_replication_slots && [[ $(setting sync_replication_slots) == on ]]; }; then
    edit_settings "/^primary_slot_name = ''$/d"
    run rm -f "$state/without-slot"
  fi
  slot=$(setting primary_slot_name)
  [[ $slot =~ ^[a-z0-9_]+$ ]] || return 0
  # A new leader lacks the slot, and its commits wait for this hook, so the first connection tries the usual case.
  ! create_slot > /dev/null 2>&1 || return 0
  ask_leader "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
              WHERE slot_name = '$slot' AND slot_type = 'physical' AND wal_status = 'lost'" > /dev/null 2>&1 || true
  ! leader_has_slot || return 0
  # Another server may create it at the same moment.
  if said=$(create_slot 2>&1) || leader_has_slot; then return; fi
  ! is_passing_error "$said" || fail "cannot create the slot $slot yet: ${said%%$'\n'*}"
  stream_without_slot "the leader cannot create it: ${said%%$'\n'*}"
}

# Clones share their configuration, and with it the slot's name. A connection from this machine's own address is a dead
# one of this server, unless all servers run on one machine.
is_slot_taken() {
  [[ -n $slot && $(ask_leader "SELECT client_addr IS DISTINCT FROM inet_client_addr() OR client_addr << '127.0.0.0/8'
      OR client_addr = inet_server_addr() FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
      WHERE slot_name = '$slot'" 2> /dev/null) == t ]]
}

# Drops the slots that have a successor on the leader: those of the other replicas, that of the leader itself, and
# failover slots, which PostgreSQL 17 copies back only if the name is free. The checks report any other slot that is left.
drop_replaced_slots() {
  local names dropped slots=("$data"/pg_replslot/*)
  [[ -e ${slots[0]} ]] || return 0
  names=$(ask_leader "SELECT concat_ws(',', nullif(current_setting('primary_slot_name'), ''), string_agg(slot_name, ','))
                      FROM pg_replication_slots WHERE restart_lsn IS NOT NULL" 2> /dev/null) || return 0
  [[ $names =~ ^[a-z0-9_,]+$ ]] || return 0
  dropped=$(sql "SELECT slot_name, pg_drop_replication_slot(slot_name) FROM pg_replication_slots slot
                 WHERE pg_is_in_recovery() AND NOT active AND slot_name = ANY (string_to_array('$names', ','))
                   AND (slot_type = 'physical' OR to_jsonb(slot) @> '{\"failover\": true, \"synced\": false}')" 2> /dev/null) || true
  for names in $dropped; do say "drops the slot ${names%|}, which the leader has replaced"; done
}

# A rewind and a clone both lose this server's slots. A logical one that the leader lacks cannot be replaced, so the checks report it.
note_lost_slots() {
  local each kept lost='' slots=("$data"/pg_replslot/*)
  [[ -e ${slots[0]} ]] || return 0
  kept=$(ask_leader "SELECT string_agg(slot_name, ' ') FROM pg_replication_slots" 2> /dev/null) || true
  for each in "${slots[@]##*/}"; do
    [[ " $kept " != *" $each "* ]] || continue
    say "loses the slot $each"
    # A slot's file has a header of 16 bytes, a name of 64, and then the database, which is 0 for a physical slot.
    if [[ $(run od -An -tu4 -j80 -N4 "$data/pg_replslot/$each/state" 2> /dev/null) == *[1-9]* ]]; then lost+=${lost:+, }$each; fi
  done
  if [[ -n $lost && $(run cat "$state/lost-slots" 2> /dev/null) =~ :\ ([a-z0-9_, ]+)\; ]]; then lost+=", ${BASH_REMATCH[1]}"; fi
  [[ -z $lost ]] || write_file "$state/lost-slots" <<< "has lost these logical slots in a rewind or a clone: $lost; set their\
 consumers up again on the primary, and then delete $state/lost-slots"
}
