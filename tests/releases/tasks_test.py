"""Workers and producers of release 0.9 share a task queue with today's."""
import collections
import json
import os
import pathlib
import subprocess

from rig import BIN, PEERS, Rig

FORMER = pathlib.Path(os.environ["CONCLAVE_RELEASES"]) / "0.9"
NOTE = ("sh", "-c", 'echo "$CONCLAVE_TASK_ID" >> notes')


class OnConclaved(Rig):
    server = BIN / "conclaved"

    def setUp(self):
        super().setUp()
        self.start_store(self.server)

    def line(self, folder, *words):
        return [folder / "conclave", "--endpoints", self.endpoints, "tasks", *map(str, words)]

    def tasks(self, folder, *words, environment=None):
        done = subprocess.run(self.line(folder, *words), cwd=self.folder, env=environment, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def finished(self):
        return json.loads(self.tasks(BIN, "list", "q", "-w", "json"))["finished"]

    def test_each_task_runs_once_and_counts(self):
        for _ in range(2):
            self.tasks(BIN, "add", "q", *range(200))
            workers = [self.start(*self.line(folder, "work", "q", "--until-empty", *flags, "--", *NOTE))
                       for folder, flags in ((FORMER, ()), (FORMER, ()), (BIN, ("-j", 4)))]
            self.assertEqual(([worker.wait(300) for worker in workers], self.finished()), ([0] * 3, 200))
        self.assertEqual(collections.Counter((self.folder / "notes").read_text().split()), {str(task): 2 for task in range(200)})

    def test_the_count_is_unknown_only_in_a_batch_that_the_former_release_has_added_to(self):
        for folder, count in (BIN, 3), (FORMER, None), (BIN, 3):
            self.tasks(folder, "add", "q", *"abc")
            self.tasks(FORMER, "work", "q", "--until-empty", "--", "true")
            self.assertEqual(self.finished(), count)

    def test_an_error_never_shows_for_a_later_attempt_or_task_and_is_swept(self):
        self.tasks(BIN, "add", "q", "fails", "finishes")
        self.tasks(BIN, "work", "q", "--until-empty", "--retries", 0, "--keep-errors", "--", "cat", "missing")
        self.assertIn("No such file", self.tasks(BIN, "show", "q", "fails"))
        self.tasks(BIN, "retry", "q", "--all")
        self.tasks(FORMER, "work", "q", "--until-empty", "--retries", 0, "--", "sh", "-c", '[ "$CONCLAVE_TASK_ID" = finishes ]')
        self.tasks(FORMER, "add", "q", "finishes")
        self.assertNotIn("No such file", self.tasks(BIN, "show", "q", "fails") + self.tasks(BIN, "show", "q", "finishes"))
        self.tasks(BIN, "work", "q", "--until-empty", "--", "true")
        self.assertEqual(self.output("get", "--prefix", "+tasks/q/output/"), "")

    def test_a_task_that_is_put_back_four_times_stays_first_and_then_lets_former_workers_go_on(self):
        for folder, put_backs, order in (FORMER, 4, "ab"), (BIN, 4, "ab"), (BIN, 5, "ba"):
            self.tasks(folder, "add", "q", "a", "b")
            for _ in range(put_backs):
                self.assertEqual(self.start(*self.line(folder, "work", "q", "--", "./typo")).wait(120), 127)
            self.assertEqual(self.tasks(FORMER, "work", "q", "--until-empty", "--", "printenv", "CONCLAVE_TASK_ID").split(), list(order))

    def test_names_with_direction_marks_are_still_accepted(self):
        for folder in FORMER, BIN:
            for mark in "\u200e", "\u2067", "\x92":
                self.tasks(folder, "add", f"q{mark}q", f"Scan {mark}12.pdf")
                self.assertEqual(self.tasks(folder, "work", f"q{mark}q", "--until-empty", "--", "printenv", "CONCLAVE_TASK_ID"), f"Scan {mark}12.pdf\n")
                self.assertEqual(self.start(folder / "conclave", "--endpoints", self.endpoints, "lock", f"a{mark}b", "--", "true").wait(), 0)

    def test_a_worker_without_new_flags_passes_braces_and_slots_on(self):
        environment = {**os.environ, "CONCLAVE_TASK_SLOT": "7", "CONCLAVE_SLOT": "8"}
        for folder in FORMER, BIN:
            self.tasks(folder, "add", "q", "a")
            self.assertEqual(self.tasks(folder, "work", "q", "--until-empty", "--", "sh", "-c", "echo {} $CONCLAVE_TASK_SLOT $CONCLAVE_SLOT",
                                        environment=environment), "{} 7 8\n")


class OnEtcd(OnConclaved):
    server = PEERS / "etcd"
