"""A program that was written against the Python package of release 0.7. It does not change: see ../../README.md."""
import asyncio

import conclave


def use_prefix(c: conclave.Connection) -> None:
    c.put("config/color", "red")
    with c.cache("config/", prefix=True) as cache:
        assert isinstance(cache, conclave.Cache)
        updates = iter(cache)
        first, changes = next(updates)
        assert isinstance(first, conclave.View) and first.current
        assert dict(first) == changes == {"config/color": b"red"}
        c.put("config/size", "7")
        assert next(updates).changes == {"config/size": b"7"}
        c.delete("config/color")
        assert next(updates).view.revision > first.revision
        assert cache.view().changes_since(first) == {"config/color": None, "config/size": b"7"}
        assert first["config/color"] == b"red"


async def use_one_key(c: conclave.Connection) -> None:
    async with c.cache("mode") as cache:
        assert len(await cache.view_async()) == 0
        await c.put_async("mode", "fast")
        async for view, _ in cache:
            if view:
                break
        assert dict(view) == {"mode": b"fast"}


with conclave.connect(ttl=60) as connection:
    use_prefix(connection)
    asyncio.run(use_one_key(connection))
print("all is well")
