"""What a row of the table works with: stores, and contenders of one column."""
import base64
import contextlib
import dataclasses
import fcntl
import http.client
import itertools
import json
import pathlib
import uuid
from typing import Any

from contenders import INTERFACES, LOGIN, LOGIN_TIMEOUT, Contender, Terms
from link import Link
from rig import BIN, Rig

ROOTS = ("", "data/", "+sem/", "+tasks/", "+shards/", "+once/")


@dataclasses.dataclass(frozen=True)
class Store:
    port: int

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"


@dataclasses.dataclass(frozen=True)
class Site:
    """The stores that all cells share."""
    program: pathlib.Path
    store: Store
    other_cluster: Store
    with_logins: Store
    is_thorough: bool


class Cell(Rig):
    """It has a folder and names of its own, so that cells can run at the same time."""

    def __init__(self, site: Site, kind: str, interface: str) -> None:
        super().__init__()
        self.site, self.kind, self.interface = site, kind, interface
        self.store, self.user = site.store, ""
        self.adapter = INTERFACES[interface](self)
        self.numbers = itertools.count(1)

    def setUp(self) -> None:
        super().setUp()
        self.notes = self.enterContext(open(self.folder / "log", "a"))
        self.name = ""

    def recent(self) -> str:
        files = sorted([*self.folder.glob("*.reports"), *self.folder.glob("*.errors")], key=lambda file: (int(file.stem), file.name))
        said = [f"{file.name}: {line}" for file in files for line in file.read_text(errors="replace").splitlines()]
        return "\n".join([*super().recent().splitlines()[-5:], *said[-25:]])

    def check(self, condition: object, otherwise: str) -> None:
        if not condition:
            self.fail(f"{otherwise}\n{self.recent()}")

    def use_own_store(self) -> None:
        [port] = self.start_store(self.site.program)
        self.store = Store(port)

    def use_store_with_logins(self) -> None:
        self.store, self.user = self.site.with_logins, LOGIN

    def link(self, store: Store | None = None) -> Link:
        return self.enterContext(contextlib.closing(Link((store or self.store).port)))

    def begin(self, tasks: int = 1, also_in: Store | None = None) -> None:
        """Takes a name that nobody has used."""
        self.name = uuid.uuid4().hex[:12]
        for store in filter(None, (self.store, also_in)) if self.kind == "task" else ():
            adding = self.start(BIN / "conclave", "--endpoints", store.address, *(["--user", self.user] if self.user else []),
                                "--command-timeout", LOGIN_TIMEOUT, "tasks", "add", self.name, *range(tasks))
            self.check(adding.wait() == 0, "the tasks were not added")

    def terms(self, **changes: object) -> Terms:
        return Terms(self.kind, self.name, f"host-{next(self.numbers)}", self.store.address, self.user).but(**changes)

    def contender(self, **changes: object) -> Contender:
        return self.adapter.contend(self.terms(**changes))

    def holder(self, **changes: object) -> Contender:
        return self.contender(**changes).await_hold()

    def waiter(self, writer: int = 1, **changes: object) -> Contender:
        """Returns when the contender stands in line."""
        before = self.leases()
        waiter = self.contender(writer=writer, **changes)
        self.until("a waiter", lambda: self.leases() - before or waiter.has_ended())
        self.check(not waiter.has_ended() and not waiter.reported("holds"), "a contender has not waited for the holder")
        return waiter

    def take_away(self, holder: Contender, **changes: object) -> bool:
        return self.adapter.take_away(self.terms(id=holder.terms.id, fence=str(holder.fence)).but(**changes))

    @staticmethod
    def ask(port: int, path: str, body: object, headers: dict[str, str]) -> tuple[int, Any]:
        """The status is 0 without an answer."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            try:
                connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body),
                                   {"Content-Type": "application/json", **headers})
                answer = connection.getresponse()
                text = answer.read().decode()
            except (OSError, http.client.HTTPException) as error:
                return 0, repr(error)
        return answer.status, json.loads(text) if text.startswith("{") else text

    def call_store(self, path: str, body: object) -> Any:
        status, answer = self.ask(self.store.port, f"/v3/{path}", body, {})
        self.check(status == 200, f"the store has refused {path}: {answer}")
        return answer

    def keys(self) -> list[dict[str, Any]]:
        """All keys of the cell's name, at one revision."""
        def encoded(key: str) -> str:
            return base64.b64encode(key.encode()).decode()
        reads = [{"request_range": {"key": encoded(root + self.name), "range_end": encoded(f"{root}{self.name}~")}} for root in ROOTS]
        return [key for each in self.call_store("kv/txn", {"success": reads})["responses"] for key in each["response_range"].get("kvs", [])]

    def leases(self) -> set[str]:
        return {key["lease"] for key in self.keys() if int(key.get("lease", 0))}

    def delete_leased_keys(self) -> None:
        self.call_store("kv/txn", {"success": [{"request_delete_range": {"key": key["key"]}} for key in self.keys() if int(key.get("lease", 0))]})

    def is_resource_free(self) -> bool:
        with open(self.folder / "resource") as resource, contextlib.suppress(BlockingIOError):
            fcntl.flock(resource, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    def values(self) -> bytes:
        return b" ".join(base64.b64decode(key.get("value", "")) for key in self.keys())
