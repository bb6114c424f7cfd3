import copy
import os
import weakref
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import Any, Self
lazy import inspect

from ._child import Message, Ticket
from ._errors import InvalidArgument
from ._flag import Stop
from ._holds import Contender, HeldLock, _caller, lock_queue
from ._keys import Values, commit_request

Names = Iterable[str] | Callable[..., Iterable[str]]


class Lock(Contender[HeldLock]):
    """See Connection.lock() and Connection.lock_all()."""

    _hold_type = HeldLock
    _naming: Callable[..., Iterable[str]] | None = None

    def _named(self, name: Names) -> Self:
        self._naming = name if callable(name) else None
        if not callable(name):
            is_one = self._request["op"] == "lock"
            names = [name] if is_one or isinstance(name, str) else list(name)
            self._request = {**self._request, **({"name": name} if is_one else {"names": names})}
            self._subject = f"the lock{'s' * (len(names) > 1)} {', '.join(map(str, names))}"
            self._queues = frozenset(map(lock_queue, names))
        return self

    def _for_call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Self:
        if not self._naming:
            return self
        # The name must not depend on how a call passes its arguments, or on whether it omits some.
        call = inspect.signature(function).bind(*args, **kwargs)
        call.apply_defaults()
        return copy.copy(self)._named(self._naming(*call.args, **call.kwargs))

    def _labelled_request(self) -> Message:
        if self._naming:
            raise InvalidArgument("only a decorator can take a function for the lock's name")
        return super()._labelled_request()


class _Level(HeldLock):
    """One acquisition of a reentrant lock. All share a ticket, which the last to end releases."""

    def __init__(self, ticket: Ticket, subject: str) -> None:
        super().__init__(ticket, subject)
        self._level = object()
        ticket.levels.add(self._level)

    def __del__(self) -> None:
        if self._is_scoped and not self._end_level():
            super().__del__()

    def _end_level(self) -> bool:
        """Returns whether another level remains."""
        self._ticket.levels.discard(self._level)
        return bool(self._ticket.levels)

    def _send_release(self) -> Ticket | None:
        if not self._end_level():
            return super()._send_release()
        self._is_given_back = True
        self._ticket.child.catch_up()
        return None

    def _send_last(self, changes: Values) -> Ticket:
        if not self._end_level():
            return super()._send_last(changes)
        self._is_committed = self._is_given_back = True
        return self._send_guarded(commit_request(changes, None, None))


# The reentrant locks that a thread or task holds, by connection and name. Child tasks copy the
# context, and a pooled thread gets a new one per request, so context and owner must both match.
_Tickets = weakref.WeakValueDictionary[object, Ticket]
_owned: ContextVar[tuple[object, _Tickets]] = ContextVar("owned")


def _tickets_of(owner: object) -> _Tickets:
    if _owned.get([None])[0] != (os.getpid(), owner):
        _owned.set(((os.getpid(), owner), _Tickets()))
    return _owned.get()[1]


class ReentrantLock(Lock):
    _hold_type = _Level

    def _owner(self) -> object:
        _tickets_of(owner := _caller())  # This must precede any copy of the context.
        return owner

    async def _get_async(
        self, owner: object, stop: Stop | None = None, changes: Message | None = None
    ) -> HeldLock:
        tickets = _tickets_of(owner)
        if ticket := tickets.get((self._link, self._subject)):
            # Add the new level first, because another thread may be releasing the last level.
            level = _Level(ticket, self._subject)
            level._request, level._queues = self._request, self._queues
            if len(ticket.levels) > 1 and level.held:
                return level
            if level._end_level() and not ticket.is_released:
                level.check()  # Raise only after ending the level, as a traceback may keep it.
        hold = await super()._get_async(owner, stop, changes)
        tickets[self._link, self._subject] = hold._ticket
        return hold
