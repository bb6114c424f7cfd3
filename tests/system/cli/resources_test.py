"""A lack of threads or file descriptors is an error: no abort, no hang, and no attempt for a task that has not run."""
import os
import pathlib
import random
import resource
import subprocess

from rig import BIN, Process, get
from tasks_test import TasksRig


class Shortages(TasksRig):
    def setUp(self) -> None:
        super().setUp()
        self.folder.chmod(0o777)
        self.become_new_user()

    def become_new_user(self) -> None:
        """The limit of processes does not apply to root, and counts all processes of a user, also those that are not reaped yet."""
        user = str(random.randrange(20_000, 60_000))
        self.as_user = ["setpriv", "--reuid", user, "--regid", user, "--clear-groups"] if os.getuid() == 0 else []

    def limited(self, limit: str, program: str, *words: object) -> Process:
        # That user may be unable to enter the program's folder.
        return self.start("/bin/sh", "-c", 'exec "$@" 3< "$0"', BIN / program, *self.as_user, "prlimit", limit, "/proc/self/fd/3", *words)

    def set_process_limit(self, process: Process, limit: int) -> None:
        children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        for pid in [process.pid, *children]:
            status = subprocess.call([*self.as_user, "prlimit", f"--pid={pid}", f"--nproc={'unlimited' if limit < 0 else limit}:"])
            # A child that has just done its work may have ended meanwhile.
            self.assertTrue(status == 0 or not pathlib.Path(f"/proc/{pid}").exists(), f"cannot limit the process {pid}")

    def serve(self, port: int, *flags: object, limit: str = "--core=0") -> Process:
        self.endpoints = f"127.0.0.1:{port}"
        return self.limited(limit, "conclaved", "--data-dir", f"data{port}", "--listen-client-urls", f"http://{self.endpoints}", *flags)

    def serve_until_ready(self, port: int, *flags: object) -> Process:
        server = self.serve(port, *flags)
        self.until("a server", lambda: self.conclave("endpoint", "status").wait() == 0 or "user name is empty" in self.recent())
        return server

    def needs_root(self) -> None:
        if not self.as_user:
            self.skipTest("this needs root")

    def raise_until_it_works(self, option: str, first: int, advice: str, *words: object) -> None:
        for limit in range(first, 100):
            self.log.truncate(0)
            self.become_new_user()
            status = self.limited(f"{option}={limit}", "conclave", "--endpoints", self.endpoints, *words).wait(60)
            if status == 0:
                return self.assertGreater(limit, first)
            self.assertIn(status, (1, 126), f"{limit}: {self.recent()}")
            self.assertRegex(self.recent(), advice, limit)
        self.fail(self.recent())

    def test_a_command_with_too_few_descriptors_says_so(self) -> None:
        self.start_store(self.program)
        for words in ("get", "k"), ("lock", "deploy", "--", "true"):
            self.raise_until_it_works("--nofile", 6, "ulimit -n|Too many open files", *words)

    def test_a_command_with_too_few_threads_says_so_and_uses_no_attempt(self) -> None:
        self.needs_root()
        self.start_store(self.program)
        self.run_conclave("tasks", "add", "q", "a")
        work = "tasks work q -j 4 --retries 0 --until-empty -- true".split()
        for words in ("endpoint", "status"), ("lock", "deploy", "--", "true"), work:
            self.raise_until_it_works("--nproc", 1, "ulimit -u", *words)
        self.assertIn("0 waiting, 0 running, 0 failed", self.run_conclave("tasks", "list", "q"))

    def test_a_server_with_too_few_threads_or_descriptors_says_so(self) -> None:
        for limit, advice in ("--nproc=1", "ulimit -u"), ("--nproc=6", "ulimit -u"), ("--nofile=6", "ulimit -n"):
            self.log.truncate(0)
            self.assertEqual(self.serve(self.port(), limit=limit).wait(60), 1, self.recent())
            self.assertIn(advice, self.recent())

    def test_a_server_that_gets_no_more_threads_serves_logins_and_json(self) -> None:
        port = self.port()
        server = self.serve_until_ready(port)
        self.set_process_limit(server, 1)
        self.assertEqual(get(port, "/v3/kv/put", "POST", b'{"key": "aw==", "value": "dg=="}')[0], 200)
        self.assertEqual(get(port, "/metrics")[0], 200)
        for line in "user add root:secret", "user grant-role root root", "auth enable":
            self.do(*line.split())
        self.assertIn("authentication failed", self.run_conclave("--user=root:wrong", "get", "k", status=1))
        self.assertEqual(self.output("--user=root:secret", "get", "k"), "k\nv\n")
        server.terminate()
        self.assertEqual(server.wait(60), 0, self.recent())

    def test_a_server_that_cannot_listen_for_a_new_member_keeps_running(self) -> None:
        peer = f"http://127.0.0.1:{self.port()}"
        server = self.serve_until_ready(self.port(), "--initial-advertise-peer-urls", peer)
        self.set_process_limit(server, 1)
        self.do("member", "add", "second", "--learner", "--peer-urls", f"http://127.0.0.1:{self.port()}")
        self.until("a complaint", lambda: "cannot start a thread" in self.recent())
        self.do("put", "k", "v")

    def test_a_worker_that_cannot_fork_puts_its_task_back(self) -> None:
        self.start_store(self.program)
        self.run_conclave("tasks", "add", "q", "first")
        worker = self.limited("--core=0", "conclave", "--endpoints", self.endpoints, *"tasks work q --retries 0 -- true".split())
        self.run_conclave("tasks", "wait", "q")
        self.set_process_limit(worker, 1)
        self.run_conclave("tasks", "add", "q", "second")
        self.assertEqual(worker.wait(60), 126, self.recent())
        self.assertRegex(self.recent(), "cannot run true: .*ulimit -u")
        self.assertEqual([(task["state"], task["attempts"]) for task in self.queue()["tasks"]], [("retrying", 0)])

    def test_render_goes_on_without_threads_and_reloads_when_it_can_fork_again(self) -> None:
        self.start_store(self.program)
        self.do("put", "k/a", "1")
        (self.folder / "template").write_text("{{value.a}}")
        reloaded = self.folder / "reloaded"
        render = self.limited("--core=0", "conclave", "--endpoints", self.endpoints, "render", "./template", "out", "--prefix", "k/",
                              "--exec", "cp out reloaded")
        self.until("a reload", lambda: reloaded.exists() and reloaded.read_text() == "1")
        self.set_process_limit(render, 1)
        self.do("put", "k/a", "2")
        self.until("a complaint", lambda: "Resource temporarily unavailable" in self.recent())
        self.set_process_limit(render, resource.getrlimit(resource.RLIMIT_NPROC)[0])
        self.until("another reload", lambda: reloaded.read_text() == "2")
