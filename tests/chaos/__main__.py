"""The chaos test: real databases, gateways and rollouts under random faults. README.md describes it."""
import argparse
import concurrent.futures
import dataclasses
import datetime
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys

from ..support.release_list import COMMITS, LAST_COMMIT
from . import checks, disks, growth, plan, steady, timeline, weekly
from .census import Census
from .events import EVENTS
from .host import ENVIRONMENT, SetUpError
from .manual import NotInManual, Release
from .run import Run
from .site import Programs, Site

TREE = pathlib.Path(__file__).resolve().parents[2]
# A run is the first process of its own namespaces. When it ends for any reason, the kernel removes all that it has made.
ISOLATED = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
FAILED, BROKEN, SKIPPED = 1, 2, 77


def parser() -> argparse.ArgumentParser:
    result = argparse.ArgumentParser("tests/chaos/chaos", description=__doc__, allow_abbrev=False)
    add = result.add_argument
    add("--seed", type=int, help="the first seed (default: 1)")
    add("--seeds", type=int, help="how many seeds to run (default: 3, or 1 with --seed or --steady)")
    add("--week", metavar="YYYY-Www", help="the seeds are that week's; `now` is $CONCLAVE_CHAOS_WEEK, or else this week in UTC")
    add("--minutes", type=float, default=2, help="for how long new events begin (default: 2)")
    add("--steady", action="store_true", help="repeat one round of work, and report what grows; --minutes 60 or more implies it")
    add("--only", metavar="N,N", help="play only the seed's events with these numbers")
    add("--event", metavar="NAME[:TARGET[:SECONDS[:START]]],...", help="play these events instead of a seed's")
    add("--set", metavar="NAME=VALUE,...", default="", help="settings to use instead of the seed's")
    add("--ttl", type=int, default=8, help="the TTL of all sessions, in seconds (default: 8)")
    add("--store", choices=("conclaved", "etcd"), default="conclaved")
    add("--without", choices=("failover", "failsafe", "copies"), help="turn this off but expect it, to see the checks fail")
    add("--release", metavar="COMMIT", help="take the programs, hooks and manual of this commit, which is built once")
    add("--upgrade", action="store_true", help="with --release, let the event upgrade_conclave install this checkout, and go back the next time")
    add("--build", type=pathlib.Path, default=TREE / "build", help="the build folder; results go to its folder chaos")
    add("--jobs", type=int, default=1, help="how many seeds run at once (default: 1)")
    add("--list", action="store_true", help="list the events and settings, or with --seed that seed's")
    return result


def other_release(commit: str, build: pathlib.Path) -> Release:
    # The tests of tests/releases have built these already, in folders with such names.
    folder = build / "releases" / {listed: version for version, listed in COMMITS.items()}.get(commit, commit)
    subprocess.run([TREE / "tests/releases/build_release.sh", commit, folder], check=True)
    if not (folder / "tree/packaging").exists():
        (folder / "tree").mkdir(exist_ok=True)
        files = subprocess.run(["git", "archive", commit], cwd=TREE, stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "-x", "-C", folder / "tree"], input=files, check=True)
    return Release(folder, folder / "tree")


def find_programs(flags: argparse.Namespace) -> Programs:
    build, peers = flags.build.resolve(), flags.build.resolve() / "peers/usr"
    ours = Release(build / "bin", TREE)
    release = other_release(flags.release, build) if flags.release else ours
    etcd = peers / "bin" / ("etcd-3.7" if (peers / "bin/etcd-3.7").exists() else "etcd")
    return Programs(release, ours if flags.upgrade else release, peers, etcd if flags.store == "etcd" else None)


def with_earlier_release(programs: Programs, settings: dict[str, str], build: pathlib.Path) -> Programs:
    if settings["earlier-release"] == "none":
        return programs
    earlier = other_release(LAST_COMMIT, build)
    if settings["earlier-release"] == "hooks":
        earlier = dataclasses.replace(earlier, programs=programs.release.programs)
    return dataclasses.replace(programs, earlier=earlier)


def make_plan(flags: argparse.Namespace, release: Release) -> tuple[dict[str, str], list[plan.Step]]:
    given = {name: value for name, _, value in (item.partition("=") for item in flags.set.split(",") if item)}
    if flags.steady:
        if flags.event or flags.store == "etcd" or not steady.SETTINGS.items() <= (steady.SETTINGS | given).items():
            raise ValueError("a steady run has its own events, and needs conclaved and " + ",".join(map("=".join, steady.SETTINGS.items())))
        seed = 100 * weekly.number_of(flags.week) + flags.seed if flags.week else flags.seed
        settings = plan.pick_settings(seed, steady.SETTINGS | given)
        steps = steady.pick_steps(seed, flags.ttl, 60 * flags.minutes)
    elif flags.week:
        settings, steps = weekly.pick_run(flags.week, flags.seed, given, flags.ttl, 60 * flags.minutes)
    else:
        settings = plan.pick_settings(flags.seed, given)
        if flags.event:
            return settings, plan.named_steps(flags.event, settings, flags.ttl)
        steps = plan.pick_steps(flags.seed, settings, flags.ttl, 60 * flags.minutes)
    if flags.only:
        if not set(numbers := flags.only.split(",")) <= {str(step.number) for step in steps}:
            raise ValueError(f"--only takes numbers from 1 to {len(steps)}")
        steps = [step for step in steps if str(step.number) in numbers]
    return settings, steps


def words_for(flags: argparse.Namespace, seed: int | None) -> list[str]:
    """The flags that repeat one run."""
    values = {**vars(flags), "seed": seed, "seeds": None, "jobs": 1}
    return [word for name, value in values.items() if value != parser().get_default(name)
            for word in ([f"--{name}"] if value is True else [f"--{name}", str(value)])]


def judge_growth(samples: list[growth.Sample], flags: argparse.Namespace, verdicts: dict[str, list[checks.Finding]]) -> list[str]:
    """Adds check 8 if the run is long enough for it, and returns the report."""
    round_s, length_s = steady.ROUND_TTLS * flags.ttl, 60 * flags.minutes
    if length_s < (least_s := (growth.PARTS + 1) * round_s):
        return [*growth.report(samples, length_s / 2), f"Growth is not judged, because that needs --minutes {least_s / 60:g} or more."]
    verdicts[growth.TITLE] = list(growth.check(samples, round_s, steady.LASTING_ROLES))
    return growth.report(samples, growth.PARTS * round_s)


def run_here(flags: argparse.Namespace, programs: Programs) -> int:
    settings, steps = make_plan(flags, programs.release)
    programs = with_earlier_release(programs, settings, flags.build.resolve())
    name = "-".join(filter(None, [flags.week, f"seed-{flags.seed}" * (flags.seed is not None), flags.event and steps[0].name,
                                  flags.release, "etcd" * (flags.store == "etcd"), flags.only and "part", flags.without,
                                  flags.set and settings["database"], "steady" * flags.steady,
                                  settings["round-trip"] != "none" and settings["round-trip"]]))
    output = flags.build.resolve() / "chaos" / name
    shutil.rmtree(output, ignore_errors=True)
    output.mkdir(parents=True)
    details = [", ".join(f"{name}={value}" for name, value in settings.items()),
               "To repeat it: " + shlex.join(["tests/chaos/chaos", *words_for(flags, flags.seed)])]
    print(f"{name}: {details[0]}", flush=True)
    if flags.steady:
        ENVIRONMENT.update(steady.VARIABLES)
    site = None
    try:
        site = Site(programs, settings, flags.ttl, output)
        site.database.disabled = flags.without
        for host in site.hosts if any(step.name == "step_clock" for step in steps) else ():
            host.add_clock()
        census = Census(site) if flags.steady else None
        Run(site, lambda text: print(f"{name} {site.history.now():4.0f} s: {text}", flush=True), census).play_all(steps)
    except (SetUpError, NotInManual) as error:
        print(f"{name}: the set-up has failed: {error}\nThe logs are in {output}\n{details[1]}")
        return BROKEN
    finally:
        if site:
            site.keep_logs()
    history, verdicts = site.history, checks.judge(site.history, site.rules)
    requests = checks.between(history.requests, history.began, history.ended)
    lost = "an unknown number" if history.stored is None else len(checks.lost_writes(history))
    last_began = history.events[-1].began
    before_s, after_s = (max((until - since for since, until in checks.pauses(history) if (until > last_began) == is_last), default=0)
                         for is_last in (False, True))
    details.insert(1, f"{before_s:.1f} s without writes at most, and {after_s:.1f} s at the end; "
                      f"{lost} of {len(history.writes)} acknowledged "
                      f"writes lost; {sum(bool(each.error) for each in requests)} of {len(requests)} web requests failed")
    measured = [str(site.round_trip)] if site.round_trip else []
    if census:
        measured += judge_growth(census.samples, flags, verdicts)
    (output / "timeline.html").write_text(timeline.page(name, details + measured, history, site.rules, verdicts))
    lines = [f"{name}: {details[1]}", *(f"  {line}" for line in measured)]
    for number, (title, found) in enumerate(verdicts.items(), 1):
        lines.append(f"  {'FAILED' if found else 'ok    '} {number}. {title}")
        lines += [f"           {timeline.describe(each)}" for each in found]
    lines += [f"  The test itself has failed:\n{error}" for error in site.errors] + [f"  Timeline: {output}/timeline.html"]
    status = BROKEN if site.errors else FAILED if any(verdicts.values()) else 0
    if status:
        lines.append(f"  {details[2]}" + "\n  To play only some of its events, add for example --only 1,3" * (not flags.event))
    print("\n".join(lines), flush=True)
    return status


def list_choices(flags: argparse.Namespace, release: Release) -> None:
    if flags.seed is not None:
        settings, steps = make_plan(flags, release)
        print(", ".join(f"{name}={value}" for name, value in settings.items()))
        print("\n".join(f"{step.number:3}  at {step.start_s:5.1f} s  {step}, lasting {step.duration_s:.1f} s" for step in steps))
        return
    for name, event in EVENTS.items():
        print(f"{event.kind.value:8} {name}{' (a drill)' * event.is_drill}: {', '.join(event.targets)}"
              + "".join(f" (only with {key}={value})" for key, value in event.needs.items()))
    for database, settings in plan.SETTINGS.items():
        for name, values in settings.items():
            print(f"setting  {name}: {', '.join(dict.fromkeys(values))}" + f" (only {database})" * bool(database))


def main() -> int:
    flags = parser().parse_args()
    flags.steady |= flags.minutes >= 60
    programs = find_programs(flags)
    if os.getpid() == 1 and os.environ.get("CHAOS_IS_ISOLATED"):
        return run_here(flags, programs)
    first = 1 if flags.seed is None else flags.seed
    seeds = [flags.seed] if flags.event else list(range(first, first + (flags.seeds or (3 if flags.seed is None and not flags.steady else 1))))
    try:
        if flags.week:
            if flags.event:
                raise ValueError("--week and --event exclude each other")
            if flags.week == "now":
                flags.week = os.environ.get("CONCLAVE_CHAOS_WEEK") or weekly.week_of(datetime.datetime.now(datetime.UTC))
            print(f"The week is {flags.week}.", flush=True)
        if flags.list:
            list_choices(flags, programs.release)
            return 0
        for seed in seeds:
            settings, _ = make_plan(argparse.Namespace(**{**vars(flags), "seed": seed}), programs.release)
            # Runs that start together must not each build the release.
            with_earlier_release(programs, settings, flags.build.resolve())
    except (ValueError, NotInManual) as error:
        parser().error(str(error))
    if os.geteuid() != 0 or subprocess.run([*ISOLATED, "nft", "add table bridge probe"]).returncode != 0:
        print("skipped: the chaos test needs root, namespaces and nftables")
        return SKIPPED
    thawer = disks.start_thawer()
    with concurrent.futures.ThreadPoolExecutor(flags.jobs) as pool:
        statuses = list(pool.map(lambda seed: subprocess.run(
            [*ISOLATED, TREE / "tests/chaos/chaos", *words_for(flags, seed)], pass_fds=[thawer],
            env={**os.environ, "CHAOS_IS_ISOLATED": "1", disks.THAWER: str(thawer)},
            start_new_session=True).returncode, seeds))
    if len(seeds) > 1:
        print(f"{statuses.count(0)} of {len(seeds)} seeds have passed" + "".join(
            f"; {seed} has {'failed' if status == FAILED else 'broken down'}" for seed, status in zip(seeds, statuses) if status))
    return max(status if status in (0, FAILED) else BROKEN for status in statuses)


if __name__ == "__main__":
    # Ctrl-C ends this process at once, and the runs end with it.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    exit_status = main()
    sys.stdout.flush()
    # Clients may still be waiting for a server.
    os._exit(exit_status)
