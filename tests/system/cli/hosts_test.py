"""Hosts with networks and names of their own are listed once, and answer to each of their names."""
import json
from typing import Any

from rig import PEERS
from rollout_machine_test import HOOKS, Cloud


class OnConclaved(Cloud):
    member_host = "node1"

    def setUp(self) -> None:
        super().setUp()
        self.endpoints = "10.0.1.2:2379"
        self.on(1, self.store, "--name", "m1", "--data-dir", "store", "--listen-client-urls", "http://0.0.0.0:2379",
                "--advertise-client-urls", "http://10.0.1.2:2379", "--listen-peer-urls", "http://127.0.0.1:2380")
        self.until("a store", lambda: self.conclave("rollout", "start", "up", "--version", 7, "--limit", 3).wait() == 0)

    def hosts(self) -> dict[str, Any]:
        return {host["name"]: host for host in json.loads(self.output("hosts", "-w", "json"))["hosts"]}

    def runs_on(self, host: str) -> list[str]:
        runs = self.hosts().get(host, {"runs": []})["runs"]
        return [" ".join(filter(None, [one["name"], one["id"], one["state"]])) for one in runs]

    def comes_to_run(self, host: str, *runs: str) -> None:
        self.until(f"{runs} on {host}", lambda: set(runs) <= set(self.runs_on(host)))

    def refuses(self, status: int, why: str, *words: object) -> None:
        self.assertEqual(self.conclave(*words).wait(), status, self.recent())
        self.assertIn(why, self.recent())

    def test_one_line_serves_all_hosts_and_each_is_listed_once(self) -> None:
        self.assertEqual(list(self.hosts()), [self.member_host])
        for machine in 1, 2, 3:
            self.conclave_on(machine, "register", "web", ":8080", "--check", "true", "--version", "1.4")
            self.conclave_on(machine, "elect", "db", ":5432", *HOOKS)
            self.until("its records", lambda machine=machine: sum(  # type: ignore[misc]
                one.endswith((":8080 up", ":5432 leader", ":5432 follower")) for one in self.runs_on(f"node{machine}")) == 2)
        self.assertIn("using the address 10.0.3.2:5432", self.recent())
        self.assertEqual(self.turn(2, "true").wait(), 0, self.recent())
        self.assertEqual(self.turn(3, "exit 9").wait(), 9, self.recent())
        hosts = self.hosts()
        self.assertEqual(list(hosts), ["node1", "node2", "node3"])
        self.assertEqual(self.runs_on("node1"), ["m1 leader", "db 10.0.1.2:5432 leader", "web 10.0.1.2:8080 up"])
        self.assertEqual(self.runs_on("node2"), ["db 10.0.2.2:5432 follower", "web 10.0.2.2:8080 up", "up h2 done"])
        # The failed host stays drained.
        self.assertEqual([{one["name"] for one in host["problems"]} for host in hosts.values()], [set(), set(), {"up", "web"}])
        self.assertRegex(self.output("hosts"), r"\nnode2 +10.0.2.2 +db follower, web up, up done +web 1.4, up 7\n")
        for name in "node3", "NODE3", "10.0.3.2", "h3":
            self.assertEqual(json.loads(self.output("hosts", name, "-w", "json")), hosts["node3"])
        self.assertIn("\n! rollout up ", self.output("hosts", "node3"))
        self.refuses(1, "no host is known as node4", "hosts", "node4")
        self.refuses(1, "172.18.0.1 is ambiguous; it fits node2 (10.0.2.2) and node3 (10.0.3.2)", "hosts", "172.18.0.1")

    def test_an_election_takes_any_name_of_a_host(self) -> None:
        candidates = {}
        for machine, role in (2, "leader"), (3, "follower"):
            self.shell(machine, f"hostname node{machine}.example")
            self.conclave_on(machine, "register", "web", ":8080", "--check", "true")
            candidates[machine] = self.conclave_on(machine, "elect", "db", "same", *HOOKS)
            self.comes_to_run(f"node{machine}.example", f"db same {role}", f"web 10.0.{machine}.2:8080 up")
        for name, host in ("10.0.3.2", "node3.example"), ("node2", "node2.example"):
            # A hand-over refuses a candidate that is not yet back in the queue.
            self.comes_to_run(host, "db same follower")
            self.do("elect", "db", "--hand-over", name)
            self.assertIn("db same leader", self.runs_on(host))
        self.refuses(1, "10.0.1.2 is not campaigning", "elect", "db", "--hand-over", "10.0.1.2")
        candidates[3].terminate()
        candidates[3].wait()
        self.assertIn("db same absent", self.runs_on("node3.example"))
        self.do("elect", "db", "--forget", "10.0.3.2")
        self.assertEqual(self.runs_on("node3.example"), ["web 10.0.3.2:8080 up"])

    def test_a_host_that_has_lost_its_power_stays_listed(self) -> None:
        for machine, ttl in (2, 60), (3, 5):
            self.conclave_on(machine, "register", "web", ":8080", "--check", "true", "--ttl", ttl)
        self.until("its presence", lambda: self.output("get", "--prefix", "+svc/web/", "--keys-only").count("10.0.3.2") == 2)
        self.shell(3, "ip link set eth0 down")
        self.until("the loss", lambda: self.runs_on("node3") == ["web 10.0.3.2:8080 lost"])
        self.assertRegex(self.output("hosts"), r"\nnode3 +10.0.3.2 +web lost +web lost\n")
        self.assertEqual(self.hosts()["node2"]["problems"], [])
        # A gateway reports that it still hands the instance out.
        lease = json.loads(self.output("lease", "grant", 600, "-w", "json"))["ID_hex"]
        self.do("put", "--lease", lease, f"+missing/bridge-{lease}", "address.0=10.0.3.2:8080\nkey.0=+svc/web/10.0.3.2:8080/instance\n")
        self.assertEqual(self.output("override", "--host", "node3", "--status", "draining"), "web 10.0.3.2:8080\n")

    def test_an_address_that_others_cannot_use_is_refused(self) -> None:
        self.endpoints = "127.0.0.1:2379,localhost:2379"
        for words in ("register", "web", ":8080"), ("elect", "db", ":5432", "--database", "postgresql"):
            self.refuses(123, f"this host's address for {words[2]}: the cluster is reached over loopback", *words)
        self.shell(1, "ip address add 2001:db8::2/64 dev eth0 nodad")
        self.endpoints = "127.0.0.1:2379,[2001:db8::2]:2379,10.0.1.2:2379"
        self.conclave_on(1, "register", "web", ":8080", "--check", "true")
        self.until("the instance", lambda: self.output("discover", "web", "-w", "addr") == "10.0.1.2:8080\n")
        self.endpoints = "10.0.1.2:2379"
        self.shell(2, "ip route del default")
        self.refuses(122, "no route leads to 10.0.1.2", "register", "web", ":8080")


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
    member_host = "m1"  # etcd does not report its host.
