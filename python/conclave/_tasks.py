import base64
import os
import re
from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Literal, NamedTuple
lazy import asyncio
lazy import traceback

from ._child import Message, Ticket
from ._errors import (
    Closed,
    Error,
    InvalidArgument,
    Lost,
    NoTask,
    TaskConflict,
    Unavailable,
    UnknownOutcome,
    is_stop,
)
from ._flag import Stop, blocking, blocking_loop
from ._holds import Block, Checkpointed, Contender, HeldLock, _caller
from ._keys import encoded
from ._link import Link, answer_of, milliseconds

AddOutcome = Literal["added", "already_queued", "recently_done"]
NewTasks = Mapping[str, str | bytes] | Iterable[str | tuple[str, str | bytes]]

# Keeps a request below the pipe's line limit, and small enough not to delay lease renewals.
_BATCH_MAX_BYTES = 1 << 18
# The queue stores at most this many bytes of a failure's reason.
_REASON_MAX_BYTES = 1000
_PATH_MAX_BYTES = 300

_NO_FAILURES = (Unavailable, UnknownOutcome)
_NOT_ENDED = "the worker has left the task without ending it"


def _is_library(frame: FrameType) -> bool:
    # A compiled or frozen module has its true path only in `__file__`.
    path = str(frame.f_globals.get("__file__") or frame.f_code.co_filename)
    folders = tuple(os.path.dirname(each) + "/" for each in (os.__file__, __file__))
    is_installed = "/site-packages/" in path or "/dist-packages/" in path
    return is_installed or path.startswith((*folders, "<frozen "))


def _place_of(frames: list[tuple[FrameType, int]]) -> str:
    """Names the innermost line of the user's own code. The frames begin with the outermost one."""
    if not frames:
        return ""
    own = [(frame, line) for frame, line in frames if not _is_library(frame)]
    if not own:  # The application is installed like a library, so go by its folder.
        folder = os.path.dirname(frames[0][0].f_code.co_filename)
        own = [each for each in frames if each[0].f_code.co_filename.startswith(folder)]
    frame, line = own[-1]
    path = frame.f_code.co_filename.encode(errors="backslashreplace")[-_PATH_MAX_BYTES:]
    return f" (at {path.decode(errors='ignore')}:{line})"


def failure_of(error: BaseException | None) -> str:
    """Returns the failure's reason. A graceful stop or an outage does not count as a failure."""
    if isinstance(error, SystemExit):
        if error.code in (None, 0, 130, 143):  # The last two stand for SIGINT and SIGTERM.
            return ""
    elif not isinstance(error, Exception) or isinstance(error, _NO_FAILURES) or is_stop(error):
        return ""
    text = "".join(traceback.format_exception_only(type(error), error)).strip()
    place = _place_of(list(traceback.walk_tb(error.__traceback__)))
    # Truncate a long message, so that the file name and line number still fit.
    kept = text.encode(errors="backslashreplace")[: _REASON_MAX_BYTES - len(place.encode())]
    return kept.decode(errors="ignore") + place


class Task(HeldLock, Checkpointed):
    """One attempt at a task. A task runs at least once, so its work should be idempotent.

    Work on it in `with task:` or `async with task:`. The end of the block finishes the task, and an
    exception fails it. Ctrl-C, a cancellation, sys.exit() with the status 0, 130 or 143,
    Stopped, Unavailable and UnknownOutcome put it back, and so does release(); see put_back().
    Dropping this object without ending the task uses the attempt, so that a task which breaks its
    worker is dead-lettered.
    """

    _outcome = None
    _after_refused_commit = ("failed", "the writes of finish() are invalid")
    _block: Block[Task]

    def __init__(self, ticket: Ticket, subject: str) -> None:
        super().__init__(ticket, subject)
        ticket.is_task = True
        ticket.if_abandoned = ("failed", _NOT_ENDED)

    @property
    def id(self) -> str:
        return str(self._ticket.answer["task"])

    @property
    def payload(self) -> bytes:
        return base64.b64decode(self._ticket.answer["payload"])

    @property
    def attempt(self) -> int:
        """The attempt's number, from 1. An attempt that was requeued does not count."""
        return int(self._ticket.answer["attempt"])

    @property
    def is_last_attempt(self) -> bool:
        """Whether a failure of this attempt dead-letters the task."""
        return bool(self._ticket.answer["last_attempt"])

    def checkpoint(self) -> bytes | None:
        """What earlier attempts had saved when this one began. It does not wait."""
        saved = self._ticket.answer["checkpoint"]
        return None if saved is None else base64.b64decode(saved)

    async def finish_async(self, changes: Mapping[str, str | bytes | None] | None = None) -> None:
        """Removes the task from the queue, and writes up to 120 keys in the same transaction.

        None deletes a key. Whatever the call raises, the attempt is over. After UnknownOutcome,
        either all was written, or nothing was and the task runs again.
        """
        await self.commit_and_release_async(changes or {})

    async def fail_async(self, reason: str) -> None:
        """Fails the attempt. The task is retried after a pause, or dead-lettered with `reason`."""
        self._outcome, self._reason = "failed", str(reason)
        await self.release_async()

    async def put_back_async(self) -> None:
        """For an orderly stop: the task keeps its checkpoint and its attempt, and starts next.

        A task that is requeued five times in a row, each within a second of its start, goes behind
        the waiting tasks instead. That holds for all ways of putting a task back.
        """
        await self.release_async()

    finish = blocking(finish_async)
    fail = blocking(fail_async)
    put_back = blocking(put_back_async)

    def _leave_block(self, error: BaseException | None) -> None:
        if error is None:
            self._outcome = "finished"
        elif reason := failure_of(error):
            self._outcome, self._reason = "failed", reason

    def _finish_release(self, release: Ticket | None) -> None:
        if release and self._outcome == "finished":
            with suppress(Lost):  # The base class raises it.
                answer_of(release, "commit_and_release")
        super()._finish_release(release)

    def __enter__(self) -> Task:
        self.check()
        self._guard_subprocesses()
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        Block(self, None, None).leave(error)

    async def __aenter__(self) -> Task:
        self.check()
        self._block = Block(self, None, task := asyncio.current_task())
        if task:
            self._block.cancel_on_loss(task)
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._block.leave_async(error)


class _Taker(Contender[Task]):
    _hold_type = Task


class Work:
    """See TaskQueue.work()."""

    def __init__(self, queue: TaskQueue, taker: _Taker) -> None:
        self._queue = queue
        self._taker = taker

    def __iter__(self) -> Iterator[Task]:
        return blocking_loop(self.__aiter__())

    async def __aiter__(self) -> AsyncGenerator[Task]:
        with suppress(Closed):
            with suppress(NoTask):
                while True:
                    task = await self._taker._get_async(_caller())
                    try:
                        yield task
                        if task.held:
                            problem = f"the loop's body has not ended the task {task.id}"
                            raise RuntimeError(f"{problem}; use `with task:`")
                    finally:
                        with suppress(Lost):
                            await task.fail_async(_NOT_ENDED)
            self._queue._without_failures(await self._queue.status_async())


@contextmanager
def _counting(outcomes: list[AddOutcome], conflicts: list[str], request: Message) -> Iterator[None]:
    """Defers conflicts, and corrects error messages that count only one request's tasks."""
    try:
        yield
    except TaskConflict as conflict:
        conflicts.append(str(conflict))
        outcomes += ["already_queued"] * len(request["ids"])  # placeholders for numbering
    except Error as error:
        if outcomes:
            text = re.sub(r"^task (\d+)", lambda n: f"task {len(outcomes) + int(n[1])}", str(error))
            text = text.removesuffix("; nothing was added")
            added = f"{'at least ' if conflicts else ''}{outcomes.count('added')}"
            error.args = (f"after adding {added} tasks, for the next ones: {text}",)
        raise


class TaskQueueStatus(NamedTuple):
    """The counts of a queue at one moment.

    A batch begins when tasks are added to a queue in which none waits or runs.
    """

    waiting: int  # for their first or a further attempt
    running: int
    failed: int  # dead-lettered after their last attempt, also in an earlier batch
    finished: int | None  # in the present batch. None: unknown, as after an add by release 0.9
    workers: int  # busy or idle
    limit: int  # 0: none
    paused: bool
    exists: bool  # False: nobody has used a queue with this name


class TasksFailed(Error):
    """No task waits or runs, but the queue has failed tasks. `status` has the counts."""

    status: TaskQueueStatus


def _status_of(ticket: Ticket) -> TaskQueueStatus:
    return TaskQueueStatus(*(ticket.answer[name] for name in TaskQueueStatus._fields))


class TaskQueue:
    """See Connection.tasks(). Threads, asyncio's tasks and processes may share it."""

    def __init__(
        self, link: Link, name: str, options: Message, heartbeat: float | None, leave_running: bool
    ) -> None:
        self._link = link
        self._name = name
        self._options = options
        self._heartbeat = heartbeat
        self._leave_running = leave_running
        self._has_had_batch = False  # An empty batch creates no queue, but wait() may follow it.

    async def add_async(
        self, id: str, payload: str | bytes = b"", *, skip_done: bool = False
    ) -> AddOutcome:
        """Adds a task with a payload of up to 64 KiB, unless the queue has a task with this id.

        skip_done: also leave it out if this id has finished recently, even in an earlier batch.

        Raises TaskConflict if the queue has this id with another payload.
        """
        return (await self.add_many_async([(id, payload)], skip_done=skip_done))[0]

    async def add_many_async(self, tasks: NewTasks, *, skip_done: bool = False) -> list[AddOutcome]:
        """Takes ids, pairs of id and payload, or a mapping. Returns an outcome for each task.

        Raises TaskConflict for ids with another payload, after it has added the other tasks.
        After any other error the first tasks may have been added. Repeat the same call: that loses
        no task, but reruns the tasks that have finished meanwhile. Do not turn `skip_done` on for
        the repeat, because it also leaves out the ids that an earlier batch has finished.
        """
        outcomes: list[AddOutcome] = []
        conflicts: list[str] = []
        for request in self._batches(tasks, skip_done):
            with _counting(outcomes, conflicts, request):
                outcomes += (await self._link.call_async(request)).answer["outcomes"]
        if conflicts:
            raise TaskConflict("\n".join(conflicts))
        return outcomes

    def _batches(self, tasks: NewTasks, skip_done: bool) -> list[Message]:
        if isinstance(tasks, str):
            raise InvalidArgument("add_many() takes several tasks; use add() for one")
        self._has_had_batch = True
        common = {"op": "add_tasks", "name": self._name, "skip_done": skip_done}
        batches: list[Message] = []
        size = _BATCH_MAX_BYTES
        for each in tasks.items() if isinstance(tasks, Mapping) else tasks:
            id, payload = each if isinstance(each, (tuple, list)) and len(each) == 2 else (each, "")
            if not isinstance(id, str) or not isinstance(payload, (str, bytes)):
                raise InvalidArgument(f"the id {id!r:.100} must be a string, with text or bytes")
            if size >= _BATCH_MAX_BYTES:
                batches.append({**common, "ids": [], "payloads": []})
                size = 0
            batches[-1]["ids"].append(id)
            batches[-1]["payloads"].append(text := encoded(payload))
            size += len(id) + len(text) + 8
        return batches

    async def take_async(
        self, *, timeout: float | None = None, until_empty: bool = False, stop: Stop | None = None
    ) -> Task:
        """Waits for the next task, also through outages. A wait that is interrupted takes none.

        timeout: raise Timeout after this many seconds. 0 tries once, and None waits for ever.
        until_empty: raise NoTask once no task waits, runs or pauses before a retry.
        stop: raise Stopped once its is_set() is true.
        """
        return await self._taker(timeout, until_empty, stop)._get_async(_caller())

    def work(self, *, until_empty: bool = False, stop: Stop | None = None) -> Work:
        """For `for` and `async for`: yields one task after another, and the body must end each.

        Leaving the loop fails a task that has not ended. The loop ends when the connection is
        closed, and with `until_empty` also when take() would raise NoTask. It then raises
        TasksFailed as wait() does. Once `stop` is set, it raises Stopped instead of taking a task.
        """
        return Work(self, self._taker(None, until_empty, stop))

    async def status_async(self) -> TaskQueueStatus:
        """Counts the tasks. A queue that nobody has used has none."""
        return _status_of(await self._link.call_async({"op": "queue_status", "name": self._name}))

    async def wait_async(
        self, *, timeout: float | None = None, stop: Stop | None = None
    ) -> TaskQueueStatus:
        """Waits until no task waits or runs, also through outages.

        timeout: raise Timeout after this many seconds, or Unavailable if the cluster is
            unreachable then. 0 looks once, and None waits for ever.
        stop: raise Stopped once its is_set() is true.

        Raises TasksFailed if the queue has failed tasks, also from an earlier batch. Raises NoTask
        if there is no such queue, so that a mistyped name does not look like success.
        """
        request = {"op": "queue_status", "name": self._name, "wait": True}
        request["timeout_ms"] = milliseconds("timeout", timeout)
        status = _status_of(await self._link.call_async(request, stop=stop))
        if not status.exists and not self._has_had_batch:
            raise NoTask(f"there is no queue {self._name}")
        return self._without_failures(status)

    async def retry_async(self, id: str | None = None) -> int:
        """Lets a failed task start next, or without an id all failed tasks. Returns their number.

        A task keeps its checkpoint, and gets all its attempts anew. With an id, the task may also
        be pausing before a retry. Raises NoTask if there is no such queue or task, and Refused if
        the task waits or runs. After an error without an id, some tasks may have been retried.
        """
        request = {"op": "retry_tasks", "name": self._name, "task": id}
        return int((await self._link.call_async(request)).answer["retried"])

    add = blocking(add_async)
    add_many = blocking(add_many_async)
    take = blocking(take_async)
    status = blocking(status_async)
    wait = blocking(wait_async)
    retry = blocking(retry_async)

    def _without_failures(self, status: TaskQueueStatus) -> TaskQueueStatus:
        if status.failed:
            advice = "call retry(), or run `conclave tasks remove` with `--state failed`"
            error = TasksFailed(f"{status.failed} of the tasks of {self._name} failed; {advice}")
            error.status = status
            raise error
        return status

    def _taker(self, timeout: float | None, until_empty: bool, stop: Stop | None) -> _Taker:
        request = {"op": "take", "name": self._name, "until_empty": until_empty, **self._options}
        subject = f"a task of {self._name}"
        heartbeat, leave_running = self._heartbeat, self._leave_running
        return _Taker(self._link, subject, request, timeout, heartbeat, stop, leave_running)
