"""A refusal that a recipe retries reaches the application's log, with the right that it needs."""
import contextlib
import logging

from python_rig import PYTHON, PythonRig, conclave
from rig import PEERS


class Refusals(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        for words in ("user add root:top", "user grant-role root root", "user add app:secret", "role add app",
                      "user grant-role app app", "role grant-permission app readwrite + z", "auth enable"):
            self.do(*words.split())
        self.addCleanup(self.do, "--user=root:top", "auth", "disable")

    def revoke(self) -> None:
        self.do("--user=root:top", "user", "revoke-role", "app", "app")

    def test_each_recipe_names_the_right_that_it_has_lost(self) -> None:
        records = []
        handler = logging.Handler(logging.WARNING)
        handler.emit = records.append
        logging.getLogger("conclave").addHandler(handler)
        self.addCleanup(logging.getLogger("conclave").removeHandler, handler)
        c = self.connect(user="app", password="secret")
        self.enterContext(c.cache("config/", prefix=True))
        c.service("api").instances()
        c.election("db").view()
        registration = c.register("web", "10.0.0.7:80", drain=0)
        registration.announce()
        self.revoke()
        # etcd 3.4 still renews the lease, so only a change is refused there.
        with contextlib.suppress(conclave.PermissionDenied):
            registration.set_status("draining")

        def refusals() -> list[str]:
            return [each.getMessage() for each in records if getattr(each, "conclave_kind", None) == "refused"]

        for right in ("config/", "+svc/api/", "the prefix db/", "+elect/db/state", "+svc/web/"):
            self.until(f"a word about {right}", lambda right=right: any(right in line for line in refusals()))
        self.assertEqual(len(refusals()), len(set(refusals())))
        self.do("--user=root:top", "user", "grant-role", "app", "app")
        self.until("the registration", lambda: registration.state == "registered")

    def test_a_program_without_logging_prints_the_refusal(self) -> None:
        self.revoke()
        self.start(PYTHON, "-c", "import conclave, os, time\nc = conclave.connect(user='app', password='secret')\n"
                   "c.election('db').view()\nwhile not os.path.exists('end'): time.sleep(0.1)")
        self.until("the warning", lambda: "the user needs permission to read the prefix db/" in self.recent())
        (self.folder / "end").touch()

    def test_a_right_is_named_with_its_namespace(self) -> None:
        with self.assertLogs("conclave", logging.WARNING) as logs:
            view = self.connect(user="app", password="secret", namespace="~team/").election("db").view()
            self.assertIn("read the prefix ~team/db/", view.problem)
            self.until("the warning", lambda: any("~team/db/" in line for line in logs.output))


class RefusalsOnEtcd(Refusals):
    store_program = PEERS / "etcd"
