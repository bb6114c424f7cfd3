"""Everything that can happen to the site. An event returns when it has undone its fault, but repairs nothing else."""
import contextlib
import dataclasses
import random
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

from .history import Effect, Kind, Remark
from .host import Host, send
from .network import both_ways, dropping, one_way
from .rollout import MARK


@dataclasses.dataclass
class Act:
    """One occurrence of an event."""
    hosts: list[Host]
    duration_s: float
    chance: random.Random

    @property
    def host(self) -> Host:
        return self.hosts[0]

    @property
    def addresses(self) -> list[str]:
        return [host.address for host in self.hosts]

    def hold(self) -> None:
        time.sleep(self.duration_s)


@dataclasses.dataclass(frozen=True)
class EventType:
    play: Callable
    kind: Kind
    targets: tuple[str, ...]  # names of Site.pick()
    effects: frozenset[Effect]
    lane: str  # events of one lane wait for each other, as one operator's tasks do
    weight: int  # how often a seed picks it, compared with the others of its kind
    needs: dict[str, str]  # settings


EVENTS: dict[str, EventType] = {}


def event(kind: Kind, targets: str, *effects: Effect, lane: str = "", weight: int = 1, **needs: str) -> Callable:
    def add(play: Callable) -> Callable:
        EVENTS[play.__name__] = EventType(play, kind, tuple(targets.split()), frozenset(effects), lane, weight, needs)
        return play
    return add


# An operator's routine

@event(Kind.ROUTINE, "primary", lane="database")
def step_down(site, act):
    site.operator.do(f"elect {site.database.name} --step-down")


@event(Kind.ROUTINE, "replica", lane="database")
def hand_over(site, act):
    site.operator.do(f"elect {site.database.name} --hand-over {site.database.value(act.host)}")


@event(Kind.ROUTINE, "primary replica", lane="database")
def restart_database(site, act):
    site.restart_database(act.host)


@event(Kind.ROUTINE, "databases", lane="database")
def change_setting(site, act):
    site.database.change_setting(site, act.chance)


@event(Kind.ROUTINE, "databases", lane="database", database="postgresql")
def change_password(site, act):
    site.database.change_password(site, f"password-{act.chance.getrandbits(32)}")


@event(Kind.ROUTINE, "databases", database="postgresql")
def vacuum(site, act):
    """It needs a lock that the replicas' queries hold up. The table is not the one that the clients use."""
    site.database.sql(site.primary(), "SET synchronous_commit = local; VACUUM FULL reports")


@event(Kind.ROUTINE, "replica", database="postgresql")
def run_report(site, act):
    site.database.sql(act.host, f"SET statement_timeout = 0; SELECT count(*), pg_sleep({act.duration_s}) FROM reports", act.duration_s)


@event(Kind.ROUTINE, "all", Effect.DRAINS, lane="database")
def upgrade_conclave(site, act):
    for host in site.hosts:
        host.install(site.programs.upgrade)
    with site.paused() as is_paused:
        for host in site.cluster.members if is_paused else ():
            with site.cluster.maintenance:
                host.restart("conclaved")
            site.wait_until(lambda: site.operator.ask("endpoint health")[0], ttls=3)
        for host in site.database.hosts if is_paused else ():
            host.restart("elect")
    for host in site.web.bridges:
        host.restart("bridge")
    for host in site.web.servers if site.web.has_agents else ():
        host.restart("agent")


@event(Kind.ROUTINE, "web webs", Effect.DRAINS, lane="web")
def deploy(site, act):
    for host in act.hosts:
        host.restart("web")
        site.await_request(host)


@event(Kind.ROUTINE, "web", Effect.DRAINS, lane="web")
def give_address_away(site, act):
    act.host.stop("web")
    site.web.give_address_away(act.host)
    act.host.start("web")


@event(Kind.ROUTINE, "web", Effect.DRAINS, lane="web", ids="lasting")
def take_out(site, act):
    mark = act.host.folder / "var/lib/out-of-service/overridden"
    # The command drains only an instance that is listed.
    if site.await_request(act.host) and site.operator.do(f"override --host {act.host.address} --reason repair"):
        time.sleep(site.web.drain_s)
        mark.touch()
        act.hold()
        mark.unlink()
    # `--clear` also ends a rollout's drain, so a careful operator lets the host's upgrade finish.
    site.wait_until(lambda: not re.search(rf"^\s*running\s+{act.host.name}\b", site.operator.ask("rollout status upgrades")[1], re.M), ttls=5)
    site.operator.insist(f"override --host {act.host.address} --clear")


@event(Kind.ROUTINE, "webs web", lane="web", weight=2, registration="agent")
def kill_agent(site, act):
    """It counts as routine, because gateways must notice nothing of an agent that is soon back."""
    for host in act.hosts:
        send(host.main_process("agent"), signal.SIGKILL)
    time.sleep(site.ttl_s)


def finish_rollout(site) -> None:
    since = site.history.now()
    while not (result := site.operator.ask("rollout wait upgrades --timeout 3s"))[0]:
        # Each host of a kind waits for the one before it.
        if site.is_overdue(since + 10 * site.ttl_s):
            site.history.add(site.history.unmended, Remark, f"the rollout does not finish: {result[1]}")
            return
        if "no rollout" in result[1] or "aborted" in result[1] or f"upgrades {site.rollout.version - 1}:" in result[1]:
            site.rollout.store_plan()
        site.operator.take_steps()
        time.sleep(1)


@event(Kind.ROUTINE, "webs databases all", Effect.DRAINS, lane="rollout", weight=3)
def roll_out(site, act):
    site.rollout.start(act.hosts)
    finish_rollout(site)


@event(Kind.ROUTINE, "webs databases", Effect.DRAINS, lane="rollout")
def abort_rollout(site, act):
    site.rollout.start(act.hosts)
    act.hold()
    site.operator.do("rollout abort upgrades")
    site.wait_until(lambda: not any((host.folder / MARK[1:]).exists() for host in act.hosts), ttls=4)


@event(Kind.ROUTINE, "members", lane="cluster")
def back_up(site, act):
    site.note(f"conclave snapshot save: {site.cluster.back_up()[1]}")


# Loud faults

@event(Kind.LOUD, "primary replica web member bridge", Effect.RESTARTS, weight=2)
def kill_service(site, act):
    send(site.service_of(act.host), signal.SIGKILL)


@event(Kind.LOUD, "primary replica", database="postgresql")
def kill_child(site, act):
    """The kernel does that when memory is short."""
    children = site.service_of(act.host)[1:]
    send(act.chance.sample(children, min(1, len(children))), signal.SIGKILL)


@event(Kind.LOUD, "primary replica web")
def kill_conclave(site, act):
    send(site.conclave_of(act.host), signal.SIGKILL)


@event(Kind.LOUD, "primary replica")
def kill_guardian(site, act):
    send(act.host.processes("hook-guardian"), signal.SIGKILL)


@event(Kind.LOUD, "primary replica")
def kill_monitor(site, act):
    send(act.host.processes("monitor"), signal.SIGKILL)


@event(Kind.LOUD, "primary replica web member", Effect.RESTARTS)
def reboot(site, act):
    act.host.reboot()


@event(Kind.LOUD, "web most-webs", Effect.RESTARTS, lane="web")
def reschedule(site, act):
    """Containers die. Their addresses go to another service at once, and they come back under new ones."""
    for host in act.hosts:
        send(host.main_process("web"), signal.SIGKILL)
        host.stop("web")
        site.web.give_address_away(host)
    act.hold()
    for host in act.hosts:
        host.start("web")


@event(Kind.LOUD, "primary replica", Effect.UNSEEN, Effect.RESTARTS, lane="disk")
def fill_disk(site, act):
    site.database.resize_disk(act.host, shutil.disk_usage(act.host.folder / site.database.directory).used + 4096)
    act.hold()
    site.database.resize_disk(act.host)


@event(Kind.LOUD, "primary replica", Effect.UNSEEN)
def leak_connections(site, act):
    with contextlib.ExitStack() as leaked:
        with contextlib.suppress(*site.database.errors):
            for _ in range(200):
                leaked.callback(site.database.connect(act.host).close)
        act.hold()


# Silent faults

@event(Kind.SILENT, "primary replica primary-and-replica web most-webs member", Effect.RESTARTS, weight=2)
def power_off(site, act):
    for host in act.hosts:
        host.power_off()
    act.hold()
    for host in act.hosts:
        host.boot()


@event(Kind.SILENT, "primary replica web member")
def isolate(site, act):
    """Only the clients of the database still reach the host."""
    with dropping(*both_ways(act.addresses, [host.address for host in site.hosts if host is not act.host])):
        act.hold()


@event(Kind.SILENT, "primary replica databases web bridge")
def cut_from_cluster(site, act):
    with dropping(*both_ways(act.addresses, [host.address for host in site.cluster.members])):
        act.hold()


@event(Kind.SILENT, "primary replica member")
def drop_one_way(site, act):
    others = [host.address for host in site.hosts if host is not act.host]
    with dropping(act.chance.choice(both_ways(act.addresses, others))):
        act.hold()


@event(Kind.SILENT, "replica")
def cut_replication(site, act):
    with dropping(*(f"{match} tcp dport {site.database.port}"
                    for match in both_ways(act.addresses, [host.address for host in site.database.hosts]))):
        act.hold()


@event(Kind.SILENT, "primary")
def close_port(site, act):
    """A wrong rule in a firewall lets nobody reach the database, while `conclave` still reaches the cluster."""
    with dropping(f"{one_way(['10.0.0.0/24'], act.addresses)} tcp dport {site.database.port}"):
        act.hold()


@contextlib.contextmanager
def stopped(pids: list[int]) -> Iterator[None]:
    send(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        send(pids, signal.SIGCONT)


@event(Kind.SILENT, "primary replica web member bridge", Effect.FREEZES)
def freeze_service(site, act):
    with stopped(site.service_of(act.host)):
        act.hold()


@event(Kind.SILENT, "primary replica web")
def freeze_conclave(site, act):
    with stopped(site.conclave_of(act.host)):
        act.hold()


@event(Kind.SILENT, "primary replica")
def freeze_monitor(site, act):
    with stopped(act.host.processes("monitor")):
        act.hold()


@event(Kind.SILENT, "primary replica web member", Effect.FREEZES)
def freeze_host(site, act):
    with act.host.frozen():
        act.hold()


@event(Kind.SILENT, "primary replica member", Effect.UNSEEN, lane="disk")
def slow_disk(site, act):
    calls = "fsync,fdatasync,pwrite64,pwritev"
    delay = f"--trace={calls} --inject={calls}:delay_enter={act.chance.choice((50, 500))}ms"
    attach = [f"--attach={pid}" for pid in site.service_of(act.host)]
    with subprocess.Popen(["strace", "-f", "-o/dev/null", *delay.split(), *attach], stderr=subprocess.DEVNULL) as tracer:
        act.hold()
        tracer.terminate()


@event(Kind.SILENT, "primary replica databases", database="postgresql")
def slow_login(site, act):
    for delay_s in 3, 0:
        for host in act.hosts:
            site.database.configure(host, "post_auth_delay", delay_s)
            host.reload(site.database.unit)
        time.sleep(act.duration_s * bool(delay_s))


# The cluster

@event(Kind.CLUSTER, "member majority members", lane="cluster")
def lose_members(site, act):
    power_off(site, act)


@event(Kind.CLUSTER, "databases-and-members", Effect.RESTARTS, lane="cluster")
def cold_start(site, act):
    """The machines return one after another, within half a TTL."""
    for host in act.hosts:
        host.power_off()
    act.hold()
    for host in act.chance.sample(act.hosts, len(act.hosts)):
        host.boot()
        time.sleep(act.chance.uniform(0, min(site.ttl_s, 8) / 2 / len(act.hosts)))


@event(Kind.CLUSTER, "members", Effect.FORGETS, lane="cluster")
def wipe(site, act):
    site.cluster.wipe()


@event(Kind.CLUSTER, "members", Effect.FORGETS, lane="cluster")
def restore(site, act):
    site.cluster.restore()
