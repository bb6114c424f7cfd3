"""Takes an operator's steps from docs/postgresql-maintenance.md or docs/redis.md, with the safest flags of the manual.

Clients write all the time. After each procedure `status` must be content, and no confirmed write may be missing.

    python3 -m tests.chaos.procedures BUILD DATABASE [PROCEDURE...]
"""
import pathlib
import random
import re
import sys

from ..support.release_list import LAST_COMMIT
from ..support.system_postgresql import VERSION
from . import events, plan
from .__main__ import TREE, other_release
from .host import Host
from .manual import Release
from .newcomer import run_isolated, until
from .site import Programs, Site

DATA = f"/var/lib/postgresql/{VERSION}/main"


class Procedures:
    names = ("reboot_primary", "restart_all", "change_setting", "upgrade_conclave", "retire_and_replace", "restore")

    def __init__(self, site: Site) -> None:
        self.site, self.database, self.chance = site, site.database, random.Random(1)
        self.given_up: set[int] = set()

    def elect(self, words: str) -> None:
        until(words, lambda: self.site.operator.do(f"elect {self.database.name} {words}"))

    def confirmed(self) -> set[int]:
        return {write.number for write in self.site.history.writes}

    def await_content_status(self) -> None:
        operator = self.site.operator
        assert self.site.wait_until(lambda: not operator.status().problems, ttls=18), operator.status().problems

    def settle(self) -> None:
        self.site.await_database()
        until("a whole site", lambda: not self.site.impairments())
        self.await_content_status()
        assert self.confirmed() - self.given_up <= self.site.clients.read_everything()

    def reboot_primary(self) -> None:
        former = self.site.primary()
        self.elect("--step-down")
        former.reboot()

    def restart_all(self) -> None:
        events.restart_replicas_in_pause(self.site, events.Act(self.database.hosts, 0, self.chance))
        self.site.restart_database(self.site.primary())

    def change_setting(self) -> None:
        self.database.change_setting(self.site, self.chance)

    def upgrade_conclave(self) -> None:
        primary = self.site.primary()
        events.upgrade_conclave(self.site, events.Act([], 0, self.chance))
        self.settle()
        assert self.site.primary() is primary

    def mix_releases(self) -> None:
        ours = self.site.programs.release
        self.share_election(ours, other_release(LAST_COMMIT, ours.programs.parent))

    def share_election(self, ours: Release, earlier: Release) -> None:
        """The last release takes part: alone, as copied hooks, and as a process that has outlasted the package's upgrade."""
        for releases in (earlier, Release(ours.programs, earlier.source), ours), (Release(earlier.programs, TREE), earlier, earlier):
            with self.site.paused():
                for host, release in zip(self.database.hosts, releases, strict=True):
                    host.install(release)
                    host.restart("elect")
            for host in self.database.hosts:
                self.settle()
                self.elect(f"--hand-over {self.database.value(host)}")
            self.settle()
            host.power_off()
            until("a failover", lambda host=host: self.site.primary() is not host)
            host.boot()
            self.settle()

    def retire_and_replace(self) -> None:
        host = self.site.replicas()[0]
        host.power_off()
        self.elect(f"--forget {self.database.value(host)}")
        self.await_content_status()
        self.database.erase(host)
        host.make_identity()
        host.boot()

    def back_up(self, host: Host) -> None:
        host.do("cp -a /var/lib/redis/appendonlydir /var/backups")

    def put_back(self, host: Host) -> None:
        host.do("rm -r /var/lib/redis/appendonlydir; mv /var/backups/appendonlydir /var/lib/redis")

    def make_mistake(self, host: Host) -> int:
        """Returns a write that the backup lacks."""
        self.backed_up = self.confirmed()
        self.back_up(host)
        self.settle()
        return max(self.confirmed())

    def lead_with_restore(self, host: Host, others: list[Host], mistake: int) -> None:
        self.given_up |= self.confirmed() - self.backed_up
        self.elect(f"--hand-over {self.database.value(host)} --force")
        for other in others:
            other.start(self.database.unit)
            other.start("elect")
        self.settle()
        assert mistake not in self.site.clients.read_everything()
        for other in others:
            assert list((other.folder / self.database.directory).rglob("*.saved-*"))

    def restore(self) -> None:
        host, others = self.site.primary(), self.site.replicas()
        mistake = self.make_mistake(host)
        for each in *others, host:
            each.stop("elect")
            each.stop(self.database.unit)
        self.put_back(host)
        host.start(self.database.unit)
        host.start("elect")
        self.lead_with_restore(host, others, mistake)


class PostgreSQLProcedures(Procedures):
    names = ("add_tablespace", *Procedures.names, "read_saved", "restore_in_pause", "change_password", "minor_upgrade", "forget_running")
    space = f"/var/lib/postgresql/{VERSION}/space"

    def add_tablespace(self) -> None:
        for host in self.database.hosts:
            host.do(f"install -d -o postgres -m 700 {self.space}")
        for text in f"CREATE TABLESPACE space LOCATION '{self.space}'", "ALTER TABLE writes SET TABLESPACE space":
            assert self.database.sql(self.site.primary(), text)[0]

    def back_up(self, host: Host) -> None:
        host.do("install -d -o postgres /var/backups/db\n"
                f"sudo -u postgres pg_basebackup -c fast -D /var/backups/db/main -T {self.space}=/var/backups/db/space")
        self.database.load(host)

    def put_back(self, host: Host) -> None:
        host.do(f"rm -r {DATA} {self.space}; mv /var/backups/db/* {DATA.removesuffix('main')}\n"
                f"ln -sfn {self.space} {DATA}/pg_tblspc/*; touch {DATA}/recovery.signal\n"
                "printf '%s\\n' \"restore_command = 'cp /var/lib/archive/%f %p'\" recovery_target=immediate recovery_target_action=promote "
                f">> {DATA}/postgresql.auto.conf")

    def read_saved(self) -> None:
        host = self.site.replicas()[0]
        lines = self.site.manual.block("postgresql-maintenance.md", "-p 5499").replace("sudo rm", "rm").replace("/15/", f"/{VERSION}/")
        host.spawn(re.sub(r"^saved=.*", f"saved=$(ls -d {DATA}.saved-* | tail -n 1)", lines), host.output)
        query = f"sudo -u postgres psql -XAt -p 5499 -d app -c 'SELECT count(*) FROM writes WHERE id IN {tuple(self.given_up)}'"
        until("the discarded writes", lambda: re.fullmatch(r"[1-9]\d*", host.run(query)[1]))
        host.do(f"kill -INT $(cat {DATA}.saved-*.pid)")

    def restore_in_pause(self) -> None:
        host, others = self.site.primary(), self.site.replicas()
        mistake = self.make_mistake(host)
        self.elect("--pause")
        for each in *others, host:
            each.stop(self.database.unit)
        self.put_back(host)
        host.start(self.database.unit)
        assert "as after a restore" in self.site.operator.ask("elect db --resume")[1]
        for other in others:
            other.stop("elect")
        self.elect("--resume --force")
        self.lead_with_restore(host, others, mistake)

    def change_password(self) -> None:
        self.database.change_password(self.site, "another")
        self.elect("--step-down")

    def minor_upgrade(self) -> None:
        for host in *self.site.replicas(), self.site.primary():
            if host is self.site.primary():
                self.elect("--step-down")
            events.upgrade_package(self.site, events.Act([host], 8, self.chance))
            until("the new program", lambda host=host: host.run(f"readlink /proc/$(head -n 1 {DATA}/postmaster.pid)/exe")[1].endswith("postgres"))
            self.settle()

    def forget_running(self) -> None:
        host = self.site.replicas()[0]
        host.stop("elect")
        self.elect(f"--forget {self.database.value(host)}")
        until("a warning", lambda: "a replica without a candidate" in str(self.site.operator.status().problems))
        host.start("elect")


def main(build: pathlib.Path, database: str, *names: str) -> None:
    release, output = Release(build / "bin", TREE), build / "chaos" / f"procedures-{database}"
    output.mkdir(parents=True, exist_ok=True)
    given = {"database": database, "replication": "synchronous", "failsafe": "on", "address": "virtual"}
    given |= {"archive": "on", "slots": "physical"} if database == "postgresql" else {}
    site = Site(Programs(release, release, build / "peers/usr", None), plan.pick_settings(None, given), 10, output)
    procedures = (PostgreSQLProcedures if database == "postgresql" else Procedures)(site)
    try:
        site.set_up()
        # The last one shows that the others have left a site that can fail over.
        for name in *(names or procedures.names), "reboot_primary":
            print(f"{site.history.now():.0f} s: {name}", flush=True)
            getattr(procedures, name)()
            procedures.settle()
        assert not site.errors, site.errors
    finally:
        site.keep_logs()
        print(f"The logs are in {output}")


if __name__ == "__main__":
    sys.exit(run_isolated(lambda: main(pathlib.Path(sys.argv[1]).resolve(), *sys.argv[2:])))
