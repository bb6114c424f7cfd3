"""Locks, elections, semaphores, task queues, shards and service discovery, on Conclave or etcd.

    with conclave.connect() as c:
        with c.lock("deploy", timeout=30) as lock:
            deploy(fence=lock.fence)

The work is done by a child process, `conclave pipe`, which also renews the session.
"""

from ._cache import Cache, Update, View
from ._connection import Connection, connect
from ._election import Campaign, Election, Leader, LeaderView, Term, Terms
from ._errors import (
    Closed,
    Error,
    InvalidArgument,
    Lost,
    NoInstance,
    NoTask,
    NotDue,
    PermissionDenied,
    ProgramError,
    Refused,
    Stopped,
    TaskConflict,
    Timeout,
    Unavailable,
    UnknownOutcome,
)
from ._flag import Flag, Stop
from ._holds import HeldLock, Hold, Permit, Semaphore
from ._keys import Entry, Listing
from ._locks import Lock
from ._monitoring import Counters, LockEntry
from ._once import Once, Run
from ._registry import Instance, Registration, Service
from ._shards import Shard, Shards
from ._tasks import AddOutcome, Task, TaskQueue, TaskQueueStatus, TasksFailed, Work
from ._views import Changes

__version__ = "0.12.0"

__all__ = [
    "AddOutcome",
    "Cache",
    "Campaign",
    "Changes",
    "Closed",
    "Connection",
    "Counters",
    "Election",
    "Entry",
    "Error",
    "Flag",
    "HeldLock",
    "Hold",
    "Instance",
    "InvalidArgument",
    "Leader",
    "LeaderView",
    "Listing",
    "Lock",
    "LockEntry",
    "Lost",
    "NoInstance",
    "NoTask",
    "NotDue",
    "Once",
    "PermissionDenied",
    "Permit",
    "ProgramError",
    "Refused",
    "Registration",
    "Run",
    "Semaphore",
    "Service",
    "Shard",
    "Shards",
    "Stop",
    "Stopped",
    "Task",
    "TaskConflict",
    "TaskQueue",
    "TaskQueueStatus",
    "TasksFailed",
    "Term",
    "Terms",
    "Timeout",
    "Unavailable",
    "UnknownOutcome",
    "Update",
    "View",
    "Work",
    "connect",
]
