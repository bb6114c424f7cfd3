"""`conclave elect --http` and `--table` on real processes, and behind HAProxy."""
import http.client
import json
import signal
import socket

from elect_contract_test import Folders
from elect_test import A, B
from rig import PEERS, Process

# The checks of Patroni's own example, with shorter pauses.
HAPROXY = """global
    stats socket {folder}/haproxy.sock
defaults
    mode tcp
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s
backend primary
    option httpchk
    http-check expect status 200
    default-server inter 100ms fall 3 rise 2 on-marked-down shutdown-sessions
    server a 127.0.0.1:1 check port {a}
    server b 127.0.0.1:1 check port {b}
backend replicas
    option httpchk GET /replica?lag=1kB
    default-server inter 100ms fall 3 rise 2
    server a 127.0.0.1:1 check port {a}
    server b 127.0.0.1:1 check port {b}
listen unused
    bind {folder}/unused.sock
"""


class OnConclaved(Folders):
    ttl = 6

    def setUp(self) -> None:
        super().setUp()
        self.ports = {A: self.port(), B: self.port()}

    def serving(self, value: str, *flags: object) -> Process:
        return self.stand(value, "--http", f"127.0.0.1:{self.ports[value]}", *flags)

    def status_of(self, value: str, path: str = "/primary") -> int | None:
        connection = http.client.HTTPConnection("127.0.0.1", self.ports[value], timeout=30)
        try:
            connection.request("HEAD", path)
            return connection.getresponse().status
        except ConnectionError:
            return None
        finally:
            connection.close()

    def passes(self, value: str, path: str = "/primary") -> None:
        self.until(f"{path} of {value}", lambda: self.status_of(value, path) == 200)

    def test_the_primary_passes_from_its_promotion_to_its_demotion(self) -> None:
        self.touch(f"{A}.lead.hangs")
        self.touch(f"{B}.follow.hangs")
        self.serving(A)
        self.sees(f"{A} lead begins")
        self.assertEqual((self.status_of(A), self.status_of(A, "/health")), (503, 200))
        self.remove(f"{A}.lead.hangs")
        self.passes(A)
        self.serving(B)
        self.sees(f"{B} follow begins")
        self.assertEqual(self.status_of(B, "/replica"), 503)
        self.remove(f"{B}.follow.hangs")
        self.passes(B, "/replica")
        self.touch(f"{A}.demote.hangs")
        self.conclave("elect", "db", "--step-down")
        self.sees(f"{A} demote begins")
        self.assertEqual([self.status_of(A), self.status_of(A, "/replica"), self.status_of(B)], [503] * 3)
        self.remove(f"{A}.demote.hangs")
        self.passes(B)
        self.passes(A, "/replica")

    def test_a_stopped_leader_does_not_pass_when_it_wakes(self) -> None:
        leader = self.serving(A)
        self.passes(A)
        self.serving(B)
        leader.send_signal(signal.SIGSTOP)
        with socket.create_connection(("127.0.0.1", self.ports[A]), timeout=30) as early:
            early.sendall(b"OPTIONS / HTTP/1.0\r\n\r\n")
            early.shutdown(socket.SHUT_WR)
            self.sees(f"{A} demote begins")
            leader.send_signal(signal.SIGCONT)
            self.assertIn(b" 503 ", early.recv(100))

    def test_a_paused_leader_passes_without_the_cluster_and_while_it_resumes(self) -> None:
        leader = self.serving(A)
        self.passes(A)
        self.do("elect", "db", "--pause")
        self.member.send_signal(signal.SIGSTOP)
        self.assertEqual(self.status_of(A), 200)
        self.member.send_signal(signal.SIGCONT)
        leader.terminate()
        leader.wait()
        self.serving(A)
        self.passes(A)
        self.touch(f"{A}.lead.hangs")
        self.conclave("elect", "db", "--resume")
        self.sees(f"{A} lead begins", 2)
        self.assertEqual(self.status_of(A), 200)

    def test_a_pause_does_not_hide_what_has_become_of_the_service(self) -> None:
        folder = self.monitored()
        for value, path in (A, "/primary"), (B, "/replica"):
            self.campaign(value, "--hooks", folder, "--check-interval", "100ms", "--http", f"127.0.0.1:{self.ports[value]}")
            self.passes(value, path)
        self.do("elect", "db", "--pause")
        for lines, of_leader, of_follower in (("acts-as follower", [503, 503, 200], [503, 200, 200]),
                                              ("acts-as leader", [200, 503, 200], [503, 503, 200]),
                                              ("acts-as none\nfact state stopped", [503] * 3, [503] * 3)):
            for value, wanted in (A, of_leader), (B, of_follower):
                self.write(f"{value}.answer", f"{lines}\nok 5\n")
                self.until(f"{value} {lines}", lambda: [self.status_of(value, path) for path in ("/primary", "/replica", "/health")] == wanted)
        self.until("the table", lambda: self.output("elect", "db", "--table").count("stopped") == 2)

    def test_the_roles_pass_in_failsafe_mode(self) -> None:
        for value, path in (A, "/primary"), (B, "/replica"):
            self.serving(value, "--failsafe", f"127.0.0.1:{self.port()}")
            self.passes(value, path)
        self.until("the mode is on", lambda: json.loads(self.output("elect", "db", "--list", "-w", "json"))["failsafe"])
        self.member.kill()
        self.until("promises", lambda: "on the promises of the other candidates" in self.recent())
        # This waits until the leader's lease would have run out.
        self.conclave("lock", "clock", "--timeout", f"{self.ttl}s", "--", "true").wait()
        self.assertEqual([self.status_of(A), self.status_of(B), self.status_of(B, "/replica")], [200, 503, 200])

    def test_a_candidate_without_hooks(self) -> None:
        first = self.conclave("elect", "api", A, "--http", f"127.0.0.1:{self.ports[A]}", "--", "sleep", 600)
        self.passes(A)
        self.assertIn("in use", self.ask("elect", "api", B, "--http", f"127.0.0.1:{self.ports[A]}").stderr)
        self.assertIn("HOST:PORT", self.ask("elect", "api", B, "--http", "8008").stderr)
        self.conclave("elect", "api", B, "--http", f"127.0.0.1:{self.ports[B]}")
        self.passes(B, "/health")
        self.assertEqual((self.status_of(B), self.status_of(B, "/replica")), (503, 503))
        first.terminate()
        self.passes(B)

    def test_haproxy_and_the_table_follow_the_roles_and_the_lag(self) -> None:
        def chooses(*servers: str) -> None:
            def are_up() -> bool:
                with socket.socket(socket.AF_UNIX) as stats:
                    if stats.connect_ex(str(self.folder / "haproxy.sock")) != 0:
                        return False
                    stats.sendall(b"show stat\n")
                    rows = [line.split(",") for line in stats.makefile() if ",UP," in line and ",L7OK," in line]
                return tuple(f"{row[0]}/{row[1]}" for row in rows) == servers
            self.until(f"HAProxy chooses {servers}", are_up)

        folder = self.monitored()
        for value, path in (A, "/primary"), (B, "/replica"):
            self.campaign(value, "--hooks", folder, "--check-interval", "100ms", "--http", f"127.0.0.1:{self.ports[value]}")
            self.passes(value, path)
        self.write("haproxy.cfg", HAPROXY.format(folder=self.folder, a=self.ports[A], b=self.ports[B]))
        self.start(PEERS.parent / "sbin" / "haproxy", "-db", "-f", "haproxy.cfg")
        chooses("primary/a", "replicas/b")
        self.write(f"{A}.answer", "position-unit bytes\nfact timeline 7\nok 20485\n")
        chooses("primary/a")
        self.until("the table", lambda: [line.split()[2:] for line in self.output("elect", "db", "--table").splitlines()] == [
            ["VALUE", "ROLE", "STATE", "LAG", "TIMELINE"], [A, "leader", "running", "-", "7"], [B, "follower", "following", "20", "kB", "-"]])
        self.write(f"{B}.answer", "ok 20485\n")
        chooses("primary/a", "replicas/b")
        self.do("elect", "db", "--step-down")
        chooses("primary/b", "replicas/a")
