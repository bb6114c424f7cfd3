"""Everything that can happen to the site. An event returns when it has undone its fault, but repairs nothing else."""
import contextlib
import dataclasses
import itertools
import os
import pathlib
import random
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

from ..support.system_postgresql import BIN, VERSION
from . import disks
from .checks import faults
from .history import Effect, Kind, Remark
from .host import Host, send
from .network import both_ways, dropping, one_way
from .rollout import MARK


class Missed(Exception):
    """The event has found nothing to strike, and has changed nothing."""


@dataclasses.dataclass
class Act:
    """One occurrence of an event."""
    hosts: list[Host]
    duration_s: float
    chance: random.Random
    failures: list[str] = dataclasses.field(default_factory=list)

    @property
    def host(self) -> Host:
        return self.hosts[0]

    @property
    def addresses(self) -> list[str]:
        return [host.address for host in self.hosts]

    def hold(self) -> None:
        time.sleep(self.duration_s)

    def expect(self, has_succeeded: bool, step: str) -> bool:
        """Notes a step that has failed. Unlike an event that has missed, it may have been half done."""
        if not has_succeeded:
            self.failures.append(f"{step} has failed")
        return has_succeeded


def strike(pids: list[int], number: signal.Signals) -> None:
    if not send(pids, number):
        raise Missed("there is no such process")


@dataclasses.dataclass(frozen=True)
class EventType:
    play: Callable
    kind: Kind
    targets: tuple[str, ...]  # names of Site.pick()
    effects: frozenset[Effect]
    lane: str  # events of one lane wait for each other, as one operator's tasks do
    weight: int  # how often a seed picks it, compared with the others of its kind; 0: only by its name, and once a week
    needs: dict[str, str]  # settings
    is_drill: bool  # see drills.py

    def fits(self, settings: dict[str, str]) -> bool:
        """A setting of the other database is no obstacle."""
        return all(settings.get(name, value) == value for name, value in self.needs.items())


EVENTS: dict[str, EventType] = {}


def event(kind: Kind, targets: str, *effects: Effect, lane: str = "", weight: int = 1, is_drill: bool = False, **needs: str) -> Callable:
    def add(play: Callable) -> Callable:
        EVENTS[play.__name__] = EventType(play, kind, tuple(targets.split()), frozenset(effects), lane, weight, needs, is_drill)
        return play
    return add


# An operator's routine

@event(Kind.ROUTINE, "primary", Effect.MEDDLES, lane="database")
def step_down(site, act):
    act.expect(site.operator.do(f"elect {site.database.name} --step-down"), "--step-down")


@event(Kind.ROUTINE, "replica", Effect.MEDDLES, lane="database")
def hand_over(site, act):
    act.expect(site.operator.do(f"elect {site.database.name} --hand-over {site.database.value(act.host)}"), "--hand-over")


@event(Kind.ROUTINE, "primary replica", Effect.PAUSES, lane="database")
def restart_database(site, act):
    act.expect(site.restart_database(act.host), "the restart")


@event(Kind.ROUTINE, "databases", Effect.PAUSES, lane="database")
def change_setting(site, act):
    act.expect(site.database.change_setting(site, act.chance), "the change")


@event(Kind.ROUTINE, "databases", Effect.MEDDLES, lane="database", database="postgresql")
def change_password(site, act):
    act.expect(site.database.change_password(site, f"password-{act.chance.getrandbits(32)}"), "ALTER ROLE")


@event(Kind.ROUTINE, "databases", database="postgresql")
def vacuum(site, act):
    """It needs a lock that the replicas' queries hold up. The table is not the one that the clients use."""
    # VACUUM refuses to share a query with another statement.
    has_run, said = site.database.sql(site.primary(), "VACUUM FULL reports", options="-c synchronous_commit=local")
    site.note(f"VACUUM: {said or 'done'}")
    act.expect(has_run, "VACUUM")


@event(Kind.ROUTINE, "replica", database="postgresql")
def run_report(site, act):
    site.database.sql(act.host, f"SET statement_timeout = 0; SELECT count(*), pg_sleep({act.duration_s}) FROM reports", act.duration_s)


@event(Kind.ROUTINE, "primary", Effect.LOADS)
def bulk_load(site, act):
    for _ in range(3):
        site.database.load(site.primary())
        time.sleep(act.duration_s / 3)


@event(Kind.ROUTINE, "databases", Effect.MEDDLES, lane="database", servers="three")
def restart_replicas_in_pause(site, act):
    site.await_write()
    with site.paused() as is_paused:
        act.expect(is_paused, "--pause")
        for host in [host for host in act.hosts if is_paused and host is not site.primary()]:
            host.restart(site.database.unit)
            site.await_database()


@event(Kind.ROUTINE, "replica", Effect.MEDDLES, lane="database", weight=2, database="postgresql", replication="synchronous")
def forget_setting(site, act):
    """A new machine has Debian's configuration. The operator mends it when `status` asks for that."""
    began = site.history.now()
    site.database.set_synchronous(act.host, False)
    act.host.reload(site.database.unit)
    is_noticed = site.wait_until(lambda: "synchronous_standby_names" in str(site.history.statuses[-1].problems), ttls=3)
    if not is_noticed and not faults(site.history, began - 2 * site.ttl_s, site.history.now()):
        site.history.add(site.history.unmended, Remark, f"status does not say that {act.host.name} would commit without a replica")
    site.database.set_synchronous(act.host, True)
    site.wait_until(lambda: act.host.is_running, ttls=10)
    act.host.reload(site.database.unit)


@event(Kind.ROUTINE, "all", Effect.DRAINS, lane="database")
def upgrade_conclave(site, act):
    for host in set(site.hosts) - set(site.earlier_hosts):
        host.install(site.programs.release if host.release == site.programs.upgrade else site.programs.upgrade)
    with site.paused() as is_paused:
        act.expect(is_paused, "--pause")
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
    if not site.await_request(act.host):
        raise Missed("the instance gets no requests")
    if act.expect(site.operator.do(f"override --host {act.host.address} --reason repair"), "override"):
        time.sleep(site.web.drain_s)
        mark.touch()
        act.hold()
        mark.unlink()
    site.operator.insist(f"override --host {act.host.address} --clear")


@event(Kind.ROUTINE, "webs web", lane="web", weight=2, registration="agent")
def kill_agent(site, act):
    """It counts as routine, because gateways must notice nothing of an agent that is soon back."""
    strike([pid for host in act.hosts for pid in host.main_process("agent")], signal.SIGKILL)
    time.sleep(site.ttl_s)


@event(Kind.ROUTINE, "primary replica web member bridge", lane="clock", **{"earlier-release": "none"})
def step_clock(site, act):
    """The machine's clock is set an hour back or ahead, and later right again. It counts as routine, because it excuses nothing."""
    first_s = act.chance.choice((-3600, 3600))
    for step_s in first_s, -first_s:
        act.host.log(f"steps its clock by {step_s:+} s")
        act.host.clock.step(step_s)
        act.hold()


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
    site.wait_until(lambda: not any(host.file(MARK).exists() for host in act.hosts), ttls=4)


@event(Kind.ROUTINE, "members", lane="cluster")
def back_up(site, act):
    has_saved, said = site.cluster.back_up()
    site.note(f"conclave snapshot save: {said}")
    act.expect(has_saved, "snapshot save")


# Loud faults

@event(Kind.LOUD, "primary replica web member bridge", Effect.RESTARTS, weight=2)
def kill_service(site, act):
    strike(site.service_of(act.host), signal.SIGKILL)


@event(Kind.LOUD, "primary replica", database="postgresql")
def kill_child(site, act):
    """The kernel does that when memory is short."""
    children = site.service_of(act.host)[1:]
    strike(act.chance.sample(children, min(1, len(children))), signal.SIGKILL)


@event(Kind.LOUD, "primary replica web")
def kill_conclave(site, act):
    strike(site.conclave_of(act.host), signal.SIGKILL)


@event(Kind.LOUD, "primary replica")
def kill_guardian(site, act):
    strike(act.host.processes("hook-guardian"), signal.SIGKILL)


@event(Kind.LOUD, "primary replica")
def kill_monitor(site, act):
    strike(act.host.processes("monitor"), signal.SIGKILL)


@event(Kind.LOUD, "primary replica web member", Effect.RESTARTS)
def reboot(site, act):
    act.host.reboot()


@event(Kind.LOUD, "primary replica", Effect.RESTARTS, lane="database", weight=2, database="postgresql")
def upgrade_package(site, act):
    """An unattended upgrade stops the server, unpacks for a while, and starts the server unless it runs."""
    act.host.stop(site.database.unit)
    act.hold()
    act.host.run(f"cd {BIN}; cp -p postgres postgres.dpkg-new; mv postgres.dpkg-new postgres")
    act.host.start(site.database.unit)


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


@event(Kind.LOUD, "primary replica", Effect.BLOCKS, Effect.UNSEEN, Effect.RESTARTS, lane="disk", disk="memory")
def fill_disk(site, act):
    site.database.resize_disk(act.host, shutil.disk_usage(act.host.folder / site.database.directory).used + 4096)
    act.hold()
    site.database.resize_disk(act.host)
    act.expect(site.database.repair_after_full_disk(site, act.host), "the repair after a full disk")


@event(Kind.LOUD, "primary replica", Effect.BLOCKS, Effect.UNSEEN)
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


@event(Kind.SILENT, "replica", Effect.RESTARTS, Effect.ERASES, lane="database")
def replace_machine(site, act):
    """The new machine has the name and the address of the old one."""
    site.await_database()
    if act.host is site.primary() or any(text.startswith(("no server", "db-")) for text in site.impairments()):
        raise Missed("the database cannot spare the machine's data")
    with act.host.lock:
        act.host.power_off()
        site.database.erase(act.host)
        act.host.make_identity()
    act.hold()
    act.host.boot()
    site.await_database()


@event(Kind.SILENT, "replica", Effect.RESTARTS, Effect.ERASES, lane="database", database="postgresql")
def rebuild_replica(site, act):
    """The operator has the hooks clone a replica again."""
    site.await_database()
    if act.host in (site.primary(), *site.earlier_hosts) or any(text.startswith(("no server", "db-")) for text in site.impairments()):
        raise Missed("the database cannot spare the machine's data")
    request = act.host.folder / site.database.directory / f"{VERSION}/main.conclave/rebuild"
    request.touch()
    act.expect(site.wait_until(lambda: not request.exists(), ttls=60 / site.ttl_s), "the rebuild")
    site.await_database()


@event(Kind.SILENT, "primary-and-replica", Effect.RESTARTS, replication="synchronous", servers="three")
def lose_both_copies(site, act):
    """The third server lacks the last writes."""
    cut = [host.address for host in site.database.hosts if host not in act.hosts]
    with dropping(*(f"{match} tcp sport {site.database.port}" for match in both_ways(cut, act.addresses))):
        time.sleep(2)
        power_off(site, act)


@event(Kind.SILENT, "primary", Effect.RESTARTS, weight=2, database="postgresql", replication="synchronous")
def die_in_bulk_load(site, act):
    """The network is slower than the load."""
    replicas = [host.address for host in site.database.hosts if host is not act.host]
    with dropping(f"{one_way(act.addresses, replicas)} tcp sport {site.database.port}"):
        site.database.load(act.host)
        time.sleep(1.5)
        act.host.power_off()
    act.hold()
    act.host.boot()


@event(Kind.SILENT, "primary primary replica", Effect.HANGS, Effect.FREEZES, lane="disk", weight=3, disk="ext4")
def hang_disk(site, act):
    disks.freeze(act.host.folder / site.database.directory, 2.5 * act.duration_s)
    time.sleep(2.5 * act.duration_s + 1)


@event(Kind.SILENT, "databases databases primary replica", Effect.SEVERS, weight=2)
def flap_links(site, act):
    for _ in range(3):
        cut_from_cluster(site, dataclasses.replace(act, duration_s=min(act.duration_s, 1.8 * site.ttl_s)))
        time.sleep(act.chance.uniform(0.05, 0.25) * site.ttl_s)


@event(Kind.SILENT, "primary replica web member")
def isolate(site, act):
    """Only the clients of the database still reach the host."""
    with dropping(*both_ways(act.addresses, [host.address for host in site.hosts if host is not act.host])):
        act.hold()


@event(Kind.SILENT, "primary replica databases web bridge", Effect.SEVERS)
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


@event(Kind.SILENT, "primary", Effect.BLOCKS)
def close_port(site, act):
    """A wrong rule in a firewall lets nobody reach the database, while `conclave` still reaches the cluster."""
    with dropping(f"{one_way(['10.0.0.0/24'], act.addresses)} tcp dport {site.database.port}"):
        act.hold()


@contextlib.contextmanager
def stopped(pids: list[int]) -> Iterator[None]:
    strike(pids, signal.SIGSTOP)
    try:
        yield
    finally:
        send(pids, signal.SIGCONT)


@event(Kind.SILENT, "primary replica web member bridge", Effect.HANGS, Effect.FREEZES)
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


def is_traced(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return "TracerPid:\t0\n" not in pathlib.Path(f"/proc/{pid}/status").read_text()
    return False


@event(Kind.SILENT, "primary replica member", Effect.BLOCKS, Effect.UNSEEN, lane="disk")
def slow_disk(site, act):
    calls = "fsync,fdatasync,pwrite64,pwritev"
    delay = f"--trace={calls} --inject={calls}:delay_enter={act.chance.choice((50, 500))}ms"
    pids = site.service_of(act.host)
    attach = [f"--attach={pid}" for pid in pids]
    with subprocess.Popen(["strace", "-f", "-o/dev/null", *delay.split(), *attach], stderr=subprocess.DEVNULL) as tracer:
        try:
            if not site.wait_until(lambda: any(map(is_traced, pids)), ttls=1):
                raise Missed("strace has not attached")
            act.hold()
        finally:
            tracer.terminate()


@event(Kind.SILENT, "primary replica databases", Effect.BLOCKS, database="postgresql")
def slow_login(site, act):
    for delay_s in 3, 0:
        for host in act.hosts:
            site.database.configure(host, "post_auth_delay", delay_s)
            host.reload(site.database.unit)
        time.sleep(act.duration_s * bool(delay_s))


# The cluster

@event(Kind.CLUSTER, "member majority members", Effect.RESTARTS, lane="cluster")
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


@event(Kind.CLUSTER, "databases", Effect.RESTARTS, lane="cluster", weight=2, database="redis", persistence="append-only")
def load_slowly(site, act):
    """All servers lose power, and then need two TTLs to load their data."""
    site.database.load(site.primary())
    time.sleep(1)
    for host in act.hosts:
        site.database.slow_down_next_start(host, 2 * site.ttl_s)
    time.sleep(3)
    power_off(site, dataclasses.replace(act, duration_s=1))
    time.sleep(2 * site.ttl_s)
    for host in act.hosts:
        site.wait_until(lambda host=host: host.is_running, ttls=5)
        site.database.command(host, "CONFIG", "SET", "key-load-delay", 0)


@event(Kind.CLUSTER, "members", Effect.FORGETS, lane="cluster")
def wipe(site, act):
    site.cluster.wipe()


@event(Kind.CLUSTER, "members", Effect.FORGETS, lane="cluster")
def restore(site, act):
    site.cluster.restore()


# Whether a TTL is safe on a machine that is saturated. Use these with --set disk=real.

@contextlib.contextmanager
def saturated(site) -> Iterator[None]:
    lines = ["while :; do :; done"] * 2 * os.cpu_count() + [
        f"while :; do dd if=/dev/zero of={host.folder}/ballast bs=1M count=64 conv=fsync status=none; done" for host in site.database.hosts]
    workers = [subprocess.Popen(["sh", "-c", line], process_group=0) for line in lines]
    try:
        yield
    finally:
        for worker in workers:
            os.killpg(worker.pid, signal.SIGKILL)
            worker.wait()


@event(Kind.CLUSTER, "members", lane="cluster", weight=0)
def restart_members_under_load(site, act):
    question = f"elect {site.database.name} --history -w json"
    terms, until = site.operator.ask(question)[1].count('"fence"'), site.history.now() + act.duration_s
    with saturated(site):
        for member in itertools.takewhile(lambda _: site.history.now() < until, itertools.cycle(act.hosts)):
            member.restart("conclaved")
            time.sleep(3 * site.ttl_s)
    if site.operator.ask(question)[1].count('"fence"') != terms:
        site.history.add(site.history.unmended, Remark, "the load has caused a failover")


@event(Kind.SILENT, "databases", Effect.BLOCKS, lane="cluster", weight=0)
def cut_primary_under_load(site, act):
    """Ten times. A lease is renewed every tenth of its TTL, so it lasts for nine tenths after the cut."""
    with saturated(site):
        for _ in range(10):
            site.await_database()
            primary, cut_at = site.primary(), site.history.now()
            cut_from_cluster(site, Act([primary], 1.5 * site.ttl_s, act.chance))
            stopped_s = max(write.ended for write in site.history.writes if write.server == primary.name) - cut_at
            site.note(f"the writes of {primary.name} have stopped {stopped_s:.1f} s after the cut")
            if stopped_s >= 0.9 * site.ttl_s:
                site.history.add(site.history.unmended, Remark, "a primary has outlasted its lease")
