"""A private server for your own tests. With pytest, use the fixtures of `pytest_plugin`."""

import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from . import _programs
from ._connection import Connection, connect
from ._errors import ProgramError
from ._link import Link, all_links

# These variables could make a test log in with real credentials, or reach a real cluster.
SETTINGS = tuple(
    f"CONCLAVE_{name}"
    for name in ("ENDPOINTS", "CACERT", "CERT", "KEY", "USER", "PASSWORD", "PASSWORD_FILE")
)

# Disables the host's settings file, which describes another cluster.
_NO_FILE = {"CONCLAVE_SETTINGS_FILE": os.devnull}

_START_TIMEOUT_S = 60

_private_endpoints: set[str] = set()


class Server:
    """An empty `conclaved` on a free port of 127.0.0.1. It runs within `with`."""

    def __init__(self, program: str | os.PathLike[str] | None = None) -> None:
        self._program = _programs.find("conclaved", program)
        self._process: subprocess.Popen[bytes] | None = None
        self._folder = tempfile.TemporaryDirectory(prefix="conclave-")
        # While this socket is bound, the kernel does not assign the port to another process.
        self._reservation = socket.socket()
        self._reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reservation.bind(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self._reservation.getsockname()[1]}"
        _private_endpoints.add(self.endpoint)

    def connect(self, *, ttl: float = 10, namespace: str | None = None) -> Connection:
        """A further connection, for example to play a second process."""
        connection = connect(self.endpoint, ttl=ttl, namespace=namespace, bare_namespace=True)
        connection._link._environment = {**connection._link._environment, **_NO_FILE}
        return connection

    @contextmanager
    def as_default(self) -> Iterator[None]:
        """Within `with`, connect() and the command use this server unless they name another.

        So do all connections that exist already, such as an application's global one, whichever
        cluster they name. Only those to another Server stay as they are. Each keeps the
        namespace that it got as an argument or from CONCLAVE_NAMESPACE.
        """
        names = (*SETTINGS, *_NO_FILE)
        saved = {name: os.environ.pop(name) for name in names if name in os.environ}
        os.environ.update(_NO_FILE, CONCLAVE_ENDPOINTS=self.endpoint)
        replaced = [
            (link, link.stand_in)
            for link in all_links
            if link._environment.get("CONCLAVE_ENDPOINTS") not in _private_endpoints
        ]
        for link, _ in replaced:
            bare = link._environment.get("CONCLAVE_BARE_NAMESPACE", "")
            link.stand_in = Link(link._command, dict(os.environ, CONCLAVE_BARE_NAMESPACE=bare))
            link.stand_in.listeners = link.listeners
        try:
            yield
        finally:
            for name in ("CONCLAVE_ENDPOINTS", *_NO_FILE):
                os.environ.pop(name, None)
            os.environ.update(saved)
            for link, former in replaced:
                if link.stand_in:
                    link.stand_in.close()
                link.stand_in = former

    def start(self) -> None:
        """Returns when the server accepts connections. After stop(), it has its former data."""
        if self._process:
            return
        folder = Path(self._folder.name)
        environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("CONCLAVE_", "ETCD_"))
        }
        with open(folder / "log", "wb") as log:
            self._process = subprocess.Popen(
                [self._program, "--data-dir=data", f"--listen-client-urls=http://{self.endpoint}"],
                cwd=folder,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        deadline = time.monotonic() + _START_TIMEOUT_S
        while self._process.poll() is None and time.monotonic() < deadline:
            with suppress(OSError), socket.create_connection(self._reservation.getsockname()):
                return
            time.sleep(0.01)
        self.stop()
        raise ProgramError(f"conclaved does not start:\n{(folder / 'log').read_text()}")

    def stop(self) -> None:
        """Kills the server, so that you can test an outage."""
        if self._process:
            self._process.kill()
            self._process.wait()
            self._process = None

    def __enter__(self) -> Server:
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        _private_endpoints.discard(self.endpoint)
        self._reservation.close()
        self._folder.cleanup()
