#!/usr/bin/env bash
# patch_day.sh BUILD: follows rollout.md and reboots.md on a web server, with the real apt and only the rights that the pages name.
# One upgrade replaces the package conclave, and a power cut interrupts it.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"

rights_in() { grep -o -- "--for '[^']*'" "$tree/docs/$1" | tr '\n' ' '; }
says() { conclave "${@:2}" | grep -- "$1"; }
has_version() { [ "$(on 7 "dpkg-query -Wf '\${Version} \${db:Status-Status}' $1")" = "$2 installed" ]; }
# With --keep-unit, systemd-nspawn leaves a reboot to its caller.
is_down() { ! kill -0 "$(< /run/7/nspawn)"; }

# publish NAME VERSION: makes a package of the folder /opt/NAME, and adds it to the host's only mirror.
publish() {
  on 7 "sed -i 's/^Version:.*/Version: $2/' $1/DEBIAN/control; dpkg-deb -Znone -b $1 /srv/$1_$2.deb; cd /srv
    { dpkg-deb -f $1_$2.deb; echo Filename: $1_$2.deb; stat -c 'Size: %s' $1_$2.deb
      sha256sum $1_$2.deb | sed 's/ .*/\n/; s/^/SHA256: /'; } >> Packages"
}

boot 100 workstation
boot 1 a
boot 7 web-1
on 1 'dpkg -i conclave/conclave{,d}_*.deb' > /dev/null
for machine in 100 7; do on $machine 'dpkg -i conclave/conclave_*.deb' > /dev/null; done
on 100 'conclave setup cluster a=10.0.0.1'
install_bundle 1 a
on 7 'DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends nginx needrestart unattended-upgrades > /dev/null
  systemctl start nginx
  rm -f /etc/apt/sources.list.d/*; echo "deb [trusted=yes] copy:/srv ./" > /etc/apt/sources.list
  mkdir -p app/DEBIAN; printf "%s\n" "Package: app" "Version: 1" "Architecture: all" "Maintainer: nobody" "Description: a test" > app/DEBIAN/control'
publish app 1
on 7 'dpkg -i /srv/app_1.deb'

echo "$SECONDS s: an upgrade by hand"
publish app 2
conclave setup client web-1 "$(rights_in rollout.md)"
install_bundle 7 web-1
on 100 ". ~/conclave-ca/admin.env; $(example rollout.md 'rollout start')"
example rollout.md healthy.sh | on 7 'cat > healthy.sh'
on 7 "$(example rollout.md 'chmod +x')"
has_version app 2

echo "$SECONDS s: the timer, a power cut and a reboot"
on 7 'dpkg-deb -R conclave/conclave_*.deb newer; printf "%s\n" "#!/bin/sh" "if mkdir /opt/reached; then sleep infinity; fi" \
  "touch /run/reboot-required" | install /dev/stdin app/DEBIAN/postinst'
publish app 3
publish newer 99
conclave rollout start upgrades --version 3 --fleet 1 --deadline 1h
example rollout.md /etc/conclave/rollout-upgrades | on 7 'cat > /etc/conclave/rollout-upgrades'
on 7 "$(example rollout.md 'systemctl enable')"
eventually on 7 'test -d reached'
power_off 7
boot 7 web-1
eventually is_down
boot 7 web-1
eventually says '1 of 1 done' rollout status upgrades
has_version app 3
has_version conclave 99

echo "$SECONDS s: the standing plan"
conclave setup client web-1 "$(rights_in reboots.md)"
# The page's window is closed on most days, and this site has no service to keep up.
on 100 ". ~/conclave-ca/admin.env; $(example reboots.md 'rollout start reboots' | sed 's/ --keep-up.*//')"
on 7 'systemctl enable --now conclave-reboot.timer; touch /run/reboot-required; systemctl start --no-block apt-daily-upgrade'
eventually is_down
boot 7 web-1
eventually says 'last run web-1' rollout status reboots
on 7 'systemctl is-system-running'
echo "all is well"
