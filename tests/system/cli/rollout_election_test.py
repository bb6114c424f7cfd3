"""A rollout on machines whose candidates stand in an election."""
import subprocess

from rig import PEERS, Process
from rollout_test import BLOCK, CONCLAVE, NOTE, Fleet


class Candidates(Fleet):
    def candidate(self, number: int, *flags: object) -> Process:
        process = self.conclave("elect", "db", f"127.0.0.{number}:5432", "--register", "db", "--on-leader", "true",
                                "--on-follower", "true", *flags)
        self.until("a candidate", lambda: f"127.0.0.{number}:" in self.serving("db") + self.serving("db-replica"))
        return process

    def candidates(self, count: int) -> list[Process]:
        return [self.candidate(number, "--stay") for number in range(1, count + 1)]

    def ask(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([str(word) for word in (CONCLAVE, "--endpoints", self.endpoints, *words)],
                              capture_output=True, text=True, timeout=120)

    def serving(self, service: str) -> str:
        return self.ask("discover", service, "-w", "addr").stdout

    def leader(self) -> str:
        return self.ask("elect", "db", "--leader").stdout.strip()

    def upgrade(self, number: int, line: str, *flags: object) -> Process:
        return self.host(f"h{number}", line, "--drain-host", f"127.0.0.{number}", "--drain-time", 0, "--until", "true",
                         *flags)

    def drains(self) -> list[str]:
        keys = self.output("get", "--prefix", "+", "--keys-only").split()
        return [key for key in keys if "/s/drain/" in key or (key.endswith("/override") and "/+seen:" not in key)]


class OnConclaved(Candidates):
    def test_no_machine_leads_while_its_script_runs(self) -> None:
        self.candidates(3)
        self.order("start", "--version", "v1", "--fleet", 3)
        for number in (1, 2, 3):
            self.ends(self.upgrade(number, f"({CONCLAVE} elect db --leader; {CONCLAVE} discover db-replica -w addr) > seen"))
            self.assertTrue(self.lines("seen"))
            self.assertNotIn(f"127.0.0.{number}:5432", self.lines("seen"))
        self.assertEqual(self.drains(), [])
        self.assertNotIn("is not drained", self.recent())

    def test_a_step_down_avoids_a_drained_candidate_and_does_nothing_after_the_hand_over(self) -> None:
        self.candidates(4)
        self.order("start", "--version", "v1", "--limit", 2)
        self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        self.ends(self.upgrade(1, f"{CONCLAVE} elect db --step-down > said"))
        self.assertEqual(self.lines("said"), ["127.0.0.3:5432 leads db already"])
        for _ in range(3):
            self.do("elect", "db", "--step-down")
            self.assertNotEqual(self.leader(), "127.0.0.2:5432")

    def test_a_drained_candidate_that_an_operator_names_leads_and_returns_to_service(self) -> None:
        self.candidates(2)
        self.order("start", "--version", "v1")
        host = self.upgrade(2, BLOCK)
        self.until("its start", self.lines)
        self.assertIn("127.0.0.2:5432: a rollout has drained", self.ask("elect", "db", "--step-down").stderr)
        self.assertIn("warning", self.ask("elect", "db", "--hand-over", "127.0.0.2:5432").stderr)
        (self.folder / "go").touch()
        self.ends(host)
        self.assertEqual((self.leader(), self.drains()), ("127.0.0.2:5432", []))

    def test_a_leader_that_cannot_be_moved_is_upgraded_with_a_warning(self) -> None:
        def upgrade_leader(why: str) -> None:
            self.ends(self.upgrade(1, NOTE))
            self.assertIn(why, self.recent())
            self.assertEqual((self.leader(), self.drains()), ("127.0.0.1:5432", []))

        self.order("start")
        self.candidate(1, "--stay")
        upgrade_leader("no other candidate could take over")
        self.candidate(2, "--stay")
        self.do("elect", "db", "--pause")
        upgrade_leader("the election is paused")

    def test_a_leader_without_stay_is_not_moved(self) -> None:
        self.candidate(1)
        self.candidate(2, "--stay")
        self.order("start")
        self.ends(self.upgrade(1, NOTE))
        self.assertIn("lacks --stay", self.recent())
        self.assertEqual(self.leader(), "127.0.0.1:5432")

    def test_an_operator_lifts_the_drain_that_a_failure_has_left(self) -> None:
        self.candidates(2)
        self.order("start", "--version", "v1")
        self.ends(self.upgrade(1, "false"), 1)
        self.assertEqual(len(self.drains()), 2)
        self.do("override", "--host", "127.0.0.1", "--clear")
        self.assertEqual(self.drains(), [])

    def test_a_role_without_rights_to_elections_is_told_which_it_lacks(self) -> None:
        def as_root(*words: object) -> None:
            self.do("--user", "root:secret", *words)

        self.do("user", "add", "root:secret")
        self.do("user", "grant-role", "root", "root")
        self.do("user", "add", "host:secret")
        self.do("role", "add", "host")
        self.do("user", "grant-role", "host", "host")
        self.do("role", "grant-permission", "host", "readwrite", "+rollout/up/", "--prefix")
        self.do("role", "grant-permission", "host", "read", "+svc/", "--prefix")
        self.order("start")
        self.do("auth", "enable")
        for number in (1, 2):
            self.conclave("--user", "root:secret", "elect", "db", f"127.0.0.{number}:5432", "--register", "db", "--stay")
            self.until("a candidate", lambda: f"127.0.0.{number}:" in self.ask("--user", "root:secret", "elect", "db",
                                                                              "--list").stdout)
        # Once the host can see its instance or its candidate, it is not upgraded without a drain.
        for right, prefix in (("read", "+elect/db/"), ("write", "+svc/db-replica/127.0.0.1:5432/"), ("read", "db/"),
                              ("write", "+elect/db/s/drain/")):
            self.ends(self.upgrade(1, NOTE, "--user", "host:secret"), 1)
            self.assertRegex(self.recent(), f"ROLE {right} '?{prefix.replace('+', '[+]')}'? --prefix")
            as_root("role", "grant-permission", "host", right, prefix, "--prefix")
        self.ends(self.upgrade(1, NOTE, "--user", "host:secret"))
        self.assertEqual(self.output("--user", "root:secret", "elect", "db", "--leader"), "127.0.0.2:5432\n")

        # A host that shares its user with its candidate needs no further right.
        as_root("role", "revoke-permission", "host", "+elect/db/", "--prefix")
        for prefix in ("+elect/db/", "+svc/db-replica/"):
            as_root("role", "grant-permission", "host", "readwrite", prefix, "--prefix")
        self.ends(self.upgrade(2, NOTE, "--user", "host:secret"))
        self.assertEqual(self.output("--user", "root:secret", "elect", "db", "--leader"), "127.0.0.1:5432\n")
        self.assertEqual(self.output("--user", "root:secret", "get", "--prefix", "+elect/db/s/drain/"), "")


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
