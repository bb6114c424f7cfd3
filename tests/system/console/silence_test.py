"""Silences, by the command and in the console."""
import json
import shlex
import subprocess
import time
from typing import Any

from console_rig import BrowserRig, ConsoleRig, ask, fields
from rig import BIN, PEERS

FROZEN = ["semaphore", "backups", "frozen"]
TERMS = ["--duration", "1h", "--reason", "known"]


class Silences(ConsoleRig):
    def setUp(self) -> None:
        super().setUp()
        self.do("semaphore", "backups", "--set-limit", 5)
        self.do("semaphore", "backups", "--freeze")

    def run_conclave(self, *words: object, typed: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, *map(str, words)], input=typed,
                              capture_output=True, text=True, timeout=120, check=False)

    def overdue(self, holder: str) -> None:
        self.put_all({f"+sem/backups/h//{holder}+1": fields(host=holder, pid=1, since_ms=1, deadline_ms=2)})

    def counting(self, *flags: object) -> list[str]:
        return [one["kind"] for one in self.status(*flags)[1]["attention"] if one["problem"]]

    def metrics_have(self, *lines: str) -> None:
        self.until(str(lines), lambda: set(lines) <= set(ask(self.console_port, "/metrics")[1].splitlines()))

    def finding(self, **headers: str) -> Any:
        def load() -> Any:
            status, text = ask(self.console_port, "/api/page?view=overview", **headers)
            return status == 200 and json.loads(text)["page"]["findings"]
        self.until("a finding", load)
        return load()[-1]

    def test_the_command_that_status_prints_makes_a_note_until_the_silence_is_expired(self) -> None:
        self.start_console("--prefixes", "+sem/")
        [hint] = [line for line in self.run_conclave("status").stdout.splitlines() if "silence" in line]
        self.do(*shlex.split(hint.split("conclave ")[1]))
        self.do("silence", "add", *FROZEN, *TERMS)
        self.assertRegex(self.output("status"), r"attention\n    semaphore backups .*silenced by \S+@\S+ until .* UTC: known")
        code, shown = self.status("--prefixes", "+sem/")
        silence = shown["attention"][0]["silence"]
        self.assertEqual((code, shown["problems"], shown["locks"], silence["reason"]), (0, 0, [], "known"))
        self.assertAlmostEqual(silence["until_ms"] / 1000, time.time() + 3600, delta=300)
        self.assertEqual([(one["name"], one["kind"]) for one in json.loads(self.output("silence", "list", "-w", "json"))["silences"]],
                         [("backups", "frozen")])
        self.metrics_have("conclave_problems 0", 'conclave_semaphore_frozen{name="backups"} 1',
                          'conclave_silenced{section="semaphores",name="backups",kind="frozen"} 1')
        self.do("silence", "expire", *FROZEN)
        self.assertEqual((self.status()[0], self.run_conclave("silence", "expire", *FROZEN).returncode), (2, 1))
        self.metrics_have("conclave_problems 1")

    def test_a_silence_ends_by_itself_and_leaves_no_key(self) -> None:
        self.do("silence", "add", *FROZEN, "--duration", "2s", "--reason", "briefly")
        self.until("the end", lambda: self.status()[0] == 2)
        self.assertEqual(self.output("get", "--prefix", "+silence/"), "")

    def test_other_problems_of_the_item_count(self) -> None:
        self.overdue("a")
        self.do("silence", "add", "semaphore", "backups", "overdue", *TERMS)
        self.assertEqual(self.counting(), ["frozen"])
        self.overdue("b")
        self.assertEqual(self.counting(), ["frozen", "overdue"])
        self.assertIn("its silence does not cover b", self.run_conclave("status").stdout)

    def test_removing_a_failed_task_ends_no_silence_and_hides_no_later_failure(self) -> None:
        def fail(*ids: object) -> None:
            self.do("tasks", "add", "q", *ids)
            self.assertEqual(self.conclave("tasks", "work", "q", "--until-empty", "--retries", 0, "--retry-pause", "1ms", "--", "false").wait(), 119)
        fail(*range(10, 63))
        self.do("silence", "add", "queue", "q", "failed", *TERMS)
        for task in 10, 61, 62:
            self.do("tasks", "remove", "q", task)
            self.assertEqual(self.counting(), ["frozen"])
        fail("z")
        self.assertEqual(self.counting(), ["frozen", "failed"])

    def test_a_freeze_by_failures_is_not_the_operators(self) -> None:
        self.do("silence", "add", *FROZEN, *TERMS)
        self.do("semaphore", "backups", "--unfreeze")
        self.do("semaphore", "backups", "--set-limit", 5, "--failure-budget", 1)
        self.assertEqual(self.run_conclave("semaphore", "backups", "--", "false").returncode, 1)
        self.assertEqual(self.counting(), ["frozen"])

    def test_mistakes_are_refused_and_write_nothing(self) -> None:
        for words, code, text in [
                (["semaphore", "bakups", "frozen", *TERMS], 1, "choose from: semaphore backups frozen"),
                (["semaphore", "backups", "froze", *TERMS], 1, "choose from: semaphore backups frozen"),
                (["service", "web", "no_instance", *TERMS], 1, "no problem"),
                ([], 123, "choose from: semaphore backups frozen"),
                (["semafore", "backups", "frozen", *TERMS], 123, "TYPE is"),
                (["cluster", "no_leader", *TERMS], 1, "cannot be silenced"),
                ([*FROZEN, "--reason", "known"], 123, "--duration"),
                ([*FROZEN, "--reason", "known", "--duration", "366d"], 123, "--duration"),
                ([*FROZEN, "--duration", "1h"], 123, "--reason"),
                ([*FROZEN, "--duration", "1h", "--reason", "\x1b[2J"], 123, "control characters")]:
            ended = self.run_conclave("silence", "add", *words)
            self.assertEqual(ended.returncode, code, ended.stderr)
            self.assertIn(text, ended.stderr)
        self.assertEqual(self.output("get", "--prefix", "+silence/"), "")

    def test_the_command_that_status_prints_works_for_an_expected_service(self) -> None:
        self.do("semaphore", "backups", "--unfreeze")
        [hint] = [line for line in self.run_conclave("status", "--expect-services", "web").stdout.splitlines() if "silence" in line]
        self.do(*shlex.split(hint.split("conclave ")[1]))
        self.assertEqual(self.status("--expect-services", "web")[0], 0)

    def test_stored_texts_do_not_steer_the_terminal(self) -> None:
        lease = self.store_call("lease/grant", {"TTL": 600})["ID"]
        self.put_all({"+silence/semaphores/backups/frozen": fields(author="\x1b[1m", reason="\x1b[2J", until_ms=2**47) + "subject.0=\n",
                      "+silence/jobs/\x1b[3m/\x1b[4m": f"subject.0=\x1b[5m\nuntil_ms={2**47}\n"}, lease)
        for text in self.output("status"), self.output("silence", "list"):
            self.assertIn("?[2J", text)
            self.assertNotIn("\x1b", text)

    def test_the_tab_key_offers_problems_and_silences(self) -> None:
        def offers(line: str, words: list[str]) -> None:
            typed = f"conclave --endpoints {self.endpoints} silence {line}"
            self.until(line, lambda: self.run_conclave("completion", "fish", "--answer", typed=typed).stdout.split() == words)
        self.overdue("a")
        self.do("silence", "add", *FROZEN, *TERMS)
        offers("add ", ["semaphore"])
        offers("add semaphore b", ["backups"])
        offers("add semaphore backups ", ["frozen", "overdue"])
        offers("expire semaphore backups ", ["frozen"])

    def test_the_console_refuses_to_silence_more_than_the_page_showed(self) -> None:
        self.overdue("a")
        self.start_console()
        shown = self.finding()
        self.overdue("b")
        self.until("the second holder", lambda: self.finding()["seen"] != shown["seen"])
        action = {"kind": "silence", "key": shown["key"], "value": "1h", "reason": "known"}
        self.assertEqual(ask(self.console_port, "/api/act", {**action, "seen": shown["seen"]})[0], 409)
        self.assertEqual(ask(self.console_port, "/api/act", {**action, "seen": self.finding()["seen"], "reason": ""})[0], 400)
        self.assertEqual(self.output("silence", "list"), "")

    def test_rights(self) -> None:
        users = {"former": [], "monitor": ["silence list"], "operator": ["silence add"]}
        for name, commands in users.items():
            for line in [f"user add {name}:secret", f"role add {name}", f"user grant-role {name} {name}"]:
                self.do(*line.split())
            self.do("role", "grant-permission", name, "read", "+sem/", "--prefix")
            for command in commands:
                self.do("role", "grant-permission", name, "--for", command)
        self.do("user", "add", "root:secret")
        self.do("auth", "enable")
        login = {name: ["--user", f"{name}:secret"] for name in users}
        before = self.run_conclave(*login["former"], "status", "--prefixes", "+sem/").stdout
        self.assertNotRegex(before, "silence|may not read")
        refused = self.run_conclave(*login["monitor"], "silence", "add", *FROZEN, *TERMS)
        self.assertIn("grant-permission ROLE readwrite '+silence/' --prefix", refused.stderr)
        self.assertIn("read '+silence/' --prefix", self.run_conclave(*login["former"], "silence", "list").stderr)
        self.assertIn("silenced by operator@", self.output(*login["operator"], "silence", "add", *FROZEN, *TERMS))
        self.assertEqual([self.status(*login[name])[0] for name in users], [2, 0, 0])
        after = self.run_conclave(*login["former"], "status", "--prefixes", "+sem/").stdout
        self.assertEqual(after.splitlines()[2:], before.splitlines()[2:])
        self.start_console()
        self.until("a login", lambda: ask(self.console_port, "/api/page?view=overview")[0] == 401)
        for name, may, status in [("monitor", False, 403), ("operator", True, 200)]:
            answer = ask(self.console_port, "/api/login", {"user": name, "password": "secret"})[1]
            session = {"X_Conclave_Session": json.loads(answer)["token"]}
            shown = self.finding(**session)
            action = {"kind": "unsilence", "key": shown["key"], "seen": shown["seen"]}
            self.assertEqual((shown["may"], ask(self.console_port, "/api/act", action, **session)[0]), (may, status))

    def test_a_mirror_copies_a_silence_with_a_lease_that_others_share(self) -> None:
        self.overdue("a")
        self.do("silence", "add", "semaphore", "backups", "overdue", *TERMS)
        self.do("silence", "add", *FROZEN, *TERMS)
        source = self.endpoints
        self.start_store(self.program)
        self.do("--endpoints", source, "mirror", "+silence/", "--to", self.endpoints, "--once")
        self.do("silence", "expire", "semaphore", "backups", "overdue")
        self.assertIn("semaphore backups frozen is silenced", self.output("silence", "list"))


class SilencesOnEtcd(Silences):
    program = PEERS / "etcd"


class SilencesInBrowser(BrowserRig):
    def test_a_problem_is_silenced_on_the_overview_and_unsilenced_on_its_page(self) -> None:
        name = "<img src=x onerror=alert(1)>\"'&amp;"
        self.do("semaphore", name, "--set-limit", 1)
        self.do("semaphore", name, "--freeze")
        self.start_console()
        self.visit("overview")
        self.click("Silence", selector="main button")
        self.type("dialog input[name=reason]", name)
        self.type("dialog input[name=value]", "2h")
        wanted = ["conclave", "silence", "add", "semaphore", name, "frozen", "--duration", "2h", "--reason", name]
        self.until("the command", lambda: shlex.split(self.browser.text("dialog code"))[:len(wanted)] == wanted)
        self.click("", selector="dialog button[type=submit]")
        self.sees("Nothing needs attention")
        self.sees("Silenced by a visitor of the console until")
        self.assertEqual(self.status()[0], 0)
        self.visit("semaphores")
        self.sees(f": {name}", "main .alert small")
        self.assertEqual(self.browser.run("return document.querySelectorAll('main img').length"), 0)
        self.click("Unsilence", selector="main button")
        self.click("", selector="dialog[open] button[type=submit]")
        self.misses("Silenced by")
        self.assertEqual(self.status()[0], 2)

    def test_the_overview_ends_a_silence_whose_problem_is_over(self) -> None:
        self.do("semaphore", "backups", "--set-limit", 1)
        self.do("semaphore", "backups", "--freeze")
        self.do("silence", "add", *FROZEN, *TERMS)
        self.do("semaphore", "backups", "--unfreeze")
        self.start_console()
        self.visit("overview")
        self.sees("semaphore backups frozen")
        self.click("End", selector="main button")
        self.click("", selector="dialog[open] button[type=submit]")
        self.until("the end", lambda: self.output("silence", "list") == "")
        self.misses("Silences")
