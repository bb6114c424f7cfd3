import base64
import copy
import math
import os
import sys
import threading
import time
import zlib
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple
lazy import asyncio

from ._child import Child, Message, Ticket, fork_lock, may_wait, start_thread, write_listeners
from ._errors import Closed, Error, InvalidArgument, Unavailable
from ._flag import Flag, Stop, blocking, blocking_loop, check_stop, run_blocking
from ._link import Link

# The keys are in a hash trie of immutable dictionaries. An update copies one path and shares the
# rest, so updating a view or comparing two views never visits the unchanged keys.
_Trie = dict[Any, Any]
_Updates = list[tuple[int, str, bytes | None]]  # hash, key, and value or None
_SHIFTS = (0, 4, 8, 12)
_MASK = 15

_RETRY_PAUSE_S = 1.0
_REFUSAL_PAUSE_MAX_S = 30.0
_CATCH_UP_MAX_S = 1.5
_OUTAGE_MEMORY_S = 1  # how long a fork assumes that an outage seen by its parent continues
_forked_at = -math.inf


def _note_fork() -> None:
    global _forked_at
    _forked_at = time.monotonic()


os.register_at_fork(after_in_child=_note_fork)


def _hash_of(key: str) -> int:
    # hash() differs between processes, and a view can be pickled.
    return zlib.crc32(key.encode(errors="surrogatepass"))


def _updated(node: _Trie, updates: _Updates, depth: int = 0) -> _Trie:
    node = dict(node)
    if depth == len(_SHIFTS):
        for _, key, value in updates:
            if value is None:
                node.pop(key, None)
            else:
                node[key] = value
        return node
    groups: dict[int, _Updates] = {}
    for update in updates:
        groups.setdefault(update[0] >> _SHIFTS[depth] & _MASK, []).append(update)
    for index, group in groups.items():
        node[index] = _updated(node.get(index, {}), group, depth + 1)
    return node


def _differences(old: _Trie, new: _Trie, depth: int = 0) -> Iterator[tuple[str, bytes | None]]:
    for index in old.keys() | new.keys():
        before, after = old.get(index), new.get(index)
        if depth == len(_SHIFTS):
            if before != after:
                yield index, after
        elif before is not after:
            yield from _differences(before or {}, after or {}, depth + 1)


class View(Mapping[str, bytes]):
    """The keys of a cache and their values, as they were at one revision. It never changes.

    `current` tells whether the cache was following the cluster when the view was taken. The cache
    takes several seconds to notice an outage, and even a current view lags a little. In a key that
    is not UTF-8, the odd bytes are escaped as by errors="surrogateescape".
    """

    def __init__(self) -> None:
        """A view without keys."""
        self.revision = 0
        self.current = False
        self._trie: _Trie = {}
        self._size = 0
        self._version = 0

    def __getitem__(self, key: str) -> bytes:
        node, hashed = self._trie, _hash_of(key) if isinstance(key, str) else 0
        for shift in _SHIFTS:
            node = node.get(hashed >> shift & _MASK, {})
        value: bytes = node[key]
        return value

    def __iter__(self) -> Iterator[str]:
        return iter(self.changes_since(View()))

    def __len__(self) -> int:
        return self._size

    def __repr__(self) -> str:
        return f"<View of {len(self)} keys at revision {self.revision}>"

    def changes_since(self, earlier: View) -> dict[str, bytes | None]:
        """The keys whose values differ, in their order, with the new value or None if deleted."""
        return dict(sorted(_differences(earlier._trie, self._trie)))

    def _stale(self) -> View:
        view = copy.copy(self)
        view.current = False
        return view

    def _after(self, answer: Message) -> View:
        base, view = View() if answer["complete"] else self, View()
        updates: _Updates = []
        view._size = len(base)
        for encoded, value in answer["changes"].items():
            key = base64.b64decode(encoded).decode(errors="surrogateescape")
            updates.append((_hash_of(key), key, None if value is None else base64.b64decode(value)))
            view._size += (value is not None) - (key in base)
        view._trie = _updated(base._trie, updates)
        view.revision, view.current = answer["revision"], answer["current"]
        view._version = answer["version"]
        return view


class Update(NamedTuple):
    view: View
    changes: dict[str, bytes | None]  # since the previous update; None for a deleted key


class _Goal:
    """A revision that reads wait for. They share one deadline, so an outage costs one wait."""

    def __init__(self, revision: int, deadline: float = math.inf) -> None:
        self.revision = revision
        self._deadline = deadline

    def left_s(self) -> float:
        now = time.monotonic()
        self._deadline = min(self._deadline, now + _CATCH_UP_MAX_S)
        return self._deadline - now


class _Follower:
    """A thread that keeps one request waiting, so that the child sends each change at once.

    The thread applies each response before it asks again, so changes cannot pile up in the pipe.
    """

    def __init__(self, link: Link, keys: Message, view: View, goal: _Goal, persists: bool) -> None:
        self.link = link
        self._persists = persists  # retry through an outage, even before the first read
        self.pid = os.getpid()
        self.view = view
        self.error: Error | None = None  # of the latest request
        self.changed = Flag()  # Get this flag before reading the view. Each change has a new flag.
        self.answered = self.changed  # set at the first response or error in this process
        self.goal = goal  # the latest write of this process to the keys
        self._probe: Ticket | None = None
        self.name = os.urandom(16).hex()
        self._request = {"op": "cache", "name": self.name, **keys}
        self._child: Child | None = None
        self._closed = Flag()
        write_listeners.add(self._note_write)
        try:
            start_thread(threading.Thread(target=self._run, name="conclave-cache", daemon=True))
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        write_listeners.discard(self._note_write)
        if self.pid == os.getpid():
            self._closed._set()
            self.changed._set()
            if child := self._child:
                child.send(child.ticket(), {"op": "close_cache", "name": self.name})

    def has_given_up(self) -> bool:
        awaits_cluster = self._persists and isinstance(self.error, Unavailable)
        return self.error is not None and not self.view._version and not awaits_cluster

    def waits(self) -> Iterator[tuple[Flag, float | None]]:
        """Yields the flags and timeouts that a read must wait on to see this process's writes."""
        goal = self.goal  # A later write must not prolong the wait.
        while True:
            changed = self.changed
            if self.answered and self.view.revision >= goal.revision:
                return
            if self._closed or self.has_given_up() or not may_wait():
                return
            if (left_s := goal.left_s()) > 0:
                yield changed, left_s
            elif not self.answered and self._probe and "value" in self._probe.answer:
                yield changed, None  # The cluster answers, and the keys are only slow to load.
            else:
                return

    def _note_write(self, child: Child, answer: Message) -> None:
        key, is_prefix = self._request["key"], self._request["prefix"]
        if not any(one.startswith(key) if is_prefix else one == key for one in answer["changed"]):
            return
        is_same_store = all(
            child.environment.get(name) == self.link._environment.get(name)
            for name in ("CONCLAVE_ENDPOINTS", "CONCLAVE_NAMESPACE", "CONCLAVE_SETTINGS_FILE")
        )
        if is_same_store and answer["revision"] > self.goal.revision:
            self.goal = _Goal(answer["revision"])

    def _run(self) -> None:
        pause_s = _RETRY_PAUSE_S
        # Under gevent, this thread is a greenlet and goes on after a fork.
        while not self._closed and self.pid == os.getpid():
            try:
                self._publish(self.view._after(self._next_answer()))
                pause_s = _RETRY_PAUSE_S
            except Exception as cause:
                error = cause if isinstance(cause, Error) else Unavailable(repr(cause))
                self._publish(self.view._stale(), error)
                if isinstance(error, Closed) or self.has_given_up():
                    write_listeners.discard(self._note_write)
                    return
                self._closed.wait(pause_s)
                if not isinstance(error, Unavailable):
                    pause_s = min(2 * pause_s, _REFUSAL_PAUSE_MAX_S)
        self.close()  # A request that raced with close() has reopened the cache.

    def _next_answer(self) -> Message:
        request: Message = {**self._request, "seen": self.view._version}
        if self.view._version:
            request |= {"wait": True, "while_current" if self.view.current else "while_stale": True}
        return self.link.call(request, self._note_child).answer

    def _note_child(self, ticket: Ticket) -> None:
        if ticket.child is not self._child:
            self._child = ticket.child
            self.view = self.view._stale()
            if self.view._version and not self.answered:
                self._probe = ticket.child.ticket()
                ticket.child.send(self._probe, {"op": "get", "key": self._request["key"] or "\0"})

    def _publish(self, view: View, error: Error | None = None) -> None:
        if view.revision < self.view.revision:
            self.goal = _Goal(0)  # The store was wiped or restored.
        self.view, self.error = view, error
        changed, self.changed = self.changed, Flag()
        changed._set()


class Cache:
    """A copy of a key or a prefix, which follows the cluster through outages and restores.

    `with`, or else the first call, reads the keys within the connection's `command_timeout`. A
    thread then applies the changes until close() or the end of `with`. Threads and tasks can share
    a cache. With `in_background`, the thread starts at once, and `with` does not wait for it.
    """

    def __init__(
        self, link: Link, key: str, prefix: bool, stop: Stop | None, in_background: bool = False
    ) -> None:
        self._in_background = in_background
        self._link = link
        self._stop = stop
        self._key = key
        self._prefix = prefix
        self._follower: _Follower | None = None
        self._is_closed = False
        if not key and not prefix:
            raise InvalidArgument("key must not be empty, unless it is a prefix")
        if in_background:
            self._follow()

    def __reduce__(self) -> tuple[object, ...]:
        return Cache, (self._link, self._key, self._prefix, self._stop, self._in_background)

    def view(self, *, wait: bool = True) -> View:
        """The newest view. While the cluster is unreachable, it is the last one, and not `current`.

        It can raise Unavailable only if the keys have never been read. After a fork, and after this
        process has written one of the keys, it waits until the cache has caught up. In an outage,
        that wait ends after 1.5 s, and later reads do not repeat it.

        wait: False returns at once what this process has, and raises Unavailable if it has nothing.
            That view can miss your own writes. After a fork it is the parent's, and not `current`.
        """
        if "gevent" in sys.modules:
            time.sleep(0)  # A loop of reads must let the follower's greenlet run.
        return self._next(None) if wait else self._at_once()

    async def view_async(self, *, wait: bool = True) -> View:
        await asyncio.sleep(0)  # A loop of reads must let other tasks run.
        return await self._next_async(None) if wait else self._at_once()

    async def sync_async(self) -> View:
        """Catches up. The view, and each later one, has all writes that ended before this call.

        It asks the cluster, and raises Unavailable in an outage.
        """
        view = await self._next_async(None)
        request = {"op": "sync_cache", "name": self._follow().name}
        ticket = await self._link.call_async(request, stop=self._stop)
        while view._version < ticket.answer["version"]:
            view = await self._next_async(view)
        return view

    def is_current(self) -> bool:
        """Whether the keys have been read, and the newest view is `current`. It never waits."""
        with suppress(Unavailable):
            return self.view(wait=False).current
        return False

    def __iter__(self) -> Iterator[Update]:
        """Yields all keys at once, and then an update after each change.

        A slow loop gets several changes in one update. The loop waits while the cluster is
        unreachable, and ends when the cache or the connection is closed.
        """
        return blocking_loop(self.__aiter__())

    async def __aiter__(self) -> AsyncGenerator[Update]:
        last: View | None = None
        with suppress(Closed):
            while True:
                check_stop(self._stop)
                try:
                    view = await self._next_async(last)
                except Unavailable:
                    await Flag().wait_async(_RETRY_PAUSE_S, stop=self._stop)
                    continue
                if (changes := view.changes_since(last or View())) or last is None:
                    yield Update(view, changes)
                last = view

    def close(self) -> None:
        """Stops following, without waiting. The views remain usable."""
        self._is_closed = True
        if follower := self._follower:
            follower.close()

    def __del__(self) -> None:
        if not self._is_closed and not sys.is_finalizing():
            self.close()

    def __enter__(self) -> Cache:
        return run_blocking(self.__aenter__())

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Cache:
        if not self._in_background:
            await self._next_async(None)
            # After a fork, the inherited view may be very old, so wait for the first response.
            await self._follow().answered.wait_async(stop=self._stop)
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def _at_once(self) -> View:
        former = self._follower
        found = self._look(self._follow(), None)
        if isinstance(found, Flag):
            error = (former and former.error) or Unavailable("the keys have not been read yet")
            raise type(error)(*error.args)
        return found

    async def _next_async(self, seen: View | None) -> View:
        follower = self._follow()
        for flag, timeout in follower.waits():
            await flag.wait_async(timeout, stop=self._stop)
        while isinstance(found := self._look(follower, seen), Flag):
            if not may_wait():
                raise Closed("no call can wait while Python exits or collects garbage")
            await found.wait_async(stop=self._stop)
            follower = follower if follower.has_given_up() else self._follow()
        return found

    sync = blocking(sync_async)
    _next = blocking(_next_async)

    def _look(self, follower: _Follower, seen: View | None) -> View | Flag:
        """Returns a view other than `seen`, or else what to wait for."""
        changed = follower.changed
        view, error = follower.view, follower.error
        self._check_open()
        if error and not (view._version and isinstance(error, Unavailable)):
            raise type(error)(*error.args)
        if self._in_background and not view._version:
            raise Unavailable("the keys have not been read yet")
        return view if view._version and view is not seen else changed

    def _check_open(self) -> None:
        if self._is_closed or self._link.is_closed:
            what = "cache" if self._is_closed else "connection"
            if follower := self._follower:
                follower.close()  # It may have been started while close() ran.
            raise Closed(f"the {what} was closed")

    def _follow(self) -> _Follower:
        link = self._link
        while link.stand_in:
            link = link.stand_in
        former = self._follower
        is_same_cluster = former and former.link is link
        if former and is_same_cluster and former.pid == os.getpid() and not former.has_given_up():
            return former
        self._check_open()
        with fork_lock():
            if not self._follower or self._follower is former:
                view = former.view._stale() if former and is_same_cluster else View()
                # In an outage, a server that forks per request must not wait in every worker. Trust
                # only the parent's follower, as an earlier ancestor's may be very old.
                parents = former if former and former.pid == os.getppid() else None
                is_outage = parents and parents.answered and not parents.view.current
                is_known = is_outage and time.monotonic() < _forked_at + _OUTAGE_MEMORY_S
                keys = {"key": self._key, "prefix": self._prefix}
                goal = _Goal(0, 0 if is_known else math.inf)
                self._follower = _Follower(link, keys, view, goal, self._in_background)
                if former:
                    former.close()
            return self._follower
