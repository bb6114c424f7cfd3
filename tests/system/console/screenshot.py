"""Fills a store with a made-up fleet, and takes the picture of its console that the README shows."""
import pathlib
import re
import time

from console_rig import BrowserRig, fields

PICTURE = pathlib.Path(__file__).resolve().parents[3] / "docs" / "console.png"
LEASE = 0x694D7A1B2C3D4E5F


def ago(minutes: float) -> int:
    return int((time.time() - 60 * minutes) * 1000)


def who(host: str, label: str, minutes: float) -> dict[str, object]:
    return {"host": host, "label": label, "pid": 1000 + sum(map(ord, host + label)) * 7, "since_ms": ago(minutes)}


def add_turns(rig: BrowserRig) -> None:
    rig.store_call("lease/grant", {"ID": LEASE, "TTL": 3600})
    contenders = [("deploy/shop", who("ci-2", "release 4.18.0", 4)), ("deploy/shop", who("ci-5", "hotfix 4.17.3", 1)),
                  ("schema", {**who("app-1", "nightly export", 26), "mode": "shared"}),
                  ("schema", {**who("app-4", "reindex", 12), "mode": "shared"}), ("schema", who("ci-2", "migration 212", 3))]
    for number, (name, value) in enumerate(contenders, 1):
        rig.put_all({f"{name}/{LEASE:x}+lock-{number:x}": fields(**value)}, LEASE)
    for name, hosts in {"postgres": ["db-1", "db-2", "db-3"], "scheduler": ["app-1", "app-2"]}.items():
        for number, host in enumerate(hosts, 1):
            key = f"{name}/{LEASE:x}+elect-{number << 32:x}"
            ready = {f"+elect/{name}/s/ready": fields(key=key, since_ms=ago(310))} if number == 1 else {}
            entry = fields(**who(host, "", 400), priority=40 - 10 * number)
            rig.put_all({f"+elect/{name}/c/{LEASE:x}-{number:x}": entry, key: f"{host}:5432", **ready}, LEASE)
    rig.do("semaphore", "backups", "--set-limit", 3)
    rig.put_all({f"+sem/backups/h/{zone}/{host}+{slot}": fields(**who(host, "base backup", minutes), weight=1, slot=slot,
                                                                deadline_ms=ago(minutes - 60))
                 for slot, (host, zone, minutes) in enumerate([("db-2", "eu-a", 74), ("db-3", "eu-b", 21)])})


def add_rollout(rig: BrowserRig, name: str, zones: int, per_zone: int) -> None:
    fleet = zones * per_zone
    hour = time.localtime().tm_hour
    window = f"daily {(hour - 4) % 24:02}:00-{(hour + 4) % 24:02}:00"
    rig.do("rollout", "start", name, "--version", "debian-12.9", "--fleet", fleet, "--limit", "10%", "--waves",
           "1,25%,75%,100%", "--soak", "30m", "--failure-budget", 3, "--window", window)
    root = f"+rollout/{name}/"
    plan = rig.output("get", root + "s/plan", "--print-value-only")
    round_ = ago(190)
    begun, running = fleet * 3 // 5, fleet // 10
    keys = {root + "s/plan": re.sub(r"round=\d+", f"round={round_}", plan[:-1]),
            root + "s/tally": fields(round=round_, begun=begun, first=1, past_first=1),
            root + "s/failures": fields(round=round_, count=1), root + f"x/web-{fleet - 1:02}": "the sales week's canary"}
    for number in range(fleet):
        host, known = f"web-{number + 1:02}", {"round": round_, "zone": f"eu-{chr(97 + number % zones)}"}
        if number == fleet // 3:
            keys[root + f"r/{host}"] = fields(**known, state="failed", reason="the command exited with 100", ended_ms=ago(38))
        elif number < begun - running:
            keys[root + f"r/{host}"] = fields(**known, state="done", ended_ms=ago(5 + begun - number), took_ms=420000)
        elif number < begun:
            keys[root + f"s/h/{host}"] = fields(**known, version="debian-12.9", since_ms=ago(1 + number % 5))
        else:
            keys[root + f"g/0{number:016x}-1"] = fields(id=host, zone=known["zone"], since_ms=ago(50))
    rig.put_all(keys)


def add_services_and_jobs(rig: BrowserRig) -> None:
    keys = {"config/shop/flags": fields(checkout="v2", search="on"), "config/shop/limits": fields(cart_items=200)}
    for service, count in {"shop": 18, "search": 6, "payments": 4, "images": 9}.items():
        for n in range(1, count + 1):
            status = {("shop", 5): "draining", ("shop", 12): "starting", ("search", 2): "down"}.get((service, n), "up")
            keys[f"+svc/{service}/{service}-{n:02}/instance"] = fields(
                address=f"10.0.{n % 3}.{10 + n}:{8000 + count}", zone=f"eu-{chr(97 + n % 3)}", status=status, version="4.18.0")
    for job, period, failed in [("invoices", 60, {9, 14}), ("cleanup", 15, {6})]:
        for n in range(1, 15):
            run = who(f"app-{n % 4 + 1}", f"{job}.sh", (14.4 - n) * period)
            keys[f"+once/{job}/run/{n:016x}"] = fields(
                **run, tick_ms=run["since_ms"], regular_ms=run["since_ms"], duration_ms=period * (5000 + n % 3 * 3000),
                state="failed" if n in failed else "succeeded", status=int(n in failed), fence=1)
    rig.put_all(keys)


class Picture(BrowserRig):
    member_count = 3

    def test_take_it(self) -> None:
        add_turns(self)
        add_rollout(self, "os-upgrade", 3, 14)
        add_services_and_jobs(self)
        self.start_console("--title", "production")
        self.browser.look(1440, 718)
        self.visit("rollout?name=os-upgrade")
        self.sees("web-42")
        self.browser.save_screenshot(PICTURE)
