"""Stops and ends what a test has started, also processes that have left its process group, as guardians do."""
import contextlib
import os
import pathlib
import signal
import time


def pause(pid: int) -> None:
    """Sends SIGSTOP, and waits for the stop. The signal goes to one thread, and the others work on until that thread gets a processor."""
    def runs(thread: pathlib.Path) -> bool:
        try:
            return (thread / "stat").read_bytes().rsplit(b")", 1)[1].split()[0] not in b"TtZX"
        except OSError:
            return False

    os.kill(pid, signal.SIGSTOP)
    deadline = time.monotonic() + 60
    while any(map(runs, pathlib.Path(f"/proc/{pid}/task").glob("*"))):
        assert time.monotonic() < deadline, f"the process {pid} does not stop"
        time.sleep(0.001)


def working_in(folder: pathlib.Path) -> list[int]:
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if int(process.name) != os.getpid() and (process / "cwd").readlink().is_relative_to(folder):
                found.append(int(process.name))
    return found


def kill_all_working_in(folder: pathlib.Path) -> None:
    """Call this before a test's own folder is removed. A guardian would otherwise repeat its demotion there for ever."""
    while processes := working_in(folder.resolve()):
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        time.sleep(0.02)
