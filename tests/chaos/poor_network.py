"""Drills in which one member's network fails only in part. The other members are well, so no session may be lost."""
import contextlib
import json
import subprocess
import time
from collections.abc import Iterator

from .drills import drill
from .events import Act, Missed
from .history import Kind, Promise
from .host import Host
from .network import NETWORKS, both_ways, dropping, ip

DRILLS = "lose_packets shrink_mtu forget_connections"
LONG_VALUE = "x" * 3000
# A member says after five seconds that it is stalled.
STALL_S = 7


def in_network_of(host: Host) -> tuple[str, ...]:
    return "nsenter", f"--net=/proc/{host.pid}/ns/net"


def at(host: Host) -> str:
    return f"--endpoints https://{host.address}:2379"


@contextlib.contextmanager
def harmless_at_raft_leader(site, act: Act, fault: str) -> Iterator[tuple[Host, Host]]:
    """Yields the Raft leader, whose faults matter most, and another member."""
    has_answered, said = site.operator.ask("endpoint status -w json")
    urls = [each["Endpoint"] for each in (json.loads(said) if has_answered else [])
            if each["Status"].get("leader") == each["Status"]["header"]["member_id"]]
    leader = next((host for host in site.cluster.members if f"{host.address}:" in "".join(urls)), None)
    if not leader:
        raise Missed("there is no Raft leader")
    site.history.events[-1].hosts = [leader.name]
    with contextlib.ExitStack() as demands:
        # Nothing is promised of etcd.
        for promise in (Promise.SESSIONS_LAST, Promise.PRIMARY_STAYS, Promise.WRITES_GO_ON) if is_ours(site) else ():
            demands.enter_context(site.demanding(promise, f"{fault} at {leader.name}"))
        site.operator.note_cluster_state()
        yield leader, act.chance.choice([host for host in site.cluster.members if host is not leader])
        site.wait_until(lambda: site.operator.ask("endpoint health")[0], ttls=3)
        site.operator.note_cluster_state()


def is_ours(site) -> bool:
    return not site.cluster.etcd


def expect_progress(site, act: Act, member: Host) -> None:
    time.sleep(max(act.duration_s, 1.3 * site.ttl_s))
    has_written = site.operator.ask(f"{at(member)} put long {LONG_VALUE}")[0]
    act.expect(has_written or not is_ours(site), f"a write at {member.name}")


@drill(Kind.SILENT, "member", members="apart", nat="none")
def lose_packets(site, act: Act) -> None:
    with harmless_at_raft_leader(site, act, "lost packets") as (leader, other):
        with dropping(*(f"{match} numgen random mod 100 < 15" for match in both_ways([leader.address], list(NETWORKS)))):
            expect_progress(site, act, other)


@drill(Kind.SILENT, "member", members="apart", nat="none")
def shrink_mtu(site, act: Act) -> None:
    """A tunnel between the members drops long packets, and tells nobody."""
    members = site.cluster.members
    for host in members:
        # Otherwise the switch would see many packets as one.
        ip("link set eth0 gso_max_segs 1", enter=in_network_of(host))
    with harmless_at_raft_leader(site, act, "too small an MTU") as (leader, other):
        with dropping(*(f"{match} meta length > 1400" for match in both_ways([leader.address], [host.address for host in members]))):
            site.operator.ask(f"{at(act.chance.choice((leader, other)))} put long {LONG_VALUE}")
            expect_progress(site, act, other)
            time.sleep(STALL_S)
            is_named = any(text.startswith(f"cluster {leader.name[-1]}:") for text in site.operator.status().problems)
            act.expect(is_named or not is_ours(site), f"status, which should name {leader.name},")


@drill(Kind.SILENT, "member", members="apart", nat="none")
def forget_connections(site, act: Act) -> None:
    """A firewall restarts. It drops the packets of all earlier connections, and lets new ones pass."""
    with harmless_at_raft_leader(site, act, "forgotten connections") as (leader, other):
        listed = subprocess.run([*in_network_of(leader), "ss", "-4Htn", "state", "established"], stdout=subprocess.PIPE, text=True, check=True)
        ends = [line.split()[2:4] for line in listed.stdout.splitlines()]
        flows = ", ".join(f"{sender}:{receiver}".replace(":", " . ") for pair in ends for sender, receiver in (pair, pair[::-1]))
        with dropping(f"ip saddr . tcp sport . ip daddr . tcp dport {{ {flows} }}"):
            expect_progress(site, act, other)
