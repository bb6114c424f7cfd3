#!/usr/bin/env python3
"""Follows docs/production.md, and the restore in docs/recovery.md, on five pretend machines, with its real addresses, paths, certificates and users.

    production_test.py TREE PROGRAMS

Each machine is a shell with its own /etc, /var and /usr/local. They share a network that has only a loopback device.
stand_ins/machine.sh replaces apt-get, scp, ssh and systemctl. This needs root; status 77 means that it cannot run here.
"""
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from examples import Step, console_steps
from pages import Block, parse_page, report
from run_examples import PATIENCE_S, Failure, PageRun
from sandbox import STAND_INS, Job

ADDRESSES = {"workstation": "10.0.0.9", "a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3", "app": "10.0.0.7"}
# When this process ends, the kernel ends all others in its namespace.
ISOLATED = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]


class Machine:
    def __init__(self, work: pathlib.Path, name: str, tree: str, programs: str) -> None:
        self.root = work / ADDRESSES[name]
        self.commands = 0
        (self.root / "home").mkdir(parents=True)
        variables = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "HOME": str(self.root / "home"),
                     "tree": tree, "programs": programs, "address": ADDRESSES[name], "name": name}
        self.shell = subprocess.Popen(["unshare", "--mount", "--uts", "bash"], stdin=subprocess.PIPE, env=variables, text=True)
        # Without its own folders, the shell must not go on to the page's commands.
        self.send(f"set -e; . '{STAND_INS}/machine.sh'; set +e")

    def send(self, line: str) -> None:
        print(line, file=self.shell.stdin, flush=True)

    def localized(self, text: str) -> str:
        return text

    def start(self, command: str, in_background: bool) -> Job:
        assert not in_background
        self.commands += 1
        job = Job(self.root / str(self.commands))
        # In a block of several commands, the trap remembers the failure of any.
        job.script.write_text(f"trap 'status=$?' ERR\n{command}\n", encoding="utf-8")
        self.send(f"status=0; . '{job.script}' < /dev/null > '{job.script}.output' 2>&1; "
                  f"echo $status > '{job.script}.status'")
        return job


def machines_of(block: Block) -> list[str]:
    marks = (re.fullmatch(r"production_test.py runs this on (.*)", text) for text in block.marked("not run"))
    return [name for mark in marks if mark for name in mark[1].split()]


def with_printed_id(command: str) -> str:
    """The command that prints an id leaves it where all machines find it."""
    if "--id" not in command:
        return f"{command} > ../../printed && cat ../../printed"
    return re.sub(r"--id \S+", "--id $(sed -n 's/^  conclave .* --id //p' ../../printed)", command)


def follow(blocks: list[Block], runs: dict[str, PageRun]) -> None:
    for block in blocks:
        text = "\n".join(block.lines)
        # A reader would repeat a single command while the cluster is starting, but not a whole script.
        repeats = block.language == "console"
        for name in machines_of(block):
            if "restore.db" in text:
                runs[name].run(Step(block.line, "cp ../../10.0.0.1/var/backups/conclave/*.db /var/backups/restore.db"),
                               repeats=False)
            for step in console_steps(block) if repeats else [Step(block.line, text)]:
                if "setup restore" in step.command:
                    step.command = with_printed_id(step.command)
                runs[name].run(step, repeats and "setup restore" not in step.command)


def main() -> int:
    if os.getpid() != 1:
        if os.geteuid() != 0 or subprocess.run([*ISOLATED, "true"]).returncode != 0:
            print("skipped: this needs root and namespaces")
            return 77
        return subprocess.run([*ISOLATED, sys.executable, "-B", *sys.argv]).returncode
    tree, programs = (os.path.realpath(path) for path in sys.argv[1:3])
    pages = [parse_page(name, pathlib.Path(tree, name).read_text(encoding="utf-8"))
             for name in ("docs/production.md", "docs/recovery.md")]
    blocks = [block for block in pages[0].blocks if "Prometheus" not in "".join(block.marked("not run"))]
    findings = [] if all(map(machines_of, blocks)) else ["every block must name its machines"]
    with tempfile.TemporaryDirectory(prefix="manual-", ignore_cleanup_errors=True) as work:
        runs = {name: PageRun(Machine(pathlib.Path(work), name, tree, programs), PATIENCE_S) for name in ADDRESSES}
        try:
            for page in pages:
                follow(page.blocks, runs)
            bare = "CONCLAVE_SETTINGS_FILE=/dev/null conclave status 2>&1 | grep 'this machine is a member'"
            runs["b"].run(Step(0, bare), repeats=False)
        except Failure as failure:
            logs = "".join(log.read_text() for log in sorted(pathlib.Path(work).glob("*/var/lib/conclaved.log")))
            findings.append(f"{page.name}:{failure}{logs}")
    return report(findings, f"followed {sum(bool(machines_of(block)) for page in pages for block in page.blocks)} blocks")


if __name__ == "__main__":
    sys.exit(main())
