"""What locks, semaphores and elections have in common."""

import functools
import itertools
import os
import sys
import threading
import weakref
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any, Literal, Self, cast, overload
lazy import asyncio
lazy import inspect

from ._child import Message, Ticket, may_wait
from ._errors import InvalidArgument, Lost, NotDue, Timeout, Unavailable, is_stop
from ._flag import Flag, Stop, blocking, is_blocking, run_blocking
from ._keys import Transactions, encoded, value_of
from ._link import Link, answer_of, milliseconds
from ._subprocesses import guard_thread, unguard_thread


def _has_ended(owner: Any) -> bool:
    """The owner is a task or a thread."""
    return bool(owner.done()) if hasattr(owner, "get_coro") else owner not in threading.enumerate()


def lock_queue(name: object) -> str:
    return f"the lock {name}"


class Hold(Transactions):
    """A lock, a permit, a leadership, a task or a run of this process. Any thread may use it."""

    _request: Message  # the request that acquired this hold
    _queues: frozenset[str]  # the queues in which the request waited
    _is_scoped = False
    _is_given_back = False
    _is_committed = False
    _earlier_error: BaseException | None = None  # an exception that predates this hold
    _outcome: str | None = "finished"  # what a release does with the run; None leaves it unfinished
    _reason = ""  # of the outcome "failed"
    _after_refused_commit: tuple[str, ...] = ()  # the outcome and the reason

    def __init__(self, ticket: Ticket, subject: str) -> None:
        ticket.subject = subject
        self._ticket = ticket
        self._is_scoped = True

    def __repr__(self) -> str:
        return f"<conclave: {self._ticket.subject}>"

    def __del__(self) -> None:
        # Ctrl-C can arrive just after the grant, before any code that would call release().
        if self._is_scoped and not self._ticket.is_released and "error" not in self._ticket.answer:
            self._ticket.child.abandoned.append(self._ticket)

    @property
    def held(self) -> bool:
        """False once it is released or lost, or the session may have expired."""
        return not self._ticket.over

    @property
    def lost(self) -> Flag:
        """Set when the hold is lost. A release does not set it."""
        return self._ticket.lost

    @property
    def over(self) -> Flag:
        """Set when the hold is lost or released."""
        return self._ticket.over

    def check(self) -> None:
        """Raises Lost unless it is held."""
        if self._ticket.over:
            raise Lost(self._ticket.loss or f"{self._ticket.subject} has been released")

    def heartbeat(self) -> None:
        """Says that the holder still makes progress. Raises as check(). Also for asyncio."""
        self.check()
        child = self._ticket.child
        child.send(child.ticket(), {"op": "heartbeat", "of": self._ticket.id})
        # Send the heartbeat now, because the caller may next run C code that holds the GIL.
        child.flush()

    def release_async(self) -> Coroutine[None, None, None]:
        """Releases the hold. Raises Lost if the hold was lost before this call.

        If the cluster is unreachable, it returns after 5 s and the release goes on by itself.
        """

        async def wait() -> None:
            if (release := self._send_release()) and may_wait():
                await release.answered
            self._finish_release(release)

        self._note_error()  # asyncio.shield() runs the coroutine in another task.
        return wait()

    async def commit_and_release_async(self, changes: Mapping[str, str | bytes | None]) -> None:
        """Writes all these keys or none, as put() would, and releases. None deletes a key.

        A lock or a term needs only one transaction for both. Whatever the call raises, the hold
        is over. After UnknownOutcome, acquire it again and read.
        """
        ticket = self._send_last(changes)
        await ticket.wait()
        self._finish_guarded(ticket, "commit_and_release")

    release = blocking(release_async)
    commit_and_release = blocking(commit_and_release_async)

    def _send_last(self, changes: Mapping[str, str | bytes | None]) -> Ticket:
        held = self._ticket
        self._is_committed = self._is_given_back = True
        self.check()
        try:
            request: Message = {"op": "commit_and_release", "of": held.id, "put": {}, "delete": []}
            for key, value in changes.items():
                if not isinstance(key, str) or not isinstance(value, (str, bytes, type(None))):
                    raise InvalidArgument(f"{key!r} must be a string, with text, bytes or None")
                if value is None:
                    request["delete"].append(key)
                else:
                    request["put"][key] = encoded(value)
            ticket = held.child.ticket()
            held.over._set()
            held.child.send(ticket, request)
            return ticket
        finally:
            # End the hold even if the child refuses the commit. Otherwise this release is a no-op.
            held.child.release(held, *self._after_refused_commit)

    async def _ask_async(self, request: Message, like: str = "") -> Message:
        """`like` names the operation whose errors this request shares."""
        ticket = self._send_guarded(request)
        await ticket.wait()
        return self._finish_guarded(ticket, like or request["op"])

    def _send_guarded(self, request: Message) -> Ticket:
        self.check()
        ticket = self._ticket.child.ticket()
        ticket.child.send(ticket, {**request, "while": self._ticket.id})
        return ticket

    def _finish_guarded(self, ticket: Ticket, op: str) -> Message:
        try:
            return answer_of(ticket, op)
        except Lost as error:
            # The write may detect the loss before the child's watch does. Do not release here,
            # because a hold that was broken by force must keep blocking the waiters.
            if self.held:
                self._ticket.lose(f"lost {self._ticket.subject}: {error}")
            raise

    def _guard_subprocesses(self) -> None:
        if self._request.get("leave_running"):
            return
        guard_thread(self._ticket)
        if not isinstance(_caller(), threading.Thread):
            # Once the block awaits, other tasks may start subprocesses on this thread.
            asyncio.get_running_loop().call_soon(unguard_thread, self._ticket)

    def _excludes(self, request: Message) -> bool:
        """Whether another request for the same name is sure to wait for this hold."""
        return True

    def _leave_block(self, error: BaseException | None) -> None:
        if error is not None:
            self._outcome = "paused" if is_stop(error) else None

    def _note_error(self) -> None:
        if self._outcome == "finished" and (error := sys.exc_info()[1]) is not self._earlier_error:
            self._leave_block(error)

    def _send_release(self) -> Ticket | None:
        ticket = self._ticket
        self._is_given_back = ticket.lost._was_seen = True
        try:
            ticket.child.catch_up()
        finally:
            is_over = ticket.is_released or ticket.loss
            release = None if is_over else ticket.child.release(ticket, self._outcome, self._reason)
        return release

    def _finish_release(self, release: Ticket | None) -> None:
        ticket = self._ticket
        if release and (error := release.answer.get("error")) and not ticket.loss:
            if error["code"] in ("not_held", "session_lost"):
                ticket.lose(f"lost {ticket.subject}: {error['message']}")
            else:
                ticket.child.warn(f"releasing {ticket.subject}: {error['message']}")
        if ticket.loss:
            raise Lost(ticket.loss)


class Fenced(Hold):
    @property
    def fence(self) -> int:
        """A number higher than any earlier holder's. Send it with each write to a database."""
        return int(self._ticket.answer["fence"])


class HeldLock(Fenced):
    shared = False  # whether it is held as a reader

    async def downgrade_async(self) -> None:
        """Turns a writer into a reader, and lets no other writer in between. There is no upgrade.

        After Unavailable or UnknownOutcome, call it again, or other readers may have to wait.
        """
        await self._ask_async(self._begin_downgrade(), "put")

    downgrade = blocking(downgrade_async)

    def _begin_downgrade(self) -> Message:
        if self._request["op"] != "lock" or type(self) is not HeldLock:
            raise InvalidArgument("only a single lock that is not reentrant can be downgraded")
        self.shared = True
        return {"op": "downgrade"}

    def _excludes(self, request: Message) -> bool:
        return not (self.shared and request.get("shared"))


class Checkpointed(Hold):
    async def save_checkpoint_async(self, value: str | bytes) -> None:
        """Stores up to 1 MiB of progress for the next holder of this id. Raises as put()."""
        await self._ask_async({"op": "put_checkpoint", "value": encoded(value)}, "put")

    save_checkpoint = blocking(save_checkpoint_async)


class Permit(Checkpointed):
    """With an id, release() and the end of a `with` block finish the run and delete its checkpoint.

    After a loss, or an exception that leaves the block, both stay, and the run counts as failed.
    The same holds for a release() in the `finally` or `except` of an exception that was raised
    since the acquisition. The exception Stopped pauses the run instead.
    """

    @property
    def slot(self) -> int:
        """A number from 0 on, below the limit, that no other holder has."""
        return int(self._ticket.answer["slot"])

    @property
    def taken_up(self) -> bool:
        """Whether an earlier holder of this id has left the run unfinished."""
        return bool(self._ticket.answer.get("taken_up"))

    async def checkpoint_async(self) -> bytes | None:
        """What this or an earlier holder of the id has saved last. Raises as put()."""
        return value_of(await self._ask_async({"op": "get_checkpoint"}, "get"))

    async def release_paused_async(self) -> None:
        """Like release(), but keeps the run and its checkpoint, and counts no failure."""
        self._outcome = "paused"
        await self.release_async()

    checkpoint = blocking(checkpoint_async)
    release_paused = blocking(release_paused_async)

    def _excludes(self, request: Message) -> bool:
        return request["run"] is not None and request["run"] == self._request["run"]


def _statement() -> object:
    """Identifies the running function that enters or leaves a block."""
    frame = sys._getframe(2)
    return id(frame), frame.f_code


class Block[H: Hold]:
    """One `with` that has been entered."""

    def __init__(self, hold: H, statement: object, owner: object) -> None:
        self.hold = hold
        self.statement = statement
        self.owner = owner  # a thread or a task
        self.is_left = False
        self.cancels: list[int] = []  # the task's pending cancellations when the hold was lost

    def cancel_on_loss(self, task: asyncio.Task[Any]) -> None:
        pending = task.cancelling()

        def cancel() -> None:
            if not self.is_left and task.cancel():
                self.cancels.append(pending)

        def wake() -> None:
            with suppress(RuntimeError):  # The loop has been closed.
                task.get_loop().call_soon_threadsafe(cancel)

        self.hold.lost._wakers.add(wake)
        if self.hold.lost._is_set:
            self.hold.lost._set()

    def _end(self, error: BaseException | None) -> None:
        self.is_left = True
        self.hold._earlier_error = sys.exc_info()[1]
        self.hold._leave_block(error)

    def note_entry(self) -> None:
        kept = [each for each in _entered.get() if (block := each()) and not block.is_left]
        _entered.set((*kept, weakref.ref(self)))

    def leave(self, error: BaseException | None) -> None:
        self._end(error)
        try:
            self.hold.release()
        except Lost:
            if _may_replace(error):
                raise

    async def leave_async(self, error: BaseException | None) -> None:
        self._end(error)
        if isinstance(_caller(), threading.Thread):
            # The garbage collector closes a coroutine whose loop has ended, so nothing can await.
            self.hold._send_release()
            return
        # Use the task's count of cancellations, so as not to swallow one from other code.
        task = cast("asyncio.Task[Any]", self.owner)
        others = task.uncancel() - self.cancels[0] if self.cancels else 1
        try:
            await self.hold.release_async()
        except Lost:
            if _may_replace(error) or (isinstance(error, asyncio.CancelledError) and others <= 0):
                raise


# A web framework may enter a request's block on a pooled thread, and then reuse the thread for
# other requests. Those requests have other contexts, so they do not count as the block's owner.
_entered: ContextVar[tuple[weakref.ref[Block[Any]], ...]] = ContextVar("entered", default=())

# What each task of asyncio holds or waits for.
_of_tasks: weakref.WeakKeyDictionary[Any, weakref.WeakSet[Hold]] = weakref.WeakKeyDictionary()


def _holds_of_blocked_tasks() -> Iterator[Hold]:
    """A blocking call in a coroutine stalls the loop, so its tasks cannot release any hold."""
    if is_blocking() and not isinstance(caller := _caller(), threading.Thread):
        loop = asyncio.get_running_loop()
        for task, holds in _of_tasks.copy().items():
            if task is not caller and task.get_loop() is loop and not task.done():
                yield from holds.copy()


def _caller() -> object:
    """The running task, or else the thread."""
    if "asyncio" in sys.modules:
        with suppress(AttributeError, RuntimeError):  # This thread runs no event loop.
            return sys.modules["asyncio"].current_task() or threading.current_thread()
    return threading.current_thread()


class Contender[H: Hold]:
    """Asks for a hold: with `with`, with `async with`, as a decorator, or with acquire().

    Threads, tasks and processes may share it. Each use waits in the queue by itself.
    """

    _hold_type: type[H]
    _has_failed = False  # True if the last completed acquire() failed.

    def __init__(
        self,
        link: Link,
        subject: str,
        request: Message,
        timeout: float | None,
        heartbeat: float | None,
        stop: Stop | None,
        leave_running: bool,
    ) -> None:
        self._link = link
        self._stop = stop
        self._subject = subject
        # An election waits in the same queue as the lock of its name.
        queue = lock_queue(request["name"]) if request["op"] == "campaign" else subject
        self._queues = frozenset([queue] if request["op"] != "take" else [])
        self._request = {
            **request,
            "timeout_ms": milliseconds("timeout", timeout),
            "heartbeat_ms": milliseconds("heartbeat", heartbeat),
        }
        if leave_running:
            self._request["leave_running"] = True
        self._blocks: list[Block[H]] = []
        self._acquired: dict[H, object] = {}  # by acquire(), with the thread or task
        self._refused: weakref.WeakSet[object] = weakref.WeakSet()  # whose last acquire() failed

    def __getstate__(self) -> Message:
        return {**self.__dict__, "_blocks": [], "_acquired": {}, "_refused": None}

    def __setstate__(self, state: Message) -> None:
        self.__dict__.update(state, _refused=weakref.WeakSet())

    def _labelled_request(self) -> Message:
        if self._request.get("label", "") is not None:
            return self._request
        program = os.path.basename(sys.argv[0] if sys.argv else "") or "python"
        label = f"{program}, pid {os.getpid()}".encode(errors="replace").decode()
        return {**self._request, "label": label}

    def _get(self) -> H:
        return run_blocking(self._get_async(self._owner()))

    async def _get_async(
        self, owner: object, stop: Stop | None = None, changes: Message | None = None
    ) -> H:
        def prepare(ticket: Ticket) -> None:
            holds.append(hold := self._hold_type(ticket, self._subject))
            hold._request, hold._queues = request, self._queues
            if not isinstance(owner, threading.Thread):
                _of_tasks.setdefault(owner, weakref.WeakSet()).add(hold)
            if isinstance(hold, HeldLock):
                hold.shared = bool(request.get("shared"))
            elif request.get("run") or request["op"] == "once":
                hold._earlier_error = sys.exc_info()[1]

        while True:
            holds: list[H] = []
            with self._asking(changes) as request:
                await self._link.call_async(request, prepare, self._stop if stop is None else stop)
                return holds.pop()

    def _in_the_way(self, holds: Iterable[Hold], request: Message) -> list[Hold]:
        """Selects the holds with this name and connection. A waiting reader blocks no reader."""
        holds = [h for h in holds if h._queues & self._queues and h._ticket.owner is self._link]
        holds = [hold for hold in holds if hold.held and "error" not in hold._ticket.answer]
        return [h for h in holds if h._ticket.answer or "weight" in request or h._excludes(request)]

    @contextmanager
    def _asking(self, changes: Message | None) -> Iterator[Message]:
        """Builds the request, and keeps the caller from deadlocking on its own holds."""
        request = {**self._labelled_request(), **(changes or {})}
        entered = (b.hold for each in _entered.get() if (b := each()) and b.owner is _caller())
        blocked = self._in_the_way(_holds_of_blocked_tasks(), request)
        own = {*self._in_the_way(entered, request), *blocked}
        is_excluded = any(hold._excludes(request) for hold in own)
        problem = f"cannot get {self._subject}: the caller holds it in an outer `with`"
        if blocked:
            problem = f"cannot get {self._subject}: use `async with`, since another task is ahead"
        if may_hang := bool(own and (request["timeout_ms"] is None or request.get("standby"))):
            if is_excluded:
                raise InvalidArgument(problem)
            if "weight" in request:  # The child reads the stored limit.
                request["own_weight"] = sum(hold._request["weight"] for hold in own)
            else:  # A reader can only have to wait for a writer, who waits for the outer block.
                request["timeout_ms"] = 0
        try:
            yield request
        except Unavailable:
            if not may_hang:  # Otherwise the caller asks again, as its wait outlasts outages.
                raise
        except Timeout:
            if may_hang:
                raise InvalidArgument(f"{problem}, and a writer waits for it") from None
            if is_excluded:
                raise Timeout(problem) from None
            raise

    @overload
    def acquire(self, blocking: Literal[True] = True, *, stop: Stop | None = None) -> H: ...
    @overload
    def acquire(
        self, blocking: bool = True, timeout: float | None = -1, *, stop: Stop | None = None
    ) -> H | Literal[False]: ...
    def acquire(
        self, blocking: bool = True, timeout: float | None = -1, *, stop: Stop | None = None
    ) -> H | Literal[False]:
        """Waits, and returns the hold. It lasts until its release() or the connection's end.

        blocking, timeout: as with threading.Lock, the call returns False if it is too late. Without
            them, the timeout that this object was made with applies, and raises Timeout.
        stop: for this call, it replaces the `stop` that this object was created with.
        """
        return run_blocking(self.acquire_async(blocking, timeout, stop=stop))

    @overload
    def acquire_async(
        self, blocking: Literal[True] = True, *, stop: Stop | None = None
    ) -> Coroutine[None, None, H]: ...
    @overload
    def acquire_async(
        self, blocking: bool = True, timeout: float | None = -1, *, stop: Stop | None = None
    ) -> Coroutine[None, None, H | Literal[False]]: ...
    def acquire_async(
        self, blocking: bool = True, timeout: float | None = -1, *, stop: Stop | None = None
    ) -> Coroutine[None, None, H | Literal[False]]:
        async def acquire() -> H | Literal[False]:
            with self._acquiring(blocking, timeout, owner) as changes:
                return self._remember(await self._get_async(owner, stop, changes), owner)
            return False

        owner = self._owner()  # asyncio.gather() runs the coroutine in another task.
        return acquire()

    def _owner(self) -> object:
        return _caller()

    @contextmanager
    def _acquiring(self, blocking: bool, timeout: float | None, owner: object) -> Iterator[Message]:
        """Gives the request's own timeout, if it has one, and then swallows Timeout."""
        changes: Message = {} if blocking else {"timeout_ms": 0}
        try:
            if timeout not in (None, -1):
                if not blocking:
                    raise InvalidArgument("a call with blocking=False takes no timeout")
                changes["timeout_ms"] = milliseconds("timeout", timeout)
            yield changes
        except BaseException as error:
            self._has_failed = True
            self._refused.add(owner)
            if not (changes and isinstance(error, (Timeout, NotDue))):
                raise

    def release(self) -> None:
        """Releases what this thread or task has got from acquire().

        Another thread or task may call release() if this object has a single hold, and no acquire()
        has failed since. Otherwise the call raises RuntimeError. Raises Lost if the hold had been
        lost.
        """
        self._take_acquired().release()

    def release_async(self) -> Coroutine[None, None, None]:
        return self._take_acquired().release_async()

    def locked(self) -> bool:
        """Whether any thread or task holds it through this object. It does not ask the cluster."""
        holds = [*self._acquired.copy(), *(block.hold for block in self._blocks[:])]
        return any(hold.held for hold in holds)

    def _remember(self, hold: H, owner: object) -> H:
        for earlier, its_owner in self._acquired.copy().items():
            # Keep other owners' ended holds, so that their release() cannot take a wrong hold.
            if earlier._is_given_back and (its_owner == owner or _has_ended(its_owner)):
                self._acquired.pop(earlier, None)
        self._acquired[hold] = owner
        self._refused.discard(owner)
        self._has_failed = hold._is_scoped = False
        return hold

    def _take_acquired(self) -> H:
        acquired, caller = self._acquired.copy(), _caller()
        holds = [hold for hold in reversed(acquired) if acquired[hold] == caller]
        if not (holds or self._has_failed or self._blocks or caller in self._refused):
            others = [hold for hold in acquired if not hold._is_given_back]
            holds = others if len(others) == 1 else []
        for hold in holds:
            with suppress(KeyError):  # Another thread has removed the entry.
                del self._acquired[hold]
                if hold._is_committed or not hold._is_given_back:
                    return hold
        advice = "to release the hold of another, call release() on what acquire() has returned"
        raise RuntimeError(f"this thread or task does not hold {self._subject}; {advice}")

    def __enter__(self) -> H:
        block = Block(self._get(), _statement(), _caller())
        block.note_entry()
        block.hold._guard_subprocesses()
        self._blocks += [block]  # Ctrl-C could strike after a call of append().
        return block.hold

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._leave(_statement(), _caller()).leave(error)

    async def __aenter__(self) -> H:
        task = asyncio.current_task()
        block = Block(await self._get_async(self._owner()), _statement(), task)
        block.note_entry()
        self._blocks.append(block)
        if task:
            block.cancel_on_loss(task)
        return block.hold

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._leave(_statement(), _caller()).leave_async(error)

    def _leave(self, statement: object, owner: object) -> Block[H]:
        # Another thread or task may resume a generator, so match the `with` statement first.
        # ExitStack has no such statement, so fall back to the owner.
        while True:
            newest_first = self._blocks[::-1]
            candidates = itertools.chain(
                (each for each in newest_first if each.statement == statement),
                (each for each in newest_first if each.owner == owner),
                newest_first[-1:],
            )
            block = next(candidates, None)
            if block is None:
                raise RuntimeError(f"no block of {self._subject} has been entered")
            with suppress(ValueError):  # Another thread has removed the entry.
                self._blocks.remove(block)
                return block

    def _for_call(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Self:
        return self

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("a generator would run after the release; use `with` inside it")

        @functools.wraps(function)
        def guarded(*args: Any, **kwargs: Any) -> Any:
            with self._for_call(function, *args, **kwargs):
                return finished(function(*args, **kwargs))

        @functools.wraps(function)
        async def guarded_async(*args: Any, **kwargs: Any) -> Any:
            async with self._for_call(function, *args, **kwargs):
                return finished(await function(*args, **kwargs))

        return cast(Function, guarded_async if inspect.iscoroutinefunction(function) else guarded)


def finished(result: object) -> object:
    """Returns the result of a function that was called under a hold, if its work is done."""
    # Another decorator, such as @contextmanager, may hide what kind of function it is.
    is_manager = type(result).__module__ == "contextlib"
    body = getattr(result, "gen", None) if is_manager else result
    if inspect.iscoroutine(body):
        body.close()
    elif not (inspect.isgenerator(body) or inspect.isasyncgen(body)):
        return result
    raise TypeError(f"{body!r} would run after the release; use `with` inside it")


def _may_replace(error: BaseException | None) -> bool:
    """Lost must not stop Ctrl-C, an exit or a cancellation. Other errors become its context."""
    return error is None or (isinstance(error, Exception) and not isinstance(error, Lost))


class Semaphore(Contender[Permit]):
    """See Connection.semaphore()."""

    _hold_type = Permit

    async def set_limit_async(self, limit: int) -> None:
        """Stores another limit. Holders stay, and others who give the old `limit` are refused."""
        request = {"op": "set_limit", "name": self._request["name"], "limit": limit}
        await self._link.call_async(request)
        self._request = {**self._request, "limit": self._request["limit"] and limit}

    set_limit = blocking(set_limit_async)
