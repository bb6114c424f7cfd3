"""The templates in front of a service with one instance, which a gateway must not give up.

The files around the snippets have only what the manual of 0.7 asked for, because an upgrade does not change them.
"""
import contextlib
import socket
import threading

from manual_gateways import CONDA, DEBIAN, NGINX_PATHS, ManualGateways
from rig import BIN, PEERS, get


class LoneInstance(ManualGateways):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.gateway, self.backend = self.port(), self.port()
        self.received: list[bytes] = []
        self.do("put", "+svc/web/a/instance", f"address=127.0.0.1:{self.backend}")

    def start_backend(self) -> socket.socket:
        """It closes the connection without an answer if the path ends in /bug."""
        def serve(client: socket.socket) -> None:
            request = b""
            with client:
                with contextlib.suppress(ConnectionError):
                    request = client.recv(65536)
                self.received.append(request)
                if request and b"/bug " not in request:
                    client.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\na")

        def accept() -> None:
            with contextlib.suppress(OSError):
                while True:
                    threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()

        server = self.enterContext(socket.create_server(("127.0.0.1", self.backend)))
        threading.Thread(target=accept, daemon=True).start()
        return server

    def render(self, template: str) -> None:
        self.do("render", template, "rendered", "--set", f"port={self.gateway}", "--once")

    def expect_tries(self, method: str, count: int) -> None:
        self.start_backend()
        self.assertEqual(get(self.gateway, "/web/bug", method)[0], 502)
        self.assertEqual(sum(b"/bug " in each for each in self.received), count)
        self.assertEqual(get(self.gateway, "/web/")[1], "a")


class Nginx(LoneInstance):
    def test_a_bad_get_is_not_repeated(self) -> None:
        self.render("nginx-upstreams")
        (self.folder / "nginx.conf").write_text(
            f"daemon off; pid nginx.pid; events {{}} http {{ access_log off; {NGINX_PATHS} include rendered;"
            f"server {{ listen 127.0.0.1:{self.gateway}; location /web/ {{ proxy_pass http://web; }} }} }}")
        self.start(DEBIAN / "nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        self.listening(self.gateway)
        self.expect_tries("GET", 1)


class Haproxy(LoneInstance):
    def test_an_instance_serves_as_soon_as_it_is_back(self) -> None:
        server = self.start_backend()
        self.render("haproxy")
        self.start(DEBIAN / "haproxy", "-db", "-f", "rendered")
        self.listening(self.gateway)
        server.shutdown(socket.SHUT_RDWR)
        self.assertEqual(get(self.gateway, "/web/")[0], 503)
        self.until("a failed check", lambda: "web/a is DOWN" in self.recent())
        self.start_backend()
        self.assertEqual(get(self.gateway, "/web/")[1], "a")
        self.until("a passed check", lambda: "web/a is UP" in self.recent())


class Caddy(LoneInstance):
    program = CONDA / "caddy"

    def run_caddy(self, template: str) -> None:
        self.render(template)
        site = "" if template == "caddy" else f":{self.gateway} {{\nreverse_proxy /web/* {{\nimport upstreams-web\nlb_retries 20\n}}\n}}\n"
        (self.folder / "Caddyfile").write_text("{\nadmin off\ndefault_bind 127.0.0.1\n}\nimport rendered\n" + site)
        self.start(self.program, "run", "--config", "Caddyfile")
        self.listening(self.gateway)

    def test_a_bad_get_is_repeated_once(self) -> None:
        self.run_caddy("caddy-upstreams")
        self.expect_tries("GET", 2)

    def test_a_bad_post_is_not_repeated(self) -> None:
        self.run_caddy("caddy-upstreams")
        self.expect_tries("POST", 1)

    def test_a_request_waits_while_the_instance_is_out(self) -> None:
        self.run_caddy("caddy")
        self.expect_tries("GET", 2)
        self.assertEqual(get(self.gateway, "/web/bug", "POST")[0], 502)
        self.assertEqual(get(self.gateway, "/web/", "POST")[1], "a")
        self.assertEqual(sum(b"/bug " in each for each in self.received), 3)


class DebiansCaddy(Caddy):
    program = PEERS / "caddy"
