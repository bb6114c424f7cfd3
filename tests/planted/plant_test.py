"""Planting bugs, in a small project that has this folder's CMake files and its own table."""
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(CMAKE_CXX_STANDARD 23)
include(ConclaveBatches.cmake)
add_library(product room/sum.cc)
add_subdirectory(tests/planted)
conclave_use_planted_copies()
add_executable(mutant)
conclave_batch(mutant room/sum.cc main.cc)
target_link_libraries(mutant bug_switches)
"""
MAIN = r"""#include <cstdio>
#include "planted_bugs.h"
namespace conclave { int sum(const int* terms); }
int main() {
  const int terms[] = {3, 4};
  std::printf("%d", conclave::sum(terms));
  for (const auto& bug : conclave::planted::kBugs) {
    *bug.is_on = true;
    std::printf(", %s %s %s %d", bug.room, bug.name, bug.source, conclave::sum(terms));
    *bug.is_on = false;
  }
}
"""
SOURCE = r"""// CMake must not interpret any of this: [ ; \; \n ${ROOT} @rows@ "…

namespace conclave {
int sum(const int* terms) {
  return terms[0] +
         terms[1];
}
}
"""
TABLE = """# Forgets the second term.
forgets
  in room/sum.cc
  - terms[0] +
  - terms[1];
  + terms[0] + (BUG ? 0 : terms[1]);

# Gives up.
gives_up
  in room/sum.cc
  - (const int* terms) {
  + (const int* terms) {
  + if (BUG) return -1;
"""


class Planting(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(HERE, self.root / "tests/planted", ignore=shutil.ignore_patterns("*.bugs"))
        shutil.copy(ROOT / "cmake/ConclaveBatches.cmake", self.root)
        self.source = self.root / "room/sum.cc"
        self.table = self.root / "tests/planted/room.bugs"
        self.copy = self.root / "build/planted/room/sum.cc"
        self.source.parent.mkdir()
        self.source.write_text(SOURCE)
        self.table.write_text(TABLE)
        (self.root / "CMakeLists.txt").write_text(PROJECT)
        (self.root / "main.cc").write_text(MAIN)

    def output_of(self, *command: str, fails: bool = False) -> str:
        run = subprocess.run(command, cwd=self.root, capture_output=True, text=True, check=False)
        self.assertEqual(run.returncode != 0, fails, run.stdout + run.stderr)
        return run.stdout + run.stderr

    def plant(self, fails: bool = False) -> str:
        return self.output_of("cmake", f"-DROOT={self.root}", f"-DOUT={self.root}/build/planted",
                              "-P", "tests/planted/plant.cmake", fails=fails)

    def sums(self) -> str:
        self.output_of("ninja", "-C", "build", "mutant")
        return self.output_of("build/mutant")

    def test_each_switch_works_and_follows_an_edit(self) -> None:
        for edited in ["", "room"]:
            with self.subTest(edited=edited):
                self.source.write_text(SOURCE)
                self.output_of("cmake", "-B", "build", "-G", "Ninja", f"-DCONCLAVE_EDITING={edited}")
                self.assertEqual(self.sums(), "7, room forgets room/sum.cc 3, room gives_up room/sum.cc -1")
                self.source.write_text(SOURCE.replace("return", "return 10 +"))
                self.assertEqual(self.sums(), "17, room forgets room/sum.cc 13, room gives_up room/sum.cc -1")

    def test_stale_rows_fail_only_the_tests(self) -> None:
        self.source.write_text(SOURCE.replace("terms[1]", "1"))
        self.table.write_text(TABLE + "moved\n  in room/gone.cc\n  - a\n  + BUG\n")
        self.output_of("cmake", "-B", "build", "-G", "Ninja")
        self.output_of("ninja", "-C", "build", "product")
        output = self.output_of("ninja", "-C", "build", "mutant", fails=True)
        self.assertIn("tests/planted/room.bugs:3: error: planted bug forgets: its text occurs 0 times in room/sum.cc", output)
        self.assertIn("tests/planted/room.bugs:15: error: planted bug moved: room/gone.cc must be", output)

    def test_other_lines_keep_their_text_and_number(self) -> None:
        self.plant()
        pairs = zip(SOURCE.splitlines(), self.copy.read_text().splitlines(), strict=True)
        self.assertEqual([number for number, (old, new) in enumerate(pairs, 1) if old != new], [2, 4, 5, 6])
        self.assertNotIn(str(self.root), self.copy.read_text())

    def test_unchanged_files_are_not_written_again(self) -> None:
        self.plant()
        files = [self.copy, self.root / "build/planted/include/planted_bugs.h"]
        times = [file.stat().st_mtime_ns for file in files]
        self.table.write_text(TABLE.replace("Gives up.", "Returns early."))
        self.plant()
        self.assertEqual([file.stat().st_mtime_ns for file in files], times)

    def test_mistakes_are_named(self) -> None:
        self.source.with_suffix(".h").write_text(SOURCE)
        for rows, line, problem in [
            ("  in room/sum.cc\n  - terms[\n  + BUG", 2, "its text occurs 2 times"),
            ("  in room/sum.cc\n  - ret.rn\n  + BUG", 2, "its text occurs 0 times"),
            ("  in room/sum.h\n  - return\n  + BUG", 2, "room/sum.h must be a .cc file"),
            ("  in room/sum.cc\n  + BUG", 2, "a place needs a line with -"),
            ("  in room/sum.cc\n  - return\n  + return", 1, "no line with + has the switch"),
            ("  - return", 2, "this line fits no row"),
            ("wrong", 2, "line 1 has the same name"),
        ]:
            with self.subTest(problem):
                self.table.write_text("wrong\n" + rows)
                self.assertIn(f"room.bugs:{line}: error: planted bug wrong: {problem}", self.plant(fails=True))


class Tables(unittest.TestCase):
    def test_each_bug_outside_the_server_has_a_simulation(self) -> None:
        """The program `mutants` tries the server's bugs by itself, but a simulation has to name the others."""
        bugs = {(table.stem, name) for table in HERE.glob("*.bugs")
                for name in re.findall(r"^(\w+)\n  in (?!kvcore/)", table.read_text(), re.M)}
        tests = "".join(path.read_text() for path in (ROOT / "tests/sim").rglob("*_test.cc"))
        self.assertEqual(bugs, set(re.findall(r"(?:PLANTED_BUG\(|planted::)([a-z_]+)(?:,\s+|::)(\w+)", tests)))


if __name__ == "__main__":
    unittest.main()
