"""The hooks for Redis lose no data, whoever has come to lead."""
import os
import pathlib
import re
import shutil
import subprocess

from rig import PEERS, Rig

HOOKS = pathlib.Path(__file__).resolve().parents[2] / "packaging/hooks/redis"


class Follow(Rig):
    def ask(self, port: int, *words: object) -> str:
        return subprocess.run([PEERS / "redis-cli", "-p", str(port), *map(str, words)],
                              capture_output=True, text=True, check=False).stdout.strip()

    def redis(self, dump: pathlib.Path | None = None) -> int:
        port = self.port()
        folder = self.folder / str(port)
        folder.mkdir()
        if dump:
            shutil.copy(dump, folder / "dump.rdb")
        self.start(PEERS / "redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", "",
                   "--repl-diskless-sync-delay", 0, "--repl-ping-replica-period", 3600)
        self.until("a Redis", lambda: self.ask(port, "ping") == "PONG")
        return port

    def follow(self, port: int, leader: int, host: str = "127.0.0.1") -> list[pathlib.Path]:
        """Returns the copies that the follower has made so far."""
        environment = {**os.environ, "PATH": f"{PEERS}:{os.environ['PATH']}", "REDIS_PORT": str(port),
                       "CONCLAVE_LEADER": f"{host}:{leader}"}
        self.until("the hook", lambda: subprocess.run([HOOKS / "on-follower"], env=environment, stdout=self.log,
                                                      stderr=self.log, check=False).returncode == 0)
        self.assertIn("master_link_status:up", self.ask(port, "info", "replication"))
        return list((self.folder / str(port)).glob("*.saved-*"))

    def hook(self, name: str, port: int, role: str = "none", leader: str = "") -> int:
        environment = {"PATH": f"{PEERS}:{os.environ['PATH']}", "CONCLAVE_VALUE": f"127.0.0.1:{port}",
                       "CONCLAVE_ROLE": role, "CONCLAVE_LEADER": leader, "CONCLAVE_FENCE": "1"}
        return subprocess.run([HOOKS / name], env=environment, stdout=self.log, stderr=self.log).returncode

    def test_a_broken_link_fails_the_check_only_while_the_master_is_there(self) -> None:
        master, replica = self.redis(), self.redis()
        leader = f"127.0.0.1:{master}"
        self.follow(replica, master)
        self.ask(replica, "config", "set", "masteruser", "unknown", "masterauth", "wrong")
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

    def test_an_empty_leader_does_not_cost_the_data(self) -> None:
        full, empty = self.redis(), self.redis()
        self.ask(full, "set", "k", "precious")
        [copy] = self.follow(full, empty)
        self.assertEqual(self.ask(self.redis(copy), "get", "k"), "precious")

    def test_a_master_saves_anew_and_for_the_readers_of_its_dump_only(self) -> None:
        self.addCleanup(os.umask, os.umask(0o077))
        full, empty = self.redis(), self.redis()
        os.umask(0o022)
        self.ask(full, "set", "k", "early")
        # As if a hook had been ended after its copy.
        history = re.findall(r"master_replid:(\w+)", self.ask(full, "info", "replication"))[0]
        (self.folder / str(full) / f"dump.rdb.saved-{history}-0").touch()
        self.ask(full, "set", "k", "late")
        # An IPv6 address stands in brackets.
        [copy] = self.follow(full, empty, "[127.0.0.1]")
        self.assertEqual(copy.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.ask(self.redis(copy), "get", "k"), "late")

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
        self.assertEqual(self.ask(self.redis(copy), "get", "k"), "2")
