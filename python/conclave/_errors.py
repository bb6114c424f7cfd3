from typing import Literal


class Error(Exception):
    """The base of all errors of this package."""

    # After "may_have_written", repeat only a read, a wait or a conditional write.
    retry_advice: Literal["try_again", "may_have_written", "do_not_retry"] = "do_not_retry"


class Timeout(Error, TimeoutError):
    """Others held the lock, the leadership or the permits until the time-out, or no task came.

    For TaskQueue.wait(): the queue still has unfinished tasks. For wait_for_change(): no key has
    changed.
    """

    retry_advice = "try_again"


class Stopped(Error):
    """The `stop` of a wait is set. The wait has left its queue, and holds nothing.

    You may raise it too. When it leaves a `with` block, a run is paused and a task is requeued.
    """


class Lost(Error):
    """A lock, a leadership, a permit or a task was lost. Another process may have it now."""


class Unavailable(Error, ConnectionError):
    """The cluster is unreachable. Nothing was changed."""

    retry_advice = "try_again"


class UnknownOutcome(Error):
    """A write got no response, but may have been applied. So read before you write again."""

    retry_advice = "may_have_written"


class PermissionDenied(Error):
    """The login has failed, or the user lacks a permission."""


class Refused(Error):
    """The cluster has refused the request, for example because the store is full."""


class InvalidArgument(Error, ValueError):
    """An argument or a setting is wrong. The same call can never succeed."""


class NoInstance(Error, LookupError):
    """The service has no available instance."""


class NoTask(Error, LookupError):
    """No task of the queue waits, runs or pauses before a retry.

    For TaskQueue.wait() and retry(): there is no such queue, or no task with that id.
    """


class NotDue(Error):
    """The job has succeeded in this period, or a process that is alive is running it."""


class TaskConflict(Refused):
    """The queue or the list has an id with another payload. The other tasks were added."""


class ProgramError(Error):
    """The program `conclave` is missing, is too old, or does not start."""


class Closed(Error):
    """The connection has been closed."""


def is_stop(error: BaseException | None) -> bool:
    """Whether `error` is Stopped, or an exception group that contains only Stopped."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_stop, error.exceptions))
    return isinstance(error, Stopped)


# The operations that must never be sent twice.
WRITES = ("put", "delete", "commit", "commit_and_release", "publish", "add_tasks", "retry_tasks")
# These operations wait for no other client, so their timeout means an outage.
_PROMPT = ("get", "read", "locks", "break", "set_limit", "sync_cache")

_BY_CODE: dict[str, type[Error]] = {
    "timed_out": Timeout,
    "not_held": Lost,
    "session_lost": Lost,
    "unavailable": Unavailable,
    "unknown_outcome": UnknownOutcome,
    "permission_denied": PermissionDenied,
    "invalid_argument": InvalidArgument,
    # The package generates the following codes itself, when the child process has ended.
    "child_ended": Unavailable,
    "program": ProgramError,
    "settings": InvalidArgument,
    "closed": Closed,
}


def error_of(op: str, code: str, message: str) -> Error:
    if (op, code) == ("pick", "not_found"):
        return NoInstance(message)
    if op in ("take", "retry_tasks") and code == "not_found":
        return NoTask(message)
    if (op, code) == ("once", "not_found"):
        return NotDue(message)
    if (op, code) == ("add_tasks", "mismatch"):
        return TaskConflict(message)
    is_write = op in WRITES
    if is_write and code in ("child_ended", "closed"):
        return UnknownOutcome(message)
    if (is_write or op in _PROMPT) and code == "timed_out":
        return Unavailable(message)
    return _BY_CODE.get(code, Refused)(message)
