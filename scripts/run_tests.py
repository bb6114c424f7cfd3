#!/usr/bin/env python3
"""Runs ctest and judges the run: run_tests.py BUILD_DIRECTORY OPTION_OF_CTEST...

To ctest, a program has passed even if it has skipped its cases, or has left a process running. Here both fail the run.
tests/allowed_skips.txt lists the skips that are allowed.

TEST_JOBS says how many tests run at once. TEST_PLATFORM names a platform of that list which cannot be detected.
"""
import collections
import contextlib
import ctypes
import dataclasses
import fnmatch
import os
import pathlib
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time
from xml.etree import ElementTree

ROOT = pathlib.Path(__file__).resolve().parents[1]
SKIPPED_CASES = [
    re.compile(r": Skipped\n(?P<message>.*)\n(?:(?!\[ RUN ).*\n)*?\[  SKIPPED \] (?P<case>[^\s,]+)"),  # GoogleTest
    re.compile(r"^ *(?P<case>\w+) \(.*(?:\n(?!\w+ \().*)*?(?: \.\.\. |\n)skipped ['\"](?P<message>.*).$", re.M),  # unittest
]
# What the two frameworks have counted themselves.
SKIP_COUNTS = re.compile(r"^(?:\[  SKIPPED \] (?=\d+ tests?, listed)|(?:OK|FAILED) \(.*skipped=)(\d+)", re.M)
NO_CASES = re.compile(r"^(\[=+\] Running 0 tests|Ran 0 tests) ", re.M)
PR_SET_CHILD_SUBREAPER = 36
# A guardian may still be terminating its command when its test has ended.
LAST_EXIT_TIMEOUT_S = float(os.environ.get("TEST_LAST_EXIT_TIMEOUT_S", 30))


@dataclasses.dataclass(frozen=True)
class Skip:
    test: str
    case: str
    message: str


@dataclasses.dataclass(frozen=True)
class AllowedSkip:
    tests: list[str]
    platforms: set[str]
    message: str

    def covers(self, skip: Skip, platforms: set[str]) -> bool:
        return (bool(self.platforms & platforms) and fnmatch.fnmatchcase(skip.message, self.message) and
                any(fnmatch.fnmatchcase(skip.test, pattern) for pattern in self.tests))


def read_allowed_skips(path: pathlib.Path) -> list[AllowedSkip]:
    rows = [line.split("|") for line in path.read_text().splitlines() if line.strip() and not line.startswith("#")]
    return [AllowedSkip(tests.split(), set(platforms.split()), message.strip()) for tests, platforms, message in rows]


def platforms_of_this_run() -> set[str]:
    """tests/allowed_skips.txt explains the names."""
    system: dict[str, str] = {}
    with contextlib.suppress(OSError):
        system = platform.freedesktop_os_release()
    named = os.environ.get("TEST_PLATFORM", "").split()
    facts = {"any": True,
             f"{system.get('ID')}-{system.get('VERSION_ID')}": True,
             "not-root": os.geteuid() != 0,
             "no-shared": not (ROOT.parent / "shared/raft-scenarios").is_dir(),
             "by-hand": not named and not os.environ.get("CI")}
    return {name for name, holds in facts.items() if holds} | set(named)


def skips_in(test: str, output: str, is_skipped: bool) -> list[Skip]:
    """A script without cases gives its reason in its last line."""
    skips = [Skip(test, found["case"], found["message"]) for pattern in SKIPPED_CASES for found in pattern.finditer(output)]
    if sum(map(int, SKIP_COUNTS.findall(output))) > len(skips):
        skips.append(Skip(test, "", "the test has skipped more cases than its output names"))
    if NO_CASES.search(output):
        skips.append(Skip(test, "", "the test has no case to run"))
    if is_skipped and not skips:
        skips.append(Skip(test, "", output.strip().rpartition("\n")[2]))
    return skips


def lines_about(skips: list[Skip]) -> list[str]:
    by_message = collections.defaultdict(list)
    for skip in skips:
        by_message[skip.message].append(f"{skip.test} {skip.case}".strip())
    lines = []
    for message, cases in by_message.items():
        lines += [f"Skipped, which tests/allowed_skips.txt does not allow here: {message}", *(f"    {case}" for case in cases[:5])]
        if len(cases) > 5:
            lines.append(f"    and {len(cases) - 5} more")
    return lines


def judge(results: ElementTree.Element, allowed: list[AllowedSkip], platforms: set[str]) -> tuple[bool, list[str]]:
    """Whether the tests have passed, and the summary."""
    counts: collections.Counter[str] = collections.Counter()
    refused: list[Skip] = []
    listed: collections.Counter[str] = collections.Counter()
    for test in results.iter("testcase"):
        skipped = test.find("skipped")
        # ctest also calls a test skipped if its program is missing, or its fixture has failed.
        is_skipped = skipped is not None and skipped.get("message", "").startswith("SKIP_")
        skips = skips_in(test.get("name", ""), test.findtext("system-out", ""), is_skipped)
        unlisted = [skip for skip in skips if not any(row.covers(skip, platforms) for row in allowed)]
        refused += unlisted
        listed.update(skip.message for skip in skips if skip not in unlisted)
        has_failed = unlisted or not (is_skipped or test.get("status") == "run")
        counts["failed" if has_failed else "skipped" if is_skipped else "passed"] += 1
    lines = [f"Allowed skips: {count}, because {message}" for message, count in listed.items()] + lines_about(refused)
    lines.append(f"Tests: {counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return counts["passed"] > 0 and counts["failed"] == 0, lines


def living_children() -> list[int]:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    return [int(pid) for pid in pathlib.Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()]


def describe(pid: int) -> str:
    process = pathlib.Path(f"/proc/{pid}")
    try:
        words = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
        return f"{words[:200]!r} in {(process / 'cwd').readlink()}"
    except OSError:
        return str(pid)


def end_leftovers(timeout_s: float) -> list[str]:
    """Kills the processes that the tests have left, and describes them."""
    deadline = time.monotonic() + timeout_s
    while living_children() and time.monotonic() < deadline:
        time.sleep(0.05)
    found: dict[int, str] = {}
    # The children of a killed process become ours, so this goes on until none is new.
    while new := [pid for pid in living_children() if pid not in found]:
        for pid in new:
            found[pid] = describe(pid)
            with contextlib.suppress(PermissionError):
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)
    return list(found.values())


def run_ctest(build: pathlib.Path, options: list[str]) -> int:
    # Most tests wait more than they compute.
    jobs = os.environ.get("TEST_JOBS") or str(len(os.sched_getaffinity(0)) + 6)
    ctest = subprocess.Popen(["ctest", "--output-on-failure", "--no-tests=error", "--no-label-summary", "-j", jobs,
                              "--test-output-size-passed", "10000000", *options], cwd=build)
    # Orphans are reaped at once, because tests wait for them to disappear.
    while True:
        pid, status = os.wait()
        if pid == ctest.pid:
            ctest.returncode = os.waitstatus_to_exitcode(status)
            return ctest.returncode


def main() -> int:
    build, *options = sys.argv[1:]
    allowed = read_allowed_skips(ROOT / "tests/allowed_skips.txt")
    # Tests use programs such as ip and nft, which Debian leaves off an ordinary user's path.
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    # This machine may be a client of a real cluster.
    os.environ["CONCLAVE_SETTINGS_FILE"] = os.devnull
    # A process that outlives its test becomes a child of this one, instead of init's.
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "cannot adopt the processes that tests leave")
    with tempfile.TemporaryDirectory() as scratch:
        results = pathlib.Path(scratch, "results.xml")
        try:
            status = run_ctest(pathlib.Path(build), ["--output-junit", str(results), *options])
        except KeyboardInterrupt:
            end_leftovers(timeout_s=2)
            return 130
        leftovers = end_leftovers(LAST_EXIT_TIMEOUT_S)
        for process in leftovers:
            print(f"A test has left a process running: {process}")
        if not results.exists():
            return status or 1
        has_passed, lines = judge(ElementTree.parse(results).getroot(), allowed, platforms_of_this_run())
    print("\n".join(lines))
    return status or int(bool(leftovers) or not has_passed)


if __name__ == "__main__":
    sys.exit(main())
