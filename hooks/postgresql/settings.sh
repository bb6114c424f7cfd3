# shellcheck shell=bash
# Reads the server's settings, and writes the few that the hooks need into postgresql.auto.conf.

# Prints the value that the configuration files give the setting $1. A running server may have another.
setting() { run "$bin/postgres" -C "$1" -D "$data" -c config_file="$config" 2> /dev/null || true; }

# Appends the lines of the files $@ and of the files that they include to `configuration`, without comments. This is much quicker than
# calling `setting` several times.
add_configuration() {
  local file lines line path pattern="^[[:alpha:]_]+[[:space:]=]*('([^']*)'|([^[:space:]#]+))"
  ((${#FUNCNAME[@]} < 20)) || return 0
  for file; do
    { [[ -f $file ]] && mapfile -t lines < "$file"; } 2> /dev/null || continue
    # Drop the comment lines in bulk. Nearly all lines are comments, and a loop over them would delay every hook.
    lines=("${lines[@]/#\#*/}")
    lines=("${lines[@]/#$'\t\t\t\t\t#'*/}")
    split_lines "${lines[@]}"
    for line in "${lines[@]}"; do
      line=${line#"${line%%[![:space:]]*}"}
      [[ $line == [a-zA-Z]* ]] || continue
      configuration+=$'\n'$line
      [[ ${line,,} == include* && $line =~ $pattern ]] || continue
      path=${BASH_REMATCH[2]}${BASH_REMATCH[3]}
      [[ $path == /* ]] || path=${file%/*}/$path
      if [[ -d $path ]]; then add_configuration "$path"/*.conf; else add_configuration "$path"; fi
    done
  done
}

# Sets `configuration` to the lines of all files but postgresql.auto.conf. Root may have followed a link, so never copy or report them.
configuration=
read_configuration() {
  configuration=$'\n'
  add_configuration "$config"
}

# Whether any file may set a setting whose name contains $1. If none does, there is no need for `setting`, which is slow.
may_set() {
  local text
  [[ -n $configuration ]] || read_configuration
  peek "$data/postgresql.auto.conf"
  [[ ${configuration,,}${text,,} == *"$1"* || ${text,,} == *include* ]]
}

# The command line overrides every file. Call is_running first.
is_on_command_line() {
  local words=()
  { mapfile -d '' words < "/proc/${pid:-none}/cmdline"; } 2> /dev/null || return 1
  words=("${words[@]//-/_}")
  [[ ${words[*],,} == *"$1="* ]]
}

# Edits postgresql.auto.conf with the sed script $1, and appends the further arguments as lines.
edit_settings() {
  local file=$data/postgresql.auto.conf text after='' line
  peek "$file"
  if [[ -e $file ]]; then after=$(LC_ALL=C exec "${as_owner[@]}" sed -E "$1" "$file") || return; fi
  for line in "${@:2}"; do after+=${after:+$'\n'}$line; done
  [[ $after == "${text%$'\n'}" ]] || write_file "$file" <<< "$after"
}

# Sets `last_upstream` to the quoted primary_conninfo on the last line of postgresql.auto.conf, if it is there. Nothing overrides the last line.
peek_upstream() {
  local text
  peek "$data/postgresql.auto.conf"
  text=${text%$'\n'}
  text=${text##*$'\n'}
  last_upstream=
  if [[ $text == 'primary_conninfo = '* ]]; then last_upstream=${text#*= }; fi
}

# Sets the server that a standby streams from.
set_upstream() {
  local value=${1//\\/\\\\} last_upstream
  value="'${value//\'/\'\'}'"
  peek_upstream
  [[ $last_upstream != "$value" ]] || return 0
  note_connection_options
  edit_settings '/^\s*primary_conninfo\b/Id' "primary_conninfo = $value"
}

# Whether the parameter $1 has a relative path $2. The server looks for such a file in its data directory, and the hooks work elsewhere.
is_relative_file() { [[ $1 =~ ^(passfile|ssl(rootcert|cert|key|crl|crldir))$ && $2 == [!/]* && $2 != system && $2 != *:* ]]; }

# The operator's own primary_conninfo may demand TLS or name this replica. The hooks keep those options when they change the address.
note_connection_options() {
  local rest name value last_upstream kept='' pair="^\s*([a-z_]+)\s*=\s*('([^'\\]|\\\\.)*'|\S*)(.*)" ours="host=[^ ]+ port=[0-9]+ user='"
  peek_upstream
  [[ ! $last_upstream =~ ^\'(\'$|$ours) ]] || return 0
  rest=$(setting primary_conninfo)
  [[ -n $rest && ! $rest =~ ^$ours ]] || return 0
  if [[ $rest == postgres*://* ]]; then
    # The parameters of a URI.
    rest=$(sed -E "s/^[^?]*\??//; s/=([^&]*)/='\1'/g; s/&/ /g; s/%/\\\\x/g" <<< "$rest")
    printf -v rest %b "$rest"
  fi
  while [[ $rest =~ $pair ]]; do
    name=${BASH_REMATCH[1]} value=${BASH_REMATCH[2]} rest=${BASH_REMATCH[4]}
    if is_relative_file "$name" "${value//\'/}"; then value="'${data//\'/\\\'}/${value//\'/}'"; fi
    case $name in
      # These say where to connect, and as whom.
      host | hostaddr | port | service | dbname | replication | target_session_attrs | user | password | passfile) ;;
      sslcert | sslkey | sslpassword) ;;
      *) kept+=" $name=$value" ;;
    esac
  done
  make_state_directory
  write_file "$state/connection-options" <<< "$kept"
}

# These settings often remain after a restore, because a primary ignores them. But they make a standby stop following or promote
# itself. Only a setting that is in use gets overridden, because an empty value would hinder a later restore from a backup.
RECOVERY_TARGETS=(recovery_target recovery_target_{time,xid,lsn,name,timeline} promote_trigger_file)
clear_recovery_targets() {
  local name harmless
  # The operator is restoring to a point in time right now.
  [[ ! -e $data/recovery.signal ]] || return 0
  may_set recovery_target || may_set promote_trigger_file || return 0
  for name in "${RECOVERY_TARGETS[@]}"; do
    may_set "$name" || continue
    harmless=
    if [[ $name == *timeline ]]; then harmless=latest; fi
    [[ ! $(setting "$name") =~ ^(latest)?$ ]] || continue
    edit_settings "s/^\s*$name\b/# &/I" || return
    [[ $(setting "$name") == "$harmless" ]] || edit_settings '' "$name = '$harmless'" || return
    [[ $(setting "$name") =~ ^(latest)?$ ]] || return
    say "turns $name off in postgresql.auto.conf, because a standby would obey it"
  done
}

# Whether the running server was started with one of RECOVERY_TARGETS.
obeys_recovery_target() {
  local row
  [[ ! -e $data/recovery.signal ]] && ask_server "SELECT bool_or(current_setting(name, true) NOT IN ('', 'latest'))
    FROM unnest(string_to_array('${RECOVERY_TARGETS[*]}', ' ')) name" && [[ $row == t ]]
}

# A standby runs only if these settings are at least as high as they were on the server that wrote its WAL. The control
# file has those values, under the names on the right.
declare -A SIZE_SETTINGS=([max_connections]=max_connections [max_worker_processes]=max_worker_processes
  [max_wal_senders]=max_wal_senders [max_prepared_transactions]=max_prepared_xacts [max_locks_per_transaction]=max_locks_per_xact)

# Prints a line such as `max_connections = 100` for each setting that is too low. The command $@ prints a setting's value.
needed_sizes() {
  local name value needed
  read_control || return 0
  for name in "${!SIZE_SETTINGS[@]}"; do
    value=$("$@" "$name") needed=${control[${SIZE_SETTINGS[$name]} setting]:-}
    if [[ $value =~ ^[0-9]+$ && $needed =~ ^[0-9]+$ ]] && ((value < needed)); then echo "$name = $needed"; fi
  done
}

running_setting() { sql "SHOW $1" 2> /dev/null || true; }

# PostgreSQL pauses the replay when the primary has raised one of SIZE_SETTINGS, and shuts down if it is then promoted.
is_paused_by_sizes() {
  local row
  ask_server 'SELECT pg_is_in_recovery() AND pg_is_wal_replay_paused()' && [[ $row == t && -n $(needed_sizes running_setting) ]]
}

# Adds the settings $1 to postgresql.auto.conf for one start only. Call it with '' after the start to remove them again.
lend_settings() {
  local lines=() text
  peek "$data/postgresql.auto.conf"
  [[ -n $1 || $text == *' # for one start'* ]] || return 0
  if [[ -n $1 ]]; then mapfile -t lines <<< "$1"; fi
  edit_settings '/ # for one start$/d' "${lines[@]/%/ # for one start}"
}

# Sets `borrowed` to the settings that `lend_settings` added for the running server's start. Call is_running first.
has_borrowed_settings() {
  local borrower
  [[ -e $state/borrowed ]] && read -r borrower borrowed < "$state/borrowed" && [[ $borrower == "$pid" ]]
}
