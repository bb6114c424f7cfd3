"""The switch that joins the hosts. It lies in the test's own network namespace, as the clients do."""
import contextlib
import dataclasses
import fcntl
import itertools
import os
import pathlib
import struct
import subprocess
from collections.abc import Iterator

CLIENTS_ADDRESS = "10.0.0.200"
# The switch also carries a network of public addresses.
NETWORKS = ("10.0.0.0/24", "203.0.113.0/24")
numbers = itertools.count()
# All hosts behind NAT have the same private address, each behind its own router. They reach their outside addresses too.
PRIVATE_ADDRESS, ROUTER_ADDRESS = "192.168.0.2", "192.168.0.1"
NAT_RULES = """table ip nat {{
chain inward {{ type nat hook prerouting priority -100; ip daddr {outside} dnat to {private}; }}
chain outward {{ type nat hook postrouting priority 100; ip saddr {private} snat to {outside}; }}
chain own {{ type filter hook input priority 0; policy drop; }}
}}
"""
# From <linux/if_tun.h>
TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x2, 0x1000
delay_lines: dict[str, subprocess.Popen] = {}  # by the names of their hosts


@dataclasses.dataclass(frozen=True)
class Delay:
    """Of the packets that a host sends; see delay_line.c."""
    program: pathlib.Path
    delay_us: int
    jitter_us: int
    receivers: list[str]  # their addresses, or none for all


def ip(*commands: str, enter: tuple[str, ...] = ()) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def routes(link: str) -> list[str]:
    return [f"route add {each} dev {link} metric 1" for each in NETWORKS]


def create_switch() -> None:
    ip("link set lo up", "link add switch address 02:00:00:00:00:ff type bridge",
       f"address add {CLIENTS_ADDRESS}/24 dev switch", "link set switch up", *routes("switch"))


def number_of(address: str) -> int:
    return int(address.rpartition(".")[2])


def start_delay_line(host_side: str, switch_side: str, delay: Delay) -> subprocess.Popen:
    """Makes two devices with these names, which last as long as the process."""
    taps = [os.open("/dev/net/tun", os.O_RDWR) for _ in range(2)]
    try:
        for tap, name in zip(taps, (host_side, switch_side)):
            fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
        words = [delay.program, *taps, delay.delay_us, delay.jitter_us, *map(number_of, delay.receivers)]
        return subprocess.Popen(list(map(str, words)), pass_fds=taps)
    finally:
        for tap in taps:
            os.close(tap)


def plug(name: str, address: str, pid: int, delay: Delay | None) -> None:
    """Connects the network namespace of that process. A host has the same hardware address at each boot."""
    card = f"02:00:00:00:00:{number_of(address):02x}"
    if delay:
        delay_lines[name] = start_delay_line(tap := f"tap{next(numbers)}", name, delay)
        cable = f"link set dev {tap} netns {pid} name eth0 address {card}"
    else:
        cable = f"link add {name} type veth peer name eth0 address {card} netns {pid}"
    ip(cable, f"link set {name} master switch up")
    ip(f"address add {address}/24 dev eth0", "link set eth0 up", *routes("eth0"), enter=("nsenter", f"--net=/proc/{pid}/ns/net"))


def plug_behind_nat(name: str, address: str, pid: int, delay: Delay | None) -> subprocess.Popen:
    """Gives the address to a router, which forwards all ports to that process. The router lasts until the result is killed."""
    router = subprocess.Popen(["unshare", "--net", "sh", "-ec", "echo 1 > /proc/sys/net/ipv4/ip_forward; echo; exec sleep infinity"],
                              stdout=subprocess.PIPE)
    with router.stdout as said:
        said.readline()
    in_router, in_host = (("nsenter", f"--net=/proc/{each}/ns/net") for each in (router.pid, pid))
    subprocess.run([*in_router, "nft", "-f", "-"], input=NAT_RULES.format(outside=address, private=PRIVATE_ADDRESS), text=True, check=True)
    ip(f"link add inside type veth peer name eth0 netns {pid}", f"address add {ROUTER_ADDRESS}/24 dev inside", "link set inside up",
       enter=in_router)
    ip(f"address add {PRIVATE_ADDRESS}/24 dev eth0", "link set eth0 up", f"route add default via {ROUTER_ADDRESS}", enter=in_host)
    plug(name, address, router.pid, delay)
    return router


def neighbour_at(address: str) -> str:
    """The own address of the host to which the clients last sent packets for that address."""
    said = subprocess.run(["ip", "neighbour", "show", address], stdout=subprocess.PIPE, text=True, check=True).stdout
    return f"10.0.0.{int(said.partition('lladdr 02:00:00:00:00:')[2][:2] or '0', 16)}"


def unplug(name: str) -> None:
    ip(f"link delete {name}")
    if line := delay_lines.pop(name, None):
        line.kill()
        line.wait()


@contextlib.contextmanager
def dropping(*matches: str) -> Iterator[None]:
    """Packets that fit one of these matches of nftables vanish, and their sender gets no error."""
    table = f"bridge fault{next(numbers)}"
    rules = "".join(f"{match} drop\n" for match in matches)
    subprocess.run(["nft", "-f", "-"], text=True, check=True,
                   input=f"table {table} {{\nchain drops {{\ntype filter hook prerouting priority 0\n{rules}}}\n}}\n")
    try:
        yield
    finally:
        subprocess.run(["nft", f"delete table {table}"], check=True)


def one_way(senders: list[str], receivers: list[str]) -> str:
    return f"ip saddr {{ {', '.join(senders)} }} ip daddr {{ {', '.join(receivers)} }}"


def both_ways(some: list[str], others: list[str]) -> tuple[str, str]:
    return one_way(some, others), one_way(others, some)
