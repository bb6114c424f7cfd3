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

    def test_an_address_that_never_answers_is_up_unchecked(self) -> None:
        self.fill_backlog()
        self.register("--check-timeout", "100ms")
        self.comes_to("up")
        self.assertEqual(self.recent().count("so it is unchecked"), 1)

    def test_an_address_that_falls_silent_is_down(self) -> None:
        self.enterContext(socket.create_server(self.address, backlog=0))
        self.register("--check-timeout", "200ms")
        # The first check fills the backlog, since nobody accepts its connection.
        self.comes_to("down")
        self.assertNotIn("unchecked", self.recent())

    def test_check_true_checks_nothing(self) -> None:
        self.register("--check", "true")
        self.comes_to("up")
