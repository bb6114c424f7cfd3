"""What `conclave register` checks if it is given no check."""
import socket

from rig import BIN, Rig


class AddressCheck(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.address = ("127.0.0.1", self.port())

    def register(self, *flags: str) -> None:
        self.conclave("register", "web", f"127.0.0.1:{self.address[1]}", "--check-interval", "50ms", *flags)

    def comes_to(self, status: str) -> None:
        self.until(status, lambda: f"\nstatus={status}\n" in self.output("get", "--prefix", "+svc/"))

    def fill_backlog(self) -> None:
        """The kernel ignores further attempts to connect, as a firewall does."""
        self.enterContext(socket.create_server(self.address, backlog=0))
        self.enterContext(socket.create_connection(self.address))

    def test_an_instance_is_up_while_its_port_is_open(self) -> None:
        self.register("--quiet", "--fall", "5")
        self.comes_to("starting")
        self.until("the reason", lambda: "Connection refused" in self.recent() and "--check true" in self.recent())
        for _ in range(2):
            with socket.create_server(self.address):
                self.comes_to("up")
            self.comes_to("down")

    def test_the_first_refusal_is_reported(self) -> None:
        self.register("--fall", "1000", "--", "sleep", "1h")
        self.until("the reason", lambda: "is not up yet" in self.recent())

    def test_a_udp_server_is_up_while_its_port_is_bound(self) -> None:
        self.register()
        self.comes_to("starting")
        with socket.socket(type=socket.SOCK_DGRAM) as server:
            server.bind(self.address)
            self.comes_to("up")
        self.comes_to("down")

    def test_a_udp_socket_at_another_address_serves_nobody(self) -> None:
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.2", self.address[1]))
        self.register("--fall", "2")
        self.until("the reason", lambda: "Connection refused" in self.recent())
        self.comes_to("starting")

    def test_a_udp_socket_does_not_stand_in_for_a_tcp_server(self) -> None:
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(self.address)
        with socket.create_server(self.address):
            self.register()
            self.comes_to("up")
        self.comes_to("down")

    def test_a_server_that_accepts_no_more_connections_is_down(self) -> None:
        self.fill_backlog()
        self.register("--check-timeout", "100ms")
        self.until("the reason", lambda: "no connection in time" in self.recent())
        self.comes_to("starting")

    def test_an_address_that_falls_silent_is_down(self) -> None:
        server = self.enterContext(socket.create_server(self.address))
        self.register("--check-timeout", "200ms")
        self.comes_to("up")
        # A check that is held up leaves a connection in the backlog. So the backlog shrinks only now, and may be full already.
        server.listen(0)
        filler = self.enterContext(socket.socket())
        filler.setblocking(False)
        filler.connect_ex(self.address)
        self.comes_to("down")

    def test_an_instance_outlasts_the_name_servers_but_not_its_name(self) -> None:
        """In its own network, no name server runs. So a lookup fails, unless the file of hosts has the name."""
        if self.start("/usr/bin/unshare", "-rnm", "true").wait() != 0:
            self.skipTest("no network namespace can be made")
        self.endpoints = f"unix://{self.folder}/socket"
        self.start(BIN / "conclaved", "--data-dir", "data", "--listen-client-urls", self.endpoints)
        files = {"hosts": "127.0.0.1 app.test\n", "resolv.conf": "nameserver 127.0.0.1\n", "nsswitch.conf": "hosts: files dns\n"}
        for name, text in files.items():
            (self.folder / name).write_text(text)
        mounts = "".join(f"mount --bind {name} /etc/{name} && " for name in files)
        self.start("/usr/bin/unshare", "-rnm", "sh", "-c", mounts + 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"', "sh",
                   BIN / "conclave", "--endpoints", self.endpoints, "register", "web", "app.test:8080", "--fall", "1",
                   "--check-interval", "50ms", "--check", "echo >> rounds", "--check", "tcp://app.test:8080",
                   "--", "python3", "-m", "http.server", "--bind", "127.0.0.1", "8080")
        self.until("the store", lambda: self.conclave("get", "x").wait() == 0)
        self.comes_to("up")
        (self.folder / "hosts").write_text("")
        (self.folder / "rounds").write_text("")
        self.until("some checks", lambda: len((self.folder / "rounds").read_text()) > 5)
        self.comes_to("up")
        (self.folder / "nsswitch.conf").write_text("hosts: files\n")
        self.comes_to("down")

    def test_check_true_checks_nothing(self) -> None:
        self.register("--check", "true")
        self.comes_to("up")
