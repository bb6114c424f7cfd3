"""Ends what a test has started, also processes that have left its process group, as guardians do."""
import contextlib
import os
import pathlib
import signal
import time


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
