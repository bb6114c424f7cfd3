"""Follows docs/production.md and then docs/postgresql.md, with no right or setting that those pages do not give.

    python3 -m tests.chaos.newcomer PROGRAMS
"""
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable

from .__main__ import ISOLATED, SKIPPED, TREE
from .cluster import Cluster, on_all
from .host import Host, SetUpError, Unit
from .manual import Release
from .postgresql import PAGE, create_cluster
from .site import prepare_machine

UNIT = "conclave-elect@db"


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 180
    while not condition():
        if time.monotonic() > deadline:
            raise SetUpError(f"not in time: {what}")
        time.sleep(0.5)


def sql(host: Host, text: str) -> str:
    return host.run(f'sudo -u postgres psql -XAtq -d app -c "{text}"')[1]


class Newcomer:
    def __init__(self, release: Release) -> None:
        def add_host(name: str, number: int) -> Host:
            host = Host(name, f"10.0.0.{number}", lambda name, text: print(f"{name:11} | {text.rstrip()}", flush=True))
            host.install(release)
            host.boot()
            return host

        prepare_machine()
        self.manual, self.workstation = release.manual, add_host("workstation", 100)
        self.cluster = Cluster(self.manual, [add_host(f"member-{name}", 1 + index) for index, name in enumerate("abc")], self.workstation, None)
        self.servers = [add_host(f"db-{number}", 6 + number) for number in (1, 2, 3)]

    def step(self, words: str, page: str = PAGE) -> str:
        return self.manual.block(page, words)

    def await_roles(self, primary: Host) -> None:
        def listed(service: str) -> set[str]:
            return set(self.servers[1].run(f"conclave discover {service} -w addr")[1].split())

        until("a primary with two replicas", lambda: listed("db") == {f"{primary.address}:5432"} and
              listed("db-replica") == {f"{host.address}:5432" for host in self.servers if host is not primary})
        until("a status without problems", lambda: self.servers[1].run("conclave status --expect-elections db")[0])

    def set_up(self) -> None:
        self.cluster.set_up({})
        self.workstation.do(self.step("conclave setup client"))

        def set_up_server(host: Host) -> None:
            self.cluster.set_up_client(host)
            create_cluster(host)
            if host is self.servers[0]:
                host.do(self.step("CREATE DATABASE app"))
            host.do(self.step("wal_log_hints = on"))
            line = self.step("conclave elect db 10.0.0.7:5432").replace("conclave elect", "exec conclave elect")
            host.enable(UNIT, Unit(line.replace("10.0.0.7", host.address)))

        on_all(self.servers, set_up_server)
        self.await_roles(self.servers[0])

    def upgrade_conclave(self, primary: Host) -> None:
        started = sql(primary, "SELECT pg_postmaster_start_time()")
        pause, restart, resume = self.step("systemctl restart conclave-elect@db", "postgresql-maintenance.md").splitlines()
        primary.do(pause)
        on_all(self.servers, lambda host: host.do(restart))
        until("the end of the pause", lambda: primary.run(resume)[0])
        self.await_roles(primary)
        assert sql(primary, "SELECT pg_postmaster_start_time()") == started

    def take_out(self, primary: Host) -> None:
        primary.do("conclave elect db --pause")
        on_all(self.servers, lambda host: host.stop(UNIT))
        primary.do(self.step("rm -f /var/lib/postgresql", "postgresql-maintenance.md"))
        on_all(self.servers, lambda host: host.restart("postgresql"))
        assert sql(primary, "CREATE TABLE afterwards AS SELECT 4711") == ""
        until("the table on all servers", lambda: all(sql(host, "TABLE afterwards") == "4711" for host in self.servers))
        assert self.manual.says("conclave elect db --resume --force")
        primary.do("conclave elect db --resume --force")
        forget = "conclave elect db --forget ADDRESS:5432 --force"
        assert self.manual.says(forget)
        for host in self.servers:
            primary.do(forget.replace("ADDRESS", host.address))
        until("a status without problems", lambda: primary.run("conclave status")[0])

    def follow_the_manual(self) -> None:
        self.set_up()
        primary = self.servers[1]
        self.servers[0].do(f"conclave elect db --hand-over {primary.address}:5432")
        self.await_roles(primary)
        self.upgrade_conclave(primary)
        self.take_out(primary)


def run_isolated(work: Callable[[], None]) -> int:
    """Runs this program again in namespaces of its own, and does the work there."""
    if os.getpid() == 1 and os.environ.get("CHAOS_IS_ISOLATED"):
        work()
        return 0
    if os.geteuid() != 0 or subprocess.run([*ISOLATED, "true"]).returncode != 0:
        print("skipped: this test needs root and namespaces")
        return SKIPPED
    return subprocess.run([*ISOLATED, *sys.orig_argv], env={**os.environ, "CHAOS_IS_ISOLATED": "1"}).returncode


if __name__ == "__main__":
    sys.exit(run_isolated(lambda: Newcomer(Release(pathlib.Path(sys.argv[1]).resolve(), TREE)).follow_the_manual()))
