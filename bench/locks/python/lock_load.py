#!/usr/bin/env python3
"""The twin of lock-load in Python, for this project's package and for kazoo.

    lock_load.py conclave|kazoo NAME SECONDS WARM_UP_SECONDS

Each line of the input is `ENDPOINTS ROUND`. In a round `lock:N`, N threads with a connection each
take turns. In a round `first:1`, each turn is the first lock of a new connection. Client CPU
includes the package's child processes.
"""

from __future__ import annotations

import importlib
import os
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial
from pathlib import Path

Lock = AbstractContextManager[object]


@contextmanager
def open_conclave(endpoints: str, name: str) -> Iterator[Lock]:
    # The build links this script into the folder of the programs.
    program = Path(sys.argv[0]).with_name("conclave")
    with importlib.import_module("conclave").connect(endpoints, program=program) as connection:
        yield connection.lock(name)


@contextmanager
def open_kazoo(endpoints: str, name: str) -> Iterator[Lock]:
    client = importlib.import_module("kazoo.client").KazooClient(endpoints, randomize_hosts=False)
    client.start()
    try:
        yield client.Lock(f"/{name}")
    finally:
        client.stop()
        client.close()


def cpu_seconds() -> float:
    ticks = 0
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = stat.read_text().rsplit(")", 1)[1].split()
        except OSError:
            continue
        if int(fields[1]) == os.getpid():
            ticks += int(fields[11]) + int(fields[12])
    ended = os.times()
    running = ticks / os.sysconf("SC_CLK_TCK")
    return time.process_time() + ended.children_user + ended.children_system + running


class Round:
    def __init__(self, text: str, open_lock: Callable[[], AbstractContextManager[Lock]]) -> None:
        self.text = text
        self.open_lock = open_lock
        self.guarded_count = 0  # read and written in two steps, so only the lock guards it

    def take_turns(self, lock: Lock, until: float) -> list[float]:
        latencies: list[float] = []
        while (began := time.perf_counter()) < until or not latencies:
            with lock:
                before = self.guarded_count
                os.sched_yield()
                self.guarded_count = before + 1
            latencies.append(time.perf_counter() - began)
        return latencies

    def take_first_locks(self, until: float) -> list[float]:
        latencies: list[float] = []
        while (began := time.perf_counter()) < until or not latencies:
            with self.open_lock() as lock, lock:
                latencies.append(time.perf_counter() - began)
                self.guarded_count += 1
        return latencies

    def load(self, locks: list[Lock], seconds: float) -> list[float]:
        self.guarded_count = 0
        until = time.perf_counter() + seconds
        if not locks:
            return self.take_first_locks(until)
        with ThreadPoolExecutor(len(locks)) as pool:
            runs = [pool.submit(self.take_turns, lock, until) for lock in locks]
        return [latency for run in runs for latency in run.result()]

    def run(self, seconds: float, warm_up_seconds: float) -> None:
        kind, contenders = self.text.split(":")
        with ExitStack() as stack:
            count = int(contenders) if kind == "lock" else 0
            locks = [stack.enter_context(self.open_lock()) for _ in range(count)]
            self.load(locks, warm_up_seconds)
            cpu_before = cpu_seconds()
            print("begin", flush=True)
            began = time.perf_counter()
            latencies = sorted(self.load(locks, seconds))
            elapsed = time.perf_counter() - began
            print("end", flush=True)
            cpu = cpu_seconds() - cpu_before
        counted = len(latencies)
        if self.guarded_count != counted:
            sys.exit(f"{self.text}: two contenders held the lock at once")
        print(
            f"{self.text} counted={counted} rate={counted / elapsed:.1f}",
            f"p50_us={latencies[counted // 2] * 1e6:.0f}",
            f"p99_us={latencies[counted * 99 // 100] * 1e6:.0f} cpu_us={cpu / counted * 1e6:.1f}",
            flush=True,
        )


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    client, name, seconds, warm_up_seconds = sys.argv[1:]
    sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))
    open_lock = {"conclave": open_conclave, "kazoo": open_kazoo}[client]
    for line in sys.stdin:
        endpoints, text = line.split()
        Round(text, partial(open_lock, endpoints, name)).run(float(seconds), float(warm_up_seconds))
        print("done", flush=True)


if __name__ == "__main__":
    main()
