# shellcheck shell=bash
# Recognizes a backup that was *restored in place*, which means that it was started as a primary, without a promotion.
#
# Such a server writes new WAL on its old timeline, where the replicas have other WAL. Neither streaming nor pg_rewind notices that.
# So the hooks mark the timeline's history. on-leader then begins a new timeline, and plan.sh clones every server that is on the old one.

starts_as_primary() { [[ ! -e $data/standby.signal && ! -e $data/recovery.signal && ! -e $data/backup_label ]]; }

# On a machine that the hooks have never managed, a base backup counts for a day. An older one belongs to a site that is being adopted.
is_started_backup() {
  local file label=$data/backup_label.old
  starts_as_primary && [[ $label -nt $state/system-id ]] && find_last_history &&
    run grep -qsx "START TIMELINE: $((16#$(basename "$file" .history)))" "$label" && [[ -n $remembered || -n $(find "$label" -ctime -1) ]]
}

# A plain copy of the files has no label, but was created after this server's last promotion. A copy that has not been started is
# harmless, and so is a promotion by hand.
is_copied_directory() {
  local file note=$state/promoted
  # Release 0.11 has left only has-led, which is also rewritten later in a term.
  [[ -e $note ]] || note=$state/has-led
  [[ -n $remembered ]] && starts_as_primary && is_running && find_last_history && [[ ! $file -nt $data/postmaster.opts ]] &&
    (($(stat -c %W "$data/global/pg_control") > $(stat -c %Y "$note" 2> /dev/null || echo -1)))
}

has_replicas() { is_running && [[ $(sql "SELECT count(replay_lsn) > 0 FROM pg_stat_replication" 2> /dev/null) == t ]]; }

# If replicas stream from the server, it has only been moved to another disk, or its site began with a backup. They reconnect every 5 s.
is_restored_in_place() {
  if is_started_backup; then [[ -n $remembered ]] || ! has_replicas; else is_copied_directory && ! within 12000 has_replicas; fi
}

# A standby that has lost standby.signal has written nothing until it is started again.
mark_as_restored() { has_state '(archive|in) recovery$' || sign_next_timeline restored; }
is_marked_as_restored() {
  local file text
  find_last_history && peek "$file" && [[ $text =~ \ restored($'\n#'[^$'\n']*)*$'\n'$ ]]
}
