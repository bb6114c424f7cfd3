"""One function for each guarantee of docs/guarantees.md. Its docstring is the guarantee's heading."""
import functools
import re
import time
import zlib

from cell import Cell, Store
from contenders import SHORT_TTL, Contender
from link import Connection, Link

GIB = 1 << 30


def exclusion(cell: Cell) -> None:
    """Holders exclude each other"""
    cell.begin()
    holder = cell.holder()
    # On a shared lock, a writer waits for a reader, and then a reader for the writer.
    for writer in 1, 0:
        waiter = cell.waiter(writer)
        time.sleep(0.5)  # A wrong admission needs some time to show.
        holder.leave()
        holder = waiter.await_hold()
    holder.finish()


def stopping(cell: Cell) -> None:
    """The last holder has stopped before the next one starts"""
    for is_killed in True, False:
        cell.begin()
        link = cell.link()
        holder, waiter = cell.holder(endpoints=link.address, ttl=SHORT_TTL), cell.waiter()
        if is_killed:
            holder.process.kill()
        else:
            link.is_cut = True
        waiter.await_hold().finish()


def breaking(cell: Cell) -> None:
    """Taking a hold away waits for its holder"""
    for is_cut in False, True:
        cell.begin()
        link = cell.link()
        holder, waiter = cell.holder(endpoints=link.address, ttl=SHORT_TTL, linger=int(not is_cut)), cell.waiter()
        link.is_cut = is_cut
        # On a slow machine, the hold of one that is cut off may have expired already.
        cell.check(cell.take_away(holder, successor=waiter.terms.id) or is_cut, "the hold was not taken away")
        waiter.await_hold().finish()


def fencing(cell: Cell) -> None:
    """Each new holder has a higher fencing token"""
    cell.begin()
    last = 0
    for writer in 0, 1, 0:
        holder = cell.holder(writer=writer)
        cell.check(holder.fence > last, f"the token {holder.fence} follows {last}")
        last = holder.fence
        holder.leave()


def late_writes(cell: Cell) -> None:
    """A late write changes nothing"""
    def delay(holder: Contender, link: Link, value: str) -> Connection:
        link.delaying, link.marker = None, value.encode()
        cell.until("a write in the network", lambda: (holder.write(value), link.delaying)[1])
        return link.delaying

    def deliver(connection: Connection, value: str, expected: str, otherwise: str) -> None:
        connection.deliver()
        cell.until("the store's answer", lambda: connection.has_answered(value.encode()))
        cell.check(re.findall(r"value-\w+", cell.values().decode(errors="replace")) == [expected], otherwise)

    cell.begin()
    link = cell.link()
    # Holders of a permit share a checkpoint only if they have the same id.
    holder = cell.holder(endpoints=link.address, id="run")
    deliver(delay(holder, link, "value-slow"), "value-slow", "value-slow", "a delayed write never arrives, so this row would prove nothing")

    overtaken = delay(holder, link, "value-overtaken")
    cell.until("a newer write", lambda: holder.write("value-newer"))
    deliver(overtaken, "value-overtaken", "value-newer", "a late write has replaced a newer one of the same hold")

    former = delay(holder, link, "value-former")
    holder.leave()
    successor = cell.holder(id="run", writer=1)
    cell.check(successor.write("value-next"), "the next holder cannot write")
    deliver(former, "value-former", "value-next", "a former holder's write has replaced that of the next holder")
    successor.finish()


def one_cluster(cell: Cell) -> None:
    """One lock has one cluster"""
    def contend(second_store: Store) -> Contender:
        links = [cell.link(), cell.link(second_store)]
        # An endpoint that is silent for 100 ms does not count. So that a loaded machine cannot cause that, the lease comes last.
        for link in links:
            link.before_lease = functools.cache(lambda: all(each.has_named_cluster.wait(3) for each in links))
        return cell.contender(endpoints=",".join(link.address for link in links), timeout=10)

    cell.begin(also_in=cell.site.other_cluster)
    split = contend(cell.site.other_cluster)
    # A member of a group of shards keeps trying, and only logs the reason.
    cell.until("a complaint", lambda: split.reported("holds") or split.has_ended() or "different clusters" in split.errors.read_text())
    time.sleep(1)  # A wrong admission needs some time to show.
    cell.check(not split.reported("holds"), "a contender has got its hold, although two clusters answer it")
    cell.check(cell.kind == "shard" or not split.succeeds(), "a contender has reported success without its work")
    split.process.kill()
    contend(cell.store).await_hold().finish()


def success(cell: Cell) -> None:
    """Success means done"""
    if cell.kind in ("task", "once"):
        for is_killed in False, True:
            cell.begin()
            holder = cell.holder(ttl=SHORT_TTL, attempts=1)
            if is_killed:
                holder.process.kill()
            else:
                holder.finish()
            later = cell.contender(attempts=1, standby=0)
            cell.check(not later.holds_or_ends(), "the work has got a second attempt")
            cell.check(later.succeeds() != is_killed, f"the result is wrong for work that was {'killed' if is_killed else 'done'}")
    else:
        cell.begin()
        link = cell.link()
        holder = cell.holder(endpoints=link.address)
        # The news of the loss arrives only after the work has ended.
        link.passes_answers.clear()
        cell.delete_leased_keys()
        holder.order("finish")
        cell.until("the end of the work", cell.is_resource_free)
        time.sleep(0.3)  # The holder needs some time to draw a wrong conclusion.
        link.passes_answers.set()
        cell.check(not holder.succeeds(), "work that has lost its hold has ended with success")


def limits(cell: Cell) -> None:
    """A limit that you give holds"""
    cell.begin(tasks=2)
    holder = cell.holder(limit=3)
    if cell.kind == "once":
        holder.leave()
    # The limit of a lock or a leadership is that of the wait. The others have a number, which the holder has set higher.
    has_number = cell.kind in ("permit", "task", "shard", "once")
    stricter = cell.contender(limit=1, attempts=1) if has_number else cell.contender(writer=1, timeout=1)
    cell.check(stricter.is_refused(), "a contender has gone beyond its limit")


def nesting(cell: Cell) -> None:
    """Nobody waits for their own hold"""
    cell.begin()
    nested = cell.adapter.nest(cell.terms()).await_hold()
    cell.check(not nested.succeeds(), "a holder has got its own hold a second time")


def logins(cell: Cell) -> None:
    """Nobody gets in unasked"""
    cell.use_store_with_logins()
    cell.begin()
    cell.check(cell.contender(user="").is_refused(), "a contender without a login was not refused")
    holder = cell.holder()
    if cell.kind != "shard":
        stranger = {"user": "", **({"id": "0"} if cell.kind == "task" else {})}
        cell.check(not cell.take_away(holder, successor="other", **stranger), "an operator without a login was not refused")
    holder.finish()


def empty_variables(cell: Cell) -> None:
    """An empty variable destroys nothing"""
    cell.use_own_store()
    cell.begin()
    holder, waiter = cell.holder(), cell.waiter()
    cell.check(cell.contender(name="").is_refused(), "a contender without a name was not refused")
    if cell.kind != "shard":
        cell.check(not cell.take_away(holder, name="", successor=waiter.terms.id), "an empty name was not refused")
        cell.check(not cell.take_away(holder, id="", fence="", successor=""), "an empty holder was not refused")
    if cell.interface == "command":
        cell.check(not cell.adapter.run("del --prefix {name}", cell.terms(name="")), "an empty prefix was not refused")
    cell.check(not waiter.reported("holds"), "the holder has lost its hold")
    holder.finish()


def resources(cell: Cell) -> None:
    """A lack of resources is an error"""
    shortages = [f"--nofile={count}" for count in range(5, 21)]
    if cell.site.is_thorough:
        # The limit of processes does not apply to root. With stacks of a gibibyte, the address space limits the threads instead.
        shortages += [f"--stack={GIB},--as={count * GIB + GIB * 7 // 8}" for count in range(13)]
    else:
        shortages = shortages[zlib.crc32(cell.kind.encode()) % 4::4]
    for rlimits in shortages:
        print(rlimits, file=cell.notes, flush=True)
        cell.begin()
        starved = cell.contender(rlimits=rlimits, ttl=SHORT_TTL, timeout=3, attempts=1)
        if starved.holds_or_ends():
            starved.order("finish")
            starved.succeeds()
            continue
        cell.check(not starved.succeeds(), "a contender has reported success without its work")
        if cell.kind == "task":
            cell.holder(attempts=1).finish()


ROWS = (exclusion, stopping, breaking, fencing, late_writes, one_cluster, success, limits, nesting, logins, empty_variables, resources)
