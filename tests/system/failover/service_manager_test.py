"""The hooks for PostgreSQL, on machines whose service manager starts the server again as soon as it has ended."""
import contextlib
import os
import threading
from collections.abc import Iterator

from hooks_test import Hooks, recycle_wal, rows
from server import PROGRAMS, Server

READ_WRITE = "database system is ready to accept connections"


class ServiceManager(Hooks):
    @contextlib.contextmanager
    def managed(self, server: Server, *options: str) -> Iterator[list[bool]]:
        """The list gets an element for each start that has ended."""
        is_over, starts = threading.Event(), []

        def restart() -> None:
            while not is_over.wait(0.02):
                starts.append(server.try_as_owner("sh", "-c", 'exec "$@" >> "$0" 2>&1', f"{server.data}.log",
                                                  PROGRAMS / "postgres", "-D", server.data, *options))

        thread = threading.Thread(target=restart)
        thread.start()
        try:
            yield starts
        finally:
            is_over.set()
            while thread.is_alive():
                server.power_off()
                thread.join(0.1)

    def assert_follows(self, server: Server, leader: Server, how: str) -> None:
        """The server is never a primary on the way, and ends up in its own directory."""
        before = server.server_log().count(READ_WRITE) if (server.folder / "data.log").exists() else 0
        with self.managed(server):
            self.assertIn(how, self.follow(server, leader))
            checkpointer = server.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")[0]
            self.assertTrue(server.data.samefile(f"/proc/{checkpointer}/cwd"))
        self.assertEqual(server.server_log().count(READ_WRITE), before)

    def test_a_rewind(self) -> None:
        old, new = self.diverge()
        self.assert_follows(old, new, "is rewound")
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_start_that_was_killed_has_left_the_lock_of_the_socket_empty(self) -> None:
        leader, replica = self.group(2)
        replica.power_off()
        replica.as_owner("touch", self.folder / f".s.PGSQL.{replica.port}.lock")
        self.follow(replica, leader)
        self.assertEqual(replica.sql("SELECT pg_is_in_recovery()"), ["t"])

    def test_a_clone_in_the_place_of_a_rewind(self) -> None:
        old, new = self.diverge("wal_keep_size = 0")
        recycle_wal(new)
        self.assert_follows(old, new, "clones")
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_clone_with_settings_that_would_promote_it(self) -> None:
        [leader] = self.group(1, "recovery_target = immediate", "recovery_target_action = promote")
        self.assert_follows(Server(self, "b"), leader, "turns recovery_target off")

    def test_a_hand_over_and_a_promotion_after_a_power_cut(self) -> None:
        old, new = self.group(2)
        with self.managed(old):
            self.succeeds(old, "before-hand-over")
            self.assertNotIn("is killed", self.succeeds(old, "on-demote", CONCLAVE_REASON="hand-over"))
            self.until("the standby", lambda: old.answers("SELECT pg_is_in_recovery()", "t"))
            self.succeeds(new, "on-leader")
            self.follow(old, new)
        self.assertEqual(old.saved(), [])
        new.power_off()
        with self.managed(new):
            self.succeeds(new, "on-leader")
            self.assertTrue(new.is_primary())

    def test_the_demotion_of_a_primary_that_has_no_guard(self) -> None:
        [server] = self.group(1)
        (server.data / "postmaster.opts").unlink()
        # This holds the demotion up between the shutdown and standby.signal, until the server is a primary again.
        programs = server.folder / "programs"
        programs.mkdir()
        (programs / "touch").write_text(f"#!/bin/sh\nuntil [ $(grep -c '{READ_WRITE}' {server.data}.log) = 2 ]; do sleep 0.02; done\n")
        (programs / "touch").chmod(0o755)
        with self.managed(server):
            # On a busy machine, the demotion may give the slow step up, and then fails.
            done = server.hook("on-demote", CONCLAVE_REASON="unhealthy", PATH=f"{programs}:{os.environ['PATH']}")
            if done.returncode != 0:
                self.succeeds(server, "on-demote")
            self.assertFalse(server.is_primary())
            self.until("the standby", lambda: server.answers("SELECT pg_is_in_recovery()", "t"))

    def test_a_replica_that_had_to_be_stopped_stays_detached(self) -> None:
        leader, replica = self.group(2)
        replica.stop()
        with self.managed(replica, "-c", f"primary_conninfo=host=127.0.0.1 port={leader.port}") as starts:
            self.until("the stream", lambda: replica.follows(leader))
            self.succeeds(replica, "on-detach")
            self.until("starts that fail", lambda: len(starts) > 3 or replica.follows(leader))
            self.assertFalse(replica.follows(leader))
        self.succeeds(replica, "on-demote")
        self.assertTrue(replica.pg_ctl("start", "-o", f"-c primary_conninfo='host=127.0.0.1 port={leader.port}'"))
        replica.stop()
        self.succeeds(replica, "on-detach")
        self.assertFalse(replica.pg_ctl("restart"))
        self.follow(replica, leader)

    def test_a_stopped_primary_without_a_guard_stays_down_although_the_leader_is_unreachable(self) -> None:
        [server] = self.group(1)
        server.stop()
        (server.data / "postmaster.opts").unlink()
        self.refuses(server, "on-follower", "cannot replicate", CONCLAVE_LEADER=f"127.0.0.1:{self.port()}")
        self.assertFalse(server.pg_ctl("start"))
        self.succeeds(server, "on-demote")
        server.start()
        self.assertEqual(server.sql("SELECT pg_is_in_recovery()"), ["t"])

    def test_a_former_primary_on_the_leaders_timeline_is_cloned_after_a_start_as_a_standby(self) -> None:
        old, copy = self.group(2)
        copy.stop()
        old.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(old, "on-demote")
        # Without these files, nothing shows that the copy needs a timeline of its own.
        for file in copy.data / "standby.signal", copy.data / "backup_label.old", copy.folder / "data.conclave/system-id":
            file.unlink()
        copy.start()
        self.succeeds(copy, "on-leader")
        copy.sql("INSERT INTO writes VALUES (2)")
        old.start()
        self.assert_follows(old, copy, "never been on this server's timeline")
        self.assertEqual(self.rows_in(old.saved()[0]), ["1"])

    def test_a_former_primary_that_was_made_a_standby_by_hand_is_not_cloned(self) -> None:
        old, new = self.group(2)
        self.hand_over(old, new)
        old.append("postgresql.auto.conf", f"primary_conninfo = 'host=127.0.0.1 port={new.port}'")
        old.start()
        new.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(old) == ["1"])
        self.assertNotIn("clones", self.follow(old, new))

    def test_nor_is_one_that_was_cloned_by_hand(self) -> None:
        leader, replica = self.group(2)
        self.succeeds(replica, "on-leader")
        self.succeeds(replica, "on-demote")
        replica.data.rename(replica.folder / "former")
        replica.as_owner(PROGRAMS / "pg_basebackup", "-h", "127.0.0.1", "-p", leader.port, "-c", "fast", "-N", "-R", "-D", replica.data)
        replica.append("postgresql.conf", f"port = {replica.port}")
        replica.start()
        self.assertNotIn("clones", self.follow(replica, leader))
