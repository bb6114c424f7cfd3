"""The subprocesses of a hold end before the next holder starts, and no others do."""
import os
import signal

from holds_test import SubprocessRig
from python_rig import PYTHON, SOURCE, conclave
from rig import Process
from subprocess_holders import contender


class Losses(SubprocessRig):
    def holder(self, *words: str, names: tuple[str, ...] = ("own",)) -> Process:
        for name in "told", "outcome", "leave":
            (self.folder / name).unlink(missing_ok=True)
        self.addCleanup(self.end, list(names))
        process = self.start(PYTHON, SOURCE / "tests/system/python/subprocess_holders.py", *words)
        self.addCleanup(process.kill)
        for name in names:
            self.await_file(f"{name}.pid")
        return process

    def finish(self, holder: Process) -> None:
        (self.folder / "leave").touch()
        self.succeed(holder)
        self.end(["own"])

    def assert_next_holder_is_alone(self, c: conclave.Connection, kind: str = "lock") -> None:
        with contender(c, kind) as hold:
            self.assertEqual(self.running(["own"]), [])
            if kind == "permit":
                self.assertEqual(hold.checkpoint(), b"half")

    def test_a_late_heartbeat_ends_them_for_each_kind_of_hold(self) -> None:
        c = self.connect()
        c.tasks("q").add("a")
        for kind in "lock", "reader", "permit", "term", "task":
            with self.subTest(kind):
                holder = self.holder("stubborn", kind, "hung")
                self.assert_next_holder_is_alone(c, "lock" if kind == "reader" else kind)
                self.assertIn("no heartbeat came in time; terminating", self.await_file("outcome"))
                self.await_file("told")
                self.finish(holder)

    def test_a_hold_is_lost_with_its_subprocess_even_if_the_cluster_returns(self) -> None:
        c = self.connect(ttl=60)
        c.tasks("q").add("a")
        self.addCleanup(self.store.send_signal, signal.SIGCONT)
        for kind in "permit", "task":
            holder = self.holder("stubborn", kind, "calm")
            self.store.send_signal(signal.SIGSTOP)
            self.await_file("outcome")
            self.store.send_signal(signal.SIGCONT)
            with contender(c, kind) as hold:
                self.assertEqual(self.running(["own"]), [])
                self.assertEqual(*((hold.attempt, 1) if kind == "task" else (hold.checkpoint(), b"half")))
            self.finish(holder)

    def test_they_end_while_python_keeps_the_gil(self) -> None:
        holder = self.holder("stubborn", "lock", "busy")
        self.addCleanup(self.store.send_signal, signal.SIGCONT)
        self.store.send_signal(signal.SIGSTOP)
        self.until("their end", lambda: not self.running(["own"]))
        self.assertIsNone(holder.poll())

    def test_they_end_if_python_or_its_child_fails(self) -> None:
        c = self.connect()
        for victim, number in ("python", signal.SIGSTOP), ("child", signal.SIGSTOP), ("child", signal.SIGKILL):
            with self.subTest(victim=victim, signal=number):
                holder = self.holder("stubborn", "lock", "calm")
                os.kill(holder.pid if victim == "python" else self.children(holder.pid)[0], number)
                self.assert_next_holder_is_alone(c)
                holder.send_signal(signal.SIGCONT)
                self.finish(holder)

    def test_the_body_of_a_loop_over_terms_counts_as_a_block(self) -> None:
        holder = self.holder("leader")
        self.do("del", self.queue("q")[0])
        self.succeed(holder)
        self.until("their end", lambda: not self.running(["own"]))

    def test_no_step_follows_a_terminated_one_unless_the_program_knows(self) -> None:
        for place, cause in ("thread", "deletion"), ("thread", "child"), ("task", "deletion"):
            with self.subTest(place=place, cause=cause):
                holder = self.holder("steps", place)
                if cause == "child":
                    os.kill(self.children(holder.pid)[0], signal.SIGKILL)
                else:
                    self.do("del", self.queue("q")[0])
                self.finish(holder)
                self.assertFalse((self.folder / "second").exists())
                (self.folder / "cleanup").unlink()

    def test_a_block_that_has_let_other_tasks_run_ends_none(self) -> None:
        holder = self.holder("steps", "awaiting")
        self.do("del", self.queue("q")[0])
        self.until("the loss", lambda: "lost the lock q" in self.recent())
        self.assertNotIn("terminating", self.recent())
        self.assertEqual(self.running(["own"]), ["own"])
        self.end(["own"])
        self.succeed(holder)

    def test_a_loss_ends_nothing_that_others_use(self) -> None:
        c, spared = self.connect(), ["earlier", "thread", "threads_process", "ended_thread"]
        self.addCleanup(self.end, ["cleanup"])
        for method in "forkserver", "spawn", "fork":
            with self.subTest(method):
                holder = self.holder("among_others", method, names=("own", "process", *spared))
                c.break_lock("q", c.locks("q")[0].fence)
                self.await_file("cleanup.pid")
                # The program learns of the loss before its subprocesses get their signal.
                self.until("their end", lambda: not self.running(["own", "process"]))
                self.assertEqual(self.running(["own", "process", *spared, "cleanup"]), [*spared, "cleanup"])
                self.end([*spared, "cleanup"])
                self.finish(holder)

    def test_leave_running_spares_them(self) -> None:
        c = self.connect()
        holder = self.holder("stubborn", "lock", "lenient")
        c.break_lock("q", c.locks("q")[0].fence)
        self.await_file("outcome")
        self.assertEqual(self.running(["own"]), ["own"])
        self.finish(holder)
        self.holder("second_hold", "lenient").kill()
        with c.lock("q", timeout=60):
            self.assertEqual(self.running(["own"]), ["own"])

    def test_a_killed_program_takes_the_processes_of_its_fork_server_along(self) -> None:
        c = self.connect()
        for how in "plain", "limited":
            with self.subTest(how):
                self.holder("second_hold", how).kill()
                self.assert_next_holder_is_alone(c)
                self.end(["own"])
