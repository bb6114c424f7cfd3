"""An interactive shell on a pseudo-terminal, and a user who types into it."""
import contextlib
import fcntl
import os
import pathlib
import pty
import re
import select
import struct
import subprocess
import tempfile
import termios
import time
from collections.abc import Callable, Sequence

from processes import kill_all_working_in, working_in
from rig import BIN

PROMPT = re.compile(r"<(\d+)> ")
KEYS = {"^C": "\x03", "^\\": "\x1c", "^Z": "\x1a"}

# The programs that the situations run. What they write to the file `notes` is a part of a situation's result.
SCRIPTS = {
    "hold": "echo $$ > pid; echo holding > /dev/tty; exec sleep 600",
    "work": "echo holding > /dev/tty; until [ -e go ]; do sleep 0.05; done; echo worked >> notes",
    "ask": 'echo $$ > pid; printf "Name? " > /dev/tty; read -r name < /dev/tty; echo "$name" >> notes',
    "password": 'stty -echo < /dev/tty; printf "Password: " > /dev/tty; read -r word < /dev/tty; stty echo < /dev/tty\n'
                'echo "$word" >> notes; cat >> notes',
    # Stands for a pager: it reads keys while the start of its pipeline still runs.
    "pager": 'read -r _; printf "More? " > /dev/tty; read -r key < /dev/tty; echo "$key" >> notes; touch go; cat',
    "size": "trap 'stty size < /dev/tty > /dev/tty; exit' WINCH; echo holding > /dev/tty; while :; do sleep 0.05; done",
    # Counts the signals that it gets, and exits with the status $1 when the test lets it.
    "handle": "trap 'echo handled >> notes; echo tidying > /dev/tty' INT; echo holding > /dev/tty\n"
              "until [ -e go ]; do sleep 0.05; done; exit $1",
    # Like sudo, it catches the signal for a use of the terminal from the background, and later stops itself.
    "catch": "trap 'caught=1' TTOU; stty -echo < /dev/tty; trap - TTOU\n"
             'if [ -n "$caught" ]; then sleep 0.2; kill -TTOU $$; fi; exec password',
    "persist": "trap : INT; echo holding > /dev/tty; while :; do sleep 0.3; echo more; done",
    # Rolls back when it is asked to end, and runs $1 meanwhile.
    "deploy": "trap 'trap \"\" INT TERM; sleep 0.3; eval \"$1\" && echo undone >> notes; exit 1' INT QUIT TERM\n"
              "echo holding > /dev/tty; while :; do sleep 0.05; done",
    # Survives Ctrl-C, and writes until its reader has gone.
    "chatter": "trap '' INT; echo holding > /dev/tty; while echo line; do sleep 0.05; done",
    # Survives Ctrl-C, and runs $1 when it has come.
    "survive": "trap 'key=1' INT; echo reading > /dev/tty; until [ -n \"$key\" ]; do sleep 0.05; done; eval \"$1\"",
    # Asks when the test lets it, and notes whether it could use the terminal.
    "late": "echo holding > /dev/tty; until [ -e go ]; do sleep 0.05; done\n"
            'if "$@" < /dev/tty; then echo used; else echo failed; fi >> notes',
    "steps": 'eval "$1"; echo next >> notes',
    "loop": 'for turn in 1 2; do eval "$1"; echo next >> notes; done',
}


class Terminal:
    """`lock` is the start of a command line that runs a program under the lock. The shell has it as $LOCK."""

    def __init__(self, parent: pathlib.Path, shell: str, lock: str, endpoints: str, launcher: Sequence[str] = ()) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=parent))
        self.folder.chmod(0o777)
        self.lock = lock.replace("NAME", self.folder.name)
        for name, text in SCRIPTS.items():
            (self.folder / name).write_text(f"#!/bin/{'dash' if name == 'hold' else shell}\n{text}\n")  # bash ignores SIGQUIT
            (self.folder / name).chmod(0o755)
        (self.folder / "input").write_text("dump\n")
        (self.folder / "Makefile").write_text("all:\n\t@$(LOCK) hold\n\t@echo next >> notes\n"
                                              "parallel: locked beside\nlocked:\n\t@$(LOCK) $(STEP)\n"
                                              "beside:\n\t@survive 'echo beside >> notes; touch go'\n")
        self.environment = {"PATH": f"{self.folder}:{BIN}:{os.environ['PATH']}", "PS1": "<$?> ", "TERM": "xterm",
                            "HOME": str(self.folder), "HISTFILE": "/dev/null", "LOCK": self.lock,
                            "CONCLAVE_ENDPOINTS": endpoints, "CONCLAVE_SETTINGS_FILE": "/dev/null"}
        # Two more locks, and the start of a line for ssh.
        for name in "inner", "other":
            self.environment[name.upper()] = lock.replace("NAME", name).replace("file", name)
        self.environment["THERE"] = f"exec env -C {self.folder} PATH={self.environment['PATH']} CONCLAVE_ENDPOINTS={endpoints}"
        self.keyboard, device = pty.openpty()
        self.resize(24, 80)
        words = ["bash", "--norc", "--noediting", "-i"] if shell == "bash" else ["dash", "-i"]
        self.shell = subprocess.Popen(["env", "--default-signal", "prlimit", "--core=0", *launcher, "setsid", "--ctty", *words],
                                      cwd=self.folder, env=self.environment, stdin=device, stdout=device, stderr=device)
        os.close(device)
        self.screen = ""
        self.prompts = 0
        self.statuses: list[str] = []
        self.holder: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Terminal":
        return self

    def __exit__(self, *_: object) -> None:
        kill_all_working_in(self.folder)
        self.close()
        for process in filter(None, (self.shell, self.holder)):
            process.wait()

    def until(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 60
        while not condition():
            if time.monotonic() > deadline:
                raise AssertionError(f"not in time: {what}\n{self.screen}\n{self.processes()}")
            if select.select([self.keyboard] if self.keyboard >= 0 else [], [], [], 0.02)[0]:
                with contextlib.suppress(OSError):
                    self.screen += os.read(self.keyboard, 65536).decode(errors="replace")

    def processes(self) -> list[tuple[str, str]]:
        """The name and the state of each process but the shell."""
        found = []
        for pid in set(working_in(self.folder)) - {self.shell.pid}:
            with contextlib.suppress(OSError):
                name, _, rest = pathlib.Path(f"/proc/{pid}/stat").read_text().partition("(")[2].rpartition(") ")
                found.append((name, rest[0]))
        return found

    def prompt(self) -> str:
        """Waits for the next prompt, and returns the exit status in it."""
        self.until("a prompt", lambda: len(PROMPT.findall(self.screen)) > self.prompts)
        self.prompts += 1
        return str(PROMPT.findall(self.screen)[self.prompts - 1])

    def play(self, steps: Sequence["Step"]) -> str:
        """Returns the exit statuses and the notes, once nothing runs any more.

        A step is a function, a key, a line to type, `$` to wait for the prompt and keep its exit status, `.` to wait for
        the prompt only, `?TEXT` to wait until the screen shows TEXT, or `!TEXT` to check that it has not.
        """
        self.prompt()
        for step in steps:
            if callable(step):
                step(self)
            elif step == "$":
                self.statuses.append(self.prompt())
            elif step == ".":
                self.prompt()
            elif step.startswith("?"):
                self.sees(step[1:])
            elif step.startswith("!"):
                assert step[1:] not in self.screen, self.screen
            else:
                os.write(self.keyboard, KEYS.get(step, step + "\n").encode())
        # A list of processes can miss one that is just being replaced by its child.
        self.until("the end of all processes", lambda: not self.processes() and not self.processes())
        notes = self.folder / "notes"
        return " ".join(self.statuses + (notes.read_text().split() if notes.exists() else []))

    def sees(self, text: str) -> None:
        self.until(repr(text), lambda: text in self.screen)

    def resize(self, rows: int = 30, columns: int = 100) -> None:
        fcntl.ioctl(self.keyboard, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

    def close(self) -> None:
        if self.keyboard >= 0:
            os.close(self.keyboard)
        self.keyboard = -1

    def go(self) -> None:
        (self.folder / "go").touch()

    def foreground(self) -> None:
        os.write(self.keyboard, b"fg\n")
        self.until("a job in the foreground", lambda: os.tcgetpgrp(self.keyboard) != self.shell.pid)

    def command_stops(self) -> None:
        self.until("a stopped command", lambda: ("ask", "T") in self.processes())

    def job_stops(self) -> None:
        self.until("a stopped job", lambda: {state for _, state in self.processes()} == {"T"})

    def occupy(self) -> None:
        """Another process holds the lock until release()."""
        self.holder = subprocess.Popen([*self.lock.split(), "sh", "-c", "touch held; exec cat"], cwd=self.folder,
                                       env=self.environment, stdin=subprocess.PIPE, start_new_session=True)
        self.until("a holder", (self.folder / "held").exists)

    def waits(self) -> None:
        self.until("a waiter", lambda: "waiting for" in self.screen or self.processes().count(("flock", "S")) == 2)

    def release(self) -> None:
        assert self.holder
        self.holder.communicate()


Step = str | Callable[[Terminal], None]
