"""`conclave elect` with hooks, while candidates and the store are killed, stopped, wiped and restored."""
import json
import shutil
import signal
import time
from typing import cast

from elect_test import A, B, C, Candidates
from rig import BIN, PEERS


class FaultsOnConclaved(Candidates):
    """Each waits for leases to end."""
    ttl = 5
    restorer = BIN / "conclave"

    def test_a_killed_leader_is_demoted(self) -> None:
        self.pair()[0].kill()
        self.serves("db", B)
        self.assert_one_at_a_time()

    def test_a_stopped_leader_is_demoted_and_follows(self) -> None:
        first, _ = self.pair()
        first.send_signal(signal.SIGSTOP)
        self.serves("db", B)
        self.assert_one_at_a_time()
        first.send_signal(signal.SIGCONT)
        self.serves("db-replica", A)

    def test_a_demotion_that_hangs_without_the_store_is_ended_and_repeated(self) -> None:
        self.stand(A)
        self.serves("db", A)
        self.touch(f"{A}.demote.hangs")
        self.member.send_signal(signal.SIGSTOP)
        self.sees(f"{A} demote begins", 2)
        self.assertIn("a fifth of --ttl", self.recent())
        self.member.send_signal(signal.SIGCONT)
        self.remove(f"{A}.demote.hangs")
        self.sees(f"{A} lead {A}", 2)
        self.serves("db", A)
        self.assert_one_at_a_time()

    def test_the_history_ends_a_term_at_its_demotion(self) -> None:
        self.stand(A)
        self.serves("db", A)
        self.member.send_signal(signal.SIGSTOP)
        self.sees(f"{A} demote {A}")
        self.assertNotEqual(self.ask("get", "x", "--command-timeout", "2s").returncode, 0)
        back_ms = time.time() * 1000
        self.member.send_signal(signal.SIGCONT)
        self.sees(f"{A} lead {A}", 2)
        self.serves("db", A)
        first, second = json.loads(self.output("elect", "db", "--history", "-w", "json"))["terms"]
        self.assertLess(first["ended_ms"], back_ms)
        self.assertGreater(second["began_ms"], back_ms)

    def test_a_wiped_store(self) -> None:
        self.pair()
        self.wipe()
        self.sees(f"{A} demote {A}")
        self.until("a leader", lambda: self.ask("discover", "db", "-w", "addr").stdout)
        self.until("a follower", lambda: self.ask("discover", "db-replica", "-w", "addr").stdout)

    def restore(self) -> None:
        """From the file `backup`, with the member's own flags."""
        flags = cast(list[str], self.member.args)
        self.member.kill()
        self.member.wait()
        shutil.rmtree(self.folder / flags[flags.index("--data-dir") + 1])
        kept = ("--name", "--data-dir", "--initial-advertise-peer-urls", "--initial-cluster")
        words = [word for flag in kept for word in (flag, flags[flags.index(flag) + 1])]
        self.assertEqual(self.start(self.restorer, "snapshot", "restore", "backup", *words).wait(), 0, self.recent())
        self.start(*flags)

    def test_a_restored_store_passes_the_turn_on_after_the_demotion(self) -> None:
        self.ttl = 120
        self.pair()
        self.do("snapshot", "save", "backup")
        keys = self.ask("get", "db/", "--prefix", "--keys-only").stdout
        self.touch(f"{A}.demote.hangs")
        for _ in range(30):  # or the restored etcd could have caught up before a candidate reconnects
            self.do("put", "later", "x")
        self.do("put", "+elect/db/s/later", "x")
        self.restore()
        self.sees(f"{A} demote begins")
        self.until("a new key", lambda: self.ask("get", "db/", "--prefix", "--keys-only").stdout not in ("", keys)
                   and B in self.ask("get", "db/", "--prefix").stdout)
        self.assertEqual(self.events(f"{B} lead"), [])
        self.remove(f"{A}.demote.hangs")
        self.serves("db", B)
        self.serves("db-replica", A)
        self.assert_one_at_a_time()

    def test_a_backup_from_an_earlier_term(self) -> None:
        self.ttl = 120
        self.pair()
        self.do("snapshot", "save", "backup")
        for _ in range(30):
            self.do("put", "later", "x")
        self.do("elect", "db", "--hand-over", B)
        self.serves("db-replica", A)
        self.restore()
        self.sees(f"{B} demote {B}")
        self.until("a third term", lambda: len(self.events(f"{A} lead {A}") + self.events(f"{B} lead {B}")) == 3)
        self.until("a leader and a follower", lambda: sorted("".join(
            self.ask("discover", name, "-w", "addr").stdout for name in ("db", "db-replica")).split()) == [A, B])
        # The registry does not tell whether the follower has campaigned again.
        self.until("both candidates", lambda: {A, B} <= set(self.ask("get", "db/", "--prefix").stdout.split()))
        self.assertEqual(self.ask("get", "db/", "--prefix", "--keys-only").stdout.count("db/"), 2)

    def interrupt(self, step: str, victim: str, how: signal.Signals) -> None:
        """A hand-over from A to B, while the hook `step` runs."""
        processes = dict(zip((A, B), self.pair()), store=self.member)
        self.stand(C)
        self.touch(step.replace(" ", ".") + ".hangs")
        operator = self.conclave("elect", "db", "--hand-over", B)
        self.sees(f"{step} begins")
        processes[victim].send_signal(how)
        if victim == "store":
            self.sees(f"{step[:3]} demote begins", 2 if step.startswith(A) else 1)
        self.remove(step.replace(" ", ".") + ".hangs")
        if victim == "store":
            # A demotion that was ended at its deadline has failed, so the next candidate would not wait for it.
            self.sees(f"{step[:3]} demote {step[:3]}")
            self.member.send_signal(signal.SIGCONT)
        living = {A, B, C} - {victim}

        def has_settled() -> bool:
            leaders = self.ask("discover", "db", "-w", "addr").stdout.split()
            followers = self.ask("discover", "db-replica", "-w", "addr").stdout.split()
            self.assertLessEqual(len(leaders), 1)
            return len(leaders) == 1 and sorted(leaders + followers) == sorted(living)
        self.until("one leader, and all others follow", has_settled)
        self.until("the operator's answer", lambda: operator.poll() is not None)
        self.assert_one_at_a_time()

    def test_faults_at_each_step_of_a_hand_over(self) -> None:
        for step in (f"{A} demote", f"{B} lead"):
            for victim, how in ((A, signal.SIGKILL), (A, signal.SIGSTOP), (B, signal.SIGKILL), (B, signal.SIGSTOP),
                                ("store", signal.SIGSTOP)):
                with self.subTest(step=step, victim=victim, how=how):
                    self.doCleanups()
                    self.setUp()
                    self.interrupt(step, victim, how)


class FaultsOnEtcd(FaultsOnConclaved):
    store = PEERS / "etcd"
    restorer = PEERS / "etcdctl"
