# shellcheck shell=bash
# production_test.py sources this in a new mount namespace. It turns the shell into a fresh machine with Debian 12.
: "${tree:?}" "${programs:?}" "${address:?}" "${name:?}"
hostname "$name"
root=$(dirname "$HOME")
cd "$HOME" || exit
mkdir -p "$root"/{changes,local/{bin,sbin,lib/systemd/system},var/{lib,backups}}
touch conclave{,d}_1.deb
cp "$tree"/packaging/systemd/*.{service,timer} "$root/local/lib/systemd/system"
cp "$tree/tests/system/manual/stand_ins/systemctl" "$root/local/sbin"
cp "$tree"/packaging/systemd/conclave{d.default,d.sysusers,.default} "$root"

mount --bind "$programs" "$root/local/bin"
mount -t tmpfs tmpfs "$root/changes"
mkdir "$root"/changes/{upper,work}
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$root/changes/upper,workdir=$root/changes/work" /etc
mount --rbind "$root/local" /usr/local
mount --bind "$root/var/lib" /var/lib
mount --bind "$root/var/backups" /var/backups
rm -rf /etc/conclave
ip link set lo up
ip address add "$address/32" dev lo

scp() {
  local target=${*: -1}
  target=${target#root@}
  cp "${@:1:$#-1}" "$root/../${target%:*}/home/${target#*:}"
}

echo $$ > "$root/../$name.pid"
ssh() { env -i PATH="$PATH" nsenter --target "$(< "$root/../${1#root@}.pid")" --mount --uts "${@:2}"; }

# Does what the packages do, except that the standalone server leaves only its folder.
apt-get() {
  [ "$1" = install ] || return 0
  ls "${@:3}" && cp "$root/conclave.default" /etc/default/conclave || return
  [[ $* == *conclaved_* ]] || return 0
  systemd-sysusers "$root/conclaved.sysusers" && cp "$root/conclaved.default" /etc/default/conclaved &&
    install -d -m 700 -o conclave -g conclave /var/lib/conclave /var/lib/conclave/data
}
