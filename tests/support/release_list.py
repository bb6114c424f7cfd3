"""The releases that tests/releases/releases.txt names."""
import pathlib
import string
import sys
from typing import Any

LIST = pathlib.Path(__file__).resolve().parents[1] / "releases/releases.txt"
COMMITS = {line.split()[0]: line.split()[1] for line in LIST.read_text(encoding="utf-8").splitlines() if line[:1].isdigit()}
VERSIONS = list(COMMITS)
LAST_COMMIT = COMMITS[VERSIONS[-1]]


def since(first: str) -> list[str]:
    return VERSIONS[VERSIONS.index(first):]


def repeat_for_later_releases(case: Any) -> None:
    """For a test class such as Hooks03, whose `release` is "0.3", adds Hooks04 and so on to the same module."""
    for version in since(case.release)[1:]:
        name = case.__name__.rstrip(string.digits) + version.replace(".", "")
        setattr(sys.modules[case.__module__], name, type(name, (case,), {"release": version, "__module__": case.__module__}))
