"""Status reports nothing that it could not see, and keeps silent about nothing that it could."""
import json
import pathlib
import subprocess
from typing import Any

from console_rig import ConsoleRig, ask, fields
from rig import BIN, PEERS, Process, Rig

# The roles of docs/security.md and docs/production.md.
ROLES = {
    "locker": ["readwrite deploy/ --prefix"],
    "candidate": ["readwrite db/ --prefix"],
    "database": [f"readwrite {prefix} --prefix" for prefix in ["db/", "+elect/db/", "+svc/db/", "+svc/db-replica/"]],
    "operator": ["readwrite +rollout/os/ --prefix"],
    "host": ["read +rollout/os/ --prefix", "write +rollout/os/e +rollout/os/s/p", "write +rollout/os/s/q +rollout/os/x",
             "write +rollout/os/z/ --prefix", "read +svc/ --prefix"],
    "web-operator": ["readwrite +rollout/os/ --prefix", "read +svc/web/ --prefix"],
    "backups": ["readwrite +sem/backups/ --prefix", "readwrite +once/report/ --prefix"],
    "instance": ["readwrite +svc/web/a/ --prefix", "read +elect/ --prefix"],
}


class StatusRig(Rig):
    program: pathlib.Path = BIN / "conclaved"

    def run_conclave(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([BIN / "conclave", *map(str, self.with_endpoints(words))], cwd=self.folder,
                              capture_output=True, text=True, timeout=120, check=False)

    def status(self, *flags: object) -> Any:
        ended = self.run_conclave("status", "-w", "json", *flags)
        self.assertTrue(ended.stdout, ended.stderr)
        return json.loads(ended.stdout)

    def findings(self, *flags: object) -> dict[str, str]:
        """The texts, by "!name kind" for a problem and "name kind" for a notice."""
        return {f"{'!' * one['problem']}{one['name']} {one['kind']}": one["text"] for one in self.status(*flags)["attention"]}


class Roles(StatusRig):
    def setUp(self) -> None:
        super().setUp()
        key = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650"
        lines = [f"{key} -subj /CN=ca -keyout ca.key -out ca.pem"] + [
            f"{key} -subj /CN={name} -CA ca.pem -CAkey ca.key -keyout {name}.key -out {name}.pem "
            "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE" for name in ["nobody", "root", *ROLES]]
        for line in lines:
            self.assertEqual(self.start("/usr/bin/openssl", *line.split()).wait(), 0, self.recent())
        self.endpoints = f"https://127.0.0.1:{self.port()}"
        self.start(self.program, "--listen-client-urls", self.endpoints, "--advertise-client-urls", self.endpoints,
                   "--listen-peer-urls", f"http://127.0.0.1:{self.port()}", "--cert-file", "nobody.pem", "--key-file", "nobody.key",
                   "--client-cert-auth", "--trusted-ca-file", "ca.pem", "--bcrypt-cost", 4)
        self.root = self.certificate("root")
        self.until("a store", lambda: self.conclave(*self.root, "get", "x").wait() == 0)
        lines = ["user add root:secret", "lock deploy --detach --ttl 600", "semaphore backups --set-limit 1",
                 "semaphore backups --freeze", "once report --every 1h -- true",
                 *(f"put +svc/web/{name}/instance address={name}:80" for name in "abc"),
                 "rollout start os --version 1 --fleet 3 --keep-up web=2", "rollout start other"]
        for name, grants in ROLES.items():
            lines += [f"user add {name}:secret", f"role add {name}", f"user grant-role {name} {name}"]
            lines += [f"role grant-permission {name} {grant}" for grant in grants]
        for line in [*lines, "auth enable"]:
            self.do(*self.root, *line.split())
        for name, status in [("a", "up"), ("b", "up"), ("c", "down")]:
            self.do(*self.root, "put", f"+svc/web/{name}/instance", fields(address=f"{name}:80", status=status))
        self.conclave(*self.root, "elect", "db", "10.0.0.7:5432", "--stay", "--on-leader", "true", "--on-demote", "true",
                      "--register", "db", "--ttl", 60)
        self.conclave(*self.root, "rollout", "run", "os", "--id", "a", "--state-dir", "a", "--drain-host", "a", "--", "true")
        self.until("a leader and a waiting host", lambda: (shown := self.status(*self.root))["rollouts"][0]["waiting"] == 1
                   and [one["name"] for one in shown["services"]] == ["db", "web"])

    def certificate(self, name: str) -> list[str]:
        return ["--cacert", "ca.pem", "--cert", f"{name}.pem", "--key", f"{name}.key"]

    def test_each_role_is_told_what_it_can_see_and_which_right_it_lacks(self) -> None:
        expecting = ["--expect-elections", "db", "--expect-services", "web"]
        hidden = {"!db unknown": "may not read 'db/'", "!web unknown": "may not read '+svc/web/'"}
        expected: dict[str, tuple[list[str], dict[str, str]]] = {
            "locker": (["deploy"], hidden),
            "candidate": (["db"], {"!web unknown": "'+svc/web/'", "db unknown": "may not read '+elect/db/'"}),
            "database": (["db", "db"], {"!web unknown": "'+svc/web/'"}),
            "operator": (["os"], {**hidden, "os unknown": "may not read '+svc/web/'"}),
            "host": (["os", "db", "web"], {"!db unknown": "'db/'", "!os blocked": "web/c is down", "web down": "1 of 3"}),
            "backups": (["backups", "report"], {**hidden, "!backups frozen": "frozen"}),
            "instance": ([], {**hidden, "!web unknown": "may not read all of '+svc/web/'"}),
        }
        for name, (items, texts) in expected.items():
            for login in [self.certificate(name), [*self.certificate("nobody"), "--user", f"{name}:secret"]]:
                with self.subTest(login=login):
                    shown = self.status(*login)
                    sections = ["locks", "elections", "semaphores", "rollouts", "jobs", "services"]
                    self.assertEqual([one["name"] for section in sections for one in shown[section]], items)
                    found = self.findings(*login, *expecting)
                    self.assertEqual(found.keys(), texts.keys())
                    for kind, text in texts.items():
                        self.assertIn(text, found[kind])
                    self.assertNotRegex(self.run_conclave(*login, "status").stdout, ": none|no leader|attention\n")
        operator = self.certificate("operator")
        self.assertIn("keep-up web=2; unknown", self.output(*operator, "rollout", "status", "os"))
        listed = self.run_conclave(*operator, "rollout", "status")
        self.assertEqual((listed.returncode, listed.stdout), (0, "os 1: 0 of 3 done, 1 waiting\n"))
        self.assertIn("read '+rollout/'", listed.stderr)
        self.assertIn("--prefixes leaves out '+svc/web/'", self.findings(*self.root, "--prefixes", "+rollout/")["os unknown"])

    def test_the_commands_of_a_rollout_say_what_they_cannot_see(self) -> None:
        # This host has no instance of web. Only a reader of all services can know that it has none at all.
        self.do(*self.root, "rollout", "pause", "os")
        self.conclave(*self.root, "rollout", "run", "os", "--id", "y", "--state-dir", "y", "--drain-host", "y", "--", "true")
        self.until("a second host", lambda: self.status(*self.root)["rollouts"][0]["waiting"] == 2)
        for name, unreadable, waits, shows in [
                ("operator", ["web"], "may not read that service ('+svc/web/')", "keep-up web=2; unknown"),
                ("web-operator", [], "paused", "at y is unknown, because this user may not read all of '+svc/'"),
                ("host", [], "y is exempt from --keep-up", "no instance has an address at y")]:
            for login in [self.certificate(name), [*self.certificate("nobody"), "--user", f"{name}:secret"]]:
                with self.subTest(login=login):
                    self.assertIn(shows, self.output(*login, "rollout", "status", "os"))
                    shown = json.loads(self.output(*login, "rollout", "status", "os", "-w", "json"))
                    self.assertEqual(shown["unreadable_services"], unreadable)
                    self.assertIn(waits, self.run_conclave(*login, "rollout", "wait", "os", "--timeout", 0).stderr)
                    self.assertEqual("!os uncovered" in self.findings(*login), name == "host")


class Namespaces(ConsoleRig):
    def notes(self, *flags: object) -> list[str]:
        code, shown = self.status(*flags)
        self.assertEqual(code, 0)
        return [one["text"].split(": ")[1] for one in shown["attention"] if one["kind"] == "namespaces"]

    def test_a_note_names_them_also_behind_much_data(self) -> None:
        self.put_all({f"{folder}{number}": "" for folder in ("/a/", "/prod/data/", "flat") for number in range(2500)})
        self.put_all({"/phones/+49/1": ""})
        self.assertEqual(self.notes(), [])
        for namespace in "/prod/", "test-":
            self.do("--namespace", namespace, "semaphore", "backups", "--set-limit", 1)
            self.do("--namespace", namespace, "semaphore", "backups", "--freeze")
        self.assertEqual(self.notes(), ["/prod/, test-"])
        self.assertEqual(self.notes("--prefixes", "+sem/"), [])

    def test_a_user_hears_only_of_those_that_it_may_read(self) -> None:
        for namespace in "/prod/", "/test/":
            self.do("--namespace", namespace, "semaphore", "backups", "--set-limit", 1)
        for line in ["user add root:secret", "user add ann:secret", "role add ops", "user grant-role ann ops",
                     "role grant-permission ops read /test/ --prefix", "auth enable"]:
            self.do(*line.split())
        self.assertEqual(self.notes("--user", "ann:secret"), ["/test/"])
        self.assertEqual(self.notes("--user", "ann:secret", "--namespace", "/test/"), [])


class Rollouts(StatusRig):
    def setUp(self) -> None:
        super().setUp()
        (self.member,) = self.start_store(self.program).values()

    def register(self, name: str, *flags: object) -> Process:
        instance = self.conclave("register", "web", f"{name}:80", "--id", name, *(flags if "--check" in flags else ("--check", "true", *flags)))
        self.until(name, lambda: f"{name}:80" in self.run_conclave("discover", "web", "-w", "addr").stdout)
        return instance

    def console_shows(self, query: str, text: str) -> None:
        port = self.port()
        self.conclave("console", "--listen", f"127.0.0.1:{port}")
        self.until(text, lambda: text in ask(port, f"/api/page?view={query}")[1])

    def test_a_crashed_instance_that_blocks_a_rollout_is_named(self) -> None:
        instances = [self.register(name, "--ttl", 2 if name == "c" else 60) for name in "abc"]
        # An instance can be reported as lost only after it has written this record, which follows its registration.
        self.until("its presence record", lambda: "size=3" in self.output("get", "--prefix", "+svc/web/+seen:c"))
        instances[2].kill()
        self.until("its end", lambda: "c:80" not in self.output("discover", "web"))
        self.do("rollout", "start", "os", "--version", 1, "--fleet", 3, "--keep-up", "web=2")
        blocked = "is blocked by keep-up web=2: only 1 instance would stay up; web/c is gone"
        self.until("the loss", lambda: "!web lost" in self.findings())
        lost = "has lost c on c; to forget an instance: conclave override web c --clear"
        self.assertEqual(self.findings(), {"!os blocked": blocked, "!web lost": lost})
        self.console_shows("service&name=web", lost)
        self.assertIn(blocked, self.run_conclave("rollout", "wait", "os", "--timeout", 0).stderr)
        self.console_shows("overview", blocked)
        self.register("c")
        self.assertEqual(self.findings(), {})

    def test_a_minimum_that_is_too_high_is_a_problem_once_a_host_has_asked(self) -> None:
        for name in "ab":
            self.do("put", f"+svc/web/{name}/instance", fields(address=f"{name}:80"))
        blocked = "keep-up web=2: only 1 instance would stay up"
        self.assertIn(blocked, self.output("rollout", "start", "os", "--version", 1, "--fleet", 3, "--keep-up", "web=2"))
        self.assertEqual(self.findings(), {"os blocked": f"is blocked by {blocked}"})
        run = self.run_conclave("rollout", "run", "os", "--id", "a", "--state-dir", "a", "--drain-host", "a", "--timeout", 0, "--", "true")
        self.assertEqual((run.returncode, self.findings()), (120, {"!os blocked": f"is blocked by {blocked}"}))

    def test_a_host_that_a_later_deadline_does_not_bind_is_named(self) -> None:
        self.do("rollout", "start", "os")
        self.do("rollout", "run", "os", "--id", "a", "--state-dir", "a", "--reboot", "--", "true")
        self.assertNotIn("deadline", self.output("rollout", "status", "os"))
        self.do("rollout", "set", "os", "--deadline", "1h")
        self.assertRegex(self.output("rollout", "status", "os"), "running  a, .*: it was admitted without a deadline")

    def test_a_watch_reports_the_warning_of_a_success(self) -> None:
        self.do("rollout", "start", "os", "--version", 1)
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "rollout", "watch", "os", output="events")
        self.until("the watch", lambda: "watching os" in self.recent())
        self.do("rollout", "run", "os", "--id", "a", "--state-dir", "a", "--", "sh", "-c",
                "(sleep 3; exec sh -c 'kill $$') &")
        events = self.folder / "events"
        self.until("its success", lambda: "success" in events.read_text())
        self.assertRegex(events.read_text(), "^os 1: start a\nos 1: success a: it warns that .* were terminated: .*\n$")

    def test_the_reason_for_a_failing_check_is_shown(self) -> None:
        (self.folder / "code").write_text("0")
        self.register("a", "--check", "exit $(cat code)", "--check-interval", "50ms")
        (self.folder / "code").write_text("7")
        reason = "the check has ended with 7"
        self.until("the reason", lambda: reason in self.output("discover", "web"))
        self.assertEqual(json.loads(self.output("discover", "web", "-w", "json"))["instances"][0]["check_failure"], reason)
        self.assertIn(f"a: {reason}", self.findings()["!web no_instance"])
        self.console_shows("service&name=web", f'"check_failure":"{reason}"')
        (self.folder / "code").write_text("0")
        self.until("no reason", lambda: "check" not in self.output("discover", "web"))

    def test_a_watch_says_when_it_cannot_see(self) -> None:
        self.do("rollout", "start", "os")
        self.conclave("rollout", "watch", "os")
        self.until("the watch", lambda: "watching os" in self.recent())
        self.member.kill()
        self.member.wait()
        self.until("the outage", lambda: "waiting for the cluster" in self.recent())
        self.start(*self.member.args)
        self.until("its end", lambda: "watching os again" in (self.folder / "log").read_text())

    def test_a_doubtful_list_is_refused_only_under_a_zone_limit(self) -> None:
        (self.folder / "hosts").write_text("host,zone\na,rack-1\nb,\nc,\n")
        for line, code in [("start os --version 1 --hosts hosts --zone-limit 1", 123), ("start os --version 1 --hosts hosts", 0)]:
            ended = self.run_conclave("rollout", *line.split())
            self.assertEqual((ended.returncode, "hosts: line 3: 'b' has no zone" in ended.stderr), (code, True))
        self.do("rollout", "set", "os", "--zone-limit", 1)
        self.assertEqual(self.run_conclave("rollout", "set", "os", "--hosts", "hosts").returncode, 123)

    def test_a_watch_that_may_only_read_reports_a_canary_that_dies_in_the_soak(self) -> None:
        for line in ["rollout start os --version 1 --fleet 2 --canary a --soak 3s --recheck --deadline 5s", "user add root:secret",
                     "user add ann:hidden", "role add reader", "user grant-role ann reader",
                     "role grant-permission reader read +rollout/os/ --prefix", "auth enable"]:
            self.do(*line.split())
        root, ann = ["--user", "root:secret"], ["--user", "ann:hidden"]
        self.start(BIN / "conclave", "--endpoints", self.endpoints, *ann, "rollout", "watch", "os", output="events")

        def events() -> list[str]:
            return [line.split()[2].rstrip(":") for line in (self.folder / "events").read_text().splitlines()]
        self.until("the watch", lambda: "watching os" in self.recent())
        canary = self.conclave(*root, "rollout", "run", "os", "--id", "a", "--state-dir", "a", "--until", "test ! -e checked && touch checked",
                               "--", "true")
        self.until("its success", lambda: "success" in events())
        canary.kill()
        waited = self.run_conclave(*ann, "rollout", "wait", "os")
        self.assertEqual(waited.returncode, 1)
        self.assertIn("the canary a has failed", waited.stdout)
        # Each process estimates the store's time by itself, and etcd tells it only in whole seconds.
        self.until("the findings", lambda: self.findings(*ann).keys() == {"!os stopped", "!os recheck_overdue"})
        self.until("the stop", lambda: "stop" in events())
        self.do(*root, "rollout", "pause", "os")
        self.until("the pause", lambda: "pause" in events())
        self.assertEqual(events(), ["start", "success", "failure", "stop", "pause"])


class Clusters(StatusRig):
    def test_endpoints_in_different_clusters_are_a_problem(self) -> None:
        endpoints = []
        for _ in range(2):
            self.start_store(self.program)
            self.do("user", "add", "root:secret")
            endpoints.append(self.endpoints)
        for login in [[], ["--user", "root:secret"]]:
            for endpoint in endpoints if login else []:
                self.do("--endpoints", endpoint, "auth", "enable")
            self.endpoints = ",".join(endpoints)
            with self.subTest(login=login):
                # If the first endpoint is slow, the second gives the list of members.
                either = "|".join(f"{one} is not in the same cluster as {other}" for one, other in (endpoints, endpoints[::-1]))
                self.assertRegex(self.findings(*login)["! split"], either)
                self.until("a refusal", lambda login=login: "in different clusters" in self.run_conclave(*login, "lock", "deploy", "--", "true").stderr)

    def test_a_dead_member_is_a_problem_for_a_user_without_rights(self) -> None:
        members = self.start_store(self.program, 3)
        for line in ["user add root:secret", "user add ann:hidden", "auth enable"]:
            self.do(*line.split())
        port, member = members.popitem()
        member.kill()
        self.until("the store", lambda: self.conclave("--user", "root:secret", "get", "x").wait() == 0)
        self.until("the problem", lambda: self.findings("--user", "ann:hidden").keys() == {f"!m{port} unreachable"})

    def test_members_that_each_continued_alone_are_a_problem(self) -> None:
        members = self.start_store(self.program, 2)
        self.assertEqual(self.findings(), {})
        self.assertEqual(self.findings("--endpoints", f"{self.endpoints},http://{self.endpoints.split(',')[0]}"), {})
        for member in members.values():
            member.kill()
            member.wait()
        for port, member in members.items():
            # etcd would exit if the other member could tell it of its removal.
            words = list(member.args)
            words[words.index("--listen-peer-urls") + 1] = f"http://127.0.0.1:{self.port()}"
            self.start(*words, "--force-new-cluster")
            self.until("a member", lambda port=port: ask(port, "/health")[0] == 200)
        self.assertIn("! split", self.findings())


class TwoSingleServers(StatusRig):
    def test_no_recipe_starts_its_command_while_two_clusters_answer(self) -> None:
        """The servers advertise the same peer URL, which is the default."""
        def is_refused(line: str) -> bool:
            (self.folder / "started").unlink(missing_ok=True)
            ended = self.run_conclave(*line.split(), "--", "touch", "started")
            return "nothing is acquired" in ended.stderr and not (self.folder / "started").exists()

        # An endpoint that is silent for 100 ms does not count, so a loaded machine gets three tries, each with a name of its own.
        names = "abc"
        ports = self.port(), self.port()
        servers = [self.start(BIN / "conclaved", "--data-dir", port, "--listen-client-urls", f"http://127.0.0.1:{port}",
                              "--listen-peer-urls", f"http://127.0.0.1:{self.port()}") for port in ports]
        for port in ports:
            self.endpoints = f"127.0.0.1:{port}"
            self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
            for name in names:
                self.do("rollout", "start", name, "--version", 1)
                self.do("tasks", "add", name, *range(100))
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in ports)
        for line in ("lock {}", "lock {} --shared", "elect {}-db me", "semaphore {} --limit 1",
                     "semaphore {0}-durable --limit 1 --durable --pinned --id run --state-dir pin-{0}", "once {}-job --every 1s",
                     "tasks work {} --until-empty", "rollout run {0} --state-dir host-{0}"):
            self.assertTrue(any(is_refused(line.format(name)) for name in names), line)
        servers[1].kill()
        servers[1].wait()
        self.do("lock", "a", "--", "true")


class RolesOnEtcd(Roles):
    program = PEERS / "etcd"


class RolloutsOnEtcd(Rollouts):
    program = PEERS / "etcd"


class ClustersOnEtcd(Clusters):
    program = PEERS / "etcd"


class RolesOnCurrentEtcd(Roles):
    program = PEERS / "etcd-3.7"


class ClustersOnCurrentEtcd(Clusters):
    program = PEERS / "etcd-3.7"
