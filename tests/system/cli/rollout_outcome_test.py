"""How a host's run ends, and what an operator sees of it."""
import os
import socket
import time
from unittest import mock

from rollout_drains_test import NEEDRESTART_VERDICTS
from rollout_election_test import Candidates
from rollout_test import BLOCK, CONCLAVE, NOTE


class Outcomes(Candidates):
    def setUp(self) -> None:
        super().setUp()
        stubs = self.folder / "stubs"
        stubs.mkdir()
        for name, line in {"systemctl": 'case $1 in reboot) touch rebooted; ! [ -e refuses ];; *) cat "$1";; esac', "busctl": "true",
                           "zypper": "false", "dnf": "cat dnf", "needrestart": 'echo "$*" > asked_with; echo $PATH > path; cat verdict; ! [ -e slow ] || exit 124',
                           "find": "cat changed_packages",
                           "grep": 'case $2 in reboot-required) exit 1;; esac; exec /bin/grep "$@"'}.items():
            (stubs / name).write_text(f"#!/bin/sh\n{line}\n")
            (stubs / name).chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{stubs}:{os.environ['PATH']}"))
        self.order("start", "--version", "v1", "--failure-budget", 9, "--limit", 9)

    def test_a_boot_does_not_undo_a_failure_unless_the_shutdown_has_caused_that(self) -> None:
        for host, system, outcome in ("a", "running", "failed"), ("b", "stopping", "done"):
            (self.folder / "is-system-running").write_text(system)
            self.ends(self.host(host, "exit 100", "--reboot"), 100)
            self.boot(host)
            self.host(host, "exit 100", "--reboot").wait()
            self.assertEqual(self.hosts()[host], outcome)
        self.order("start", "--version", "v2")
        self.ends(self.host("a"))
        self.assertEqual(self.lines(), ["a v2"])

    def test_conclave_reboots_if_the_system_cannot_tell_but_not_during_an_update(self) -> None:
        (self.folder / "is-active").write_text("activating\n")
        host = self.host("a", NOTE, "--reboot-if-needed")
        self.until("the wait", lambda: "its reboot waits" in self.order("status"))
        self.assertFalse((self.folder / "rebooted").exists())
        (self.folder / "is-active").unlink()
        self.ends(host)
        self.assertTrue((self.folder / "rebooted").exists())
        self.assertEqual(self.state()["hosts"][0]["activity"], "rebooting")
        self.boot("a")
        self.ends(self.host("a", NOTE, "--reboot-if-needed"))
        self.assertEqual((self.hosts(), self.lines()), ({"a": "done"}, ["a v1"]))

    def test_a_reboot_that_is_not_needed_or_follows_a_failure_is_left_out(self) -> None:
        if os.path.exists("/run/reboot-required"):
            self.skipTest("this machine needs a reboot")
        self.ends(self.host("a", "exit 100", "--reboot-if-needed"), 100)
        (self.folder / "dnf").write_text("Reboot should not be necessary.\n")
        self.ends(self.host("b", NOTE, "--reboot-if-needed"))
        self.assertEqual(self.hosts(), {"a": "failed", "b": "done"})
        self.assertFalse((self.folder / "rebooted").exists())

    def reboots_after(self, host: str, verdict: str) -> bool:
        if os.path.exists("/run/reboot-required"):
            self.skipTest("this machine needs a reboot")
        (self.folder / "verdict").write_text("".join(f"NEEDRESTART-{line}\n" for line in verdict.split(",")))
        (self.folder / "rebooted").unlink(missing_ok=True)
        self.ends(self.host(host, NOTE, "--reboot-if-needed"))
        self.assertEqual(self.lines("asked_with"), ["-b -r l"])
        return (self.folder / "rebooted").exists()

    def test_needrestart_decides_whether_to_reboot(self) -> None:
        for number, (verdict, reboots) in enumerate(NEEDRESTART_VERDICTS.items()):
            self.assertEqual(self.reboots_after(f"h{number}", verdict), reboots, verdict)
        self.assertTrue(self.reboots_after("unknown", "KSTA: 0"))
        self.assertIn(":/usr/sbin:/sbin", self.lines("path")[0][-16:])
        (self.folder / "slow").touch()
        self.assertTrue(self.reboots_after("unfinished", "KSTA: 1"))

    def test_a_verdict_that_no_reboot_cures_causes_no_loop(self) -> None:
        self.assertTrue(self.reboots_after("a", "KSTA: 3"))
        self.boot("a")
        for _ in range(2):
            self.assertFalse(self.reboots_after("a", "KSTA: 3"))
        self.order("abort")
        self.order("start")
        self.assertFalse(self.reboots_after("a", "KSTA: 3"))
        (self.folder / "changed_packages").write_text("/var/lib/dpkg/info\n")
        self.assertTrue(self.reboots_after("a", "KSTA: 3"))

    def test_a_host_whose_boot_id_never_changes_is_rebooted_only_twice(self) -> None:
        for reboots in True, True, False:
            (self.folder / "rebooted").unlink(missing_ok=True)
            self.ends(self.host("a", NOTE, "--reboot-if-needed"))
            self.assertEqual((self.folder / "rebooted").exists(), reboots)
        self.assertEqual(self.lines(), ["a v1"])

    def test_a_refused_reboot_is_a_failure(self) -> None:
        (self.folder / "refuses").touch()
        self.ends(self.host("a", NOTE, "--reboot-if-needed"), 1)
        self.assertEqual(self.hosts(), {"a": "failed"})

    def test_an_overdue_reboot_of_a_standing_plan_waits_for_an_upgrades_check(self) -> None:
        (self.folder / "is-active").write_text("activating\n")
        self.boot("a")
        self.do("rollout", "start", "patches", "--deadline", "1s")
        patch = self.conclave("rollout", "run", "patches", "--id", "a", "--state-dir", "a", "--boot-id-file", "a.boot",
                              "--reboot-if-needed", "--", "true")
        self.until("the wait", lambda: "its reboot waits" in self.ask("rollout", "status", "patches").stdout)
        upgrade = self.host("a", NOTE, "--until", "test -e healthy")
        self.until("the reason", lambda: "permit of the rollout up" in " ".join(self.ask("rollout", "status", "patches").stdout.split()))
        (self.folder / "is-active").unlink()
        self.until("the check", lambda: "waits for its check" in self.order("status"))
        time.sleep(3)  # longer than the pause between two tries
        self.assertFalse((self.folder / "rebooted").exists())
        (self.folder / "healthy").touch()
        self.ends(upgrade)
        self.ends(patch)
        self.assertTrue((self.folder / "rebooted").exists())

    def test_a_better_version_reaches_a_host_that_fails_its_check(self) -> None:
        for name, first, second in ("a", ("--deadline", "1s"), ()), ("b", (), ("--canary", "b")):
            self.order("start", "--version", "bad", "--reset", *first)
            flags = ("--until", f"grep -q '{name} good' ran")
            host = self.host(name, NOTE, *flags)
            self.until("the check", lambda: "waits for its check" in self.order("status"))
            self.order("start", "--version", "good", "--reset", *second)
            self.ends(host, 75)
            self.ends(self.host(name, NOTE, *flags))
            self.assertEqual(self.hosts()[name], "done")

    def test_the_condition_is_asked_again_after_the_wait_and_not_held_against_a_host_that_is_done(self) -> None:
        self.ends(self.host("a", NOTE, "--only-if", "mkdir asked"), 75)
        self.assertEqual(self.lines(), [])
        self.ends(self.host("a", NOTE, "--only-if", "true"))
        self.ends(self.host("a", NOTE, "--only-if", "false"))
        self.assertEqual(self.lines(), ["a v1"])

    def test_a_host_drains_itself_by_its_own_name(self) -> None:
        if socket.gethostname().startswith("localhost"):
            self.skipTest("this machine has no name")
        self.do("put", "+svc/web/own/instance", f"address={socket.gethostname()}:80")
        self.do("put", "+svc/web/other/instance", "address=127.0.0.1:80\nstatus=down")
        self.order("set", "--keep-up", "web=1")
        self.ends(self.host("a", NOTE, "--drain", "--timeout", 0), 120)
        self.do("put", "+svc/web/other/instance", "address=127.0.0.1:80")
        self.ends(self.host("a", f"{CONCLAVE} discover web -w addr > seen", "--drain", "--drain-time", 0))
        self.assertEqual((self.lines("seen"), self.drains()), (["127.0.0.1:80"], []))


class Reports(Candidates):
    def test_a_standing_plan_knows_who_has_run_and_who_puts_it_off(self) -> None:
        self.order("start")
        self.ends(self.host("a"))
        self.ends(self.host("b", "exit 75"), 75)
        [first] = self.state()["hosts"]
        self.ends(self.host("b", NOTE, "--only-if", "false"), 75)
        [second] = self.state()["hosts"]
        self.assertEqual((second["activity"], second["postponed_since_ms"]), ("postponed", first["since_ms"]))
        self.ends(self.host("b"))
        self.assertEqual((self.hosts(), [each["host"] for each in self.state()["successes"]]), ({}, ["b", "a"]))

    def test_wait_names_a_hold_and_a_refusal(self) -> None:
        for name in "xy":
            self.do("put", f"+svc/web/{name}/instance", f"address={name}:80")
        self.order("start", "--version", "v1", "--fleet", 2, "--keep-up", "web=1")
        self.order("hold", "a", "--force")
        self.ends(self.host("b"), 1)
        self.assertRegex(self.order("wait", "--timeout", 2, status=120), "rollout unhold up a\n  b: .*--drain=false")

    def test_one_command_retires_a_dead_host_in_any_plan(self) -> None:
        self.candidates(2)
        for version in (), ("--version", "v1"):
            self.order("start", *version)
            host = self.upgrade(2, BLOCK)
            self.until("its start", lambda: "its command runs" in self.order("status"))
            host.kill()
            self.assertEqual(len(self.drains()), 2)
            self.order("retire", "h2")
            self.assertEqual((self.drains(), self.hosts()), ([], {"h2": "skipped"} if version else {}))

    def test_a_permit_that_is_a_day_old_is_a_problem(self) -> None:
        self.order("start")
        self.do("put", "+rollout/up/s/h/a", f"token=1\nsince_ms={int(time.time() - 90000) * 1000}\n")
        self.assertRegex(self.ask("status").stdout, "more than a day.*conclave rollout retire up a")

    def test_names_that_no_host_has_are_refused_or_get_a_warning(self) -> None:
        self.do("rollout", "start", "up")
        for text, status in (("Accepted Keys:\nweb1\n", 0), ('"DNSHostName"\n"web1"\n', 0), ("node/web1\n", 123),
                             ("root@web1\n", 123), ("web1:22\n", 123)):
            (self.folder / "hosts").write_text(text)
            self.assertIn("is no host name" if status else "line 1: ", self.order("set", "--hosts", self.folder / "hosts", status=status))

    def test_a_job_that_has_stopped_starting_is_a_problem_until_it_is_retired(self) -> None:
        self.do("once", "backup", "--every", "1h", "--", "sh", "-c", f"! {CONCLAVE} --endpoints {self.endpoints} once backup --retire")
        self.assertEqual(self.ask("status").returncode, 0)
        key = "+once/backup/run/0000000000000001"
        run = dict(line.split("=", 1) for line in self.output("get", key, "--print-value-only").splitlines() if line)
        self.do("put", key, "".join(f"{name}={1000 if name == 'since_ms' else value}\n" for name, value in run.items()))
        self.assertIn("conclave once backup --retire", self.ask("status").stdout)
        self.do("once", "backup", "--retire")
        self.assertNotIn("backup", self.ask("status").stdout)
