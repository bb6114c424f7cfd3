"""Real processes on free ports, for the tests in Python."""
import contextlib
import http.client
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable

from processes import kill_all_working_in, pause

BIN = pathlib.Path(os.environ["CONCLAVE_BIN"])
PEERS = pathlib.Path(os.environ["CONCLAVE_PEERS"])
# Flags with one value, for which some rig has a default.
RIG_FLAGS = ("--endpoints", "--command-timeout", "--dial-timeout", "--ttl", "--timeout", "--id", "--state-dir", "--listen", "--register",
             "--check-interval", "--check-timeout", "--on-leader", "--on-follower", "--on-demote", "--priority-from", "--max-lag",
             "--drain-time", "--settle", "--until", "--retries", "--retry-pause")


class Process(subprocess.Popen[bytes]):
    def send_signal(self, sig: int) -> None:
        """After SIGSTOP, this returns only when the process answers nothing more."""
        if sig == signal.SIGSTOP and self.poll() is None:
            pause(self.pid)
        else:
            super().send_signal(sig)


def get(port: int, path: str, method: str = "GET", body: bytes | None = None) -> tuple[int, str, str]:
    """Status, body and index. The status is 0 without an answer."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request(method, path, body, headers={"Host": "web"})
        answer = connection.getresponse()
        return answer.status, answer.read().decode(), answer.getheader("X-Consul-Index", "")
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error), ""
    finally:
        connection.close()


class Rig(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(kill_all_working_in, self.folder)
        self.log = self.enterContext(open(self.folder / "log", "ab"))

    def port(self) -> int:
        """While it is bound, the system gives it to nobody else; a server that names it can listen."""
        held = self.enterContext(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return int(held.getsockname()[1])

    def three_ports(self) -> int:
        """The first of three ports in a row, as a member of `conclave setup` uses them."""
        while True:
            first = self.port()
            with contextlib.suppress(OSError):
                for port in first + 1, first + 2:
                    held = self.enterContext(socket.socket())
                    held.bind(("127.0.0.1", port))
                    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                return first

    def start(self, *words: object, output: str | None = None) -> Process:
        if not pathlib.Path(str(words[0])).exists():
            self.skipTest(f"there is no {words[0]}: see scripts/setup.sh")
        stdout = self.enterContext(open(self.folder / output, "wb")) if output else self.log
        process = Process([str(word) for word in words], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=stdout, stderr=self.log)
        self.addCleanup(process.wait)
        # A killed nginx or HAProxy would leave its workers.
        self.addCleanup(process.terminate if str(words[0]).endswith(("nginx", "haproxy")) else process.kill)
        return process

    def conclave(self, *words: object) -> Process:
        return self.start(BIN / "conclave", *self.with_endpoints(words))

    def with_endpoints(self, words: tuple[object, ...]) -> list[object]:
        """The command refuses two values for a flag, so a test's own value replaces that of its rig."""
        line = ["--endpoints", self.endpoints, *words]
        for flag in RIG_FLAGS:
            own = line[:line.index("--")] if "--" in line else line
            places = [at for at, word in enumerate(own) if str(word).partition("=")[0] == flag]
            for at in reversed(places[:-1]):
                del line[at:at + (2 if line[at] == flag else 1)]
        return line

    def do(self, *words: object) -> None:
        self.assertEqual(self.conclave(*words).wait(), 0, self.recent())

    def output(self, *words: object) -> str:
        process = self.start(BIN / "conclave", *self.with_endpoints(words), output="output")
        self.assertEqual(process.wait(), 0, self.recent())
        return (self.folder / "output").read_text()

    def recent(self) -> str:
        return (self.folder / "log").read_text(errors="replace")[-3000:]

    def until(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"not in time: {what}\n{self.recent()}")
            time.sleep(0.05)

    def start_store(self, program: pathlib.Path, count: int = 1) -> dict[int, Process]:
        """The members, by their port for clients."""
        peers = {self.port(): f"http://127.0.0.1:{self.port()}" for _ in range(count)}
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in peers)
        members = {port: self.start(
            program, "--name", f"m{port}", "--data-dir", f"m{port}", "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--listen-client-urls", f"http://127.0.0.1:{port}",
            "--advertise-client-urls", f"http://127.0.0.1:{port}",
            "--initial-cluster", ",".join(f"m{each}={url}" for each, url in peers.items()))
            for port, peer in peers.items()}
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        return members
