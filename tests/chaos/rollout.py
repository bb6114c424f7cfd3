"""The rollout `upgrades` and the standing plan `reboots`: each host's scripts and timers, and the plans."""
import json
from collections.abc import Callable

from .host import Host, Unit
from .manual import Manual, Release
from .packaged_units import unit_of, variables_in

UPGRADES, REBOOTS = "upgrades", "reboots"
STAY_S = 20  # for which a host waits after its instances are back
MARK = "/var/lib/out-of-service/upgrading"
# While the first of these files exists, an upgrade fails and leaves the second. A good upgrade removes that.
BREAKS, BROKEN = "/var/lib/upgrade-breaks", "/var/lib/out-of-service/broken"
# While it exists, `systemctl is-system-running` fails.
DEGRADED = "/var/lib/degraded"


def packaged_units(release: Release, timing_flags: str, timer_s: float) -> dict[str, Unit]:
    """The release's services for both timers. Their arguments are those of its manual and its package, except for the times
    and the upgrade script."""
    def text(name: str) -> str:
        return (release.source / "packaging/systemd" / name).read_text()

    upgrades = variables_in(release.manual.block("rollout.md", "/etc/conclave/rollout-upgrades"))
    upgrades["ARGUMENTS"] = f"{timing_flags} {upgrades['ARGUMENTS'].partition(' -- ')[0]} -- /usr/local/sbin/upgrade.sh"
    reboots = variables_in(text("conclave-reboot.default"))
    reboots["OPTIONS"] += f" {timing_flags}"
    return {"rollout": unit_of(f"conclave-rollout@{UPGRADES}", text("conclave-rollout@.service"), upgrades, timer_s),
            "conclave-reboot-done": unit_of("conclave-reboot-done", text("conclave-reboot-done.service"), reboots),
            "conclave-reboot": unit_of("conclave-reboot", text("conclave-reboot.service"), reboots, timer_s)}


class Rollout:
    def __init__(self, site) -> None:
        self.site = site
        self.manual: Manual = site.manual
        self.version = 0
        self.hosts: list[Host] = []
        self.canary: Host | None = None
        self.timers: dict[Host, Unit] = {}
        self.has_both_timers = site.settings["timers"] == "both"
        self.plans = [UPGRADES, REBOOTS] if self.has_both_timers else [UPGRADES]

    def zone(self, host: Host) -> str:
        return host.name.partition("-")[0]

    def has_no_zones(self) -> bool:
        """Then only Conclave's own judgement keeps the members, and the database's machines, apart."""
        return self.site.settings["plan"] == "half-of-all"

    def may_reboot(self, host: Host) -> bool:
        """The gateway's machine has no twin, so a reboot would be an outage."""
        return host not in (self.site.web.gateway, self.site.workstation)

    def set_up(self, host: Host) -> None:
        site, zone = self.site, self.zone(host)
        before, timing_flags, timer_s = "", f"--drain-time {site.web.drain_s} --ttl {site.ttl_s}", 1.5 * site.ttl_s
        if zone == "db":
            unit = site.database.unit
            check = "pg_isready -q" if unit == "postgresql" else "bash -c ': < /dev/tcp/127.0.0.1/6379'"
            if site.settings["upgrade-script"] == "steps-down" or self.manual.says("Hand the leadership over in your script"):
                before = (f'if [ "$(conclave elect {site.database.name} --leader)" = {site.database.value(host)} ]; then\n'
                          f"  conclave elect {site.database.name} --step-down || exit 75\nfi\n")
        elif zone == "member":
            unit, check = "conclaved", f"curl -fsS -m 2 -o /dev/null http://{host.address}:2381/health"
        elif zone == "web":
            unit, check = "web", "pidof -x serve > /dev/null"
        else:
            unit, check = "bridge", "true"
        reboots = site.settings["upgrade"] == "reboot" and self.may_reboot(host)
        work, reboot_flag = ("sleep 2\nreboot", "--reboot ") if reboots else (f"systemctl restart {unit}\nsleep 3", "")
        if reboots and (self.has_no_zones() or self.has_both_timers):
            work, reboot_flag = "sleep 2\ntouch /run/reboot-required", "--reboot-if-needed "
        before += f"if [ -e {BREAKS} ]; then touch {BROKEN}; exit 100; fi\nrm -f {BROKEN}\n"
        host.add_script("upgrade.sh", f"{before}touch {MARK}\n{work}")
        host.add_script("healthy.sh", f"{check}\ntest ! -e {BROKEN}\nrm -f {MARK}")
        if self.has_both_timers:
            self.set_up_packaged_units(host, packaged_units(host.release, timing_flags, timer_s))
            return
        flags = ("--drain " if self.has_no_zones() or host.is_behind_nat else f"--drain-host {host.address} ") + timing_flags
        line = f"exec conclave rollout run upgrades --id {host.name} {flags} {reboot_flag}--until healthy.sh -- upgrade.sh"
        self.timers[host] = Unit(line, restart_s=timer_s, restarts_after_success=True)

    def set_up_packaged_units(self, host: Host, units: dict[str, Unit]) -> None:
        # Without such a hook, Debian cannot tell whether it needs a reboot.
        host.write("/etc/kernel/postinst.d/unattended-upgrades", "touch /run/reboot-required")
        self.timers[host] = units.pop("rollout")
        for name, unit in units.items() if self.may_reboot(host) else ():
            host.enable(name, unit)

    def start(self, hosts: list[Host], canary: Host | None = None) -> None:
        self.version += 1
        self.hosts, self.canary = hosts, canary
        self.store_plan()
        for host in hosts:
            host.enable("rollout", self.timers[host])

    def store_plan(self) -> None:
        rows = "".join(f"{host.name},{self.zone(host)}\n" for host in self.hosts)
        (self.site.workstation.folder / "root/hosts.csv").write_text("host,zone\n" + rows)
        limits = "--limit 50% --zone-limit none" if self.has_no_zones() else "--limit 4 --zone-limit 1"
        limits += f" --canary {self.canary.name if self.canary else 'none'}"
        self.site.operator.do(f"rollout start upgrades --version {self.version} --hosts hosts.csv {limits} --keep-up web=2 "
                              f"--deadline {5 * self.site.ttl_s + STAY_S}s --on-overdue {self.site.settings['overdue']}")

    def store_standing_plan(self) -> None:
        """The manual's plan, with a short deadline and without its window."""
        page = "reboots.md" if "reboots.md" in self.manual.pages else "rollout.md"
        line = self.manual.command(page, f"conclave rollout start {REBOOTS}").removeprefix("conclave ").partition(" --deadline")[0]
        self.site.operator.do(f"{line} --deadline {5 * self.site.ttl_s + STAY_S}s --on-overdue {self.site.settings['overdue']}")

    def require_reboot(self, hosts: list[Host]) -> None:
        """An unattended upgrade asks for a reboot, and starts conclave-reboot.service when it ends."""
        for host in hosts:
            self.site.wait_until(lambda host=host: host.run("touch /run/reboot-required")[0], ttls=2)
            host.start("conclave-reboot")

    def retry_and_forgive(self, plan: str, host: Host, expect: Callable[[bool, str], bool]) -> None:
        """The host's timer fires right afterwards, which saves the test a wait."""
        for words in f"retry {plan} {host.name}", f"forgive {plan}":
            expect(self.site.operator.do(f"rollout {words}"), words)
        host.start("rollout" if plan == UPGRADES else "conclave-reboot")

    def state(self, plan: str) -> dict:
        said = self.site.operator.ask(f"rollout status {plan} -w json")[1]
        return next((json.loads(line) for line in said.splitlines() if line.startswith("{")), {})

    def is_done(self) -> bool:
        """Whether every host has the current version."""
        return self.state(UPGRADES).get("done") == len(self.hosts)

    def has_stopped(self, plan: str) -> bool:
        return self.state(plan).get("outcome") == "stopped"

    def reboot_of(self, host: Host) -> dict:
        """What the standing plan says of the host."""
        return next((each for each in self.state(REBOOTS).get("hosts", []) if each["id"] == host.name), {})

    def have_rebooted(self, hosts: list[Host]) -> bool:
        """Whether these hosts need no reboot, and the standing plan is idle and admits the next host."""
        if not all(host.run("test ! -e /run/reboot-required")[0] for host in hosts):
            return False
        state = self.state(REBOOTS)
        return state.get("outcome") == "under_way" and not any(state[key] for key in ("running", "waiting", "failed"))
