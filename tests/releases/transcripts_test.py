"""The command lines, templates and JSON bodies of earlier releases get the answers that those releases gave."""
import pathlib
import unittest

from rig import BIN
from transcripts import is_same_line, replay


class Transcripts(unittest.TestCase):
    def expect_recorded_answers(self, name: str) -> None:
        files = sorted(pathlib.Path(__file__).parent.glob(f"*/{name}"))
        self.assertGreaterEqual(len(files), 2)
        for file in files:
            for step, output, errors in replay(BIN, file):
                with self.subTest(release=file.parent.name, command=step.command):
                    if len(output) != len(step.output) or not all(map(is_same_line, step.output, output)):
                        self.assertEqual(output, step.output, errors)

    def test_command_lines(self) -> None:
        self.expect_recorded_answers("commands.txt")

    def test_templates(self) -> None:
        self.expect_recorded_answers("templates.txt")

    def test_json_bodies(self) -> None:
        self.expect_recorded_answers("bodies.txt")
