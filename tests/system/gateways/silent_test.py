"""Failures that send no reset, with the real gateways and the configurations of the manual."""
import concurrent.futures
import contextlib
import http.client
import json
import signal
import socket
import string
import sys
import threading
import time

from envoy_rig import EnvoyRig
from manual_gateways import HERE
from rig import BIN, get

DEBIAN_ROWS = ("nginx_by_render", "haproxy_by_dns", "haproxy_by_render")
LONG_ROWS = ("caddy_by_dns", "caddy_by_render", "traefik_by_catalog", "generated", "own_file")


class Silent(EnvoyRig):
    def announce(self, name: str, port: int, tag: str = "plain") -> None:
        self.do("put", f"+svc/web/{name}/instance", f"address=127.0.0.1:{port}\ntag.1=traefik.enable=true\ntag.2={tag}\n")

    def backend(self, name: str, tag: str = "plain") -> None:
        port = self.port()
        self.start(sys.executable, HERE / "backend.py", port, name)
        self.announce(name, port, tag)

    def reaches(self, port: int, names: str) -> None:
        self.until(f"requests on {port} go to {names}", lambda: {get(port, "/")[1] for _ in range(20)} == set(names.split()))

    def listener(self, backlog: int) -> socket.socket:
        return self.enterContext(socket.create_server(("127.0.0.1", self.port()), backlog=backlog))

    def check_unanswered_connections(self, rows: tuple[str, ...], path: str = "/") -> None:
        """The kernel drops connection requests to a full backlog, as a router does for a dead machine."""
        self.start_store(BIN / "conclaved")
        dead = self.listener(backlog=0)
        self.enterContext(socket.create_connection(dead.getsockname()))
        self.backend("a")
        self.announce("dead", dead.getsockname()[1])
        for row in rows:
            port = getattr(self, row)()
            self.until(row, lambda: get(port, path)[1] == "a")
            with self.subTest(row=row), concurrent.futures.ThreadPoolExecutor(4) as threads:
                self.assertEqual(list(threads.map(lambda _: get(port, path, "POST")[1], range(8))), ["a"] * 8)

    def check_idle_connections(self, rows: tuple[str, ...]) -> None:
        """The backend closes a connection just when a request arrives after a pause of 4 s."""
        def serve(client: socket.socket) -> None:
            with client, contextlib.suppress(OSError):
                last = time.monotonic()
                while (request := client.recv(65536)) and time.monotonic() < last + 4:
                    client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\na")
                    last = time.monotonic()
                    if b"Connection: close" in request:
                        return

        def accept() -> None:
            with contextlib.suppress(OSError):
                while True:
                    threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()

        def post_twice(port: int) -> list[int]:
            statuses = []
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
                for pause_s in 0, 4.5:
                    time.sleep(pause_s)
                    connection.request("POST", "/", headers={"Host": "web"})
                    answer = connection.getresponse()
                    answer.read()
                    statuses.append(answer.status)
            return statuses

        self.start_store(BIN / "conclaved")
        server = self.listener(backlog=100)
        threading.Thread(target=accept, daemon=True).start()
        self.announce("a", server.getsockname()[1])
        ports = [getattr(self, row)() for row in rows]
        for port in ports:
            self.reaches(port, "a")
        with concurrent.futures.ThreadPoolExecutor(len(ports)) as threads:
            self.assertEqual(dict(zip(rows, threads.map(post_twice, ports))), {row: [200, 200] for row in rows})


class Short(Silent):
    def test_haproxy_selects_a_tag(self) -> None:
        self.start_store(BIN / "conclaved")
        self.backend("a")
        self.backend("b", "canary")
        self.reaches(self.haproxy_by_dns(lambda text: text.replace("_web._tcp", "_web._canary")), "b")

    def test_render_drops_a_missing_instance_whose_address_is_taken(self) -> None:
        self.start_store(BIN / "conclaved")
        for port in 1, 2, 3:
            self.announce(f"h{port}", port)
        self.conclave("render", "haproxy-backends", "file", "--service", "web", "--keep-missing", "1h")
        file = self.folder / "file"
        self.until("the file", lambda: file.exists() and file.read_text().count("127.0.0.1") == 3)
        self.do("del", "--prefix", "+svc/web/")
        self.do("put", "+svc/admin/x/instance", "address=127.0.0.1:2\n")
        self.until("the address goes", lambda: "127.0.0.1:2" not in file.read_text())
        self.assertEqual(file.read_text().count("127.0.0.1"), 2)

    def test_a_catalog_that_is_cut_off_sends_its_clients_away(self) -> None:
        [store] = self.start_store(BIN / "conclaved").values()
        self.announce("a", 1)
        self.bridge("catalog")
        port = self.bridge_ports["8500"]
        self.until("the catalog", lambda: get(port, "/health?current")[0] == 200)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("GET", "/v1/health/service/web?index=" + get(port, "/v1/health/service/web")[2])
            store.send_signal(signal.SIGSTOP)
            answer = connection.getresponse()
            self.assertEqual((len(json.load(answer)), answer.getheader("Connection")), (1, "close"))
        self.assertEqual([get(port, path)[0] for path in ("/health", "/health?current")], [200, 503])


class Long(Silent):
    def test_unanswered_connections(self) -> None:
        self.check_unanswered_connections(DEBIAN_ROWS + LONG_ROWS)

    def test_unanswered_connections_with_a_whole_caddyfile(self) -> None:
        self.check_unanswered_connections(("caddy_by_whole_file",), "/web/")

    def test_idle_connections(self) -> None:
        self.check_idle_connections(DEBIAN_ROWS + LONG_ROWS)

    def test_forty_instances(self) -> None:
        self.start_store(BIN / "conclaved")
        names = set(string.ascii_letters[:40])
        for name in names:
            self.backend(name)
        for port in self.haproxy_by_dns(), self.caddy_by_dns():
            self.until("all instances", lambda: {get(port, "/")[1] for _ in range(400)} == names)

    def test_gateways_leave_a_bridge_that_is_cut_off(self) -> None:
        members = self.start_store(BIN / "conclaved", 3)
        everybody, (lost, *others) = self.endpoints, members
        for name in "ab":
            self.backend(name)
        second_dns = self.port()
        self.endpoints = f"127.0.0.1:{lost}"
        ports = [self.generated(bridges=2), self.haproxy_by_dns(
            lambda text: text.replace("  accepted_", f"  nameserver second 127.0.0.1:{second_dns}\n  accepted_"))]
        for port in ports:
            self.reaches(port, "a b")
        members[lost].kill()
        self.endpoints = everybody
        self.start_xds(1)
        self.conclave("dns", "--listen", f"127.0.0.1:{second_dns}")
        self.until("a Raft leader", lambda: self.conclave("override", "web", "b", "--status", "down").wait() == 0)
        for port in ports:
            self.reaches(port, "a")
        # Now both bridges are cut off. Envoy must not go back to what the first one knows.
        members[others[0]].kill()
        end = time.monotonic() + 15
        while time.monotonic() < end:
            self.assertEqual(get(ports[0], "/")[1], "a")
            time.sleep(0.1)
        late = self.generated(bridges=2)
        self.until("a gateway that starts now", lambda: get(late, "/")[0] == 200)

    def test_a_drain_beside_a_silent_member(self) -> None:
        members = self.start_store(BIN / "conclaved", 3)
        order = sorted(members, key=lambda port: "\netcd_server_is_leader 1" in get(port, "/metrics")[1])
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in order)
        self.bridge("catalog")
        instance = self.conclave("register", "web", "127.0.0.1:1", "--check", "true", "--", "sleep", "1h")

        def listed() -> bool:
            return "127.0.0.1" in get(self.bridge_ports["8500"], "/v1/health/service/web?passing")[1]

        self.until("the instance", listed)
        members[order[0]].send_signal(signal.SIGSTOP)
        instance.terminate()
        self.until("the drain", lambda: not listed())
        self.assertIsNone(instance.poll(), "the program was stopped while it still got requests")
