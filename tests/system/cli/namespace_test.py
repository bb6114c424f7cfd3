"""Two namespaces with the same names, on one host and one cluster, share no key and no local file."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import urllib.request

from rig import BIN, PEERS, Process, Rig
from setup_test import SetupRig

A, B = "/team-a/", "/team-b/"
CONCLAVE = str(BIN / "conclave")
WAIT = "while ! test -e go; do sleep 0.05; done"


class NamespaceRig(Rig):
    program = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        self.members = self.start_store(self.program)

    def ask(self, *words: object, status: int = 0, text: str = "", **variables: str) -> str:
        """Returns both outputs. COMMAND finds `conclave` and the cluster, but has to be told the namespace."""
        environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "CONCLAVE_ENDPOINTS": self.endpoints, **variables}
        done = subprocess.run([CONCLAVE, *map(str, words)], cwd=self.folder, env=environment, input=text, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def inside(self, namespace: str, line: str, status: int = 0, text: str = "") -> str:
        return self.ask("--namespace", namespace, *shlex.split(line), status=status, text=text)

    def begin(self, namespace: str, line: str) -> Process:
        return self.conclave("--namespace", namespace, *shlex.split(line))

    def keys(self, *login: str) -> list[str]:
        return self.ask(*login, "get", "--prefix", "", "--keys-only").split()

    def await_file(self, name: str) -> str:
        path = self.folder / name
        self.until(name, lambda: path.exists() and path.read_text())
        return path.read_text()

    def page(self, port: int, path: str, body: object = None) -> str:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", data, method="PUT" if data else "GET")
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
                return "OK " + answer.read().decode()
        except OSError:
            return ""


class OnConclaved(NamespaceRig):
    def test_the_commands_for_keys_stay_inside(self) -> None:
        for outside in "/team-a", "/team-a0", "k", f"{B}k":
            self.ask("put", outside, "outside")
        lease = self.inside(A, "lease grant 600").split()[1]
        self.inside(A, f"put k inside --lease {lease}")
        self.assertIn("attached keys([k])", self.inside(A, f"lease timetolive {lease} --keys"))
        self.assertIn("SUCCESS", self.inside(A, "txn", text='value("k") = "inside"\n\nput t 1\n\n\n'))
        for line in "get --prefix ''", "get --from-key a":
            self.assertEqual(self.inside(A, line), "k\ninside\nt\n1\n")
        self.start(CONCLAVE, "--endpoints", self.endpoints, "--namespace", A, "watch", "--prefix", "", "--rev", 1, output="events")
        self.until("the events", lambda: (self.folder / "events").read_text() == "PUT\nk\ninside\nPUT\nt\n1\n")
        self.assertIn("--from-key ''", self.inside(A, "del --prefix ''", 123))
        self.assertEqual(self.ask("del", "--from-key", "", CONCLAVE_NAMESPACE=A), "2\n")
        self.assertEqual(self.keys(), ["/team-a", "/team-a0", f"{B}k", "k"])
        self.assertEqual(self.ask("--namespace", "", "get", "k", CONCLAVE_NAMESPACE=A), "k\noutside\n")

    def test_the_same_names_do_not_exclude_each_other(self) -> None:
        for line in ("lock x --timeout 0", "elect x me --timeout 0", "semaphore x --limit 1 --timeout 0", "once x --every 1h",
                     "semaphore p --limit 1 --id h --durable --pinned --state-dir state --timeout 0"):
            self.assertIn("both", self.inside(A, f"{line} -- conclave --namespace {B} {line} -- echo both"))
        self.inside(A, "lock x -- conclave lock x --timeout 0 -- true", 120)
        self.assertEqual({key[:len(A)] for key in self.keys()}, {A, B})

    def test_a_user_needs_no_right_outside(self) -> None:
        self.ask("role", "add", "team")
        lines = {"lock x": "-- true", "elect x2": "me -- true", "semaphore x": "--limit 1 -- true", "once x": "--every 1h -- true",
                 "rollout start x": "--limit 1", "rollout run x": "--state-dir state --drain -- true", "services": "",
                 "register x": "127.0.0.1:80 --check true --drain 0 -- true"}
        for line in lines:
            granted = self.inside(A, f"role grant-permission team --for '{line}'")
            self.assertEqual({key[:len(A)] for key in re.findall("'(.*?)'", granted)}, {A})
        for line in "user add root:top", "user add u:secret", "user grant-role u team", "auth enable":
            self.ask(*line.split())
        for line, more in lines.items():
            self.assertNotIn("denied", self.inside(A, f"--user u:secret {line} {more}"))
        self.inside(A, "--user u:secret endpoint health")
        seen = json.loads(self.inside(A, "--user u:secret lock x -- conclave --user u:secret status -w json"))
        self.assertEqual([[one["name"] for one in seen[part]] for part in ("locks", "semaphores")], [["x"], ["x"]])
        self.assertIn(f"'{A}+sem/'", seen["unknown"]["semaphores"])

        for line, text in ("lock y -- true", ""), ("get --from-key z", ""), ("txn", "\nput t 1\n\n\n"), ("del --from-key ''", ""):
            hint = self.inside(A, f"--user u:secret {line}", 1, text).split(" needs: conclave ")[1]
            self.assertRegex(hint, f"^role grant-permission ROLE read(write)? '{A}(y/|z|t|)'")
            self.ask("--user=root:top", *shlex.split(hint.replace("ROLE", "team")))
            self.inside(A, f"--user u:secret {line}", 0, text)
        self.assertTrue(json.loads(self.inside(A, "--user u:secret status -w json"))["sees_all_keys"])
        for namespace in "", B:
            self.inside(namespace, "--user u:secret get zz", 1)

    def test_a_mirror_stays_in_its_namespace(self) -> None:
        lease = self.ask("lease", "grant", 600).split()[1]
        self.inside(A, f"put config/k a --lease {lease}")
        self.inside(B, f"put config/k b --lease {lease}")
        copy = f"mirror config/ --to {self.endpoints} --once"
        self.inside(A, "mirror config/ --to ./files --once")
        self.assertIn(f"a copy of {A}config/", self.inside(B, "mirror config/ --to ./files --once", 1))
        self.inside(A, f"{copy} --dest-prefix saved/")
        self.assertIn(f"{A}saved/k", self.keys())
        self.assertEqual([key for key in self.keys() if not key.startswith("/")], [])

        for prefixes in "''", "config/ --dest-prefix ''":
            self.assertIn("the prefix is empty", self.inside(A, f"mirror {prefixes} --to {self.endpoints} --replace --once", 123))
        self.assertIn("copied again", self.inside(A, f"mirror '' --to {self.endpoints} --dest-prefix d/", 123))
        # Otherwise one mirror would keep the copies of another alive after that has ended.
        for namespace in A, B:
            self.begin(namespace, f"mirror config/ --to {self.endpoints} --dest-prefix live/")
            self.until("the copy", lambda key=f"{namespace}live/k": key in self.keys())
        leases = {json.loads(self.inside(one, "get live/k -w json"))["kvs"][0]["lease"] for one in (A, B)}
        self.assertEqual(len(leases), 2)

    def test_a_mirror_of_the_whole_store_keeps_the_leases_of_recipes(self) -> None:
        self.begin(A, "register web 127.0.0.1:80 --check true")
        self.begin(A, f"semaphore jobs --limit 1 -- sh -c 'echo yes > holds; {WAIT}'")
        self.await_file("holds")
        self.until("the instance", lambda: any("+seen:" in key for key in self.keys()))

        def leased() -> list[str]:
            return [one["key"] for one in json.loads(self.ask("get", "--prefix", A, "-w", "json"))["kvs"] if one.get("lease")]

        source, originals = self.endpoints, leased()
        self.start_store(self.program)
        self.ask("mirror", "", "--endpoints", source, "--to", self.endpoints, "--once")
        self.assertGreater(len(originals), 1)
        self.assertEqual(leased(), originals)


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"


class OneHost(NamespaceRig):
    def test_commands_and_hooks_inherit_the_flags(self) -> None:
        note = "echo $CONCLAVE_NAMESPACE $CONCLAVE_AUTO_SYNC_INTERVAL >"
        self.inside(A, "put k v")
        self.inside(A, "rollout start up --limit 1")
        for name, line in {"lock": "lock x -- sh -c {}", "once": "once x --every 1h -- sh -c {}", "hook": "elect e me --on-leader {}",
                           "check": "register web 127.0.0.1:80 --check {}", "watch": "watch k --rev 1 -- sh -c {}",
                           "until": "rollout run up --state-dir state --until {} -- true"}.items():
            self.begin(A, "--auto-sync-interval 1m " + line.format(shlex.quote(note + name)))
            self.assertEqual(self.await_file(name), f"{A} 1m\n")

    def test_a_namespace_that_only_looks_right_is_refused(self) -> None:
        self.assertIn("CONCLAVE_NAMESPACE must not", self.ask("lock", "x", "--", "true", status=123, CONCLAVE_NAMESPACE=A + " "))

    def test_the_files_namespace_is_never_dropped_unasked(self) -> None:
        (self.folder / "settings").write_text(f"CONCLAVE_ENDPOINTS={self.endpoints}\nCONCLAVE_NAMESPACE={A}\n")

        def said(line: str, status: int = 0) -> str:
            return self.ask(*shlex.split(line), status=status, CONCLAVE_SETTINGS_FILE="settings", CONCLAVE_ENDPOINTS="")

        there = f"--endpoints {self.endpoints}"
        self.assertEqual(said("lock x -- sh -c 'cd / && conclave put k v'"), "OK\n")
        for line in "put dropped v", "lock x -- true":
            self.assertRegex(said(f"{there} {line}", 123), f"settings:2. is {A}, but giving endpoints")
        said("--namespace '' lock x -- conclave put child v")
        said(f"{there} --namespace '' lock x -- conclave lock y -- conclave put grandchild v")
        said(f"--namespace '' lock x -- conclave --namespace {B} lock y -- conclave put k v")
        self.assertEqual(self.keys(), [f"{A}k", f"{B}k", "child", "grandchild"])
        for line in "member list", "user list", "snapshot save backup":
            said(f"{there} {line}")

    def test_a_bare_namespace_must_be_chosen(self) -> None:
        self.inside("/app2/", "put k v")
        self.assertIn("--bare-namespace", self.inside("/app", "del --from-key ''", 123))
        self.inside("/app", "--bare-namespace semaphore s --limit 1 --id h -- sh -c 'conclave checkpoint put a && conclave put k v'")
        self.assertLessEqual({"/app2/k", "/appk"}, set(self.keys()))
        self.inside("/app", "--bare-namespace put job/stray v")
        advice = re.search("free them with: (conclave .*)", self.inside("/app", "--bare-namespace lock --list job"))
        self.ask("lock", "paste", "--", "sh", "-c", advice[1])
        self.assertNotIn("/appjob/stray", self.keys())

    def test_a_checkpoint_stays_with_its_permit(self) -> None:
        for name, flags in ("s", ""), ("p", "--durable --pinned --state-dir state"):
            run = f"semaphore {name} --limit 1 --id h {flags} --"
            self.inside(A, f"{run} conclave --namespace {B} lock x -- sh -c 'conclave checkpoint put half && exit 7'", 7)
            self.assertNotIn("half", self.inside(B, f"{run} conclave checkpoint get"))
            self.assertIn("half", self.inside(A, f"{run} conclave checkpoint get"))

    def test_a_host_installs_the_version_of_each_namespace(self) -> None:
        run = "rollout run up --id h --state-dir state --timeout 0 --"
        for namespace in A, B, "":
            self.inside(namespace, "rollout start up --version 1 --fleet 1")
        self.assertIn("all ran", self.inside(A, f"{run} conclave --namespace {B} {run} conclave --namespace '' {run} echo all ran"))
        records = list((self.folder / "state").rglob("*.run"))
        self.assertEqual(len({one.name for one in records}), 1)
        self.assertEqual(sorted(one.parent.name[:16] for one in records), ["namespace-team-a", "namespace-team-b", "state"])
        self.assertEqual((self.folder / "state").stat().st_mode & 0o777, 0o700)

    def test_a_run_in_another_namespace_does_not_pass_for_the_enclosing_one(self) -> None:
        for namespace, plan in (A, "up"), (B, "up"), (B, "reboots"):
            self.inside(namespace, f"rollout start {plan} --limit 1")
        host = "--id h --state-dir state"
        self.begin(B, f"rollout run up {host} -- sh -c 'echo yes > works; {WAIT}'")
        self.await_file("works")
        reboot = f"conclave --namespace {B} rollout run reboots {host} --reboot --timeout 0 -- touch rebooted"
        self.assertIn("holds a permit of the rollout up", self.inside(A, f"rollout run up {host} -- sh -c '{reboot}; true'"))
        self.assertFalse((self.folder / "rebooted").exists())

    def test_a_candidate_does_not_take_over_the_demotion_of_its_namesake(self) -> None:
        for namespace, name in (A, "a"), (B, "b"):
            hooks = f"--on-leader 'echo yes > {name}.leads' --on-demote 'echo yes > {name}.demotes; {WAIT}'"
            candidate = self.begin(namespace, f"elect db me --ttl 10m {hooks}")
            self.await_file(f"{name}.leads")
            if namespace == A:
                candidate.kill()
                self.await_file("a.demotes")
        self.assertFalse((self.folder / "b.demotes").exists())

    def test_a_gateway_starts_with_the_copy_of_its_own_namespace(self) -> None:
        def catalog(namespace: str) -> tuple[Process, int]:
            port = self.port()
            return self.begin(namespace, f"catalog --listen 127.0.0.1:{port} --copy saved"), port

        for count, (namespace, service) in enumerate(((A, "web-a"), (B, "web-b"), ("", "web")), 1):
            self.inside(namespace, f"put +svc/{service}/1/instance address=10.0.0.7:80")
            process, _ = catalog(namespace)
            self.until("the copy", lambda count=count: len(list(self.folder.glob("saved*"))) == count)
            process.terminate()
            process.wait()
        self.assertTrue((self.folder / "saved").exists())
        for member in self.members.values():
            member.kill()
        for namespace, service in (A, "web-a"), (B, "web-b"):
            _, port = catalog(namespace)
            self.until("the services", lambda port=port: "web" in self.page(port, "/v1/catalog/services"))
            self.assertEqual(re.findall(r"web[-\w]*", self.page(port, "/v1/catalog/services")), [service])

    def test_two_agents_may_share_a_directory(self) -> None:
        for namespace, service in (A, "web-a"), (B, "web-b"):
            port = self.port()
            self.begin(namespace, f"catalog --listen 127.0.0.1:{port} --agent agent")
            body = {"Name": service, "Address": "10.0.0.7", "Port": 80}
            self.until("the agent", lambda port=port, body=body: self.page(port, "/v1/agent/service/register", body))
            self.until("the instance", lambda start=f"{namespace}+svc/{service}/": any(key.startswith(start) for key in self.keys()))
            self.assertEqual(set(re.findall(r"web-\w", self.page(port, "/v1/agent/services"))), {service})

    def test_status_and_the_console_name_the_namespace(self) -> None:
        self.assertEqual(self.inside(A, "status").splitlines()[0], f"Cluster: healthy; namespace {A}")
        self.assertEqual(json.loads(self.inside(A, "status -w json"))["namespace"], A)
        self.assertNotIn("namespace", self.ask("status") + self.ask("status", "-w", "json"))
        port = self.port()
        self.begin(A, f"console --listen 127.0.0.1:{port}")
        self.until("the console", lambda: self.page(port, "/api/page?view=overview"))
        frame = json.loads(self.page(port, "/api/page?view=overview")[3:])["frame"]
        self.assertEqual(frame["namespace"], A)

    def test_an_advised_command_acts_on_the_same_namespace(self) -> None:
        namespace = "it's $HOME/"
        self.inside(namespace, "rollout start up --version 1 --fleet 1")
        run = "rollout run up --id h --state-dir state --timeout 0 --"
        self.inside(namespace, f"{run} false", 1)
        flag = "conclave --namespace 'it'\\''s $HOME/' rollout "
        findings = [one["text"] for one in json.loads(self.inside(namespace, "status -w json", 2))["attention"]]
        self.assertIn(flag, self.inside(namespace, "status", 2))
        [advised] = {text[text.index(flag):] for text in findings if flag + "retry" in text}
        self.ask(*shlex.split(advised)[1:])
        self.assertEqual(json.loads(self.inside(namespace, "rollout status up -w json"))["failed"], 0)

    def paste(self, lead: str, output: str) -> None:
        """Gives the rest of the line after `lead` to a shell that has another namespace."""
        found = re.search(f"{lead} (conclave .*)", output)
        assert found, output
        self.ask("lock", "paste", "--", "sh", "-c", found[1], CONCLAVE_NAMESPACE=B)

    def test_a_pasted_command_deletes_only_the_stray_key(self) -> None:
        for namespace, lock in (A, "job"), ("it's $HOME/", "a b"), ("-n/", "-x"), ("", "job"):
            key = f"{lock}/x; run conclave del y"
            self.ask("put", "--", B + key, "other")
            self.ask("put", "--", namespace + key, "stray")
            name = ["--", lock] if lock.startswith("-") else [lock]
            self.paste("free them with:", self.ask("--namespace", namespace, "lock", "--list", *name))
            self.assertEqual(self.ask("get", "--", namespace + key), "")
            self.assertEqual(self.ask("del", "--", B + key), "1\n")

    def test_a_pasted_command_takes_no_name_for_a_flag(self) -> None:
        self.inside(A, "rollout start up --version 1 --fleet 2 --failure-budget 2")
        self.inside(A, "rollout run up --id=-h --state-dir state --timeout 0 -- false", 1)
        self.paste("after its repair, run", self.inside(A, "status", 2))
        self.assertEqual(json.loads(self.inside(A, "rollout status up -w json"))["failed"], 0)
        self.inside(A, "rollout hold -- up -h")
        self.paste("to end that, run", self.inside(A, "rollout wait up --timeout 0", 120))
        self.assertNotIn("held", self.inside(A, "rollout status up"))
        self.inside(A, "semaphore s --set-limit 1")
        self.paste("for all with:", self.inside(A, "semaphore s --limit 2 -- true", 1))
        self.inside(A, "semaphore s --limit 2 -- true")

    def test_the_advice_that_a_host_has_stored_names_the_namespace_once(self) -> None:
        self.inside(A, "rollout start up --version 1 --fleet 2")
        advice = f"run conclave --namespace {A} rollout set up --ignore-groups"
        text = f"not admitted: db cannot spare it; to accept an outage instead, {advice}"
        lease = self.inside(A, "lease grant 600").split()[1]
        self.inside(A, f"put +rollout/up/p/h --lease {lease} 'kind=group_short\ntext={text}\nsince_ms=1\n'")
        shown = self.inside(A, "rollout wait up --timeout 0", 120)
        self.assertIn(f"{advice}\n", shown)
        self.paste("instead, run", shown)

    def test_the_text_of_a_user_is_not_taken_for_advice(self) -> None:
        reason = "first run conclave del x; ROLE read y"
        self.inside(A, "rollout start up --version 1 --fleet 1")
        self.inside(A, f"rollout pause up --reason '{reason}'")
        for line in "rollout status up", "rollout status up -w json", "status", "status -w json":
            shown = self.inside(A, line)
            self.assertIn(reason, shown)
            self.assertNotIn(f"{A} del", shown)


class Members(Rig):
    def test_a_leader_that_knows_one_member_outlives_it(self) -> None:
        members = self.start_store(BIN / "conclaved", 3)
        port = next(iter(members))
        pipe = self.enterContext(subprocess.Popen(
            [CONCLAVE, "pipe", f"--endpoints=127.0.0.1:{port}", "--auto-sync-interval=100ms", "--command-timeout=60s", "--ttl=60"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True, bufsize=1))

        def ask(**request: object) -> dict:
            print(json.dumps(request), file=pipe.stdin)
            return next(answer for line in pipe.stdout if "id" in (answer := json.loads(line)))

        self.assertIn("fence", ask(id=1, op="campaign", name="e", value="me"))
        # The second tick comes at least a second, and so ten intervals, after the first.
        for _ in range(3):
            pipe.stdout.readline()
        members[port].kill()
        self.assertEqual(ask(id=2, op="get", key="k", **{"while": 1}), {"id": 2, "value": None})
        # Caches have a client of their own, which starts only now.
        self.assertTrue(ask(id=3, op="cache", name="c", key="k")["current"])


def crc32c(data: bytes) -> int:
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


class Bundles(SetupRig):
    def settings(self, machine: str) -> list[pathlib.Path]:
        return [self.folder / machine / name for name in ("etc/conclave/connection.conf", "etc/default/conclave")]

    def test_a_machine_keeps_the_namespace_of_its_bundle(self) -> None:
        self.make_site()
        self.assertIn(f"'{A}deploy/'", self.run_line(f"conclave setup client web --namespace {A} --for 'lock deploy'"))
        self.assertIn(f"'{A}+sem/s/'", self.run_line("conclave setup client web --for 'semaphore s'"))
        self.assertIn(f"'{B}x/'", self.run_line(f"conclave setup client web --for 'lock x --namespace {B}'"))
        self.assertIn("would move", self.run_line(f"conclave setup client web --namespace {B}", 1))
        self.assertIn(f"use the namespace {A}", self.run_line(f"CONCLAVE_NAMESPACE={B} conclave setup client web"))
        self.assertIn("accepts web", self.install("web", flags="--force"))
        for path in self.settings("web"):
            self.assertIn(f"CONCLAVE_NAMESPACE={A}\n", path.read_text())
        self.run_line(f"conclave lock deploy -- conclave semaphore s --limit 1 -- conclave --namespace {B} lock x -- true", machine="web")
        self.assertIn("permission denied", self.run_line("conclave --namespace '' lock deploy --detach --ttl 60", 1, "web"))

        self.assertIn("would move", self.run_line(f"conclave setup client app --namespace {A} --for 'lock deploy'"))
        self.assertIn("would move", self.install("app", status=1))
        self.settings("app")[0].unlink()
        self.assertIn("would move", self.install("app", status=1))

        self.run_line("conclave setup client web --namespace '' --for 'lock other'")
        self.assertIn("would move", self.install("web", status=1))
        self.install("web", flags="--force")
        self.run_line("conclave lock other -- true", machine="web")

    def test_a_bundle_turns_learning_on_unless_the_operator_has_chosen(self) -> None:
        self.make_site()
        for path in self.settings("app"):
            self.assertIn("CONCLAVE_AUTO_SYNC_INTERVAL=30s\n", path.read_text())
            self.assertNotIn("NAMESPACE", path.read_text().replace(str(self.folder), ""))
            path.write_text(path.read_text().replace("INTERVAL=30s", "INTERVAL=0"))
        self.assertIn("Nothing to do", self.install("app"))

    def learns_members(self, machine: str) -> list[bool]:
        """Installs the bundle of app there, and tells the choice in each of the two files."""
        self.install("app", machine, flags="--force")
        return ["AUTO_SYNC" in path.read_text() for path in self.settings(machine)]

    def test_a_renewed_bundle_asks_for_learning_only_if_the_former_one_did(self) -> None:
        self.make_site()
        self.run_line("conclave setup client app")
        self.assertEqual(self.learns_members("first"), [True, True])

        bundle = self.folder / "conclave-ca/app.bundle"
        fields = bundle.read_text().split("\n", 1)[1].replace("auto_sync=1\n", "")
        bundle.write_text(f"conclave bundle 1 {crc32c(fields.encode()):x}\n{fields}")
        self.assertIn("nothing to do", self.run_line("conclave setup client app --if-needed"))
        for number, flags in enumerate(("--if-needed", "", "--for 'lock other'")):
            self.run_line(f"conclave setup client app {flags}")
            self.assertEqual(self.learns_members(f"other-{number}"), [False, False], flags)

    def test_a_renewal_leaves_learning_as_the_machine_has_it(self) -> None:
        self.make_site()
        for_units = self.settings("app")[1]
        for_units.write_text(for_units.read_text().replace("CONCLAVE_AUTO_SYNC_INTERVAL=30s\n", ""))
        (self.folder / "conclave-ca/app.bundle").unlink()
        self.run_line("conclave setup client app")
        self.assertEqual(self.learns_members("app"), [True, False])
