"""The rows of the comparison, their targets, and the table that shows them."""
import dataclasses
from collections.abc import Callable

from . import measurements
from .systems import System
from .writers import Writers


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    strike: Callable[[System, Writers], None] | None  # None in the row that measures the time at rest
    target: float
    is_target_a_ratio: bool = True  # Otherwise it is in seconds.


ROWS = {
    "rest": Row("processor time at rest, % of a core for each machine", None, 1),
    "kill": Row("the server is killed, s", measurements.kill_server, 0.5),
    "hand-over": Row("a hand-over, s", measurements.hand_over, 0.25),
    "cold-start": Row("a cold start of all three machines, s", measurements.cold_start, 0.5),
    # The TTL sets this time, so the target is the figure of release 0.5.
    "power": Row("the machine loses power, s", measurements.lose_power, 11, is_target_a_ratio=False),
}


def table_line(row: Row, ours: float | None, theirs: float | None) -> str:
    """A figure is None if its system was left out."""
    ratio = ours / theirs if ours is not None and theirs else None
    judged = ratio if row.is_target_a_ratio else ours
    target = f"{'a ratio of ' * row.is_target_a_ratio}at most {row.target:g}{' s' * (not row.is_target_a_ratio)}"
    verdict = "" if judged is None else ": met" if judged <= row.target else ": MISSED"
    figures = " | ".join("" if figure is None else f"{figure:.2f}" for figure in (ours, theirs, ratio))
    return f"| {row.title} | {figures} | {target}{verdict} |"


def table(results: dict[str, dict[str, float]]) -> str:
    """Takes the figures by the names of their row and their system."""
    lines = [table_line(ROWS[name], figures.get("Conclave"), figures.get("Patroni")) for name, figures in results.items()]
    return "\n".join(["| | Conclave | Patroni | Ratio | Target |", "|---|--:|--:|--:|---|", *lines])
