import functools
import math
import os
import select
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from contextlib import suppress
from contextvars import ContextVar, copy_context
from typing import Protocol, cast

# Importing asyncio takes longer than getting a lock, so blocking programs do without it.
lazy import asyncio
lazy import inspect

from ._errors import InvalidArgument, Stopped

_STOP_POLL_S = 0.025
_PAUSE_MAX_S = 86400  # poll() refuses 25 days.


# run_blocking() empties the value on return, as a signal handler may have copied the context.
_blocking_call: ContextVar[object] = ContextVar("blocking_call")


def is_blocking() -> bool:
    return bool(_blocking_call.get(None))


def run_blocking[R](steps: Awaitable[R]) -> R:
    """Runs a coroutine that awaits only Flags, without an event loop. Each await blocks."""
    context, call = copy_context(), [steps]
    try:
        context.run(_blocking_call.set, call)
        context.run(next, steps.__await__())
    except StopIteration as end:
        return cast(R, end.value)
    finally:
        call.clear()
    raise AssertionError(f"{steps!r} has awaited something that needs an event loop")


class _SignatureOf:
    """Exposes only an async method's signature, so that mocks do not return coroutines."""

    def __init__(self, twin: object) -> None:
        self.twin = twin

    __signature__ = property(lambda self: inspect.signature(self.twin))


def blocking[**P, R](twin: Callable[P, Awaitable[R]]) -> Callable[P, R]:
    """Makes the blocking form of an `_async` method."""

    @functools.wraps(twin)
    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        return run_blocking(twin(*args, **kwargs))

    call.__name__ = twin.__name__.removesuffix("_async")
    call.__wrapped__ = _SignatureOf(twin)  # type: ignore[assignment]
    return call


def blocking_loop[T](items: AsyncGenerator[T]) -> Iterator[T]:
    try:
        while True:
            yield run_blocking(anext(items))
    except StopAsyncIteration:
        return
    finally:
        run_blocking(items.aclose())


class Stop(Protocol):
    """Ends a wait once it is set, as a threading.Event or an asyncio.Event does.

    A signal handler may set it while the waiting thread has its lock, so a wait only polls it.
    """

    def is_set(self) -> bool: ...


def check_stop(stop: Stop | None) -> None:
    if stop is None:
        return
    if not callable(getattr(stop, "is_set", None)):
        raise InvalidArgument(f"stop must have a method is_set(), and {stop!r:.100} has none")
    if stop.is_set():
        raise Stopped("the wait was stopped")


def _pauses(timeout: float | None, stop: Stop | None) -> Iterator[float]:
    """Splits a wait into pauses. With `stop`, pauses are short and `stop` is checked first."""
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    while True:
        check_stop(stop)
        left_s = deadline - time.monotonic()
        if left_s <= 0:
            return
        yield min(left_s, _PAUSE_MAX_S if stop is None else _STOP_POLL_S)


class Flag:
    """Something that happens once. Test it with `if`, `wait()` for it, or `await` it."""

    # Ctrl-C can interrupt a threading.Event while it holds its inner lock, and the thread that
    # sets the event would then hang. So every waiter brings a plain lock of its own.

    def __init__(self, refresh: Callable[[], None] = lambda: None) -> None:
        self._refresh = refresh
        self._is_set = False
        self._was_seen = False  # True once a caller has seen that the flag is set.
        self._wakers: set[Callable[[], object]] = set()

    def is_set(self) -> bool:
        if not self._is_set:
            self._refresh()
        if is_set := self._is_set:
            self._was_seen = True
        return is_set

    def __bool__(self) -> bool:
        return self.is_set()

    def wait(self, timeout: float | None = None, *, stop: Stop | None = None) -> bool:
        """Blocks until the flag is set, or for `timeout` seconds. Returns whether it is set.

        Raises Stopped if `stop` is set first.
        """
        if timeout is not None or stop is not None:
            return self.is_set() or any(map(self._pause, _pauses(timeout, stop)))
        latch = threading.Lock()
        latch.acquire()
        wake = latch.release
        self._wakers.add(wake)
        try:
            if not self.is_set():
                latch.acquire()
            return self.is_set()
        finally:
            self._wakers.discard(wake)

    def _pause(self, limit_s: float) -> bool:
        # In a Python that was built without sem_clockwait(), as conda-forge's is, a lock's time-out
        # follows the wall clock. The timeout of poll() never does.
        try:
            woken = os.eventfd(0)
        except OSError:  # The process has no descriptor left.
            time.sleep(min(limit_s, _STOP_POLL_S))
            return self.is_set()
        pid, closing, is_open = os.getpid(), threading.RLock(), True

        def wake() -> None:
            # After a fork or a close, the descriptor's number may belong to another file.
            if pid == os.getpid():
                with closing:
                    if is_open:
                        os.eventfd_write(woken, 1)

        try:
            self._wakers.add(wake)
            if not self.is_set():
                poll = select.poll()
                poll.register(woken, select.POLLIN)
                poll.poll(limit_s * 1000)
            return self.is_set()
        finally:
            self._wakers.discard(wake)
            with closing:
                is_open = False
            os.close(woken)

    async def wait_async(self, timeout: float | None = None, *, stop: Stop | None = None) -> bool:
        if is_blocking():
            return self.wait(timeout, stop=stop)
        if stop is not None and not self.is_set():
            for pause in _pauses(timeout, stop):
                if await self.wait_async(pause):
                    break
            return self.is_set()
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[None] = loop.create_future()

        def finish() -> None:
            if not woken.done():
                woken.set_result(None)

        def wake() -> None:
            with suppress(RuntimeError):  # The loop has been closed.
                loop.call_soon_threadsafe(finish)

        timer = None if timeout is None else loop.call_later(timeout, finish)
        self._wakers.add(wake)
        try:
            if not self.is_set():
                await woken
            return self.is_set()
        finally:
            self._wakers.discard(wake)
            if timer:
                timer.cancel()

    def __await__(self) -> Generator[object, None, bool]:
        return self.wait_async().__await__()

    def _set(self) -> None:
        self._is_set = True
        with suppress(KeyError):
            while self._wakers:
                self._wakers.pop()()
