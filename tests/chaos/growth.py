"""Check 8: nothing grows while the site stays the same. Pure.

A restart would hide a leak, so each life of a process is judged by itself. Its samples are cut into five equal parts. The first
is the warm-up. Something grows if its median rises from each of the other parts to the next.
"""
import collections
import dataclasses
import itertools
import statistics
from collections.abc import Iterator

from .checks import Finding

TITLE = "nothing grows while the site stays the same"
PARTS = 5
MEMORY, DESCRIPTORS, THREADS, STORE, REVISIONS = "memory (KiB)", "descriptors", "threads", "store (KiB)", "revisions"
# The allocator works in steps, and so does compaction. A rise of these measures counts from that amount, and from one percent.
# For all others, a rise by one is enough.
LEAST_RISES = {MEMORY: 128, STORE: 128, REVISIONS: 100}
CLUSTER = "cluster"


@dataclasses.dataclass(frozen=True)
class Sample:
    role: str
    host: str
    life: str  # tells the processes of one role and host apart
    values: dict[str, int]
    time: float


@dataclasses.dataclass(frozen=True)
class Life:
    role: str
    host: str
    samples: list[Sample]

    @property
    def name(self) -> str:
        return self.role + f" on {self.host}" * bool(self.host)

    @property
    def length_s(self) -> float:
        return self.samples[-1].time - self.samples[0].time

    @property
    def measures(self) -> list[str]:
        return list(self.samples[0].values)

    def medians(self, measure: str) -> list[int]:
        """One for each part after the warm-up."""
        values = [sample.values[measure] for sample in self.samples]
        cuts = [len(values) * part // PARTS for part in range(1, PARTS + 1)]
        return [statistics.median_low(values[since:until]) for since, until in itertools.pairwise(cuts)]

    def grows(self, measure: str) -> bool:
        medians = self.medians(measure)
        least = max(LEAST_RISES[measure], medians[0] / 100) if measure in LEAST_RISES else 1
        return all(later - earlier >= least for earlier, later in itertools.pairwise(medians))

    def course(self, measure: str) -> str:
        medians = self.medians(measure)
        return " ".join(map(str, medians if len(set(medians)) > 1 else medians[:1]))


def lives_of(samples: list[Sample]) -> list[Life]:
    groups = collections.defaultdict(list)
    for sample in samples:
        groups[sample.role, sample.host, sample.life].append(sample)
    return sorted((Life(role, host, each) for (role, host, _), each in groups.items()), key=lambda life: life.name)


def check(samples: list[Sample], round_s: float, lasting_roles: set[str]) -> Iterator[Finding]:
    """Only a life with a round of work in each part is judged. Each of the lasting roles must have such a life."""
    judged = [life for life in lives_of(samples) if life.length_s >= PARTS * round_s]
    for life in judged:
        for measure in filter(life.grows, life.measures):
            yield Finding(f"{life.name} grows in {measure}: {life.course(measure)}", life.samples[0].time, life.samples[-1].time)
    ended = samples[-1].time if samples else 0
    for role in sorted(lasting_roles - {life.role for life in judged}):
        yield Finding(f"no {role} has lived for {PARTS} rounds, so a leak would not show", ended, ended)


def report(samples: list[Sample], least_life_s: float) -> list[str]:
    """A line for each long life, and one for all short lives of a role."""
    lines = ["The medians of the last four fifths of each life; a single number has stayed the same:"]
    short = collections.defaultdict(list)
    for life in lives_of(samples):
        if life.length_s < least_life_s or len(life.samples) < PARTS:
            short[life.role].append(life)
            continue
        courses = "; ".join(f"{measure} {life.course(measure)}" for measure in life.measures)
        lines.append(f"  {life.name:32} {life.length_s / 60:3.0f} min  {courses}")
    lines += ["The highest values of the shorter lives, which are not judged:"] * bool(short)
    for role, lives in short.items():
        peaks = "; ".join(f"{measure} {max(sample.values[measure] for life in lives for sample in life.samples)}" for measure in lives[0].measures)
        lines.append(f"  {role:32} {len(lives)} seen, for up to {max(life.length_s for life in lives):.0f} s  {peaks}")
    return lines
