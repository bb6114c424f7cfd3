"""A client that writes to every server that lets it, and records which writes were acknowledged."""
import contextlib
import dataclasses
import itertools
import threading
import time

from server import Refused, Server

WRITES_PER_S = 45


@dataclasses.dataclass(frozen=True)
class Write:
    number: int
    server: Server
    acknowledged_at: float


class Writer:
    """It ignores the election, as the worst client would. So it notices whenever two servers accept writes."""

    def __init__(self, servers: list[Server]) -> None:
        self.writes: list[Write] = []
        self.numbers = itertools.count()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.write_to, args=(server,), daemon=True) for server in servers]
        for thread in self.threads:
            thread.start()

    def write_to(self, server: Server) -> None:
        while not self.stopping.wait(0.1):
            with contextlib.suppress(OSError, Refused), contextlib.closing(server.connect(None)) as connection:
                while connection.query("SELECT pg_is_in_recovery()") == ["t"] and not self.stopping.wait(0.05):
                    continue
                while not self.stopping.wait(1 / WRITES_PER_S):
                    number = next(self.numbers)
                    connection.query(f"INSERT INTO writes VALUES ({number})")
                    self.writes.append(Write(number, server, time.monotonic()))

    def since(self, moment: float) -> list[Write]:
        return [write for write in self.writes if write.acknowledged_at > moment]

    def lost(self, leader: Server) -> list[Write]:
        acknowledged = list(self.writes)
        stored = set(map(int, leader.sql("SELECT id FROM writes")))
        return [write for write in acknowledged if write.number not in stored]

    def overlap_s(self) -> float:
        """For how long two servers have acknowledged writes in turn."""
        total = 0.0
        latest: dict[Server, int] = {}
        writes = list(self.writes)
        for index, write in enumerate(writes):
            previous = latest.get(write.server, index)
            gap_s = write.acknowledged_at - writes[previous].acknowledged_at
            # Another server's write lies between two of this server's. Each of the two servers counts half.
            if index - previous > 1 and gap_s < 1:
                total += gap_s / 2
            latest[write.server] = index
        return total
