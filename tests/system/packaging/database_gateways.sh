#!/usr/bin/env bash
# database_gateways.sh BUILD: puts the HAProxy of gateways.md before three machines with PostgreSQL and Redis. Clients without a
# timeout keep their sessions open through a quiet minute, a hand-over and two power cuts.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/gateway_site.sh"
export_passwords='export PGPASSWORD=choose-a-password REDISCLI_AUTH=choose-a-password'

leader() { conclave discover "$1" -w addr | cut -d: -f1; }
is_whole() { for name in db cache; do [ "$(conclave discover $name-replica -w addr | wc -l)" = 2 ] || return; done; }
has_left() { [[ $(leader "$1") == 10.* && $(leader "$1") != "$2" ]]; }
# writes_to SERVICE ADDRESS: the client's latest write has been acknowledged by that machine.
writes_to() { on 2 ": > $1.log; sleep 1; grep -q $2 $1.log"; }

# cut_power SERVICE: the machine of its leader dies, and comes back once the clients have found both leaders.
cut_power() {
  local address began=$SECONDS name
  address=$(leader "$1")
  power_off "${address##*.}"
  for name in db cache; do
    eventually has_left $name "$address"
    echo "$name has a leader after $((SECONDS - began)) s"
    eventually writes_to $name "$(leader $name)"
    echo "its client writes after $((SECONDS - began)) s"
  done
  boot "${address##*.}" "db-${address##*.}"
  eventually is_whole
}

for machine in 7 8 9; do
  client $machine db-$machine "--for 'elect db --register db' --for 'elect cache --register cache'"
  install_packages $machine redis-server
  [ $machine != 7 ] || on 7 "$(example postgresql.md 'CREATE DATABASE')"
  on $machine "$(example postgresql.md wal_log_hints)"
  on $machine "$(example postgresql.md examples/elect-db)"
  for words in failover.conf elect-cache; do on $machine "$(example redis.md $words | sed s/10.0.0.7/10.0.0.$machine/)"; done
done
eventually is_whole

gateway 2 HAProxy
install_packages 2 redis-tools
in_background 2 'conclave dns'
append_to_haproxy 2 haproxy-databases.cfg
on 2 'systemctl restart haproxy'
# Each client writes five times a second, and connects again only when its session has been closed.
on 2 'cat > db.sh' << 'END'
while echo 'INSERT INTO notes VALUES (1) RETURNING inet_server_addr();'; do sleep 0.2; done | psql -h 127.0.0.1 -U postgres -qAt
END
on 2 'cat > cache.sh' << 'END'
exec 3<> /dev/tcp/127.0.0.1/6379
printf 'AUTH %s\r\n' "$REDISCLI_AUTH" >&3 && read -r <&3
while printf 'CLIENT INFO\r\nINCR notes\r\n' >&3 && read -r <&3 && read -r info <&3 && read -r <&3 && read -r count <&3; do
  if [[ $count == :* ]]; then echo "${info#*laddr=}"; fi
  sleep 0.2
done
END
eventually on 2 "$export_passwords; psql -h 127.0.0.1 -U postgres -c 'CREATE TABLE IF NOT EXISTS notes (n int)'"
for name in db cache; do
  on 2 "systemd-run -q bash -c '$export_passwords; while sleep 0.2; do bash /opt/$name.sh >> /opt/$name.log; done'"
  eventually writes_to $name "$(leader $name)"
done

echo "$SECONDS s: quiet sessions outlast the timeouts for HTTP, and the bridge"
on 2 "$export_passwords; systemctl stop bridge; redis-cli blpop nothing 70 & psql -h 127.0.0.1 -U postgres -c 'SELECT pg_sleep(70)'; wait \$!"
in_background 2 'conclave dns'

for name in db cache; do
  echo "$SECONDS s: a hand-over of $name"
  former=$(leader $name)
  eventually conclave elect $name --step-down
  eventually has_left $name "$former"
  eventually writes_to $name "$(leader $name)"
done
eventually is_whole

echo "$SECONDS s: a power cut"
cut_power db
echo "$SECONDS s: a power cut after a reload of HAProxy"
on 2 'systemctl reload haproxy'
cut_power cache
echo "all is well"
