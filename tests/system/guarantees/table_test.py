"""Holds every recipe and every interface to the guarantees of docs/guarantees.md, and prints the table.

A row is a function of rows.py, and a column is a kind of hold with an adapter of contenders.py. A cell runs unless exemptions.py says why
it does not apply. CONCLAVE_CELLS chooses cells by a pattern for their names, such as `breaking permit` or `shard Python`.
"""
import concurrent.futures
import itertools
import os
import re
import traceback
import unittest

from cell import Cell, Site, Store
from contenders import INTERFACES, KINDS, LOGIN, SOURCE
from exemptions import EXEMPTIONS
from rig import BIN, PEERS, Rig
from rows import ROWS

CELLS = list(itertools.product(ROWS, KINDS, INTERFACES))
CELLS_AT_ONCE = 10  # They mostly wait.


def name_of(cell) -> str:
    return f"{cell[0].__name__} {cell[1]} {cell[2]}"


def exemption_of(cell) -> int | None:
    """Its index in EXEMPTIONS."""
    return next((at for at, (*patterns, _) in enumerate(EXEMPTIONS) if all(map(re.fullmatch, patterns, name_of(cell).split()))), None)


def table_of(failures: dict[tuple, str]) -> str:
    """In Markdown. A cell has a mark for each interface: ok, FAILS, the number of its exemption, or ? if it has not run."""
    def mark(cell) -> str:
        if (exemption := exemption_of(cell)) is not None:
            return f"({exemption + 1})"
        return "?" if cell not in failures else "FAILS" if failures[cell] else "ok"
    lines = [[", ".join(INTERFACES), *KINDS], ["---"] * (len(KINDS) + 1)]
    lines += [[row.__doc__, *(" ".join(mark((row, kind, interface)) for interface in INTERFACES) for kind in KINDS)] for row in ROWS]
    reasons = [f"{number}. {reason}" for number, (*_, reason) in enumerate(EXEMPTIONS, 1)]
    return "\n".join(["", *(f"| {' | '.join(line)} |" for line in lines), "", *reasons])


def failure_of(site: Site, row, kind: str, interface: str) -> str:
    cell = Cell(site, kind, interface)
    try:
        cell.setUp()
        row(cell)
        return ""
    except Exception:  # also SkipTest, for a missing program
        return traceback.format_exc()
    finally:
        cell.doCleanups()


class Shape(unittest.TestCase):
    def test_the_rows_are_the_guarantees_of_the_page(self) -> None:
        headings = re.findall(r"^### (.*)", (SOURCE / "docs/guarantees.md").read_text(), re.MULTILINE)
        self.assertEqual([row.__doc__ for row in ROWS], headings)

    def test_each_exemption_is_needed_and_gives_a_reason(self) -> None:
        self.assertEqual({exemption_of(cell) for cell in CELLS}, {None, *range(len(EXEMPTIONS))})
        for *_, reason in EXEMPTIONS:
            self.assertRegex(reason, r"^[A-Z]\S*( \S+){3,}\.$")

    def test_each_row_runs_through_the_command_and_both_libraries(self) -> None:
        running = {(row, interface) for row, kind, interface in CELLS if exemption_of((row, kind, interface)) is None}
        self.assertLessEqual(set(itertools.product(ROWS, ("command", "C++", "Python"))), running)


class OnConclaved(Rig):
    program = BIN / "conclaved"
    is_thorough = False

    def test_every_cell(self) -> None:
        site = Site(self.program, *(Store(*self.start_store(self.program)) for _ in range(3)), self.is_thorough)
        for line in f"user add {LOGIN}", "user grant-role root root", "auth enable":
            self.do(*line.split())  # in the last of the three
        chosen = [cell for cell in CELLS if exemption_of(cell) is None and re.search(os.environ.get("CONCLAVE_CELLS", ""), name_of(cell))]
        self.assertTrue(chosen, "CONCLAVE_CELLS matches no cell")
        with concurrent.futures.ThreadPoolExecutor(CELLS_AT_ONCE) as pool:
            failures = dict(zip(chosen, pool.map(lambda cell: failure_of(site, *cell), chosen)))
        print(table_of(failures), flush=True)
        for cell, failure in failures.items():
            with self.subTest(name_of(cell)):
                if failure:
                    self.fail(failure)


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"
    is_thorough = True
