"""Programs for bad_days_test.py: holders.py FUNCTION ARGUMENT...

They count in the file `count`, slowly, so that two holders would lose a count. Each also adds a line to the file `turns`.
"""
import asyncio
import contextlib
import ctypes
import itertools
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import threading
import time

import conclave

TTL_S = 3
COUNT = pathlib.Path("count")

c = conclave.connect(ttl=float(os.environ.get("TEST_TTL", 10)))
lock = c.lock("counter")


def say(name, text="yes"):
    pathlib.Path(name).write_text(str(text))


def await_file(name):
    while not os.path.exists(name):
        time.sleep(0.01)


def note_turn():
    with open("turns", "a") as turns:
        turns.write(f"{os.getpid()}\n")


def add(pause=lambda: time.sleep(0.002)):
    before = int(COUNT.read_text())
    pause()
    COUNT.write_text(str(before + 1))
    note_turn()


def count(times, shared_lock=lock):
    for _ in range(int(times)):
        with shared_lock:
            add()


def count_until(name):
    while not os.path.exists(name):
        count(1)


def threads():
    workers = [threading.Thread(target=count, args=(20,)) for _ in range(8)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()


def processes(method):
    def start_workers():
        for worker in workers:
            worker.start()
        time.sleep(1)

    workers = [multiprocessing.get_context(method).Process(target=count, args=(20, lock)) for _ in range(4)]
    with lock:
        add(start_workers)
    count(19)
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0


def fork_within_a_block():
    try:
        with lock as held:
            if pid := os.fork():
                assert os.waitpid(pid, 0)[1] == 0
                held.put("still-held", "yes")
                return
            assert not held.held
    except conclave.Lost as error:
        os._exit(0 if "forked" in str(error) else 1)
    os._exit(1)


def forks_beside_threads():
    counter = threading.Thread(target=count, args=(100,))
    counter.start()
    for _ in range(20):
        if not (pid := os.fork()):
            count(1)
            os._exit(0)
        assert os.waitpid(pid, 0)[1] == 0
    counter.join()


def preloaded_application():
    count(1)

    def application(environ, start_response):
        count(1)
        start_response("200 OK", [])
        return [str(os.getpid()).encode()]

    return application


def cancelled_tasks():
    async def work():
        async with lock:
            before = int(COUNT.read_text())
            await asyncio.sleep(0.002)
            COUNT.write_text(str(before + 1))
            note_turn()

    async def run():
        cancelled = 0
        for _ in range(40):
            tasks = [asyncio.ensure_future(work()) for _ in range(10)]
            for task in tasks[1:] * 2:
                asyncio.get_running_loop().call_later(random.random() ** 3 * 0.1, task.cancel)
            await asyncio.wait(tasks)
            cancelled += sum(task.cancelled() or bool(task.result()) for task in tasks)
        assert cancelled > 0
        # A lock that a cancelled task had left behind would block this.
        await work()

    asyncio.run(run())


def interrupts():
    """Raises KeyboardInterrupt at each place of the package in turn where Python runs the handlers of signals."""
    def interrupt(frame, event, argument):
        nonlocal left
        if event in ("call", "c_return") and frame.f_globals["__name__"].startswith("conclave"):
            left -= 1
            if left == 0:
                raise KeyboardInterrupt

    count(1)
    for place in itertools.count(1):
        left = place
        with contextlib.suppress(KeyboardInterrupt):
            sys.setprofile(interrupt)
            with c.lock("counter"):
                add()
        sys.setprofile(None)
        # A lock that had been left behind would block this.
        with c.lock("counter", timeout=60):
            add()
        if left > 0:
            assert place > 50
            return


def lock_in_a_signal_handler():
    """The handler runs at each place of the package in turn."""
    def handle(frame, event, argument):
        nonlocal left
        if event in ("call", "c_return") and frame.f_globals["__name__"].startswith("conclave"):
            left -= 1
            if left == 0:
                count(1)

    count(1)
    for place in itertools.count(1):
        left = place
        sys.setprofile(handle)
        with c.lock("other") as held:
            held.heartbeat()
        sys.setprofile(None)
        if left > 0:
            assert place > 50
            return


def until_ctrl_c():
    def wait_and_tidy_up():
        try:
            say("ready")
            time.sleep(600)
        except KeyboardInterrupt:
            time.sleep(1)

    os.setpgid(0, 0)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with lock:
        add(wait_and_tidy_up)


def hold_the_gil():
    with lock as held:
        # Functions of a PyDLL run without giving up the GIL.
        add(lambda: ctypes.PyDLL(None).sleep(2 * TTL_S + 1))
        assert held.held


def hold_until(name):
    def wait():
        say("ready")
        await_file(name)

    with lock:
        add(wait)


def work_until_lost():
    """Counts for as long as it holds the lock, and then expects the next call to work."""
    try:
        with lock as held:
            say("ready")
            while not held.lost.wait(0.01):
                add()
    except conclave.Lost as error:
        say("lost", error)
    count(1)


def count_fenced(name):
    """Adds to the key `count`, and notes only the writes that were accepted."""
    while not os.path.exists(name):
        try:
            with lock as held:
                before = int(c.get("count") or 0)
                if os.path.exists("pause") and not os.path.exists("ready"):
                    say("ready", f"{os.getpid()} {held.fence}")
                    await_file("go-on")
                held.put("count", str(before + 1))
                note_turn()
        except conclave.Lost as error:
            say("lost", error)


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
