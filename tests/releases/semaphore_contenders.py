"""Threads that share one session, and take permits of the semaphore `jobs` until the file `end` exists.

    semaphore_contenders.py NAME PROGRAM THREADS LIMIT

PROGRAM is the `conclave` of either release. Each turn appends `in NAME WEIGHT SLOT` to the file `turns`, and
then `out NAME WEIGHT SLOT`.
"""
import os
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import conclave


def contend(connection: conclave.Connection, name: str, limit: int, turns: int) -> None:
    while not os.path.exists("end"):
        weight = random.choice([1, 1, 1, 2])
        # Some give up, perhaps just while another waiter admits them.
        timeout = random.choice([None] * 8 + [0, random.uniform(0.001, 0.1)])
        # A waiter with an id gets a reservation, which either release may write.
        run = random.choice([None, None, f"{name}-{threading.get_ident()}"])
        try:
            with connection.semaphore("jobs", limit, weight=weight, timeout=timeout, label=name, id=run) as permit:
                os.write(turns, f"in {name} {weight} {permit.slot}\n".encode())
                time.sleep(random.uniform(0, 0.01))
                os.write(turns, f"out {name} {weight} {permit.slot}\n".encode())
        except (conclave.Timeout, conclave.Unavailable, conclave.UnknownOutcome):
            pass


def main() -> None:
    name, program, threads, limit = sys.argv[1:]
    turns = os.open("turns", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    with conclave.connect(ttl=120, program=program, user=name, password="secret", command_timeout=30) as connection:
        # The session's lease then has a key that other users may not write, so they cannot admit its waiters.
        if name == "private":
            connection.lock("private").acquire()
        with ThreadPoolExecutor(int(threads)) as pool:
            for contender in [pool.submit(contend, connection, name, int(limit), turns) for _ in range(int(threads))]:
                contender.result()
        # The session stays open, so that its end does not remove what it has left behind.
        with open(f"{name}.done", "w", encoding="utf-8"):
            pass
        while not os.path.exists("exit"):
            time.sleep(0.05)


if __name__ == "__main__":
    main()
