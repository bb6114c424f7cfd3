"""What a seed picks: the partners' settings, and a schedule of events. Pure."""
import dataclasses
import random

from . import drills, planned_work
from .events import EVENTS
from .history import Kind

# A single named event takes the first value of each setting.
SETTINGS = {
    "": {
        "database": ("postgresql", "redis"),
        "servers": ("three", "three", "three", "three", "two"),
        # An adopted database is in use before its candidates start. Stricter replicas have synchronous_standby_names before the primary.
        "start": ("new", "new", "new", "adopted", "adopted-with-stricter-replicas"),
        # These parts are those of the last release: on the second database machine, or on web-4 and the gateways' machines.
        "earlier-release": ("none", "programs-and-hooks", "hooks", "hosts-and-bridges"),
        "gateway": ("nginx", "haproxy", "envoy"),
        "keep-alive": ("long", "short", "off"),
        "registration": ("wrapper", "agent"),
        "ids": ("lasting", "new-at-each-start"),
        "upgrade": ("restart", "reboot"),
        "upgrade-script": ("plain", "steps-down"),
        "plan": ("by-kind", "half-of-all"),
        # With both, the hosts run the packaged services conclave-rollout@ and conclave-reboot, with shorter times.
        "timers": ("one", "both"),
        # web-1, and also member-c, has a private address behind a router.
        "nat": ("none", "web", "web-and-member"),
        "overdue": ("hold", "release"),
        "failsafe": ("off", "on"),
        "address": ("own", "own", "virtual"),
        "replication": ("asynchronous", "synchronous"),
        "disk": ("memory", "ext4", "real"),
        "odd-host": ("no", "no", "yes"),
        "history": ("long", "short"),
        "members": ("apart", "apart", "with-databases"),
        "clocks": ("equal", "minutes-apart"),
        "round-trip": ("none", "2ms", "80ms-between-members"),
    },
    "postgresql": {
        "archive": ("off", "on", "restoring"),
        "isolation": ("read-committed", "read-committed", "repeatable-read", "serializable"),
        "timeouts": ("none", "strict"),
        "standby": ("plain", "feedback", "reports"),
        "logging": ("file", "collector"),
        "slots": ("none", "none", "physical"),
        "restart": ("no", "always"),
    },
    "redis": {
        "persistence": ("append-only", "append-only", "dump", "none"),
        "lag": ("any", "limited"),
        "login": ("password", "user", "tls"),
        "backlog": ("large", "small"),
        "timeouts": ("none", "strict"),
    },
}
# No seed picks these, because their speed is that of the machine, they have to build a release, or they have weekly seeds of their own.
ON_REQUEST = {("disk", "real"),
              *((name, value) for name in ("earlier-release", "timers", "nat", "round-trip") for value in SETTINGS[""][name][1:])}
# These values need others. The last of two machines has to go on alone, which needs --copies and a current release.
# A database's machine is never behind NAT, because its virtual address needs the switch.
IMPLIES = {("servers", "two"): {**drills.COPIES, "earlier-release": "none"}, ("nat", "web-and-member"): planned_work.MEMBERS_APART}
DURATIONS_TTLS = (0.3, 1.3, 3.5)
GAPS_TTLS = (0.3, 1, 2, 3)
# The kinds of event in a run. Faults would hide what routine work alone does, so some runs have none.
MIXES = ([Kind.ROUTINE], *([Kind.ROUTINE, kind] for kind in (Kind.LOUD, Kind.SILENT, Kind.CLUSTER)), list(Kind), list(Kind))
# Most runs spare one half of the site, so that their events meet on the same machines.
SPARED_TARGETS = ((), ("web", "webs", "most-webs", "bridge"), ("primary", "replica", "primary-and-replica", "databases"))


@dataclasses.dataclass(frozen=True)
class Step:
    number: int
    start_s: float
    name: str
    target: str
    duration_s: float
    seed: int
    awaits_primary: bool = False  # It begins only when there is a working primary to strike.

    def __str__(self) -> str:
        return f"{self.name}:{self.target}"


def pick_settings(seed: int | None, given: dict[str, str]) -> dict[str, str]:
    """Each setting has its own random numbers, so a given or a new one changes no other."""
    settings: dict[str, str] = {}
    implied: dict[str, str] = {}

    def is_possible(name: str, value: str) -> bool:
        return all(given.get(other, needed) == needed for other, needed in IMPLIES.get((name, value), {}).items())

    def pick(choices: dict[str, tuple[str, ...]]) -> None:
        for name, values in choices.items():
            if name in given and given[name] not in values:
                raise ValueError(f"{name} must be one of {', '.join(dict.fromkeys(values))}")
            offered = [value for value in values if (name, value) not in ON_REQUEST and is_possible(name, value)]
            value = settings[name] = (implied | given).get(name, offered[0] if seed is None else random.Random(f"{seed} {name}").choice(offered))
            if not is_possible(name, value):
                raise ValueError(f"{name}={value} needs " + ",".join(map("=".join, IMPLIES[name, value].items())))
            implied.update(IMPLIES.get((name, value), {}))

    pick(SETTINGS[""])
    pick(SETTINGS[settings["database"]])
    if unknown := given.keys() - settings.keys():
        raise ValueError(f"there is no setting {min(unknown)} for {settings['database']}; there are {', '.join(settings)}")
    return settings


def pick_steps(seed: int, settings: dict[str, str], ttl_s: int, length_s: float) -> list[Step]:
    """For each step, every event draws a lot of its own. So a new event changes only the steps that it wins."""
    chance = random.Random(seed)
    kinds, spared = chance.choice(MIXES), chance.choice(SPARED_TARGETS)
    steps: list[Step] = []
    start_s = 0.0
    while start_s < length_s:
        kind, number = chance.choice(kinds), len(steps) + 1
        lots = []
        for name, each in EVENTS.items():
            own, targets = random.Random(f"{seed} {number} {name}"), [target for target in each.targets if target not in spared]
            if each.weight and each.kind is kind and targets and each.fits(settings):
                lots.append((own.random() ** (1 / each.weight), name, own.choice(targets)))
        steps.append(Step(number, start_s, *max(lots)[1:], chance.choice(DURATIONS_TTLS) * ttl_s, chance.getrandbits(32)))
        start_s += chance.choice(GAPS_TTLS) * ttl_s
    return steps


def named_steps(text: str, settings: dict[str, str], ttl_s: int) -> list[Step]:
    """Reads NAME[:TARGET[:SECONDS[:START]]],... An event without a start begins two TTLs after the one before it."""
    steps: list[Step] = []
    for number, item in enumerate(text.split(","), 1):
        name, target, duration_s, start_s = [*item.split(":"), "", "", ""][:4]
        if name not in EVENTS or not EVENTS[name].fits(settings):
            raise ValueError(f"there is no event {name} for these settings; --list shows the events")
        if target and target not in EVENTS[name].targets:
            raise ValueError(f"the target of {name} must be one of {', '.join(EVENTS[name].targets)}")
        steps.append(Step(number, float(start_s or (steps[-1].start_s + 2 * ttl_s if steps else 0)), name,
                          target or EVENTS[name].targets[0], float(duration_s or 3 * ttl_s), number))
    return steps
