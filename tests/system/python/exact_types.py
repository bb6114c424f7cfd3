"""The types that a user's `mypy --strict` sees. scripts/lint.sh checks this file, and nothing runs it.

Strict mode reports an `ignore` that is not needed, so each of those proves that a mistake is found.
"""
import threading
from typing import Literal, assert_type

import conclave
from conclave import HeldLock, Instance, Permit, Run, Shard, Task, Term, Update, View


def acquiring(c: conclave.Connection, may_wait: bool) -> None:
    lock = c.lock("a", reentrant=True)
    assert_type(lock.acquire(), HeldLock)
    assert_type(lock.acquire(stop=threading.Event()), HeldLock)
    assert_type(lock.acquire(timeout=5), HeldLock | Literal[False])
    assert_type(lock.acquire(False), HeldLock | Literal[False])
    assert_type(lock.acquire(may_wait), HeldLock | Literal[False])
    assert_type(c.semaphore("a").acquire(True, 5), Permit | Literal[False])
    assert_type(c.election("a").campaign("me").acquire(), Term)
    lock.acquire(timeout=5).release()  # type: ignore[union-attr]
    with c.lock_all(["a", "b"]) as both, c.once("report", every=60) as run:
        assert_type(both.fence, int)
        assert_type(run, Run)


async def awaiting(c: conclave.Connection) -> None:
    assert_type(await c.lock("a").acquire_async(), HeldLock)
    assert_type(await c.lock("a").acquire_async(timeout=5), HeldLock | Literal[False])
    assert_type(await c.cache("a").sync_async(), View)
    async for update in c.cache("a"):
        assert_type(update, Update)
    await c.once("report", every=60).repeat_async(print)  # type: ignore[arg-type]


def blocking_twins(c: conclave.Connection, held: HeldLock) -> None:
    assert_type(c.get("a"), bytes | None)
    assert_type(c.put("a", "b", ttl=600), None)
    assert_type(held.release(), None)
    assert_type(c.cache("a").sync(), View)
    assert_type(c.tasks("a").take(timeout=1), Task)
    assert_type(c.semaphore("a").set_limit(limit=8), None)
    assert_type(worker := c.service("a").pick(), Instance)
    assert_type(held.commit({"job": worker.id}, if_revision=worker.guard), bool)
    for shards in c.shards("a", "me"):
        assert_type(shards, list[Shard])
        c.commit({}, if_revision={**shards[0].guard, **c.register("a", "b:1").guard})
    c.put("a", 7)  # type: ignore[arg-type]
    c.put("a", "b", tll=600)  # type: ignore[call-arg]


def decorating(c: conclave.Connection) -> None:
    @c.lock(lambda customer: f"customer/{customer}")
    def charge(customer: int) -> str:
        return str(customer)

    assert_type(charge(7), str)
    charge("7")  # type: ignore[arg-type]
