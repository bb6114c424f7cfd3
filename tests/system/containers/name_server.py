"""A name server that keeps each answer for 30 s, as Kubernetes' usual one may. That includes the answer "no such name"."""
import socket
import struct
import time
from collections.abc import Callable

from ...chaos.network import CLIENTS_ADDRESS
from .support import in_background

TTL_S = 30
TYPE_A = b"\0\1"


class NameServer:
    def __init__(self, addresses_of: Callable[[str], list[str]], ttl_s: int = TTL_S, zone: str = "") -> None:
        """A question about a name outside the zone gets no answer, as if the name servers behind this one were down."""
        self.addresses_of, self.ttl_s, self.zone = addresses_of, ttl_s, zone
        self.kept: dict[str, tuple[float, list[str]]] = {}
        # How often an answer was out of date. A test that sees none has not tested what it meant to.
        self.stale_answers = 0
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((CLIENTS_ADDRESS, 53))
        in_background(self.serve)

    def serve(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(4096)
            if answer := self.answer(query):
                self.socket.sendto(answer, sender)

    def answer(self, query: bytes) -> bytes:
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode().lower())
            at += 1 + length
        name, now = ".".join(labels), time.monotonic()
        if not name.endswith(self.zone):
            return b""
        current = self.addresses_of(name)
        if name not in self.kept or self.kept[name][0] <= now:
            self.kept[name] = now + self.ttl_s, current
        expiry, addresses = self.kept[name]
        self.stale_answers += addresses != current
        records = [struct.pack(">HHHIH", 0xC00C, 1, 1, int(expiry - now), 4) + socket.inet_aton(address)
                   for address in addresses if query[at + 1:at + 3] == TYPE_A]
        flags = 0x8580 if addresses else 0x8583
        return query[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0) + query[12:at + 5] + b"".join(records)
