"""Upgrades under a database: from the settings that the hooks of release 0.3 leave, and to a new major version of PostgreSQL."""
import os
import pathlib
import shutil
import subprocess
from unittest import mock

import postgresql_test
import system_postgresql
from hooks_test import Hooks, rows
from release_list import COMMITS
from rig import PEERS, Rig
from server import HOOKS, Server


def earlier_hooks(rig: Rig) -> pathlib.Path:
    files = subprocess.run(["git", "archive", f"{COMMITS['0.3']}:packaging/hooks"], cwd=HOOKS.parent, stdout=subprocess.PIPE, stderr=rig.log)
    if files.returncode:
        rig.skipTest("this checkout has no history")
    (rig.folder / "hooks").mkdir()
    subprocess.run(["tar", "-x", "-C", rig.folder / "hooks"], input=files.stdout, check=True)
    return rig.folder / "hooks"


class EarlierSite(Hooks):
    def test_it_stays_protected_and_gets_no_slots(self) -> None:
        with mock.patch.object(Server, "hooks", earlier_hooks(self) / "postgresql"):
            first, second = self.group(2, "primary_slot_name = forgotten")
        # The package has been upgraded, and nobody has restarted anything.
        self.assertEqual(self.warnings(first, first) + self.warnings(second, first), "")
        first.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(second) == ["1"])
        self.assertGreaterEqual(self.position(first), self.position(second))
        first.power_off()
        first.start()
        self.assertEqual(first.sql("SELECT pg_is_in_recovery()"), ["t"])

        self.succeeds(second, "on-leader")
        self.follow(first, second)
        self.assertEqual(second.sql("SELECT slot_name FROM pg_replication_slots"), [])
        first.sql("ALTER SYSTEM RESET primary_slot_name")
        self.follow(first, second)
        self.assertEqual(second.sql("SELECT slot_name FROM pg_replication_slots"), ["forgotten"])
        second.power_off()
        self.assertFalse(second.pg_ctl("start"))


class MajorVersion(postgresql_test.Cluster):
    """It takes the steps of docs/postgresql-maintenance.md, with plain data directories."""

    def flags(self) -> list[object]:
        return ["--hooks", HOOKS / "postgresql"]

    def test_from_15_to_the_newest(self) -> None:
        newest = (PEERS.parents[1] / "postgresql/bin").resolve()
        if not newest.exists():
            self.skipTest(f"there is no {newest}: see scripts/setup.sh")
        self.begin(postgresql_test.SYNCHRONOUS)
        primary = self.leader
        for server in *self.replicas, primary:
            self.stop_candidate(server)
        for server in self.replicas:
            server.stop()
        (primary.data / "standby.signal").unlink()

        former = {server: server.data for server in self.servers}
        for server in self.servers:
            server.data = server.folder / "newest"
            server.environment = {"PGDATA": str(server.data), "PG_BIN": str(newest)}
            server.as_owner(newest / "initdb", "--no-sync", "--no-locale", "--no-data-checksums", "-D", server.data)
            for name in "postgresql.conf", "pg_hba.conf":
                shutil.copyfile(former[server] / name, server.data / name)
        primary.as_owner(newest / "pg_upgrade", "--no-sync", "-b", system_postgresql.BIN, "-d", former[primary], "-D", primary.data)
        self.enterContext(mock.patch.dict(os.environ, PG_BIN=str(newest)))
        for server in primary, *self.replicas:
            self.campaign(server)
        self.settle()
        self.assertEqual((self.leader, self.writer.lost(primary)), (primary, []))
        self.until("a content status", lambda: self.conclave("status").wait() == 0)
        self.assertEqual({server.version() > system_postgresql.VERSION for server in self.servers}, {True})
