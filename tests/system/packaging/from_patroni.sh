#!/usr/bin/env bash
# from_patroni.sh BUILD: takes a synchronous site of Debian's Patroni over, as docs/postgresql-patroni.md says. Then dpkg installs
# PostgreSQL again on each machine, as an unattended upgrade would, and the primary loses power. Last come a rewind and a
# hand-over with Restart=always in PostgreSQL's unit.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"
version=$(ls "$image/usr/lib/postgresql")

sql() { on "$1" 'timeout 20 runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1' <<< "$2"; }
answers() { [ "$(sql "$1" "$2")" = "$3" ]; }
conclave() { on 1 "conclave --endpoints 10.0.0.1:2379 $*"; }
primary() { conclave discover db -w addr | sed 's/.*\.\(.*\):.*/\1/'; }
is_whole() { [ "$(conclave discover db-replica -w addr | wc -l)" = 2 ] && conclave status --expect-elections db; }
write() { sql "$(primary)" "INSERT INTO writes VALUES ($1) ON CONFLICT DO NOTHING"; }
# restart_always MACHINE PAUSE
restart_always() {
  printf '%s\n' '[Unit]' StartLimitIntervalSec=0 '[Service]' Restart=always "RestartSec=$2" |
    on "$1" 'install -D -m 644 /dev/stdin /etc/systemd/system/postgresql@.service.d/restart.conf; systemctl daemon-reload'
}
starts_as_primary() { on "$1" "cat /var/log/postgresql/* | grep -c 'ready to accept connections'"; }

boot 1 store
on 1 'systemctl stop postgresql; dpkg -i conclave/conclave{,d}_*.deb > /dev/null
  sed -i "s/127.0.0.1/10.0.0.1/" /etc/default/conclaved; echo CONCLAVE_TRUST_NETWORK=true >> /etc/default/conclaved; systemctl restart conclaved'
for machine in 7 8 9; do
  boot $machine "db-$machine"
  on $machine "dpkg -i conclave/conclave_*.deb > /dev/null; pg_dropcluster --stop $version main
    install -d -o postgres /var/lib/postgresql/space
    printf 'etcd3:\n  host: 10.0.0.1:2379\n' > /etc/patroni/dcs.yml
    sed -i 's/^    loop_wait: 10/    loop_wait: 2\n    synchronous_mode: true/' /etc/patroni/config.yml.in
    pg_createconfig_patroni --hostip=10.0.0.$machine --network=10.0.0.0/24 --port=5432 $version main
    systemctl start patroni@$version-main"
  eventually answers 7 "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name LIKE 'db-_'" $((machine - 7))
done
eventually answers 7 "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'" 1
sql 7 "CREATE TABLESPACE space LOCATION '/var/lib/postgresql/space'; CREATE TABLE writes (id int PRIMARY KEY) TABLESPACE space"
started=$(sql 7 'SELECT pg_postmaster_start_time()')

echo "$SECONDS s: the take-over"
on 7 "patronictl -c /etc/patroni/$version-main.yml pause --wait"
sql 7 'ALTER ROLE replicator SUPERUSER'
for machine in 7 8 9; do
  on $machine "systemctl disable --now patroni@$version-main
    echo 'host postgres replicator 10.0.0.0/24 md5' >> /etc/postgresql/$version/main/pg_hba.conf
    echo CONCLAVE_ENDPOINTS=10.0.0.1:2379 >> /etc/default/conclave
    install -D /usr/share/doc/conclave/examples/elect-db /etc/conclave/elect-db
    printf '%s\n' PGUSER=replicator PGPASSWORD=rep-pass PGAPPNAME=db-$machine >> /etc/conclave/elect-db"
  sql $machine "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (\"db-7\", \"db-8\", \"db-9\")'; SELECT pg_reload_conf()"
done
for machine in 7 8 9; do
  on $machine 'systemctl enable --now conclave-elect@db'
  eventually write 1
done
eventually is_whole
answers 7 'SELECT pg_postmaster_start_time()' "$started"
conclave elect db --step-down
eventually is_whole

for machine in 7 8 9; do
  echo "$SECONDS s: dpkg on $machine, while $(primary) leads"
  on $machine 'DEBIAN_FRONTEND=noninteractive dpkg -i postgresql-*.deb > /dev/null'
  eventually on $machine "[ /proc/\$(head -n 1 /var/lib/postgresql/$version/main/postmaster.pid)/exe -ef /usr/lib/postgresql/$version/bin/postgres ]"
  eventually is_whole
  eventually write $machine
done

former=$(primary)
echo "$SECONDS s: $former loses power"
power_off "$former"
eventually write 2
echo "$SECONDS s: $(primary) takes writes"
boot "$former" "db-$former"
eventually is_whole
eventually answers "$former" 'SELECT count(*) FROM writes' 5

former=$(primary)
echo "$SECONDS s: $former loses power with a commit that no replica has, and boots with Restart=always"
restart_always "$former" 100ms
# Patroni has set the cluster up not to start at boot.
on "$former" "systemctl add-wants multi-user.target postgresql@$version-main"
ip link set "port$former" down
sql "$former" 'SET synchronous_commit = local; INSERT INTO writes VALUES (0)'
starts=$(starts_as_primary "$former")
power_off "$former"
eventually write 3
boot "$former" "db-$former"
eventually is_whole
eventually answers "$former" "SELECT string_agg(id::text, ' ' ORDER BY id) FROM writes" '1 2 3 7 8 9'
on "$former" "journalctl -b -u conclave-elect@db | grep 'is rewound'; journalctl -b -u postgresql@$version-main | grep -c 'Scheduled restart'"
[ "$(starts_as_primary "$former")" = "$starts" ]

echo "$SECONDS s: a hand-over from $former, whose unit would restart only after an hour"
conclave elect db --hand-over "10.0.0.$former:5432"
eventually is_whole
restart_always "$former" 1h
conclave elect db --step-down
eventually answers "$former" 'SELECT pg_is_in_recovery()' t
eventually is_whole
echo "all is well"
