#!/usr/bin/env python3
"""Runs ctest, and then lists the cases that were skipped: run_tests.py BUILD_DIRECTORY OPTION_OF_CTEST...

To ctest, a program has passed even if it has skipped some of its cases. TEST_JOBS says how many tests run at once.
"""
import collections
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

SKIPPED_CASES = [
    re.compile(r": Skipped\n(?P<reason>.*)\n(?:(?!\[ RUN ).*\n)*?\[  SKIPPED \] (?P<case>[^\s,]+)"),  # GoogleTest
    re.compile(r"^ *(?P<case>\w+) \(.*(?:\n(?!\w+ \().*)?? \.\.\. skipped .(?P<reason>.*).$", re.M),  # unittest
]


def skipped_in(name: str, output: str, is_skipped: bool) -> list[tuple[str, str]]:
    """Each skipped case of one test, with its reason. A script without cases gives its reason in its last line."""
    cases = [(f"{name}: {found['case']}", found["reason"]) for pattern in SKIPPED_CASES for found in pattern.finditer(output)]
    return [(name, output.strip().rpartition("\n")[2])] if is_skipped and not cases else cases


def summary_of(results: ElementTree.Element) -> str:
    counts: collections.Counter[str] = collections.Counter()
    by_reason: dict[str, list[str]] = {}
    for test in results.iter("testcase"):
        skip = test.find("skipped")
        # ctest also calls a test skipped if its program is missing, or its fixture has failed.
        is_skipped = skip is not None and skip.get("message", "").startswith("SKIP_")
        counts["skipped" if is_skipped else "passed" if test.get("status") == "run" else "failed"] += 1
        for case, reason in skipped_in(test.get("name", ""), test.findtext("system-out", ""), is_skipped):
            by_reason.setdefault(reason, []).append(case)
    lines = []
    for reason, cases in by_reason.items():
        lines += [f"Skipped: {reason}", *(f"    {case}" for case in cases[:5])]
        if len(cases) > 5:
            lines.append(f"    and {len(cases) - 5} more")
    lines.append(f"Skipped cases in all tests: {sum(map(len, by_reason.values()))}")
    lines.append(f"Tests: {counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return "\n".join(lines)


def main() -> int:
    # Most tests wait more than they compute.
    jobs = os.environ.get("TEST_JOBS") or str(len(os.sched_getaffinity(0)) + 6)
    # Tests use programs such as ip and nft, which Debian leaves off an ordinary user's path.
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    # This machine may be a client of a real cluster.
    os.environ["CONCLAVE_SETTINGS_FILE"] = os.devnull
    with tempfile.TemporaryDirectory() as scratch:
        results = pathlib.Path(scratch, "results.xml")
        run = subprocess.run(["ctest", "--output-on-failure", "--no-tests=error", "--no-label-summary", "-j", jobs,
                              "--output-junit", results, "--test-output-size-passed", "10000000", *sys.argv[2:]],
                             cwd=sys.argv[1], check=False)
        if results.exists():
            print(summary_of(ElementTree.parse(results).getroot()))
    return run.returncode


if __name__ == "__main__":
    sys.exit(main())
