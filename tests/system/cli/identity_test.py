"""A check that goes to a member's advertised URL must notice when another server answers there."""
import json
import shutil
import signal
import socket
import subprocess

from rig import BIN, PEERS, Process, Rig


class Members(Rig):
    """Three members that serve the same port on addresses of their own, as containers do."""
    program = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        self.client_port, self.peer_port = self.port(), self.port()
        self.endpoints = self.address(1)

    def address(self, *numbers: int) -> str:
        return ",".join(f"127.0.0.{number}:{self.client_port}" for number in numbers)

    def member(self, number: int, founders: range = range(1, 4), advertised: str = "") -> Process:
        peer = f"http://127.0.0.{number}:{self.peer_port}"
        return self.start(
            self.program, "--name", f"m{number}", "--data-dir", f"m{number}", "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--listen-client-urls", f"http://{self.address(number)}",
            "--advertise-client-urls", f"http://{advertised or self.address(number)}",
            "--initial-cluster-state", "new",  # some cases need a second cluster
            "--initial-cluster", ",".join(f"m{each}=http://127.0.0.{each}:{self.peer_port}" for each in founders))

    def cluster(self, advertised: str = "") -> list[Process]:
        members = [self.member(number, advertised=advertised) for number in (1, 2, 3)]
        self.until("all members", lambda: self.ask("endpoint", "health", at=self.address(1, 2, 3)).returncode == 0
                   and all(each.get("clientURLs") for each in self.listed()))
        return members

    def ask(self, *words: str, at: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([BIN / "conclave", "--endpoints", at or self.endpoints, *words],
                              capture_output=True, text=True, check=False)

    def listed(self) -> list[dict]:
        return json.loads(self.ask("member", "list", "-w", "json").stdout)["members"]

    def problems(self, at: str = "") -> dict[str, str]:
        attention = json.loads(self.ask("status", "-w", "json", at=at).stdout)["attention"]
        return {f"{each['name']} {each['kind']}": each["text"] for each in attention if each["problem"]}


class OnConclaved(Members):
    def expect_each_member_reached(self) -> None:
        ids = sorted(each["ID"] for each in self.listed())
        for verb, field in (("status", "Status"), ("hashkv", "HashKV")):
            answers = json.loads(self.output("endpoint", verb, "--cluster", "-w", "json"))
            self.assertEqual(sorted(each[field]["header"]["member_id"] for each in answers), ids)
        self.do("endpoint", "health", "--cluster")
        self.assertEqual(self.problems(), {})

    def expect_death_noticed(self, third: Process) -> None:
        third.kill()
        self.until("a Raft leader", lambda: self.ask("put", "k", "v").returncode == 0)
        for verb in ("endpoint health", "endpoint status", "endpoint hashkv", "defrag"):
            ended = self.ask(*verb.split(), "--cluster")
            self.assertEqual(ended.returncode, 122, ended)
            self.assertIn("not to m3; if m3 is running, set its --advertise-client-urls", ended.stdout + ended.stderr)
        problems = self.problems()
        self.assertEqual(list(problems), ["m3 unreachable"])
        self.assertIn("not to m3", problems["m3 unreachable"])

    def test_members_that_all_advertise_the_loopback_address(self) -> None:
        members = self.cluster(advertised=self.address(1))
        self.expect_each_member_reached()
        health = self.ask("endpoint", "health", "--cluster")
        self.assertEqual(health.stdout.count(f"http://{self.address(1)} is healthy"), 3)
        self.assertIn(f"m2 is asked at http://{self.address(2)}", health.stderr)
        for each in self.listed():
            self.do("move-leader", "--cluster", f"{each['ID']:x}")
        self.expect_death_noticed(members[2])

    def test_a_user_without_rights_notices_a_dead_member(self) -> None:
        members = self.cluster(advertised=self.address(1))
        for line in ("user add root:secret", "user add ann:hidden", "auth enable"):
            self.do(*line.split())
        members[2].kill()
        self.until("a Raft leader", lambda: self.ask("--user", "root:secret", "put", "k", "v").returncode == 0)
        health = self.ask("--user", "ann:hidden", "endpoint", "health", "--cluster")
        self.assertIn("not to m3", health.stdout + health.stderr)
        self.assertNotIn("not to m2", health.stdout + health.stderr)

    def behind_a_load_balancer(self, mode: str, protocol: str) -> None:
        balancer = f"127.0.0.1:{self.port()}"
        (self.folder / "haproxy.cfg").write_text(
            f"listen members\n mode {mode}\n bind {balancer} {protocol}\n balance roundrobin\n retries 3\n option redispatch 1\n"
            " timeout connect 5s\n timeout client 1m\n timeout server 1m\n"
            + "".join(f" server m{number} {self.address(number)} {protocol}\n" for number in (1, 2, 3)))
        members = self.cluster(advertised=balancer)
        self.start(PEERS.parent / "sbin" / "haproxy", "-f", "haproxy.cfg")
        self.endpoints = balancer
        self.until("the load balancer", lambda: self.ask("get", "k").returncode == 0)
        self.expect_each_member_reached()
        self.expect_death_noticed(members[2])

    def test_members_that_all_advertise_a_balancer_of_connections(self) -> None:
        self.behind_a_load_balancer("tcp", "")

    def test_members_that_all_advertise_a_balancer_of_calls(self) -> None:
        self.behind_a_load_balancer("http", "proto h2")

    def test_a_proxy_as_the_endpoint(self) -> None:
        self.cluster()
        self.endpoints = f"127.0.0.1:{self.port()}"
        self.start(BIN / "conclaved", "--proxy", self.address(1, 2, 3), "--listen-client-urls", f"http://{self.endpoints}")
        self.until("the proxy", lambda: self.ask("get", "k").returncode == 0)
        self.expect_each_member_reached()

    def test_another_cluster_at_the_address_of_a_member(self) -> None:
        third = self.cluster()[2]
        third.kill()
        third.wait()
        shutil.rmtree(self.folder / "m3")
        self.member(3, founders=range(3, 4))
        self.until("both clusters", lambda: all(self.ask("put", "k", "v", at=self.address(each)).returncode == 0 for each in (1, 3)))
        ended = self.ask("defrag", "--cluster")
        self.assertEqual((ended.returncode, ended.stdout.count("Defragmented")), (122, 2))
        self.assertIn(f"{self.address(3)} leads to the cluster", ended.stderr)


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"


class SecondCluster(Members):
    """m1 has the data. While it is down, m2 and m3 start empty and found a cluster."""

    def split(self, members: list[Process], founders: range) -> None:
        for _ in range(5):
            self.do("put", "k", "v")
        self.until("the writes at m1", lambda: self.ask("get", "k").returncode == 0)
        for member in members:
            member.terminate()
            member.wait()
        for number in (2, 3):
            shutil.rmtree(self.folder / f"m{number}", ignore_errors=True)
            self.member(number)
        self.until("the second cluster", lambda: self.ask("endpoint", "health", at=self.address(2, 3)).returncode == 0)
        self.member(1, founders)
        self.until("m1", lambda: self.ask("endpoint", "status").returncode == 0)

    def expect_data_defended(self, at: str, theirs: int) -> None:
        problems = self.problems(at)
        self.assertEqual([name for name in problems if name.startswith("m1")], ["m1 split"])
        self.assertIn(f"its revision is 6, theirs is {theirs}", problems["m1 split"])
        self.assertIn("Delete no data directory", problems["m1 split"])

    def test_with_another_cluster_id(self) -> None:
        alone = self.member(1, range(1, 2))
        self.until("a store", lambda: self.ask("get", "k").returncode == 0)
        self.split([alone], range(1, 2))
        self.expect_data_defended(self.address(2, 1), theirs=1)
        self.assertIn("keep its data directory", self.problems(self.address(2))["m1 unreachable"])
        self.assertIn("delete no data directory", self.problems(self.address(1, 2))[" split"])

    def test_a_restored_member_that_cannot_reach_the_others_has_no_other_data(self) -> None:
        members = self.cluster()
        self.do("put", "k", "v")
        self.do("snapshot", "save", str(self.folder / "backup.db"))
        founders = ",".join(f"m{each}=http://127.0.0.{each}:{self.peer_port}" for each in (1, 2, 3))
        for number, member in enumerate(members, 1):
            member.terminate()
            member.wait()
            shutil.rmtree(self.folder / f"m{number}")
            self.do("snapshot", "restore", str(self.folder / "backup.db"), "--name", f"m{number}",
                    "--data-dir", str(self.folder / f"m{number}"), "--initial-cluster", founders,
                    "--initial-advertise-peer-urls", f"http://127.0.0.{number}:{self.peer_port}")
        # Nobody listens at a peer URL. m3 reaches m2 through a forwarder, which stops taking connections before m1 starts.
        hidden_port = self.port()
        (self.folder / "haproxy.cfg").write_text(
            f"listen m2\n bind 127.0.0.2:{self.peer_port}\n server m2 127.0.0.2:{hidden_port}\n"
            " timeout connect 5s\n timeout client 5m\n timeout server 5m\n")
        forwarder = self.start(PEERS.parent / "sbin" / "haproxy", "-f", "haproxy.cfg")

        def start_hidden(number: int) -> None:
            self.start(self.program, "--name", f"m{number}", "--data-dir", f"m{number}", "--listen-client-urls",
                       f"http://{self.address(number)}", "--listen-peer-urls", f"http://127.0.0.{number}:{hidden_port}")

        def is_forwarder_closed() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.2", self.peer_port)) != 0

        start_hidden(2)
        start_hidden(3)
        self.until("a majority", lambda: self.ask("endpoint", "health", at=self.address(2, 3)).returncode == 0)
        forwarder.send_signal(signal.SIGUSR1)
        self.until("the end of forwarding", is_forwarder_closed)
        start_hidden(1)
        self.until("m1", lambda: self.ask("endpoint", "status").returncode == 0)
        self.assertEqual([name for name in self.problems(self.address(2, 1)) if name.startswith("m1")], ["m1 cut_off"])

    def test_with_the_same_cluster_id(self) -> None:
        self.split(self.cluster(), range(1, 4))
        for at in (self.address(1, 2, 3), self.address(2, 1)):
            self.expect_data_defended(at, theirs=1)
        self.endpoints = self.address(2)
        for _ in range(9):
            self.do("put", "k", "v")
        self.expect_data_defended(self.address(2, 1), theirs=10)
