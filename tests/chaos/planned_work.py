"""Drills for hosts that have both of the manual's timers. No fault strikes, so no request may fail.

A machine with the earlier release keeps that release's faults. So it never gets the broken version, the standby instance or a released
permit. It never has to wait for another host's instance, and it is not due in both plans at once.
"""
import contextlib
import time
from collections.abc import Callable, Iterator

from .events import Act, event
from .history import Effect, Kind, Promise
from .host import Host, Unit
from .rollout import BREAKS, BROKEN, DEGRADED, REBOOTS, UPGRADES

# Each host of a kind waits for the one before it, in two plans.
WHOLE_SITE_TTLS = 55
MEMBERS_APART = {"members": "apart"}


def planned(targets: str, **needs: str) -> Callable:
    return event(Kind.ROUTINE, targets, Effect.DRAINS, lane="rollout", is_drill=True, timers="both", **needs)


def pick_current(site, act: Act) -> Host:
    return act.chance.choice([host for host in act.hosts if host not in site.earlier_hosts])


def await_plan(site, step: str, has_ended: Callable[[], bool]) -> None:
    with site.demanding(Promise.ENDS_BY_ITSELF, step):
        site.wait_until(has_ended, ttls=11)


def await_service(site, step: str, hosts: list[Host], ttls: float = 2) -> None:
    with site.demanding(Promise.HOSTS_SERVE, step, hosts):
        for host in hosts:
            site.await_request(host, ttls)


@contextlib.contextmanager
def rebooting(site, step: str, hosts: list[Host]) -> Iterator[None]:
    """The block makes these hosts ask for their reboots. Each of them must get one, and give its permit back."""
    with site.demanding(Promise.HOSTS_REBOOT, step, hosts):
        yield
        await_plan(site, step, lambda: site.rollout.have_rebooted(hosts))


@planned("all")
def upgrade_and_reboot(site, act):
    """A new version and a new kernel arrive together. The plans have to finish without the operator."""
    rollout = site.rollout
    rebooters = [host for host in act.hosts if rollout.may_reboot(host)]
    earlier = [host for host in rebooters if host in site.earlier_hosts]
    current = [host for host in rebooters if host not in earlier]
    rollout.store_standing_plan()
    with rebooting(site, "the work of both plans", rebooters):
        rollout.start(act.hosts)
        rollout.require_reboot(current)
        site.wait_until(lambda: rollout.have_rebooted(current) and rollout.is_done() or any(map(rollout.has_stopped, rollout.plans)),
                        WHOLE_SITE_TTLS)
        act.expect(rollout.is_done(), "the upgrade")
        rollout.require_reboot(earlier)
    await_service(site, "the time after both plans", site.web.servers)


def break_upgrade(site, act: Act, host: Host, hosts: list[Host], canary: Host | None = None) -> None:
    """The version fails on this host, which then needs a reboot. Its backend passes the registry's check, but must get no request."""
    rollout = site.rollout
    rollout.store_standing_plan()
    host.file(BREAKS).touch()
    rollout.start(hosts, canary)
    act.expect(site.wait_until(lambda: host.file(BROKEN).exists() and rollout.has_stopped(UPGRADES), WHOLE_SITE_TTLS), "breaking the backend")
    with site.demanding(Promise.HOSTS_STAY_UP, "the time after a failed upgrade", [host]):
        rollout.require_reboot([host])
        time.sleep(2 * site.ttl_s)
    host.file(BREAKS).unlink()


@planned("webs", ids="lasting")
def reboot_broken_host(site, act):
    """The host was at fault, so the operator repairs it. Its reboot has to wait for that."""
    rollout, host = site.rollout, pick_current(site, act)
    break_upgrade(site, act, host, [host])
    with rebooting(site, "the reboot of a repaired host", [host]):
        rollout.retry_and_forgive(UPGRADES, host, act.expect)
        await_plan(site, "the upgrade of a repaired host", rollout.is_done)
    await_service(site, "the time after the repair", [host])


@planned("webs")
def recover_from_bad_version(site, act):
    """The operator only starts a better version. With the failed host drained, --keep-up cannot spare the canary."""
    rollout, host = site.rollout, pick_current(site, act)
    canary = act.chance.choice([other for other in act.hosts if other is not host])
    break_upgrade(site, act, host, act.hosts, canary)
    with rebooting(site, "the reboot after a better version", [host]):
        rollout.start(act.hosts, canary)
        site.wait_until(lambda: rollout.is_done() or rollout.has_stopped(UPGRADES), WHOLE_SITE_TTLS)
        await_plan(site, "the better version", rollout.is_done)
    await_service(site, "the time after the better version", act.hosts)


@planned("webs")
def retry_released_reboot(site, act):
    """A unit fails at the boot, so the operator releases the host's permit. The host needs no further reboot when it is repaired."""
    rollout, host = site.rollout, pick_current(site, act)
    rollout.store_standing_plan()
    host.file(DEGRADED).touch()
    with site.demanding(Promise.HOSTS_REBOOT, "the reboot before the release", [host]):
        rollout.require_reboot([host])
        site.wait_until(lambda: rollout.reboot_of(host).get("activity") == "checking", ttls=4)
    act.expect(site.operator.do(f"rollout release {REBOOTS} {host.name}"), "release")
    # The repair comes when the host's units have given up.
    time.sleep(site.ttl_s / 2)
    host.file(DEGRADED).unlink()
    rollout.retry_and_forgive(REBOOTS, host, act.expect)
    await_service(site, "the time after retry and forgive", [host], ttls=9)
    await_plan(site, "the reboot of a repaired host", lambda: rollout.have_rebooted([host]))


@planned("webs")
def upgrade_beside_standby(site, act):
    """The host has a second instance, whose check would pass only on the active machine."""
    host = pick_current(site, act)
    host.enable("standby", Unit(f"exec conclave register standby {host.address}:9000 --check false --ttl {site.ttl_s} --drain 0"))
    act.expect(site.wait_until(lambda: host.address in site.operator.ask("discover standby")[1], ttls=2), "registering the standby")
    site.rollout.start([host])
    await_plan(site, "the upgrade beside a standby", site.rollout.is_done)
    await_service(site, "the time after the upgrade beside a standby", [host])
    host.disable("standby")


@planned("webs")
def reboot_small_service(site, act):
    """The service has two instances, and the standing plan's limit would admit both of their hosts."""
    rollout, (second, *others, first) = site.rollout, act.hosts
    rollout.store_standing_plan()
    for host in others:
        host.stop("web")
    with rebooting(site, "the reboots of a small service", [first, second]):
        rollout.require_reboot([first])
        if first in site.earlier_hosts:
            site.wait_until(lambda: len(site.listed("web")) < 2, ttls=2)
        rollout.require_reboot([second])
    await_service(site, "the time after the reboots of a small service", [first, second])
    for host in others:
        host.start("web")


@planned("members", **MEMBERS_APART)
def reboot_beside_stopped_member(site, act):
    """The operator works on one member, so the cluster cannot spare another. That other one may be behind NAT."""
    stopped, host = act.chance.choice(act.hosts[:-1]), act.hosts[-1]
    site.rollout.store_standing_plan()
    stopped.stop("conclaved")
    with rebooting(site, "the reboot of a member", [host]):
        with site.demanding(Promise.HOSTS_STAY_UP, "the work on another member", [host]):
            site.rollout.require_reboot([host])
            site.wait_until(lambda: site.rollout.reboot_of(host).get("state") in ("waiting", "running"), ttls=2)
            time.sleep(site.ttl_s)
        stopped.start("conclaved")
