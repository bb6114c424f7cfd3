"""A step of the wall clock, as NTP makes it, costs no hold and changes no time-out. The machine's own clock is not touched."""
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import uuid
from unittest import mock

from rig import BIN, Rig
from wrong_clock import WallClock, build_wrong_clock

SOURCE = pathlib.Path(__file__).resolve().parents[3]
HOUR_S = 3600
PYTHON_WAITS = """import conclave, time
while True:
    began = time.monotonic()
    conclave.Flag().wait(0.5)
    print(time.monotonic() - began, flush=True)"""
HOLDER = """import conclave
with conclave.connect() as c, c.lock("python") as lock:
    while not lock.lost.wait(0.5):
        print("tick", flush=True)"""
# Each argument is the length of a wait for a time on the wall clock.
WALL_WAITS = """import ctypes, sys, time
libc, semaphore = ctypes.CDLL(None), ctypes.create_string_buffer(64)
libc.sem_init(semaphore, 0, 0)
for seconds in sys.argv[1:]:
    end = (ctypes.c_long * 2)(int(time.time()) + int(seconds), 0)
    print(end[0], flush=True)
    libc.sem_timedwait(semaphore, end)"""


def endpoints_of(ports):
    return ",".join(f"127.0.0.1:{port}" for port in ports)


class ClockRig(Rig):
    def setUp(self):
        super().setUp()
        self.clock = WallClock(self.folder / "clock")
        self.enterContext(mock.patch.dict(
            os.environ, LD_PRELOAD=str(build_wrong_clock(self.folder / "wrong_clock.so")), CLOCK_FILE=str(self.clock.file),
            ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0",
            PATH=f"{BIN}:{os.environ['PATH']}", PYTHONPATH=str(SOURCE / "python"), PYTHONDONTWRITEBYTECODE="1"))

    def lines(self, name):
        """Those that are complete."""
        path = self.folder / name
        return path.read_text().split("\n")[:-1] if path.exists() else []

    def await_more_lines(self, name):
        before = len(self.lines(name))
        self.until(f"another line in {name}", lambda: len(self.lines(name)) > before)


class Waits(ClockRig):
    def test_the_library_moves_the_end_of_a_wait_that_is_under_way(self):
        """Otherwise the other tests would prove nothing."""
        waiter = self.start(sys.executable, "-c", WALL_WAITS, 1800, 4, output="ends")
        self.until("the long wait", lambda: self.lines("ends"))
        self.clock.step(HOUR_S)
        self.until("the short wait", lambda: len(self.lines("ends")) == 2)
        self.clock.step(-HOUR_S)
        self.until("its former end", lambda: time.time() > int(self.lines("ends")[1]) - HOUR_S + 0.5)
        self.assertIsNone(waiter.poll())
        self.clock.step(HOUR_S)
        self.assertEqual(waiter.wait(60), 0)

    def test_python_waits_as_long_as_it_means_to(self):
        self.start(sys.executable, "-c", PYTHON_WAITS, output="waits")
        for step_s in HOUR_S, -HOUR_S:
            self.await_more_lines("waits")
            self.clock.step(step_s)
            self.await_more_lines("waits")
        self.assertGreaterEqual(min(map(float, self.lines("waits"))), 0.5)

    def test_python_needs_no_free_descriptor_for_that(self):
        script = "import conclave, resource; resource.setrlimit(resource.RLIMIT_NOFILE, (3, 3))\n" + PYTHON_WAITS
        self.start(sys.executable, "-c", script, output="waits")
        self.await_more_lines("waits")
        self.assertGreaterEqual(float(self.lines("waits")[0]), 0.5)

    def test_a_hook_waits_as_long_as_it_means_to(self):
        script = 'set -eu; . "$0"; fails() { echo tries; false; }; ! within 1000 fails'
        for step_s in HOUR_S, -HOUR_S:
            began = time.monotonic()
            hook = self.start("/bin/bash", "-c", script, SOURCE / "hooks/postgresql/processes.sh", output="tries")
            self.until("the wait", lambda: self.lines("tries"))
            self.clock.step(step_s)
            self.assertEqual(hook.wait(60), 0, self.recent())
            self.assertGreater(time.monotonic() - began, 0.98)


class ClusterRig(ClockRig):
    def setUp(self):
        super().setUp()
        self.members = self.start_store(BIN / "conclaved", 3)
        os.environ["CONCLAVE_ENDPOINTS"] = self.endpoints

    def restart(self, port):
        self.members[port].kill()
        self.members[port].wait()
        self.members[port] = self.start(*self.members[port].args)


class Holds(ClusterRig):
    def test_nothing_is_lost_but_the_lock_of_a_dead_holder(self):
        """The clients and two members have one clock. The third member's clock always steps the other way."""
        other = WallClock(self.folder / "other-clock")
        with mock.patch.dict(os.environ, CLOCK_FILE=str(other.file)):
            self.restart(next(iter(self.members)))
        ticks = "while echo tick; do sleep 0.2; done"
        holders = [
            self.conclave("lock", "job", "--", "sh", "-c", f"{ticks} > job"),
            self.conclave("elect", "db", "one", "--stay", "--check", "echo tick >> checks", "--on-leader", "echo leads >> roles",
                          "--on-demote", "echo is demoted >> roles"),
            self.start(sys.executable, "-c", HOLDER, output="python")]
        self.until("all holds", lambda: self.lines("job") and self.lines("python") and "leads" in self.lines("roles"))
        roles, keys = self.lines("roles"), self.holders_keys()
        for step_s in -HOUR_S, HOUR_S:
            self.clock.step(step_s)
            other.step(-step_s)
            # A detached lock is never renewed. Once it has expired, so would every lease whose renewals had stopped at the step.
            self.do("lock", "dead", "--detach", "--ttl", "10s")
            self.assertEqual(self.conclave("lock", "dead", "--timeout", "50s", "--", "true").wait(60), 0, self.recent())
            self.assertEqual([holder.poll() for holder in holders], [None] * 3, self.recent())
            self.assertEqual((self.lines("roles"), self.holders_keys()), (roles, keys), self.recent())
            for name in "job", "checks", "python":
                self.await_more_lines(name)

    def holders_keys(self):
        keys = [key for name in ("job/", "db/", "python/") for key in self.output("get", name, "--prefix", "--keys-only").split()]
        self.assertGreaterEqual(len(keys), 3, self.recent())
        return keys


class Client:
    """A client that runs through the step. The Python package would hide a hang, because it replaces a child that is silent."""

    def __init__(self, rig, *ports):
        self.rig, self.requests, self.output = rig, 0, f"client-{uuid.uuid4()}"
        with open(rig.folder / self.output, "wb") as output:
            self.process = rig.enterContext(subprocess.Popen(
                [BIN / "conclave", "pipe", "--command-timeout", "2s", "--endpoints", endpoints_of(ports)],
                cwd=rig.folder, stdin=subprocess.PIPE, stdout=output, stderr=rig.log, bufsize=0))
        rig.addCleanup(self.process.kill)
        self.await_write()

    def write(self):
        """The code of the error, or None."""
        def answers():
            return [each for line in self.rig.lines(self.output) if (each := json.loads(line)).get("id") == self.requests]

        self.requests += 1
        self.process.stdin.write(json.dumps({"id": self.requests, "op": "put", "key": "key", "value": ""}).encode() + b"\n")
        self.rig.until("the end of a request", answers)
        return answers()[0].get("error", {}).get("code")

    def await_write(self):
        self.rig.until("a write", lambda: self.write() is None)


class AfterStepBack(ClusterRig):
    def step_back(self):
        """A thread that oversleeps does harm only if the step finds it asleep, and no new, earlier timer wakes it. Hence the pauses."""
        time.sleep(0.5)
        self.clock.step(-HOUR_S)
        time.sleep(3)

    def raft_leader(self):
        leaders = []

        def is_known():
            for each in json.loads(self.output("endpoint", "status", "-w", "json")):
                if each["Status"].get("leader") == each["Status"]["header"]["member_id"]:
                    leaders.append(int(each["Endpoint"].rpartition(":")[2]))
            return leaders

        self.until("a Raft leader", is_known)
        return leaders[0]

    def test_a_request_to_a_frozen_member_times_out_and_moves_on(self):
        """The member is the Raft leader. No connection closes, so only timers can tell the clients and the other members."""
        leader = self.raft_leader()
        ports = [leader, *self.members.keys() - {leader}]
        only, everywhere = Client(self, leader), Client(self, *ports)
        self.start(BIN / "conclave", "watch", "key", "--rev", 1, "--endpoints", endpoints_of(ports), output="events")
        self.until("a watch", lambda: self.lines("events"))
        self.step_back()
        self.members[leader].send_signal(signal.SIGSTOP)
        self.assertIn(only.write(), ("unknown_outcome", "unavailable"))
        everywhere.await_write()
        # The watcher sends no request, so only its pings can find the member dead.
        self.do("put", "key", "after", "--endpoints", endpoints_of(ports[1:]))
        self.until("the watch on another member", lambda: "after" in self.lines("events"))
        self.members[leader].send_signal(signal.SIGCONT)
        only.await_write()

    def test_a_killed_raft_leader_is_replaced_and_reconnected(self):
        """The second step finds the client and the other members in a pause between two attempts to connect."""
        leader = self.raft_leader()
        only, everywhere = Client(self, leader), Client(self, *self.members)
        self.step_back()
        self.members[leader].kill()
        everywhere.await_write()
        self.until("a refusal", lambda: only.write() == "unavailable")
        self.step_back()
        self.assertEqual(only.write(), "unavailable")
        self.restart(leader)
        only.await_write()
