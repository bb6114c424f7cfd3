"""What the package does when its own process is stopped, looked at, pickled or turned into a daemon."""
import asyncio
import ctypes
import json
import os
import pickle
import signal
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.reduction import ForkingPickler

from processes import pause
from python_rig import PYTHON, PythonRig, conclave

PTRACE_ATTACH, PTRACE_DETACH = 16, 17

HOLDER = """
import conclave, pathlib
with conclave.connect(ttl=3) as c, c.register("web", "10.0.0.7:80", drain=0):
    lock, term = c.lock("deploy").acquire(), c.election("boss").campaign("me").acquire()
    pathlib.Path("ready").write_text("yes")
    assert lock.lost.wait(100) and not term.held
    c.put("after", "the stop")
    with c.lock("deploy"):
        pathlib.Path("again").write_text("yes")
        c.wait_for_change(c.read_prefix("never"))
"""

DAEMON = """
import conclave, os, socket
c = conclave.connect()
lock = c.lock("deploy").acquire()
os.closerange(3, 256)
pairs = [socket.socketpair() for _ in range(10)]
for ours, theirs in pairs:
    ours.send(b"unread")
assert not lock.held
c.put("key", "value")
c.close()
for ours, theirs in pairs:
    ours.send(b" end"), theirs.send(b"end")
    assert (theirs.recv(999), ours.recv(999)) == (b"unread end", b"end")
"""


class Process(PythonRig):
    def check_stop(self, stop, resume) -> None:
        holder = self.start(PYTHON, "-c", HOLDER)
        self.await_file("ready")
        children = self.children()
        stop(holder.pid)
        self.until("the end of its lock, its term and its instance", lambda: not self.leased_keys())
        resume(holder.pid)
        self.await_file("again")
        self.until("the instance", lambda: self.queue("+svc/web"))
        self.assertEqual(self.children(), children)

    def test_a_process_that_a_signal_has_stopped_loses_its_holds(self) -> None:
        self.check_stop(pause, lambda pid: os.kill(pid, signal.SIGCONT))

    def test_a_process_that_a_debugger_has_stopped_loses_its_holds(self) -> None:
        def trace(request: int, pid: int) -> None:
            self.assertEqual(ctypes.CDLL(None).ptrace(request, pid, None, None), 0)
            if request == PTRACE_ATTACH:
                os.waitpid(pid, 0)

        self.check_stop(lambda pid: trace(PTRACE_ATTACH, pid), lambda pid: trace(PTRACE_DETACH, pid))

    def test_holders_show_the_programs_process_id(self) -> None:
        c = self.connect()
        c.tasks("videos").add("intro")
        with c.lock("deploy", label="a"), c.semaphore("gpu", 1, label="b"), c.tasks("videos", label="c").take():
            for words in ("lock", "--list", "deploy"), ("semaphore", "gpu", "--status"), ("tasks", "list", "videos"):
                self.assertIn(f'"pid": {os.getpid()},', json.dumps(json.loads(self.output(*words, "-w", "json"))))
        self.do("del", "--prefix", "+tasks/")  # The queue remembers its workers and finished tasks.

    def test_a_daemons_files_stay_its_own(self) -> None:
        self.succeed(self.start(PYTHON, "-c", DAEMON))
        self.assertEqual(self.connect().get("key"), b"value")

    def test_a_pickle_has_no_secret_and_finds_the_password_where_it_arrives(self) -> None:
        for words in "user add root:t0p-secret", "user grant-role root root", "auth enable":
            self.do(*words.split())
        self.addCleanup(self.do, "--user=root:t0p-secret", "auth", "disable")
        os.environ["DATABASE_PASSWORD"] = "t0p-secret"

        def load(data: bytes, *variables: str) -> int:
            program = f"import pickle; pickle.loads({data!r}).acquire().release()"
            return self.start("/usr/bin/env", *variables, PYTHON, "-c", program).wait()

        for login in {"user": "root:t0p-secret"}, {"user": "root", "password": "t0p-secret"}:
            lock = self.connect(**login).lock("deploy")
            data = pickle.dumps(lock)
            self.assertNotIn(b"t0p-secret", data)
            with pickle.loads(data) as held:
                self.assertTrue(held.held)
            self.assertEqual(load(bytes(ForkingPickler.dumps(lock))), 0, self.recent())
        self.assertEqual(load(data, "CONCLAVE_PASSWORD=t0p-secret"), 0, self.recent())
        self.assertEqual(load(data, "CONCLAVE_USER=root:t0p-secret", "CONCLAVE_ENDPOINTS=127.0.0.1:1"), 0, self.recent())
        self.assertEqual(load(data, "CONCLAVE_USER=other", "CONCLAVE_PASSWORD=t0p-secret"), 1)
        self.assertIn("--user needs --password", self.recent())

    def test_locks_are_listed_and_broken(self) -> None:
        c, operator = self.connect(ttl=6), self.connect()
        with c.election("deploy-boss").campaign("me"), c.lock("other"), ThreadPoolExecutor() as pool:
            held = c.lock("deploy", label="release 7").acquire()
            waiting = pool.submit(operator.lock("deploy", shared=True).acquire)
            self.until("the waiter", lambda: len(operator.locks("dep")) == 2)
            holder, waiter = asyncio.run(operator.locks_async("dep"))
            self.assertEqual(holder[:7], ("deploy", held.fence, True, False, os.uname().nodename, os.getpid(), "release 7"))
            self.assertEqual((waiter.holds, waiter.shared), (False, True))
            self.assertFalse(operator.break_lock("deploy", waiter.fence))

            breaking = pool.submit(operator.break_lock, "deploy", holder.fence)
            self.assertTrue(held.lost.wait(60))
            self.assertFalse(waiting.done(), "the holder gets time to stop")
            self.assertTrue(breaking.result(60))
            successor = waiting.result(60)
            self.assertTrue(asyncio.run(c.break_lock_async("deploy", successor.fence, force=True)))
            self.assertEqual([each.name for each in c.locks()], ["other"])

    def test_a_listener_and_the_errors_tell_of_an_outage(self) -> None:
        c, states = self.connect(ttl=4, command_timeout=1), []
        c.add_listener(lambda state, message: 1 / 0)
        c.add_listener(lambda state, message: states.append(state))
        lock = c.lock("a").acquire()

        def advice(call, *arguments) -> str:
            with self.assertRaises(conclave.Error) as caught:
                call(*arguments)
            return caught.exception.retry_advice

        self.assertEqual(advice(c.lock("a", timeout=0).acquire), "try_again")
        self.store.send_signal(signal.SIGSTOP)
        self.assertEqual(advice(c.put, "key", "value"), "may_have_written")
        self.store.kill()
        self.store.wait()
        self.assertEqual([advice(c.get, "key"), advice(c.locks)], ["try_again"] * 2)
        self.until("the loss", lambda: "session_lost" in states)
        self.assertEqual(advice(lock.check), "do_not_retry")
        self.restart_store()
        c.lock("b").acquire()
        os.kill(self.children()[0], signal.SIGKILL)
        self.until("the child's end", lambda: states.count("session_lost") == 2)
        self.assertLessEqual({"connected", "disconnected"}, set(states))
        self.assertEqual([state.removeprefix("session_") for state in states if state.startswith("session")],
                         ["opened", "in_jeopardy", "lost", "opened", "lost"])
