# shellcheck shell=bash
# A cluster of one member from production.md, and the steps that the tests of gateways.md share.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/machines.sh"

# client N NAME FLAGS: boots a machine, and connects it with these flags of `setup client`.
client() {
  boot "$1" "$2"
  on "$1" 'dpkg -i conclave/conclave_*.deb' > /dev/null
  conclave setup client "$2" "$3" > /dev/null
  install_bundle "$1" "$2" > /dev/null
}

# named_after WORDS: the terms in backquotes that follow these words in gateways.md, up to the end of the clause.
# shellcheck disable=SC2016  # The backquotes are Markdown's.
named_after() { tr '\n' ' ' < "$tree/docs/gateways.md" | grep -oP -m1 "$1"' *\K`[^`]+`((,| and) `[^`]+`)*' | sed 's/[`,]//g; s/ and / /g; q'; }

# The image has only downloaded these packages.
install_packages() { on "$1" "DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-download $2" > /dev/null; }

# gateway N HEADING: a connected machine, with only the packages that the section under this heading names.
gateway() {
  echo "$SECONDS s: $2"
  client "$1" "gateway-$1" "$(named_after 'connect-a-client\) with')"
  on "$1" 'systemctl disable -q --now postgresql'
  install_packages "$1" "$(named_after "# $2  [^#]*?Install")"
}

# in_background N WORDS: starts the command of gateways.md that has these words.
in_background() {
  example gateways.md "$2" | sed 's/^/exec /; s/ &$//' | on "$1" 'cat > bridge.sh; systemd-run -q --unit bridge bash /opt/bridge.sh'
}

# The package's copy of packaging/gateways.
shipped=/usr/share/doc/conclave/gateways

# append_to_haproxy N FILE: appends a file that the package has brought.
append_to_haproxy() { on "$1" "cat $shipped/$2 >> /etc/haproxy/haproxy.cfg"; }

boot 100 workstation
on 100 'systemctl disable -q --now postgresql; dpkg -i conclave/conclave{,d}_*.deb; conclave setup cluster workstation=10.0.0.100' > /dev/null
install_bundle 100 workstation
