"""Reads with revisions, conditional commits, the manual's counter, and the example of a barrier."""
import asyncio
import concurrent.futures
import os
import pathlib
import signal
import subprocess
import time

from python_rig import BIN, PYTHON, SOURCE, PythonRig, conclave
from rig import PEERS


class Transactions(PythonRig):
    def test_each_condition_decides_about_all_changes(self) -> None:
        c = self.connect(namespace="/a/")
        with c.lock("guard") as lock:
            for one in c, lock:
                self.assertEqual(one.read("k/1"), ("k/1", None, 0, 0))
                self.assertIs(one.commit({"k/1": "ü", "k/2": b""}, if_revision={"k/1": 0}, if_value={"k/2": None}), True)
                first = one.read("k/1")
                self.assertEqual((first.value, first.created), ("ü".encode(), first.revision))
                for wrong in ({"if_revision": {"k/1": 0}}, {"if_revision": {"k/1": first.revision + 1}}, {"if_value": {"k/2": None}},
                              {"if_value": {"k/1": "ü", "k/2": "x"}}, {"if_value": {"missing": ""}}):
                    self.assertIs(one.commit({"k/1": None, "k/3": "x"}, **wrong), False, wrong)
                self.assertTrue(one.commit({"k/2": None, "k/\udcff": b"\0\xff"}, if_value={"k/2": ""}, if_revision={"k/1": first.revision}))
                keys = one.read_prefix("k/")
                self.assertEqual(list(keys.values()), [first, ("k/\udcff", b"\0\xff", keys.revision, keys.revision)])
                self.assertEqual(self.connect().read("/a/k/1").revision, first.revision)
                self.assertTrue(one.commit(dict.fromkeys(keys)))
        self.do("put", "outside", "x")
        self.assertEqual(c.read_prefix(""), {})

    def test_the_twins_and_a_cache_see_a_commit(self) -> None:
        async def use(c: conclave.Connection) -> None:
            async with c.lock("guard") as lock, c.cache("k") as cache:
                for one in c, lock:
                    keys, old = await one.read_prefix_async("k"), await one.read_async("k")
                    self.assertTrue(await one.commit_async({"k": str(old.revision)}, if_revision={"k": old.revision}, attach="k"))
                    self.assertEqual((await cache.view_async())["k"], str(old.revision).encode())
                    await c.wait_for_change_async(keys)

        asyncio.run(use(self.connect()))

    def test_a_lost_hold_writes_nothing(self) -> None:
        c = self.connect()
        lock = c.lock("guard").acquire()
        c.commit(dict.fromkeys(c.read_prefix("guard/")))
        self.assertRaises(conclave.Lost, lock.commit, {"k": "v"})
        self.assertRaises(conclave.Lost, lock.read, "k")
        self.assertIsNone(c.get("k"))

    def test_attached_keys_end_with_their_session(self) -> None:
        owner, other = self.connect(), self.connect()
        owner.commit(dict.fromkeys(["attached", "kept", "detached", "plain"], "v"), attach=["attached", "kept", "detached"])
        self.assertTrue(other.commit({"kept": "w", "detached": "w"}, keep_attached=["kept"]))
        owner.close()
        self.assertEqual(list(other.read_prefix("")), ["detached", "plain"])
        self.assertFalse(other.commit({"kept": "x"}, keep_attached=["kept"]))

    def test_a_wait_for_a_change_misses_none_and_does_not_poll(self) -> None:
        c = self.connect()
        keys = c.read_prefix("k/")
        c.put("other", "v")
        calls = c.counters().calls
        self.assertRaises(conclave.Timeout, c.wait_for_change, keys, timeout=1)
        self.assertLessEqual(c.counters().calls - calls, 2)  # The watch, and the read at the end.
        c.put("k/1", "v")
        c.wait_for_change(keys, timeout=0)
        c.delete("k/1")
        c.wait_for_change(keys, timeout=60)
        self.do("compaction", c.read_prefix("").revision)
        c.wait_for_change(keys, timeout=60)

    def test_a_wait_notices_a_deletion_whose_revision_is_compacted(self) -> None:
        c = self.connect()
        c.put("k/1", "v")
        keys = c.read_prefix("k/")
        self.assertRaises(conclave.Timeout, c.wait_for_change, keys, timeout=0.5)
        c.delete("k/1")
        self.do("compaction", keys.revision + 1, "--physical")
        with concurrent.futures.ThreadPoolExecutor() as pool, c:
            pool.submit(c.wait_for_change, keys).result(60)

    def test_a_name_is_not_used_for_both_a_queue_and_attached_keys(self) -> None:
        c, other = self.connect(), self.connect()
        for name, contender in ("deploy", c.lock("deploy")), ("boss", c.election("boss").campaign("me")):
            key = f"{name}/progress"
            self.assertFalse(c.commit({key: "v"}, attach=key, if_revision={key: 7}))
            self.assertTrue(c.commit({key: "v"}, attach=key))
            self.assertRaisesRegex(conclave.InvalidArgument, key, contender.acquire)
            self.assertEqual((other.election(name).leader(), other.election(name).view().leader), (None, None))
            c.delete(key)
            with contender as hold:
                self.assertRaisesRegex(conclave.InvalidArgument, key, hold.commit, {key: "v"}, attach=key)
                hold.commit({key: "v", f"{key}/deeper": "v", name: "v"}, attach=[f"{key}/deeper", name])
            self.assertRaisesRegex(conclave.InvalidArgument, key, c.commit, {key: "v"}, attach=key)
            contender.acquire(timeout=60).release()

    def test_bad_arguments_are_named(self) -> None:
        c = self.connect()
        for text, changes, more in (("empty", {"": "v"}, {}), ("string", {7: "v"}, {}), ("text, bytes", {"k": 7}, {}), ("mappings", ["k"], {}),
                                    ("revision", {}, {"if_revision": {"k": None}}), ("revision", {}, {"if_revision": {"k": -1}}),
                                    ("no value", {"k": None}, {"attach": ["k"]}), ("list", {"k": "v"}, {"attach": True}),
                                    ("both", {"k": "v"}, {"attach": ["k"], "keep_attached": ["k"]})):
            self.assertRaisesRegex(conclave.InvalidArgument, text, c.commit, changes, **more)
        self.assertTrue(c.commit({f"k/{n}": "v" for n in range(128)}, if_revision={f"k/{n}": 0 for n in range(128)}))
        self.assertRaisesRegex(conclave.Error, "too many", c.commit, {f"k/{n}": "v" for n in range(129)})

    def wrapped(self, command: str) -> pathlib.Path:
        (self.folder / "wrapped").write_text(f"#!/bin/bash\n{command}\n")
        (self.folder / "wrapped").chmod(0o755)
        return self.folder / "wrapped"

    def test_a_commit_is_not_repeated_if_the_child_dies_with_its_answer(self) -> None:
        c = self.connect(program=self.wrapped(f'exec {BIN}/conclave "$@" > >(sed -u /committed/d)'))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            commit = pool.submit(c.commit, {"k": "v"})
            self.until("the write", lambda: c.get("k"))
            os.kill(*self.children(os.getpid()), signal.SIGKILL)
            self.assertRaises(conclave.UnknownOutcome, commit.result, 60)
        self.assertEqual(c.read("k").revision, c.read("k").created)


class TransactionsOnEtcd(Transactions):
    store_program = PEERS / "etcd"


COUNT = """
import conclave, counter, os
sure = unknown = 0
with conclave.connect() as c:
    while not os.path.exists("end"):
        try:
            counter.increment(c, "count")
            sure += 1
        except conclave.UnknownOutcome:
            unknown += 1
        except conclave.Unavailable:
            pass
print(sure, unknown)
"""


class Restarts(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        single = self.endpoints
        self.members = list(self.start_store(self.store_program, 3).values())
        self.addCleanup(setattr, self, "endpoints", single)
        os.environ["CONCLAVE_ENDPOINTS"] = self.endpoints

    def restart_member(self, index: int) -> None:
        self.members[index].kill()
        self.members[index].wait()
        self.members[index] = self.start(*self.members[index].args)
        endpoint = self.endpoints.split(",")[index]
        self.until("the member", lambda: subprocess.run([BIN / "conclave", "--endpoints", endpoint, "get", "x"],
                                                        capture_output=True, check=False).returncode == 0)

    def read(self, prefix: str) -> dict[str, conclave.Entry]:
        with conclave.connect(command_timeout=60) as c:
            return c.read_prefix(prefix)

    def count(self) -> int:
        return sum(int(entry.value) for entry in self.read("count").values())

    def test_no_count_is_lost_or_doubled(self) -> None:
        self.example("counter.py")
        counters = [self.start(PYTHON, "-c", COUNT, output=f"tally{n}") for n in range(4)]
        for round_ in range(6):
            goal = self.count() + 30
            self.until("further counts", lambda goal=goal: self.count() >= goal)
            self.restart_member(round_ % 3)
        (self.folder / "end").touch()
        self.succeed(*counters)
        tallies = [(self.folder / f"tally{n}").read_text().split() for n in range(4)]
        sure, unknown = (sum(map(int, column)) for column in zip(*tallies))
        self.assertTrue(sure <= self.count() <= sure + unknown, (sure, unknown, self.count()))
        self.assertGreater(sure, 3 * unknown)

    def test_the_barrier_lets_only_whole_groups_pass(self) -> None:
        barrier = SOURCE / "demos/examples/barrier.py"
        dead = self.start(PYTHON, barrier)
        self.until("a waiter", lambda: self.read("barrier/"))
        dead.kill()
        self.until("the end of its key", lambda: not self.read("barrier/"))
        for index in range(3):
            waiters = [self.start(PYTHON, barrier) for _ in range(2)]
            self.until("two waiters", lambda: len(self.read("barrier/")) == 2)
            self.restart_member(index)
            time.sleep(0.2)
            self.assertEqual([each.poll() for each in waiters], [None, None])
            waiters.append(self.start(PYTHON, barrier))
            self.restart_member((index + 1) % 3)
            self.succeed(*waiters)
            self.until("the end of their keys", lambda: not self.read("barrier/"))


class RestartsOnEtcd(Restarts):
    store_program = PEERS / "etcd"
