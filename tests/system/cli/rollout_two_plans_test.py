"""A plan for upgrades, which is called `up`, and a standing plan for reboots on the same four hosts."""
import shlex

from rig import PEERS, Process
from rollout_groups_test import Groups
from rollout_test import BLOCK, CONCLAVE, NOTE


def drain(number: int) -> tuple[str, ...]:
    return "--drain-host", f"127.0.0.{number}", "--drain-time", "0"


class OnConclaved(Groups):
    def setUp(self) -> None:
        super().setUp()
        for number in range(1, 5):
            self.do("put", f"+svc/web/{number}/instance", f"address=127.0.0.{number}:80")
            self.boot(f"h{number}")
        self.do("rollout", "start", "reboots", "--limit", 2)
        self.order("start", "--version", "v1", "--fleet", 4, "--limit", 2)

    def reboot_words(self, number: int, *flags: str) -> list[str]:
        flags = ("--settle", "0", *(flags if "--drain-host" in flags else ("--drain=false", *flags)))
        return ["rollout", "run", "reboots", "--id", f"h{number}", "--state-dir", f"h{number}", "--boot-id-file", f"h{number}.boot",
                "--reboot", "--until", "test ! -e sick", *flags, "--", "sh", "-c", f"echo h{number} reboots >> ran"]

    def reboot(self, number: int, *flags: str) -> Process:
        return self.conclave(*self.reboot_words(number, *flags))

    def overview(self, status: int) -> str:
        answer = self.ask("status")
        self.assertEqual(answer.returncode, status, answer.stdout)
        return " ".join(answer.stdout.split())

    def test_a_reboot_and_an_upgrade_take_turns_without_a_drain(self) -> None:
        upgrade = self.host("h1", BLOCK)
        self.until("its start", self.lines)
        reboot = self.reboot(1)
        self.until("the reason", lambda: "holds a permit of the rollout up" in " ".join(self.output("rollout", "status", "reboots").split()))
        self.ends(self.reboot(2))
        self.is_refused(2, "this machine holds a permit of the rollout reboots")
        (self.folder / "go").touch()
        self.ends(upgrade)
        self.ends(reboot)
        self.assertEqual(self.lines(), ["h1 v1", "h2 reboots", "h1 reboots"])

    def test_a_host_without_instances_is_not_rebooted_after_a_failed_upgrade(self) -> None:
        def is_spared(number: int) -> None:
            earlier = len(self.lines("log"))
            self.ends(self.reboot(number, "--timeout", "0"), 120)
            self.assertIn("its upgrade has failed in the rollout up", "\n".join(self.lines("log")[earlier:]))

        for number in 1, 2:
            self.order("start", "--version", f"bad{number}")
            self.ends(self.host(f"h{number}", "false", "--drain=false"), 1)
            is_spared(number)
        self.order("start", "--version", "good")
        is_spared(1)
        self.ends(self.host("h1", NOTE, "--drain=false"))
        self.ends(self.reboot(1))
        is_spared(2)
        skipped = self.host("h3", BLOCK, "--drain=false")
        self.until("its start", lambda: "h3 good" in self.lines())
        self.order("skip", "h3")
        skipped.wait(120)
        is_spared(3)
        self.order("abort")
        self.ends(self.reboot(2))
        self.assertEqual(self.lines(), ["h1 good", "h1 reboots", "h3 good", "h2 reboots"])

    def test_a_recheck_takes_turns_with_a_reboot(self) -> None:
        self.order("start", "--version", "v2", "--waves", "1,100%", "--recheck", "--soak", "1s")
        check = "test ! -e ran || { test -e checked || { touch checked; exit 0; }; touch rechecks; until test -e go; do sleep 0.1; done; test ! -e sick; }"
        upgrade = self.host("h1", NOTE, "--until", check)
        self.until("its recheck", (self.folder / "rechecks").exists)
        self.ends(self.reboot(1))
        (self.folder / "sick").touch()
        (self.folder / "go").touch()
        self.until("its wait", lambda: "another rollout reboots this machine" in self.recent())
        self.boot("h1")
        (self.folder / "sick").unlink()
        self.ends(self.reboot(1))
        self.ends(upgrade)
        self.assertIn("has passed its recheck", self.recent())

    def test_status_names_the_cure_for_a_host_that_was_reimaged(self) -> None:
        self.order("start", "--version", "v2", "--deadline", "1s")
        self.ends(self.host("h1", NOTE, "--reboot"))
        self.until("its deadline", lambda: self.hosts()["h1"] == "overdue")
        self.assertIn("if it was re-imaged, run conclave rollout release up h1 and then retry", self.overview(2))

    def test_an_upgrade_may_run_the_plan_for_reboots(self) -> None:
        inner = shlex.join([str(CONCLAVE), "--endpoints", self.endpoints, *self.reboot_words(1, "--timeout", "0")])
        self.ends(self.host("h1", f"env -u CONCLAVE_ROLLOUT_NAME {inner} && true"))
        self.assertEqual(self.lines(), ["h1 reboots"])

    def test_a_new_version_repairs_a_host_that_is_unhealthy_after_its_reboot(self) -> None:
        self.ends(self.reboot(1, *drain(1)))
        self.boot("h1")
        (self.folder / "sick").touch()
        reboot = self.reboot(1, *drain(1))
        self.until("its check", lambda: "kind=checking" in self.output("get", "+rollout/reboots/p/h1"))
        self.is_refused(1, "this machine holds a permit of the rollout reboots")
        self.order("start", "--version", "v2")
        self.ends(self.upgrade(1, "rm sick"))
        self.ends(reboot)
        self.assertEqual(self.drains(), [])

    def test_a_retried_reboot_waits_for_the_repair(self) -> None:
        self.ends(self.conclave(*self.reboot_words(1)[:-1], "false"), 1)
        upgrade = self.host("h1", BLOCK)
        self.until("its start", self.lines)
        self.do("rollout", "retry", "reboots", "h1")
        self.do("rollout", "forgive", "reboots")
        reboot = self.reboot(1)
        self.until("its wait", lambda: "holds a permit of the rollout up" in "".join(self.lines("log")))
        self.assertEqual(self.lines(), ["h1 v1"])
        (self.folder / "go").touch()
        self.ends(upgrade)
        self.ends(reboot)
        self.assertEqual(self.lines(), ["h1 v1", "h1 reboots"])

    def test_a_retried_reboot_keeps_its_drain_during_the_repair(self) -> None:
        self.ends(self.conclave(*self.reboot_words(1, *drain(1))[:-1], "false"), 1)
        self.host("h1", BLOCK)
        self.until("its start", self.lines)
        self.do("rollout", "retry", "reboots", "h1")
        self.do("rollout", "forgive", "reboots")
        for _ in range(2):
            self.ends(self.reboot(1, *drain(1), "--timeout", "0"), 120)
            self.assertEqual(len(self.drains()), 1)

    def test_a_retried_reboot_serves_an_upgrade_that_waits_for_it(self) -> None:
        self.ends(self.conclave(*self.reboot_words(1)[:-1], "false"), 1)
        self.ends(self.host("h1", NOTE, "--reboot"))
        self.do("rollout", "retry", "reboots", "h1")
        self.ends(self.reboot(1))
        self.assertEqual(self.lines(), ["h1 v1", "h1 reboots"])

    def test_a_retried_upgrade_waits_while_the_machine_goes_down(self) -> None:
        self.ends(self.host("h1", "false", "--reboot"), 1)
        self.do("rollout", "start", "kernel", "--version", "k1")
        self.do("rollout", "run", "kernel", *self.reboot_words(1)[3:])
        self.order("retry", "h1")
        self.ends(self.host("h1", NOTE, "--reboot", "--timeout", 0), 120)
        self.assertIn("reboots this machine", self.recent())
        self.assertEqual(self.lines(), ["h1 reboots"])
        self.boot("h1")
        self.ends(self.host("h1", NOTE, "--reboot"))
        self.assertEqual(self.lines(), ["h1 reboots", "h1 v1"])

    def test_a_retried_upgrade_waits_for_a_script_that_will_reboot(self) -> None:
        self.ends(self.host("h1", "kill -KILL $$"), -9)
        self.do("rollout", "start", "kernel", "--version", "k1")
        kernel = self.conclave("rollout", "run", "kernel", *self.reboot_words(1)[3:-1], BLOCK)
        self.until("its start", self.lines)
        self.order("retry", "h1")
        self.ends(self.host("h1", NOTE, "--timeout", 0), 120)
        (self.folder / "go").touch()
        self.ends(kernel)
        self.boot("h1")
        self.ends(self.host("h1"))
        self.assertEqual(self.lines(), ["h1 k1", "h1 v1"])

    def test_a_retried_reboot_spares_a_machine_whose_repair_has_failed(self) -> None:
        self.ends(self.conclave(*self.reboot_words(1)[:-1], "false"), 1)
        self.ends(self.upgrade(1, "false"), 1)
        self.do("rollout", "retry", "reboots", "h1")
        self.do("rollout", "forgive", "reboots")
        self.ends(self.reboot(1, *drain(1), "--timeout", "0"), 120)
        self.assertIn("repair it there first", "".join(self.lines("log")))
        self.assertEqual(self.lines(), [])

    def test_a_user_who_may_not_read_the_upgrade_waits_for_its_command(self) -> None:
        for line in ("role add host", "user add host:secret", "user grant-role host host", "user add root:secret", "role add root",
                     "user grant-role root root", "role grant-permission host readwrite +rollout/reboots/ --prefix", "auth enable"):
            self.do(*line.split())
        upgrade = self.host("h1", BLOCK, "--user", "root:secret")
        self.until("its start", self.lines)
        reboot = self.reboot(1, "--user", "host:secret")
        self.until("the right", lambda: "grant-permission ROLE read +rollout/ --prefix" in "".join(self.lines("log")))
        self.assertEqual(self.lines(), ["h1 v1"])
        (self.folder / "go").touch()
        self.ends(upgrade)
        self.ends(reboot)

    def test_keep_up_waits_for_a_reboot_without_an_alarm(self) -> None:
        self.order("set", "--keep-up", "web=3")
        self.ends(self.reboot(1, *drain(1)))
        self.overview(0)
        # Only the permit now tells that the machine is going down.
        self.do("del", "+svc/web/1/override")
        self.is_refused(3, "only 2 instances would stay up")
        upgrade = self.upgrade(2, NOTE)
        self.until("the reason", lambda: "would stay up while h1 holds a permit of reboots" in " ".join(self.order("status").split()))
        self.overview(0)
        self.boot("h1")
        self.ends(self.reboot(1, *drain(1)))
        self.ends(upgrade)

    def test_the_advice_after_a_bad_version(self) -> None:
        self.order("start", "--version", "bad", "--canary", "h1", "--keep-up", "web=3")
        self.ends(self.upgrade(1, "false"), 1)
        self.assertIn("h1 has failed, and stays drained", "".join(self.lines("log")))
        self.assertIn("to start a better version, run conclave rollout start up --version", self.overview(2))
        self.assertNotIn("--clear", self.overview(2))
        self.order("start", "--version", "good", "--canary", "h2")
        self.assertNotRegex(self.overview(2), "may go next|--clear")
        self.is_refused(2, "only 2 instances would stay up")
        self.assertIn("any drained host that it needs may go next", self.overview(2))
        self.ends(self.upgrade(1, NOTE))
        self.assertNotIn("may go next", self.overview(0))


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
