import time
from collections.abc import AsyncGenerator, Iterator
from contextlib import suppress

from ._child import Message, Ticket
from ._errors import Closed, Lost, Unavailable
from ._flag import Flag, Stop, blocking_loop, check_stop
from ._keys import Transactions
from ._link import Link, answer_of

_REJOIN_PAUSE_S = 0.5


class Shard(Transactions):
    """A shard that this process owns. The object stays the same until the shard moves."""

    def __init__(self, ticket: Ticket, number: int, fence: int, key: str) -> None:
        self.number = number
        self.fence = fence  # higher than the fence of every earlier owner
        self.guard = {key: fence}  # As `if_revision`, it lets commit() write only for the owner.
        self._ticket = ticket
        self._id = number, fence, key
        self._is_given_back = False

    @property
    def held(self) -> bool:
        """False once it is released or lost, or the session may have expired."""
        is_over = self._is_given_back or self._ticket.over or self._ticket.answered
        return not is_over and self._id in self._ticket.shards

    async def _ask_async(self, request: Message) -> Message:
        if not self.held:
            raise Lost(f"the shard {self.number} is not held any more; nothing was written")
        ticket, fields = self._ticket.child.ticket(), {"shard": self.number, "fence": self.fence}
        ticket.child.send(ticket, {**request, "while": self._ticket.id, **fields})
        await ticket.wait()
        return answer_of(ticket, request["op"])


class Shards:
    """See Connection.shards()."""

    def __init__(self, link: Link, request: Message, every: float, stop: Stop | None) -> None:
        self._link = link
        self._request = request
        self._every = every
        self._stop = stop

    def __iter__(self) -> Iterator[list[Shard]]:
        return blocking_loop(self.__aiter__())

    async def __aiter__(self) -> AsyncGenerator[list[Shard]]:
        with suppress(Closed):
            while True:
                ticket = self._link.child().ticket()
                ticket.owner, ticket.subject = self._link, f"the shards of {self._request['group']}"
                try:
                    ticket.child.send(ticket, self._request)
                    async for shards in self._rounds(ticket):
                        yield shards
                finally:
                    ticket.child.release(ticket)
                if ticket.answer.get("error", {}).get("code") != "resource_exhausted":
                    with suppress(Lost, Unavailable):
                        answer_of(ticket, "join")
                await Flag().wait_async(_REJOIN_PAUSE_S, stop=self._stop)

    async def _rounds(self, ticket: Ticket) -> AsyncGenerator[list[Shard]]:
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
            # The loop's body has seen a list without the wanted shards, so they can be released.
            for id, shard in known.items():
                if wanted[id] and not shard._is_given_back:
                    shard._is_given_back = True
                    fields = {"of": ticket.id, "shard": shard.number, "fence": shard.fence}
                    ticket.child.send(ticket.child.ticket(), {"op": "give_back", **fields})
            await changed.wait_async(due - time.monotonic(), stop=self._stop)
