from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from typing import NamedTuple

from ._child import Message
from ._errors import Closed, Lost
from ._holds import Contender, Hold
from ._link import Changes, Link


class Leader(NamedTuple):
    value: str
    fence: int


class Term(Hold):
    """One term as leader. `over` is set when it ends, and release() resigns."""

    @property
    def fence(self) -> int:
        """Higher than that of every earlier term."""
        return int(self._ticket.answer["fence"])


class Campaign(Contender[Term]):
    """See Election.campaign()."""

    _hold_type = Term


class Terms:
    """See Election.terms()."""

    def __init__(self, campaign: Campaign) -> None:
        self._campaign = campaign

    def __iter__(self) -> Iterator[Term]:
        with suppress(Closed):
            while True:
                try:
                    term = self._campaign.acquire()
                except Lost:
                    continue  # Somebody has deleted the waiting candidate's key.
                try:
                    yield term
                finally:
                    with suppress(Lost):
                        term.release()

    async def __aiter__(self) -> AsyncIterator[Term]:
        with suppress(Closed):
            while True:
                try:
                    term = await self._campaign.acquire_async()
                except Lost:
                    continue
                try:
                    yield term
                finally:
                    with suppress(Lost):
                        await term.release_async()


def _leader_of(answer: Message) -> Leader | None:
    leader = answer["leader"]
    return Leader(leader["value"], leader["fence"]) if leader else None


class Election:
    """One leader at a time among those who campaign under a name."""

    def __init__(self, link: Link, name: str) -> None:
        self._link = link
        self._name = name

    def campaign(
        self, value: str, *, timeout: float | None = None, heartbeat: float | None = None
    ) -> Campaign:
        """For one term, used like a lock. Others see `value` as the leader, often an address."""
        request = {"op": "campaign", "name": self._name, "value": value}
        return Campaign(self._link, f"the leadership of {self._name}", request, timeout, heartbeat)

    def terms(self, value: str, *, heartbeat: float | None = None) -> Terms:
        """For `for` and `async for`: yields each term that this candidate wins.

        The loop's body must watch `term.over`. When the body ends, the candidate resigns and
        campaigns again. The loop ends when the connection is closed.
        """
        return Terms(self.campaign(value, heartbeat=heartbeat))

    def leader(self) -> Leader | None:
        """The present leader, or None if nobody leads."""
        return _leader_of(self._link.call({"op": "leader", "name": self._name}).answer)

    async def leader_async(self) -> Leader | None:
        ticket = await self._link.call_async({"op": "leader", "name": self._name})
        return _leader_of(ticket.answer)

    def follow(self) -> Changes[Leader | None]:
        """Yields the present leader, and then each new one."""
        return Changes(self._link, {"op": "leader", "name": self._name}, _leader_of)
