"""The package inside applications: their exits, forks, workers, log handlers and tests."""
import asyncio
import logging
import textwrap
import threading
import time
import unittest.mock
from concurrent.futures import ThreadPoolExecutor

from python_rig import PYTHON, PythonRig, conclave


class Applications(PythonRig):
    def run_program(self, text: str, status: int = 0) -> None:
        text = "import conclave, ctypes, gc, os, threading, time\nc = conclave.connect()\n" + textwrap.dedent(text)
        self.assertEqual(self.start(PYTHON, "-c", text).wait(120), status, self.recent())

    def test_a_crash_ends_a_program_whose_generators_hold_something(self) -> None:
        self.run_program("""
            def within(block, last_words=lambda held: None):
                with block as held:
                    try:
                        yield
                    finally:
                        last_words(held)
            def main():
                generators = [within(c.lock("a")), within(c.semaphore("a", 1)), within(c.register("a", "10.0.0.7:80")),
                              within(c.lock("b"), lambda lock: lock.put("k", "v")), iter(c.election("e").terms("me")),
                              within(c.lock("c"), lambda lock: (lock.heartbeat(), conclave.connect().get("k"))), within(c)]
                for each in generators:
                    next(each)
                raise ValueError
            main()""", status=1)

    def test_the_garbage_collector_releases_on_the_thread_of_the_package(self) -> None:
        self.run_program("""
            def rows(cycle):
                with c.lock("a"):
                    yield
            cycle = []
            cycle.append(rows(cycle))
            next(cycle[0])
            gc.disable()
            del cycle
            c._link.child()._log.start_logging = gc.collect
            c.lock("a", timeout=60).acquire()""")

    def test_threads_begin_together_after_a_fork_in_c(self) -> None:
        self.run_program("""
            c.get("k")
            for _ in range(15):
                time.sleep(0.05)
                pid = ctypes.PyDLL(None).fork()
                if pid == 0:
                    together, answers = threading.Barrier(8), []
                    threads = [threading.Thread(target=lambda: answers.append((together.wait(), c.get("k")))) for _ in range(8)]
                    for thread in threads:
                        thread.start()
                    for thread in threads:
                        thread.join(10)
                    os._exit(8 - len(answers))
                assert os.waitpid(pid, 0)[1] == 0""")

    def test_a_worker_of_multiprocessing_leaves_no_orphan(self) -> None:
        self.run_program("""
            import multiprocessing, unittest
            ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
            worker = multiprocessing.get_context("fork").Process(target=c.lock("a")(lambda: None))
            worker.start()
            worker.join()
            unittest.TestCase().assertRaises(ChildProcessError, os.wait)""")

    def test_a_private_server_takes_the_calls_of_global_connections(self) -> None:
        self.run_program("""
            import conclave.testing, pickle
            connections = [c, conclave.connect(os.environ["CONCLAVE_ENDPOINTS"])]
            c.put("k", "real")
            with c.lock("a") as real:
                for _ in range(2):
                    with conclave.testing.Server() as server, server.as_default():
                        connections += [conclave.connect(), pickle.loads(pickle.dumps(c))]
                        assert [each.get("k") for each in connections] == [None] * len(connections)
                        c.lock("a", timeout=0).acquire().put("k", "dummy")
            assert c.get("k") == b"real" """)

    def test_an_address_stays_listed_until_its_last_worker_leaves(self) -> None:
        api = self.connect().service("api")
        older = self.connect().register("api", "10.0.0.7:80", drain=0)
        older.announce()
        # If the newer worker drained, it would stay for an hour.
        newer = self.connect().register("api", "10.0.0.7:80", drain=3600)
        newer.announce()
        with unittest.mock.patch("conclave._registry._TAKEOVER_WAIT_S", 60):
            leaving = threading.Thread(target=newer.withdraw, daemon=True)
            leaving.start()
            seen = set()
            self.until("the worker's end", lambda: seen.add(api.pick()) or not leaving.is_alive())
        self.assertEqual(seen, {api.pick()})
        older.withdraw()
        self.until("the instance's end", lambda: not api.instances())

    def announce_workers(self, count: int, drain: float) -> list[conclave.Registration]:
        workers = [self.connect().register("api", "10.0.0.7:80", drain=drain) for _ in range(count)]
        for worker in workers:
            worker.announce()
        self.until("the newest worker", lambda: all(each.state == "replaced" for each in workers[:-1]))
        return workers

    def test_one_of_the_workers_that_stop_together_drains(self) -> None:
        def in_threads(workers):
            with ThreadPoolExecutor(len(workers)) as pool:
                list(pool.map(conclave.Registration.withdraw, workers))

        async def in_tasks(workers):
            await asyncio.gather(*(each.withdraw_async() for each in workers))

        for stop in (in_threads, lambda workers: asyncio.run(in_tasks(workers))) * 3:
            workers = self.announce_workers(4, drain=1)
            began = time.monotonic()
            stop(workers)
            self.assertGreaterEqual(time.monotonic() - began, 1)
            self.assertFalse(self.leased_keys())

    def test_a_replaced_worker_without_a_drain_leaves_at_once(self) -> None:
        older, _newer = self.announce_workers(2, drain=0)
        with unittest.mock.patch("conclave._registry._TAKEOVER_SETTLE_S", 3600):
            leaving = threading.Thread(target=older.withdraw, daemon=True)
            leaving.start()
            self.until("the worker's end", lambda: not leaving.is_alive())

    def test_a_worker_drains_if_its_successor_is_gone_by_its_withdrawal(self) -> None:
        older, newer = self.announce_workers(2, drain=1)
        send_withdrawal = older._send_withdrawal

        def withdraw_after_the_successor():
            newer._send_withdrawal().answered.wait()
            return send_withdrawal()

        older._send_withdrawal = withdraw_after_the_successor
        began = time.monotonic()
        older.withdraw()
        self.assertGreaterEqual(time.monotonic() - began, 1)

    def test_a_lock_is_released_through_the_object_that_acquired_it(self) -> None:
        lock = self.connect().lock("a", timeout=0)
        self.assertRaises(RuntimeError, lock.release)
        held = lock.acquire()
        self.assertTrue(lock.locked())
        lock.release()
        self.assertFalse(held.held or lock.locked())
        lock.acquire().release()
        self.assertRaises(RuntimeError, lock.release)

    def test_a_log_handler_that_blocks_delays_no_call(self) -> None:
        blocked, goes_on = threading.Event(), threading.Event()
        handler = logging.Handler()
        handler.emit = lambda record: (blocked.set(), goes_on.wait(120), blocked.clear())
        logging.getLogger("conclave").addHandler(handler)
        self.addCleanup(logging.getLogger("conclave").removeHandler, handler)
        self.addCleanup(goes_on.set)
        c = self.connect()
        self.do("lock", "a", "--break", c.lock("a").acquire().fence)
        self.assertTrue(blocked.wait(60))
        c.lock("a").acquire().release()
        self.assertTrue(blocked.is_set())

    def test_limits_that_are_initial_or_transient(self) -> None:
        c = self.connect()
        with c.semaphore("order", 1, transient=True):
            for limit, status in ((1, 120), (2, 1)):
                run = self.conclave("semaphore", "order", "--limit", limit, "--transient", "--timeout", 0, "--", "true")
                self.assertEqual(run.wait(60), status, self.recent())
        self.do("semaphore", "order", "--limit", 2, "--transient", "--", "true")
        self.do("semaphore", "gpu", "--set-limit", 2)
        with c.semaphore("gpu", initial_limit=1):
            self.do("semaphore", "gpu", "--initial-limit", 1, "--transient", "--timeout", 0, "--", "true")
        self.assertRaises(conclave.InvalidArgument, c.semaphore("gpu", 1).acquire)
        self.do("semaphore", "gpu", "--remove")
        self.assertEqual(self.queue("+sem"), [])
