"""Task queues: what finishes a task, what uses an attempt, and what does not."""
import asyncio
import contextlib
import json
import pickle
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from python_rig import PYTHON, PythonRig, conclave
from rig import PEERS

WORKER = """
import conclave, signal, sys, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
with conclave.connect() as c:
    for task in c.tasks("q").work():
        with task:
            task.save_checkpoint("half")
            print("working", flush=True)
            for _ in range(6000):  # A signal that comes just before a sleep does not interrupt it.
                time.sleep(0.1)
"""



class Tasks(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c = self.connect()
        self.tasks = self.c.tasks("q", retry_pause=0.01)

    def leased_keys(self) -> bool:
        # The timer of a queue outlasts its workers.
        self.do("del", "+tasks/q/state/timer")
        return super().leased_keys()

    def assert_resumes(self, attempt: int, checkpoint: bytes | None = b"half") -> None:
        with self.tasks.take(timeout=60) as task:
            self.assertEqual((task.id, task.attempt, task.checkpoint()), ("a", attempt, checkpoint))
        self.assertRaises(conclave.NoTask, self.tasks.take, until_empty=True)

    def test_tasks_start_in_their_order_and_finish_with_their_writes(self) -> None:
        given = {"b": b"\0\xff", "été": b"", "a/'$x'": bytes(65536)}
        self.assertEqual(self.tasks.add_many(given), ["added"] * 3)
        self.assertEqual(self.tasks.add("b", given["b"]), "already_queued")
        self.assertRaises(conclave.TaskConflict, self.tasks.add, "b", "another")
        seen = []
        for task in self.tasks.work(until_empty=True):
            with task:
                seen.append((task.id, task.payload))
                task.finish({f"result/{task.id}": str(task.fence)})
            self.assertEqual((task.held, bool(task.lost), self.c.get(f"result/{task.id}")), (False, False, b"%d" % task.fence))
        self.assertEqual(seen, list(given.items()))
        self.assertEqual(self.tasks.add_many(["b", ("c", "x")], skip_done=True), ["recently_done", "added"])
        self.assertEqual(self.tasks.add("b"), "added")

    def test_a_batch_may_be_larger_than_a_request(self) -> None:
        self.assertEqual(self.tasks.add_many((str(n), bytes(60_000)) for n in range(80)), ["added"] * 80)
        self.assertEqual(len(self.queue("+tasks/q/waiting")), 80)

    def test_conflicts_are_named_after_all_other_tasks_are_added(self) -> None:
        tasks = [("a", "1"), ("a", "2"), *((str(n), bytes(60_000)) for n in range(10)), ("0", "other"), ("z", "")]
        for add in self.tasks.add_many, lambda tasks: asyncio.run(self.tasks.add_many_async(tasks)):
            self.assertRaisesRegex(conclave.TaskConflict, '(?s)"a".*"0"', add, tasks)
            self.assertEqual(self.tasks.status().waiting, 12)

    def test_a_wrong_call_adds_nothing(self) -> None:
        for tasks in ("ab", [7], [""], ["a", "b\n"], {"a": 7}, {"a": bytes(65537)}, ["\udc80"]):
            self.assertRaises(conclave.InvalidArgument, self.tasks.add_many, tasks)
        self.assertRaises(conclave.InvalidArgument, self.c.tasks("q", retries=-1).take)
        self.assertRaises(conclave.NoTask, self.tasks.take, until_empty=True)
        for timeout in (0, 1):
            self.assertRaises(conclave.Timeout, self.tasks.take, timeout=timeout)

    def test_an_exception_uses_an_attempt_and_the_last_one_sets_the_task_aside(self) -> None:
        self.tasks.add("a")
        seen = []
        with self.assertRaisesRegex(conclave.TasksFailed, "1 of the tasks of q"):
            for task in self.tasks.work(until_empty=True):
                with self.assertRaises(ValueError), task:
                    seen.append((task.attempt, task.is_last_attempt))
                    raise ValueError("no such codec")

        async def work_again() -> None:
            await anext(aiter(self.tasks.work(until_empty=True)))

        self.assertRaises(conclave.TasksFailed, asyncio.run, work_again())
        self.assertEqual(seen, [(1, False), (2, False), (3, False), (4, True)])
        self.assertIn(b"ValueError: no such codec", self.c.get("+tasks/q/failed/a"))

    def reason_of(self, id: str) -> str:
        return next(one["reason"] for one in json.loads(self.output("tasks", "list", "q", "-w", "json"))["tasks"] if one["id"] == id)

    def test_a_failure_names_the_innermost_line_of_the_users_code(self) -> None:
        tasks = self.c.tasks("q", retries=0)
        works = {"json.decoder.JSONDecodeError: ": lambda: json.loads("{"),
                 "conclave._errors.InvalidArgument: ": lambda: tasks.add(""),
                 "KeyError: 'éé": lambda: {}["é" * 5000],
                 "SystemExit: \\udc80": lambda: sys.exit("\udc80" * 5000)}
        for number, (beginning, work) in enumerate(works.items()):
            tasks.add(str(number))
            with self.assertRaises(BaseException), tasks.take(timeout=60):  # noqa: B017
                work()
            reason = self.reason_of(str(number))
            self.assertTrue(reason.startswith(beginning), reason)
            self.assertTrue(reason.endswith(f" (at {__file__}:{work.__code__.co_firstlineno})"), reason)

    def test_a_failure_names_the_application_and_not_an_installed_library(self) -> None:
        application = "import conclave, codec\nwith conclave.connect() as c, c.tasks('q', retries=0).take():\n    codec.run()\n"
        (packages := self.folder / "site-packages").mkdir()
        (packages / "app").mkdir()
        (packages / "codec.py").write_text("def run():\n    raise ValueError('no')\n")
        for path in (self.folder / "main.py", packages / "app/main.py"):
            path.write_text(f"import sys; sys.path.append({str(packages)!r}); {application}")
            self.tasks.add(str(path))
            self.assertEqual(self.start(PYTHON, path).wait(), 1)
            self.assertEqual(self.reason_of(str(path)), f"ValueError: no (at {path}:3)")

    def test_a_batch_is_counted_awaited_and_retried(self) -> None:
        tasks = self.c.tasks("q", retries=0)
        self.assertEqual(tasks.status(), (0, 0, 0, 0, 0, 0, False, False))
        tasks.add_many(["a", "b", "c", "d"])
        with ThreadPoolExecutor() as pool:
            end = pool.submit(tasks.wait, timeout=120)
            with tasks.take():
                self.assertEqual(tasks.status(), (3, 1, 0, 0, 1, 0, False, True))
                self.assertRaises(conclave.Refused, tasks.retry, "a")
            for timeout in (0, 0.7):
                self.assertRaises(conclave.Timeout, tasks.wait, timeout=timeout)
            self.assertFalse(end.done())
            with self.assertRaises(conclave.TasksFailed):
                for task in tasks.work(until_empty=True):
                    task.fail("no")
            self.assertRaisesRegex(conclave.TasksFailed, "3 of the tasks of q", end.result)
            self.assertEqual(pickle.loads(pickle.dumps(end.exception())).status[:4], (0, 0, 3, 1))
        for id in ("a", ""):
            self.assertRaises(conclave.NoTask, tasks.retry, id)
        for wrong in (lambda: tasks.retry(7), lambda: tasks.wait(timeout=-1), self.c.tasks("q" * 257).status):
            self.assertRaises(conclave.InvalidArgument, wrong)
        self.assertEqual((tasks.retry("c"), tasks.status().failed), (1, 2))
        self.assertEqual((tasks.retry(), tasks.retry()), (2, 0))
        for task in tasks.work(until_empty=True):
            task.finish()
        self.assertEqual(tasks.wait()[:4], (0, 0, 0, 4))

    def test_many_waits_hold_up_no_other_call(self) -> None:
        async def main() -> None:
            tasks = self.c.tasks("q", retries=0)
            await tasks.add_many_async(["a", "b"])
            waits = [asyncio.create_task(tasks.wait_async()) for _ in range(40)]
            await (await tasks.take_async()).fail_async("no")
            self.assertEqual(await tasks.retry_async("a"), 1)
            self.assertEqual((await tasks.status_async()).waiting, 2)
            waits.pop().cancel()
            async for task in tasks.work(until_empty=True):
                await task.finish_async()
            self.assertEqual([status.finished for status in await asyncio.gather(*waits)], [2] * 39)

        asyncio.run(main())

    def test_a_wait_outlasts_an_outage_but_not_its_connection(self) -> None:
        self.tasks.add("a")
        with ThreadPoolExecutor() as pool, conclave.connect() as other:
            end, closed = pool.submit(self.tasks.wait, timeout=120), pool.submit(other.tasks("q").wait)
            self.store.kill()
            self.store.wait()
            self.assertRaises(conclave.Unavailable, self.tasks.status)
            self.assertRaises(conclave.Unavailable, self.tasks.wait, timeout=0)
            other.close()
            self.assertRaises(conclave.Closed, closed.result)
            self.restart_store()
            self.tasks.take(timeout=60).finish()
            self.assertEqual(end.result().finished, 1)

    def test_a_task_that_is_always_put_back_lets_the_others_finish(self) -> None:
        self.tasks.add_many(["stuck", "b", "c"])
        others, deadline = [], time.monotonic() + 60
        while len(others) < 2:
            self.assertLess(time.monotonic(), deadline)
            with contextlib.suppress(conclave.Unavailable), self.tasks.take(timeout=60) as task:
                if task.id == "stuck":
                    raise conclave.Unavailable
                others.append(task.id)
        self.assertEqual(others, ["b", "c"])
        with self.tasks.take(timeout=60) as task:
            self.assertEqual((task.id, task.attempt), ("stuck", 1))

    def test_a_mistyped_queue_is_no_finished_batch_but_an_empty_batch_is(self) -> None:
        for call in self.tasks.wait, self.tasks.retry:
            self.assertRaisesRegex(conclave.NoTask, "there is no queue q", call)
        self.tasks.add_many([])
        self.assertEqual(self.tasks.wait().failed, 0)

    def test_an_error_names_a_bad_task_by_its_place_in_the_whole_list(self) -> None:
        with self.assertRaisesRegex(conclave.InvalidArgument, r'task 21, "bad\\n": .* characters$'):
            self.tasks.add_many([*((str(number), "x" * 30000) for number in range(20)), "bad\n"])

    def test_an_orderly_stop_uses_no_attempt(self) -> None:
        self.tasks.add("a")
        for error in (KeyboardInterrupt(), SystemExit(0), SystemExit(143), conclave.Unavailable()):
            with self.assertRaises(type(error)), self.tasks.take(timeout=60) as task:
                task.save_checkpoint("half")
                raise error
        self.tasks.take(timeout=60).put_back()
        with self.assertRaises(KeyboardInterrupt), conclave.connect() as other:
            task = other.tasks("q").take(timeout=60)
            raise KeyboardInterrupt
        self.assert_resumes(attempt=1)

    def test_a_task_that_is_not_ended_uses_an_attempt(self) -> None:
        tasks = self.c.tasks("q", retries=9, retry_pause=0)
        tasks.add("a")
        with self.assertRaises(ValueError):
            for task in tasks.work():
                raise ValueError(task.id)
        tasks.take(timeout=60)  # Nobody keeps this one.
        with self.assertRaises(ValueError), conclave.connect() as other:
            task = other.tasks("q", retries=9, retry_pause=0).take(timeout=60)
            raise ValueError(task.id)
        with self.assertRaisesRegex(RuntimeError, "with task"):
            for task in tasks.work():
                pass
        self.assert_resumes(attempt=5, checkpoint=None)

    def test_writes_that_are_refused_use_an_attempt(self) -> None:
        self.tasks.add("a")
        for changes in ({"k": 7}, {str(n): "" for n in range(121)}):
            self.assertRaises(conclave.InvalidArgument, self.tasks.take(timeout=60).finish, changes)
        self.assert_resumes(attempt=3, checkpoint=None)

    def test_the_next_worker_carries_on_after_a_signal(self) -> None:
        for stop, attempt in ((signal.SIGTERM, 1), (signal.SIGKILL, 2)):
            self.tasks.add("a")
            with subprocess.Popen([PYTHON, "-c", WORKER], stdout=subprocess.PIPE, stderr=self.log) as worker:
                self.assertEqual(worker.stdout.readline(), b"working\n")
                worker.send_signal(stop)
            self.assert_resumes(attempt)

    def test_a_worker_that_hangs_loses_its_task(self) -> None:
        self.tasks.add("a")
        with self.assertRaises(conclave.Lost), self.c.tasks("q", heartbeat=3).take() as task:
            task.save_checkpoint("half")
            task.lost.wait()
        self.assert_resumes(attempt=2)

    def test_an_outage_uses_no_attempt(self) -> None:
        self.tasks.add("a")
        for task in self.connect(ttl=3).tasks("q", retries=0).work():
            if task.checkpoint():
                self.assertEqual(task.attempt, 1)
                task.finish()
                break
            with self.assertRaises(conclave.Lost), task:
                task.save_checkpoint("half")
                self.store.kill()
                self.store.wait()
                self.assertTrue(task.lost.wait(60))
            self.restart_store()
        self.assertEqual(self.queue("+tasks/q/task"), [])

    def test_threads_share_a_queue_within_its_limit(self) -> None:
        tasks, running, counts = self.c.tasks("q", initial_limit=2), set(), []
        tasks.add_many(map(str, range(30)))

        def work(_) -> None:
            for task in tasks.work(until_empty=True):
                with task:
                    running.add(task.id)
                    counts.append(len(running))
                    time.sleep(0.02)
                    running.remove(task.id)

        with ThreadPoolExecutor(5) as pool:
            list(pool.map(work, range(5)))
        self.assertEqual(len(counts), 30)
        self.assertLessEqual(max(counts), 2)

    def test_a_program_that_has_stopped_taking_is_no_worker(self) -> None:
        tasks = self.connect(ttl=3).tasks("q")
        tasks.add("a")
        with tasks.take():
            self.assertEqual(len(self.queue("+tasks/q/worker")), 1)
        self.until("the end of the worker", lambda: not self.queue("+tasks/q/worker"))

    def test_asyncio(self) -> None:
        async def hold(started: asyncio.Event) -> None:
            async with await self.tasks.take_async() as task:
                await task.save_checkpoint_async("half")
                started.set()
                await asyncio.sleep(600)

        async def main() -> None:
            self.assertEqual(await self.tasks.add_async("a"), "added")
            # A cancellation uses no attempt, wherever it strikes.
            for step in range(30):
                holder = asyncio.create_task(hold(started := asyncio.Event()))
                await (asyncio.sleep(step / 2000) if step else started.wait())
                holder.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await holder
            with self.assertRaises(conclave.Lost):
                async with await self.c.tasks("q", heartbeat=1).take_async():
                    await asyncio.sleep(600)
            await (await self.tasks.take_async()).fail_async("no")
            seen = []
            async for task in self.tasks.work(until_empty=True):
                async with task:
                    seen.append((task.id, task.attempt, task.checkpoint()))
            self.assertEqual(seen, [("a", 3, b"half")])

        asyncio.run(main())


class TasksOnEtcd(Tasks):
    store_program = PEERS / "etcd"
