"""A clone or a rewind keeps what belongs to its host. A replica can come from a backup, and one step rebuilds it."""
import pathlib
import re
import shutil

from copies_test import SYNCHRONOUS
from hooks_test import Hooks, recycle_wal, rows
from readiness_test import WithCandidates
from redis_rig import RedisRig
from rig import BIN
from server import HOOKS, PROGRAMS, Server


def ask_for_rebuild(server: Server) -> None:
    (server.folder / "data.conclave/rebuild").touch()


class OwnFiles(Hooks):
    def furnish(self, server: Server) -> None:
        """Gives the server files with its own name in them. The server `a` must be stopped, and also gets links."""
        script = """cd data; mkdir -p tls conf.d log; for file in tls/host.pem root.crt archive.sh "log/$0.log"; do echo "$0" > "$file"; done
            echo "# $0" > "conf.d/$0.conf"; chmod 400 root.crt; echo "$0" > "../$0.key"; rm -f host.key
            if [ "$0" = a ]; then mv pg_wal ../wal; ln -s ../wal pg_wal; ln -s ../a.key host.key; ln -s /absent broken; else cp ../b.key host.key; fi"""
        server.as_owner("sh", "-ec", script, server.name)

    def diverge_with_own_files(self) -> list[Server]:
        old, new = self.diverge("wal_keep_size = 0")
        for server in old, new:
            self.furnish(server)
        new.sql("ALTER SYSTEM SET cluster_name = b")
        return [old, new]

    def assert_keeps_its_own(self, old: Server, new: Server, how: str, **variables: str) -> None:
        old.environment.update(variables)
        self.assertIn(how, self.follow(old, new))
        for name in "tls/host.pem", "root.crt", "archive.sh", "log/a.log", "host.key":
            self.assertEqual((old.data / name).read_text(), "a\n", name)
        self.assertEqual([path.name for name in ("conf.d", "log") for path in (old.data / name).iterdir()], ["a.conf", "a.log"])
        self.assertTrue((old.data / "host.key").is_symlink())
        self.assertEqual((old.data / "pg_wal").resolve(), old.folder / "wal")
        self.assertEqual(old.sql("SHOW cluster_name"), [""])
        self.assertFalse(any((saved / "pg_wal").is_symlink() for saved in old.saved()))
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_rewind(self) -> None:
        old, new = self.diverge_with_own_files()
        new.sql("SELECT pg_create_physical_replication_slot('keeps_wal', true)")
        self.assert_keeps_its_own(old, new, "is rewound")

    def test_a_clone(self) -> None:
        old, new = self.diverge_with_own_files()
        recycle_wal(new)
        self.assert_keeps_its_own(old, new, "wal_keep_size")

    def test_a_clone_after_a_failed_rewind(self) -> None:
        old, new = self.diverge_with_own_files()
        self.assert_keeps_its_own(old, new, "the rewind has failed", **old.replace_program("pg_rewind", "echo need to copy; exit 1"))

    def test_a_clone_that_is_repeated_after_a_failed_rewind(self) -> None:
        old, new = self.diverge_with_own_files()
        variables = old.replace_program("pg_rewind", "echo need to copy; exit 1")
        self.assertIn("has failed", old.hook("on-follower", CONCLAVE_LEADER=new.value, PG_CLONE_COMMAND="false", **variables).stderr)
        self.assert_keeps_its_own(old, new, "is empty")

    def test_a_new_server_inherits_only_the_settings_that_it_lacks(self) -> None:
        [leader], replica = self.group(1), Server(self, "b")
        for line in "cluster_name = a", "shared_buffers = '20MB'", "max_wal_size = '2GB'", "work_mem = '5MB'", "temp_buffers = '9MB'":
            leader.sql(f"ALTER SYSTEM SET {line}")
        replica.create("Cluster_Name = b", has_table=False)
        replica.sql("ALTER SYSTEM SET work_mem = '6MB'")
        self.follow(replica, leader)
        self.assertEqual([replica.sql(f"SHOW {name}")[0] for name in ("cluster_name", "shared_buffers", "max_wal_size", "work_mem", "temp_buffers")],
                         ["b", "16MB", "2GB", "6MB", "9MB"])

    def test_a_wal_directory_that_is_missing_or_in_use_is_refused(self) -> None:
        leader, replica = self.group(2)
        replica.stop()
        self.furnish(replica)
        wal = replica.folder / "disk"
        replica.as_owner("sh", "-ec", 'mv data/pg_wal unmounted; ln -s "$0" data/pg_wal', wal)
        ask_for_rebuild(replica)
        self.refuses(replica, "on-follower", "mount or create", CONCLAVE_LEADER=leader.value)
        (replica.folder / "unmounted").rename(wal)
        replica.data.rename(replica.folder / "elsewhere")
        self.refuses(replica, "on-follower", "may be another server's", CONCLAVE_LEADER=leader.value)
        replica.as_owner("find", wal, "-mindepth", "1", "-delete")
        self.follow(replica, leader)
        self.assertEqual((replica.data / "pg_wal").readlink(), wal)

    def test_a_tablespace_stays_where_this_host_has_it(self) -> None:
        [leader], replica = self.group(1), Server(self, "b")
        theirs, ours = leader.folder / "space", replica.folder / "space"
        leader.as_owner("mkdir", theirs)
        leader.sql(f"CREATE TABLESPACE space LOCATION '{theirs}'")
        leader.sql("ALTER TABLE writes SET TABLESPACE space; INSERT INTO writes VALUES (1)")
        replica.as_owner(PROGRAMS / "pg_basebackup", "-h", self.folder, "-p", leader.port, "-c", "fast", "-N", "-R", "-D", replica.data, "-T", f"{theirs}={ours}")
        replica.append("postgresql.conf", f"port = {replica.port}")
        self.follow(replica, leader)
        ask_for_rebuild(replica)
        self.assertIn("clones", self.follow(replica, leader))
        self.assertEqual([link.readlink() for link in (replica.data / "pg_tblspc").iterdir()], [ours])


class Rebuilds(WithCandidates):
    def test_the_error_of_a_damaged_replica_names_the_step(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        for name in "global/pg_control", "pg_wal", "PG_VERSION":
            with self.subTest(name):
                replica.power_off()
                replica.as_owner("rm", "-r", replica.data / name)
                self.assertEqual(replica.hook("on-follower", CONCLAVE_LEADER=leader.value).returncode, 1)
                pathlib.Path(re.findall(r"run touch ([^;\s]+)", replica.reports[-1][:300])[0]).touch()
                self.assertIn("asked for a rebuild", self.follow(replica, leader))
        self.assertNotIn("clones", self.follow(replica, leader))

    def test_the_check_lets_a_rebuild_begin_but_never_lets_damaged_data_lead(self) -> None:
        leader, replica = self.group(2)
        noise = "dd if=/dev/urandom bs=512 count=1 conv=notrunc of=data/"
        for count, damage in enumerate([f"{noise}global/pg_control", "rm data/global/pg_control", f"{noise}PG_VERSION", "rm data/postgresql.conf"], 1):
            with self.subTest(damage):
                replica.power_off()
                replica.as_owner(*damage.split())
                if "PG_VERSION" not in damage:
                    self.refuses(replica, "check", "run touch", CONCLAVE_LEADER=leader.value)
                    self.assertNotIn("not this election's", replica.reports[-1])
                ask_for_rebuild(replica)
                if "pg_control" in damage:
                    for hook, value in ("check", ""), ("check", replica.value), ("priority-from", leader.value), ("on-leader", replica.value):
                        self.refuses(replica, hook, "will be rebuilt once another server leads", CONCLAVE_LEADER=value)
                replica.environment["PGPORT"] = str(replica.port)
                self.succeeds(replica, "check", CONCLAVE_LEADER=leader.value)
                self.follow(replica, leader)
                self.assertEqual(len(replica.saved()), count)

    def test_a_running_replica_is_rebuilt_and_its_saved_directory_is_a_note(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        self.watch(replica)
        self.expect("follower", leader)
        ask_for_rebuild(replica)
        self.until("the monitor", lambda: self.lines(self.watcher, "follower", leader)[-1] == "check")
        self.refuses(replica, "check", "rebuild", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)
        self.succeeds(replica, "check", CONCLAVE_ROLE="none")
        self.assertIn("last-resort", replica.reports)
        self.follow(replica, leader)
        [saved] = replica.saved()
        self.watch(replica)
        self.expect("follower", leader, "warning note: keeps ")
        self.assertRegex("".join(self.reports), rf"keeps (\d+M) of saved data; .*: {saved} \(\1\)\n")


class Site(Hooks):
    """Three servers under conclave."""

    def test_repairs_need_no_restart_and_a_sound_replica_is_preferred(self) -> None:
        self.start_store(BIN / "conclaved")
        first, lacking, sound = self.group(3, SYNCHRONOUS)
        for server in first, sound:
            server.append("pg_hba.conf", "host app app 192.0.2.0/24 scram-sha-256")
        for server in first, lacking, sound:
            self.addCleanup(server.power_off)
            self.start("/usr/bin/env", "-C", server.folder, *map("=".join, server.environment.items()), BIN / "conclave", "--endpoints",
                       self.endpoints, "elect", "db", server.value, "--stay", "--hooks", HOOKS / "postgresql", "--copies", 2)
            self.until("the first leader", lambda: self.says(first.value, "--leader"))
        self.until("the warning", lambda: self.says("[missing_rule]", "--table") and self.is_settled())
        self.assertNotEqual(self.conclave("elect", "db", "--hand-over", lacking.value).wait(), 0)
        self.assertEqual(self.conclave("elect", "db", "--step-down").wait(), 0, self.recent())
        self.assertTrue(sound.is_primary())
        self.until("the replicas", lambda: first.follows(sound) and lacking.follows(sound) and self.is_settled())

        first.as_owner("rm", "data/global/pg_control")
        first.pg_ctl("stop", "-m", "immediate")
        self.until("the cure", lambda: self.says("run touch", "--table"))
        ask_for_rebuild(first)
        self.until("the rebuild", lambda: first.saved() and first.follows(sound) and self.is_settled())
        first.as_owner("mv", "data", "lost")
        self.until("the clone", lambda: (first.data / "postmaster.pid").exists() and first.follows(sound))

    def is_settled(self) -> bool:
        return self.says('"in_sync":true,"follow_runs":false', "--list", "-w", "json") == 3

    def says(self, text: str, *flags: str) -> int:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "elect", "db", *flags, output="said").wait()
        return (self.folder / "said").read_text().count(text)


class SavedDumps(RedisRig):
    def test_a_saved_dump_is_a_note(self) -> None:
        [master], former = self.site(1), self.former_master()
        for server in master, former:
            self.ask(server, "config", "set", "min-replicas-to-write", 0)
            self.fill(server, 10)
        [saved] = self.follow(former, master)
        monitor = self.monitor(former)
        self.until("the note", lambda: re.search(rf"warning note: keeps (\S+K) of saved data; .*: {saved} \(\1\)\n", self.round(monitor, "follower", master)))


class Backups(Hooks):
    """With Debian's pgBackRest."""

    def back_up(self, name: str, *statements: str) -> Server:
        """Returns a primary whose stanza has its name, and has one backup."""
        if not shutil.which("pgbackrest"):
            self.skipTest("there is no pgbackrest: see scripts/setup.sh")
        server = Server(self, name)
        self.tool = f"pgbackrest --config={self.folder}/pgbackrest.conf"
        (self.folder / "pgbackrest.conf").write_text(
            f"[global]\nrepo1-path={self.folder}/backups\nlock-path={self.folder}/locks\nspool-path={self.folder}/spool\n"
            "log-level-file=off\ncompress-type=lz4\nstart-fast=y\nrepo1-bundle=y\n")
        server.create("wal_keep_size = 0", "wal_retrieve_retry_interval = 200ms", "archive_mode = on",
                      f"archive_command = '{self.tool} --stanza={name} --pg1-path={server.data} archive-push %p'")
        self.succeeds(server, "on-leader")
        for statement in statements:
            server.sql(statement)
        for verb in "stanza-create", "backup":
            self.run_tool(server, verb)
        return server

    def run_tool(self, server: Server, verb: str) -> None:
        server.as_owner(*self.tool.split(), f"--stanza={server.name}", f"--pg1-path={server.data}", f"--pg1-port={server.port}",
                        f"--pg1-socket-path={self.folder}", verb)

    def command(self, stanza: str) -> str:
        return f'{self.tool} --stanza={stanza} --pg1-path="$PGDATA" restore'

    def new_replica(self, command: str) -> Server:
        replica = Server(self, "replica")
        replica.create(has_table=False)
        replica.environment.update(replica.replace_program("pg_basebackup", "echo error: reads the primary; exit 1"), PG_CLONE_COMMAND=command)
        return replica

    def test_a_replica_comes_from_a_backup_and_the_archive_and_can_lead(self) -> None:
        leader = self.back_up("a")
        recycle_wal(leader)
        replica = self.new_replica(self.command("a"))
        # An interrupted restore has left a part of a tablespace.
        notes, left = replica.folder / "data.conclave", replica.folder / f"space/PG_{replica.version()}_1"
        replica.as_owner("mkdir", "-p", notes / "clone", left)
        (notes / "were-empty").write_text(f"{left.parent}\n")
        self.assertIn("with PG_CLONE_COMMAND", self.follow(replica, leader))
        self.assertFalse(left.exists())
        self.assertEqual(rows(replica), ["10", "11", "12"])
        self.hand_over(leader, replica)
        self.assertNotIn("clones", self.follow(leader, replica))

    def test_a_bad_result_changes_nothing(self) -> None:
        leader, _ = self.back_up("a"), self.back_up("other")
        replica = self.new_replica("")
        for command, cause in (self.command("absent"), "has failed"), ("true", "has left no database"), (self.command("other"), "another database"):
            self.assertEqual(replica.hook("on-follower", CONCLAVE_LEADER=leader.value, PG_CLONE_COMMAND=command).returncode, 1)
            self.assertRegex(replica.reports[-1], f"PG_CLONE_COMMAND .*{cause}")
            self.assertEqual((replica.is_primary(), replica.saved(), (replica.folder / "data.conclave/clone").exists()), (True, [], False))

    def test_a_backup_that_cannot_catch_up_is_restored_once_and_cannot_lead(self) -> None:
        leader = self.back_up("a")
        recycle_wal(leader)
        [last] = leader.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)")
        self.until("the archive", lambda: leader.answers("SELECT last_archived_wal FROM pg_stat_archiver", last))
        recycle_wal(leader)
        next(self.folder.glob(f"backups/archive/a/*/*/{last}-*")).unlink()
        replica = self.new_replica(self.command("a"))
        for _ in range(2):
            self.assertIn("take a new backup", replica.hook("on-follower", CONCLAVE_LEADER=leader.value).stderr)
            self.assertEqual(len(replica.saved()), 1)
        for hook in "priority-from", "on-leader":
            self.refuses(replica, hook, "has not yet caught up")
        self.run_tool(leader, "backup")
        ask_for_rebuild(replica)
        self.follow(replica, leader)
        self.assertGreater(self.position(replica), 0)

    def test_a_tablespace_is_saved_before_the_command_needs_its_place(self) -> None:
        replica, location = Server(self, "replica"), self.folder / "disk/space"
        own = replica.mount_privately(location.parent)
        replica.as_owner("mkdir", location)
        location.mkdir()
        shutil.chown(location, own.stat().st_uid)
        leader = self.back_up("a", f"CREATE TABLESPACE space LOCATION '{location}'", "ALTER TABLE writes SET TABLESPACE space; INSERT INTO writes VALUES (1)")
        self.follow(replica, leader)
        ask_for_rebuild(replica)
        self.assertIn("has failed", replica.hook("on-follower", CONCLAVE_LEADER=leader.value, PG_CLONE_COMMAND=f"{self.command('a')}; false").stderr)
        replica.environment["PG_CLONE_COMMAND"] = self.command("a")
        self.follow(replica, leader)
        self.assertEqual(self.rows_in(replica.saved()[0], replica.enter), ["1"])
