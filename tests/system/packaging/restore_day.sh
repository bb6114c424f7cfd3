#!/usr/bin/env bash
# restore_day.sh BUILD: follows postgresql.md and redis.md on three machines, and restores a plain backup of each database as the
# manual says. No server may keep the write that the backup lacks. Last, a machine gets its address only after Redis has started.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"
declare -A names=([1]=a [7]=db-1 [8]=db-2 [9]=db-3 [100]=workstation)

sql() { on "$1" 'cd /; timeout 20 sudo -u postgres psql -XAtq -v ON_ERROR_STOP=1 -d app' <<< "$2"; }
redis() { on "$1" "REDISCLI_AUTH=choose-a-password redis-cli -e $2"; }
prints() { [ "$("${@:2}")" = "$1" ]; }
has_replicas() { [ "$(conclave discover "$1-replica" -w addr | wc -l)" = 2 ]; }
is_whole() { has_replicas db && has_replicas cache && conclave status; }
leader() { conclave discover "$1" -w addr | sed 's/.*\.\(.*\):.*/\1/'; }
says() { grep -qF "$2" "$tree/docs/$1" || { echo "$1 does not say: $2"; exit 1; }; }

# restore ELECTION UNIT PORT LINE: LINE puts the backup in place on the leader's machine.
restore() {
  local first machine
  first=$(leader "$1")
  for machine in 7 8 9; do [ $machine = "$first" ] || on $machine "systemctl stop conclave-elect@$1 $2"; done
  on "$first" "systemctl stop conclave-elect@$1 $2; $4; systemctl start $2; systemctl start conclave-elect@$1"
  eventually on "$first" "conclave elect $1 --hand-over 10.0.0.$first:$3 --force"
  for machine in 7 8 9; do on $machine "systemctl start $2 conclave-elect@$1"; done
  eventually is_whole
}

for machine in 100 1 7 8 9; do
  boot $machine "${names[$machine]}"
  case $machine in
    1) packages='./conclave/conclave{,d}_*.deb' ;;
    100) packages='./conclave/conclave_*.deb' ;;
    *) packages='./conclave/conclave_*.deb postgresql sudo redis-server' ;;
  esac
  on $machine "DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends $packages" > /dev/null
done
on 100 'conclave setup cluster a=10.0.0.1'
install_bundle 1 a
on 100 "$(example postgresql.md 'setup client' | sed "s/; done/ --for 'elect cache --register cache'&/")"

echo "$SECONDS s: the set-ups"
on 7 "$(example postgresql.md 'CREATE DATABASE')"
for machine in 7 8 9; do
  install_bundle $machine "${names[$machine]}"
  on $machine "$(example postgresql.md wal_log_hints)"
  on $machine "$(example postgresql.md examples/elect-db)"
  for words in failover.conf elect-cache; do on $machine "$(example redis.md $words | sed "s/10.0.0.7/10.0.0.$machine/")"; done
done
eventually is_whole

echo "$SECONDS s: PostgreSQL is restored"
sql 7 'CREATE TABLE writes AS SELECT 1 AS id'
on 7 'install -d -o postgres /var/backups/db; cd /; sudo -u postgres pg_basebackup -c fast -D /var/backups/db/main'
sql 7 'INSERT INTO writes VALUES (2)'
says postgresql-maintenance.md "file \`standby.signal\` in the restored"
restore db postgresql 5432 'cd /var/lib/postgresql/15; rm -r main; mv /var/backups/db/main .; touch main/standby.signal'
sql 7 'INSERT INTO writes VALUES (3)'
for machine in 7 8 9; do eventually prints '1 3' sql $machine "SELECT string_agg(id::text, ' ' ORDER BY id) FROM writes"; done

echo "$SECONDS s: Redis is restored"
master=$(leader cache)
eventually redis "$master" 'SET kept 1'
redis "$master" '--rdb backup.rdb'
redis "$master" 'SET mistake 1'
restore cache redis-server 6379 'install -o redis -m 600 backup.rdb /var/lib/redis/dump.rdb'
for machine in 7 8 9; do eventually prints kept redis $machine "KEYS '*'"; done

echo "$SECONDS s: an address comes late, as from DHCP"
late=$((master == 9 ? 8 : 9))
says redis.md "write \`bind * -::*\`"
on $late "sed -i 's/^bind .*/bind * -::*/' /etc/redis/failover.conf /etc/redis/redis.conf"
on $late "ip address delete 10.0.0.$late/24 dev eth0; systemctl restart redis-server; ip address add 10.0.0.$late/24 dev eth0"
eventually is_whole
echo "all is well"
