"""The site of the manual on one machine: a cluster, a database, web servers, a gateway with its bridges, and a rollout."""
import contextlib
import dataclasses
import pathlib
import random
import shutil
import threading
import time
import traceback
from collections.abc import Callable, Iterable, Iterator

from . import disks, network
from .checks import Rules, impairments
from .clients import Clients
from .cluster import Cluster, on_all
from .history import Boot, Demand, History, Promise, Remark
from .host import ROOT, Host, SetUpError, mount
from .manual import Release
from .operator import Operator
from .postgresql import PostgreSQL
from .redis import Redis
from .rollout import Rollout
from .round_trip import RoundTrip
from .web import Web

SET_UP_TIMEOUT_S = 180


@dataclasses.dataclass(frozen=True)
class Programs:
    release: Release
    upgrade: Release  # the event upgrade_conclave changes between this and `release`
    peers: pathlib.Path
    etcd: pathlib.Path | None
    earlier: Release | None = None  # what some machines run; see the setting `earlier-release`


def prepare_machine(image_folder: pathlib.Path | None = None, folder: pathlib.Path | None = None) -> None:
    """Call it in namespaces of your own, before the first host is made.

    The hosts' files lie in memory, or in an image that vanishes with the namespaces, or in a folder that the caller removes.
    """
    mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    ROOT.mkdir()
    if image_folder:
        disks.mount_ext4(image_folder / "disk", ROOT, "8g")
        (image_folder / "disk").unlink()
    elif folder:
        mount("--bind", folder, ROOT)
    # The hosts need a place on which to mount their hooks.
    for name in "share", "share.work":
        (ROOT / name).mkdir()
    mount("-t", "overlay", "overlay", "-o", f"lowerdir=/usr/share,upperdir={ROOT}/share,workdir={ROOT}/share.work", "/usr/share")
    pathlib.Path("/usr/share/conclave").mkdir(exist_ok=True)
    network.create_switch()


class Site:
    def __init__(self, programs: Programs, settings: dict[str, str], ttl_s: int, output: pathlib.Path) -> None:
        self.programs, self.manual, self.settings, self.ttl_s, self.output = programs, programs.release.manual, settings, ttl_s, output
        self.history = History()
        self.errors: list[str] = []  # of the test itself
        self.log_file = open(output / "site.log", "w", buffering=1)
        prepare_machine(output if settings["disk"] == "real" else None)

        self.hosts: list[Host] = []
        shares = settings["members"] == "with-databases"
        members = [self.add_host(f"{'db' if shares else 'member'}-{name}", 1 + index) for index, name in enumerate("abc")]
        numbers = (1, 2) if settings["servers"] == "two" else (1, 2, 3)
        servers = members if shares else [self.add_host(f"db-{number}", 6 + number) for number in numbers]
        backends = [self.add_host(f"web-{number}", 10 + number) for number in (1, 2, 3, 4)]
        gateway, spare = self.add_host("gateway-1", 21), self.add_host("gateway-2", 22)
        self.workstation = self.add_host("workstation", 100)
        self.earlier_hosts = {"none": [], "hosts-and-bridges": [backends[-1], gateway, spare]}.get(settings["earlier-release"], [servers[1]])
        for host in self.earlier_hosts:
            host.install(programs.earlier)
        for host in {"none": [], "web": [backends[0]], "web-and-member": [backends[0], members[-1]]}[settings["nat"]]:
            host.is_behind_nat = True
        if backends[0].is_behind_nat:
            # The outside address is a public one, as in a cloud.
            backends[0].address = "203.0.113.11"
        self.round_trip = None if settings["round-trip"] == "none" else RoundTrip(settings["round-trip"], self.hosts, members)
        self.cluster = Cluster(self.manual, members, self.workstation, programs.etcd)
        self.cluster.keeps_history = settings["history"] == "long"
        kind = {"postgresql": PostgreSQL, "redis": Redis}[settings["database"]]
        self.database = kind(self.manual, servers, settings, ttl_s, programs.peers)
        if self.manual.says("--http :8008"):
            self.database.hosts_with_http = [host for host in servers if host not in self.earlier_hosts]
        self.web = Web(self.manual, backends, gateway, spare, settings, ttl_s, programs.peers)
        self.operator, self.rollout, self.clients = Operator(self), Rollout(self), Clients(self)
        self.rules = Rules(
            ttl_s, self.web.drain_s, tuple(host.name for host in servers), tuple(host.name for host in backends),
            tuple(host.name for host in self.web.bridges), self.database.is_durable, self.database.is_synchronous,
            members=tuple(host.name for host in members), has_failsafe=settings["failsafe"] == "on",
            counts_copies="--copies" in self.database.flags,
            servers_with_http=tuple(host.name for host in self.database.hosts_with_http),
            closes_connections=settings["gateway"] == "nginx",
            new_id_grace_s=(ttl_s / 2 if settings["upgrade"] == "reboot" else 1)
            if settings["ids"] == "new-at-each-start" else 0)

    def add_host(self, name: str, number: int) -> Host:
        self.hosts.append(Host(name, f"10.0.0.{number}", self.log))
        self.hosts[-1].install(self.programs.release)
        self.hosts[-1].on_boot = lambda: self.history.add(self.history.boots, Boot, name)
        return self.hosts[-1]

    def log(self, name: str, text: str) -> None:
        self.log_file.write("".join(f"{self.history.now():6.1f} {name:11} | {line}\n" for line in text.rstrip().splitlines()))

    def note(self, text: str) -> None:
        self.log("operator", text)
        self.history.add(self.history.steps, Remark, text)

    def start_thread(self, work: Callable[[], None]) -> threading.Thread:
        def run() -> None:
            try:
                work()
            except Exception:
                self.errors.append(traceback.format_exc())

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def commands_of(self, host: Host) -> list[str]:
        commands = [f"rollout run {plan}" for plan in self.rollout.plans]
        if host in self.database.hosts:
            commands.append(f"elect {self.database.name} --register {self.database.name}")
        elif host in self.web.servers:
            commands += ["register web", "register admin", "register standby"]
        elif host in self.web.bridges:
            commands.append("catalog")
        return commands

    def set_up(self) -> None:
        on_all(self.hosts, Host.boot)
        if self.round_trip:
            self.round_trip.measure_idle()
            self.start_thread(self.round_trip.watch)
        for question in "hostname", "cat /etc/machine-id":
            if len({host.do(question) for host in self.hosts}) < len(self.hosts):
                raise SetUpError(f"`{question}` does not tell the machines apart")
        self.cluster.set_up({host: self.commands_of(host) for host in self.hosts[:-1]})
        on_all(self.hosts, self.set_up_host)
        if self.settings["start"] == "new":
            on_all(self.database.hosts, self.database.campaign)
            self.clients.start()
            # A new election would wait one TTL for its first leader.
            self.operator.ask(f"elect {self.database.name} --hand-over {self.database.value(self.database.hosts[0])}")
        else:
            self.adopt()
        self.await_set_up(self.impairments)
        if self.rollout.has_both_timers:
            self.rollout.store_standing_plan()
        self.cluster.back_up()

    def await_set_up(self, find_impairments: Callable[[], set[str]]) -> None:
        while found := find_impairments():
            if self.history.now() > SET_UP_TIMEOUT_S or self.errors:
                raise SetUpError(f"the site does not become whole: {', '.join(sorted(found))}\n{''.join(self.errors)}")
            time.sleep(0.2)

    def adopt(self) -> None:
        """The database is in use before its candidates start, in the manual's order. Its clients must notice nothing."""
        database, (primary, *replicas) = self.database, self.database.hosts
        database.replicate_by_hand()
        self.clients.start()
        # An application may have no way yet to find the primary.
        self.await_set_up(lambda: {text for text in self.impairments() if text.startswith(("no server", "db-"))})
        with self.demanding(Promise.PRIMARY_STAYS, "the adoption"), self.demanding(Promise.WRITES_GO_ON, "the adoption"):
            database.campaign(primary)
            self.wait_until(lambda: self.listed(database.name) == {database.value(primary)}, ttls=4)
            on_all(replicas, database.campaign)
            self.wait_until(lambda: len(self.listed(f"{database.name}-replica")) == len(replicas), ttls=4)
            # An operator takes a while to get to the next step.
            time.sleep(2 * self.ttl_s)
            database.finish_adoption()
            time.sleep(self.ttl_s)

    def set_up_host(self, host: Host) -> None:
        if host in self.database.hosts:
            self.database.set_up(host)
        elif host in self.web.servers:
            self.web.set_up_server(host)
        elif host is self.web.gateway:
            self.web.set_up_gateway()
        self.rollout.set_up(host)

    def keep_logs(self) -> None:
        for host in self.database.hosts:
            with open(self.output / f"{host.name}.log", "wb") as kept:
                for path in sorted((host.folder / "var/log").rglob("*.log")):
                    shutil.copyfileobj(open(path, "rb"), kept)
            if not pathlib.Path(kept.name).stat().st_size:
                pathlib.Path(kept.name).unlink()

    # What events ask of the site

    def impairments(self) -> set[str]:
        return impairments(self.history, self.rules, self.history.now())

    def is_overdue(self, since: float = 0) -> bool:
        """Whether ten TTLs have passed since the last fault, and since that time."""
        latest = max([since, *(event.ended if event.is_fault else event.began for event in self.history.events)])
        return self.history.now() > latest + 10 * self.ttl_s

    def wait_until(self, condition: Callable[[], object], ttls: float) -> bool:
        deadline = time.monotonic() + ttls * self.ttl_s
        while not (is_met := bool(condition())) and time.monotonic() < deadline:
            time.sleep(0.2)
        return is_met

    def await_request(self, host: Host, ttls: float = 1) -> bool:
        count = len(self.history.requests)
        return self.wait_until(lambda: any((each.host, each.service) == (host.name, "web") for each in self.history.requests[count:]), ttls)

    def primary(self) -> Host:
        """The server that has acknowledged the last write."""
        return next(host for host in self.database.hosts if host.name == self.history.writes[-1].server)

    def replicas(self) -> list[Host]:
        return [host for host in self.database.hosts if host is not self.primary()]

    def listed(self, service: str) -> set[str]:
        has_answered, said = self.operator.ask(f"discover {service} -w addr")
        return set(said.split()) if has_answered else set()

    @contextlib.contextmanager
    def demanding(self, promise: Promise, step: str, hosts: Iterable[Host] = ()) -> Iterator[None]:
        """Lets check 7 judge the time in this block."""
        began = self.history.now()
        yield
        self.history.add(self.history.demands, Demand, promise, step, began, hosts=frozenset(host.name for host in hosts))

    def pick(self, target: str, chance: random.Random) -> list[Host]:
        primary, members = self.primary(), self.cluster.members
        replica = chance.choice([host for host in self.database.hosts if host is not primary])
        return list(dict.fromkeys({
            "primary": [primary], "replica": [replica], "primary-and-replica": [primary, replica], "databases": self.database.hosts,
            "web": chance.sample(self.web.servers, 1), "most-webs": chance.sample(self.web.servers, 3), "webs": self.web.servers,
            "member": chance.sample(members, 1), "majority": chance.sample(members, 2), "members": members,
            "bridge": chance.sample(self.web.bridges, 1), "databases-and-members": self.database.hosts + members,
            "all": self.database.hosts + members + self.web.servers + self.web.bridges,
        }[target]))

    def service_of(self, host: Host) -> list[int]:
        """The processes of the program that the host is there for. The main one comes first."""
        if host in self.web.bridges:
            return host.main_process("bridge")
        if host in self.database.hosts:
            return host.processes(self.database.program)
        return host.processes("serve", "conclaved", "etcd")

    def conclave_of(self, host: Host) -> list[int]:
        return host.main_process("elect") + host.main_process("agent" if self.web.has_agents else "web")

    @contextlib.contextmanager
    def paused(self) -> Iterator[bool]:
        self.operator.pauses += 1
        is_paused = self.operator.do(f"elect {self.database.name} --pause")
        try:
            yield is_paused
        finally:
            self.operator.insist(f"elect {self.database.name} --resume")
            self.operator.pauses -= 1

    def await_database(self) -> None:
        """A careful operator lets the database recover before the next step."""
        time.sleep(self.rules.window_s)
        self.wait_until(lambda: not any(text.startswith(("no server", "db-")) for text in self.impairments()), ttls=3)

    def await_write(self) -> None:
        """Until a new write is acknowledged, primary() may name a server that has handed over."""
        since = self.history.now()
        self.wait_until(lambda: self.history.writes[-1].began > since, ttls=1)

    def restart_database(self, host: Host) -> bool:
        """As the manual says, a primary is restarted in a pause. The result is whether the server was restarted."""
        if not self.database.is_durable and any(text.startswith("no server") for text in self.impairments()):
            self.note(f"does not restart {host.name}, whose memory may have the only copy of the data")
            return False
        with self.paused() if host is self.primary() else contextlib.nullcontext(True) as may_restart:
            if may_restart:
                host.restart(self.database.unit)
                time.sleep(2)
        self.await_database()
        return may_restart
