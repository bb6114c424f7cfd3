"""`stop` ends every wait, and a stopped job counts no failure."""
import asyncio
import contextlib
import threading
import time
from collections.abc import Callable

from python_rig import PythonRig, conclave


class SetAtLook:
    """Is set from the given look on, so that a stop can meet each phase of a wait."""

    def __init__(self, look: int, pause: float = 0) -> None:
        self.looks_left, self.pause = look, pause

    def is_set(self) -> bool:
        self.looks_left -= 1
        if self.looks_left == 0:
            time.sleep(self.pause)
            self.set_at = time.monotonic()
        return self.looks_left <= 0


class Stop(PythonRig):
    def leased_keys(self) -> bool:
        # The timer of a queue outlasts its workers.
        self.do("del", "+tasks/q/state/timer")
        return super().leased_keys()

    def test_a_stop_inside_a_task_group_uses_no_attempt(self) -> None:
        tasks = self.connect().tasks("q", retries=0)
        tasks.add("a")
        with self.assertRaises(ExceptionGroup), tasks.take(timeout=60):
            raise ExceptionGroup("of a task group", [conclave.Stopped(), conclave.Stopped()])
        with tasks.take(until_empty=True) as task:
            self.assertEqual(task.attempt, 1)

    def test_an_exception_that_looks_its_attributes_up_in_a_dict_reaches_the_caller(self) -> None:
        class ApiError(Exception):
            def __getattr__(self, name: str) -> object:
                if name.startswith("_"):
                    raise AttributeError(name)
                return {"status": 503}[name]

        c = self.connect()
        with self.assertRaises(ApiError), c.lock("a"):
            raise ApiError()
        tasks = c.tasks("q", retries=0)
        tasks.add("a")
        with self.assertRaises(ApiError), tasks.take(timeout=60):
            raise ApiError()
        self.assertEqual(tasks.status().failed, 1)

    def loops(self, c: conclave.Connection) -> dict[str, Callable]:
        return {"terms": lambda stop: c.election("e").terms("me", stop=stop), "work": lambda stop: c.tasks("q").work(stop=stop),
                "leaders": lambda stop: c.election("e").follow(stop=stop), "views": lambda stop: c.election("e").views(stop=stop),
                "instances": lambda stop: c.service("web").follow(stop=stop), "cache": lambda stop: c.cache("k", stop=stop)}

    def stop_all_waits(self, c: conclave.Connection, keys: conclave.Listing, hold: conclave.Hold | None) -> None:
        async def exhaust(loop: object) -> None:
            async for _ in loop:
                pass

        waits = {}
        for name, loop in self.loops(c).items():
            waits[name] = lambda stop, loop=loop: list(loop(stop))
            waits[f"async {name}"] = lambda stop, loop=loop: asyncio.run(exhaust(loop(stop)))
        calls = {"lock": lambda stop: (c.lock("l", stop=stop), "acquire", (), {}),
                 "acquire": lambda stop: (c.lock("l"), "acquire", (), {"stop": stop}),
                 "permit": lambda stop: (c.semaphore("s", id="waiter", stop=stop), "acquire", (), {}),
                 "campaign": lambda stop: (c.election("e").campaign("me", stop=stop), "acquire", (), {}),
                 "take": lambda stop: (c.tasks("q"), "take", (), {"stop": stop}),
                 "wait": lambda stop: (c.tasks("q"), "wait", (), {"stop": stop}),
                 "change": lambda stop: (c, "wait_for_change", (keys,), {"stop": stop})}
        if hold:
            calls["flag"] = lambda stop: (hold.over, "wait", (), {"stop": stop})

        def run(target: object, method: str, words: tuple, named: dict, is_async: bool) -> object:
            return asyncio.run(getattr(target, f"{method}_async")(*words, **named)) if is_async else getattr(target, method)(*words, **named)

        for name, call in calls.items():
            waits[name] = lambda stop, call=call: run(*call(stop), False)
            waits[f"async {name}"] = lambda stop, call=call: run(*call(stop), True)
        delays = []
        for name, wait in waits.items():
            with self.subTest(name):
                self.assertRaises(conclave.Stopped, wait, stop := SetAtLook(7))
                delays.append(time.monotonic() - stop.set_at)
        self.assertLess(sorted(delays)[len(delays) // 2], 0.175)  # A loaded machine may delay single ones.

    def test_every_wait_ends_and_leaves_its_queue(self) -> None:
        holder, c = self.connect(), self.connect()
        holder.tasks("q").add("t")
        holder.semaphore("s", 1).acquire()
        holder.election("e").campaign("other").acquire()
        with holder.tasks("q").take(), holder.lock("l") as lock:
            self.stop_all_waits(c, c.read_prefix("k"), lock)
            self.until("empty queues", lambda: len(self.queue("l")) == len(self.queue("e")) == 1)
            self.until("no waiter for a permit", lambda: "waiter" not in self.output("semaphore", "s", "--status"))
        self.assertEqual(c.tasks("q").status().running, 0)

    def test_every_wait_ends_in_an_outage(self) -> None:
        c = self.connect()
        keys = c.read_prefix("k")
        self.store.kill()
        self.store.wait()
        self.stop_all_waits(c, keys, None)
        self.restart_store()

    def test_a_hold_that_is_granted_meanwhile_is_given_back_unused(self) -> None:
        self.do("semaphore", "s", "--set-limit", "1", "--failure-budget", "1")
        self.connect().tasks("q").add("t")
        for pause in [step / 2000 for step in range(16)] + [0.3]:
            for wait in (lambda c, stop: c.semaphore("s", id="job", stop=stop).acquire(), lambda c, stop: c.tasks("q").take(stop=stop)):
                with conclave.connect() as c:  # It is closed at once, as when the program exits.
                    c.lock("opens the session").acquire().release()
                    self.assertRaises(conclave.Stopped, wait, c, SetAtLook(2, pause))
        c = self.connect()
        with c.semaphore("s", id="job", timeout=30) as permit, c.tasks("q").take(timeout=30) as task:
            self.assertEqual((permit.taken_up, task.attempt), (False, 1))

    def test_stopped_pauses_a_run_and_puts_a_task_back(self) -> None:
        self.do("semaphore", "s", "--set-limit", "1", "--failure-budget", "1")
        c, stop = self.connect(), threading.Event()
        stop.set()
        c.tasks("q").add("t")
        with self.assertRaises(conclave.Stopped), c.semaphore("s", id="job") as permit, c.tasks("q").take() as task:
            permit.save_checkpoint("7")
            task.save_checkpoint("8")
            c.lock("free", stop=stop).acquire()
        with c.semaphore("s", id="other", timeout=30), c.tasks("q").take(timeout=30) as task:
            self.assertEqual((task.attempt, task.checkpoint()), (1, b"8"))
        with contextlib.suppress(SystemExit), c.semaphore("s", id="job", timeout=30) as permit:
            self.assertEqual(permit.checkpoint(), b"7")
            raise SystemExit(143)
        self.assertIn("frozen", self.output("semaphore", "s", "--status"))

    def test_a_stop_without_is_set_is_named(self) -> None:
        self.assertRaisesRegex(conclave.InvalidArgument, "is_set", self.connect().lock("l", stop=True).acquire)
