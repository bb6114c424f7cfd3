"""Redis under `conclave elect`, with the command of the manual."""
import os
import signal
import socket
import threading
from unittest import mock

from redis_rig import AS_IN_THE_MANUAL, HOOKS, RedisRig
from rig import BIN, Process


class Site(RedisRig):
    hooks = HOOKS

    def begin(self, *settings: str, flags: tuple[object, ...] = (), count: int = 3) -> list[int]:
        """Returns the master and its replicas."""
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        self.start_store(BIN / "conclaved")
        ports = [self.redis(AS_IN_THE_MANUAL, *settings) for _ in range(count)]
        self.flags = flags
        self.candidates: dict[int, Process] = {}
        for port in ports:
            self.campaign(port)
            self.until("a master", self.master)
        self.until_whole()
        return ports

    def campaign(self, port: int) -> None:
        candidate = self.conclave("elect", "cache", f"127.0.0.1:{port}", "--stay", "--register", "cache", "--hooks", self.hooks, *self.flags)
        self.candidates[port] = candidate
        self.addCleanup(candidate.wait)
        self.addCleanup(candidate.terminate)

    def shut_down(self, port: int) -> None:
        self.candidates[port].terminate()
        self.candidates[port].wait()
        self.restart_redis(port, boots=False)

    def restart_redis(self, port: int, boots: bool = True) -> None:
        self.servers[port].terminate()
        self.servers[port].wait()
        if boots:
            self.boot(port)

    def start_machine(self, port: int) -> None:
        self.boot(port)
        self.campaign(port)

    def listed(self, service: str) -> list[int]:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "discover", service, "-w", "addr", output="listed").wait()
        return [int(address.split(":")[1]) for address in (self.folder / "listed").read_text().split()]

    def master(self) -> int:
        return [*self.listed("cache"), 0][0]

    def status(self) -> str:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", output="status").wait()
        return " ".join((self.folder / "status").read_text().split())

    def until_whole(self) -> None:
        self.until("a whole site", lambda: len(self.listed("cache-replica")) == len(self.candidates) - 1
                   and self.ask(self.master(), "set", "probe", 1) == "OK"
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
        master, successor, _ = self.begin("maxclients 20", flags=("--copies", 1))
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
        master, holder, stale = self.begin("appendonly yes", "appendfsync always")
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

    def test_a_stale_replica_without_copies_does_not_overtake_one_with_that_flag(self) -> None:
        # The stale candidate waits for the other's position only for its TTL, which a loaded machine must not exceed.
        master, holder = self.begin(flags=("--ttl", 20), count=2)
        self.flags = ("--copies", 1, "--ttl", 20)
        stale = self.redis(AS_IN_THE_MANUAL)
        self.campaign(stale)
        self.until("the replica", lambda: stale in self.listed("cache-replica"))
        self.ask(stale, "config", "set", "masteruser", "unknown")
        self.ask(stale, "config", "set", "masterauth", "wrong")
        self.ask(stale, "client", "kill", "type", "master")
        writer = self.client(master)
        self.assertEqual([self.send(writer, command) for command in ("set k precious", "wait 1 0")], ["+OK", ":1"])
        self.crash(master)
        self.until("a failover", lambda: self.master() not in (0, master))
        self.assertEqual((self.master(), self.ask(holder, "get", "k")), (holder, "precious"))

    def test_the_status_follows_the_setting_of_a_master_that_goes_on_alone(self) -> None:
        master, replica = self.begin(flags=("--copies", 2, "--ttl", 5), count=2)
        self.shut_down(replica)
        self.do("elect", "cache", "--go-alone")
        self.assertIn("goes on alone", self.status())
        self.ask(master, "config", "set", "min-replicas-max-lag", 3)
        self.until("the end of the claim", lambda: "goes on alone" not in self.status())
        self.do("elect", "cache", "--go-alone")
        self.assertEqual(self.ask(master, "set", "k", 1), "OK")
        self.until("the claim", lambda: "goes on alone" in self.status())
        self.start_machine(replica)
        self.until_whole()


class Returns(Site):
    def test_a_single_server_leads_again_after_each_empty_restart(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, self.variables, REDIS_MIN_REPLICAS="0"))
        self.start_store(BIN / "conclaved")
        master = self.redis(AS_IN_THE_MANUAL, 'save ""')
        self.flags, self.candidates = ("--ttl", 3), {}
        self.campaign(master)
        for _ in range(3):
            self.until("a write", lambda: self.ask(master, "set", "k", "v" * 1000) == "OK")
            self.until("a position", lambda: self.master() and "leader_position" in self.output("elect", "cache", "--list", "-w", "json"))
            self.restart_redis(master)
        self.until("a write", lambda: self.ask(master, "set", "k", 1) == "OK")

    """Servers come back in an awkward order."""

    def test_an_empty_replica_does_not_lead_although_it_is_within_the_lag(self) -> None:
        master, replica = self.begin('save ""', flags=("--max-lag", 1000000, "--ttl", 3), count=2)
        self.fill(master, 100)
        self.catch_up(replica, master)
        self.shut_down(replica)
        (self.folder / str(replica) / "dump.rdb").unlink(missing_ok=True)
        self.ask(master, "save")
        self.shut_down(master)
        self.start_machine(replica)
        self.until("a verdict", lambda: self.master() or "may lack acknowledged writes" in self.output("elect", "cache", "--list"))
        self.assertEqual(self.master(), 0)
        self.until("advice", lambda: "a candidate is empty" in self.status())
        self.start_machine(master)
        self.until_whole()
        self.assertEqual(self.ask(self.master(), "dbsize"), "101")

    def arrive_with_keys(self) -> int:
        port = self.redis()
        self.fill(port, 100)
        self.campaign(port)
        return port

    def test_the_data_take_over_from_empty_servers_that_came_first(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        self.start_store(BIN / "conclaved")
        self.flags, self.candidates = ("--copies", 2, "--ttl", 3), {}
        for _ in range(2):
            self.campaign(self.redis(AS_IN_THE_MANUAL, "repl-ping-replica-period 1"))
        self.until("pings", lambda: self.listed("cache-replica") and int(self.info(self.master()).get("master_repl_offset", 0)) > 1)
        full = self.arrive_with_keys()
        self.until("the data", lambda: self.master() == full)
        self.until_whole()
        self.assertEqual([self.ask(port, "exists", "key99") for port in self.candidates], ["1"] * 3)

    def test_the_operator_chooses_between_two_sets_of_data(self) -> None:
        first, _ = self.begin(flags=("--copies", 2, "--ttl", 3), count=2)
        full = self.arrive_with_keys()
        self.until("a problem", lambda: "has other data" in self.status())
        self.assertEqual((self.master(), self.ask(full, "dbsize")), (first, "100"))
        self.until("a hand-over", lambda: self.conclave("elect", "cache", "--hand-over", f"127.0.0.1:{full}", "--force").wait() == 0)
        self.until_whole()
        self.assertEqual((self.master(), self.ask(first, "exists", "key99")), (full, "1"))

    def restart_before_the_first_replica(self, *settings: str, awaits_backlog: bool) -> None:
        master, *replicas = self.begin(*settings, flags=("--max-lag", 1000, "--ttl", 3))
        self.fill(master, 100)
        for replica in replicas:
            self.catch_up(replica, master)
        for port in *replicas, master:
            self.shut_down(port)
        self.start_machine(master)
        self.until("the master", lambda: self.master() == master)
        self.until("a backlog", lambda: not awaits_backlog or self.info(master)["repl_backlog_active"] == "1")
        self.restart_redis(master)
        for replica in replicas:
            self.start_machine(replica)
        self.until_whole()
        self.assertEqual(self.ask(self.master(), "dbsize"), "101")

    def test_a_master_restarts_from_its_append_only_file_before_it_has_a_replica(self) -> None:
        self.restart_before_the_first_replica("appendonly yes", "appendfsync always", awaits_backlog=False)

    def test_a_master_restarts_from_its_dump_before_it_has_a_replica(self) -> None:
        self.restart_before_the_first_replica("save 3600 1", awaits_backlog=True)

    def test_a_stale_replica_that_thaws_waits_for_the_servers_that_are_starting(self) -> None:
        master, complete, stale = self.begin("appendonly yes", "appendfsync always", flags=("--copies", 1, "--ttl", 10))
        self.freeze(stale)
        self.ask(master, "client", "kill", "type", "replica")
        self.until("a write", lambda: self.ask(master, "set", "probe", 2) == "OK")
        self.fill(master, 100)
        self.catch_up(complete, master)
        self.until("a problem", lambda: "Nothing needs attention" not in self.status())
        for port in complete, master:
            self.shut_down(port)
        os.kill(self.servers[stale].pid, signal.SIGCONT)
        self.until("its wait", lambda: self.master() or "better-absent" in self.output("get", "--prefix", "+elect/cache/c/")
                   and "unread" not in self.output("get", "--prefix", "+elect/cache/c/"))
        for port in complete, master:
            self.start_machine(port)
        self.until_whole()
        self.assertEqual(self.ask(self.master(), "dbsize"), "101")

    def test_the_short_line_shares_an_election_with_the_long_one_and_can_go_on_alone(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, self.variables))
        self.start_store(BIN / "conclaved")
        master, replica = (self.redis(AS_IN_THE_MANUAL, "appendonly yes", "appendfsync always") for _ in range(2))
        self.candidates = {master: self.conclave("elect", "cache", f"127.0.0.1:{master}", "--database", "redis", "--ttl", 3)}
        self.addCleanup(self.candidates[master].wait)
        self.addCleanup(self.candidates[master].terminate)
        self.until("a master", self.master)
        self.flags = ("--ttl", 3, "--copies", 2, "--failsafe", f"127.0.0.1:{replica}")
        self.campaign(replica)
        self.until_whole()
        self.until("the failsafe mode", lambda: "mode is on" in self.output("elect", "cache", "--database", "redis", "--list"))
        self.shut_down(replica)
        self.until("a refusal", lambda: "NOREPLICAS" in self.ask(master, "set", "probe", 1))
        self.do("elect", "cache", "--database", "redis", "--go-alone")
        self.fill(master, 1)

    def test_a_site_that_turns_copies_on_within_one_pause_keeps_its_master_and_then_promotes_no_stale_replica(self) -> None:
        master, holder, stale = self.begin("appendonly yes", "appendfsync always", flags=("--copies", 1, "--ttl", 3))
        self.do("elect", "cache", "--pause")
        self.flags = ("--database", "redis", "--ttl", 3)
        for port in master, holder, stale:
            self.candidates[port].terminate()
            self.candidates[port].wait()
            self.campaign(port)
            self.fill(master, 1)
        self.until("the resumption", lambda: self.conclave("elect", "cache", "--resume").wait() == 0)
        self.until_whole()
        self.assertEqual(self.master(), master)
        self.ask(stale, "config", "set", "masteruser", "unknown")
        self.ask(stale, "config", "set", "masterauth", "wrong")
        self.ask(stale, "client", "kill", "type", "master")
        writer = self.client(master)
        self.assertEqual([self.send(writer, command) for command in ("set k precious", "wait 1 0")], ["+OK", ":1"])
        self.crash(master)
        self.until("a failover", lambda: self.master() not in (0, master))
        self.assertEqual((self.master(), self.ask(holder, "get", "k")), (holder, "precious"))

    def test_a_site_of_two_goes_on_alone_and_its_stale_replica_never_leads(self) -> None:
        master, replica = self.begin("appendonly yes", "appendfsync always", flags=("--copies", 2, "--ttl", 3), count=2)
        self.shut_down(replica)
        self.until("a refusal", lambda: "NOREPLICAS" in self.ask(master, "set", "probe", 1))
        self.do("elect", "cache", "--go-alone")
        self.fill(master, 100)
        self.crash(master)
        self.until("a vacancy", lambda: not self.master())
        self.start_machine(replica)
        self.until("its reason", lambda: "may lack acknowledged writes" in self.status())
        self.assertEqual(self.info(replica)["role"], "slave")
        self.boot(master)
        self.until_whole()
        self.assertEqual((self.master(), self.ask(replica, "dbsize"), self.setting(master, "min-replicas-max-lag")), (master, "101", "3"))
