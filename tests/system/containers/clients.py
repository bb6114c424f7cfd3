"""One client for each member reads and writes a few keys, whether or not that member is ready, and records the history."""
import base64
import contextlib
import dataclasses
import http.client
import itertools
import json
import pathlib
import random
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

from .support import BUILD, LOGS, expect, in_background, say

KEYS = 5
# A request in JSON needs a login, also if its connection has a certificate.
LOGIN = {"name": "history", "password": "of-the-test"}
CREATE_USER = f"""conclave user add history:{LOGIN['password']}; conclave role add history; conclave user grant-role history history
conclave role grant-permission history readwrite history/ --prefix"""


@dataclasses.dataclass(frozen=True)
class Operation:
    """A line for check_history.cc."""
    kind: str
    member: int
    key: str
    call_ns: int
    return_ns: int = -1
    value: str = "-"
    revision: int = 0
    mod_revision: int = 0


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def check(history: list[Operation]) -> subprocess.CompletedProcess[str]:
    lines = "".join(" ".join(map(str, dataclasses.astuple(one))) + "\n" for one in history)
    return subprocess.run([BUILD / "tests/check_history"], input=lines, text=True, stdout=subprocess.PIPE)


class Clients:
    def __init__(self, name: str, authority: pathlib.Path, members: int, address_of: Callable[[int], str]) -> None:
        self.name, self.address_of = name, address_of
        self.tls = ssl.create_default_context(cafile=authority / "ca.pem")
        self.tls.load_cert_chain(authority / "root.pem", authority / "root.key")
        self.history: list[Operation] = []
        self.tokens: dict[int, str] = {}
        self.values = itertools.count()
        self.stopping = threading.Event()
        self.threads = [in_background(self.work, member) for member in range(members)]

    def work(self, member: int) -> None:
        while not self.stopping.wait(0.5):
            if not (address := self.address_of(member)):
                continue
            with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(http.client.HTTPConnection(address)) as connection:
                connection.sock = self.tls.wrap_socket(socket.create_connection((address, 2379), 3), server_hostname="conclave.conclave.svc")
                connection.auto_open = False
                while not self.stopping.wait(0.1):
                    self.call(connection, member)

    def post(self, connection: http.client.HTTPConnection, member: int, path: str, request: dict[str, str]) -> Any:
        connection.request("POST", f"/v3/{path}", json.dumps(request), {"Authorization": self.tokens[member]} if member in self.tokens else {})
        response = connection.getresponse()
        if response.status == 401:
            self.tokens.pop(member, "")
        if response.status != 200:
            raise http.client.HTTPException(response.status)
        return json.load(response)

    def call(self, connection: http.client.HTTPConnection, member: int) -> None:
        if member not in self.tokens:
            self.tokens[member] = self.post(connection, member, "auth/authenticate", LOGIN)["token"]
        operation = Operation(random.choice(["put", "get"]), member, f"history/{self.name}/{random.randrange(KEYS)}", time.monotonic_ns())
        request = {"key": encoded(operation.key)}
        if operation.kind == "put":
            operation = dataclasses.replace(operation, value=str(next(self.values)))
            request["value"] = encoded(operation.value)
        try:
            answer = self.post(connection, member, "kv/put" if operation.kind == "put" else "kv/range", request)
            operation = dataclasses.replace(operation, return_ns=time.monotonic_ns(), revision=int(answer["header"]["revision"]))
            for found in answer.get("kvs", []):
                operation = dataclasses.replace(operation, value=base64.b64decode(found["value"]).decode(), mod_revision=int(found["mod_revision"]))
        finally:
            # A put without an answer may have taken effect.
            if operation.kind == "put" or operation.return_ns >= 0:
                self.history.append(operation)

    def served_by(self, since_ns: int, kinds: tuple[str, ...] = ("put", "get")) -> set[int]:
        """The members that have answered a request which began after that time."""
        return {one.member for one in list(self.history) if one.call_ns > since_ns and one.return_ns >= 0 and one.kind in kinds}

    def stop_and_check(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        (LOGS / f"{self.name}.history").write_text("".join(f"{one}\n" for one in self.history))
        verdict = check(self.history)
        say(verdict.stdout.strip())
        expect(verdict.returncode == 0, "the history is not linearizable")
        first, last = next(one for one in self.history if one.mod_revision), max(self.history, key=lambda one: one.return_ns)
        stale = dataclasses.replace(first, call_ns=last.return_ns + 1, return_ns=last.return_ns + 2, revision=last.revision)
        expect(check([*self.history, stale]).returncode == 1, "the checker has overlooked a planted stale read")
