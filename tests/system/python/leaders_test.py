"""A master publishes its state, and a slave asks who leads."""
import asyncio

from python_rig import PythonRig, conclave
from rig import PEERS


class Leaders(PythonRig):
    def test_a_state_ends_with_its_term(self) -> None:
        master, slave = self.connect().election("db"), self.connect().election("db")
        self.assertEqual(slave.view(), (None, None, True, None))
        views = iter(slave.views())
        self.assertIsNone(next(views).leader)
        for _ in range(2):
            with master.campaign("me") as term:
                leader = conclave.Leader("me", term.fence)
                self.assertEqual(next(views), (leader, None, True, None))
                for state, seen in (("ü", "ü".encode()), (b"\0\xff\n", b"\0\xff\n"), ("", b"")):
                    term.publish(state)
                    self.assertEqual(next(views), (leader, seen, True, None))
                self.assertEqual(self.output("elect", "db", "--leader"), "me\n")
            self.assertEqual(next(views), (None, None, True, None))
            self.assertRaises(conclave.Lost, term.publish, "late")

    def test_the_last_of_many_pending_states_stays(self) -> None:
        async def publish() -> None:
            election = self.connect().election("db")
            async with election.campaign("me") as term:
                await asyncio.gather(*(term.publish_async(str(number)) for number in range(50)))
                self.assertEqual((await election.view_async()).state, b"49")

        asyncio.run(publish())

    def test_a_view_outlasts_an_outage_and_says_so(self) -> None:
        election = self.connect(ttl=120).election("db")
        with election.campaign("me") as term:
            term.publish("ready")
            views = iter(election.views())
            before = next(views)
            self.store.kill()
            self.store.wait()
            stale = next(views)
            self.assertEqual((stale.leader, stale.state, stale.current), (before.leader, b"ready", False))
            self.assertTrue(stale.problem)
            self.assertFalse(election.view().current)
            unread = self.connect().election("db").view()
            self.assertEqual((unread.leader, unread.current), (None, False))
            self.restart_store()
            self.until("a current view", lambda: election.view() == before)

    def test_the_role_that_asks_who_leads_learns_which_right_the_state_needs(self) -> None:
        for words in ("user add root:top", "user grant-role root root", "user add app:secret", "role add app",
                      "user grant-role app app", "role grant-permission app read db/ --prefix",
                      "role grant-permission app readwrite own/ --prefix", "auth enable"):
            self.do(*words.split())
        self.addCleanup(self.do, "--user=root:top", "auth", "disable")
        app = self.connect(user="app", password="secret")
        with self.connect(user="root", password="top").election("db").campaign("me") as term:
            term.publish("ready")
            self.assertEqual(app.election("db").view(with_state=False), (("me", term.fence), None, True, None))
            self.assertEqual(app.counters().failed_calls, 0)
            self.assertRaises(conclave.InvalidArgument, app.election("").view)
            view = app.election("db").view()
            self.assertEqual(view[:3], (("me", term.fence), None, True))
            self.assertIn("read +elect/db/state", view.problem)
            self.do("--user=root:top", "role", "grant-permission", "app", "read", "+elect/db/state")
            self.until("the state", lambda: app.election("db").view()[1:] == (b"ready", True, None))
        with app.election("own").campaign("me") as term:
            self.assertRaisesRegex(conclave.PermissionDenied, r"prefix \+elect/own/$", term.publish, "ready")
            self.assertTrue(term.held)
            app.lock("own/lock", timeout=60).acquire().release()


class LeadersOnEtcd(Leaders):
    store_program = PEERS / "etcd"
