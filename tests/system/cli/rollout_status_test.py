"""What `rollout status`, `rollout wait` and `status` say about a rollout stays true."""
import contextlib
import json
import os
import pty
import subprocess
import termios
import time

from rig import BIN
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
            self.assertRegex(self.ask("status").stdout, r"a has stopped asking, \d.*; .* conclave rollout retire up a\n")
            self.order(*remedy)
            self.assertEqual((self.ask("status").returncode, self.hosts()), (0, {}))

    def test_a_waiting_host_checks_in_until_it_dies(self) -> None:
        self.order("start", "--window", time.strftime("%H:00-%H:30 UTC", time.gmtime(time.time() + 6 * 3600)))
        host, seen = self.host("a", NOTE, "--every", "1s"), set()
        self.until("its check-ins", lambda: seen.add(self.output("get", "+rollout/up/v/a")) or len(seen) > 3)
        host.kill()
        self.until("the problem", lambda: "a has stopped asking" in self.ask("status").stdout)


class OtherPlans(Candidates):
    def attention(self) -> list[tuple[bool, str, str]]:
        return [(each["problem"], each["name"], each["kind"]) for each in json.loads(self.ask("status", "-w", "json").stdout)["attention"]]

    def run_in(self, plan: str, host: str, *flags: object) -> None:
        self.do("rollout", "run", plan, "--id", host, "--state-dir", host, "--drain=false", "--settle", 0, *flags, "--", "true")

    def reboot_by_other_plan(self) -> None:
        self.do("rollout", "start", "kernels")
        flags = ("--boot-id-file", "a.boot", "--reboot", "--until", "true")
        self.run_in("kernels", "a", *flags)
        self.boot("a")
        self.run_in("kernels", "a", *flags)

    def check_in(self) -> None:
        self.order("run", "--id", "a", "--boot-id-file", self.folder / "a.boot", "--every", "1h", "--check-in")

    def test_any_reboot_ends_the_wish_to_reboot(self) -> None:
        self.order("start")
        for reboot in self.reboot_by_other_plan, lambda: (self.boot("a"), self.check_in()):
            self.order("set", "--window", "none")
            self.ends(self.host("a", "exit 75", "--reboot", "--until", "true"), 75)
            self.order("set", "--window", time.strftime("%H:00-%H:30 UTC", time.gmtime(time.time() + 6 * 3600)))
            waiting = self.host("a", NOTE, "--reboot", "--until", "true")
            self.until("its wait", lambda: self.hosts() == {"a": "waiting"} and self.output("get", "+rollout/up/p/a"))
            waiting.kill()
            waiting.wait()
            self.check_in()
            self.assertEqual((self.attention(), self.hosts()), ([(False, "up", "postponed")], {"a": "waiting"}))
            reboot()
            self.assertEqual((self.attention(), self.hosts()), ([], {}))

    def test_a_reboot_does_no_other_work_that_was_put_off(self) -> None:
        for plan, flags in ((), ()), (("--version", "v1"), ("--reboot", "--until", "true")):
            self.order("start", *plan)
            self.ends(self.host("a", "exit 75", *flags), 75)
            self.reboot_by_other_plan()
            self.check_in()
            self.assertEqual(self.attention(), [(False, "up", "postponed")])

    def test_a_host_that_is_not_listed_is_named_after_the_success_too(self) -> None:
        (self.folder / "hosts").write_text("a\n")
        self.order("start", "--version", "v1", "--hosts", self.folder / "hosts")
        self.ends(self.host("a"))
        self.ends(self.host("b"), 1)
        self.assertEqual((self.state()["outcome"], self.attention()), ("succeeded", [(False, "up", "not_listed")]))
        self.assertIn("b is not in the list of hosts, and will not get v1", self.output("status"))
        (self.folder / "hosts").write_text("a\nb\n")
        self.order("set", "--hosts", self.folder / "hosts")
        self.assertEqual(self.attention(), [])

    def test_one_command_retires_a_host_from_the_plans_that_know_it(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.2:80\nstatus=up")
        (self.folder / "hosts").write_text("h2\nh3\n")
        self.do("rollout", "start", "listing", "--version", "v1", "--hosts", self.folder / "hosts")
        self.do("rollout", "start", "foreign", "--version", "v1", "--fleet", 1)
        for plan in "ended", "next":
            self.do("rollout", "start", plan, "--version", "v1")
            self.run_in(plan, "h2")
        self.do("rollout", "start", "ended", "--version", "v2")
        self.do("rollout", "start", "next", "--version", "v2", "--fleet", 2)
        self.order("start")
        dead = self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        dead.kill()
        self.assertEqual((self.ask("rollout", "retire", "typo").returncode, self.ask("rollout", "retire", "up").returncode), (1, 123))
        self.assertEqual(len(self.drains()), 1)
        retired = self.ask("rollout", "retire", "h2")
        self.assertEqual((retired.returncode, retired.stderr.count("run conclave rollout retire next h2")), (0, 1), retired.stderr)
        plans = json.loads(self.output("rollout", "status", "-w", "json"))
        self.assertEqual({plan["name"]: (plan["running"], plan["skipped"]) for plan in plans},
                         {"ended": (0, 1), "foreign": (0, 0), "listing": (0, 1), "next": (0, 0), "up": (0, 0)})
        self.assertEqual(self.drains(), [])

    def test_a_member_is_no_problem_while_its_machine_reboots(self) -> None:
        self.stop_store()
        port, member = self.start_store(BIN / "conclaved", 3).popitem()
        self.order("start")
        self.ends(self.host("a", NOTE, "--drain-host", "127.0.0.1", "--reboot", "--until", "true"))
        member.kill()
        outage, planned = [(True, f"m{port}", "unreachable")], [(False, f"m{port}", "unreachable")]
        self.until("its absence", lambda: self.attention() == planned)
        self.assertRegex(self.output("status"), "(?s)a member is away as planned.*is away while the rollout up reboots a")

        def after(groups: str, activity: str = "rebooting", age_s: int = 0, more: str = "") -> list[tuple[bool, str, str]]:
            self.do("put", "+rollout/up/s/h/a", f"token=1\nsince_ms={int(time.time() - age_s) * 1000}\ngroups=\t{groups}\\n\n{more}")
            self.do("put", "+rollout/up/p/a", f"kind={activity}\ntoken=1\nsince_ms=1\n")
            return [each for each in self.attention() if each[2] == "unreachable"]

        self.assertEqual(after(f"m{port}"), planned)
        self.assertEqual(after("another member"), outage)
        self.assertEqual(after(f"m{port}", "working") + after(f"m{port}", "checking"), 2 * outage)
        self.assertEqual(after(f"m{port}", age_s=4000), outage)
        self.assertEqual(after(f"m{port}", more="failure=exit status 1\n"), outage)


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
