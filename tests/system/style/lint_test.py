#!/usr/bin/env python3
"""The checks of style overlook no new file. They run in a small tree, with stand-ins for the linters."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
# Fails for a file that is missing, or has the word.
LINTER = '#!/bin/sh\nfor f; do case $f in -*) ;; *) grep -q finding "$f"; [ $? = 1 ] || exit 1;; esac; done\n'


class NewFiles(unittest.TestCase):
    def setUp(self) -> None:
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {"PATH": f"{self.tree}/build:{os.environ['PATH']}", "XDG_CACHE_HOME": f"{self.tree}/build"}
        for name in ["shellcheck", "python-lint/bin/pyflakes"]:
            self.write(f"build/{name}", LINTER)
        for name in ["cmake", "ninja"]:
            self.write(f"build/{name}", "#!/bin/sh\necho rpc.pb.h\n")
        self.write(".gitignore", "/build\n/scripts\n")
        self.write("old.sh", "an old finding\n")
        self.call("git", "init")
        self.call("git", "add", ".")
        self.call("git", "-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m", "release")
        self.write("scripts/lint.sh", re.sub(r"(\nrelease|\nbefore_\w+)=\w+", r"\1=HEAD", (ROOT / "scripts/lint.sh").read_text()))

    def write(self, name: str, text: str) -> None:
        path = self.tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def call(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(words, cwd=self.tree, env=self.environment, capture_output=True, text=True, check=False)

    def lint_passes(self, *files: str) -> bool:
        return self.call("scripts/lint.sh", *files).returncode == 0

    def test_moved_and_clean_files_pass(self) -> None:
        self.call("git", "mv", "old.sh", "moved.sh")
        self.write("a name.sh", "true\n")
        self.assertTrue(self.lint_passes())

    def test_a_finding_fails_under_any_name(self) -> None:
        for name, program in [("new.sh", "sh"), ("café.sh", "sh"), ("hook", "bash"), ("serve", "python3")]:
            with self.subTest(name):
                self.write(name, f"#!/usr/bin/env {program}\nfinding\n")
                self.assertFalse(self.lint_passes())
            (self.tree / name).unlink()

    def test_a_mistyped_variable_in_a_library_of_the_hooks_fails(self) -> None:
        """This takes the real ShellCheck."""
        (self.tree / "build/shellcheck").unlink()
        self.write("hooks/db/check", '#!/bin/bash\n# shellcheck source-path=SCRIPTDIR\n. "${0%/*}/show.sh"\nexport size=1 LIMIT=2\nshow\n')
        for variable, passes in [("size", True), ("LIMIT", True), ("sise", False), ("MAXIMUM", False)]:
            self.write("hooks/db/show.sh", f'# shellcheck shell=bash\nshow() {{ echo "${variable}"; }}\n')
            for files in [], ["hooks/db/show.sh"], ["hooks/db/check"]:
                with self.subTest(variable, files=files):
                    self.assertEqual(self.lint_passes(*files), passes)

    def test_a_failure_of_git_fails(self) -> None:
        self.write("build/git", f'#!/bin/sh\n[ "$1" != diff ] && exec {shutil.which("git")} "$@"\n')
        self.assertFalse(self.lint_passes())

    def test_a_folder_is_not_passed_unread(self) -> None:
        self.assertFalse(self.lint_passes("scripts"))

    def prepare_tidy(self, script: str, commands: list[dict[str, str]]) -> None:
        for name in ["scripts/tidy_files.py", "scripts/tidy_cache.py", ".clang-tidy"]:
            shutil.copy(ROOT / name, self.tree / name)
        self.write("build/clang-tidy-22", f'#!/bin/sh\n[ "$1" != --version ] || exit 0\n{script}\n')
        self.write("build/compile_commands.json", json.dumps(commands))
        (self.tree / "build/include/conclave").mkdir(parents=True, exist_ok=True)

    def test_clang_tidy_runs_again_unless_the_same_input_has_passed(self) -> None:
        def prepare(flags: str) -> None:
            source = f"{self.tree.resolve()}/a.cc"
            self.prepare_tidy("touch ran; ! grep -q finding a.h",
                              [{"directory": str(self.tree), "file": source, "command": f"g++ {flags} -o a.o -c {source}"}])

        def outcome(*files: str) -> str:
            (self.tree / "ran").unlink(missing_ok=True)
            run = self.call(sys.executable, "scripts/tidy_files.py", "build", "1", "a.cc", *files)
            self.assertEqual(run.stderr, "")
            return "failed" if run.returncode else "passed" if (self.tree / "ran").exists() else "remembered"

        self.write("a.cc", '#include "a.h"\n')
        self.write("a.h", "")
        prepare("")
        self.assertEqual([outcome(), outcome(), outcome("a.h")], ["passed", "remembered", "passed"])
        for change in [lambda: prepare("-DA"), lambda: self.write(".clang-tidy", ""), lambda: self.write("a.h", "// a\n"),
                       lambda: self.write("a.cc", '#include "a.h"\n\n')]:
            change()
            self.assertEqual([outcome(), outcome()], ["passed", "remembered"])
        self.write("a.h", "// finding\n")
        self.assertEqual([outcome(), outcome()], ["failed", "failed"])

    def test_clang_tidy_takes_any_number_of_files(self) -> None:
        self.prepare_tidy("", [])
        headers = [f"{'a' * 200}/{'b' * 200}/{'c' * 200}/{number}.h" for number in range(220)]
        for name in headers:
            self.write(name, "")
        self.write("all.cc", "".join(f'#include "{name}"\n' for name in headers))
        run = self.call(sys.executable, "scripts/tidy_files.py", "build", "1", "all.cc", *headers)
        self.assertEqual(run.returncode, 0, run.stderr)

    def test_the_tree_is_checked_before_git_add(self) -> None:
        for name in ["tests/system/style/check_tree.py", "tests/system/manual/pages.py", "recipes/session/key_roots.h",
                     "docs/other-languages.md", "docs/commands.md"]:
            self.write(name, (ROOT / name).read_text())
        self.write("CMakeLists.txt", "project(conclave VERSION 1.0.0)\nconclave_add_rooms(common/base)\n")
        self.write("CHANGELOG.md", "## 1.0.0\n### What to do when you upgrade\n\n### Fixed\n- Add a flag.\n")
        self.write("python/conclave/__init__.py", '__version__ = "1.0.0"\n')
        self.write("common/base/up.h", '#include <conclave/cli/a.h>\n#include "../../cli/a.h"\n' + "x" * 101)
        found = self.call(sys.executable, "tests/system/style/check_tree.py").stdout
        for finding in ["up.h:1:", "up.h:2:", "101 columns", "1.0 lacks"]:
            self.assertIn(finding, found)


if __name__ == "__main__":
    unittest.main()
