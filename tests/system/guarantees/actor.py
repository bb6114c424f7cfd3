"""Acts for the Python columns of the table of guarantees. contenders.py describes its orders and its reports."""
import contextlib
import fcntl
import os
import pathlib
import select
import subprocess
import sys
import traceback

import conclave

WORK = pathlib.Path(__file__).with_name("work.sh")
CRASHED = 134


def read_order():
    """Without a buffer, so that select() sees every order that has not been read."""
    verb, *fields = b"".join(iter(lambda: os.read(0, 1), b"\n")).decode().split()
    return {"verb": verb, **dict(field.split("=", 1) for field in fields)}


def report(event):
    print(event, flush=True)


def obey(write, between_orders=lambda: None):
    """Returns whether the work is done."""
    while True:
        between_orders()
        if not select.select([0], [], [], 0.02)[0]:
            continue
        order = read_order()
        if order["verb"] != "write":
            return order["verb"] == "finish"
        try:
            report("wrote no" if write(order["value"]) is False else "wrote yes")
        except conclave.Error:
            report("wrote no")


def work_in_subprocess(terms, held):
    """It never looks at the hold, so only the package can stop the subprocess in time."""
    try:
        work = subprocess.Popen([WORK], env={**os.environ, "CONCLAVE_FENCE": str(getattr(held, "fence", 0))})
    except OSError as error:
        raise conclave.Stopped(str(error)) from error
    is_done = obey(lambda value: held.put(f"data/{terms['name']}", value))
    work.kill()
    work.wait()
    return is_done


def hold_task(connection, terms):
    queue = connection.tasks(terms["name"], initial_limit=int(terms["limit"]), retries=int(terms["attempts"]) - 1, retry_pause=0.1)
    with contextlib.suppress(conclave.NoTask), queue.take(timeout=int(terms["timeout"]) or None, until_empty=True) as task:
        if not work_in_subprocess(terms, task):
            raise conclave.Stopped
        return
    queue.wait()


def hold_shard(connection, terms):
    """A shard has no `with` block, so its owner checks `held` itself."""
    for shards in connection.shards(terms["name"], terms["id"], count=int(terms["limit"]), join_delay=0.1):
        if not shards:
            continue
        shard = shards[0]
        with open("resource", "a") as resource:
            try:
                fcntl.flock(resource, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                report("beside")
            report(f"holds {shard.fence}")
            obey(lambda value: bool(connection.commit({f"data/{terms['name']}": value}, if_revision=shard.guard)),
                 lambda: shard.held or resource.close())
        return


def contender(connection, terms, writer):
    name, timeout = terms["name"], int(terms["timeout"]) or None
    match terms["kind"]:
        case "lock" | "shared":
            return connection.lock(name, shared=terms["kind"] == "shared" and not writer, timeout=timeout)
        case "permit":
            return connection.semaphore(name, int(terms["limit"]), id=terms["id"] or None, timeout=timeout)
        case "leadership":
            return connection.election(name).campaign(terms["id"], timeout=timeout)


def act(connection, order):
    match order["verb"], order["kind"]:
        case "take-away", _:
            if not connection.break_lock(order["name"], int(order["fence"] or 0)):
                sys.exit("there is no such holder")
        case "nest", _:
            with contender(connection, order, writer=False):
                report("holds 0")
                with contender(connection, {**order, "id": "inner"}, writer=True):
                    pass
        case "hold", "task":
            hold_task(connection, order)
        case "hold", "shard":
            hold_shard(connection, order)
        case "hold", _:
            with contender(connection, order, writer=order["writer"] == "1") as held:
                work_in_subprocess(order, held)


if __name__ == "__main__":
    first = read_order()
    try:
        with conclave.connect(ttl=int(first["ttl"])) as opened:
            act(opened, first)
    except conclave.Error as refusal:
        sys.exit(f"{type(refusal).__name__}: {refusal}")
    except Exception:
        traceback.print_exc()
        sys.exit(CRASHED)
