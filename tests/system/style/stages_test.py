"""`make test` runs each quick test once in its two stages, and fails if a test or a build of either stage fails."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
# Each build and each test writes its name into the file `steps`, and fails if the variable FAILING has that name.
STEP = '#!/bin/sh\necho "$1" >> "$(dirname "$0")/steps"\ntest "$1" != "$FAILING"\n'
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(stages NONE)
enable_testing()
foreach(target first_tests quick_tests)
  add_custom_target(${target} COMMAND ${PROJECT_SOURCE_DIR}/step ${target})
endforeach()
foreach(test early late slow)
  add_test(NAME ${test} COMMAND ${PROJECT_SOURCE_DIR}/step ${test})
endforeach()
set_tests_properties(early PROPERTIES LABELS "quick;first")
set_tests_properties(late PROPERTIES LABELS quick)
set_tests_properties(slow PROPERTIES LABELS first)
"""
ALL_STEPS = ["first_tests", "early", "quick_tests", "late"]


class Stages(unittest.TestCase):
    def make_test(self, failing: str) -> tuple[bool, list[str]]:
        """Runs the Makefile on a project that compiles nothing. Returns whether it has passed, and its steps."""
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="stages-")))
        for folder in "scripts", "tests/releases":
            (tree / folder).mkdir(parents=True)
        for name in "Makefile", "CMakePresets.json", "scripts/run_tests.py", "tests/allowed_skips.txt", "tests/releases/releases.txt":
            shutil.copy(ROOT / name, tree / name)
        (tree / "CMakeLists.txt").write_text(PROJECT)
        for name, script in ("step", STEP), ("scripts/setup.sh", "#!/bin/sh\n"):
            (tree / name).write_text(script)
            (tree / name).chmod(0o755)
        # An outer make would pass on its variables, such as BUILD.
        run = subprocess.run(["make", "test"], cwd=tree, env={"PATH": os.environ["PATH"], "FAILING": failing},
                             capture_output=True, text=True, check=False)
        self.assertTrue((tree / "steps").exists(), run.stdout + run.stderr)
        return run.returncode == 0, (tree / "steps").read_text().split()

    def test_the_first_tests_run_before_the_rest_is_built(self) -> None:
        self.assertEqual(self.make_test(failing=""), (True, ALL_STEPS))

    def test_a_failed_test_fails_the_run_after_all_tests(self) -> None:
        for test in "early", "late":
            self.assertEqual(self.make_test(failing=test), (False, ALL_STEPS), test)

    def test_a_failed_build_ends_the_run(self) -> None:
        self.assertEqual(self.make_test(failing="first_tests"), (False, ALL_STEPS[:1]))
        self.assertEqual(self.make_test(failing="quick_tests"), (False, ALL_STEPS[:3]))
