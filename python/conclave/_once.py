import copy
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
lazy import asyncio

from ._errors import Closed, Lost, Stopped, Unavailable, is_stop
from ._holds import Contender, Fenced, finished
from ._monitoring import log

# The pause after a failed run, so that a standby on another host gets the first chance.
_PAUSE_S = 0.2


class Run(Fenced):
    """A run of a job. It succeeds if its block ends normally, and fails by any exception.

    In an outage, its end waits up to a minute to record that. Otherwise the run counts as dead.
    """

    @property
    def attempt(self) -> int:
        """1 for the period's first run."""
        return int(self._ticket.answer["attempt"])

    @property
    def tick(self) -> float:
        """When the period began, as by time.time(). It is the same for all attempts."""
        return float(self._ticket.answer["tick_ms"] / 1000)

    def _excludes(self, request: object) -> bool:
        return bool(self._ticket.answer)  # Waiting for the next period blocks nobody.

    @contextmanager
    def _logging_failure(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            self._leave_block(error)
            if not is_stop(error):
                log.exception("%s has failed", self._ticket.subject)


class Once(Contender[Run]):
    """See Connection.once()."""

    _hold_type = Run

    def repeat(self, job: Callable[[Run], object]) -> None:
        """Calls job(run) in each period in which this process gets the run. Survives outages.

        An exception of the job is logged. Returns once `stop` is set or the connection is closed.
        """
        with suppress(Closed, Stopped):
            while True:
                with (
                    suppress(Lost, Unavailable),
                    self._on_schedule() as run,
                    run._logging_failure(),
                ):
                    finished(job(run))
                time.sleep(_PAUSE_S)

    async def repeat_async(self, job: Callable[[Run], Awaitable[object]]) -> None:
        with suppress(Closed, Stopped):
            while True:
                with suppress(Lost, Unavailable):
                    async with self._on_schedule() as run:
                        with run._logging_failure():
                            await job(run)
                await asyncio.sleep(_PAUSE_S)

    def _on_schedule(self) -> Once:
        once = copy.copy(self)
        once._request = {**self._request, "on_schedule": True, "timeout_ms": None}
        return once
