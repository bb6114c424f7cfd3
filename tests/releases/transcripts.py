#!/usr/bin/env python3
"""Command lines, templates and JSON bodies, with what a release answered to them. See README.md.

    PYTHONPATH=tests/support tests/releases/transcripts.py PROGRAMS FILE...      records the answers of the programs in PROGRAMS

In a transcript, a line that begins with "$ " is run by bash, and is continued by a backslash. The lines up to the next
one are its standard output, followed by "[exit N]" unless the status is 0. A line that begins with "# " is a comment.
All lines of a file share a fresh server and a fresh directory, in which "templates" leads to the release's templates.
"""
import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from processes import kill_all_working_in

# `await COMMAND` repeats a command until it succeeds. `post PATH BODY` prints the answer and its HTTP status.
FUNCTIONS = """
await() { for _ in $(seq 600); do "$@" > /dev/null 2>&1 && return; sleep 0.1; done; return 1; }
post() { curl -s -w '\\n%{http_code}\\n' "http://$CONCLAVE_ENDPOINTS/v3/$1" -d "$2" | grep .; }
"""
# The fields of JSON whose values differ from run to run.
VARYING = {"cluster_id", "member_id", "raft_term", "age_ms", "since_ms", "started_ms", "estimated_end_ms", "host", "pid", "began_ms", "due_ms"}


@dataclasses.dataclass
class Step:
    comments: list[str]
    command: str
    output: list[str]


def read_steps(file: pathlib.Path) -> list[Step]:
    steps: list[Step] = []
    comments: list[str] = []
    for line in file.read_bytes().decode().removesuffix("\n").split("\n"):
        if steps and steps[-1].command.endswith("\\"):
            steps[-1].command += "\n" + line
        elif line.startswith("# "):
            comments.append(line)
        elif line.startswith("$ "):
            steps.append(Step(comments, line[2:], []))
            comments = []
        else:
            steps[-1].output.append(line)
    return steps


def has_all_of(recorded: object, now: object) -> bool:
    if isinstance(recorded, dict) and isinstance(now, dict):
        return all(name in now and (name in VARYING or has_all_of(value, now[name]))
                   for name, value in recorded.items())
    if isinstance(recorded, list) and isinstance(now, list):
        return len(recorded) == len(now) and all(map(has_all_of, recorded, now))
    return recorded == now


def is_same_line(recorded: str, now: str) -> bool:
    """JSON may gain fields, but lose none."""
    try:
        return recorded == now or (recorded[:1] in "{[" and has_all_of(json.loads(recorded), json.loads(now)))
    except ValueError:
        return False


def kill_group(process: subprocess.Popen[bytes]) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def replay(programs: pathlib.Path, file: pathlib.Path) -> Iterator[tuple[Step, list[str], str]]:
    """Yields each step with its present output and its standard error."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        stack.callback(kill_all_working_in, folder)
        (folder / "templates").symlink_to(file.resolve().parent / "templates")
        addresses = []
        for _ in range(2):
            # While it is bound, the system gives the port to nobody else; a server that names it can listen.
            held = stack.enter_context(socket.socket())
            held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            held.bind(("127.0.0.1", 0))
            addresses.append(f"127.0.0.1:{held.getsockname()[1]}")
        # The answers of `render` must not depend on a Caddy that this machine has.
        (folder / ".bin").mkdir()
        (folder / ".bin/caddy").symlink_to("/bin/false")
        environment = {"PATH": f"{programs.resolve()}:{folder}/.bin:{os.defpath}", "CONCLAVE_ENDPOINTS": addresses[0],
                       "CONCLAVE_COMMAND_TIMEOUT": "60s"}

        def run(command: str) -> tuple[list[str], str]:
            with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
                process = subprocess.Popen(["bash", "-c", FUNCTIONS + command], cwd=folder, env=environment,
                                           stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr,
                                           start_new_session=True)
                stack.callback(kill_group, process)
                status = process.wait(timeout=120)
                stdout.seek(0)
                stderr.seek(0)
                text = stdout.read().decode()
                lines = text.removesuffix("\n").split("\n") if text else []
                return lines + ([f"[exit {status}]"] if status else []), stderr.read().decode(errors="replace")

        failure, log = run(f"conclaved --data-dir data --bcrypt-cost 4 --listen-client-urls http://{addresses[0]} "
                           f"--advertise-client-urls http://{addresses[0]} --listen-peer-urls http://{addresses[1]} "
                           ">&2 & await conclave get any")
        if failure:
            raise RuntimeError(f"the server does not start: {log}")
        for step in read_steps(file):
            yield step, *run(step.command)


def record(programs: pathlib.Path, file: pathlib.Path) -> None:
    lines: list[str] = []
    for step, output, errors in replay(programs, file):
        lines += [*step.comments, "$ " + step.command, *output]
        if errors:
            print(f"$ {step.command}\n{errors}", end="", file=sys.stderr)
    file.write_bytes("".join(line + "\n" for line in lines).encode())


if __name__ == "__main__":
    for name in sys.argv[2:]:
        record(pathlib.Path(sys.argv[1]), pathlib.Path(name))
