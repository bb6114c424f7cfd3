"""One run: the site is set up, the events are played, and the site gets its time to recover."""
import collections
import contextlib
import dataclasses
import functools
import os
import random
import threading
import time
from collections.abc import Callable

from . import steady
from .census import Census
from .checks import between, faults, is_hindered, may_force_hand_over
from .events import EVENTS, Act, Missed
from .history import Effect, Event, Kind, Promise, Remark
from .host import Host
from .plan import Step
from .site import Site

HEALTHY_S = 60


class Run:
    def __init__(self, site: Site, say: Callable[[str], None], census: Census | None) -> None:
        """Only a steady run has a census."""
        self.site, self.history, self.say, self.census = site, site.history, say, census
        self.lanes: dict[str, threading.Lock] = collections.defaultdict(threading.Lock)
        self.missed: list[Step] = []
        self.planned_work_was_last = False

    def play_all(self, steps: list[Step]) -> None:
        site, history = self.site, self.history
        site.set_up()
        history.began = history.now()
        self.say("the site is whole")
        if site.round_trip:
            self.stay_healthy()
        threads, are_over = [], threading.Event()
        if self.census:
            steady.add_roles(site)
            steady.fill_raft_log(site)
            site.start_thread(functools.partial(self.census.watch, are_over))
        on_call = site.start_thread(functools.partial(self.attend, are_over))
        origin = history.now() + site.rules.window_s
        for step in sorted(steps, key=lambda step: step.start_s):
            time.sleep(max(0, origin + step.start_s - history.now()))
            if not EVENTS[step.name].is_drill:
                self.planned_work_was_last = False
                threads.append(site.start_thread(functools.partial(self.play, step)))
                continue
            for thread in threads:
                thread.join()
            site.start_thread(functools.partial(self.play_drill, step)).join()
            # The later events keep their distances.
            origin = history.now() - step.start_s
        for thread in threads:
            thread.join()
        for step in self.missed:
            self.recover()
            self.play(step, is_alone=True)
        are_over.set()
        on_call.join()
        self.tell("the events are over")
        self.recover()
        self.lose_primary()
        history.ended = history.now()
        site.clients.stop()
        history.stored = site.clients.read_everything()

    def stay_healthy(self) -> None:
        """No event strikes, so only the network's delay could make somebody believe in a failure."""
        site = self.site
        # The leases of the set-up's hand-over run out first.
        time.sleep(site.ttl_s)
        with contextlib.ExitStack() as demands:
            for promise in Promise.RAFT_LEADER_STAYS, Promise.SESSIONS_LAST, Promise.PRIMARY_STAYS, Promise.WRITES_GO_ON:
                demands.enter_context(site.demanding(promise, "the healthy minute"))
            site.operator.note_cluster_state()
            time.sleep(HEALTHY_S)
            site.operator.note_cluster_state()
        self.tell("the healthy minute is over")

    def play_drill(self, step: Step) -> None:
        """It begins and ends with a whole site, so that no other event can excuse what goes wrong in it."""
        site = self.site
        # Planned work excuses nothing in the planned work after it, so a whole site needs no rest between the two.
        is_planned = EVENTS[step.name].lane == "rollout"
        needs_rest = not (is_planned and self.planned_work_was_last) or site.impairments()
        if self.history.events and not self.history.unmended and needs_rest:
            self.recover()
        if self.history.unmended:
            return
        if site.primary() in site.earlier_hosts:
            # The drills are about a primary of this release.
            self.play(dataclasses.replace(step, name="step_down", target="primary"), is_alone=True)
            self.recover()
        self.play(step, is_alone=True)
        self.planned_work_was_last = is_planned
        site.wait_until(lambda: self.has_working_primary() and not site.impairments(), ttls=6)

    def attend(self, events_are_over: threading.Event) -> None:
        """After a wipe or a restore, the election may ask for a person. Writes must not have to wait for the last event."""
        while not events_are_over.wait(self.site.ttl_s):
            if may_force_hand_over(self.history, self.site.rules, self.history.now()):
                status = self.site.operator.status()
                self.site.operator.force_hand_over(status.problems + status.notices)

    def has_working_primary(self) -> bool:
        now = self.history.now()
        return bool(between(self.history.writes, now - 1, now)) and not faults(self.history, now - 1, now, (self.site.primary().name,))

    def lose_primary(self) -> None:
        """All other faults end, so a site could get through them without any failover."""
        site, host = self.site, self.site.primary()
        event = Event("the primary dies for good", Kind.SILENT, [host.name], {Effect.RESTARTS}, self.history.now())
        self.history.events.append(event)
        self.tell(f"{event.name} ({host.name})")
        host.power_off()
        if len(site.database.hosts) == 2:
            self.go_on_alone(next(each for each in site.database.hosts if each is not host))
        site.wait_until(lambda: site.primary() is not host, ttls=5)
        event.ended = self.history.now()

    def go_on_alone(self, survivor: Host) -> None:
        """The last of two machines is promoted by itself, but its writes wait for a replica until the operator steps in."""
        site, database = self.site, self.site.database
        site.wait_until(lambda: site.listed(database.name) == {database.value(survivor)}, ttls=4)
        database.is_alone = site.operator.do(f"elect {database.name} --go-alone")

    def play(self, step: Step, is_alone: bool = False) -> None:
        site, kind, chance = self.site, EVENTS[step.name], random.Random(step.seed)
        # Two faults of members would be the loss of the majority, which has its own event.
        lane = kind.lane or ("cluster" if step.target == "member" else "")
        if site.database.hosts is site.cluster.members and kind.kind is not Kind.ROUTINE and "web" not in step.target:
            lane = "cluster"
        with contextlib.ExitStack() as held:
            for name in filter(None, ["primary" * step.awaits_primary, lane]):
                held.enter_context(self.lanes[name])
            has_target = not step.awaits_primary or site.wait_until(self.has_working_primary, ttls=10)
            if self.history.unmended:
                return  # The run has failed, and each further rollout would wait as long.
            if kind.kind is Kind.ROUTINE and Effect.PAUSES in kind.effects:
                site.await_write()
            act = Act(site.pick(step.target, chance), step.duration_s, chance)
            event = Event(f"{step.number} {step}", kind.kind, [host.name for host in act.hosts], set(kind.effects), self.history.now())
            self.history.events.append(event)
            self.tell(f"event {event.name}" + (f" ({', '.join(event.hosts)})" if len(act.hosts) < 3 else ""))
            try:
                if not has_target or event.is_fault and not any(host.pid for host in act.hosts):
                    raise Missed("its target is not running")
                kind.play(site, act)
            except Missed as reason:
                # What has not happened excuses nothing.
                self.history.events.remove(event)
                self.report(step, str(reason), is_finding=is_alone, is_last=is_alone)
                return
            finally:
                event.ended = self.history.now()
                site.log("chaos", f"event {event.name} is over")
            if act.failures:
                self.report(step, act.failures[0], is_finding=is_alone or not is_hindered(self.history, site.rules, event), is_last=is_alone)

    def report(self, step: Step, reason: str, is_finding: bool, is_last: bool) -> None:
        """An event that others have got in the way of is played once more, alone."""
        self.tell(text := f"event {step.number} {step} has not happened: {reason}")
        if is_finding:
            self.history.add(self.history.unmended, Remark, text)
        elif not is_last:
            self.missed.append(step)

    def tell(self, text: str) -> None:
        self.site.log("chaos", text)
        self.say(text)

    def what_is_wrong(self) -> set[str]:
        site, database = self.site, self.site.database
        if found := site.impairments():
            return found
        primary = site.primary()
        for service, hosts in (database.name, [primary]), (f"{database.name}-replica", set(database.hosts) - {primary}):
            if site.listed(service) != set(map(database.value, hosts)):
                found.add(f"the registry has the wrong servers as {service}")
        for host in database.hosts:
            with contextlib.suppress(OSError):
                if any(os.readlink(f"/proc/{pid}/exe").endswith(" (deleted)") for pid in host.processes("postgres")[:1]):
                    found.add(f"{host.name} runs a program that has been replaced")
        if database.has_virtual_address and database.holders_of_address() != [primary]:
            found.add("the primary is not the one holder of the virtual address")
        return found

    def recover(self) -> None:
        """Returns when the site has been whole for long enough to judge `status`, or when its time is up."""
        site, history = self.site, self.history
        deadline = history.now() + 10 * site.ttl_s
        while found := self.await_whole(history.now() + 2 * site.ttl_s + 2 * site.rules.window_s):
            if history.now() > deadline:
                said = [status for status in between(history.statuses, 0, history.now()) if status.user == "root"][-1]
                history.add(history.unmended, Remark, f"{', '.join(sorted(found))}; status says: {'; '.join(said.problems) or 'nothing'}")
                return
            site.operator.take_steps()
            time.sleep(1)

    def await_whole(self, until: float) -> set[str]:
        self.site.operator.take_steps()
        while not (found := self.what_is_wrong()) and self.history.now() < until:
            time.sleep(1)
        return found
