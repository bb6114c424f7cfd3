"""The Python package and the protocol of `conclave pipe` stay as they were released."""
import json
import os
import pathlib
import subprocess
import sys

from release_list import repeat_for_later_releases
from rig import BIN, Rig

HERE = pathlib.Path(__file__).resolve().parent
VARYING = {"valid_until_ns", "release", "message", "calls"}


class Release04(Rig):
    release = "0.4"

    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.environment = os.environ | {"CONCLAVE_ENDPOINTS": self.endpoints, "PATH": f"{BIN}:{os.environ['PATH']}"}

    def run_program(self, package: pathlib.Path) -> None:
        done = subprocess.run([sys.executable, "-B", HERE / self.release / "python/program.py"], capture_output=True, text=True,
                              env=self.environment | {"PYTHONPATH": str(package)}, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "all is well\n"), done.stderr)

    def test_its_program_runs_with_today_s_package(self) -> None:
        self.run_program(HERE.parents[1] / "python")

    def test_its_package_runs_on_today_s_pipe(self) -> None:
        self.run_program(HERE / self.release / "python/package.zip")

    def expect_has_all_of(self, recorded: object, now: object) -> None:
        if isinstance(recorded, dict):
            self.assertLessEqual(recorded.keys(), now.keys())
            # The version of an answer is opaque, unlike that of an instance. A task's fence depends on how many writes its queue needs.
            opaque = (set() if "address" in recorded else {"version"}) | ({"fence"} if "task" in recorded else set())
            for name in recorded.keys() - VARYING - opaque:
                self.expect_has_all_of(recorded[name], now[name])
        elif isinstance(recorded, list):
            for pair in zip(recorded, now, strict=True):
                self.expect_has_all_of(*pair)
        else:
            self.assertEqual(now, recorded)

    def test_the_pipe_gives_the_recorded_answers(self) -> None:
        pipe = self.enterContext(subprocess.Popen(["conclave", "pipe", "--ttl", "60"], env=self.environment, text=True,
                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        answers = (each for each in map(json.loads, pipe.stdout) if each.get("event", "hello") == "hello")
        for line in (HERE / self.release / "pipe.txt").read_text().splitlines():
            if line.startswith(">"):
                print(line[2:], file=pipe.stdin, flush=True)
            else:
                with self.subTest(line):
                    self.expect_has_all_of(json.loads(line[2:]), next(answers))


class ForkedWorker(Rig):
    """A worker of a healthy cluster asks for itself, and never gets what its parent knew."""

    PROGRAM = """if True:
        import os, conclave
        c = conclave.connect()
        web, masters = c.service("web"), c.election("master")
        c.put("+svc/web/1/instance", "address=127.0.1.1:80\\n")
        assert (web.pick().address, masters.view().leader) == ("127.0.1.1:80", None)
        if os.fork() == 0:
            with conclave.connect() as other, other.election("master").campaign("new"):
                other.put("+svc/web/1/instance", "address=127.0.1.2:80\\n")
                print(web.pick().address, masters.view().leader.value)
        else:
            os.wait()
        c.close()
    """

    def test_it_gets_the_newest_instance_and_leader(self) -> None:
        self.start_store(BIN / "conclaved")
        environment = os.environ | {"CONCLAVE_ENDPOINTS": self.endpoints, "PATH": f"{BIN}:{os.environ['PATH']}"}
        for package in HERE / "0.9/python/package.zip", HERE.parents[1] / "python":
            self.do("del", "--prefix", "+svc/")
            done = subprocess.run([sys.executable, "-B", "-c", self.PROGRAM], capture_output=True, text=True,
                                  env=environment | {"PYTHONPATH": str(package)}, check=False)
            self.assertEqual(done.stdout, "127.0.1.2:80 new\n", done.stderr)


repeat_for_later_releases(Release04)
