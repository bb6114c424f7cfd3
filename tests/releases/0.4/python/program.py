"""A program that was written against the Python package of release 0.4. It does not change: see ../../README.md."""
import asyncio

import conclave
import conclave.testing


def use_holds(c):
    with c.lock("deploy", timeout=60, heartbeat=60) as lock:
        lock.heartbeat()
        lock.check()
        lock.put("deployed", "7")
        assert lock.held and lock.fence > 0 and not lock.lost.wait(0)
        try:
            c.lock("deploy", timeout=0).acquire()
            raise AssertionError("the lock was taken twice")
        except conclave.Timeout as error:
            assert isinstance(error, conclave.Error)
    assert c.get("deployed") == b"7" and c.delete("deployed") and c.get("deployed") is None
    reader = c.lock("schema", shared=True).acquire()
    assert c.lock("schema", shared=True)(lambda: 5)() == 5
    reader.release()
    assert not reader.held
    with c.semaphore("gpu", limit=2) as first, c.semaphore("gpu", limit=2) as second:
        assert {first.slot, second.slot} == {0, 1}


def use_election(c):
    election = c.election("scheduler")
    with election.campaign("a") as term:
        assert (election.leader().value, election.leader().fence) == ("a", term.fence)
        assert next(iter(election.follow())).value == "a"
    for term in election.terms("b"):
        assert not term.over.wait(0)
        break


def use_registry(c):
    with c.register("web", "127.0.0.1:80", tags=["canary"]) as registration:
        web = c.service("web")
        assert web.pick().address == web.pick("user-7").address == "127.0.0.1:80"
        assert [list(one.tags) for one in web.instances()] == [["canary"]]
        registration.set_status("down")
        assert any(not instances for instances in web.follow())


async def use_asyncio():
    async with conclave.connect() as c, c.lock("deploy") as lock:
        await lock.put_async("deployed", "8")
        assert await c.get_async("deployed") == b"8"


with conclave.connect(ttl=60) as connection:
    use_holds(connection)
    use_election(connection)
    use_registry(connection)
asyncio.run(use_asyncio())
with conclave.testing.Server() as server:
    server.stop()
print("all is well")
