import time
from collections.abc import AsyncIterator, Generator, Iterator
from contextlib import closing, suppress

from ._child import Message, Ticket
from ._errors import Closed, Lost, Unavailable
from ._flag import Flag, Stop, check_stop
from ._link import Link, answer_of

_REJOIN_PAUSE_S = 0.5


class Shard:
    """A shard that this process has got. It is the same object for as long as it stays here."""

    def __init__(self, ticket: Ticket, number: int, fence: int, key: str) -> None:
        self.number = number
        self.fence = fence  # higher than that of every earlier owner
        self.guard = {key: fence}  # As `if_revision`, it lets commit() write only for the owner.
        self._ticket = ticket
        self._id = number, fence, key
        self._is_given_back = False

    @property
    def held(self) -> bool:
        """False once it is given back or lost, or the session may have expired."""
        is_over = self._is_given_back or self._ticket.over or self._ticket.answered
        return not is_over and self._id in self._ticket.shards


class Shards:
    """See Connection.shards()."""

    def __init__(self, link: Link, request: Message, every: float, stop: Stop | None) -> None:
        self._link = link
        self._request = request
        self._every = every
        self._stop = stop

    def __iter__(self) -> Iterator[list[Shard]]:
        with suppress(Closed), closing(self._steps()) as steps:
            for step in steps:
                if isinstance(step, list):
                    yield step
                else:
                    step[0].wait(step[1], stop=self._stop)

    async def __aiter__(self) -> AsyncIterator[list[Shard]]:
        with suppress(Closed), closing(self._steps()) as steps:
            for step in steps:
                if isinstance(step, list):
                    yield step
                else:
                    await step[0].wait_async(step[1], stop=self._stop)

    def _steps(self) -> Generator[list[Shard] | tuple[Flag, float]]:
        """Yields the shards of a round, or a flag to wait for with the longest wait in seconds."""
        while True:
            ticket = self._link.child().ticket()
            ticket.owner, ticket.subject = self._link, f"the shards of {self._request['group']}"
            try:
                ticket.child.send(ticket, self._request)
                yield from self._rounds(ticket)
            finally:
                ticket.child.release(ticket)
            if ticket.answer.get("error", {}).get("code") != "resource_exhausted":
                with suppress(Lost, Unavailable):
                    answer_of(ticket, "join")
            yield Flag(), _REJOIN_PAUSE_S

    def _rounds(self, ticket: Ticket) -> Iterator[list[Shard] | tuple[Flag, float]]:
        known: dict[tuple[int, int, str], Shard] = {}
        last: list[Shard] = []
        due = time.monotonic() + self._every
        while True:
            check_stop(self._stop)
            changed = Flag()
            ticket.on_change = changed._set
            is_over = bool(ticket.over or ticket.answered)
            wanted = {} if is_over else ticket.shards
            known = {id: known.get(id) or Shard(ticket, *id) for id in wanted}
            kept = [each for id, each in known.items() if not (wanted[id] or each._is_given_back)]
            if kept != last or time.monotonic() >= due:
                last, due = kept, time.monotonic() + self._every
                yield kept.copy()
            if is_over:
                return
            # The body of the loop has seen a list without these, and has stopped working on them.
            for id, shard in known.items():
                if wanted[id] and not shard._is_given_back:
                    shard._is_given_back = True
                    fields = {"of": ticket.id, "shard": shard.number, "fence": shard.fence}
                    ticket.child.send(ticket.child.ticket(), {"op": "give_back", **fields})
            yield changed, due - time.monotonic()
