"""The events that stop the writes, and how their gap and the processor time at rest are measured."""
import contextlib
import dataclasses
import itertools
import os
import pathlib
import signal
import time
from collections.abc import Callable

from tests.chaos import checks
from tests.chaos.cluster import on_all
from tests.chaos.history import History, Write
from tests.chaos.host import Host, send

from .journal import Line
from .systems import System
from .writers import Writers

TIMEOUT_S = 120


class Failure(Exception):
    """A system has broken a promise, or has not recovered."""


@dataclasses.dataclass(frozen=True)
class Gap:
    length_s: float
    time_line: str


def await_condition(what: str, condition: Callable[[], bool], interval_s: float) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"after {TIMEOUT_S} s, there is still no {what}")
        time.sleep(interval_s)


def await_whole(system: System) -> None:
    await_condition(f"primary with two replicas under {system.name}", system.is_whole, 0.5)


def boot(writers: Writers) -> None:
    """Boots the machines that are off, all at once."""
    def boot_one(host: Host) -> None:
        host.boot()
        writers.start(host)

    on_all([host for host in writers.hosts if not host.pid], boot_one)


def kill_server(system: System, writers: Writers) -> None:
    if not send(writers.primary().processes("postgres"), signal.SIGKILL):
        raise Failure("the primary has no process to kill")


def hand_over(system: System, writers: Writers) -> None:
    former = writers.primary()
    system.hand_over(former)
    await_condition("new primary", lambda: writers.primary() is not former, 0.1)


def cold_start(system: System, writers: Writers) -> None:
    on_all(system.hosts, Host.power_off)
    boot(writers)


def lose_power(system: System, writers: Writers) -> None:
    """The machine stays off until another one accepts writes."""
    writers.primary().power_off()


def broken_promises(writes: list[Write], stored: set[int]) -> list[str]:
    rules = checks.Rules(0, 0, (), (), (), is_durable=True, is_synchronous=True, counts_copies=True)
    found = sorted({finding.text for finding in checks.two_primaries(History(writes=writes), rules)})
    if lost := [write for write in writes if write.number not in stored]:
        found.append(f"{len(lost)} of {len(writes)} acknowledged commits are lost")
    return found


def measure_gap(system: System, strike: Callable[[System, Writers], None], phase: float) -> Gap:
    """The writers go on until the site is whole again, so that a former primary's return is checked too."""
    writers = Writers(system.hosts)
    history = writers.history
    await_condition(f"first write under {system.name}", lambda: writers.has_written_since(1), 0.1)
    system.await_phase(writers.primary(), phase)
    struck = history.now()
    system.journal.add("benchmark", f"{strike.__name__}, while {writers.primary().name} is the primary")
    strike(system, writers)
    done = history.now()
    await_condition(f"write under {system.name}", lambda: writers.has_written_since(done), 0.1)
    # A boot takes processor time, which must not delay the last steps of the failover.
    time.sleep(0.5)
    boot(writers)
    await_whole(system)
    whole = history.now()
    await_condition(f"write under {system.name}", lambda: writers.has_written_since(whole), 0.1)
    writes = writers.stop()
    if found := broken_promises(writes, writers.read_everything()):
        raise Failure(f"under {system.name}, " + ", and ".join(found))
    last, first = max((pair for pair in itertools.pairwise(writes) if pair[1].ended > struck), key=lambda pair: pair[1].ended - pair[0].ended)
    marks = [Line(history.origin + write.ended, write.server, text)
             for write, text in ((last, "THE LAST COMMIT BEFORE THE GAP"), (first, "THE FIRST COMMIT AFTER THE GAP"))]
    since = history.origin + min(struck, last.ended)
    return Gap(first.ended - last.ended, system.journal.time_line(system.hosts, marks, marks[0].time, since, marks[1].time + 0.3))


def process_time_s(pid: int) -> float:
    """The processor time of a process, and of the children that it has waited for."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    children_s = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    # This is the clock that clock_getcpuclockid(3) returns. It is much finer than the ticks in /proc.
    return time.clock_gettime(~pid << 3 | 2) + children_s


def machine_time_s(host: Host) -> float:
    """A process that ends during the reading would be counted twice or not at all, so the reading is then repeated."""
    while True:
        with contextlib.suppress(OSError):
            pids = host.processes()
            total_s = sum(map(process_time_s, pids))
            if host.processes() == pids:
                return total_s


def measure_rest(systems: list[System], duration_s: float) -> list[list[float]]:
    """For each machine of each system, the percentage of one core that all of its processes take."""
    before = {host: (machine_time_s(host), time.monotonic()) for system in systems for host in system.hosts}
    time.sleep(duration_s)
    return [[100 * (machine_time_s(host) - before[host][0]) / (time.monotonic() - before[host][1]) for host in system.hosts]
            for system in systems]
