import base64
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from typing import NamedTuple

from ._child import Message
from ._errors import Closed, Lost
from ._flag import Stop, blocking
from ._holds import Contender, Fenced
from ._keys import encoded
from ._link import Link
from ._views import Changes, Viewer


class Leader(NamedTuple):
    value: str
    fence: int


class LeaderView(NamedTuple):
    """What this process knows about an election. See Election.view()."""

    leader: Leader | None
    state: bytes | None  # what this leader has published in this term
    current: bool  # False from several seconds into an outage, and while the cluster refuses
    # Why the view is not current, or else the missing permission to read the state.
    problem: str | None


class Term(Fenced):
    """One term as leader. `over` is set when it ends, and release() resigns."""

    async def publish_async(self, state: str | bytes) -> None:
        """Publishes a short state for Election.view(), until the next call or the end of the term.

        Raises Lost if the term has ended. After Unavailable or UnknownOutcome, call it again. A
        write that arrives late never replaces the state of a later call.
        """
        await self._ask_async({"op": "publish", "state": encoded(state)})

    publish = blocking(publish_async)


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
                # Lost is also raised if somebody has deleted the waiting candidate's key.
                with suppress(Lost), self._campaign as term:
                    yield term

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


class Election(Viewer):
    """One leader at a time among those who campaign under a name.

    close() or the end of `with` closes the view, and leaves campaigns and terms alone.
    """

    _kind = "leader"

    def __init__(self, link: Link, name: str) -> None:
        self._link = link
        self._name = name

    def campaign(
        self,
        value: str,
        *,
        timeout: float | None = None,
        heartbeat: float | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Campaign:
        """For one term, used like a lock. Others see `value` as the leader, often an address."""
        request = {"op": "campaign", "name": self._name, "value": value}
        subject = f"the leadership of {self._name}"
        return Campaign(self._link, subject, request, timeout, heartbeat, stop, leave_running)

    def terms(
        self,
        value: str,
        *,
        heartbeat: float | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Terms:
        """For `for` and `async for`: yields each term that this candidate wins.

        The loop's body must watch `term.over`. When the body ends, the candidate resigns and
        campaigns again. The loop ends when the connection is closed. Once `stop` is set, it raises
        Stopped instead of campaigning. For subprocesses, the body of `for` counts as a `with`.
        """
        campaign = self.campaign(value, heartbeat=heartbeat, stop=stop, leave_running=leave_running)
        return Terms(campaign)

    async def leader_async(self) -> Leader | None:
        """The present leader, or None if nobody leads."""
        ticket = await self._link.call_async({"op": "leader", "name": self._name})
        return _leader_of(ticket.answer)

    def follow(self, *, stop: Stop | None = None) -> Changes[Leader | None]:
        """Yields the present leader, and then each new one."""
        return Changes(self, {"op": "leader", "name": self._name}, {}, _leader_of, stop)

    async def view_async(self, *, with_state: bool = True) -> LeaderView:
        """Who leads now, and its state. Even a current view lags a little.

        The first call waits a few seconds at most for the cluster. The child process then follows
        the election until close(), and answers from its memory, also during an outage. For a
        single question, use leader(). Reading the state needs a right of its own.
        """
        return _view_of(await self._call_async({"op": "leader_view"}, self._view(with_state)))

    leader = blocking(leader_async)
    view = blocking(view_async)

    def views(self, *, with_state: bool = True, stop: Stop | None = None) -> Changes[LeaderView]:
        """Yields the present view, and then each new one."""
        return Changes(self, {"op": "leader_view"}, self._view(with_state), _view_of, stop)

    def _view(self, with_state: bool) -> Message:
        return {"name": self._name, "without_state": not with_state}

    def _views(self) -> list[Message]:
        return [self._view(True), self._view(False)]
