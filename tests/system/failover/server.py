"""A real PostgreSQL server with the shipped hooks."""
import contextlib
import ctypes
import os
import pathlib
import pwd
import signal
import socket
import stat
import struct
import subprocess
import time
from unittest import mock

from network import Host
import system_postgresql
from rig import Rig
from wrong_clock import build_wrong_clock

HOOKS = pathlib.Path(__file__).resolve().parents[3] / "hooks"
PROGRAMS = pathlib.Path(os.environ.get("CONCLAVE_POSTGRESQL_BIN", system_postgresql.BIN)).resolve()
# PostgreSQL refuses to run as root.
OWNER = pwd.getpwnam("nobody") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())


def slow_disk(rig: Rig) -> pathlib.Path:
    """While the returned file exists, the recovery and the checkpoints of servers that start later take 20 ms a page."""
    flag, library = rig.folder / "slow", rig.folder / "slow_disk.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("slow_disk.c")], check=True)
    rig.enterContext(mock.patch.dict(os.environ, LD_PRELOAD=str(library), SLOW_DISK_FLAG=str(flag)))
    return flag


# Python has pidfd_open() and pidfd_send_signal() only if it was built with a recent C library.
LIBC = ctypes.CDLL(None)


def kill_and_close(pidfd: int) -> None:
    if pidfd < 0:  # The process had ended already.
        return
    LIBC.pidfd_send_signal(pidfd, signal.SIGKILL, None, 0)
    os.close(pidfd)


class Refused(Exception):
    """The server has answered with an error."""


class Connection:
    """The simple queries of PostgreSQL's protocol. A Unix socket reaches a server in any network namespace."""

    def __init__(self, path: pathlib.Path, timeout_s: float | None = 60) -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.stream = self.socket.makefile("rb")
        try:
            self.socket.settimeout(timeout_s)
            self.socket.connect(str(path))
            self.exchange(b"", struct.pack("!i", 3 << 16) + f"user\0{OWNER.pw_name}\0database\0postgres\0\0".encode())
        except (OSError, Refused):
            self.close()
            raise

    def exchange(self, kind: bytes, body: bytes) -> list[str]:
        """Returns the first column of the answer."""
        self.socket.sendall(kind + struct.pack("!i", len(body) + 4) + body)
        column, error = [], b""
        while len(head := self.stream.read(5)) == 5:
            body = self.stream.read(int.from_bytes(head[1:]) - 4)
            if head[:1] == b"D":
                column.append(body[6:6 + max(0, int.from_bytes(body[2:6], signed=True))].decode())
            elif head[:1] == b"E":
                error = body
            elif head[:1] == b"Z":
                if error:
                    raise Refused(error)
                return column
        raise ConnectionError(error)

    def query(self, text: str) -> list[str]:
        return self.exchange(b"Q", text.encode() + b"\0")

    def close(self) -> None:
        self.stream.close()
        self.socket.close()


class Server:
    may_have_checksums = True
    hooks = HOOKS / "postgresql"

    def __init__(self, rig: Rig, name: str, host: Host | None = None) -> None:
        if not PROGRAMS.exists():
            rig.skipTest(f"there is no {PROGRAMS}: see scripts/setup.sh")
        if not all(folder.stat().st_mode & stat.S_IXOTH for folder in PROGRAMS.parents) and os.geteuid() == 0:
            rig.skipTest(f"{OWNER.pw_name} cannot reach {PROGRAMS}")
        self.rig, self.name = rig, name
        self.enter = host.enter if host else []
        self.listens = "*" if host else "127.0.0.1"
        self.port = rig.port()
        self.value = f"{host.address if host else '127.0.0.1'}:{self.port}"
        self.folder = rig.folder / name
        self.data = self.folder / "data"
        self.environment = {"PGDATA": str(self.data), "PG_BIN": str(PROGRAMS)}
        self.reports: list[str] = []
        self.folder.mkdir()
        for folder in rig.folder, self.folder:
            os.chown(folder, OWNER.pw_uid, OWNER.pw_gid)
        rig.addCleanup(self.power_off)

    def mount_disk(self, size_mb: int) -> None:
        """Gives the server a small file system of its own, which a test may fill."""
        options = f"size={size_mb}m,mode=755,uid={OWNER.pw_uid}"
        if subprocess.run(["mount", "-t", "tmpfs", "-o", options, "disk", self.folder], stderr=self.rig.log).returncode:
            self.rig.skipTest("mounting needs root")
        self.rig.addCleanup(subprocess.run, ["umount", "--lazy", self.folder], check=True)
        self.rig.addCleanup(self.power_off)

    def mount_privately(self, path: pathlib.Path) -> pathlib.Path:
        """The server and its hooks see a folder of their own at `path`, as on a machine of their own. Returns that folder."""
        if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], stderr=self.rig.log).returncode:
            self.rig.skipTest("mount namespaces need root")
        own = self.folder / path.name
        path.mkdir(exist_ok=True)
        self.as_owner("mkdir", own)
        self.enter = [*self.enter, "unshare", "--mount", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"', str(own), str(path)]
        return own

    def set_clock(self, ahead_s: int) -> None:
        """Applies from the next start of the server."""
        library = build_wrong_clock(self.folder / "wrong_clock.so")
        self.environment.update(LD_PRELOAD=str(library), CLOCK_AHEAD_S=str(ahead_s))

    def as_owner(self, *words: object) -> None:
        self.rig.assertTrue(self.try_as_owner(*words), self.rig.recent())

    def try_as_owner(self, *words: object) -> bool:
        become = ["setpriv", "--reuid", str(OWNER.pw_uid), "--regid", str(OWNER.pw_gid), "--clear-groups"]
        done = subprocess.run([*self.enter, *(become if os.geteuid() == 0 else []), *map(str, words)], cwd=self.folder,
                              env={**os.environ, **self.environment}, stdout=self.rig.log, stderr=self.rig.log)
        return done.returncode == 0

    def settings(self) -> list[str]:
        return [f"port = {self.port}", f"unix_socket_directories = '{self.rig.folder}'", "wal_log_hints = on",
                f"listen_addresses = '{self.listens}'", "wal_keep_size = 256MB",
                "fsync = off", "shared_buffers = 16MB", "dynamic_shared_memory_type = mmap", "log_min_messages = log"]

    def create(self, *settings: str, has_table: bool = True) -> None:
        """Makes a new database, and leaves it running as a primary."""
        self.as_owner(PROGRAMS / "initdb", "--no-sync", "--no-locale", "--auth", "trust", "-D", self.data)
        # They are on by default since PostgreSQL 18.
        if not self.may_have_checksums and self.version() >= 18:
            self.as_owner(PROGRAMS / "pg_checksums", "--disable", "--no-sync", "-D", self.data)
        self.append("postgresql.conf", *self.settings(), *settings)
        self.append("pg_hba.conf", "host all all 10.47.0.0/24 trust", "host replication all 10.47.0.0/24 trust")
        self.start()
        if has_table:
            self.sql("SET synchronous_commit = local; CREATE TABLE writes (id int)")

    def append(self, file: str, *lines: str) -> None:
        with open(self.data / file, "a") as output:
            print(*lines, sep="\n", file=output)

    def start(self) -> None:
        """Starts the server as a machine does when it boots. A primary that was never demoted refuses."""
        self.rig.assertTrue(self.pg_ctl("start") or (self.data / "postmaster.opts").is_symlink(), self.rig.recent())

    def pg_ctl(self, *words: str) -> bool:
        return self.try_as_owner(PROGRAMS / "pg_ctl", *words, "-s", "-D", self.data, "-l", f"{self.data}.log")

    def version(self) -> int:
        return int((self.data / "PG_VERSION").read_text())

    def server_log(self) -> str:
        return (self.folder / "data.log").read_text(errors="replace")

    def stop(self) -> None:
        self.as_owner(PROGRAMS / "pg_ctl", "stop", "-s", "-D", self.data)

    def connect(self, timeout_s: float | None = 60) -> Connection:
        return Connection(self.rig.folder / f".s.PGSQL.{self.port}", timeout_s)

    def sql(self, text: str) -> list[str]:
        with contextlib.closing(self.connect()) as connection:
            return connection.query(text)

    def answers(self, query: str, expected: str) -> bool:
        with contextlib.suppress(OSError, Refused), contextlib.closing(self.connect(2)) as connection:
            return connection.query(query) == [expected]
        return False

    def is_primary(self) -> bool:
        return self.answers("SELECT pg_is_in_recovery()", "f")

    def follows(self, leader: "Server") -> bool:
        return self.answers("SELECT sender_port FROM pg_stat_wal_receiver WHERE status = 'streaming'", str(leader.port))

    def saved(self) -> list[pathlib.Path]:
        return sorted(self.folder.glob("data.saved-*"))

    def hook(self, name: str, **variables: str) -> subprocess.CompletedProcess[str]:
        """Afterwards, `reports` has the lines that the hook has written for conclave."""
        report = self.rig.folder / f"{self.name}.report"
        report.write_text("")
        done = subprocess.run([*self.enter, self.hooks / name], capture_output=True, text=True, timeout=200,
                              env=self.hook_environment(CONCLAVE_REPORT=str(report), **variables))
        self.reports = report.read_text().splitlines()
        return done

    def replace_program(self, name: str, script: str) -> dict[str, str]:
        """Returns the variables with which a hook runs `script` in the place of that program of PostgreSQL."""
        programs = self.folder / "bin"
        programs.mkdir()
        for program in PROGRAMS.iterdir():
            if program.name != name:
                (programs / program.name).symlink_to(program)
        (programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (programs / name).chmod(0o755)
        return {"PG_BIN": str(programs)}

    def hook_environment(self, **variables: str) -> dict[str, str]:
        return {**os.environ, **self.environment, "CONCLAVE_VALUE": self.value, **variables}

    def processes(self, title: str = "") -> list[int]:
        """Those that work in this server's folder, and their descendants, if their command line contains `title`."""
        parents, found = {}, set()
        for entry in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                parents[int(entry.name)] = int((entry / "stat").read_bytes().rpartition(b")")[2].split()[1])
                if (entry / "cwd").readlink().is_relative_to(self.folder):
                    found.add(int(entry.name))
        while children := {child for child, parent in parents.items() if parent in found} - found:
            found |= children
        matching = []
        for process in sorted(found):
            with contextlib.suppress(OSError):
                line = pathlib.Path(f"/proc/{process}/cmdline").read_text(errors="replace")
                if line and (not title or line.startswith(("postgres: ", f"{PROGRAMS}/postgres")) and title in line):
                    matching.append(process)
        return matching

    def signal(self, number: signal.Signals, title: str = "") -> None:
        """Without a title, the whole machine gets the signal. With one, only those processes of PostgreSQL do."""
        for process in self.processes(title):
            with contextlib.suppress(ProcessLookupError):
                if number == signal.SIGSTOP:
                    # If a hook kills its parent, a stopped process no longer counts as this server's, and would stay for ever.
                    self.rig.addCleanup(kill_and_close, LIBC.pidfd_open(process, 0))
                os.kill(process, number)

    def power_off(self) -> None:
        # Stopped processes cannot react to each other's death.
        self.signal(signal.SIGSTOP)
        while self.processes():
            self.signal(signal.SIGKILL)
            time.sleep(0.05)
        # A reboot would clear the process ids that these files name.
        for lock in self.data / "postmaster.pid", self.rig.folder / f".s.PGSQL.{self.port}.lock":
            lock.unlink(missing_ok=True)
