"""How long a command and its last processes may take to end."""
import json
import pathlib
import re
import socket
import subprocess
import tempfile

from rig import BIN, Rig

LINGER_S = 10  # when a job's last processes are named
# Ignores SIGTERM, and ends only when the test lets it.
STUBBORN = "trap 'touch told' TERM; touch runs; until [ -e go ]; do sleep 0.1; done; touch clean"


class Ending(Rig):
    def setUp(self) -> None:
        super().setUp()
        (self.store,) = self.start_store(BIN / "conclaved").values()

    def appears(self, name: str) -> None:
        self.until(name, (self.folder / name).exists)
        (self.folder / name).unlink()

    def stubborn(self, *words: object) -> subprocess.Popen[bytes]:
        process = self.conclave(*words, "--", "flock", "--no-fork", "alive", "sh", "-c", STUBBORN)
        self.appears("runs")
        return process

    def is_gone(self) -> bool:
        return self.start("/usr/bin/flock", "--nonblock", "alive", "true").wait() == 0

    def test_the_tail_of_a_job_finishes_before_the_release(self) -> None:
        for verb, status in ("once a --every 1d", 0), ("lock b", 3), ("semaphore c --limit 1", 0), ("elect d v", 0):
            job = self.conclave(*verb.split(), "--", "bash", "-c", f"echo {verb} > >(sleep 0.6; cat > dump); exit {status}")
            self.assertEqual(job.wait(), status, self.recent())
            self.assertEqual((self.folder / "dump").read_text(), verb + "\n")
        self.assertNotIn("terminated", self.recent() + self.output("once", "--list"))

    def test_a_long_tail_is_named_and_keeps_the_turn(self) -> None:
        self.do("tasks", "add", "uploads", "one")
        verbs = "once a --every 1d", "lock b", "semaphore c --limit 1", "tasks work uploads --until-empty"
        script = "(until [ -e go ]; do sleep 0.1; done; echo sent >> uploads) &"
        jobs = [self.conclave(*verb.split(), "--", "sh", "-c", script) for verb in verbs]
        self.until("the names", lambda: (self.folder / "log").read_text().count("waiting for its processes") == len(verbs))
        self.assertEqual(self.conclave("lock", "b", "--timeout", 0, "--", "true").wait(), 120)
        (self.folder / "go").touch()
        self.assertEqual([job.wait(60) for job in jobs], [0] * len(verbs), self.recent())
        self.assertEqual((self.folder / "uploads").read_text(), "sent\n" * len(verbs))

    def test_another_job_is_no_retry_and_no_fallback(self) -> None:
        for name, first, status, second in (("a", "1d --standby -- false", 1, "1d --standby"), ("b", "1d -- true", 0, "1h -q")):
            self.assertEqual(self.conclave("once", name, "--every", *first.split()).wait(), status)
            self.assertEqual(self.conclave("once", name, "--every", *second.split(), "--", "touch", "other").wait(), 1)
        self.assertEqual(self.recent().count("give each job its own name"), 2)
        self.assertFalse((self.folder / "other").exists())

    def test_a_run_whose_tail_is_terminated_has_failed(self) -> None:
        script = self.agent("dirmngr") + self.agent("ssh", words="-W db:22 bastion") + "sleep 600 &"
        self.assertEqual(self.conclave("once", "backup", "--every", "1d", "--max-runtime", "5s", "--", "bash", "-c", script).wait(), 124)
        self.assertRegex(self.output("once", "--list"), r"failed \(124\) .* were terminated: .*\d+ \(sleep\)")
        (run,) = json.loads(self.output("once", "--list", "-w", "json"))["jobs"][0]["runs"]
        self.assertEqual(sorted(re.findall(r"\((.*?)\)", run["terminated"])), ["sleep", "ssh"])
        self.assertEqual(self.conclave("status").wait(), 2)

    def with_tail(self, *words: object) -> subprocess.Popen[bytes]:
        """Starts a job that has exited, and whose last process answers SIGTERM with status 0."""
        tail = 'trap "exit 0" TERM; while kill -0 $1; do sleep 0.1; done; sleep 1; touch lingers; while :; do sleep 0.1; done'
        job = self.conclave(*words, "--", "sh", "-c", f"sh -c '{tail}' tail $$ &")
        self.appears("lingers")
        return job

    def test_a_stop_during_the_tail_is_no_success(self) -> None:
        for verb in "once a --every 1d", "lock b", "semaphore c --limit 1":
            job = self.with_tail(*verb.split())
            job.terminate()
            self.assertEqual(job.wait(60), -15, verb)

    def test_an_outage_during_the_tail_is_no_success(self) -> None:
        job = self.with_tail("lock", "a", "--ttl", 5)
        self.store.kill()
        self.assertEqual(job.wait(60), 121)

    def test_a_job_that_was_stopped_is_not_done(self) -> None:
        def stop(verb: str, first_step: str = "true") -> int:
            script = f"trap 'exit 0' TERM; {first_step}; touch runs; while :; do sleep 0.1; done"
            job = self.conclave(*verb.split(), "--", "sh", "-c", script)
            self.appears("runs")
            job.terminate()
            return job.wait(60)
        self.assertEqual(stop("lock a"), 0)
        self.assertEqual(stop("once b --every 1d"), -15)
        self.assertIn("failed (143)", self.output("once", "--list"))
        for name, flags in ("plain", ""), ("durable", "--durable"):
            verb = f"semaphore {name} --limit 1 --failure-budget 1 --id job --timeout 1m {flags}"
            self.assertEqual(stop(verb, f"{BIN}/conclave checkpoint put half"), -15)
            self.assertEqual(self.output(*verb.split(), "--", BIN / "conclave", "checkpoint", "get").strip(), "half")

    def test_a_period_that_is_skipped_fails_on_one_machine(self) -> None:
        self.stubborn("once", "a", "--every", "1s")
        self.until("a skipped period", lambda: self.conclave("once", "a", "--every", "1s", "--", "true").wait() == 120)
        (self.folder / "go").touch()

    def test_a_daemon_outlives_its_rollout(self) -> None:
        self.do("rollout", "start", "plan", "--version", "v1")
        self.do("rollout", "run", "plan", "--state-dir", "state", "--", "sh", "-c", f'flock alive sh -c "{STUBBORN}" &')
        self.assertFalse((self.folder / "told").exists())
        (self.folder / "go").touch()
        self.appears("clean")

    def agent(self, name: str, title: str = "", words: str = "") -> str:
        """A shell line that leaves a process of that name behind. The file `ended` then shows that it got SIGTERM."""
        own = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        (own / name).symlink_to("/bin/bash")
        (own / "script").write_text(f"trap 'echo {name} >> ended; trap - TERM; kill $$' TERM; mkfifo {own}/up; "
                                    f"while :; do read -t 0.1 <> {own}/up; done")
        return f"(exec -a '{title or name}' {own / name} {own}/script {words}) & until [ -e {own}/up ]; do sleep 0.1; done; "

    def test_agents_are_terminated_without_a_wait_or_an_alarm(self) -> None:
        agents = self.agent("gpg-agent") + self.agent("ssh-agent") + self.agent("ssh", "ssh: /tmp/control [mux]")
        agents += self.agent("ssh", words="-W db:22 bastion")
        self.do("once", "backup", "--every", "1d", "--", "bash", "-c", agents + "touch began")
        self.assertEqual(sorted((self.folder / "ended").read_text().split()), ["gpg-agent", "ssh", "ssh", "ssh-agent"])
        self.assertLess((self.folder / "ended").stat().st_mtime - (self.folder / "began").stat().st_mtime, LINGER_S - 1)
        self.assertNotIn("terminated", self.recent() + self.output("once", "--list") + self.output("status"))

    def test_an_agent_stays_for_as_long_as_a_tail_works(self) -> None:
        self.do("once", "mail", "--every", "1d", "--", "bash", "-c", self.agent("gpg-agent") + "(sleep 1; [ -e ended ] || touch sent) &")
        self.assertLess((self.folder / "ended").stat().st_mtime - (self.folder / "sent").stat().st_mtime, LINGER_S - 2)
        self.assertNotIn("terminated", self.recent() + self.output("once", "--list"))

    def test_an_ssh_connection_stays_for_as_long_as_another_job_uses_it(self) -> None:
        listener, client = (self.enterContext(socket.socket(socket.AF_UNIX)) for _ in range(2))
        listener.bind(f"{self.folder}/control.Xk3")
        listener.listen()
        client.connect(listener.getsockname())
        with listener.accept()[0]:
            job = self.conclave("lock", "a", "--", "bash", "-c", self.agent("ssh", f"ssh: {self.folder}/control [mux]") + "touch ran")
            self.appears("ran")
            self.assertRaises(subprocess.TimeoutExpired, job.wait, 1)
        self.assertEqual(job.wait(), 0)
        self.assertNotIn("terminated", self.recent())

    def test_a_tail_that_somebody_else_kills_is_reported(self) -> None:
        tail = "while kill -0 $1; do sleep 0.1; done; sleep 3; kill -9 $$"
        self.assertEqual(self.conclave("once", "backup", "--every", "1d", "--", "sh", "-c", f"sh -c '{tail}' tail $$ &").wait(), 124)
        self.assertIn("were terminated", self.output("once", "--list"))

    def test_a_signal_during_the_tail_ends_the_run_but_repeats_no_upgrade(self) -> None:
        tail = "while kill -0 $1; do sleep 0.1; done; sleep 2; touch lingers; until [ -e go ]; do sleep 0.1; done"
        for plan, flags, status in (("checked", ("--until", "test -e healthy"), -15), ("plain", ("--drain=false",), 0),
                                    ("drained", ("--drain-host", "127.0.0.1", "--drain-time", "0"), -15)):
            self.do("rollout", "start", plan, "--version", "v1")
            words = ("rollout", "run", plan, "--state-dir", "state", *flags, "--", "sh", "-c", f"echo ran >> {plan}; sh -c '{tail}' tail $$ &")
            run = self.conclave(*words)
            self.appears("lingers")
            run.terminate()
            self.assertEqual(run.wait(60), status)
            (self.folder / "healthy").touch()
            self.do(*words)
            self.assertEqual((self.folder / plan).read_text(), "ran\n")
        (self.folder / "go").touch()

    def test_a_hand_over_waits_for_kill_after(self) -> None:
        self.stubborn("elect", "db", "old", "--kill-after", "1h")
        successor = self.conclave("elect", "db", "new", "--", "test", "-e", "clean")
        self.until("two candidates", lambda: "new" in self.output("elect", "db", "--list"))
        self.conclave("elect", "db", "--step-down")
        self.appears("told")
        self.assertRaises(subprocess.TimeoutExpired, successor.wait, 3)
        (self.folder / "go").touch()
        self.assertEqual(successor.wait(60), 0, self.recent())

    def test_kill_after_follows_a_forwarded_signal(self) -> None:
        holder = self.stubborn("lock", "a", "--kill-after", "100ms")
        holder.terminate()
        self.assertEqual(holder.wait(60), -9)

    def test_kill_after_ends_with_the_lease(self) -> None:
        holder = self.stubborn("lock", "a", "--ttl", 5, "--kill-after", "1h")
        self.store.kill()
        self.assertEqual(holder.wait(60), 121)
        self.assertTrue(self.is_gone())

    def test_kill_after_ends_with_conclave(self) -> None:
        for verb in "lock a", "elect b v --stay":
            self.stubborn(*verb.split(), "--ttl", "1h", "--kill-after", "1h").kill()
            self.until("the command's end", self.is_gone)

    def test_kill_after_needs_a_time_and_a_command(self) -> None:
        for flags in "--kill-after 0 -- true", "--kill-after 5":
            self.assertEqual(self.conclave("lock", "a", *flags.split()).wait(60), 123)
