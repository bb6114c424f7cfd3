# shellcheck shell=bash
# A replication slot exists on one server only, so the hooks recreate it on each new primary. The hooks use a slot only if the operator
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
  # An empty primary_slot_name in postgresql.auto.conf overrides postgresql.conf. Remove the empty value only if stream_without_slot wrote it, or if
  # failover slots need the name. Release 0.3 also wrote an empty value, and reviving its slot unasked could fill the primary's disk.
  slot=
  [[ -e $state/without-slot ]] || may_set primary_slot_name || return 0
  if [[ -e $state/without-slot ]] || { may_set sync_replication_slots && [[ $(setting sync_replication_slots) == on ]]; }; then
    edit_settings "/^primary_slot_name = ''$/d"
    run rm -f "$state/without-slot"
  fi
  slot=$(setting primary_slot_name)
  [[ $slot =~ ^[a-z0-9_]+$ ]] || return 0
  # Try to create the slot right away. A new leader usually lacks the slot, and its commits are waiting for this hook.
  ! create_slot > /dev/null 2>&1 || return 0
  ask_leader "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
              WHERE slot_name = '$slot' AND slot_type = 'physical' AND wal_status = 'lost'" > /dev/null 2>&1 || true
  ! leader_has_slot || return 0
  # Another server may create it at the same moment.
  if said=$(create_slot 2>&1) || leader_has_slot; then return; fi
  ! is_passing_error "$said" || fail "cannot create the slot $slot yet: ${said%%$'\n'*}"
  stream_without_slot "the leader cannot create it: ${said%%$'\n'*}"
}

# Whether another replica uses this server's slot, which happens because clones share their configuration. A connection from this
# host's own address counts as this server's dead connection, unless all servers run on one host.
is_slot_taken() {
  [[ -n $slot && $(ask_leader "SELECT client_addr IS DISTINCT FROM inet_client_addr() OR client_addr << '127.0.0.0/8'
      OR client_addr = inet_server_addr() FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
      WHERE slot_name = '$slot'" 2> /dev/null) == t ]]
}

# Drops the local slots that the leader has taken over: the other replicas' slots, the leader's own slot, and failover slots.
# PostgreSQL 17 copies a failover slot back only if its name is free. The checks report any slot that remains.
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

# Records the logical slots that a rewind or a clone will lose and that the leader lacks. They cannot be recreated, so the checks report them.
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
