"""Which vanished instances a service keeps, and how a service and a cache start during an outage."""
import asyncio
import math
import pickle
import time

from python_rig import PythonRig, conclave


class MissingInstances(PythonRig):
    def test_each_service_object_keeps_them_for_its_own_time(self) -> None:
        c = self.connect()
        for number in 1, 2, 3:
            c.put(f"+svc/web/{number}/instance", f"address=127.0.1.{number}:80\n")
        usual, never, briefly, always = services = [c.service("web", keep_missing=seconds) for seconds in (None, 0, 0.5, math.inf)]
        for service in services:
            self.assertEqual(len(service.instances()), 3)
        changes = iter(never.follow())
        self.assertEqual(len(next(changes)), 3)

        self.do("del", "--prefix", "+svc/web/")
        self.assertEqual(next(changes), ())
        self.assertRaises(conclave.NoInstance, never.pick)
        self.until("the end of the short time", lambda: not briefly.instances())
        for service in usual, c.service("web"), always:
            self.assertEqual(len(service.instances()), 3)
            self.assertIn(service.pick().id, "123")

    def test_the_dead_are_listed_only_instead_of_an_empty_list_and_are_marked(self) -> None:
        c = self.connect()
        c.commit({f"+svc/web/{name}/instance": f"address={name}:80\n" for name in ("a1", "a2", "a3", "b1", "b2", "b3")})
        web = c.service("web")
        changes = iter(web.follow())
        everyone = next(changes)
        self.do("del", "--prefix", "+svc/web/a")
        self.assertEqual(next(changes), everyone[3:])
        self.assertEqual({web.pick(str(key)).id[0] for key in range(64)}, {"b"})
        self.assertFalse(any(each.missing for each in web.instances()))

        self.do("del", "--prefix", "+svc/web/b")
        last, before = next(changes)[-1], everyone[-1]
        self.assertTrue(last.missing and web.pick().missing and pickle.loads(pickle.dumps(last)).missing)
        self.assertEqual((last, hash(last), len(last), last._asdict()), (before, hash(before), 7, before._asdict()))
        self.assertIsInstance(last, conclave.Instance)

    def test_a_loop_learns_that_the_same_instances_are_missing(self) -> None:
        c = self.connect()
        c.commit({f"+svc/web/{name}/instance": f"address={name}:80\n" for name in "abc"})
        changes = iter(c.service("web").follow())
        self.assertEqual([each.missing for each in next(changes)], [False] * 3)
        self.do("del", "--prefix", "+svc/web/")
        self.assertEqual([each.missing for each in next(changes)], [True] * 3)

    def test_a_wrong_time_is_named(self) -> None:
        for seconds in -1, math.nan:
            self.assertRaisesRegex(conclave.InvalidArgument, "keep_missing", self.connect().service, "web", keep_missing=seconds)


class InBackground(PythonRig):
    def test_an_unknown_list_is_an_error_until_the_cluster_is_back(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=a:80\n")
        self.store.kill()
        self.store.wait()
        c = self.connect(command_timeout=2)
        with c.service("web", in_background=True) as web, c.cache("none", in_background=True) as cache:
            reads = web.instances, web.pick, cache.view, lambda: asyncio.run(cache.view_async())
            for read in reads:
                self.assertRaises(conclave.Unavailable, read)
            self.until("the end of the first attempt", lambda: cache._follower.error)
            began = time.monotonic()
            for read in reads * 5:
                self.assertRaises(conclave.Unavailable, read)
                self.assertFalse(web.is_current() or cache.is_current())
            self.assertLess(time.monotonic() - began, 5)
            self.assertFalse(c.service("web").is_current())
            self.restart_store()
            self.until("the cache, without a call", lambda: cache._follower.view.current)
            self.assertEqual([each.id for each in next(iter(web.follow()))], ["a"])
            self.assertEqual((cache.view(), cache.is_current(), web.is_current()), ({}, True, True))

    def test_a_forked_worker_has_what_its_parent_knew(self) -> None:
        c = self.connect()
        c.commit({"+svc/web/a/instance": "address=a:80\n", "k": "v"})
        web, cache = c.service("web", in_background=True), c.cache("k", in_background=True)
        self.until("the first reads", lambda: web.is_current() and cache.is_current() and c._link.child().copies)
        self.store.kill()
        self.store.wait()
        self.in_fork(lambda: self.assertEqual((web.pick().id, cache.view()["k"], web.is_current(), cache.is_current()),
                                              ("a", b"v", False, False)))
        self.restart_store()

    def test_a_wrong_name_is_not_taken_for_an_outage(self) -> None:
        self.assertRaises(conclave.InvalidArgument, self.connect().service("a\n", in_background=True).is_current)
