"""What `rollout status`, `rollout wait` and `status` say about a rollout stays true."""
import contextlib
import os
import pty
import subprocess
import termios
import time

from rollout_election_test import Candidates
from rollout_test import BLOCK, CONCLAVE, NOTE

ERASE = "\r\x1b[K"


class Reasons(Candidates):
    def database(self) -> list:
        flags = ("--register", "db", "--on-leader", "true", "--stay", "--priority-from", "echo 5")
        processes = []
        for number in (1, 2, 3):
            processes.append(self.conclave("elect", "db", f"127.0.0.{number}:5432", *flags))
            self.until("a candidate", lambda: f"127.0.0.{number}:" in self.serving("db") + self.serving("db-replica"))
        return processes

    def test_a_group_is_blamed_only_while_the_host_waits(self) -> None:
        broken = self.database()[2]
        broken.terminate()
        broken.wait()
        self.order("start")
        for end in ("terminate", "kill"):
            host = self.upgrade(2, NOTE, "--ttl", 2, "--every", "1ms")
            self.until("the reason", lambda: "until 127.0.0.3:5432" in self.order("status"))
            self.assertIn("h2 is not admitted", self.ask("status").stdout)
            self.assertNotIn("stopped asking", self.order("status"))
            getattr(host, end)()
            host.wait()
            self.until("its end", lambda: "127.0.0.3" not in self.order("status"))
        self.ends(self.upgrade(2, NOTE, "--timeout", 2, "--every", "1h"), 120)
        self.assertIn("not admitted at its last request", self.order("status"))
        self.assertIn("h2 was not admitted at its last request", self.ask("status").stdout)

    def test_a_planned_reboot_is_no_reason_to_forget_a_candidate(self) -> None:
        rebooting = self.database()[2]
        self.order("start")
        self.upgrade(3, BLOCK)
        self.until("its start", self.lines)
        rebooting.terminate()
        self.until("its absence", lambda: "lacks a candidate" in self.ask("status").stdout)
        shown = self.ask("status").stdout
        self.assertIn("while the rollout up upgrades h3", shown)
        self.assertNotRegex(shown, "--forget|! election")
        self.order("release", "h3")
        self.assertIn("--forget", self.ask("status").stdout)

    def test_a_stopped_rollout_gives_one_reason(self) -> None:
        self.order("start", "--version", "v1", "--canary", "a", "--waves", "1,100%")
        self.ends(self.host("a", "exit 3"), 3)
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        self.assertEqual(self.obstacles(), ["stopped", "canaries_first"])
        for shown in self.order("status"), self.order("wait", status=1):
            self.assertEqual((shown.count("nobody is admitted"), shown.count("the canary a has failed")), (1, 1), shown)

    def test_a_host_that_stops_asking_is_a_problem_until_it_returns_or_is_retired(self) -> None:
        check_in = ("run", "--id", "a", "--check-in", "--every")
        self.order(*check_in, "1h", status=1)
        self.order("start")
        self.order(*check_in, 0, status=123)
        for wrong in ("--every", "1h", "--drain"), ("--check-in",), ("--check-in", "--every", "1h", "--", "true"):
            self.order("run", *wrong, status=123)
        self.ends(self.host("without a promise"))
        for remedy in (*check_in, "1h"), ("retire", "a"):
            self.ends(self.host("a", NOTE, "--every", "100ms"))
            self.until("the problem", lambda: self.ask("status").returncode == 2)
            self.assertRegex(self.ask("status").stdout, "a has stopped asking; .* conclave rollout retire up a")
            self.order(*remedy)
            self.assertEqual((self.ask("status").returncode, self.hosts()), (0, {}))

    def test_a_waiting_host_checks_in_until_it_dies(self) -> None:
        self.order("start", "--window", time.strftime("%H:00-%H:30 UTC", time.gmtime(time.time() + 6 * 3600)))
        host, seen = self.host("a", NOTE, "--every", "1s"), set()
        self.until("its check-ins", lambda: seen.add(self.output("get", "+rollout/up/v/a")) or len(seen) > 3)
        host.kill()
        self.until("the problem", lambda: "a has stopped asking" in self.ask("status").stdout)


class Progress(Candidates):
    def wait_in_terminal(self, columns: int, kind: str = "xterm", is_piped: bool = False) -> str:
        screen, device = pty.openpty()
        self.addCleanup(os.close, screen)
        termios.tcsetwinsize(device, (24, columns))
        done = subprocess.run([CONCLAVE, "--endpoints", self.endpoints, "rollout", "wait", "up", "--timeout", "1s"], timeout=120,
                              stdout=subprocess.PIPE if is_piped else device, stderr=device, env={**os.environ, "TERM": kind})
        os.close(device)
        self.assertEqual((done.returncode, done.stdout or b""), (120, b""))
        shown = b""
        with contextlib.suppress(OSError):
            while more := os.read(screen, 10_000):
                shown += more
        return shown.decode().replace("\r\n", "\n")

    def test_only_a_terminal_gets_a_bar_and_the_bar_fits(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 4, "--limit", 2, "--failure-budget", 3)
        self.ends(self.host("a"))
        self.ends(self.host("b", "exit 3"), 3)
        self.host("c", BLOCK)
        self.until("its start", lambda: len(self.lines()) == 2)
        plain = self.order("wait", "--timeout", "1s", status=120)
        self.assertNotIn("\x1b", plain)
        self.assertEqual(self.wait_in_terminal(80, "dumb"), plain)
        self.assertEqual(self.wait_in_terminal(80, is_piped=True), plain)
        counts = "1 of 4 done, 1 running, 1 failed"
        for columns, line in ((200, f"[{'#' * 10}{'!' * 10}{'>' * 10}{'.' * 10}] {counts}"), (44, f"[##!!>>..] {counts}"),
                              (36, counts), (12, "1 of 4 done")):
            shown = self.wait_in_terminal(columns)
            self.assertIn(ERASE + line + ERASE, shown)
            self.assertEqual(shown.replace(ERASE + line + ERASE, ""), plain)
