"""Whose a drain is and how it ends, with two plans on one host and with the packaged reboot timer."""
import os
import re
import shlex
import shutil
import socket
import time
from unittest import mock

from rig import Process
from rollout_election_test import Candidates
from rollout_test import BLOCK, CONCLAVE, NOTE, UNITS

DRAIN = ("--drain-host", "127.0.0.7", "--drain-time", "0", "--settle", "0")
# Lines of `needrestart -b` without their common prefix, and whether they call for a reboot.
NEEDRESTART_VERDICTS = {
    "KSTA: 1,UCSTA: 1": False, "KSTA: 2": True, "KSTA: 3": True, "KSTA: 1,UCSTA: 2": True,
    "KSTA: 1,SVC: dbus.service": True, "KSTA: 1,SESS: root @ session #7": True,
    "KSTA: 1,UCSTA: 0,SVC: conclave-rollout@up.service,CONT: LXC web1": False}


class Machine(Candidates):
    def setUp(self) -> None:
        super().setUp()
        self.announce("web/a")
        self.boot("a")

    def announce(self, name: str, status: str = "up") -> None:
        self.do("put", f"+svc/{name}/instance", f"address=127.0.0.7:80\nstatus={status}\n")

    def advice(self) -> str:
        return " ".join(self.ask("status").stdout.split())


class Drains(Machine):
    def other_plan(self, line: str) -> Process:
        self.do("rollout", "start", "other")
        return self.conclave("rollout", "run", "other", "--id", "a", "--state-dir", "a", *DRAIN, "--until", "true", "--",
                             "sh", "-c", line)

    def fail_upgrade(self) -> None:
        self.order("start", "--version", "v1")
        self.ends(self.host("a", "false", *DRAIN), 1)

    def test_a_standing_plan_leaves_a_failed_host_drained(self) -> None:
        self.fail_upgrade()
        for order, advice in ((("forgive",), "conclave rollout retry up a"), (("skip", "a"), "conclave rollout retry up a"),
                              (("abort",), "start that rollout again"),
                              (("start", "--version", "v2"), "let the host run again")):
            self.order(*order)
            self.ends(self.other_plan("true"))
            self.assertEqual(self.serving("web"), "", order)
            self.assertRegex(self.advice(), f"left drained by the rollout up; [^;]*{advice}, or use conclave override --host")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual(self.drains(), [])

    def test_a_later_version_of_another_plan_ends_the_drain(self) -> None:
        def deploy(plan: str, command: str, *flags: str) -> None:
            run = self.conclave("rollout", "run", plan, "--id", "a", "--state-dir", "a", *DRAIN, *flags, "--", command)
            self.ends(run, 0 if command == "true" else 1)

        for number, is_aborted in (41, True), (51, False):
            early, broken, unchecked, mended = (f"release-{number + step}" for step in range(4))
            for plan in early, broken, unchecked, mended:
                self.do("rollout", "start", plan, "--version", plan)
            deploy(broken, "false")
            if is_aborted:
                self.do("rollout", "abort", broken)
            deploy(early, "true", "--until", "true")
            deploy(unchecked, "true")
            self.assertEqual(self.serving("web"), "")
            deploy(mended, "true", "--until", "true")
            self.assertEqual((self.serving("web").split(), self.drains()), (["127.0.0.7:80"], []))

    def test_only_a_plan_with_the_same_script_or_check_ends_the_drain(self) -> None:
        def deploy(plan: str, script: str, check: str, status: int = 0) -> list[str]:
            self.do("rollout", "start", plan, "--version", f"v-{plan}")
            self.ends(self.conclave("rollout", "run", plan, "--id", "a", "--state-dir", "a", *DRAIN, "--until", f": {check}",
                                    "--", "sh", "-c", f"test ${{CONCLAVE_ROLLOUT_VERSION#v-}} != shop1 # {script}"), status)
            return self.serving("web").split()

        for script, check in ("install v-next", "other"), ("other", "serves v-next"), ("install v-shop1", "other"):
            self.assertEqual(deploy("shop1", "install v-shop1", "serves v-shop1", 1), [])
            for plan in "openssl", "shop2":
                self.assertEqual(deploy(plan, "patch", "is patched"), [])
            self.assertIn("or with the same script or check in a later rollout", self.advice())
            self.assertEqual(deploy("next", script, check), ["127.0.0.7:80"])
            for plan in "shop1", "openssl", "shop2", "next":
                self.do("rollout", "delete", plan)

    def test_a_drain_that_records_no_script_ends_only_in_a_plan_that_is_named_alike(self) -> None:
        def deploy(plan: str, version: str, command: str = "true") -> list[str]:
            self.do("rollout", "start", plan, "--version", version)
            self.ends(self.conclave("rollout", "run", plan, "--id", "a", "--state-dir", "a", *DRAIN, "--until", f": {plan}",
                                    "--", command, plan), 0 if command == "true" else 1)
            return self.serving("web").split()

        def fail_unrecorded(plan: str, version: str) -> None:
            self.assertEqual(deploy(plan, version, "false"), [])
            # Releases up to 0.7 write a drain without these two fields.
            (key,) = self.drains()
            value, count = re.subn(r"(?m)^(script|check)\b.*\n", "", self.ask("get", key, "--print-value-only").stdout[:-1])
            self.assertGreaterEqual(count, 2)
            self.do("put", key, value)

        fail_unrecorded("shop-41", "41")
        self.assertEqual(deploy("openssl-3.0.17", "3.0.17"), [])
        self.assertIn("left drained by the rollout shop-41", self.advice())
        self.assertEqual(deploy("shop-42", "42"), ["127.0.0.7:80"])

    def test_a_plan_that_goes_on_beside_another_keeps_its_drain(self) -> None:
        self.order("start", "--version", "v1")
        self.do("rollout", "start", "firmware", "--version", "f1")
        self.ends(self.conclave("rollout", "run", "firmware", "--id", "a", "--state-dir", "a", *DRAIN, "--", "false"), 1)
        self.ends(self.host("a", NOTE, *DRAIN, "--until", "true"))
        self.order("start", "--version", "v2")
        self.ends(self.host("a", NOTE, *DRAIN, "--until", "true"))
        self.assertEqual(self.serving("web"), "")

    def test_a_version_ends_the_drain_of_a_standing_plan_only_after_its_abort(self) -> None:
        self.ends(self.other_plan("false"), 1)
        self.order("start", "--version", "v1")
        self.ends(self.host("a", NOTE, *DRAIN, "--until", "true"))
        self.assertEqual(self.serving("web"), "")
        self.do("rollout", "abort", "other")
        self.order("start", "--version", "v2")
        self.ends(self.host("a", NOTE, *DRAIN, "--until", "true"))
        self.assertEqual(self.drains(), [])

    def test_a_candidate_stays_drained_too(self) -> None:
        self.candidate(1, "--stay")
        self.candidate(7, "--stay")
        self.fail_upgrade()
        drains = self.drains()
        self.assertTrue([key for key in drains if key.startswith("+elect/")])
        self.ends(self.other_plan("true"))
        self.assertEqual(self.drains(), drains)

    def test_an_instance_serves_only_when_both_plans_have_ended_their_drains(self) -> None:
        self.fail_upgrade()
        self.ends(self.other_plan("false"), 1)
        self.order("retire", "a")
        self.assertEqual(self.serving("web"), "")
        self.assertIn("conclave rollout retry other a", self.advice())
        self.do("rollout", "retire", "other", "a")
        self.assertEqual(self.drains(), [])

    def test_one_command_clears_the_drains_of_both_plans(self) -> None:
        self.fail_upgrade()
        self.ends(self.other_plan("false"), 1)
        self.order("delete")
        self.do("rollout", "delete", "other")
        self.assertIn("that rollout is deleted, so use conclave override --host 127.0.0.7 --clear", self.advice())
        self.do("override", "--host", "127.0.0.7", "--clear")
        self.assertEqual(self.drains(), [])

    def test_an_instance_with_a_new_id_stays_drained_until_the_repair(self) -> None:
        self.fail_upgrade()
        self.ends(self.other_plan(f"{CONCLAVE} del +svc/web/a/instance; {CONCLAVE} put +svc/web/b/instance address=127.0.0.7:81"))
        self.assertEqual(self.serving("web"), "")
        self.order("start", "--version", "v2")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual((self.serving("web").split(), self.drains()), (["127.0.0.7:81"], []))

    def test_an_instance_that_returns_on_another_port_stays_drained_until_the_repair(self) -> None:
        first = self.conclave("register", "api", "127.0.0.7:81", "--check", "true", "--drain", 0)
        self.until("the instance", lambda: self.serving("api"))
        self.fail_upgrade()
        first.terminate()
        first.wait()
        for address in "127.0.0.7:82", "127.0.0.70:82":
            self.conclave("register", "api", address, "--check", "true", "--drain", 0)
            self.until("the instance", lambda address=address: address in self.ask("discover", "api").stdout)
        self.assertEqual(self.serving("api").split(), ["127.0.0.70:82"])
        self.assertIn("copied=1", self.output("get", "+svc/api/127.0.0.7:81/override"))
        self.order("start", "--version", "v2")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual((sorted(self.serving("api").split()), self.drains()), (["127.0.0.70:82", "127.0.0.7:82"], []))

    def test_an_operator_ends_the_own_drain_first_whichever_came_first(self) -> None:
        steps = [self.fail_upgrade, lambda: self.do("override", "--host", "127.0.0.7")]
        for order in steps, steps[::-1]:
            for step in order:
                step()
            self.assertIn("rollout up; to end that too", self.ask("override", "--host", "127.0.0.7", "--clear").stderr)
            self.assertEqual(self.serving("web"), "")
            self.assertIn("rollout up, which ends now", self.ask("override", "--host", "127.0.0.7", "--clear").stderr)
            self.assertEqual(self.drains(), [])
            self.order("delete")

    def test_a_success_leaves_an_operators_drain_of_the_machine(self) -> None:
        self.do("override", "--host", "127.0.0.7")
        before = self.output("get", "+svc/web/a/override")
        self.order("start", "--version", "v1")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual(self.output("get", "+svc/web/a/override"), before)

    def test_status_does_not_advise_to_install_a_replaced_version_again(self) -> None:
        self.fail_upgrade()
        for plan, host in ("databases", "db-1"), ("later", "a"):
            self.assertIn("conclave rollout retry up a", self.advice())
            (self.folder / "hosts").write_text(f"{host}\n")
            self.do("rollout", "start", plan, "--version", "v2", "--hosts", self.folder / "hosts")
        self.assertNotIn("retry", self.advice())
        self.assertIn("if the later rollout later replaces this one, run conclave rollout delete up", self.advice())

    def test_an_instance_that_was_not_up_does_not_hold_the_host(self) -> None:
        for name, status in ("scheduler/a", "starting"), ("backup/a", "down"), ("web/old", "down"):
            self.announce(name, status)
        self.order("start", "--version", "v1")
        self.ends(self.host("a", NOTE, *DRAIN))
        self.assertEqual((self.hosts(), self.drains()), ({"a": "done"}, []))

    def test_an_active_instance_may_come_back_as_the_standby_if_it_says_so(self) -> None:
        register = ("register", "pair", "127.0.0.7:81", "--id", "a", "--drain", 0, "--meta", "standby=true")
        active = self.conclave(*register, "--check", "true")
        self.until("the instance", lambda: self.serving("pair"))
        self.order("start", "--version", "v1")
        host = self.host("a", BLOCK, *DRAIN)
        self.until("its start", self.lines)
        active.terminate()
        active.wait()
        (self.folder / "go").touch()
        self.until("its wait", lambda: "pair/a reports itself up" in self.recent())
        self.conclave(*register, "--check", "false")
        self.ends(host)
        self.assertEqual((self.hosts(), self.drains()), ({"a": "done"}, []))

    def test_a_failure_after_a_forgiven_deadline_stops_the_later_waves(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 3, "--waves", "1,2,3")
        self.ends(self.host("first"))
        self.order("set", "--deadline", "1s")
        late = self.host("a", f"{BLOCK}; exit 3")
        self.until("the stop", lambda: "stopped" in self.obstacles())
        self.order("forgive")
        (self.folder / "go").touch()
        self.ends(late, 3)
        self.ends(self.host("last", NOTE, "--timeout", 0), 120)
        self.assertEqual(self.obstacles(), ["stopped"])


class Defaults(Machine):
    """This machine has registered web/own and db/own. Other machines serve both, until a test ends that."""

    def setUp(self) -> None:
        super().setUp()
        self.announce("db/a")
        for service in "web", "db":
            self.conclave("register", service, "127.0.0.1:81", "--id", "own", "--meta", "external=false", "--check",
                          f"test ! -e {service}.dead", "--check-interval", "200ms", "--drain", 0)
            self.until("the instance", lambda service=service: "127.0.0.1:81" in self.serving(service))
        self.order("start", "--version", "v1")

    def run_line(self, line: str, *flags: object) -> Process:
        return self.conclave("rollout", "run", "up", "--id", "own", "--state-dir", "own", "--boot-id-file", "a.boot", *flags,
                             "--", "sh", "-c", line)

    def in_service(self, *flags: object) -> list[str]:
        """The services in which the machine gets requests while its command runs."""
        self.order("start", "--version", f"v{len(self.lines('log'))}+")
        line = f"for one in web db; do {CONCLAVE} discover $one -w addr | grep -q :81 && echo $one; done > seen; true"
        self.ends(self.run_line(line, "--settle", 0, *flags))
        self.assertEqual(self.drains(), [])
        return self.lines("seen")

    def test_what_is_drained(self) -> None:
        quick = "--drain-time", 0
        self.assertEqual(self.in_service(*quick), [])
        self.assertEqual(self.in_service("--drain=false"), ["web", "db"])
        self.assertEqual(self.in_service("--drain-service", "web", *quick), ["db"])
        self.do("del", "+svc/db/a/instance")
        self.assertEqual(self.in_service(*quick), ["db"])
        self.assertEqual(self.in_service("--drain", *quick), [])

    def test_a_limited_drain_moves_only_the_leader_that_it_names(self) -> None:
        for number in 1, 2:
            self.conclave("elect", "pg", f"127.0.0.{number}:5432", "--register", "sql", "--stay", "--on-leader", "true")
            self.until("a candidate", lambda number=number: self.serving("sql" if number == 1 else "sql-replica"))
        for service, leader in ("web", "127.0.0.1:5432"), ("sql", "127.0.0.2:5432"):
            self.in_service("--drain-host", "127.0.0.1", "--drain-service", service, "--drain-time", 0)
            self.assertEqual(self.output("elect", "pg", "--leader").strip(), leader)

    def test_a_host_is_done_after_ten_seconds_drained_and_ten_in_service(self) -> None:
        self.ends(self.run_line("touch ran", "--drain-time", 0))
        self.assertGreaterEqual(time.time() - (self.folder / "ran").stat().st_mtime, 20)
        self.assertEqual((self.hosts(), self.drains()), ({"own": "done"}, []))

    def test_a_version_that_dies_in_service_fails_the_host(self) -> None:
        self.order("set", "--deadline", "25s")
        host = self.run_line("true", "--drain-time", 0)
        self.until("the end of the drain", lambda: "back in service" in self.recent())
        (self.folder / "web.dead").touch()
        self.ends(host, 1)
        self.assertIn("own has failed: its instance web/own was not up", self.recent())

    def test_a_crash_loop_that_the_check_misses_fails_the_host(self) -> None:
        port = self.port()
        self.conclave("register", "api", f"127.0.0.1:{port}", "--meta", "external=false", "--check", "true", "--drain", 0)
        self.until("the instance", lambda: self.serving("api"))
        self.order("set", "--deadline", "2s")
        host = self.run_line("true", "--drain=false")
        while host.poll() is None:
            with socket.create_server(("127.0.0.1", port)):
                time.sleep(0.5)
        self.ends(host, 1)
        self.assertRegex(self.recent(), "own has failed: its instance api/.* was still restarting")

    def test_a_dead_instance_fails_the_host_without_a_drain_and_across_a_reboot(self) -> None:
        self.order("set", "--deadline", "2s")
        self.ends(self.run_line("touch db.dead", "--drain=false", "--reboot"))
        self.boot("a")
        self.ends(self.run_line("true", "--drain=false", "--reboot"), 1)
        self.assertIn("own has failed: its instance db/own was not up", self.recent())
        self.order("start", "--version", "v2", "--deadline", "2s")
        self.ends(self.run_line("true", "--drain=false"), 1)
        self.order("start", "--version", "v3", "--deadline", "1h")
        self.ends(self.run_line("rm db.dead", "--drain=false", "--settle", 0))

    def test_a_safeguard_that_cannot_work_is_refused(self) -> None:
        self.do("put", "+svc/api/own/instance", f"address={socket.gethostname()}:80")
        cases = [("--drain-service web --reboot", 123, "a reboot stops every service"),
                 ("--drain-service web --reboot-if-needed", 123, "a reboot stops every service"),
                 ("--drain=false --drain-service web", 123, "no effect"), ("--drain=false --drain-host a", 123, "no effect"),
                 ("--settle 1s --until true", 123, "exclude each other"),
                 ("--drain-service web --drain-service wbe", 1, "there is no service or election wbe"),
                 ("--drain-host 192.0.2.99", 1, "it is not this machine's")]
        if not socket.gethostname().startswith("localhost"):
            cases.append(("--drain-host 127.0.0.9", 1, "but one is at"))
        for flags, status, cause in cases:
            # `register` writes to the same log.
            known = len(self.lines("log"))
            self.ends(self.run_line(NOTE, *flags.split()), status)
            self.assertIn(cause, "\n".join(self.lines("log")[known:]))
        self.order("start", "--version", "v2", "--fleet", 2, "--waves", "1,2", "--soak", "1s", "--recheck")
        self.ends(self.run_line(NOTE), 1)
        self.assertIn("needs --until", self.recent())
        self.assertEqual((self.lines(), self.drains(), self.state()["failures"]), ([], [], 0))


class RebootTimer(Machine):
    def setUp(self) -> None:
        super().setUp()
        stand_ins = self.folder / "bin"
        stand_ins.mkdir()
        (stand_ins / "conclave").symlink_to(CONCLAVE)
        for name in "cat", "find", "grep", "sed", "timeout":
            (stand_ins / name).symlink_to(str(shutil.which(name)))
        for name, line in {"systemctl": 'echo "$*" >> systemctl; [ "$1" != is-system-running ] || [ ! -e sick ]', "busctl": "true",
                           "needrestart": 'echo "$*" > asked_with; cat verdict'}.items():
            (stand_ins / name).write_text(f"#!/bin/sh\n{line}\n")
            (stand_ins / name).chmod(0o755)

    def unit(self, name: str, key: str = "ExecStart") -> Process:
        """Runs the last such line of a unit. Its PATH has no real systemctl, and its files are in the test's folder."""
        text = (UNITS / f"{name}.service").read_text().replace("\\\n", " ").replace("$$", "$").replace("%%", "%")
        for old, new in (("/run/", "./"), ("/proc/", "./"), ("/var/lib/dpkg/", "./"), ("${PLAN}", "up"),
                         ("${HEALTHY}", "'systemctl is-system-running'"),
                         ("$OPTIONS", f"--id a --state-dir a --boot-id-file a.boot {shlex.join(DRAIN)}")):
            text = text.replace(old, new)
        line = re.findall(rf"^{key}=-?(.*)", text, re.MULTILINE)[-1]
        return self.start("/usr/bin/env", f"PATH={self.folder}/bin", f"CONCLAVE_ENDPOINTS={self.endpoints}", *shlex.split(line))

    def reboot(self, *plan_flags: str) -> None:
        self.order("start", *plan_flags)
        self.ends(self.unit("conclave-reboot"))
        self.boot("a")

    def test_a_host_that_an_upgrade_has_left_drained_reboots_only_after_its_repair(self) -> None:
        def upgrade(version: str, command: str) -> Process:
            self.do("rollout", "start", "upgrades", "--version", version)
            return self.conclave("rollout", "run", "upgrades", "--id", "a", "--state-dir", "a", *DRAIN, "--", command)

        self.ends(upgrade("bad", "false"), 1)
        self.order("start")
        reboot = self.unit("conclave-reboot")
        self.until("the reason", lambda: "left drained by the rollout upgrades" in " ".join(self.order("status").split()))
        self.assertNotIn("reboot", self.lines("systemctl"))
        self.ends(upgrade("good", "true"))
        self.ends(reboot)
        self.assertIn("reboot", self.lines("systemctl"))

    def test_a_failed_unit_of_a_rollout_does_not_make_the_machine_unhealthy(self) -> None:
        healthy = re.findall(r'^HEALTHY="(.*)"$', (UNITS / "conclave-reboot.default").read_text(), re.MULTILINE)[0]
        own, other = "conclave-rollout@up.service loaded failed\n", "nginx.service loaded failed\n"
        for state, failed, status in ("running", "", 0), ("degraded", own, 0), ("degraded", own + other, 1), ("starting", own, 1):
            (self.folder / "failed").write_text(failed)
            systemctl = f'systemctl() {{ case $1 in list-units) cat failed;; *) echo {state}; test {state} = running;; esac; }}'
            self.ends(self.start("/bin/sh", "-c", f"{systemctl}; {healthy}"), status)

    def test_a_permit_that_a_power_cut_has_kept_off_the_disk_is_given_back(self) -> None:
        self.order("start")
        self.order("pause")
        reboot = self.unit("conclave-reboot")
        self.until("its wait", lambda: self.hosts() == {"a": "waiting"})
        shutil.copytree(self.folder / "a", self.folder / "before")
        self.order("resume")
        self.ends(reboot)
        shutil.rmtree(self.folder / "a")
        (self.folder / "before").rename(self.folder / "a")
        self.do("del", "+svc/web/a/override")
        self.boot("a")
        self.ends(self.unit("conclave-reboot-done"), 75)
        self.assertEqual((self.state()["running"], self.drains()), (0, []))
        self.stop_store()
        self.ends(self.unit("conclave-reboot-done"))

    def test_a_retry_returns_a_host_whose_instance_came_up_too_late(self) -> None:
        self.reboot("--deadline", "1s")
        self.announce("web/a", "down")
        self.ends(self.unit("conclave-reboot-done"), 1)
        self.announce("web/a")
        self.order("retry", "a")
        self.order("forgive")
        self.ends(self.unit("conclave-reboot-done"), 75)
        self.assertEqual(self.drains(), [])

    def test_a_released_host_returns_once_it_is_both_retried_and_healthy(self) -> None:
        self.reboot()
        self.order("release", "a")
        for _ in range(2):
            self.ends(self.unit("conclave-reboot-done"))
        self.assertIn("conclave rollout retry up a", self.advice())
        self.order("retry", "a")
        (self.folder / "sick").touch()
        self.ends(self.unit("conclave-reboot-done"))
        self.assertEqual(self.serving("web"), "")
        (self.folder / "sick").unlink()
        self.ends(self.unit("conclave-reboot-done"))
        self.assertEqual(self.drains(), [])

    def test_a_retry_does_not_return_a_host_whose_instance_is_missing(self) -> None:
        self.reboot("--deadline", "1s")
        self.do("del", "+svc/web/a/instance")
        self.ends(self.unit("conclave-reboot-done"), 1)
        self.order("retry", "a")
        self.order("forgive")
        self.ends(self.unit("conclave-reboot-done"), 75)
        self.assertIn("its instance web/a is not up", self.recent())
        self.assertEqual(self.drains(), ["+svc/web/a/override"])
        self.announce("web/b")
        self.ends(self.unit("conclave-reboot-done"))
        self.assertEqual(self.drains(), [])

    def test_the_second_service_starts_only_if_no_reboot_is_needed(self) -> None:
        self.assertNotRegex((UNITS / "conclave-reboot.service").read_text(), r"\nWants=.*conclave-reboot-done")
        for result in "success", "exit-code", "exec-condition":
            with mock.patch.dict(os.environ, SERVICE_RESULT=result):
                self.ends(self.unit("conclave-reboot", "ExecStopPost"))
        self.assertEqual(self.lines("systemctl"), ["start --no-block conclave-reboot-done"])

    def test_a_forgiven_host_has_time_for_its_instances(self) -> None:
        self.reboot("--deadline", "8s")
        self.announce("web/a", "starting")
        self.until("the stop", lambda: "stopped" in self.obstacles())
        self.order("forgive")
        done = self.unit("conclave-reboot-done")
        self.until("its wait", lambda: "web/a reports itself up" in self.recent())
        self.announce("web/a")
        self.ends(done)
        self.assertEqual((self.drains(), self.obstacles()), ([], []))

    def test_needrestart_counts_only_if_a_package_has_changed_since_the_boot(self) -> None:
        def asks_for_reboot(verdict: str, changed: int) -> bool:
            (self.folder / "verdict").write_text("".join(f"NEEDRESTART-{line}\n" for line in verdict.split(",")))
            os.utime(self.folder / "info", (changed, changed))
            return self.unit("conclave-reboot", "ExecCondition").wait(120) == 0

        booted = int(time.time()) - 3600
        (self.folder / "stat").write_text(f"ctxt 1\nbtime {booted}\n")
        (self.folder / "info").mkdir()
        for verdict, reboots in NEEDRESTART_VERDICTS.items():
            self.assertEqual(asks_for_reboot(verdict, booted + 60), reboots, verdict)
        self.assertEqual(self.lines("asked_with"), ["-b -r l"])
        for changed in booted - 60, booted + 86400:
            self.assertFalse(asks_for_reboot("KSTA: 3", changed))
