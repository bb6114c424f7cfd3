"""The output of all machines, and the logs of their servers, on the monotonic clock."""
import contextlib
import datetime
import time
from collections.abc import Iterator
from typing import NamedTuple

from tests.chaos.host import Host


class Line(NamedTuple):
    time: float
    source: str
    text: str


def server_log(host: Host) -> Iterator[Line]:
    """Debian's PostgreSQL logs to a file, and begins each message with the local time."""
    offset_s = time.time() - time.monotonic()
    for path in (host.folder / "var/log/postgresql").glob("*.log"):
        for line in path.read_text(errors="replace").splitlines():
            with contextlib.suppress(ValueError):
                day, hour, _, text = line.split(" ", 3)
                yield Line(datetime.datetime.fromisoformat(f"{day} {hour}").timestamp() - offset_s, host.name, text)


class Journal:
    def __init__(self) -> None:
        self.lines: list[Line] = []

    def add(self, source: str, text: str) -> None:
        self.lines += [Line(time.monotonic(), source, line) for line in text.splitlines() if line]

    def last_time_of(self, source: str, words: str) -> float:
        return max(line.time for line in self.lines if line.source == source and words in line.text)

    def time_line(self, hosts: list[Host], more: list[Line], zero: float, since: float, until: float) -> str:
        """Times are printed as seconds after `zero`. The servers' many refusals of the writers, and indented details, are left out."""
        sources = {"store", "benchmark", *(host.name for host in hosts)}
        lines = [line for line in self.lines if line.source in sources] + more + [line for host in hosts for line in server_log(host)]
        return "\n".join(f"{line.time - zero:8.3f} {line.source:10} | {line.text}" for line in sorted(lines, key=lambda line: line.time)
                         if since <= line.time <= until and "app@app" not in line.text and not line.text[0].isspace())
