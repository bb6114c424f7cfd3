"""The guarantees of docs/gateways.md, as a table: each configuration, and each way to take an instance out.

The backends keep serving throughout, so a request that reaches one too late shows. envoy_test.py has Envoy's rows.
"""
import dataclasses
import sys
import threading
import time

from manual_gateways import HERE, ManualGateways
from rig import BIN, Process, get

DEBIAN_ROWS = ("nginx_by_render", "haproxy_by_dns", "haproxy_by_render")
CONDA_ROWS = ("caddy_by_dns", "caddy_by_render", "traefik_by_catalog")
WAYS = ("drained", "overridden", "withdrawn", "set to weight 0")
REQUESTS_AFTER_DRAIN = 3


@dataclasses.dataclass
class Request:
    began: float
    ended: float
    status: int
    body: str


class Promise(ManualGateways):
    def send_requests(self, port: int, requests: list[Request], stop: threading.Event) -> None:
        while not stop.wait(0.02):
            began = time.monotonic()
            status, body, _ = get(port, "/")
            requests.append(Request(began, time.monotonic(), status, body))

    def register(self, name: str, port: int) -> Process:
        """Its COMMAND ends when the file NAME.runs is deleted."""
        (self.folder / f"{name}.runs").touch()
        return self.conclave("register", "web", f"127.0.0.1:{port}", "--id", name, "--tag", "traefik.enable=true",
                             "--check", "true", "--drain", "1h", "--", "sh", "-c", f"while test -e {name}.runs; do sleep 0.1; done")

    def take_out(self, way: str, name: str, process: Process) -> None:
        if way == "drained":
            process.terminate()
            self.until("the drain", lambda: any(line.startswith(name) and "draining" in line
                                                for line in self.output("discover", "web").splitlines()))
        elif way == "withdrawn":
            (self.folder / f"{name}.runs").unlink()
            process.wait()
        else:
            self.do("override", "web", name, *(("--status", "down") if way == "overridden" else ("--weight", 0)))

    def check_step(self, way: str, name: str, process: Process, is_last: bool) -> None:
        began = time.monotonic()
        self.take_out(way, name, process)
        drained = time.monotonic() + self.drain_s
        self.until("requests after the drain time", lambda: time.monotonic() > drained + 1 and all(
            requests[-REQUESTS_AFTER_DRAIN].began > drained for requests in self.requests.values()))
        for row, requests in self.requests.items():
            with self.subTest(row=row, way=way, is_last=is_last):
                since = [each for each in requests if each.began > began]
                reached = [each.began - drained for each in since if each.status == 200 and each.body == name]
                failed = [each for each in since if each.status != 200]
                print(f"{row}, {way}{' as the last' if is_last else ''}: {len(since)} requests, {len(failed)} failed, the last "
                      f"reached it after {max(reached, default=-self.drain_s) + self.drain_s:.1f} s", file=sys.stderr)
                self.assertEqual([late_s for late_s in reached if late_s > 0], [], self.recent())
                if row == "caddy_by_render":  # the manual names this exception: a reload closes connections
                    closed = [each for each in failed if each.body.startswith(("RemoteDisconnected", "ConnectionReset"))]
                    self.assertLessEqual(len(closed), 2)
                    failed = [each for each in failed if each not in closed]
                if not is_last:
                    self.assertEqual(failed, [], self.recent())

    def check(self, rows: tuple[str, ...], ways: tuple[str, ...], drain_s: float) -> None:
        self.drain_s = drain_s
        self.start_store(BIN / "conclaved")
        backends = {name: self.port() for name in "ab"}
        for name, port in backends.items():
            self.start(sys.executable, HERE / "backend.py", port, name)
        self.requests: dict[str, list[Request]] = {row: [] for row in rows}
        stop = threading.Event()
        for row, port in [(row, getattr(self, row)()) for row in rows]:
            thread = threading.Thread(target=self.send_requests, args=(port, self.requests[row], stop))
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        for way in ways:
            processes = {name: self.register(name, port) for name, port in backends.items()}
            for row, requests in self.requests.items():
                self.until(f"both backends through {row}", lambda: len(requests) >= 10 and
                           {each.body for each in requests[-10:]} == {"a", "b"})
            self.check_step(way, "b", processes["b"], is_last=False)
            self.check_step(way, "a", processes["a"], is_last=True)
            for name, process in processes.items():
                (self.folder / f"{name}.runs").unlink(missing_ok=True)
                process.wait()
            self.do("del", "--prefix", "+svc/")


class Short(Promise):
    def test_an_override(self) -> None:
        """Other tests run meanwhile, so the gateways get twice the default drain time."""
        self.check(("nginx_by_render", "haproxy_by_dns"), ("overridden",), drain_s=6)


class Long(Promise):
    def test_nginx_and_haproxy(self) -> None:
        self.check(DEBIAN_ROWS, WAYS, drain_s=3)

    def test_haproxy_misses_no_reload_that_follows_another(self) -> None:
        self.start_store(BIN / "conclaved")
        port = self.start_haproxy_master()
        words = self.command("render haproxy-backends", "gateways.md")
        for pause_ms in range(0, 200, 25):
            for body in f"first-{pause_ms}", f"second-{pause_ms}":
                (self.folder / "next").write_text(
                    f"backend web\n  http-request return status 200 content-type text/plain string {body}\n")
                (self.folder / "next").replace(self.folder / "etc/haproxy/backends.cfg")
                self.assertEqual(self.start("/bin/sh", "-c", words[words.index("--exec") + 1]).wait(), 0)
                time.sleep(pause_ms / 1000)
            self.until(body, lambda: get(port, "/")[1] == body)

    def test_caddy_and_traefik(self) -> None:
        self.check(CONDA_ROWS, WAYS, drain_s=3)
