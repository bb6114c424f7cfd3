"""`make check-releases` passes only if each case has passed, or has failed as its row says."""
import functools
import pathlib
import subprocess
import tempfile
import unittest
from unittest import mock

import own_tests

CASES = """
import unittest
class Cases(unittest.TestCase):
    def test_passes(self): pass
    def test_fails(self): self.fail("a [wrong] result; $HOME")
    def test_skips(self): self.skipTest("no partner")
"""


class Verdicts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "old_test.py").write_text(CASES)
        python = ["python3", "-B", "-m", "unittest", "-v"]
        self.commands = own_tests.Test([*python, "old_test.Cases"], str(self.folder), []).cases()

    def passes(self, *names: str, **failures: str) -> bool:
        cases = {name: own_tests.Test(self.commands[f"Cases.test_{name}"], str(self.folder), []) for name in names}
        # A skip in the output would count as a skip of this test.
        with mock.patch.object(subprocess, "run", functools.partial(subprocess.run, capture_output=True)):
            return own_tests.run(cases, failures, self.folder) == 0

    def test_a_failure_a_skip_or_no_case_fails_the_run(self) -> None:
        self.assertTrue(self.passes("passes"))
        self.assertFalse(self.passes("passes", "fails"))
        self.assertFalse(self.passes("passes", "skips"))
        self.assertFalse(self.passes())

    def test_a_listed_case_must_fail_in_the_listed_way(self) -> None:
        self.assertTrue(self.passes("fails", fails="a [wrong] result; $HOME"))
        self.assertFalse(self.passes("fails", fails="another result"))
        self.assertFalse(self.passes("passes", passes="test_passes"))
        self.assertFalse(self.passes("skips", skips="no partner"))

    def test_a_row_counts_for_its_releases_and_needs_a_known_reason(self) -> None:
        rows = "# a comment\n\naaa bbb | test/One | wording | a | b\nccc | test/Two | internals | c\n"
        self.assertEqual(own_tests.read_expected_failures(rows, "bbb"), {"test/One": "a | b"})
        for row in "ccc | test/One | too slow | text", "ccc | test/One | wording", "ccc | test/One | wording | ":
            self.assertRaises(SystemExit, own_tests.read_expected_failures, row, "bbb")
