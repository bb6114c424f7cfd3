"""Three PostgreSQL servers under `conclave elect` and a writer, in situations that need an exact order of events.

tests/chaos has the crashes, partitions and restarts in general. Each event prints a line with what it has cost.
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
from server import HOOKS, Server, slow_disk
from writer import WRITES_PER_S, Writer

SYNCHRONOUS = "synchronous_standby_names = 'ANY 1 (*)'"


class Cluster(Rig):
    store_program = BIN / "conclaved"
    ttl_s = 10
    max_lag = 1048576

    def begin(self, *settings: str) -> None:
        """Only the first machine has a database. Its conclave starts last."""
        self.network = Network(self, 3)
        self.hub = self.network.hub.enter
        self.endpoints = f"{self.network.hub.address}:{self.port()}"
        self.peer = f"http://127.0.0.1:{self.port()}"
        self.servers = [Server(self, name, host) for name, host in zip("abc", self.network.hosts)]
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
            *self.hub, "env", "CONCLAVE_TRUST_NETWORK=true", self.store_program, "--data-dir", "store", "--listen-peer-urls", self.peer,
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
    def event(self, name: str) -> Iterator[Server]:
        """Yields the leader. Afterwards all servers must have their roles again, and the leader all writes."""
        self.writer.writes = self.writer.writes[-WRITES_PER_S:]
        former = self.leader
        self.work(5)
        start = time.monotonic()
        yield former
        self.settle()
        lost, overlap_s = self.writer.lost(self.leader), self.writer.overlap_s()
        times = [write.acknowledged_at for write in self.writer.writes]
        taken_over = [write.acknowledged_at for write in self.writer.since(start) if write.server is not former]
        print(f"\n| {name} | {self.store_program.name} | {len(times)} acknowledged | {len(lost)} lost"
              f" | two writable for {overlap_s:.1f} s | {f'failover {taken_over[0] - start:.1f} s' if taken_over else 'no failover'}"
              f" | longest pause {max(later - earlier for earlier, later in zip(times, times[1:])):.1f} s |", file=sys.stderr)
        self.assertEqual(lost, [], self.recent())
        self.assertEqual(overlap_s, 0, self.recent())

    def cut(self, server: Server, *others: Server, from_store: bool = False) -> None:
        hosts = dict(zip(self.servers, self.network.hosts))
        for other in [hosts[each] for each in others] + [self.network.hub] * from_store:
            self.network.cut(hosts[server], other)

    def fall_behind(self, replica: Server) -> None:
        """The replica misses some writes, but far less WAL than --max-lag allows."""
        self.cut(replica, self.leader)
        self.work(3 * WRITES_PER_S)

    def stop_candidate(self, server: Server, number: signal.Signals = signal.SIGTERM) -> None:
        self.candidates[server].send_signal(number)
        self.until("the end of conclave", lambda: self.candidates[server].poll() is not None)


class Partitions(Cluster):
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

    def test_an_old_master_without_its_guard(self) -> None:
        self.begin(SYNCHRONOUS)
        with self.event("the old master boots as a primary, synchronous") as former:
            former.power_off()
            self.work(instead_of=former)
            (former.data / "postmaster.opts").unlink()
            self.boot(former)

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
        """The flags are those of the manual's example."""
        page = (HOOKS.parent / "docs/virtual-ip.md").read_text()
        example = page.partition("VIRTUAL_IP=10.0.0.100 ")[2].partition("```")[0]
        words = shlex.split(example.replace("\\\n", "").replace("$hooks", str(HOOKS)))
        return ["--max-lag", self.max_lag, *words[words.index("--database"):]]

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


class HandOver(Cluster):
    """Its line shows for how long a hand-over stops the writes."""
    ttl_s = 30

    def test_with_a_checkpoint_of_15_s(self) -> None:
        flag = slow_disk(self)
        self.begin("bgwriter_lru_maxpages = 0", "autovacuum = off")
        self.leader.sql("CREATE TABLE big (text text) WITH (fillfactor = 10);"
                        "INSERT INTO big SELECT repeat('x', 700) FROM generate_series(1, 700)")
        self.settle()
        flag.touch()
        with self.event("hand-over with a long checkpoint") as former:
            self.do("elect", "db", "--step-down")
            flag.unlink()
        self.assertIsNot(self.leader, former)
        self.assertNotIn("is killed", self.recent())


class Etcd(Cluster):
    store_program = PEERS / "etcd"
    test_outage = Partitions.test_all_cut_from_the_store_and_a_stale_replica_reconnects_first
