"""Three PostgreSQL servers under `conclave elect` and a writer, while servers, machines and links fail.

Each event prints a line with what it has cost.
"""
import contextlib
import os
import shlex
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from unittest import mock

from network import Network
from rig import BIN, PEERS, Process, Rig
from server import HOOKS, Server
from writer import WRITES_PER_S, Writer

SYNCHRONOUS = "synchronous_standby_names = 'ANY 1 (*)'"


class Cluster(Rig):
    store_program = BIN / "conclaved"
    ttl_s = 10
    max_lag = 1048576

    def begin(self, *settings: str, has_network: bool = True) -> None:
        """Only the first machine has a database. Its conclave starts last."""
        if has_network:
            self.network = Network(self, 3)
        self.hub = self.network.hub.enter if has_network else []
        self.endpoints = f"{self.network.hub.address if has_network else '127.0.0.1'}:{self.port()}"
        self.peer = f"http://127.0.0.1:{self.port()}"
        self.servers = [Server(self, name, self.network.hosts[index] if has_network else None)
                        for index, name in enumerate("abc")]
        self.candidates: dict[Server, Process] = {}
        self.boot_store()
        self.servers[0].create(*settings)
        for server in reversed(self.servers):
            self.campaign(server)
        # A new election would wait one TTL for its first leader.
        self.until("a first leader", lambda: self.conclave("elect", "db", "--hand-over", self.servers[0].value).wait() == 0
                   or self.registered("db"))
        self.writer = Writer(self.servers)
        self.addCleanup(self.writer.stopping.set)
        self.settle()
        self.assertIs(self.leader, self.servers[0])

    def boot_store(self) -> None:
        if not self.store_program.exists():
            self.skipTest(f"there is no {self.store_program}: see scripts/setup.sh")
        self.store = self.start(
            *self.hub, self.store_program, "--data-dir", "store", "--listen-peer-urls", self.peer,
            "--initial-advertise-peer-urls", self.peer, "--initial-cluster", f"default={self.peer}",
            "--listen-client-urls", f"http://{self.endpoints}", "--advertise-client-urls", f"http://{self.endpoints}")
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)

    def conclave(self, *words: object, output: str | None = None) -> Process:
        return self.start(*self.hub, BIN / "conclave", "--endpoints", self.endpoints, *words, output=output)

    def flags(self) -> list[object]:
        return ["--max-lag", self.max_lag, "--hooks", HOOKS / "postgresql"]

    def campaign(self, server: Server) -> None:
        self.candidates[server] = self.start(
            "/usr/bin/env", "-C", server.folder, f"PGDATA={server.data}", *server.enter, BIN / "conclave", "--endpoints",
            self.endpoints, "elect", "db", server.value, "--stay", "--ttl", self.ttl_s, "--register", "db",
            "--check-timeout", "5s", *self.flags())
        self.addCleanup(server.power_off)

    def boot(self, server: Server) -> None:
        server.start()
        self.campaign(server)

    def registered(self, service: str) -> set[str]:
        self.conclave("discover", service, "-w", "addr", output="registered").wait()
        return set((self.folder / "registered").read_text().split())

    def are_in_sync(self) -> bool:
        self.conclave("elect", "db", "--list", "-w", "json", output="candidates").wait()
        return (self.folder / "candidates").read_text().replace(" ", "").count('"in_sync":true') == len(self.servers)

    @property
    def replicas(self) -> list[Server]:
        return [server for server in self.servers if server is not self.leader]

    def work(self, count: int = WRITES_PER_S, instead_of: Server | None = None) -> None:
        """Waits for that many more writes."""
        start = time.monotonic()
        self.until("writes", lambda: sum(write.server is not instead_of for write in self.writer.since(start)) >= count)

    def settle(self) -> None:
        """Waits until the registry names one primary and its two standbys, and the primary takes writes."""
        def is_settled() -> bool:
            time.sleep(0.3)
            self.leader = next((server for server in self.servers if server.is_primary()), self.servers[0])
            return (self.leader.is_primary() and all(replica.follows(self.leader) for replica in self.replicas)
                    and self.registered("db") == {self.leader.value}
                    and self.registered("db-replica") == {replica.value for replica in self.replicas} and self.are_in_sync())

        self.until("a primary with two standbys", is_settled)
        self.work()
        # A standby may believe for a while in a connection that is dead.
        query = f"SELECT count(*) FROM writes WHERE id = {self.writer.writes[-1].number}"
        self.until("the last write", lambda: all(replica.answers(query, "1") for replica in self.replicas))

    @contextlib.contextmanager
    def event(self, name: str, may_lose: bool = False, may_overlap: bool = False) -> Iterator[Server]:
        """Yields the leader. Afterwards all servers must have their roles again, and the leader all writes."""
        self.writer.writes = self.writer.writes[-WRITES_PER_S:]
        former = self.leader
        self.work(5)
        start = time.monotonic()
        yield former
        self.settle()
        self.lost, overlap_s = self.writer.lost(self.leader), self.writer.overlap_s()
        times = [write.acknowledged_at for write in self.writer.writes]
        taken_over = [write.acknowledged_at for write in self.writer.since(start) if write.server is not former]
        print(f"\n| {name} | {self.store_program.name} | {len(times)} acknowledged | {len(self.lost)} lost"
              f" | two writable for {overlap_s:.1f} s | {f'failover {taken_over[0] - start:.1f} s' if taken_over else 'no failover'}"
              f" | longest pause {max(later - earlier for earlier, later in zip(times, times[1:])):.1f} s |", file=sys.stderr)
        self.assertEqual([write for write in self.lost if not may_lose or write.server is not former], [], self.recent())
        if not may_overlap:
            self.assertEqual(overlap_s, 0, self.recent())

    def cut(self, server: Server, *others: Server, from_store: bool = False) -> None:
        hosts = dict(zip(self.servers, self.network.hosts))
        for other in [hosts[each] for each in others] + [self.network.hub] * from_store:
            self.network.cut(hosts[server], other)

    def fall_behind(self, replica: Server) -> None:
        """The replica misses some writes, but far less WAL than --max-lag allows."""
        self.cut(replica, self.leader)
        self.work(3 * WRITES_PER_S)

    def assert_lost_only_unreplicated(self, former: Server, replicated: set[str]) -> None:
        self.assertEqual({str(write.number) for write in self.lost} & replicated, set())
        if self.lost:
            self.assertTrue(former.saved(), "the lost writes must be kept")

    def replicated(self) -> set[str]:
        return {row for replica in self.replicas for row in replica.sql("SELECT id FROM writes")}

    def stop_candidate(self, server: Server, number: signal.Signals = signal.SIGTERM) -> None:
        self.candidates[server].send_signal(number)
        self.until("the end of conclave", lambda: self.candidates[server].poll() is not None)


class Short(Cluster):
    ttl_s = 30

    def test_clone_hand_over_and_crash(self) -> None:
        self.begin(SYNCHRONOUS, has_network=False)
        with self.event("hand-over, synchronous"):
            self.do("elect", "db", "--hand-over", self.servers[2].value)
        self.assertIs(self.leader, self.servers[2])
        with self.event("PostgreSQL killed, synchronous") as former:
            former.signal(signal.SIGKILL, "postgres")
            self.until("the end of the server", lambda: not former.is_primary())


class Crashes(Cluster):
    def test_hand_overs(self) -> None:
        self.begin()
        for successor in self.servers[1], self.servers[2], self.servers[0]:
            with self.event("hand-over"):
                self.do("elect", "db", "--hand-over", successor.value)
            self.assertIs(self.leader, successor)
        self.assertEqual([saved for server in self.servers for saved in server.saved()], [])

    def test_postgresql_killed_frozen_or_restarted(self) -> None:
        self.begin()
        for name, number in ("killed", signal.SIGKILL), ("frozen", signal.SIGSTOP):
            with self.event(f"PostgreSQL {name}", may_lose=True) as former:
                former.signal(number, "postgres")
                replicated = self.replicated()
                self.work()
            self.assert_lost_only_unreplicated(former, replicated)
        with self.event("PostgreSQL restarted") as former:
            former.stop()
            former.start()
        with self.event("a replica's PostgreSQL killed") as former:
            self.replicas[0].signal(signal.SIGKILL, "postgres")
        self.assertIs(self.leader, former)

    def test_machine_off(self) -> None:
        self.begin()
        with self.event("machine off", may_lose=True) as former:
            former.power_off()
            replicated = self.replicated()
            self.work(instead_of=former)
            # The database runs for a while before conclave does.
            former.start()
            self.work()
            self.assertFalse(former.is_primary())
            self.campaign(former)
        self.assert_lost_only_unreplicated(former, replicated)

    def test_conclave_killed_stopped_or_restarted(self) -> None:
        self.begin()
        for name, number in ("killed", signal.SIGKILL), ("restarted", signal.SIGTERM):
            with self.event(f"conclave {name}") as former:
                self.stop_candidate(former, number)
                self.work(instead_of=former)
                self.campaign(former)
        with self.event("conclave stopped") as former:
            self.candidates[former].send_signal(signal.SIGSTOP)
            self.work(instead_of=former)
            self.candidates[former].send_signal(signal.SIGCONT)

    def pause_machine(self, name: str, is_asynchronous: bool) -> None:
        with self.event(name, may_lose=is_asynchronous, may_overlap=is_asynchronous) as former:
            former.signal(signal.SIGSTOP)
            self.work(instead_of=former)
            former.signal(signal.SIGCONT)

    def test_machine_paused(self) -> None:
        self.begin()
        self.pause_machine("machine paused", is_asynchronous=True)

    def test_machine_paused_with_synchronous_replication(self) -> None:
        self.begin(SYNCHRONOUS)
        self.pause_machine("machine paused, synchronous", is_asynchronous=False)


class Partitions(Cluster):
    def test_master_cut_from_the_store(self) -> None:
        self.begin()
        with self.event("master cut from the store") as former:
            self.cut(former, from_store=True)
            self.work(instead_of=former)
            self.network.heal()

    def isolate_master(self, name: str, may_lose: bool) -> None:
        with self.event(name, may_lose) as former:
            self.cut(former, *self.replicas, from_store=True)
            replicated = self.replicated()
            self.work(instead_of=former)
            self.network.heal()
        self.assert_lost_only_unreplicated(former, replicated)

    def test_master_cut_from_everything(self) -> None:
        self.begin()
        self.isolate_master("master cut from store and replicas", may_lose=True)

    def test_master_cut_from_everything_with_synchronous_replication(self) -> None:
        self.begin(SYNCHRONOUS)
        self.isolate_master("master cut from store and replicas, synchronous", may_lose=False)

    def test_all_cut_from_the_store_and_a_stale_replica_reconnects_first(self) -> None:
        self.begin()
        stale = self.replicas[0]
        with self.event("all cut from the store for 16 s, one replica behind"):
            self.fall_behind(stale)
            for server in self.servers:
                self.cut(server, from_store=True)
            time.sleep(16)
            self.network.heal(self.network.hub, self.network.hosts[self.servers.index(stale)])
            time.sleep(4)
            self.network.heal()

    def test_hand_over_to_a_replica_that_is_behind(self) -> None:
        self.begin()
        stale = self.replicas[0]
        with self.event("hand-over to a replica that cannot catch up"):
            self.fall_behind(stale)
            self.assertNotEqual(self.conclave("elect", "db", "--hand-over", stale.value).wait(), 0, self.recent())
            self.work()
            self.network.heal()
        self.assertIsNot(self.leader, stale)
        with self.event("hand-over to a replica that catches up") as former:
            stale.signal(signal.SIGSTOP, "walreceiver")
            self.work(3 * WRITES_PER_S)
            hand_over = self.conclave("elect", "db", "--hand-over", stale.value)
            self.until("the demotion", lambda: not former.is_primary())
            time.sleep(2)
            stale.signal(signal.SIGCONT, "walreceiver")
            self.assertEqual(hand_over.wait(), 0, self.recent())
        self.assertIs(self.leader, stale)


class Restarts(Cluster):
    def cold_start(self, name: str, head_start_s: int) -> None:
        stale = self.replicas[0]
        with self.event(name):
            self.fall_behind(stale)
            self.store.kill()
            self.store.wait()
            for server in self.leader, *self.replicas:
                server.power_off()
            self.network.heal()
            self.boot_store()
            self.boot(stale)
            time.sleep(head_start_s)
            for server in self.servers:
                if server is not stale:
                    self.boot(server)

    def test_cold_start(self) -> None:
        self.begin(SYNCHRONOUS)
        self.cold_start("cold start, stale node 8 s ahead, synchronous", 8)

    def test_cold_start_without_any_lag_allowed(self) -> None:
        self.max_lag = 0
        self.begin(SYNCHRONOUS)
        self.cold_start("cold start, stale node 3 TTLs ahead, --max-lag 0", 3 * self.ttl_s)

    def test_a_wiped_store_on_which_a_stale_replica_starts_first(self) -> None:
        self.begin()
        for restarts_others in False, True:
            stale = self.replicas[0]
            others = [server for server in self.servers if server is not stale]
            with self.event(f"wiped store, stale node 3 s ahead, the others {'restart' if restarts_others else 'keep running'}"):
                self.fall_behind(stale)
                self.stop_candidate(stale)
                self.store.kill()
                self.store.wait()
                shutil.rmtree(self.folder / "store")
                for server in others:
                    self.cut(server, from_store=True)
                    if restarts_others:
                        server.power_off()
                self.boot_store()
                self.campaign(stale)
                time.sleep(3)
                self.network.heal()
                for server in others if restarts_others else []:
                    self.boot(server)

    def test_an_old_master_without_its_signal_file(self) -> None:
        self.begin(SYNCHRONOUS)
        with self.event("the old master boots as a primary, synchronous") as former:
            former.power_off()
            self.work(instead_of=former)
            (former.data / "standby.signal").unlink()
            self.boot(former)

    def test_a_pause_in_which_everything_restarts(self) -> None:
        self.begin()
        with self.event("pause, all processes restarted") as former:
            self.do("elect", "db", "--pause")
            for server, number in zip(self.servers, (signal.SIGTERM, signal.SIGKILL, signal.SIGTERM)):
                self.stop_candidate(server, number)
            self.store.terminate()
            self.store.wait()
            self.work()
            self.boot_store()
            # Every ordinary lease expires.
            time.sleep(self.ttl_s + 2)
            self.work()
            for server in self.servers:
                server.stop()
                self.boot(server)
            # The leader's new process may not have reported yet.
            self.until("the end of the pause", lambda: self.conclave("elect", "db", "--resume").wait() == 0)
        self.assertIs(self.leader, former)
        self.assertEqual({write.server for write in self.writer.writes}, {former})

    def test_a_promotion_by_hand_in_a_pause(self) -> None:
        self.begin()
        promoted = self.replicas[-1]
        with self.event("promotion by hand in a pause") as former:
            self.do("elect", "db", "--pause")
            former.stop()
            promoted.sql("SELECT pg_promote()")
            # Long enough for several readings of the new primary's position.
            self.work(5 * WRITES_PER_S, instead_of=former)
            self.do("elect", "db", "--resume")
        self.assertIs(self.leader, promoted)


class VirtualAddress(Cluster):
    address = "10.47.0.100"

    def flags(self) -> list[object]:
        """Those of the manual's example."""
        page = (HOOKS.parents[1] / "docs/postgresql.md").read_text()
        example = page.partition("VIRTUAL_IP=10.0.0.100 ")[2].partition("```")[0]
        words = shlex.split(example.replace("\\\n", "").replace("$hooks", str(HOOKS)))
        return [*words[words.index("--max-lag"):]]

    def holders(self) -> list[Server]:
        return [server for server, host in zip(self.servers, self.network.hosts) if host.ip(f"address show to {self.address}")]

    def test_the_address_stays_with_the_primary(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, VIRTUAL_IP=self.address))
        self.begin()
        with self.event("hand-over with an address"):
            self.do("elect", "db", "--step-down")
        self.assertEqual(self.holders(), [self.leader])
        with self.event("the address disappears") as former:
            self.network.hosts[self.servers.index(former)].ip(f"address del {self.address}/32 dev eth0")
            self.until("the address again", self.holders)
        self.assertEqual(self.holders(), [self.leader])
        with self.event("a replica has the address too"):
            self.network.hosts[self.servers.index(self.replicas[0])].ip(f"address add {self.address}/32 dev eth0")
            self.until("one holder", lambda: self.holders() == [self.leader])


class Etcd(Cluster):
    store_program = PEERS / "etcd"
    isolate_master = Partitions.isolate_master
    cold_start = Restarts.cold_start
    test_hand_overs = Crashes.test_hand_overs
    test_isolated_master = Partitions.test_master_cut_from_everything_with_synchronous_replication
    test_outage = Partitions.test_all_cut_from_the_store_and_a_stale_replica_reconnects_first
    test_cold_start = Restarts.test_cold_start
    test_pause = Restarts.test_a_pause_in_which_everything_restarts
