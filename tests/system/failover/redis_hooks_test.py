"""The hooks for Redis lose no data, whoever has come to lead and however Redis is set up."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import threading
from collections.abc import Iterator

from redis_rig import AS_IN_THE_MANUAL, HOOKS, RedisRig
from rig import PEERS

APPEND_ONLY = ("appendonly yes", "appendfsync always")
HISTORIES = r"^((former-)?history \w+\n)+"


class Follow(RedisRig):
    def test_a_broken_link_fails_the_check_only_while_the_master_is_there(self) -> None:
        master, replica = self.redis(), self.redis()
        leader = f"127.0.0.1:{master}"
        self.follow(replica, master)
        self.ask(replica, "config", "set", "masteruser", "unknown")
        self.ask(replica, "config", "set", "masterauth", "wrong")
        self.ask(replica, "client", "kill", "type", "master")
        self.until("a failed check", lambda: self.hook("check", replica, "follower", leader) == 1)
        self.assertIn("masterauth", self.recent())
        for end in ("replicaof", "127.0.0.1", 0), ("shutdown",):
            self.ask(master, *end)
            self.assertEqual(self.hook("check", replica, "follower", leader), 0)

    def test_the_check_knows_the_role_and_the_leader_must_be_an_address(self) -> None:
        master, replica = self.redis(), self.redis()
        leader = f"127.0.0.1:{master}"
        for value in "no one", "-x:1", "127.0.0.1:1 2", "":
            self.assertEqual(self.hook("on-follower", replica, leader=value), 1)
        self.assertEqual(self.recent().count("must be HOST:PORT"), 4)
        self.assertEqual(self.hook("check", replica, "follower", leader), 1)
        self.follow(replica, master)
        self.assertEqual([self.hook("check", replica, role, leader) for role in ("none", "follower", "leader")], [0, 0, 1])
        self.assertEqual([self.hook(name, master, "leader", leader) for name in ("check", "on-leader", "check")], [1, 0, 0])

    def test_a_redis_that_has_restarted_since_its_position_was_read_is_not_promoted(self) -> None:
        port = self.redis(AS_IN_THE_MANUAL)
        for is_read_again in False, True:
            self.succeed("priority-from", port)
            self.crash(port)
            self.boot(port)
            if is_read_again:
                self.succeed("priority-from", port)
            else:
                self.assertEqual(self.hook("on-leader", port), 1)
                self.assertIn("has restarted since its position was read", self.reported)
                self.assertEqual(self.info(port)["role"], "slave")
            self.succeed("on-leader", port)

    @contextlib.contextmanager
    def held(self, name: str, port: int, note: str, **variables: str) -> Iterator["subprocess.Popen[bytes]"]:
        """The hook stops where it removes that note, because the removal is a program that waits."""
        (self.folder / "notes").mkdir(exist_ok=True)
        (self.folder / f"notes/127.0.0.1_{port}.{note}").touch()
        (self.folder / "bin/rm").write_text(f"#!/bin/sh\ncd {self.folder}; touch waits; until [ -e go ]; do sleep 0.05; done\n")
        (self.folder / "bin/rm").chmod(0o755)
        with subprocess.Popen([HOOKS / name], env=self.environment(port, **variables), stdout=self.log, stderr=self.log) as hook:
            try:
                self.until("the hook", (self.folder / "waits").exists)
                yield hook
            finally:
                (self.folder / "go").touch()

    def test_a_redis_that_restarts_during_its_promotion_is_not_taken_for_promoted(self) -> None:
        port = self.redis(AS_IN_THE_MANUAL)
        with self.held("on-leader", port, "promoted") as hook:
            self.crash(port)
            self.boot(port)
        self.assertEqual((hook.returncode, self.info(port)["role"]), (1, "slave"))
        self.assertIn("during the promotion", self.recent())

    def test_a_redis_that_restarts_after_its_data_were_judged_does_not_follow(self) -> None:
        port = self.redis(AS_IN_THE_MANUAL)
        with self.held("on-follower", port, "names", CONCLAVE_LEADER=f"127.0.0.1:{self.redis()}") as hook:
            self.crash(port)
            self.boot(port)
        self.assertEqual((hook.returncode, self.info(port)["master_port"]), (1, "0"))

    def test_a_closed_connection_is_not_taken_for_a_restart(self) -> None:
        port = self.redis(AS_IN_THE_MANUAL)
        with self.held("on-leader", port, "promoted") as hook:
            self.ask(port, "client", "kill", "type", "normal")
        self.assertEqual((hook.returncode, self.info(port)["role"]), (0, "master"))

    def test_an_empty_leader_does_not_cost_the_data(self) -> None:
        full, empty = self.former_master(), self.redis()
        self.ask(full, "set", "k", "precious")
        [copy] = self.follow(full, empty)
        self.assertEqual(self.ask(self.redis(dump=copy), "get", "k"), "precious")

    def test_a_master_saves_anew_and_for_the_readers_of_its_dump_only(self) -> None:
        self.addCleanup(os.umask, os.umask(0o077))
        full, empty = self.former_master(), self.redis()
        os.umask(0o022)
        self.ask(full, "set", "k", "early")
        # As if a hook had been ended after its copy.
        history = self.info(full)["master_replid"]
        (self.folder / str(full) / f"dump.rdb.saved-{history}-1").touch()
        self.ask(full, "set", "k", "late")
        # An IPv6 address stands in brackets.
        [copy] = self.follow(full, empty, "[127.0.0.1]")
        self.assertEqual(copy.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.ask(self.redis(dump=copy), "get", "k"), "late")

    def test_only_a_replica_that_is_ahead_of_its_new_leader_makes_a_copy(self) -> None:
        master, successor, even, ahead = (self.redis() for _ in range(4))
        for replica in successor, even, ahead:
            self.assertEqual(self.follow(replica, master), [])
        self.ask(master, "set", "k", "1")
        for replica in successor, even:
            self.until("the write", lambda: self.ask(replica, "get", "k") == "1")
        self.assertEqual(self.follow(even, master), [])
        self.ask(even, "replicaof", "127.0.0.1", 0)
        self.ask(successor, "replicaof", "no", "one")
        self.ask(master, "set", "k", "2")
        self.until("the late write", lambda: self.ask(ahead, "get", "k") == "2")

        self.assertEqual(self.follow(even, successor), [])
        [copy] = self.follow(ahead, successor)
        self.assertEqual(self.ask(self.redis(dump=copy), "get", "k"), "2")

    def test_a_server_in_a_container_saves_its_data_once_and_follows(self) -> None:
        self.variables["REDISCLI_AUTH"] = "secret"
        leader = self.redis("requirepass secret")
        port = self.former_master(f"dir {self.folder}/volume", "requirepass secret", enter=self.container())
        self.ask(port, "set", "k", "precious")
        self.succeed("on-demote", port)
        # The first attempt is ended while it waits for a link that lacks masterauth.
        with subprocess.Popen([HOOKS / "on-follower"], env=self.environment(port, CONCLAVE_LEADER=f"127.0.0.1:{leader}"),
                              stdout=self.log, stderr=self.log) as attempt:
            self.until("the attempt", lambda: self.info(port).get("master_port") == str(leader))
            attempt.terminate()
        self.ask(port, "replicaof", "127.0.0.1", 0)
        self.ask(port, "config", "set", "masterauth", "secret")
        [copy] = self.follow(port, leader)
        self.assertEqual(copy.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.ask(self.redis("requirepass secret", dump=copy), "get", "k"), "precious")

    def test_a_replica_leaves_a_master_that_has_restarted_empty(self) -> None:
        master, replica = self.redis(), self.redis()
        self.ask(master, "set", "k", "precious")
        self.follow(replica, master)
        self.crash(master)
        with open(self.folder / str(master) / "redis.conf", "a") as configuration:
            configuration.write("repl-diskless-sync yes\nrepl-diskless-sync-delay 600\n")
        self.boot(master)
        self.assertEqual(self.hook("check", replica, "follower", master), 1)
        self.assertEqual((self.info(replica)["master_port"], self.ask(replica, "get", "k")), ("0", "precious"))

    def test_a_replica_saves_its_data_if_a_leader_that_has_lost_some_is_promoted_again(self) -> None:
        for has_dump in False, True:
            master, replica = self.site(2)
            self.fill(master, 1, "old")
            if has_dump:
                self.ask(master, "save")
            self.fill(master, 5)
            self.catch_up(replica, master)
            self.crash(master)
            self.boot(master)
            for _ in range(2):
                self.succeed("check", replica, "follower", master)
            self.succeed("on-leader", master)
            self.assertEqual(self.hook("check", replica, "follower", master), 1)
            [copy] = self.follow(replica, master)
            self.assertEqual(self.ask(self.redis(dump=copy), "dbsize"), "6")

    def test_a_detached_replica_keeps_its_position_and_gets_no_more(self) -> None:
        master, replica, other = self.site(3)
        self.fill(master, 5)
        self.catch_up(replica, master)
        before = self.position(replica)
        for _ in range(2):
            self.succeed("on-detach", replica)
        self.fill(master, 5, "late")
        self.catch_up(other, master)
        self.assertEqual((self.position(replica), self.ask(replica, "dbsize")), (before, "5"))
        self.assertEqual(self.follow(replica, master), [])
        self.crash(replica)
        for name in "on-detach", "on-demote":
            self.succeed(name, replica)


class Restarts(RedisRig):
    def restart(self, port: int, enter: tuple[str, ...] = ()) -> int:
        self.crash(port)
        self.boot(port, enter)
        return self.position(port)

    def children(self, port: int) -> list[int]:
        pid = self.servers[port].pid
        return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]

    def begin_rewrite(self, port: int) -> None:
        """Redis only schedules a rewrite while it has another child, such as that of a replica's full synchronization."""
        self.ask(port, "bgrewriteaof")
        self.until("the start of the rewrite", lambda: self.info(port)["aof_rewrite_scheduled"] == "0")

    def is_noted(self, monitor: "subprocess.Popen[str]") -> bool:
        reported = self.round(monitor, "leader").split()[-1]
        return any(note.read_text().split()[1:2] == [reported] for note in self.folder.rglob("*.conclave"))

    def settle(self, port: int) -> int:
        """Waits for the end of a rewrite, and lets the hook note the position."""
        self.until("the rewrite", lambda: {self.info(port)[f"aof_rewrite_{state}"] for state in ("in_progress", "scheduled")} == {"0"})
        return self.position(port)

    def test_an_append_only_file_keeps_the_position_and_the_writes_after_the_last_note(self) -> None:
        for settings in (), ("aof-use-rdb-preamble no", "appendfilename other.aof"):
            master, replica = self.site(2, *APPEND_ONLY, *settings)
            self.ask(master, "publish", "channel", "not in the file" * 1000)
            self.fill(master, 10, "old")
            self.catch_up(replica, master)
            self.settle(replica)
            noted = self.settle(master)
            self.fill(master, 20)
            self.catch_up(replica, master)
            offset = int(self.info(master)["master_repl_offset"])
            self.assertGreater(offset, noted)
            self.assertEqual(self.restart(replica), offset)
            self.assertEqual(self.restart(replica), offset)
            self.assertEqual(self.follow(replica, master), [], "the leader has all its data")
            self.crash(replica)
            self.assertEqual(self.restart(master), offset)
            # The position must not fall after the promotion. A term without replicas has added no data.
            self.succeed("on-leader", master)
            self.assertLessEqual(self.position(master), max(1, int(self.info(master)["master_repl_offset"])))
            self.succeed("on-demote", master)
            self.assertEqual(self.position(master), offset)

    def test_a_rewrite_of_the_file_does_not_lose_the_position(self) -> None:
        master, _ = self.site(2, *APPEND_ONLY)
        self.fill(master, 50)
        noted = self.settle(master)
        started = int(self.ask(master, "time").split()[0])
        self.until("another second", lambda: int(self.ask(master, "time").split()[0]) > started)
        self.begin_rewrite(master)
        self.until("the rewrite", lambda: self.info(master)["aof_rewrite_in_progress"] == "0")
        self.assertEqual(self.restart(master), noted)

    def test_a_crash_during_a_rewrite_or_just_after_it_loses_no_position(self) -> None:
        for is_finished in False, True:
            master, _ = self.site(2, *APPEND_ONLY)
            self.fill(master, 10, "old")
            self.settle(master)
            self.ask(master, "config", "set", "rdb-key-save-delay", 100_000 if is_finished else 60_000_000)
            self.begin_rewrite(master)
            held = self.children(master) if is_finished else []
            for child in held:
                os.kill(child, signal.SIGSTOP)
            self.fill(master, 10)
            self.ask(master, "publish", "channel", "not in the file" * 100)
            reported = self.position(master)
            state = self.info(master)
            for child in held:
                os.kill(child, signal.SIGCONT)
            if is_finished:
                self.until("the rewrite", lambda port=master: self.info(port)["aof_rewrite_in_progress"] == "0")
            # Otherwise the shutdown would ask the replica for its offset, which moves the offset that Redis 8 keeps.
            self.ask(master, "shutdown", "nosave", *(["now"] if "aof_rewrites" in state else []))
            position = self.restart(master)
            if "aof_rewrites" in state:
                self.assertEqual(position, reported)
            self.assertLessEqual(position, reported + 23, "a new file begins with a SELECT")

    def test_a_power_cut_just_after_a_rewrite_claims_no_write_that_it_has_lost(self) -> None:
        master, _ = self.site(2, *APPEND_ONLY)
        if "aof_rewrites" not in self.info(master):
            self.skipTest("this Redis syncs the writes of a rewrite before it ends")
        # The second round begins with a base file that Redis counts.
        for name in "first", "second":
            self.fill(master, 10, name)
            self.until("the end of the dump that set-copies has begun", lambda: not self.children(master))
            self.ask(master, "config", "set", "rdb-key-save-delay", 100_000)
            self.begin_rewrite(master)
            held = self.children(master)
            for child in held:
                os.kill(child, signal.SIGSTOP)
            self.fill(master, 5, "synced")
            state = self.info(master)
            newest = max((self.folder / str(master)).rglob("*.incr.aof"), key=lambda path: int(path.name.split(".")[-3]))
            synced_bytes = newest.stat().st_size
            self.fill(master, 5, f"lost-{name}")
            self.assertGreater(self.position(master), int(state["master_repl_offset"]))
            for child in held:
                os.kill(child, signal.SIGCONT)
            self.until("the rewrite", lambda: self.info(master)["aof_rewrite_in_progress"] == "0")
            self.crash(master)
            os.truncate(newest, synced_bytes)
            position, kept = self.restart(master), int(state["master_repl_offset"])
            # Redis 8 finds its own offset, in which it counts the SELECT that begins the file.
            self.assertEqual(position, max(kept, int(self.info(master)["master_repl_offset"])))
            self.assertLessEqual(position, kept + 23)
            self.assertEqual(self.ask(master, "keys", "lost*"), "")
            for hook in "on-leader", "set-copies":
                self.succeed(hook, master, CONCLAVE_WANTED_COPIES="1")

    def test_a_lone_master_keeps_its_position_through_a_rewrite_that_no_check_sees(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, *APPEND_ONLY)
        for hook in "on-leader", "set-copies":
            self.succeed(hook, master, CONCLAVE_WANTED_COPIES="1")
        monitor = self.monitor(master)
        for _ in range(2):
            self.fill(master, 10)
            self.until("a note", lambda: self.is_noted(monitor))
        offset = int(self.info(master)["master_repl_offset"])
        started = int(self.ask(master, "time").split()[0])
        self.until("another second", lambda: int(self.ask(master, "time").split()[0]) > started)
        self.begin_rewrite(master)
        self.until("the rewrite", lambda: {self.info(master)[f"aof_rewrite_{state}"] for state in ("in_progress", "scheduled")} == {"0"})
        self.assertEqual(self.restart(master), offset)

    def test_a_lone_master_keeps_its_position_through_a_crash_during_a_rewrite(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, *APPEND_ONLY)
        for hook in "on-leader", "set-copies":
            self.succeed(hook, master, CONCLAVE_WANTED_COPIES="1")
        monitor = self.monitor(master)
        self.fill(master, 10, "old")
        self.until("the end of the dump that set-copies has begun", lambda: not self.children(master))
        self.ask(master, "config", "set", "rdb-key-save-delay", 60_000_000)
        self.begin_rewrite(master)
        for _ in range(2):
            self.round(monitor, "leader")
            self.fill(master, 10)
            self.ask(master, "publish", "channel", "not in the file")
        self.until("a note", lambda: self.is_noted(monitor))
        offset = int(self.info(master)["master_repl_offset"])
        self.ask(master, "shutdown", "nosave")
        self.assertEqual(self.restart(master), offset)

    def test_a_lone_master_in_a_container_asks_for_its_directory(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, *APPEND_ONLY, f"dir {self.folder}/volume", enter=self.container())
        for hook in "on-leader", "set-copies":
            self.succeed(hook, master, CONCLAVE_WANTED_COPIES="1")
        self.assertEqual("set REDIS_DIR" in self.round(self.monitor(master), "leader"), "aof_rewrites" in self.info(master))
        self.assertNotIn("REDIS_DIR", self.round(self.monitor(master, REDIS_DIR=str(self.folder / "disk")), "leader"))

    def test_a_crash_before_the_file_has_caught_up_claims_no_write_that_it_lacks(self) -> None:
        master, _ = self.site(2, *APPEND_ONLY)
        self.fill(master, 10, "old")
        on_disk = self.settle(master)
        self.ask(master, "config", "set", "appendonly", "no")
        self.fill(master, 10)
        for name, value in ("rdb-key-save-delay", 60_000_000), ("appendonly", "yes"):
            self.ask(master, "config", "set", name, value)
        self.assertGreater(self.position(master), on_disk)
        monitor = self.monitor(master)
        for _ in range(3):
            self.fill(master, 10)
            self.round(monitor, "leader")
        # Redis refuses to shut down now, and its child would outlive it.
        for child in self.children(master):
            self.addCleanup(os.kill, child, signal.SIGKILL)
        self.assertEqual((self.restart(master), self.ask(master, "dbsize")), (on_disk, "10"))

    def test_a_server_that_has_lost_data_does_not_claim_its_old_position(self) -> None:
        master, _ = self.site(2, *APPEND_ONLY)
        folder = self.folder / str(master)
        self.fill(master, 10, "old")
        early = self.settle(master)
        shutil.copytree(folder, self.folder / "backup", ignore=shutil.ignore_patterns("*.conclave"))
        self.fill(master, 50)
        self.ask(master, "publish", "channel", "this needs a new note")
        late = self.settle(master)
        self.crash(master)
        shutil.copytree(self.folder / "backup", folder, dirs_exist_ok=True)
        self.assertAlmostEqual(self.restart(master), early, delta=(late - early) // 50)
        self.crash(master)
        for path in folder.rglob("appendonly.aof*"):
            if path.suffix != ".conclave":
                path.unlink()
        self.assertEqual(self.restart(master), 0)

    def test_a_backup_that_is_younger_than_the_file_is_not_taken_for_a_rewrite(self) -> None:
        master, _ = self.site(2, *APPEND_ONLY)
        self.fill(master, 10, "old")
        started = int(self.ask(master, "time").split()[0])
        self.until("another second", lambda: int(self.ask(master, "time").split()[0]) > started)
        self.assertEqual(self.ask(master, "save"), "OK")
        self.fill(master, 50)
        late = self.settle(master)
        self.crash(master)
        folder = self.folder / str(master)
        for base in folder.glob("appendonlydir/*.base.rdb"):
            shutil.copy(folder / "dump.rdb", base)
            next(base.parent.glob("*.incr.aof")).write_text("")
        position = self.restart(master)
        # Redis 6.2 has no such files, and so has kept everything.
        self.assertEqual(position, 1 if self.ask(master, "dbsize") == "10" else late)

    def test_a_server_in_a_container_keeps_its_position(self) -> None:
        master, _ = self.site(2)
        port = self.redis(AS_IN_THE_MANUAL, *APPEND_ONLY, f"dir {self.folder}/volume", enter=self.container())
        self.follow(port, master)
        self.fill(master, 1)
        self.catch_up(port, master)
        self.settle(port)
        self.fill(master, 10)
        self.catch_up(port, master)
        self.assertEqual(self.restart(port, self.container()), self.position(master))

    def test_data_without_a_position_beats_no_data(self) -> None:
        full, empty = self.redis(*APPEND_ONLY), self.redis(*APPEND_ONLY)
        self.ask(full, "set", "k", "precious")
        self.assertGreater(self.restart(full), self.restart(empty))

    def test_a_master_boots_as_a_replica_after_config_rewrite(self) -> None:
        master, _ = self.site(2)
        monitor = self.monitor(master)
        for look in lambda: self.round(monitor, "leader"), lambda: self.succeed("check", master, "leader"):
            self.round(monitor, "leader")
            self.assertEqual(self.ask(master, "config", "rewrite"), "OK")
            for _ in range(2):
                look()
            self.assertEqual((self.folder / str(master) / "redis.conf").read_text().count(AS_IN_THE_MANUAL), 1)
        self.restart(master)
        self.assertEqual(self.info(master)["role"], "slave")

    def test_a_replica_boots_without_a_master_after_config_rewrite(self) -> None:
        master = self.redis()
        leader = f"127.0.0.1:{master}"
        (self.folder / "failover.conf").write_text(AS_IN_THE_MANUAL + "\n")
        for line in AS_IN_THE_MANUAL, f"include {self.folder}/failover.conf":
            replica = self.redis(line)
            self.follow(replica, master)
            for _ in range(2):
                self.assertEqual(self.ask(replica, "config", "rewrite"), "OK")
                for _ in range(2):
                    self.assertEqual(self.hook("check", replica, "follower", leader), 0)
            self.assertEqual((self.folder / str(replica) / "redis.conf").read_text().count(AS_IN_THE_MANUAL), 1)
            self.restart(replica)
            self.assertEqual(self.info(replica)["master_port"], "0")

    def test_a_configuration_that_includes_the_line_is_left_alone(self) -> None:
        (self.folder / "failover.conf").write_text(AS_IN_THE_MANUAL + "\n")
        port = self.redis(f"include {self.folder}/failover.conf")
        self.succeed("on-leader", port)
        self.ask(port, "config", "rewrite")
        self.succeed("check", port, "leader")
        self.assertNotIn("replicaof", (self.folder / str(port) / "redis.conf").read_text())
        self.restart(port)
        self.assertEqual(self.info(port)["role"], "slave")

    def test_the_check_recognizes_a_restarted_master_whatever_its_settings(self) -> None:
        port = self.redis("min-replicas-to-write 1")
        self.succeed("on-leader", port)
        self.succeed("check", port, "leader")
        # Earlier hooks left no note of a promotion.
        self.succeed("check", port, "leader", REDIS_NOTES=str(self.folder / "none"))
        configuration = self.folder / str(port) / "redis.conf"
        configuration.write_text(configuration.read_text().replace(AS_IN_THE_MANUAL, ""))
        self.restart(port)
        self.assertEqual(self.hook("check", port, "leader"), 1)
        self.assertIn("has restarted", self.reported)


class Eligibility(RedisRig):
    def with_keys(self, *settings: str) -> int:
        port = self.redis(*settings)
        self.fill(port, 3)
        return port

    def test_an_unused_leader_yields_to_a_server_with_keys(self) -> None:
        empty, replica = self.site(2)
        self.ask(empty, "publish", "channel", "this moves the offset")
        full = self.with_keys()
        self.succeed("on-follower", full, leader=empty)
        self.assertIn("READONLY", self.ask(empty, "set", "k", 1))
        self.assertEqual(self.hook("check", empty, "leader"), 1)
        self.assertIn("crashed\n", self.reported)
        self.succeed("check", full, "follower", empty)
        self.assertGreater(self.position(full), max(self.position(empty), self.position(replica)))
        self.assertRegex(self.round(self.monitor(full), "none"), f"ok {self.position(full)}$")
        self.succeed("on-leader", full)
        self.assertEqual((self.follow(empty, full), self.ask(empty, "dbsize")), ([], "3"))
        self.assertEqual(self.position(full), max(1, int(self.info(full)["master_repl_offset"])))

    def test_it_also_yields_to_a_server_of_an_earlier_election(self) -> None:
        for variables in {"CONCLAVE_FENCE": "1"}, {"CONCLAVE_ELECTION_NAME": "other"}:
            full, empty = self.former_master(), self.redis()
            self.fill(full, 3)
            self.succeed("on-follower", full, leader=empty, **variables)
            self.assertEqual((self.info(empty)["role"], self.ask(full, "dbsize")), ("slave", "3"))

    def test_a_new_server_keeps_its_keys_if_it_cannot_replace_the_leader(self) -> None:
        for commands, variables in ((["set k 1"], {}), (["set k 1", "flushall"], {}), ([], {"CONCLAVE_NEVER_LEAD": "1"})):
            leader, full = self.former_master(), self.with_keys()
            for command in commands:
                self.ask(leader, *command.split())
            self.assertEqual(self.hook("on-follower", full, leader=leader, **variables), 1)
            self.assertIn(f"REPLICAOF 127.0.0.1 {leader}", self.reported)
            self.assertEqual((self.info(leader)["role"], self.ask(full, "dbsize"), self.position(full)), ("master", "3", 0))
        self.ask(full, "replicaof", "127.0.0.1", leader)
        # Before that, a hook without --never-lead would rightly replace the empty leader.
        self.until("the full sync", lambda: self.info(full)["master_link_status"] == "up")
        self.assertEqual((self.follow(full, leader), self.ask(full, "dbsize")), ([], "0"))

    def test_the_replica_of_a_master_without_a_candidate_does_not_lead(self) -> None:
        master = self.with_keys()
        replica = self.redis(f"replicaof 127.0.0.1 {master}")
        self.until("the link", lambda: self.info(replica)["master_link_status"] == "up")
        self.fill(master, 1)
        for name in "check", "on-leader":
            self.assertEqual(self.hook(name, replica), 1)
            self.assertIn("has not been elected yet", self.reported)
        self.succeed("on-leader", master)
        self.assertEqual(self.follow(replica, master), [])
        self.succeed("check", replica)

    def test_a_forgotten_boot_line_is_added(self) -> None:
        leader = self.redis()
        for look in (lambda port: self.succeed("check", port), lambda port: self.round(self.monitor(port), "none"),
                     lambda port: self.succeed("on-leader", port), lambda port: self.follow(port, leader)):
            port = self.redis()
            for _ in range(2):
                look(port)
            self.assertEqual((self.folder / str(port) / "redis.conf").read_text().count(AS_IN_THE_MANUAL), 1)
            self.crash(port)
            self.boot(port)
            self.assertEqual(self.info(port)["master_port"], "0")

    def test_a_promotion_is_refused_only_if_the_boot_line_is_known_to_be_missing_for_good(self) -> None:
        leader = self.redis()
        (self.folder / "bin/dd").symlink_to("/bin/false")
        (self.folder / "read-only.conf").touch()
        for file in (), (self.folder / "read-only.conf",):
            for flags in (), ("--replicaof", "127.0.0.1", 0):
                port = self.port()
                self.start(self.programs / f"{self.flavour}-server", *file, "--port", port, "--bind", "127.0.0.1", "--dbfilename", port, *flags)
                self.until("a Redis", lambda port=port: self.info(port).get("loading") == "0")
                self.follow(port, leader)
                self.succeed("check", port, "follower", leader)
                self.assertEqual("[boot_line]" in self.reported, not flags)
                self.assertEqual("\nfail " in self.round(self.monitor(port), "none"), not flags)
                self.assertEqual([self.hook(name, port) for name in ("check", "on-leader")], [0, 0] if flags else [1, 1])

    def test_a_server_with_priority_0_needs_never_lead(self) -> None:
        [master], replica = self.site(1), self.redis("replica-priority 0")
        self.assertEqual(self.hook("check", replica, CONCLAVE_NEVER_LEAD="0"), 1)
        self.follow(replica, master)
        for role in "follower", "none":
            for flag, status in ("0", 1), ("1", 0), ("", 0):
                self.assertEqual(self.hook("check", replica, role, master, CONCLAVE_NEVER_LEAD=flag), status)
                self.assertEqual("--never-lead" in self.round(self.monitor(replica, CONCLAVE_NEVER_LEAD=flag), role, master), status == 1)
        self.assertEqual((self.hook("on-leader", replica), self.info(replica)["role"]), (1, "slave"))
        self.assertIn("replica-priority 0", self.reported)
        # The setting is about promotions, so a master stays, also through a pause.
        self.ask(master, "config", "set", "replica-priority", 0)
        for name in "check", "on-leader":
            self.succeed(name, master, CONCLAVE_NEVER_LEAD="0")


class Histories(RedisRig):
    """The moments at which Redis changes its replication ID, as hooks/redis/history.sh lists them."""

    def names(self, port: int) -> list[str]:
        """The history that the hooks report, and then its former names."""
        self.succeed("priority-from", port, CONCLAVE_COPIES="2")
        return [line.split()[1] for line in self.reported.splitlines() if line.startswith(("history ", "former-history "))]

    def debuggable(self) -> tuple[str, ...]:
        return () if self.info(self.redis())["redis_version"].startswith("6.") else ("enable-debug-command local",)

    def test_a_master_keeps_the_name_of_its_promotion_through_every_renaming(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, *APPEND_ONLY, *self.debuggable())
        self.succeed("on-leader", master)
        self.assertEqual(self.setting(master, "repl-backlog-ttl"), "0")
        seen = self.names(master)[:1]

        def expire() -> None:
            self.crash(replica)
            self.ask(master, "config", "set", "repl-backlog-ttl", 1)
            self.until("the expiry", lambda: self.info(master)["repl_backlog_active"] == "0")
            self.ask(master, "config", "set", "repl-backlog-ttl", 0)

        replica = self.redis()
        for rename in (lambda: self.follow(replica, master), expire, lambda: self.ask(master, "--rdb", self.folder / "copy.rdb"),
                       lambda: self.ask(master, "debug", "change-repl-id")):
            rename()
            name, *former = self.names(master)
            self.assertNotIn(name, seen)
            self.assertEqual(former, seen[:1])
            seen.append(name)
        for keep in ("debug", "reload"), ("replicaof", "no", "one"), ("replicaof", "127.0.0.1", 0):
            self.assertEqual(self.ask(master, *keep), "OK")
            self.assertEqual(self.names(master), [seen[-1], seen[0]])

        other = self.redis()
        self.follow(master, other)
        self.succeed("on-detach", master)
        self.assertEqual(self.names(master), [self.info(other)["master_replid"]])

    def test_a_master_that_has_followed_another_unseen_claims_no_earlier_name(self) -> None:
        master, other = self.redis(AS_IN_THE_MANUAL), self.redis()
        self.succeed("on-leader", master)
        [first] = self.names(master)[:1]
        self.ask(master, "replicaof", "127.0.0.1", other)
        self.until("the link", lambda: self.info(master)["master_link_status"] == "up")
        self.ask(master, "replicaof", "no", "one")
        self.assertNotIn(first, self.names(master))

    def test_the_second_id_counts_until_the_histories_can_differ(self) -> None:
        master, successor, replica = self.site(3)
        self.fill(master, 3)
        for port in successor, replica:
            self.catch_up(port, master)
        [first] = self.names(replica)
        self.succeed("on-leader", successor)
        self.follow(replica, successor)
        second = self.info(successor)["master_replid"]
        self.assertEqual([self.names(port) for port in (successor, replica)], [[second, first]] * 2)
        self.until("a write", lambda: self.ask(successor, "set", "k", 1) == "OK")
        self.catch_up(replica, successor)
        self.assertEqual([self.names(port) for port in (successor, replica)], [[second]] * 2)

    def test_a_master_without_replicas_keeps_its_history_over_a_restart(self) -> None:
        for settings in APPEND_ONLY, ("save 3600 1",):
            master, replica = self.site(2, *settings)
            self.fill(master, 10)
            self.crash(replica)

            def restart(port: int = master) -> None:
                self.ask(port, "shutdown")
                self.servers[port].wait()
                self.boot(port)

            self.position(master)
            restart()
            self.position(master)
            self.succeed("on-leader", master)
            promoted_as = self.names(master)[0]
            monitor = self.monitor(master, CONCLAVE_COPIES="2")
            self.until("a backlog", lambda: f"former-history {promoted_as}" in self.round(monitor, "leader"))
            self.assertIn("NOREPLICAS", self.ask(master, "set", "k", 1))
            before = self.names(master), self.position(master)
            restart()
            self.assertEqual((self.names(master), self.position(master)), before)

    def test_a_server_that_has_lost_its_data_claims_no_earlier_name(self) -> None:
        master, _ = self.site(2)
        self.fill(master, 1)
        before = self.names(master)
        self.crash(master)
        # Redis 6.2 writes a dump for its replica.
        (self.folder / str(master) / "dump.rdb").unlink(missing_ok=True)
        self.boot(master)
        self.assertEqual(set(self.names(master)) & set(before), set())

    def test_a_link_from_an_earlier_history_is_not_taken_for_being_in_sync(self) -> None:
        master, replica = self.site(2, *self.debuggable())
        self.ask(master, "debug", "change-repl-id")
        self.follow(replica, master)
        self.assertEqual(self.names(replica), self.names(master)[:1])


class Alone(RedisRig):
    def set_copies(self, port: int, copies: int) -> int:
        return self.hook("set-copies", port, CONCLAVE_WANTED_COPIES=str(copies))

    def test_a_master_writes_alone_on_order_and_counts_those_writes(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, "min-replicas-to-write 2", "min-replicas-max-lag 1")
        self.assertEqual(self.set_copies(master, 1), 1)
        self.succeed("on-leader", master)
        monitor = self.monitor(master, CONCLAVE_COPIES="2")
        self.assertEqual([self.set_copies(master, copies) for copies in (0, 1, 1)], [1, 0, 0])
        self.fill(master, 10)
        self.assertGreater(self.position(master), 1000)
        self.assertEqual(self.ask(master, "wait", 1, 1), "0")
        self.assertRegex(self.round(monitor, "leader"), HISTORIES + r"copies 1\nacknowledgers 0\nok \d+$")
        for lag, copies in (10, 2), (0, 1):
            self.ask(master, "config", "set", "min-replicas-max-lag", lag)
            self.assertIn(f"copies {copies}\n", self.round(monitor, "leader"))

        self.assertEqual([self.set_copies(master, 2) for _ in range(2)], [0, 0])
        self.assertIn("NOREPLICAS", self.ask(master, "set", "k", 1))
        self.assertRegex(self.round(monitor, "leader"), "warning refuses writes.*\ncopies 2\n")
        self.assertEqual([self.setting(master, f"min-replicas-{name}") for name in ("to-write", "max-lag")], ["2", "1"])

    def test_every_other_role_ends_it_even_if_the_setting_was_stored(self) -> None:
        leader = self.redis()
        for name in "on-demote", "on-leader", "on-follower":
            port = self.redis(AS_IN_THE_MANUAL, "min-replicas-max-lag 2")
            self.succeed("on-leader", port)
            self.assertEqual(self.set_copies(port, 1), 0)
            if name != "on-demote":
                self.ask(port, "config", "rewrite")
                self.crash(port)
                self.boot(port)
                self.assertEqual(self.set_copies(port, 1), 1)
            self.succeed(name, port, leader=leader)
            self.assertEqual(self.setting(port, "min-replicas-max-lag"), "2")
            self.assertNotEqual(self.ask(port, "set", "k", 1), "OK")

    def test_a_master_that_somebody_else_lets_write_alone_says_so(self) -> None:
        for name in "min-replicas-to-write", "min-replicas-max-lag":
            master = self.redis(AS_IN_THE_MANUAL)
            self.succeed("on-leader", master)
            self.ask(master, "config", "set", name, 0)
            self.succeed("check", master, "leader")
            self.assertIn("warning would accept writes without a replica", self.reported)

    def test_it_fails_if_the_writes_could_not_be_counted(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, "user default on nopass ~* &* +@all -sync")
        self.succeed("on-leader", master)
        self.assertEqual(self.set_copies(master, 1), 1)
        self.assertIn("SYNC", self.reported)
        self.assertIn("NOREPLICAS", self.ask(master, "set", "k", 1))


class Demotions(RedisRig):
    def test_clients_of_a_former_master_are_disconnected_and_readers_stay(self) -> None:
        master, successor, other = self.site(3)
        writer, subscriber, reader = self.client(master), self.client(master, "subscribe news"), self.client(other)
        self.succeed("on-demote", master)
        self.assertEqual([self.send(client, "ping") for client in (writer, subscriber)], ["", ""])
        early = self.client(master)
        self.succeed("on-leader", successor)
        self.assertEqual(self.follow(master, successor) + self.follow(other, successor), [])
        self.assertEqual([self.send(client, "ping") for client in (early, reader)], ["", "+PONG"])

        late, reader, monitor = self.client(master), self.client(master, "get k"), self.monitor(master)
        self.round(monitor, "follower", successor)
        self.assertIn("READONLY", self.send(late, "set k 1"))
        self.round(monitor, "follower", successor)
        self.assertEqual([self.send(client, "ping") for client in (late, reader)], ["", "+PONG"])

    def test_no_former_master_becomes_a_replica_that_takes_writes(self) -> None:
        port = self.redis(AS_IN_THE_MANUAL, "replica-read-only no")
        self.assertEqual([self.hook("check", port, CONCLAVE_NEVER_LEAD=flag) for flag in "10"], [0, 1])
        self.assertEqual((self.hook("on-leader", port), self.info(port)["role"]), (1, "slave"))
        self.assertIn("replica-read-only no", self.reported)
        [master] = self.site(1)
        self.ask(master, "config", "set", "replica-read-only", "no")
        self.succeed("on-demote", master)
        self.assertIn("READONLY", self.send(self.client(master), "set k 1"))

    def test_stricter_settings_of_the_operator_outlast_a_term(self) -> None:
        for replicas, lag, expected in (2, 1, ["2", "1"]), (0, 0, ["1", "3"]), (1000, 10, ["1", "3"]):
            port = self.redis(AS_IN_THE_MANUAL, f"min-replicas-to-write {replicas}", f"min-replicas-max-lag {lag}")
            for name in "on-leader", "on-demote", "on-demote", "on-leader":
                self.succeed(name, port)
            self.assertEqual([self.setting(port, f"min-replicas-{name}") for name in ("to-write", "max-lag")], expected)
        self.succeed("on-demote", port)
        self.follow(port, self.redis())
        self.assertEqual(self.setting(port, "min-replicas-to-write"), "1")

    def test_a_replica_in_a_full_sync_delays_no_demotion_and_is_no_successor(self) -> None:
        master, successor = self.site(2)
        self.fill(master, 10)
        for name, value in ("repl-diskless-sync", "yes"), ("repl-diskless-sync-delay", 600):
            self.ask(master, "config", "set", name, value)
        syncing = self.redis(f"replicaof 127.0.0.1 {master}")
        self.until("a full sync", lambda: "wait_bgsave" in self.ask(master, "info", "replication"))
        self.assertEqual(self.hook("before-hand-over", master, CONCLAVE_SUCCESSOR=f"127.0.0.1:{syncing}"), 1)
        self.assertIn("does not have the latest writes", self.reported)
        self.succeed("before-hand-over", master, CONCLAVE_SUCCESSOR=f"127.0.0.1:{successor}")
        self.succeed("on-demote", master, CONCLAVE_REASON="hand-over")
        self.assertEqual((self.info(master)["role"], self.ask(successor, "dbsize")), ("slave", "10"))

    def test_a_replica_that_has_just_frozen_cancels_a_hand_over_once(self) -> None:
        master, _, frozen = self.site(3)
        self.freeze(frozen)
        self.fill(master, 1)
        self.assertEqual([self.hook("on-demote", master, CONCLAVE_REASON="hand-over") for _ in range(2)], [1, 0])
        self.assertEqual(self.info(master)["role"], "slave")

    def test_a_replica_that_loses_its_link_in_a_hand_over_has_not_caught_up(self) -> None:
        master, successor = self.site(2)
        self.freeze(successor)
        self.fill(master, 1)
        with subprocess.Popen([HOOKS / "on-demote"], env=self.environment(master, CONCLAVE_REASON="hand-over"),
                              stdout=self.log, stderr=self.log) as demotion:
            self.until("the wait", lambda: "cmdstat_wait" in self.ask(master, "info", "commandstats")
                       or "cmd=wait" in self.ask(master, "client", "list") or demotion.poll() is not None)
            self.crash(successor)
        self.assertEqual(demotion.returncode, 1)

    def test_a_replica_that_froze_earlier_is_not_waited_for(self) -> None:
        master, _, frozen = self.site(3)
        self.freeze(frozen)
        self.until("its silence", lambda: self.info(master)["min_slaves_good_slaves"] == "1")
        self.fill(master, 1)
        self.succeed("on-demote", master, CONCLAVE_REASON="hand-over")

    def test_a_hand_over_loses_no_write_of_a_script(self) -> None:
        master, successor = self.site(2)
        # This turns min-replicas-to-write off.
        self.ask(master, "config", "set", "min-replicas-max-lag", 0)
        writer, answers = self.client(master), []

        def write() -> None:
            while (answer := self.send(writer, """eval "return redis.call('incr', 'k')" 0""")).startswith(":"):
                answers.append(answer[1:])

        thread = threading.Thread(target=write)
        thread.start()
        self.until("writes", lambda: answers)
        self.succeed("on-demote", master, CONCLAVE_REASON="hand-over")
        thread.join()
        self.assertEqual([self.ask(port, "get", "k") for port in (master, successor)], [answers[-1]] * 2)
        self.assertEqual(self.position(successor), self.position(master))

    def test_a_hand_over_that_can_lose_nothing_is_not_refused(self) -> None:
        master, successor = self.site(2)
        self.fill(master, 3)
        self.catch_up(successor, master)
        self.succeed("on-detach", successor)
        for trouble in lambda port: None, self.freeze, self.crash:
            trouble(master)
            self.succeed("before-hand-over", master, CONCLAVE_SUCCESSOR=f"127.0.0.1:{successor}")

    def test_a_frozen_server_is_neither_demoted_nor_promoted(self) -> None:
        port = self.redis()
        self.freeze(port)
        self.assertEqual([self.hook(name, port) for name in ("on-demote", "on-leader")], [1, 1])


class Health(RedisRig):
    def test_a_master_without_room_for_clients_is_healthy_and_can_be_demoted(self) -> None:
        master, _ = self.site(2, "maxclients 20")
        monitor, writer = self.monitor(master), self.client(master)
        self.round(monitor, "leader")

        def is_full() -> bool:
            return "max number" in self.send(self.enterContext(socket.create_connection(("127.0.0.1", master))), "ping")

        self.until("maxclients", is_full)
        self.until("a warning", lambda: is_full() and "warning has reached maxclients" in self.round(monitor, "leader"))
        self.until("maxclients", is_full)
        self.assertRegex(self.round(monitor, "leader"), r"ok \d+$")
        self.succeed("check", master, "leader")
        self.assertEqual(self.send(writer, "set k 1"), "+OK")

        demotion = threading.Thread(target=self.hook, args=("on-demote", master))
        demotion.start()
        while demotion.is_alive():
            self.round(monitor, "none")
            demotion.join(0.2)
        self.assertEqual((self.said, self.info(master)["role"]), ("is demoted\n", "slave"))

    def test_a_master_that_has_left_its_address_is_unhealthy_until_it_is_back(self) -> None:
        port, replica = self.site(2, "bind 127.0.0.1 127.0.0.2", "protected-mode no")
        value = {"CONCLAVE_VALUE": f"127.0.0.2:{port}"}
        self.follow(replica, port, "127.0.0.2")
        self.assertEqual(self.ask(port, "config", "set", "bind", "127.0.0.1"), "OK")
        self.ask(port, "client", "kill", "type", "replica")
        self.until("a report", lambda: self.hook("check", replica, "follower", value["CONCLAVE_VALUE"]) == 0 and self.reported)
        self.assertEqual(self.reported, "leader-unreachable\n")
        self.assertEqual([self.hook("check", port, role, **value) for role in ("leader", "none")], [1, 1])
        self.assertIn("does not answer at 127.0.0.2", self.reported)
        self.ask(port, "config", "set", "bind", "127.0.0.1 127.0.0.2")
        self.succeed("check", port, "none", **value)

    def test_a_master_whose_replicas_are_gone_stays_and_says_that_it_refuses_writes(self) -> None:
        master, replica = self.site(2)
        monitor = self.monitor(master)
        self.assertRegex(self.round(monitor, "leader"), f"{HISTORIES}ok {self.position(master)}$")
        self.crash(replica)
        self.until("a warning", lambda: "warning refuses writes" in self.round(monitor, "leader"))
        self.assertRegex(self.round(monitor, "leader"), r"ok \d+$")

    def test_a_replica_whose_link_is_silent_says_so(self) -> None:
        master, replica = self.site(2, "repl-ping-replica-period 1")
        monitor = self.monitor(replica)
        self.assertNotIn("warning receives nothing", self.round(monitor, "follower", master))
        self.freeze(master)
        self.until("a warning", lambda: "warning receives nothing" in self.round(monitor, "follower", master))
        os.kill(self.servers[master].pid, signal.SIGCONT)
        self.until("its end", lambda: "warning receives nothing" not in self.round(monitor, "follower", master))

    def test_a_master_that_cannot_save_says_that_it_refuses_writes(self) -> None:
        master, _ = self.site(2, "save 3600 1")
        (self.folder / str(master) / "dump.rdb").unlink(missing_ok=True)
        (self.folder / str(master) / "dump.rdb").mkdir()
        # A request to save may come to nothing while the replica's first copy is being sent.
        self.until("a refusal", lambda: self.ask(master, "bgsave") and "MISCONF" in self.ask(master, "set", "k", 1))
        self.assertIn("cannot save its data", self.round(self.monitor(master), "leader"))
        self.ask(master, "config", "set", "stop-writes-on-bgsave-error", "no")
        self.succeed("check", master, "leader")
        self.assertEqual(self.reported, "")

    def test_the_monitor_outlasts_a_restart_and_notices_it(self) -> None:
        master, replica = self.site(2)
        monitor = self.monitor(replica)
        self.fill(master, 3)
        self.catch_up(replica, master)
        for _ in range(2):
            self.assertRegex(self.round(monitor, "follower", master), f"{HISTORIES}ok {self.position(master)}$")
            self.ask(replica, "client", "kill", "type", "normal")
        self.crash(replica)
        self.assertEqual(self.round(monitor, "follower", master), "check -")
        self.boot(replica)
        self.assertRegex(self.round(monitor, "follower", master), r"error is not a replica of .*\nfail \d+$")
        self.assertRegex(self.round(monitor, "none", master), HISTORIES + r"ok \d+$")


class Settings(RedisRig):
    def test_a_master_that_needs_no_replica(self) -> None:
        master = self.redis(AS_IN_THE_MANUAL, "min-replicas-to-write 1")
        self.assertEqual(self.hook("on-leader", master, REDIS_MIN_REPLICAS="none"), 1)
        self.succeed("on-leader", master, REDIS_MIN_REPLICAS="0")
        self.succeed("check", master, "leader", REDIS_MIN_REPLICAS="0")
        self.assertEqual(self.ask(master, "set", "k", 1), "OK")
        self.succeed("on-demote", master, REDIS_MIN_REPLICAS="0")
        self.assertNotEqual(self.ask(master, "set", "k", 2), "OK")

    def hand_over(self, *settings: str) -> None:
        master, successor = self.site(2, *settings)
        self.fill(master, 3)
        self.assertRegex(self.round(self.monitor(master), "leader"), HISTORIES + r"ok \d+$")
        self.succeed("before-hand-over", master, CONCLAVE_SUCCESSOR=f"127.0.0.1:{successor}")
        self.succeed("on-demote", master)
        self.succeed("on-detach", successor)
        self.succeed("check", successor)
        self.assertEqual(self.position(successor), self.position(master))
        self.succeed("on-leader", successor)
        self.assertEqual(self.follow(master, successor), [])
        self.succeed("check", successor, "leader")
        lone = self.redis(AS_IN_THE_MANUAL, *settings)
        for name in "on-leader", "set-copies":
            self.succeed(name, lone, CONCLAVE_WANTED_COPIES="1")
        self.succeed("check", master, "follower", successor)
        self.assertEqual(self.ask(master, "dbsize"), "3")

    def use(self, *words: str) -> None:
        self.cli_words = list(words)
        self.variables["REDIS_CLI_ARGS"] = " ".join(words)

    def test_tls_with_client_certificates(self) -> None:
        if "--tls" not in subprocess.run([self.programs / f"{self.flavour}-cli", "--help"], text=True,
                                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout:
            self.skipTest("this Redis was built without TLS")
        key, certificate = f"{self.folder}/key.pem", f"{self.folder}/cert.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=redis", "-keyout", key,
                        "-out", certificate], check=True, stderr=self.log)
        self.use("--tls", "--cacert", certificate, "--cert", certificate, "--key", key)
        self.hand_over("port 0", "tls-port PORT", f"tls-cert-file {certificate}", f"tls-key-file {key}",
                       f"tls-ca-cert-file {certificate}", "tls-replication yes")
        # A mistake in the flags is not a stopped server.
        self.assertEqual(self.hook("on-demote", next(iter(self.servers)), REDIS_CLI_ARGS="--tls --cacert /missing"), 1)

    def test_the_user_of_the_manual(self) -> None:
        page = (HOOKS.parents[1] / "docs/redis.md").read_text().replace(" \\\n", " ")
        [rights] = (line for line in page.splitlines() if line.startswith("user failover "))
        self.variables["REDISCLI_AUTH"] = "choose-a-password"
        self.variables["REDIS_CLI_ARGS"] = "--user failover"
        self.cli_words = ["--user", "test"]
        self.hand_over("user default off", rights, "user test on >choose-a-password ~* &* +@all", "masteruser failover",
                       "masterauth choose-a-password", *APPEND_ONLY)
        self.assertEqual([self.ask(port, "acl", "log") for port in self.servers], ["", "", ""])

    def test_a_replica_that_serves_no_stale_data(self) -> None:
        self.hand_over("replica-serve-stale-data no")

    def test_a_socket(self) -> None:
        path = str(self.folder / "socket")
        port = self.redis(AS_IN_THE_MANUAL, f"unixsocket {path}")
        self.succeed("on-leader", port, REDIS_HOST=path, REDIS_PORT="1")
        self.assertEqual(self.info(port)["role"], "master")
        self.ask(port, "shutdown")
        self.servers[port].wait()
        self.succeed("on-demote", port, REDIS_HOST=path)

    def test_wrong_settings_are_named(self) -> None:
        port = self.redis()
        self.ask(port, "config", "set", "requirepass", "secret")
        for variables, cause in ({}, "REDISCLI_AUTH"), ({"REDISCLI_AUTH": "wrong"}, "REDISCLI_AUTH"), ({"REDIS_CLI_ARGS": "--what"}, "--what"):
            self.assertEqual(self.hook("check", port, **variables), 1)
            self.assertRegex(self.reported, f"^error .*{cause}.*\n$")


class Oldest(Follow, Restarts, Eligibility, Histories, Alone, Demotions, Health, Settings):
    programs = PEERS.parents[1] / "redis-oldest/bin"


class Newest(Follow, Restarts, Eligibility, Histories, Alone, Demotions, Health, Settings):
    programs = PEERS.parents[1] / "redis-newest/bin"


class Valkey(Follow, Restarts, Eligibility, Histories, Alone, Demotions, Health, Settings):
    programs = PEERS.parents[1] / "valkey/bin"
    flavour = "valkey"
