# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# What the hooks share. docs/virtual-ip.md lists the variables.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

fail() {
  printf 'virtual-ip: %s\n' "$*" >&2
  exit 1
}

# The address comes from this machine's settings, never from the leader's VALUE.
wanted=${VIRTUAL_IP:-${CONCLAVE_VALUE:-}}
if [[ $wanted =~ ^([0-9]+\.[0-9]+\.[0-9]+\.[0-9]+)(/[0-9]+|:[0-9]+)?$ ]]; then
  family=-4 prefix=/32
elif [[ $wanted =~ ^\[([[:xdigit:]:]+)\](:[0-9]+)?$ || $wanted =~ ^([[:xdigit:]]*:[[:xdigit:]]*:[[:xdigit:]:]*)(/[0-9]+)?$ ]]; then
  family=-6 prefix=/128
else
  fail "${wanted@Q} is not an IP address; give the virtual address as VALUE, or set VIRTUAL_IP"
fi
address=${BASH_REMATCH[1]}
if [[ ${BASH_REMATCH[2]} == /* ]]; then prefix=${BASH_REMATCH[2]}; fi
command -v ip > /dev/null || fail "the program ip is missing; install iproute2"

# The hooks mark their address with this metric, because they must never remove a machine's ordinary address.
MARK=2379

# Prints the interface and the address if this machine has it. An unmarked address counts too, if it is a single
# address inside a network of this machine, as an operator would add it by hand.
held() {
  local network
  network=$(ip "$family" -o route show match "$address" proto kernel | awk '$1 ~ "/" && !found++ { print $1 }')
  ip "$family" -o address show to "$address" | awk -v mark=" metric $MARK " -v network="$network" \
    '$0 ~ mark || (network != "" && $4 ~ ($3 == "inet" ? "/32$" : "/128$")) { print $2, $4 }'
}

# Sets `device` to the interface whose network contains the address.
find_device() {
  device=${VIRTUAL_IP_DEVICE:-$(ip "$family" -o route show match "$address" proto kernel |
    awk '$2 == "dev" && !found++ { print $3 }')}
  [[ -n $device ]] || fail "no interface is on the network of $address; set VIRTUAL_IP_DEVICE"
}

# Fails if this machine could not take the address.
check_may_lead() {
  local capabilities
  [[ -n $(held) || -z $(ip "$family" -o address show to "$address") ]] ||
    fail "$address is an ordinary address of this machine; give the virtual address as VALUE, or set VIRTUAL_IP"
  find_device
  [[ $(ip -o link show dev "$device" 2>&1) == *LOWER_UP* ]] || fail "the interface $device is down or missing; check VIRTUAL_IP_DEVICE"
  capabilities=$(awk '$1 == "CapEff:" { print $2 }' /proc/self/status)
  ((16#$capabilities >> 12 & 1)) || fail "changing addresses needs root, or the capability CAP_NET_ADMIN"
  [[ $family == -6 ]] || command -v arping > /dev/null || fail "the program arping is missing; install iputils-arping"
}

release() {
  local holder network
  held | while read -r holder network; do ip "$family" address del "$network" dev "$holder"; done
}
