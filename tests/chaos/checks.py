"""The six checks. They are pure, know only what the manual promises, and exempt only what the manual exempts."""
import bisect
import collections
import dataclasses
import itertools
import math
from collections.abc import Iterator

from .history import Effect, Event, History, Kind, Request, Write

STEP_S = 0.5
# From the manual: the three checks that fail at once, and the longest patience with a server or a disk that hangs.
FAILED_CHECKS_S = 3
PATIENCE_S = 40
CLOSED = "ProtocolError"  # as urllib3 calls it
NO_PRIMARY = "no server accepts writes"


@dataclasses.dataclass(frozen=True)
class Rules:
    ttl_s: float
    drain_s: float
    servers: tuple[str, ...]
    backends: tuple[str, ...]
    bridges: tuple[str, ...]  # the first is on the gateway's machine
    is_durable: bool
    is_synchronous: bool
    counts_copies: bool
    # Whether the manual says that a reload of this gateway closes its clients' idle connections.
    closes_connections: bool = False
    # For how long an instance that returns under a new id may get requests before it is drained, as the manual says.
    new_id_grace_s: float = 0
    members: tuple[str, ...] = ("member-a", "member-b", "member-c")
    has_failsafe: bool = False

    @property
    def window_s(self) -> float:
        """Something that works shows that it does within this time."""
        return self.ttl_s / 3

    @property
    def switch_s(self) -> float:
        """The time for the hooks of a change of roles, and for the clients to notice it."""
        return 0.75 * self.ttl_s


@dataclasses.dataclass(frozen=True)
class Finding:
    text: str
    began: float
    ended: float
    count: int = 1


def merged(findings: Iterator[Finding], gap_s: float) -> list[Finding]:
    """Joins findings of the same text that follow each other closely."""
    runs: dict[str, list[Finding]] = collections.defaultdict(list)
    for each in sorted(findings, key=lambda each: each.began):
        run = runs[each.text]
        if run and each.began - run[-1].ended <= gap_s:
            run[-1] = Finding(each.text, run[-1].began, max(each.ended, run[-1].ended), run[-1].count + each.count)
        else:
            run.append(each)
    return sorted(itertools.chain(*runs.values()), key=lambda each: each.began)


def between(records: list, since: float, until: float) -> list:
    return records[bisect.bisect(records, since, key=lambda each: each.ended):bisect.bisect(records, until, key=lambda each: each.ended)]


def faults(history: History, since: float, until: float, on: tuple[str, ...] = ()) -> list[Event]:
    return [event for event in history.events
            if event.is_fault and event.touches(since, until) and (not on or set(on) & set(event.hosts))]


def impairments(history: History, rules: Rules, time: float) -> set[str]:
    """What the clients have found wrong just before that time. The site is whole if that is nothing."""
    since = time - rules.window_s
    writes, requests = between(history.writes, since, time), between(history.requests, since, time)
    found = {f"{name} gets no requests" for name in rules.backends} - {
        f"{each.host} gets no requests" for each in requests if each.service == "web"}
    if any(each.error or each.service != "web" for each in requests):
        found.add("web requests fail")
    for health in between(history.healths, 0, time)[-1:]:
        found |= {f"{name} is unhealthy" for name in health.unhealthy_members}
    if not writes:
        return found | {NO_PRIMARY}
    if not any(each.is_application for each in writes):
        found.add("the application cannot write")
    recent = min(each.number for each in between(history.writes, since - rules.window_s, time))
    current = {each.server for each in between(history.reads, since, time) if max(each.numbers) >= recent}
    return found | {f"{name} is not current" for name in set(rules.servers) - current - {each.server for each in writes}}


def impaired_spans(history: History, rules: Rules) -> list[Finding]:
    times = (history.began + step * STEP_S for step in range(int((history.ended - history.began) / STEP_S) + 1))
    return merged((Finding(text, time, time) for time in times for text in impairments(history, rules, time)), STEP_S * 1.5)


# Checks 1 and 2: writes

def lost_writes(history: History) -> list[tuple[Write, float]]:
    """Each lost write, with the time from which the database went on without it."""
    lost, went_on = [], history.ended
    for write in reversed(history.writes if history.stored is not None else []):
        if write.number in history.stored:
            went_on = write.ended
        else:
            lost.append((write, went_on))
    return lost[::-1]


def may_be_lost(history: History, rules: Rules, write: Write, went_on: float) -> bool:
    """A write may go only if no server that had it could take part in the election."""
    def hit(server: str, *effects: Effect) -> bool:
        # A server that keeps its data in memory has lost the write at any restart, however long ago.
        restarted = not rules.is_durable and any(Effect.RESTARTS in event.effects for event in faults(history, write.ended, went_on, (server,)))
        return restarted or any(set(effects) <= event.effects for event in faults(history, went_on - 2 * rules.ttl_s, went_on, (server,)))

    copies = {read.server for read in between(history.reads, write.began, went_on) if write.number in read.numbers} | {write.server}
    # A fault that was over long before the write was made has not lost it.
    if not faults(history, write.began - rules.ttl_s, went_on, (write.server,)):
        return False
    if not all(map(hit, copies)) or rules.is_durable and copies == set(rules.servers):
        return False
    if not rules.is_synchronous:
        return True
    two_have_failed = sum(map(hit, rules.servers)) >= 2
    if rules.counts_copies:
        return two_have_failed and any(Effect.FORGETS in event.effects for event in faults(history, went_on - 4 * rules.ttl_s, went_on))
    return two_have_failed or hit(write.server, Effect.FREEZES)


def wrongly_lost(history: History, rules: Rules, by_routine: bool) -> Iterator[Finding]:
    for write, went_on in lost_writes(history):
        is_routine = not faults(history, min(write.began, went_on - 2 * rules.ttl_s), went_on)
        if is_routine == by_routine and not may_be_lost(history, rules, write, went_on):
            yield Finding("acknowledged writes are lost", write.ended, write.ended)


def two_primaries(history: History, rules: Rules) -> Iterator[Finding]:
    """One server's write lies between two of another, which are too close for two hand-overs."""
    for write in history.writes:
        others = [each for each in between(history.writes, write.began - 0.5, write.ended + 0.5) if each.server != write.server]
        before = {each.server for each in others if each.ended < write.began}
        for server in before & {each.server for each in others if each.began > write.ended}:
            # A primary that wakes up is stopped only a moment later.
            woke = [event for event in faults(history, write.began - rules.ttl_s / 2, write.ended, (server, write.server))
                    if Effect.FREEZES in event.effects]
            if not woke or rules.counts_copies:
                yield Finding(" and ".join(sorted((server, write.server))) + " accept writes together", write.began, write.ended)


def check_writes(history: History, rules: Rules) -> Iterator[Finding]:
    yield from wrongly_lost(history, rules, by_routine=False)
    yield from two_primaries(history, rules)
    if history.stored is None:
        yield Finding("no primary shows its writes at the end", history.ended, history.ended)


# Checks 2 and 3: requests

def is_gateway_blind(history: History, rules: Rules, request: Request) -> bool:
    """The promises about drains hold only while the cluster and a bridge can be reached."""
    since = request.began - 2 * rules.ttl_s
    recent = faults(history, since, request.ended)
    healths = between(history.healths, since, request.ended + rules.window_s)
    if recent and any(len(one.unhealthy_members & next_one.unhealthy_members) >= 2 for one, next_one in zip(healths, healths[1:])):
        return True
    if any(Effect.FORGETS in event.effects for event in recent):
        return True
    on_bridges = faults(history, since, request.ended, rules.bridges)
    # With a second bridge that is well, the gateway has two TTLs to turn to that one.
    return {host for event in on_bridges for host in event.hosts} >= set(rules.bridges) or any(event.began > since for event in on_bridges)


def may_fail(history: History, rules: Rules, request: Request) -> bool:
    if rules.closes_connections and request.error == CLOSED and any(
            event.touches(request.began - 2 * rules.ttl_s, request.ended) for event in history.events):
        return True
    on_backends = faults(history, request.began - 2 * rules.ttl_s, request.ended, rules.backends)
    if len(on_backends) == 1 and on_backends[0].kind is Kind.LOUD and len(on_backends[0].hosts) == 1:
        # After one crash, the gateway tries another instance. Only the requests that were under way fail.
        if request.began <= on_backends[0].began + 1:
            return True
    elif on_backends:
        return True
    drains = [event for event in history.events if Effect.DRAINS in event.effects and event.touches(request.began - 4 * rules.ttl_s, request.ended)]
    return bool(drains or on_backends) and is_gateway_blind(history, rules, request)


def check_routine(history: History, rules: Rules) -> Iterator[Finding]:
    yield from wrongly_lost(history, rules, by_routine=True)
    for request in between(history.requests, history.began, history.ended):
        if request.error and not may_fail(history, rules, request):
            yield Finding(f"web requests fail ({request.error})", request.began, request.ended)


def has_just_returned(history: History, rules: Rules, request: Request) -> bool:
    """Whether the host has begun to answer again, after a drain, within the grace for a new id."""
    answers = [each.ended for each in between(history.requests, history.began, request.ended) if each.host == request.host]
    return any(later - earlier > rules.drain_s and request.ended - later < rules.new_id_grace_s for earlier, later in zip(answers, answers[1:]))


def check_routing(history: History, rules: Rules) -> Iterator[Finding]:
    for request in between(history.requests, history.began, history.ended):
        if request.error or request.service == "web" and not request.out_of_service or is_gateway_blind(history, rules, request):
            continue
        # An instance that has crashed or is cut off stays listed for its TTL, and a frozen one answers late.
        if any(event.began > request.began - rules.ttl_s - rules.drain_s or event.kind is Kind.SILENT
               for event in faults(history, request.began - rules.ttl_s - rules.drain_s, request.ended, (request.host,))):
            continue
        if (request.service, request.out_of_service) == ("web", "upgrading") and has_just_returned(history, rules, request):
            continue
        text = f"{request.host} gets requests while it is {request.out_of_service}"
        yield Finding(text if request.service == "web" else f"requests for web reach {request.service}", request.began, request.ended)


# Checks 4 and 5

def check_recovery(history: History, rules: Rules) -> Iterator[Finding]:
    for remark in history.unmended:
        yield Finding(remark.text, remark.ended, remark.ended)
    # Later routine work may happen to mend the database. That does not make up for the time before it.
    for span in impaired_spans(history, rules):
        since = span.ended - 10 * rules.ttl_s
        if span.began < since and not span.text.endswith("gets no requests") and not faults(history, since, span.ended):
            yield Finding(f"without any fault, {span.text} for more than ten TTLs", span.began, span.ended)


def is_visible(history: History, rules: Rules, span: Finding, time: float) -> bool:
    """Whether `status` can know of this impairment, and the operator has not asked for it."""
    events = [event for event in history.events if event.touches(time - 2 * rules.ttl_s, time)]
    if any(Effect.UNSEEN in event.effects for event in events):
        return False
    if any(event.is_fault and Effect.RESTARTS in event.effects and {*rules.members, *rules.servers} <= set(event.hosts) for event in events):
        # After a cold start, the leases of the dead processes last for another TTL.
        return False
    if span.text.endswith("gets no requests"):
        # The registry does not know how many instances there should be, but it knows of one that was left drained.
        return not events
    if span.text.endswith("is not current"):
        # A server whose machine has just come back is catching up, which is no problem.
        return not any(span.text.split()[0] in event.hosts and (not event.is_fault or Effect.RESTARTS in event.effects and
                                                                0 <= time - event.ended < rules.window_s) for event in events)
    return span.text == NO_PRIMARY or span.text.endswith("is unhealthy")


def check_status(history: History, rules: Rules) -> Iterator[Finding]:
    spans = impaired_spans(history, rules)
    for status in history.statuses:
        since = status.began - 2 * rules.ttl_s
        if status.problems and since > history.began and status.ended < history.ended:
            if not any(each.began <= status.ended + rules.window_s and each.ended >= since for each in [*spans, *history.events]):
                yield Finding(f"the site is whole, but status tells {status.user}: {status.problems[0]}", status.began, status.ended)
        elif not status.problems and status.user == "root":
            for span in spans:
                if span.began < since and span.ended > status.ended + rules.window_s and is_visible(history, rules, span, status.began):
                    yield Finding(f"status names no problem, although {span.text}", status.began, status.ended)


# Check 6: progress

def longest_outage_s(rules: Rules, event: Event) -> float | None:
    """For how long this event may stop the writes, if nothing else happens. None: the manual promises nothing while it lasts."""
    servers, members = set(event.hosts) & set(rules.servers), set(event.hosts) & set(rules.members)
    if not event.is_fault:
        return rules.switch_s + rules.ttl_s * bool(event.effects & {Effect.PAUSES, Effect.DRAINS})
    if event.effects & {Effect.BLOCKS, Effect.FORGETS}:
        return None
    if len(members) > 1 and not servers or Effect.SEVERS in event.effects and len(servers) > 1 and not members:
        return rules.switch_s if rules.has_failsafe else None
    if len(servers) > 1:
        return None
    if not servers:
        return rules.switch_s
    if Effect.HANGS in event.effects:
        return PATIENCE_S + rules.ttl_s + rules.switch_s
    # A new Raft leader gives each lease its time again.
    return (1 + bool(members)) * rules.ttl_s + FAILED_CHECKS_S + rules.switch_s


def deadline_of(rules: Rules, events: list[Event], since: float) -> float:
    """When the writes must go on that have stopped at `since`."""
    limits = [longest_outage_s(rules, event) for event in events]
    struck = [event for event in events if event.is_fault]
    # Under --copies, a lag keeps nobody from leading.
    company = [event for event in events if not (rules.counts_copies and Effect.LOADS in event.effects)]
    if not struck or len(company) == 1 and None not in limits:
        return since + sum(filter(None, limits))
    # A wiped or restored store may need the operator, whom check 4 waits for.
    if len(events) > 1 and any(Effect.FORGETS in event.effects for event in struck):
        return math.inf
    return max(since, *(event.ended for event in struck)) + 4 * rules.ttl_s


def check_progress(history: History, rules: Rules) -> Iterator[Finding]:
    for since, until in pauses(history):
        deadline, causes = since + rules.switch_s, []
        for event in sorted(history.events, key=lambda event: event.began):
            # An event that has begun after the time was up excuses nothing.
            if event.touches(since - 2 * rules.ttl_s, min(until, deadline)) and set(event.hosts) & {*rules.servers, *rules.members}:
                causes.append(event)
                deadline = max(deadline, deadline_of(rules, causes, since))
        if until > deadline:
            names = " and ".join(event.name for event in causes) or "nothing"
            yield Finding(f"after {names}, writes stop for {until - since:.0f} s instead of {deadline - since:.0f} s", since, until)


CHECKS = {
    "no write is lost beyond the promise, and never two primaries": check_writes,
    "routine work loses no write and fails no request": check_routine,
    "no request reaches a wrong or drained instance": check_routing,
    "the site becomes whole again": check_recovery,
    "status tells the truth": check_status,
    "writes go on within the promised time": check_progress,
}


def judge(history: History, rules: Rules) -> dict[str, list[Finding]]:
    return {title: merged(check(history, rules), 2 * rules.ttl_s) for title, check in CHECKS.items()}


def pauses(history: History) -> Iterator[tuple[float, float]]:
    """The spans between two acknowledged writes."""
    writes = between(history.writes, history.began, history.ended)
    return itertools.pairwise([history.began, *(write.ended for write in writes), history.ended])
