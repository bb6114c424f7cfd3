# shellcheck shell=bash disable=SC2016  # The scripts expand their own variables.
# Lets only the elected server start as a primary.
#
# Every other server has the file standby.signal. The primary cannot keep it, because PostgreSQL reads it again after
# a backend's crash. But a server that starts must write postmaster.opts, and does not run if it cannot. So during a
# term, that file is a link:
#
#   DATA/postmaster.opts -> ../DATA.conclave/permit/postmaster.opts
#   DATA.conclave/permit -> /proc/PID/cwd/term.XXXXXXXX
#
# PID is a process that lives as long as the conclave that would demote this server. After a power cut, or once that
# conclave has been killed, the link leads nowhere. No setting is involved, and base backups leave postmaster.opts out.
#
# A service manager may start the server at any moment. So a hook that needs the server to stay down first creates the postmaster.opts
# link without the `permit` link, and then stops the server. Only `boot_as_standby` removes the postmaster.opts link.

is_guarded() { [[ -L $data/postmaster.opts ]]; }
# In a container, root may not look into the processes of other users.
has_permit() { [[ -d $state/permit ]] || { [[ -L $state/permit ]] && ((EUID == 0)) && run test -d "$state/permit"; }; }

# Sets `guardian` to the process that will run on-demote. If the hook runs without conclave, `guardian` is the hook's caller.
find_guardian() {
  local name letter parent=$PPID
  while guardian=$parent && read_process "$guardian"; do
    if [[ $name == hook-guardian ]]; then return; fi
  done
  guardian=$PPID
}

# Returns when the process $1 has ended or is frozen, or when the directory $2 is gone.
watch_guardian() {
  local name letter parent
  exec 2> /dev/null
  while [[ -d $2 ]] && read_process "$1" && [[ $letter != [ZTt] ]]; do nap 0.5; done
}

# Permits starts for as long as the process $1 lives. This fails once the permit has been revoked.
grant_permit() {
  local terms=("$state"/term.*)
  [[ -d ${terms[0]} ]] || return 1
  # The link points into /proc/PID/cwd, which the server can read only if the process belongs to the server's own user.
  "${as_owner[@]}" env -C "$state" setsid cat < <(watch_guardian "$1" "${terms[0]}") > /dev/null 2>&1 &
  run ln -sfn "/proc/$!/cwd/${terms[0]##*/}" "$state/permit" && within 5000 has_permit
}

# Blocks further starts by killing the process that the `permit` link points to. This needs no write to the disk.
end_permit() {
  has_permit && [[ $(readlink "$state/permit") =~ ^/proc/([0-9]+)/ ]] || return 0
  local holder=${BASH_REMATCH[1]}
  # The server's user can change the link, so root does not send the signal itself.
  run_script 'kill -KILL "$1"' "$holder" 2> /dev/null || true
  within 1000 is_dead "$holder"
}

# Removes the `permit` link. postmaster.opts is kept in the state directory, because `pg_ctl restart` needs it.
revoke_permit() {
  local terms=("$state"/term.*)
  [[ -d ${terms[0]} || -L $state/permit ]] || return 0
  run_script '[ ! -e "$2/postmaster.opts" ] || mv -f "$2/postmaster.opts" "$1/" || true; exec rm -rf "$1"/term.* "$1/permit"' \
    "$state" "${terms[0]}"
}

# Sets up the links that let the server start only during this term. Call this before standby.signal is removed.
raise_guard() {
  local guardian options name
  revoke_permit
  if is_guarded; then options=$state/postmaster.opts; else options=$data/postmaster.opts; fi
  read -r -n 8 name < /proc/sys/kernel/random/uuid
  # Copy postmaster.opts, which `pg_ctl restart` reads. The copy need not be durable, because a power cut ends the term.
  run_script 'mkdir "$1"; cat "$2" > "$1/postmaster.opts" 2> /dev/null || true' "$state/term.$name" "$options"
  find_guardian
  grant_permit "$guardian" || fail "$owner cannot follow the link $state/permit"
  link_options "$data"
}

link_options() { run_script 'ln -sfn "$1" "$2/postmaster.opts"; exec sync "$2"' "../${state##*/}/permit/postmaster.opts" "$1"; }

# From now on, every start fails before it touches the data. A server that has started already goes on running.
bar_starts() {
  revoke_permit || return
  has_data && ! is_guarded || return 0
  run cp "$data/postmaster.opts" "$state/postmaster.opts" 2> /dev/null || true
  link_options "$data"
}

write_standby_signal() { run_script 'true >> "$1/standby.signal"; exec sync "$1/standby.signal" "$1"' "$data"; }

# From now on, the server starts as a standby that never promotes itself. If this fails, it does not start at all.
boot_as_standby() {
  revoke_permit || return
  has_data || return 0
  clear_recovery_targets || return
  if is_guarded || [[ ! -e $data/standby.signal ]]; then
    run_script 'true >> "$1/standby.signal"; sync "$1/standby.signal" "$1"
      [ ! -L "$1/postmaster.opts" ] || mv -f "$2/postmaster.opts" "$1/" 2> /dev/null || rm -f "$1/postmaster.opts"' "$data" "$state" || return
  fi
  # If this fails, the hook for the next role tries again.
  remove_alone_line || true
}
