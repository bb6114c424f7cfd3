"""Counts what our processes and the cluster hold, for growth.py."""
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import threading
from collections.abc import Iterator

import urllib3

from .growth import CLUSTER, DESCRIPTORS, MEMORY, REVISIONS, STORE, THREADS, Sample

INTERVAL_S = 3
PROGRAMS = ("conclave", "conclaved", "hook-guardian", "lock-guardian", "monitor")


def role_of(process: pathlib.Path, program: str) -> str:
    verb = (process / "cmdline").read_text().split("\0")[1:2]
    return " ".join([program, *verb]) if program == "conclave" else program


def holdings_of(process: pathlib.Path) -> dict[str, int]:
    """The memory leaves out mapped files, such as the program and the store, whose pages the kernel loads and drops as it likes."""
    status = {name: int(value) for name, value in re.findall(r"^(\w+):\s+(\d+)", (process / "status").read_text(), re.M)}
    return {MEMORY: status["RssAnon"] + status["VmSwap"], DESCRIPTORS: len(os.listdir(process / "fd")), THREADS: status["Threads"]}


class Census:
    def __init__(self, site) -> None:
        self.site = site
        self.samples: list[Sample] = []
        self.pool = urllib3.PoolManager(timeout=1, retries=False)

    def watch(self, is_over: threading.Event) -> None:
        with open(self.site.output / "census.jsonl", "w", buffering=1) as file:
            while not is_over.wait(INTERVAL_S):
                for sample in self.take():
                    self.samples.append(sample)
                    print(json.dumps(dataclasses.asdict(sample)), file=file)

    def take(self) -> Iterator[Sample]:
        now, members = self.site.history.now(), self.site.cluster.members
        metrics = {}
        for member in members:
            with contextlib.suppress(urllib3.exceptions.HTTPError):
                page = self.pool.request("GET", f"http://{member.address}:2381/metrics").data.decode()
                values = {name: int(float(value)) for name, value in re.findall(r"^(\w+) (-?[\d.e+]+)$", page, re.M)}
                # A member that is in trouble may give no figures of its store.
                if "conclave_keys" in values:
                    metrics[member.name] = values
        if len(metrics) == len(members):
            yield Sample(CLUSTER, "", "", self.holdings_of_cluster(list(metrics.values())), now)
        for role, host, life, values in self.processes():
            if role == "conclaved":
                if host not in metrics:
                    continue
                # Clients move from member to member, so their connections count for the cluster as a whole.
                values[DESCRIPTORS] -= metrics[host]["conclave_connections"]
            yield Sample(role, host, life, values, now)

    @staticmethod
    def holdings_of_cluster(members: list[dict[str, int]]) -> dict[str, int]:
        def each(name: str) -> list[int]:
            return [metrics[name] for metrics in members]

        # The keys include deleted ones that are not compacted yet.
        return {"keys": max(each("conclave_keys")), "leases": max(each("conclave_leases")),
                "watches": sum(each("etcd_debugging_mvcc_watcher_total")), "connections": sum(each("conclave_connections")),
                REVISIONS: max(each("etcd_debugging_mvcc_current_revision")) - min(each("etcd_debugging_mvcc_compact_revision")),
                STORE: max(each("etcd_mvcc_db_total_size_in_use_in_bytes")) // 1024}

    def processes(self) -> Iterator[tuple[str, str, str, dict[str, int]]]:
        hosts = {}
        for host in self.site.hosts:
            with contextlib.suppress(OSError):
                hosts[os.readlink(f"/proc/{host.pid}/ns/pid")] = host.name
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            # A process may end meanwhile, and then has no memory.
            with contextlib.suppress(OSError, KeyError):
                if (program := (process / "comm").read_text().strip()) in PROGRAMS:
                    started = (process / "stat").read_text().rpartition(")")[2].split()[19]
                    yield role_of(process, program), hosts[os.readlink(process / "ns/pid")], f"{process.name}-{started}", holdings_of(process)
