# shellcheck shell=bash
# Several Debian machines under real systemd, for a test whose first argument is the build folder. The machine N has the address
# 10.0.0.N, in a network that only this test sees. It needs root; status 77 means that it cannot run here.
set -euo pipefail
build=$(realpath "$1")
tree=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
image=$build/tests/system/packaging/work/machines

# The image has our packages in /opt/conclave, and all that they need. Only its making reaches Debian's mirror.
# A test that needs more defines the function add_to_image before it reads this file.
make_image() {
  "$tree/scripts/fresh_debian.sh" "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$image" systemd,systemd-sysv,dbus,iproute2,sudo
  rm -rf "$image/opt/conclave"
  "$tree/packaging/package.sh" "$build" "$image/opt/conclave" > /dev/null
  install -D /dev/stdin "$image/usr/sbin/policy-rc.d" <<< $'#!/bin/sh\nexit 101'
  mkdir -p "$image/conclave"
  # shellcheck disable=SC2016  # The inner shell expands it.
  "$tree/tests/system/platforms/in_system.sh" "$image" root 'export DEBIAN_FRONTEND=noninteractive; cd /opt && apt-get update -qq &&
    apt-get install -qq --no-install-recommends postgresql patroni python3-etcd ./conclave/conclave{,d}_*.deb &&
    apt-get install -qq --no-install-recommends --download-only nginx needrestart unattended-upgrades &&
    apt-get install -qq --download-only nginx procps haproxy socat caddy redis-server &&
    dpkg --purge conclave conclaved && rm -f postgresql-*.deb && apt-get download "postgresql-$(ls /usr/lib/postgresql)"' > /dev/null
  if declare -F add_to_image > /dev/null; then add_to_image; fi
  rm "$image/usr/sbin/policy-rc.d"
  : > "$image/etc/machine-id"
}

# Each systemd needs a control group of its own, below ours.
own_groups() {
  local root
  for root in $(findmnt -no TARGET -t cgroup2); do echo "$root$(sed -n 's/^0:://p' /proc/$$/cgroup)"; done
  for root in $(findmnt -no TARGET -t cgroup -O name=systemd); do echo "$root$(sed -n 's/.*name=systemd://p' /proc/$$/cgroup)"; done
}

if [ $$ -ne 1 ]; then
  if [ "$(id -u)" -ne 0 ] || ! hash debootstrap systemd-nspawn dh; then
    echo "skipped: this needs root, and the packages of scripts/setup.sh long"
    exit 77
  fi
  [ -n "${KEEPS_IMAGE:-}" ] || make_image
  status=0
  GROUP=conclave-test-$$ unshare --net --pid --mount-proc --kill-child "$0" "$@" || status=$?
  for group in $(own_groups); do find "$group/conclave-test-$$" -depth -type d -delete || true; done
  exit "$status"
fi
mount -t tmpfs -o mode=755 run /run
ip link set lo up
ip link add switch up type bridge

# on N LINE
on() { nsenter --all --target "$(cat "/run/$1/pid")" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin LANG=C.UTF-8 bash -ec "cd /opt; $2"; }

eventually() {
  local end=$((SECONDS + 240)) folder
  until "$@" > /run/said 2>&1; do
    if ((SECONDS > end)); then
      for folder in /run/[0-9]*; do on "${folder##*/}" 'journalctl -n 25 -u "conclave*" -u "patroni*" -u bridge' || true; done
      echo "not in time: $*: $(< /run/said)"
      exit 1
    fi
    sleep 0.5
  done
}

has_booted() { pgrep -x -P "$(< "/run/$1/nspawn")" systemd > "/run/$1/pid" && on "$1" 'systemctl is-active multi-user.target'; }

# boot N NAME
boot() {
  local folder=/run/$1 group
  if mkdir "$folder" 2> /dev/null; then
    mkdir "$folder"/{upper,work,root}
    mount -t overlay -o "lowerdir=$image,upperdir=$folder/upper,workdir=$folder/work" root "$folder/root"
    echo "$2" > "$folder/root/etc/hostname"
    echo "127.0.0.1 localhost $2" > "$folder/root/etc/hosts"
    ip netns add "net$1"
    ip link add "port$1" master switch type veth peer name eth0 netns "net$1"
    printf '%s\n' "address add 10.0.0.$1/24 dev eth0" 'link set eth0 up' 'link set lo up' | ip -n "net$1" -batch -
  fi
  ip link set "port$1" up
  (
    for group in $(own_groups); do mkdir -p "$group/${GROUP:?}/$1-$BASHPID" && echo "$BASHPID" > "$group/$GROUP/$1-$BASHPID/cgroup.procs"; done
    exec systemd-nspawn -q -D "$folder/root" -M "$2" --network-namespace-path "/run/netns/net$1" --register=no --keep-unit --console=pipe -b
  ) < /dev/null > "$folder/console" 2>&1 &
  echo $! > "$folder/nspawn"
  eventually has_booted "$1"
}

power_off() {
  ip link set "port$1" down
  kill -KILL "$(< "/run/$1/pid")"
  wait "$(< "/run/$1/nspawn")" || true
}

# example PAGE WORDS: the variable docs can name another manual than today's.
example() {
  (cd "$tree" && python3 -Bc 'import pathlib, sys, tests.chaos.manual as m; print(m.Manual(pathlib.Path(sys.argv[1])).block(*sys.argv[2:]))' \
    "${docs:-docs}" "$@")
}

# These two are for a site whose workstation is the machine 100.
conclave() { on 100 ". ~/conclave-ca/admin.env; conclave $*"; }
install_bundle() { on 100 "cat ~/conclave-ca/$2.bundle" | on "$1" 'umask 77; cat > bundle; conclave setup install bundle; rm bundle'; }
