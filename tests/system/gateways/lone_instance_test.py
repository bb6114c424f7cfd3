"""The templates in front of a service with one instance, which a gateway must not give up.

An upgrade does not change a site's own file, so most cases give nginx and Caddy no more than the manual of 0.7 asked for.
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
        self.do("render", template, "rendered", "--set", f"port={self.gateway},timeout=60s", "--once")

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
    def expect_service_as_soon_as_the_instance_is_back(self, port: int) -> None:
        server = self.start_backend()
        self.until("the instance", lambda: get(port, "/web/")[1] == "a")
        for _ in range(2):
            server.shutdown(socket.SHUT_RDWR)
            self.assertEqual(get(port, "/web/")[0], 503)
            server = self.start_backend()
            self.assertEqual(get(port, "/web/")[1], "a")

    def test_the_whole_file(self) -> None:
        self.render("haproxy")
        self.start(DEBIAN / "haproxy", "-db", "-f", "rendered")
        self.expect_service_as_soon_as_the_instance_is_back(self.gateway)

    def test_dns(self) -> None:
        self.expect_service_as_soon_as_the_instance_is_back(self.haproxy_by_dns())

    def test_the_backends(self) -> None:
        self.expect_service_as_soon_as_the_instance_is_back(self.start_haproxy_master())


class Caddy(LoneInstance):
    program = CONDA / "caddy"

    def setUp(self) -> None:
        super().setUp()
        self.need(self.program)
        self.stand_in("caddy", f'exec {self.program} "$@"')

    def run_caddy(self, template: str) -> None:
        self.render(template)
        site = "" if template == "caddy" else f":{self.gateway} {{\nreverse_proxy /web/* {{\nimport upstreams-web\nlb_retries 20\n}}\n}}\n"
        (self.folder / "Caddyfile").write_text("{\nadmin off\ndefault_bind 127.0.0.1\n}\nimport rendered\n" + site)
        self.start(self.program, "run", "--config", "Caddyfile")
        self.listening(self.gateway)

    def test_a_bad_get_is_repeated_once(self) -> None:
        self.run_caddy("caddy-upstreams")
        self.expect_tries("GET", 2)

    def test_with_the_manuals_file_a_user_may_reload_a_broken_page(self) -> None:
        self.start_backend()
        self.first_file("caddy-upstreams", "etc/caddy/upstreams")
        port = self.configure("etc/caddy/Caddyfile", before="{\nadmin off\ndefault_bind 127.0.0.1\n}\n")
        self.start(self.program, "run", "--config", "etc/caddy/Caddyfile")
        self.until("the instance", lambda: get(port, "/")[1] == "a")
        self.assertEqual([get(port, path)[0] for path in ["/bug", "/"] * 20], [502, 200] * 20)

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
