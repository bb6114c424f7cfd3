"""A network between one contender and a store, which a test can cut, or in which it can delay one request."""
import contextlib
import socket
import threading
from collections.abc import Callable, Iterator

PREFACE_SIZE = 24
DATA, HEADERS, END_STREAM = 0, 1, 1


def frames(traffic: bytes) -> Iterator[tuple[int, int, int, bytes]]:
    """The type, flags, stream and payload of each whole frame of HTTP/2."""
    while len(traffic) >= (end := 9 + int.from_bytes(traffic[:3])):
        yield traffic[3], traffic[4], int.from_bytes(traffic[5:9]), traffic[9:end]
        traffic = traffic[end:]


def has_end(traffic: bytes, last_kind: int, call: int) -> bool:
    return any((kind, flags & END_STREAM, stream) == (last_kind, END_STREAM, call) for kind, flags, stream, _ in frames(traffic))


def hang_up(end: socket.socket) -> None:
    with contextlib.suppress(OSError):
        end.shutdown(socket.SHUT_RDWR)


class Connection:
    def __init__(self, link: "Link", client: socket.socket) -> None:
        self.link = link
        self.client = client
        self.store = socket.create_connection(("127.0.0.1", link.store_port))
        self.requests = self.answers = self.delayed = b""
        for end in self.client, self.store:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def pass_requests(self) -> None:
        with contextlib.suppress(OSError):
            while data := self.client.recv(65536):
                self.requests += data
                if self.link.marker and (call := self.call_with(self.link.marker)):
                    self.delayed += data
                    if has_end(self.requests[PREFACE_SIZE:], DATA, call):
                        self.link.marker, self.link.delaying = b"", self
                        return hang_up(self.client)
                elif not self.link.is_cut:
                    self.store.sendall(data)
        hang_up(self.store)

    def pass_answers(self) -> None:
        with contextlib.suppress(OSError):
            while data := self.store.recv(65536):
                self.answers += data
                if b"/LeaseGrant" in self.requests:
                    self.link.before_lease()
                self.link.passes_answers.wait()
                if not self.link.is_cut and not self.delayed:
                    with contextlib.suppress(OSError):
                        self.client.sendall(data)
                if b"/Watch" in self.requests and any(kind == DATA for kind, *_ in frames(self.answers)):
                    self.link.has_named_cluster.set()
        hang_up(self.client)

    def deliver(self) -> None:
        self.store.sendall(self.delayed)

    def call_with(self, marker: bytes) -> int:
        """The stream of the request that has these bytes, or 0."""
        return next((stream for _, _, stream, payload in frames(self.requests[PREFACE_SIZE:]) if marker in payload), 0)

    def has_answered(self, marker: bytes) -> bool:
        return has_end(self.answers, HEADERS, self.call_with(marker))


class Link:
    def __init__(self, store_port: int) -> None:
        self.store_port = store_port
        self.has_named_cluster = threading.Event()  # A client learns an endpoint's cluster from the answer to a watch.
        self.before_lease: Callable[[], object] = lambda: None  # It may delay the answers on a connection that asks for a lease.
        self.is_cut = False
        self.passes_answers = threading.Event()  # While it is clear, the answers wait in the network.
        self.passes_answers.set()
        # The next request with these bytes stays in the network, and its sender's connection breaks.
        self.marker = b""
        self.delaying: Connection | None = None
        self.connections: list[Connection] = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.threads = [threading.Thread(target=self.accept)]
        self.threads[0].start()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                connection = Connection(self, self.listener.accept()[0])
                self.connections.append(connection)
                for direction in connection.pass_requests, connection.pass_answers:
                    self.threads.append(threading.Thread(target=direction))
                    self.threads[-1].start()

    def close(self) -> None:
        self.passes_answers.set()
        hang_up(self.listener)
        self.threads[0].join()
        ends = [end for connection in self.connections for end in (connection.client, connection.store)]
        for end in ends:
            hang_up(end)
        for thread in self.threads:
            thread.join()
        for end in self.listener, *ends:
            end.close()
