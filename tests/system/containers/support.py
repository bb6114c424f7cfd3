"""What the tests share: their isolation, their logs, and the ways in which they wait and fail."""
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import NoReturn

from ...chaos import network
from ...chaos.__main__ import TREE
from ...chaos.host import mount
from ...chaos.newcomer import run_isolated
from ...support.release_list import COMMITS

BUILD = pathlib.Path(sys.argv[1]).resolve()
# The version whose manifests or Compose file the test takes, or "" for today's.
RELEASE = "".join(sys.argv[2:3])
TOOLS = BUILD / "peers/containers"
BASE = BUILD / "containers/debian-12"
# Everything lies in memory, and goes with the test's mount namespace.
ROOT = pathlib.Path("/run/containers-test")
LOGS = BUILD / "containers" / "-".join([pathlib.Path(sys.argv[0]).stem, *sys.argv[2:3]])
began = time.monotonic()


def say(text: str) -> None:
    print(f"{time.monotonic() - began:4.0f} s: {text}", flush=True)


def fail(why: str) -> NoReturn:
    """Ends the test, from any thread. All other processes end with their namespace."""
    say(f"FAILED: {why}\nThe logs are in {LOGS}")
    os._exit(1)


def expect(condition: object, otherwise: str) -> None:
    if not condition:
        fail(otherwise)


def until(what: str, condition: Callable[[], object], limit_s: float = 180) -> None:
    deadline = time.monotonic() + limit_s
    while not condition():
        expect(time.monotonic() < deadline, f"not in time: {what}")
        time.sleep(0.3)


def throughout(duration_s: float, what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + duration_s
    while time.monotonic() < deadline:
        expect(condition(), f"this has not held: {what}")
        time.sleep(0.5)


def output_of(*words: object) -> str:
    done = subprocess.run([str(word) for word in words], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    expect(done.returncode == 0, f"{words} has exited with status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def unpack_from_release(version: str, path: str) -> None:
    """Replaces a file or folder of the workstation's checkout by that of the release."""
    output_of("git", "-C", TREE, "-c", "safe.directory=*", "archive", "-o", ROOT / "release.tar", COMMITS[version], path)
    output_of("rm", "-r", ROOT / "home" / path)
    output_of("tar", "-xf", ROOT / "release.tar", "-C", ROOT / "home")


def in_background(work: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def run(test: Callable[[], None]) -> NoReturn:
    """Runs the test in namespaces of its own, from which no other network can be reached."""
    def isolated() -> None:
        threading.excepthook = lambda thrown: fail("".join(traceback.format_exception(thrown.exc_value)))
        for name in [name for name in os.environ if name.startswith(("CONCLAVE_", "ETCD_", "KUBE")) or name.lower().endswith("_proxy")]:
            del os.environ[name]
        shutil.rmtree(LOGS, ignore_errors=True)
        LOGS.mkdir(parents=True)
        mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
        (ROOT / "home").mkdir(parents=True)
        os.environ.update(HOME=str(ROOT / "home"), CONCLAVE_SETTINGS_FILE=os.devnull)
        network.create_switch()
        in_background(test).join()
        say("passed")
        os._exit(0)

    if not TOOLS.is_dir() or not shutil.which("buildah"):
        fail("buildah, Kubernetes or Compose is missing: run scripts/setup.sh long")
    if os.geteuid() == 0:
        output_of(TREE / "scripts/fresh_debian.sh", "bookworm", BASE, "hostname")
    sys.exit(run_isolated(isolated))
