"""Workers and producers of the last release share a task queue with today's."""
import collections
import json
import os
import pathlib
import subprocess

from rig import BIN, PEERS, Rig

FORMER = pathlib.Path(os.environ["CONCLAVE_LAST_RELEASE"])
NOTE = ("sh", "-c", 'echo "$CONCLAVE_TASK_ID" >> notes')


class OnConclaved(Rig):
    server = BIN / "conclaved"

    def setUp(self):
        super().setUp()
        self.start_store(self.server)

    def line(self, folder, *words):
        return [folder / "conclave", "--endpoints", self.endpoints, "tasks", *map(str, words)]

    def tasks(self, folder, *words):
        done = subprocess.run(self.line(folder, *words), cwd=self.folder, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def finished(self):
        return json.loads(self.tasks(BIN, "list", "q", "-w", "json"))["finished"]

    def test_each_task_runs_once_and_counts(self):
        for producer in BIN, FORMER:
            self.tasks(producer, "add", "q", *range(200))
            workers = [self.start(*self.line(folder, "work", "q", "--until-empty", *flags, "--", *NOTE))
                       for folder, flags in ((FORMER, ()), (FORMER, ()), (BIN, ("-j", 4)))]
            self.assertEqual(([worker.wait(300) for worker in workers], self.finished()), ([0] * 3, 200))
        self.assertEqual(collections.Counter((self.folder / "notes").read_text().split()), {str(task): 2 for task in range(200)})

    def test_a_task_that_is_put_back_four_times_stays_first_and_then_lets_former_workers_go_on(self):
        for folder, put_backs, order in (FORMER, 4, "ab"), (BIN, 4, "ab"), (BIN, 5, "ba"):
            self.tasks(folder, "add", "q", "a", "b")
            for _ in range(put_backs):
                self.assertEqual(self.start(*self.line(folder, "work", "q", "--", "./typo")).wait(120), 127)
            self.assertEqual(self.tasks(FORMER, "work", "q", "--until-empty", "--", "printenv", "CONCLAVE_TASK_ID").split(), list(order))


class OnEtcd(OnConclaved):
    server = PEERS / "etcd"
