"""Who gets in without a login: the server, the proxy, the console and the adapters, as their own machine and another one see them."""
import pathlib
import subprocess
import time
import unittest

from network import Host, Network
from rig import BIN, Process, Rig, get

HERE, HERE_V6 = "10.47.0.1", "[fd47::1]"
WAYS_ON = ("conclave auth enable", "--trusted-ca-file", "--trust-network")
ROOT = ("--user", "root:secret")


class TwoMachines(Rig):
    def setUp(self) -> None:
        super().setUp()
        network = Network(self, 1)
        self.here, [self.there] = network.hub, network.hosts
        self.endpoints = "127.0.0.1:2379"

    def conclave(self, *words: object) -> Process:
        return self.start(*self.here.enter, BIN / "conclave", *self.with_endpoints(words))

    def run_on(self, host: Host, *words: object) -> tuple[int, str]:
        done = subprocess.run([*host.enter, *map(str, words)], cwd=self.folder, text=True, timeout=120,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return done.returncode, done.stdout

    def ask(self, host: Host, endpoint: str, *words: object) -> tuple[int, str]:
        return self.run_on(host, BIN / "conclave", "--endpoints", endpoint, "--command-timeout", "30s", *words)

    def curl(self, host: Host, url: str, *words: str) -> tuple[int, str]:
        text = self.run_on(host, "curl", "-sg", "--noproxy", "*", "-m", 30, "-w", "%{http_code}", *words, url)[1]
        return int(text[-3:]), text[:-3]

    def serve(self, urls: str, *flags: object) -> None:
        self.start(*self.here.enter, BIN / "conclaved", "--bcrypt-cost", 4, "--listen-client-urls", urls, *flags)
        self.until("a store", lambda: self.conclave("put", "key", "private").wait() == 0)

    def enable_login(self) -> None:
        self.do("user", "add", "root:secret")
        self.do("auth", "enable")

    def expect_refusal(self, outcome: tuple[int, str]) -> None:
        self.assertNotIn(outcome[0], (0, 200), outcome)
        for way in WAYS_ON:
            self.assertIn(way, outcome[1])

    def make_certificate(self) -> list[str]:
        self.assertEqual(self.run_on(self.here, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=a",
                                     "-addext", f"subjectAltName=IP:{HERE}", "-keyout", "key", "-out", "cert")[0], 0)
        return ["--cert-file", "cert", "--key-file", "key"]


class Server(TwoMachines):
    def test_every_kind_of_call_is_refused_but_health_and_metrics(self) -> None:
        self.serve("http://0.0.0.0:2379")
        for line in ("get key", "put key x", "del key", "watch key", "lease grant 9", "lease keep-alive 1", "lock x -- true", "member list",
                     "snapshot save copy", "user add root:mine", "status", "--user root:guess get key"):
            with self.subTest(line):
                self.expect_refusal(self.ask(self.there, f"{HERE}:2379", *line.split()))
        for path in "kv/range", "kv/put", "watch", "maintenance/snapshot", "election/observe":
            with self.subTest(path):
                self.expect_refusal(self.curl(self.there, f"http://{HERE}:2379/v3/{path}", "-d", "{}"))
        for path in "health", "readyz", "metrics":
            self.assertEqual(self.curl(self.there, f"http://{HERE}:2379/{path}")[0], 200, path)
        self.assertEqual(self.ask(self.here, f"{HERE}:2379", "get", "key"), (0, "key\nprivate\n"))

    def test_each_address_of_this_machine_is_let_in(self) -> None:
        self.here.ip("address add fd47::1/64 dev eth0 nodad", "address add 10.48.0.1/24 dev eth0")
        self.there.ip("address add fd47::2/64 dev eth0 nodad")
        self.serve("http://[::]:2379,unix://socket:0")
        for host in HERE, HERE_V6, "[::1]", "127.0.0.9":
            self.assertEqual(self.ask(self.here, f"{host}:2379", "get", "key")[0], 0, host)
        self.assertEqual(self.ask(self.here, "unix://socket:0", "get", "key")[0], 0)
        self.assertEqual(self.curl(self.here, f"http://{HERE}:2379/v3/kv/range", "--interface", "10.48.0.1", "-d", '{"key":"AA=="}')[0], 200)
        for host in HERE, HERE_V6:
            self.expect_refusal(self.ask(self.there, f"{host}:2379", "get", "key"))

    def test_in_the_image_only_loopback_is_this_machine(self) -> None:
        """A rootless engine forwards a published port from the container's own address."""
        lines = (pathlib.Path(__file__).resolve().parents[3] / "Containerfile").read_text().partition("AS image")[2].splitlines()
        variables = [word for line in lines if line.startswith("ENV ") for word in line.split()[1:]]
        self.start(*self.here.enter, "env", *variables, BIN / "conclaved", "--data-dir", "data")
        self.until("a store", lambda: self.conclave("put", "key", "private").wait() == 0)
        self.expect_refusal(self.ask(self.here, f"{HERE}:2379", "get", "key"))

    def test_a_demanded_certificate_counts_only_on_its_own_port(self) -> None:
        self.serve(f"http://0.0.0.0:2379,https://{HERE}:2479,http://{HERE}:2479", *self.make_certificate(), "--trusted-ca-file", "cert")
        self.assertEqual(self.ask(self.there, f"https://{HERE}:2479", "--cacert", "cert", "--cert", "cert", "--key", "key", "get", "key")[0], 0)
        for port in 2379, 2479:
            self.expect_refusal(self.ask(self.there, f"{HERE}:{port}", "get", "key"))

    def test_encryption_alone_is_no_login(self) -> None:
        self.serve(f"http://127.0.0.1:2379,https://{HERE}:2479", *self.make_certificate())
        self.expect_refusal(self.ask(self.there, f"https://{HERE}:2479", "--cacert", "cert", "get", "key"))

    def test_the_operator_can_trust_the_network(self) -> None:
        self.serve("http://0.0.0.0:2379", "--trust-network")
        self.assertEqual(self.ask(self.there, f"{HERE}:2379", "lock", "x", "--", "true")[0], 0)

    def follow_login(self, endpoint: str) -> None:
        def is_refused() -> bool:
            return "--trust-network" in self.ask(self.there, endpoint, *ROOT, "get", "key")[1]
        self.until("a refusal", is_refused)
        self.enable_login()
        self.until("a login", lambda: self.ask(self.there, endpoint, *ROOT, "get", "key") == (0, "key\nprivate\n"))
        self.assertNotIn("private", self.ask(self.there, endpoint, "get", "key")[1])
        watch = self.start(*self.there.enter, BIN / "conclave", "--endpoints", endpoint, *ROOT, "watch", "key", "--rev", 1, output="seen")
        self.until("an event", lambda: "private" in (self.folder / "seen").read_text())
        self.do(*ROOT, "auth", "disable")
        self.until("a refusal", is_refused)
        self.do("put", "key", "later")
        self.assertNotEqual(watch.wait(60), 0)
        self.assertNotIn("later", (self.folder / "seen").read_text())

    def test_the_login_opens_the_port_and_its_end_closes_open_watches(self) -> None:
        self.serve("http://0.0.0.0:2379")
        self.follow_login(f"{HERE}:2379")

    def test_a_proxy_goes_by_the_login_of_its_cluster(self) -> None:
        self.serve("http://127.0.0.1:2379")
        self.start(*self.here.enter, BIN / "conclaved", "--proxy", self.endpoints, "--listen-client-urls", f"http://{HERE}:2479")
        self.until("a proxy", lambda: self.ask(self.here, f"{HERE}:2479", "get", "key")[0] == 0)
        self.follow_login(f"{HERE}:2479")

    def test_a_proxy_that_its_cluster_refuses_is_unhealthy(self) -> None:
        self.serve("http://0.0.0.0:2379")
        self.start(*self.there.enter, BIN / "conclaved", "--proxy", f"{HERE}:2379")
        self.until("the cluster's refusal", lambda: "--trust-network" in self.ask(self.there, "127.0.0.1:2379", "get", "key")[1])
        self.assertEqual(self.curl(self.there, "http://127.0.0.1:2379/health")[0], 503)


class Console(TwoMachines):
    def open_console(self, port: int, *flags: object, variable: str = "") -> None:
        self.start(*self.here.enter, "env", f"CONCLAVE_TRUST_NETWORK={variable}", BIN / "conclave", "--endpoints", self.endpoints,
                   "console", "--listen", f":{port}", *flags)

    def visit(self, host: Host, port: int, *words: str, scheme: str = "http") -> tuple[int, str]:
        return self.curl(host, f"{scheme}://{HERE}:{port}/api/key?key=key", *words)

    def test_another_machine_needs_a_login(self) -> None:
        self.serve("http://127.0.0.1:2379")
        self.open_console(2390)
        self.until("a console", lambda: "private" in self.visit(self.here, 2390)[1])
        for path in "", "api/page?view=overview", "api/key?key=key":
            self.expect_refusal(self.curl(self.there, f"http://{HERE}:2390/{path}"))
        for path in "health", "metrics":
            self.assertEqual(self.curl(self.there, f"http://{HERE}:2390/{path}")[0], 200, path)
        self.enable_login()
        self.until("the demand for TLS", lambda: "only over TLS" in self.curl(self.there, f"http://{HERE}:2390/")[1])
        self.assertEqual(self.log_in(self.there, f"http://{HERE}:2390")[0], 403)
        self.assertEqual(self.log_in(self.here, f"http://{HERE}:2390")[0], 200)

    def log_in(self, host: Host, url: str, *words: str) -> tuple[int, str]:
        return self.curl(host, f"{url}/api/login", *words, "-H", "Content-Type: application/json", "-d", '{"user":"root","password":"secret"}')

    def test_another_machine_logs_in_over_tls_or_a_trusted_network(self) -> None:
        self.serve("http://127.0.0.1:2379")
        self.enable_login()
        self.open_console(2390, *self.make_certificate())
        self.open_console(2391, "--trust-network")
        for scheme, port in ("https", 2390), ("http", 2391):
            self.until("the demand to log in", lambda port=port, scheme=scheme: self.visit(self.there, port, "--cacert", "cert", scheme=scheme)[0] == 401)
            token = self.log_in(self.there, f"{scheme}://{HERE}:{port}", "--cacert", "cert")[1].split('"')[3]
            self.assertIn("private", self.visit(self.there, port, "--cacert", "cert", "-H", f"X-Conclave-Session: {token}", scheme=scheme)[1])

    def test_the_operator_can_let_others_in(self) -> None:
        self.serve("http://127.0.0.1:2379")
        self.open_console(2390, "--trust-network")
        self.open_console(2391, variable="true")
        self.open_console(2392, *self.make_certificate(), "--trusted-ca-file", "cert")
        for port in 2390, 2391:
            self.until("a console", lambda port=port: "private" in self.visit(self.there, port)[1])
        self.until("a console", lambda: "private" in self.visit(self.there, 2392, "--cacert", "cert", "--cert", "cert", "--key", "key", scheme="https")[1])


class Adapters(TwoMachines):
    CERTIFICATE = ("--cacert", "cert", "--cert", "cert", "--key", "key")

    def setUp(self) -> None:
        super().setUp()
        self.serve("http://127.0.0.1:2379")
        self.do("rollout", "start", "default")
        # A gRPC message that asks for Envoy's clusters.
        kind = b"type.googleapis.com/envoy.config.cluster.v3.Cluster"
        (self.folder / "request").write_bytes(b"\0" + (len(kind) + 2).to_bytes(4, "big") + bytes([4 << 3 | 2, len(kind)]) + kind)

    def is_served(self, host: Host, verb: str, url: str, *words: str) -> bool:
        if verb == "catalog":
            return self.curl(host, f"{url}/v1/catalog/services", *words)[0] == 200
        if verb == "fleetlock":
            return self.curl(host, f"{url}/v1/pre-reboot", *words, "-H", "fleet-lock-protocol: true",
                             "-d", '{"client_params":{"id":"a","group":"default"}}')[0] == 200
        headers = self.curl(host, f"{url}/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources", *words,
                            "--http2-prior-knowledge", "-H", "Content-Type: application/grpc", "-H", "TE: trailers",
                            "--data-binary", "@request", "-D", "-", "-o", "answer")[1]
        return "grpc-status: 0" in headers

    def expect_served(self, host: Host, verb: str, url: str, *words: str) -> None:
        self.until(f"an answer of {verb} at {url}", lambda: self.is_served(host, verb, url, *words))

    def test_another_machine_needs_a_certificate_or_a_trusted_network(self) -> None:
        tls = self.make_certificate()
        for port, verb in (3000, "catalog"), (3010, "fleetlock"), (3020, "xds"):
            for offset, flags in enumerate(([], tls, [*tls, "--trusted-ca-file", "cert"], ["--trust-network"])):
                self.conclave(verb, "--listen", f":{port + offset}", *flags)
            for url in f"http://{HERE}:{port}", f"https://{HERE}:{port + 1}":
                self.expect_served(self.here, verb, url, "--cacert", "cert")
                self.assertFalse(self.is_served(self.there, verb, url, "--cacert", "cert"), url)
            self.expect_served(self.there, verb, f"https://{HERE}:{port + 2}", *self.CERTIFICATE)
            self.expect_served(self.there, verb, f"http://{HERE}:{port + 3}")
        self.until("the refusals in the log", lambda: (self.folder / "log").read_text().count("serves only its own machine") == 6)
        for port in 3000, 3010:
            for path in "health", "metrics":
                self.assertEqual(self.curl(self.there, f"http://{HERE}:{port}/{path}")[0], 200, path)

    def test_the_agents_token_is_a_login_to_the_catalog(self) -> None:
        (self.folder / "token").write_text("secret\n")
        self.conclave("catalog", "--listen", ":8500", "--agent", "agent", "--agent-token-file", "token")
        self.expect_served(self.here, "catalog", f"http://{HERE}:8500")
        self.assertFalse(self.is_served(self.there, "catalog", f"http://{HERE}:8500"))
        self.assertTrue(self.is_served(self.there, "catalog", f"http://{HERE}:8500", "-H", "X-Consul-Token: secret"))


class OnLoopback(Rig):
    def test_a_web_page_cannot_write_even_without_a_preflight(self) -> None:
        self.start_store(BIN / "conclaved")
        for origin in "https://site.example", "null", f"http://{self.endpoints}":
            for kind in "text/plain", "application/x-www-form-urlencoded", "application/grpc":
                answer = subprocess.check_output(["curl", "-si", "--noproxy", "*", "-H", f"Origin: {origin}", "-H", f"Content-Type: {kind}",
                                                  "-d", '{"key":"YQ=="}', f"http://{self.endpoints}/v3/kv/put"], text=True)
                self.assertIn(" 403 ", answer)
        self.assertEqual(self.output("get", "a"), "")

    def test_probes_do_not_wait_for_a_leader(self) -> None:
        (port, _), *others = self.start_store(BIN / "conclaved", 3).items()
        for _, member in others:
            member.kill()
        self.until("no leader", lambda: "etcd_server_has_leader 0" in get(port, "/metrics")[1])
        for path, reason in ("/health", "RAFT NO LEADER"), ("/readyz", "no leader"):
            def is_prompt(path: str = path, reason: str = reason) -> bool:
                began = time.monotonic()
                status, text, _ = get(port, path)
                return status == 503 and reason in text and time.monotonic() - began < 2
            self.until(f"a prompt answer of {path}", is_prompt)


if __name__ == "__main__":
    unittest.main()
