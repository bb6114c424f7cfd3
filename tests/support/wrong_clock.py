"""Wall clocks that a test can set, for the processes that preload wrong_clock.c."""
import ctypes
import mmap
import pathlib
import subprocess


def build_wrong_clock(library: pathlib.Path) -> pathlib.Path:
    """Running processes may have loaded the library, so it is built only once."""
    if not library.exists():
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
    return library


class WallClock:
    """The clock of the processes whose CLOCK_FILE is `file`."""

    def __init__(self, file: pathlib.Path) -> None:
        self.file = file
        file.write_bytes(bytes(8))
        with open(file, "r+b") as opened:
            # Unlike a write to the file, a store to its memory is never seen half done.
            self._ahead_s = ctypes.c_int64.from_buffer(mmap.mmap(opened.fileno(), 0))

    def step(self, seconds: int) -> None:
        self._ahead_s.value += seconds
