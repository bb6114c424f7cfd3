#!/usr/bin/env bash
# upgrade.sh BUILD COMMIT FOLDER: sets a site up with the packages and the manual of the last release, whose programs are in FOLDER.
# Then it follows today's upgrading.md with the real apt: by hand, back again, and in a rollout that runs the last release's script.
# The three members also run PostgreSQL, and the first one has a unit of every other kind.
commit=$2 last=$(realpath "$3")
add_to_image() {
  "$tree/tests/system/packaging/package_release.sh" "$build" "$commit" "$last" > /dev/null
  rm -rf "$image/opt/last"
  cp -r "$last/packages" "$image/opt/last"
  "$tree/tests/system/platforms/in_system.sh" "$image" root 'apt-get install -qq --download-only /opt/last/conclave{,d}_*.deb' > /dev/null
}
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"
trap 'echo "FAILED in line ${BASH_LINENO[*]} $LINENO: $BASH_COMMAND"' ERR
set -E
declare -A names=([1]=a [2]=b [3]=c [100]=workstation)
old=$(dpkg-deb -f "$image"/opt/last/conclave_*.deb Version) new=$(dpkg-deb -f "$image"/opt/conclave/conclave_*.deb Version)
adapters=$(echo conclave-{catalog,console,dns,fleetlock,xds})
others="conclave-elect@db conclave-mirror@config conclave-render@nginx conclave-tasks@videos web-register holder"

last_example() { docs=$last/tree/docs example "$@"; }
# A question about a configuration file finds no answer, and so fails the test.
apt_get() { on "$1" "apt-get -y -q --no-install-recommends -o Dpkg::Use-Pty=0 $2" < /dev/null > /run/apt 2>&1 || { cat /run/apt; return 1; }; }
# refuses N ARGUMENTS WORDS
refuses() { ! apt_get "$1" "$2" > /dev/null && grep -- "$3" /run/apt; }
has_version() { [ "$(on "$1" "dpkg-query -Wf '\${Version} \${db:Status-Status}\n' $2" | uniq)" = "$3 installed" ]; }
processes() { on "$1" "systemctl is-active $2 | uniq | xargs test active =; systemctl show -p Id,MainPID,InvocationID $2"; }
runs_installed_program() {
  on "$1" "for unit in $2; do
    [[ \$(readlink /proc/\$(systemctl show -P MainPID \$unit)/exe) =~ /conclaved?$ ]] || { systemctl status \$unit; exit 1; }
  done"
}
# After a refusal, dpkg keeps the other package's new file beside the one in use.
settings() { on "$1" 'find /etc/default/conclave* /etc/conclave -type f ! -name "*.dpkg-new" | sort | xargs sha256sum; find /etc/systemd/system -type l | sort'; }
is_whole() { [ "$(conclave discover db-replica -w addr | wc -l)" = 2 ] && conclave status --expect-elections db && conclave discover web | grep :80; }

serves_others() {
  on 100 'python3 -' << 'END'
import socket
from urllib.request import Request, urlopen
urlopen("http://10.0.0.1:2390/", timeout=10)
urlopen("http://10.0.0.1:8500/v1/health/service/web", timeout=10)
urlopen(Request("http://10.0.0.1:3333/v1/steady-state", b'{"client_params":{"id":"x","group":"default"}}', {"fleet-lock-protocol": "true"}), timeout=10)
socket.create_connection(("10.0.0.1", 18000), 10)
END
}

# What a change of the packages on the first machine must leave as it is.
lasting() { processes 1 "$others"; settings 1; conclave get deploy/ --prefix; conclave get config/ --prefix; conclave member list; }
# check VERSION: the first machine has this version, and has restarted only the server, the console and the adapters.
check() {
  has_version 1 'conclave conclaved' "$1"
  eventually runs_installed_program 1 "conclaved $adapters"
  eventually serves_others
  eventually is_whole
  lasting | diff /run/before -
  on 1 'conclave lock other -- true; systemctl start conclave-backup; systemctl is-system-running'
}

for machine in 100 1 2 3; do boot $machine "${names[$machine]}"; done

echo "$SECONDS s: a release before the last one stays"
# shellcheck disable=SC2016  # The machine's shell expands it.
on 1 'for name in conclave conclaved; do dpkg-deb -R last/${name}_*.deb $name.files; sed -i "s/^Version:.*/Version: 0.1.0-1/" $name.files/DEBIAN/control
  dpkg-deb -Znone -b $name.files $name.deb; done' > /dev/null
apt_get 1 'install ./conclave{,d}.deb'
server=$(processes 1 conclaved)
for name in conclave conclaved; do refuses 1 "install ./conclave/${name}_*.deb" "Upgrade every machine to ${old%.*} first"; done
has_version 1 'conclave conclaved' 0.1.0-1
[ "$(processes 1 conclaved)" = "$server" ]

echo "$SECONDS s: the site of $old"
apt_get 100 'install ./last/conclave_*.deb'
on 100 "systemctl disable -q --now postgresql; $(last_example production.md 'setup cluster' | grep -v ^scp)"
for machine in 1 2 3; do
  apt_get $machine 'install ./last/conclave{,d}_*.deb'
  install_bundle $machine "${names[$machine]}"
done
conclave setup client a "$(printf -- "--for '%s' " 'lock deploy' 'lock other' 'register web' 'tasks work videos' 'mirror config/' catalog console fleetlock)"
on 1 "$(last_example postgresql.md 'CREATE DATABASE')"
for machine in 1 2 3; do
  conclave setup client "${names[$machine]}" "--for 'elect db --register db' --for 'rollout run upgrades'"
  install_bundle $machine "${names[$machine]}.client"
  on $machine "$(last_example postgresql.md wal_log_hints)"
  on $machine "editor() { sed -i s/10.0.0.7/10.0.0.$machine/g \$1; }; $(last_example postgresql.md 'editor /etc')"
done
conclave setup admin
install_bundle 1 root
conclave put config/greeting hello
conclave rollout start default --deadline 1h
apt_get 1 'install nginx'
on 1 "sed 's/^#Supp/Supp/; s/%H/10.0.0.1/' /usr/share/doc/conclave/examples/web-register.service > /etc/systemd/system/web-register.service
  cd /etc/conclave
  echo 'ARGUMENTS=nginx-upstreams /etc/nginx/conf.d/upstreams.conf --service web --exec \"nginx -s reload\"' > render-nginx
  echo 'ARGUMENTS=config/ --to /opt/copy/' > mirror-config
  echo 'ARGUMENTS=-I {} -- touch /opt/{}' > tasks-videos
  for port in CATALOG:8500 CONSOLE:2390 FLEETLOCK:3333 XDS:18000; do sed -i \"/^\${port%:*}_OPTIONS=/s/$/--listen 10.0.0.1:\${port#*:}/\" /etc/default/conclave; done
  echo CONCLAVE_QUOTA_BACKEND_BYTES=1000000000 >> /etc/default/conclaved
  systemctl start nginx
  systemctl enable -q --now $adapters ${others% holder} conclave-backup.timer
  systemd-run -q --unit holder conclave lock deploy -- sh -c 'touch /opt/held && exec sleep infinity'"
eventually on 1 'ls held copy/greeting /etc/nginx/conf.d/upstreams.conf /var/backups/conclave/*.db'
eventually serves_others
eventually is_whole
on 100 ". ~/conclave-ca/admin.env; $(example upgrading.md 'snapshot save')"

# Each refusal restarts the installed adapters, which do not know the flag. So the first one has to name all that need it.
trust_network() { on 1 "sed -Ei '/^($(grep -oE '[A-Z]+_OPTIONS' /run/apt | paste -sd '|'))=/s/$/ --trust-network/' /etc/default/conclave"; }
distrust_network() { on 1 "sed -i 's/ --trust-network//' /etc/default/conclave"; }

echo "$SECONDS s: ports that would close"
lasting > /run/before
refuses 1 'install ./conclave/conclave_*.deb' 'add --trust-network'
check "$old"
trust_network

echo "$SECONDS s: the upgrade by hand, after an adapter was restarted too early"
on 1 'systemctl restart conclave-xds'
eventually on 1 'systemctl is-failed conclave-xds'
lasting > /run/before
apt_get 1 'install ./conclave/conclave{,d}_*.deb'
check "$new"

echo "$SECONDS s: going back"
distrust_network
lasting > /run/before
apt_get 1 'install --allow-downgrades ./last/conclave{,d}_*.deb'
check "$old"

echo "$SECONDS s: the rollout, which the first machine refuses at first"
for machine in 1 2 3; do
  (cd "$image/opt/conclave" && dpkg-scanpackages . 2> /dev/null) | on $machine 'cat > conclave/Packages
    rm -f /etc/apt/sources.list.d/*; echo "deb [trusted=yes] copy:/opt/conclave ./" > /etc/apt/sources.list'
  # A reboot would end the processes that have to last.
  last_example rollout.md /etc/conclave/rollout-upgrades | sed 's/--reboot-if-needed //' |
    on $machine 'cat > /etc/conclave/rollout-upgrades; cp /bin/true /usr/local/sbin/healthy.sh'
done
conclave rollout start upgrades --version "$new" --fleet 3 --deadline 1h
on 1 'systemctl enable --now conclave-rollout@upgrades.timer'
eventually on 1 'systemctl is-failed conclave-rollout@upgrades'
on 1 'journalctl -o cat -u conclave-rollout@upgrades' > /run/apt
has_version 1 conclave "$old"
eventually serves_others
trust_network
lasting > /run/before
candidate=$(processes 2 conclave-elect@db)
conclave rollout retry upgrades a
conclave rollout forgive upgrades
on 1 'systemctl start conclave-rollout@upgrades'
for machine in 2 3; do on $machine 'systemctl enable --now conclave-rollout@upgrades.timer'; done
conclave rollout wait upgrades --timeout 8m
check "$new"
for machine in 2 3; do has_version $machine 'conclave conclaved' "$new"; runs_installed_program $machine conclaved; done
[ "$(processes 2 conclave-elect@db)" = "$candidate" ]
on 2 "! systemctl is-active $adapters"

echo "$SECONDS s: the other units restart, with the permissions that $old has granted"
apt_get 100 'install ./conclave/conclave_*.deb'
primary=$(conclave discover db -w addr | sed 's/.*\.\(.*\):.*/\1/')
database=$(on "$primary" 'head -n 1 /var/lib/postgresql/*/main/postmaster.pid')
conclave elect db --pause
for machine in 1 2 3; do on $machine 'systemctl restart conclave-elect@db'; done
# systemctl returns before the candidates have reached the cluster.
eventually conclave elect db --resume
on 1 "systemctl restart ${others#conclave-elect@db }"
conclave tasks add videos clip
conclave put config/farewell bye
eventually on 1 'ls clip copy/farewell'
eventually is_whole
runs_installed_program 1 "$others"
[ "$(on "$primary" 'head -n 1 /var/lib/postgresql/*/main/postmaster.pid')" = "$database" ]

echo "$SECONDS s: a member goes back although all were upgraded"
apt_get 2 'install --allow-downgrades ./last/conclaved_*.deb'
eventually is_whole
conclave endpoint status --cluster -w table | grep "10.0.0.2.*${old%-*}"

echo "$SECONDS s: the purge, which also stops the units that are new"
on 1 'systemctl stop holder web-register; echo "ARGUMENTS=:8080 -- python3 -m http.server 8080" > /etc/conclave/register-web
  systemctl enable --now conclave-register@web'
eventually conclave discover web '| grep 10.0.0.1:8080'
apt_get 1 'purge conclave conclaved'
on 1 '! systemctl list-units --no-legend --state=active,failed "conclave*" | grep -E "[.](service|timer) "'
on 1 'ls /var/lib/conclave/data/member /var/backups/conclave/*.db; ! ls -d /etc/default/conclave{,d} /usr/share/conclave 2> /dev/null | grep .'
echo "all is well"
