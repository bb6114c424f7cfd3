"""Programs that were built for another platform, in CONCLAVE_OTHER_BIN, together with this machine's."""
import json
import os
import pathlib
import socket
import ssl
import subprocess

from rig import BIN, Process, Rig

OTHER = pathlib.Path(os.environ["CONCLAVE_OTHER_BIN"])


class TwoBuilds(Rig):
    def ask(self, programs: pathlib.Path, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([programs / "conclave", "--endpoints", self.endpoints, "--command-timeout", "60s", *map(str, words)],
                              cwd=self.folder, capture_output=True, text=True, check=False)

    def answer(self, programs: pathlib.Path, *words: object) -> str:
        done = self.ask(programs, *words)
        self.assertEqual(done.returncode, 0, done.stderr + self.recent())
        return done.stdout


class Data(TwoBuilds):
    def serve(self, programs: pathlib.Path, data: str) -> Process:
        self.endpoints = f"http://127.0.0.1:{self.port()}"
        server = self.start(programs / "conclaved", "--data-dir", data, "--listen-client-urls", self.endpoints,
                            "--advertise-client-urls", self.endpoints, "--listen-peer-urls", f"http://127.0.0.1:{self.port()}")
        self.until("the server", lambda: self.ask(BIN, "get", "x").returncode == 0)
        return server

    def content(self) -> object:
        return [json.loads(self.answer(BIN, "get", "--from-key", "", "-w", "json"))["kvs"],
                self.answer(BIN, "endpoint", "hashkv").split(", ")[1], self.answer(BIN, "lease", "list")]

    def move(self, writer: pathlib.Path, reader: pathlib.Path) -> None:
        server = self.serve(writer, "data")
        lease = self.answer(writer, "lease", "grant", 3600).split()[1]
        self.answer(writer, "lock", "deploy", "--detach", "--ttl", "1h")
        # A char is signed on only one of the two processors, so the keys have bytes above 127.
        for number in range(30):
            self.answer(BIN, "put", "--lease", lease, f"{'aéz'[number % 3]}{number % 7}", "ü" * 333 * number)
        written = self.content()
        self.answer(BIN, "snapshot", "save", "snapshot")
        self.answer(reader, "snapshot", "restore", "snapshot", "--keep-revisions", "--data-dir", "restored")
        for data in ["data", "restored"]:
            server.kill()
            server.wait()
            server = self.serve(reader, data)
            self.assertEqual(self.content(), written, data)
            self.assertEqual(self.ask(reader, "lock", "deploy", "--timeout", 0, "--", "true").returncode, 120)

    def test_our_data_opens_there(self) -> None:
        self.move(BIN, OTHER)

    def test_their_data_opens_here(self) -> None:
        self.move(OTHER, BIN)


class Cluster(TwoBuilds):
    TLS = ("--cacert", "ca.pem", "--cert", "client.pem", "--key", "client.key")

    def certify(self, name: str, *more: str) -> None:
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                        f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem", *more],
                       cwd=self.folder, check=True, stderr=self.log)

    def setUp(self) -> None:
        super().setUp()
        self.certify("ca", "-addext", "keyUsage=keyCertSign")
        for name in ["member", "client"]:
            self.certify(name, "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1",
                         "-addext", "basicConstraints=CA:FALSE")
        self.peer_ports = [self.port() for _ in range(3)]
        self.urls = [f"https://127.0.0.1:{self.port()}" for _ in range(3)]
        self.endpoints = ",".join(self.urls)
        self.members = [self.start_member(number) for number in range(3)]
        self.await_health()

    def start_member(self, number: int) -> Process:
        peers = [f"https://127.0.0.1:{port}" for port in self.peer_ports]
        files = [f"--{side}{flag}" for side in ["", "peer-"]
                 for flag in ["cert-file=member.pem", "key-file=member.key", "trusted-ca-file=ca.pem", "client-cert-auth"]]
        return self.start((BIN if number else OTHER) / "conclaved", "--name", f"m{number}", *files,
                          "--peer-cert-allowed-cn", "member", "--listen-peer-urls", peers[number],
                          "--initial-advertise-peer-urls", peers[number], "--listen-client-urls", self.urls[number],
                          "--advertise-client-urls", self.urls[number],
                          "--initial-cluster", ",".join(f"m{each}={url}" for each, url in enumerate(peers)))

    def await_health(self) -> None:
        self.until("three members", lambda: self.ask(BIN, *self.TLS, "endpoint", "health").returncode == 0)

    def test_any_two_members_are_a_majority(self) -> None:
        for number, member in enumerate(self.members):
            member.kill()
            member.wait()
            for programs in [BIN, OTHER]:
                self.assertEqual(self.answer(programs, *self.TLS, "lock", "deploy", "--", "echo", "held"), "held\n")
            self.start_member(number)
            self.await_health()

    def shake_hands(self, port: int, name: str | None) -> None:
        context = ssl.create_default_context(cafile=self.folder / "ca.pem")
        # In TLS 1.3, the client would finish its handshake before the server has judged it.
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_alpn_protocols(["h2"])
        if name:
            context.load_cert_chain(self.folder / f"{name}.pem", self.folder / f"{name}.key")
        context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname="127.0.0.1").close()

    def test_a_peer_port_finishes_the_handshake_only_with_a_member(self) -> None:
        for port in self.peer_ports:
            self.shake_hands(port, "member")
            for name in ["client", None]:
                with self.subTest(name), self.assertRaises((ssl.SSLError, ConnectionResetError)):
                    self.shake_hands(port, name)
