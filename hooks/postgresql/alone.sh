# shellcheck shell=bash
# Lets the primary commit without a replica for the rest of its term, and puts the operator's own setting back.
#
# The line below is added to postgresql.auto.conf, which overrides all other files. The capitals mark the line as the hooks' own.
# A comment could not do that, because ALTER SYSTEM drops all comments when it rewrites the file, but keeps the spelling of names.
ALONE_LINE="SYNCHRONOUS_standby_NAMES = ''"

# Whether the primary may commit without a replica because of --go-alone. An operator can change the setting at any time, so the server's
# synchronous_standby_names ($1) decides. The file `alone` has a word while a hook changes the setting, and is empty once the setting is lowered.
is_alone() {
  if [[ -z $1 ]]; then [[ -e $state/alone ]] || has_alone_line; else [[ -s $state/alone ]]; fi
}
is_order_undone() { [[ -n $1 && -e $state/alone && ! -s $state/alone ]]; }

has_alone_line() {
  local text
  peek "$data/postgresql.auto.conf"
  [[ $text == *"$ALONE_LINE"* ]]
}

remove_alone_line() { ! has_alone_line || edit_settings "/^$ALONE_LINE\$/d"; }

# The checkpointer tells all sessions whether commits wait for a replica, and a busy checkpointer delays a reload. This query returns
# the checkpointer's process id only while the checkpointer sleeps. It always reloads before it sleeps.
IDLE_CHECKPOINTER="SELECT max(pid) FROM pg_stat_activity
  WHERE backend_type = 'checkpointer' AND wait_event IN ('CheckpointerMain', 'CheckpointWriteDelay')"
checkpointer_has_reloaded() { is_asleep "$(sql "$IDLE_CHECKPOINTER" 2> /dev/null)"; }

# Whether the running server uses the synchronous_standby_names in its configuration files. False if a file has a syntax error.
has_standby_names_of_files() {
  [[ $(sql "SELECT current_setting('synchronous_standby_names') = coalesce((SELECT setting FROM pg_file_settings
      WHERE lower(name) = 'synchronous_standby_names' ORDER BY seqno DESC LIMIT 1), '')
    AND EXISTS (SELECT FROM pg_file_settings WHERE applied)" 2> /dev/null) == t ]]
}

# Reloads the configuration, and waits until the files' synchronous_standby_names applies to every commit. Fails if the server does not
# accept the value. Call is_running first.
apply_standby_names() {
  kill -HUP "$pid" && within 3000 has_standby_names_of_files && patiently "$NO_LIMIT" checkpointer_has_reloaded
}

# Removes ALONE_LINE. A clone or a restored backup may have the line without the file `alone`. The checks report a server that ignores the reload.
stop_going_alone() {
  [[ -e $state/alone ]] || has_alone_line || return 0
  write_file "$state/alone" <<< changing 2> /dev/null || true
  remove_alone_line
  if is_running; then
    if [[ $status == ready ]]; then apply_standby_names || true; else kill -HUP "$pid" 2> /dev/null || true; fi
  fi
  run rm -f "$state/alone"
}
