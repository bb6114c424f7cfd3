"""A leader hands the jobs below "jobs/" to registered workers. A job's value names its worker.

Any process may die, or start during an outage. dispatcher.cc is the same program in C++.
"""

import contextlib
import sys
import time

import conclave


def say(line: str) -> None:
    print(line + "\n", end="", flush=True)


def assign(term: conclave.Term, jobs: conclave.View, workers: conclave.Service) -> None:
    """Gives each job that has no living worker to one that lives."""
    living = {worker.id.encode() for worker in workers.instances()}
    for job, owner in jobs.items():
        if living and owner not in living:
            worker = workers.pick()
            # The job may have been finished since the cache saw it, and the worker may have died.
            term.commit({job: worker.id}, if_value={job: owner}, if_revision=worker.guard)


def lead(c: conclave.Connection, jobs: conclave.Cache, name: str) -> None:
    workers = c.service("workers", in_background=True)
    for term in c.election("dispatcher").terms(name):
        say(f"{name} leads")
        with contextlib.suppress(conclave.Unavailable):
            jobs.sync()  # The cache may still lack the last assignments of the former leader.
        while not term.over.wait(0.1):
            try:
                assign(term, jobs.view(), workers)
            except conclave.Error as error:
                print(error, file=sys.stderr)


def run(c: conclave.Connection, job: str, name: str) -> None:
    """Two jobs run at a time. The lock keeps a job's new worker waiting for the former one."""
    with c.semaphore("slots", initial_limit=2), c.lock(f"running/{job}") as lock:
        if c.get(job) is not None:
            say(f"{name} begins {job}")
            time.sleep(0.5)
            say(f"{name} ends {job}")
            lock.commit_and_release({job: None, f"done/{job}": name})


def work(c: conclave.Connection, jobs: conclave.Cache, name: str) -> None:
    with c.register("workers", name):
        while True:
            time.sleep(0.1)
            for job, owner in jobs.view().items() if jobs.is_current() else ():
                try:
                    if owner == name.encode():
                        run(c, job, name)
                except conclave.Error as error:
                    # A job that fails stays in the list, so the next round takes it up again.
                    print(error, file=sys.stderr)


if len(sys.argv) != 4 or sys.argv[2] not in ("lead", "work"):
    sys.exit("usage: dispatcher.py ENDPOINT lead|work ADDRESS")
with conclave.connect(sys.argv[1], ttl=5) as c:
    role = lead if sys.argv[2] == "lead" else work
    role(c, c.cache("jobs/", prefix=True, in_background=True), sys.argv[3])
