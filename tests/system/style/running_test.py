"""Every test is run by some command, and a run tells the truth about what it has skipped."""
import pathlib
import re
import subprocess

from rig import BIN, Rig

ROOT = pathlib.Path(__file__).resolve().parents[3]
CASES = """
import unittest
class Cases(unittest.TestCase):
    def test_runs(self): pass
    def test_absent(self): self.skipTest("no partner")
"""
TESTS = r"""
add_test(python python3 -B -m unittest -v cases)
add_test(gtest printf "[ RUN      ] A.B\\na.cc:1: Skipped\\nno IPv6\\n\\n[  SKIPPED ] A.B (0 ms)\\n[  SKIPPED ] A.B\\n")
add_test(script sh -c "echo needs root && exit 77")
set_tests_properties(script PROPERTIES SKIP_RETURN_CODE 77)
add_test(unbuilt ./absent)
"""


class Running(Rig):
    def test_each_long_test_is_in_one_part(self) -> None:
        # In the build folder itself, ctest would overwrite the log of the run that is under way.
        (self.folder / "CTestTestfile.cmake").write_text(f'subdirs("{BIN.parent}")')
        names = re.findall(r"Test +#\d+: (\S+)", subprocess.check_output(["ctest", "-N", "-L", "long"], cwd=self.folder, text=True))
        rows = [line.split() for line in (ROOT / "tests/long_parts.txt").read_text().splitlines() if line[0] != "#"]
        self.assertGreater(len(names), 100)
        for name in names:
            self.assertEqual(sum(bool(re.search(pattern, name)) for _, _, pattern in rows), 1, name)

    def test_the_workflow_has_each_platform(self) -> None:
        platforms = re.search(r"^PLATFORMS = (.*)", (ROOT / "Makefile").read_text(), re.M)[1].split()
        self.assertIn(f"[{', '.join(platforms)}]", (ROOT / ".github/workflows/long.yml").read_text())

    def test_the_last_lines_name_and_count_skipped_cases(self) -> None:
        (self.folder / "cases.py").write_text(CASES)
        (self.folder / "CTestTestfile.cmake").write_text(TESTS)
        run = subprocess.run([ROOT / "scripts/run_tests.py", self.folder], capture_output=True, text=True, check=False)
        self.assertNotEqual(run.returncode, 0)
        for lines in ["no partner\n    python: test_absent\n", "no IPv6\n    gtest: A.B\n", "needs root\n    script\n",
                      "Skipped cases in all tests: 3\nTests: 2 passed, 1 failed, 1 skipped\n"]:
            self.assertIn(lines, run.stdout)
