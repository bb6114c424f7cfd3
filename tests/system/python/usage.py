"""The package's calls, for package_test.py."""
import asyncio
import gc
import itertools
import os
import pathlib
import pickle
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import conclave


def command(*words):
    """It stands for an operator. As a subprocess of the holder's thread, it would end with the hold that it breaks."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(subprocess.run, ["conclave", *map(str, words)], check=True, capture_output=True, text=True).result().stdout


def until(condition):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, "not in time"
        time.sleep(0.02)


def queue(name):
    return command("get", "--prefix", f"{name}/", "--keys-only").split()


class Blocking(unittest.TestCase):
    def setUp(self):
        self.c = conclave.connect()
        self.addCleanup(self.c.close)

    def test_keys(self):
        c = self.c
        self.assertIsNone(c.get("key"))
        for value in (b"", b"\0\xff\n", os.urandom(1_000_000)):
            c.put("key", value)
            self.assertEqual(c.get("key"), value)
        c.put("clé", "été")
        self.assertEqual(command("get", "clé", "--print-value-only"), "été\n")
        self.assertEqual((c.delete("key"), c.delete("key")), (True, False))

    def test_a_wrong_call_disturbs_no_hold(self):
        c = self.c
        with c.lock("kept") as lock:
            for call in (lambda: c.put("key", bytes(4 << 20)), lambda: c.get(""), lambda: c.get(b"key"), lambda: c.get("\udc80"),
                         c.lock("blank ").acquire, lambda: c.lock("a", timeout=-1), lambda: c.lock("a", timeout=float("nan")),
                         c.register("web", "no port").announce, c.semaphore("wrong", 1, weight=2).acquire):
                self.assertRaises(conclave.InvalidArgument, call)
            self.assertRaises(conclave.Error, c.put, "key", bytes(2 << 20))
            self.assertTrue(lock.held)

    def test_a_release_after_the_last_commit_spares_the_next_thread(self):
        lock, holds = self.c.lock("shared"), []
        lock.acquire().commit_and_release({"shared-key": None})
        other = threading.Thread(target=lambda: holds.append(lock.acquire()))
        other.start()
        other.join()
        lock.release()
        self.assertTrue(holds[0].held)
        holds[0].release()

    def test_commit_and_release(self):
        c = self.c
        for contender in (c.lock("last"), c.election("last").campaign("me"), c.semaphore("last", 1, timeout=30)):
            c.put("old", "1")
            with contender as hold:
                hold.commit_and_release({"new": b"\xff", "old": None})
                self.assertFalse(hold.held or hold.lost or queue("last"))
                self.assertRaises(conclave.Lost, hold.commit_and_release, {"new": "again"})
            self.assertEqual((c.get("new"), c.get("old"), c.delete("new")), (b"\xff", None, True))
            for wrong in ({"": "x"}, {7: "x"}, {"big": bytes(4 << 20)}):
                self.assertRaises(conclave.InvalidArgument, contender.acquire().commit_and_release, {"new": "x", **wrong})
        hold = c.lock("last").acquire()
        command("del", "--prefix", "last/")
        self.assertRaises(conclave.Lost, hold.commit_and_release, {"new": "late"})
        self.assertIsNone(c.get("new"))

    def test_lock(self):
        with self.c.lock("a") as first:
            self.assertIn(f"pid {os.getpid()}", command("lock", "--list", "a"))
            for timeout in (0, 0.2):
                with self.assertRaisesRegex(conclave.Timeout, "the lock a"):
                    self.c.lock("a", timeout=timeout).acquire()
            first.put("guarded", "1")
            self.assertTrue(first.delete("guarded"))
        self.assertEqual((first.held, bool(first.over), bool(first.lost)), (False, True, False))
        self.assertRaises(conclave.Lost, first.put, "guarded", "late")
        first.release()
        with self.c.lock("a", timeout=0) as second:
            self.assertGreater(second.fence, first.fence)

    def test_readers_share_and_exclude_a_writer(self):
        with self.c.lock("rw", shared=True), self.c.lock("rw", shared=True, timeout=0):
            self.assertRaises(conclave.Timeout, self.c.lock("rw", timeout=0).acquire)

    def test_decorator(self):
        @self.c.lock("decorated")
        def divide(number):
            self.assertEqual(len(queue("decorated")), 1)
            return 1 / number

        self.assertEqual((divide(2), divide.__name__), (0.5, "divide"))
        self.assertRaises(ZeroDivisionError, divide, 0)
        self.assertEqual(queue("decorated"), [])
        self.assertRaises(TypeError, self.c.lock("decorated"), lambda: (yield))

    def test_a_loss_is_never_silent(self):
        with self.assertLogs("conclave", "WARNING") as logs, self.assertRaisesRegex(conclave.Lost, "lost the lock broken") as raised:
            with self.c.lock("broken") as lock:
                command("lock", "broken", "--break", lock.fence)
                self.assertTrue(lock.lost.wait(60))
                until(lambda: logs.output)
                self.assertRaises(conclave.Lost, lock.check)
                raise KeyError
        self.assertIsInstance(raised.exception.__context__, KeyError)
        # These two do not wait for the news.
        for last_step in (lambda lock: None, lambda lock: lock.put("stale", "1")):
            with self.assertRaises(conclave.Lost), self.c.lock("broken") as lock:
                self.c.delete(queue("broken")[0])
                last_step(lock)
        self.assertIsNone(self.c.get("stale"))

    def test_the_next_call_works_after_a_lost_session(self):
        with self.assertRaises(conclave.Lost), self.c.lock("revoked") as lock:
            for lease in command("lease", "list").splitlines()[1:]:
                command("lease", "revoke", lease)
            self.assertTrue(lock.lost.wait(60))
        with self.c.lock("revoked") as lock:
            lock.put("after", "1")

    def test_a_holder_without_heartbeats_loses_its_lock(self):
        with self.assertRaisesRegex(conclave.Lost, "heartbeat"), self.c.lock("hung", heartbeat=2) as lock:
            for _ in range(25):
                time.sleep(0.1)
                lock.heartbeat()
            beaten = True
            with self.c.lock("hung", timeout=60):
                self.assertFalse(lock.held)
        self.assertTrue(beaten)

    def test_a_block_may_be_left_in_another_thread(self):
        lock = self.c.lock("pool")
        with ThreadPoolExecutor(1) as pool:
            held = pool.submit(lock.__enter__).result()
        lock.__exit__(None, None, None)
        self.assertFalse(held.held)

    def test_generators_that_share_a_semaphore_each_give_back_their_own_permit(self):
        semaphore = self.c.semaphore("interleaved", 3)

        def use():
            with semaphore as permit:
                yield permit

        users = [use() for _ in range(3)]
        permits = [next(each) for each in users]
        users[1].close()
        self.assertEqual([each.held for each in permits], [True, False, True])
        with ThreadPoolExecutor(1) as pool:
            pool.submit(users[2].close).result()
        self.assertEqual([each.held for each in permits], [True, False, False])

    def test_a_dropped_hold_stays_and_a_dropped_block_does_not(self):
        self.c.lock("acquired").acquire()
        self.c.lock("entered").__enter__()
        gc.collect()
        until(lambda: not queue("entered"))
        self.assertEqual(len(queue("acquired")), 1)

    def test_a_dropped_connection_ends_its_child(self):
        before = set(threading.enumerate())
        conclave.connect().get("key")
        gc.collect()
        until(lambda: set(threading.enumerate()) <= before)

    def test_close_ends_holds_waits_and_loops(self):
        lock = self.c.lock("closed").acquire()
        with ThreadPoolExecutor() as pool:
            waiter = pool.submit(self.c.lock("closed").acquire)
            follower = pool.submit(list, self.c.election("closed-election").follow())
            until(lambda: len(queue("closed")) == 2)
            self.c.close()
            self.assertIsInstance(waiter.exception(), conclave.Closed)
            self.assertIsNone(follower.exception())
        self.assertTrue(lock.lost)
        self.assertEqual(queue("closed"), [])
        self.assertRaises(conclave.Closed, self.c.get, "key")

    def test_a_pickled_lock_is_another_contender(self):
        lock = self.c.lock("pickled", timeout=0)
        with lock:
            self.assertRaises(conclave.Timeout, pickle.loads(pickle.dumps(lock)).acquire)

    def test_semaphore(self):
        with self.c.semaphore("gpu", 3) as one, self.c.semaphore("gpu", weight=2, timeout=0) as other:
            self.assertNotEqual(one.slot, other.slot)
            other.put("by-permit", "1")
            for timeout in (0, 0.2):
                self.assertRaises(conclave.Timeout, self.c.semaphore("gpu", timeout=timeout).acquire)
        self.assertRaises(conclave.InvalidArgument, self.c.semaphore("gpu", 4).acquire)

    def test_election(self):
        election = self.c.election("boss")
        changes = iter(election.follow())
        self.assertEqual((election.leader(), next(changes)), (None, None))
        fences = []
        for term in itertools.islice(election.terms("me"), 2):
            self.assertEqual((election.leader(), next(changes)), (("me", term.fence),) * 2)
            self.assertRaises(conclave.Timeout, election.campaign("you", timeout=0).acquire)
            fences.append(term.fence)
            if len(fences) == 1:
                self.c.delete(queue("boss")[0])
                self.assertTrue(term.over.wait(60))
        self.assertLess(*fences)
        self.assertIsNone(next(changes))

    def test_a_waiting_candidate_whose_key_is_deleted_campaigns_again(self):
        election = self.c.election("again")
        with ThreadPoolExecutor(1) as pool, election.campaign("first") as first:
            [leader_key] = queue("again")
            second = pool.submit(lambda: next(iter(election.terms("second"))).fence)
            until(lambda: len(queue("again")) == 2)
            [waiter_key] = set(queue("again")) - {leader_key}
            self.c.delete(waiter_key)
            until(lambda: len(queue("again")) == 2)
        self.assertGreater(second.result(), first.fence)

    def test_registry(self):
        web = self.c.service("web")
        changes = iter(web.follow())
        self.assertEqual(next(changes), ())
        self.assertRaises(conclave.NoInstance, web.pick)
        with self.c.register("web", "10.0.0.7:80", id="w7", tags=["canary"], metadata={"a": "b"}, drain=0) as w7:
            self.assertEqual(w7.state, "registered")
            self.assertEqual(next(changes), (conclave.Instance("w7", "10.0.0.7:80", 100, "", "", ("canary",), {"a": "b"}),))
            with self.c.register("web", "10.0.0.8:80", status="starting", drain=0) as w8:
                self.assertEqual(web.pick().id, "w7")
                w8.set_status("up")
                self.assertEqual(len(next(changes)), 2)
                self.assertEqual(len({web.pick().id for _ in range(100)}), 2)
                self.assertEqual(len({web.pick("user-1").id for _ in range(100)}), 1)
                self.assertEqual([each.id for each in self.c.service("web", tags="canary").instances()], ["w7"])
        self.assertEqual((w7.state, queue("+svc/web")), ("withdrawn", []))

    def test_a_retry_skips_the_instances_that_it_has_tried(self):
        with self.c.register("retried", "10.0.0.7:80", id="w7", drain=0), self.c.register("retried", "10.0.0.8:80", id="w8", drain=0):
            service = self.c.service("retried")
            for key in (None, "user-1"):
                for tried, left in ((["w7", "gone"], "w8"), ("w8", "w7")):
                    self.assertEqual({service.pick(key, tried=tried).id for _ in range(30)}, {left})
                self.assertIn(service.pick(key, tried={"w7", "w8"}).id, ("w7", "w8"))

    def test_an_instance_drains_before_it_goes(self):
        registration = self.c.register("drained", "10.0.0.7:80", drain=3)
        registration.announce()
        with ThreadPoolExecutor() as pool:
            pool.submit(registration.withdraw)
            until(lambda: b"draining" in (self.c.get("+svc/drained/10.0.0.7:80/instance") or b""))

    def test_a_replaced_instance_says_so(self):
        with self.c.register("twice", "10.0.0.7:80", drain=0) as first, conclave.connect() as other:
            with self.assertLogs("conclave", "WARNING") as logs, other.register("twice", "10.0.0.7:80", drain=0):
                until(lambda: first.state == "replaced" and logs.output)
            until(lambda: first.state == "registered")

    def test_a_wrong_program_or_setting_is_named(self):
        self.assertRaisesRegex(conclave.ProgramError, "make wheel", conclave.connect, program="/no/conclave")
        with tempfile.TemporaryDirectory() as folder:
            program = pathlib.Path(folder, "conclave")
            program.write_text("""#!/bin/sh\necho '{"protocol":2}'; cat > "$0.requests"\n""")
            program.chmod(0o755)
            with conclave.connect(program=program) as c:
                self.assertRaisesRegex(conclave.ProgramError, "does not speak", c.get, "key")
            self.assertEqual(program.with_suffix(".requests").read_text(), "")
        for settings, text in (({"ttl": 0}, "ttl"), ({"cacert": "/no/ca.pem"}, "/no/ca.pem"), ({"user": "app"}, "password")):
            with conclave.connect(**settings) as c:
                self.assertRaisesRegex(conclave.InvalidArgument, text, c.get, "key")


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.c = conclave.connect()
        self.addAsyncCleanup(self.c.close_async)

    async def test_the_next_holder_sees_the_last_commit(self):
        async def add():
            async with self.c.lock("count") as lock:
                await lock.commit_and_release_async({"count": str(int(await self.c.get_async("count") or 0) + 1)})

        await asyncio.gather(*(add() for _ in range(20)))
        self.assertEqual(await self.c.get_async("count"), b"20")

    async def test_keys_and_the_decorator(self):
        @self.c.lock("sum")
        async def add():
            await self.c.put_async("total", str(int(await self.c.get_async("total") or 0) + 1))

        await asyncio.gather(*(add() for _ in range(50)))
        self.assertEqual(await self.c.get_async("total"), b"50")
        self.assertTrue(await self.c.delete_async("total"))

    async def test_a_semaphore_admits_its_limit(self):
        inside, full = set(), asyncio.Event()

        async def work():
            async with self.c.semaphore("three", 3) as permit:
                self.assertIn(permit.slot, {0, 1, 2} - inside)
                inside.add(permit.slot)
                if len(inside) == 3:
                    full.set()
                await full.wait()
                await asyncio.sleep(0.01)
                inside.remove(permit.slot)

        await asyncio.gather(*(work() for _ in range(20)))

    async def test_a_loss_cancels_the_block(self):
        with self.assertRaises(conclave.Lost):
            async with self.c.lock("broken") as lock:
                await lock.put_async("guarded", "1")
                self.assertFalse(await lock.lost.wait_async(0.01))
                command("lock", "broken", "--break", lock.fence)
                await asyncio.sleep(60)
                self.fail("the block has gone on")
        await asyncio.sleep(0.01)
        self.assertEqual(asyncio.current_task().cancelling(), 0)

    async def test_a_loss_does_not_swallow_another_cancellation(self):
        async def work():
            async with self.c.lock("both") as lock:
                command("lock", "both", "--break", lock.fence)
                try:
                    await asyncio.sleep(60)
                finally:
                    asyncio.current_task().cancel()
                    await asyncio.sleep(0)

        task = asyncio.ensure_future(work())
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())

    async def test_election(self):
        election = self.c.election("boss")
        changes = election.follow().__aiter__()
        async for term in election.terms("me"):
            self.assertEqual([await election.leader_async(), await changes.__anext__()], [("me", term.fence)] * 2)
            break
        self.assertTrue(await term.over)
        self.assertIsNone(await changes.__anext__())

    async def test_registry(self):
        web = self.c.service("web")
        async with self.c.register("web", "10.0.0.7:80", drain=0.01):
            self.assertEqual((await web.pick_async()).address, "10.0.0.7:80")
            self.assertEqual(len(await web.instances_async()), 1)
        async for instances in web.follow():
            if not instances:
                break
