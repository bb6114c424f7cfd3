"""Each command works with the rights that `--for` grants, and those are the rights that the manual lists."""
import json
import pathlib
import re
import shlex
import urllib.request

from rig import BIN, PEERS, Rig

MANUAL = (pathlib.Path(__file__).resolve().parents[3] / "docs/security.md").read_text()
TABLE = {command: cells for first, *cells in re.findall(r"^\| (`.*)\|(.*)\|(.*)\|(.*)\|$", MANUAL, re.M)
         for command in re.findall("`(.*?)`", first)}


class OnConclaved(Rig):
    program = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        self.start_store(self.program)
        self.users = 0
        self.do("put", "+svc/web/a/instance", "address=10.0.0.7:80\nstatus=up\n")
        self.do("put", "config/file", "copied")
        self.do("rollout", "start", "upgrades", "--limit", 5)
        self.do("user", "add", "root:secret")
        self.do("auth", "enable")

    def root(self, *words: object) -> str:
        return self.output("--user=root:secret", *words)

    def user_for(self, *commands: str) -> str:
        self.users += 1
        name = f"u{self.users}"
        self.root("user", "add", f"{name}:secret")
        self.root("role", "add", name)
        self.root("user", "grant-role", name, name)
        for command in commands:
            self.granted = self.root("role", "grant-permission", name, "--for", command)
        return f"--user={name}:secret"

    def answer(self, port: int, path: str, body: bytes | None = None) -> str:
        request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, {"fleet-lock-protocol": "true"})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
                return "OK " + answer.read().decode()
        except OSError:
            return ""

    def test_every_row_of_the_table(self) -> None:
        logins = {}
        for command, cells in TABLE.items():
            logins[command] = self.user_for(command)
            for right, cell in zip(("readwrite", "read", "write"), cells, strict=True):
                if "permits" not in cell:
                    self.assertCountEqual(re.findall(f"  {right} '(.*?)'", self.granted), re.findall("`(.*?)`", cell), command)

        def words(command: str, more: str = "") -> list[str]:
            return [logins.pop(command), *shlex.split(f"{command} {more}")]

        for command, more in {
                "lock deploy": "-- true", "elect db": "a -- true", "semaphore jobs": "--limit 1 -- true",
                "once report": "--every 1h -- true", "rollout run upgrades": "--state-dir state --drain -- true",
                "tasks add videos": "ID", "tasks show videos ID": "",
                "tasks work videos": f"--limit 1 --until-empty -- {BIN}/conclave checkpoint put 1",
                "tasks wait videos": "", "tasks list videos": "",
                "rollout status upgrades": "", "override web": "a --weight 5", "override --host 10.0.0.7": "--weight 7",
                "discover web": "", "services": "", "register web": "127.0.0.1:80 --check true --drain 0 -- sleep 1"}.items():
            self.do(*words(command, more))
        self.root("semaphore", "jobs", "--freeze", "--reason", "disks")
        operator = logins["silence add"].removeprefix("--user=").removesuffix(":secret")
        self.root("role", "grant-permission", operator, "read", "+sem/jobs/", "--prefix")
        for command, more in {"silence add": "semaphore jobs frozen --duration 1h --reason disks", "silence list": "",
                              "silence expire": "semaphore jobs frozen"}.items():
            self.do(*words(command, more))
        self.conclave(*words("elect db --register db", "127.0.0.1:5432 --stay"))
        self.until("the leader", lambda: "5432" in self.root("get", "--prefix", "+svc/db/"))
        self.assertIn("5432", self.output(*words("elect db --leader")))
        for command, more, file, text in (("render", "nginx-upstreams out", "out", "10.0.0.7"), ("mirror config/", "--to ./copy", "copy/file", "copied")):
            self.conclave(*words(command, more))
            self.until(command, (self.folder / file).exists)
            self.assertIn(text, (self.folder / file).read_text())
        reboot = json.dumps({"client_params": {"id": "h", "group": "upgrades"}}).encode()
        for command, path, body, text in (("catalog", "/v1/health/service/web", None, "10.0.0.7"),
                                          ("fleetlock --groups upgrades", "/v1/pre-reboot", reboot, "OK"),
                                          ("dns", "/health", None, "OK"), ("xds", "/health", None, "OK")):
            port = self.port()
            other = f"127.0.0.1:{self.port()} --listen-metrics" if path == "/health" else ""
            self.conclave(*words(command, f"--listen {other} 127.0.0.1:{port}"))
            self.until(command, lambda asked=(port, path, body), text=text: text in self.answer(*asked))
        self.root("put", "+svc/web/spare/instance", "address=10.0.0.8:80")
        self.do(*words("rollout start upgrades", "--version 2 --fleet 2 --keep-up web=1"))
        self.assertEqual(logins, {})
        self.assertNotRegex((self.folder / "log").read_text(), "(?m)^conclave.*permission denied")

    def test_an_observer_sees_only_a_promoted_leader(self) -> None:
        candidate, observer = self.user_for("elect db"), self.user_for("elect db --leader")
        self.conclave(candidate, "elect", "db", "a", "--on-leader", "touch begun; until [ -e go ]; do sleep 0.1; done", "--on-demote", "true")
        self.until("the promotion's start", (self.folder / "begun").exists)
        self.assertEqual(self.conclave(observer, "elect", "db", "--leader").wait(), 1)
        (self.folder / "go").touch()
        self.until("the leader", lambda: self.conclave(observer, "elect", "db", "--leader").wait() == 0)
        self.assertEqual(self.conclave(observer, "get", "+elect/db/s/roster").wait(), 1)

    def test_a_host_reaches_nothing_else(self) -> None:
        host = self.user_for("elect db --register db", "rollout run upgrades", "lock deploy", "elect other --leader")
        for line in ("rollout set upgrades --limit 9", "rollout start upgrades --version evil --fleet 1", "rollout hold upgrades x --force",
                     "del +rollout/upgrades/s/plan", "lock deploy2 -- true", "get --prefix +elect/other/", "get --prefix +elect/db2/",
                     "put +svc/web/x/instance x", "role add more"):
            self.log.truncate(0)
            self.assertEqual(self.conclave(host, *line.split()).wait(), 1, line)
            self.assertIn("permission denied", self.recent(), line)

    def test_status_shows_only_the_queues_that_a_user_may_read(self) -> None:
        for name in "ab":
            self.root("tasks", "pause", name)
        for commands, names in ((["lock a"], []), (["tasks list b"], ["b"]), (["tasks list"], ["a", "b"])):
            shown = json.loads(self.output(self.user_for(*commands), "status", "-w", "json"))
            self.assertEqual([one["name"] for one in shown["queues"]], names)

    def test_status_does_not_pass_for_a_user_who_may_read_nothing(self) -> None:
        self.assertEqual(self.start(BIN / "conclave", "--endpoints", self.endpoints, self.user_for(), "status", output="screen").wait(), 2)
        self.assertIn("this user may read no key", (self.folder / "screen").read_text())

    def test_a_grant_of_nothing_is_an_error(self) -> None:
        self.user_for()
        grant = "--user=root:secret", "role", "grant-permission", "u1"
        for command in "status", "console":
            self.assertEqual(self.conclave(*grant, "--for", command).wait(), 123, command)
            self.do(*grant, "--for", command, "--for", "lock deploy")

    def test_a_further_grant_takes_nothing_away(self) -> None:
        self.do(self.user_for("register web", "discover web"), "override", "web", "a", "--weight=5")

    def test_a_wrong_line_grants_nothing(self) -> None:
        self.user_for()
        for line in ("", "lock", "lock ''", "lock +elect", "elect +svc", "elect db --register", "lok x", "auth disable", "lock 'x\\"):
            self.assertEqual(self.conclave("--user=root:secret", "role", "grant-permission", "u1", "--for", "lock good", "--for", line).wait(), 123, line)
        self.assertNotIn("good", self.root("role", "get", "u1"))


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"
