"""Acts for the Python columns of the table of guarantees. contenders.py describes its orders and its reports."""
import contextlib
import fcntl
import os
import select
import subprocess
import sys
import time
import traceback

import conclave

CRASHED = 134


def read_order():
    """Without a buffer, so that select() sees every order that has not been read."""
    verb, *fields = b"".join(iter(lambda: os.read(0, 1), b"\n")).decode().split()
    return {"verb": verb, **dict(field.split("=", 1) for field in fields)}


def report(event):
    print(event, flush=True)


@contextlib.contextmanager
def using_resource():
    with open("resource", "a") as resource:
        try:
            fcntl.flock(resource, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            report("beside")
        yield resource


def work(terms, held, resource, write):
    """Works as the manual asks of a holder: until it is told to end, or until `held` is false. Returns whether the work is done."""
    report(f"holds {getattr(held, 'fence', 0)}")
    while True:
        if not held.held and not resource.closed:
            time.sleep(int(terms["linger"]))
            resource.close()
        if not select.select([0], [], [], 0.02)[0]:
            continue
        order = read_order()
        if order["verb"] != "write":
            return order["verb"] == "finish"
        try:
            write(order["value"])
            report("wrote yes")
        except conclave.Error:
            report("wrote no")


def work_with_subprocess(terms, held):
    """The subprocess shares the resource, and never looks at the hold. So only the package can stop it in time."""
    with contextlib.ExitStack() as stack:
        try:
            resource = stack.enter_context(using_resource())
            helper = stack.enter_context(subprocess.Popen(["/bin/sh", "-c", "trap '' TERM; exec sleep 600"], pass_fds=[resource.fileno()]))
        except OSError as error:
            raise conclave.Stopped(str(error)) from error
        stack.callback(helper.kill)
        return work(terms, held, resource, lambda value: held.put(f"data/{terms['name']}", value))


def hold_task(connection, terms):
    queue = connection.tasks(terms["name"], initial_limit=int(terms["limit"]), retries=int(terms["attempts"]) - 1, retry_pause=0.1)
    with contextlib.suppress(conclave.NoTask), queue.take(timeout=int(terms["timeout"]) or None, until_empty=True) as task:
        if not work_with_subprocess(terms, task):
            raise conclave.Stopped
        return
    queue.wait()


def hold_shard(connection, terms):
    """A shard has no `with` block, so nothing would stop a subprocess."""
    for shards in connection.shards(terms["name"], terms["id"], count=int(terms["limit"]), join_delay=0.1):
        if not shards:
            continue
        shard = shards[0]
        with using_resource() as resource:
            work(terms, shard, resource, lambda value: shard.put(f"data/{terms['name']}", value))
        return


def hold_job(connection, terms):
    job = connection.once(terms["name"], every=86400, attempts=int(terms["attempts"]), standby=terms["standby"] == "1")
    with contextlib.suppress(conclave.NotDue), job as run:
        if not work_with_subprocess(terms, run):
            raise conclave.Stopped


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
        case "hold", "once":
            hold_job(connection, order)
        case "hold", _:
            with contender(connection, order, writer=order["writer"] == "1") as held:
                work_with_subprocess(order, held)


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
