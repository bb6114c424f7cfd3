"""The example that combines the four recipes, in both languages, through the death of the leader and of a worker."""
import json
import os
import pathlib
import re
import signal
import sys
import time
import unittest.mock

from rig import BIN, Process, Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]


class Dispatcher(Rig):
    def test_in_cpp(self) -> None:
        self.survive_deaths(BIN / "example_dispatcher")

    def test_in_python(self) -> None:
        self.enterContext(unittest.mock.patch.dict(os.environ, PYTHONPATH=str(SOURCE / "python"), PATH=f"{BIN}:{os.environ['PATH']}"))
        self.survive_deaths(sys.executable, "-B", SOURCE / "demos/examples/dispatcher.py")

    def survive_deaths(self, *program: object) -> None:
        [store] = self.start_store(BIN / "conclaved").values()
        store.send_signal(signal.SIGSTOP)
        roles = {"lead-a:1": "lead", "lead-b:1": "lead", **{f"work-{letter}:1": "work" for letter in "abcd"}}
        processes = {name: self.start(*program, self.endpoints, role, name) for name, role in roles.items()}
        time.sleep(6)  # The programs start in an outage that outlasts their default time-outs.
        store.send_signal(signal.SIGCONT)
        self.until("a leader", lambda: self.events("leads"))
        self.until("the workers", lambda: self.output("get", "--prefix", "+svc/workers/", "--keys-only").count("/instance") == 4)
        jobs: list[str] = []

        def add_jobs(count: int) -> None:
            for _ in range(count):
                jobs.append(f"jobs/{len(jobs)}")
                self.do("put", jobs[-1], "")

        def has_killed_a_worker() -> bool:
            # On a loaded machine, all jobs may end before this test has caught a worker.
            if len(self.events("ends")) >= len(jobs):
                add_jobs(1)
            return self.kill_in_mid_job(processes)

        add_jobs(8)
        self.until("the death of a busy worker", has_killed_a_worker)
        (leader, _, _), *later_terms = self.events("leads")
        self.assertEqual(later_terms, [], self.recent())
        self.kill(leader, processes[leader])
        add_jobs(4)
        self.until("the end of all jobs", lambda: not self.output("get", "--prefix", "jobs/"))

        results = json.loads(self.output("get", "--prefix", "done/", "-w", "json"))["kvs"]
        self.assertEqual([result["version"] for result in results], [1] * len(jobs))
        self.assertEqual({job for _, _, job in self.events("ends")}, set(jobs))
        self.assertGreater(len(self.events("begins")), len(jobs))
        self.assertEqual([verb for name, verb, _ in self.events() if roles[name] == "lead"], ["leads", "dies", "leads"])
        self.running()

    def events(self, verb: str = "leads|begins|ends|dies") -> list[tuple[str, str, str]]:
        """All processes write to one file, so its lines are in the order of time."""
        return re.findall(rf"(?m)^(\S+:1) ({verb}) ?(\S*)$", (self.folder / "log").read_text(errors="replace"))

    def running(self) -> dict[str, str]:
        """The job of each busy worker. Fails if a job has ever run twice at once, or beside two others."""
        jobs: dict[str, str] = {}
        for name, verb, job in self.events():
            if verb == "begins":
                self.assertTrue(job not in jobs.values() and len(jobs) < 2, f"{name} begins {job} beside {jobs}")
                jobs[name] = job
            else:
                jobs.pop(name, None)
        return jobs

    def kill_in_mid_job(self, processes: dict[str, Process]) -> bool:
        for name in self.running():
            processes[name].send_signal(signal.SIGSTOP)
            os.waitpid(processes[name].pid, os.WUNTRACED)
            if name in self.running():
                self.kill(name, processes[name])
                return True
            processes[name].send_signal(signal.SIGCONT)
        return False

    def kill(self, name: str, process: Process) -> None:
        os.write(self.log.fileno(), f"{name} dies\n".encode())
        process.kill()
