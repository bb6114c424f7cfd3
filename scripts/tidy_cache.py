"""Remembers which inputs clang-tidy has passed, as ccache remembers objects. So a run checks only what has changed.

A pass is an empty file in ~/.cache/conclave/tidy. Its name is a hash of all that the verdict depends on: clang-tidy's
version and settings, the compiler's flags, the text of each file that is read, and whether findings in that file count.
"""
import functools
import hashlib
import os
import pathlib
import shlex
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[1]
FOLDER = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache", "conclave/tidy")

Command = dict[str, str]  # an entry of compile_commands.json


def digest(text: bytes) -> str:
    """Leaves out the place of the tree, so that another clone finds the same passes."""
    return hashlib.sha256(text.replace(bytes(ROOT), b"")).hexdigest()


@functools.cache
def digest_of_file(path: pathlib.Path) -> str:
    return digest(path.read_bytes())


class TidyCache:
    def __init__(self, tidy: list[str], counted: list[pathlib.Path]) -> None:
        version = subprocess.check_output([tidy[0], "--version"], text=True)
        self.settings = [version, *tidy, digest_of_file(ROOT / ".clang-tidy")]
        self.counted = set(counted)
        FOLDER.mkdir(parents=True, exist_ok=True)

    def mark(self, commands: list[Command]) -> pathlib.Path | None:
        """The file that exists if these commands of one source have passed, or None if their inputs are unknown."""
        facts = list(self.settings)
        for command in commands:
            words = shlex.split(command["command"])
            output = words.index("-o")
            del words[output:output + 2]
            rule = subprocess.run([*words, "-M"], cwd=command["directory"], capture_output=True, text=True, check=False)
            if rule.returncode != 0:
                return None
            source, *included = (pathlib.Path(command["directory"], name).resolve()
                                 for name in shlex.split(rule.stdout.replace("\\\n", " "))[1:])
            # The name of a source that joins others is temporary.
            facts += [word for word in words if word != command["file"]] + [source.name, digest(source.read_bytes())]
            facts += [f"{path} {digest_of_file(path)} {path in self.counted}" for path in included]
        return FOLDER / digest("\n".join(facts).encode()) if commands else None
