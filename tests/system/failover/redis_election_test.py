"""Redis under `conclave elect`, with the command of the manual."""
import os
import socket
import threading
from unittest import mock

from redis_rig import AS_IN_THE_MANUAL, HOOKS, RedisRig
from rig import BIN


class Site(RedisRig):
    hooks = HOOKS

    def begin(self, *settings: str, flags: tuple[object, ...] = ()) -> list[int]:
        """Returns the master and its two replicas."""
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        self.start_store(BIN / "conclaved")
        ports = [self.redis(AS_IN_THE_MANUAL, *settings) for _ in range(3)]
        for port in ports:
            candidate = self.conclave("elect", "cache", f"127.0.0.1:{port}", "--stay", "--register", "cache", "--hooks", self.hooks, *flags)
            self.addCleanup(candidate.wait)
            self.addCleanup(candidate.terminate)
            self.until("a master", self.master)
        self.until_whole()
        return ports

    def listed(self, service: str) -> list[int]:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "discover", service, "-w", "addr", output="listed").wait()
        return [int(address.split(":")[1]) for address in (self.folder / "listed").read_text().split()]

    def master(self) -> int:
        return [*self.listed("cache"), 0][0]

    def status(self) -> str:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", output="status").wait()
        return " ".join((self.folder / "status").read_text().split())

    def until_whole(self) -> None:
        self.until("a whole site", lambda: len(self.listed("cache-replica")) == 2 and self.ask(self.master(), "set", "probe", 1) == "OK"
                   and "Nothing needs attention" in self.status())


class Election(Site):
    def test_hand_overs_under_load_lose_no_write_and_save_no_copy(self) -> None:
        ports = self.begin("appendonly yes", flags=("--max-lag", 1000000))
        acknowledged: list[int] = []
        done = threading.Event()

        def write() -> None:
            """It stays with a server for as long as its writes succeed."""
            number = 0
            while not done.wait(0.02):
                for port in ports:
                    with socket.create_connection(("127.0.0.1", port)) as connection:
                        while not done.wait(0.002) and self.send(connection, f"sadd writes {(number := number + 1)}") == ":1":
                            acknowledged.append(number)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for successor in ports[1], ports[2], ports[0]:
                # A replica has its link a moment before its hook reports that.
                self.until("a hand-over", lambda: self.conclave("elect", "cache", "--hand-over", f"127.0.0.1:{successor}").wait() == 0)
                self.until_whole()
                before = len(acknowledged)
                self.until("writes", lambda: len(acknowledged) > before + 20)
        finally:
            done.set()
            writer.join()
        self.assertEqual(set(map(str, acknowledged)) - set(self.ask(ports[0], "smembers", "writes").split()), set())
        self.assertEqual(list(self.folder.rglob("*.saved-*")), [])

    def test_a_full_master_stays_is_reported_and_can_hand_over(self) -> None:
        master, successor, _ = self.begin("maxclients 20")
        writer = self.client(master)

        def is_reported() -> bool:
            while "PONG" in self.send(self.enterContext(socket.create_connection(("127.0.0.1", master))), "ping"):
                pass
            return "has reached maxclients" in self.status()

        self.until("a problem", is_reported)
        self.assertEqual((self.master(), self.send(writer, "set k 1")), (master, "+OK"))
        self.do("elect", "cache", "--hand-over", f"127.0.0.1:{successor}")
        self.until_whole()
        self.assertEqual((self.ask(successor, "get", "k"), self.send(writer, "ping")), ("1", ""))

    def test_a_restart_from_the_append_only_file_in_a_pause_does_not_block_the_next_failover(self) -> None:
        master, *_ = self.begin("appendonly yes", "appendfsync always", flags=("--max-lag", 1000))
        self.fill(master, 100)
        self.do("elect", "cache", "--pause")
        self.until("a note", lambda: list((self.folder / str(master)).rglob("*.conclave")))
        self.crash(master)
        self.boot(master)
        self.until("the resumption", lambda: self.conclave("elect", "cache", "--resume").wait() == 0)
        self.until_whole()
        leader = self.master()
        self.crash(leader)
        try:
            self.until("a failover", lambda: self.master() not in (0, leader))
        except AssertionError:
            self.fail(self.status() + "\n" + self.output("get", "--prefix", "+elect/"))
        self.assertEqual(self.ask(self.master(), "dbsize"), "101")

    def test_with_copies_a_write_that_two_servers_have_outlasts_their_crash(self) -> None:
        master, holder, stale = self.begin("appendonly yes", "appendfsync always", flags=("--max-lag", 1000000, "--copies", 2))
        self.ask(stale, "config", "set", "masteruser", "unknown")
        self.ask(stale, "config", "set", "masterauth", "wrong")
        self.ask(stale, "client", "kill", "type", "master")
        writer = self.client(master)
        self.assertEqual([self.send(writer, command) for command in ("set k precious", "wait 1 0")], ["+OK", ":1"])
        for port in master, holder:
            self.crash(port)
        self.until("a vacancy", lambda: "has no leader" in self.status())
        self.ask(stale, "config", "set", "masterauth", "")
        for port in master, holder:
            self.boot(port)
        self.until_whole()
        self.assertEqual(self.ask(self.master(), "get", "k"), "precious")
