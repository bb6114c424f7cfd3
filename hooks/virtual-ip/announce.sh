# shellcheck shell=bash disable=SC2034  # The hooks use the variables.
# Tells the neighbours which machine has the addresses. A neighbour can miss an announcement, and then keep the old machine
# for hours. So the leader repeats it.
ANNOUNCE_EVERY_S=5

# Sets `now` to the seconds since the boot. Unlike bash's own clocks, this one does not jump when the time is set.
read_clock() { IFS=. read -r now _ < /proc/uptime; }

# Debian has two programs named arping, with different flags.
announce_ipv4() {
  if [[ $(arping -h 2>&1) == *Habets* ]]; then
    arping -q -U -c 1 -W 0.01 -i "$device" -S "$address" "$address"
  else
    arping -q -U -c 1 -I "$device" "$address"
  fi
}

# Sends an unsolicited neighbour advertisement (RFC 4861, section 7.2.6). Debian's base system has no program for that.
announce_ipv6() {
  local is_router
  [[ $link =~ ^([0-9]+):.*link/ether\ ([0-9a-f:]+) ]] && command -v perl > /dev/null || return 0
  read -r is_router < "/proc/sys/net/ipv6/conf/$device/forwarding"
  perl -MSocket=:all -e '
    my ($address, $index, $card, $is_router) = @ARGV;
    my $flags = ($is_router ? 1 << 31 : 0) | 1 << 29;  # "router" and "override"
    my $message = pack "C x3 N a16 C C H12", 136, $flags, inet_pton(AF_INET6, $address), 2, 1, $card;
    socket(my $socket, AF_INET6, SOCK_RAW, 58) or die "$!\n";
    setsockopt($socket, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 255);
    send($socket, $message, 0, pack_sockaddr_in6(0, inet_pton(AF_INET6, "ff02::1"), $index)) or die "$!\n";
  ' "$address" "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]//:/}" "$is_router"
}

announce_one() {
  local link device
  # It announces only what this machine has, because a demotion may have begun meanwhile.
  read -r _ device _ < <(ip "$family" -o address show to "$address" -tentative) || return 0
  link=$(ip -o link show dev "$device")
  [[ $link != *NOARP* && $link != *LOOPBACK* ]] || return 0
  if [[ $family == -4 ]]; then announce_ipv4; else announce_ipv6; fi
}

# Sets `trouble` to a warning, or to nothing.
announce() {
  local wanted
  trouble=$(for wanted in "${addresses[@]}"; do
    choose "$wanted"
    announce_one 2>&1 &
  done < /dev/null)
  trouble=${trouble:+cannot announce its address to the neighbours: ${trouble%%$'\n'*}}
}
