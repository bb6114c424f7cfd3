"""What the hooks for PostgreSQL tell the election about copies, the replay and crashes, and how they let a primary go on alone."""
import concurrent.futures
import contextlib
import os
import signal
import subprocess
from unittest import mock

from hooks_test import rows
from server import PROGRAMS, Server, slow_disk
from settings_test import WithMonitor

SYNCHRONOUS = "synchronous_standby_names = 'ANY 1 (walreceiver)'"


class WithCopies(WithMonitor):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, CONCLAVE_COPIES="2"))

    def warnings(self, server: Server, leader: Server) -> str:
        """With the number of copies."""
        super().warnings(server, leader)
        return "\n".join(server.reports)

    def lines(self, monitor: subprocess.Popen[str], role: str, leader: Server) -> list[str]:
        """Returns the report of one round, and last the first word of the answer."""
        health = self.ask(monitor, f"{role} {leader.value}")[0]
        return [line.strip() for line in self.reports if not line.startswith("watch-pid")] + [health]

    def change(self, server: Server, statement: str) -> None:
        with contextlib.closing(server.connect()) as session:
            for each in "SET synchronous_commit = local", statement, "SELECT pg_reload_conf()":
                session.query(each)

    def names(self, server: Server) -> str:
        return server.sql("SHOW synchronous_standby_names")[0]


class Copies(WithCopies):
    def test_every_way_to_commit_without_a_replica_is_reported(self) -> None:
        [leader] = self.group(1, SYNCHRONOUS)
        self.change(leader, "CREATE ROLE app LOGIN")
        monitor = self.monitor(leader)
        self.assertEqual(self.lines(monitor, "leader", leader), ["replay-lag 0", "copies 2", "acknowledgers 0", "ok"])

        def expect(count: int) -> None:
            self.until(f"{count} copies", lambda: f"copies {count}" in self.lines(monitor, "leader", leader))
            self.assertIn(f"copies {count}", self.warnings(leader, leader))
            self.assertEqual(any(line.startswith("warning") for line in leader.reports), count < 2)

        for target, setting in [("SYSTEM", "synchronous_standby_names = ''"), ("SYSTEM", "synchronous_commit = local"),
                                ("ROLE app", "synchronous_commit = 'FALSE'"), ("DATABASE template1", "synchronous_commit = off"),
                                ("DATABASE postgres", "synchronous_commit = 0")]:
            with self.subTest(target=target, setting=setting):
                self.change(leader, f"ALTER {target} SET {setting}")
                expect(1)
                # The monitor's next session begins under that setting.
                leader.sql("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'conclave'")
                expect(1)
                self.change(leader, f"ALTER {target} RESET ALL")
                expect(2)

        self.assertTrue(leader.pg_ctl("restart", "-o", "-c synchronous_commit=off"))
        expect(1)
        self.assertTrue(leader.pg_ctl("restart", "-o", "-c work_mem=5MB"))
        expect(2)
        # The hooks' own sessions do not see this line.
        leader.append("postgresql.conf", "synchronous_commit = off")
        self.change(leader, "ALTER DATABASE postgres SET synchronous_commit = on")
        expect(1)

    def test_the_setting_of_a_role_counts_only_while_replicas_are_missing(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        monitor = self.monitor(leader)
        self.change(leader, "CREATE ROLE batch LOGIN; ALTER ROLE batch SET synchronous_commit = off")
        self.until("a content report", lambda: self.lines(monitor, "leader", leader)[1:] == ["copies 2", "acknowledgers 1", "ok"])
        self.assertEqual(self.warnings(leader, leader), "copies 2\nacknowledgers 1")
        self.change(leader, "ALTER DATABASE postgres SET synchronous_commit = off")
        self.assertRegex(self.warnings(leader, leader), "^warning .*the database postgres.*\ncopies 2\n")
        self.change(leader, "ALTER DATABASE postgres RESET ALL")
        replica.stop()
        self.until("the end of the stream", lambda: not leader.processes("walsender"))
        self.assertRegex("\n".join(self.lines(monitor, "leader", leader)), "off for the role batch\ncopies 1\n")
        self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES="2")

    def test_a_crash_within_a_record_does_not_lower_the_position(self) -> None:
        leader, replica = self.group(2, "autovacuum = off", "wal_writer_delay = 10ms")
        leader.signal(signal.SIGSTOP, "background writer")
        with contextlib.closing(leader.connect()) as session:
            session.query("BEGIN; INSERT INTO writes SELECT generate_series(1, 1000)")
            # The last record spans many pages.
            session.query("SELECT pg_logical_emit_message(true, 'x', repeat('x', 100000))")
            torn = int(session.query("SELECT pg_current_wal_insert_lsn() - '0/0'")[0]) & -8192
            self.until("the torn record", lambda: replica.answers("SELECT pg_last_wal_receive_lsn() - '0/0'", str(torn)))
            positions = {int(self.ask(self.monitor(leader), f"leader {leader.value}")[1]), self.position(leader), self.position(replica)}
            for server in leader, replica:
                server.power_off()
                positions |= {self.position(server), int(self.ask(self.monitor(server), "none")[1])}
        self.succeeds(leader, "on-demote")
        leader.start()
        self.assertEqual(positions, {self.position(leader)})

    def test_a_last_record_that_ends_in_the_next_file_counts(self) -> None:
        [leader] = self.group(1, "autovacuum = off")
        leader.signal(signal.SIGSTOP, "background writer")
        end = leader.sql("SELECT pg_logical_emit_message(false, 'x', repeat('x', 17 << 20)) - '0/0'")[0]
        with contextlib.closing(leader.connect()) as session:
            leader.signal(signal.SIGSTOP, "walwriter")
            session.query("INSERT INTO writes VALUES (1)")
        leader.power_off()
        # This cuts the commit off.
        with open(leader.data / f"pg_wal/00000001{0:08X}{int(end) >> 24:08X}", "r+b") as file:
            file.seek(int(end) % (1 << 24))
            file.write(bytes(24))
        self.assertEqual(self.position(leader), int(end))

    def test_a_server_under_a_supervisor_has_not_crashed(self) -> None:
        [leader] = self.group(1)
        leader.stop()
        monitor = self.monitor(leader)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(leader.try_as_owner, PROGRAMS / "postgres", "-D", leader.data)
            try:
                self.until("the start", lambda: self.lines(monitor, "leader", leader)[-1] == "ok")
            finally:
                leader.signal(signal.SIGKILL, f"{PROGRAMS}/postgres")
        self.assertEqual(self.lines(monitor, "leader", leader), ["check"])

    def test_a_crash_is_not_reported_if_a_role_commits_without_a_replica(self) -> None:
        leader, _ = self.group(2, SYNCHRONOUS)
        self.change(leader, "CREATE ROLE batch LOGIN; ALTER ROLE batch SET synchronous_commit = local")
        monitor = self.monitor(leader)
        self.assertIn("copies 2", self.lines(monitor, "leader", leader))
        leader.signal(signal.SIGKILL, f"{PROGRAMS}/postgres")
        self.until("the crash", lambda: not leader.processes(f"{PROGRAMS}/postgres"))
        self.assertEqual(self.lines(monitor, "leader", leader), ["check"])

    def test_more_copies_count_only_when_commits_wait_for_them(self) -> None:
        [leader] = self.group(1)
        monitor = self.monitor(leader)
        self.assertIn("copies 1", self.lines(monitor, "leader", leader))
        leader.signal(signal.SIGSTOP, "checkpointer")
        self.change(leader, f"ALTER SYSTEM SET {SYNCHRONOUS}")
        self.until("the reload", lambda: self.names(leader))
        for _ in range(3):
            self.assertIn("copies 1", self.lines(monitor, "leader", leader))
        leader.signal(signal.SIGCONT, "checkpointer")
        self.until("two copies", lambda: "copies 2" in self.lines(monitor, "leader", leader))

    def test_only_a_killed_postmaster_has_crashed(self) -> None:
        [leader] = self.group(1, SYNCHRONOUS)
        monitor = self.monitor(leader)

        def restart() -> None:
            for mode in "smart", "fast", "immediate":
                self.assertTrue(leader.pg_ctl("restart", "-m", mode), self.recent())
            leader.signal(signal.SIGKILL, "walwriter")
            self.until("the recovery", lambda: "reinitializing" in leader.server_log() and leader.is_primary())
            self.assertTrue(leader.pg_ctl("stop", "-m", "immediate"))

        with concurrent.futures.ThreadPoolExecutor() as pool:
            restarts = pool.submit(restart)
            while not restarts.done():
                self.assertNotIn("crashed", self.lines(monitor, "leader", leader))
            restarts.result()
        self.refuses(leader, "check", "not running", CONCLAVE_ROLE="leader")
        self.assertNotIn("crashed", leader.reports)

        leader.start()
        self.lines(monitor, "leader", leader)
        self.assertIn(f"watch-pid {leader.processes(f'{PROGRAMS}/postgres')[0]}\n", self.reports)
        leader.signal(signal.SIGKILL, f"{PROGRAMS}/postgres")
        self.until("the crash", lambda: self.lines(monitor, "leader", leader)[-2:] == ["crashed", "fail"])
        self.succeeds(leader, "check", CONCLAVE_ROLE="none")


class Alone(WithCopies):
    def go_alone(self, leader: Server) -> None:
        self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES="1")
        # This rewrites the file.
        self.change(leader, "ALTER SYSTEM SET work_mem = '5MB'")
        self.assertEqual(self.names(leader), "")
        self.assertRegex(self.warnings(leader, leader), r"^acknowledgers \d\ncopies 1$")

    def test_only_a_replica_that_the_operator_has_named_counts(self) -> None:
        leader, replica = self.group(2, "synchronous_standby_names = 'ANY 1 (second)'")
        monitor = self.monitor(leader)
        self.go_alone(leader)
        self.assertIn("acknowledgers 0", self.lines(monitor, "leader", leader))
        replica.environment["PGAPPNAME"] = "Second"
        self.follow(replica, leader)
        self.until("the replica", lambda: "acknowledgers 1" in self.lines(monitor, "leader", leader))
        self.assertIn("acknowledgers 1", self.warnings(leader, leader))

    def test_the_server_decides_whether_it_goes_on_alone(self) -> None:
        [leader] = self.group(1, SYNCHRONOUS)
        monitor = self.monitor(leader)
        for statement in f"SET {SYNCHRONOUS}", "RESET ALL":
            self.go_alone(leader)
            self.assertEqual(self.lines(monitor, "leader", leader)[1:], ["acknowledgers 0", "copies 1", "ok"])
            self.change(leader, f"ALTER SYSTEM {statement}")
            self.until("two copies", lambda: "copies 2" in self.lines(monitor, "leader", leader))
            for report in "".join(self.reports), self.warnings(leader, leader):
                self.assertRegex(report, "warning does not go on alone any more.*\ncopies 2\nacknowledgers 0")
        self.go_alone(leader)
        (leader.folder / "data.conclave/alone").unlink()
        self.assertEqual(self.warnings(leader, leader), "acknowledgers 0\ncopies 1")
        self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES="2")
        self.assertEqual(self.warnings(leader, leader), "copies 2\nacknowledgers 0")

    def test_a_line_that_was_removed_without_a_reload_ends_on_order(self) -> None:
        [leader] = self.group(1, SYNCHRONOUS)
        self.go_alone(leader)
        (leader.data / "postgresql.auto.conf").write_text("")
        (leader.folder / "data.conclave/alone").unlink()
        self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES="2")
        self.assertEqual(self.names(leader), "ANY 1 (walreceiver)")

    def test_it_releases_the_commits_that_hang_and_ends_on_order(self) -> None:
        [leader] = self.group(1)
        self.change(leader, f"ALTER SYSTEM SET {SYNCHRONOUS}")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for row in 1, 2:
                self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES="2")
                commit = pool.submit(leader.sql, f"INSERT INTO writes VALUES ({row})")
                self.until("a commit that hangs", lambda: leader.processes("waiting for"))
                self.go_alone(leader)
                self.go_alone(leader)
                commit.result()
        self.assertEqual(rows(leader), ["1", "2"])
        self.succeeds(leader, "on-leader")
        self.assertEqual(self.warnings(leader, leader), "copies 2\nacknowledgers 0")

    def test_the_setting_neither_travels_nor_outlives_its_term(self) -> None:
        [old], new = self.group(1, SYNCHRONOUS), Server(self, "b")
        self.go_alone(old)
        self.follow(new, old)
        self.assertEqual(self.names(new), "ANY 1 (walreceiver)")
        self.refuses(new, "set-copies", "not running as the primary", CONCLAVE_WANTED_COPIES="1")
        new.stop()
        old.sql("INSERT INTO writes VALUES (1)")
        old.power_off()
        self.succeeds(new, "on-leader")
        self.go_alone(new)
        self.assertIn("is rewound", self.follow(old, new))
        self.assertEqual((self.names(old), self.warnings(old, new)), ("ANY 1 (walreceiver)", ""))
        new.power_off()
        self.succeeds(new, "on-leader")
        self.assertEqual(self.names(new), "ANY 1 (walreceiver)")

    def test_a_setting_that_does_not_take_effect_fails_the_hook(self) -> None:
        [leader] = self.group(1, SYNCHRONOUS)
        self.refuses(leader, "set-copies", "positive number", CONCLAVE_WANTED_COPIES="x")
        self.assertTrue(leader.pg_ctl("restart", "-o", "-c synchronous-standby-names=x"))
        self.assertIn("synchronous_standby_names is on the server's command line", self.warnings(leader, leader))
        self.refuses(leader, "set-copies", "command line", CONCLAVE_WANTED_COPIES="1")
        self.assertTrue(leader.pg_ctl("restart", "-o", "-c work_mem=5MB"))
        leader.append("postgresql.conf", "max_connections = 77")
        self.assertNotIn("warning", self.warnings(leader, leader))
        leader.append("postgresql.conf", "work_mem = = 5MB")
        self.assertRegex(self.warnings(leader, leader), r"postgresql.conf, line \d+: syntax error")
        self.refuses(leader, "set-copies", "syntax error", CONCLAVE_WANTED_COPIES="1")
        self.assertNotIn("synchronous", (leader.data / "postgresql.auto.conf").read_text().lower())


class Clocks(WithCopies):
    def pair(self, ahead_s: int, *settings: str) -> list[Server]:
        servers = [Server(self, name) for name in "ab"]
        servers[1].set_clock(ahead_s)
        return self.group(2, *settings, servers=servers)

    def test_a_replica_with_a_slow_clock_can_acknowledge(self) -> None:
        leader, _ = self.pair(-300, SYNCHRONOUS)
        monitor = self.monitor(leader)
        for copies in "2", "1":
            self.succeeds(leader, "set-copies", CONCLAVE_WANTED_COPIES=copies)
            self.assertIn("acknowledgers 1", self.lines(monitor, "leader", leader))
            self.assertIn("acknowledgers 1", self.warnings(leader, leader))

    def test_a_silent_replica_with_a_fast_clock_cannot(self) -> None:
        leader, replica = self.pair(300, SYNCHRONOUS, "wal_sender_timeout = 0")
        monitor = self.monitor(leader)
        for number, count in (signal.SIGSTOP, 0), (signal.SIGCONT, 1):
            replica.signal(number, "walreceiver")
            self.assertIn("copies 2", self.warnings(leader, leader))
            self.until("the monitor's count", lambda: f"acknowledgers {count}" in self.lines(monitor, "leader", leader))
            self.until("the check's count", lambda: f"acknowledgers {count}" in self.warnings(leader, leader))

    def test_a_query_that_holds_up_a_replica_with_a_slow_clock(self) -> None:
        leader, replica = self.pair(-3600, "max_standby_streaming_delay = -1")
        leader.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(replica) == ["1"])
        monitor = self.monitor(replica)
        with contextlib.closing(replica.connect()) as report:
            report.query("BEGIN; SELECT * FROM writes")
            leader.sql("ALTER TABLE writes ADD COLUMN more int")
            self.until("the monitor's doubt", lambda: self.lines(monitor, "follower", leader)[-1] == "check")
            self.refuses(replica, "check", "holds up the replay", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=leader.value)


class Replay(WithCopies):
    def lag(self, server: Server) -> int:
        self.position(server)
        return next(int(line.split()[1]) for line in server.reports if line.startswith("replay-lag"))

    def test_a_hand_over_waits_for_a_slow_replay(self) -> None:
        flag = slow_disk(self)
        leader, replica = self.group(2, "autovacuum = off")
        flag.touch()
        leader.sql("SELECT count(pg_logical_emit_message(true, 'x', repeat('x', 8192))) FROM generate_series(1, 500)")
        self.until("a lag", lambda: self.lag(replica) > 2 << 20)
        self.assertGreater(int(self.lines(self.monitor(replica), "follower", leader)[0].removeprefix("replay-lag ")), 0)
        self.succeeds(leader, "before-hand-over", CONCLAVE_SUCCESSOR=replica.value)
        self.assertLess(self.lag(replica), 1 << 20)
        self.assertEqual((leader.is_primary(), self.lag(leader)), (True, 0))

    def test_a_successor_that_does_not_catch_up_is_refused(self) -> None:
        leader, replica = self.group(2)
        replica.sql("SELECT pg_wal_replay_pause()")
        leader.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(leader, "before-hand-over", CONCLAVE_SUCCESSOR=replica.value)
        leader.sql("SELECT pg_logical_emit_message(true, 'x', repeat('x', 20 << 20))")
        self.until("a lag", lambda: self.lag(replica) > 20 << 20)
        # This user cannot ask the successor.
        self.refuses(leader, "before-hand-over", "does not catch up", CONCLAVE_SUCCESSOR=replica.value, PGUSER="absent")
        replica.power_off()
        self.assertGreater(self.lag(replica), 20 << 20)


class Effects(WithCopies):
    """A hook must not take a step for done because it has asked for it."""

    def assert_stays_detached(self, replica: Server) -> None:
        self.assertIn("stops the server", self.succeeds(replica, "on-detach"))
        self.assertEqual(replica.processes("postgres"), [])

    def test_a_syntax_error_that_makes_the_server_ignore_a_reload(self) -> None:
        old, new, replica = self.group(3)
        replica.append("postgresql.conf", "work_mem = = 5MB")
        self.assertIn("syntax error", "".join(self.lines(self.monitor(replica), "follower", old)))
        self.hand_over(old, new)
        self.refuses(replica, "on-follower", "syntax error", CONCLAVE_LEADER=new.value)
        self.assert_stays_detached(replica)

    def test_an_upstream_on_the_command_line(self) -> None:
        leader, replica = self.group(2)
        for mend in lambda server: self.follow(server, leader), self.assert_stays_detached:
            self.assertTrue(replica.pg_ctl("restart", "-o", f"-c primary_conninfo='host=127.0.0.1 port={leader.port}'"))
            self.until("the stream", lambda: replica.follows(leader))
            self.assertIn("primary_conninfo is on the server's command line", self.warnings(replica, leader))
            mend(replica)
        self.assertFalse(replica.pg_ctl("restart"))
        self.follow(replica, leader)
        self.assertNotIn("command line", self.warnings(replica, leader))

    def test_a_line_that_follows_the_hooks_own_does_not_undo_a_detach(self) -> None:
        leader, replica = self.group(2)
        self.succeeds(replica, "on-detach")
        replica.append("postgresql.auto.conf", f"Primary_Conninfo = 'host=127.0.0.1 port={leader.port}'")
        replica.sql("SELECT pg_reload_conf()")
        self.until("the stream", lambda: replica.follows(leader))
        self.succeeds(replica, "on-detach")
        self.assertEqual((replica.sql("SHOW primary_conninfo"), replica.processes("walreceiver")), ([""], []))

    def test_a_logical_slot_of_the_same_name_is_not_taken_for_the_replicas(self) -> None:
        leader, replica = self.group(2, "wal_level = logical")
        leader.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
        replica.append("postgresql.conf", "primary_slot_name = feed")
        self.assertIn("streams without the slot", self.follow(replica, leader))

    def test_a_running_replica_that_is_ahead_is_not_pointed_at_the_new_leader(self) -> None:
        """It has received a commit that it has not replayed. PostgreSQL itself would drop that commit without a word."""
        old, new, ahead = self.group(3)
        new.stop()
        ahead.sql("SELECT pg_wal_replay_pause()")
        old.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(old, "on-demote")
        self.succeeds(new, "on-leader")
        self.assertIn("is rewound", self.follow(ahead, new))
        self.assertEqual(self.rows_in(ahead.saved()[0]), ["1"])


class Adoption(WithCopies):
    def test_a_primary_in_use_keeps_its_sessions_and_a_replica_that_is_left_out_is_reported(self) -> None:
        leader, replica = Server(self, "a"), Server(self, "b")
        leader.create()
        replica.as_owner(PROGRAMS / "pg_basebackup", "-d", f"host=127.0.0.1 port={leader.port} application_name='the second'",
                         "-c", "fast", "-N", "-R", "-D", replica.data)
        replica.append("postgresql.conf", f"port = {replica.port}")
        replica.start()
        with contextlib.closing(leader.connect()) as application:
            self.succeeds(leader, "on-leader")
            self.follow(replica, leader)
            application.query("INSERT INTO writes VALUES (1)")
            monitor = self.monitor(replica)
            for names, is_left_out in ("ANY 1 (walreceiver)", True), ('ANY 1 (walreceiver, "The Second")', False):
                for server in leader, replica:
                    self.change(server, f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
                self.until("the report", lambda: ('lacks its name "the second"' in "".join(self.lines(monitor, "follower", leader))) == is_left_out)
                self.assertEqual("lacks its name" in self.warnings(replica, leader), is_left_out)
            application.query("INSERT INTO writes VALUES (2)")
        self.assertEqual(replica.saved(), [])
