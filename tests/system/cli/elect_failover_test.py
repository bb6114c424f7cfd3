"""`conclave elect` for a service that has data: lag, pause and history, on real processes."""
import json
import os
import pathlib
import signal
from typing import Any, cast

from elect_test import A, B, C, Candidates, children
from rig import PEERS, Process


def family(pid: int) -> list[int]:
    return [pid, *(descendant for child in children(pid) for descendant in family(child))]


class OnConclaved(Candidates):
    def at(self, value: str, position: int) -> None:
        (self.folder / "position").write_text(str(position))
        (self.folder / "position").rename(self.folder / value)

    def replica(self, value: str, position: int, *flags: object) -> Process:
        self.at(value, position)
        return self.stand(value, "--priority-from", f"cat {value}", "--check-interval", "200ms", "--max-lag", 10, *flags)

    def choose_first_leader(self) -> None:
        """Under --max-lag, a new election would wait for one TTL."""
        self.finding("no_leader", "the cluster remembers no leader")
        self.do("elect", "db", "--hand-over", A)

    def shown(self, *words: str) -> dict[str, Any]:
        return cast(dict[str, Any], json.loads(self.ask(*words, "-w", "json").stdout))

    def finding(self, kind: str, text: str) -> None:
        self.until(f"{kind}: {text}", lambda: any(
            one["kind"] == kind and text in one["text"] for one in self.shown("status")["attention"]))

    def test_a_replica_that_lags_leads_only_by_force(self) -> None:
        leader = self.replica(A, 1000)
        self.choose_first_leader()
        self.serves("db", A)
        self.replica(B, 700)
        self.replica(C, 1000, "--never-lead")
        self.serves("db-replica", B, C)
        for words in (("--hand-over", B), ("--hand-over", C, "--force"), ("--step-down",)):
            self.assertEqual(self.ask("elect", "db", *words).returncode, 1, words)
        self.assertEqual(self.events(f"{A} demote"), [])
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        self.finding("no_leader", f"the last leader reached 1000, and --max-lag is 10; missing: {A} (the last leader, "
                     f"it is not running); waiting: {B} (300 behind, over --max-lag)")
        listed = self.shown("elect", "db", "--list")
        self.assertEqual(sorted((one["value"], one["lag"]) for one in listed["aside"] + listed["absent"]),
                         [(A, 0), (B, 300), (C, 0)])
        self.assertEqual(self.ask("elect", "db", "--forget", B).returncode, 1)
        self.do("elect", "db", "--forget", A)
        self.assertNotIn(A, self.output("elect", "db", "--list"))
        self.assertEqual(self.events(f"{B} lead"), [])
        self.assertRegex(self.output("elect", "db", "--hand-over", B, "--force"), f"^{B} leads db, fence [0-9]+$")
        self.serves("db", B)

    def test_under_copies_nobody_leads_until_enough_holders_have_reported(self) -> None:
        flags = ("--copies", 2, "--on-detach", "sh hook detach")
        leader = self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.finding("no_successor", f"would have no leader if {A} failed")
        self.replica(B, 995, *flags)
        ahead = self.replica(C, 998, *flags)
        self.serves("db-replica", B, C)
        self.until("no problem", lambda: not self.shown("status")["attention"])
        ahead.terminate()
        self.assertEqual(ahead.wait(), 0)
        self.finding("no_successor", f"{C} (2 behind, it is not running)")
        self.assertIn("--force", self.ask("elect", "db", "--forget", C).stderr)
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        self.finding("no_leader", f"missing: {A} (the last leader, it is not running), {C} (")
        self.finding("no_leader", "--hand-over VALUE --force")
        self.sees(f"{B} detach", 2)
        self.assertEqual(self.ask("elect", "db", "--hand-over", B).returncode, 1)
        self.assertEqual(self.events(f"{B} lead"), [])
        self.replica(C, 998, *flags)
        self.serves("db", C)
        self.serves("db-replica", B)
        self.do("elect", "db", "--forget", A)

    def test_a_lock_of_the_same_name_is_refused_or_named_and_never_followed(self) -> None:
        flags = ("--copies", 2, "--on-detach", "sh hook detach")
        leader = self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.replica(B, 1000, *flags)
        self.replica(C, 999, *flags)
        self.serves("db-replica", B, C)
        for words in ("db",), ("db", "--shared"), ("other", "--also", "db"):
            self.assertIn("give the lock another name", self.ask("lock", *words, "--", "true").stderr, words)
        # This is the key that etcdctl makes.
        lease = self.output("lease", "grant", 600).split()[1]
        key = f"db/{int(lease, 16):x}"
        self.do("put", key, "", "--lease", lease)
        self.finding("lock_in_queue", key)
        followed = self.events(f"{B} follow")
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        self.finding("no_leader", f"the lock {key} is first in the queue")
        self.assertEqual(self.ask("elect", "db", "--leader").returncode, 1)
        self.do("lease", "revoke", lease)
        self.serves("db", B)
        self.serves("db-replica", C)
        self.assertEqual(self.events(f"{B} follow"), followed)

    def test_a_replica_that_has_lost_data_and_fails_to_follow_prevents_a_failover(self) -> None:
        flags = ("--copies", 2, "--on-detach", "sh hook detach")
        self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.replica(B, 1000, *flags)
        replica = self.replica(C, 1000, *flags)
        self.serves("db-replica", B, C)
        replica.terminate()
        self.assertEqual(replica.wait(), 0)
        self.touch(f"{C}.follow.fails")
        self.replica(C, 995, *flags)
        self.finding("follow_fails", C)
        self.finding("no_successor", f"would have no leader if {A} failed")

    def test_status_names_a_replica_that_still_fetches_the_data_that_it_has_lost(self) -> None:
        flags = ("--copies", 2, "--on-detach", "sh hook detach")
        self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.replica(B, 1000, *flags)
        replica = self.replica(C, 1000, *flags)
        self.serves("db-replica", B, C)
        replica.terminate()
        self.assertEqual(replica.wait(), 0)
        self.touch(f"{C}.follow.hangs")
        self.replica(C, 995, *flags)
        self.finding("no_successor", f"{C} (5 behind, its follow hook is running")
        self.at(C, 1000)
        (self.folder / f"{C}.follow.hangs").unlink()
        self.until("a successor", lambda: all(one["kind"] != "no_successor" for one in self.shown("status")["attention"]))

    def test_a_hand_over_is_refused_if_a_needed_replica_could_not_follow(self) -> None:
        flags = ("--copies", 3, "--on-detach", "sh hook detach", "--before-hand-over", "true")
        self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.replica(B, 1000, *flags)
        self.replica(C, 1000, *flags, "--check", f'echo "warning could not follow {B}; check the password" >> "$CONCLAVE_REPORT"')
        self.serves("db-replica", B, C)
        self.finding("hook_warning", C)
        self.until("the refusal", lambda: f"writes would wait: {C} could not follow {B}" in self.ask("elect", "db", "--hand-over", B).stderr)
        self.assertEqual(self.events(f"{A} demote"), [])
        self.do("elect", "db", "--hand-over", B, "--force")
        self.serves("db", B)

    def test_under_copies_a_new_leader_without_a_replica_is_a_problem(self) -> None:
        flags = ("--copies", 2, "--on-detach", "sh hook detach")
        self.replica(A, 1000, *flags)
        self.choose_first_leader()
        self.replica(B, 1000, *flags)
        self.replica(C, 1000, *flags)
        self.serves("db-replica", B, C)
        for value in (A, C):
            self.touch(f"{value}.follow.hangs")
        self.do("elect", "db", "--hand-over", B)
        self.finding("too_few_copies", "it has --copies 2, but only 1 copy is current")
        self.remove(f"{C}.follow.hangs")
        self.until("a second copy", lambda: all(one["kind"] != "too_few_copies" for one in self.shown("status")["attention"]))

    def test_a_pause_does_not_end_in_the_loss_of_data(self) -> None:
        def stand(value: str, position: int) -> Process:
            self.at(value, position)
            return self.stand(value, "--priority-from", f"cat {value}", "--check", f"test ! -e {value}.down",
                              "--check-interval", "100ms", "--fall", 1)
        stand(A, 1000)
        self.serves("db", A)
        replica = stand(B, 1000)
        self.serves("db-replica", B)
        self.do("elect", "db", "--pause")
        self.touch(f"{A}.down")
        self.finding("paused_leader_fails", f"the check of its leader {A} fails")
        self.at(A, 0)
        self.remove(f"{A}.down")
        self.finding("paused_leader_fails", f"its leader {A} has lost data")
        replica.terminate()
        self.assertEqual(replica.wait(), 0)
        self.assertIn(f"{B}, which has them, cannot lead", self.ask("elect", "db", "--resume").stderr)
        stand(B, 1000)
        self.serves("db-replica", B)
        self.do("elect", "db", "--resume")
        self.serves("db", B)

    def test_the_list_shows_only_the_finished_elections_that_keep_their_keys(self) -> None:
        self.do("elect", "job", A, "--on-demote", "true", "--", "true")
        self.do("elect", "data", A, "--priority-from", "echo 7", "--", "true")
        self.assertEqual([one["name"] for one in self.shown("elect", "--list")["finished"]], ["data"])
        self.do("elect", "data", "--forget", A)
        self.assertNotIn("finished", self.shown("elect", "--list"))

    def test_step_down_and_history(self) -> None:
        self.replica(A, 1000)
        self.choose_first_leader()
        self.serves("db", A)
        self.touch(f"{C}.follow.fails")
        self.replica(C, 2000)
        self.replica(B, 1000)
        self.serves("db-replica", B)
        self.finding("follow_fails", C)
        self.assertIn("its follow hook fails, out of sync", self.output("elect", "db", "--list"))
        self.assertIn(f"handed over from {A} to {B}", self.output("elect", "db", "--step-down"))
        terms = self.shown("elect", "db", "--history")["terms"]
        self.assertEqual([(term["leader"], term["reason"], term["demoted"], term["position"]) for term in terms][:1],
                         [(A, "hand-over", True, 1000)])
        self.assertRegex(self.output("elect", "db", "--history"),
                         f"^FENCE  LEADER .*\n\\d+ +{A} .* hand-over +yes +1000\n\\d+ +{B} .* - +- +- .*\n$")
        self.foreign("stranger")
        self.finding("ignores_max_lag", "stranger")

    def test_a_pause_outlasts_conclave_and_the_store(self) -> None:
        flags = ("--check", "test ! -e down", "--check-interval", "100ms", "--fall", 1)
        leader, follower = self.pair(*flags)
        self.assertEqual(self.output("elect", "db", "--pause"), f"db is paused; {A} leads\n")
        leader.kill()
        before = self.events()
        follower.terminate()
        self.assertEqual(follower.wait(), 0)
        self.touch("down")
        self.member.kill()
        self.member.wait()
        self.start(*cast(list[str], self.member.args))
        self.serves("db", A)
        self.stand(A, *flags)
        self.stand(B, *flags)
        self.until("failed checks", lambda: self.recent().count("not healthy") >= 2)
        self.remove("down")
        self.serves("db-replica", B)
        self.assertEqual(self.events(), before)
        self.do("elect", "db", "--resume")
        self.sees(f"{B} follow {A}", 2)
        self.assertEqual(len(self.events(f"{A} lead {A}")), 2)
        self.assertEqual(len(set(self.events(f"{A} lead {A}"))), 1)  # the same fence
        self.assertEqual(self.events(f"{A} demote"), [])

    def test_a_paused_leader_without_a_process_needs_force_and_is_demoted_later(self) -> None:
        leader, _ = self.pair()
        self.do("elect", "db", "--pause")
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        self.finding("paused", "conclave is not running")
        self.assertIn("never demoted", self.ask("elect", "db", "--resume").stderr)
        self.do("elect", "db", "--resume", "--force")
        self.serves("db", B)
        self.assertEqual(self.events(f"{A} demote"), [])
        self.stand(A)
        self.sees(f"{A} follow {B}")
        self.assertEqual([line.split()[1] for line in self.events(A) if "begins" in line], ["lead", "demote", "follow"])

    def crash_as_leader(self) -> str:
        """Kills A's process with its guardians. Returns the lease of its key, which outlasts the test."""
        self.ttl = 600
        leader = self.stand(A)
        self.serves("db", A)
        lease = self.output("get", "db/", "--prefix", "--keys-only").removeprefix("db/").split("+")[0]
        processes = family(leader.pid)
        for process in processes:
            os.kill(process, signal.SIGSTOP)
        # Children go first, because the kernel continues a stopped process group that loses its parent.
        for process in reversed(processes):
            os.kill(process, signal.SIGKILL)
        leader.wait()
        return lease

    def test_the_next_process_finishes_the_demotion_of_one_killed_with_its_guardians(self) -> None:
        self.crash_as_leader()
        self.touch(f"{A}.demote.hangs")
        self.stand(A)
        self.sees(f"{A} demote begins")
        self.assertFalse(self.shown("elect", "db", "--history")["terms"][0]["ended_ms"])
        self.remove(f"{A}.demote.hangs")
        self.sees(self.events(f"{A} lead {A}")[0].replace("lead", "demote"))  # with that term's fence
        self.sees(f"{A} lead {A}", 2)  # long before the earlier lease would expire
        self.until("a recorded demotion", lambda: self.shown("elect", "db", "--history")["terms"][0]["demoted"])
        self.assertEqual([line.split()[1] for line in self.events(A) if "begins" in line], ["lead", "demote", "lead"])

    def test_a_leader_that_has_lost_both_guardians_keeps_its_lease_until_it_is_demoted(self) -> None:
        self.ttl = 600
        leader = self.stand(A)
        self.serves("db", A)
        self.stand(B)
        guardians = [pid for pid in family(leader.pid) if pathlib.Path(f"/proc/{pid}/comm").read_text() == "hook-guardian\n"]
        self.assertEqual(len(guardians), 2)
        for number in signal.SIGSTOP, signal.SIGKILL:
            for guardian in guardians:
                os.kill(guardian, number)
        self.assertEqual(leader.wait(), 1)
        self.assertEqual(self.shown("elect", "db", "--list")["contenders"][0]["value"], A)
        self.finding("no_leader", f"{A} cannot be demoted")
        self.stand(A)
        self.sees(f"{A} demote {A}")
        self.until("a new term", lambda: len(self.shown("elect", "db", "--history")["terms"]) == 2)
        self.assert_one_at_a_time()

    def test_the_next_process_insists_on_that_demotion(self) -> None:
        self.do("lease", "revoke", self.crash_as_leader())
        self.touch(f"{A}.demote.fails")
        self.stand(A)
        self.sees(f"{A} demote begins", 4)
        self.assertEqual(len(self.events(f"{A} lead begins")), 1)
        self.remove(f"{A}.demote.fails")
        self.sees(self.events(f"{A} lead {A}")[0].replace("lead", "demote"))  # with that term's fence
        self.sees(f"{A} lead {A}", 2)

    def test_a_failed_demotion_blocks_the_failover_until_it_is_forced(self) -> None:
        self.ttl = 4
        leader, _ = self.pair("--check", "test ! -e $CONCLAVE_VALUE.ill")
        self.touch(f"{A}.demote.fails")
        self.touch(f"{A}.ill")
        self.finding("no_leader", f"{A} cannot be demoted: repair on-demote, or stop that service and use --hand-over VALUE --force")
        leader.terminate()
        self.assertEqual(leader.wait(), 1)
        self.finding("no_leader", f"waiting: {B} (it waits for the demotion of {A})")
        self.finding("no_leader", "--hand-over VALUE --force")
        self.assertEqual(self.ask("elect", "db", "--hand-over", B).returncode, 1)
        self.assertIn("--force", self.ask("elect", "db", "--forget", A).stderr)
        self.assertEqual(self.events(f"{B} lead"), [])
        self.do("elect", "db", "--hand-over", B, "--force")
        self.serves("db", B)

    def test_a_second_process_does_not_demote_the_first_ones_service(self) -> None:
        first = self.stand(A)
        self.serves("db", A)
        self.stand(A)
        self.until("two keys", lambda: self.ask("get", "db/", "--prefix").stdout.count(A) == 2)
        self.assertEqual(self.events(f"{A} demote"), [])
        first.terminate()
        self.sees(f"{A} lead {A}", 2)
        first.wait()
        self.stand(A)  # This one must notice the second process, although the first is gone.
        self.until("two keys", lambda: self.ask("get", "db/", "--prefix").stdout.count(A) == 2)
        self.assertEqual([line.split()[1] for line in self.events(A) if "begins" in line], ["lead", "demote", "lead"])

    def test_forgetting_the_last_candidate_leaves_no_key(self) -> None:
        candidates = self.pair()
        self.do("elect", "db", "--step-down")
        for process in candidates:
            process.terminate()
            self.assertEqual(process.wait(), 0)
        self.do("elect", "db", "--forget", A)
        self.assertIn(B, self.output("elect", "db", "--history"))
        self.do("elect", "db", "--forget", B)
        self.assertEqual(self.ask("get", "", "--prefix").stdout, "")

    def test_bad_input(self) -> None:
        for words in ((A, "--max-lag", "1"), (A, "--max-lag", "-1", "--priority-from", "true"), (A, "--force"),
                      (A, "--copies", "2"), (A, "--copies", "0", "--priority-from", "true"), (A, "--copies", "2", "--priority-from", "true"),
                      (A, "--never-lead", "--", "true"), (A, "--pause"), ("--pause", "--resume"), ("--pause", "--force"),
                      ("--history", "--step-down"), ("--step-down", "--timeout", "0")):
            refused = self.ask("elect", "db", *words)
            self.assertEqual((refused.returncode, refused.stderr.count("\n")), (123, 1), (words, refused.stderr))
            self.assertIn(words[1], refused.stderr)
        for words in (("--pause",), ("--step-down",), ("--forget", A)):
            self.assertEqual(self.ask("elect", "db", *words).returncode, 1, words)
        self.assertEqual(self.shown("elect", "db", "--history"), {"name": "db", "terms": []})
        self.assertEqual(self.ask("get", "", "--prefix").stdout, "")


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"


class SlowOnConclaved(Candidates):
    """Each waits for leases to end."""
    ttl = 5

    def test_a_paused_leader_outlasts_its_ttl_without_conclave_and_without_the_store(self) -> None:
        leader, _ = self.pair()
        self.do("elect", "db", "--pause")
        leader.send_signal(signal.SIGSTOP)
        self.until("no process", lambda: "conclave is not running" in self.ask("status").stdout)
        self.serves("db", A)
        leader.send_signal(signal.SIGCONT)
        self.until("a process", lambda: "so there is no failover" in self.ask("status").stdout)
        told = self.recent().count("trying again")
        self.member.send_signal(signal.SIGSTOP)
        self.until("lost sessions", lambda: self.recent().count("trying again") >= told + 3)
        self.member.send_signal(signal.SIGCONT)
        self.until("the end of the pause", lambda: self.ask("elect", "db", "--resume").returncode == 0)
        self.sees(f"{A} lead {A}", 2)
        self.assertEqual(self.events(f"{A} demote") + self.events(f"{B} lead"), [])


class SlowOnEtcd(SlowOnConclaved):
    store = PEERS / "etcd"
