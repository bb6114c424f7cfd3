"""Which subprocesses belong to a hold.

The child process terminates them before the hold is lost, even while Python is busy or stopped.
Linux lists the children of each thread. This module adds what those lists do not show.
"""

import functools
import os
import resource
import signal
import sys
import threading
import weakref
from contextlib import suppress
from multiprocessing.process import BaseProcess
from subprocess import Popen
from threading import Thread
from typing import Any

from ._child import Ticket, fork_lock
from ._errors import Lost

# The command lines of helper processes, which serve all threads but are started by just one.
# `conclave pipe` has the same list.
_HELPERS = (b".resource_tracker import main", b".forkserver import main", b"\0pipe\0--ttl=")
# Processes whose target function is from one of these modules also serve all threads.
_POOLS = (
    "multiprocessing.pool",
    "multiprocessing.managers",
    ".futures.process",
    "process_executor",
)
# The child marks processes in RLIMIT_LOCKS (10; unnamed in Python), or else in RLIMIT_RTTIME.
_MARKED_LIMITS = (10, resource.RLIMIT_RTTIME)

_guards: weakref.WeakKeyDictionary[Ticket, _Guard] = weakref.WeakKeyDictionary()
_shared: set[int] = set()  # the workers of pools, and the children of threads that have ended


def _children_of(process: int | str, thread: int | str) -> set[int]:
    with open(f"/proc/{process}/task/{thread}/children", "rb", buffering=0) as file:
        return set(map(int, file.read().split()))


def _all_children_of(process: int) -> set[int]:
    found: set[int] = set()
    with suppress(OSError):
        for thread in os.listdir(f"/proc/{process}/task"):
            with suppress(OSError):
                found |= _children_of(process, thread)
    return found


def _is_helper(process: int) -> bool:
    with suppress(OSError), open(f"/proc/{process}/cmdline", "rb") as file:
        return any(map(file.read().__contains__, _HELPERS))
    return False


def _living(processes: set[int]) -> set[int]:
    return {each for each in processes if os.path.exists(f"/proc/{each}")}


def _kill_trees(processes: set[int]) -> None:
    while processes:
        with suppress(OSError):
            os.kill(process := processes.pop(), signal.SIGSTOP)  # It must not fork meanwhile.
            processes |= _all_children_of(process)
            os.kill(process, signal.SIGKILL)


class _Guard:
    """The subprocesses that the calling thread starts from now on."""

    def __init__(self) -> None:
        self.pid, self.thread = os.getpid(), threading.get_native_id()
        self.earlier = _children_of("self", self.thread)
        self.forked: set[int] = set()  # by a fork server, for this thread

    def report(self, ticket: Ticket) -> None:
        spare, forked = [*self.earlier, *_shared], [*self.forked]
        request = {"op": "guard_thread", "of": ticket.id, "thread": self.thread}
        ticket.child.send(ticket.child.ticket(), {**request, "spare": spare, "forked": forked})

    def kill(self) -> bool:
        """Kills the subprocesses if `conclave pipe` does not, as when it has died."""
        if self.pid != os.getpid():
            return False
        helpers = set(filter(_is_helper, _all_children_of(self.pid)))
        own = self.forked & set().union(*map(_all_children_of, helpers))
        with suppress(OSError):
            own |= _children_of("self", self.thread) - self.earlier - _shared - helpers
        _kill_trees(own.copy())
        return bool(own)


def guard_thread(ticket: Ticket) -> None:
    """Ties the subprocesses that the calling thread starts from now on to the ticket's hold."""
    if threading.get_ident.__module__ != "_thread":
        return  # The greenlets of gevent share a thread.
    if ticket in _guards:
        return  # An outer block of a reentrant lock covers this one.
    try:
        guard = _Guard()
    except OSError as error:
        ticket.child.warn(f"subprocesses would outlive a loss of {ticket.subject}: {error}")
        return
    with fork_lock():
        ticket.kill_subprocesses, _guards[ticket] = guard.kill, guard
        guard.report(ticket)


def unguard_thread(ticket: Ticket) -> None:
    with fork_lock():
        if (guard := _guards.pop(ticket, None)) and not ticket.over._is_set:
            guard.thread, guard.forked = 0, set()
            guard.report(ticket)


def _check_start() -> None:
    """Refuses a new subprocess if the program has not noticed that its hold was lost.

    A program that has seen the loss, or is handling an exception, is exempt: it may be cleaning up.
    """
    for ticket, guard in _guards.copy().items():
        is_known = ticket.over._was_seen or ticket.lost._was_seen or sys.exception()
        if guard.thread == threading.get_native_id() and not is_known:
            ticket.child.catch_up()
            if ticket.is_interrupted:
                raise Lost(ticket.loss)


def _note(processes: set[int], *, are_shared: bool) -> None:
    global _shared
    with fork_lock():
        if are_shared:
            _shared = _living(_shared) | processes
        for ticket, guard in _guards.copy().items():
            is_own = not are_shared and guard.thread == threading.get_native_id()
            if (are_shared or is_own) and not ticket.over._is_set:
                guard.forked = _living(guard.forked) | (processes if is_own else set())
                guard.report(ticket)


def _mark_fork_server() -> None:
    """Marks the fork server, so that `conclave pipe` finds its children if we are killed."""
    with suppress(KeyError, AttributeError, OSError):
        if server := sys.modules["multiprocessing.forkserver"]._forkserver._forkserver_pid:
            os.waitid(os.P_PID, server, os.WEXITED | os.WNOHANG | os.WNOWAIT)  # Is it our own?
            for limit in _MARKED_LIMITS:
                resource.prlimit(server, limit, resource.getrlimit(limit))


@functools.cache
def observe_processes() -> None:
    """Wraps three methods, because Python has no cheap hook for these starts and ends."""
    popen: Any = Popen.__init__
    start, delete = BaseProcess.start, vars(Thread).get("_delete")

    @functools.wraps(popen)
    def open_process(*args: Any, **kwargs: Any) -> None:
        _check_start()
        popen(*args, **kwargs)

    @functools.wraps(start)
    def start_process(self: BaseProcess) -> None:
        module = str(getattr(vars(self).get("_target"), "__module__", ""))
        _check_start()
        _mark_fork_server()
        start(self)
        if self.pid:
            _note({self.pid}, are_shared=module.endswith(_POOLS))

    def end_thread(self: Thread) -> None:
        # Linux is about to list this thread's children as those of the main thread.
        with suppress(OSError):
            if children := _children_of("self", threading.get_native_id()):
                _note(children, are_shared=True)
        if delete:
            delete(self)

    Popen.__init__ = open_process  # type: ignore[method-assign]
    BaseProcess.start = start_process  # type: ignore[method-assign]
    Thread._delete = end_thread  # type: ignore[attr-defined]
