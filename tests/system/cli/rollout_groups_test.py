"""A rollout admits a host only if the cluster and the host's elections and services can spare it."""
import re
import subprocess

from rig import PEERS, Process, Rig, get
from rollout_election_test import Candidates
from rollout_test import BLOCK, CONCLAVE, NOTE


class Groups(Candidates):
    def is_refused(self, number: int, why: str, *flags: object) -> None:
        earlier = len(self.lines("log"))
        self.ends(self.upgrade(number, NOTE, "--timeout", 0, *flags), 120)
        self.assertIn(why, "\n".join(self.lines("log")[earlier:]))


class Elections(Groups):
    def database(self) -> list:
        flags = ("--stay", "--priority-from", "echo 5")
        processes = [self.conclave("elect", "db", f"127.0.0.{number}:5432", "--register", "db", "--on-leader", "true", *flags)
                     for number in (1, 2, 3)]
        self.until("two replicas", lambda: self.leader() and len(self.serving("db-replica").split()) == 2)
        return processes

    def test_the_last_candidate_waits_and_lets_other_hosts_pass(self) -> None:
        self.candidates(2)
        self.order("start", "--version", "v1", "--limit", 3)
        self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        leader = self.upgrade(1, NOTE)
        self.until("the reason", lambda: "while h2 holds a permit" in self.order("status"))
        self.ends(self.upgrade(9, NOTE))
        (self.folder / "go").touch()
        self.ends(leader)
        self.assertEqual(self.lines(), ["h2 v1", "h9 v1", "h1 v1"])

    def test_the_leader_goes_last_and_moves_once(self) -> None:
        self.candidates(3)
        self.order("start", "--version", "v1", "--fleet", 3)
        self.order("pause")
        hosts = []
        for number in 1, 2, 3:
            hosts.append(self.upgrade(number, NOTE))
            self.until("its request", lambda: len(self.hosts()) == len(hosts))
        self.order("resume")
        for host in hosts:
            self.ends(host)
        self.assertEqual((self.lines()[-1], self.output("elect", "db", "--history").count("hand-over")), ("h1 v1", 1))

    def test_the_leader_hands_over_to_a_host_that_is_done_and_awaits_no_other(self) -> None:
        self.database()
        self.order("start", "--version", "v1", "--fleet", 3)
        leader = int(self.leader().split(":")[0][-1])
        done = int(self.output("elect", "db", "--list").split("127.0.0.")[-1][0])
        for number in done, leader:
            self.ends(self.upgrade(number, NOTE))
        self.assertEqual(self.leader(), f"127.0.0.{done}:5432")

    def test_a_database_goes_one_machine_at_a_time_also_across_plans_and_releases(self) -> None:
        self.database()
        self.order("start", "--limit", 3)
        self.do("rollout", "start", "other")
        self.do("put", "+rollout/other/s/h/old", "token=1\ndrain_host=127.0.0.3\n")
        self.is_refused(2, "while old holds a permit")
        self.order("set", "--ignore-groups")
        self.ends(self.upgrade(2, NOTE))

    def test_only_the_broken_machine_of_a_database_is_admitted(self) -> None:
        processes = self.database()
        broken = 2 if self.leader().startswith("127.0.0.3:") else 3
        processes[broken - 1].terminate()
        processes[broken - 1].wait()
        self.order("start", "--version", "v1", "--canary", "h1")
        self.is_refused(1, "run conclave rollout skip up h1")
        self.order("skip", "h1")
        self.ends(self.upgrade(broken, NOTE))

    def test_a_candidate_that_is_left_drained_goes_ahead_of_the_canary(self) -> None:
        for number in 1, 2:
            self.conclave("elect", "db", f"127.0.0.{number}:5432", "--stay", "--on-leader", "true")
        self.until("both candidates", lambda: len(self.output("get", "db/", "--prefix", "--keys-only").split()) == 2)
        self.order("start", "--version", "v1")
        self.ends(self.upgrade(2, "false"), 1)
        self.order("start", "--version", "v2", "--canary", "h1")
        for process in self.upgrade(1, NOTE), self.upgrade(2, NOTE):
            self.ends(process)
        self.assertEqual(self.lines(), ["h2 v2", "h1 v2"])

    def test_a_paused_primary_without_another_candidate_does_not_wait(self) -> None:
        self.candidate(1, "--stay", "--priority-from", "echo 5")
        self.do("elect", "db", "--pause")
        self.order("start")
        self.ends(self.upgrade(1, NOTE))

    def test_a_host_that_says_not_now_does_not_keep_moving_the_leader(self) -> None:
        self.candidates(2)
        self.order("start")
        self.ends(self.upgrade(1, NOTE, "--only-if", "false"), 75)
        self.assertEqual(self.leader(), "127.0.0.1:5432")
        for number in (1, 2):
            self.ends(self.upgrade(number, "exit 75"), 75)
        self.until("a replica", lambda: self.serving("db-replica"))
        self.is_refused(1, "conclave rollout resume up")
        self.order("resume")
        self.ends(self.upgrade(1, NOTE))


class Services(Groups):
    def setUp(self) -> None:
        super().setUp()
        for number in 1, 2:
            self.do("put", f"+svc/api/{number}/instance", f"address=127.0.0.{number}:80")
        self.order("start", "--limit", 3)

    def in_other_plan(self, number: int, line: str) -> Process:
        return self.conclave("rollout", "run", "other", "--id", f"h{number}", "--state-dir", f"h{number}", "--drain-host",
                             f"127.0.0.{number}", "--drain-time", 0, "--settle", 0, "--", "sh", "-c", line)

    def test_the_last_instance_waits_for_a_permit_of_any_plan(self) -> None:
        self.do("rollout", "start", "other")
        self.in_other_plan(1, BLOCK)
        self.until("its start", self.lines)
        self.do("del", "+svc/api/1/instance")
        last = self.upgrade(2, NOTE)
        self.until("the reason", lambda: "api cannot spare this host while h1 holds a permit" in self.order("status"))
        self.ends(self.upgrade(9, NOTE))
        self.do("put", "+svc/api/1/instance", "address=127.0.0.1:80")
        (self.folder / "go").touch()
        self.ends(last)
        self.assertEqual(self.lines(), ["h1 ", "h9 ", "h2 "])

    def test_two_plans_that_ask_at_once_take_turns(self) -> None:
        self.do("rollout", "start", "other")
        line = "mkdir busy && sleep 0.3 && rmdir busy"
        for _ in range(2):
            for process in self.upgrade(1, line), self.in_other_plan(2, line):
                self.ends(process)

    def test_the_last_healthy_instance_waits_and_the_only_one_does_not(self) -> None:
        self.do("override", "api", 1, "--status", "draining")
        self.is_refused(2, "api cannot spare this host until 1 is healthy and in service")
        self.do("override", "api", 1, "--clear")
        self.do("put", "+svc/api/1/instance", "address=127.0.0.1:80\nstatus=down")
        self.is_refused(2, "conclave rollout set up --ignore-groups")
        self.do("del", "+svc/api/1/instance")
        self.ends(self.upgrade(2, NOTE, "--timeout", 0))
        self.assertIn("the service api has no machine to spare", self.recent())

    def test_the_host_of_a_failing_instance_goes_ahead_of_a_canary_that_needs_it(self) -> None:
        self.do("put", "+svc/api/1/instance", "address=127.0.0.1:80\nstatus=down")
        self.order("start", "--version", "v1", "--canary", "h2")
        self.is_refused(1, "canaries have to succeed first")
        canary = self.upgrade(2, NOTE)
        self.until("the reason", lambda: "conclave rollout skip up h2" in self.ask("status").stdout)
        self.ends(self.upgrade(1, NOTE))
        self.assertNotIn("has no machine to spare", self.recent())
        self.do("put", "+svc/api/1/instance", "address=127.0.0.1:80")
        self.ends(canary)
        self.assertEqual(self.lines(), ["h1 v1", "h2 v1"])

    def test_the_last_instance_waits_for_a_host_that_any_plan_has_left_drained(self) -> None:
        self.do("rollout", "start", "other", "--version", "v1")
        self.ends(self.in_other_plan(1, "false"), 1)
        self.is_refused(2, "api cannot spare this host while h1 is left drained by the rollout other")
        self.do("del", "+svc/api/1/instance")
        self.is_refused(2, "while h1 is left drained")
        self.do("rollout", "retire", "other", "h1")
        self.ends(self.upgrade(2, NOTE))

    def test_nobody_waits_for_a_drain_whose_plan_and_instance_are_gone(self) -> None:
        self.do("rollout", "start", "other", "--version", "v1")
        self.ends(self.in_other_plan(1, "false"), 1)
        self.do("rollout", "delete", "other")
        self.is_refused(2, "while h1 is left drained")
        self.do("del", "+svc/api/1/instance")
        self.ends(self.upgrade(2, NOTE, "--timeout", 0))
        self.do("rollout", "start", "other", "--version", "v2")
        self.ends(self.upgrade(2, NOTE, "--timeout", 0))
        self.ends(self.in_other_plan(2, NOTE))

    def test_a_host_that_is_left_drained_goes_ahead_of_the_canary(self) -> None:
        self.order("delete")
        for number, flags in enumerate((("--keep-up", "api=1"), ())):
            self.order("start", "--version", f"bad{number}", "--canary", "h1", *flags)
            self.ends(self.upgrade(1, "true"))
            self.ends(self.upgrade(2, "false"), 1)
            self.order("start", "--version", f"good{number}", "--canary", "h1", *flags)
            canary = self.upgrade(1, NOTE)
            self.until("its wait", lambda: self.hosts().get("h1") == "waiting" or "left drained" in self.order("status"))
            self.is_refused(9, "canaries have to succeed first")
            self.ends(self.upgrade(2, NOTE))
            self.ends(canary)
            self.assertEqual(self.lines()[-2:], [f"h2 good{number}", f"h1 good{number}"])
            self.order("delete")

    def test_only_the_host_that_the_canary_needs_goes_first(self) -> None:
        for name, number in ("api", 3), ("mail", 4), ("mail", 5):
            self.do("put", f"+svc/{name}/{number}/instance", f"address=127.0.0.{number}:80")
        self.order("start", "--version", "bad", "--failure-budget", 9)
        for number in 2, 3, 4:
            self.ends(self.upgrade(number, "false"), 1)
        self.order("start", "--version", "good", "--canary", "h1", "--limit", 3)
        self.is_refused(2, "canaries have to succeed first")
        self.is_refused(1, "api cannot spare this host")
        self.is_refused(4, "canaries have to succeed first")
        needed = self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        self.is_refused(3, "canaries have to succeed first")
        (self.folder / "go").touch()
        self.ends(needed)
        self.is_refused(3, "canaries have to succeed first")
        for number in 1, 3, 4:
            self.ends(self.upgrade(number, NOTE))

    def test_a_failure_ahead_of_the_canary_stops_the_rollout(self) -> None:
        self.order("start", "--version", "v0")
        self.ends(self.upgrade(2, "false"), 1)
        self.order("start", "--version", "v1", "--canary", "h1", "--failure-budget", 9)
        self.is_refused(1, "api cannot spare this host")
        self.ends(self.upgrade(2, "false"), 1)
        self.is_refused(1, "h2 has failed in the first wave")

    def test_a_host_whose_drain_was_ended_waits_for_the_canary(self) -> None:
        self.ends(self.upgrade(2, "false"), 1)
        self.order("start", "--version", "v1", "--canary", "h1")
        self.do("override", "--host", "127.0.0.2", "--clear")
        self.is_refused(2, "canaries have to succeed first")

    def test_the_right_to_another_plan_is_named(self) -> None:
        self.do("rollout", "start", "other")
        self.in_other_plan(1, BLOCK)
        self.until("its start", self.lines)
        for line in ("role add host", "user add host:secret", "user grant-role host host", "user add root:secret",
                     "role add root", "user grant-role root root", "role grant-permission host readwrite +svc/ --prefix",
                     "role grant-permission host readwrite +rollout/up/ --prefix", "auth enable"):
            self.do(*line.split())
        self.is_refused(2, "api cannot spare this host", "--user", "host:secret")
        self.do("--user", "root:secret", "del", "+svc/api/1/instance")
        self.ends(self.upgrade(2, NOTE, "--user", "host:secret"))
        self.assertIn("grant-permission ROLE read +rollout/other/ --prefix", self.recent().replace("'", ""))


class LargeRegistry(Groups):
    """Each host has one instance of `web`. That of the host that asks has the last key."""

    def put_all(self, addresses: dict[str, str]) -> None:
        puts = [f"put +svc/{name}/instance address={address}\n" for name, address in addresses.items()]
        for first in range(0, len(puts), 125):
            subprocess.run([str(CONCLAVE), "--endpoints", self.endpoints, "txn"], input="".join(["\n", *puts[first:first + 125], "\n\n"]),
                           text=True, check=True, stdout=subprocess.DEVNULL)

    def register(self, numbers: range) -> None:
        self.put_all({f"web/{n:05}": f"10.1.{n // 256}.{n % 256}:80" for n in numbers})

    def calls(self) -> int:
        metrics = get(int(self.endpoints.split(":")[1]), "/metrics")[1]
        counts = re.findall(r'^grpc_server_started_total{.*"(?:Range|Txn|MemberList|Status)".*} (\d+)$', metrics, re.MULTILINE)
        return sum(map(int, counts))

    def settled_calls(self) -> int:
        counts = [-1]

        def is_settled() -> bool:
            counts.append(self.calls())
            return len(counts) > 10 and counts[-10] == counts[-1]
        self.until("silence", is_settled)
        return counts[-1]

    def calls_of_admission(self, version: str) -> int:
        """Counts from the end of a hold until --only-if is asked with the permit, which is before the drain."""
        self.order("start", "--version", version)
        self.order("hold", "h1")
        asks = f'test -z "$CONCLAVE_ROLLOUT_VERSION" || {{ touch {version}; until test -e go{version}; do sleep 0.1; done; }}'
        before = self.calls()
        host = self.upgrade(1, NOTE, "--only-if", asks)
        self.until("its wait", lambda: self.calls() > before + 1)
        waiting = self.settled_calls()
        self.order("unhold", "h1")
        self.until("its permit", (self.folder / version).exists)
        calls = self.settled_calls() - waiting
        (self.folder / f"go{version}").touch()
        self.ends(host)
        print(f"{version}: {waiting - before} calls before the admission, and {calls} for it")
        return calls

    def test_an_admission_costs_no_more_with_ten_times_the_hosts(self) -> None:
        self.do("put", "+svc/web/own/instance", "address=127.0.0.1:80")
        self.register(range(1000))
        few = self.calls_of_admission("1000")
        self.register(range(1000, 10000))
        self.assertIn(self.calls_of_admission("10000"), range(1, few + 1))

    def test_a_command_about_one_host_makes_no_other_waiting_host_read(self) -> None:
        self.register(range(3000))
        for number in range(1, 13):
            self.do("put", f"+svc/web/own{number}/instance", f"address=127.0.0.{number}:80")
        self.order("start", "--version", "v2", "--fleet", 20, "--limit", 1, "--keep-up", "web=1")
        self.order("pause")
        for number in range(1, 13):
            self.upgrade(number, NOTE, "--ttl", 600)
        self.until("the queue", lambda: self.state()["waiting"] == 12)
        # After hosts have queued at the same moment, the first command can cause one more host's read.
        self.order("hold", "h98")
        before = self.settled_calls()
        self.order("hold", "h99")
        self.assertLess(self.settled_calls() - before, 15, "the command makes six calls, and the first host eight")
        leases = len(self.output("lease", "list").splitlines())
        self.order("hold", "h7")
        self.until("h7 to leave the queue", lambda: len(self.output("lease", "list").splitlines()) == leases - 1)

    def test_a_refused_host_does_not_read_the_registry_again(self) -> None:
        def sent_bytes() -> float:
            metrics = get(int(self.endpoints.split(":")[1]), "/metrics")[1]
            return float(re.findall(r"^etcd_network_client_grpc_sent_bytes_total (.*)$", metrics, re.MULTILINE)[0])

        def await_calls(count: int) -> None:
            end = self.calls() + count
            self.until("its polls", lambda: self.calls() >= end)

        self.register(range(6000))
        for number in 1, 2:
            self.do("put", f"+svc/api/{number}/instance", f"address=127.0.0.{number}:80")
        self.order("start", "--limit", 2, "--keep-up", "web=1", "--failure-budget", 9)
        self.ends(self.upgrade(2, "false"), 1)
        host = self.upgrade(1, NOTE, "--reboot")
        self.until("its wait", lambda: "api cannot spare this host" in self.recent())
        await_calls(20)
        before = sent_bytes()
        await_calls(30)
        self.assertLess(sent_bytes() - before, 100_000)
        self.order("retire", "h2")
        self.ends(host)

    def test_the_last_instance_of_a_large_service_waits(self) -> None:
        self.register(range(2125))
        self.put_all({f"api/{n}": f"127.0.0.2:{n}" for n in range(1, 251)})
        self.do("put", "+svc/api/own/instance", "address=127.0.0.1:80")
        self.order("start", "--limit", 2)
        self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        self.is_refused(1, "the service api cannot spare this host while h2 holds a permit")


class Members(Groups):
    def setUp(self) -> None:
        Rig.setUp(self)
        peers = {number: f"http://127.0.0.{number}:{self.port()}" for number in (1, 2, 3)}
        clients = {number: f"http://127.0.0.1:{self.port()}" for number in peers}
        self.endpoints = ",".join(clients.values())
        self.members = {number: self.start(
            self.store, "--name", f"m{number}", "--data-dir", f"m{number}", "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--listen-client-urls", clients[number], "--advertise-client-urls", clients[number],
            "--initial-cluster", ",".join(f"m{each}={url}" for each, url in peers.items())) for number, peer in peers.items()}
        self.until("a cluster", lambda: self.conclave("endpoint", "health").wait() == 0)

    def test_a_majority_stays(self) -> None:
        self.order("start", "--limit", 3)
        first = self.upgrade(1, BLOCK)
        self.until("its start", self.lines)
        self.is_refused(2, "while h1 holds a permit")
        (self.folder / "go").touch()
        self.ends(first)
        self.members[3].kill()
        self.until("a leader", lambda: self.conclave("put", "x", "y").wait() == 0)
        self.is_refused(2, "m3 is healthy")
        self.ends(self.upgrade(3, NOTE))


class ElectionsOnEtcd(Elections):
    store = PEERS / "etcd"


class ServicesOnEtcd(Services):
    store = PEERS / "etcd"


class MembersOnEtcd(Members):
    store = PEERS / "etcd"
