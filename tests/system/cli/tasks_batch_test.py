"""The flags with which `conclave tasks` runs a batch as xargs does, and what an operator sees of it."""
import json
import pathlib
import signal
import subprocess
import time

from rig import BIN, PEERS
from tasks_test import TasksRig
from terminal_rig import Terminal

HOLD_EACH = 'echo $$ > "$CONCLAVE_TASK_ID.pid"; until [ -e go ]; do sleep 0.05; done; echo "$CONCLAVE_TASK_ID $CONCLAVE_ATTEMPT" >> notes'
STEERING = "\x9b\u202e\u2066\u200f\x1b"


class OnConclaved(TasksRig):
    def setUp(self) -> None:
        super().setUp()
        [self.server] = self.start_store(self.program).values()

    def commands(self, ids: str) -> list[pathlib.Path]:
        """Waits until these tasks run HOLD_EACH, and returns their folders in /proc."""
        files = [self.folder / f"{one}.pid" for one in ids]
        self.until("running tasks", lambda: all(file.exists() and file.read_text() for file in files))
        return [pathlib.Path("/proc", file.read_text().strip()) for file in files]

    def states(self) -> dict[str, tuple[str, int]]:
        return {one["id"]: (one["state"], one["attempts"]) for one in self.queue()["tasks"]}

    def test_odd_file_names_reach_the_command_as_under_xargs(self) -> None:
        names = ["a b", " lead ", "$(touch x)", "'\"\\", "{}", "*", "é;&"]
        for folder in "in", "ours", "xargs":
            (self.folder / folder / "in").mkdir(parents=True)
        for name in names:
            (self.folder / "in" / name).write_text(name)
        found = subprocess.run(["find", "in", "-type", "f", "-print0"], cwd=self.folder, capture_output=True, check=True).stdout
        subprocess.run(["xargs", "-0", "-I", "{}", "cp", "{}", "xargs/{}.out"], input=found, cwd=self.folder, check=True)
        self.run_conclave("tasks", "add", "q", "-0", data=found)
        self.assertEqual(self.run_conclave("tasks", "work", "q", "-j4", "-I{}", "--until-empty", "--", "cp", "{}", "ours/{}.out"), "")
        ours, theirs = ({file.name: file.read_text() for file in (self.folder / each / "in").iterdir()} for each in ("ours", "xargs"))
        self.assertEqual((ours, len(ours)), (theirs, len(names)))
        self.assertEqual(self.run_conclave("tasks", "list", "q"), "q: 0 waiting, 0 running, 0 failed; 0 workers; 7 finished in this batch\n")

    def test_an_id_with_a_dash_does_not_become_a_flag(self) -> None:
        (self.folder / "-rf").touch()
        (self.folder / "kept").mkdir()
        self.run_conclave("tasks", "add", "q", data=b"-rf\n")
        work = "tasks work q --until-empty --retries 0 -I {} -- rm".split()
        self.assertIn("write -- or ./ directly before {}", self.run_conclave(*work, "{}", "kept", status=119))
        self.run_conclave("tasks", "retry", "q", "--all")
        self.run_conclave(*work, "--", "{}")
        self.assertEqual([(self.folder / name).exists() for name in ("-rf", "kept")], [False, True])

    def test_bad_input_is_shown_and_changes_nothing(self) -> None:
        for line, data, cause in (("add q", b"a\n\n\r\nb\x1bc\td\n", r'line 4, "b\u001bc\td": the id must not contain control'),
                                  ("add q", b"a\ncaf\xe9", r'line 2, "caf\xe9"'), ("add q", b"a\0b\0", "give -0"),
                                  ("add q -0", b"a\0two\nlines\0", r'entry 2, "two\nlines"'), ("add q -0", b"a\nb\n", "leave out -0"),
                                  ("add q -0 a", b"", "--null"), ("work q -j 0 -- true", b"", "--jobs"),
                                  ("work q -I {} -- sh -c rm{}", b"", "sh {}"), ("work q -I {} -- rm %", b"", "no argument"),
                                  ("work q --exit-after-failures 0 -- true", b"", "at least 1"),
                                  ("remove q --state done", b"", "or failed"), ("remove q a --all", b"", "either")):
            self.assertIn(cause, self.run_conclave("tasks", *line.split(), data=data, status=123), line)
        self.assertEqual(self.run_conclave("tasks", "list"), "")

    def test_more_jobs_than_open_files_are_refused(self) -> None:
        worker = self.start("/usr/bin/prlimit", "--nofile=100", BIN / "conclave", "tasks", "work", "q", "-j", 50, "--", "true")
        self.assertEqual((worker.wait(60), "ulimit -n" in self.recent()), (123, True))

    def test_braces_without_the_flag_are_refused_unless_another_placeholder_is_chosen(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        self.assertIn("add -I {}", self.run_conclave("tasks", "work", "q", "--until-empty", "--", "echo", "{}", status=123))
        self.assertEqual(self.run_conclave("tasks", "work", "q", "--until-empty", "-I", "@ID@", "--", "echo", "{}"), "{}\n")

    def test_a_worker_whose_output_is_closed_puts_its_task_back_and_exits(self) -> None:
        self.run_conclave("tasks", "add", "q", "a", "b")
        for stream, script in ("stdout", "echo x"), ("stdout", "trap '' PIPE; echo x"), ("stderr", "echo x >&2"):
            line = [BIN / "conclave", "--endpoints", self.endpoints, "tasks", "work", "q", "--until-empty", "--retries", "0", "--", "sh", "-c",
                    f"touch runs; until [ -e go ]; do sleep 0.05; done; rm runs go; {script}"]
            with subprocess.Popen(line, cwd=self.folder, **{stream: subprocess.PIPE}) as worker:
                self.addCleanup(worker.kill)
                self.until("the command", (self.folder / "runs").exists)
                getattr(worker, stream).close()
                (self.folder / "go").touch()
                self.assertEqual((worker.wait(60), self.states()), (1, {"a": ("retrying", 0), "b": ("waiting", 0)}))

    def test_a_broken_worker_leaves_its_failures_to_a_busy_sound_one(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abcde")
        sound = self.work(HOLD_EACH, "--until-empty")
        self.commands("a")
        broken = self.work("false", "--until-empty", "--retries", 1, "--retry-pause", "1ms")
        self.until("four failures", lambda: list(self.states().values()).count(("retrying", 1)) == 4)
        self.run_conclave("tasks", "wait", "q", "--timeout", "3s", status=120)
        (self.folder / "go").touch()
        self.assertEqual((sound.wait(60), broken.wait(60), sorted(self.notes())), (0, 0, ["a 1", "b 2", "c 2", "d 2", "e 2"]))

    def test_a_stop_that_arrives_twice_lets_tasks_finish(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        worker = self.work(HOLD_EACH, "--finish-on-stop")
        self.commands("a")
        # Equal signals would merge while the worker is stopped. Unequal ones arrive together, however loaded the machine is.
        for number in signal.SIGSTOP, signal.SIGINT, signal.SIGTERM, signal.SIGCONT:
            worker.send_signal(number)
        self.until("the notice", lambda: "finishing the running tasks" in self.recent())
        (self.folder / "go").touch()
        self.assertEqual((worker.wait(60), self.notes(), self.states()), (-signal.SIGTERM, ["a 1"], {}))

    def test_jobs_have_their_own_slots_and_keep_the_limit(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abcde")
        worker = self.work('mkdir "slot$CONCLAVE_TASK_SLOT" || exit; ' + HOLD_EACH + '; rmdir "slot$CONCLAVE_TASK_SLOT"',
                           "-j", 4, "--limit", 3, "--until-empty", "--retries", 0)
        self.commands("abc")
        self.assertEqual([self.queue()[field] for field in ("running", "workers")], [3, 1])
        self.run_conclave("tasks", "limit", "q", "none")
        self.commands("d")
        self.assertEqual(sorted(path.name for path in self.folder.glob("slot*")), ["slot0", "slot1", "slot2", "slot3"])
        (self.folder / "go").touch()
        self.assertEqual((worker.wait(60), sorted(self.notes())), (0, [f"{one} 1" for one in "abcde"]))

    def test_one_task_ends_without_the_other_jobs(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abc")
        worker = self.work(HOLD_EACH, "-j", 3, "--retries", 0)
        removed, unguarded, other = self.commands("abc")
        self.run_conclave("tasks", "remove", "q", "a")
        self.until("the end of the removed task", lambda: not removed.exists())
        subprocess.run(["kill", "-KILL", (unguarded / "stat").read_text().split()[3]], check=True)
        self.until("the failure of the second task", lambda: self.states()["b"] == ("failed", 1))
        self.assertTrue(other.exists())
        (self.folder / "go").touch()
        self.assertEqual((worker.wait(60), self.notes()), (1, ["c 1"]))

    def test_a_killed_worker_leaves_no_command(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abcd")
        worker = self.work(HOLD_EACH, "-j", 4, "--ttl", "1h", "--keep-errors")
        commands = self.commands("abcd")
        # No guardian may depend on the exit of another one.
        guardians = [(command / "stat").read_text().split()[3] for command in commands]
        last = max(guardians, key=lambda pid: int(pathlib.Path("/proc", pid, "stat").read_text().split()[3]))
        subprocess.run(["kill", "-STOP", last], check=True)
        worker.kill()
        self.until("three ends", lambda: sum(command.exists() for command in commands) <= 1)
        subprocess.run(["kill", "-CONT", last], check=False)
        self.until("the last end", lambda: not any(command.exists() for command in commands))

    def test_a_signal_puts_all_tasks_back(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abc")
        worker = self.work(HOLD_EACH, "-j", 2)
        self.commands("ab")
        worker.terminate()
        self.assertEqual(worker.wait(60), -signal.SIGTERM)
        self.assertEqual(self.states(), {"a": ("retrying", 0), "b": ("retrying", 0), "c": ("waiting", 0)})

    def test_the_first_signal_lets_tasks_finish_even_through_an_outage(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abc")
        worker = self.work(HOLD_EACH, "-j", 2, "--finish-on-stop", "--ttl", 120)
        self.commands("ab")
        worker.terminate()
        self.until("the notice", lambda: "finishing the running tasks" in self.recent())
        self.server.kill()
        (self.folder / "go").touch()
        self.until("a failed try", lambda: "cannot end the task" in self.recent())
        self.restart(self.server)
        self.assertEqual(worker.wait(120), -signal.SIGTERM)
        self.assertEqual((self.states(), self.queue()["finished"]), ({"c": ("waiting", 0)}, 2))

    def test_the_second_signal_puts_tasks_back_and_an_idle_worker_needs_only_one(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        worker = self.work(HOLD_EACH, "--finish-on-stop")
        self.commands("a")
        idle = self.work(HOLD_EACH, "--finish-on-stop", "-j", 2)
        self.until("both workers", lambda: self.queue()["workers"] == 2)
        idle.terminate()
        self.assertEqual(idle.wait(60), -signal.SIGTERM)
        worker.terminate()
        self.until("the notice", lambda: "finishing the running tasks" in self.recent())
        time.sleep(0.5)  # An earlier signal would count as an echo of the first.
        worker.terminate()
        self.assertEqual((worker.wait(60), self.states()), (-signal.SIGTERM, {"a": ("retrying", 0)}))

    def test_at_a_terminal(self) -> None:
        self.run_conclave("tasks", "add", "q", *"abc")
        worker = "conclave tasks work q --retries 0 --until-empty"
        with Terminal(self.folder, "bash", "", self.endpoints) as terminal:
            (terminal.folder / "job").write_text('echo "has $CONCLAVE_TASK_ID"; until [ -e go ]; do sleep 0.05; done; ! read -r answer < /dev/tty\n')
            terminal.play([f"timeout --foreground 600 {worker} --finish-on-stop -- sh job", "?has a", "^C", "?finishing the running tasks",
                           lambda _: (terminal.folder / "go").touch(), "$", "conclave tasks wait q --timeout 1s", "?1 of 3 done", "$", f"{worker} -j 2 -- sh job", "$",
                           "conclave tasks wait q", "?q: 3 finished, 0 failed", "$"])
            self.assertEqual(terminal.statuses, ["130", "120", "0", "0"])

    def test_show_has_the_end_of_standard_error(self) -> None:
        self.run_conclave("tasks", "add", "q", "bad", "good", "--payload", "720p")
        script = 'conclave checkpoint put half; [ "$CONCLAVE_TASK_ID" = good ] && exit; seq 30000 >&2; printf "1%%\\r2%%\\r\\nstate: done" >&2; exit 3'
        self.drain(script, "--keep-errors", "--retries", 0, status=119)
        self.assertIn("\n".join(map(str, range(1, 30001))), (self.folder / "log").read_text())
        self.assertRegex(self.run_conclave("tasks", "show", "q", "bad"),
                         r"^id: +bad\nstate: +failed, attempt 1\npayload: +720p\ncheckpoint: half\nworker: .*\nerror: +exit status 3\n"
                         r"output:( +\d+\n)+ {12}1%\n {12}2%\n {12}state: done\n$")
        shown = json.loads(self.run_conclave("tasks", "show", "q", "bad", "-w", "json"))
        self.assertEqual((len(shown["output"]), shown["payload"], shown["checkpoint"]), (2048, "NzIwcA==", "aGFsZg=="))
        self.assertRegex(self.run_conclave("tasks", "show", "q", "good"), "state: +done")
        self.assertIn("has no task typo", self.run_conclave("tasks", "show", "q", "typo", status=1))
        self.assertEqual(self.run_conclave("tasks", "list", "q", "--state", "done").splitlines()[1:], ["  good  done"])
        self.assertEqual(list(self.states()), ["bad"])
        self.assertEqual(self.run_conclave("tasks", "remove", "q", "--all"), "removed 1 task\n")
        self.assertEqual(self.output("get", "--prefix", "+tasks/q/output/"), "")

    def test_errors_are_not_stored_without_the_flag_and_stale_ones_are_swept(self) -> None:
        self.run_conclave("tasks", "add", "q", "a")
        self.do("put", "+tasks/q/output/gone", "stale")
        self.drain("echo secret >&2; false", "--retries", 0, status=119)
        self.assertEqual(self.output("get", "--prefix", "+tasks/q/output/"), "")

    def test_no_steering_character_reaches_the_terminal(self) -> None:
        odd = "a" + STEERING[:-1]
        printed = self.run_conclave("tasks", "add", "q", "-0", "--payload", STEERING, data=odd.encode())
        printed += self.run_conclave("tasks", "work", "q", "--until-empty", "--retries", 0, "--keep-errors", "--", "false", status=119)
        for line, status in (("list q", 0), ("list q -w json", 0), (f"show q {odd}", 0), (f"show q {odd} -w json", 0), (f"retry q {odd}x", 1)):
            printed += self.run_conclave("tasks", *line.split(" "), status=status)
        printed += self.run_conclave("status", status=2)
        self.assertEqual(set(printed) & set(STEERING), set(), printed)
        self.assertEqual(list(self.states()), [odd])

    def test_a_worker_that_keeps_failing_exits_if_asked(self) -> None:
        self.run_conclave("tasks", "add", "q", *range(20))
        broken = ("--until-empty", "--retries", 0, "--retry-pause", "1ms", "--", "false")
        self.run_conclave("tasks", "work", "q", "--exit-after-failures", 3, *broken, status=125)
        self.assertEqual(self.queue()["failed"], 3)
        self.run_conclave("tasks", "work", "q", *broken, status=119)
        self.assertIn("20 tasks", self.run_conclave("tasks", "wait", "q", status=1))
        # These have failed before, so they say nothing about this machine.
        self.run_conclave("tasks", "retry", "q", "--all")
        self.run_conclave("tasks", "work", "q", "--exit-after-failures", 3, *broken, status=119)

    def test_a_success_ends_a_row_of_failures(self) -> None:
        self.run_conclave("tasks", "add", "q", *range(1, 13))
        self.drain("[ $((CONCLAVE_TASK_ID % 3)) = 0 ]", "--exit-after-failures", 3, "--retries", 2, "--retry-pause", "1ms", status=119)
        self.assertEqual([self.queue()[field] for field in ("failed", "finished")], [8, 4])

    def test_remove_all_takes_tasks_in_every_state(self) -> None:
        self.run_conclave("tasks", "add", "q", "failed", "retrying", *"abc")
        for retries in 0, 1:
            self.run_conclave("tasks", "work", "q", "--exit-after-failures", 1, "--retries", retries, "--retry-pause", "1h", "--", "false", status=125)
        self.work(HOLD_EACH)
        [command] = self.commands("a")
        self.assertEqual(self.run_conclave("tasks", "remove", "q", "--all"), "removed 5 tasks\n")
        self.until("the command's end", lambda: not command.exists())
        self.assertEqual((self.states(), self.queue()["finished"], list(self.folder.glob("[bc].pid"))), ({}, 0, []))


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"


class FewOperations(TasksRig):
    def test_a_store_that_allows_just_enough_for_the_tasks_gets_them(self) -> None:
        self.endpoints = f"127.0.0.1:{self.port()}"
        self.start(BIN / "conclaved", "--listen-client-urls", f"http://{self.endpoints}", "--listen-peer-urls",
                   f"http://127.0.0.1:{self.port()}", "--max-txn-ops", 64)
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        self.assertEqual(self.run_conclave("tasks", "add", "q", *range(20), "--payload", "p"), "added 20 tasks to q\n")
