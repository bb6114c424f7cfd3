"""The six checks. They are pure, know only what the manual promises, and exempt only what the manual exempts.

Each exemption has a cause and a bound. bounds_test.py has a history on each side of that bound.
"""
import bisect
import collections
import dataclasses
import itertools
from collections.abc import Iterator

from .history import Effect, Event, History, Kind, Request, Status, Write

STEP_S = 0.5
# From the manual: the three checks that fail at once, and the longest patience with a server or a disk that hangs.
FAILED_CHECKS_S = 3
PATIENCE_S = 40
# From docs/registry.md: three checks of an instance that each wait 1 s and time out after 2 s, and the rule for missing instances.
HUNG_CHECKS_S = 9
MISSING_COUNT, MISSING_S = 3, 60
# The test notes an event's time up to this long before or after the event takes effect.
SLACK_S = 1.5
WEB_CLIENTS = 3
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

    @property
    def settle_s(self) -> float:
        """An event has effects for this long after its end: a lease runs out, and an election waits one TTL for its candidates."""
        return 2 * self.ttl_s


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


def can_cause(rules: Rules, event: Event, impairment: str) -> bool:
    """Everything depends on the cluster, but the database and the web service do not depend on each other."""
    own = rules.backends + rules.bridges if "requests" in impairment else () if impairment.endswith("is unhealthy") else rules.servers
    return event.disturbs and bool(set(event.hosts) & {*own, *rules.members})


def lacks_majority(rules: Rules, members: frozenset[str] | set[str]) -> bool:
    return 2 * len(members & set(rules.members)) > len(rules.members)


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
        return restarted or any(set(effects) <= event.effects for event in faults(history, went_on - rules.settle_s, went_on, (server,)))

    copies = {read.server for read in between(history.reads, write.began, went_on) if write.number in read.numbers} | {write.server}
    # A fault can cost a server its lease for one TTL after its end, so an earlier one has not lost the write.
    if not faults(history, write.began - rules.ttl_s, went_on, (write.server,)):
        return False
    if not all(map(hit, copies)) or rules.is_durable and copies == set(rules.servers):
        return False
    if not rules.is_synchronous:
        return True
    two_have_failed = sum(map(hit, rules.servers)) >= 2
    if rules.counts_copies:
        # The store has forgotten who had the write. The candidates then settle, and so does the election without its record.
        return two_have_failed and any(Effect.FORGETS in event.effects for event in faults(history, went_on - 2 * rules.settle_s, went_on))
    # Without --copies, the replicas still acknowledge the writes of a primary that wakes up.
    return two_have_failed or hit(write.server, Effect.FREEZES)


def wrongly_lost(history: History, rules: Rules, by_routine: bool) -> Iterator[Finding]:
    for write, went_on in lost_writes(history):
        is_routine = not faults(history, min(write.began, went_on - rules.settle_s), went_on)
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
                    if Effect.FREEZES in event.effects and event.ended - SLACK_S <= write.ended]
            if not woke or rules.counts_copies:
                yield Finding(" and ".join(sorted((server, write.server))) + " accept writes together", write.began, write.ended)


def check_writes(history: History, rules: Rules) -> Iterator[Finding]:
    yield from wrongly_lost(history, rules, by_routine=False)
    yield from two_primaries(history, rules)
    if history.stored is None:
        yield Finding("no primary shows its writes at the end", history.ended, history.ended)


# Checks 2 and 3: requests

def blinding_faults(history: History, rules: Rules, request: Request) -> list[Event]:
    """The faults that keep the gateway from learning of changes. Its promises hold only while a bridge reaches the cluster."""
    since = request.began - rules.settle_s
    on_members, on_bridges = (faults(history, since, request.ended, hosts) for hosts in (rules.members, rules.bridges))
    healths = between(history.healths, since, request.ended + rules.window_s)
    is_down = any(lacks_majority(rules, one.unhealthy_members & next_one.unhealthy_members) for one, next_one in itertools.pairwise(healths))
    has_no_bridge = {host for event in on_bridges for host in event.hosts} >= set(rules.bridges)
    # With a second bridge that is well, the gateway has two TTLs to turn to that one.
    return ([event for event in on_members if is_down or Effect.FORGETS in event.effects]
            + [event for event in on_bridges if has_no_bridge or event.began > since])


def listed_until(history: History, rules: Rules, fault: Event) -> float:
    """Until when the gateway may send requests to the instances that this fault has struck."""
    # The lease runs out or the checks fail, and the gateway learns of that within the drain time.
    unlisting_s = max(rules.ttl_s, HUNG_CHECKS_S) + rules.drain_s
    until = fault.began + unlisting_s
    nearby = faults(history, fault.began - rules.settle_s, until)
    if len({host for event in nearby for host in event.hosts} & set(rules.backends)) >= MISSING_COUNT:
        until += MISSING_S
    for event in nearby:
        if lacks_majority(rules, set(event.hosts)) or set(event.hosts) & set(rules.bridges):
            # A bridge keeps any instance that vanishes after an outage as missing.
            until = max(until, max(event.ended, fault.began) + unlisting_s + MISSING_S)
        elif set(event.hosts) & set(rules.members):
            # A new Raft leader gives each lease its time again.
            until += rules.ttl_s
    return until


def web_drains(history: History, rules: Rules, since: float, until: float) -> list[Event]:
    return [event for event in history.events
            if Effect.DRAINS in event.effects and set(event.hosts) & set(rules.backends) and event.touches(since, until)]


def has_met_reload(history: History, rules: Rules, request: Request) -> bool:
    """nginx reloads when the instances change, and that closes one connection of each client."""
    closed = [each for each in between(history.requests, request.ended - 1, request.ended) if each.error == CLOSED]
    return rules.closes_connections and request.error == CLOSED and len(closed) <= WEB_CLIENTS and any(
        can_cause(rules, event, "web requests fail") and event.touches(request.began - rules.settle_s, request.ended) for event in history.events)


def may_fail(history: History, rules: Rules, request: Request) -> bool:
    if has_met_reload(history, rules, request):
        return True
    since = request.began - rules.settle_s
    on_backends = faults(history, since, request.ended, rules.backends)
    if blinding := blinding_faults(history, rules, request):
        # The gateway has not heard that an instance has left.
        if on_backends or web_drains(history, rules, min(event.began for event in blinding) - rules.drain_s, request.ended):
            return True
    if len(on_backends) == 1 and on_backends[0].kind is Kind.LOUD and len(on_backends[0].hosts) == 1:
        # After one crash, the gateway tries another instance. Only the requests that were under way fail.
        return request.began <= on_backends[0].began + 1
    # A request hangs on a silent instance, and several dead instances can use up its retries.
    if any(request.began <= listed_until(history, rules, event) for event in on_backends):
        return True
    # No instance may be left. Routine work takes out at most half of them at a time.
    struck = {host for event in on_backends for host in event.hosts} & set(rules.backends)
    drained = sum(min(len(event.hosts), len(rules.backends) // 2) for event in web_drains(history, rules, since, request.ended))
    return bool(struck) and len(struck) + drained >= len(rules.backends)


def check_routine(history: History, rules: Rules) -> Iterator[Finding]:
    yield from wrongly_lost(history, rules, by_routine=True)
    for request in between(history.requests, history.began, history.ended):
        if request.error and not may_fail(history, rules, request):
            yield Finding(f"web requests fail ({request.error})", request.began, request.ended)


def has_just_returned(history: History, rules: Rules, request: Request) -> bool:
    """Whether the host has begun to answer again, after a drain, within the grace for a new id."""
    answers = [each.ended for each in between(history.requests, history.began, request.ended) if each.host == request.host]
    return any(later - earlier > rules.drain_s and request.ended - later < rules.new_id_grace_s for earlier, later in zip(answers, answers[1:]))


def is_listed_by_fault(history: History, rules: Rules, request: Request) -> bool:
    """An instance that has crashed stays listed for its TTL. A silent host needs as long to catch up when it is back."""
    since = request.began - rules.ttl_s - rules.drain_s
    return any(event.began > since or event.kind is Kind.SILENT and (
        request.began <= listed_until(history, rules, event) or event.ended - SLACK_S <= request.ended)
        for event in faults(history, since, request.ended, (request.host,)))


def check_routing(history: History, rules: Rules) -> Iterator[Finding]:
    for request in between(history.requests, history.began, history.ended):
        if request.error or request.service == "web" and not request.out_of_service:
            continue
        if blinding_faults(history, rules, request) or is_listed_by_fault(history, rules, request):
            continue
        if (request.service, request.out_of_service) == ("web", "upgrading") and has_just_returned(history, rules, request):
            continue
        text = f"{request.host} gets requests while it is {request.out_of_service}"
        yield Finding(text if request.service == "web" else f"requests for web reach {request.service}", request.began, request.ended)


# Checks 4 and 5

def check_recovery(history: History, rules: Rules) -> Iterator[Finding]:
    for remark in history.unmended:
        yield Finding(remark.text, remark.ended, remark.ended)
    for span in impaired_spans(history, rules):
        # An instance gets no requests during a drain. No other routine work may impair the site for so long.
        causes = [event for event in history.events if can_cause(rules, event, span.text)
                  and (event.is_fault or Effect.DRAINS in event.effects and span.text.endswith("gets no requests"))]
        # A later event may happen to mend the site. That does not make up for the time before it.
        for until in span.ended, *(event.began for event in causes if span.began < event.began < span.ended):
            since = until - 10 * rules.ttl_s
            if span.began < since and not any(event.began < until and event.ended >= since for event in causes):
                yield Finding(f"without any fault, {span.text} for more than ten TTLs", span.began, until)


def has_dead_leases(history: History, rules: Rules, status: Status) -> bool:
    """After a cold start, the leases of the dead candidates last for one TTL from the cluster's return."""
    for event in faults(history, status.began - rules.settle_s, status.ended):
        if Effect.RESTARTS in event.effects and {*rules.members, *rules.servers} <= set(event.hosts):
            healths = between(history.healths, event.began, event.ended + rules.settle_s)
            down, up = next(((one.ended, next_one.ended) for one, next_one in itertools.pairwise(healths)
                             if lacks_majority(rules, one.unhealthy_members) and not lacks_majority(rules, next_one.unhealthy_members)),
                            (event.ended, event.ended))
            if down - rules.window_s <= status.ended and status.began <= up + rules.ttl_s:
                return True
    return False


def is_visible(history: History, rules: Rules, impairment: str, status: Status) -> bool:
    """Whether `status` can know of this impairment, and the operator has not asked for it."""
    time = status.began
    events = [event for event in history.events if event.touches(time - rules.settle_s, time)]
    causes = [event for event in events if can_cause(rules, event, impairment)]
    # The user of a database's machine may read the election, but not all the rest.
    if status.user != "root" and impairment != NO_PRIMARY or any(Effect.UNSEEN in event.effects for event in causes):
        return False
    if impairment.endswith("is unhealthy"):
        return True
    if impairment.endswith("gets no requests"):
        # The registry does not know how many instances there should be, but it knows of one that was left drained.
        return not causes
    if has_dead_leases(history, rules, status):
        return False
    if impairment.endswith("is not current"):
        # A server whose machine has just come back is catching up, which is no problem.
        return not any(impairment.split()[0] in event.hosts and (not event.is_fault or Effect.RESTARTS in event.effects and
                                                                 0 <= time - event.ended < rules.window_s) for event in events)
    # `status` does not see the clients. Checks 2 and 4 limit their failures.
    return impairment == NO_PRIMARY


def check_status(history: History, rules: Rules) -> Iterator[Finding]:
    spans = impaired_spans(history, rules)
    causes = [*spans, *(event for event in history.events if event.disturbs)]
    for status in history.statuses:
        since = status.began - rules.settle_s
        if status.problems and since > history.began and status.ended < history.ended:
            if not any(each.began <= status.ended + rules.window_s and each.ended >= since for each in causes):
                yield Finding(f"the site is whole, but status tells {status.user}: {status.problems[0]}", status.began, status.ended)
        elif not status.problems:
            for span in spans:
                if span.began < since and span.ended > status.ended + rules.window_s and is_visible(history, rules, span.text, status):
                    yield Finding(f"status tells {status.user} of no problem, although {span.text}", status.began, status.ended)


# Check 6: progress

def longest_outage_s(history: History, rules: Rules, event: Event, since: float) -> float | None:
    """For how long this event alone may stop the writes at `since`. None: the manual promises nothing while it lasts."""
    servers, members = set(event.hosts) & set(rules.servers), set(event.hosts) & set(rules.members)
    if not event.is_fault:
        # A hand-over or a resumed election waits up to one TTL for a candidate that is starting.
        return rules.switch_s + rules.ttl_s * bool(event.effects & {Effect.PAUSES, Effect.DRAINS})
    if lacks_majority(rules, members) and not servers or Effect.SEVERS in event.effects and len(servers) > 1 and not members:
        return rules.switch_s if rules.has_failsafe else None
    if len(servers) > 1 or Effect.BLOCKS in event.effects and members:
        return None
    if not any(write.server in servers for write in between(history.writes, min(event.began, since) - rules.window_s, since)):
        # The primary needs neither one member nor one replica.
        return rules.switch_s
    if Effect.BLOCKS in event.effects:
        return None
    if Effect.HANGS in event.effects:
        return PATIENCE_S + rules.ttl_s + rules.switch_s
    # A new Raft leader gives each lease its time again.
    return (1 + bool(members)) * rules.ttl_s + FAILED_CHECKS_S + rules.switch_s


def deadline_of(history: History, rules: Rules, events: list[Event], since: float) -> float:
    """When the writes must go on that have stopped at `since`."""
    limits = [longest_outage_s(history, rules, event, since) for event in events]
    struck = [event for event in events if event.is_fault]
    if not struck:
        return since + sum(limits)
    # Under --copies, a lag keeps nobody from leading.
    company = [event for event in events if not (rules.counts_copies and Effect.LOADS in event.effects)]
    on_servers = [event for event in company if set(event.hosts) & set(rules.servers)]
    members = {host for event in company for host in event.hosts} & set(rules.members)
    if None not in limits and len(company) == 1:
        return since + sum(limits)
    if None not in limits and len(on_servers) <= 1 and not lacks_majority(rules, members):
        # The loss of one member only delays a failover, by the TTL that a new Raft leader gives to each lease.
        return since + sum(limits) + rules.ttl_s * bool(on_servers)
    # The manual promises no leader until the machines are back. Then the old leases run out, the election waits for its
    # candidates and for a demotion, and the hooks run. Each of the four takes up to one TTL.
    deadline = max(since, *(event.ended for event in struck)) + 4 * rules.ttl_s
    if len(events) > 1 and any(Effect.FORGETS in event.effects for event in struck):
        # The election may need the operator, who comes within one TTL, and whose hand-over takes up to another.
        return deadline + 2 * rules.ttl_s
    return deadline


def check_progress(history: History, rules: Rules) -> Iterator[Finding]:
    events = sorted((event for event in history.events if can_cause(rules, event, NO_PRIMARY)), key=lambda event: event.began)
    for since, until in pauses(history):
        deadline, causes = since + rules.switch_s, []
        for event in events:
            # An event that has begun after the time was up excuses nothing.
            if event.touches(since - rules.settle_s, min(until, deadline)):
                causes.append(event)
                deadline = max(deadline, deadline_of(history, rules, causes, since))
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
