"""Checks 1 to 7. They are pure, know only what the manual promises, and exempt only what the manual exempts.

Each exemption has a cause and a bound. bounds_test.py has a history on each side of that bound.
"""
import bisect
import collections
import dataclasses
import itertools
import math
from collections.abc import Iterator

from .history import Claim, Demand, Effect, Event, History, Kind, Promise, Request, Status, Write

STEP_S = 0.5
# From the manual: the three checks that fail at once, and the longest patience with a server or a disk that hangs.
FAILED_CHECKS_S = 3
PATIENCE_S = 40
# From docs/registry.md: three checks of an instance that each wait 1 s and time out after 2 s, and the rule for stale instances.
HUNG_CHECKS_S = 9
MISSING_COUNT, MISSING_S = 3, 60
# The test notes an event's time up to this long before or after the event takes effect.
SLACK_S = 1.5
WEB_CLIENTS = 3
# An instance is drained, leaves, returns, and is put back into service.
RELOADS_PER_INSTANCE = 4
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
    servers_with_http: tuple[str, ...] = ()

    @property
    def window_s(self) -> float:
        """Something that works shows that it does within this time."""
        return self.ttl_s / 3

    @property
    def switch_s(self) -> float:
        """The time for the hooks of a change of roles, and for the clients to notice it."""
        return 0.75 * self.ttl_s

    @property
    def failover_s(self) -> float:
        """The primary's lease runs out or its checks fail, and the roles change."""
        return self.ttl_s + FAILED_CHECKS_S + self.switch_s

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
    if not event.is_fault and impairment.endswith("gets no requests"):
        return event.disturbs and impairment.split()[0] in event.hosts
    own = rules.backends + rules.bridges if "requests" in impairment else () if impairment.endswith("is unhealthy") else rules.servers
    return event.disturbs and bool(set(event.hosts) & {*own, *rules.members})


def lacks_majority(rules: Rules, members: frozenset[str] | set[str]) -> bool:
    return 2 * len(members & set(rules.members)) > len(rules.members)


def hosts_of(events: list[Event]) -> set[str]:
    return {host for event in events for host in event.hosts}


def in_force(rules: Rules, events: list[Event], time: float) -> list[Event]:
    """An event is in force for one TTL after its end, while its service starts again and its lease runs out."""
    return [event for event in events if event.touches(time - rules.ttl_s, time)]


def cluster_outages(rules: Rules, events: list[Event]) -> list[Event]:
    """The events by which a majority of the members is down together. An upgrade takes out one of them at a time."""
    events = [event for event in events if set(event.hosts) & set(rules.members) and (event.is_fault or Effect.DRAINS in event.effects)]
    found = []
    for together in (in_force(rules, events, event.began) for event in events):
        down = hosts_of([event for event in together if event.is_fault]) & set(rules.members)
        if 2 * (len(down) + any(not event.is_fault for event in together)) > len(rules.members):
            found += together
    return found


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


def interleaved(records: list) -> Iterator[tuple[Write | Claim, str]]:
    """Each record that lies between two of another server, which are too close for two hand-overs, and that server."""
    for record in records:
        others = [each for each in between(records, record.began - 0.5, record.ended + 0.5) if each.server != record.server]
        before = {each.server for each in others if each.ended < record.began}
        for server in before & {each.server for each in others if each.began > record.ended}:
            yield record, server


def two_primaries(history: History, rules: Rules) -> Iterator[Finding]:
    for write, server in interleaved(history.writes):
        # A primary that wakes up is stopped only a moment later.
        woke = [event for event in faults(history, write.began - rules.ttl_s / 2, write.ended, (server, write.server))
                if Effect.FREEZES in event.effects and event.ended - SLACK_S <= write.ended]
        if not woke or rules.counts_copies:
            yield Finding(" and ".join(sorted((server, write.server))) + " accept writes together", write.began, write.ended)


def wrong_claims(history: History, rules: Rules) -> Iterator[Finding]:
    """/primary passes on one server at most, even on one that wakes up, and it passes on the server that accepts writes."""
    for claim, server in interleaved(history.claims):
        # The operator's step is noted when it begins or ends.
        if not any("--force" in step.text for step in between(history.steps, claim.began - rules.ttl_s, claim.ended + rules.ttl_s)):
            yield Finding("/primary passes on " + " and ".join(sorted((server, claim.server))), claim.began, claim.ended)
    for write in between(history.writes, history.began, history.ended):
        since, until = write.began - rules.switch_s, write.ended + rules.switch_s
        if write.server not in rules.servers_with_http or any(each.server == write.server for each in between(history.claims, since, until)):
            continue
        # A server can accept writes while its candidate is dead or cannot demote it, or after an operator has promoted it.
        if not any(write.server in event.hosts and event.touches(since, until) and not cuts_off_all(rules, event)
                   and (event.is_fault or Effect.MEDDLES in event.effects) for event in history.events):
            yield Finding(f"/primary fails on {write.server}, which accepts writes", write.began, write.ended)


def check_writes(history: History, rules: Rules) -> Iterator[Finding]:
    yield from wrongly_lost(history, rules, by_routine=False)
    yield from two_primaries(history, rules)
    yield from wrong_claims(history, rules)
    if history.stored is None:
        yield Finding("no primary shows its writes at the end", history.ended, history.ended)


# Checks 2 and 3: requests

def majority_lost_at(history: History, rules: Rules, request: Request) -> list[float]:
    """When the fault began that has taken the cluster's majority, if that was missing within two TTLs before the request."""
    since = request.began - rules.settle_s
    if not (on_members := faults(history, since, request.ended, rules.members)):
        return []
    healths = between(history.healths, 0, request.ended + rules.window_s)
    for is_down, pairs in itertools.groupby(
            itertools.pairwise(healths), lambda pair: lacks_majority(rules, pair[0].unhealthy_members & pair[1].unhealthy_members)):
        times = [one.ended for one, _ in pairs]
        if is_down and times[-1] > since:
            return [max((event.began for event in on_members if event.began <= times[0]), default=times[0])]
    return []


def blind_since(history: History, rules: Rules, request: Request) -> float | None:
    """Since when the gateway cannot have learned of changes. Its promises hold only while a bridge reaches the cluster."""
    since = request.began - rules.settle_s
    on_bridges = faults(history, since, request.ended, rules.bridges)
    # With a second bridge that is well, the gateway has two TTLs to turn to that one.
    starts = [event.began for event in on_bridges if event.began > since]
    if hosts_of(on_bridges) >= set(rules.bridges):
        losses = [min(event.began for event in on_bridges if bridge in event.hosts) for bridge in rules.bridges]
        starts += [began for began in losses if began > max(losses) - rules.settle_s]
    starts += [event.began for event in faults(history, since, request.ended) if Effect.FORGETS in event.effects]
    return min(starts + majority_lost_at(history, rules, request), default=None)


def listed_until(history: History, rules: Rules, fault: Event) -> float:
    """Until when the gateway may send requests to the instances that this fault has struck."""
    # The lease runs out or the checks fail, and the gateway learns of that within the drain time.
    unlisting_s = max(rules.ttl_s, HUNG_CHECKS_S) + rules.drain_s
    until = fault.began + unlisting_s
    nearby = faults(history, fault.began - rules.settle_s, until)
    moments = [in_force(rules, nearby, max(event.began, fault.began)) for event in nearby]
    if any(len(hosts_of(together) & set(rules.backends)) >= MISSING_COUNT for together in moments):
        until += MISSING_S
    if hosts_of(nearby) & set(rules.members):
        # A new Raft leader gives each lease its time again.
        until += rules.ttl_s
    outages = cluster_outages(rules, nearby)
    # A bridge that has crashed is back too soon to take that for an outage.
    lasting = [event for event in nearby if event.kind is not Kind.LOUD]
    for together in (in_force(rules, lasting, event.began) for event in lasting):
        if hosts_of(together) >= set(rules.bridges):
            outages += [event for event in together if set(event.hosts) & set(rules.bridges)]
    # A bridge keeps any instance that vanishes after an outage as missing.
    return max([until, *(max(event.ended, fault.began) + unlisting_s + MISSING_S for event in outages)])


def web_drains(history: History, rules: Rules, since: float, until: float) -> list[Event]:
    return [event for event in history.events
            if Effect.DRAINS in event.effects and set(event.hosts) & set(rules.backends) and event.touches(since, until)]


def missed_drains(history: History, rules: Rules, blind: float, until: float) -> list[Event]:
    """Work on one host drains it at the start. Work on several may come to each of them at any time."""
    return [event for event in web_drains(history, rules, blind, until)
            if len(event.hosts) > 1 or event.began >= blind - rules.ttl_s - rules.drain_s]


def has_met_reload(history: History, rules: Rules, request: Request) -> bool:
    """nginx reloads when the instances change, and that closes one connection of each client."""
    def closed_since(time: float) -> list[Request]:
        return [each for each in between(history.requests, time, request.ended) if each.error == CLOSED]

    def causes_since(time: float) -> list[Event]:
        return [event for event in history.events
                if can_cause(rules, event, "web requests fail") and event.touches(time - rules.settle_s, request.ended)]

    if not (rules.closes_connections and request.error == CLOSED and (causes := causes_since(request.began))):
        return False
    began = min(event.began for event in causes)
    # A fault of the cluster or a bridge can change all instances.
    instances = sum(len(set(event.hosts) & set(rules.backends) or rules.backends) for event in causes_since(began))
    reloads = len({int(each.ended) for each in closed_since(began)})
    return len(closed_since(request.ended - 1)) <= WEB_CLIENTS and reloads <= RELOADS_PER_INSTANCE * instances


def may_fail(history: History, rules: Rules, request: Request) -> bool:
    if has_met_reload(history, rules, request):
        return True
    since = request.began - rules.settle_s
    on_backends = faults(history, since, request.ended, rules.backends)
    if (blind := blind_since(history, rules, request)) is not None:
        # The gateway has not heard that an instance has left.
        if on_backends or missed_drains(history, rules, blind, request.ended):
            return True
    if len(on_backends) == 1 and on_backends[0].kind is Kind.LOUD and len(on_backends[0].hosts) == 1:
        # After one crash, the gateway tries another instance. Only the requests that were under way fail.
        return request.began <= on_backends[0].began + 1
    # A request hangs on a silent instance, and several dead instances can use up its retries.
    if any(request.began <= listed_until(history, rules, event) for event in on_backends):
        return True
    # No instance may be left. Routine work takes out at most half of them at a time.
    struck = hosts_of(on_backends) & set(rules.backends)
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


def has_missed_change(history: History, rules: Rules, request: Request) -> bool:
    """Whether something has happened to the host that answered, and the gateway cannot have heard of it."""
    if (blind := blind_since(history, rules, request)) is None:
        return False
    if any(Effect.FORGETS in event.effects for event in faults(history, request.began - rules.settle_s, request.ended)):
        # The store has forgotten the changes since its backup.
        blind = 0
    changes = faults(history, blind - rules.ttl_s - rules.drain_s, request.ended) + missed_drains(history, rules, blind, request.ended)
    return request.host in hosts_of(changes)


def check_routing(history: History, rules: Rules) -> Iterator[Finding]:
    for request in between(history.requests, history.began, history.ended):
        if request.error or request.service == "web" and not request.out_of_service:
            continue
        if has_missed_change(history, rules, request) or is_listed_by_fault(history, rules, request):
            continue
        if (request.service, request.out_of_service) == ("web", "upgrading") and has_just_returned(history, rules, request):
            continue
        text = f"{request.host} gets requests while it is {request.out_of_service}"
        yield Finding(text if request.service == "web" else f"requests for web reach {request.service}", request.began, request.ended)


# Checks 4 and 5

def is_hindered(history: History, rules: Rules, work: Event) -> bool:
    """Whether routine work that has failed has met an event on the cluster, or on the machines that it needs."""
    needs = "web requests fail" if set(work.hosts) <= set(rules.backends) else NO_PRIMARY
    return any(can_cause(rules, event, needs) and event.touches(work.began - rules.settle_s, work.ended)
               or set(event.hosts) & set(work.hosts) and event.touches(work.began, work.ended)
               for event in history.events if event is not work)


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


def is_about_boot(history: History, rules: Rules, status: Status) -> bool:
    """A rollout that the operator has resumed reboots a database's machine outside any event, and too fast to leave an impairment."""
    boots = between(history.boots, status.began - rules.ttl_s / 2, status.ended + rules.ttl_s / 2)
    return any(boot.host.startswith("db-") for boot in boots) and all(text.startswith("elections ") for text in status.problems)


def check_status(history: History, rules: Rules) -> Iterator[Finding]:
    spans = impaired_spans(history, rules)
    causes = [*spans, *(event for event in history.events if event.disturbs)]
    for status in history.statuses:
        since = status.began - rules.settle_s
        if status.problems and since > history.began and status.ended < history.ended and not is_about_boot(history, rules, status):
            if not any(each.began <= status.ended + rules.window_s and each.ended >= since for each in causes):
                yield Finding(f"the site is whole, but status tells {status.user}: {status.problems[0]}", status.began, status.ended)
        elif not status.problems:
            for span in spans:
                if span.began < since and span.ended > status.ended + rules.window_s and is_visible(history, rules, span.text, status):
                    yield Finding(f"status tells {status.user} of no problem, although {span.text}", status.began, status.ended)


# Check 6: progress

def cuts_off_all(rules: Rules, event: Event) -> bool:
    """Whether all candidates lose the cluster, but still reach each other."""
    servers, members = set(event.hosts) & set(rules.servers), set(event.hosts) & set(rules.members)
    return event.is_fault and (lacks_majority(rules, members) and not servers
                               or Effect.SEVERS in event.effects and len(servers) > 1 and not members)


def slows_member(rules: Rules, event: Event) -> bool:
    return Effect.BLOCKS in event.effects and not set(event.hosts) & set(rules.servers)


def longest_outage_s(history: History, rules: Rules, event: Event, since: float) -> float | None:
    """For how long this event alone may stop the writes at `since`. None: the manual promises nothing while it lasts."""
    servers, members = set(event.hosts) & set(rules.servers), set(event.hosts) & set(rules.members)
    if not event.is_fault:
        # A hand-over or a resumed election waits up to one TTL for a candidate that is starting.
        return rules.switch_s + rules.ttl_s * bool(event.effects & {Effect.PAUSES, Effect.DRAINS})
    if cuts_off_all(rules, event):
        return rules.switch_s if rules.has_failsafe else None
    if len(servers) > 1 or servers and len(rules.servers) == 2:
        # Each write needs two servers, and at most one is left.
        return None
    if slows_member(rules, event):
        # At worst, that costs the leader its lease, and the cluster its Raft leader.
        return rules.failover_s + rules.ttl_s
    if not any(write.server in servers for write in between(history.writes, min(event.began, since) - rules.window_s, since)):
        # The primary needs neither one member nor one replica.
        return rules.switch_s
    if Effect.BLOCKS in event.effects:
        return None
    if Effect.HANGS in event.effects:
        return PATIENCE_S + rules.ttl_s + rules.switch_s
    # A new Raft leader gives each lease its time again.
    return rules.failover_s + rules.ttl_s * bool(members)


def stale_replicas(history: History, rules: Rules, primary: str, time: float) -> set[str]:
    """Those that may not have followed the primary by that time. After a change of roles, that is all of them."""
    replicas, found = set(rules.servers) - {primary}, impairments(history, rules, time)
    earlier = between(history.writes, time - rules.switch_s - rules.window_s, time - rules.switch_s)
    if NO_PRIMARY in found or {write.server for write in earlier} != {primary}:
        return replicas
    return {name for name in replicas if f"{name} is not current" in found}


def may_lack_successor(rules: Rules, event: Event, limit_s: float | None) -> bool:
    """Whether a primary that fails during this event may be the only server that can lead."""
    on_servers = bool(set(event.hosts) & set(rules.servers)) and not cuts_off_all(rules, event)
    return (bool(event.effects & {Effect.FORGETS, Effect.ERASES}) or Effect.LOADS in event.effects and not rules.counts_copies
            or on_servers and (limit_s is None or not rules.is_durable and bool(event.effects & {Effect.RESTARTS, Effect.PAUSES})))


def promised_at(history: History, rules: Rules, events: list[Event], since: float) -> float:
    """When the manual lets the writes go on. That is infinite if they may have to wait until every fault has ended."""
    def limit_s(event: Event) -> float | None:
        return longest_outage_s(history, rules, event, since)

    primary = "".join(write.server for write in between(history.writes, 0, since)[-1:])
    active = [event for event in events if event.ended >= since - rules.ttl_s]
    on_servers = [event for event in active if set(event.hosts) & set(rules.servers) and not cuts_off_all(rules, event)]
    own = [event for event in on_servers if event.is_fault and event.hosts == [primary] and limit_s(event) is not None]
    others = [event for event in on_servers if event not in own and Effect.LOADS not in event.effects]
    outages = [event for event in active if cuts_off_all(rules, event)] + cluster_outages(rules, events)
    if rules.has_failsafe and not own + others:
        outages = []
    outages += [event for event in active if limit_s(event) is None]
    changes_roles = bool(own or outages or any(not event.is_fault for event in others))

    struck = hosts_of(others) & set(rules.servers) - {primary}
    onset = min(since, max((event.began for event in own), default=since))
    stale = stale_replicas(history, rules, primary, onset) if len(events) > 1 else set()
    if len(struck | stale) > 1 or changes_roles and stale - struck:
        return math.inf
    if changes_roles and any(may_lack_successor(rules, event, limit_s(event)) and any(each is not event for each in own + others)
                             for event in active if event not in own):
        return math.inf

    # Each fault has its own time. Of one that is no longer in force, only the time from its end is left.
    due = max([since + rules.switch_s, *(event.ended + 4 * rules.ttl_s if (own_s := limit_s(event)) is None else
                                         max(since, event.began * (event in own)) + own_s for event in events if event.is_fault)])
    routine_s = sum(limit_s(event) or 0 for event in active if not event.is_fault)
    if not changes_roles:
        return due + routine_s
    if outages:
        due = max(due, max(since, *(event.ended for event in outages + others)) + 4 * rules.ttl_s)
    elif own or any(event.is_fault for event in others):
        # The failover can begin when the other events are no longer in force.
        obstacles = others + [event for event in active if slows_member(rules, event)]
        due = max([due, *(event.ended + rules.ttl_s + rules.failover_s for event in obstacles)])
    # The loss of a member delays a change of roles by the TTL that a new Raft leader gives to each lease.
    has_lost_member = any(event.is_fault and event not in own + outages and set(event.hosts) & set(rules.members) for event in active)
    return due + routine_s + (rules.ttl_s + rules.switch_s) * has_lost_member


def needs_operator(rules: Rules, events: list[Event]) -> bool:
    """The election may ask for a person if a wipe or a restore meets an event on a candidate's machine."""
    return any(Effect.FORGETS in wipe.effects and other is not wipe and set(other.hosts) & set(rules.servers)
               for wipe in events for other in events)


def deadline_of(history: History, rules: Rules, events: list[Event], since: float) -> float:
    """When the writes must go on that have stopped at `since`."""
    struck = [event for event in events if event.is_fault]
    if not struck:
        return since + sum(longest_outage_s(history, rules, event, since) or 0 for event in events)
    # When all machines are back, the old leases run out, the election waits for its candidates and for a demotion, and the
    # hooks run. Each of the four takes up to one TTL.
    latest = max(since, *(event.ended for event in struck)) + 4 * rules.ttl_s
    if needs_operator(rules, events):
        # The operator comes within one TTL, and the hand-over takes up to another.
        latest += 2 * rules.ttl_s
    return min(latest, promised_at(history, rules, events, since))


def stop_of_writes(history: History, rules: Rules, since: float, until: float) -> tuple[list[Event], float]:
    """The events that can have stopped the writes in that span, and when the writes must go on."""
    deadline, causes = since + rules.switch_s, []
    for event in sorted(history.events, key=lambda event: event.began):
        # An event that has begun after the time was up excuses nothing.
        if event.touches(since - rules.settle_s, min(until, deadline)) and can_cause(rules, event, NO_PRIMARY):
            causes.append(event)
            deadline = max(deadline, deadline_of(history, rules, causes, since))
    return causes, deadline


def may_force_hand_over(history: History, rules: Rules, time: float) -> bool:
    """Whether the operator may end a stop of the writes at that time. Anywhere else, that would hide an election that is stuck."""
    since = between(history.writes, 0, time)[-1].ended
    causes, deadline = stop_of_writes(history, rules, since, time)
    return needs_operator(rules, causes) and since + rules.window_s < time <= deadline


def check_progress(history: History, rules: Rules) -> Iterator[Finding]:
    for since, until in pauses(history):
        if until <= since + rules.switch_s:
            continue
        causes, deadline = stop_of_writes(history, rules, since, until)
        if until > deadline:
            names = " and ".join(event.name for event in causes) or "nothing"
            yield Finding(f"after {names}, writes stop for {until - since:.0f} s instead of {deadline - since:.0f} s", since, until)


# Check 7: the promises of single steps

def broken_by_cluster(history: History, demand: Demand) -> str:
    states = between(history.cluster_states, demand.began, demand.ended)
    if len(states) < 2 or not states[0].sessions:
        return "the cluster does not show its Raft term and its sessions"
    first, last = states[0], states[-1]
    if demand.promise is Promise.RAFT_LEADER_STAYS:
        return f"the Raft term goes from {first.raft_term} to {last.raft_term}" if last.raft_term != first.raft_term else ""
    lost = first.sessions - last.sessions
    return f"the session of {min(lost)[0]} is lost" if lost else ""


def broken_promise(history: History, rules: Rules, demand: Demand) -> str:
    """What has happened instead. The result is empty if the promise was kept."""
    if demand.promise in (Promise.RAFT_LEADER_STAYS, Promise.SESSIONS_LAST):
        return broken_by_cluster(history, demand)
    writes = between(history.writes, demand.began, demand.ended)
    if demand.promise is Promise.PRIMARY_STAYS:
        others = {write.server for write in writes} - {write.server for write in between(history.writes, 0, demand.began)[-1:]}
        return f"the primary moves to {min(others)}" if others else ""
    if demand.promise is Promise.WRITES_GO_ON:
        times = [demand.began, *(write.ended for write in writes), demand.ended]
        stop_s = max(until - since for since, until in itertools.pairwise(times))
        return f"writes stop for {stop_s:.0f} s" if stop_s > rules.switch_s else ""
    if demand.promise is Promise.WRITES_ARE_KEPT:
        lost = set(writes) & {write for write, _ in lost_writes(history)}
        return f"{len(lost)} writes are lost" if lost else ""
    if demand.promise is Promise.HOSTS_SERVE:
        idle = demand.hosts - {each.host for each in between(history.requests, demand.began, demand.ended) if each.service == "web"}
        return f"{min(idle)} gets no requests" if idle else ""
    booted = demand.hosts & {boot.host for boot in between(history.boots, demand.began, demand.ended)}
    if demand.promise is Promise.HOSTS_REBOOT:
        return f"{min(demand.hosts - booted)} does not reboot" if demand.hosts - booted else ""
    if demand.promise is Promise.HOSTS_STAY_UP:
        return f"{min(booted)} reboots" if booted else ""
    # The machines have four TTLs to come back, as after any fault, and the election has one more to notice that.
    return "it does not end by itself within five TTLs" if demand.ended - demand.began > 5 * rules.ttl_s else ""


def check_demands(history: History, rules: Rules) -> Iterator[Finding]:
    for demand in history.demands:
        if text := broken_promise(history, rules, demand):
            yield Finding(f"in {demand.step}, {text}", demand.began, demand.ended)


CHECKS = {
    "no write is lost beyond the promise, and never two primaries": check_writes,
    "routine work loses no write and fails no request": check_routine,
    "no request reaches a wrong or drained instance": check_routing,
    "the site becomes whole again": check_recovery,
    "status tells the truth": check_status,
    "writes go on within the promised time": check_progress,
    "each step of a drill or an adoption has its promised effect": check_demands,
}


def judge(history: History, rules: Rules) -> dict[str, list[Finding]]:
    return {title: merged(check(history, rules), 2 * rules.ttl_s) for title, check in CHECKS.items()}


def pauses(history: History) -> Iterator[tuple[float, float]]:
    """The spans between two acknowledged writes."""
    writes = between(history.writes, history.began, history.ended)
    return itertools.pairwise([history.began, *(write.ended for write in writes), history.ended])
