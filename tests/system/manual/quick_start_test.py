"""The README's quick start, given to one shell as a whole, as a reader pastes it."""
import contextlib
import os
import pathlib
import re
import tempfile
import time
import unittest

from examples import has_printed
from pages import parse_page
from sandbox import Sandbox

README = (pathlib.Path(__file__).resolve().parents[3] / "README.md").read_text(encoding="utf-8")
PATIENCE_S = 60


class QuickStart(unittest.TestCase):
    def setUp(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="quick-start-")))
        # The sandbox is not told where the programs are, so the block has to find them in build/bin.
        self.sandbox = self.enterContext(contextlib.closing(Sandbox(root, [])))
        self.checkout = root / "home"
        (self.checkout / "build").mkdir()
        (self.checkout / "build/bin").symlink_to(os.environ["CONCLAVE_BIN"])

    def output_of(self, commands):
        job = self.sandbox.start(commands, in_background=False)
        deadline = time.monotonic() + PATIENCE_S
        while job.status() is None and time.monotonic() < deadline:
            time.sleep(0.05)
        self.assertEqual(job.status(), 0, job.output())
        return job.output()

    def test_the_readme_names_this_release(self):
        build = (pathlib.Path(__file__).resolve().parents[3] / "CMakeLists.txt").read_text(encoding="utf-8")
        [version] = re.findall(r"^project\(conclave VERSION (\d+\.\d+)", build, re.M)
        self.assertEqual(re.findall(r"This is release (\d+\.\d+)", README), [version])

    def test_two_processes_take_turns_and_the_server_stops(self):
        section = README.partition("\n## Quick start\n")[2].partition("\n## ")[0]
        blocks = parse_page("README.md", section).blocks
        [commands] = [block.lines for block in blocks if block.language == "sh"]
        [shown] = [block.lines for block in blocks if block.language == "text"]

        output = self.output_of("\n".join(commands))
        # The waiter may report before or after the holder's first line.
        [waiting] = [line for line in shown if line.startswith("waiting")]
        self.assertTrue(has_printed([waiting], output), output)
        turns = [line for line in shown if line != waiting]
        self.assertEqual([line for line in output.splitlines() if line in turns], turns, output)
        self.assertNotIn("WARN", output.upper())

        [(stop, directory)] = re.findall(r"run `(kill [^`]+)`, and delete the directory `([^`]+)`", section)
        self.output_of(f"{stop} && wait")
        self.assertEqual({path.name for path in self.checkout.iterdir()}, {"build", "serve", directory})
