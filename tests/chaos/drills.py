"""Events with several steps, each of which has a promised effect. Any other event could excuse a broken promise, so none runs beside them."""
import contextlib
import json
import pathlib
import signal
import time
from collections.abc import Iterator

from ..support.system_postgresql import VERSION
from . import disks
from .checks import NO_PRIMARY
from .cluster import AS_ROOT
from .events import Act, Missed, event, stopped, strike
from .history import Effect, Event, Kind, Promise
from .host import Host

# Each delayed read lets the replay advance by one page, so a load of some megabytes keeps it busy for about a minute.
READ_DELAY_S = 0.04
LEAST_REPLAY_LAG_BYTES = 6_000_000
# These drills turn all replicas' machines off. The cluster has to keep its majority meanwhile, so its members run elsewhere.
COPIES = {"replication": "synchronous", "persistence": "append-only", "odd-host": "no", "members": "apart"}


def drill(kind: Kind, targets: str, *effects: Effect, **needs: str):
    return event(kind, targets, *effects, is_drill=True, **needs)


def listing(site) -> dict | None:
    has_answered, said = site.operator.ask(f"elect {site.database.name} --list -w json")
    return next((json.loads(line) for line in said.splitlines() if has_answered and line.startswith("{")), None)


def writes_again(site, ttls: float) -> bool:
    since = site.history.now()
    return site.wait_until(lambda: site.history.writes[-1].began > since, ttls)


def power_off(hosts: list[Host]) -> None:
    for host in hosts:
        host.power_off()


def boot(hosts: list[Host]) -> None:
    for host in hosts:
        host.boot()


# A slow replay

@contextlib.contextmanager
def slow_replay(site) -> Iterator[Host]:
    """One replica receives all WAL, but is far behind with the replay. It is the one that has waited longest, and so would win a tie."""
    database, queue = site.database, site.operator.ask(f"elect {site.database.name} --list")[1]
    host = min(site.replicas(), key=lambda host: queue.find(database.value(host)))
    replayers = [pid for pid in site.service_of(host) if b"startup" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()]
    # To the checks, this is like a long query on the replica: it excuses the replica's lag, and no stop of the writes.
    slowness = Event("a slow replay", Kind.ROUTINE, [host.name], set(), site.history.now())
    site.history.events.append(slowness)
    try:
        with disks.slow_reads(host.folder / database.directory / f"{VERSION}/main/pg_wal", replayers, READ_DELAY_S):
            for _ in range(2):
                database.load(site.primary())
            time.sleep(site.ttl_s / 2)
            lag = database.sql(host, "SELECT pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn()")[1]
            if not lag.isdigit() or int(lag) < LEAST_REPLAY_LAG_BYTES:
                raise Missed(f"the replay of {host.name} is not slow: {lag}")
            site.note(f"{host.name} has {lag} bytes to replay")
            yield host
    finally:
        slowness.ended = site.history.now()


@drill(Kind.ROUTINE, "primary", Effect.MEDDLES, database="postgresql")
def step_down_beside_slow_replay(site, act):
    with slow_replay(site):
        act.expect("replay_lag" in str(listing(site)), "showing the lag of the replay")
        has_succeeded, said = site.operator.ask(f"elect {site.database.name} --step-down")
        site.note(f"--step-down: {said}")
        act.expect(has_succeeded or len(site.database.hosts) == 2 and "too much to replay" in said, "--step-down")
        writes_again(site, ttls=3)


@drill(Kind.LOUD, "primary", Effect.RESTARTS, database="postgresql", servers="three")
def fail_over_beside_slow_replay(site, act):
    """Only the server is killed. A slow replica follows a new primary late, so synchronous commits need the former primary."""
    with slow_replay(site) as slow:
        strike(site.service_of(act.host), signal.SIGKILL)
        received = {host: int(site.database.sql(host, "SELECT pg_last_wal_receive_lsn() - '0/0'")[1]) for host in site.replicas()}
        # A replica that alone has the last WAL must win, however slow it is. Its replay then gets its full speed back at once.
        if received[slow] == min(received.values()):
            writes_again(site, ttls=4)


# A demotion that fails

@contextlib.contextmanager
def failing_demotion(site, host: Host) -> Iterator[None]:
    hook = host.folder / "usr/share/conclave/hooks" / site.settings["database"] / "on-demote"
    text = hook.read_text()
    hook.write_text("#!/bin/sh\nexit 1\n")
    try:
        yield
    finally:
        hook.write_text(text)


@drill(Kind.LOUD, "primary", servers="three", **COPIES)
def fail_demotion(site, act):
    """The former primary keeps running. Its commits wait for replicas that have detached, so the failover may go on."""
    with failing_demotion(site, act.host):
        act.host.stop("elect")
        act.expect(site.wait_until(lambda: site.primary() is not act.host, ttls=4), "the failover")
        act.hold()
    act.host.start("elect")
    site.await_database()


# Going on alone

def go_alone_by_command(site, act: Act) -> None:
    if act.expect(site.operator.do(f"elect {site.database.name} --go-alone"), "--go-alone"):
        site.database.is_alone = True


def await_end_of_going_alone(site) -> None:
    """Call it when all machines have power again."""
    def has_ended() -> bool:
        found = listing(site)
        return (found is not None and not found.keys() & {"alone", "unreplicated_writes"}
                and NO_PRIMARY not in site.impairments() and site.database.needs_replica(site.primary()))

    site.database.is_alone = False
    with site.demanding(Promise.ENDS_BY_ITSELF, "going on alone"):
        site.wait_until(has_ended, ttls=6)


def write_alone(site, duration_s: float) -> None:
    with site.demanding(Promise.WRITES_GO_ON, "the time without replicas"):
        time.sleep(max(duration_s, site.ttl_s))


def crash_before_replicas_return(site, primary: Host, replicas: list[Host]) -> None:
    """The replicas have longer than any failover takes."""
    primary.power_off()
    boot(replicas)
    time.sleep(4 * site.ttl_s)
    primary.boot()


@drill(Kind.SILENT, "databases", Effect.RESTARTS, **COPIES)
def go_alone(site, act):
    replicas = site.replicas()
    with site.demanding(Promise.PRIMARY_STAYS, "going on alone"):
        power_off(replicas)
        time.sleep(act.chance.choice((0, 1.3)) * site.ttl_s)
        go_alone_by_command(site, act)
        write_alone(site, act.duration_s)
        with site.demanding(Promise.WRITES_GO_ON, "the return of the replicas"):
            boot(replicas)
            await_end_of_going_alone(site)


@drill(Kind.SILENT, "databases", Effect.RESTARTS, **COPIES)
def go_alone_and_crash(site, act):
    primary, replicas = site.primary(), site.replicas()
    with site.demanding(Promise.PRIMARY_STAYS, "the crash of a primary that is alone"):
        power_off(replicas)
        go_alone_by_command(site, act)
        write_alone(site, 0)
        crash_before_replicas_return(site, primary, replicas)
    await_end_of_going_alone(site)


@drill(Kind.SILENT, "databases", Effect.RESTARTS, database="postgresql", replication="synchronous", members="apart")
def empty_standby_names_and_crash(site, act):
    """The operator goes on alone as PostgreSQL's own manual says, and takes that back when the primary accepts writes again."""
    def alter_system(host: Host, words: str) -> bool:
        return all(site.database.sql(host, text)[0] for text in (f"ALTER SYSTEM {words}", "SELECT pg_reload_conf()"))

    primary, replicas = site.primary(), site.replicas()
    with site.demanding(Promise.PRIMARY_STAYS, "the crash of a primary that is alone"):
        power_off(replicas)
        act.expect(alter_system(primary, "SET synchronous_standby_names = ''"), "ALTER SYSTEM")
        write_alone(site, 0)
        crash_before_replicas_return(site, primary, replicas)
    writes_again(site, ttls=4)
    # A rewind or a clone may have copied the setting.
    for host in site.database.hosts:
        act.expect(site.wait_until(lambda host=host: alter_system(host, "RESET synchronous_standby_names"), ttls=3), "ALTER SYSTEM")
    await_end_of_going_alone(site)


@drill(Kind.ROUTINE, "replica primary", Effect.MEDDLES, servers="two")
def reboot_one_of_two(site, act):
    """The manual's routine. The machine stays off for longer than the writes may stop."""
    if act.host is site.primary():
        if not act.expect(site.operator.do(f"elect {site.database.name} --step-down"), "--step-down"):
            return
        site.wait_until(lambda: site.primary() is not act.host, ttls=1)
    with site.demanding(Promise.PRIMARY_STAYS, "the reboot"):
        go_alone_by_command(site, act)
        act.host.shut_down()
        write_alone(site, act.duration_s)
        act.host.boot()
        await_end_of_going_alone(site)


# An operator's mistake

@drill(Kind.SILENT, "primary", Effect.RESTARTS, servers="three")
def mistype_pause(site, act):
    """Without its dashes, `pause` is a candidate's value. The command is still open in its terminal when the primary dies."""
    command = site.workstation.spawn(f"{AS_ROOT}exec conclave elect {site.database.name} pause", site.workstation.output)
    try:
        with site.demanding(Promise.PRIMARY_STAYS, "a mistyped command"), site.demanding(Promise.WRITES_GO_ON, "a mistyped command"):
            time.sleep(site.ttl_s)
        act.host.power_off()
        writes_again(site, ttls=4)
    finally:
        command.terminate()
        command.wait()
    act.host.boot()


# The moments at which Redis renames its history or forgets its position

@drill(Kind.CLUSTER, "databases", Effect.RESTARTS, database="redis", persistence="append-only", members="apart", **{"odd-host": "no"})
def restart_before_first_replica(site, act):
    """After a power cut, the master is promoted again and restarted again before any replica has learned its new replication id."""
    master, replicas = site.primary(), site.replicas()
    power_off(replicas)
    time.sleep(2)
    master.power_off()
    time.sleep(1.3 * site.ttl_s)
    master.boot()
    has_led = site.wait_until(lambda: site.database.command(master, "ROLE")[:1] == [b"master"], ttls=4)
    site.note(f"{master.name} {'is' if has_led else 'is not'} the master again")
    time.sleep(3)
    master.restart(site.database.unit)
    boot(replicas)


@drill(Kind.CLUSTER, "databases", Effect.RESTARTS, database="redis", persistence="append-only", members="apart", **{"odd-host": "no"})
def expire_backlog(site, act):
    """A master without replicas frees its backlog after `repl-backlog-ttl`, and takes a new replication id. Then it is restarted."""
    master, replicas = site.primary(), site.replicas()
    power_off(replicas)
    site.database.command(master, "CLIENT", "KILL", "TYPE", "replica")
    act.expect(bool(site.database.command(master, "CONFIG", "SET", "repl-backlog-ttl", 1)), "CONFIG SET")
    time.sleep(1.3 * site.ttl_s)
    master.restart(site.database.unit)
    boot(replicas)


@drill(Kind.CLUSTER, "databases", Effect.RESTARTS, database="redis", persistence="append-only", servers="three", members="apart",
       **{"odd-host": "no"})
def return_beside_stale_replica(site, act):
    """Two complete servers start from their append-only files, just after a replica that lacks many writes has woken up."""
    stale, good = act.chance.sample(site.replicas(), 2)
    complete = [site.primary(), good]
    with stopped(site.service_of(stale)):
        site.database.command(site.primary(), "CLIENT", "KILL", "TYPE", "replica")
        with site.demanding(Promise.WRITES_ARE_KEPT, "the return of two complete servers"):
            act.expect(writes_again(site, ttls=1), "writing with one replica")
            time.sleep(site.ttl_s / 2)
        time.sleep(1)
        power_off(complete)
        time.sleep(1.3 * site.ttl_s)
    boot(complete)
