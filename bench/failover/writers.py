"""One writer for each machine. Writers ignore the manager, so they notice the first moment at which any server commits."""
import contextlib
import itertools
import threading

from tests.chaos.history import History, Write
from tests.chaos.host import Host
from tests.chaos.postgresql import Connection, PostgreSQL

INTERVAL_S = 0.02
numbers = itertools.count(1)


class Writers:
    def __init__(self, hosts: list[Host]) -> None:
        self.hosts, self.history, self.stopping = hosts, History(), threading.Event()
        for host in hosts:
            self.start(host)

    def start(self, host: Host) -> None:
        """Call it again after each boot. The writer of the boot before may wait seconds for an answer, and then ends."""
        threading.Thread(target=self.write, args=(host, host.pid), daemon=True).start()

    def write(self, host: Host, boot: int | None) -> None:
        def goes_on() -> bool:
            return not self.stopping.wait(INTERVAL_S) and host.pid == boot

        while goes_on():
            with contextlib.suppress(*PostgreSQL.errors), contextlib.closing(Connection(host.address)) as connection:
                while goes_on():
                    number, began = next(numbers), self.history.now()
                    if connection.write(number):
                        self.history.add(self.history.writes, Write, number, host.name, False, began)

    def primary(self) -> Host:
        """The machine that has acknowledged the last write."""
        return next(host for host in self.hosts if host.name == self.history.writes[-1].server)

    def has_written_since(self, time: float) -> bool:
        return bool(self.history.writes) and self.history.writes[-1].began > time

    def stop(self) -> list[Write]:
        """Returns the writes that were acknowledged so far."""
        self.stopping.set()
        return list(self.history.writes)

    def read_everything(self) -> set[int]:
        with contextlib.closing(Connection(self.primary().address)) as connection:
            return connection.read(0)
