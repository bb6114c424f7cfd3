"""Real Envoy behind `conclave xds`, with the generated bootstrap file and with the files of docs/xds.md."""
import collections
import concurrent.futures
import http.client
import re
import socket
import sys

from envoy_rig import EnvoyRig
from manual_gateways import HERE, manual_file
from promise_test import WAYS, Promise
from rig import BIN, Process, get


def ask(port: int, host: str = "web", path: str = "/", **headers: str) -> str:
    """The backend's name, or the status. It is "0" without an answer."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request("GET", path, headers={"Host": host, **headers})
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else str(answer.status)
    except OSError:
        return "0"
    finally:
        connection.close()


class Envoy(EnvoyRig, Promise):
    def own_file_with_envoys_defaults(self) -> int:
        """Such a cluster keeps an endpoint that is only left out, and panics when its last one is unhealthy."""
        text = manual_file("envoy.yaml", "xds.md")
        self.assertIn("ignore_health_on_host_removal: true", text)
        return self.own_file(text.replace("ignore_health_on_host_removal: true", ""))

    def instance(self, service: str, name: str, *flags: object) -> Process:
        port = self.port()
        backend = self.start(sys.executable, HERE / "slow_backend.py", port, name)
        self.until("a backend", lambda: get(port, "/")[1] == name)
        self.conclave("register", service, f"127.0.0.1:{port}", "--id", name, "--ttl", "60s", "--check", "true", *flags)
        return backend

    def comes_to(self, port: int, names: str, **headers: str) -> None:
        self.until(f"requests go to {names}", lambda: {ask(port, **headers) for _ in range(30)} == set(names.split()))

    def test_the_guarantees(self) -> None:
        self.check(("generated", "own_file", "own_file_with_envoys_defaults"), WAYS, drain_s=3)

    def test_an_override_while_the_bridge_is_down(self) -> None:
        self.start_store(BIN / "conclaved")
        for name in "ab":
            self.instance("web", name)
        port = self.own_file_with_envoys_defaults()
        self.comes_to(port, "a b")
        for name, rest in ("a", "b"), ("b", "503"):
            self.xds[0].kill()
            self.xds.pop(0).wait()
            self.do("override", "web", name, "--status", "down")
            self.start_xds()
            self.comes_to(port, rest)
        self.do("override", "web", "a", "--clear")
        self.comes_to(port, "a")

    def test_hosts_websockets_and_long_requests(self) -> None:
        self.start_store(BIN / "conclaved")
        port = self.generated()
        for service, name in ("web", "a"), ("Shop/Cart", "b"), ("db", "c"), ("DB", "d"), ("conclave-xds", "e"):
            self.instance(service, name)
        hosts = {"web": "a", "WEB:80": "a", "shop-cart": "b", "Shop-Cart": "b", "db": "c", "DB": "d", "Db": "503",
                 "conclave-xds": "404", "other": "503"}
        self.until("each service", lambda: {host: ask(port, host) for host in hosts} == hosts)
        with concurrent.futures.ThreadPoolExecutor() as threads, socket.create_connection(("127.0.0.1", port), 60) as client:
            slow = threads.submit(ask, port, "web", "/slow")
            client.sendall(b"GET / HTTP/1.1\r\nHost: web\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
            self.assertIn(b" 101 ", client.recv(4096))
            # Neither a new service nor a drain cuts off what is under way.
            self.instance("new", "f")
            self.until("the new service", lambda: ask(port, "NEW") == "f")
            self.do("override", "web", "a", "--status", "draining")
            self.comes_to(port, "503")
            self.assertEqual(slow.result(), "a")
            client.sendall(b"ping")
            self.assertEqual(client.recv(4096), b"ping")

    def test_grpc_backends(self) -> None:
        self.start_store(BIN / "conclaved")
        port, backend = self.generated(), self.port()
        self.start(BIN / "xds_peer", "backend", "g", f"127.0.0.1:{backend}")
        # The client's Host header is 127.0.0.1. The service changes its protocol while Envoy runs.
        self.do("put", "+svc/127.0.0.1/g/instance", f"address=127.0.0.1:{backend}")
        self.instance("web", "a")
        self.comes_to(port, "a")
        self.start(BIN / "xds_peer", "client", f"ipv4:127.0.0.1:{port}", output="calls")
        self.until("a failure", lambda: (self.folder / "calls").read_text().startswith("failed"))
        self.conclave("register", "127.0.0.1", f"127.0.0.1:{backend}", "--id", "g", "--meta", "protocol=grpc")
        self.until("a call", lambda: "ok g" in (self.folder / "calls").read_text())
        self.assertNotIn("initial fetch timed out", self.recent())

    def test_weights_zones_a_dead_instance_and_a_second_bridge(self) -> None:
        self.start_store(BIN / "conclaved")
        near = [self.instance("web", name, "--zone", "near", "--weight", weight) for name, weight in (("a", 90), ("b", 10))]
        self.instance("web", "c", "--zone", "far")
        port = self.generated("--zone", "near", bridges=2)
        self.comes_to(port, "a b")
        self.assertAlmostEqual([ask(port) for _ in range(200)].count("b"), 20, delta=3)
        for backend, rest in zip(near, "bc"):
            backend.kill()
            backend.wait()
            self.assertEqual({ask(port) for _ in range(20)}, {rest})
        self.start_xds(1)
        self.xds[0].kill()
        self.instance("db", "d")
        self.until("the second bridge", lambda: ask(port, "db") == "d")

    def test_a_canary_by_subsets(self) -> None:
        self.start_store(BIN / "conclaved")
        self.instance("web", "a", "--version", 1, "--meta", "team=shop")
        self.instance("web", "b", "--version", 2, "--tag", "new", "--tag", "canary")
        text = re.sub(r" +- match: .*\n.*\n", manual_file("routes.yaml", "xds.md"), manual_file("envoy.yaml", "xds.md"))
        own_cluster = text + manual_file("subsets.yaml", "xds.md")
        generated_cluster = (text.split("  - name: web\n")[0]
                             .replace("dynamic_resources:\n", "dynamic_resources:\n  cds_config: {ads: {}}\n")
                             .replace("route_config:\n", "route_config:\n            validate_clusters: false\n"))
        by_metadata = own_cluster.replace("[tags]", "[team]").replace("tags: canary", "team: shop")
        canary = {"x-canary": "yes"}
        self.comes_to(self.own_file(by_metadata), "a", **canary)
        ports = [self.own_file(own_cluster), self.own_file(generated_cluster)]
        for port in ports:
            self.comes_to(port, "b", **canary)
            shares = collections.Counter(ask(port) for _ in range(500))
            self.assertTrue(shares.keys() == {"a", "b"} and 15 <= shares["b"] <= 100, shares)
        draining = self.conclave("override", "web", "b", "--status", "draining")
        while draining.poll() is None:
            self.assertLessEqual({ask(port, **canary) for port in ports}, {"a", "b"})
        for port in ports:
            self.comes_to(port, "a", **canary)
