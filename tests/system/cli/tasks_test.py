"""`conclave tasks`, as docs/tasks.md describes it."""
import json
import os
import pathlib
import signal
import subprocess
import urllib.request

from rig import BIN, PEERS, Process, Rig, get
from terminal_rig import Terminal

NOTE = 'echo "$CONCLAVE_TASK_ID $CONCLAVE_ATTEMPT $(conclave checkpoint get)" >> notes'
HOLD = f"{NOTE}; conclave checkpoint put half; echo $$ > holds; until [ -e go ]; do sleep 0.05; done"


class TasksRig(Rig):
    program = BIN / "conclaved"

    def run_conclave(self, *words: object, data: bytes = b"", status: int = 0) -> str:
        done = subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, *map(str, words)], input=data, cwd=self.folder,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=120, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout.decode()

    def work(self, script: str, *flags: object) -> Process:
        return self.start("/usr/bin/env", "--default-signal", f"PATH={BIN}:{os.environ['PATH']}", "conclave", "--endpoints",
                          self.endpoints, "tasks", "work", "q", *flags, "--", "sh", "-c", script)

    def drain(self, script: str = NOTE, *flags: object, status: int = 0) -> None:
        self.assertEqual(self.work(script, "--until-empty", *flags).wait(120), status, self.recent())

    def hold(self, *flags: object, before: str = "") -> tuple[Process, pathlib.Path]:
        """A worker, and the folder in /proc of its command, which has saved a checkpoint."""
        holds = self.folder / "holds"
        holds.write_text("")
        worker = self.work(before + HOLD, *flags)
        self.until("a running task", holds.read_text)
        return worker, pathlib.Path("/proc", holds.read_text().strip())

    def notes(self) -> list[str]:
        notes = self.folder / "notes"
        return [line.strip() for line in notes.read_text().splitlines()] if notes.exists() else []

    def queue(self) -> dict:
        return json.loads(self.run_conclave("tasks", "list", "q", "-w", "json"))

    def restart(self, member: Process) -> Process:
        member.kill()
        member.wait()
        return self.start(*member.args)


class OnConclaved(TasksRig):
    def setUp(self) -> None:
        super().setUp()
        [self.server] = self.start_store(self.program).values()

    def test_ids_and_payloads_stay_text(self) -> None:
        odd = "$(touch x) `y` 'a\"/+%<b>"
        lines = f"\ufeff007\r\n\r\n \n{odd}\t{odd}\tmore\r\n-n\n007\nlast"
        self.assertEqual(self.run_conclave("tasks", "add", "q", "--payload", "a\nb", data=lines.encode()),
                         "added 4 tasks to q; 1 was already in the queue\n")
        self.run_conclave("tasks", "add", "q", data="wide\r\n".encode("utf-16"))
        self.run_conclave("tasks", "add", "q", "large", "--payload", "x" * 65536)
        self.drain('printf "%s|%s|" "$CONCLAVE_TASK_ID" "$CONCLAVE_TASK_PAYLOAD" >> notes')
        self.assertEqual((self.folder / "notes").read_text(),
                         f"007|a\nb|{odd}|{odd}\tmore|-n|a\nb|last|a\nb|wide||large|{'x' * 65536}|")
        self.assertEqual(json.loads(self.run_conclave("tasks", "add", "q", "007", "new", "--skip-done", "-w", "json")),
                         {"added": 1, "already_queued": 0, "recently_done": 1})

    def test_bad_input_names_its_cause_and_changes_nothing(self) -> None:
        for line, data, cause in (("add q", b"a\n" + b"x" * 257, "256"), ("add q", b"a\t" + b"x" * 65537, "payload"),
                                  ("add q", b"ab\x1bc", "control"), ("add q", b".\0./a\0", "control"), ("add q", b"caf\xe9", "UTF-8"),
                                  ("work q", b"", "COMMAND"), ("work q --limit 0 -- true", b"", "--limit"),
                                  ("work q --retries=-1 -- true", b"", "--retries"), ("limit q 0", b"", "none"),
                                  ("list q --state over", b"", "--state"), ("retry q", b"", "--all"), ("remove q", b"", "--state"),
                                  ("remove q a --state failed", b"", "either")):
            self.assertIn(cause, self.run_conclave("tasks", *line.split(), data=data, status=123), line)
        for line in ("wait q", "list q", "resume q", "retry q --all", "remove q a", "work q --until-empty -- true"):
            self.assertIn("there is no queue q", self.run_conclave("tasks", *line.split(), status=1))
        self.assertEqual(self.run_conclave("tasks", "list"), "")

    def test_an_id_with_another_payload_fails_and_the_others_are_added(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "--payload", "720p")
        said = self.run_conclave("tasks", "add", "q", data=b"a\t1080p\nb\t1\nb\t2\nc\n", status=1)
        self.assertRegex(said, 'added 2 tasks to q\n.*another payload: "a", "b";')
        self.drain('echo "$CONCLAVE_TASK_ID $CONCLAVE_TASK_PAYLOAD" >> notes')
        self.assertEqual(self.notes(), ["a 720p", "b 1", "c"])

    def test_failed_tasks_fail_each_batch_until_they_are_removed(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        self.drain("false", "--retries", 0, "-j", 3, status=119)
        self.run_conclave("tasks", "add", "q", "b")
        self.assertIn("conclave tasks remove q --state failed", self.run_conclave("tasks", "work", "q", "--until-empty", "--", "true", status=119))
        self.run_conclave("tasks", "remove", "q", "--state", "failed")
        self.drain()

    def test_an_empty_batch_is_done(self) -> None:
        for line in ("add q", "work q --until-empty -- false", "wait q"):
            self.run_conclave("tasks", *line.split())

    def test_the_command_has_no_input_and_a_payload_keeps_its_cr(self) -> None:
        self.run_conclave("tasks", "add", "q", data=b"a\tb\rc\r\n")
        self.assertEqual(self.run_conclave("tasks", "work", "q", "--until-empty", "--", "sh", "-c", 'cat; echo "$CONCLAVE_TASK_PAYLOAD"',
                                           data=b"for the caller"), "b\rc\n")

    def test_a_checkpoint_waits_through_an_outage(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        script = ("touch runs; until [ -e go ]; do sleep 0.05; done; conclave checkpoint put x --command-timeout 1s; echo $? >> notes;"
                  "(sleep 7; touch waited) & conclave checkpoint put y; echo $? $(conclave checkpoint get) >> notes")
        worker = self.work(script, "--until-empty", "--ttl", 120, "--retries", 0)
        self.until("the command", (self.folder / "runs").exists)
        self.server.kill()
        (self.folder / "go").touch()
        self.until("more than a request's time", (self.folder / "waited").exists)
        self.restart(self.server)
        self.assertEqual((worker.wait(120), self.notes()), (0, ["122", "0 y"]), self.recent())

    def test_a_worker_in_a_namespace_is_no_election_outside(self) -> None:
        self.conclave("--namespace", "/a/", "tasks", "work", "q", "--", "true")
        self.until("a worker", lambda: "1 worker" in self.run_conclave("--namespace", "/a/", "tasks", "list"))
        self.assertNotIn("worker", self.run_conclave("status"))

    def test_a_task_fails_and_is_retried(self) -> None:
        self.run_conclave("tasks", "add", "q", data=b"bad\ngood\nkilled\nslow\nzero\ta\0b\n")
        self.drain(f'{NOTE}; conclave checkpoint put kept; case $CONCLAVE_TASK_ID in bad) exit 3;; killed) kill $$;; slow) sleep 600;; esac',
                   "--retries", 1, "--retry-pause", "50ms", "--max-runtime", "3s", status=119)
        self.assertEqual({one["id"]: (one["state"], one["attempts"], one["reason"][:18]) for one in self.queue()["tasks"]},
                         {"bad": ("failed", 2, "exit status 3"), "killed": ("failed", 2, "killed by signal 1"),
                          "slow": ("failed", 2, "ran for longer tha"), "zero": ("failed", 2, "its payload has a ")})
        self.assertIn("set aside 4 tasks", self.run_conclave("tasks", "wait", "q", status=1))
        self.assertIn("retrying 1 task", self.run_conclave("tasks", "retry", "q", "typo", "bad", status=1))
        self.assertEqual(self.run_conclave("tasks", "remove", "q", "--state", "failed"), "removed 3 tasks\n")
        self.drain()
        self.assertEqual(self.notes()[-1], "bad 1 kept")
        self.assertEqual(self.run_conclave("tasks", "wait", "q"), "")
        self.run_conclave("tasks", "remove", "q", "--queue")
        self.assertEqual(self.output("get", "--prefix", "+tasks/"), "")

    def test_an_orderly_stop_uses_no_attempt(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "b")
        for number, before in ((signal.SIGTERM, ""), (signal.SIGINT, ""), (signal.SIGTERM, "trap 'exit 0' TERM; ")):
            worker, _ = self.hold("--retries", 0, before=before)
            worker.send_signal(number)
            self.assertEqual(worker.wait(), -number)
        self.assertEqual(self.conclave("tasks", "work", "q", "--retries", 0, "--", "./typo").wait(), 127)
        self.drain()
        self.assertEqual(self.notes(), ["a 1", "a 1 half", "a 1 half", "a 1 half", "b 1"])
        idle = self.work(NOTE)
        self.until("a worker", lambda: self.queue()["workers"] == 1)
        idle.terminate()
        self.assertEqual((idle.wait(), self.queue()["workers"]), (-signal.SIGTERM, 0))

    def test_on_a_terminal(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "b")
        with Terminal(self.folder, "bash", "conclave tasks work q --retries 0 --until-empty --", self.endpoints) as terminal:
            terminal.play(["conclave tasks wait q", "?....] 0 of 2 done", "?q has no worker", "^C", "$", "$LOCK hold", "?holding", "^C", "$",
                           "$LOCK ask", "?Name?", "one", "^C", "$"])
            self.assertEqual(terminal.statuses, ["130"] * 3)
        self.assertEqual(self.queue()["failed"], 0)

    def test_a_dead_workers_task_goes_first_with_its_checkpoint(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "b")
        worker, command = self.hold("--ttl", 5, "--limit", 1)
        worker.kill()
        self.until("the command's end", lambda: not command.exists())
        self.drain()
        self.assertEqual(self.notes(), ["a 1", "a 2 half", "b 1"])

    def test_a_worker_outlasts_an_outage_without_using_an_attempt(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        worker, command = self.hold("--ttl", 5, "--retries", 0)
        waiting = self.conclave("tasks", "wait", "q")
        self.until("the wait's first reading", lambda: self.conclave("tasks", "wait", "q", "--timeout", "2s").wait() == 120)
        self.server.kill()
        late = self.work(NOTE, "--retries", 0)
        self.until("the command's end", lambda: not command.exists())
        (self.folder / "go").touch()
        self.restart(self.server)
        self.until("the second run", lambda: len(self.notes()) == 2)
        self.assertEqual(waiting.wait(60), 0, self.recent())
        self.assertEqual((self.notes(), worker.poll(), late.poll()), (["a 1", "a 1 half"], None, None))

    def test_a_workers_limit_is_exceeded_only_by_an_operators(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        self.drain(NOTE, "--limit", 5)
        self.run_conclave("tasks", "add", "q", "b")
        self.drain(NOTE, "--limit", 2, status=1)
        self.assertIn("conclave tasks limit q 2", self.recent())
        self.assertEqual(len(self.notes()), 1)
        self.drain(NOTE, "--limit", 9)
        self.run_conclave("tasks", "limit", "q", 5)
        self.drain(NOTE, "--limit", 2)
        self.assertIn("--limit 2 has no effect", self.recent())

    def test_an_operator_steers_a_queue(self) -> None:
        self.assertIn("created", self.run_conclave("tasks", "limit", "q", 1))
        self.run_conclave("tasks", "add", "q", "a", "b", "c", "d")
        _, command = self.hold("--limit", 1)
        self.assertNotIn("--limit", self.recent())
        self.work(HOLD, "--limit", 3)
        self.until("the warning", lambda: "--limit 3 has no effect, because q has the limit 1" in self.recent())
        self.until("both workers", lambda: self.run_conclave("tasks", "list") == "q: 3 waiting, 1 running, 0 failed; 2 workers, limit 1\n")
        self.run_conclave("tasks", "pause", "q")
        self.run_conclave("tasks", "remove", "q", "a")
        self.until("the command's end", lambda: not command.exists())
        self.run_conclave("tasks", "limit", "q", "none")
        self.assertIn("3 waiting, 0 running", self.run_conclave("tasks", "wait", "q", "--timeout", "1s", status=120))
        self.run_conclave("tasks", "resume", "q")
        self.until("two tasks at once", lambda: self.queue()["running"] == 2)
        (self.folder / "go").touch()
        self.run_conclave("tasks", "wait", "q")
        self.assertCountEqual(self.notes(), ["a 1", "b 1", "c 1", "d 1"])

    def test_the_innermost_checkpoint_counts(self) -> None:
        self.run_conclave("--namespace", "/a/", "tasks", "add", "q", "a")
        self.assertEqual(self.run_conclave("tasks", "list"), "")
        own = BIN / "conclave"
        script = (f"{own} checkpoint put task && {own} semaphore in --limit 1 --id i -- sh -c '{own} checkpoint put permit' && "
                  f"{own} --namespace /b/ semaphore in --limit 1 -- {own} checkpoint get && false")
        self.assertIn("task", self.run_conclave("semaphore", "out", "--limit", 1, "--id", "o", "--", own, "--namespace", "/a/", "tasks", "work", "q",
                                                "--until-empty", "--retries", 0, "--", "sh", "-c", f"({script}) > notes", status=119))
        self.assertEqual(self.notes(), ["task"])
        self.assertIn("see conclave --namespace /a/ tasks list q", self.run_conclave("--namespace", "/a/", "status", status=2))

    def problems(self, status: int) -> dict[str, bool]:
        shown = json.loads(self.run_conclave("status", "-w", "json", status=status))
        return {one["kind"]: one["problem"] for one in shown["attention"] if one["section"] == "queues"}

    def test_status_and_metrics(self) -> None:
        port = self.port()
        self.conclave("console", "--listen", f"127.0.0.1:{port}")
        self.run_conclave("tasks", "add", "q", "a")
        self.assertEqual(self.problems(2), {"no_worker": True})
        self.run_conclave("tasks", "pause", "q")
        self.assertEqual(self.problems(0), {"paused": False})
        self.run_conclave("tasks", "resume", "q")
        self.drain("false", "--retries", 0, status=119)
        self.assertEqual(self.problems(2), {"failed": True})
        self.run_conclave("silence", "add", "queue", "q", "failed", "--duration", "1h", "--reason", "known")
        self.assertEqual(self.problems(0), {"failed": False})
        self.run_conclave("tasks", "add", "q", "b")
        self.drain("false", "--retries", 0, status=119)
        self.assertEqual(self.problems(2), {"failed": True})
        self.run_conclave("tasks", "add", "q", "c", "d", "e", "f")
        self.hold()
        wanted = [f'conclave_queue_{name}{{name="q"}} {value}\n' for name, value in
                  (("waiting_tasks", 3), ("running_tasks", 1), ("failed_tasks", 2), ("workers", 1))]

        def metrics() -> str:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as answer:
                return answer.read().decode()

        self.until("the console", lambda: get(port, "/")[0])
        self.until("the metrics", lambda: all(line in metrics() for line in wanted))

    def test_a_mirror_copies_a_queue_that_works(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "b")
        worker, _ = self.hold("--ttl", 5)
        source = self.endpoints
        self.start_store(self.program)
        copy, self.endpoints = self.endpoints, source
        self.run_conclave("mirror", "+tasks/", "--to", copy, "--once")
        worker.kill()
        self.endpoints = copy
        self.run_conclave("tasks", "add", "q", "c")
        self.drain()
        self.assertCountEqual(self.notes(), ["a 1", "a 2 half", "b 1", "c 1"])


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"


class Store(TasksRig):
    def start_server(self, *flags: object) -> Process:
        server = self.start(self.program, "--listen-client-urls", f"http://{self.endpoints}", "--listen-peer-urls",
                            f"http://127.0.0.1:{self.port()}", *flags)
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        return server

    def setUp(self) -> None:
        super().setUp()
        self.endpoints = f"127.0.0.1:{self.port()}"

    def test_status_does_not_fetch_the_backlog(self) -> None:
        self.start_server()
        self.run_conclave("tasks", "add", "q", data="".join(f"task-{number}\n" for number in range(5000)).encode())

        def sent_bytes() -> float:
            lines = get(int(self.endpoints.rpartition(":")[2]), "/metrics")[1].splitlines()
            [line] = [line for line in lines if line.startswith("etcd_network_client_grpc_sent_bytes_total")]
            return float(line.split()[-1])

        before = sent_bytes()
        self.assertIn("5000 waiting", self.run_conclave("status", status=2))
        self.assertLess(sent_bytes() - before, 20_000)
        self.assertEqual(len(self.queue()["tasks"]), 5000)

    def test_a_full_store(self) -> None:
        self.start_server("--quota-backend-bytes", 2_000_000)
        self.run_conclave("tasks", "add", "q", "a", "b")
        self.hold()
        lines = "".join(f"{number}\t{'x' * 10000}\n" for number in range(1000))
        self.assertIn("repeat this command unchanged", self.run_conclave("tasks", "add", "q", data=lines.encode(), status=1))
        # Small writes still pass until the alarm is committed.
        self.until("the alarm", lambda: "NOSPACE is raised" in self.recent())
        (self.folder / "go").touch()
        self.until("the task's end", lambda: self.queue()["running"] == 0)
        self.assertNotIn("a", [one["id"] for one in self.queue()["tasks"]])
        self.run_conclave("tasks", "remove", "q", "--state", "waiting")
        self.assertEqual((self.queue()["waiting"], self.notes()), (0, ["a 1"]))

    def test_a_restore_returns_the_queue_to_the_snapshot(self) -> None:
        server = self.start_server()
        self.run_conclave("tasks", "add", "q", "a")
        self.do("snapshot", "save", "backup")
        self.run_conclave("tasks", "add", "q", "later")
        worker, command = self.hold("--until-empty")
        server.kill()
        server.wait()
        self.run_conclave("snapshot", "restore", "backup", "--data-dir", "restored")
        self.start_server("--data-dir", "restored")
        self.until("the command's end", lambda: not command.exists())
        (self.folder / "go").touch()
        self.assertEqual((worker.wait(60), self.notes()), (0, ["a 1", "a 1"]))
