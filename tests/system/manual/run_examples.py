#!/usr/bin/env python3
"""Runs the shell examples of all pages, or of those that are named. CONTRIBUTING.md has the rules.

    run_examples.py TREE PROGRAMS [PAGE...]

PROGRAMS are the folders with conclave, conclaved and nginx, separated by colons.
"""
import concurrent.futures
import contextlib
import pathlib
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Protocol

from examples import Step, has_printed, steps_of
from pages import Page, pages_of, report
from sandbox import Job, Sandbox

PAGES_AT_ONCE = 4
PATIENCE_S = 120.0
# Nothing shows that a command in the background will go on running; a wrong flag ends it in this time.
LAST_START_S = 1.0
SERVER = [Step(0, "conclaved --data-dir /var/lib/server", in_background=True), Step(0, "conclave endpoint health")]


class Failure(Exception):
    def __init__(self, step: Step, job: Job, what: str) -> None:
        super().__init__(f"{step.line}: {what}\n    $ {step.command}\n"
                         + "".join(f"    {line}\n" for line in job.output().splitlines()[-20:]))


class Shell(Protocol):
    """What a run needs of a Sandbox."""

    def localized(self, text: str) -> str: ...

    def start(self, command: str, in_background: bool) -> Job: ...


class PageRun:
    def __init__(self, sandbox: Shell, patience_s: float) -> None:
        self.sandbox = sandbox
        self.patience_s = patience_s
        self.background: list[tuple[Step, Job]] = []
        self.last_start = 0.0

    def check_background(self) -> None:
        for step, job in self.background:
            if job.status() not in (None, step.status):
                raise Failure(step, job, f"exit status {job.status()}")

    def wait_until(self, condition: Callable[[], bool], deadline: float) -> bool:
        while not condition():
            self.check_background()
            if time.monotonic() > deadline:
                return False
            time.sleep(0.02)
        return True

    def has_shown(self, step: Step, job: Job) -> bool:
        return has_printed([self.sandbox.localized(line) for line in step.shown], job.output())

    def start(self, step: Step) -> None:
        job = self.sandbox.start(step.command, in_background=True)
        self.background.append((step, job))
        self.last_start = time.monotonic()
        if not self.wait_until(lambda: self.has_shown(step, job), self.last_start + self.patience_s):
            raise Failure(step, job, "the output is not the one that is shown")

    def run(self, step: Step, repeats: bool) -> None:
        deadline = time.monotonic() + self.patience_s
        while True:
            job = self.sandbox.start(step.command, in_background=False)
            if not self.wait_until(lambda: job.status() is not None, time.monotonic() + self.patience_s):
                raise Failure(step, job, "it does not end")
            if job.status() == step.status and self.has_shown(step, job):
                return
            self.check_background()
            if not repeats or time.monotonic() > deadline:
                wrong_status = job.status() != step.status
                raise Failure(step, job, f"exit status {job.status()}" if wrong_status
                              else "the output is not the one that is shown")
            time.sleep(0.2)

    def run_all(self, steps: list[Step]) -> None:
        """After a command in the background, others may have to wait for its effect."""
        repeats = False
        for step in steps:
            if step.in_background:
                self.start(step)
                repeats = True
            else:
                self.run(step, repeats)

    def finish(self, started_by_page: bool) -> None:
        for step, job in self.background:
            if step.must_end and not self.wait_until(lambda: job.status() is not None,
                                                     time.monotonic() + self.patience_s):
                raise Failure(step, job, "it does not end")
        if started_by_page:
            time.sleep(max(0.0, self.last_start + LAST_START_S - time.monotonic()))
        self.check_background()


def run_page(page: Page, programs: list[pathlib.Path], patience_s: float = PATIENCE_S) -> list[str]:
    """Returns the first failure, if there is one."""
    try:
        steps = steps_of(page)
        if not steps:
            return []
        with tempfile.TemporaryDirectory(prefix="manual-") as root, \
                contextlib.closing(Sandbox(pathlib.Path(root), programs)) as sandbox:
            sandbox.reserve_ports("\n".join(step.command for step in steps))
            run = PageRun(sandbox, patience_s)
            if not any(block.marked("own server") for block in page.blocks):
                run.run_all(SERVER)
            run.run_all(steps)
            run.finish(any(step.in_background for step in steps))
    except (Failure, ValueError) as failure:
        return [f"{page.name}:{failure}"]
    return []


def main() -> int:
    programs = [pathlib.Path(folder).resolve() for folder in sys.argv[2].split(":")]
    named = sys.argv[3:]
    pages = [page for page in pages_of(pathlib.Path(sys.argv[1])) if not named or page.name in named]
    findings = [f"{name}: no such page" for name in named if name not in {page.name for page in pages}]
    with concurrent.futures.ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        for failures in pool.map(lambda page: run_page(page, programs), pages):
            findings += failures
    return report(findings, f"ran the examples of {len(pages)} pages")


if __name__ == "__main__":
    sys.exit(main())
