"""Measures failovers of PostgreSQL under Conclave and under Patroni, in one run. bench/README.md has the method."""
import argparse
import contextlib
import math
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from tests.chaos.host import SetUpError
from tests.chaos.manual import Release
from tests.chaos.newcomer import run_isolated
from tests.chaos.site import prepare_machine

from . import disk
from .journal import Journal
from .measurements import Failure, await_whole, measure_gap, measure_rest
from .rows import ROWS, Row, table
from .systems import Conclave, Patroni, System, start_store

TREE = pathlib.Path(__file__).resolve().parents[2]
# Both are whole numbers of Patroni's rounds.
SETTLE_S, REST_S = 5, 10
DATA_VARIABLE = "BENCH_FAILOVER_DATA"


def parse_flags() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser("bench/failover/run", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--build", type=path, default=TREE / "build", help="the build folder, whose bin has conclave and conclaved, and whose disk gets the data")
    add("--hooks", type=path, default=TREE / "hooks", help="the folder that contains the hooks' folder postgresql")
    add("--patroni", type=path, default=TREE / "build/patroni", help="the folder that install_patroni.sh has filled")
    add("--row", action="append", choices=ROWS, help="measure only this row; may be repeated")
    add("--system", choices=("conclave", "patroni"), help="measure only this system")
    add("--repetitions", type=int, default=3, help=f"of each event; each also adds {REST_S} s at rest (default: 3)")
    add("--time-line", action="store_true", help="print what all machines and servers have logged during each gap")
    flags = parser.parse_args()
    if flags.repetitions < 1:
        parser.error("--repetitions must be at least 1")
    for needed in flags.build / "bin/conclave", flags.build / "bin/conclaved", flags.hooks / "postgresql":
        if not needed.exists():
            parser.error(f"there is no {needed}")
    if disk.is_in_memory(flags.build):
        parser.error(f"{flags.build} lies in memory, but the data must be on a disk: give another --build")
    if flags.system != "conclave" and not (flags.patroni / "bin/patroni").exists():
        parser.error(f"there is no Patroni: run bench/failover/install_patroni.sh {flags.patroni}")
    return flags


def measure_row(row: Row, systems: list[System], flags: argparse.Namespace) -> dict[str, float]:
    if not row.strike:
        time.sleep(SETTLE_S)
        shares = dict(zip((system.name for system in systems), measure_rest(systems, REST_S * flags.repetitions)))
        for name, machines in shares.items():
            print(f"{row.title}: {name} {' '.join(f'{share:.2f}' for share in machines)}", flush=True)
        return {name: statistics.mean(machines) for name, machines in shares.items()}
    gaps_s: dict[str, list[float]] = {system.name: [] for system in systems}
    for repetition in range(flags.repetitions):
        for system in systems:
            gap = measure_gap(system, row.strike, phase=(repetition + 0.5) / flags.repetitions)
            gaps_s[system.name].append(gap.length_s)
            print(f"{row.title}: {system.name} {gap.length_s:.2f}" + f"\n{gap.time_line}\n" * flags.time_line, flush=True)
    return {name: statistics.median(each) for name, each in gaps_s.items()}


def run(flags: argparse.Namespace, data: pathlib.Path) -> None:
    about_disk = disk.describe(data)
    prepare_machine(folder=data)
    journal, release = Journal(), Release(flags.build / "bin", TREE, hooks=flags.hooks)
    systems: list[System] = []
    try:
        store = start_store(release, journal)
        if flags.system != "patroni":
            systems.append(Conclave(store, journal, release))
        if flags.system != "conclave":
            systems.append(Patroni(store, journal, flags.patroni))
        for system in systems:
            system.set_up()
        for system in systems:
            await_whole(system)
        # The first failover must not have to write what the set-up has left in the page cache.
        subprocess.run(["sync", "--file-system", data], check=True)
        results = {name: measure_row(row, systems, flags) for name, row in ROWS.items() if name in (flags.row or ROWS)}
        print(f"{about_disk}\n\n{table(results)}")
    except (Failure, SetUpError) as error:
        hosts, now = [host for system in systems for host in system.hosts], time.monotonic()
        sys.exit(f"{journal.time_line(hosts, [], now, now - 150, math.inf)}\nThe benchmark has failed: {error}")


def main() -> int:
    flags = parse_flags()
    with contextlib.ExitStack() as cleanup:
        # The program runs again in namespaces. Only the outer process outlives the machines, so it owns their folder.
        if DATA_VARIABLE not in os.environ:
            os.environ[DATA_VARIABLE] = cleanup.enter_context(tempfile.TemporaryDirectory(prefix="failover-", dir=flags.build))
        status = run_isolated(lambda: run(flags, pathlib.Path(os.environ[DATA_VARIABLE])))
    return status


if __name__ == "__main__":
    sys.exit(main())
