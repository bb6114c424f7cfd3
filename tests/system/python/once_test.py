"""Jobs that run once in each period, beside those of the command."""
import asyncio
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from python_rig import PythonRig, conclave
from rig import PEERS

DAY = 86400


class Jobs(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c = self.connect()

    def states(self, name: str) -> list[str]:
        return [line.split()[2] for line in self.output("once", "--list", name).splitlines()[1:] if line.split()[0][:1].isdigit()]

    def test_the_command_and_the_package_skip_each_others_runs(self) -> None:
        with self.c.once("ours", every=DAY) as run:
            self.assertEqual(run.attempt, 1)
            self.assertAlmostEqual(run.tick, time.time(), delta=60)
            self.assertRaisesRegex(conclave.NotDue, "under way", self.c.once("ours", every=DAY).acquire)
            run.commit_and_release({"report": "7"})
        self.do("once", "ours", "--every", "1d", "--", "false")
        self.do("once", "theirs", "--every", "1d", "--", "true")
        self.assertRaisesRegex(conclave.NotDue, "is done", self.c.once("theirs", every=DAY)(self.fail))
        self.assertEqual((self.states("ours"), self.c.get("report")), (["succeeded"], b"7"))

    def test_a_run_that_raises_has_failed(self) -> None:
        for attempts, error in enumerate((ValueError, conclave.Stopped, KeyboardInterrupt), 1):
            with self.assertRaises(error), self.c.once("a", every=DAY, attempts=attempts):
                raise error
            self.assertRaisesRegex(conclave.Refused, "has failed", self.c.once("a", every=DAY, attempts=attempts).acquire)
        self.assertEqual(self.states("a"), ["failed"] * 3)

    def test_a_standby_does_not_wait_for_a_run_that_it_blocks(self) -> None:
        async def stand_by() -> None:
            job.acquire()

        async def main() -> None:
            async with job:
                with self.assertRaisesRegex(conclave.InvalidArgument, "async with"):
                    await asyncio.create_task(stand_by())

        job = self.c.once("a", every=DAY, standby=True)
        asyncio.run(main())
        self.assertIs(job.acquire(blocking=False), False)

    def test_wrong_arguments_are_refused_also_by_the_loop(self) -> None:
        for name, options in ("", {"every": 1}), ("a", {"every": 0.5}), ("a", {"every": float("inf")}), ("a", {"every": 1, "attempts": 0}):
            self.assertRaises(conclave.InvalidArgument, self.c.once(name, **options).acquire)
            self.assertRaises(conclave.InvalidArgument, self.c.once(name, **options).repeat, self.fail)

    def test_loops_share_the_periods_and_outlast_failures(self) -> None:
        def job(run: conclave.Run) -> None:
            ticks.append(run.tick)
            if len(ticks) == 4:
                stop.set()
            elif len(ticks) < 3:
                raise ValueError("a bad report")

        async def job_async(run: conclave.Run) -> None:
            job(run)

        ticks, stop = [], threading.Event()
        with ThreadPoolExecutor(3) as pool:
            self.addCleanup(stop.set)
            loops = [pool.submit(c.once("a", every=1, stop=stop).repeat, job) for c in (self.c, self.connect())]
            loops.append(pool.submit(asyncio.run, self.c.once("a", every=1, stop=stop).repeat_async(job_async)))
            stop.wait(60)
            stop.set()
        self.assertEqual([each.result() for each in loops], [None] * 3)
        self.assertGreater(min(later - earlier for earlier, later in itertools.pairwise(ticks)), 0.99)
        self.assertEqual(self.states("a")[-4:], ["succeeded", "succeeded", "failed", "failed"])
        self.assertIn("ValueError: a bad report", self.recent())

    def test_a_loop_outlasts_an_outage_and_its_child_and_ends_with_the_connection(self) -> None:
        def await_run() -> None:
            count = len(runs)
            self.until("a run", lambda: len(runs) > count)

        runs: list[conclave.Run] = []
        with ThreadPoolExecutor(1) as pool, conclave.connect(ttl=2) as c:
            loop = pool.submit(c.once("a", every=1).repeat, runs.append)
            await_run()
            self.store.kill()
            self.store.wait()
            self.until("the loss of the session", lambda: c.counters().lost_sessions)
            self.restart_store()
            await_run()
            c._link.child()._process.kill()
            await_run()
        self.assertIsNone(loop.result())


class JobsOnEtcd(Jobs):
    store_program = PEERS / "etcd"
