"""The setting `round-trip`: which machines are how far apart, and the measurement of that."""
import contextlib
import ctypes
import socket
import statistics
import struct
import subprocess
import time
from collections.abc import Iterator

from . import network
from .host import GUEST, LIBC, ROOT, Host, SetUpError

# The round trip, and the most that the jitter adds or takes away. docs/production.md allows less than 100 ms without any flag.
ROUND_TRIPS_MS = {"2ms": (2, 1), "80ms-between-members": (80, 16)}
# tcpi_rtt in struct tcp_info of <linux/tcp.h>
TCP_INFO_RTT_US = struct.Struct("68xI")


@contextlib.contextmanager
def in_network_of(host: Host) -> Iterator[None]:
    def enter(namespace) -> None:
        if LIBC.setns(namespace.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")

    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{host.pid}/ns/net") as other:
        enter(other)
        try:
            yield
        finally:
            enter(own)


def measure_ms(one: Host, other: Host) -> float:
    """The kernel times a handshake of TCP, so the result does not depend on when this thread runs."""
    with contextlib.ExitStack() as sockets:
        with in_network_of(other):
            listener = sockets.enter_context(socket.create_server((other.address, 0)))
        with in_network_of(one):
            client = sockets.enter_context(socket.create_connection(listener.getsockname(), timeout=0.9))
        return TCP_INFO_RTT_US.unpack(client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, TCP_INFO_RTT_US.size))[0] / 1000


def summary(times_ms: list[float]) -> str:
    cuts = statistics.quantiles(times_ms, n=100, method="inclusive")
    return f"{cuts[49]:.1f} ms ({min(times_ms):.1f} to {max(times_ms):.1f}, 99% below {cuts[98]:.1f})"


class RoundTrip:
    def __init__(self, setting: str, hosts: list[Host], members: list[Host]) -> None:
        """Call it before the hosts boot."""
        self.wanted_ms, self.jitter_ms = ROUND_TRIPS_MS[setting]
        self.pair = members[:2]
        self.idle_ms: list[float] = []
        self.loaded_ms: list[float] = []
        subprocess.run(["cc", "-O2", "-o", ROOT / "delay_line", GUEST.parent / "delay_line.c"], check=True)
        receivers = members if setting.endswith("between-members") else []
        for host in receivers or hosts:
            host.delay = network.Delay(ROOT / "delay_line", 500 * self.wanted_ms, 500 * self.jitter_ms, [each.address for each in receivers])

    def measure_idle(self) -> None:
        # The first handshake also waits for ARP.
        self.idle_ms = [measure_ms(*self.pair) for _ in range(31)][1:]
        if min(self.idle_ms) < self.wanted_ms - self.jitter_ms:
            raise SetUpError(f"the round trip is {summary(self.idle_ms)}, but should be {self.wanted_ms} ms")

    def watch(self) -> None:
        while True:
            time.sleep(0.25)
            # A fault may have cut the two hosts apart.
            with contextlib.suppress(OSError):
                self.loaded_ms.append(measure_ms(*self.pair))

    def __str__(self) -> str:
        return f"The round trip between two members: {summary(self.idle_ms)} while idle, and {summary(self.loaded_ms)} under load"
