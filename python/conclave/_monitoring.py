"""What the package tells an application's log and metrics."""

import collections
import logging
import os
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

log = logging.getLogger("conclave")

Listener = Callable[[str, str], object]

# If a fork happens while a line is being logged, the new process finds stderr locked forever. So a
# fork waits for the line, but only briefly, because a handler may block.
_line_lock = threading.RLock()
_FORK_WAIT_S = 0.2


def _release_line_lock() -> None:
    with suppress(RuntimeError):  # The fork timed out and never got the lock.
        _line_lock.release()


def _renew_line_lock() -> None:
    global _line_lock
    _line_lock = threading.RLock()


os.register_at_fork(
    before=lambda: _line_lock.acquire(timeout=_FORK_WAIT_S),
    after_in_parent=_release_line_lock,
    after_in_child=_renew_line_lock,
)

LOG_THREAD_NAME = "conclave-log"

# Every other kind of event has the level INFO, also a kind that a later `conclave` adds.
_LEVELS = {
    "disconnected": logging.WARNING,
    "refused": logging.WARNING,
    "session_in_jeopardy": logging.WARNING,
    "session_lost": logging.WARNING,
}
# Events are dropped while this many of them wait for a handler that blocks.
_WAITING_EVENTS_MAX = 1000


class Counters(NamedTuple):
    """Totals since the connection's child process was started. Times are in seconds."""

    calls: int  # requests to the cluster that have ended, without the session's renewals
    failed_calls: int
    retries: int  # attempts beyond the first of each request
    reconnections: int  # connections beyond the first to each endpoint
    lost_sessions: int
    acquisitions: int  # locks, permits and leaderships that were granted
    time_waiting: float  # for locks, permits and leaderships; added when a wait ends
    time_holding: float  # added at each release or loss


class LockEntry(NamedTuple):
    """A holder or a waiter. Other clients than Conclave leave the last four fields empty or 0."""

    name: str
    fence: int
    holds: bool
    shared: bool
    host: str
    pid: int
    label: str
    since: float  # when it began to wait, by the time.time() of its own machine


def counters_of(answer: Mapping[str, Any]) -> Counters:
    seconds = {name: answer[f"{name}_ns"] / 1e9 for name in ("time_waiting", "time_holding")}
    fields = {**answer, **seconds}
    return Counters(*(fields[name] for name in Counters._fields))


class LogQueue:
    """Logs on a thread of its own, because a handler may block, or call this package.

    Warnings, for example about a lost lock, are logged before events and are never dropped.

    Any thread may call warn(). The other methods are for the thread that talks to the child.
    """

    def __init__(self, listeners: list[Listener]) -> None:
        self._listeners = listeners
        self._states: collections.deque[tuple[Listener, str, str]] = collections.deque()
        self._warnings: collections.deque[str] = collections.deque()
        self._events: collections.deque[tuple[int, str, dict[str, object]]] = collections.deque()
        self._thread: threading.Thread | None = None
        self._dropped = 0  # events, since the last one that was queued

    def warn(self, message: str) -> None:
        self._warnings.append(message)

    def tell_listeners(self, kind: str, message: str) -> None:
        self._states.extend([(listener, kind, message) for listener in self._listeners])

    def add_event(self, event: Mapping[str, Any]) -> None:
        if event["kind"] != "retry":
            self.tell_listeners(event["kind"], event["message"])
        level = _LEVELS.get(event["kind"], logging.INFO)
        self._dropped += event.get("dropped", 0)
        # Without a handler, Python prints events of level WARNING to stderr. Only a refusal should
        # be printed there, because a refusal lasts until an operator acts.
        is_wanted = log.hasHandlers() or event["kind"] == "refused"
        # Logger.isEnabledFor() is avoided, because it takes a lock that the application may hold.
        if not is_wanted or level < log.getEffectiveLevel():
            return
        if len(self._events) >= _WAITING_EVENTS_MAX:
            self._dropped += 1
            return
        message = event["message"]
        if self._dropped:
            message += f" ({self._dropped} earlier events were dropped, because the log was behind)"
            self._dropped = 0
        extra = {f"conclave_{name}": event.get(name) for name in ("kind", "endpoint", "lease")}
        self._events.append((level, message, extra))

    def clear(self) -> None:
        self._warnings.clear()
        self._events.clear()
        self._states.clear()

    def start_logging(self, *, is_last_call: bool = False) -> None:
        """Starts a thread for the waiting lines, unless one is running.

        A running thread may be just about to end, so the last call does not rely on that thread.
        """
        has_lines = self._warnings or self._events or self._states
        if has_lines and (is_last_call or not (self._thread and self._thread.is_alive())):
            self._thread = threading.Thread(
                target=self._log_all, name=LOG_THREAD_NAME, daemon=False
            )
            try:
                self._thread.start()
            except RuntimeError:  # Python is exiting, or the system has no thread left.
                self._log_all()

    def _log_all(self) -> None:
        with suppress(IndexError):
            while True:
                if self._warnings:
                    with _line_lock:
                        log.warning("%s", self._warnings.popleft())
                    continue
                if self._states:
                    listener, kind, message = self._states.popleft()
                    try:
                        listener(kind, message)
                    except Exception:
                        log.exception("a listener has failed")
                    continue
                level, message, extra = self._events.popleft()
                # Drop events at exit: Python waits for this thread, and outages log endlessly.
                if threading.main_thread().is_alive():
                    with _line_lock:
                        log.log(level, "%s", message, extra=extra)
