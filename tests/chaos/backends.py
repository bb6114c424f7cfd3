"""Drills with a backend that fails in a way that its instance's status does not show."""
import re
import signal
import time

from .drills import drill
from .events import event, finish_rollout
from .history import Effect, Kind
from .host import Unit, send
from .planned_work import await_service, pick_current
from .quiet_damage import await_status
from .rollout import STAY_S, UPGRADES

NOTICE_S = 15  # after the end of a lease
CRASH_PERIOD_S = 4
OTHER_PORT = 9001
DRILLS = "lose_backend upgrade_into_crash_loop"


@drill(Kind.SILENT, "webs", Effect.RESTARTS, Effect.DRAINS)
def lose_backend(site, act):
    """The same machine is first shut down, and later loses its power. Only the second is a problem."""
    host, limit_s = pick_current(site, act), site.ttl_s + NOTICE_S
    act.expect(site.await_request(host, ttls=2), "a request before the shutdown")
    began = site.history.now()
    host.shut_down()
    time.sleep(limit_s + site.rules.window_s)
    problems = [text for status in site.history.statuses if status.began > began for text in status.problems]
    act.expect(not any(re.match("services? web:", text) for text in problems), "a shutdown without an alarm")
    host.boot()
    await_service(site, "the time after a shutdown", [host], ttls=3)

    host.power_off()
    names_host = re.compile(rf"^services? web:(?=.*lost).*({host.name}|{re.escape(host.address)})\b", re.M)
    await_status(site, act, "naming the lost instance", limit_s + site.rules.window_s, names_host.search)
    host.boot()
    await_service(site, "the time after a power cut", [host], ttls=3)
    await_status(site, act, "a clean status after the return", 3 * site.ttl_s, lambda problems: not problems)


@event(Kind.ROUTINE, "webs", Effect.DRAINS, lane="rollout", is_drill=True)
def upgrade_into_crash_loop(site, act):
    """The host's second service dies again and again under the new version, and is restarted too quickly for its check."""
    rollout, host = site.rollout, pick_current(site, act)
    host.enable("crashing", Unit(f"exec serve admin {OTHER_PORT} 0", restart_s=0))
    host.enable("its-entry", Unit(f"exec conclave register admin {host.address}:{OTHER_PORT} --check http://127.0.0.1:{OTHER_PORT}/health "
                                  f"--ttl {site.ttl_s} --drain 0"))
    act.expect(site.wait_until(lambda: f"{host.address}:{OTHER_PORT}" in site.listed("admin"), ttls=2), "registering the second service")
    rollout.start([host])
    site.wait_until(lambda: [each for each in rollout.state(UPGRADES).get("hosts", []) if each["activity"] == "working"], ttls=4)

    def crash_until_outcome() -> bool:
        send(host.main_process("crashing"), signal.SIGKILL)
        time.sleep(CRASH_PERIOD_S)
        return rollout.state(UPGRADES).get("outcome") in ("stopped", "succeeded")

    site.wait_until(crash_until_outcome, ttls=8 + STAY_S / site.ttl_s)
    act.expect(rollout.has_stopped(UPGRADES) and not rollout.is_done(), "stopping the rollout at a crash loop")
    finish_rollout(site)
    await_service(site, "the time after the crash loop", [host])
    for name in "its-entry", "crashing":
        host.disable(name)
