"""The rollout `upgrades`: each host's scripts and timer, and its plans."""
from .host import Host, Unit
from .manual import Manual

MARK = "/var/lib/out-of-service/upgrading"


class Rollout:
    def __init__(self, site) -> None:
        self.site = site
        self.manual: Manual = site.manual
        self.version = 0
        self.hosts: list[Host] = []
        self.timers: dict[Host, Unit] = {}

    def zone(self, host: Host) -> str:
        return host.name.partition("-")[0]

    def has_no_zones(self) -> bool:
        """Then only Conclave's own judgement keeps the members, and the database's machines, apart."""
        return self.site.settings["plan"] == "half-of-all" and self.manual.offers("--ignore-groups")

    def set_up(self, host: Host) -> None:
        site, zone = self.site, self.zone(host)
        before, flags = "", f"--drain-host {host.address} --drain-time {site.web.drain_s} --ttl {site.ttl_s}"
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
        # The gateway's machine has no twin, so a reboot would be an outage.
        reboots = site.settings["upgrade"] == "reboot" and host is not site.web.gateway
        work, reboot_flag = ("sleep 2\nreboot", "--reboot ") if reboots else (f"systemctl restart {unit}\nsleep 3", "")
        if self.has_no_zones():
            flags = flags.replace(f"--drain-host {host.address}", "--drain")
            if reboots:
                work, reboot_flag = "sleep 2\ntouch /run/reboot-required", "--reboot-if-needed "
        host.add_script("upgrade.sh", f"{before}touch {MARK}\n{work}")
        host.add_script("healthy.sh", f"{check}\nrm -f {MARK}")
        line = f"exec conclave rollout run upgrades --id {host.name} {flags} {reboot_flag}--until healthy.sh -- upgrade.sh"
        self.timers[host] = Unit(line, restart_s=1.5 * site.ttl_s, restarts_after_success=True)

    def start(self, hosts: list[Host]) -> None:
        self.version += 1
        self.hosts = hosts
        self.store_plan()
        for host in hosts:
            host.enable("rollout", self.timers[host])

    def store_plan(self) -> None:
        rows = "".join(f"{host.name},{self.zone(host)}\n" for host in self.hosts)
        (self.site.workstation.folder / "root/hosts.csv").write_text("host,zone\n" + rows)
        limits = "--limit 50%" if self.has_no_zones() else "--limit 4 --zone-limit 1"
        self.site.operator.do(f"rollout start upgrades --version {self.version} --hosts hosts.csv {limits} --keep-up web=2 "
                              f"--deadline {5 * self.site.ttl_s}s --on-overdue {self.site.settings['overdue']}")
