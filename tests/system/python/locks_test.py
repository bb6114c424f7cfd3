"""Reentrant locks, several locks at once, names from a function, and waits that could never end."""
import asyncio
import contextvars
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from holds_test import in_thread
from python_rig import PYTHON, PythonRig, conclave
from rig import PEERS


class Locks(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c, self.other = self.connect(), self.connect()

    def lock(self) -> conclave.Lock:
        return self.c.lock("a", reentrant=True)

    def is_free(self, name: str = "a") -> bool:
        if held := self.other.lock(name).acquire(blocking=False):
            held.release()
        return bool(held)

    def test_levels_share_one_fence_and_send_no_request(self) -> None:
        with self.lock() as outer:
            calls = self.c.counters().calls
            with self.lock() as inner, self.lock():
                self.assertEqual(inner.fence, outer.fence)
            self.assertEqual(self.c.counters().calls, calls)
            self.assertFalse(self.is_free())
            self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", self.c.lock("a").acquire)
            self.assertRaises(conclave.InvalidArgument, outer.downgrade)
        with self.c.lock("a") as plain:
            self.assertGreater(plain.fence, outer.fence)
            self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", self.lock().acquire)
        self.assertRaises(conclave.InvalidArgument, self.c.lock, "a", shared=True, reentrant=True)

    def test_the_last_level_releases_in_any_order(self) -> None:
        lock = self.lock()
        first, second, third = lock.acquire(), lock.acquire(), self.lock().acquire()
        first.release()
        first.release()
        third.commit_and_release({"done": "1"})
        self.assertEqual((self.is_free(), self.c.get("done")), (False, b"1"))
        in_thread(second.release)
        self.assertTrue(self.is_free())
        self.assertRaises(RuntimeError, lock.release)
        with lock as again:
            self.assertGreater(again.fence, first.fence)

    def test_no_thread_task_process_or_request_inherits_it(self) -> None:
        def is_refused() -> None:
            self.assertIs(self.lock().acquire(blocking=False), False)

        async def tasks() -> None:
            async with self.lock(), self.lock():
                self.assertEqual(await asyncio.gather(child()), [False])
                await asyncio.to_thread(is_refused)
            [held] = await asyncio.gather(self.lock().acquire_async())  # It acquires for the caller.
            async with self.lock() as inner:
                self.assertEqual(inner.fence, held.fence)
            await held.release_async()

        async def child() -> object:
            return await self.lock().acquire_async(blocking=False)

        asyncio.run(tasks())
        with self.lock():
            context = contextvars.copy_context()
            in_thread(lambda: context.run(is_refused))
            contextvars.Context().run(is_refused)  # as for the next request on a pooled thread
            self.assertIs(asyncio.run(child()), False)
            self.in_fork(lambda: (is_refused(), self.c.close()))

    def test_a_loss_shows_at_every_level(self) -> None:
        with self.assertRaises(conclave.Lost), self.lock() as outer:
            sleeper = self.enterContext(subprocess.Popen(["sleep", "600"]))
            self.addCleanup(sleeper.kill)
            with self.assertRaises(conclave.Lost), self.lock() as inner:
                self.other.break_lock("a", outer.fence, force=True)
                self.assertTrue(inner.lost.wait(60))
            self.assertFalse(outer.held)
            try:
                self.lock().acquire()
            except conclave.Lost as error:
                kept = error  # Its traceback must not count as a level.
            self.assertLess(sleeper.wait(60), 0)
        with self.lock() as again:
            self.assertTrue(again.held, kept)

    def test_a_loss_cancels_every_level_of_a_task(self) -> None:
        async def work() -> None:
            with self.assertRaises(conclave.Lost):
                async with self.lock() as outer:
                    async with self.lock():
                        self.other.break_lock("a", outer.fence, force=True)
                        await asyncio.sleep(60)
                    self.fail("the outer block has gone on")
            self.assertEqual(asyncio.current_task().cancelling(), 0)

        asyncio.run(work())

    def test_threads_that_reenter_exclude_each_other(self) -> None:
        @self.c.lock("a", reentrant=True)
        def count(depth: int) -> None:
            seen = int(self.c.get("count") or 0)
            self.c.put("count", str(seen + 1))
            if depth:
                count(depth - 1)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(count, [2] * 16))
        self.assertEqual(self.c.get("count"), b"48")

    def test_several_locks_are_taken_together_in_any_order(self) -> None:
        def transfer(names: str) -> None:
            with self.c.lock_all(iter(names)) as both:
                both.commit_and_release({"count": str(int(both.get("count") or 0) + 1)})

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(transfer, ["ab", "ba"] * 8))
        self.assertEqual(self.c.get("count"), b"16")
        with self.other.lock("b"):
            self.assertRaises(conclave.Timeout, self.c.lock_all(["a", "b"], timeout=0.1).acquire)
            self.assertTrue(self.is_free("a"))
        with self.c.lock_all(["a", "b"], shared=True), self.other.lock("b", shared=True):
            self.assertFalse(self.is_free("a"))
        with self.assertRaises(conclave.Lost), self.c.lock_all(["a", "b"]) as both:
            for nested in self.c.lock("b"), self.c.lock_all(["c", "a"]):
                self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", nested.acquire)
            self.other.break_lock("b", both.fence, force=True)
            both.put("count", "0")
        for names in [], ["a", ""], ["a", "+b"], ["a", 7], map(str, range(33)):
            self.assertRaises(conclave.InvalidArgument, self.c.lock_all(names).acquire)

    def test_a_lock_and_an_election_of_one_name_do_not_wait_for_each_other(self) -> None:
        campaign = self.c.election("a").campaign("me")
        for lock in self.c.lock("a"), self.c.lock("a", shared=True), self.c.lock_all(["a", "b"]):
            for outer, inner in (lock, campaign), (campaign, lock):
                with outer:
                    self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", inner.acquire)

    def test_a_function_names_the_lock_of_each_call(self) -> None:
        def held(*_: object, **__: object) -> list[str]:
            return [entry.name for entry in self.c.locks()]

        async def held_async(customer: int) -> list[str]:
            return held()

        by_customer = self.c.lock(lambda customer: f"customer/{customer}")
        self.assertEqual(by_customer(held)(7), ["customer/7"])
        self.assertEqual(asyncio.run(by_customer(held_async)(customer=8)), ["customer/8"])
        self.assertEqual(self.c.lock_all(lambda *names: names)(held)("b", "a"), ["a", "b"])
        self.assertEqual(by_customer(lambda customer=9: held())(), ["customer/9"])
        self.assertRaisesRegex(conclave.InvalidArgument, "only a decorator", by_customer.acquire)

    def test_a_blocking_wait_for_a_task_of_the_same_loop_is_an_error(self) -> None:
        async def hold(contender, done: asyncio.Event) -> None:
            async with contender:
                await done.wait()

        async def beside_task(contender, is_allowed: bool = False) -> None:
            task = asyncio.create_task(hold(contender, done := asyncio.Event()))
            await asyncio.sleep(0)  # The task has sent its request, and may hold or wait.
            if is_allowed:
                contender.acquire().release()
            else:
                self.assertRaises(conclave.InvalidArgument, contender.__enter__)
            done.set()
            await task
            with contender:
                pass

        self.c.semaphore("one", 1).acquire().release()  # This stores the limit.
        for contender in self.c.lock("a"), self.lock(), self.c.semaphore("one", 1), self.c.election("e").campaign("me"):
            asyncio.run(beside_task(contender))
        for contender in self.c.lock("a", shared=True), self.c.semaphore("two", 2):
            asyncio.run(beside_task(contender, is_allowed=True))

    def test_a_blocking_wait_in_a_coroutine_may_wait_for_another_thread(self) -> None:
        async def wait() -> None:
            with self.c.lock("a"):
                pass

        async def hold() -> None:
            async with self.c.lock("a"):
                is_held.set()
                while len(await self.c.locks_async("a")) < 2:
                    await asyncio.sleep(0.01)

        is_held = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            holder = pool.submit(asyncio.run, hold())
            self.assertTrue(is_held.wait(60))
            asyncio.run(wait())
            holder.result()

    def test_a_program_does_not_wait_for_the_command_that_it_runs_under(self) -> None:
        for command, call, is_refused in (
                ("lock a", "lock('a')", True), ("lock a", "lock_all(['b', 'a'])", True), ("lock a", "lock('b')", False),
                ("lock a --shared", "lock('a', shared=True)", False), ("elect a me", "election('a').campaign('me')", True),
                ("semaphore one --limit 1", "semaphore('one')", True), ("semaphore two --limit 2", "semaphore('two')", False)):
            with self.subTest(f"{command}: {call}"):
                code = f"import conclave\ntry: conclave.connect().{call}.acquire()\nexcept conclave.InvalidArgument: exit(7)"
                self.assertEqual(self.conclave(*command.split(), "--", PYTHON, "-c", code).wait(60), 7 * is_refused, self.recent())

    def test_a_new_limit_lets_waiters_in(self) -> None:
        semaphore = self.c.semaphore("gpu", 1)
        with semaphore, ThreadPoolExecutor(1) as pool:
            waiter = pool.submit(self.other.semaphore("gpu").acquire)
            semaphore.set_limit(2)
            waiter.result(60).release()
            with semaphore:
                self.assertFalse(semaphore.acquire(blocking=False))
        self.assertRaises(conclave.InvalidArgument, semaphore.set_limit, -1)


class LocksOnEtcd(Locks):
    store_program = PEERS / "etcd"
