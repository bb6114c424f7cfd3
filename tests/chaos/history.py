"""What happened in a run. Times are seconds since the run began, and each list is in the order of its last time."""
import dataclasses
import enum
import math
import threading
import time


class Kind(enum.Enum):
    ROUTINE = "routine"
    LOUD = "loud"
    SILENT = "silent"
    CLUSTER = "cluster"


class Effect(enum.Enum):
    """What the manual says of an event, beyond its kind. The checks read these, and never an event's name."""
    RESTARTS = "the hosts' services lose what they had only in memory"
    FREEZES = "the hosts stop with everything on them, and go on later"
    FORGETS = "the store loses what was written to it"
    ERASES = "the host comes back without its data"
    DRAINS = "web servers are taken out of service"
    UNSEEN = "the manual says that no check notices it"
    BLOCKS = "the manual promises no failover, so writes may stop for as long as it lasts"
    HANGS = "the service does not answer, and gets the patience that a slow one gets"
    LOADS = "the database is busy, and its replicas lag"
    SEVERS = "the hosts cannot reach the cluster, but still each other"
    PAUSES = "the operator restarts the primary in place"
    MEDDLES = "the operator changes the servers' roles or settings, so for a while no replica may be able to take over"


class Promise(enum.Enum):
    """What the manual says will happen during one step of an operator or a drill."""
    PRIMARY_STAYS = "only the server that was the primary before accepts writes"
    WRITES_GO_ON = "the writes stop for no longer than in a hand-over"
    WRITES_ARE_KEPT = "the writes of this time survive, even asynchronous ones"
    ENDS_BY_ITSELF = "the step is over within five TTLs"
    HOSTS_SERVE = "each of the hosts answers a web request"
    HOSTS_REBOOT = "each of the hosts boots"
    HOSTS_STAY_UP = "none of the hosts boots"
    RAFT_LEADER_STAYS = "the members hold no election"
    SESSIONS_LAST = "every candidate and every instance keeps its session"


@dataclasses.dataclass(frozen=True)
class Demand:
    promise: Promise
    step: str
    began: float
    ended: float
    hosts: frozenset[str] = frozenset()


@dataclasses.dataclass(frozen=True)
class Boot:
    host: str
    ended: float


@dataclasses.dataclass
class Event:
    name: str
    kind: Kind
    hosts: list[str]
    effects: set[Effect]
    began: float
    ended: float = math.inf

    @property
    def is_fault(self) -> bool:
        return self.kind is not Kind.ROUTINE

    @property
    def disturbs(self) -> bool:
        """Routine work without an effect, such as a backup, is no cause of an outage."""
        return self.is_fault or bool(self.effects)

    def touches(self, since: float, until: float) -> bool:
        return self.began <= until and self.ended >= since


@dataclasses.dataclass(frozen=True)
class Write:
    """One that the server has acknowledged."""
    number: int
    server: str
    is_application: bool
    began: float
    ended: float


@dataclasses.dataclass(frozen=True)
class Read:
    """A replica has shown these writes for the first time."""
    server: str
    numbers: frozenset[int]
    ended: float


@dataclasses.dataclass(frozen=True)
class Claim:
    """A candidate has answered a request for /primary with status 200."""
    server: str
    began: float
    ended: float


@dataclasses.dataclass(frozen=True)
class Failure:
    """The application could not write."""
    text: str
    ended: float


@dataclasses.dataclass(frozen=True)
class Request:
    began: float
    ended: float
    error: str = ""
    service: str = ""
    host: str = ""
    out_of_service: str = ""  # why the host that answered should have got no request


@dataclasses.dataclass(frozen=True)
class Status:
    user: str
    problems: tuple[str, ...]
    notices: tuple[str, ...]
    began: float
    ended: float


@dataclasses.dataclass(frozen=True)
class Health:
    unhealthy_members: frozenset[str]
    ended: float


@dataclasses.dataclass(frozen=True)
class ClusterState:
    raft_term: int
    sessions: frozenset[tuple[str, int]]  # each key of a candidate or an instance, and its lease
    ended: float


@dataclasses.dataclass(frozen=True)
class Remark:
    text: str
    ended: float


@dataclasses.dataclass
class History:
    events: list[Event] = dataclasses.field(default_factory=list)
    writes: list[Write] = dataclasses.field(default_factory=list)
    reads: list[Read] = dataclasses.field(default_factory=list)
    claims: list[Claim] = dataclasses.field(default_factory=list)
    failures: list[Failure] = dataclasses.field(default_factory=list)
    requests: list[Request] = dataclasses.field(default_factory=list)
    statuses: list[Status] = dataclasses.field(default_factory=list)
    healths: list[Health] = dataclasses.field(default_factory=list)
    cluster_states: list[ClusterState] = dataclasses.field(default_factory=list)
    boots: list[Boot] = dataclasses.field(default_factory=list)
    demands: list[Demand] = dataclasses.field(default_factory=list)
    # What the operator did and was told.
    steps: list[Remark] = dataclasses.field(default_factory=list)
    # What was still wrong when its time was up.
    unmended: list[Remark] = dataclasses.field(default_factory=list)
    # The writes that the last primary has, or None if there was no primary to ask.
    stored: set[int] | None = None
    # When the site was whole for the first time, and when the run ended.
    began: float = 0
    ended: float = 0

    def __post_init__(self) -> None:
        self.origin = time.monotonic()
        self.lock = threading.Lock()

    def now(self) -> float:
        return time.monotonic() - self.origin

    def add(self, records: list, kind: type, *values: object, **fields: object) -> None:
        """Appends a record that ends now."""
        with self.lock:
            records.append(kind(*values, **fields, ended=self.now()))
