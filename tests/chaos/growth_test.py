"""Check 8 on made-up samples of an hour: a planted leak is found, and noise is not."""
import math
import random
import unittest

from .growth import CLUSTER, DESCRIPTORS, MEMORY, STORE, THREADS, Sample, check, report

ROUND_S, HOUR_S = 240, 3600


def life(measure, value_at, since=0, until=HOUR_S, role="conclaved", host="member-a"):
    return [Sample(role, host, str(since), {measure: int(value_at(time - since))}, time) for time in range(since, until, 3)]


def noisy(value_at, amplitude, seed):
    """Adds what the work of each round takes and gives back, some jitter, and rare peaks."""
    chance = random.Random(seed)
    return lambda time: value_at(time) + amplitude * ((time % ROUND_S < 60) + chance.random() + 20 * (chance.random() < 0.02))


def found(samples, roles=()):
    return [finding.text for finding in check(samples, ROUND_S, set(roles))]


class Leaks(unittest.TestCase):
    def test_one_more_in_each_round_is_found_under_noise(self):
        for measure in DESCRIPTORS, THREADS, "keys", "leases", "watches":
            for seed in range(10):
                self.assertEqual(len(found(life(measure, noisy(lambda time: 20 + time // ROUND_S, 3, seed)))), 1, (measure, seed))

    def test_a_finding_names_the_process_and_its_course(self):
        self.assertEqual(found(life(DESCRIPTORS, lambda time: 20 + time // ROUND_S)), ["conclaved on member-a grows in descriptors: 24 27 30 33"])
        self.assertEqual(found(life("leases", lambda time: time // 720, role=CLUSTER, host="")), ["cluster grows in leases: 1 2 3 4"])

    def test_memory_counts_from_128_kib_in_each_part(self):
        self.assertEqual(len(found(life(MEMORY, lambda time: 9000 + 128 * (time // 720)))), 1)
        self.assertEqual(found(life(MEMORY, lambda time: 9000 + 127 * (time // 720))), [])

    def test_and_from_one_percent(self):
        self.assertEqual(len(found(life(MEMORY, lambda time: 99_000 + 1000 * (time // 720)))), 1)
        self.assertEqual(found(life(MEMORY, lambda time: 99_000 + 990 * (time // 720))), [])

    def test_a_history_that_is_never_compacted(self):
        self.assertEqual(len(found(life(STORE, lambda time: 100 + time))), 1)

    def test_a_restart_does_not_hide_a_leak(self):
        samples = [sample for since in (0, 1800) for sample in life(MEMORY, lambda time: 9000 + time, since, since + 1800)]
        self.assertEqual(len(found(samples)), 2)

    def test_short_lives_prove_nothing(self):
        samples = [sample for since in range(0, HOUR_S, 600) for sample in life(MEMORY, lambda time: 9000, since, since + 600)]
        self.assertEqual(found(samples, ["conclaved"]), ["no conclaved has lived for 5 rounds, so a leak would not show"])
        self.assertEqual(len(found([], ["conclaved", CLUSTER])), 2)
        self.assertEqual(found(life(MEMORY, lambda time: 9000), ["conclaved"]), [])


class Noise(unittest.TestCase):
    def test_what_comes_and_goes(self):
        for measure, amplitude in (DESCRIPTORS, 3), (MEMORY, 500):
            for seed in range(50):
                self.assertEqual(found(life(measure, noisy(lambda time: 9000, amplitude, seed))), [], (measure, seed))

    def test_what_levels_off(self):
        for value_at in (lambda time: min(time, 1800)), (lambda time: 9000 * (1 - math.exp(-time / 400))), (lambda time: 2048 * (time > 2000)):
            self.assertEqual(found(life(MEMORY, value_at)), [])

    def test_each_new_life_may_be_larger_than_the_one_before(self):
        samples = [sample for since in range(0, HOUR_S, 300) for sample in life(MEMORY, lambda time: 9000 + since, since, since + 300)]
        self.assertEqual(found(samples), [])


class Report(unittest.TestCase):
    def test_it_has_each_long_life_and_sums_up_the_short_ones(self):
        samples = life(THREADS, lambda time: 7) + life(THREADS, lambda time: time // 720, host="member-b")
        for since in 0, 100:
            samples += life(THREADS, lambda time: 2 + since, since, since + 31, role="conclave rollout")
        lines = [" ".join(line.split()) for line in report(samples, 1200) if line.startswith(" ")]
        self.assertEqual(lines, ["conclaved on member-a 60 min threads 7", "conclaved on member-b 60 min threads 1 2 3 4",
                                 "conclave rollout 2 seen, for up to 30 s threads 102"])
