"""Revoked certificates on real members. The entries are added as plain roles; kvcore/tls/REVOCATION.md has their meaning."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import time

from rig import BIN, Rig, get

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"


def grpc_put(key):
    """A whole connection's bytes. The command would not send a write to a member that has no leader."""
    def frame(kind, flags, payload):
        return len(payload).to_bytes(3, "big") + bytes([kind, flags, 0, 0, 0, 1]) + payload

    fields = {":method": "POST", ":scheme": "https", ":path": "/etcdserverpb.KV/Put", ":authority": "localhost", "content-type": "application/grpc"}
    head = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in fields.items()).encode()
    message = bytes([10, len(key)]) + key
    return HTTP2_PREFACE + frame(1, 4, head) + frame(0, 1, len(message).to_bytes(5, "big") + message)


class Site(Rig):
    """Each machine is a folder. The machine `app` may write all keys."""

    def attempt(self, line, machine=None):
        variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.folder), "LSAN_OPTIONS": os.environ.get("LSAN_OPTIONS", ""),
                     "CONCLAVE_SETTINGS_FILE": f"{self.folder}/{machine}/etc/conclave/connection.conf" if machine else os.devnull}
        return subprocess.run(line, shell=True, cwd=self.folder, env=variables, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def shell(self, line, status=0, machine=None):
        done = self.attempt(line, machine)
        self.assertEqual(done.returncode, status, f"{line}\n{done.stdout}\n{self.recent()}")
        return done.stdout

    def admin_line(self, words, at):
        endpoints = f"CONCLAVE_ENDPOINTS=https://{self.hosts[at]}:{self.ports[at]}" if at else ""
        return f". conclave-ca/admin.env; {endpoints} conclave {words}"

    def admin(self, words, status=0, at=None):
        return self.shell(self.admin_line(words, at), status)

    def ask(self, words, at=None):
        return self.attempt(self.admin_line(f"--command-timeout 2s {words}", at))

    def login_line(self, login, stem, at):
        return f"conclave --endpoints https://127.0.0.1:{self.ports[at]} --cacert conclave-ca/ca.pem --cert {stem}.pem --key {stem}.key --user {login}"

    def install(self, name, root=None):
        self.shell(f"conclave setup install conclave-ca/{name}.bundle --root {root or name} --force")

    def start_member(self, name, flags=""):
        settings = (self.folder / name / "etc/default/conclaved").read_text().replace("0.0.0.0", "127.0.0.1").replace("[::]", "127.0.0.1")
        self.members[name] = self.start("/bin/sh", "-ac", f"{settings}\nexec {BIN / 'conclaved'} {flags}")

    def kill(self, names):
        for name in names:
            self.members[name].kill()
            self.members[name].wait()

    def await_members(self, names):
        for name in names:
            self.until(f"the member {name}", lambda: self.ask("get x", name).returncode == 0)

    def make_site(self, names):
        # Only c has a host of its own.
        self.hosts = {name: "localhost" if name == "c" else "127.0.0.1" for name in "abcd"}
        self.ports = {name: self.three_ports() for name in "abcd"}
        self.members = {}
        self.shell("conclave setup cluster " + " ".join(f"{name}={self.hosts[name]}:{self.ports[name]}" for name in names))
        for name in names:
            self.install(name)
            self.start_member(name)
        self.await_members(names)
        self.shell("conclave setup client app --for 'lock deploy' --command-timeout 60s")
        self.admin("role grant-permission machine-app readwrite '' --prefix")
        self.install("app")

    def field(self, path, name):
        return self.shell(f"openssl x509 -noout -{name} -in {path}").strip().split("=")[1]

    def by_serial(self, path):
        return f"+revoked:serial/{int(self.field(path, 'serial'), 16):x}"

    def cutoff_after(self, path):
        """Returns when a certificate that is made now would begin at the cutoff or later."""
        cutoff = int(ssl.cert_time_to_seconds(self.field(path, "startdate"))) + 1
        self.until("the next second", lambda: time.time() - 3600 > cutoff + 0.1)
        return cutoff

    def app_entry(self):
        return f"+revoked:name/{self.cutoff_after('app/etc/conclave/client.pem')}/app"

    def data(self, name):
        settings = (self.folder / name / "etc/default/conclaved").read_text()
        return pathlib.Path(self.shell(f"{settings}\necho $CONCLAVE_DATA_DIR").strip())

    def await_saved(self, entry, names):
        for path in [self.data(name) / "revocations" for name in names]:
            self.until(f"{entry} in {path}", lambda: path.exists() and entry in path.read_text().split())

    def context(self, stem="app/etc/conclave/client", protocol="http/1.1"):
        context = ssl.create_default_context(cafile=self.folder / "conclave-ca/ca.pem")
        context.check_hostname = False
        context.load_cert_chain(self.folder / f"{stem}.pem", self.folder / f"{stem}.key")
        context.set_alpn_protocols([protocol])
        return context

    def connect(self, port, context=None, session=None):
        return self.enterContext((context or self.context()).wrap_socket(socket.create_connection(("127.0.0.1", port), 60), session=session))

    def send(self, connection, path, body, token=""):
        login = f"Authorization: {token}\r\n" if token else ""
        connection.sendall(f"POST {path} HTTP/1.1\r\nHost: localhost\r\n{login}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def receive(self, connection, pattern):
        received = b""
        while not (found := re.search(pattern, received)):
            piece = connection.recv(4096)
            self.assertTrue(piece, f"the connection has ended after {received}")
            received += piece
        return found

    def watch(self, port, context):
        """Returns a connection on which the user ann watches the key x."""
        connection = self.connect(port, context)
        self.send(connection, "/v3/auth/authenticate", '{"name":"ann","password":"secret"}')
        token = self.receive(connection, rb'"token":"([^"]+)"')[1].decode()
        self.send(connection, "/v3/watch", '{"create_request":{"key":"eA=="}}', token)
        self.receive(connection, b'"created":true')
        return connection

    def is_served(self, port, context=None, session=None, request=b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"):
        """Raises ConnectionRefusedError while nobody listens."""
        try:
            with self.connect(port, context, session) as connection:
                connection.sendall(request)
                return connection.recv(100) != b""
        except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
            return False

    def is_served_at_first(self, port):
        deadline = time.monotonic() + 60
        while True:
            with contextlib.suppress(ConnectionRefusedError):
                return self.is_served(port)
            self.assertLess(time.monotonic(), deadline, self.recent())
            time.sleep(0.002)

    def rest_of(self, connection):
        """What arrives until the server ends the connection. Raises TimeoutError if it stays open."""
        rest = b""
        with contextlib.suppress(ssl.SSLError, ConnectionResetError):
            while piece := connection.recv(4096):
                rest += piece
        return rest


class OneMember(Site):
    def setUp(self):
        super().setUp()
        self.make_site("a")

    def test_open_connections_watches_and_sessions_end(self):
        port = self.ports["a"]
        self.admin("user add ann --new-user-password secret")
        self.admin("user grant-role ann machine-app")
        context = self.context()
        watch = self.watch(port, context)
        session = watch.session
        self.assertTrue(self.connect(port, context, session).session_reused)
        grpc = self.connect(port, self.context(protocol="h2"))
        grpc.sendall(HTTP2_PREFACE)
        self.assertTrue(grpc.recv(100))
        bystander = self.watch(port, self.context("conclave-ca/root"))
        with_token = self.login_line("ann:secret", "app/etc/conclave/client", "a")
        self.shell(f"{with_token} put y 1")

        self.admin(f"role add {self.app_entry()}")
        self.admin("put x secret")
        self.assertNotIn(b"events", self.rest_of(watch))
        self.rest_of(grpc)
        self.assertFalse(self.is_served(port, context, session))
        self.assertFalse(self.is_served(port))
        for command in "conclave", with_token:
            self.assertNotEqual(self.attempt(f"{command} --command-timeout 1s put y 2", "app").returncode, 0)
        self.assertIn('a certificate for "app", which is revoked by +revoked:name/', self.recent().replace('\\"', '"'))
        self.receive(bystander, b'"events"')

        self.shell("conclave setup client app")
        self.install("app", "successor")
        self.shell("conclave put y 3", machine="successor")
        self.assertFalse(self.is_served(port))

    def test_only_an_administrator_adds_or_undoes_one(self):
        self.shell("conclave setup client web --for services")
        self.install("web")
        web = self.context("web/etc/conclave/client")
        entry = self.by_serial("web/etc/conclave/client.pem")
        undo = entry.replace("+", "+un")
        self.assertIn("permission denied", self.shell(f"conclave role add {entry}", 1, "app"))
        self.assertTrue(self.is_served(self.ports["a"], web))
        self.admin(f"role add {entry}")
        self.assertIn("permission denied", self.shell(f"conclave role add {undo}", 1, "app"))
        self.shell(f"conclave role delete {entry}", 1, "app")
        self.shell("conclave del --from-key ''", machine="app")
        self.assertIn(undo, self.admin(f"role delete {entry}", 1))
        self.assertIn(entry, self.admin("role list"))
        self.assertFalse(self.is_served(self.ports["a"], web))
        self.admin(f"role add {undo}")
        self.assertTrue(self.is_served(self.ports["a"], web))

    def test_a_slip_locks_out_neither_the_member_nor_the_administrator(self):
        now = int(time.time())
        for entry, reason in [(f"+revoked:name/{now}/conclave-member", "running member"), (f"+revoked:host/{now}/127.0.0.1", "running member"),
                              (self.by_serial("a/etc/conclave/member.pem"), "running member"), (f"+revoked:name/{now}/root", "your own"),
                              (self.by_serial("conclave-ca/root.pem"), "your own"), (f"+revoked:name/{now + 86400}/app", "future")]:
            self.assertIn(reason, self.admin(f"role add {entry}", 1))
        self.assertNotIn("revoked", self.admin("role list"))
        cutoff = self.cutoff_after("conclave-ca/root.pem")
        former = self.context("conclave-ca/root")
        self.shell("conclave setup cluster")
        self.admin(f"role add +revoked:name/{cutoff}/root")
        self.assertFalse(self.is_served(self.ports["a"], former))
        self.admin("put x 1")

    def test_it_outlasts_restarts_and_the_restore_of_an_older_snapshot(self):
        self.admin("snapshot save old.db")
        entry = self.app_entry()
        self.admin(f"role add {entry}")
        self.await_saved(entry, "a")
        data = self.data("a")
        self.kill("a")
        self.start_member("a")
        self.assertFalse(self.is_served_at_first(self.ports["a"]))
        peer = f"https://127.0.0.1:{self.ports['a'] + 1}"
        (self.folder / "given").write_text(f"{entry}\n")
        for carry, flags in (f"cp given {data}/revocations", ""), ("true", "--revocation-file given"):
            self.kill("a")
            self.shell(f"rm -r {data}; conclave snapshot restore old.db --name a --data-dir {data} --initial-cluster a={peer} "
                       f"--initial-advertise-peer-urls {peer} && {carry}")
            self.start_member("a", flags)
            self.assertFalse(self.is_served_at_first(self.ports["a"]))
            self.until("the role in the store", lambda: entry in self.ask("role list").stdout)
        self.await_saved(entry, "a")
        self.members["a"].terminate()
        self.members["a"].wait()
        (data / "revocations").write_text("damaged\n")
        self.start_member("a")
        self.assertFalse(self.is_served_at_first(self.ports["a"]))
        self.await_saved(entry, "a")

    def test_a_given_file_that_cannot_be_used_stops_the_start(self):
        self.kill("a")
        (self.folder / "wrong").write_text("app\n")
        for name, reason in ("wrong", "line 1 is no revocation"), ("missing", "missing"):
            self.start_member("a", f"--revocation-file {name}")
            self.assertEqual(self.members["a"].wait(60), 1)
            self.assertIn(reason, self.recent().splitlines()[-1])

    def test_a_proxy_enforces_its_file_and_says_what_it_lacks(self):
        (self.folder / "given").touch()
        own = "a/etc/conclave"
        self.shell("openssl req -x509 -newkey ed25519 -nodes -CA conclave-ca/ca.pem -CAkey conclave-ca/ca.key -subj /O=proxy -keyout proxy.key -out proxy.pem")
        # For a user who may read no key at all, `status` never exits with 0.
        for line in "user add ann --new-user-password secret", "role add one", "role grant-permission one read key", "user grant-role ann one":
            self.admin(line)
        status = self.login_line("ann:secret", "conclave-ca/root", "b") + " status"
        self.start(BIN / "conclaved", f"--proxy=https://127.0.0.1:{self.ports['a']}", f"--listen-client-urls=https://127.0.0.1:{self.ports['b']}",
                   f"--cert-file={own}/member.pem", f"--key-file={own}/member.key", f"--trusted-ca-file={own}/ca.pem", "--revocation-file=given",
                   f"--proxy-trusted-ca-file={own}/ca.pem", "--proxy-cert-file=proxy.pem", "--proxy-key-file=proxy.key")
        self.assertTrue(self.is_served_at_first(self.ports["b"]))
        entry = self.app_entry()
        self.admin(f"role add {entry}")
        self.until("a warning", lambda: "--revocation-file lacks" in self.attempt(status).stdout)
        (self.folder / "given").write_text(f"{entry}\n")
        self.until("a refusal", lambda: not self.is_served(self.ports["b"]))
        self.assertNotIn("lacks", self.shell(status))

    def test_status_reports_a_key_in_a_ca_file(self):
        self.assertNotIn("private key", self.admin("status"))
        self.shell("cat conclave-ca/ca.key >> app/etc/conclave/ca.pem")
        self.assertRegex(self.shell("conclave status", 2, "app"), r"app/etc/conclave/ca.pem\s+holds\s+a\s+private\s+key")
        self.shell("cat conclave-ca/ca.key >> a/etc/conclave/ca.pem")
        self.until("a warning", lambda: "--trusted-ca-file holds a private key" in self.ask("status").stdout)


class ThreeMembers(Site):
    def setUp(self):
        super().setUp()
        self.make_site("abc")

    def test_a_revoked_member_loses_its_links_until_it_has_a_new_certificate(self):
        # A member that is revoked before the cluster has recorded it answers no serializable read at all.
        self.until("c's own copy", lambda: self.ask("get x --consistency s", "c").returncode == 0)
        stolen = self.context("c/etc/conclave/member", "h2")
        peer_ports = [self.ports[name] + 1 for name in "ab"]
        for port in peer_ports:
            self.assertTrue(self.is_served(port, stolen, request=HTTP2_PREFACE))
        entry = f"+revoked:host/{self.cutoff_after('c/etc/conclave/member.pem')}/localhost"
        self.ask(f"role add {entry}", "a")
        self.await_saved(entry, "ab")
        self.until("a write", lambda: self.ask("put x secret", "a").returncode == 0)
        for port in peer_ports:
            self.assertFalse(self.is_served(port, stolen, request=HTTP2_PREFACE))
        self.assertNotEqual(self.ask("get x", "c").returncode, 0)
        self.assertNotIn("secret", self.admin("get x --consistency s", at="c"))
        self.shell("conclave setup cluster")
        self.install("c")
        self.until("c again", lambda: "secret" in self.ask("get x", "c").stdout)

    def test_a_member_that_starts_without_a_quorum_rereads_its_file(self):
        entry = self.by_serial("app/etc/conclave/client.pem")
        self.kill("abc")
        (self.folder / "given").touch()
        self.start_member("c", "--revocation-file given")
        self.assertTrue(self.is_served_at_first(self.ports["c"]))
        (self.folder / "given").write_text(f"{entry}\n")
        self.until("a refusal", lambda: not self.is_served(self.ports["c"]))

    def write_while_c_is_alone(self, key):
        """Starts c, and lets it reach the others only when it has taken the write."""
        for name in "ab":
            self.members[name].send_signal(signal.SIGSTOP)
        self.start_member("c")
        self.assertTrue(self.is_served_at_first(self.ports["c"]))
        connection = self.connect(self.ports["c"], self.context(protocol="h2"))
        connection.sendall(grpc_put(key))
        self.until("a waiting call", lambda: "conclave_requests_pending 1" in get(self.ports["c"] + 2, "/metrics")[1])
        for name in "ab":
            self.members[name].send_signal(signal.SIGCONT)
        return connection

    def test_members_that_were_given_up_learn_so_although_they_are_revoked(self):
        self.kill("abc")
        self.start_member("c", "--force-new-cluster")
        self.await_members("c")
        entries = [self.by_serial(f"{name}/etc/conclave/member.pem") for name in "ab"]
        for entry in entries:
            self.admin(f"role add {entry}", at="c")
            self.await_saved(entry, "c")
        began = time.monotonic()
        for name in "ab":
            self.start_member(name)
        for name in "ab":
            self.until(f"the end of {name}", lambda name=name: self.members[name].poll() == 1)
            self.assertIn("was removed", (self.data(name) / "removed").read_text())
        # Each of the two has opened several links.
        reports = re.findall("the certificate of a caller was refused: .*127.0.0.1.*revoked", (self.folder / "log").read_text())
        self.assertTrue(1 <= len(reports) <= 1 + (time.monotonic() - began) / 10, reports)

    def test_a_member_that_was_down_lets_no_write_through(self):
        self.admin("put x 1", at="c")
        self.members["c"].terminate()
        self.members["c"].wait()
        self.write_while_c_is_alone(b"welcome")
        self.until("the write", lambda: "welcome" in self.ask("get welcome").stdout)

        self.kill("c")
        entry = self.app_entry()
        self.await_members("ab")
        self.admin(f"role add {entry}", at="a")
        self.await_saved(entry, "ab")
        self.rest_of(self.write_while_c_is_alone(b"stolen"))
        self.await_members("abc")
        self.admin("put y 1", at="c")
        self.assertEqual(self.admin("get stolen"), "")

    def test_a_new_member_learns_it_from_a_snapshot(self):
        entry = self.app_entry()
        self.admin(f"role add {entry}")
        self.kill("c")
        self.await_members("ab")
        self.shell(f"conclave setup member d=127.0.0.1:{self.ports['d']} --replaces c --command-timeout 60s")
        self.install("d")
        self.shell("sed -i /REVOCATION_FILE/d d/etc/default/conclaved")
        self.start_member("d")
        self.await_members("d")
        self.assertFalse(self.is_served(self.ports["d"]))
        self.await_saved(entry, "d")
        self.assertIn("a snapshot of another member was installed", (self.folder / "log").read_text())
