"""Taking a lock, a leadership or a permit away lets no waiter start beside the holder, on real processes."""
import json
import pathlib
import signal
import sys
import time
from typing import Any

from rig import BIN, PEERS, Process, Rig

PACKAGE = pathlib.Path(__file__).resolve().parents[3] / "python"
# It ignores the loss and writes on, so that a write can learn of the break before the watch does.
PYTHON_HOLDER = """
import contextlib, sys, time
sys.path.insert(0, sys.argv[1])
import conclave
with conclave.connect(sys.argv[2], program=sys.argv[3], ttl=600).lock("a") as held:
    open("ready", "w").close()
    with contextlib.suppress(conclave.Lost):
        while True:
            held.put("progress", "1")
    open("lost", "w").close()
    time.sleep(600)
"""
PYTHON_LEADER_WITH_PERMIT = """
import sys, time
sys.path.insert(0, sys.argv[1])
import conclave
c = conclave.connect(sys.argv[2], program=sys.argv[3], ttl=600)
with c.election("a").campaign("one") as term, c.semaphore("s", initial_limit=1, id="a") as permit:
    open("ready", "w").close()
    while term.held or permit.held:
        time.sleep(0.05)
    open("lost", "w").close()
    time.sleep(600)
"""


class OnConclaved(Rig):
    store = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        self.start_store(self.store)

    def queue(self, name: str = "a") -> list[dict[str, Any]]:
        return list(json.loads(self.output("lock", "--list", name, "-w", "json"))["contenders"])

    def hold(self, *flags: object, file: str = "alive") -> Process:
        """Its program has a lock on `file` for exactly as long as it lives."""
        holder = self.conclave("lock", "a", *flags, "--", "flock", file, "sh", "-c", f"touch {file}.ready; exec sleep 600")
        self.until("the holder", (self.folder / f"{file}.ready").exists)
        return holder

    def wait_behind(self, name: str = "a") -> Process:
        """The waiter fails if the holder's program still lives."""
        ahead = len(self.queue(name))
        waiter = self.conclave("lock", name, "--", "flock", "-ns", "alive", "true")
        self.until("the waiter", lambda: len(self.queue(name)) > ahead)
        return waiter

    def begin_break(self, *flags: object) -> Process:
        return self.conclave("lock", "a", "--break", self.queue()[0]["fence"], *flags)

    def test_a_live_holder_gives_up_all_its_locks_without_waiting_for_the_ttl(self) -> None:
        holder = self.hold("--also", "b", "--ttl", "10m")
        waiters = [self.wait_behind("a"), self.wait_behind("b")]
        self.assertEqual([each.wait(60) for each in (self.begin_break(), holder, *waiters)], [0, 121, 0, 0], self.recent())
        self.assertIn("somebody has broken the lock a", self.recent())

    def test_other_readers_keep_the_lock(self) -> None:
        first, second = self.hold("--shared", "--ttl", "10m"), self.hold("--shared", file="second")
        self.assertEqual([self.begin_break().wait(60), first.wait(60), second.poll()], [0, 121, None], self.recent())
        self.assertEqual([each["pid"] for each in self.queue()], [second.pid])

    def test_the_program_of_a_stopped_holder_ends_first(self) -> None:
        holder = self.hold("--ttl", 5)
        waiter = self.wait_behind()
        holder.send_signal(signal.SIGSTOP)
        self.assertEqual([self.begin_break().wait(60), waiter.wait(60)], [0, 0], self.recent())

    def test_a_break_completes_without_its_breaker(self) -> None:
        holder = self.hold("--ttl", 5)
        waiter = self.wait_behind()
        holder.send_signal(signal.SIGSTOP)
        self.assertEqual([self.begin_break("--timeout", 0).wait(60), waiter.wait(60)], [120, 0], self.recent())

    def test_a_second_break_changes_nothing_and_force_does_not_wait(self) -> None:
        self.hold("--ttl", "10m").send_signal(signal.SIGSTOP)
        self.assertEqual(self.begin_break("--timeout", 0).wait(60), 120, self.recent())
        lease = self.queue()[0]["lease"]
        self.assertEqual(self.begin_break("--timeout", 0).wait(60), 120, self.recent())
        self.assertEqual(self.queue()[0]["lease"], lease)
        self.assertEqual([self.begin_break("--force").wait(60), self.queue()], [0, []], self.recent())

    def test_the_key_of_another_client_stays_listed_until_its_lease_ends(self) -> None:
        lease = self.output("lease", "grant", 600).split()[1]
        self.do("put", f"a/{lease.lstrip('0')}", "", "--lease", lease)
        breaker = self.begin_break()
        self.until("the notice", lambda: "waiting until the holder stops" in self.recent())
        self.assertIn("a: held", self.output("lock", "--list"))
        self.assertEqual(len(json.loads(self.output("status", "-w", "json"))["locks"]), 1)
        self.do("lease", "revoke", lease)
        self.assertEqual([breaker.wait(60), self.queue()], [0, []], self.recent())

    def test_a_python_holder_keeps_the_waiter_out_until_it_exits(self) -> None:
        holder = self.start(sys.executable, "-B", "-c", PYTHON_HOLDER, PACKAGE, self.endpoints, BIN / "conclave")
        self.until("the holder", (self.folder / "ready").exists)
        waiter, breaker = self.wait_behind(), self.begin_break()
        self.until("the loss", (self.folder / "lost").exists)
        time.sleep(1)  # A wrong release needs some time to show.
        self.assertEqual(len(self.queue()), 2)
        holder.kill()
        self.assertEqual([breaker.wait(60), waiter.wait(60)], [0, 0], self.recent())

    def test_a_python_leader_with_a_permit_keeps_the_waiters_out_until_it_exits(self) -> None:
        holder = self.start(sys.executable, "-B", "-c", PYTHON_LEADER_WITH_PERMIT, PACKAGE, self.endpoints, BIN / "conclave")
        self.until("the holder", (self.folder / "ready").exists)
        breakers = [self.conclave("elect", "a", "--break", self.queue()[0]["fence"]), self.conclave("semaphore", "s", "--release", "a")]
        self.until("the loss", (self.folder / "lost").exists)
        time.sleep(1)  # A wrong release needs some time to show.
        self.assertEqual([each.poll() for each in breakers], [None, None], self.recent())
        holder.kill()
        self.assertEqual([each.wait(60) for each in breakers], [0, 0], self.recent())

    def test_the_rights_for_the_lock_are_enough(self) -> None:
        for line in ("user add root:secret", "user grant-role root root", "user add ann:secret", "role add a",
                     "role grant-permission a readwrite a/ --prefix", "user grant-role ann a", "auth enable"):
            self.do(*line.split())
        holder = self.hold("--user", "root:secret", "--also", "b", "--ttl", "10m")
        fence = json.loads(self.output("--user", "ann:secret", "lock", "--list", "a", "-w", "json"))["contenders"][0]["fence"]
        self.do("--user", "ann:secret", "lock", "a", "--break", fence)
        self.assertEqual(holder.wait(60), 121)

    def contend(self, holder: tuple[object, ...], waiter: tuple[object, ...], listing: tuple[object, ...]) -> tuple[Process, Process]:
        """The waiter fails if the holder's program still lives."""
        (self.folder / "ready").unlink(missing_ok=True)
        first = self.conclave(*holder, "--", "flock", "alive", "sh", "-c", "touch ready; exec sleep 600")
        self.until("the holder", (self.folder / "ready").exists)
        second = self.conclave(*waiter, "--", "flock", "-n", "alive", "true")
        self.until("the waiter", lambda: "1 waiting" in self.output(*listing))
        return first, second

    def test_a_live_holder_of_a_permit_ends_first_without_waiting_for_the_ttl(self) -> None:
        for name, flags in (("plain", ()), ("durable", ("--durable",)), ("pinned", ("--durable", "--pinned", "--state-dir", "state"))):
            verb = ("semaphore", name)
            pair = self.contend((*verb, "--limit", 1, "--id", "a", "--ttl", "10m", *flags), verb, (*verb, "--status"))
            self.assertEqual([each.wait(60) for each in (self.conclave(*verb, "--release", "a"), *pair)], [0, 121, 0], self.recent())

    def test_a_stopped_holder_of_a_permit_is_listed_as_broken_and_ends_first(self) -> None:
        verb = ("semaphore", "s")
        holder, waiter = self.contend((*verb, "--limit", 1, "--id", "a", "--durable", "--ttl", 6), verb, (*verb, "--status"))
        holder.send_signal(signal.SIGSTOP)
        self.assertEqual(self.conclave(*verb, "--release", "a", "--timeout", 0).wait(60), 120, self.recent())
        self.assertIn("being broken", self.output(*verb, "--status"))
        self.assertEqual(waiter.wait(60), 0, self.recent())

    def test_a_stopped_leader_is_listed_as_broken_and_ends_first(self) -> None:
        holder, waiter = self.contend(("elect", "a", "one", "--ttl", 6), ("elect", "a", "two"), ("elect", "a", "--list"))
        fence = self.queue()[0]["fence"]
        holder.send_signal(signal.SIGSTOP)
        self.assertEqual(self.conclave("elect", "a", "--break", fence, "--timeout", 0).wait(60), 120, self.recent())
        self.assertIn("being broken", self.output("elect", "a", "--list"))
        self.assertEqual(waiter.wait(60), 0, self.recent())

    def test_force_frees_a_permit_and_a_leadership_at_once(self) -> None:
        verb = ("semaphore", "s")
        holder, waiter = self.contend((*verb, "--limit", 1, "--id", "a", "--ttl", "10m"), verb, (*verb, "--status"))
        leader = self.conclave("elect", "a", "one", "--ttl", "10m")
        self.until("the leader", self.queue)
        for each in (holder, leader):
            each.send_signal(signal.SIGSTOP)
        self.do(*verb, "--release", "a", "--force")
        self.do("elect", "a", "--break", self.queue()[0]["fence"], "--force")
        self.assertEqual([waiter.wait(60), self.queue()], [1, []], self.recent())

    def test_a_broken_leader_is_demoted_before_the_next_is_promoted(self) -> None:
        log = self.folder / "log"
        for count, value in enumerate(("one", "two"), 1):
            self.conclave("elect", "a", value, "--ttl", "10m", "--on-leader", f"echo lead {value} >> log",
                          "--on-demote", f"sleep 1; echo demote {value} >> log")
            self.until("the candidate", lambda: log.exists() and "lead one" in log.read_text() and len(self.queue()) == count)
        self.do("elect", "a", "--break", self.queue()[0]["fence"])
        self.until("the promotion", lambda: "lead two" in log.read_text())
        after = log.read_text().partition("lead one\n")[2]
        self.assertIn("demote one", after.partition("lead two")[0])

    def test_the_leader_of_another_client_loses_its_lease_unless_that_holds_more(self) -> None:
        for name, holds_more in (("a", False), ("b", True)):
            lease = self.output("lease", "grant", 600).split()[1]
            self.do("put", f"{name}/{lease.lstrip('0')}", "value", "--lease", lease)
            if holds_more:
                self.do("put", "other/key", "", "--lease", lease)
            self.assertEqual(self.conclave("elect", name, "--break", self.queue(name)[0]["fence"], "--timeout", 0).wait(60), 120)
            self.assertEqual(lease in self.output("lease", "list"), holds_more)
            self.assertEqual([(each["value"], each["broken"]) for each in self.queue(name)], [("value", True)])

    def test_force_alone_is_refused(self) -> None:
        self.assertEqual(self.conclave("lock", "a", "--force", "--", "true").wait(60), 123, self.recent())


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
