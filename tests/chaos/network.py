"""The switch that joins the hosts. It lies in the test's own network namespace, as the clients do."""
import contextlib
import itertools
import subprocess
from collections.abc import Iterator

CLIENTS_ADDRESS = "10.0.0.200"
numbers = itertools.count()


def ip(*commands: str, enter: tuple[str, ...] = ()) -> None:
    subprocess.run([*enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def create_switch() -> None:
    ip("link set lo up", "link add switch address 02:00:00:00:00:ff type bridge",
       f"address add {CLIENTS_ADDRESS}/24 dev switch", "link set switch up")


def plug(name: str, address: str, pid: int) -> None:
    """Connects the network namespace of that process. A host has the same hardware address at each boot."""
    card = f"02:00:00:00:00:{int(address.rpartition('.')[2]):02x}"
    ip(f"link add {name} type veth peer name eth0 address {card} netns {pid}", f"link set {name} master switch up")
    ip(f"address add {address}/24 dev eth0", "link set eth0 up", enter=("nsenter", f"--net=/proc/{pid}/ns/net"))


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
