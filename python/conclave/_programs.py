"""Finds `conclave` and `conclaved`."""

import os
import shutil
import signal
import sys

from ._errors import ProgramError

HOW_TO_GET = (
    "Install Conclave, or the wheel that `make wheel` builds in Conclave's source,"
    " which has the programs in it. See docs/python.md there."
)


def find(name: str, given: str | os.PathLike[str] | None = None) -> str:
    """Returns the given program, or else the wheel's copy, or else searches the PATH."""
    if given is None:
        bundled = os.path.join(os.path.dirname(__file__), "bin", name)
        found = shutil.which(bundled) or shutil.which(name)
        problem = f"the program {name} is not on the PATH"
    else:
        found = shutil.which(os.fspath(given))
        problem = f"{os.fspath(given)} is not a program that can be run"
    if found is None:
        raise ProgramError(f"{problem}. {HOW_TO_GET}")
    return os.path.abspath(found)


def _become(name: str) -> None:
    # Python ignores these signals, and the user's commands would inherit that setting.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    os.execv(os.path.join(os.path.dirname(__file__), "bin", name), [name, *sys.argv[1:]])


# The wheel puts these two on the PATH.
def conclave() -> None:
    _become("conclave")


def conclaved() -> None:
    _become("conclaved")
