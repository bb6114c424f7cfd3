"""On a cluster that `conclave setup` has made, whatever needs a password says so, and the cure that it names works."""
import json
import pathlib
import subprocess
import sys
from typing import Any

from rig import BIN, PEERS, Rig, get

CURE = "conclave user add NAME && conclave user grant-role NAME "
TLS = "--cacert conclave-ca/ca.pem --cert conclave-ca/root.pem --key conclave-ca/root.key"
KEY = {"key": "eA=="}


class OnStore(Rig):
    program: pathlib.Path

    def setUp(self) -> None:
        super().setUp()
        self.url = f"https://127.0.0.1:{self.port()}"
        self.shell(f"conclave setup cluster a={self.url.removeprefix('https://')} && conclave setup install conclave-ca/a.bundle --root a")
        self.start(self.program, "--listen-client-urls", self.url, "--advertise-client-urls", self.url, "--bcrypt-cost", 4,
                   "--listen-peer-urls", f"http://127.0.0.1:{self.port()}", "--client-cert-auth", "--trusted-ca-file", "conclave-ca/ca.pem",
                   "--cert-file", "a/etc/conclave/member.pem", "--key-file", "a/etc/conclave/member.key", "--cors", "https://other.example:8443")
        self.shell("conclave setup client app --for 'lock deploy' --command-timeout 60s")

    def shell(self, line: str, status: int = 0) -> subprocess.CompletedProcess[str]:
        variables = {"PATH": f"{BIN}:/usr/bin:/bin", "HOME": str(self.folder), "CONCLAVE_SETTINGS_FILE": "/dev/null"}
        done = subprocess.run(line, shell=True, cwd=self.folder, env=variables, text=True, capture_output=True, timeout=120, check=False)
        self.assertEqual(done.returncode, status, f"{line}\n{done.stderr}\n{self.recent()}")
        return done

    def admin(self, line: str, status: int = 0) -> subprocess.CompletedProcess[str]:
        return self.shell(f". conclave-ca/admin.env; export CONCLAVE_COMMAND_TIMEOUT=60s; {line}", status)

    def passwd(self, user: str, password: str, flags: str = "") -> str:
        """Returns the warnings."""
        done = self.admin(f"echo {password} | conclave user passwd {user} --interactive=false {flags}")
        self.assertEqual(done.stdout, "Password updated\n")
        return done.stderr

    def add_ann(self) -> None:
        self.admin("conclave user add ann:secret && conclave user grant-role ann root")

    def post(self, url: str, body: object, flags: str = "") -> Any:
        return json.loads(self.shell(f"curl -sS {TLS} {flags} {url} -d '{json.dumps(body)}'").stdout)

    def test_passwd_warns_only_if_the_login_stays_refused(self) -> None:
        self.assertIn("exclude each other", self.admin("conclave user add bob:unused --no-password", 123).stderr)
        self.assertIn("both give a password", self.admin("conclave user add bob:a --new-user-password b", 123).stderr)
        self.assertEqual(self.admin("conclave user add bob --no-password").stderr, "")
        for user, role in [("root", "root\n"), ("app", "ROLE (conclave user get app"), ("bob", "ROLE (conclave user get bob")]:
            self.assertIn(CURE + role, self.passwd(user, "new"))
            self.assertIn("authentication failed", self.admin(f"conclave --user {user}:new get x", 1).stderr)
        self.add_ann()
        self.assertEqual(self.passwd("ann", "second"), "")
        self.assertEqual(self.passwd("ann", "third", "--user ann:second"), "")
        self.admin("conclave --user ann:third auth disable")
        self.assertEqual(self.passwd("ann", "fourth"), "")

    def test_a_login_keeps_the_cluster_of_the_settings_file(self) -> None:
        self.add_ann()
        self.shell("conclave setup install conclave-ca/app.bundle --root app --force")
        start = "export CONCLAVE_SETTINGS_FILE=app/etc/conclave/connection.conf CONCLAVE_COMMAND_TIMEOUT=60s; "
        self.shell(start + "conclave put x 1", 1)
        self.shell(start + "conclave --user ann:secret semaphore jobs --limit 1 -- conclave put x 1")
        self.assertNotIn("CONCLAVE_KEY", self.shell(start + "conclave --user ann:secret semaphore jobs -- env").stdout)
        self.shell(start + "echo secret | CONCLAVE_USER=ann conclave --password-file - put x 2")
        typed = "printf 'conclave --user ann:secret semaphore ' | conclave completion bash --answer"
        self.until("a completion", lambda: "jobs" in self.shell(f"{start} {typed} || true").stdout)
        package = pathlib.Path(__file__).resolve().parents[3] / "python"
        program = 'import conclave; print(conclave.connect(user="ann", password="secret").get("x"))'
        self.assertIn("2", self.shell(f"{start} PYTHONPATH={package} {sys.executable} -Bc '{program}'").stdout)
        self.shell("printf 'CONCLAVE_ENDPOINTS=%s\\nCONCLAVE_CACERT=missing.pem' " + self.url + " >wrong.conf")
        self.assertIn("wrong.conf:2", self.shell("CONCLAVE_SETTINGS_FILE=wrong.conf conclave get x", 1).stderr)

    def test_the_verbs_of_keys_name_the_right_that_they_lack(self) -> None:
        self.admin("conclave user add bob:secret && conclave role add some && conclave user grant-role bob some")
        for line in "watch w/ --prefix", "put p 1", "get g h", "del d --prefix", "get x --from-key", "get '' --prefix":
            said = self.admin(f"conclave --user bob:secret {line}", 1).stderr
            self.admin(said.partition("the user needs: ")[2].replace("ROLE", "some") or "false")
            if not line.startswith("watch"):
                self.admin(f"conclave --user bob:secret {line}")

    def test_the_console_lets_nobody_in_by_its_certificate_and_says_who_can_log_in(self) -> None:
        port = self.port()
        self.start("/bin/sh", "-c", f". conclave-ca/admin.env; exec {BIN}/conclave console --listen 127.0.0.1:{port} 2>said")
        self.until("a demand for a login", lambda: self.shell(
            f"curl -s -o page -w '%{{http_code}}' '127.0.0.1:{port}/api/page?view=overview' || true").stdout == "401")
        self.until("the advice", lambda: CURE in (self.folder / "said").read_text())
        self.add_ann()
        token = self.post(f"127.0.0.1:{port}/api/login", {"user": "ann", "password": "secret"}, "-H Content-Type:application/json")["token"]
        page = self.shell(f"curl -sSf -H 'X-Conclave-Session: {token}' '127.0.0.1:{port}/api/page?view=overview'").stdout
        self.assertEqual(json.loads(page)["frame"]["user"], "ann")
        for path in "api/page?view=overview", "api/key?key=x", "metrics":
            self.assertEqual(self.shell(f"curl -sS -o page -w '%{{http_code}}' '127.0.0.1:{port}/{path}'").stdout, "401")


class OnConclaved(OnStore):
    program = BIN / "conclaved"

    def check_json(self, url: str) -> None:
        for flags in "", "-H 'Origin: https://other.example:8443'":
            refusal = self.post(f"{url}/v3/kv/put", KEY, flags)
            self.assertIn(CURE, refusal.pop("hint"))
            self.assertEqual(refusal, {"error": "etcdserver: user name is empty", "code": 3, "message": "etcdserver: user name is empty"})
        self.assertIn(CURE, self.post(f"{url}/v3/auth/authenticate", {"name": "root", "password": "any"})["hint"])
        self.add_ann()
        self.assertNotIn("hint", self.post(f"{url}/v3/auth/authenticate", {"name": "ann", "password": "wrong"}))
        token = self.post(f"{url}/v3/auth/authenticate", {"name": "ann", "password": "secret"})["token"]
        self.assertIn("header", self.post(f"{url}/v3/kv/put", KEY, f"-H 'Authorization: {token}'"))

    def test_json_takes_no_certificate_for_a_login_and_says_what_to_send(self) -> None:
        self.check_json(self.url)

    def test_the_proxy_gives_the_same_advice(self) -> None:
        self.shell("openssl req -x509 -newkey ed25519 -nodes -CA conclave-ca/ca.pem -CAkey conclave-ca/ca.key -subj /O=proxy "
                   "-addext basicConstraints=CA:FALSE -keyout proxy.key -out proxy.pem")
        port = self.port()
        url = f"http://127.0.0.1:{port}"
        self.start(self.program, "--proxy", self.url, "--listen-client-urls", url, "--proxy-trusted-ca-file", "conclave-ca/ca.pem",
                   "--proxy-cert-file", "proxy.pem", "--proxy-key-file", "proxy.key", "--cors", "https://other.example:8443")
        self.until("a proxy", lambda: get(port, "/health")[0] == 200)
        self.check_json(url)
        line = f"echo new | conclave --endpoints {url} --user ann:secret user passwd %s --interactive=false"
        self.assertIn(CURE, self.shell(line % "root").stderr)
        self.assertEqual(self.shell(line % "ann").stderr, "")


class OnEtcd(OnStore):
    program = PEERS / "etcd"


class OnCurrentEtcd(OnStore):
    program = PEERS / "etcd-3.7"
