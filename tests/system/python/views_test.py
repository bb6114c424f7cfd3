"""What the child follows for a program: after a fork, after the loss of a member, and after close()."""
import concurrent.futures
import os
import signal
import time

from python_rig import PythonRig, conclave


class Views(PythonRig):
    def test_a_worker_inherits_in_an_outage_and_then_catches_up(self) -> None:
        c, other = self.connect(command_timeout=2), self.connect(ttl=120)
        other.put("+svc/web/0/instance", "address=127.0.1.9:80\n")
        web, empty = c.service("web"), c.service("empty")
        self.assertEqual((web.pick().id, empty.instances(), c.election("e").view().leader), ("0", (), None))
        # The parent does not ask again, so only its child knows of these changes.
        other.commit({f"+svc/web/{n}/instance": f"address=127.0.1.{n}:80\nzone=z\ntag.0=t\nmetadata.m=ü\n" for n in (1, 2, 3)})
        term = other.election("e").campaign("me").acquire()
        term.publish("ready")
        copies = c._link.child().copies
        self.until("the copies", lambda: "127.0.1.3" in str(copies.copy()) and "has_state" in str(copies.copy()))
        instances, picks = other.service("web").instances(), [other.service("web").pick(str(key)) for key in range(20)]
        self.assertTrue(web.is_current())
        self.store.kill()
        self.store.wait()

        def work() -> None:
            self.assertEqual(c.service("web").instances(), instances)
            began = time.monotonic()
            self.assertEqual([web.pick(str(key)) for key in range(20)], picks)
            self.assertRaises(conclave.NoInstance, empty.pick)
            self.assertLess(time.monotonic() - began, 10)
            self.assertFalse(web.is_current())
            self.assertEqual(c.election("e").view()[:3], (("me", term.fence), b"ready", False))
            self.assertRaises(conclave.Unavailable, c.service("never used").instances)
            changes = iter(web.follow())
            self.assertEqual(next(changes), instances)
            self.restart_store()
            try:
                self.until("current views", lambda: web.is_current() and empty.is_current() and c.election("e").view().current)
                self.do("put", "+svc/web/4/instance", "address=127.0.1.4:80\n")
                self.assertEqual(len(next(changes)), 5)
            finally:
                self.store.kill()
                self.store.wait()

        self.in_fork(work)
        self.restart_store()

    def test_a_read_that_does_not_wait(self) -> None:
        c = self.connect()
        c.put("k", "old")
        with c.cache("k") as cache:
            self.store.send_signal(signal.SIGSTOP)
            self.assertRaisesRegex(conclave.Unavailable, "not been read", c.cache("k").view, wait=False)

            def work() -> None:
                began, view = time.monotonic(), cache.view(wait=False)
                self.assertLess(time.monotonic() - began, 1.4)  # The default waits for 1.5 s here.
                self.assertEqual((view["k"], view.current), (b"old", False))
                os.kill(self.store.pid, signal.SIGCONT)
                self.do("put", "k", "new")
                self.until("the new value", lambda: cache.view(wait=False)["k"] == b"new")

            self.in_fork(work)

    def test_closed_views_cost_nothing(self) -> None:
        c = self.connect()
        viewers = []
        for n in range(20):
            election, service = c.election(f"e{n}"), c.service(f"s{n}")
            election.view(), election.view(with_state=False), service.instances()
            viewers += election, service
        calls = c.counters().calls
        self.until("their requests", lambda: c.counters().calls > calls + 20)
        for each in viewers:
            each.close()
        c.get("the requests before this one have been handled")
        calls = c.counters().calls
        time.sleep(6)  # An open view asks every 5 s.
        self.assertEqual(c.counters().calls, calls)
        self.assertRaises(conclave.Closed, viewers[0].view)
        self.assertRaises(conclave.Closed, viewers[1].pick)
        self.assertTrue(c.election("e0").view().current)

    def test_close_ends_only_the_loops_of_its_object(self) -> None:
        c = self.connect()
        with concurrent.futures.ThreadPoolExecutor(6) as pool, c.election("e").campaign("me") as term:
            first, second = [(c.election("e"), c.service("web")) for _ in range(2)]
            loops = [[iter(loop) for loop in (election.views(), election.follow(), service.follow())] for election, service in (first, second)]
            for loop in loops[0] + loops[1]:
                next(loop)
            ended, going_on = [[pool.submit(next, loop, "ended") for loop in each] for each in loops]
            for each in first:
                each.close()
            self.assertEqual([each.result(60) for each in ended], ["ended"] * 3)
            term.release()
            c.put("+svc/web/1/instance", "address=127.0.1.1:80\n")
            self.assertNotIn("ended", [each.result(60) for each in going_on])
        with second[1] as web:
            self.assertEqual(web.pick().id, "1")

    def test_close_leaves_the_view_of_an_object_that_was_only_dropped(self) -> None:
        c = self.connect()
        c.put("+svc/web/1/instance", "address=127.0.1.1:80\n")
        self.assertEqual(c.service("web").pick().id, "1")
        with c.service("web") as web:
            web.pick()
        self.assertEqual(c.service("web", metadata={1: "a", "b": "c"}).instances(), ())
        self.store.kill()
        self.store.wait()
        self.assertEqual(c.service("web").pick().id, "1")
        self.restart_store()

    def test_a_cache_uses_the_members_that_the_connection_has_learned(self) -> None:
        single = self.endpoints
        members = self.start_store(self.store_program, 3)
        self.addCleanup(setattr, self, "endpoints", single)
        port, given = next(iter(members.items()))
        early, late = [self.connect(endpoints=f"127.0.0.1:{port}", auto_sync_interval=600, command_timeout=20) for _ in range(2)]
        for c in early, late:
            c.lock("a session makes the client ask for the members").acquire().release()
            c.put("k", "old")
        idle = self.connect(endpoints=f"127.0.0.1:{port}", auto_sync_interval=600, command_timeout=20)
        idle.get("k")
        time.sleep(3)  # The protocol does not say when the members have been learned.
        cache = self.enterContext(early.cache("k"))
        given.kill()
        given.wait()
        for c in idle, late:
            self.assertEqual(c.cache("k").view()["k"], b"old")
        self.until("a write", lambda: self.conclave("put", "k", "new").wait() == 0)
        self.until("the new value", lambda: cache.view()["k"] == b"new")
