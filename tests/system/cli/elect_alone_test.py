"""`conclave elect --go-alone`, and candidates that must not lead, on real processes."""
import json
from typing import Any, cast

from elect_test import A, B, C, Candidates
from rig import PEERS, Process

# The file VALUE has the position, and VALUE.copies the service's setting.
FLAGS = ("--copies", 2, "--on-detach", "true", "--check-interval", "200ms", "--priority-from", 'cat "$CONCLAVE_VALUE"',
         "--check", 'echo "copies $(cat "$CONCLAVE_VALUE.copies")" >> "$CONCLAVE_REPORT"')
SET_COPIES = ("--set-copies", 'sh hook copies && echo "$CONCLAVE_WANTED_COPIES" > new && mv new "$CONCLAVE_VALUE.copies"')


class OnConclaved(Candidates):
    def write(self, name: str, number: int) -> None:
        (self.folder / "number").write_text(f"{number}\n")
        (self.folder / "number").rename(self.folder / name)

    def copies_of(self, value: str) -> int:
        return int((self.folder / f"{value}.copies").read_text())

    def shown(self, *words: str) -> dict[str, Any]:
        return cast(dict[str, Any], json.loads(self.ask(*words, "-w", "json").stdout))

    def finding(self, kind: str, text: str) -> None:
        self.until(f"{kind}: {text}", lambda: any(
            one["kind"] == kind and text in one["text"] for one in self.shown("status")["attention"]))

    def site(self, *flags: object) -> tuple[Process, Process]:
        for value in (A, B):
            self.write(value, 1000)
            self.write(f"{value}.copies", 2)
        leader = self.stand(A, *FLAGS, *flags)
        self.finding("no_leader", "the cluster remembers no leader")
        self.do("elect", "db", "--hand-over", A)
        replica = self.stand(B, *FLAGS, *flags)
        self.serves("db-replica", B)
        return leader, replica

    def stop(self, candidate: Process) -> None:
        candidate.terminate()
        self.assertEqual(candidate.wait(), 0)

    def refusal(self) -> str:
        answer = self.ask("elect", "db", "--go-alone")
        self.assertEqual(answer.returncode, 1, answer)
        return answer.stderr

    def test_a_leader_goes_on_alone_until_its_replica_has_caught_up(self) -> None:
        leader, replica = self.site(*SET_COPIES)
        self.assertEqual(self.output("elect", "db", "--go-alone"), f"db goes on alone; {A} leads\n")
        self.assertEqual(self.copies_of(A), 1)
        self.finding("alone", f"has no failover: {A} goes on alone")
        self.finding("alone", "it waits up to 15 min for a replica to go down")
        self.stop(replica)
        self.assertIn("priority 1000 (last known)", self.output("elect", "db", "--list"))
        self.write(A, 2000)
        self.stop(leader)
        self.stand(B, *FLAGS, *SET_COPIES)
        self.finding("no_leader", f"{A} has acknowledged writes with fewer copies than --copies 2; bring it back")
        self.assertEqual(self.ask("elect", "db", "--hand-over", B).returncode, 1)
        self.stand(A, *FLAGS, *SET_COPIES)
        self.until("alone again", lambda: self.shown("elect", "db", "--list").get("alone"))
        self.assertEqual(self.events(f"{B} lead"), [])
        self.write(B, 2000)
        self.until("no problem", lambda: not self.shown("status")["attention"])
        self.assertEqual(self.copies_of(A), 2)
        self.assertNotRegex(self.output("get", "--prefix", "+elect/db/"), "stand_in|s/alone")

    def test_the_service_says_whether_it_goes_on_alone(self) -> None:
        self.site(*SET_COPIES)
        self.do("elect", "db", "--go-alone")
        self.finding("alone", "only a replica that is known to have every write could take over")
        for copies in 1, 2, 1:
            self.write(f"{A}.copies", copies)
            self.until("the list", lambda alone=copies == 1: self.shown("elect", "db", "--list").get("alone", False) == alone)

    def test_a_lone_leader_that_reports_less_data_is_told_how_to_go_on(self) -> None:
        leader, replica = self.site(*SET_COPIES)
        self.stop(replica)
        self.do("elect", "db", "--go-alone")
        self.stop(leader)
        self.write(A, 900)
        self.stand(A, *FLAGS, *SET_COPIES)
        self.finding("no_leader", f"now reports less data; to go on with what it has, use --hand-over {A} --force")
        self.do("elect", "db", "--hand-over", A, "--force")
        self.serves("db", A)

    def test_a_failed_hook_withdraws_the_request(self) -> None:
        self.site(*SET_COPIES)
        self.touch(f"{A}.copies.fails")
        self.assertRegex(self.refusal(), f"set-copies has failed on {A}.*withdrawn")
        self.remove(f"{A}.copies.fails")
        self.until("no problem", lambda: not self.shown("status")["attention"])
        self.assertEqual(self.copies_of(A), 2)

    def test_it_is_refused_without_the_hook(self) -> None:
        self.site()
        self.assertIn("has no set-copies hook; nothing was done", self.refusal())

    def test_a_candidate_without_copies_needs_force(self) -> None:
        self.site(*SET_COPIES)
        self.conclave("elect", "db", C, "--stay", "--priority", 1)
        self.finding("ignores_copies", "protects writes only if all candidates have it")
        self.assertIn(f"{C} campaigns without --copies 2", self.refusal())
        self.do("elect", "db", "--go-alone", "--force")

    def test_a_candidate_without_copies_does_not_overtake_one_with_more_data(self) -> None:
        self.write(C, 1000)
        leader, _ = self.site()
        flags = "--copies", "1", "--check-interval", "200ms", "--priority-from", 'cat "$CONCLAVE_VALUE"'
        self.assertIn("needs the hooks priority-from and on-detach", self.ask("elect", "db", C, *flags).stderr)
        self.stand(C, *flags, "--on-detach", "true")
        self.serves("db-replica", B, C)
        self.finding("flags_differ", f"{C} has --copies 1, which takes effect only when it leads")
        self.assertNotIn("no_successor", [one["kind"] for one in self.shown("status")["attention"]])
        for value in (A, B):
            self.write(value, 2000)
        self.stop(leader)
        self.serves("db", B)
        self.assertEqual(self.events(f"{C} lead"), [])

    def test_a_mistyped_command_neither_leads_nor_counts(self) -> None:
        leader, _ = self.site()
        self.conclave("elect", "db", "pause")
        self.finding("no_service", "pause has neither hooks nor a position")
        self.stop(leader)
        self.serves("db", B)
        self.finding("too_few_copies", "only 1 copy is current")

    def test_a_mistyped_command_says_why_it_waits_and_leaves_the_failsafe_mode_on(self) -> None:
        for value in (A, B):
            self.stand(value, "--priority-from", "echo 1", "--failsafe", f"127.0.0.1:{self.port()}")
            self.serves("db", A)
        self.conclave("elect", "db", B)
        self.until("the reason", lambda: "not campaigning: it has neither hooks nor a position" in self.recent())
        self.do("elect", "db", "--step-down")
        self.until("the mode is on", lambda: self.shown("elect", "db", "--list")["failsafe"])

    def test_a_leader_without_acknowledgers_is_a_problem(self) -> None:
        self.site()
        with (self.folder / f"{A}.copies").open("a") as report:
            report.write("acknowledgers 0\n")
        self.finding("too_few_copies", "only 0 of its replicas can acknowledge writes")


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
