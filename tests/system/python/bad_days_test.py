"""Two holders would lose a count. After each test, the rig checks that no process and no key is left."""
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from processes import pause
from python_rig import BIN, PythonRig, conclave
from rig import PEERS, Process, get

TTL_S = 3  # as in holders.py


class Counting(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / "count").write_text("0")
        (self.folder / "turns").touch()

    def turns(self) -> list[str]:
        return (self.folder / "turns").read_text().split()

    def assert_count(self, expected: int) -> None:
        self.assertEqual(int((self.folder / "count").read_text()), expected)


class Exclusion(Counting):
    def test_python_cpp_and_the_command_exclude_each_other(self) -> None:
        gate = self.connect().lock("counter").acquire()
        add = "n=$(cat count); sleep 0.01; echo $((n + 1)) > count"
        holders = [self.program("count", 15), self.start(BIN / "lock_counter", self.endpoints, "count", 15),
                   self.start("/bin/sh", "-ec", f"for i in $(seq 15); do conclave lock counter -q -- sh -c '{add}'; done")]
        self.until("all three in the queue", lambda: len(self.queue("counter")) == 4)
        gate.release()
        self.succeed(*holders)
        self.assert_count(45)

    def test_the_command_shares_permits_and_elections(self) -> None:
        c = self.connect()
        with c.semaphore("gpu", 1), c.election("boss").campaign("python"):
            self.assertEqual(self.conclave("semaphore", "gpu", "--timeout", 0, "--", "true").wait(), 120, self.recent())
            self.assertEqual(self.conclave("elect", "boss", "command", "--timeout", 0, "--", "true").wait(), 120, self.recent())

    def test_a_fork_neither_shares_nor_releases_the_lock(self) -> None:
        self.succeed(self.program("fork_within_a_block"), self.program("processes", "fork"))
        self.assert_count(100)


class BadDays(Counting):
    def shorten_ttl(self) -> None:
        os.environ["TEST_TTL"] = str(TTL_S)

    def rival(self) -> Process:
        return self.program("count_until", "stop")

    def finish(self, *rivals: Process) -> None:
        """The rivals still get their turns, and no count is lost."""
        for rival in rivals:
            before = self.turns().count(str(rival.pid))
            self.until("a rival's turn", lambda: self.turns().count(str(rival.pid)) > before)
        (self.folder / "stop").touch()
        self.succeed(*rivals)
        self.assert_count(len(self.turns()))

    def holder_and_rival(self, *words: str) -> tuple[Process, Process]:
        holder = self.program(*words)
        self.await_file("ready")
        rival = self.rival()
        self.until("the rival in the queue", lambda: len(self.queue("counter")) == 2)
        return holder, rival

    def test_threads(self) -> None:
        self.succeed(self.program("threads"))
        self.assert_count(160)

    def test_spawned_processes(self) -> None:
        self.succeed(self.program("processes", "spawn"))
        self.assert_count(100)

    def test_forks_while_a_thread_locks(self) -> None:
        self.succeed(self.program("forks_beside_threads"))
        self.assert_count(120)

    def test_gunicorn_with_a_preloaded_application(self) -> None:
        port = self.port()
        server = self.start(PEERS.parents[1] / "python-clients/bin/gunicorn", "--preload", "--workers=3", "--threads=2",
                            "--max-requests=25", f"--bind=127.0.0.1:{port}", "holders:preloaded_application()")
        self.until("gunicorn", lambda: get(port, "/")[0] == 200)
        with ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda _: get(port, "/"), range(150)))
        server.terminate()
        self.succeed(server)
        # A worker that is replaced may drop a connection.
        self.assertNotIn(500, [status for status, _, _ in answers])
        self.assertGreater(len(set(self.turns())), 4)
        self.assert_count(len(self.turns()))

    def test_cancelled_tasks(self) -> None:
        rival = self.rival()
        self.succeed(self.program("cancelled_tasks"))
        self.finish(rival)

    def test_ctrl_c_at_any_place(self) -> None:
        rival = self.rival()
        self.succeed(self.program("interrupts"))
        self.finish(rival)

    def test_a_signal_handler_may_take_a_lock(self) -> None:
        rival = self.rival()
        self.succeed(self.program("lock_in_a_signal_handler"))
        self.finish(rival)

    def test_the_lock_is_kept_while_the_holder_tidies_up_after_ctrl_c(self) -> None:
        holder, rival = self.holder_and_rival("until_ctrl_c")
        [child] = self.children(holder.pid)
        os.killpg(holder.pid, signal.SIGINT)
        os.kill(child, signal.SIGTERM)  # as systemd would
        self.succeed(holder)
        self.finish(rival)

    def test_a_gil_that_is_held_for_two_ttls(self) -> None:
        self.shorten_ttl()
        rival = self.rival()
        self.succeed(self.program("hold_the_gil"))
        self.finish(rival)

    def test_kill_of_python_frees_the_lock_without_waiting_for_the_ttl(self) -> None:
        os.environ["TEST_TTL"] = "3600"
        holder, rival = self.holder_and_rival("hold_until", "never")
        holder.kill()
        self.finish(rival)

    def test_a_python_that_is_stopped_for_less_than_its_ttl_keeps_its_lock(self) -> None:
        os.environ["TEST_TTL"] = "60"
        holder, rival = self.holder_and_rival("hold_until", "go-on")
        holder.send_signal(signal.SIGSTOP)
        self.assertEqual(self.conclave("lock", "counter", "--timeout", 2 * TTL_S, "--", "true").wait(), 120)
        (self.folder / "go-on").touch()
        holder.send_signal(signal.SIGCONT)
        self.succeed(holder)
        self.finish(rival)

    def lose_child(self, number: signal.Signals) -> str:
        self.shorten_ttl()
        holder, rival = self.holder_and_rival("work_until_lost")
        os.kill(self.children(holder.pid)[0], number)
        self.succeed(holder)
        self.finish(rival)
        return self.await_file("lost")

    def test_kill_of_the_child(self) -> None:
        self.assertIn("killed by signal 9", self.lose_child(signal.SIGKILL))

    def test_a_stopped_child(self) -> None:
        self.assertIn("not renewed in time", self.lose_child(signal.SIGSTOP))

    def test_an_outage_of_the_cluster(self) -> None:
        self.shorten_ttl()
        holder, rival = self.holder_and_rival("work_until_lost")
        self.store.kill()
        self.await_file("lost")
        with conclave.connect(command_timeout=1) as c:
            for call in (c.lock("other", timeout=2).acquire, c.election("boss").leader, c.service("web").pick,
                         lambda: c.get("key"), lambda: c.put("key", "value")):
                self.assertRaises(conclave.Unavailable, call)
        self.restart_store()
        self.succeed(holder)
        self.finish(rival)

    def overtake_a_holder(self, disturb) -> None:
        """A holder has read the count, others overtake it, and then it writes."""
        self.shorten_ttl()
        (self.folder / "pause").touch()
        first = self.program("count_fenced", "stop")
        fence = self.await_file("ready").split()[1]
        second = self.program("count_fenced", "stop")
        stopped = disturb(first, fence)
        self.until("the second holder's writes", lambda: len(self.turns()) > 3)
        (self.folder / "go-on").touch()
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)
        self.await_file("lost")
        self.until("the first holder's next turn", lambda: str(first.pid) in self.turns())
        (self.folder / "stop").touch()
        self.succeed(first, second)
        self.assertEqual(int(self.output("get", "count", "--print-value-only")), len(self.turns()))

    def test_both_processes_are_stopped(self) -> None:
        def stop(holder: Process, fence: str) -> list[int]:
            pids = [holder.pid, *self.children(holder.pid)]
            for pid in pids:
                pause(pid)
            return pids

        self.overtake_a_holder(stop)

    def test_break(self) -> None:
        self.overtake_a_holder(lambda holder, fence: self.do("lock", "counter", "--break", fence) or [])

    def test_instances_terms_and_followers_outlast_the_child_and_an_outage(self) -> None:
        c = self.connect(ttl=TTL_S)
        election, terms, leaders = c.election("boss"), [], []

        def lead() -> None:
            for term in election.terms("me"):
                terms.append(term)
                term.over.wait()

        def is_whole(count: int) -> bool:
            return (len(terms) >= count and terms[-1].held and leaders[-1:] == [("me", terms[-1].fence)]
                    and web.state == "registered" and sum(key.endswith("/instance") for key in self.queue("+svc/web")) == 1)

        threading.Thread(target=lead, daemon=True).start()
        threading.Thread(target=lambda: [leaders.append(each) for each in election.follow()], daemon=True).start()
        with c.register("web", "10.0.0.7:80", drain=0) as web:
            self.until("the first term", lambda: is_whole(1))
            os.kill(self.children(os.getpid())[0], signal.SIGKILL)
            self.until("a term with the next child", lambda: is_whole(2))
            self.assertEqual(c.service("web").pick().address, "10.0.0.7:80")
            self.store.kill()
            self.until("the outage", lambda: not terms[-1].held and web.state == "pending")
            self.assertEqual(c.service("web").pick().address, "10.0.0.7:80")
            self.restart_store()
            self.until("a term after the outage", lambda: is_whole(3))


class ExclusionOnEtcd(Exclusion):
    store_program = PEERS / "etcd"


class BadDaysOnEtcd(BadDays):
    store_program = PEERS / "etcd"
