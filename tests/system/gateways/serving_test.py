"""What the bridges have in common: TLS, /health and /metrics, and a store that loses its leader."""
import concurrent.futures
import json
import os
import socket
import ssl
import struct
import threading
import unittest.mock

import ads
from rig import BIN, Rig, get


class Serving(Rig):
    def certify(self, name: str, authority: str | None) -> None:
        signed = ("-CA", f"{authority}.crt", "-CAkey", f"{authority}.key", "-addext", "basicConstraints=CA:FALSE",
                  "-addext", "subjectAltName=IP:127.0.0.1") if authority else ("-addext", "keyUsage=keyCertSign")
        made = self.start("/usr/bin/openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                          "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}",
                          "-keyout", f"{name}.key", "-out", f"{name}.crt", *signed)
        self.assertEqual(made.wait(), 0, self.recent())

    def is_served(self, verb: str, port: int, name: str | None, has_tls: bool = True) -> bool:
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.set_alpn_protocols(["h2" if verb == "xds" else "http/1.1"])
        if name:
            context.load_cert_chain(self.folder / f"{name}.crt", self.folder / f"{name}.key")
        try:
            connection = self.enterContext(socket.create_connection(("127.0.0.1", port), 60))
            if has_tls:
                connection = self.enterContext(context.wrap_socket(connection, server_hostname="127.0.0.1"))
            if verb == "xds":
                ads.subscribe(connection, "web")
            else:
                connection.sendall(b"GET /v1/health/service/web HTTP/1.0\r\n\r\n")
            return ads.receives(connection, b"127.0.0.7")
        except (ConnectionError, ssl.SSLError):
            return False

    def test_only_clients_with_a_certificate_of_the_authority_are_served(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        for name, authority in ("ca", None), ("other", None), ("bridge", "ca"), ("ours", "ca"), ("theirs", "other"):
            self.certify(name, authority)
        for verb in "catalog", "xds":
            with self.subTest(verb):
                port = self.port()
                self.conclave(verb, "--listen", f"127.0.0.1:{port}", "--cert-file", "bridge.crt",
                              "--key-file", "bridge.key", "--trusted-ca-file", "ca.crt")
                self.until("an answer", lambda: self.is_served(verb, port, "ours"))
                self.assertFalse(self.is_served(verb, port, "theirs"))
                self.assertFalse(self.is_served(verb, port, None))
                self.assertFalse(self.is_served(verb, port, None, has_tls=False))
                self.assertTrue(self.is_served(verb, port, "ours"))
        self.assertIn("conclave: the certificate of a caller was refused: ", self.recent())

    def test_a_request_past_the_limit_is_ended_before_it_has_come_whole(self) -> None:
        self.start_store(BIN / "conclaved")
        for number, host in enumerate(("127.0.0.1", "::1"), 1):
            if not has_address(host):
                continue
            port = self.port()
            self.conclave("xds", "--listen", f"[{host}]:{port}" if ":" in host else f"{host}:{port}")
            self.until("the bridge", lambda: self.recent().count("serves xDS") == number)
            good, bad = (self.enterContext(socket.create_connection((host, port), 60)) for _ in range(2))
            ads.subscribe(good, f"web{number}")
            ads.subscribe(bad, "db")
            # A current gRPC ends the stream by itself, as soon as it has read the length.
            if ads.send_part_of_a_request(bad, 20 << 20) < 10 << 20:
                self.until("its end", lambda: self.recent().count("is disconnected: the unfinished requests") == number)
            self.do("put", f"+svc/web{number}/a/instance", "address=127.0.0.7:80")
            self.assertTrue(ads.receives(good, b"127.0.0.7"))

    def test_a_refusal_is_logged_once(self) -> None:
        self.start_store(BIN / "conclaved")
        ports = {verb: self.port() for verb in ("catalog", "xds", "dns")}
        for verb, port in ports.items():
            self.conclave(verb, "--listen", f"127.0.0.1:{port}")
            self.until(verb, lambda: f"127.0.0.1:{port}\n" in self.recent())
        for _ in range(3):
            self.assertEqual(get(ports["catalog"], "/v1/health/service/web?filter=x&token=secret")[0], 400)
            with socket.create_connection(("127.0.0.1", ports["xds"]), 60) as connection:
                ads.subscribe(connection, "web", method=b"DeltaAggregatedResources")
                self.assertTrue(ads.receives(connection, b"serves only"))
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.settimeout(60)
                client.sendto(b"id\1\0\0\1" + bytes(6) + b"\3web\6consul\0\0\1\0\1", ("127.0.0.1", ports["dns"]))
                self.assertEqual(client.recv(512)[3], 5)
        for words in "from 127.0.0.1: parameter filter", "DeltaAggregatedResources", "a query for web.consul":
            self.until(words, lambda: words in self.recent())
        self.assertEqual(self.recent().count("has refused"), 3)
        self.assertNotIn("secret", self.recent())

    def test_dns_gives_absolute_weights_only_on_request(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80\nstatus=up\nweight=5")
        for flags, weight in ((), 256), (("--absolute-weights",), 1280):
            port = self.port()
            self.conclave("dns", "--listen", f"127.0.0.1:{port}", *flags)
            self.until("the bridge", lambda: f"127.0.0.1:{port}\n" in self.recent())
            with socket.socket(type=socket.SOCK_DGRAM) as client:
                client.settimeout(60)
                query = b"id\1\0\0\1" + bytes(6) + b"\3web\10conclave\10internal\0\0\41\0\1"
                self.until(f"the weight {weight}", lambda: client.sendto(query, ("127.0.0.1", port))
                           and struct.pack("!3H", 0, weight, 80) in client.recv(512))

    def test_an_address_that_nobody_can_reach_is_not_announced_in_silence(self) -> None:
        self.start_store(BIN / "conclaved")
        for address in "[::]:80", "%H:80":
            self.assertEqual(self.conclave("register", "web", address, "--check", "true").wait(), 123)
        self.conclave("elect", "db", "0.0.0.0:81", "--register", "db")
        for words in "[::]:80 is an address to listen on", "%H:80 has a", "0.0.0.0:81 is an address to listen on":
            self.until(words, lambda: words in self.recent())

    def test_a_shell_line_may_look_like_an_address(self) -> None:
        self.start_store(BIN / "conclaved")
        (self.folder / "db:1").mkdir()
        (self.folder / "db:1/ready").symlink_to("/bin/true")
        for number, check in enumerate(("db:1/ready", "redis://db || true")):
            self.conclave("register", "web", f"127.0.0.7:{number + 1}", "--check", check)
        self.until("health", lambda: self.conclave("discover", "web").wait() == 0
                   and len(self.output("discover", "web", "-w", "addr").split()) == 2)
        for wrong in "db:1/absent", "redis://db", "", " ":
            self.assertEqual(self.conclave("register", "web", "127.0.0.7:9", "--check", wrong).wait(), 123)

    def test_dns_is_healthy_once_it_has_a_view(self) -> None:
        [member] = self.start_store(BIN / "conclaved").values()
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        member.kill()
        member.wait()
        pages = self.port()
        self.conclave("dns", "--listen", "127.0.0.1:0", "--listen-metrics", f"127.0.0.1:{pages}")
        self.until("a refusal", lambda: get(pages, "/health")[0] == 503)
        self.assertIn("\nconclave_registry_has_view 0\n", get(pages, "/metrics")[1])
        assert isinstance(member.args, list)
        member = self.start(*member.args)
        self.until("health", lambda: get(pages, "/health")[0] == 200)
        member.kill()
        self.until("the outage", lambda: "serves the last view" in get(pages, "/health")[1])
        self.assertEqual(get(pages, "/health")[0], 200)
        self.assertIn("\nconclave_registry_available_instances 1\n", get(pages, "/metrics")[1])

    def test_clients_follow_through_the_loss_of_the_leader(self) -> None:
        members = self.start_store(BIN / "conclaved", 3)
        at = {name: self.port() for name in "ab"}
        for name, port in at.items():
            self.start(BIN / "xds_peer", "backend", name, f"127.0.0.1:{port}")
            self.until("a backend", lambda: listens(port))
        self.conclave("register", "web", f"127.0.0.1:{at['a']}", "--id", "a", "--ttl", "60s")
        catalog, xds = self.port(), self.port()
        self.conclave("catalog", "--listen", f"127.0.0.1:{catalog}")
        self.conclave("xds", "--listen", f"127.0.0.1:{xds}")
        path = "/v1/health/service/web?passing"
        self.until("the bridges", lambda: '"a"' in get(catalog, path)[1] and listens(xds))
        with socket.create_connection(("127.0.0.1", xds), 60) as connection:
            ads.subscribe(connection, "web")
            self.assertTrue(ads.receives(connection, b"127.0.0.1"))
        bootstrap = self.output("xds", "--listen", f"127.0.0.1:{xds}", "--bootstrap", "grpc")
        with unittest.mock.patch.dict(os.environ, GRPC_XDS_BOOTSTRAP_CONFIG=bootstrap):
            self.start(BIN / "xds_peer", "client", "xds:///web", output="calls")

        def calls() -> list[str]:
            return (self.folder / "calls").read_text().split("\n")[:-1]

        shown: list[list[str]] = []
        is_over = threading.Event()

        def follow_catalog() -> None:
            index = "0"
            while not is_over.is_set():
                status, body, index = get(catalog, f"{path}&wait=200ms&index={index}")
                self.assertEqual(status, 200, body)
                ids = [one["Service"]["ID"] for one in json.loads(body)]
                if [ids] != shown[-1:]:
                    shown.append(ids)

        def kill_leader() -> bool:
            leaders = [one for port, one in members.items() if "\netcd_server_is_leader 1" in get(port, "/metrics")[1]]
            if leaders:
                leaders[0].kill()
            return bool(leaders)

        following = self.enterContext(concurrent.futures.ThreadPoolExecutor()).submit(follow_catalog)
        self.addCleanup(is_over.set)
        self.until("both clients", lambda: calls() and shown)
        self.until("a leader", kill_leader)
        self.conclave("register", "web", f"127.0.0.1:{at['b']}", "--id", "b", "--ttl", "60s")
        self.until("the new instance", lambda: "ok b" in calls() and len(shown) > 1)
        self.until("a drain", lambda: self.conclave("override", "web", "a", "--status", "draining").wait() == 0)
        self.until("its effect", lambda: set(calls()[-50:]) == {"ok b"} and len(shown) > 2)
        is_over.set()
        following.result()
        self.assertEqual(shown, [["a"], ["a", "b"], ["b"]])
        self.assertEqual(set(calls()), {"ok a", "ok b"})


def has_address(host: str) -> bool:
    try:
        with socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET):
            return True
    except OSError:
        return False


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
