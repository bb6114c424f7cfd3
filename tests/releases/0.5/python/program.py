"""A program that was written against the Python package of release 0.5. It does not change: see ../../README.md."""
import asyncio

import conclave
import conclave.testing


def expect_error(kind, call):
    try:
        call()
    except kind:
        return
    raise AssertionError(f"there was no {kind.__name__}")


def use_lock_as_in_threading(c):
    lock = c.lock("deploy", timeout=60)
    hold = lock.acquire()
    assert lock.locked()
    lock.release()
    assert not lock.locked() and not hold.held
    expect_error(RuntimeError, lock.release)


def use_semaphores(c):
    with c.semaphore("backups", initial_limit=1):
        expect_error(conclave.Timeout, c.semaphore("backups", initial_limit=2, timeout=0).acquire)
    for limit in 1, 2:
        with c.semaphore("order-7", limit=limit, transient=True) as permit:
            assert permit.slot == 0


async def use_asyncio(c):
    lock = c.lock("deploy")
    await lock.acquire_async()
    await lock.release_async()
    assert not lock.locked()


def use_stand_in(c):
    c.put("where", "cluster")
    with conclave.testing.Server() as server, server.as_default():
        assert c.get("where") is None
        c.put("where", "stand-in")
        with conclave.connect() as other:
            assert other.get("where") == b"stand-in"
    assert c.get("where") == b"cluster"


with conclave.connect(ttl=60) as connection:
    use_lock_as_in_threading(connection)
    use_semaphores(connection)
    asyncio.run(use_asyncio(connection))
    use_stand_in(connection)
print("all is well")
