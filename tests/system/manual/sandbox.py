"""A shell in which examples run as they are written, with stand-ins for the machine around them."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import time

STAND_INS = pathlib.Path(__file__).resolve().parent / "stand_ins"
# An example must never reach the real ones.
SUCCEEDING = ["apt-get", "ip", "reboot", "shutdown", "systemctl"]
ADDRESS = re.compile(r"(\d+\.\d+\.\d+\.\d+|\blocalhost|(?<=://)[a-z][\w.-]*|(?<=[ =])):(\d{2,5})\b")
# An example that relies on one of these defaults gets the flag, and so a free port.
DEFAULT_LISTEN = {"catalog": "127.0.0.1:8500", "dns": "127.0.0.1:5300", "xds": "127.0.0.1:18000"}
SYSTEM_FOLDER = re.compile(r"(?:(?<![\w./~])|(?<=://))/(?:etc|var|run|usr/local)/")


def name_of(address: re.Match[str]) -> str:
    host = "127.0.0.1" if address[1] in ("", "localhost", "0.0.0.0") else address[1]
    return f"{host}:{address[2]}"


def hold_port() -> socket.socket:
    """While this socket is bound, the system gives its port to nobody who asks for a free one.

    The socket does not listen, so a server that names the port can.
    """
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return held


class Sandbox:
    """One bash with a directory of its own. close() ends all processes that it has started."""

    def __init__(self, root: pathlib.Path, programs: list[pathlib.Path]) -> None:
        self.root = root
        self.bin = root / "usr/local/bin"
        self.ports: dict[str, socket.socket] = {}
        self.commands = 0
        for folder in ("usr/local/bin", "etc", "var/lib", "run", "home", "steps"):
            (root / folder).mkdir(parents=True)
        for name in SUCCEEDING:
            (self.bin / name).symlink_to(STAND_INS / "succeed")
        for name in ("conclave", "nginx", "pgrep", "sudo"):
            (self.bin / name).symlink_to(STAND_INS / name)
        (root / "home/serve").symlink_to(STAND_INS / "serve")
        found_in = os.pathsep.join(str(folder) for folder in programs)
        # The stand-ins read this, since a crontab's jobs inherit no variables.
        (self.bin / "settings").write_text(f"root='{root}'\nprograms='{found_in}'\n")
        variables = {
            "PATH": os.pathsep.join([str(self.bin), found_in, os.environ["PATH"]]),
            "HOME": str(root / "home"),
            "LANG": "C.UTF-8",
            "PYTHONPATH": str(STAND_INS.parents[3] / "python"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "CONCLAVE_ENDPOINTS": self.localized("127.0.0.1:2379"),
            "CONCLAVE_LISTEN_CLIENT_URLS": self.localized("http://127.0.0.1:2379"),
        }
        self.shell = subprocess.Popen(["bash"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                                      stderr=subprocess.DEVNULL, cwd=root / "home", env=variables, text=True,
                                      start_new_session=True)
        # If this process is killed, the shell's input ends.
        self.send("trap 'kill 0' EXIT; set -o pipefail")

    def send(self, line: str) -> None:
        assert self.shell.stdin
        self.shell.stdin.write(line + "\n")
        self.shell.stdin.flush()

    def reserve_ports(self, text: str) -> None:
        """Gives the new addresses in the text ports that sort as the addresses do, because some commands sort by address."""
        names = sorted({name_of(address) for address in ADDRESS.finditer(text)} - self.ports.keys())
        self.ports.update(zip(names, sorted((hold_port() for _ in names), key=socket.socket.getsockname), strict=True))

    def free_address(self, address: re.Match[str]) -> str:
        return f"127.0.0.1:{self.ports[name_of(address)].getsockname()[1]}"

    def localized(self, text: str) -> str:
        """The text with free ports for its addresses, and with paths inside the sandbox."""
        self.reserve_ports(text)
        text = SYSTEM_FOLDER.sub(lambda folder: f"{self.root}{folder[0]}", ADDRESS.sub(self.free_address, text))
        text = re.sub(rf"(?<![\w/])(?:/usr)?/s?bin/({'|'.join(SUCCEEDING)}|nginx|conclave|sudo)\b",
                      rf"{self.bin}/\1", text)
        text = text.replace("/usr/share/conclave/hooks/apt/upgrade", str(self.bin / "apt-get"))
        return re.sub(r"\bPATH=/", f"PATH={self.bin}:/", text)

    def start(self, command: str, in_background: bool) -> "Job":
        for name in re.findall(r"(?<![\w.])\./([\w-]+\.sh)\b", command):
            if not (self.root / "home" / name).exists():
                (self.root / "home" / name).write_text("#!/bin/sh\n")
                (self.root / "home" / name).chmod(0o755)
        if "--listen " not in command:
            for verb, address in DEFAULT_LISTEN.items():
                command = re.sub(rf"^conclave {verb}\b", rf"\g<0> --listen {address}", command)
        self.commands += 1
        job = Job(self.root / "steps" / str(self.commands))
        job.script.write_text(self.localized(command) + "\n", encoding="utf-8")
        self.send(f"{{ . '{job.script}'; echo $? > '{job.script}.status'; }} < /dev/null > '{job.script}.output' 2>&1"
                  + (" &" if in_background else ""))
        return job

    def processes(self) -> list[int]:
        """Those of the shell's session: a guardian and its command have process groups of their own."""
        found = []
        for entry in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                state, _, _, session = (entry / "stat").read_bytes().rpartition(b")")[2].split()[:4]
                if int(session) == self.shell.pid and state != b"Z":
                    found.append(int(entry.name))
        return found

    def close(self) -> None:
        while processes := self.processes():
            for process in processes:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
            time.sleep(0.02)
        self.shell.communicate()
        for held in self.ports.values():
            held.close()


class Job:
    """A command that the shell has been given."""

    def __init__(self, script: pathlib.Path) -> None:
        self.script = script

    def read(self, suffix: str) -> str:
        path = self.script.with_suffix(suffix)
        return path.read_text(encoding="utf-8", errors="replace") if path.exists() else ""

    def output(self) -> str:
        return self.read(".output")

    def status(self) -> int | None:
        """None while it runs."""
        text = self.read(".status")
        return int(text) if text.endswith("\n") else None
