"""`conclave elect --failsafe` on real processes."""
import json
import signal
import socket
from typing import cast

from elect_test import A, B, C, Candidates
from rig import PEERS, Process


class OnConclaved(Candidates):
    ttl = 6

    def failsafe(self, value: str) -> Process:
        return self.stand(value, "--failsafe", f"127.0.0.1:{self.port()}")

    def status_says(self, text: str, times: int = 1) -> None:
        self.until(f"{text!r} {times} times", lambda: self.ask("status").stdout.count(text) == times)

    def protected_pair(self) -> tuple[Process, Process]:
        leader = self.failsafe(A)
        self.status_says("no other candidate is running")
        follower = self.failsafe(B)
        self.serves("db-replica", B)
        self.until("the mode is on", lambda: json.loads(self.output("elect", "db", "--list", "-w", "json"))["failsafe"])
        return leader, follower

    def await_outage(self, leader: Process) -> None:
        """Until the leader would long have been demoted: a session that begins after its last renewal has run out."""
        self.until("promises", lambda: "on the promises of the other candidates" in self.recent())
        self.assertNotEqual(self.conclave("lock", "clock", "--timeout", f"{self.ttl}s", "--", "true").wait(), 0)
        self.assertIsNone(leader.poll())

    def test_the_leader_outlasts_the_cluster_but_not_its_follower(self) -> None:
        leader, follower = self.protected_pair()
        self.member.kill()
        self.member.wait()
        self.await_outage(leader)
        self.member = self.start(*cast(list[str], self.member.args))
        self.until("a renewal", lambda: "the lease is renewed again" in self.recent())
        self.serves("db", A)
        self.assertEqual(self.events(f"{A} demote"), [])
        self.assertEqual(len(self.events(f"{A} lead {A}")), 1)

        follower.send_signal(signal.SIGSTOP)
        self.member.send_signal(signal.SIGSTOP)
        self.sees(f"{A} demote {A}")
        follower.send_signal(signal.SIGCONT)
        self.member.send_signal(signal.SIGCONT)
        self.until("a second term", lambda: len(self.events(f"{A} lead {A}") + self.events(f"{B} lead {B}")) == 2)
        self.assert_one_at_a_time()

    def test_the_leader_is_elected_again_without_a_demotion(self) -> None:
        leader, _ = self.protected_pair()
        self.member.kill()
        self.await_outage(leader)
        self.wipe()
        self.sees(f"{A} lead {A}", 2)
        self.sees(f"{B} follow {A}", 2)
        self.serves("db", A)
        self.assertEqual(self.events(f"{A} demote") + self.events(f"{B} lead"), [])
        self.assertIn("re-elected", self.output("elect", "db", "--history"))

    def test_datagrams_of_strangers_are_ignored(self) -> None:
        ports = [self.port(), self.port()]
        leader = self.stand(A, "--failsafe", f"127.0.0.1:{ports[0]}")
        self.serves("db", A)
        follower = self.stand(B, "--failsafe", f"127.0.0.1:{ports[1]}")
        self.until("the mode is on", lambda: json.loads(self.output("elect", "db", "--list", "-w", "json"))["failsafe"])
        self.member.kill()
        sender = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        # A message has 50 bytes, and begins with its version and its kind.
        datagrams = [b"\xff" * size for size in (0, 1, 49, 50, 51, 65507)] + [bytes([1, kind]) + bytes(48) for kind in range(6)]
        for datagram in datagrams * 20:
            for port in ports:
                sender.sendto(datagram, ("127.0.0.1", port))
        self.await_outage(leader)
        self.assertIsNone(follower.poll())
        self.assertEqual(self.events(f"{A} demote") + self.events(f"{B} lead"), [])

    def test_status_says_why_the_mode_is_off(self) -> None:
        self.protected_pair()
        self.status_says("failsafe", 0)
        other = self.stand(C)
        self.status_says(f"{C} has no --failsafe")
        other.terminate()
        other.wait()
        self.do("elect", "db", "--forget", C)
        self.status_says("failsafe", 0)
        self.conclave("elect", "job", A, "--failsafe", f"127.0.0.1:{self.port()}", "--", "sleep", 600)
        self.status_says("its leader runs a COMMAND")

    def test_refuses_an_address_that_the_others_could_not_use(self) -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
            taken.bind(("127.0.0.1", 0))
            for address, cause in [("7400", "is not HOST:PORT"), ("127.0.0.1:0", "is not HOST:PORT"),
                                   ("0.0.0.0:7400", "at which the other candidates reach"),
                                   (f"127.0.0.1:{taken.getsockname()[1]}", "in use")]:
                done = self.ask("elect", "db", A, "--failsafe", address)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(cause, done.stderr)


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
