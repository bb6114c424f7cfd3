"""Permits with an id: their checkpoints, their pauses, and what finishes their runs."""
import asyncio
import json
import os
import signal

from processes import pause
from python_rig import PythonRig, conclave
from rig import PEERS


class Runs(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.do("semaphore", "jobs", "--set-limit", "1", "--failure-budget", "9")
        self.c = self.connect()
        self.job = self.c.semaphore("jobs", id="job")

    def state(self) -> dict:
        return json.loads(self.output("semaphore", "jobs", "--status", "-w", "json"))

    def assert_resumes(self, checkpoint: bytes, failures: int) -> None:
        with self.job as permit:
            self.assertEqual((permit.taken_up, permit.checkpoint()), (True, checkpoint))
        state = self.state()
        self.assertEqual((state["failures"], state["unfinished"]), (failures, []))
        self.assertIsNone(self.c.get("+sem/jobs/c/job"))

    def test_a_pause_is_no_failure_and_no_alarm(self) -> None:
        for stops in range(3):
            with self.job as permit:
                self.assertEqual((permit.taken_up, permit.checkpoint() or b""), (stops > 0, b"\xff" * stops))
                permit.save_checkpoint(b"\xff" * (stops + 1))
                permit.release_paused()
            self.assertEqual([(run["id"], run["paused"]) for run in self.state()["unfinished"]], [("job", True)])
        self.assertIn("job has paused its run", self.output("status"))
        self.assertEqual(self.conclave("status").wait(), 0, self.recent())
        self.assert_resumes(b"\xff" * 3, failures=0)

    def test_the_command_shares_the_run(self) -> None:
        with self.job as permit:
            permit.save_checkpoint("of Python")
            permit.release_paused()
        script = 'test "$(conclave checkpoint get)" = "of Python" && conclave checkpoint put 1 && conclave checkpoint put 2; exit 3'
        self.assertEqual(self.conclave("semaphore", "jobs", "--id", "job", "--", "sh", "-c", script).wait(), 3)
        self.assert_resumes(b"2", failures=1)

    def test_an_exception_leaves_the_run_unfinished(self) -> None:
        for failures, kind in enumerate((ValueError, KeyboardInterrupt), 1):
            with self.assertRaises(kind), self.job as permit:
                permit.save_checkpoint("half")
                raise kind
            self.assert_resumes(b"half", failures)

    def test_a_release_in_finally_treats_an_exception_as_a_block_does(self) -> None:
        async def release_later(permit: conclave.Permit, error: Exception) -> None:
            try:
                raise error
            finally:
                await asyncio.shield(permit.release_async())

        for failures, way in enumerate(("permit", "semaphore"), 1):
            with self.assertRaises(OSError):
                permit = self.job.acquire()
                try:
                    permit.save_checkpoint(way)
                    raise OSError
                finally:
                    (permit if way == "permit" else self.job).release()
            self.assert_resumes(way.encode(), failures)
        for error in conclave.Stopped(), OSError():
            (permit := self.job.acquire()).save_checkpoint("half")
            self.assertRaises(type(error), asyncio.run, release_later(permit, error))
            self.assert_resumes(b"half", 2 + isinstance(error, OSError))

    def test_an_exception_from_before_the_acquisition_fails_no_run(self) -> None:
        try:
            raise OSError
        except OSError:
            self.job.acquire().release()
            with self.job as permit:
                self.assertFalse(permit.taken_up)
        self.assertEqual((self.state()["failures"], self.state()["unfinished"]), (0, []))

    def test_an_exception_is_no_failure_without_an_id(self) -> None:
        with self.assertRaises(ValueError), self.c.semaphore("jobs"):
            raise ValueError
        self.assertEqual(self.state()["failures"], 0)

    def test_a_lost_permit_finishes_nothing(self) -> None:
        with self.assertRaises(conclave.Lost), self.c.semaphore("jobs", id="job", heartbeat=3) as permit:
            permit.save_checkpoint("half")
            permit.lost.wait()
        self.assert_resumes(b"half", failures=1)

    def test_a_permit_that_expires_while_the_child_is_frozen_finishes_nothing(self) -> None:
        others = self.children()
        with self.assertRaises(conclave.Lost), self.connect(ttl=4).semaphore("jobs", id="job") as permit:
            permit.save_checkpoint("half")
            [child] = set(self.children()) - set(others)
            pause(child)
            permit.lost.wait()
            if child in self.children():
                os.kill(child, signal.SIGCONT)
        self.assert_resumes(b"half", failures=1)

    def test_a_last_commit_finishes_the_run_only_if_it_is_made(self) -> None:
        with self.assertRaises(conclave.Error), self.job as permit:
            permit.save_checkpoint("half")
            permit.commit_and_release({f"key-{number}": "" for number in range(1000)})
        with self.job as permit:
            self.assertEqual(permit.checkpoint(), b"half")
            permit.commit_and_release({"result": "7", **{f"key-{number}": "" for number in range(123)}})
        self.assertEqual((self.c.get("result"), self.c.get("+sem/jobs/c/job"), self.state()["unfinished"]), (b"7", None, []))

    def test_bad_input_disturbs_no_run(self) -> None:
        for bad in ("", "+1", "a\n"):
            with self.assertRaises(conclave.InvalidArgument):
                self.c.semaphore("jobs", id=bad).acquire()
        with self.c.semaphore("jobs") as permit, self.assertRaises(conclave.InvalidArgument):
            permit.save_checkpoint("no id")
        with self.job as permit:
            permit.save_checkpoint(bytes(1 << 20))
            with self.assertRaises(conclave.InvalidArgument):
                permit.save_checkpoint(bytes((1 << 20) + 1))
            permit.release_paused()
        self.assert_resumes(bytes(1 << 20), failures=0)

    def test_asyncio_saves_in_order_and_a_cancelled_wait_changes_nothing(self) -> None:
        async def work() -> None:
            async with self.job as permit:
                await asyncio.gather(*(permit.save_checkpoint_async(str(number)) for number in range(40)))
                self.assertEqual(await permit.checkpoint_async(), b"39")
                await permit.release_paused_async()
            for microseconds in range(0, 8000, 200):  # Some of these cross the grant.
                wait = asyncio.ensure_future(self.job.acquire_async())
                await asyncio.sleep(microseconds / 1e6)
                if wait.cancel():
                    await asyncio.wait([wait])
                if not wait.cancelled():
                    await wait.result().release_paused_async()

        asyncio.run(work())
        self.assert_resumes(b"39", failures=0)


class RunsOnEtcd(Runs):
    store_program = PEERS / "etcd"
