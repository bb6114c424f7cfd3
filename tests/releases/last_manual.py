#!/usr/bin/env python3
"""Runs the examples of the last release's manual on today's programs, hooks, headers and Python package. See README.md.

    tests/releases/last_manual.py BUILD COMMIT
"""
import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import tomllib

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CHECKS = "tests/system/manual"


@dataclasses.dataclass(frozen=True)
class Step:
    """What a site that has copied an example must change in it; see manual_steps.toml."""
    page: str
    changelog: str
    old: str
    new: str


def read_steps(text: str, changelog: str) -> list[Step]:
    steps = [Step(**fields) for fields in tomllib.loads(text).get("step", [])]
    rows = [line for line in changelog.split("\n## ")[1].splitlines() if line.startswith("|")]
    for step in steps:
        if not step.changelog or not any(step.changelog in row for row in rows):
            raise ValueError(f"{step.page}: the changelog's table has no row with {step.changelog!r}")
    return steps


def take_steps(steps: list[Step], tree: pathlib.Path) -> None:
    for step in steps:
        text = (tree / step.page).read_text(encoding="utf-8")
        if step.old not in text:
            raise ValueError(f"{step.page} of the release lacks {step.old!r}")
        (tree / step.page).write_text(text.replace(step.old, step.new), encoding="utf-8")


def unpack(commit: str, tree: pathlib.Path) -> None:
    """Makes the release's tree, in which today's hooks and Python package stand in for the release's."""
    files = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x", "-C", tree], input=files, check=True)
    for folder in filter(pathlib.Path.is_dir, [*tree.glob("hooks/*"), tree / "python/conclave"]):
        shutil.rmtree(folder)
        folder.symlink_to(ROOT / folder.relative_to(tree))


def main(build: pathlib.Path, commit: str, tree: pathlib.Path) -> int:
    steps = read_steps((HERE / "manual_steps.toml").read_text(encoding="utf-8"), (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"))
    unpack(commit, tree)
    programs = f"{build}/bin:{build}/peers/usr/bin:{build}/peers/usr/sbin"

    def passes(*words: object) -> bool:
        return subprocess.run([sys.executable, "-B", *map(str, words)], cwd=tree / CHECKS, check=False,
                              env=os.environ | {"CONCLAVE_BIN": f"{build}/bin"}).returncode == 0

    take_steps(steps, tree)
    results = [passes(ROOT / CHECKS / "run_examples.py", tree, programs),
               passes("compile_cpp.py", tree, os.environ.get("CXX", "c++"), "-std=c++20", f"-I{build}/include"),
               passes("-m", "unittest", "quick_start_test"),
               passes("production_test.py", tree, build / "bin")]
    print(f"{sum(results)} of {len(results)} checks of the manual of {commit} pass, with {len(steps)} steps of the changelog")
    return 0 if all(results) else 1


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory(prefix="last-manual-") as scratch:
        sys.exit(main(pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], pathlib.Path(scratch)))
