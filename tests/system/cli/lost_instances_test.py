"""An instance that vanishes without draining is a problem, and nothing else is."""
import json
import signal
import socket
import urllib.request

from rig import BIN, PEERS, Process, Rig


class OnConclaved(Rig):
    program = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        self.start_store(self.program)

    def register(self, name: str, *flags: object) -> Process:
        return self.conclave("register", "web", "127.0.0.1:80", "--id", name, "--check", "true", "--ttl", "5s", "--drain", "0s", *flags)

    def records(self) -> list[str]:
        """The size that each presence record has."""
        return [line[5:] for line in self.output("get", "--prefix", "+svc/web/+seen:").splitlines() if line.startswith("size=")]

    def losses(self) -> str:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", "-w", "json", output="status").wait()
        attention = json.loads((self.folder / "status").read_text())["attention"]
        return "".join(one["text"] for one in attention if one["kind"] == "lost" and one["problem"])

    def metrics(self, port: int) -> str:
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}/metrics") as page:
                return str(page.read().decode())
        except OSError:
            return ""

    def test_a_loss_lasts_until_it_is_made_good_or_forgotten(self) -> None:
        port = self.port()
        self.conclave("console", "--listen", f"127.0.0.1:{port}")
        a, b, c = (self.register(name, "--", "sleep", 600) for name in "abc")
        self.until("the records", lambda: self.records() == ["3"] * 3)
        a.kill()
        self.until("the loss", lambda: f"has lost a on {socket.gethostname()}" in self.losses())
        self.until("the metric", lambda: 'conclave_service_lost_instances{name="web"} 1' in self.metrics(port))
        b.terminate()
        b.wait()
        b = self.register("b")
        self.until("the neighbour's restart", lambda: self.records() == ["3", "2", "2"])
        self.assertIn("has lost a on", self.losses())
        self.register("d")
        self.until("the replacement", lambda: self.records() == ["3"] * 3)
        self.assertEqual(self.losses(), "")
        b.send_signal(signal.SIGSTOP)
        c.kill()
        self.until("both losses", lambda: "has lost b on" in self.losses() and ", c on" in self.losses())
        b.send_signal(signal.SIGCONT)
        self.until("the return", lambda: "has lost c on" in self.losses())
        self.do("override", "web", "c", "--clear")
        self.assertEqual(self.losses(), "")

    def test_clearing_a_host_forgets_its_lost_instances_and_no_others(self) -> None:
        a, b, _ = (self.register(name) for name in "abc")
        other = self.conclave("register", "web", "192.0.2.1:80", "--id", "d", "--check", "true", "--ttl", "5s")
        self.until("the records", lambda: self.records() == ["4"] * 4)
        for process in (a, b, other):
            process.kill()
        self.until("their end", lambda: self.output("get", "--prefix", "+svc/", "--keys-only").count("/instance") == 1)
        self.assertIn("has lost a on", self.losses())
        self.assertEqual(self.output("override", "--host", socket.gethostname(), "--clear"), "web a\nweb b\n")
        self.assertEqual(len(self.records()), 2)
        self.assertEqual(self.conclave("override", "--host", socket.gethostname(), "--clear").wait(), 1)
        self.assertEqual(self.output("override", "--host", "192.0.2.1", "--clear"), "web d\n")
        self.assertEqual(self.losses(), "")

    def test_an_override_with_a_host_for_an_id_names_the_id(self) -> None:
        self.register("a")
        self.until("the record", lambda: self.records() == ["1"])
        for service, word, is_host in (("web", socket.gethostname(), True), ("web", "127.0.0.1", True),
                                       ("web", "b", False), ("api", "127.0.0.1", False)):
            self.do("override", service, word, "--status", "down")
            _, notice, rest = self.recent().rpartition(f"{service} has no instance {word} now")
            self.assertTrue(notice, rest)
            self.assertEqual(f"has the instance a; use that id, or --host {word}" in rest, is_host, rest)

    def test_a_clean_end_leaves_nothing(self) -> None:
        stopped = self.register("stopped")
        exiting = self.register("exiting", "--", "sh", "-c", "until [ -e end ]; do sleep 0.05; done; exit 3")
        self.until("the records", lambda: self.records() == ["2"] * 2)
        stopped.terminate()
        (self.folder / "end").touch()
        self.assertEqual((stopped.wait(), exiting.wait()), (0, 3))
        self.assertEqual(self.output("get", "--prefix", "+svc/"), "")
        self.until("no lease", lambda: "found 0 leases" in self.output("lease", "list"))

    def test_a_role_for_one_instance_does_without_a_record(self) -> None:
        for line in ("user add root:secret", "role add root", "user grant-role root root", "user add a:secret", "role add a",
                     "role grant-permission a readwrite +svc/web/a/ --prefix", "user grant-role a a", "auth enable"):
            self.do(*line.split())
        process = self.register("a", "--user", "a:secret")
        self.until("the instance", lambda: "status=up" in self.output("--user", "root:secret", "get", "--prefix", "+svc/"))
        process.terminate()
        self.assertEqual(process.wait(), 0)
        self.assertEqual(self.output("--user", "root:secret", "get", "--prefix", "+svc/"), "")
        self.assertNotIn("grant-permission", self.recent())


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"
