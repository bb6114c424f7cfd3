"""Release 0.9 and today's `conclave` obey each other's silences."""
import os
import pathlib
import subprocess

from rig import BIN, Rig

FORMER = pathlib.Path(os.environ["CONCLAVE_RELEASES"]) / "0.9"


class Silences(Rig):
    def setUp(self):
        super().setUp()
        self.start_store(BIN / "conclaved")

    def code(self, folder, *words):
        return subprocess.run([folder / "conclave", "--endpoints", self.endpoints, *map(str, words)], capture_output=True,
                              timeout=120, check=False).returncode

    def silence(self, folder, *problem):
        self.assertEqual(self.code(folder, "silence", "add", *problem, "--duration", "1h", "--reason", "known"), 0)

    def statuses(self):
        return [self.code(folder, "status") for folder in (FORMER, BIN)]

    def test_only_a_new_silence_tells_a_freeze_by_failures_from_an_operators(self):
        self.do("semaphore", "s", "--set-limit", 1, "--failure-budget", 1)
        for author, after_failure in (FORMER, [0, 0]), (BIN, [0, 2]):
            self.do("semaphore", "s", "--freeze")
            self.silence(author, "semaphore", "s", "frozen")
            self.assertEqual(self.statuses(), [0, 0])
            self.do("semaphore", "s", "--unfreeze")
            self.assertEqual(self.code(BIN, "semaphore", "s", "--", "false"), 1)
            self.assertEqual(self.statuses(), after_failure)
            self.do("semaphore", "s", "--unfreeze")

    def test_a_former_silence_of_more_failed_tasks_than_the_sample_has_still_covers_them(self):
        self.do("tasks", "add", "q", *range(10, 62))
        self.do("tasks", "work", "q", "--until-empty", "--retries", 0, "--", "false")
        self.silence(FORMER, "queue", "q", "failed")
        self.assertEqual(self.statuses(), [0, 0])
