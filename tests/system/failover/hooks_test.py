"""The hooks for PostgreSQL, called as an election would call them."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

from rig import Rig
from server import OWNER, PROGRAMS, Server
from system_postgresql import VERSION


class Hooks(Rig):
    def succeeds(self, server: Server, hook: str, **variables: str) -> str:
        done = server.hook(hook, **variables)
        log = server.folder / "data.log"
        self.assertEqual(done.returncode, 0, done.stderr + (log.read_text()[-2000:] if log.exists() else ""))
        return done.stdout + done.stderr

    def refuses(self, server: Server, hook: str, cause: str, **variables: str) -> None:
        done = server.hook(hook, **variables)
        self.assertEqual((done.returncode, done.stdout, len(done.stderr.splitlines())), (1, "", 1), done.stderr)
        self.assertIn(cause, done.stderr)
        self.assertIn(cause, server.reports[-1])

    def warnings(self, server: Server, leader: Server) -> str:
        """The report of a check, without the number of copies that every leader reports."""
        role = "leader" if server is leader else "follower"
        self.succeeds(server, "check", CONCLAVE_ROLE=role, CONCLAVE_LEADER=leader.value)
        return "\n".join(line for line in server.reports if not line.startswith("copies "))

    def hand_over(self, old: Server, new: Server) -> None:
        self.succeeds(old, "before-hand-over")
        self.succeeds(old, "on-demote", CONCLAVE_REASON="hand-over")
        self.until("the final position", lambda: self.position(new) >= self.position(old))
        self.succeeds(new, "on-leader")

    def follow(self, server: Server, leader: Server) -> str:
        said = self.succeeds(server, "on-follower", CONCLAVE_LEADER=leader.value)
        self.succeeds(server, "check", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)
        self.until("the leader's rows", lambda: rows(server) == rows(leader))
        return said

    def position(self, server: Server) -> int:
        return int(self.succeeds(server, "priority-from"))

    def group(self, count: int, *settings: str, servers: list[Server] | None = None) -> list[Server]:
        """The first server leads, and the others are cloned from it."""
        servers = servers or [Server(self, name) for name in "abc"[:count]]
        servers[0].create(*settings)
        self.succeeds(servers[0], "on-leader")
        for server in servers[1:]:
            self.follow(server, servers[0])
        return servers

    def diverge(self, *settings: str, servers: list[Server] | None = None) -> list[Server]:
        """The first server has crashed with the row 1, which the new leader lacks."""
        old, new = self.group(2, *settings, servers=servers)
        new.stop()
        old.sql("INSERT INTO writes VALUES (1)")
        old.power_off()
        self.succeeds(new, "on-leader")
        new.sql("INSERT INTO writes VALUES (2)")
        return [old, new]

    def rows_in(self, saved: pathlib.Path, enter: list[str] | None = None) -> list[str]:
        reader = Server(self, "reader")
        reader.enter = enter or []
        subprocess.run(["mv", saved, reader.data], check=True)
        (reader.data / "standby.signal").unlink(missing_ok=True)
        reader.append("postgresql.auto.conf", f"port = {reader.port}")
        reader.start()
        return rows(reader)


def rows(server: Server) -> list[str]:
    return server.sql("SELECT id FROM writes ORDER BY id")


def recycle_wal(server: Server) -> None:
    for row in range(10, 13):
        for statement in f"INSERT INTO writes VALUES ({row})", "SELECT pg_switch_wal()", "CHECKPOINT":
            server.sql(statement)


class Refusals(Hooks):
    def test_a_value_that_is_no_address_reaches_no_program(self) -> None:
        server = Server(self, "a")
        for value in ("", "a:1 sslmode=disable", "$(touch x):1", "a':1", "/tmp:1", "-h:1", "a,b:1", "a:1\nb:2", "a:x"):
            self.refuses(server, "on-follower", "must be HOST:PORT", CONCLAVE_LEADER=value)
        self.assertEqual(list(server.folder.iterdir()), [])

    def test_a_missing_setting_is_named(self) -> None:
        server = Server(self, "a")
        self.refuses(server, "check", "PGCLUSTER", PGDATA="", PG_CLUSTER_CONF_ROOT=str(self.folder))
        for cluster, cause in ("17/shop", "17/shop/postgresql.conf does not set"), ("18/shop", "one of 17/shop 18/shop"):
            (self.folder / cluster).mkdir(parents=True)
            (self.folder / cluster / "postgresql.conf").touch()
            self.refuses(server, "check", cause, PGDATA="", PG_CLUSTER_CONF_ROOT=str(self.folder))
        self.refuses(server, "check", "PG_BIN", PG_BIN=str(self.folder))
        self.refuses(server, "check", "PGDATA", PGDATA=str(self.folder / "no/such"))
        self.refuses(server, "on-follower", "listen_addresses", CONCLAVE_LEADER=f"127.0.0.1:{self.port()}")
        for hook in "check", "priority-from", "on-leader":
            self.refuses(server, hook, "has no database")


class Roles(Hooks):
    def test_the_check_knows_the_role(self) -> None:
        leader, follower = self.group(2, "max_connections = 5", "superuser_reserved_connections = 0")
        self.refuses(leader, "check", "is a primary", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=follower.value)
        self.refuses(follower, "check", "is a standby", CONCLAVE_ROLE="leader")
        with contextlib.ExitStack() as connections:
            with self.assertRaisesRegex(OSError, "too many clients"):
                while True:
                    connections.enter_context(contextlib.closing(leader.connect()))
            self.succeeds(leader, "check", CONCLAVE_ROLE="leader")
            self.assertGreater(self.position(leader), 0)
        leader.stop()
        self.succeeds(follower, "check", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)
        self.refuses(leader, "check", "not running", CONCLAVE_ROLE="leader")
        self.succeeds(leader, "check", CONCLAVE_ROLE="none")
        self.succeeds(leader, "on-demote")
        leader.start()
        self.refuses(leader, "check", "is a standby", CONCLAVE_ROLE="leader")

    def test_a_stopped_server_has_the_position_of_a_running_one(self) -> None:
        leader, follower = self.group(2)
        leader.sql("INSERT INTO writes SELECT generate_series(1, 1000); SELECT pg_switch_wal()")
        before = self.position(leader)
        self.succeeds(leader, "on-demote")
        final = self.position(leader)
        self.assertGreaterEqual(final, before)
        self.until("the final position", lambda: self.position(follower) == final)
        follower.power_off()
        self.assertEqual(self.position(follower), final)
        self.succeeds(follower, "on-leader")
        self.assertNotIn("rewound", self.follow(leader, follower))
        self.assertEqual(leader.saved(), [])

    def test_a_standby_that_lacks_nothing_needs_no_further_wal(self) -> None:
        leader, follower = self.group(2, "autovacuum = off")
        leader.signal(signal.SIGSTOP, "background writer")
        leader.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(follower) == ["1"])
        follower.stop()
        self.follow(follower, leader)

    def test_a_frozen_server_never_writes_again(self) -> None:
        [leader] = self.group(1)
        leader.signal(signal.SIGSTOP)
        self.succeeds(leader, "on-demote")
        self.assertEqual(leader.processes("postgres"), [])
        self.succeeds(leader, "on-demote")
        self.succeeds(leader, "on-leader")
        self.succeeds(leader, "check", CONCLAVE_ROLE="leader")

    def test_a_frozen_replica_does_not_hold_up_the_demotion(self) -> None:
        leader, follower = self.group(2, "wal_sender_timeout = 0")
        follower.signal(signal.SIGSTOP)
        leader.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(leader, "on-demote")
        self.assertRaises(OSError, leader.connect)
        follower.signal(signal.SIGCONT)
        self.until("the last write", lambda: rows(follower) == ["1"])

    def test_an_empty_database_follows_and_a_foreign_one_is_left_alone(self) -> None:
        [leader], empty, foreign = self.group(1), Server(self, "empty"), Server(self, "foreign")
        empty.create(has_table=False)
        empty.sql("CREATE ROLE replicator REPLICATION")
        for hook in "check", "priority-from", "on-leader":
            self.refuses(empty, hook, "is empty")
        self.follow(empty, leader)
        self.assertEqual(len(empty.saved()), 1)
        self.succeeds(empty, "check")

        foreign.create()
        self.refuses(foreign, "on-follower", "another database", CONCLAVE_LEADER=leader.value)
        self.assertTrue(foreign.is_primary())
        for hook in "check", "priority-from", "on-leader":
            self.refuses(foreign, hook, "not this election's database")

    def test_a_replica_of_an_existing_primary_waits_for_its_election(self) -> None:
        _, follower = self.group(2)
        shutil.rmtree(follower.folder / "data.conclave")
        self.refuses(follower, "on-leader", "has not followed an elected primary yet")

    def test_a_server_that_nobody_could_follow_names_the_setting(self) -> None:
        server = Server(self, "a")
        server.create("listen_addresses = localhost")
        self.refuses(server, "check", "listen_addresses", CONCLAVE_VALUE="10.47.0.2:5432")
        self.refuses(server, "check", "PG_SUPERUSER", PG_SUPERUSER="absent")
        server.stop()
        server.append("postgresql.conf", "max_wal_senders = 0")
        server.start()
        self.refuses(server, "check", "max_wal_senders")

    def test_a_standby_that_cannot_start_names_the_setting(self) -> None:
        leader, follower = self.group(2)
        follower.stop()
        # The first cause goes to the collector's file, and the second comes before that is open.
        for line, cause in ("hba_file = '/absent'", "could not load"), ("shared_preload_libraries = absent", '"absent"'):
            follower.append("postgresql.conf", "logging_collector = on", line)
            self.refuses(follower, "on-follower", cause, CONCLAVE_LEADER=leader.value)


class Repairs(Hooks):
    def test_a_full_disk_delays_a_rewind_and_costs_no_row(self) -> None:
        old, new = Server(self, "a"), Server(self, "b")
        old.mount_disk(size_mb=300)
        self.diverge(servers=[old, new])
        filler = old.folder / "filler"
        with open(filler, "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(old.folder).free - (4 << 20))
        for keeps, cause in ("data", "no room for a copy"), ("wal", "cannot keep a copy"):
            self.refuses(old, "on-follower", cause, CONCLAVE_LEADER=new.value, PG_REWIND_KEEPS=keeps)
            self.assertGreater(shutil.disk_usage(old.folder).free, 3 << 20)
        filler.unlink()
        self.assertIn("is rewound", self.follow(old, new))
        [saved] = old.saved()
        self.assertEqual(self.rows_in(saved), ["1"])

    def test_a_rewind_keeps_what_it_discards(self) -> None:
        old, new = self.diverge()
        self.assertIn("is rewound", self.follow(old, new))
        [saved] = old.saved()
        self.assertEqual(self.rows_in(saved), ["1"])

    def test_a_socket_in_the_data_directory_does_not_hinder_a_rewind(self) -> None:
        old, new = self.diverge(f"unix_socket_directories = '{self.folder}, .'")
        self.follow(old, new)
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_rewind_can_keep_the_wal_alone(self) -> None:
        old, new = self.diverge()
        old.environment["PG_REWIND_KEEPS"] = "wal"
        self.succeeds(old, "on-demote")
        old.start()
        self.assertIn("is rewound", self.follow(old, new))
        [saved] = old.saved()
        self.assertTrue(list(saved.glob("00000001????????????????")))

    def test_a_rewind_that_discards_no_transaction_keeps_no_copy(self) -> None:
        old, new = self.group(2)
        self.succeeds(new, "on-leader")
        self.assertIn("is rewound", self.follow(old, new))
        self.assertEqual(old.saved(), [])

    def test_a_replica_that_is_ahead_of_the_new_leader_is_rewound(self) -> None:
        old, new, ahead = self.group(3)
        new.stop()
        old.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(old, "on-demote")
        self.succeeds(new, "on-leader")
        self.assertIn("is rewound", self.follow(ahead, new))
        self.assertEqual(self.rows_in(ahead.saved()[0]), ["1"])

    def test_an_unfinished_clone_confirms_no_commit(self) -> None:
        [leader], replica = self.group(1), Server(self, "b")
        leader.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
        leader.sql("SELECT pg_reload_conf()")
        self.until("the setting", lambda: leader.answers("SHOW synchronous_standby_names", "*"))
        self.start(PROGRAMS / "psql", "-h", self.folder, "-p", leader.port, "-U", OWNER.pw_name, "-d", "postgres", "-c", "CREATE TABLE waits ()")
        waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        self.until("a commit that waits", lambda: leader.answers(waiting, "1"))
        variables = replica.replace_program("pg_basebackup", f'{PROGRAMS}/pg_basebackup "$@" && echo error: interrupted; exit 1')
        self.assertIn("error: interrupted", replica.hook("on-follower", CONCLAVE_LEADER=leader.value, **variables).stderr)
        self.assertEqual(leader.sql(waiting), ["1"])
        self.follow(replica, leader)
        self.until("the commit", lambda: leader.answers(waiting, "0"))

    def test_without_hints_the_server_is_cloned(self) -> None:
        old = Server(self, "a")
        old.may_have_checksums = False
        old, new = self.diverge("wal_log_hints = off", servers=[old, Server(self, "b")])
        self.assertIn("wal_log_hints", self.follow(old, new))
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_an_interrupted_rewind_ends_in_a_clone(self) -> None:
        old, new = self.diverge()
        self.succeeds(old, "on-demote")
        old.data.rename(old.folder / "data.conclave/rewind")
        self.refuses(old, "check", "is being rewound")
        self.follow(old, new)
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_two_timelines_with_one_number_are_told_apart(self) -> None:
        old, first, second = self.group(3)
        self.succeeds(old, "on-demote")
        self.until("equal positions", lambda: self.position(first) == self.position(second))
        for row, server in enumerate((first, second)):
            self.succeeds(server, "on-leader")
            server.sql(f"INSERT INTO writes VALUES ({row})")
        self.succeeds(second, "on-demote")
        self.succeeds(second, "on-leader")
        self.assertIn("never been on this server's timeline", self.follow(first, second))
        self.assertEqual(self.rows_in(first.saved()[0]), ["0"])

    def test_a_replica_whose_wal_is_gone_is_cloned(self) -> None:
        leader, follower = self.group(2, "wal_keep_size = 0")
        follower.stop()
        recycle_wal(leader)
        self.assertIn("wal_keep_size", self.follow(follower, leader))

    def test_a_former_primary_whose_wal_is_gone_is_cloned_without_a_rewind(self) -> None:
        old, new = self.diverge("wal_keep_size = 0")
        recycle_wal(new)
        self.assertIn("wal_keep_size", self.follow(old, new))
        [saved] = old.saved()
        self.assertEqual(self.rows_in(saved), ["1"])

    def test_a_rewound_server_whose_wal_is_not_in_the_archive_is_cloned(self) -> None:
        old, new = self.diverge("wal_keep_size = 0", "restore_command = 'false'", "wal_retrieve_retry_interval = 200ms")
        recycle_wal(new)
        # Otherwise pg_ctl waits a minute for the server to become consistent.
        old.environment["PGCTLTIMEOUT"] = "5"
        self.assertRegex(self.follow(old, new), "(?s)is rewound.*wal_keep_size")
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_replica_that_may_only_replicate_notices_that_its_wal_is_gone(self) -> None:
        leader, follower = self.group(2, "wal_keep_size = 0", "wal_retrieve_retry_interval = 200ms", "logging_collector = on")
        follower.stop()
        leader.sql("CREATE ROLE replicator LOGIN REPLICATION")
        recycle_wal(leader)
        follower.environment["PGUSER"] = "replicator"
        self.assertIn("wal_keep_size", self.follow(follower, leader))


class Tablespaces(Hooks):
    def setUp(self) -> None:
        """The former primary has crashed with the row 1, in a table that lies in a tablespace."""
        super().setUp()
        self.old, self.new = servers = [Server(self, "a"), Server(self, "b")]
        self.location = self.folder / "disk/fast = yes"
        self.disk, _ = [server.mount_privately(self.location.parent) for server in servers]
        self.old.as_owner("mkdir", self.location)
        self.old.create("wal_keep_size = 0")
        self.old.sql(f"CREATE TABLESPACE fast LOCATION '{self.location}'")
        self.old.sql("ALTER TABLE writes SET TABLESPACE fast")
        self.succeeds(self.old, "on-leader")
        self.follow(self.new, self.old)
        self.new.stop()
        self.old.sql("INSERT INTO writes VALUES (1)")
        self.old.power_off()
        self.succeeds(self.new, "on-leader")
        self.new.sql("INSERT INTO writes VALUES (2)")

    def assert_rejoins(self, how: str) -> None:
        self.assertIn(how, self.follow(self.old, self.new))
        [saved] = self.old.saved()
        self.assertEqual(self.rows_in(saved, self.old.enter), ["1"])
        self.assertEqual(self.old.sql("SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'fast'"),
                         [str(self.location)])

    def test_a_rewind(self) -> None:
        self.assert_rejoins("is rewound")

    def test_a_clone_after_an_interrupted_one(self) -> None:
        self.old.as_owner("mkdir", "-p", f"{self.location}.conclave-clone/unfinished")
        recycle_wal(self.new)
        self.assert_rejoins("wal_keep_size")

    def test_an_interrupted_rewind(self) -> None:
        self.succeeds(self.old, "on-demote")
        self.old.data.rename(self.old.folder / "data.conclave/rewind")
        self.assert_rejoins("interrupted rewind")

    def test_files_that_may_be_another_servers_are_left_alone(self) -> None:
        self.old.data.rename(self.old.folder / "elsewhere")
        before = sorted(self.disk.rglob("*"))
        done = self.old.hook("on-follower", CONCLAVE_LEADER=self.new.value)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f'"{self.location}" exists but is not empty', done.stderr)
        self.assertEqual(sorted(self.disk.rglob("*")), before)


class Debian(Hooks):
    def cluster(self, name: str) -> Server:
        """A cluster as Debian makes it: the configuration lies apart, and logins over TCP need a password."""
        server = Server(self, name)
        passwords = server.folder / "it's a pgpass"
        server.environment = {"PG_CLUSTER_CONF_ROOT": str(server.folder / "etc"), "PGPASSFILE": str(passwords)}
        passwords.write_text("*:*:*:*:secret\n")
        passwords.chmod(0o600)
        os.chown(passwords, OWNER.pw_uid, OWNER.pw_gid)
        server.as_owner("pg_createcluster", VERSION, "shop", "-d", server.data, "-l", f"{server.data}.log", "-p", server.port,
                        "-s", self.folder, "-o", f"external_pid_file={server.folder}/pid", "--", "--no-sync",
                        "--auth-local", "trust", "--auth-host", "scram-sha-256")
        (server.folder / f"etc/{VERSION}/shop/conf.d/test.conf").write_text("\n".join(server.settings()) + "\n")
        server.as_owner("pg_ctlcluster", f"{VERSION}/shop", "start")
        return server

    def test_systemd_forgets_the_starts_that_the_guard_has_refused(self) -> None:
        server = self.cluster("a")
        server.sql("CREATE TABLE writes (id int)")
        server.stop()
        (server.mount_privately(pathlib.Path("/run")) / "systemd/system").mkdir(parents=True)
        systemctl, calls = server.folder / "systemctl", server.folder / "calls"
        systemctl.write_text(f'#!/bin/sh\necho "$@" >> {calls}\n')
        systemctl.chmod(0o755)
        self.succeeds(server, "on-leader", PATH=f"{server.folder}:{os.environ['PATH']}")
        self.assertEqual(calls.read_text().splitlines()[0], f"reset-failed postgresql@{VERSION}-shop.service")

    def test_clone_failover_and_rewind(self) -> None:
        first, second = self.cluster("a"), self.cluster("b")
        first.sql("CREATE TABLE writes (id int)")
        self.succeeds(first, "on-leader")
        self.refuses(second, "on-follower", "pgpass", CONCLAVE_LEADER=first.value)
        first.sql(f'ALTER ROLE "{OWNER.pw_name}" PASSWORD \'secret\'')
        self.follow(second, first)
        start = second.folder / f"etc/{VERSION}/shop/start.conf"
        for word in "disabled", "manual":
            start.write_text(f"{word}\n")
            self.assertEqual("cannot start the server" in self.warnings(second, first), word == "disabled")
        self.succeeds(second, "on-demote")
        first.sql("INSERT INTO writes VALUES (1)")
        first.power_off()
        self.succeeds(second, "on-leader")
        self.assertIn("is rewound", self.follow(first, second))
