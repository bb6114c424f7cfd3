"""One process `conclave pipe`, and the thread that talks to it.

Only that thread reads, writes and changes the state. Other threads hand it their requests, and
take no lock. So Ctrl-C cannot make them drop half a line, and a signal handler can use the package
wherever it has interrupted them.
"""

import atexit
import collections
import errno
import itertools
import json
import os
import select
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ._errors import InvalidArgument, ProgramError, Unavailable
from ._flag import Flag, Stop
from ._monitoring import LOG_THREAD_NAME, Listener, LogQueue
from ._programs import HOW_TO_GET

Message = dict[str, Any]

_PROTOCOL = 1
_LINE_MAX_BYTES = 4 << 20
_START_TIMEOUT_NS = 30 * 10**9
_EXIT_TIMEOUT_S = 15.0
_USAGE_STATUS = 123
_SHORTAGES = (errno.EAGAIN, errno.EMFILE, errno.ENFILE, errno.ENOMEM)
_SPARE_SUBPROCESSES = {"op": "guard_subprocesses", "off": True}
_to_json = json.JSONEncoder(ensure_ascii=False).encode

_fork_locks: dict[int, threading.RLock] = {}
_children: set[Child] = set()
# Called on a Child's thread with the response to each write, before the writer gets the response.
write_listeners: set[Callable[[Child, Message], None]] = set()


def fork_lock() -> threading.RLock:
    """A fork waits for this lock, so that the forked process knows of every pipe that it inherits.

    A fork in C does not wait, and may copy a lock that is held. So each process has its own.
    """
    return _fork_locks.setdefault(os.getpid(), threading.RLock())


def may_wait() -> bool:
    """Returns False if the caller must not wait, because no response could arrive.

    Python closes abandoned generators at its exit, when our threads have been stopped, and in a
    garbage collection, which can happen on one of those threads.
    """
    if sys.is_finalizing():
        return False
    thread = threading.current_thread()
    return not any(each._thread is thread and each.is_usable() for each in _children.copy())


def start_thread(thread: threading.Thread) -> None:
    try:
        thread.start()
    except RuntimeError as error:
        raise Unavailable(f"cannot start the thread {thread.name}: {error}") from error


def _now_ns() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


class _OwnPopen(subprocess.Popen[bytes]):
    __init__ = subprocess.Popen.__init__  # as it is before observe_processes() wraps it


class Ticket:
    """Tracks one request, its response, and the state of any hold that the request acquires."""

    def __init__(self, child: Child, number: int) -> None:
        self.child = child
        self.id = number
        self.answered = Flag()
        self.answer: Message = {}
        self.over = Flag(child.catch_up)
        self.lost = Flag(child.catch_up)
        self.subject = ""  # "the lock deploy"
        self.owner: object = None  # kept alive while the request is pending or its hold lasts
        self.loss = ""
        self.is_released = False
        self.is_task = False
        self.levels: set[object] = set()  # of a reentrant lock
        self.if_abandoned: tuple[str, ...] = ()  # the outcome and the reason of its release
        self.ends: Ticket | None = None  # for a release: the ticket that is being released
        # A registration's callback. It gets the new state, or None if the child has exited.
        self.on_state: Callable[[Message | None], None] | None = None
        # For a member of a shard group: maps (number, fence, key) to whether to release that shard.
        self.shards: dict[tuple[int, int, str], bool] = {}
        self.on_change: Callable[[], None] = lambda: None  # also called on a response or a loss
        self.kill_subprocesses: Callable[[], bool] = lambda: False  # says whether there were any
        self.is_interrupted = False  # The loss has terminated a subprocess.

    async def wait(self, stop: Stop | None = None) -> None:
        """Returns with an answer, which is an error if this thread cannot wait for the child's."""
        if may_wait():
            await self.answered.wait_async(stop=stop)
        elif not self.answered:
            self.child.release(self)
            message = "no call can wait while Python exits or collects garbage"
            self.give_answer({"error": {"code": "closed", "message": message}})

    def give_answer(self, answer: Message) -> None:
        self.answer = answer
        self.answered._set()
        self.on_change()

    def lose(self, message: str) -> None:
        self.loss = message
        if not (self.is_released or self.is_interrupted):
            self.is_interrupted = self.kill_subprocesses()
        # A thread that wakes for either flag must find the other flag set too.
        self.lost._is_set = self.over._is_set = True
        self.lost._set()
        self.over._set()
        self.on_change()


class Child:
    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], listeners: list[Listener]
    ) -> None:
        """Call it under `fork_lock()`. It does not wait for the program to start."""
        self._pid = os.getpid()
        self._ids = itertools.count(1)
        self._ended: Message | None = None  # the answer to every further request
        self._unanswered: dict[int, Ticket] = {}
        self._holds: dict[int, Ticket] = {}
        self._registrations: dict[int, Ticket] = {}
        self._valid_until_ns = 0
        self._refusal = ""  # why the cluster does not renew the session
        self._outbox: collections.deque[tuple[Ticket, bytes]] = collections.deque()
        self._unsent = bytearray()
        self._readers: collections.deque[Flag] = collections.deque()  # see flush()
        self._is_busy = False  # The thread may have read what the holds do not show yet.
        self._heard_ns = _now_ns()
        self._log = LogQueue(listeners)
        self._received = bytearray()
        self._stderr = b""
        self._has_greeted = False
        self._silence_max_ns = _START_TIMEOUT_NS
        self._program = command[0]
        self.environment = environment
        # Finalizers set the next two fields. The thread checks them at least once a second.
        self.abandoned: collections.deque[Ticket] = collections.deque()
        self.is_unused = False
        self.failure: tuple[str, ...] = ()  # for the tasks that are held when it is closed
        # By view name: the data that the next child needs in an outage, and the number of users.
        self.copies: dict[str, Message] = {}
        self.view_users: dict[str, int] = {}
        self.copied_views: set[str] = set()  # the views that this child sends copies of
        self.view_requests: dict[Ticket, object] = {}  # maps each open request to its viewer

        self._fds: dict[int, os.stat_result] = {}
        try:
            # The reading end of the input stays open here too, so that no write raises SIGPIPE.
            stdin, self._input = self._pipe()
            self._woken, self._wake = self._pipe()
            self._output, stdout = self._pipe()
            self._errors, stderr = self._pipe()
            # The child gets its own session, so the terminal's Ctrl-C and Ctrl-Z do not reach it.
            self._process: subprocess.Popen[bytes] = _OwnPopen(
                command,
                env=environment,
                stdin=stdin,
                stdout=stdout,
                stderr=stderr,
                start_new_session=True,
            )
            self._close_fds(stdout, stderr)
            for fd in (self._input, self._woken, self._wake, self._output, self._errors):
                os.set_blocking(fd, False)
            self._thread = threading.Thread(target=self._run, name="conclave", daemon=True)
        except BaseException as error:
            self._close_fds(*self._fds)
            if isinstance(error, OSError):
                kind = Unavailable if error.errno in _SHORTAGES else ProgramError
                raise kind(f"cannot start {self._program}: {error}") from error
            raise
        self._start_thread()

    def _start_thread(self) -> None:
        for op in "log", "report_changes", "guard_subprocesses":
            self.send(self.ticket(), {"op": op})
        _children.add(self)
        try:
            start_thread(self._thread)
        except Unavailable:
            _children.discard(self)
            self._close_pipes()
            self._process.kill()
            self._process.wait()
            raise
        except BaseException:  # After Ctrl-C, the thread runs and cleans up.
            self.is_unused = True
            raise
        _reap_at_end_of_worker()

    def _pipe(self) -> tuple[int, int]:
        ends = os.pipe()
        self._fds.update({fd: os.fstat(fd) for fd in ends})
        return ends

    def _own(self, fd: int) -> int:
        """Checks that `fd` is still our pipe. A daemon may have closed and reused the number."""
        if (pipe := self._fds.get(fd)) and os.path.samestat(os.fstat(fd), pipe):
            return fd
        raise OSError("this program has closed the pipes to the child")

    def takes_requests(self) -> bool:
        with suppress(OSError):
            return self.is_usable() and self._own(self._input) >= 0
        return False

    def _close_fds(self, *fds: int) -> None:
        for fd in fds:
            with suppress(OSError):
                os.close(self._own(fd))
            del self._fds[fd]

    def _close_pipes(self) -> None:
        self._close_fds(*reversed(self._fds))

    def is_usable(self) -> bool:
        if self._pid != os.getpid():
            # A server that forks in C may not run Python's handlers.
            with fork_lock():
                self.disown()
        return self._ended is None

    def disown(self) -> None:
        """Called after a fork. The child process and its holds still belong to the parent."""
        self._process.returncode = 0
        self._close_pipes()
        self._registrations.clear()
        self._outbox.clear()
        self._readers.clear()
        for ticket in (*self._holds.values(), *self._unanswered.values()):
            for flag in (ticket.answered, ticket.over, ticket.lost):
                flag._wakers.clear()
        self._end("child_ended", "it belongs to the process from which this one was forked")
        self._log.clear()
        self._pid = os.getpid()  # This comes last, because other threads then take no lock.
        _children.discard(self)

    def warn(self, message: str) -> None:
        """Logs without waiting for the handlers."""
        self._log.warn(message)
        self._wake_thread()

    def ticket(self) -> Ticket:
        return Ticket(self, next(self._ids))

    def send(self, ticket: Ticket, request: Message) -> None:
        """Never blocks. The ticket is answered in any case."""
        try:
            line = _to_json({"id": ticket.id, **request}).encode() + b"\n"
        except (TypeError, ValueError) as error:
            raise InvalidArgument(f"an argument of {request['op']} is wrong: {error}") from None
        if len(line) > _LINE_MAX_BYTES:
            raise InvalidArgument("the request is larger than 4 MiB")
        self.is_usable()
        self._outbox.append((ticket, line))
        if self._ended:
            ticket.give_answer(self._ended)
        self._wake_thread()

    def release(self, ticket: Ticket, outcome: str | None = None, reason: str = "") -> Ticket:
        """Ends what the ticket waits for or holds, and returns the ticket of that request."""
        release = self.ticket()
        release.ends = ticket
        ticket.over._set()
        ending = {"outcome": outcome}
        if outcome == "failed":
            ending["reason"] = reason[:1000].encode(errors="backslashreplace").decode()
        self.send(release, {"op": "release", "of": ticket.id, **ending})
        ticket.is_released = True
        return release

    def catch_up(self) -> None:
        """Returns once the holds reflect all that the child has written, and the clock.

        The thread may not have run for a long time, for example while C code held the GIL.
        """
        self.is_usable()
        if self._ended:
            return
        if not may_wait():
            if sys.is_finalizing() and _now_ns() >= self._valid_until_ns:
                self._lose_all("Python is exiting")
            return
        if self._has_output() or self._is_busy or not self.takes_requests():
            self.flush()
        while self._holds and _now_ns() >= self._valid_until_ns:
            self.flush()

    def flush(self) -> None:
        """Returns when the thread has once more written the requests and read the answers."""
        passed = Flag()
        self._readers.append(passed)
        self._wake_thread()
        if not self._ended and may_wait():
            passed.wait()

    def close(self) -> None:
        """Returns when the child has released everything and has exited."""
        self.is_unused = True
        if self._pid == os.getpid() and self._thread is not threading.current_thread():
            self._wake_thread()
            if may_wait():
                self._thread.join()

    def _has_output(self, timeout_ms: int = 0) -> bool:
        poll = select.poll()
        poll.register(self._output, select.POLLIN)
        return bool(poll.poll(timeout_ms))

    def _wake_thread(self) -> None:
        with suppress(OSError):  # The thread has ended, or has yet to read earlier bytes.
            os.write(self._own(self._wake), b"!")

    # The methods below run on the thread.

    def _end(self, code: str, message: str) -> None:
        if self._ended:
            return
        self._lose_all(message)
        if code == "child_ended":
            self._log.tell_listeners("session_lost", message)
        self._ended = {"error": {"code": code, "message": message}}
        self._take_requests()
        while self._unanswered:
            self._unanswered.popitem()[1].give_answer(self._ended)
        while self._readers:
            self._readers.popleft()._set()

    def _lose_all(self, why: str) -> None:
        for ticket in list(self._holds.values()):
            self._lose(ticket, f"lost {ticket.subject}: {why}")
            self.abandoned.append(ticket)
        self._holds.clear()

    def _lose(self, ticket: Ticket, message: str) -> None:
        if not ticket.is_released:
            self._log.warn(message)
            ticket.lose(message)

    def _run(self) -> None:
        try:
            self._serve()
            self._put_tasks_back()
            self._end("closed", "the connection was closed")
        finally:
            self._end("child_ended", "the thread that talks to conclave has failed")
            with fork_lock():
                self._close_pipes()
                _children.discard(self)
            self._reap()
            self._log.start_logging(is_last_call=True)
            for ticket in list(self._registrations.values()):
                if ticket.on_state:
                    ticket.on_state(None)

    def _put_tasks_back(self) -> None:
        """Releases explicitly, because the child treats a bare EOF as a crash of this process."""
        self.send(self.ticket(), _SPARE_SUBPROCESSES)
        self._take_requests()
        for ticket in (*self._holds.values(), *self._unanswered.values()):
            if ticket.is_task:
                ticket.is_interrupted = ticket.kill_subprocesses()
                self.release(ticket, *self.failure)
        if not self._ended:
            self._take_requests()
            self._write()

    def _serve(self) -> None:
        poll = select.poll()
        for fd in (self._output, self._errors, self._woken):
            poll.register(fd, select.POLLIN)
        while not self._ended and not self.is_unused:
            poll.register(self._input, select.POLLOUT if self._may_write() else 0)
            left_ms = (self._valid_until_ns - _now_ns()) / 1e6 if self._holds else 1000
            ready = dict(poll.poll(min(max(left_ms, 0), 1000)))
            if self._ended:
                return  # Under gevent, this thread is a greenlet and goes on after a fork.
            readers: list[Flag] = []
            try:
                if self._woken in ready:
                    os.read(self._own(self._woken), 4096)
                if self._errors in ready and not self._read_stderr():
                    poll.unregister(self._errors)
                readers = [self._readers.popleft() for _ in range(len(self._readers))]
                self._is_busy = True
                self._exchange(self._output in ready, is_awaited=bool(readers))
            except Exception as error:
                self._end("child_ended", f"cannot talk to the child process conclave: {error!r}")
            self._is_busy = False
            for reader in readers:
                reader._set()
            self._log.start_logging()

    def _exchange(self, has_output: bool, *, is_awaited: bool) -> None:
        self._take_requests()
        self._own(self._input)  # Once it is closed, the child releases everything.
        self._write()
        # Read the clock before the pipe, so that a pause of this thread expires no hold.
        now_ns = _now_ns()
        is_silent = now_ns - self._heard_ns > self._silence_max_ns
        is_overdue = bool(self._holds) and now_ns >= self._valid_until_ns
        is_thorough = is_awaited or is_silent or is_overdue
        received = self._read(is_thorough) if has_output or is_thorough else 0
        if received is None:
            self._end(*self._cause_of_exit())
        elif received:
            self._heard_ns = _now_ns()
        elif is_silent:
            self._process.kill()
            self._end("child_ended", "the child process conclave has stopped answering")
        if now_ns >= self._valid_until_ns:
            self._lose_all(self._refusal or "the session was not renewed in time")
        while self.abandoned:
            ticket = self.abandoned.popleft()
            self.release(ticket, *ticket.if_abandoned)

    def _take_requests(self) -> None:
        with suppress(IndexError):
            while self._outbox:
                ticket, line = self._outbox.popleft()
                self._unanswered[ticket.id] = ticket
                self._unsent += line
                if ticket.on_state:
                    self._registrations[ticket.id] = ticket
                if ticket.ends:
                    for table in (self._unanswered, self._holds, self._registrations):
                        table.pop(ticket.ends.id, None)

    def _read_stderr(self) -> bool:
        with suppress(BlockingIOError):
            chunk = os.read(self._own(self._errors), 65536)
            self._stderr = (self._stderr + chunk)[-2000:]
            return bool(chunk)
        return True

    def _read(self, is_thorough: bool) -> int | None:
        """Handles all pending lines. Returns their number of bytes, or None at the end."""
        count = 0
        while not self._ended:
            try:
                chunk = os.read(self._own(self._output), 65536)
            except BlockingIOError:
                # After a long pause, the child may have kept lines back that did not fit the pipe.
                is_in_doubt = self._holds and _now_ns() >= self._valid_until_ns
                if is_in_doubt and count >= 32768 and self._has_output(200):
                    continue
                break
            if not chunk:
                return None
            count += len(chunk)
            self._received += chunk
            if b"\n" in chunk:
                *lines, self._received = self._received.split(b"\n")
                for line in lines:
                    self._handle(line)
            # A short read has emptied the pipe. Reading again would hand the GIL to a caller that
            # has just got its response, and catch_up() would then wait for this thread.
            if count < 32768 and not is_thorough:
                break
        return count

    def _may_write(self) -> bool:
        """Sends nothing before the greeting, so that an incompatible child runs no request."""
        return self._has_greeted and bool(self._unsent)

    def _write(self) -> None:
        with suppress(BlockingIOError):
            while self._may_write():
                del self._unsent[: os.write(self._own(self._input), self._unsent)]

    def _handle(self, line: bytearray) -> None:
        if not self._has_greeted:
            self._greet(line)
            return
        message = json.loads(line.decode())
        self._valid_until_ns = message.get("valid_until_ns", self._valid_until_ns)
        if message.get("changed"):
            for listener in write_listeners.copy():
                listener(self, message)
        event = message.get("event")
        if event is None and (ticket := self._unanswered.pop(message["id"], None)):
            if "valid_until_ns" in message:
                self._holds[ticket.id] = ticket
            elif "error" in message:
                self._registrations.pop(ticket.id, None)
            elif ticket.on_state:
                ticket.on_state(message)
            ticket.give_answer(message)
        elif event == "lost" and (ticket := self._holds.pop(message["of"], None)):
            ticket.is_interrupted = "terminating" in message
            self._lose(ticket, message["message"])
        elif event == "state" and (ticket := self._registrations.get(message["of"])):
            if ticket.on_state:
                ticket.on_state(message)
        elif event == "shards" and (ticket := self._unanswered.get(message["of"])):
            self._holds[ticket.id] = ticket
            ticket.shards = {(n, fence, key): wanted for n, fence, wanted, key in message["shards"]}
            ticket.on_change()
        elif event == "tick":
            self._refusal = message.get("refusal", "")
        elif event == "copy":
            # A view that has just been closed may have sent a last copy.
            if message["as"] in self.copied_views:
                self.copies[message["as"]] = message["fields"]
        elif event == "warning":
            self._log.warn(message["message"])
        elif event == "log":
            self._log.add_event(message)

    def _greet(self, line: bytearray) -> None:
        with suppress(ValueError, KeyError, TypeError):
            hello = json.loads(line)
            if hello["protocol"] == _PROTOCOL:
                self._silence_max_ns = max(hello["ttl_ms"], 5000) * 10**6
                self._has_greeted = True
                return
        self._end("program", f"{self._program} does not speak protocol {_PROTOCOL}. {HOW_TO_GET}")

    def _cause_of_exit(self) -> tuple[str, str]:
        status = self._reap()
        self._read_stderr()
        said = self._stderr.decode(errors="replace").strip().removeprefix("Error: ")
        if self._has_greeted or status < 0:
            how = f"was killed by signal {-status}" if status < 0 else f"exited with {status}"
            return "child_ended", f"the child process conclave {how}" + (said and f": {said}")
        if "ulimit -" in said:  # The child has run out of threads or descriptors.
            return "unavailable", said
        if status not in (1, _USAGE_STATUS):
            return "program", f"{self._program} does not start: {said}"
        return "settings", said

    def _reap(self) -> int:
        try:
            return self._process.wait(_EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._process.kill()
            return self._process.wait()


def _reap_at_end_of_worker() -> None:
    """Without an init process, a child that outlives a multiprocessing worker stays a zombie."""

    def close_idle_children() -> None:
        _spare_subprocesses()
        others = set(threading.enumerate()) - {threading.current_thread()}
        if all(thread.daemon or thread.name == LOG_THREAD_NAME for thread in others):
            for child in _children.copy():
                if not child._holds and not child._registrations:
                    child.close()

    # A multiprocessing worker skips atexit, and runs only multiprocessing's own finalizers.
    util = sys.modules.get("multiprocessing.util")
    if util and sys.modules["multiprocessing"].parent_process():
        util.Finalize(None, close_idle_children, exitpriority=-100)


@atexit.register
def _spare_subprocesses() -> None:
    """Spares subprocesses at a normal exit, as the program may have started a daemon on purpose."""
    for child in _children.copy():
        if child._holds:
            child.send(child.ticket(), _SPARE_SUBPROCESSES)
            child.flush()


def _after_fork() -> None:
    _fork_locks.clear()
    write_listeners.clear()
    while _children:
        _children.pop().disown()


os.register_at_fork(
    before=lambda: fork_lock().acquire(),
    after_in_parent=lambda: fork_lock().release(),
    after_in_child=_after_fork,
)
