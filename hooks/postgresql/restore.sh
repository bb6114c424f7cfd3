# shellcheck shell=bash
# Recognizes a backup that was *restored in place*, which means that it was started as a primary, without a promotion.
#
# Such a server writes new WAL on its old timeline, where the replicas have other WAL. Neither streaming nor pg_rewind notices that.
# So the hooks mark the timeline's history. on-leader then begins a new timeline, and plan.sh clones every server that is on the old one.

starts_as_primary() { [[ ! -e $data/standby.signal && ! -e $data/recovery.signal && ! -e $data/backup_label ]]; }

# Whether the server was started from a base backup. On a host that is new to the hooks, a backup older than a day counts as an existing site.
is_started_backup() {
  local file label=$data/backup_label.old
  starts_as_primary && [[ $label -nt $state/system-id ]] && find_last_history &&
    run grep -qsx "START TIMELINE: $((16#$(basename "$file" .history)))" "$label" && [[ -n $remembered || -n $(find "$label" -ctime -1) ]]
}

# Whether the server runs on a plain copy of its files. A copy has no backup_label, but its files are newer than this server's last
# promotion. A copy that was never started, or was promoted by hand, is harmless and does not count.
is_copied_directory() {
  local file note=$state/promoted
  # Release 0.11 did not write the file `promoted`. Fall back to has-led, although has-led is also rewritten later in a term.
  [[ -e $note ]] || note=$state/has-led
  [[ -n $remembered ]] && starts_as_primary && is_running && find_last_history && [[ ! $file -nt $data/postmaster.opts ]] &&
    (($(stat -c %W "$data/global/pg_control") > $(stat -c %Y "$note" 2> /dev/null || echo -1)))
}

has_replicas() { is_running && [[ $(sql "SELECT count(replay_lsn) > 0 FROM pg_stat_replication" 2> /dev/null) == t ]]; }

# A server with streaming replicas was not restored: it was moved to another disk, or its site began with a backup. Replicas reconnect every 5 s.
is_restored_in_place() {
  if is_started_backup; then [[ -n $remembered ]] || ! has_replicas; else is_copied_directory && ! within 12000 has_replicas; fi
}

# Marks the timeline as restored. Skips a standby that has only lost standby.signal, because it writes no WAL until its next start.
mark_as_restored() { has_state '(archive|in) recovery$' || sign_next_timeline restored; }
is_marked_as_restored() {
  local file text
  find_last_history && peek "$file" && [[ $text =~ \ restored($'\n#'[^$'\n']*)*$'\n'$ ]]
}
