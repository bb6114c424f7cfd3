from __future__ import annotations

import base64
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from typing import NamedTuple

from ._child import Message, Ticket
from ._errors import Closed, Lost
from ._holds import Contender, Hold
from ._link import Changes, Link


class Leader(NamedTuple):
    value: str
    fence: int


class LeaderView(NamedTuple):
    """What this process knows about an election. See Election.view()."""

    leader: Leader | None
    state: bytes | None  # what this leader has published in this term
    current: bool  # False from several seconds into an outage, and while the cluster refuses
    # Why it is not current. In a current view, it names the missing right to read the state.
    problem: str | None


class Term(Hold):
    """One term as leader. `over` is set when it ends, and release() resigns."""

    @property
    def fence(self) -> int:
        """Higher than that of every earlier term."""
        return int(self._ticket.answer["fence"])

    def publish(self, state: str | bytes) -> None:
        """Publishes a short state for Election.view(), until the next call or the end of the term.

        Raises Lost if the term has ended. After Unavailable or UnknownOutcome, call it again. A
        write that arrives late never replaces the state of a later call.
        """
        ticket = self._send_state(state)
        ticket.wait()
        self._finish_guarded(ticket, "publish")

    async def publish_async(self, state: str | bytes) -> None:
        ticket = self._send_state(state)
        await ticket.answered
        self._finish_guarded(ticket, "publish")

    def _send_state(self, state: str | bytes) -> Ticket:
        data = state.encode() if isinstance(state, str) else state
        return self._send_guarded({"op": "publish", "state": base64.b64encode(data).decode()})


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


def _view_of(answer: Message) -> LeaderView:
    state = None if answer["state"] is None else base64.b64decode(answer["state"])
    problem = answer["problem"] and answer["problem"]["message"]
    return LeaderView(_leader_of(answer), state, answer["current"], problem)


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

    def view(self, *, with_state: bool = True) -> LeaderView:
        """Who leads now, and its state. Even a current view lags a little.

        The first call waits a few seconds at most for the cluster. The child process then follows
        the election until the connection is closed, and answers from its memory, also during an
        outage. For a single question, use leader(). Reading the state needs a right of its own.
        """
        return _view_of(self._link.call(self._view_request(with_state)).answer)

    async def view_async(self, *, with_state: bool = True) -> LeaderView:
        return _view_of((await self._link.call_async(self._view_request(with_state))).answer)

    def views(self, *, with_state: bool = True) -> Changes[LeaderView]:
        """Yields the present view, and then each new one."""
        return Changes(self._link, self._view_request(with_state), _view_of)

    def _view_request(self, with_state: bool) -> Message:
        return {"op": "leader_view", "name": self._name, "without_state": not with_state}
