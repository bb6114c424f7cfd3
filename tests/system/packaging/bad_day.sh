#!/usr/bin/env bash
# bad_day.sh BUILD: follows recovery.md through a drill, failed and interrupted restores, new addresses, a second restore, a theft, a
# replaced member, a look into a backup, and forced members. All the while, a client without rights tries to write to every member, and fences must only rise.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"
declare -A names=([1]=a [2]=b [3]=c [4]=a [5]=b [6]=c [7]=app [8]=guest [9]=a [100]=workstation)
snapshot=/var/backups/restore.db
fence=0

fail() { echo "FAILED: $*"; exit 1; }
# says WORDS COMMAND...: the command succeeds, and prints these words. refuses is the same for a command that fails.
says() { { "${@:2}" 2>&1 | tee /run/output && grep -q -e "$1" /run/output; } || fail "expected '$1' from: ${*:2}"; }
refuses() { { ! "${@:2}" 2>&1 | tee /run/output && grep -q -e "$1" /run/output; } || fail "expected the refusal '$1' from: ${*:2}"; }
add_machine() {
  boot "$1" "${names[$1]}"
  on "$1" "systemctl mask -q --now postgresql; dpkg -i conclave/conclave${2-}_*.deb" > /dev/null
}
save() { conclave put saved "$1" '&&' conclave snapshot save "$1"; }
hand_out() { for machine in "${@:2}"; do on 100 "cat $1" | on "$machine" "cat > $snapshot"; done; }
# printed_command MACHINE WORDS: runs the manual's example that has these words, and gives the command that it prints.
printed_command() { on "$1" "$(example recovery.md "$2")" | tail -n 1; }
# check VALUE: the cluster is whole and has this value, gives a higher fence than ever, and refuses the guest.
check() {
  local next
  eventually on 100 "$(example recovery.md 'conclave status')"
  [ "$(conclave get saved --print-value-only)" = "$1" ] || fail "the data are not those of $1"
  next=$(on 7 'conclave lock deploy -- printenv CONCLAVE_FENCE')
  ((next > fence)) || fail "the fence $next follows $fence"
  fence=$next
  on 8 ': > /run/attempts'
  eventually on 8 'grep "permission denied" /run/attempts'
  on 8 'test ! -e /run/has-written' || fail "a client without rights has written"
  echo "$SECONDS s: fence $fence"
}
# stop_at MACHINE WORDS LINE: runs the line, and kills it when it is about to run the program with these words.
stop_at() {
  on "$1" "cat > /usr/local/bin/${2%% *}; chmod +x /usr/local/bin/${2%% *}" << END_OF_SCRIPT
#!/bin/sh
case "${2%% *} \$*" in "$2"*) kill -KILL \$PPID; exit ;; esac
exec /usr/bin/${2%% *} "\$@"
END_OF_SCRIPT
  says 'status 137' on "$1" "$3 || echo status \$?"
  on "$1" "rm /usr/local/bin/${2%% *}"
}

for machine in 100 7 8; do add_machine $machine; done
for machine in 1 2 3; do add_machine $machine '{,d}'; done

echo "$SECONDS s: the cluster, with interrupted installations"
on 100 "$(example production.md 'setup cluster' | grep -v ^scp)"
for machine in 1 2 3; do on 100 "cat ~/conclave-ca/${names[$machine]}.bundle" | on $machine 'cat > member.bundle'; done
stop_at 1 'systemctl stop' 'conclave setup install member.bundle'
stop_at 2 'systemctl start' 'conclave setup install member.bundle'
for machine in 1 2 3; do on $machine 'conclave setup install member.bundle'; done
says 'Nothing to do' on 1 'conclave setup install member.bundle'
on 100 "$(example production.md 'setup client app --for' | grep -v ^scp); conclave setup client guest --for services"
install_bundle 7 app
install_bundle 8 guest
says 'Nothing to do' install_bundle 7 app
on 8 'cat > try.sh; systemd-run -q bash /opt/try.sh' << 'END_OF_SCRIPT'
set -a; . /etc/conclave/connection.conf
while sleep 0.3; do
  for member in 1 2 3 4 5 6 9; do
    conclave --endpoints https://10.0.0.$member:2379 --command-timeout 500ms put saved guest >> /run/attempts 2>&1 && touch /run/has-written &
  done
  wait
done
END_OF_SCRIPT
save older
check older

echo "$SECONDS s: a drill, on one member after the other"
conclave put saved discarded
hand_out older 1 2 3
restore=$(printed_command 1 'restore.db --dry-run')
says 'waits for the other' on 1 "$restore"
[ "$(conclave --endpoints https://10.0.0.2:2379 get saved --print-value-only)" = discarded ]
for machine in 2 3; do says 'is restored' on $machine "$restore"; done
check older
save newer
says 'already' on 2 "$restore"
check newer

echo "$SECONDS s: restores that fail"
hand_out newer 1 2
on 100 'head -c 500 newer > cut'
hand_out cut 3
restore=$(printed_command 1 'restore.db --dry-run')
refuses 'nothing was changed' on 3 "$restore"
hand_out older 3
refuses 'another snapshot' on 3 "$restore"
check newer
hand_out newer 3
stop_at 1 'systemctl stop' "$restore"
stop_at 2 chown "$restore"
stop_at 3 'systemctl start' "$restore"
for machine in 1 2; do
  power_off $machine
  boot $machine "${names[$machine]}"
  eventually on $machine 'journalctl -b -u conclaved | grep "did not finish"'
done
refuses 'repeat conclave setup restore' on 2 'conclave setup install member.bundle'
for machine in 1 2 3; do says 'is restored' on $machine "$restore"; done
check newer

echo "$SECONDS s: an older snapshot on new machines, at new addresses"
for machine in 4 5 6; do add_machine $machine '{,d}'; done
for machine in 1 2; do power_off $machine; done
on 100 "$(example recovery.md for-restore)"
for machine in 4 5 6; do on 100 "cat ~/conclave-ca/${names[$machine]}.bundle" | on $machine 'cat > member.bundle'; done
hand_out older 4 5 6
refuses 'setup restore' on 4 'conclave setup install member.bundle'
refuses 'still run at 10.0.0.3' on 4 "$(example recovery.md 'member.bundle --dry-run')"
power_off 3
restore=$(printed_command 4 'member.bundle --dry-run')
stop_at 5 chown "$restore"
for machine in 4 5 6; do says 'is restored' on $machine "$restore"; done
for machine in 7 8; do
  conclave setup client "${names[$machine]}"
  on 100 "cat ~/conclave-ca/${names[$machine]}.bundle" | on $machine 'cat > bundle; conclave setup install bundle --force'
done
check older

echo "$SECONDS s: a theft, and a second restore of the snapshot from before it"
on 7 'cp -r /etc/conclave stolen'
as_thief() { on 7 "conclave --endpoints https://10.0.0.$1:2379 --cacert stolen/ca.pem --cert stolen/client.pem --key stolen/client.key put deploy/x y"; }
as_thief 4
conclave del deploy/x
on 100 "$(example security.md 'setup revoke app'); conclave setup client app --for 'lock deploy'"
install_bundle 7 app
for machine in 4 5 6; do refuses 'refused the certificate' as_thief $machine; done
check older
restore=$(printed_command 5 'member.bundle --dry-run')
for machine in 6 5 4; do says 'is restored' on $machine "$restore"; done
for machine in 4 5 6; do refuses 'refused the certificate' as_thief $machine; done
check older

echo "$SECONDS s: a replaced member"
on 6 "$(example production.md /var/lib/conclave/lost)"
on 100 "$(example production.md 'replaces c' | grep -v ^scp | sed s/10.0.0.3/10.0.0.6/)"
says 'is healthy' install_bundle 6 c
refuses 'refused the certificate' as_thief 6
check older

echo "$SECONDS s: a deleted key is read from the daily backup"
conclave put greeting hello
conclave setup admin
install_bundle 4 root
on 4 'systemctl enable --now conclave-backup.timer'
eventually on 4 'journalctl -u conclave-backup | grep _keys_'
conclave del greeting
says '^hello$' on 4 "$(example recovery.md 'data-dir copy' | sed 's/10.0.0.1/10.0.0.4/; s/2027-01-05_000003_//')"
on 4 'test ! -e copy'
check older

echo "$SECONDS s: a majority is lost"
# force MACHINE: the manual's lines return once the member serves alone, and leave no flag.
force() {
  on "$1" "$(example recovery.md set-environment)"
  on "$1" "grep -c FORCE /proc/\$(systemctl show --value -p MainPID conclaved)/environ | grep -qx 0"
}
# replace MACHINE: gives the machine a new member in place of its former one.
replace() {
  on "$1" "rm -rf /var/lib/conclave/lost; $(example production.md /var/lib/conclave/lost)"
  conclave setup member "${names[$1]}=10.0.0.$1" --replaces "${names[$1]}"
  says 'is healthy' install_bundle "$1" "${names[$1]}"
}
for machine in 5 6; do on $machine 'systemctl stop conclaved'; done
force 4
for machine in 5 6; do replace $machine; done
on 4 'systemctl restart conclaved'
check older

echo "$SECONDS s: the last member moves to a new machine, and root copies its files"
for machine in 4 5 6; do on $machine 'systemctl stop conclaved'; done
on 4 'tar -C / -c var/lib/conclave etc/conclave etc/default/conclaved' > /run/member.tar
power_off 4
add_machine 9 '{,d}'
moved() { example recovery.md "$1" | grep -v ^scp | sed 's/10.0.0.4/10.0.0.9/; s/10.0.0.1:/10.0.0.4:/'; }
on 9 'systemctl stop conclaved; rm -r /var/lib/conclave; tar -C / -x --no-same-owner' < /run/member.tar
on 9 "$(moved chgrp)"
force 9
on 100 "$(moved 'a=10.0.0.4 --for-restore')"
says 'is healthy' install_bundle 9 a
for machine in 5 6; do replace $machine; done
for machine in 7 8; do
  conclave setup client "${names[$machine]}"
  on 100 "cat ~/conclave-ca/${names[$machine]}.bundle" | on $machine 'cat > bundle; conclave setup install bundle --force'
done
check older

echo "$SECONDS s: root forces and restores by hand, and the unit opens the files"
for machine in 5 6; do on $machine 'systemctl stop conclaved'; done
on 9 'systemctl stop conclaved; systemd-run -q -u by-hand -p Type=notify -p EnvironmentFile=/etc/default/conclaved conclaved --force-new-cluster'
on 9 'systemctl kill -s KILL by-hand; systemctl stop by-hand; systemctl start conclaved'
check older
on 100 'cat newer' | on 9 "cat > $snapshot"
on 9 "$(example production.md /var/lib/conclave/lost)"
on 9 "conclave snapshot restore $snapshot --name a --initial-advertise-peer-urls https://10.0.0.9:2380 --data-dir /var/lib/conclave/data"
on 9 'systemctl start conclaved'
check newer
echo "all is well"
