"""How long a service keeps instances that have vanished without draining."""
import math

from python_rig import PythonRig, conclave


class MissingInstances(PythonRig):
    def test_each_service_object_keeps_them_for_its_own_time(self) -> None:
        c = self.connect()
        for number in 1, 2, 3:
            c.put(f"+svc/web/{number}/instance", f"address=127.0.1.{number}:80\n")
        usual, never, briefly, always = services = [c.service("web", keep_missing=time) for time in (None, 0, 0.5, math.inf)]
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

    def test_a_wrong_time_is_named(self) -> None:
        for time in -1, math.nan:
            self.assertRaisesRegex(conclave.InvalidArgument, "keep_missing", self.connect().service, "web", keep_missing=time)
