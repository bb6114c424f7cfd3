"""What the views of elections and services have in common."""

import json
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import suppress
from typing import Self

from ._child import Child, Message, Ticket, fork_lock
from ._errors import Closed, InvalidArgument
from ._flag import Stop, blocking_loop
from ._link import Link

_CLOSED = "the view was closed"


def _name_of(view: Message) -> str:
    try:
        # Normalize the fields, so that views which the child treats as equal get the same name.
        fields = json.loads(json.dumps({"keep_missing_ms": 60_000, **view}))
        return json.dumps(fields, sort_keys=True)
    except (TypeError, ValueError) as error:
        raise InvalidArgument(f"an argument is wrong: {error}") from None


class Viewer:
    """Asks for views, which the child process follows and answers from its memory.

    A view is given by the fields that its requests have in common. Objects that ask for the same
    view share it.
    """

    _link: Link
    _kind: str  # as in the operations `copy_leader` and `close_service`
    _is_closed = False
    _joined: frozenset[str] = frozenset()  # the views that this object uses

    def _views(self) -> list[Message]:
        raise NotImplementedError

    def close(self) -> None:
        """Stops following, without waiting. This object's loops end, and its views raise Closed.

        The child process goes on following while another object that has used the view is not
        closed, even if your program has dropped that object.
        """
        with fork_lock():
            self._is_closed = True
            if not (child := self._link.last_child()):
                return
            for ticket, viewer in child.view_requests.copy().items():
                if viewer is self and not ticket.answered:
                    child.release(ticket)
                    ticket.give_answer({"error": {"code": "closed", "message": _CLOSED}})
            for view in self._views():
                name = _name_of(view)
                users = child.view_users.pop(name, 0) - (name in self._joined)
                self._joined -= {name}
                if users > 0:
                    child.view_users[name] = users
                else:
                    child.copied_views.discard(name)
                    child.copies.pop(name, None)
                    child.send(child.ticket(), {"op": f"close_{self._kind}", **view})

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    async def _call_async(
        self, request: Message, view: Message, stop: Stop | None = None
    ) -> Message:
        tickets: list[Ticket] = []

        def prepare(ticket: Ticket) -> None:
            tickets.append(ticket)
            ticket.child.view_requests[ticket] = self
            if self._is_closed:
                raise Closed(_CLOSED)
            if view:
                self._join(ticket.child, view)

        try:
            return (await self._link.call_async({**request, **view}, prepare, stop)).answer
        finally:
            for ticket in tickets:
                del ticket.child.view_requests[ticket]
            if self._is_closed:
                self.close()  # A request that raced with close() has reopened the view.

    def _join(self, child: Child, view: Message) -> None:
        name = _name_of(view)
        if name in self._joined and name in child.copied_views:
            return
        with fork_lock():
            if name not in self._joined:
                self._joined |= {name}
                child.view_users[name] = child.view_users.get(name, 0) + 1
            if name not in child.copied_views:
                child.copied_views.add(name)
                request = {"op": f"copy_{self._kind}", "as": name, **view}
                try:
                    child.send(child.ticket(), {**request, **child.copies.get(name, {})})
                except InvalidArgument:  # The copy is too large for a request.
                    child.send(child.ticket(), request)


class Changes[T]:
    """For `for` and `async for`: the present state, and then the new one after each change.

    A slow loop skips to the newest state. The loop waits while the cluster is unreachable, and
    ends when the election, the service or the connection is closed.
    """

    def __init__(
        self,
        viewer: Viewer,
        request: Message,
        view: Message,
        read: Callable[[Message], T],
        stop: Stop | None,
    ) -> None:
        self._viewer = viewer
        self._request = request
        self._view = view  # empty if the request needs none
        self._read = read
        self._stop = stop

    def __iter__(self) -> Iterator[T]:
        return blocking_loop(self.__aiter__())

    async def __aiter__(self) -> AsyncGenerator[T]:
        seen, last = "", None
        with suppress(Closed):
            while True:
                request = {**self._request, "seen": seen}
                answer = await self._viewer._call_async(request, self._view, self._stop)
                seen = answer["version"]
                state = self._read(answer)
                # The equality of instances ignores `missing` and `guard`.
                if last != (shown := (state, answer.get("instances"))):
                    last = shown
                    yield state
