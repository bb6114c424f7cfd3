#!/usr/bin/env bash
# What an operator does with the packages, under a real systemd: see check_packages.sh.
set -euxo pipefail
trap 'journalctl --no-pager -n 40' ERR
export DEBIAN_FRONTEND=noninteractive
apt_get() { apt-get -y -qq -o Dpkg::Use-Pty=0 "$@" > /dev/null; }
eventually() {
  for _ in {1..600}; do
    if "$@"; then return; fi
    sleep 0.1
  done
  false
}
says() { "${@:2}" | grep -F -- "$1" > /dev/null; }
http_status() { curl -s -o /dev/null -w '%{http_code}' "$@"; }
cd /opt

apt_get install ./first/conclave_*.deb
test ! -e /usr/bin/conclaved
ls /usr/share/doc/conclave/{README.md,CHANGELOG.md,docs/commands.md,monitoring/dashboard.json,licenses/libre2-dev}
./move_in.sh
apt_get install ./first/*.deb
systemctl is-active conclaved
test "$(stat -c '%U %a' /var/lib/conclave)" = 'conclave 700'
conclave lock deploy -- conclave put greeting hello
says 403 http_status -H 'Origin: http://example.org' -d '{"key":"AA=="}' http://127.0.0.1:2379/v3/kv/range
says 421 http_status -H 'Host: example.org' -d '{"key":"AA=="}' http://127.0.0.1:2379/v3/kv/range
conclave defrag
conclave snapshot save backup.db
systemctl reload conclaved

systemctl enable --now conclave-{console,catalog,dns,xds,fleetlock}
cp /usr/share/doc/conclave/examples/*.service /etc/systemd/system
sed -i 's|%H:80 --check [^ ]* --drain 10s|127.0.0.1:2379 --check http://127.0.0.1:2379/health|' \
  /etc/systemd/system/web-register.service
sed -i "s|'redis-cli [^']*'|true|" /etc/systemd/system/db-master.service
for hook in promote follow demote; do
  printf '#!/bin/sh\nsleep 0.5; touch /opt/%s\n' $hook | install /dev/stdin /usr/local/sbin/$hook.sh
done
echo 'ARGUMENTS=nginx-upstreams /opt/upstreams --service web --exec "touch /opt/reloaded"' > /etc/conclave/render-web
echo 'ARGUMENTS=greet --to /opt/copy/' > /etc/conclave/mirror-greeting
systemctl daemon-reload
systemctl start web-register db-master conclave-render@web conclave-mirror@greeting
eventually says 2379 curl -s http://127.0.0.1:8500/v1/health/service/web?passing
eventually says 200 http_status http://127.0.0.1:2390/
eventually grep -q 2379 upstreams
eventually test -e reloaded -a -e copy/ing -a -e promote
systemctl kill --kill-who=main -s KILL db-master
eventually test -e demote

# A restart lets a short task finish, and puts a long one back. A broken worker stays stopped.
install /dev/stdin /opt/encode << 'END'
#!/bin/sh
until [ -e "/opt/go-$1" ]; do sleep 0.1; done
END
printf 'ARGUMENTS=-j 2 -I {} -- /opt/encode {}\nFINISH_TIMEOUT=5s\n' > /etc/conclave/tasks-videos
conclave tasks add videos short long
systemctl enable --now conclave-tasks@videos
eventually says '2 running' conclave tasks list videos
conclave tasks pause videos
systemctl --no-block restart conclave-tasks@videos
eventually says 'finishing the running tasks' journalctl -u conclave-tasks@videos
touch go-short
eventually says '"state":"retrying","attempts":0' conclave tasks show videos long -w json
says '1 finished' conclave tasks list videos
systemctl stop conclave-tasks@videos
test "$(systemctl show -P Result conclave-tasks@videos)" = success
printf 'ARGUMENTS=-- cat /missing\nEXIT_AFTER_FAILURES=1\n' > /etc/conclave/tasks-videos
conclave tasks resume videos
systemctl start conclave-tasks@videos
eventually systemctl is-failed conclave-tasks@videos
says 'No such file' conclave tasks show videos long
systemctl reset-failed conclave-tasks@videos

# The manual's one line, on Debian's own cluster.
apt_get install postgresql
# The container has no /sbin/init, so the package does not start its cluster.
systemctl start "postgresql@$(ls /etc/postgresql)-main"
runuser -u postgres -- createdb app
sed 's/=:5432/=127.0.0.1:5432/' /usr/share/doc/conclave/examples/elect-db > /etc/conclave/elect-db
systemctl stop db-master
# That unit has led the election db, so --copies would wait for it.
conclave elect db --forget "$(uname -n):6379"
systemctl enable --now conclave-elect@db
is_primary() { says f runuser -u postgres -- psql -Atc 'SELECT pg_is_in_recovery()'; }
eventually says 5432 conclave discover db -w addr
systemctl restart conclave-elect@db
eventually is_primary
eventually systemctl is-active "postgresql@$(ls /etc/postgresql)-main"

# The rollout's command upgrades these very packages.
conclave rollout start upgrades --version 2 --fleet 1
echo 'ARGUMENTS=-- /bin/sh -c "apt-get -y install /opt/second/*.deb"' > /etc/conclave/rollout-upgrades
server=$(systemctl show -P MainPID conclaved)
systemctl enable --now conclave-rollout@upgrades.timer
timeout 300 conclave rollout wait upgrades
says -2 dpkg-query -W conclaved
test "$(systemctl show -P MainPID conclaved)" != "$server"
says hello conclave get greeting
for unit in conclave-{console,catalog,dns,xds,fleetlock}; do eventually systemctl is-active "$unit"; done

apt_get install libc6-dev make
PATH=/opt/conclave-tools/bin:$PATH
# shellcheck disable=SC2046  # several flags
g++ -std=c++20 main.cc $(pkg-config --cflags --libs conclave) -o by_pkg_config
./by_pkg_config 127.0.0.1:2379
printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(app CXX)' 'find_package(Conclave 0.3 REQUIRED)' \
  'add_executable(app main.cc)' 'target_link_libraries(app Conclave::lock Conclave::embedded)' > CMakeLists.txt
cmake -B app . && cmake --build app
app/app 127.0.0.1:2379
# A program for other machines runs without the compiler's files.
# shellcheck disable=SC2046  # several flags
g++ -std=c++20 main.cc $(pkg-config --cflags --libs conclave) -static-libstdc++ -static-libgcc -o to_copy
rm -r /opt/conclave-tools
./to_copy 127.0.0.1:2379

# A start that fails is a failure of the package.
echo CONCLAVE_CLIENT_CERT_AUTH=true >> /etc/default/conclaved
if apt_get reinstall ./second/conclaved_*.deb; then false; fi
sed -i '$d' /etc/default/conclaved
dpkg --configure conclaved
says hello conclave get greeting

apt_get remove conclaved
says inactive systemctl show -P ActiveState conclaved
apt_get purge conclaved
test ! -e /etc/default/conclaved
apt_get install ./second/conclaved_*.deb
says hello conclave get greeting
systemctl stop web-register
apt_get purge conclave conclaved libconclave-dev
test -z "$(systemctl list-units --no-legend --state=running 'conclave*')"
test -d /var/lib/conclave/data
echo 'all is well'
