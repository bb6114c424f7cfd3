"""Every test is run by some command, and a run cannot pass by skipping."""
import fnmatch
import os
import pathlib
import re
import shutil
import subprocess

from rig import BIN, Rig

ROOT = pathlib.Path(__file__).resolve().parents[3]
CASES = """
import unittest
class Cases(unittest.TestCase):
    def test_runs(self): pass
    def test_absent(self): self.skipTest("no partner")
"""
PASSES = "add_test(passes true)\n"
SCRIPT_SKIPS = """
add_test(script sh -c "echo needs root && exit 77")
set_tests_properties(script PROPERTIES SKIP_RETURN_CODE 77)
"""
SKIPS = SCRIPT_SKIPS + r"""
add_test(python python3 -B -m unittest -v cases)
add_test(gtest printf "[ RUN      ] A.B\\na.cc:1: Skipped\\nno IPv6\\n\\n[  SKIPPED ] A.B (0 ms)\\n[  SKIPPED ] A.B\\n")
add_test(empty echo "[==========] Running 0 tests from 0 test suites.")
"""


class Running(Rig):
    def names_of(self, *options: str) -> list[str]:
        # In the build folder itself, ctest would overwrite the log of the run that is under way.
        (self.folder / "CTestTestfile.cmake").write_text(f'subdirs("{BIN.parent}")')
        return re.findall(r"Test +#\d+: (\S+)", subprocess.check_output(["ctest", "-N", *options], cwd=self.folder, text=True))

    def test_each_long_test_is_in_one_part(self) -> None:
        names = self.names_of("-L", "long")
        rows = [line.split() for line in (ROOT / "tests/long_parts.txt").read_text().splitlines() if line[0] != "#"]
        self.assertGreater(len(names), 100)
        for name in names:
            self.assertEqual(sum(bool(re.search(pattern, name)) for _, _, pattern in rows), 1, name)

    def test_the_workflow_has_each_platform(self) -> None:
        platforms = re.search(r"^PLATFORMS = (.*)", (ROOT / "Makefile").read_text(), re.M)[1].split()
        self.assertIn(f"[{', '.join(platforms)}]", (ROOT / ".github/workflows/long.yml").read_text())

    def run_tests(self, tests: str, allowed: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs a copy of the script, so that the test can write the list of allowed skips."""
        for folder in "scripts", "tests":
            (self.folder / folder).mkdir(exist_ok=True)
        script = shutil.copy(ROOT / "scripts/run_tests.py", self.folder / "scripts")
        (self.folder / "tests/allowed_skips.txt").write_text(allowed)
        (self.folder / "cases.py").write_text(CASES)
        (self.folder / "CTestTestfile.cmake").write_text(tests)
        return subprocess.run([script, self.folder], capture_output=True, text=True, check=False,
                              env=os.environ | {"CI": "", "TEST_PLATFORM": ""} | variables)

    def test_each_kind_of_skip_fails_the_run_and_is_named(self) -> None:
        run = self.run_tests(PASSES + SKIPS)
        self.assertEqual(run.returncode, 1)
        for lines in ["no partner\n    python test_absent\n", "no IPv6\n    gtest A.B\n", "needs root\n    script\n",
                      "no case to run\n    empty\n", "Tests: 1 passed, 4 failed, 0 skipped\n"]:
            self.assertIn(lines, run.stdout)

    def test_a_skip_is_allowed_only_for_its_test_its_platform_and_its_message(self) -> None:
        others = "python | any | no partner\ngtest | any | no IPv*\nempty | any | *\n"
        for row, variables, status in [("script | any | needs root", {}, 0), ("other | any | needs root", {}, 1),
                                       ("script | any | needs a partner", {}, 1), ("script | arm64 | needs root", {}, 1),
                                       ("script | arm64 | needs root", {"TEST_PLATFORM": "arm64"}, 0),
                                       ("script | by-hand | needs root", {}, 0), ("script | by-hand | needs root", {"CI": "true"}, 1),
                                       ("script | by-hand | needs root", {"TEST_PLATFORM": "long"}, 1)]:
            with self.subTest(row=row, variables=variables):
                self.assertEqual(self.run_tests(PASSES + SKIPS, others + row, **variables).returncode, status)

    def test_a_skip_is_not_overlooked_beside_an_allowed_one(self) -> None:
        noisy = PASSES + r"""add_test(noisy printf "a (A.a) ... skipped 'allowed'\\nb (A.b) ... noise\\n%s\\nOK (skipped=2)\\n" "{}")"""
        for line, status in ("skipped 'allowed'", 0), ("skipped 'no nginx'", 1), ("garbled", 1):
            with self.subTest(line):
                self.assertEqual(self.run_tests(noisy.format(line), "noisy | any | allowed").returncode, status)

    def test_a_run_fails_if_nothing_has_passed_or_a_program_is_missing(self) -> None:
        self.assertEqual(self.run_tests(SCRIPT_SKIPS, "* | any | *").returncode, 1)
        self.assertIn("Tests: 1 passed, 1 failed", self.run_tests(PASSES + "add_test(unbuilt ./absent)", "* | any | *").stdout)

    def test_a_process_that_a_test_leaves_fails_the_run_and_is_killed(self) -> None:
        (self.folder / "leaves").write_text("setsid sh -c 'sleep 999 & echo $! > pid; wait' >&- 2>&- &\n"
                                            "until [ -s pid ]; do sleep 0.05; done")
        run = self.run_tests("add_test(leaves sh leaves)", TEST_LAST_EXIT_TIMEOUT_S="0")
        self.assertEqual(run.returncode, 1)
        self.assertIn("A test has left a process running: 'sh -c sleep 999", run.stdout)
        self.assertFalse(pathlib.Path("/proc", (self.folder / "pid").read_text().strip()).exists())

    def test_each_allowed_skip_names_a_test_that_exists_and_none_of_make_test(self) -> None:
        quick, every = self.names_of("-L", "quick"), self.names_of()
        self.assertGreater(len(quick), 20)
        for row in (ROOT / "tests/allowed_skips.txt").read_text().splitlines():
            for pattern in row.partition("|")[0].split() if not row.startswith("#") else []:
                self.assertTrue(fnmatch.filter(every, pattern), pattern)
                self.assertEqual(fnmatch.filter(quick, pattern), [], pattern)
