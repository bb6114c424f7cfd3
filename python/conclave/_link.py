"""Calls that outlast a child process: its death, and a fork of this process."""

import math
import os
import re
import sys
import time
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence

from ._child import Child, Message, Ticket, fork_lock, may_wait
from ._errors import WRITES, Closed, InvalidArgument, Stopped, error_of
from ._flag import Stop, blocking, check_stop
from ._monitoring import Listener
from ._subprocesses import observe_processes

Prepare = Callable[[Ticket], object]

# A request that makes the child crash must not be sent for ever.
_ATTEMPTS_MAX = 5
# A program often exits right after Stopped, so the child gets this long to confirm the release.
_LEAVE_WAIT_S = 0.1

# A pickle may be stored or sent anywhere, so it carries only these variables, and no password.
_SETTING = re.compile(
    "CONCLAVE_(ENDPOINTS|(BARE_|NO_)?NAMESPACE|CACERT|CERT|KEY|USER|(PASSWORD|SETTINGS)_FILE"
    "|(COMMAND|DIAL)_TIMEOUT|AUTO_SYNC_INTERVAL)$"
)

all_links: weakref.WeakSet[Link] = weakref.WeakSet()


def milliseconds(name: str, seconds: float | None) -> int | None:
    if seconds is None or seconds == math.inf:
        return None
    if not seconds >= 0:
        raise InvalidArgument(f"{name} must be 0 or more seconds, not {seconds}")
    return min(math.ceil(seconds * 1000), 2**62)


def answer_of(ticket: Ticket, op: str) -> Message:
    if error := ticket.answer.get("error"):
        raise error_of(op, error["code"], error["message"])
    return ticket.answer


def _settings_of(environment: Mapping[str, str]) -> dict[str, str]:
    settings = {name: environment[name] for name in environment if _SETTING.match(name)}
    if user := settings.get("CONCLAVE_USER"):
        settings["CONCLAVE_USER"] = user.partition(":")[0]
    return settings


def _unpickle(command: Sequence[str], settings: dict[str, str], change: Message | None) -> Link:
    """The password is that of a connection with the same settings, or else of the environment."""
    with fork_lock():
        known = [link._environment for link in all_links]
    own = next((each for each in known if _settings_of(each) == settings), os.environ)
    environment = {name: own[name] for name in own if not _SETTING.match(name)} | settings
    login = own.get("CONCLAVE_USER", "")
    is_other_user = login and login.partition(":")[0] != settings.get("CONCLAVE_USER")
    if is_other_user or "CONCLAVE_PASSWORD_FILE" in settings:
        environment.pop("CONCLAVE_PASSWORD", None)
    elif login:
        environment["CONCLAVE_USER"] = login  # It may end in the password.
    return Link(command, environment, change)


class Link:
    """Starts a child process on demand."""

    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], change: Message | None = None
    ) -> None:
        self._command = command
        self._environment = environment
        # The last `set_endpoints` request. CONCLAVE_ENDPOINTS would disable the settings file.
        self._change = change
        self._child: Child | None = None
        self.is_closed = False
        self.stand_in: Link | None = None  # During a test, all calls go to this Link instead.
        self.listeners: list[Listener] = []
        with fork_lock():
            all_links.add(self)
            observe_processes()
        if "CONCLAVE_PASSWORD" in environment or ":" in environment.get("CONCLAVE_USER", ""):
            from multiprocessing.reduction import ForkingPickler

            ForkingPickler.register(Link, Link._reduce_for_own_process)

    def __reduce__(self) -> tuple[object, ...]:
        used = self.stand_in or self
        return _unpickle, (self._command, _settings_of(used._environment), used._change)

    def _reduce_for_own_process(self) -> tuple[type[Link], tuple[object, ...]]:
        used = self.stand_in or self
        return Link, (self._command, used._environment, used._change)

    def __del__(self) -> None:
        # This does not run while a hold is held, because the hold's ticket refers to the Link.
        if self._child:
            self._child.is_unused = True

    def child(self) -> Child:
        if sys.is_finalizing():
            raise Closed("Python is exiting")
        if (stand_in := self.stand_in) and not self.is_closed:
            return stand_in.child()
        child = self._child
        if child and child.takes_requests() and not self.is_closed:
            return child
        with fork_lock():
            if self.is_closed:
                raise Closed("the connection was closed")
            if not (self._child and self._child.takes_requests()):
                child = Child(self._command, self._environment, self.listeners)
                if self._change:
                    child.send(child.ticket(), self._change)
                if self._child:
                    child.copies = self._child.copies.copy()
                    child.view_users = self._child.view_users.copy()
                self._child = child
            return self._child

    def last_child(self) -> Child | None:
        """Returns the latest child, which may have exited or may belong to our parent process."""
        return self.stand_in.last_child() if self.stand_in else self._child

    async def set_endpoints_async(self, endpoints: str | Iterable[str]) -> None:
        names = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        change = {"op": "set_endpoints", "endpoints": [name.strip() for name in names]}
        # A test must not reach a real cluster.
        while not (self.stand_in or self._note_change(change, await self.call_async(change))):
            pass

    def _note_change(self, change: Message, ticket: Ticket) -> bool:
        """False if another thread has started the next child, which lacks the change."""
        with fork_lock():
            self._change = change
            return ticket.child is self._child

    def fail_tasks_at_close(self, reason: str) -> None:
        if self.stand_in:
            self.stand_in.fail_tasks_at_close(reason)
        if self._child:
            self._child.failure = ("failed", reason)

    def close(self) -> None:
        if sys.is_finalizing():
            return  # The child releases everything when this process is gone.
        if self.stand_in:
            self.stand_in.close()
        with fork_lock():
            self.is_closed = True
        if self._child:
            self._child.close()

    async def call_async(
        self, request: Message, prepare: Prepare | None = None, stop: Stop | None = None
    ) -> Ticket:
        """Waits for the answer, and raises its error. An interrupted call leaves nothing behind."""
        check_stop(stop)
        began = time.monotonic()
        for attempt in range(_ATTEMPTS_MAX):
            ticket = self.child().ticket()
            ticket.owner = self
            if prepare:
                prepare(ticket)
            if attempt and request.get("timeout_ms"):
                now = time.monotonic()
                left_ms = max(0, request["timeout_ms"] - int((now - began) * 1000))
                request, began = {**request, "timeout_ms": left_ms}, now
            try:
                ticket.child.send(ticket, request)
                await ticket.wait(stop)
                check_stop(stop)
            except BaseException as error:
                release = ticket.child.release(ticket, "unused" if "run" in request else None)
                if isinstance(error, Stopped) and may_wait():
                    await release.answered.wait_async(_LEAVE_WAIT_S)
                raise
            code = ticket.answer.get("error", {}).get("code")
            if code != "child_ended" or request["op"] in WRITES:
                break
        answer_of(ticket, request["op"])
        return ticket

    call = blocking(call_async)
