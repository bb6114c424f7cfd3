"""The bridges and the console refuse what `conclave setup revoke` has revoked."""
import contextlib
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess

import ads
from rig import BIN, PEERS, Rig

LISTENERS = {"catalog": "catalog --copy catalog.copy", "agent": "catalog --agent agent", "xds": "xds --copy xds.copy",
             "fleetlock": "fleetlock", "console": "console"}


def is_answered(connection: ssl.SSLSocket, text: bytes) -> bool:
    """False if the connection or the xDS stream ends first."""
    reset, seen = ads.frame(3, 0, 1, bytes(4))[:9], b""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        while text not in seen and reset not in seen and (more := connection.recv(65536)):
            seen += more
    return text in seen


class RevokedClients(Rig):
    """Each machine is a folder. The listeners run on `bridge`, whose user may only read the registry."""

    def shell(self, line: str, status: int = 0) -> str:
        variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.folder), "CONCLAVE_SETTINGS_FILE": "/dev/null",
                     "CONCLAVE_COMMAND_TIMEOUT": "60s", "LSAN_OPTIONS": os.environ.get("LSAN_OPTIONS", "")}
        done = subprocess.run(line, shell=True, cwd=self.folder, env=variables, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, f"{line}\n{done.stdout}\n{self.recent()}")
        return done.stdout

    def start_member(self, program: pathlib.Path = BIN / "conclaved") -> None:
        settings = (self.folder / "a/etc/default/conclaved").read_text()
        if program.name == "etcd":
            settings = settings.replace("CONCLAVE_CORS", "#").replace("STATE=auto", "STATE=new").replace("CONCLAVE_", "ETCD_")
        self.member = self.start("/bin/sh", "-ac", f"{settings}\nexec {program}")

    def make_site(self, program: pathlib.Path = BIN / "conclaved") -> None:
        if not program.exists():
            self.skipTest("there is no etcd")
        self.shell(f"conclave setup cluster a=127.0.0.1:{self.three_ports()} && conclave setup install conclave-ca/a.bundle --root a")
        self.start_member(program)
        for name in "bridge", "stolen", "good":
            self.shell(f"conclave setup client {name} --for services && conclave setup install conclave-ca/{name}.bundle --root {name} --force")
        self.shell(". conclave-ca/admin.env; conclave put +svc/web/a/instance address=127.0.0.7:80")
        self.ports = {name: self.port() for name in LISTENERS}

    def start_listeners(self, names, login: str = "export CONCLAVE_SETTINGS_FILE=bridge/etc/conclave/connection.conf") -> list:
        tls = "--cert-file a/etc/conclave/member.pem --key-file a/etc/conclave/member.key --trusted-ca-file bridge/etc/conclave/ca.pem"
        return [self.start("/bin/sh", "-c", f"{login}; exec {BIN}/conclave {LISTENERS[name]} --listen 127.0.0.1:{self.ports[name]} {tls}") for name in names]

    def context(self, name: str, machine: str) -> ssl.SSLContext:
        files = self.folder / machine / "etc/conclave"
        context = ssl.create_default_context(cafile=files / "ca.pem")
        context.load_cert_chain(files / "client.pem", files / "client.key")
        context.set_alpn_protocols(["h2" if name == "xds" else "http/1.1"])
        return context

    def served(self, name: str, machine: str, earlier: ssl.SSLSocket | None = None) -> ssl.SSLSocket | None:
        """Returns the open connection if it has got an answer. It resumes the session of `earlier`."""
        context, session = (earlier.context, self.sessions[name]) if earlier else (self.context(name, machine), None)
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            plain = self.enterContext(socket.create_connection(("127.0.0.1", self.ports[name]), 60))
            connection = self.enterContext(context.wrap_socket(plain, server_hostname="127.0.0.1", session=session))
            if name == "xds":
                ads.subscribe(connection, "web")
            else:
                connection.sendall(b"GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            if is_answered(connection, b"127.0.0.7" if name == "xds" else b"HTTP/1.1 "):
                return connection
        return None

    def visitor(self, machine: str):
        """Returns a function that sends a request to the console, always on the same connection."""
        connection = http.client.HTTPSConnection("127.0.0.1", self.ports["console"], timeout=60, context=self.context("console", machine))
        self.addCleanup(connection.close)

        def visit(method: str, path: str) -> tuple[int, bytes]:
            headers = {"Content-Type": "application/json", "Origin": f"https://127.0.0.1:{connection.port}", "X-Conclave-Session": ""}
            connection.request(method, path, "{}" if method == "POST" else None, headers)
            response = connection.getresponse()
            return response.status, response.read()
        return visit

    def await_served(self, names) -> None:
        for name in names:
            self.until(f"an answer of {name}", lambda: self.served(name, "good"))

    def expect_only_the_good_key(self, names) -> None:
        for name in names:
            self.until(f"a refusal by {name}", lambda: not self.served(name, "stolen"))
            self.assertTrue(self.served(name, "good"), name)

    def test_new_open_and_resumed_connections(self) -> None:
        self.make_site()
        self.start_listeners(LISTENERS)
        self.await_served(LISTENERS)
        connections = {name: self.served(name, "stolen") for name in LISTENERS}
        self.sessions = {name: connection.session for name, connection in connections.items()}
        self.shell("conclave setup revoke stolen")
        self.expect_only_the_good_key(LISTENERS)
        self.shell(". conclave-ca/admin.env; conclave put +svc/web/b/instance address=127.0.0.8:80")
        for name, connection in connections.items():
            with self.subTest(name):
                self.assertFalse(is_answered(connection, b"127.0.0.8"))
                self.assertIsNone(self.served(name, "stolen", connection))

    def test_a_start_while_the_cluster_is_unreachable(self) -> None:
        self.make_site()
        self.shell("conclave setup revoke stolen")
        with_copy, without_copy = ("catalog", "agent", "xds"), ("fleetlock", "console")
        processes = self.start_listeners(with_copy)
        for copy in "catalog.copy", "xds.copy", "agent/registry":
            self.until(copy, lambda: (self.folder / copy).exists() and (self.folder / f"{copy}.revocations").exists())
        for process in *processes, self.member:
            process.kill()
            process.wait()
        self.assertNotIn("cannot be saved", (self.folder / "log").read_text())
        self.start_listeners(LISTENERS)
        self.await_served(with_copy)
        self.until("two that wait", lambda: (self.folder / "log").read_text().count("serves data only once") == 2)
        self.await_served(["console"])
        self.assertEqual([name for name in LISTENERS if self.served(name, "stolen")], ["console"])
        thief = self.visitor("stolen")
        for visit in self.visitor("good"), thief:
            self.assertEqual(visit("GET", "/")[0], 200)
            for view in "overview", "keys", "service&name=web":
                frame = json.loads(visit("GET", f"/api/page?view={view}")[1])["frame"]
                self.assertFalse(frame["loaded"])
                self.assertIn("which certificates are revoked", frame["trouble"])
            self.assertEqual(visit("GET", "/api/page?view=overview&after=outage")[0], 204)
            self.assertIn(b"\nconclave_console_reaches_store 0", visit("GET", "/metrics")[1])
            for request in ("GET", "/api/key?key=a"), ("POST", "/api/login"), ("POST", "/api/act"):
                status, text = visit(*request)
                self.assertEqual((status, b"which certificates are revoked" in text), (503, True), text)
        self.start_member()
        self.await_served(without_copy)
        self.until("the login", lambda: self.visitor("good")("GET", "/api/page?view=overview")[0] == 401)
        self.assertRaises(OSError, thief, "GET", "/")
        self.assertEqual([name for name in LISTENERS if self.served(name, "stolen")], [])

    def test_a_console_without_a_login_or_a_cluster_has_the_file(self) -> None:
        self.make_site()
        self.shell("conclave setup revoke stolen; openssl req -x509 -newkey ed25519 -nodes -CA conclave-ca/ca.pem -CAkey conclave-ca/ca.key "
                   "-subj /O=nobody -keyout nobody.key -out nobody.pem")
        self.start_listeners(["console"], login=". conclave-ca/admin.env; export CONCLAVE_CERT=nobody.pem CONCLAVE_KEY=nobody.key")
        self.await_served(["console"])
        self.assertIn("needs a login", self.recent())
        self.member.kill()
        self.member.wait()
        self.shell("cp conclave-ca/revocations bridge/etc/conclave")
        self.start_listeners(["fleetlock"])
        self.await_served(["fleetlock"])
        self.expect_only_the_good_key(["console", "fleetlock"])

    def test_on_etcd_a_bridge_needs_the_role_root_or_the_file(self) -> None:
        self.make_site(PEERS / "etcd")
        self.start_listeners(["fleetlock"], login=". conclave-ca/admin.env")
        self.start_listeners(["catalog", "xds"])
        self.await_served(["fleetlock", "catalog", "xds"])
        self.until("two warnings", lambda: (self.folder / "log").read_text().count("to bridge/etc/conclave/revocations") == 2)
        self.assertIn("each adapter", self.shell("conclave setup revoke stolen", 1))
        self.expect_only_the_good_key(["fleetlock"])
        self.shell("cp conclave-ca/revocations bridge/etc/conclave")
        self.expect_only_the_good_key(["catalog", "xds"])
