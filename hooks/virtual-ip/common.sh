# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# What the hooks share. docs/virtual-ip.md lists the variables.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

# Adds a line to the hook's report for conclave.
report() { printf '%s\n' "$*" >> "${CONCLAVE_REPORT:-/dev/null}"; }
fail() {
  printf 'virtual-ip: %s\n' "$*" >&2
  report "error $*"
  exit 1
}

# Sets `address`, `prefix` and `family` from $1. The other functions work on that address.
choose() {
  if [[ $1 =~ ^([0-9]+\.[0-9]+\.[0-9]+\.[0-9]+)(/[0-9]+|:[0-9]+)?$ ]]; then
    family=-4 prefix=/32
  elif [[ $1 =~ ^\[([[:xdigit:]:]+)\](:[0-9]+)?$ || $1 =~ ^([[:xdigit:]]*:[[:xdigit:]]*:[[:xdigit:]:]*)(/[0-9]+)?$ ]]; then
    family=-6 prefix=/128
  else
    fail "${1@Q} is not an IP address; give the virtual address as VALUE, or set VIRTUAL_IP"
  fi
  address=${BASH_REMATCH[1]}
  if [[ ${BASH_REMATCH[2]} == /* ]]; then prefix=${BASH_REMATCH[2]}; fi
}

# Runs the function $1 for each address.
for_each_address() {
  local wanted
  for wanted in "${addresses[@]}"; do
    choose "$wanted"
    "$1"
  done
}

# The addresses come from this machine's settings, never from the leader's VALUE.
IFS=$', \t\n' read -rd '' -a addresses <<< "${VIRTUAL_IP:-${CONCLAVE_VALUE:-}}" || true
((${#addresses[@]} > 0)) || choose ''
for_each_address true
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

# Fails unless this machine has the address exactly when it leads.
examine() {
  check_may_lead
  case ${CONCLAVE_ROLE:-none} in
    leader) [[ -n $(held) ]] || fail "$address has disappeared from $device" ;;
    follower) [[ -z $(held) ]] || fail "this machine has $address, but does not lead" ;;
  esac
}

# Turns on the kernel setting in the file $1, runs a command, and restores the operator's value. The lock keeps the hooks of another
# election from restoring the value while the command runs.
with_setting() (
  local file=$1 before
  exec 9< "$file"
  flock 9
  read -r before < "$file"
  if [[ $before == 0 ]]; then
    trap 'echo 0 > "$file"' EXIT
    echo 1 > "$file"
  fi
  "${@:2}" 9<&-
)

# Linux removes all addresses of a network together with the first one, unless promote_secondaries is on.
remove() {
  local holder=$1 network=$2 setting=/proc/sys/net/ipv4/conf/$1/promote_secondaries others
  if [[ $family == -6 || $network == */32 ]]; then
    ip "$family" address del "$network" dev "$holder"
  elif [[ -w $setting ]]; then
    with_setting "$setting" ip -4 address del "$network" dev "$holder"
  else
    # In a container the setting is read-only, so the other addresses are added again.
    others=$(ip -4 -o address show dev "$holder" to "$network" secondary |
      awk -v own="$network" -v mark=" metric $MARK " '$4 != own { print "address add", $4, "dev", $2, ($0 ~ mark ? mark : "") }')
    ip -4 address del "$network" dev "$holder" || return
    ip -force -batch - <<< "$others" 2> /dev/null || true
  fi
}

# Removes all addresses, even if one of them fails.
release() {
  local wanted holder network status=0
  for wanted in "${addresses[@]}"; do
    choose "$wanted"
    held | while read -r holder network; do remove "$holder" "$network" || exit; done || status=1
  done
  return "$status"
}
