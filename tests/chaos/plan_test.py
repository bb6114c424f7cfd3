"""What the seeds pick: a week brings every event, and no setting vanishes unnoticed."""
import dataclasses
import datetime
import pathlib
import re
import shlex
import unittest

from . import checks, plan, steady, weekly
from .checks_test import COPIES, SERVERS
from .events import EVENTS
from .history import Event, History, Kind, Write
from .manual import Release
from .packaged_units import unit_of, variables_in
from .rollout import packaged_units

TREE = pathlib.Path(__file__).resolve().parents[2]
WEEKS = [weekly.week_of(datetime.date(2026, 1, 1) + datetime.timedelta(weeks=7 * number)) for number in range(100)]


def run_of(week, seed, **given):
    return weekly.pick_run(week, seed, given, 8, 120)


def seeds_on_conclaved():
    """Those that the weekly parts really run."""
    tests = (TREE / "tests/chaos/CMakeLists.txt").read_text()
    loop = re.search(r"foreach\(first IN ITEMS ([\d ]+)\)\n(.*)\n", tests)
    tests += "".join(loop[2].replace("${first}", first) + "\n" for first in loop[1].split())
    parts = (TREE / "tests/long_parts.txt").read_text()
    return [seed for name, first, count in re.findall(r"chaos_test\((\w+) long \d+ --week now --seed (\d+) --seeds (\d+)(?!.*etcd)", tests)
            if f"^{name}$" in parts for seed in range(int(first), int(first) + int(count))]


class Weeks(unittest.TestCase):
    def test_each_week_brings_every_event_on_every_target_and_database(self):
        # The seeds with delay play random events.
        seeds = [seed for seed in seeds_on_conclaved() if seed not in weekly.DELAY_SEEDS]
        wanted = {(name, target, None) for name, event in EVENTS.items() for target in event.targets}
        wanted |= {(name, target, database) for name, target, _ in wanted for database in ("postgresql", "redis")
                   if EVENTS[name].weight and EVENTS[name].needs.get("database", database) == database
                   and not re.search("web|bridge|^member$", target)}
        self.assertLessEqual({(name, "primary", "postgresql") for name in ("isolate", "freeze_host", "freeze_service")}, wanted)
        for week in WEEKS:
            brought = set()
            for settings, steps in (run_of(week, seed) for seed in seeds):
                self.assertLessEqual(len(steps), 12, week)
                for step in steps:
                    self.assertTrue(EVENTS[step.name].fits(settings), week)
                    self.assertEqual(step.awaits_primary, step.target == "primary")
                    self.assertGreater(step.duration_s, 8)
                    if step.target != "member" or settings["members"] == "apart":
                        brought |= {(step.name, step.target, None), (step.name, step.target, settings["database"])}
            self.assertEqual(wanted - brought, set(), week)

    def test_each_week_would_notice_a_missing_failover_of_an_isolated_or_frozen_primary(self):
        # The limit is longest if the primary is also a member, and goes on writing for a TTL.
        rules = dataclasses.replace(COPIES, ttl_s=8, members=SERVERS)
        for week in WEEKS:
            found = [(step, steps) for _, steps in (run_of(week, seed) for seed in weekly.DEALT_SEEDS) for step in steps
                     if step.name in ("isolate", "freeze_host", "freeze_service") and step.target == "primary"]
            self.assertEqual(len(found), 6)
            for step, steps in found:
                kind, ended = EVENTS[step.name], step.start_s + step.duration_s
                self.assertEqual([each for each in steps if each.start_s < ended and each.start_s + each.duration_s > step.start_s - 16], [step])
                history = History([Event(step.name, kind.kind, ["db-1"], set(kind.effects), step.start_s, ended)],
                                  [Write(1, "db-1", True, 0, step.start_s + 8)], began=step.start_s + 8, ended=ended)
                self.assertTrue(list(checks.check_progress(history, rules)), step)

    def test_each_week_brings_each_kind_of_site_for_both_databases(self):
        for week in WEEKS[:10]:
            sites = [run_of(week, seed)[0] for seed in [*seeds_on_conclaved(), *weekly.MIXED_SEEDS, *weekly.PLANNED_SEEDS]]
            for database in "postgresql", "redis":
                values = {item for settings in sites if settings["database"] == database for item in settings.items()}
                self.assertLessEqual({("servers", "two"), ("start", "adopted"), ("timers", "both"), ("nat", "web-and-member")}, values)
            self.assertEqual({settings["earlier-release"] for settings in sites}, set(plan.SETTINGS[""]["earlier-release"]))

    def test_the_planned_seeds_play_all_planned_work_and_nothing_else_on_each_gateway(self):
        names = sorted(name for name, event in EVENTS.items() if event.play.__module__.endswith("planned_work"))
        self.assertEqual({EVENTS[name].kind for name in names}, {Kind.ROUTINE})
        for week in WEEKS[:10]:
            runs = [run_of(week, seed) for seed in weekly.PLANNED_SEEDS]
            runs.append(run_of(week, 33, **{"earlier-release": "hosts-and-bridges"}))
            for settings, steps in runs:
                self.assertEqual(sorted(step.name for step in steps), names)
                self.assertEqual((settings["timers"], settings["nat"], settings["members"]), ("both", "web-and-member", "apart"))
            self.assertEqual({settings["gateway"] for settings, _ in runs[:3]}, set(plan.SETTINGS[""]["gateway"]))

    def test_each_week_has_each_round_trip_and_no_other_seed_has_a_delay(self):
        for week in WEEKS[:10]:
            delays = {seed: run_of(week, seed)[0]["round-trip"] for seed in seeds_on_conclaved()}
            self.assertEqual(set(delays.values()), set(plan.SETTINGS[""]["round-trip"]))
            self.assertEqual({seed for seed, value in delays.items() if value != "none"}, set(weekly.DELAY_SEEDS))

    def test_some_seeds_have_only_routine_work(self):
        for seed in weekly.ROUTINE_SEEDS:
            self.assertEqual({EVENTS[step.name].kind for step in run_of(WEEKS[0], seed)[1]}, {Kind.ROUTINE})

    def test_a_seed_is_fixed_by_its_week_and_differs_from_week_to_week(self):
        for seed in 2, 22:
            self.assertEqual(run_of(WEEKS[0], seed), run_of(WEEKS[0], seed))
            self.assertEqual(len({tuple(run_of(week, seed)[1]) for week in WEEKS}), len(WEEKS))

    def test_a_week_lasts_from_monday_to_sunday_even_at_the_turn_of_the_year(self):
        days = (datetime.date(2026, 12, 27) + datetime.timedelta(days) for days in range(9))
        self.assertEqual(list(map(weekly.week_of, days)), ["2026-W52", *["2026-W53"] * 7, "2027-W01"])

    def test_a_wrong_week_or_setting_is_refused(self):
        for week in "2027-W53", "53", "2026-12-30":
            self.assertRaisesRegex(ValueError, "is no week", run_of, week, 2)
        self.assertRaisesRegex(ValueError, "needs database=postgresql", run_of, WEEKS[0], 2, database="redis")


class SteadyRun(unittest.TestCase):
    def test_an_hour_has_equal_rounds_that_fit_any_seed(self):
        steps, count = steady.pick_steps(1, 8, 3600), len(steady.ROUND)
        self.assertEqual([(str(step), step.start_s % 240) for step in steps], [(str(step), step.start_s) for step in steps[:count]] * 15)
        for seed in range(50):
            settings = plan.pick_settings(seed, steady.SETTINGS)
            self.assertEqual(len(plan.named_steps(",".join(steady.ROUND), settings, 8)), count)


class Settings(unittest.TestCase):
    def test_a_site_of_two_machines_can_always_go_on_alone(self):
        sites = [plan.pick_settings(seed, {}) for seed in range(100)]
        self.assertEqual({(each["replication"], each["members"]) for each in sites if each["servers"] == "two"}, {("synchronous", "apart")})
        given = {"replication": "asynchronous"}
        self.assertEqual({plan.pick_settings(seed, given)["servers"] for seed in range(100)}, {"three"})
        self.assertRaisesRegex(ValueError, "needs replication=synchronous", plan.pick_settings, 1, given | {"servers": "two"})


class PackagedUnits(unittest.TestCase):
    def test_a_line_is_expanded_as_systemd_does_it(self):
        variables = variables_in('#PLAN=other\nPLAN=reboots\nOPTIONS=--drain --ttl 8\nHEALTHY="a b"\n')
        unit = unit_of("job@night", "ExecCondition=first\nExecStopPost=-last\nSuccessExitStatus=75 120\n"
                       "ExecStart=run %i ${PLAN} $OPTIONS ${HEALTHY} '\\\necho $${x%%y}'\n", variables)
        *before, start = unit.line.splitlines()
        self.assertEqual(before, ["export UNIT=job@night", "first || { SERVICE_RESULT=exec-condition last || true; exit 0; }"])
        self.assertEqual(shlex.split(start), ["exec", "run", "night", "reboots", "--drain", "--ttl", "8", "a b", " echo ${x%y}"])
        self.assertEqual((unit.success_statuses, unit.restarts_after_success), ((0, 75, 120), False))

    def test_the_packaged_services_drain_without_an_address_and_need_no_control_groups(self):
        units = packaged_units(Release(TREE, TREE), "--ttl 8", 12)
        for unit in units.values():
            self.assertRegex(unit.line, "exec conclave rollout run (upgrades|reboots) ")
            self.assertNotRegex(unit.line, r"--drain-host|--drain=false|\*/cgroup")
        self.assertIn("systemctl start --no-block conclave-reboot-done", units["conclave-reboot"].line)
