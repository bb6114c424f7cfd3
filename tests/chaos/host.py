"""A machine: namespaces of its own, files that outlast a reboot, and a small service manager in place of systemd."""
import contextlib
import ctypes
import dataclasses
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterator

from ..support.wrong_clock import WallClock, build_wrong_clock
from . import network
from .manual import Release

# By default everything lies in memory, and goes with the test's mount namespace.
ROOT = pathlib.Path("/run/chaos")
GUEST = pathlib.Path(__file__).resolve().parent / "guest"
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "LANG": "C.UTF-8"}
LOAD_SETTINGS = "set -a; [ ! -e /etc/default/conclave ] || . /etc/default/conclave; set +a\n"
CLOCK_LIBRARY, CLOCK_FILE = "/usr/local/wrong_clock.so", "/usr/local/clock"
STOP_TIMEOUT_S = 45
LIBC = ctypes.CDLL(None, use_errno=True)


class SetUpError(Exception):
    pass


@dataclasses.dataclass
class Unit:
    """A service. `line` keeps running, unless there is a `stop_line`; then it starts a daemon and returns."""
    line: str
    restart_s: float = 2
    restarts_after_success: bool = False
    stop_line: str = ""
    reload_line: str = ""
    success_statuses: tuple[int, ...] = (0,)
    process: subprocess.Popen | None = None
    start_at: float | None = None


def mount(*words: object) -> None:
    subprocess.run(["mount", *map(str, words)], check=True)


def enter_pid_namespace(path: str) -> None:
    """The calling thread's further children are born there."""
    with open(path) as namespace:
        if LIBC.setns(namespace.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {path}")


def send(pids: list[int], number: signal.Signals) -> bool:
    """Whether any process has got the signal."""
    has_arrived = False
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)
            has_arrived = True
    return has_arrived


class Host:
    def __init__(self, name: str, address: str, log: Callable[[str, str], None]) -> None:
        self.name, self.address = name, address
        self.log = lambda text: log(name, text)
        self.folder = ROOT / name
        self.units: dict[str, Unit] = {}
        self.lock = threading.RLock()
        self.pid: int | None = None  # of its first process, while it has power
        self.freezes = 0
        self.is_shutting_down = False
        self.is_behind_nat = False  # Then `address` is that of its router.
        self.router: subprocess.Popen | None = None
        self.delay: network.Delay | None = None
        self.clock: WallClock | None = None
        self.on_boot: Callable[[], None] = lambda: None
        for path in ("etc", "etc.work", "package", "package.work", "postgresql", "root", "usr/local/bin", "usr/share/conclave",
                     "var/lib/out-of-service", "var/log", "var/backups"):
            (self.folder / path).mkdir(parents=True)
        self.make_identity()
        # The site has no DNS. Queries must fail at once, also on a host that has a default route.
        self.file("/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        shutil.copytree(GUEST, self.folder / "usr/local/sbin")
        self.add_script("reboot", "exec systemctl --no-block reboot")
        self.add_script("apt-get", "true")
        self.add_script("busctl", "true")
        lines, self.output = os.pipe()
        threading.Thread(target=lambda: [self.log(line) for line in open(lines, errors="replace")], daemon=True).start()
        threading.Thread(target=self.supervise, daemon=True).start()

    def make_identity(self) -> None:
        (self.folder / "etc/machine-id").write_text(uuid.uuid4().hex + "\n")

    def file(self, path: str) -> pathlib.Path:
        """Where the test finds a file of the host that outlasts a reboot."""
        return self.folder / path.lstrip("/")

    def add_script(self, name: str, text: str) -> None:
        (self.folder / "usr/local/sbin" / name).write_text(f"#!/bin/sh -e\n{text}\n")
        (self.folder / "usr/local/sbin" / name).chmod(0o755)

    def install(self, release: Release) -> None:
        """As with a package, running programs go on until they are restarted."""
        self.release = release
        for name in "conclave", "conclaved":
            staged = ROOT / f"{name}-{abs(hash(release))}"
            if not staged.exists():
                shutil.copy(release.programs / name, staged)
            (self.folder / "usr/local/bin" / name).unlink(missing_ok=True)
            os.link(staged, self.folder / "usr/local/bin" / name)
        shutil.copytree(release.hooks or release.source / "hooks", self.folder / "usr/share/conclave/hooks.new")
        shutil.rmtree(self.folder / "usr/share/conclave/hooks", ignore_errors=True)
        (self.folder / "usr/share/conclave/hooks.new").rename(self.folder / "usr/share/conclave/hooks")

    def add_program(self, name: str, program: pathlib.Path) -> None:
        """Call it before the first boot."""
        if not program.exists():
            raise SetUpError(f"there is no {program}: run scripts/setup.sh chaos")
        (self.folder / "usr/local/bin" / name).touch()
        mount("--bind", "-o", "ro", program, self.folder / "usr/local/bin" / name)

    def add_clock(self) -> None:
        """Gives the host's processes a wall clock that can be stepped. Call it before the first boot."""
        build_wrong_clock(self.file(CLOCK_LIBRARY))
        self.clock = WallClock(self.file(CLOCK_FILE))

    # Power

    @property
    def is_running(self) -> bool:
        return self.pid is not None and not self.freezes

    def boot(self) -> None:
        with self.lock:
            if self.pid:
                return
            self.holder = subprocess.Popen(
                ["unshare", "--net", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child", GUEST / "init", self.folder, self.name],
                env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd="/")
            with self.holder.stdout as said:
                if (line := said.readline()) != b"ready\n":
                    raise SetUpError(f"{self.name} does not boot: {line.decode()}")
            pid = int(pathlib.Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children").read_text())
            if self.is_behind_nat:
                self.router = network.plug_behind_nat(self.name, self.address, pid, self.delay)
            else:
                network.plug(self.name, self.address, pid, self.delay)
            self.pid, self.freezes, self.is_shutting_down = pid, 0, False
            self.log("boots")
            self.on_boot()
            for unit in self.units.values():
                unit.start_at = 0

    def power_off(self) -> None:
        """The cable goes first, so that no peer hears of the end."""
        with self.lock:
            if not self.pid:
                return
            network.unplug(self.name)
            if self.router:
                self.router.kill()
                self.router.wait()
            send([self.pid], signal.SIGKILL)
            self.pid = None
            for unit in self.units.values():
                if unit.process:
                    unit.process.wait()
                unit.process = unit.start_at = None
            self.holder.wait()
            self.log("is off")

    def shut_down(self) -> bool:
        """False means that the host was off, or has lost power meanwhile."""
        boot, self.is_shutting_down = self.pid, True
        for name in reversed(list(self.units)):
            if self.pid == boot:
                self.stop(name)
        if is_ours := self.pid == boot and boot is not None:
            self.power_off()
        return is_ours

    def reboot(self) -> None:
        if self.shut_down():
            time.sleep(1)
            self.boot()

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        boot = self.pid
        self.freezes += 1
        for _ in range(2):  # A process may have forked meanwhile.
            send(self.processes(), signal.SIGSTOP)
        try:
            yield
        finally:
            with self.lock:
                if self.pid == boot:
                    self.freezes = max(0, self.freezes - 1)
                    send([] if self.freezes else self.processes(), signal.SIGCONT)

    # Processes

    def spawn(self, line: str, output: object) -> subprocess.Popen | None:
        """Starts a line of bash. The result is None if the host is off or frozen."""
        with self.lock:
            if not self.is_running:
                return None
            if self.clock:
                line = f"export LD_PRELOAD={CLOCK_LIBRARY} CLOCK_FILE={CLOCK_FILE}\n{line}"
            enter_pid_namespace(f"/proc/{self.pid}/ns/pid")
            try:
                return subprocess.Popen(
                    ["nsenter", f"--target={self.pid}", "--mount", "--net", "--uts", "--ipc", "bash", "-ec", f"cd; {LOAD_SETTINGS}{line}"],
                    env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)
            finally:
                enter_pid_namespace("/proc/self/ns/pid")

    def run(self, line: str, timeout_s: float = 90) -> tuple[bool, str]:
        """Whether the line has succeeded, and what it has printed."""
        with tempfile.TemporaryFile("w+", dir=ROOT, errors="replace") as output:
            if not (process := self.spawn(line, output)):
                return False, f"{self.name} does not answer"
            timer = threading.Timer(timeout_s, process.kill)
            timer.daemon = True
            timer.start()
            has_succeeded = process.wait() == 0
            timer.cancel()
            output.seek(0)
            return has_succeeded, output.read().strip()

    def do(self, line: str) -> str:
        """For the set-up, in which nothing may fail."""
        has_succeeded, said = self.run(line)
        if not has_succeeded:
            raise SetUpError(f"on {self.name}, this has failed:\n{line}\n{said}")
        return said

    def write(self, path: str, text: str) -> None:
        self.do(f"mkdir -p \"$(dirname {path})\"; cat > {path} << 'END OF FILE'\n{text}\nEND OF FILE")

    def processes(self, *names: str) -> list[int]:
        """All of the host's processes, or those whose program has one of these names. The oldest comes first."""
        found = []
        for entry in pathlib.Path("/proc").glob("[0-9]*") if (first := self.pid) else ():
            with contextlib.suppress(OSError):
                if (entry / "ns/pid").readlink() == pathlib.Path(f"/proc/{first}/ns/pid").readlink() and (
                        not names or (entry / "comm").read_text().strip() in names):
                    found.append(int(entry.name))
        return sorted(found)

    def main_process(self, name: str) -> list[int]:
        """That of a unit, if it has one."""
        process = self.units[name].process if name in self.units else None
        return [process.pid] if process else []

    # Services

    def enable(self, name: str, unit: Unit) -> None:
        """Starts it now and at each boot."""
        with self.lock:
            self.units[name] = unit
        self.start(name)

    def disable(self, name: str) -> None:
        self.stop(name)
        with self.lock:
            del self.units[name]

    def start(self, name: str) -> None:
        unit = self.units[name]
        if unit.stop_line:
            self.log(f"starts {name}: {self.run(unit.line)[1]}")
        else:
            unit.start_at = 0

    def stop(self, name: str) -> None:
        unit = self.units[name]
        with self.lock:
            process, unit.process, unit.start_at = unit.process, None, None
        if unit.stop_line:
            self.log(f"stops {name}: {self.run(unit.stop_line, STOP_TIMEOUT_S)[1]}")
        elif process:
            self.log(f"stops {name}")
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(STOP_TIMEOUT_S)
            process.kill()
            process.wait()

    def restart(self, name: str) -> None:
        # systemd refuses a restart during the shutdown, which would take the units out of their order.
        if not self.is_shutting_down:
            self.stop(name)
            self.start(name)

    def reload(self, name: str) -> None:
        self.run(self.units[name].reload_line)

    def supervise(self) -> None:
        while True:
            time.sleep(0.1)
            with self.lock:
                if not self.is_running or self.is_shutting_down:
                    continue
                for name, unit in self.units.items():
                    self.tend(name, unit)
                with contextlib.suppress(OSError):
                    for request in pathlib.Path(f"/proc/{self.pid}/root/run/requests").iterdir():
                        if words := request.read_text().split():
                            request.write_text("")
                            threading.Thread(target=self.serve, args=(request, words), daemon=True).start()

    def tend(self, name: str, unit: Unit) -> None:
        if unit.process and (status := unit.process.poll()) is not None:
            unit.process = None
            if status != 0:
                self.log(f"{name} has exited with status {status}")
            if not unit.stop_line and (status not in unit.success_statuses or unit.restarts_after_success):
                unit.start_at = time.monotonic() + unit.restart_s
        if not unit.process and unit.start_at is not None and unit.start_at <= time.monotonic():
            unit.process, unit.start_at = self.spawn(unit.line, self.output), None

    def serve(self, request: pathlib.Path, words: list[str]) -> None:
        """Carries out a call of systemctl."""
        verb, *names = [word for word in words if not word.startswith("-")]
        if verb == "reboot":
            request.unlink(missing_ok=True)
            time.sleep(0.5)
            self.reboot()
            return
        for name in names:
            getattr(self, verb)(name)
        with contextlib.suppress(OSError):
            request.unlink()
