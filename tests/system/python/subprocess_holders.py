"""Programs that run subprocesses under a hold. Each subprocess keeps a lock on the file with its name."""
import asyncio
import concurrent.futures
import contextlib
import ctypes
import fcntl
import multiprocessing
import os
import pathlib
import resource
import subprocess
import sys
import threading
import time

import conclave


def keep(name: str, before: str = "") -> list[str]:
    return ["sh", "-c", f"{before} flock {name} sh -c 'echo $$ > {name}.pid; exec sleep 100'; true"]


def work(name: str) -> None:
    with open(name, "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        pathlib.Path(f"{name}.pid").write_text(str(os.getpid()))
        time.sleep(100)


def wait_for_file(name: str) -> None:
    while not os.path.exists(name):
        time.sleep(0.02)


def contender(c: conclave.Connection, kind: str, **options):
    if kind == "task":
        return c.tasks("q", retry_pause=0, **options).take()
    if kind == "permit":
        return c.semaphore("q", 1, id="run", **options)
    if kind == "term":
        return c.election("q").campaign("me", **options)
    return c.lock("q", shared=kind == "reader", **options)


def stubborn(kind: str, mood: str) -> None:
    """Its subprocess notes SIGTERM and goes on. The file `outcome` says how the block has ended."""
    options = {"leave_running": True} if mood == "lenient" else {"heartbeat": 2} if mood == "hung" else {}
    with conclave.connect(ttl=5) as c:
        try:
            with contender(c, kind, **options) as hold:
                if kind == "permit":
                    hold.save_checkpoint("half")
                subprocess.Popen(["sh", "-c", "trap 'echo yes > told' TERM; (trap '' TERM; exec \"$@\") & wait; wait", "sh", *keep("own")])
                if mood == "busy":
                    wait_for_file("own.pid")
                    ctypes.PyDLL(None).sleep(100)  # This keeps the GIL.
                while mood == "hung" and not os.path.exists("own.pid"):
                    hold.heartbeat()
                    time.sleep(0.02)
                hold.lost.wait()
                pathlib.Path("outcome").write_text(hold._ticket.loss)
                wait_for_file("leave")
        except conclave.Lost:
            return
    sys.exit("the loss was not raised")


def leader() -> None:
    for _ in conclave.connect(ttl=5).election("q").terms("me"):
        subprocess.run(keep("own"))
        return


def steps(place: str) -> None:
    """It ignores how its first step has ended."""
    async def in_task(*, awaits: bool) -> None:
        with c.lock("q") as lock:
            if awaits:
                await asyncio.sleep(0)
            subprocess.run(keep("own"))
            with contextlib.suppress(conclave.Lost):
                subprocess.run(["touch", "second"])
            c.get("k")  # This may need a new child.
            assert not lock.held
            subprocess.run(["touch", "cleanup"])

    c = conclave.connect(ttl=5)
    with contextlib.suppress(conclave.Lost, StopIteration):
        job = in_task(awaits=place == "awaiting")
        job.send(None) if place == "thread" else asyncio.run(job)


def among_others(method: str) -> None:
    context, c = multiprocessing.get_context(method), conclave.connect(ttl=5)
    subprocess.Popen(keep("earlier"))
    with contextlib.suppress(conclave.Lost), c.lock("q") as lock, contextlib.ExitStack() as stack:
        pool, executor, manager = context.Pool(1), concurrent.futures.ProcessPoolExecutor(1, context), context.Manager()
        workers = pool.apply(os.getpid), executor.submit(os.getpid).result()
        other = conclave.connect()
        kept = other.lock("other").acquire()
        context.Process(target=work, args=["process"]).start()
        subprocess.Popen(keep("own"))
        threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        threads.submit(subprocess.Popen, keep("thread")).result()
        threads.submit(context.Process(target=work, args=["threads_process"]).start).result()
        threading.Thread(target=subprocess.Popen, args=[keep("ended_thread")]).start()
        lock.lost.wait()
        subprocess.Popen(keep("cleanup"))
        wait_for_file("leave")
    assert workers == (pool.apply(os.getpid), executor.submit(os.getpid).result())
    assert manager.list([1])[0] == 1 and kept.held
    pool.terminate()


def second_hold(how: str) -> None:
    """It is killed under its second hold."""
    if how == "limited":
        resource.setrlimit(10, (1024, 1024))  # RLIMIT_LOCKS
    c = conclave.connect(ttl=5)
    for target, args in (os.getpid, []), (work, ["own"]):
        time.sleep(0.01)  # A mark counts milliseconds.
        with c.lock("q", leave_running=how == "lenient"):
            process = multiprocessing.get_context("forkserver").Process(target=target, args=args)
            process.start()
            process.join()


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
