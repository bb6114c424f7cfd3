"""Runs the services of packaging/compose/compose.yaml, as Compose itself reads that file. See README.md.

    python3 -m tests.system.containers.compose_test BUILD
"""
import json
import shutil
import subprocess

from ...chaos.__main__ import TREE
from .containers import Container, Mount, Sandbox, Settings
from .image import build_image
from .name_server import NameServer
from .support import LOGS, ROOT, TOOLS, expect, output_of, run, say, until

MEMBERS = "conclave-a", "conclave-b", "conclave-c"


class Project:
    def __init__(self) -> None:
        self.file = json.loads(output_of(TOOLS / "docker-compose", "-f", TREE / "packaging/compose/compose.yaml", "config", "--format", "json"))
        self.image = build_image()
        self.running: dict[str, tuple[Sandbox, Container]] = {}
        NameServer(lambda name: [self.running[name][0].address] if name in self.running else [], ttl_s=0)

    def start(self, service: str, name: str) -> None:
        spec, sandbox, mounts = self.file["services"][service], Sandbox(name), []
        expect(spec["image"] == "conclave", f"there is no image {spec['image']}")
        for volume in spec.get("volumes", []):
            expect(volume.get("source") in self.file["volumes"], f"this volume has no name: {volume}")
            mounts.append(Mount(ROOT / volume["source"], volume["target"]))
            # An engine fills a new volume from the image, with the same owner.
            if not mounts[-1].source.exists():
                output_of("cp", "-a", f"{self.image.root}{volume['target']}", mounts[-1].source)
        entry_point, arguments = ([word.replace("$$", "$") for word in spec[field] or []] for field in ("entrypoint", "command"))
        self.running[name] = sandbox, Container(
            self.image, sandbox, Settings(entry_point, arguments, spec["environment"], mounts, spec["read_only"]), LOGS / f"{name}.log")

    def stop(self, name: str) -> None:
        sandbox, container = self.running.pop(name)
        expect(container.stop(10), f"{name} has not stopped at SIGTERM")
        sandbox.close()

    def execute(self, name: str, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.running[name][1].entry(), *words], stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def await_health(self, member: str) -> None:
        kind, *words = self.file["services"][member]["healthcheck"]["test"]
        expect(kind == "CMD", f"this test knows no health check of the kind {kind}")
        until(f"{member} is healthy", lambda: self.execute(member, *words).returncode == 0)

    def await_work(self, workers: list[str]) -> None:
        def turns(worker: str) -> int:
            return (LOGS / f"{worker}.log").read_text().count(f"{worker} has the lock")

        before, addresses = {worker: turns(worker) for worker in workers}, {f"{self.running[worker][0].address}:8080" for worker in workers}
        until("the workers are registered", lambda: set(self.execute(workers[0], "conclave", "discover", "worker", "-w", "addr").stdout.split()) == addresses)
        until("each worker gets the lock", lambda: all(turns(worker) > count for worker, count in before.items()))

    def tell(self) -> None:
        expect(not any("ports" in spec for spec in self.file["services"].values()) and all(one["internal"] for one in self.file["networks"].values()),
               "members without TLS and users are open to other machines")
        say("The members and the workers start")
        for member in MEMBERS:
            self.start(member, member)
        for member in self.file["services"]["worker"]["depends_on"]:
            self.await_health(member)
        workers = [f"worker-{number}" for number in range(self.file["services"]["worker"]["deploy"]["replicas"])]
        for worker in workers:
            self.start("worker", worker)
        self.await_work(workers)
        expect(self.execute(workers[0], "conclave", "endpoint", "health", "--cluster").returncode == 0, "a member's advertised URL is wrong")

        say("Each member in turn loses its volume")
        expect(self.execute(workers[0], "conclave", "put", "greeting", "hello").returncode == 0, "a write has failed")
        for member in MEMBERS:
            self.stop(member)
            shutil.rmtree(ROOT / self.file["services"][member]["volumes"][0]["source"])
            self.start(member, member)
            self.await_health(member)
        expect("hello" in self.execute(workers[0], "conclave", "get", "greeting").stdout, "the data is lost")
        self.await_work(workers)

        say("A worker stops")
        self.stop(workers.pop())
        self.await_work(workers)


if __name__ == "__main__":
    run(lambda: Project().tell())
