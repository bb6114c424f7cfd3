"""The switch that joins the hosts. It lies in the test's own network namespace, as the clients do."""
import contextlib
import itertools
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


def ip(*commands: str, enter: tuple[str, ...] = ()) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def routes(link: str) -> list[str]:
    return [f"route add {each} dev {link} metric 1" for each in NETWORKS]


def create_switch() -> None:
    ip("link set lo up", "link add switch address 02:00:00:00:00:ff type bridge",
       f"address add {CLIENTS_ADDRESS}/24 dev switch", "link set switch up", *routes("switch"))


def plug(name: str, address: str, pid: int) -> None:
    """Connects the network namespace of that process. A host has the same hardware address at each boot."""
    card = f"02:00:00:00:00:{int(address.rpartition('.')[2]):02x}"
    ip(f"link add {name} type veth peer name eth0 address {card} netns {pid}", f"link set {name} master switch up")
    ip(f"address add {address}/24 dev eth0", "link set eth0 up", *routes("eth0"), enter=("nsenter", f"--net=/proc/{pid}/ns/net"))


def plug_behind_nat(name: str, address: str, pid: int) -> subprocess.Popen:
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
    plug(name, address, router.pid)
    return router


def neighbour_at(address: str) -> str:
    """The own address of the host to which the clients last sent packets for that address."""
    said = subprocess.run(["ip", "neighbour", "show", address], stdout=subprocess.PIPE, text=True, check=True).stdout
    return f"10.0.0.{int(said.partition('lladdr 02:00:00:00:00:')[2][:2] or '0', 16)}"


def unplug(name: str) -> None:
    ip(f"link delete {name}")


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
