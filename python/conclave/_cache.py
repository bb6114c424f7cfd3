from __future__ import annotations

import base64
import os
import sys
import zlib
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple, Optional

from ._child import Child, Message, Ticket, fork_lock
from ._errors import Closed, Error, InvalidArgument, Unavailable
from ._flag import Flag
from ._link import Link

# The keys are in a hash trie of dictionaries, which are never changed. An update copies one path
# and shares the rest, so neither it nor a comparison of two views looks at the unchanged keys.
_Trie = dict[Any, Any]
_Updates = list[tuple[int, str, Optional[bytes]]]  # hash, key, and value or None
_SHIFTS = (0, 4, 8, 12)
_MASK = 15

_RETRY_PAUSE_S = 1.0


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


class Cache:
    """A copy of a key or a prefix, which follows the cluster through outages and restores.

    `with`, or else the first call, reads the keys within the connection's `command_timeout`. The
    child process then follows the changes until close() or the end of `with`. Threads and tasks can
    share a cache.
    """

    def __init__(self, link: Link, key: str, prefix: bool) -> None:
        self._link = link
        self._name = os.urandom(16).hex()
        self._key = key
        self._prefix = prefix
        self._view = View()
        self._child: Child | None = None
        self._is_closed = False
        if not key and not prefix:
            raise InvalidArgument("key must not be empty, unless it is a prefix")

    def __reduce__(self) -> tuple[object, ...]:
        return Cache, (self._link, self._key, self._prefix)

    def view(self) -> View:
        """The newest view. While the cluster is unreachable, it is the last one, and not `current`.

        Raises Unavailable only if the keys have never been read.
        """
        try:
            return self._read(self._view, wait=False)
        except Unavailable as error:
            return self._stale_view(error)

    async def view_async(self) -> View:
        try:
            return await self._read_async(self._view, wait=False)
        except Unavailable as error:
            return self._stale_view(error)

    def __iter__(self) -> Iterator[Update]:
        """Yields all keys at once, and then an update after each change.

        A slow loop gets several changes in one update. The loop waits while the cluster is
        unreachable, and ends when the cache or the connection is closed.
        """
        last: View | None = None
        with suppress(Closed):
            while True:
                try:
                    view = self._view
                    if last is None or not view.changes_since(last):
                        view = self._read(view, wait=last is not None)
                except Unavailable:
                    Flag().wait(_RETRY_PAUSE_S)
                    continue
                if (changes := view.changes_since(last or View())) or last is None:
                    yield Update(view, changes)
                last = view

    async def __aiter__(self) -> AsyncIterator[Update]:
        last: View | None = None
        with suppress(Closed):
            while True:
                try:
                    view = self._view
                    if last is None or not view.changes_since(last):
                        view = await self._read_async(view, wait=last is not None)
                except Unavailable:
                    await Flag().wait_async(_RETRY_PAUSE_S)
                    continue
                if (changes := view.changes_since(last or View())) or last is None:
                    yield Update(view, changes)
                last = view

    def close(self) -> None:
        """Stops following, without waiting. The views remain usable."""
        self._is_closed = True
        if child := self._child:
            child.send(child.ticket(), {"op": "close_cache", "name": self._name})

    def __del__(self) -> None:
        if not self._is_closed and not sys.is_finalizing():
            self.close()

    def __enter__(self) -> Cache:
        self.view()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Cache:
        await self.view_async()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def _read(self, seen: View, wait: bool) -> View:
        try:
            return self._keep(seen, self._link.call(self._request(seen, wait), self._note_child))
        finally:
            self._check_open()

    async def _read_async(self, seen: View, wait: bool) -> View:
        try:
            ticket = await self._link.call_async(self._request(seen, wait), self._note_child)
            return self._keep(seen, ticket)
        finally:
            self._check_open()

    def _request(self, seen: View, wait: bool) -> Message:
        self._check_open()
        keys = {"name": self._name, "key": self._key, "prefix": self._prefix}
        return {"op": "cache", **keys, "seen": seen._version, "wait": wait}

    def _note_child(self, ticket: Ticket) -> None:
        self._child = ticket.child

    def _check_open(self) -> None:
        if self._is_closed:
            self.close()  # A request that has crossed close() has opened the cache again.
            raise Closed("the cache was closed")

    def _keep(self, seen: View, ticket: Ticket) -> View:
        view = seen._after(ticket.answer)
        with fork_lock():
            if view._version > self._view._version:
                self._view = view
            return self._view

    def _stale_view(self, error: Error) -> View:
        """For an outage in which the child process had to be replaced."""
        last = self._view
        if not last._version:
            raise error
        fields = {"version": last._version, "revision": last.revision}
        return last._after({**fields, "current": False, "complete": False, "changes": {}})
