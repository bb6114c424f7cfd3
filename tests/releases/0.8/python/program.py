"""A program that was written against the Python package of release 0.8. It does not change: see ../../README.md."""
import asyncio

import conclave


def write_under_lock(c: conclave.Connection) -> None:
    c.put("pending", "7")
    with c.lock("deploy") as lock:
        lock.commit_and_release({"deployed": "7", "pending": None})
    with c.lock("deploy", timeout=60):
        assert (c.get("deployed"), c.get("pending")) == (b"7", None)


async def write_as_leader(c: conclave.Connection) -> None:
    async with c.election("scheduler").campaign("a") as term:
        await term.commit_and_release_async({"schedule": b"\xff"})
    async with c.cache("schedule") as cache:
        assert dict(await cache.view_async()) == {"schedule": b"\xff"}


with conclave.connect(ttl=60) as connection:
    write_under_lock(connection)
    asyncio.run(write_as_leader(connection))
print("all is well")
