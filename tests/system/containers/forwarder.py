"""Passes each connection on to one of several pods, as a Service or `kubectl port-forward` does."""
import contextlib
import random
import socket
from collections.abc import Callable

from .support import in_background


def copy(source: socket.socket, destination: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            destination.sendall(data)
    with contextlib.suppress(OSError):
        destination.shutdown(socket.SHUT_RDWR)


class Forwarder:
    def __init__(self, address: tuple[str, int], targets: Callable[[], list[tuple[str, int]]]) -> None:
        self.targets = targets
        # For each client's address, the address to which its latest connection went.
        self.chosen: dict[str, str] = {}
        self.listener = socket.create_server(address)
        in_background(self.serve)

    def serve(self) -> None:
        while True:
            client, (sender, _) = self.listener.accept()
            in_background(self.forward, client, sender)

    def forward(self, client: socket.socket, sender: str) -> None:
        with client, socket.socket() as server, contextlib.suppress(OSError):
            if targets := self.targets():
                target = random.choice(targets)
                server.connect(target)
                self.chosen[sender] = target[0]
                for end in client, server:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                answers = in_background(copy, server, client)
                copy(client, server)
                answers.join()
