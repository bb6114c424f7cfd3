"""One adapter for each interface. With the kind of hold, an adapter makes a column of the table.

A contender is a process that asks for a hold, and works while it has the hold. Its work has a lock on the file `resource`.
It takes orders on its standard input, one on a line, as a verb with fields of the form `name=value`:

    hold, nest, take-away   the first order of an actor, with the fields of Terms
    write value=TEXT        write through the hold
    finish, leave           give the hold up, with the work done or not done, and exit

It reports on its standard output: `holds FENCE`, before that `beside` if another holder still works, and `wrote yes` or `wrote no`.
It exits with status 0 if the product has reported success, and with a status from 1 to 127 if the product has reported an error.
"""
import dataclasses
import json
import os
import pathlib
import signal
import sys
import typing

from rig import BIN, Process, get

if typing.TYPE_CHECKING:
    from cell import Cell

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
LOGIN = "root:secret"
LOGIN_TIMEOUT = "40s"  # Checking a password takes processor time, and many cells log in at once.
SHORT_TTL = 6  # for a hold that has to expire


@dataclasses.dataclass(frozen=True)
class Terms:
    kind: str
    name: str
    id: str
    endpoints: str
    user: str = ""
    ttl: int = 30
    timeout: int = 0  # of the wait; 0 means none
    limit: int = 1  # of permits, running tasks or shards
    attempts: int = 10  # at a task or a job
    standby: int = 1  # whether `once` waits for another machine's run
    writer: int = 0  # whether the contender of a shared lock is a writer
    linger: int = 0  # the seconds for which a program in C++ or Python works on after a loss
    fence: str = ""  # of the holder to take away
    successor: str = ""  # the id of the waiter behind that holder
    rlimits: str = ""  # flags of prlimit, separated by commas

    def but(self, **changes: object) -> "Terms":
        return dataclasses.replace(self, **changes)


class Contender:
    def __init__(self, cell: "Cell", terms: Terms, words: typing.Callable[[pathlib.Path], list[object]], stop_signal: int = 0) -> None:
        self.cell, self.terms, self.stop_signal = cell, terms, stop_signal
        number = next(cell.numbers)
        orders, self.reports, self.errors = (cell.folder / f"{number}.{ending}" for ending in ("orders", "reports", "errors"))
        os.mkfifo(orders)
        self.orders = cell.enterContext(open(orders, "r+b", buffering=0))
        line = [*(["prlimit", *terms.rlimits.split(",")] if terms.rlimits else []), *map(str, words(orders))]
        environment = {**os.environ, "CONCLAVE_ENDPOINTS": terms.endpoints, "CONCLAVE_USER": terms.user, "CONCLAVE_SETTINGS_FILE": "",
                       "PATH": f"{BIN}:{os.environ['PATH']}", "PYTHONPATH": str(SOURCE / "python")}
        if terms.user:
            environment["CONCLAVE_COMMAND_TIMEOUT"] = LOGIN_TIMEOUT
        with open(self.reports, "ab") as reports, open(self.errors, "ab") as errors:
            self.process = Process(line, cwd=cell.folder, env=environment, stdin=self.orders, stdout=reports, stderr=errors,
                                   start_new_session=True)
        cell.addCleanup(self.process.wait)
        cell.addCleanup(self.process.kill)

    def order(self, verb: str, **fields: object) -> None:
        self.orders.write(" ".join([verb, *(f"{name}={value}" for name, value in fields.items())]).encode() + b"\n")

    def reported(self, event: str) -> list[str]:
        lines = self.reports.read_text().split("\n")[:-1]
        return [line.partition(" ")[2] for line in lines if line.partition(" ")[0] == event]

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def holds_or_ends(self) -> bool:
        """Waits for either, and returns whether it has got the hold."""
        self.cell.until("a hold or an exit", lambda: self.reported("holds") or self.has_ended())
        return bool(self.reported("holds"))

    def await_hold(self) -> "Contender":
        self.cell.check(self.holds_or_ends(), "a contender has exited without its hold")
        self.cell.check(not self.reported("beside"), "a holder has started while the last one was still working")
        return self

    @property
    def fence(self) -> int:
        return int(self.reported("holds")[0])

    def write(self, value: str) -> bool:
        before = len(self.reported("wrote"))
        self.order("write", value=value)
        self.cell.until("the answer to a write", lambda: len(self.reported("wrote")) > before)
        return self.reported("wrote")[-1] == "yes"

    def succeeds(self) -> bool:
        """Waits for the exit. A crash is no way to report an error, and neither is silence."""
        self.cell.until("an exit", self.has_ended)
        status = self.process.returncode
        self.cell.check(0 <= status < 128, f"a process has crashed with status {status}")
        self.cell.check(status == 0 or self.errors.read_text(), f"a process has exited with status {status}, and no message")
        return status == 0

    def is_refused(self) -> bool:
        return not self.holds_or_ends() and not self.succeeds()

    def finish(self) -> None:
        self.order("finish")
        self.cell.check(self.succeeds(), "a holder could not finish its work")

    def leave(self) -> None:
        if self.stop_signal:
            self.process.send_signal(self.stop_signal)
        self.order("leave")
        self.cell.until("the exit of a holder", self.has_ended)


class Command:
    CONTEND = {
        "lock": "lock {name}",
        "shared": "lock {name}",
        "permit": "semaphore {name} --limit {limit} --id {id}",
        "leadership": "elect {name} {id}",
        "task": "tasks work {name} --limit {limit} --until-empty --retries {retries} --retry-pause 100ms",
        "once": "once {name} --every 1d --attempts {attempts} --label job",
    }
    TAKE_AWAY = {
        "lock": "lock {name} --break {fence}",
        "shared": "lock {name} --break {fence}",
        "permit": "semaphore {name} --release {id}",
        "leadership": "elect {name} --break {fence}",
        "task": "tasks remove {name} {id}",
        "once": "once {name} --retire",
    }

    def __init__(self, cell: "Cell") -> None:
        self.cell = cell

    def line(self, template: str, terms: Terms) -> list[object]:
        return [BIN / "conclave", *(word.format(**vars(terms), retries=terms.attempts - 1) for word in template.split())]

    def contending_line(self, terms: Terms) -> list[object]:
        wanted = {"--shared": terms.kind == "shared" and not terms.writer, "--standby": terms.kind == "once" and terms.standby,
                  f"--timeout={terms.timeout}": terms.timeout and terms.kind != "task"}
        return [*self.line(self.CONTEND[terms.kind], terms), "--ttl", terms.ttl, *filter(wanted.get, wanted), "--"]

    def contend(self, terms: Terms) -> Contender:
        # Without the signal, a worker would take its task again.
        return Contender(self.cell, terms, lambda orders: [*self.contending_line(terms), HERE / "work.sh", orders], signal.SIGTERM)

    def nest(self, terms: Terms) -> Contender:
        inner = [*self.contending_line(terms.but(id="inner", writer=1)), "true"]
        return Contender(self.cell, terms, lambda _: [*self.contending_line(terms), "sh", "-c", 'echo holds 0; exec "$@"', "sh", *inner])

    def run(self, template: str, terms: Terms) -> bool:
        return Contender(self.cell, terms, lambda _: self.line(template, terms)).succeeds()

    def take_away(self, terms: Terms) -> bool:
        return self.run(self.TAKE_AWAY[terms.kind], terms)


class Cpp(Command):
    """It takes a hold away through the library, where the library can."""
    ACTOR: tuple[object, ...] = (BIN / "guarantees_actor",)
    TAKES_AWAY = tuple(Command.TAKE_AWAY)

    def act(self, verb: str, terms: Terms) -> Contender:
        actor = Contender(self.cell, terms, lambda _: list(self.ACTOR))
        actor.order(verb, **vars(terms))
        return actor

    def contend(self, terms: Terms) -> Contender:
        return self.act("hold", terms)

    def nest(self, terms: Terms) -> Contender:
        return self.act("nest", terms)

    def take_away(self, terms: Terms) -> bool:
        return self.act("take-away", terms).succeeds() if terms.kind in self.TAKES_AWAY else super().take_away(terms)


class Python(Cpp):
    ACTOR = (sys.executable, "-B", HERE / "actor.py")
    TAKES_AWAY = ("lock", "shared", "leadership")


class Console(Command):
    """The console holds nothing, so its holders are commands. It takes a leadership away by a hand-over."""
    port = 0

    def ask(self, path: str, body: object = None, session: str = "") -> tuple[int, typing.Any]:
        return self.cell.ask(self.port, f"/api/{path}", body, {"X-Conclave-Session": session} if session else {})

    def start(self) -> None:
        self.port = self.cell.port()
        self.cell.start(BIN / "conclave", "--endpoints", self.cell.store.address, "console", "--listen", f"127.0.0.1:{self.port}")
        self.cell.until("the console", lambda: get(self.port, "/health")[0] == 200)

    def log_in(self, login: str) -> str:
        if not login:
            return ""
        status, answer = self.ask("login", dict(zip(("user", "password"), login.split(":"))))
        self.cell.check(status == 200, f"the console has refused a login: {answer}")
        return answer["token"]

    def shown(self, view: str, rows: str) -> dict[str, typing.Any]:
        """The first row of the cell's item, as its owner sees it once the page has caught up."""
        session = self.log_in(self.cell.user)

        def load() -> list[dict[str, typing.Any]]:
            status, answer = self.ask(f"page?view={view}&name={self.cell.name}", session=session)
            items = answer["page"]["items"] if status == 200 and answer["frame"]["loaded"] else []
            return items[0][rows] if items else []
        self.cell.until(f"the page of {view}", load)
        return next(iter(load()), {"key": "", "seen": "", "fence": ""})

    def take_away(self, terms: Terms) -> bool:
        if not self.port:
            self.start()
        if terms.kind == "permit":
            holder = self.shown("semaphores", "holders")
            action = {"kind": "release", "target": terms.id, "seen": holder["seen"]}
        elif terms.kind == "leadership":
            holder = self.shown("elections", "candidates")
            action = {"kind": "hand_over", "target": terms.successor, "seen": terms.fence or holder["fence"]}
        else:
            holder = self.shown("locks", "contenders")
            action = {"kind": "break_lock", "seen": terms.fence}
        status, answer = self.ask("act", {**action, "name": terms.name, "key": holder["key"]}, self.log_in(terms.user))
        print("the console:", status, json.dumps(answer), file=self.cell.notes, flush=True)
        self.cell.check(status != 0, "the console has not answered")
        return status == 200


INTERFACES = {"command": Command, "C++": Cpp, "Python": Python, "console": Console}
KINDS = ("lock", "shared", "permit", "leadership", "task", "shard", "once")
