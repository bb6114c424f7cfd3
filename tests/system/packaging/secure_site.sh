#!/usr/bin/env bash
# secure_site.sh BUILD: follows production.md, postgresql.md and rollout.md on three members and three PostgreSQL machines, and
# reboots all six in one rollout. Then a machine with the tarball's files replaces a member, and all certificates are renewed.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"
declare -A names=([1]=a [2]=b [3]=c [4]=d [7]=db-1 [8]=db-2 [9]=db-3 [100]=workstation)

is_whole() { [ "$(conclave discover db-replica -w addr | wc -l)" = 2 ] && conclave status --expect-elections db; }

for machine in 100 1 2 3 4 7 8 9; do
  boot $machine "${names[$machine]}"
  case $machine in [789]) ;; *) on $machine 'systemctl disable -q --now postgresql' ;; esac
  case $machine in
    [123]) on $machine 'dpkg -i conclave/conclave{,d}_*.deb' ;;
    4) tar -c -C "$build/bin" conclave conclaved -C "$tree" hooks -C packaging systemd | on 4 "cd; tar -x; $(example install.md 'cp -r hooks')" ;;
    *) on $machine 'dpkg -i conclave/conclave_*.deb' ;;
  esac > /dev/null
done

echo "$SECONDS s: the cluster"
on 100 "$(example production.md 'setup cluster' | grep -v ^scp)"
if install_bundle 1 b; then exit 1; fi
for machine in 1 2 3; do install_bundle $machine "${names[$machine]}"; done
on 100 "$(example postgresql.md 'setup client')"
conclave setup admin
install_bundle 1 root
on 1 'systemctl enable --now conclave-backup.timer'
eventually on 1 'conclave snapshot status /var/backups/conclave/*.db'

echo "$SECONDS s: the database"
on 7 "$(example postgresql.md 'CREATE DATABASE')"
for machine in 7 8 9; do
  install_bundle $machine "${names[$machine]}"
  on $machine "$(example postgresql.md wal_log_hints)"
  on $machine "$(example postgresql.md examples/elect-db)"
done
eventually is_whole
on 7 'conclave status; systemctl start conclave-catalog; runuser -u nobody -- test ! -r /etc/conclave/client.key'
eventually on 7 'exec 3<> /dev/tcp/127.0.0.1/8500; printf "GET /v1/catalog/services HTTP/1.0\r\n\r\n" >&3; grep db-replica <&3'

echo "$SECONDS s: the rollout"
for machine in 1 2 3; do
  conclave setup client "${names[$machine]}" "--for 'rollout run upgrades'"
  install_bundle $machine "${names[$machine]}.client"
done
conclave rollout start upgrades --version 1 --fleet 6 --limit 50% --deadline 1h
for machine in 1 2 3 7 8 9; do
  example rollout.md /etc/conclave/rollout-upgrades | on $machine 'cat > /etc/conclave/rollout-upgrades
    cp /bin/true /usr/local/sbin/healthy.sh; rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*; touch /run/reboot-required
    systemctl enable --now conclave-rollout@upgrades.timer'
done
reboots=0
until conclave rollout status upgrades > /run/progress && grep '6 of 6 done' /run/progress; do
  ((SECONDS < 900)) || { cat /run/progress; exit 1; }
  for machine in 1 2 3 7 8 9; do
    # With --keep-unit, systemd-nspawn leaves a reboot to its caller.
    if kill -0 "$(< /run/$machine/nspawn)" 2> /dev/null; then continue; fi
    echo "$SECONDS s: ${names[$machine]} reboots"
    boot $machine "${names[$machine]}"
    reboots=$((reboots + 1))
  done
  sleep 1
done
[ $reboots = 6 ]
eventually is_whole

echo "$SECONDS s: a new member, and new certificates"
leader=$(conclave elect db --leader -w json)
power_off 3
conclave setup member d=10.0.0.4 --replaces c
install_bundle 4 d
conclave setup cluster
for machine in 7 8 9; do conclave setup client "${names[$machine]}"; done
for machine in 1 2 4 7 8 9; do install_bundle $machine "${names[$machine]}"; done
on 1 'systemctl restart conclaved'
eventually is_whole
on 8 'conclave status'
[ "$(conclave elect db --leader -w json)" = "$leader" ]
echo "all is well"
