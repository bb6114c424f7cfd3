"""A hold belongs to its holder: who may end it, what ends with it, and what an outage leaves of it."""
import asyncio
import contextlib
import contextvars
import functools
import os
import select
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from python_rig import PYTHON, PythonRig, conclave
from rig import PEERS


def in_thread(call: Callable[[], object]) -> object:
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(call).result()


class Ownership(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c = self.connect()

    def test_the_names_of_other_recipes_are_refused(self) -> None:
        for hold in self.c.lock("+svc"), self.c.election("+elect/db").campaign("me"):
            with self.assertRaisesRegex(conclave.InvalidArgument, "must not begin with"):
                hold.acquire()

    def test_acquire_and_release_answer_as_those_of_threading(self) -> None:
        def story(lock) -> list[object]:
            steps = (lock.release, lambda: lock.acquire(False), lock.locked, lambda: lock.acquire(blocking=False),
                     lambda: lock.acquire(timeout=0), lambda: lock.acquire(True, 0.2), lambda: in_thread(lambda: lock.acquire(False)),
                     lock.release, lock.locked, lock.release, lambda: lock.acquire(False, 1), lambda: lock.acquire(timeout=-2),
                     lambda: lock.acquire(timeout=-1), lambda: in_thread(lock.release), lambda: lock.acquire(timeout=60), lock.release)
            seen: list[object] = []
            for step in steps:
                try:
                    seen.append(bool(step()))
                except (ValueError, RuntimeError) as error:
                    seen.append(isinstance(error, ValueError) and "ValueError" or "RuntimeError")
            return seen

        self.assertEqual(story(self.c.lock("a")), story(threading.Lock()))

    def test_a_failed_caller_cannot_release_a_later_hold_of_another(self) -> None:
        lock = self.c.lock("a")
        with ThreadPoolExecutor(1) as holder:
            holder.submit(lock.acquire).result()
            self.assertFalse(lock.acquire(False))
            holder.submit(lock.release).result()
            hold = holder.submit(lock.acquire).result()
            self.assertRaises(RuntimeError, lock.release)
            self.assertTrue(hold.held)

    def test_only_the_timeout_of_the_object_raises(self) -> None:
        for contender in self.c.lock("a", timeout=0), self.c.semaphore("b", 1, timeout=0), self.c.election("c").campaign("me", timeout=0):
            with contender:
                self.assertRaises(conclave.Timeout, contender.acquire)
                self.assertIs(contender.acquire(timeout=0.2), False)
                self.assertIs(asyncio.run(contender.acquire_async(blocking=False)), False)

    def test_a_release_ends_no_hold_of_another_thread(self) -> None:
        lock, semaphore = self.c.lock("a", timeout=0), self.c.semaphore("b", 2)
        held = in_thread(lock.acquire)
        self.assertRaises(conclave.Timeout, lock.acquire)
        self.assertRaises(RuntimeError, lock.release)
        permits = [in_thread(semaphore.acquire) for _ in range(2)]
        self.assertRaises(RuntimeError, semaphore.release)
        permits.pop().release()
        semaphore.acquire().release()
        self.assertRaises(RuntimeError, semaphore.release)  # This thread's own has ended already.
        self.assertTrue(held.held and permits[0].held)
        semaphore.release()
        self.assertFalse(permits[0].held)

    def test_a_release_ends_no_hold_of_another_task(self) -> None:
        async def job(lock: conclave.Lock) -> None:
            try:
                await asyncio.wait_for(lock.acquire_async(), 0.2)
            finally:
                await lock.release_async()

        async def main(lock: conclave.Lock) -> None:
            held = await asyncio.wait_for(lock.acquire_async(), 60)
            with self.assertRaises(RuntimeError):
                await asyncio.create_task(job(lock))
            self.assertTrue(held.held)
            await lock.release_async()
            await asyncio.to_thread(lock.acquire)
            await lock.release_async()
            self.assertFalse(lock.locked())

        asyncio.run(main(self.c.lock("a")))

    def test_a_wait_inside_the_callers_own_block_says_so(self) -> None:
        async def nest() -> None:
            async with self.c.lock("a"):
                waiter = asyncio.ensure_future(self.c.lock("a").acquire_async())
                with self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`"):
                    await self.c.lock("a").acquire_async()
            await (await waiter).release_async()

        for outer, inner in (False, False), (False, True), (True, False):
            with self.c.lock("a", shared=outer), self.c.lock("b"):
                self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", self.c.lock("a", shared=inner).acquire)
                self.assertRaisesRegex(conclave.Timeout, "outer `with`", self.c.lock("a", shared=inner, timeout=0.1).acquire)
        for contender in self.c.lock("a", shared=True), self.c.semaphore("s", 2):
            with contender, contender:
                self.assertTrue(contender.locked())
        with self.c.election("e").campaign("me"):
            self.assertRaises(conclave.InvalidArgument, self.c.election("e").campaign("me").acquire)
        asyncio.run(nest())

    def test_the_owner_of_a_block_is_the_thread_or_the_task(self) -> None:
        @contextlib.contextmanager
        def customer():
            with self.c.lock("a"):
                yield

        @contextlib.asynccontextmanager
        async def customer_async():
            async with self.c.lock("a"):
                yield

        async def nest() -> None:
            async with customer_async(), customer_async():
                pass

        def enter(stack: contextlib.ExitStack) -> None:
            stack.enter_context(self.c.lock("a"))

        self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", asyncio.run, nest())
        with customer():
            for inner in customer(), self.c.lock("a", stop=threading.Event()):
                self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", inner.__enter__)
        with contextlib.ExitStack() as stack:
            enter(stack)
            self.assertRaisesRegex(conclave.InvalidArgument, "outer `with`", enter, stack)

    def test_a_block_is_not_inherited_and_acquire_has_no_owner(self) -> None:
        lock = self.c.lock("a")
        with ThreadPoolExecutor() as pool:
            with lock:
                waiter = pool.submit(contextvars.copy_context().run, lock.acquire)
                self.until("the waiter", lambda: len(self.queue("a")) == 2)
            waiter.result(60).release()
            first = lock.acquire()
            pool.submit(lambda: (self.until("the waiter", lambda: len(self.queue("a")) == 2), first.release()))
            with lock:
                self.assertFalse(first.held)

    def test_a_wait_for_the_callers_own_permits_is_refused(self) -> None:
        semaphore = self.c.semaphore
        for outer, inner in ((semaphore("one", 1), semaphore("one")), (semaphore("one"), semaphore("one", initial_limit=5)),
                             (semaphore("brief", 1, transient=True),) * 2, (semaphore("three", 3, weight=2),) * 2,
                             (semaphore("three", id="run"),) * 2):
            with outer:
                self.assertRaisesRegex(conclave.InvalidArgument, "own permit|outer `with`", inner.acquire)
                self.assertIs(inner.acquire(timeout=0.1), False)
        three = semaphore("three", initial_limit=1)
        with three, three, three:
            self.assertRaisesRegex(conclave.InvalidArgument, "the limit is 3", three.acquire)

    def test_a_reader_does_not_wait_for_the_writer_that_waits_for_it(self) -> None:
        with ThreadPoolExecutor() as pool, self.c.lock("a", shared=True):
            pool.submit(lambda: self.c.lock("a").acquire().release())
            self.until("the writer", lambda: len(self.queue("a")) == 2)
            self.assertRaisesRegex(conclave.InvalidArgument, "a writer waits", self.c.lock("a", shared=True).acquire)

    def test_a_pooled_thread_may_wait_for_the_block_of_another_request(self) -> None:
        def dependency():
            with self.c.lock("a") as held:
                yield held

        # Web frameworks run each step of a request in a copy of the request's context.
        first = contextvars.copy_context().run(next, begun := dependency())
        with ThreadPoolExecutor() as pool:
            pool.submit(lambda: (self.until("the waiter", lambda: len(self.queue("a")) == 2), begun.close()))
            with self.c.lock("a"):
                self.assertFalse(first.held)

    def test_the_decorator_refuses_a_body_that_would_run_after_the_release(self) -> None:
        def hidden(function):
            return functools.wraps(function)(lambda: function())

        def generator():
            yield

        async def async_generator():
            yield

        async def coroutine() -> bool:
            return lock.locked()

        lock = self.c.lock("a")
        for function in (*map(hidden, (generator, async_generator, coroutine)), contextlib.contextmanager(generator),
                         contextlib.asynccontextmanager(async_generator)):
            self.assertRaisesRegex(TypeError, "after the release", lock(function))
        self.assertIs(lock(functools.wraps(coroutine)(lambda: asyncio.run(coroutine())))(), True)

    def test_a_downgrade_admits_readers_and_no_writer(self) -> None:
        other = self.connect()
        with ThreadPoolExecutor() as pool, self.c.lock("a") as lock:
            reader = pool.submit(other.lock("a", shared=True).acquire)
            self.until("the reader", lambda: len(self.queue("a")) == 2)
            self.assertFalse(lock.shared or reader.done())
            lock.downgrade()
            reader.result(60).release()
            asyncio.run(lock.downgrade_async())
            lock.put("k", "v")
            self.assertTrue(lock.shared and self.c.lock("a", shared=True).acquire())
            self.assertFalse(other.lock("a").acquire(blocking=False))
        self.assertRaises(conclave.Lost, lock.downgrade)


# Each subprocess keeps a lock on the file with its name, and says when it has got it.
PARENT = """
import conclave, multiprocessing, os, subprocess, sys, time
def keep(name, before=""):
    return ["sh", "-c", f"{before} exec flock {name} sh -c 'echo $$ > {name}.pid; exec sleep 100'"]
c = conclave.connect(ttl=5)
with c.lock("earlier"):
    subprocess.Popen(keep("spared", "until [ -e plain.pid ]; do sleep 0.1; done;"))
time.sleep(0.01)
hold = c.tasks("q").take() if sys.argv[1] == "task" else c.lock("q").acquire()
subprocess.Popen(keep("plain"))
if sys.argv[1] == "exec":
    os.execvp("sleep", ["sleep", "3"])
if sys.argv[1] in ("exit", "close"):
    sys.exit(c.close() if sys.argv[1] == "close" else 0)
subprocess.Popen(keep("hidden", "trap '' TERM;"), env={"PATH": os.environ["PATH"]}, start_new_session=True)
os.system("setsid -f flock orphan sh -c 'echo $$ > orphan.pid; exec sleep 100'")
multiprocessing.get_context("fork").Process(target=lambda: (time.sleep(0.1), subprocess.run(keep("forked")))).start()
with conclave.connect(ttl=3600) as second, second.lock("second"):
    open("ready", "w", 1).write("yes\\n")
    time.sleep(100)
"""


class SubprocessRig(PythonRig):
    def leased_keys(self) -> bool:
        # The timer of a queue outlasts its workers.
        self.do("del", "+tasks/q/state/timer")
        return super().leased_keys()

    def running(self, names: list[str]) -> list[str]:
        return [name for name in names if subprocess.call(["flock", "-n", self.folder / name, "true"])]

    def end(self, names: list[str]) -> None:
        for name in self.running(names):
            os.kill(int(self.await_file(f"{name}.pid")), signal.SIGKILL)
        self.until("their end", lambda: not self.running(names))
        for path in *self.folder.glob("*.pid"), self.folder / "ready":
            path.unlink(missing_ok=True)


class Subprocesses(SubprocessRig):
    def test_those_begun_under_a_hold_end_before_the_next_holder_begins(self) -> None:
        c, names = self.connect(), ["spared", "plain", "hidden", "orphan", "forked"]
        c.tasks("q").add("a")
        self.addCleanup(self.end, names)
        for kind, number in ("task", signal.SIGKILL), ("lock", signal.SIGTERM):
            parent = self.start(PYTHON, "-c", PARENT, kind)
            for name in *(f"{name}.pid" for name in names), "ready":
                self.await_file(name)
            parent.send_signal(number)
            with c.tasks("q").take(timeout=60) if kind == "task" else c.lock("q", timeout=60), c.lock("second", timeout=60):
                self.assertEqual(self.running(names), ["spared"])
            self.end(names)

    def test_an_orderly_end_leaves_them_running(self) -> None:
        names = ["spared", "plain"]
        self.addCleanup(self.end, names)
        for way in "exit", "close", "exec":
            self.succeed(self.start(PYTHON, "-c", PARENT, way))
            self.until("the end of the child", lambda: not self.children())
            self.until("both", lambda: self.running(names) == names)
            self.end(names)


class Outages(PythonRig):
    def test_work_that_was_done_under_the_hold_raises_nothing(self) -> None:
        c = self.connect(ttl=4)
        self.addCleanup(self.store.send_signal, signal.SIGCONT)
        for contender in c.lock("a"), c.semaphore("b", 1), c.election("c").campaign("me"):
            with contender as hold:
                self.store.send_signal(signal.SIGSTOP)
            self.store.send_signal(signal.SIGCONT)
            self.assertFalse(hold.lost)

    def test_a_nested_reader_waits_through_an_outage(self) -> None:
        c = self.connect(ttl=60, command_timeout=1)
        self.addCleanup(self.store.send_signal, signal.SIGCONT)
        with c.lock("a", shared=True):
            self.store.send_signal(signal.SIGSTOP)
            threading.Timer(8, self.store.send_signal, [signal.SIGCONT]).start()
            with c.lock("a", shared=True) as inner:
                self.assertTrue(inner.held)

    def test_a_program_does_not_wait_behind_its_own_lost_session(self) -> None:
        c = self.connect(ttl=8)
        with self.assertRaises(conclave.Lost), c.lock("a") as lock:
            self.store.kill()
            self.store.wait()
            self.assertTrue(lock.lost.wait(60))
        time.sleep(3)  # The session gives up its own attempt to revoke the lease.
        self.restart_store()
        with c.lock("b"):
            self.assertEqual(self.queue("a"), [])

    def test_the_manuals_leader_campaigns_again_after_each_loss(self) -> None:
        c = self.connect()
        leader = self.start(PYTHON, self.example("scheduler.py"))
        self.addCleanup(leader.kill)

        def outage() -> None:
            self.store.kill()
            self.store.wait()
            time.sleep(10)
            self.restart_store()

        fence = b"0"
        for disturb in lambda: None, lambda: c.delete(self.queue("scheduler")[0]), outage:
            disturb()
            self.until("the work of a new term", lambda last=fence: int(self.output("get", "scheduled-by", "--print-value-only") or 0) > int(last))
            fence = c.get("scheduled-by")

    def delaying_proxy(self, delayed: list[tuple[socket.socket, bytes]]) -> str:
        """Keeps back the first request that has the word "belated", and then passes nothing more on that connection."""
        def pump(client: socket.socket, store: socket.socket) -> None:
            with contextlib.suppress(OSError, ValueError):
                while data := (end := select.select([client, store], [], [])[0][0]).recv(65536):
                    if end is client and b"belated" in data and not delayed:
                        return delayed.append((store, data))
                    (store if end is client else client).sendall(data)

        def accept() -> None:
            host, port = self.endpoints.removeprefix("http://").split(":")
            with contextlib.suppress(OSError):
                while True:
                    ends = [self.enterContext(each) for each in (listener.accept()[0], socket.create_connection((host, int(port))))]
                    threading.Thread(target=pump, args=ends, daemon=True).start()

        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        threading.Thread(target=accept, daemon=True).start()
        return f"127.0.0.1:{listener.getsockname()[1]}"

    def test_a_late_write_undoes_no_later_one(self) -> None:
        direct, delayed = self.connect(), []
        c = self.connect(endpoints=self.delaying_proxy(delayed), ttl=60)

        def has_written(write: Callable[[], object]) -> bool:
            with contextlib.suppress(conclave.Unavailable, conclave.UnknownOutcome):
                write()
                return True
            return False

        for contender, early, later, value in (
                (c.lock("a"), lambda hold: hold.put("belated", "old"), lambda hold: hold.put("belated", "new"), b"new"),
                (c.semaphore("b", 1), lambda hold: hold.delete("belated"), lambda hold: hold.commit({"belated": "newer"}), b"newer"),
                (c.lock("a"), lambda hold: hold.commit({"belated": "old", "k": "v"}), lambda hold: hold.delete("belated"), None)):
            delayed.clear()
            with contender as hold:
                self.assertRaises(conclave.UnknownOutcome, early, hold)
                self.until("the later write", functools.partial(has_written, functools.partial(later, hold)))
                [(store, request)] = delayed
                store.sendall(request)
                select.select([store], [], [], 60)
                time.sleep(0.5)  # The first bytes may not be the answer.
                self.assertEqual(direct.get("belated"), value)


class OutagesOnEtcd(Outages):
    store_program = PEERS / "etcd"
