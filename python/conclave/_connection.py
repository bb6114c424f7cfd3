import os
import sys
from collections.abc import Callable, Iterable, Mapping
lazy import asyncio

from . import _programs
from ._cache import Cache
from ._child import Message
from ._election import Election
from ._errors import InvalidArgument, Timeout
from ._flag import Stop, blocking
from ._holds import Semaphore
from ._keys import Listing, Transactions, key_field
from ._link import Link, milliseconds
from ._locks import Lock, Names, ReentrantLock
from ._monitoring import Counters, Listener, LockEntry, counters_of
from ._once import Once
from ._registry import Registration, Service, Status
from ._shards import Shards
from ._tasks import TaskQueue, failure_of


def connect(
    endpoints: str | Iterable[str] | None = None,
    *,
    ttl: float = 10,
    cacert: str | os.PathLike[str] | None = None,
    cert: str | os.PathLike[str] | None = None,
    key: str | os.PathLike[str] | None = None,
    user: str | None = None,
    password: str | None = None,
    password_file: str | os.PathLike[str] | None = None,
    command_timeout: float | None = None,
    dial_timeout: float | None = None,
    program: str | os.PathLike[str] | None = None,
    namespace: str | None = None,
    auto_sync_interval: float | None = None,
    bare_namespace: bool = False,
) -> Connection:
    """Returns at once. The first call starts the child process, which then connects.

    The arguments are the flags of the command `conclave`, and times are in seconds. What you leave
    out is read from the same variables, such as CONCLAVE_ENDPOINTS. If this machine dies, others
    get its locks after `ttl`. `program` is the path of `conclave`.

    namespace: a prefix such as "/team-a/", which is put before all keys. "" means none.
    bare_namespace: accept a namespace such as "/app", although it contains the keys of "/app2/".
    auto_sync_interval: how often to ask for the members, which are used if the endpoints fail.
    """
    environment = dict(os.environ)
    if password is not None or password_file is not None:
        environment.pop("CONCLAVE_PASSWORD", None)
        environment.pop("CONCLAVE_PASSWORD_FILE", None)
    if endpoints is not None and not isinstance(endpoints, str):
        endpoints = ",".join(endpoints)
    if endpoints == "":
        raise InvalidArgument("endpoints names no address")
    # Pass the settings in the environment, so that `ps` does not show the password.
    texts = {"ENDPOINTS": endpoints, "NAMESPACE": namespace, "USER": user, "PASSWORD": password}
    for name, text in texts.items():
        if text is not None:
            environment[f"CONCLAVE_{name}"] = text
    if bare_namespace:
        environment["CONCLAVE_BARE_NAMESPACE"] = "true"
    for name, seconds in {
        "COMMAND_TIMEOUT": command_timeout,
        "DIAL_TIMEOUT": dial_timeout,
        "AUTO_SYNC_INTERVAL": auto_sync_interval,
    }.items():
        if seconds is not None:
            environment[f"CONCLAVE_{name}"] = f"{milliseconds(name.lower(), seconds)}ms"
    files = {"CACERT": cacert, "CERT": cert, "KEY": key, "PASSWORD_FILE": password_file}
    for name, path in (*files.items(), ("SETTINGS_FILE", None)):
        # A child may be started after this process has changed its directory.
        if path := path or environment.get(f"CONCLAVE_{name}"):
            environment[f"CONCLAVE_{name}"] = os.path.abspath(path)
    command = [_programs.find("conclave", program), "pipe", f"--ttl={milliseconds('ttl', ttl)}ms"]
    if namespace := environment.get("CONCLAVE_NAMESPACE") or namespace:
        command.append(f"--namespace={namespace}")
    elif namespace == "":
        command += ["--namespace", ""]
    return Connection(Link(command, environment))


def _labels_of(
    service: str, zone: str, version: str, tags: Iterable[str], metadata: Mapping[str, str] | None
) -> Message:
    labels = {"zone": zone, "version": version, "metadata": dict(metadata or {})}
    return {"service": service, **labels, "tags": [tags] if isinstance(tags, str) else list(tags)}


class Connection(Transactions):
    """Made by connect(). One is enough for all threads and event loops of a program.

    It also works after a fork, and can be pickled. The other process then gets a session of its
    own, and none of the holds. Only the pickles of `multiprocessing` contain the password.
    """

    def __init__(self, link: Link) -> None:
        self._link = link

    def lock(
        self,
        name: str | Callable[..., str],
        *,
        shared: bool = False,
        reentrant: bool = False,
        timeout: float | None = None,
        label: str | None = None,
        heartbeat: float | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Lock:
        """A fair lock, for `with`, `async with` or as a decorator.

        name: for a decorator, it may be a function that makes the name from each call's arguments.
        shared: hold it as a reader, together with other readers.
        reentrant: the thread or task that holds it may take it again, and releases it as often.
        timeout: raise Timeout after this many seconds. 0 tries once, and None waits for ever.
        label: what `conclave lock --list` shows about the holder.
        heartbeat: give the lock up if the holder does not call heartbeat() for this long.
        stop: give the wait up, and raise Stopped, once its is_set() is true.
        leave_running: let subprocesses outlive the hold. By default, those that a thread has
            started inside `with` are terminated if the hold is lost, before the next holder starts.
        """
        if shared and reentrant:
            raise InvalidArgument("a lock cannot be both shared and reentrant")
        request = {"op": "lock", "shared": shared, "label": label}
        kind = ReentrantLock if reentrant else Lock
        return kind(self._link, "", request, timeout, heartbeat, stop, leave_running)._named(name)

    def lock_all(
        self,
        names: Names,
        *,
        shared: bool = False,
        timeout: float | None = None,
        label: str | None = None,
        heartbeat: float | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Lock:
        """Like lock(), for up to 32 locks: all or none. Their order cannot cause a deadlock."""
        request = {"op": "lock_all", "shared": shared, "label": label}
        return Lock(self._link, "", request, timeout, heartbeat, stop, leave_running)._named(names)

    def once(
        self,
        name: str,
        *,
        every: float,
        standby: bool = False,
        attempts: int | None = None,
        label: str | None = None,
        heartbeat: float | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Once:
        """A job that one process runs in each period of `every` seconds, as by `conclave once`.

        Call repeat(), or use it like a lock. That raises NotDue if the run falls to another
        process, and Refused if the period's last attempt has failed. It waits a period at most.

        standby: wait for the other process, and take over if its run fails or dies.
        attempts: the most runs in one period. The default is 1, or 5 with `standby`.
        """
        request = {"op": "once", "name": name, "every_ms": milliseconds("every", every)}
        request |= {"standby": standby, "attempts": attempts, "label": label}
        return Once(self._link, f"the job {name}", request, every, heartbeat, stop, leave_running)

    async def locks_async(self, prefix: str = "") -> list[LockEntry]:
        """The holders and waiters of all locks whose names begin with `prefix`, in their order."""
        answer = await self._ask_async({"op": "locks", "prefix": prefix})
        return [LockEntry(*row) for row in answer["locks"]]

    async def break_lock_async(self, name: str, fence: int, *, force: bool = False) -> bool:
        """Takes the lock from the holder with that fence. Returns False if there is none.

        It waits for up to the holder's TTL, so that the holder can stop before the next one starts.
        force: let the next one in at once, although the holder may still be working.
        """
        request = {"op": "break", "name": name, "fence": fence, "force": force}
        return bool((await self._ask_async(request))["broken"])

    def semaphore(
        self,
        name: str,
        limit: int | None = None,
        *,
        initial_limit: int | None = None,
        transient: bool = False,
        weight: int = 1,
        timeout: float | None = None,
        label: str | None = None,
        heartbeat: float | None = None,
        id: str | None = None,
        stop: Stop | None = None,
        leave_running: bool = False,
    ) -> Semaphore:
        """Admits holders whose weights add up to `limit` at most. It is used like a lock.

        The first user stores the limit, and a different one is then refused. None means the
        stored limit.

        initial_limit: like `limit`, but a stored limit replaces it, so an operator can change it.
        transient: do not store the limit, so that the semaphore is gone when nobody uses it.
        id: names a run, the same on every attempt. It has a checkpoint, and one holder at a time.
        """
        request = {"op": "semaphore", "name": name, "weight": weight, "label": label, "run": id}
        request |= {"limit": limit, "initial_limit": initial_limit, "transient": transient}
        subject = f"a permit of {name}"
        return Semaphore(self._link, subject, request, timeout, heartbeat, stop, leave_running)

    def tasks(
        self,
        name: str,
        *,
        initial_limit: int | None = None,
        retries: int = 3,
        retry_pause: float = 5,
        label: str | None = None,
        heartbeat: float | None = None,
        leave_running: bool = False,
    ) -> TaskQueue:
        """A queue of tasks. If a worker dies, another one continues from its checkpoint.

        The arguments apply to the tasks that you take through this object.

        initial_limit: how many tasks may run at once on all workers, unless a limit is stored.
        retries: how often a task is tried again if it fails or its worker dies.
        retry_pause: the seconds before the first retry. The pause doubles with each attempt.
        heartbeat: count as dead if the task's heartbeat() is not called for this long.
        leave_running: as for lock().
        """
        options = {"initial_limit": initial_limit, "retries": retries, "label": label}
        options["retry_pause_ms"] = milliseconds("retry_pause", retry_pause)
        return TaskQueue(self._link, name, options, heartbeat, leave_running)

    def shards(
        self,
        group: str,
        name: str,
        *,
        count: int = 64,
        every: float = 1,
        join_delay: float = 3,
        stop: Stop | None = None,
    ) -> Shards:
        """For `for` and `async for`: joins the group, and yields the list of this member's shards.

        The body runs after each change, and at least `every` so many seconds. By its end, all work
        on shards that are not in the list must have stopped, because they are then given away. The
        loop lasts through outages, with an empty list. Leaving it leaves the group.

        name: of this member. Keep it across restarts, so that the member gets the same shards.
        count: the number of shards, from 1 to 4096. It must be the same for all members.
        join_delay: a new member gets shards only after this long, so that a crash loop moves none.
        """
        milliseconds("every", every)
        request = {"op": "join", "group": group, "name": name, "count": count}
        request["join_delay_ms"] = milliseconds("join_delay", join_delay)
        return Shards(self._link, request, every, stop)

    def election(self, name: str) -> Election:
        return Election(self._link, name)

    def register(
        self,
        service: str,
        address: str,
        *,
        id: str | None = None,
        status: Status = "up",
        weight: int = 100,
        zone: str = "",
        version: str = "",
        tags: Iterable[str] = (),
        metadata: Mapping[str, str] | None = None,
        drain: float = 3,
    ) -> Registration:
        """For `with` or `async with`: lists HOST:PORT as an instance of the service.

        The instance is announced again after an outage. At the end it gets no new requests for
        `drain` seconds, and is then removed. `id` is the address unless you give one.
        """
        request: Message = {"op": "register", "address": address, "instance": id, "status": status}
        request |= {"weight": weight, **_labels_of(service, zone, version, tags, metadata)}
        return Registration(self._link, request, drain)

    def service(
        self,
        name: str,
        *,
        zone: str = "",
        version: str = "",
        tags: Iterable[str] = (),
        metadata: Mapping[str, str] | None = None,
        keep_missing: float | None = None,
        in_background: bool = False,
    ) -> Service:
        """The available instances of a service that meet all of the given conditions.

        keep_missing: instances that vanish after an outage, or as the last ones, still count for
            this long, marked as `missing`. None means 60 s, and 0 not at all.
        in_background: start reading now, and keep trying through an outage. Until that succeeds,
            reads raise Unavailable, and wait only during the first 1.5 s.
        """
        selector = _labels_of(name, zone, version, tags, metadata)
        if keep_missing is not None:
            # min() turns math.inf into a number. Without a number, the default would apply.
            selector["keep_missing_ms"] = milliseconds("keep_missing", min(keep_missing, 2**62))
        if in_background:
            selector["in_background"] = True
        return Service(self._link, selector)

    def cache(
        self,
        key: str,
        *,
        prefix: bool = False,
        stop: Stop | None = None,
        in_background: bool = False,
    ) -> Cache:
        """A local copy of the key, or with `prefix` of all keys that begin with it.

        stop: once it is set, a loop over the cache raises Stopped, as does a read that would wait.
        in_background: as for service().
        """
        return Cache(self._link, key, prefix, stop, in_background)

    async def wait_for_change_async(
        self, listing: Listing, *, timeout: float | None = None, stop: Stop | None = None
    ) -> None:
        """Returns once a key with the listing's prefix has changed since read_prefix() read it.

        It misses no change, and waits through outages. It may also return after a compaction or a
        restore, so read again and look. After `timeout` seconds it reads the keys, and raises
        Timeout if they are the same, or Unavailable.
        """
        if not isinstance(listing, Listing):
            raise InvalidArgument("wait_for_change() takes the result of read_prefix()")
        request = {"op": "await_change", "timeout_ms": milliseconds("timeout", timeout)}
        request |= {"prefix": key_field(listing.prefix), "revision": listing.revision}
        try:
            await self._link.call_async(request, stop=stop)
        except Timeout:
            # Compare the keys, because a watch is also silent in an outage or while it lags.
            if await self.read_prefix_async(listing.prefix) == listing:
                raise

    async def _ask_async(self, request: Message) -> Message:
        return (await self._link.call_async(request)).answer

    async def set_endpoints_async(self, endpoints: str | Iterable[str]) -> None:
        """Replaces the endpoints by others of the same cluster, and does not try them.

        Holds and all other settings stay. Processes that are forked later inherit the change.
        """
        await self._link.set_endpoints_async(endpoints)

    def add_listener(self, listener: Listener) -> None:
        """Calls listener(state, message) on a thread of the package, in the order of the changes.

        The states are connected, disconnected, refused, session_opened, session_in_jeopardy,
        session_safe and session_lost. There is a session from the first wait for a hold on.
        """
        self._link.listeners.append(listener)

    async def counters_async(self) -> Counters:
        """Totals for your metrics. They are also answered while the cluster is unreachable.

        They begin again at 0 in a forked process, and if the child process had to be replaced.
        """
        return counters_of((await self._link.call_async({"op": "counters"})).answer)

    locks = blocking(locks_async)
    break_lock = blocking(break_lock_async)
    wait_for_change = blocking(wait_for_change_async)
    set_endpoints = blocking(set_endpoints_async)
    counters = blocking(counters_async)

    def close(self) -> None:
        """Releases everything, and waits for the child process. Remaining holds count as lost.

        Remaining tasks are requeued, but fail if an exception is the cause of the call.
        """
        self._note_exception()
        self._link.close()

    def _note_exception(self) -> None:
        if reason := failure_of(sys.exc_info()[1]):
            self._link.fail_tasks_at_close(reason)

    async def close_async(self) -> None:
        self._note_exception()
        try:
            await asyncio.to_thread(self.close)
        except RuntimeError:  # No thread is left.
            self.close()

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Connection:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close_async()
