"""The configurations of docs/gateways.md under load, while backends, the store and the bridges fail."""
import json
import pathlib
import re
import socket
import sys
import threading
import time

from manual_gateways import CONDA, EXAMPLES, HERE, SHIPPED, ManualGateways
from rig import BIN, PEERS, Process, get


class Gateways(ManualGateways):
    drain = "3s"
    drops_at_reloads = False

    def setUp(self) -> None:
        super().setUp()
        self.members = self.start_store(BIN / "conclaved", 3)
        self.backend_ports = {name: self.port() for name in "abc"}

    def backend(self, name: str, weight: int = 90) -> Process:
        port = self.backend_ports[name]
        return self.conclave("register", "web", f"127.0.0.1:{port}", "--weight", weight, "--tag", "traefik.enable=true",
                             "--check", f"http://127.0.0.1:{port}/", "--check-interval", "200ms", "--fall", 20,
                             "--drain", self.drain, "--", sys.executable, HERE / "backend.py", port, name)

    def prometheus(self, program: pathlib.Path, jobs: int) -> int:
        self.bridge("catalog")
        self.configure("prometheus.yml")
        file = self.folder / "prometheus.yml"
        file.write_text("  - job_name".join(file.read_text().split("  - job_name")[:jobs + 1]))
        port = self.port()
        self.start(program, "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                   f"--web.listen-address=127.0.0.1:{port}")
        return port

    def endure(self, gateways: list[int], prometheus: int, jobs: int) -> None:
        def targets() -> int:
            status, body, _ = get(prometheus, "/api/v1/targets")
            return len(json.loads(body)["data"]["activeTargets"]) if status == 200 else 0

        def reached(name: str) -> None:
            for port in gateways:
                self.until(f"{name} through {port}", lambda: any(get(port, "/")[1] == name for _ in range(20)))

        backends = {"a": self.backend("a"), "b": self.backend("b", 10)}
        reached("a")
        reached("b")
        for port in gateways:  # for 100 ms after a reload, nginx's old worker still takes requests
            self.until(f"9:1 through {port}", lambda: 20 <= [get(port, "/")[1] for _ in range(300)].count("b") <= 40)
        self.until("targets", lambda: targets() == 2 * jobs)
        failures: list[tuple[float, float, int, int, str]] = []
        served: list[int] = []
        stop = threading.Event()

        def load(port: int) -> None:
            while not stop.wait(0.01):
                began = time.monotonic()
                status, body, _ = get(port, "/")
                served.append(port)
                if status != 200:
                    failures.append((began, time.monotonic(), port, status, body))

        for thread in [threading.Thread(target=load, args=(port,)) for port in gateways * 2]:
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        backends["c"] = self.backend("c")
        reached("c")
        backends["b"].terminate()
        backends["b"].wait()
        killed_at = time.monotonic()
        backends["c"].kill()
        # A dying process may reset one connection and still accept the next.
        self.until("the death", lambda: get(self.backend_ports["c"], "/")[1].startswith("ConnectionRefused"))
        dead_at = time.monotonic()
        [leader] = [port for port in self.members if "\netcd_server_is_leader 1" in get(port, "/metrics")[1]]
        self.members[leader].kill()
        backends["b"] = self.backend("b")
        reached("b")
        for words, bridge in self.bridges.items():
            bridge.kill()
            bridge.wait()
            self.conclave(*words)
        backends["c"] = self.backend("c")
        reached("c")
        self.assertGreaterEqual(targets(), jobs)
        backends["a"].terminate()
        backends["a"].wait()
        self.until("targets", lambda: targets() == 2 * jobs)
        stop.set()
        print(f"{len(served)} requests, {len(failures)} failed", file=sys.stderr)
        if self.drops_at_reloads:
            self.assertLess(len(failures), len(served) / 100)
            failures = [each for each in failures if not each[4].startswith(("RemoteDisconnected", "ConnectionReset"))]
        self.assertEqual([each for each in failures if each[1] < killed_at or each[0] > dead_at], [], self.recent())


class Debian(Gateways):
    def test_nginx_haproxy_and_prometheus(self) -> None:
        self.endure([self.nginx_by_render(), self.haproxy_by_dns()], self.prometheus(PEERS / "prometheus", 1), 1)

    def test_the_manuals_reloads_succeed_only_if_the_gateway_takes_the_file(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "+svc/web/a/instance", f"address=127.0.0.1:{self.port()}")
        self.start_nginx()
        self.start_haproxy_master()
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        for template, file, line in (("nginx-upstreams", "etc/nginx/conf.d/site.conf", f"server {{ listen {address}; }}\n"),
                                     ("haproxy-backends", "etc/haproxy/haproxy.cfg", f"  bind {address}\n")):
            words = (*self.command(f"render {template}", "gateways.md"), "--once")
            good = (self.folder / file).read_text()
            self.assertEqual(self.conclave(*words).wait(), 0, self.recent())
            (self.folder / file).write_text(good + line)
            self.assertEqual(self.conclave(*words, "--exec-timeout", "5s").wait(), 1, self.recent())
            if template == "haproxy-backends":
                self.assertEqual(self.conclave(*words).wait(), 1)
                self.assertIn("--exec exited with status 118", (self.folder / "log").read_text())
            (self.folder / file).write_text(good)
            self.assertEqual(self.conclave(*words).wait(), 0, self.recent())

    def test_each_built_in_template_has_ready_settings(self) -> None:
        self.assertEqual(self.conclave("render", "unknown", "--show").wait(), 123)
        templates = re.split(", | and ", re.findall("come with it are ([a-z, -]+)", self.recent())[0])
        self.assertEqual(sorted(templates), sorted(path.name.removeprefix("render-") for path in EXAMPLES.glob("render-*")))
        for template in templates:
            # The reload of a whole configuration is that of its part, which the other tests run.
            [part] = [name for name in templates if name.startswith(template.split("-")[0] + "-")]
            self.assertEqual(self.ready_settings(template)[-2:], self.ready_settings(part)[-2:])

    def test_the_ready_settings_of_a_whole_configuration_check_it(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "+svc/web/a/instance", f"address=127.0.0.1:{self.port()}")
        words = self.ready_settings("haproxy")[:-2]
        wrong = [word.replace("port=8080", "port=wrong") for word in words]
        self.assertEqual(self.conclave(*wrong, "--once").wait(), 1, self.recent())
        self.assertEqual(self.conclave(*words, "--once").wait(), 0, self.recent())

    def test_no_frontend_of_the_manual_is_named_like_a_backend(self) -> None:
        """HAProxy 3.3 refuses that, and Debian's is older."""
        for page in "gateways.md", "tutorial-gateway.md":
            text = (HERE / "../../../docs" / page).read_text() + (SHIPPED / "haproxy-render.cfg").read_text()
            self.assertFalse(set(re.findall(r"^frontend (\S+)", text, re.M)) & set(re.findall(r"^backend (\S+)", text, re.M)), page)


class Conda(Gateways):
    drain = "10s"

    def test_traefik_and_prometheus(self) -> None:
        self.endure([self.traefik_by_catalog()], self.prometheus(CONDA / "prometheus", 2), 2)

    def test_caddy(self) -> None:
        self.drain, self.drops_at_reloads = "3s", True
        self.endure([self.caddy_by_render()], self.prometheus(CONDA / "prometheus", 1), 1)
