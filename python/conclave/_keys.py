"""Transactions: reads with revisions, and writes under conditions."""

import base64
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ._child import Message
from ._errors import InvalidArgument
from ._flag import blocking
from ._link import milliseconds

Values = Mapping[str, str | bytes | None]
Revisions = Mapping[str, int | tuple[int, ...]]


class Entry(NamedTuple):
    """A key as it was read. If it does not exist, the value is None and both numbers are 0."""

    key: str
    value: bytes | None
    revision: int  # of the last write to the key
    created: int  # the revision at which the key was created, so older keys have lower numbers


class Listing(dict[str, Entry]):
    """The keys that had `prefix` at the store's `revision`, in their order.

    In a key that is not UTF-8, the odd bytes are escaped as by errors="surrogateescape".
    """

    prefix: str
    revision: int


def encoded(value: str | bytes) -> str:
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode()


def value_of(answer: Message) -> bytes | None:
    return None if answer["value"] is None else base64.b64decode(answer["value"])


def key_field(key: object) -> str:
    try:
        if isinstance(key, str):
            return base64.b64encode(key.encode(errors="surrogateescape")).decode()
    except UnicodeEncodeError:
        pass
    raise InvalidArgument(f"the key {key!r:.100} must be a string of valid characters")


def _named(key: str) -> Message:
    if key == "":
        raise InvalidArgument("a key must not be empty")
    return {"key": key_field(key)}


def _with_value(key: str, value: object) -> Message:
    if not isinstance(value, (str, bytes)):
        raise InvalidArgument(f"the value of {key!r:.100} must be text, bytes or None")
    try:
        data = value.encode() if isinstance(value, str) else value
    except UnicodeEncodeError:
        raise InvalidArgument(f"the value of {key!r:.100} has invalid characters") from None
    return {**_named(key), "value": base64.b64encode(data).decode()}


def _with_revision(key: str, revision: object) -> Message:
    if isinstance(revision, tuple):  # the guard of an instance
        return {**_named(key), "incarnation": revision}
    if not isinstance(revision, int):
        raise InvalidArgument(f"the revision of {key!r:.100} must be a whole number")
    return {**_named(key), "revision": revision}


def commit_request(
    changes: Values,
    if_revision: Revisions | None,
    if_value: Values | None,
    **key_lists: Iterable[str],
) -> Message:
    if not all(isinstance(each, Mapping) for each in (changes, if_revision or {}, if_value or {})):
        raise InvalidArgument("changes, if_revision and if_value must be mappings of keys")
    conditions = [_with_revision(key, number) for key, number in (if_revision or {}).items()]
    for key, value in (if_value or {}).items():
        conditions.append(_with_revision(key, 0) if value is None else _with_value(key, value))
    writes = {
        key: {**_named(key), "delete": True} if value is None else _with_value(key, value)
        for key, value in changes.items()
    }
    for field, keys in key_lists.items():
        if not isinstance(keys, Iterable):
            raise InvalidArgument(f"{field} must be a list of keys")
        for key in [keys] if isinstance(keys, str) else keys:
            if changes.get(key) is None:
                raise InvalidArgument(f"{field} names {key!r:.100}, which gets no value")
            writes[key][field] = True
            if key_lists.keys() <= writes[key].keys():
                raise InvalidArgument(f"{key!r:.100} is in both attach and keep_attached")
    return {"op": "commit", "conditions": conditions, "changes": list(writes.values())}


def _listing_of(prefix: str, answer: Message) -> Listing:
    listing = Listing()
    listing.prefix, listing.revision = prefix, answer["revision"]
    for each in answer["entries"]:
        key = base64.b64decode(each["key"]).decode(errors="surrogateescape")
        value = base64.b64decode(each["value"])
        listing[key] = Entry(key, value, each["revision"], each["created"])
    return listing


class Transactions:
    """Key operations of a connection or a hold. A hold's calls raise Lost if it is not held.

    So a hold's write is safe even if this process was frozen. A write that arrives after raising
    UnknownOutcome never replaces a later write of the same hold.
    """

    async def _ask_async(self, request: Message) -> Message:
        raise NotImplementedError

    async def get_async(self, key: str) -> bytes | None:
        """The key's value, or None if the key does not exist."""
        return value_of(await self._ask_async({"op": "get", "key": key}))

    async def put_async(self, key: str, value: str | bytes, *, ttl: float | None = None) -> None:
        """Writes the key. With `ttl`, it expires after so many seconds.

        That may be late by 1% and a second or two, because the store rounds and checks leases.
        """
        expiry = {} if ttl is None else {"ttl_ms": milliseconds("ttl", ttl)}
        await self._ask_async({"op": "put", "key": key, "value": encoded(value), **expiry})

    async def delete_async(self, key: str) -> bool:
        """Deletes the key, and returns whether it existed."""
        return bool((await self._ask_async({"op": "delete", "key": key}))["deleted"])

    async def read_async(self, key: str) -> Entry:
        """The key's value, with the revision that a condition of commit() needs."""
        listing = _listing_of(key, await self._ask_async({"op": "read", **_named(key)}))
        return next(iter(listing.values()), Entry(key, None, 0, 0))

    async def read_prefix_async(self, prefix: str) -> Listing:
        """Maps each key that begins with `prefix` to its Entry. All are read at one revision."""
        request = {"op": "read", "key": key_field(prefix), "prefix": True}
        return _listing_of(prefix, await self._ask_async(request))

    async def commit_async(
        self,
        changes: Values,
        *,
        if_revision: Revisions | None = None,
        if_value: Values | None = None,
        attach: Iterable[str] = (),
        keep_attached: Iterable[str] = (),
    ) -> bool:
        """Writes all these keys if all conditions hold, or else none. Returns True if written.

        None deletes a key. After Unavailable, nothing was written. After UnknownOutcome, the write
        may have been carried out or may still be, and the package never sends it again.

        if_revision: each key must have this revision. 0 means that it must not exist. It also
            takes the `guard` of a shard, an instance or a registration.
        if_value: each key must have this value. None means that it must not exist.
        attach: these keys of `changes` are deleted when this connection's session ends.
        keep_attached: these keys of `changes` must exist, and stay with whichever session they
            have. Any other write detaches a key from its session.
        """
        request = commit_request(
            changes, if_revision, if_value, attach=attach, keep_attached=keep_attached
        )
        return bool((await self._ask_async(request))["committed"])

    get = blocking(get_async)
    put = blocking(put_async)
    delete = blocking(delete_async)
    read = blocking(read_async)
    read_prefix = blocking(read_prefix_async)
    commit = blocking(commit_async)
