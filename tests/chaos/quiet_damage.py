"""Drills with damage that no client notices until the next failover. `status` must name it, and a clean status promises a failover."""
import contextlib
import re
from collections.abc import Callable, Iterator

from ..support.system_postgresql import VERSION
from .drills import COPIES, drill, writes_again
from .events import Act
from .history import Effect, Kind, Promise
from .network import dropping, one_way

NOTICE_S = 120
RULES_FILE = f"/etc/postgresql/{VERSION}/main/pg_hba.conf"
OF_BOTH_DATABASES = "keep_old_password close_port_between_replicas take_lock_of_election"
NEEDS = {**COPIES, "servers": "three", "earlier-release": "none"}


def quiet_damage(**needs: str) -> Callable:
    """The decorated generator does the damage, yields a pattern for the problem that `status` must report, and repairs the damage."""
    def add(damage: Callable) -> Callable:
        def play(site, act: Act) -> None:
            with site.demanding(Promise.PRIMARY_STAYS, "quiet damage"), site.demanding(Promise.WRITES_GO_ON, "quiet damage"):
                with contextlib.contextmanager(damage)(site, act) as pattern:
                    await_status(site, act, "naming the damage", NOTICE_S, lambda problems: re.search(pattern, problems))
                is_clean = await_status(site, act, "a clean status after the repair", 3 * site.ttl_s, lambda problems: not problems)
            if is_clean:
                crash_primary(site, act)

        play.__name__ = damage.__name__
        return drill(Kind.SILENT, "databases", Effect.RESTARTS, **NEEDS | needs)(play)
    return add


def await_status(site, act: Act, step: str, limit_s: float, is_wanted: Callable[[str], object]) -> bool:
    began = site.history.now()
    has_come = site.wait_until(lambda: any(status.user == "root" and status.began > began and is_wanted("\n".join(status.problems))
                                           for status in site.history.statuses[-4:]), ttls=limit_s / site.ttl_s)
    site.note(f"{step} has taken {site.history.now() - began:.0f} s")
    return act.expect(has_come, step)


def crash_primary(site, act: Act) -> None:
    primary = site.primary()
    primary.power_off()
    act.expect(writes_again(site, ttls=3) and site.primary() is not primary, "the failover under a clean status")
    primary.boot()


@quiet_damage()
def keep_old_password(site, act: Act) -> Iterator[str]:
    host = act.chance.choice(act.hosts)
    with site.database.stale_password(host):
        if host is site.primary():
            act.expect("could not follow" in site.operator.ask(f"elect {site.database.name} --step-down")[1], "refusing --step-down")
        yield rf"{site.database.value(host)}: could not follow .*password"


@quiet_damage()
def close_port_between_replicas(site, act: Act) -> Iterator[str]:
    source, target = act.chance.sample(site.replicas(), 2)
    with dropping(f"{one_way([source.address], [target.address])} tcp dport {site.database.port}"):
        yield rf"{site.database.value(source)}: could not follow {site.database.value(target)}.*firewall"


@quiet_damage()
def take_lock_of_election(site, act: Act) -> Iterator[str]:
    """Our own command is refused. The key is the one that etcdctl would make."""
    name = site.database.name
    act.expect("another name" in site.operator.ask(f"lock {name} -- true")[1], "refusing the lock")
    lease = site.operator.ask("lease grant 600")[1].split()[1]
    act.expect(site.operator.do(f"put {name}/{int(lease, 16):x} '' --lease {lease}"), "put")
    yield f"has the lock {name}/"
    site.operator.insist(f"lease revoke {lease}")


@quiet_damage(database="postgresql")
def forget_line_for_replication(site, act: Act) -> Iterator[str]:
    host = act.chance.choice(site.replicas())
    host.do(f"sed -i '1i host replication all 10.0.0.0/24 reject' {RULES_FILE}")
    host.reload(site.database.unit)
    yield rf"could not follow {site.database.value(host)}.*pg_hba.conf"
    host.do(f"sed -i 1d {RULES_FILE}")
    host.reload(site.database.unit)


@quiet_damage(database="postgresql", archive="on")
def break_archive(site, act: Act) -> Iterator[str]:
    primary = site.primary()
    primary.do("chmod 555 /var/lib/archive")
    site.database.sql(primary, "SELECT pg_switch_wal()")
    yield rf"{site.database.value(primary)}: its archiver keeps failing"
    primary.do("chmod 777 /var/lib/archive")
    # The next file wakes the archiver.
    site.database.sql(primary, "SELECT pg_switch_wal()")


@quiet_damage(database="postgresql")
def break_restore_command(site, act: Act) -> Iterator[str]:
    host = act.chance.choice(site.replicas())
    site.database.sql(host, "ALTER SYSTEM SET restore_command = 'exit 255'")
    host.reload(site.database.unit)
    yield rf"{site.database.value(host)}: would stop at a failover"
    site.database.sql(host, "ALTER SYSTEM RESET restore_command")
    host.reload(site.database.unit)


@quiet_damage(database="redis", backlog="small")
def repeat_full_sync(site, act: Act) -> Iterator[str]:
    """The replica misses more than the backlog holds, and cannot store the master's dump."""
    database, host = site.database, act.chance.choice(site.replicas())
    host.do(f"rm -f /{database.directory}/dump.rdb; mkdir /{database.directory}/dump.rdb")
    database.command(host, "REPLICAOF", "127.0.0.1", 0)
    database.command(site.primary(), "SET", "ballast", "x" * 200_000)
    yield rf"{database.value(host)}.*repeats its full sync"
    host.do(f"rmdir /{database.directory}/dump.rdb")
