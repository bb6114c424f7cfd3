#!/usr/bin/env bash
# Follows docs/etcd.md from Debian's etcd to the server's package, and removes both again: see in_container.sh.
set -euxo pipefail
cd /opt
apt_get() { apt-get -y -qq -o Dpkg::Use-Pty=0 "$@" > /dev/null; }
state() { systemctl show -P ActiveState "$1"; }

echo '127.0.0.1 localhost' >> /etc/hosts
apt_get install etcd-server
systemctl start etcd
conclave put origin etcd
apt_get install ./first/conclaved_*.deb
test "$(state conclaved) $(systemctl is-enabled conclaved)" = 'inactive disabled'

printf 'ETCD_%s_CLIENT_URLS=http://127.0.0.1:12379\n' LISTEN ADVERTISE >> /etc/default/etcd
systemctl restart etcd
sed -En '/^## Moving in/,/^## Moving out/s/^(\$|   ) //p' /usr/share/doc/conclave/docs/etcd.md | sh -ex
test "$(conclave get origin --print-value-only)" = etcd

# Data that lie one folder too high are not passed over.
systemctl stop conclaved
mv /var/lib/conclave/data/* /var/lib/conclave
if systemctl start conclaved; then false; fi
systemctl stop conclaved
test -z "$(ls /var/lib/conclave/data)"

# The console starts while the member waits for a majority.
rm -r /var/lib/conclave/*
sed -i 's/^#CONCLAVE/CONCLAVE/; s/10\.0\.0\./127.0.1./g' /etc/default/conclaved
systemctl start --no-block conclaved
timeout 60 systemctl start conclave-console
test "$(state conclaved)" = activating
systemctl stop conclave-console conclaved

systemctl enable conclave-reboot.timer
systemctl is-enabled conclave-reboot-done
systemctl disable conclave-reboot.timer
apt_get purge conclaved etcd-server
rm -rf /var/lib/conclave
