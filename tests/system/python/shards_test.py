"""Shards in Python, and a group of schedulers in both languages through bad days."""
import asyncio
import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time
from typing import NamedTuple

from python_rig import BIN, PYTHON, SOURCE, PythonRig, conclave
from rig import PEERS, Process

COUNT = 32
TTL_S = 4


class Shards(PythonRig):
    def rounds(self, c: conclave.Connection, name: str, **options):
        loop = c.shards("mail", name, **{"count": 8, "join_delay": 0, "every": 0.05, **options})
        return self.enterContext(contextlib.closing(iter(loop)))

    def round_with(self, rounds, count: int) -> list[conclave.Shard]:
        return next(shards for shards in itertools.islice(rounds, 1200) if len(shards) == count)

    def test_a_shard_moves_only_after_a_round_without_it(self) -> None:
        c = self.connect()
        first, second = self.rounds(c, "a"), self.rounds(self.connect(), "b")
        before = self.round_with(first, 8)
        self.assertEqual([shard.number for shard in before], list(range(8)))
        self.assertEqual(next(second), [])
        kept = next(shards for shards in first if len(shards) < 8)
        moving = [shard for shard in before if shard not in kept]
        self.assertEqual(list(itertools.islice(second, 10)), [[]] * 10)
        self.assertTrue(moving[0].held and c.commit({"last": "step"}, if_revision=moving[0].guard))

        self.assertEqual(next(first), kept)
        self.assertFalse(moving[0].held)
        taken = self.round_with(second, len(moving))
        self.assertEqual([shard.number for shard in taken], [shard.number for shard in moving])
        self.assertGreater(taken[0].fence, moving[0].fence)
        self.assertFalse(c.commit({"late": "step"}, if_revision=moving[0].guard))
        first.close()
        self.assertFalse(kept[0].held)
        self.round_with(second, 8)

    def test_the_loop_outlasts_the_child_and_an_outage_and_ends_with_the_connection(self) -> None:
        c = self.connect(ttl=TTL_S)
        rounds = self.rounds(c, "a")
        shard = self.round_with(rounds, 8)[0]
        os.kill(self.children()[0], signal.SIGKILL)
        self.round_with(rounds, 0)
        self.assertFalse(shard.held)
        shard = self.round_with(rounds, 8)[0]
        self.store.kill()
        self.store.wait()
        self.until("the loss, although the body still runs", lambda: not shard.held)
        self.assertEqual(list(itertools.islice(rounds, 3)), [[]] * 3)
        self.restart_store()
        self.round_with(rounds, 8)
        c.close()
        self.assertEqual(list(rounds), [[]])

    def test_a_shard_whose_key_is_deleted_is_lost_and_returns(self) -> None:
        c = self.connect()
        rounds = self.rounds(c, "a")
        shard = self.round_with(rounds, 8)[0]
        c.delete(*shard.guard)
        self.until("the loss", lambda: not shard.held)
        self.assertGreater(self.round_with(rounds, 8)[0].fence, shard.fence)

    def test_asyncio_and_a_stop(self) -> None:
        c, stop, owned = self.connect(), threading.Event(), {}

        async def member(name: str) -> None:
            with self.assertRaises(conclave.Stopped):
                async for shards in c.shards("mail", name, count=8, join_delay=0, every=3600, stop=stop):
                    owned[name] = [shard.number for shard in shards]
                    if len(owned) == 2 and all(owned.values()) and sorted(owned["a"] + owned["b"]) == list(range(8)):
                        stop.set()

        async def both() -> None:
            await asyncio.wait_for(asyncio.gather(member("a"), member("b")), 60)

        asyncio.run(both())
        self.until("an empty group", lambda: not c.read_prefix("+shards/"))

    def test_wrong_arguments_end_the_loop(self) -> None:
        c = self.connect()
        for wrong in {"count": 0}, {"count": 4097}, {"count": "8"}, {"join_delay": -1}, {"every": -1}:
            with self.assertRaisesRegex(conclave.InvalidArgument, "must"):
                self.round_with(self.rounds(c, "a", **wrong), 1)
        self.round_with(self.rounds(c, "a"), 8)
        with self.assertRaisesRegex(conclave.Refused, "another number of shards"):
            self.round_with(self.rounds(c, "b", count=9), 1)


class Step(NamedTuple):
    at: float
    shard: int
    fence: int
    worker: str


def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Group(PythonRig):
    """Two schedulers in C++ and two in Python, on three members."""

    faults = ("stop python-1", "kill cpp-1", "outage cpp-2")

    def start_store(self, program, count: int = 3) -> dict[int, Process]:
        self.members = super().start_store(program, count)
        return dict([next(iter(self.members.items()))])

    def start_worker(self, name: str) -> Process:
        script = SOURCE / "tests/system/python/shard_scheduler.py"
        return self.start(*([PYTHON, script] if name.startswith("python") else [BIN / "shard_scheduler"]), name, COUNT, TTL_S, 100)

    def steps(self, since: float = 0) -> list[Step]:
        """A killed worker may leave half a line, to which its successor would append. So each part of a file is read only once."""
        for name, file in self.files.items():
            *lines, self.rests[name] = (self.rests.get(name, "") + file.read()).split("\n")
            self.seen += [Step(int(ns) / 1e9, int(shard), int(fence), name) for shard, fence, ns in map(str.split, lines)]
        return sorted(step for step in self.seen if step.at >= since)

    def await_sharing(self, names) -> None:
        def is_shared() -> bool:
            steps = self.steps(now() - 1)
            owners = {(step.shard, step.worker) for step in steps}
            return len({step.shard for step in steps}) == len(owners) == COUNT and {step.worker for step in steps} == set(names)

        self.until(f"all shards with {names}", is_shared)

    def assert_taken_over(self, victim: str, since: float) -> None:
        self.await_sharing(self.workers.keys() - {victim})
        first = {step.shard: step.at for step in reversed(self.steps(since)) if step.worker != victim}
        self.assertLess(max(first.values()) - since, TTL_S + 2, victim)
        print(f"the shards of {victim} had new owners after {max(first.values()) - since:.1f} s")

    def lose_majority(self, victim: str) -> None:
        ports = list(self.members)[1:]
        for port in ports:
            self.members[port].kill()
            self.members[port].wait()
        self.workers[victim].kill()
        began = now()
        self.until("the end of all work", lambda: now() > began + 2 * TTL_S and not self.steps(now() - 1))
        for port in ports:
            self.members[port] = subprocess.Popen(self.members[port].args, cwd=self.folder, stdout=self.log, stderr=self.log)
            self.addCleanup(self.members[port].wait)
            self.addCleanup(self.members[port].kill)
        self.until("the majority", lambda: self.conclave("put", "x", "y").wait() == 0)

    def test_no_shard_has_two_owners_or_stays_with_a_dead_worker(self) -> None:
        names = ["cpp-1", "cpp-2", "python-1", "python-2"]
        self.files = {name: self.enterContext(open(self.folder / f"{name}.steps", "w+")) for name in names}
        self.rests, self.seen = {}, []
        self.workers = {name: self.start_worker(name) for name in names}
        for fault, victim in map(str.split, self.faults):
            self.await_sharing(names)
            if fault == "outage":
                self.lose_majority(victim)
            else:
                self.workers[victim].send_signal(signal.SIGSTOP if fault == "stop" else signal.SIGKILL)
            self.assert_taken_over(victim, now())
            if fault == "stop":
                self.workers[victim].send_signal(signal.SIGCONT)
            else:
                self.rests[victim] = ""
                self.workers[victim] = self.start_worker(victim)
        self.await_sharing(names)
        last = {}
        for step in self.steps():
            before = last.get(step.shard, step)
            self.assertTrue(step.fence > before.fence or step[1:] == before[1:], f"{step} after {before}")
            last[step.shard] = step
        for worker in self.workers.values():
            worker.kill()
        self.assert_nothing_is_left()

    def assert_nothing_is_left(self) -> None:
        """The rig asks after the restarted members have been ended, so the test has asked before."""
        if all(member.poll() is None for member in self.members.values()):
            super().assert_nothing_is_left()


class LongGroup(Group):
    faults = tuple(f"{fault} {name}" for fault in ("stop", "kill", "outage") for name in ("cpp-1", "python-2"))


class LongGroupOnEtcd(LongGroup):
    store_program = PEERS / "etcd"
