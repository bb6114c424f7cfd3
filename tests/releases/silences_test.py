"""The last release and today's `conclave` obey each other's silences."""
import os
import pathlib
import subprocess

from rig import BIN, Rig

FORMER = pathlib.Path(os.environ["CONCLAVE_LAST_RELEASE"])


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

    def test_a_silence_tells_a_freeze_by_failures_from_an_operators(self):
        self.do("semaphore", "s", "--set-limit", 1, "--failure-budget", 1)
        for author in FORMER, BIN:
            self.do("semaphore", "s", "--freeze")
            self.silence(author, "semaphore", "s", "frozen")
            self.assertEqual(self.statuses(), [0, 0])
            self.do("semaphore", "s", "--unfreeze")
            self.assertEqual(self.code(BIN, "semaphore", "s", "--", "false"), 1)
            self.assertEqual(self.statuses(), [2, 2])
            self.do("semaphore", "s", "--unfreeze")
