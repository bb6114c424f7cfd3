# shellcheck shell=bash
# Avoids conflicts with the package manager. dpkg stops the server, replaces its files, and starts it again. A server that is
# started in between runs the old program, which may be unable to load the new libraries.

is_being_installed() {
  # A .dpkg-new file that is older than a minute is left from an interrupted installation, and does not count.
  if [[ -e $bin/postgres.dpkg-new && -n $(find "$bin/postgres.dpkg-new" -cmin -1 2> /dev/null) ]]; then return 0; fi
  [[ $bin == /usr/lib/postgresql/* ]] && compgen -G '/var/lib/dpkg/updates/[0-9]*' > /dev/null &&
    [[ $(dpkg-query -W -f '${db:Status-Status}' "postgresql-$version" 2> /dev/null) == half-* ]] && pidof -q dpkg
}

await_package() {
  is_being_installed || return 0
  say "waits until the package postgresql-$version is installed"
  while is_being_installed; do nap 0.5; done
}

# Call is_running first.
runs_replaced_program() {
  [[ ! /proc/$pid/exe -ef $bin/postgres && $(run readlink "/proc/$pid/exe") == *' (deleted)' ]]
}

# Stops a standby whose program has been replaced, so that `start_server` starts the new one.
stop_if_replaced() {
  is_running && runs_replaced_program && ! is_primary || return 0
  say "restarts, because its program has been replaced"
  stop_server
}
