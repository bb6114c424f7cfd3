"""The seeds of one week. Seeds 1 to 21, 26 to 30, 33, 42 and 43 together bring every event on each of its targets. Pure."""
import dataclasses
import datetime
import functools
import itertools
import random

from . import backends, poor_network, quiet_damage
from .checks import PATIENCE_S
from .drills import COPIES
from .events import EVENTS
from .history import Effect, Kind
from .plan import DURATIONS_TTLS, GAPS_TTLS, SETTINGS, Step, named_steps, pick_settings, pick_steps

DEALT_SEEDS = range(1, 21)
# Faults would hide what routine work alone does, so these seeds have none. They are slow, so each is in another part.
ROUTINE_SEEDS = (1, 6, 11, 16)
LOAD_SEED = 21
LOAD_SETTINGS = {"database": "postgresql", "disk": "real", "members": "apart", "failsafe": "off", "start": "new"}
# The settings of each of these seeds, and the drills that it plays on each of their targets.
DRILL_SEEDS = {
    26: ({"database": "postgresql", "servers": "three", "start": "adopted-with-stricter-replicas", **COPIES},
         "step_down_beside_slow_replay fail_over_beside_slow_replay go_alone go_alone_and_crash empty_standby_names_and_crash mistype_pause "
         "fail_demotion"),
    27: ({"database": "redis", "servers": "three", "start": "adopted", **COPIES},
         "go_alone go_alone_and_crash mistype_pause fail_demotion " + poor_network.DRILLS),
    # Under --copies, a stale replica could not lead anyway.
    28: ({"database": "redis", "servers": "three", **COPIES, "replication": "asynchronous", "lag": "limited"},
         "restart_before_first_replica expire_backlog return_beside_stale_replica"),
    29: ({"database": "redis", "servers": "two"}, f"reboot_one_of_two go_alone_and_crash {backends.DRILLS}"),
    30: ({"database": "postgresql", "servers": "two", "start": "adopted"}, "reboot_one_of_two go_alone_and_crash step_down_beside_slow_replay"),
    42: ({"database": "postgresql", "archive": "on", **quiet_damage.NEEDS},
         f"{quiet_damage.OF_BOTH_DATABASES} forget_line_for_replication break_archive break_restore_command"),
    43: ({"database": "redis", "backlog": "small", **quiet_damage.NEEDS}, f"{quiet_damage.OF_BOTH_DATABASES} repeat_full_sync"),
}
# One machine has the earlier release. Its candidate must not be promoted without the writes of a primary that is alone.
MIXED_SEEDS = {31: "redis", 32: "postgresql"}
MIXED_EVENTS = "hand_over:replica,kill_service:primary::30,go_alone_and_crash:databases::60,power_off:primary::61"
# These seeds play all drills of planned_work.py. In the last two, a web server and the bridges have the earlier release.
PLANNED_SEEDS = {33: "none", 34: "none", 35: "none", 36: "hosts-and-bridges", 37: "hosts-and-bridges"}
PLANNED_SETTINGS = {"timers": "both", "nat": "web-and-member", "servers": "three", "start": "new", "ids": "lasting"}
# Random events on a network with delay.
DELAY_SEEDS = {38: {"round-trip": "2ms", "database": "postgresql"}, 39: {"round-trip": "2ms", "database": "redis"},
               40: {"round-trip": "80ms-between-members"}}
DATABASES = SETTINGS[""]["database"]
# An event on one of these targets comes once for each database.
DATABASE_TARGETS = ("primary", "replica", "primary-and-replica", "databases", "databases-and-members", "majority", "members", "all")
# These faults of the primary come first and alone, and last so long that only a failover lets the writes go on in time.
FAILOVERS = ("isolate", "freeze_host", "freeze_service")


@dataclasses.dataclass
class Case:
    name: str
    target: str
    needs: dict[str, str]  # settings


@dataclasses.dataclass
class Hand:
    """The cases of one seed, and the settings that they need."""
    needs: dict[str, str]
    cases: list[Case] = dataclasses.field(default_factory=list)

    def can_take(self, case: Case) -> bool:
        return all(self.needs.get(name, value) == value for name, value in case.needs.items())


def week_of(day: datetime.date) -> str:
    return day.strftime("%G-W%V")


def number_of(week: str) -> int:
    try:
        year, number, _ = datetime.date.fromisoformat(f"{week}-1").isocalendar()
    except ValueError:
        raise ValueError(f"{week} is no week; write it as `date +%G-W%V` does") from None
    return 100 * year + number


def all_cases() -> list[Case]:
    cases = []
    for name, event in EVENTS.items():
        for target in dict.fromkeys(event.targets if event.weight and not event.is_drill else ()):
            # On a machine that also has a database, the event would strike the database.
            needs = event.needs | ({"members": "apart"} if target == "member" else {})
            if target in DATABASE_TARGETS and "database" not in needs:
                cases += [Case(name, target, needs | {"database": database}) for database in DATABASES]
            else:
                cases.append(Case(name, target, needs))
    return cases


@functools.cache
def deal(week: str) -> dict[int, Hand]:
    """Gives each case to the seed that has the fewest so far, among those whose settings allow it."""
    chance, cases = random.Random(number_of(week)), all_cases()
    chance.shuffle(cases)
    # Cases that wait for each other are dealt in a row, so that they are spread evenly. Those that fit any database come last.
    cases.sort(key=lambda case: ("database" not in case.needs, case.target != "primary", EVENTS[case.name].lane))
    hands = {seed: Hand({"database": DATABASES[seed % 2], "servers": "three"}) for seed in DEALT_SEEDS}
    for case in cases:
        is_routine = EVENTS[case.name].kind is Kind.ROUTINE
        fitting = [hand for seed, hand in hands.items() if (seed in ROUTINE_SEEDS) == is_routine and hand.can_take(case)]
        hand = min(fitting, key=lambda hand: (len(hand.cases), chance.random()))
        hand.needs |= case.needs
        hand.cases.append(case)
    return hands


def schedule(cases: list[Case], chance: random.Random, ttl_s: int) -> list[Step]:
    """All gaps and durations come equally often, so a run takes about as long in any week. Each fault outlasts a lease."""
    def shuffled(values) -> list:
        return chance.sample(list(itertools.islice(itertools.cycle(values), len(rest))), len(rest))

    alone = [case for case in cases if case.name in FAILOVERS and case.target == "primary"]
    rest = [case for case in cases if case not in alone]
    timed, free_at_s = [], 0.0
    for case in alone:
        duration_s = PATIENCE_S + 3 * ttl_s if Effect.HANGS in EVENTS[case.name].effects else 5 * ttl_s
        timed.append((case, free_at_s + 2.5 * ttl_s, duration_s))
        free_at_s += 2.5 * ttl_s + duration_s
    starts = itertools.accumulate(shuffled(GAPS_TTLS), initial=0)
    durations = shuffled([ttls for ttls in DURATIONS_TTLS if ttls > 1])
    timed += [(case, free_at_s + start * ttl_s, duration * ttl_s) for case, start, duration in zip(shuffled(rest), starts, durations)]
    return [Step(number, start_s, case.name, case.target, duration_s, chance.getrandbits(32), case.target == "primary")
            for number, (case, start_s, duration_s) in enumerate(timed, 1)]


def own_settings(wanted: dict[str, str]) -> dict[str, str]:
    """Leaves out the settings of the other database."""
    return {name: value for name, value in wanted.items() if name in SETTINGS[""] | SETTINGS[wanted["database"]]}


def drill_steps(names: str, chance: random.Random, ttl_s: int) -> list[Step]:
    cases = [(name, target) for name in names.split() for target in EVENTS[name].targets]
    return [Step(number, number, name, target, 1.3 * ttl_s, chance.getrandbits(32), target == "primary")
            for number, (name, target) in enumerate(chance.sample(cases, len(cases)), 1)]


def pick_run(week: str, seed: int, given: dict[str, str], ttl_s: int, length_s: float) -> tuple[dict[str, str], list[Step]]:
    own_seed = 100 * number_of(week) + seed
    if seed == LOAD_SEED:
        names = [name for name, event in EVENTS.items() if not event.weight]
        return pick_settings(own_seed, LOAD_SETTINGS | given), [
            Step(number, number, name, EVENTS[name].targets[0], 9 * ttl_s, number) for number, name in enumerate(names, 1)]
    if seed in DRILL_SEEDS:
        wanted, names = DRILL_SEEDS[seed]
        return pick_settings(own_seed, own_settings(wanted) | given), drill_steps(names, random.Random(own_seed), ttl_s)
    if seed in MIXED_SEEDS:
        parts = ("programs-and-hooks", "hooks")[(number_of(week) + seed) % 2]
        settings = pick_settings(own_seed, own_settings({"database": MIXED_SEEDS[seed], "earlier-release": parts, **COPIES}) | given)
        return settings, named_steps(MIXED_EVENTS, settings, ttl_s)
    if seed in PLANNED_SEEDS:
        turns = {name: values[(number_of(week) + seed) % len(values)] for name, values in SETTINGS[""].items() if name in ("database", "gateway")}
        settings = pick_settings(own_seed, PLANNED_SETTINGS | turns | {"earlier-release": PLANNED_SEEDS[seed]} | given)
        names = [name for name, event in EVENTS.items() if "timers" in event.needs and event.fits(settings)]
        return settings, drill_steps(" ".join(names), random.Random(own_seed), ttl_s)
    if seed not in DEALT_SEEDS:
        settings = pick_settings(own_seed, DELAY_SEEDS.get(seed, {}) | given)
        return settings, pick_steps(own_seed, settings, ttl_s, length_s)
    hand, chance = deal(week)[seed], random.Random(own_seed)
    settings = pick_settings(own_seed, hand.needs | given)
    if not hand.needs.items() <= settings.items():
        raise ValueError(f"seed {seed} of {week} needs " + ",".join(f"{name}={value}" for name, value in hand.needs.items()))
    # Faults also have to meet routine work.
    routine = [case for case in all_cases() if EVENTS[case.name].kind is Kind.ROUTINE and case.needs.items() <= settings.items()]
    return settings, schedule(hand.cases + chance.sample(routine, 0 if seed in ROUTINE_SEEDS else 2), chance, ttl_s)
