#!/usr/bin/env bash
# check_packages.sh BUILD: installs the packages in a fresh Debian of this release, booted in a container without a
# network, and runs in_container.sh there. It needs root; status 77 means that it cannot run here.
set -euo pipefail
build=$(realpath "$1")
here=$(dirname "$(realpath "$0")")
work=$build/tests/system/packaging/work
if [ "$(id -u)" -ne 0 ] || ! hash debootstrap systemd-nspawn dh; then
  echo "skipped: this needs root, and the packages of scripts/setup.sh long"
  exit 77
fi

# The system without Conclave is kept for the next run.
"$here/../../../scripts/fresh_debian.sh" "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$work/debian" systemd,dbus,curl
root=$work/root
rm -rf "$root"
cp -a --one-file-system "$work/debian" "$root"
"$here/../platforms/add_toolchain.sh" "$root"
"$here/../../../packaging/package.sh" "$build" "$root/opt/first"
if hash lintian 2> /dev/null; then lintian --fail-on error "$root"/opt/first/*.deb; fi
REVISION=2 "$here/../../../packaging/package.sh" "$build" "$root/opt/second"
cp "$here"/{in_container,move_in}.sh "$here/../install/locker/main.cc" "$root/opt"
"$here/../install/manual_example.sh" > "$root/opt/manual_example.h"
chroot "$root" sh -c 'apt-get update -qq && apt-get install -qq --download-only /opt/first/*.deb etcd-server postgresql libc6-dev make'

cat > "$root/etc/systemd/system/check.service" << 'END'
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=exit
FailureAction=exit
[Service]
ExecStart=/opt/in_container.sh
StandardOutput=file:/opt/log
END
systemd-nspawn -q -D "$root" --private-network --register=no --keep-unit --console=pipe -b -- --unit=check.service \
  < /dev/null || true
cat "$root/opt/log"
grep -qx 'all is well' "$root/opt/log"
rm -rf "$root"
