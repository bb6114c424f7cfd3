#!/usr/bin/env bash
# Makes the Debian packages of what has been built, for the release of Debian that this machine runs. See `make package`.
#
#   packaging/package.sh BUILD [FOLDER]    leaves them in FOLDER (BUILD/packages); REVISION (1) ends their version
set -euo pipefail
build=$(realpath "$1")
out=$(realpath -m "${2:-$build/packages}")
cd "$(dirname "$0")/.."
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/files
umask 022

cmake --install "$build" --prefix "$root/usr" > /dev/null
packaging/check_runtime.sh "$root"/usr/bin/*
"$build/bin/conclave-reference" --man "$root/usr/share/man"
script() { "$build/bin/conclave" completion "$1" | install -D -m 644 /dev/stdin "$root/usr/share/$2"; }
script bash bash-completion/completions/conclave
script zsh zsh/vendor-completions/_conclave
script fish fish/vendor_completions.d/conclave.fish

install -D -m 644 -t "$root/lib/systemd/system" packaging/systemd/*.{service,timer}
for file in packaging/systemd/*.default; do
  install -D -m 644 "$file" "$root/etc/default/$(basename "$file" .default)"
done
install -D -m 644 packaging/systemd/conclaved.sysusers "$root/usr/lib/sysusers.d/conclaved.conf"
install -D -m 644 -t "$root/etc/needrestart/conf.d" packaging/needrestart/conclave.conf
doc=$root/usr/share/doc/conclave
mkdir -p "$root/etc/conclave" "${doc}d"
packaging/documents.sh "$doc"
ln -s packaging/gateways packaging/monitoring packaging/systemd/examples "$doc"
cp -r "$doc/licenses" "${doc}d"

mkdir "$work/source"
cp -r packaging/debian "$work/source"
cat > "$work/source/debian/changelog" << END
conclave ($version-${REVISION:-1}) unstable; urgency=medium

  * See CHANGELOG.md.

 -- $(sed -n 's/^Maintainer: //p' packaging/debian/control)  $(date -R -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}")
END
(cd "$work/source" && DEB_RULES_REQUIRES_ROOT=no debian/rules binary) > "$work/log" 2>&1 || {
  cat "$work/log" >&2
  exit 1
}
mkdir -p "$out"
rm -f "$out"/{conclave,conclaved,libconclave-dev}_*.deb
mv "$work"/*.deb "$out"
ls "$out"/*.deb
