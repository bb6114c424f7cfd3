"""Tags and selectors in `discover` and `render`, `override --host`, and several checks."""
import json

from rig import BIN, Rig

RULE = 'rule=Host(`a`,"b") <i>'


class Selection(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        for service, name, address, *more in (
                ("web", "a", "127.0.0.7:1", "--tag", "x", "--tag", RULE, "--zone", "z1", "--meta", "k=1"),
                ("web", "b", "127.0.0.70:2", "--tag", "x", "--zone", "z2", "--version", "2"),
                ("web", "c", "127.0.0.7:3", "--zone", "z1", "--meta", "k=2"), ("db", "d", "127.0.0.7:4")):
            self.conclave("register", service, address, "--id", name, "--ttl", "60s", "--check", "true", *more)
        self.until("all instances", lambda: self.rendered() == "dabc")

    def rendered(self, *flags: str, each: str = "{{id}}") -> str:
        (self.folder / "template").write_text("{{#services}}{{#available}}" + each + "{{/available}}{{/services}}")
        (self.folder / "out").unlink(missing_ok=True)
        self.do("render", "template", "out", "--once", *flags)
        return (self.folder / "out").read_text()

    def test_discover_and_render_select_alike(self) -> None:
        for flags, ids in ((("--tag", "x"), "ab"), (("--tag", "x", "--tag", RULE), "a"), (("--zone", "z1"), "ac"),
                           (("--meta", "k=2"), "c"), (("--version", "2"), "b"), (("--tag", "x", "--zone", "z1"), "a")):
            with self.subTest(flags):
                self.assertEqual(self.rendered(*flags), ids)
                found = json.loads(self.output("discover", "web", "-w", "json", *flags))["instances"]
                self.assertEqual("".join(one["id"] for one in found), ids)
        tags = self.rendered("--tag", RULE, each="[{{#tags}}{{json .}}{{^last}},{{/last}}{{/tags}}]")
        self.assertCountEqual(json.loads(tags), ["x", RULE])
        self.assertEqual(self.conclave("discover", "web", "--tag", "rule").wait(), 1)
        self.assertEqual(self.conclave("discover", "web", "--tag", "").wait(), 123)

    def test_a_host_is_drained_and_gets_its_former_overrides_back(self) -> None:
        self.do("override", "web", "c", "--weight", "5")
        for _ in range(2):
            self.do("override", "--host", "127.0.0.7")
        self.assertEqual(self.rendered(), "b")
        self.do("override", "--host", "127.0.0.7", "--clear")
        self.assertEqual(self.rendered(each="{{id}}={{weight}} "), "d=100 a=100 b=100 c=5 ")
        self.assertEqual(self.conclave("override", "--host", "127.0.0.8").wait(), 1)

    def test_a_host_drain_leaves_the_entry_of_an_election_alone(self) -> None:
        self.conclave("register", "cache", "127.0.0.9:5", "--check", "true", "--id", "leader")
        first = self.conclave("elect", "pg", "127.0.0.9:6", "--register", "pg")
        self.until("the leader", lambda: self.rendered("--service", "cache,pg") == "leaderleader")
        self.conclave("elect", "pg", "127.0.0.10:6", "--register", "pg")
        self.assertEqual(self.conclave("override", "--host", "127.0.0.9").wait(), 1)
        self.assertIn("cache leader\n", self.recent())
        self.assertIn("pg still gets requests here", self.recent())
        first.terminate()
        self.until("the next leader", lambda: self.rendered("--service", "pg", each="{{host}}") == "127.0.0.10")
        self.assertEqual(self.output("override", "--host", "127.0.0.10", "--weight", "5"), "")

    def test_a_host_drain_takes_out_missing_instances(self) -> None:
        keys = {name: f"+svc/api/{name}/instance" for name in "xyz"}
        for number, key in enumerate(keys.values()):
            self.do("put", key, f"address=127.0.1.{number + 1}:80")
        (self.folder / "ids").write_text("{{#service.api}}{{#available}}{{id}}{{/available}}{{/service.api}}")
        gateway = self.folder / "gateway"
        self.conclave("render", "ids", gateway)
        self.until("the instances", lambda: gateway.exists() and gateway.read_text() == "xyz")
        self.do("del", "+svc/api/", "--prefix")
        self.until("the report", lambda: keys["z"] in self.output("get", "+missing/", "--prefix"))
        self.assertEqual(self.output("override", "--host", "127.0.1.2"), "api y\n")
        self.until("the drain", lambda: gateway.read_text() == "xz")
        self.assertEqual(self.output("override", "--host", "127.0.1.2", "--clear"), "api y\n")

    def test_a_value_may_have_commas(self) -> None:
        values = {"peers=a,b": {"peers": "a,b"}, "a=1, 2,,3,b=4,": {"a": "1, 2,,3", "b": "4"},
                  r"dn=cn=x\,ou=y,e=": {"dn": "cn=x,ou=y", "e": ""}, r"a=x\,,,b=\y": {"a": "x,", "b": r"\y"}}
        for number, (text, metadata) in enumerate(values.items()):
            self.conclave("register", "api", f"127.0.0.1:{number + 1}", "--check", "true", "--meta", text)
            self.until(text, lambda text=text: self.conclave("discover", "api", "--meta", text).wait() == 0)
            [found] = json.loads(self.output("discover", "api", "--meta", text, "-w", "json"))["instances"]
            self.assertEqual(found["metadata"], metadata)
        for wrong in ("a=1", "--meta", "b"), ("b,a=1",):
            self.assertEqual(self.conclave("discover", "api", "--meta", *wrong).wait(), 123)

    def test_all_checks_must_pass(self) -> None:
        checks = ("--check", "test -e a,b", "--check", f"tcp://{self.endpoints}", "--check", "test -e c",
                  "--check-interval", "50ms", "--fall", "1")
        self.conclave("register", "new", "127.0.0.9:1", "--id", "x", *checks)
        self.conclave("elect", "e", "127.0.0.9:2", "--register", "new", "--stay", *checks)
        self.until("a failure", lambda: "new/x is not up yet: --check 1 of 3" in self.recent())
        files = self.folder / "a,b", self.folder / "c"
        for failing in files:
            for file in files:
                file.touch()
            self.until("both", lambda: self.rendered("--service", "new") == "leaderx")
            failing.unlink()
            self.until("neither", lambda: self.rendered("--service", "new") == "")
        for flag in "--check", "--check-installed":
            for lines in ("false", "true"), ("true", "false"):
                words = ("render", "template", "new", "--once", flag, lines[0], flag, lines[1])
                self.assertEqual((self.conclave(*words).wait(), (self.folder / "new").exists()), (1, False))
