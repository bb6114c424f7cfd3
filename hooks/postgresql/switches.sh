# shellcheck shell=bash
# Leaves a WAL switch (a jump to the next WAL file) out of the primary's position, until a replica has the switch or a commit follows it.
#
# A switch skips up to 16 MiB, which is more than the usual --max-lag. With archiving, every shutdown and every archive_timeout causes
# a switch. If switches counted, a replica that has every commit could be refused as a successor.
#
# A reported position must never decrease. So the file `has-led` stores the position up to which switches have already been counted.

# Whether the WAL between the positions $1 and $2 has a record, such as a commit, that makes the preceding switch count toward the
# position. True if the WAL cannot be read. $3 is the size of a segment.
ends_discount() {
  local records has_failed=no
  (($1 < $2)) || return 1
  records=$(LC_ALL=C run "$bin/pg_waldump" -s "$(lsn_of "$1")" -e "$(lsn_of "$2")" "$(wal_file_at "$1" "$3")" 2> /dev/null) || return 0
  if [[ -e $state/has-failed ]]; then has_failed=yes; fi
  makes_switch_count "$records" "$has_failed"
}

# Subtracts trailing WAL switches from `position`. $1 is the highest position that any replica has received. Call read_control first.
discount_switches() {
  local size=${control[Bytes per WAL segment]} start counted plan before_switch
  while may_follow_switch "$position" "$size"; do
    read -r counted 2> /dev/null < "$state/has-led" || return 0
    start=$((position & -size))
    plan=$(plan_switch "$start" "$counted" "$1")
    [[ $plan != keep ]] || return 0
    if [[ $plan == count ]] || ends_discount $((start + FIRST_PAGE_HEADER_SIZE)) "$position" "$size" ||
      ! before_switch=$(switch_start "$(last_record_in "$(wal_file_at $((start - 1)) "$size")")"); then
      write_file "$state/has-led" <<< "$start" 2> /dev/null || true
      return 0
    fi
    position=$before_switch
  done
}

# The argument for discount_switches, on a running server.
RECEIVED="CASE WHEN pg_is_in_recovery() THEN $POSITION
  ELSE (SELECT coalesce(max(flush_lsn) - '0/0', 0) FROM pg_stat_get_wal_senders()) END"

# Whether this server has been the primary since it last followed a leader. Its position can then decrease only through a restore.
has_own_history() { [[ -e $state/has-led || ! -e $data/standby.signal ]]; }
