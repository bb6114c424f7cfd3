"""Runs the services of packaging/compose/compose.yaml, as Compose itself reads that file. See README.md.

    python3 -m tests.system.containers.compose_test BUILD [VERSION]      with VERSION, that release's file runs today's programs
"""
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess

from ...chaos.__main__ import TREE
from ...chaos.host import send
from ...chaos.manual import Manual
from .containers import Container, Mount, Sandbox, Settings
from .image import build_image
from .name_server import NameServer
from .support import LOGS, RELEASE, ROOT, TOOLS, expect, fail, in_background, output_of, run, say, unpack_from_release, until

FILE = ROOT / "home/packaging/compose/compose.yaml"
MEMBERS = "conclave-a", "conclave-b", "conclave-c"


class Project:
    def __init__(self) -> None:
        shutil.copytree(TREE / "packaging", ROOT / "home/packaging")
        if RELEASE:
            unpack_from_release(RELEASE, "packaging/compose")
        self.file = json.loads(output_of(TOOLS / "docker-compose", "-f", FILE, "config", "--format", "json"))
        self.image = build_image()
        self.running: dict[str, tuple[Sandbox, Container]] = {}
        NameServer(lambda name: [self.running[name][0].address] if name in self.running else [], ttl_s=0)
        # The engine fails at the first command that has all these words.
        self.fails_at: list[str] = []
        self.engine = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.engine.bind(str(ROOT / "docker"))
        self.engine.listen()
        in_background(self.serve_docker)

    def serve_docker(self) -> None:
        while True:
            with self.engine.accept()[0] as caller:
                words, streams, _, _ = socket.recv_fds(caller, 65536, 3)
                has_failed = self.fails_at and all(word in words.decode() for word in self.fails_at)
                status = 1 if has_failed else self.compose(json.loads(words), streams)
                for stream in streams:
                    os.close(stream)
                caller.send(str(status).encode())

    def compose(self, words: list[str], streams: list[int]) -> int:
        def in_container(name: str, command: list[str]) -> int:
            return subprocess.call([*self.running[name][1].entry(), *command], stdin=streams[0], stdout=streams[1], stderr=streams[2])

        expect(words[:2] == ["compose", "-f"] and (ROOT / "home" / words[2]).samefile(FILE), f"docker {words}")
        match words[3:]:
            case ["config", "--services"]:
                return subprocess.call([TOOLS / "docker-compose", *words[1:]], cwd=ROOT / "home", stdout=streams[1])
            case ["ps", "-a", "-q", name]:
                os.write(streams[1], f"{name}\n".encode())
            case ["exec", "-T", name, *command]:
                return in_container(name, command)
            case ["run", "--rm", "-T", "--no-deps", "--entrypoint", program, service, *arguments]:
                self.start(service, "one-off", ["sh", "-c", "echo started; exec sleep infinity"])
                until("the container has started", lambda: (LOGS / "one-off.log").read_text())
                status = in_container("one-off", [program, *arguments])
                sandbox, container = self.running.pop("one-off")
                send(container.first_process(), signal.SIGKILL)
                container.process.wait()
                sandbox.close()
                (LOGS / "one-off.log").unlink()
                return status
            case ["stop", *names]:
                for name in set(names) & set(self.running):
                    self.stop(name)
            case ["start", *names]:
                for name in names:
                    self.start(name, name)
                for name in names:
                    self.await_health(name)
            case _:
                fail(f"this test does not know docker {words}")
        return 0

    def follow(self, words: str, replacement: tuple[str, str] = ("", "")) -> bool:
        """Whether the manual's example that has these words succeeds."""
        variables = os.environ | {"PATH": f"{pathlib.Path(__file__).parent}:{os.environ['PATH']}", "TEST_ROOT": str(ROOT)}
        with open(LOGS / "workstation.log", "a") as log:
            return subprocess.call(["bash", "-ec", Manual(TREE / "docs").block("containers.md", words).replace(*replacement)],
                                   cwd=ROOT / "home", env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log) == 0

    def start(self, service: str, name: str, instead: list[str] | None = None) -> None:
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
            self.image, sandbox, Settings(instead or entry_point, [] if instead else arguments, spec["environment"], mounts, spec["read_only"]),
            LOGS / f"{name}.log")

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

    def restore(self, worker: str) -> None:
        def greeting() -> str:
            return self.execute(worker, "conclave", "get", "greeting", "--print-value-only").stdout.strip()

        def restores(name: str) -> bool:
            return self.follow("restore.sh --compose", ("SNAPSHOT", name))

        say("A backup is saved, and a damaged copy changes nothing")
        expect(self.follow("snapshot save -"), "the backup has failed")
        (backup,) = (ROOT / "home").glob("backup-*.db")
        expect(self.execute(worker, "conclave", "put", "greeting", "later").returncode == 0, "a write has failed")
        (ROOT / "home/cut.db").write_bytes(backup.read_bytes()[:-1])
        expect(not restores("cut.db") and greeting() == "later", "a damaged snapshot has had an effect")

        say("A restore breaks off after the first member, and the others cannot serve their former data")
        self.fails_at = ["conclave-b", "rm data"]
        expect(not restores(backup.name), "the failure is not reported")
        self.fails_at = []
        for member in MEMBERS:
            self.start(member, member)
        until("the others have refused to start", lambda: all(self.running[member][1].process.poll() for member in MEMBERS[1:]))

        say("The restore is repeated, after one member has also lost its volume")
        self.stop("conclave-c")
        shutil.rmtree(ROOT / "data-c")
        expect(restores(backup.name), "the restore has failed")
        for member in MEMBERS:
            self.await_health(member)
        expect(greeting() == "hello", "the data is not that of the backup")
        expect(len(list(ROOT.glob("data-b/before-restore-*/*"))) > 0, "the former data is gone")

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

        self.restore(workers[0])
        # The restore has ended the workers' sessions. The engine would restart any that has exited.
        for worker in workers:
            self.stop(worker)
            self.start("worker", worker)
        self.await_work(workers)

        say("A worker stops")
        self.stop(workers.pop())
        self.await_work(workers)


if __name__ == "__main__":
    run(lambda: Project().tell())
