"""What a host of a rollout does about old state files, its instances and its recheck."""
import os
import pty
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path
from unittest import mock

from rig import PEERS, Process
from rollout_test import BLOCK, CONCLAVE, NOTE, Fleet

SNAPSHOT = f"{NOTE}; cp -r a snapshot"
DRAIN = ("--drain-host", "10.0.0.7", "--drain-time", "100ms", "--settle", "0")


class OnConclaved(Fleet):
    def roll_back(self) -> None:
        shutil.rmtree(self.folder / "a")
        shutil.copytree(self.folder / "snapshot", self.folder / "a")

    def announce(self, name: str, status: str = "up", host: str = "10.0.0.7") -> None:
        self.do("put", f"+svc/{name}/instance", f"address={host}:80\nstatus={status}\n")

    def overrides(self) -> dict[str, str]:
        keys = self.output("get", "--prefix", "+svc/", "--keys-only").split()
        return {key[5:-9]: self.output("get", key, "--print-value-only") for key in keys if key.endswith("/override")}

    def drained(self) -> list[str]:
        return [name for name, value in self.overrides().items() if "status=draining" in value.splitlines()]

    def test_an_old_state_file_is_void_whatever_has_happened_since(self) -> None:
        self.order("start", "--version", "v1", "--failure-budget", 9)
        self.ends(self.host("a", f"{SNAPSHOT}; false"), 1)
        for order, status in (((), 1), (("start", "--version", "v2"), 120), (("delete",), 1)):
            if order:
                self.order("pause")
                self.order(*order)
            self.roll_back()
            self.ends(self.host("a", NOTE, "--timeout", 0), status)
        self.order("status", status=1)
        self.assertEqual(self.lines(), ["a v1"])

    def test_an_old_state_file_is_void_in_a_standing_plan(self) -> None:
        self.order("start")
        self.ends(self.host("a", SNAPSHOT))
        self.roll_back()
        self.ends(self.host("a", NOTE, "--resume"))
        self.assertEqual((self.hosts(), self.obstacles(), self.lines()), ({}, [], ["a "]))

    def test_an_interrupted_host_does_not_begin_a_withdrawn_version_again(self) -> None:
        self.order("start", "--version", "bad")
        host = self.host("a", BLOCK)
        self.until("its start", self.lines)
        host.terminate()
        self.ends(host, -15)
        self.order("start", "--version", "good")
        self.ends(self.host("a"))
        self.assertEqual(self.lines(), ["a bad", "a good"])

    def test_a_host_that_is_done_runs_again_after_a_retry_or_on_a_new_machine(self) -> None:
        self.order("start", "--version", "v1")
        self.ends(self.host("a"))
        self.order("retry", "a")
        self.ends(self.host("a"))
        # As if that run had been on an installation with another /etc/machine-id.
        record = subprocess.check_output([CONCLAVE, "--endpoints", self.endpoints, "get", "+rollout/up/r/a",
                                          "--print-value-only"], text=True)[:-1]
        self.do("put", "+rollout/up/r/a", re.sub("machine=.*", "machine=a-1234abcd-0123456789abcdef", record))
        for _ in range(2):
            self.ends(self.host("a", NOTE, "--state-dir", "new"))
        self.assertIn("a was done, but runs again as a new machine", self.recent())
        self.assertEqual((self.hosts(), self.lines()), ({"a": "done"}, ["a v1"] * 3))

    def test_a_fresh_state_directory_makes_a_new_machine_only_without_a_machine_id(self) -> None:
        machine_id = Path("/etc/machine-id")
        has_id = machine_id.exists() and len(machine_id.read_text()) >= 32
        self.order("start", "--version", "v1")
        for directory in ("first", "second", "third"):
            self.ends(self.host("a", NOTE, "--state-dir", directory))
        self.assertEqual(self.lines(), ["a v1"] * (1 if has_id else 3))
        self.assertIn("run: conclave rollout retry up a" if has_id else "its --state-dir is new", self.recent())

    def test_instances_stay_drained_across_a_reboot_until_they_are_up(self) -> None:
        for name in ("web/a", "api/a", "old/a"):
            self.announce(name)
        self.announce("web/b", host="10.0.0.8")
        self.do("override", "api", "a", "--weight", 5)
        self.do("override", "old", "a", "--status", "down", "--reason", "broken")
        before = self.overrides()
        self.order("start", "--version", "v1")
        line = f"{CONCLAVE} discover web > seen"
        self.ends(self.host("a", line, "--reboot", *DRAIN))
        self.assertEqual([each.split()[2] for each in self.lines("seen")], ["draining", "up"])
        self.assertEqual(self.drained(), ["api/a", "web/a"])
        self.announce("web/a", "starting")
        self.announce("old/a", "down")
        self.boot("a")
        booted = self.host("a", line, "--resume")
        self.until("its wait", lambda: "web/a reports itself up" in self.recent())
        self.assertEqual((self.hosts(), self.drained()), ({"a": "running"}, ["api/a", "web/a"]))
        self.announce("web/a")
        self.ends(booted)
        self.assertEqual((self.hosts(), self.overrides()), ({"a": "done"}, before))

    def test_an_instance_may_return_from_a_reboot_under_a_new_id(self) -> None:
        self.announce("web/old")
        self.order("start", "--version", "v1")
        self.ends(self.host("a", NOTE, "--reboot", *DRAIN))
        self.boot("a")
        self.do("del", "+svc/web/old/instance")
        self.announce("web/new", "starting")
        booted = self.host("a", NOTE, "--resume")
        self.until("its wait", lambda: "web/old reports itself up" in self.recent())
        self.assertEqual((self.hosts(), self.drained()), ({"a": "running"}, ["web/new", "web/old"]))
        self.do("del", "+svc/web/new/instance")
        self.announce("web/newer")
        self.ends(booted)
        self.assertEqual((self.hosts(), self.overrides()), ({"a": "done"}, {}))

    def test_a_failed_host_stays_drained_and_an_untouched_host_does_not(self) -> None:
        self.announce("web/a")
        self.order("start", "--version", "v1", "--failure-budget", 9)
        waiting = self.host("a", NOTE, *DRAIN, "--drain-time", "1h")
        self.until("the drain", self.drained)
        waiting.terminate()
        self.ends(waiting, -15)
        self.assertEqual(self.overrides(), {})
        for status, drained in ((75, []), (3, ["web/a"]), (75, ["web/a"]), (0, [])):
            self.ends(self.host("a", f"exit {status}", *DRAIN), status)
            self.assertEqual(self.drained(), drained)
            if status == 3:
                self.order("retry", "a")

    def test_the_next_run_undoes_the_drain_of_a_command_that_never_began(self) -> None:
        self.announce("web/a")
        self.order("start", "--version", "v1")
        waiting = self.host("a", NOTE, *DRAIN, "--drain-time", "1h")
        self.until("the drain", lambda: self.drained() and "may_undo" in next(self.folder.glob("a/*.run")).read_text())
        waiting.kill()
        self.order("abort")
        self.ends(self.host("a", NOTE, *DRAIN), 1)
        self.assertEqual((self.overrides(), self.lines()), ({}, []))

    def test_status_names_the_step_for_an_instance_that_is_gone_for_good(self) -> None:
        def status() -> str:
            return subprocess.run([CONCLAVE, "--endpoints", self.endpoints, "status"], capture_output=True, text=True).stdout

        self.announce("web/crashed")
        self.announce("web/a")
        self.order("start", "--version", "v1", "--deadline", "5s")
        crash = f"{CONCLAVE} --endpoints {self.endpoints} del +svc/web/crashed/instance"
        self.ends(self.host("a", crash, *DRAIN), 1)
        self.assertIn("conclave override web crashed --clear", " ".join(status().split()))
        self.do("override", "web", "crashed", "--clear")
        self.assertNotIn("gone for good", " ".join(status().split()))
        self.order("retry", "a")
        self.order("forgive")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual((self.hosts(), self.overrides()), ({"a": "done"}, {}))

    def test_a_host_does_not_begin_after_a_stop_during_its_drain_time(self) -> None:
        self.announce("web/a")
        for number, (stop, status) in enumerate(((("abort",), 1), (("pause",), 120), (("hold", "a"), 120))):
            self.order("start", "--version", f"v{number}")
            host = self.host("a", NOTE, *DRAIN, "--drain-time", "4s", "--timeout", "1s")
            self.until("the drain", self.drained)
            host.send_signal(signal.SIGSTOP)
            self.order(*stop)
            host.send_signal(signal.SIGCONT)
            self.ends(host, status)
            self.assertEqual((self.overrides(), self.lines()), ({}, []))
            self.order("delete")

    def test_an_instance_that_registers_during_the_upgrade_is_drained(self) -> None:
        self.announce("web/a", "down")
        self.order("start", "--version", "v1")
        host = self.host("a", BLOCK, *DRAIN)
        self.until("its start", self.lines)
        self.announce("web/b", host="10.0.0.8")
        self.announce("web/a", "starting")
        self.announce("smoke/a")
        self.until("the drain", lambda: self.drained() == ["smoke/a", "web/a"])
        self.do("del", "+svc/smoke/a/instance")
        (self.folder / "go").touch()
        self.ends(host)
        self.assertEqual(self.overrides(), {})

    def test_a_checked_success_ends_the_drains_of_earlier_runs_only(self) -> None:
        def other(name: str, line: str) -> Process:
            self.do("rollout", "start", name, "--version", "v1")
            return self.conclave("rollout", "run", name, "--id", "former", "--state-dir", name, *DRAIN, "--", "sh", "-c",
                                 line)

        self.announce("web/a")
        self.ends(other("deleted", "false"), 1)
        self.do("rollout", "delete", "deleted")
        self.order("start")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertIn("web/a stays out of service, because former has drained it", self.recent())
        running = other("running", "touch began; until [ -e go ]; do sleep 0.1; done")
        self.until("its start", (self.folder / "began").exists)
        self.ends(self.host("a", NOTE, *DRAIN, "--until", "true"))
        self.assertEqual(self.drained(), ["web/a"])
        self.assertNotIn("back in service", self.recent())
        (self.folder / "go").touch()
        self.ends(running)
        self.assertEqual(self.overrides(), {})

    def test_a_run_goes_on_although_the_host_name_changes_at_boot(self) -> None:
        def run_as(name: str, *flags: str) -> Process:
            return self.start(shutil.which("unshare"), "-ru", "sh", "-c", 'hostname "$0" && exec "$@"', name, CONCLAVE, "--endpoints",
                              self.endpoints, "rollout", "run", "up", "--state-dir", "a", "--boot-id-file", "a.boot",
                              "--reboot", "--timeout", 0, *flags, "--", "sh", "-c", NOTE)

        if subprocess.run(["unshare", "-ru", "true"]).returncode != 0:
            self.skipTest("no namespaces may be made here")
        self.boot("a")
        for version, later_name, flags in (("v1", "web1.example.com", ()), ("v2", "other", ("--id", "web1"))):
            self.order("start", "--version", version)
            self.ends(run_as("web1"))
            self.boot("a")
            if flags:
                self.ends(run_as(later_name), 120)
                self.assertIn("run this line once with --id web1", self.recent())
            self.ends(run_as(later_name, *flags))
            self.assertEqual(self.hosts()["web1"], "done")
        self.assertEqual(self.lines(), ["web1 v1", "web1 v2"])

    def test_timers_leave_no_lease_behind(self) -> None:
        self.order("start", "--version", "v1", "--deadline", "1h", "--soak", "2h", "--waves", "3,4")
        for name in "abc":
            self.ends(self.host(name))
        self.assertIn("found 1 lease", self.output("lease", "list"))

    def test_sigusr1_reaches_the_command_and_not_its_children(self) -> None:
        self.order("start", "--version", "v1")
        host = self.host("a", f"trap 'echo signal >> ran; touch go' USR1; ({BLOCK}; echo child >> ran) & wait; wait")
        self.until("its start", self.lines)
        host.send_signal(signal.SIGUSR1)
        self.ends(host)
        self.assertEqual(self.lines(), ["a v1", "signal", "child"])

    def test_the_entry_of_an_election_is_not_drained(self) -> None:
        self.conclave("elect", "db", "10.0.0.7:5432", "--register", "db", "--stay")
        self.until("a leader", lambda: self.output("get", "--prefix", "+svc/db/leader/"))
        self.order("start", "--version", "v1")
        self.ends(self.host("a", "false", *DRAIN), 1)
        self.assertIn("db is not drained, because this machine leads", self.recent())
        self.assertNotIn("db/leader", self.overrides())

    def test_a_wiped_store_gets_the_drain_back_before_the_instances(self) -> None:
        for name in ("web/a", "api/a"):
            self.announce(name)
        self.order("start", "--version", "v1")
        host = self.host("a", BLOCK, *DRAIN)
        self.until("its start", self.lines)
        self.stop_store()
        shutil.rmtree(next(self.folder.glob("m[0-9]*")))
        self.restart_store()
        self.until("the drain", lambda: self.drained() == ["api/a", "web/a"])
        self.do("override", "api", "a", "--clear")
        (self.folder / "go").touch()
        self.until("its wait", lambda: "web/a reports itself up" in self.recent())
        self.assertEqual(self.drained(), ["web/a"])
        self.announce("web/a")
        self.ends(host)
        self.assertEqual((self.hosts(), self.overrides()), ({"a": "done"}, {}))

    def test_the_deadline_bounds_the_wait_for_an_instance(self) -> None:
        self.announce("web/a")
        self.order("start", "--version", "v1", "--deadline", "1s")
        crash = f"{CONCLAVE} put +svc/web/a/instance 'address=10.0.0.7:80\nstatus=down'"
        self.ends(self.host("a", crash, *DRAIN), 1)
        self.assertIn("web/a was not up at the deadline", self.recent())
        self.assertEqual((self.hosts(), self.drained()), ({"a": "failed"}, ["web/a"]))
        self.do("override", "--host", "10.0.0.7", "--clear")
        self.assertEqual(self.overrides(), {})

    def test_a_recheck_is_done_by_the_same_process_or_by_the_next_run(self) -> None:
        terms = ("--fleet", 2, "--waves", "1,100%", "--recheck")
        check = ("--until", "echo $CONCLAVE_ROLLOUT_VERSION >> checked; test ! -e sick")
        self.order("start", "--version", "v1", *terms, "--soak", "1s")
        self.ends(self.host("a", NOTE, *check))
        self.ends(self.host("b", NOTE, *check))
        self.assertEqual(self.lines("checked"), ["v1"] * 3)

        self.order("start", "--version", "v2", *terms, "--soak", "1h")
        self.ends(self.host("a", NOTE, *check, "--timeout", 0))
        self.order("set", "--soak", "1s")
        self.until("the end of the soak", lambda: self.obstacles() == ["rechecking"])
        (self.folder / "sick").touch()
        self.ends(self.host("a", NOTE, *check), 1)
        self.ends(self.host("a", NOTE, *check), 1)
        self.assertEqual((self.hosts(), self.obstacles()), ({"a": "failed", "b": "due"}, ["stopped"]))
        self.assertEqual(self.lines(), ["a v1", "b v1", "a v2"])


class Output(Fleet):
    def setUp(self) -> None:
        super().setUp()
        self.order("start", "--version", "v1", "--limit", 9, "--failure-budget", 9)

    def outputs(self) -> dict[str, str]:
        return {host["id"]: host["output"] for host in self.state()["hosts"]}

    def run_with(self, line: str, stdout: int, stderr: int) -> subprocess.CompletedProcess[bytes]:
        words = CONCLAVE, "--endpoints", self.endpoints, "rollout", "run", "up", "--id", "a", "--state-dir", "a", "--drain=false"
        return subprocess.run([*words, "--", "sh", "-c", line], cwd=self.folder, stdout=stdout, stderr=stderr, timeout=120)

    def test_a_shells_trace_stays_on_its_host(self) -> None:
        self.ends(self.host("a", "set -x; true -u deploy:SECRET $(seq 2000) SECRET; echo refused; true SECRET; exit 9"), 9)
        self.assertEqual(self.outputs()["a"], "refused\n")
        self.assertIn(b"SECRET", (self.folder / "log").read_bytes())

    def test_status_shows_the_end_of_a_failed_scripts_output_until_the_retry(self) -> None:
        self.ends(self.host("a", r"seq 100000; printf 'E: \033[2J\377\nfailed   b\n' >&2; echo last; exit 100"), 100)
        self.ends(self.host("b", "echo crashed; kill -KILL $$"), -signal.SIGKILL)
        self.ends(self.host("c", "echo fine"))
        outputs = self.outputs()
        self.assertTrue(outputs["a"].endswith("100000\nE: \x1b[2J\ufffd\nfailed   b\nlast\n"), outputs["a"])
        self.assertEqual((len(outputs["a"].encode()), outputs["b"], outputs["c"]), (2048, "crashed\n", ""))
        self.assertIn("\n            E: ?[2J\ufffd\n            failed   b\n", self.order("status"))
        self.assertIn(b"\n1\n2\n3\n", (self.folder / "log").read_bytes())
        for host in "ab":
            self.order("retry", host)
        self.assertEqual(set(self.outputs().values()), {""})

    def test_separate_streams_stay_apart(self) -> None:
        done = self.run_with("echo out; echo error >&2; false", subprocess.PIPE, subprocess.PIPE)
        self.assertEqual((done.stdout, done.stderr.count(b"error\n"), self.outputs()), (b"out\n", 1, {"a": "error\n"}))

    def test_any_user_that_the_script_becomes_may_open_its_standard_error(self) -> None:
        self.ends(self.host("a", "stat -L -c %A /dev/stderr > ran"))
        self.assertEqual(self.lines(), ["prw--w--w-"])

    def test_a_script_keeps_its_terminal(self) -> None:
        ends = pty.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        self.assertEqual(self.run_with("test -t 1 && test -t 2", ends[1], ends[1]).returncode, 0)

    def test_a_daemon_can_write_after_conclave_has_ended_or_was_killed(self) -> None:
        daemon = "setsid sh -c 'until [ -e $0.go ]; do sleep 0.1; done; echo $0 lives >&2' $CONCLAVE_ROLLOUT_HOST &"
        self.ends(self.host("a", daemon, "--leave-running"))
        killed = self.host("b", f"trap '' TERM; {daemon} {NOTE}; wait", "--leave-running")
        self.until("the script", self.lines)
        killed.kill()
        killed.wait()
        for host in "ba":
            (self.folder / f"{host}.go").touch()
            self.until("the daemon's line", lambda host=host: f"{host} lives" in self.recent())

    def test_a_script_can_report_a_warning(self) -> None:
        self.ends(self.host("a", 'echo "warning its disk is nearly full" >> "$CONCLAVE_REPORT"'))
        self.assertEqual(self.state()["warnings"], [{"host": "a", "text": "its disk is nearly full"}])


class Surroundings(Fleet):
    def test_a_host_that_lacks_its_own_time_zone_does_not_take_it_for_utc(self) -> None:
        hour = time.gmtime().tm_hour
        self.order("start", "--window", f"daily {hour:02}:00-{(hour + 2) % 24:02}:00 local")
        missing = "US/Eastern", ":US/Eastern", "Etc/GMT+10", "/usr/share/nowhere/Berlin"
        for zone in (*missing, "", "UTC", "Etc/UTC", "UTC0", "GMT"):
            with mock.patch.dict(os.environ, TZ=zone, TZDIR=str(self.folder / "no-zones")):
                self.ends(self.host("a", NOTE, "--timeout", 0), int(zone in missing))
            if zone in missing:
                self.assertIn(f"knows no time zone {zone} ", self.recent())
        self.assertEqual(len(self.lines()), 5)

    def test_a_permit_from_a_backup_is_a_problem_until_its_host_has_run(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 2)
        self.do("put", "+svc/web/a/instance", "address=10.0.0.7:80\n")
        drain = "--drain-host", "10.0.0.7", "--drain-time", 0
        self.ends(self.host("a", f"{NOTE}; {CONCLAVE} --endpoints {self.endpoints} snapshot save backup", *drain))
        self.stop_store()
        [data] = self.folder.glob("m[0-9]*")
        shutil.rmtree(data)
        self.do("snapshot", "restore", "backup", "--data-dir", data)
        self.restart_store()
        for _ in "before the operator resumes", "afterwards":
            self.log.truncate(0)
            self.assertEqual(self.conclave("status").wait(), 2)
            self.assertIn("a has a permit from before a restore", self.recent())
            self.order("resume")
        self.ends(self.host("a", NOTE, *drain))
        self.assertEqual((self.output("discover", "web", "-w", "addr"), self.lines()), ("10.0.0.7:80\n", ["a v1"]))
        self.assertNotIn("before a restore", self.output("status"))


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
