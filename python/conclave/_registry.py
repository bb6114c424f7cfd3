import os
import sys
import threading
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Literal, NamedTuple

from ._child import Child, Message, Ticket, may_wait
from ._errors import Error, InvalidArgument, Unavailable
from ._flag import Flag, Stop, blocking
from ._link import Link, answer_of
from ._monitoring import log
from ._views import Changes, Viewer

Status = Literal["starting", "up", "draining", "down"]
Guard = dict[str, tuple[int, ...]]

_RESTART_PAUSE_S = 1.0
# How long, and how often, a leaving worker checks whether another worker took over its instance.
_TAKEOVER_WAIT_S = 0.25
_TAKEOVER_POLL_S = 0.01
# Workers that leave together pass the instance back and forth before one of them keeps it. So a
# worker skips its drain only after another worker has kept the instance for this long.
_TAKEOVER_SETTLE_S = 0.1


class _Announced(NamedTuple):
    id: str
    address: str  # HOST:PORT
    weight: int
    zone: str
    version: str
    tags: tuple[str, ...]
    metadata: Mapping[str, str]


class Instance(_Announced):
    # Pass this to commit() as `if_revision`, to write only if the instance has stayed registered.
    guard: Guard

    def __hash__(self) -> int:
        return hash((self.id, self.address))

    @property
    def missing(self) -> bool:
        """Whether it has vanished, and is listed only because the cluster may be at fault."""
        return isinstance(self, MissingInstance)


class MissingInstance(Instance):
    """A missing instance. Unlike a field, a subclass keeps the tuple's length and equality."""


def _guard_of(fields: Message) -> Guard:
    key, *incarnation = fields.get("guard", ["none", 0, 0])
    return {key: tuple(incarnation)}


def _instance_of(fields: Message) -> Instance:
    kind = MissingInstance if fields.get("missing") else Instance
    fields = {**fields, "tags": tuple(fields["tags"])}
    instance = kind(*(fields[name] for name in Instance._fields))
    instance.guard = _guard_of(fields)
    return instance


def _instances_of(answer: Message) -> tuple[Instance, ...]:
    return tuple(_instance_of(each) for each in answer["instances"])


class Service(Viewer):
    """The instances of a service that get requests.

    The first call reads them, and the child process then follows the changes until close() or the
    end of `with`. Later calls are answered from its memory, also while the cluster is unreachable.
    """

    _kind = "service"

    def __init__(self, link: Link, selector: Message) -> None:
        self._link = link
        self._selector = selector
        if selector.get("in_background"):
            self._join(link.child(), selector)

    async def instances_async(self) -> tuple[Instance, ...]:
        return _instances_of(await self._call_async({"op": "instances"}, self._selector))

    async def is_current_async(self) -> bool:
        """False from several seconds into an outage, and until this process has read the instances.

        A forked process that cannot reach the cluster inherits the instances that its parent knew.
        """
        with suppress(Unavailable):
            return bool((await self._call_async({"op": "instances"}, self._selector))["current"])
        return False

    async def pick_async(self, key: str | None = None, *, tried: Iterable[str] = ()) -> Instance:
        """One instance, at random by weight, or the same one for the same `key`.

        For a retry, `tried` has the ids of the instances that have failed the request. One of them
        is picked only if no other is left. Raises NoInstance if the service has no instance.
        """
        ids = [tried] if isinstance(tried, str) else [*tried]
        request = {"op": "pick", "key": key, "tried": ids}
        return _instance_of((await self._call_async(request, self._selector))["instance"])

    instances = blocking(instances_async)
    is_current = blocking(is_current_async)
    pick = blocking(pick_async)

    def follow(self, *, stop: Stop | None = None) -> Changes[tuple[Instance, ...]]:
        """Yields all instances, at once and after each change, even if only `missing` changes."""
        return Changes(self, {"op": "instances"}, self._selector, _instances_of, stop)

    def _views(self) -> list[Message]:
        return [self._selector]


class Registration:
    """Keeps an instance listed: within `with` or `async with`, or from announce() to withdraw()."""

    def __init__(self, link: Link, request: Message, drain: float) -> None:
        self._link = link
        self._request = request
        self._drain = drain
        self._id = request["instance"] or request["address"]
        self._name = f"{request['service']}/{self._id}"
        self._lock = threading.RLock()
        self._ticket: Ticket | None = None
        self._pid = 0  # of the process that has announced it
        self._state = "withdrawn"
        self._status: str = request["status"]
        self._is_leaving = False
        self._lost = Flag()
        self.guard: Guard = {self._name: (0, 0)}  # like Instance.guard, and renewed with `lost`

    @property
    def lost(self) -> Flag:
        """Set when clients may consider the instance dead. Re-registering creates a new flag."""
        if self._pid not in (0, os.getpid()):
            self._lost._is_set = True
        return self._lost

    @property
    def state(self) -> str:
        """Whether the cluster has the instance: "registered", "pending" or "withdrawn".

        It is "replaced" while a process that was started later announces the same id.
        """
        return self._state if self._own_ticket() else "withdrawn"

    async def announce_async(self) -> None:
        """Returns once the instance is listed, or after 5 s if the cluster is unreachable."""
        ticket = self._send_first()
        try:
            await ticket.wait()
            self._check(ticket, "register")
        except BaseException:
            self._send_withdrawal()
            raise

    async def set_status_async(self, status: Status) -> None:
        """Only an instance that is "up" gets requests. Waits as announce() does."""
        ticket = self._send_status(status)
        await ticket.wait()
        self._check(ticket, "set_status")

    async def withdraw_async(self) -> None:
        """Drains the instance, so that its clients move away, and then removes it.

        If other workers announce the same instance, one of them keeps it listed instead. If they
        all leave together, at least one of them waits for the drain. But a worker that was killed
        counts as announcing until its TTL runs out, so the others may then leave without a drain.
        """
        try:
            await self._leave()
        except BaseException:
            self._send_withdrawal()
            raise

    announce = blocking(announce_async)
    set_status = blocking(set_status_async)
    withdraw = blocking(withdraw_async)

    def __enter__(self) -> Registration:
        self.announce()
        return self

    def __exit__(self, *_: object) -> None:
        self.withdraw()

    async def __aenter__(self) -> Registration:
        await self.announce_async()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.withdraw_async()

    def _own_ticket(self) -> Ticket | None:
        is_over = self._link.is_closed or sys.is_finalizing()
        return self._ticket if self._pid == os.getpid() and not is_over else None

    async def _leave(self) -> None:
        self._is_leaving = True
        needs_drain = self._status == "up" and self._drain > 0 and may_wait()
        await self._step_aside(_TAKEOVER_SETTLE_S if needs_drain else 0)
        state = self.state
        if needs_drain and state in ("registered", "pending"):
            ticket = self._send_status("draining")
            await ticket.answered
            self._check(ticket, "set_status")
            await Flag().wait_async(self._drain)
        if (withdrawal := self._send_withdrawal()) and may_wait():
            await withdrawal.answered
            if needs_drain and state == "replaced":
                await self._drain_if_last(withdrawal.child)

    async def _step_aside(self, settle_s: float) -> None:
        """Ends when another worker has taken the instance over, or when time is up."""
        deadline = time.monotonic() + _TAKEOVER_WAIT_S
        settled_at: float | None = None
        while (own := self._own_ticket()) and may_wait():
            ticket = own.child.ticket()
            own.child.send(ticket, {"op": "step_aside", "of": own.id})
            await ticket.answered
            if "error" in ticket.answer:
                return
            self._state, now = ticket.answer["state"], time.monotonic()
            if self._state != "replaced":
                settled_at = None
            elif settled_at is None:
                settled_at = now + settle_s
            if now >= (deadline if settled_at is None else settled_at):
                return
            await Flag().wait_async(_TAKEOVER_POLL_S)

    async def _drain_if_last(self, child: Child) -> None:
        """Waits for the time of the drain, unless another worker still announces the instance.

        If the cluster is slow, two workers that leave can each see the other as their successor.
        But both ask again after their withdrawal, and the second of them finds no instance.
        """
        drained_at = time.monotonic() + self._drain
        ticket = child.ticket()
        request = {"op": "announced", "service": self._request["service"], "instance": self._id}
        child.send(ticket, request)
        await ticket.answered.wait_async(self._drain)
        if not ticket.answer.get("announced"):
            await Flag().wait_async(drained_at - time.monotonic())

    def _check(self, ticket: Ticket, op: str) -> None:
        # If the child has died, the next one announces the instance.
        if ticket.answer.get("error", {}).get("code") != "child_ended":
            answer_of(ticket, op)

    def _send_first(self) -> Ticket:
        if self._own_ticket():
            raise InvalidArgument(f"{self._name} is announced already")
        self._lock = threading.RLock()
        self._pid, self._status = os.getpid(), self._request["status"]
        self._is_leaving = False
        return self._send()

    def _send(self) -> Ticket:
        ticket = self._link.child().ticket()
        ticket.owner, ticket.on_state = self, self._on_state
        self._state = "pending"
        ticket.child.send(ticket, {**self._request, "status": self._status})
        self._ticket = ticket
        return ticket

    def _send_status(self, status: Status) -> Ticket:
        if status not in ("starting", "up", "draining", "down"):
            raise InvalidArgument(f"status must be starting, up, draining or down, not {status!r}")
        if not self._own_ticket():
            raise InvalidArgument(f"{self._name} is not announced")
        with self._lock:
            assert self._ticket
            self._status, child = status, self._ticket.child
            ticket = child.ticket()
            child.send(ticket, {"op": "set_status", "of": self._ticket.id, "status": status})
            return ticket

    def _send_withdrawal(self) -> Ticket | None:
        if not self._own_ticket():
            return None
        with self._lock:
            ticket, self._ticket = self._ticket, None
            return ticket.child.release(ticket) if ticket else None

    def _on_state(self, news: Message | None) -> None:
        state = news["state"] if news else None
        self._state, self.guard = state or "pending", _guard_of(news) if news else self.guard
        if not news or news.get("lost"):
            self._lost._set()
        elif self._lost._is_set and state == "registered":
            self._lost = Flag()
        if state == "replaced" and not self._is_leaving and (ticket := self._ticket):
            message = f"{self._name} has been announced by a process that was started later"
            ticket.child.warn(message)
        if state is None and (ticket := self._own_ticket()):
            try:
                threading.Thread(target=self._announce_again, args=[ticket], daemon=True).start()
            except RuntimeError:  # No thread can be started, so use the exited child's thread.
                self._announce_again(ticket)

    def _announce_again(self, former: Ticket) -> None:
        while True:
            time.sleep(_RESTART_PAUSE_S)  # A threading.Timer may follow the wall clock.
            with self._lock:
                if self._own_ticket() is not former:
                    return
                try:
                    message = f"announcing {self._name} again, because conclave has ended"
                    self._link.child().warn(message)
                    former = self._send()
                    if former.answer.get("error", {}).get("code") != "child_ended":
                        return
                except Error as error:
                    log.warning("%s", error)
