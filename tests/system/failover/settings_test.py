"""The hooks for PostgreSQL, on servers with the settings and the routine work of real sites."""
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

from hooks_test import Hooks, recycle_wal, rows
from rig import BIN, PEERS, Process
from server import HOOKS, OWNER, PROGRAMS, Refused, Server, slow_disk


def name_of(process: int) -> str:
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{process}/comm").read_text().strip()
    return ""


class Restarts(Hooks):
    def lead_under(self, server: Server) -> subprocess.Popen[bytes]:
        """Returns the process that has called on-leader, and that stands for conclave."""
        script = "import subprocess, sys; print(subprocess.run(sys.argv[1]).returncode, flush=True); sys.stdin.read()"
        caller = self.enterContext(subprocess.Popen([sys.executable, "-c", script, HOOKS / "postgresql/on-leader"], stderr=self.log,
                                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=server.hook_environment()))
        self.assertEqual(caller.stdout.readline(), b"0\n", self.recent())
        return caller

    def test_the_primary_restarts_as_a_primary_only_during_its_term(self) -> None:
        server = Server(self, "a")
        server.create()
        # An earlier release has left this file.
        server.as_owner("touch", server.data / "standby.signal")
        caller = self.lead_under(server)
        server.sql("ALTER SYSTEM RESET ALL")
        server.signal(signal.SIGKILL, "walwriter")
        self.until("the recovery", lambda: "reinitializing" in server.server_log() and server.is_primary())
        server.append("postgresql.conf", "max_connections = 30")
        self.assertTrue(server.pg_ctl("restart"), self.recent())
        self.assertTrue(server.is_primary())

        # The caller stays a zombie, as in a container without an init.
        caller.kill()
        self.until("the end of the permit", lambda: not (server.folder / "data.conclave/permit").exists())
        server.stop()
        self.assertFalse(server.pg_ctl("start"))
        self.succeeds(server, "on-demote")
        for action in "start", "restart":
            self.assertTrue(server.pg_ctl(action), self.recent())
            self.assertEqual(server.sql("SELECT pg_is_in_recovery()"), ["t"])

    def test_after_a_power_cut_only_the_election_starts_the_primary(self) -> None:
        [server] = self.group(1)
        server.sql("INSERT INTO writes VALUES (1)")
        server.power_off()
        self.assertFalse(server.pg_ctl("start"))
        self.succeeds(server, "on-leader")
        self.assertEqual((server.is_primary(), rows(server)), (True, ["1"]))

    def test_a_base_backup_is_an_ordinary_one(self) -> None:
        [leader], restored = self.group(1), Server(self, "restored")
        restored.as_owner(PROGRAMS / "pg_basebackup", "-h", self.folder, "-p", leader.port, "-c", "fast", "-N", "-D", restored.data)
        restored.append("postgresql.conf", f"port = {restored.port}")
        self.assertTrue(restored.pg_ctl("start"), self.recent())
        self.assertTrue(restored.is_primary())

    def test_sizes_that_are_lowered_while_all_servers_are_down(self) -> None:
        old, new = self.group(2, "max_prepared_transactions = 5")
        self.succeeds(old, "on-demote")
        new.stop()
        for server in old, new:
            server.append("postgresql.conf", "max_connections = 30", "max_prepared_transactions = 0", "max_locks_per_transaction = 20")
        self.succeeds(new, "on-leader")
        self.follow(old, new)
        for server in old, new:
            self.assertEqual(server.sql("SHOW max_connections"), ["30"])
            self.assertNotIn("max_", (server.data / "postgresql.auto.conf").read_text())
            self.assertEqual(self.warnings(server, new), "")

    def test_a_size_that_is_raised_on_the_primary_first(self) -> None:
        leader, same, lower = self.group(3)
        for server in leader, same:
            server.append("postgresql.conf", "max_worker_processes = 12")
        self.assertTrue(leader.pg_ctl("restart"), self.recent())
        leader.sql("INSERT INTO writes VALUES (1)")
        for server in same, lower:
            self.until("the pause", lambda: server.answers("SELECT pg_is_wal_replay_paused()", "t"))
            self.refuses(server, "check", "is paused", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)
        self.follow(lower, leader)
        self.assertIn("runs with max_worker_processes = 12", self.warnings(lower, leader))
        self.succeeds(leader, "on-demote")
        self.succeeds(same, "on-leader")
        self.assertEqual(rows(same), ["1"])

    def test_a_lock_file_from_before_a_power_cut(self) -> None:
        [server] = self.group(1)
        lock = server.data / "postmaster.pid"
        stranger = self.enterContext(subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd="/", user=OWNER.pw_uid))
        # The last date is ahead of a clock that has come up wrong.
        for text, date in ("", 0), (f"{stranger.pid}\n" + lock.read_text().partition("\n")[2], 0), ("", time.time() + 3600):
            server.power_off()
            server.as_owner("touch", lock)
            lock.write_text(text)
            os.utime(lock, (date, date))
            self.succeeds(server, "on-leader")
            self.assertTrue(server.is_primary())

    def test_a_primary_whose_directory_is_gone_is_stopped(self) -> None:
        server, other = self.group(2)
        with contextlib.closing(server.connect()) as session:
            session.query("INSERT INTO writes VALUES (1)")
            server.data.rename(server.folder / "moved")
            self.succeeds(server, "on-demote", CONCLAVE_REASON="unhealthy")
            self.assertRaises(OSError, session.query, "INSERT INTO writes VALUES (2)")
        self.assertEqual(other.sql("SELECT pg_is_in_recovery()"), ["t"])


class UnderConclave(Hooks):
    def campaign(self, server: Server) -> Process:
        self.addCleanup(server.power_off)
        return self.start("/usr/bin/env", "-C", server.folder, *map("=".join, server.environment.items()), BIN / "conclave",
                          "--endpoints", self.endpoints, "elect", "db", server.value, "--stay", "--ttl", 60, "--register", "db",
                          "--hooks", HOOKS / "postgresql", "--copies", 1)

    def test_the_primary_may_start_only_while_the_conclave_that_promoted_it_runs(self) -> None:
        self.start_store(BIN / "conclaved")
        server = Server(self, "a")
        server.create()
        permit = server.folder / "data.conclave/permit"
        candidate = self.campaign(server)
        self.until("the promotion", lambda: "is the primary" in self.recent())
        self.until("the pause", lambda: self.conclave("elect", "db", "--pause").wait() == 0)
        self.assertTrue(server.pg_ctl("restart") and server.is_primary(), self.recent())

        candidate.terminate()
        self.until("the end of the permit", lambda: not permit.exists())
        candidate = self.campaign(server)
        self.assertFalse(server.pg_ctl("restart"))
        self.until("the end of the pause", lambda: self.conclave("elect", "db", "--resume").wait() == 0 or server.is_primary())
        self.until("the second promotion", lambda: self.recent().count("is the primary") == 2)
        self.assertTrue(server.is_primary() and permit.exists())

        # Neither gets the time to react to the other's death.
        ours = [each for each in server.processes() if name_of(each) in ("conclave", "hook-guardian")]
        for number in signal.SIGSTOP, signal.SIGKILL:
            for each in ours:
                os.kill(each, number)
        self.until("the end of the permit", lambda: not permit.exists())
        self.assertTrue(server.is_primary())
        self.assertFalse(server.pg_ctl("restart"))


class Settings(Hooks):
    def test_defaults_for_applications_do_not_apply_to_the_hooks(self) -> None:
        old, new = self.group(2)
        names = {"default_transaction_isolation": "serializable", "statement_timeout": "1", "idle_session_timeout": "1",
                 "role": "pg_read_all_data", "default_transaction_read_only": "on", "search_path": "nowhere"}
        if old.version() >= 17:
            names["transaction_timeout"] = "1"
        with contextlib.closing(old.connect()) as writer, contextlib.closing(new.connect()) as reader:
            writer.query(";".join(f"ALTER DATABASE postgres SET {name} = '{value}'" for name, value in names.items()))
            self.until("the settings", lambda: reader.query("SELECT count(*) FROM pg_db_role_setting") == ["1"])
        self.succeeds(new, "on-follower", CONCLAVE_LEADER=old.value)
        self.succeeds(new, "check")
        self.succeeds(new, "on-leader")
        self.assertIn("is rewound", self.succeeds(old, "on-follower", CONCLAVE_LEADER=new.value))
        self.assertEqual(self.warnings(old, new) + self.warnings(new, new), "")

    def test_a_replica_never_promotes_itself(self) -> None:
        trigger = self.folder / "trigger"
        trigger.touch()
        old, new = Server(self, "a"), Server(self, "b")
        old.create()
        old.as_owner("mkdir", old.data / "more settings")
        old.append("postgresql.conf", "recovery_target_timeline = current", "INCLUDE_DIR 'more settings' # of the last restore")
        old.append("more settings/a.conf", "include_if_exists = target")
        old.append("more settings/target", "  Recovery_Target = immediate")
        old.sql("ALTER SYSTEM SET recovery_target_action = promote")
        if old.version() < 16:
            old.sql(f"ALTER SYSTEM SET promote_trigger_file = '{trigger}'")
        self.succeeds(old, "on-leader")
        self.assertIn("turns recovery_target off", self.follow(new, old))
        self.hand_over(old, new)
        old.start()
        self.assertFalse(old.is_primary())
        new.sql("INSERT INTO writes VALUES (1)")
        self.follow(old, new)
        self.assertEqual(old.saved() + new.saved(), [])

    def hold_up_replay(self, statement: str, *settings: str) -> list[Server]:
        leader, replica = self.group(2, "max_standby_streaming_delay = -1", "max_connections = 6",
                                     "superuser_reserved_connections = 0", *settings)
        leader.sql("INSERT INTO writes VALUES (1), (2)")
        self.until("the rows", lambda: rows(replica) == ["1", "2"])
        report = self.enterContext(contextlib.closing(replica.connect()))
        report.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM writes")
        for each in "DELETE FROM writes WHERE id = 1", statement, "INSERT INTO writes VALUES (3)":
            leader.sql(each)
        self.until("the conflict", lambda: replica.processes("waiting"))
        return [leader, replica]

    def assert_takes_over(self, leader: Server, replica: Server) -> None:
        self.succeeds(leader, "on-demote")
        self.succeeds(replica, "on-leader")
        self.assertEqual(rows(replica), ["2", "3"])

    def test_a_lock_holds_up_the_replay_but_not_the_promotion(self) -> None:
        leader, replica = self.hold_up_replay("ALTER TABLE writes ADD COLUMN more int")
        self.until("a failing check", lambda: replica.hook("check", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value).returncode)
        self.refuses(replica, "on-follower", "a query holds up the replay", CONCLAVE_LEADER=leader.value)
        self.succeeds(replica, "check")
        self.assert_takes_over(leader, replica)

    def test_a_query_does_not_keep_a_replica_from_a_new_leader(self) -> None:
        leader, replica = self.hold_up_replay("VACUUM writes")
        self.succeeds(leader, "on-demote")
        self.succeeds(leader, "on-leader")
        self.assertIn("ends 1 sessions", self.follow(replica, leader))

    def test_a_snapshot_does_not_hold_up_the_promotion(self) -> None:
        self.assert_takes_over(*self.hold_up_replay("VACUUM writes", "track_activities = off"))

    def test_a_full_replica_is_promoted_despite_a_query(self) -> None:
        leader, replica = self.hold_up_replay("VACUUM writes")
        with self.assertRaisesRegex(OSError, "too many clients"):
            while True:
                self.enterContext(contextlib.closing(replica.connect()))
        self.assert_takes_over(leader, replica)

    def test_a_pause_of_the_replay_is_reported_and_left_alone(self) -> None:
        leader, replica = self.group(2)
        replica.sql("SELECT pg_wal_replay_pause()")
        leader.sql("INSERT INTO writes VALUES (1)")
        for hook in "check", "on-follower":
            self.refuses(replica, hook, "is paused", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)
        self.hand_over(leader, replica)
        self.assertEqual(rows(replica), ["1"])

    def test_the_operators_connection_options_outlast_a_term(self) -> None:
        first, second = self.group(2)
        second.sql("ALTER SYSTEM SET primary_conninfo = 'host=old user=x password=y application_name = ''the second'' sslmode=require'")
        self.refuses(second, "on-follower", "SSL", CONCLAVE_LEADER=first.value)
        second.sql("ALTER SYSTEM SET primary_conninfo = 'postgresql://x@old/db?application_name=the%20second&keepalives_idle=7'")
        self.hand_over(first, second)
        self.follow(first, second)
        self.hand_over(second, first)
        self.follow(second, first)
        self.assertEqual(first.sql("SELECT application_name FROM pg_stat_replication"), ["the second"])

    def test_a_clone_that_cannot_fit_is_begun_once(self) -> None:
        [leader], replica = self.group(1), Server(self, "b")
        replica.mount_disk(size_mb=150)
        filler = replica.folder / "filler"
        # The data alone is too large at first. Then it fits, but its WAL does not.
        for free_mb in 10, 30:
            with open(filler, "wb") as file:
                os.posix_fallocate(file.fileno(), 0, (150 - free_mb) << 20)
            self.assertRegex(replica.hook("on-follower", CONCLAVE_LEADER=leader.value).stderr, "(?s)clones.*no room")
            self.refuses(replica, "on-follower", "no room for a clone", CONCLAVE_LEADER=leader.value)
            self.assertFalse((replica.folder / "data.conclave/clone").exists())
        filler.unlink()
        self.follow(replica, leader)

    def test_a_detached_replica_acknowledges_nothing(self) -> None:
        leader, replica = self.group(2)
        self.succeeds(Server(self, "empty"), "on-detach")
        for trouble in signal.SIGCONT, signal.SIGSTOP:
            self.follow(replica, leader)
            replica.signal(trouble, "walreceiver")
            self.succeeds(replica, "on-detach")
            self.assertEqual(replica.processes("walreceiver"), [])
        self.succeeds(replica, "on-detach")
        before = self.position(replica)
        leader.sql("INSERT INTO writes VALUES (1)")
        self.until("a start", lambda: replica.pg_ctl("start"))
        self.assertEqual((self.position(replica), replica.sql("SHOW primary_conninfo")), (before, [""]))
        self.follow(replica, leader)

    def test_a_primary_that_nobody_can_reach(self) -> None:
        leader, replica = self.group(2)
        leader.append("postgresql.conf", "listen_addresses = '127.0.0.2'")
        self.assertTrue(leader.pg_ctl("restart"), self.recent())
        self.assertEqual(self.warnings(replica, leader), "leader-unreachable")
        for hook in "check", "on-leader":
            self.refuses(leader, hook, "refuses connections", CONCLAVE_ROLE="leader")
        # Behind NAT, a machine cannot connect to its own public address.
        self.succeeds(leader, "check", CONCLAVE_ROLE="leader", CONCLAVE_VALUE=f"127.0.0.1:{self.port()}")


class SlowWork(Hooks):
    def dirty_primary(self, count: int) -> list[Server]:
        flag = slow_disk(self)
        servers = self.group(count, "bgwriter_lru_maxpages = 0", "autovacuum = off")
        servers[0].sql("CREATE TABLE big (text text) WITH (fillfactor = 10);"
                       "INSERT INTO big SELECT repeat('x', 700) FROM generate_series(1, 700)")
        # This gives the recovery as many pages of WAL to read.
        servers[0].sql("SELECT pg_logical_emit_message(true, 'x', repeat('x', 700 * 8192))")
        flag.touch()
        return servers

    def test_a_hand_over_writes_the_pages_before_it_stops_the_writes(self) -> None:
        old, new = self.dirty_primary(2)
        self.succeeds(old, "before-hand-over")
        self.assertIn("progress", old.reports)
        self.assertTrue(old.is_primary())
        self.hand_over(old, new)
        self.assertRegex(old.server_log().rpartition("checkpoint starting: shutdown")[2], r"wrote \d\d? buffers")

    def test_a_long_last_checkpoint_is_not_killed(self) -> None:
        [server] = self.dirty_primary(1)
        self.assertNotIn("killed", self.succeeds(server, "on-demote", CONCLAVE_REASON="cut-off"))
        self.assertRaises(OSError, server.connect)
        self.assertNotIn("killed", self.succeeds(server, "on-demote", CONCLAVE_REASON="quit"))
        self.assertIn("progress", server.reports)
        self.until("a clean shutdown", lambda: "database system is shut down" in server.server_log())

    def test_a_long_recovery_is_not_interrupted(self) -> None:
        [server] = self.dirty_primary(1)
        server.signal(signal.SIGKILL, "walwriter")
        self.until("the recovery", lambda: "redo starts" in server.server_log())
        self.assertIn("is recovering", self.warnings(server, server))
        server.power_off()
        self.succeeds(server, "on-demote")
        self.assertTrue(server.pg_ctl("start", "-W"))
        self.until("the recovery", lambda: server.server_log().count("redo starts") == 2)
        self.assertIn("goes on recovering", self.succeeds(server, "on-demote"))
        self.succeeds(server, "on-leader")
        self.assertIn("progress", server.reports)
        self.assertEqual(server.server_log().count("redo starts"), 2)


class Archive(Hooks):
    def setUp(self) -> None:
        """The primary is three files behind, because archive_command fails while `obstacle` exists."""
        super().setUp()
        self.archive, self.obstacle = self.folder / "archive", self.folder / "obstacle"
        self.archive.mkdir()
        os.chown(self.archive, OWNER.pw_uid, OWNER.pw_gid)
        command = f"test ! -e {self.obstacle} && sleep 0.5 && test ! -e {self.archive}/%f && cp %p {self.archive}/%f"
        self.old, self.new = self.group(2, "archive_mode = on", f"archive_command = '{command}'")
        self.obstacle.touch()
        recycle_wal(self.old)
        self.until("the rows", lambda: rows(self.new) == rows(self.old))

    def assert_archive_is_whole(self) -> None:
        self.new.sql("INSERT INTO writes VALUES (1); SELECT pg_switch_wal()")
        self.until("the new timeline", lambda: list(self.archive.glob("00000002" + "?" * 16)))
        numbers = {int(file.name[16:], 16) for file in self.archive.glob("[0-9A-F]" * 24)}
        self.assertEqual(numbers, set(range(1, max(numbers) + 1)))
        self.assertEqual(len(numbers), len(list(self.archive.glob("[0-9A-F]" * 24))), "abandoned WAL was archived")
        self.assertEqual(self.warnings(self.new, self.new) + self.warnings(self.old, self.new), "")
        self.assertEqual(self.new.sql("SELECT slot_name FROM pg_replication_slots"), [])

    def fail_over(self) -> None:
        self.new.stop()
        recycle_wal(self.old)
        self.old.power_off()
        self.succeeds(self.new, "on-leader")
        self.assertIn("the archive may lack", self.warnings(self.new, self.new))

    def test_a_hand_over_leaves_no_gap(self) -> None:
        self.refuses(self.old, "before-hand-over", "would leave a gap")
        self.obstacle.unlink()
        self.hand_over(self.old, self.new)
        self.assertEqual(self.warnings(self.new, self.new), "")
        self.follow(self.old, self.new)
        self.assert_archive_is_whole()

    def test_a_former_primary_fills_the_gap(self) -> None:
        self.fail_over()
        self.obstacle.unlink()
        self.follow(self.old, self.new)
        self.assert_archive_is_whole()

    def test_a_gap_is_reported_until_the_operator_has_dealt_with_it(self) -> None:
        self.fail_over()
        self.follow(self.old, self.new)
        warning = self.warnings(self.old, self.new)
        self.assertIn("the archive has a gap from 00000001", warning)
        os.unlink(warning.rpartition("delete ")[2])
        self.assertEqual(self.warnings(self.old, self.new) + self.warnings(self.new, self.new), "")


class WithMonitor(Hooks):
    def monitor(self, server: Server) -> subprocess.Popen[str]:
        return self.enterContext(subprocess.Popen([HOOKS / "postgresql/monitor"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                  stderr=self.log, text=True, env=server.hook_environment()))

    def ask(self, monitor: subprocess.Popen[str], question: str) -> list[str]:
        """Returns the words of the answer. The lines before it are in `reports`."""
        deadline = threading.Timer(60, monitor.kill)
        deadline.start()
        self.addCleanup(deadline.cancel)
        print(question, file=monitor.stdin, flush=True)
        self.reports = []
        while (line := monitor.stdout.readline()) and line.split()[0] not in ("ok", "fail", "check"):
            self.reports.append(line)
        deadline.cancel()
        self.assertTrue(line, self.recent())
        return line.split()


class Switches(WithMonitor):
    MAX_LAG = 1 << 20

    def setUp(self) -> None:
        super().setUp()
        self.leader, self.replica = self.group(2, "archive_mode = on", "archive_command = true", "autovacuum = off")
        self.leader.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(self.replica) == ["1"])

    def lag(self) -> int:
        return self.position(self.leader) - self.position(self.replica)

    def test_a_replica_that_has_every_commit_is_not_behind(self) -> None:
        self.replica.stop()
        positions = [self.position(self.leader)]
        self.leader.sql("SELECT pg_switch_wal()")
        monitor = self.monitor(self.leader)
        positions += [int(self.ask(monitor, f"leader {self.leader.value}")[1]), self.position(self.leader)]
        self.succeeds(self.leader, "on-demote", CONCLAVE_REASON="unhealthy")
        self.until("the shutdown", lambda: not self.leader.processes("postgres"))
        positions.append(self.position(self.leader))
        self.assertEqual(positions, sorted(positions))
        self.assertLess(positions[-1] - self.position(self.replica), self.MAX_LAG)

    def test_a_commit_after_the_switch_counts(self) -> None:
        self.replica.stop()
        for statement in "SELECT pg_switch_wal()", "INSERT INTO writes VALUES (2)":
            self.leader.sql(statement)
        self.assertGreater(self.lag(), self.MAX_LAG)
        self.leader.power_off()
        self.assertGreater(self.lag(), self.MAX_LAG)

    def test_the_primary_is_never_behind_its_replica(self) -> None:
        self.leader.sql("SELECT pg_switch_wal()")
        self.until("the switch", lambda: self.position(self.replica) % (16 << 20) < 8192 and self.lag() >= 0)
        self.replica.stop()
        self.assertGreaterEqual(self.lag(), 0)
        self.replica.start()
        self.until("the replica", lambda: self.replica.follows(self.leader))
        self.leader.stop()
        self.assertEqual(self.lag(), 0)


class WithSlots(WithMonitor):
    def slots(self, server: Server) -> list[str]:
        return server.sql("SELECT slot_name FROM pg_replication_slots ORDER BY 1")

    def use_own_slots(self, *servers: Server) -> None:
        for server in servers:
            server.append("postgresql.conf", f"primary_slot_name = '{server.name}'")
            server.sql("SELECT pg_reload_conf()")
        for server in servers[1:]:
            self.follow(server, servers[0])


class Slots(WithSlots):
    def test_physical_slots_follow_the_primary_and_others_are_reported(self) -> None:
        old, new, third = self.group(3, "wal_level = logical")
        self.use_own_slots(old, new, third)
        old.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput'), pg_create_physical_replication_slot('backup', true)")
        self.assertEqual(self.warnings(old, old), "")
        self.hand_over(old, new)
        for server in third, old:
            self.follow(server, new)
        self.assertEqual((self.slots(new), self.slots(old)), (["a", "c"], ["backup", "feed"]))
        self.assertIn("keep WAL on this server: backup, feed;", self.warnings(old, new))

    def test_the_slot_of_a_replica_that_follows_late_is_dropped_too(self) -> None:
        old, new, third = self.group(3)
        self.use_own_slots(old, new, third)
        self.hand_over(old, new)
        for server in old, third:
            self.follow(server, new)
        monitor = self.monitor(old)
        self.until("the end of the slot", lambda: self.ask(monitor, f"follower {new.value}") and not self.slots(old))

    def test_a_slot_serves_one_replica_and_is_reported_when_that_is_gone(self) -> None:
        leader, first, second = self.group(3, "primary_slot_name = shared", "wal_keep_size = 0", "max_wal_size = 32MB",
                                           "min_wal_size = 32MB")
        self.assertIn("another server uses it", self.follow(second, leader))
        self.assertEqual(self.warnings(leader, leader), "")
        first.stop()
        recycle_wal(leader)
        self.assertIn("keep WAL on this server: shared;", self.warnings(leader, leader))

    def test_a_logical_consumer_that_never_confirms_does_not_hold_up_a_hand_over(self) -> None:
        old, new = self.group(2, "wal_level = logical")
        old.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
        consumer = self.start(PROGRAMS / "pg_recvlogical", "-h", self.folder, "-p", old.port, "-U", OWNER.pw_name, "-d", "postgres",
                              "--slot", "feed", "--start", "--no-loop", "--file", "-", output="changes")
        self.until("the consumer", lambda: old.answers("SELECT active FROM pg_replication_slots", "t"))
        consumer.send_signal(signal.SIGSTOP)
        old.sql("INSERT INTO writes VALUES (4711)")
        self.hand_over(old, new)
        self.assertIn("checkpoint starting: shutdown", old.server_log())
        consumer.send_signal(signal.SIGCONT)
        self.until("the change", lambda: "4711" in (self.folder / "changes").read_text())
        self.assertNotIn("is rewound", self.follow(old, new))


class FailoverSlots(WithSlots):
    def test_failover_slots_survive_a_hand_over_and_back(self) -> None:
        old, new = Server(self, "a"), Server(self, "b")
        old.create("wal_level = logical", "hot_standby_feedback = on")
        if old.version() < 17:
            self.skipTest("failover slots need PostgreSQL 17")
        old.append("postgresql.conf", "sync_replication_slots = on")
        self.succeeds(old, "on-leader")
        self.follow(new, old)
        self.use_own_slots(old, new)
        old.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput', failover => true)")

        def is_copied() -> bool:
            old.sql("SELECT pg_log_standby_snapshot()")
            with contextlib.suppress(Refused):
                old.sql("SELECT pg_replication_slot_advance('feed', pg_current_wal_lsn())")
            return new.answers("SELECT synced AND NOT temporary FROM pg_replication_slots WHERE slot_name = 'feed'", "t")

        for _ in range(2):
            self.until("the copy of the slot", is_copied)
            self.hand_over(old, new)
            self.follow(old, new)
            self.assertEqual(self.slots(new), [old.name, "feed"])
            self.assertEqual(self.warnings(old, new), "")
            old, new = new, old


class Monitor(WithMonitor):
    def test_one_session_answers_while_all_is_well(self) -> None:
        leader, replica = self.group(2, "max_connections = 5", "superuser_reserved_connections = 0")
        of_leader, of_replica = self.monitor(leader), self.monitor(replica)
        leads, follows = f"leader {leader.value}", f"follower {leader.value}"
        self.assertEqual([self.ask(of_leader, leads)[0], self.ask(of_replica, follows)[0]], ["ok", "ok"])
        for monitor, question in (of_leader, follows), (of_replica, leads), (of_replica, "follower $(x)"):
            self.assertEqual(self.ask(monitor, question)[0], "check")
        self.assertEqual(self.ask(of_replica, "none ")[0], "ok")

        leader.sql("INSERT INTO writes VALUES (1)")
        [written] = map(int, leader.sql("SELECT pg_current_wal_flush_lsn() - '0/0'"))
        with contextlib.ExitStack() as connections:
            with self.assertRaisesRegex(OSError, "too many clients"):
                while True:
                    connections.enter_context(contextlib.closing(leader.connect()))
            health, position = self.ask(of_leader, leads)
            self.assertEqual((health, int(position) >= written), ("ok", True))

        for title in "startup", "walreceiver", f"{PROGRAMS}/postgres":
            replica.signal(signal.SIGSTOP, title)
            self.until(f"a doubt about {title}", lambda: self.ask(of_replica, follows)[0] == "check")
            replica.signal(signal.SIGCONT, title)
            self.until("health", lambda: self.ask(of_replica, follows)[0] == "ok")

        leader.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'conclave'")
        self.assertEqual([self.ask(of_leader, leads)[0] for _ in range(2)], ["check", "ok"])
        self.assertTrue(leader.pg_ctl("stop", "-W", "-m", "smart"))
        self.until("the shutdown", lambda: self.ask(of_leader, leads) == ["check", "-"] and not leader.processes("postgres"))

    def test_a_stream_that_stays_silent_after_an_interruption_is_replaced(self) -> None:
        leader, replica = self.group(2)
        port = self.port()
        relayed = (PEERS / "socat", f"TCP-LISTEN:{port},bind=127.0.0.1,fork,reuseaddr", f"TCP:{leader.value}")
        relay, follows = self.start(*relayed), f"follower 127.0.0.1:{port}"
        self.until("the relay", lambda: replica.hook("on-follower", CONCLAVE_LEADER=f"127.0.0.1:{port}").returncode == 0)
        monitor = self.monitor(replica)
        self.until("health", lambda: self.ask(monitor, follows)[0] == "ok")

        # The relay's child keeps the present connection open, while new ones are refused.
        leader.signal(signal.SIGSTOP, "walsender")
        relay.kill()
        self.until("a doubt", lambda: self.ask(monitor, follows)[0] == "check")
        leader.sql("SET synchronous_commit = local; INSERT INTO writes VALUES (1)")
        self.start(*relayed)
        self.until("the row", lambda: self.ask(monitor, follows) and rows(replica) == ["1"])
        self.assertIn("the stream has stayed silent", self.recent())

    def test_the_leaders_monitor_renews_the_permit_but_not_after_a_demotion(self) -> None:
        [leader] = self.group(1)
        leader.power_off()
        monitor = self.monitor(leader)
        for question, may_start in ("none ", False), (f"none {leader.value}", False), (f"leader {leader.value}", True):
            self.ask(monitor, question)
            self.assertEqual(leader.pg_ctl("start"), may_start)
        self.assertTrue(leader.is_primary())
        self.succeeds(leader, "on-demote")
        self.ask(monitor, f"leader {leader.value}")
        leader.start()
        self.assertEqual(leader.sql("SELECT pg_is_in_recovery()"), ["t"])
