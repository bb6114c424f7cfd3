"""The page says what an action does, and shows the states that are easy to overlook."""
import json
import signal
import socket
import time
from urllib.parse import quote

from browser import ENTER, ESCAPE
from console_rig import fields
from pages_test import MARKUP, Acting
from rig import PEERS


class States(Acting):
    def setUp(self) -> None:
        super().setUp()
        self.console = self.start_console()
        self.addCleanup(self.browser.look)

    def test_the_dialog_of_a_break_fits_the_holder(self) -> None:
        self.visit("locks")
        self.do("lock", "detached", "--detach", "--ttl", 600)
        self.store_call("lease/grant", {"TTL": 600, "ID": 7})
        self.put_all({"foreign/7": ""}, lease=7)
        self.hold("job", "running")
        for holder, effect in [("detached", "ends at once"), ("lease 7", "It is not told"), ("running", "is killed")]:
            self.click("Break", holder, "main button")
            self.sees(effect, "dialog")
            self.assertEqual("killed" in self.browser.text("dialog"), holder == "running")
            self.browser.press(ESCAPE)
        self.act("Break", "lease 7", ["lock", "foreign", "--break", self.fence("foreign")])
        self.sees("Breaking the hold", "#toast")
        self.sees("Being broken lease 7", "tbody")
        self.assertEqual(self.browser.text("tbody button"), "Break Break")

    def test_a_candidate_with_the_leaders_value_takes_over(self) -> None:
        self.visit("elections")
        candidates = []
        for _ in range(3):
            candidates.append(self.conclave("elect", "vip", "10.0.0.9", "--stay"))
            self.sees(f":{candidates[-1].pid}", "tbody")
        self.click("Hand over", f":{candidates[1].pid}", "main button")
        self.confirm()
        self.sees("leads vip", "#toast")
        self.sees(f":{candidates[1].pid}", "tr:has(.good)")

    def test_a_refused_action_is_offered_again_with_the_new_state(self) -> None:
        self.do("semaphore", "backups", "--set-limit", 1)
        self.visit("semaphores")
        self.click("Live", selector="aside button")
        self.begin("Change limit", "", ["semaphore", "backups", "--set-limit", 5], "5")
        self.do("semaphore", "backups", "--set-limit", 3)
        self.confirm()
        self.sees("changed since the page showed it", "dialog")
        self.click("Close", selector="dialog button")
        self.sees("0 of 3 taken")
        self.click("Paused", selector="aside button")
        self.begin("Change limit", "", ["semaphore", "backups", "--set-limit", 5], "5")
        self.do("semaphore", "backups", "--freeze", "--reason", "full")
        self.confirm()
        self.sees("backups Frozen · 0 of 3 taken · Is frozen: full", "dialog")
        self.click("Change limit…", selector="dialog button")
        self.sees("--set-limit 5", "dialog code")
        self.confirm()
        self.sees("0 of 5 taken")
        self.begin("Unfreeze", "", ["semaphore", "backups", "--unfreeze"])
        self.do("semaphore", "backups", "--unfreeze")
        self.confirm()
        self.until("nothing to offer", lambda: self.browser.text("dialog button") == "Close")

    def test_a_refused_break_names_the_new_holder_before_it_is_confirmed(self) -> None:
        self.visit("locks")
        first, second = self.hold("deploy", "first"), self.hold("deploy", "second")
        self.begin("Break", "first", ["lock", "deploy", "--break", self.fence("deploy")])
        first.terminate()
        self.misses("first")
        self.confirm()
        self.sees(f":{second.pid} · second", "dialog")
        self.click("Break…", selector="dialog button")
        self.sees(f"--break {self.fence('deploy')}", "dialog code")
        self.assertIsNone(second.poll())
        self.confirm()
        self.assertEqual(second.wait(), 121)

    def test_a_queue_shows_its_retries_its_batch_and_the_end_of_an_error(self) -> None:
        work = ("tasks", "work", "q", "--keep-errors")
        script = ("--", "sh", "-c", '[ "$CONCLAVE_TASK_ID" = good ] || { seq 300 >&2; exit 3; }')
        for batch in [("old-1", "old-2"), ("good", "bad")]:
            self.do("tasks", "add", "q", *batch)
            self.conclave(*work, "--retries", 0, "--until-empty", *script).wait()
        self.visit("queues?name=q")
        self.sees("3 failed; 1 finished in this batch; 2 had failed before it began")
        self.assertEqual(self.browser.run("return document.querySelector('.bar').ariaLabel"), "1 done, 1 failed")
        self.do("tasks", "add", "q", "later")
        self.conclave(*work, "--retry-pause", "50m", *script)
        self.sees("Waits for a retry due in")
        self.click("exit status 3", "later")
        self.sees("299 300", "pre")
        text, box = self.browser.run("""return ["pre.value samp", "pre.value"].map((one) =>
            document.querySelector(one).getBoundingClientRect())""")
        self.assertLess(text["top"], box["top"])
        self.assertLessEqual(text["bottom"], box["bottom"])
        self.fits_narrow_screens()
        # A producer of release 0.9 puts this key, and counts nothing.
        self.do("put", "+tasks/q/state/tail", "")
        self.sees("unknown how many have finished")
        self.assertIsNone(self.browser.run("return document.querySelector('.bar')"))

    def test_a_chart_of_hidden_keys_is_unknown(self) -> None:
        self.visit("overview")
        self.sees("Instances serving 0 peak 0")
        self.console.kill()
        self.console.wait()
        self.start_console("--prefixes", "+once/")
        self.sees("You see only some keys", "aside")
        self.sees("B Locks and permits Unknown", ".chart :is(h3, p)")
        self.sees("Instances serving Unknown")

    def test_an_outage_stays_in_sight_on_a_phone(self) -> None:
        self.put_all({f"+svc/s{number}/a/instance": fields(address="10.0.0.1:80") for number in range(30)})
        self.browser.look(360, 700)
        self.visit("services")
        self.sees("s29")
        next(iter(self.members.values())).send_signal(signal.SIGKILL)
        self.sees("The cluster does not answer")
        box = self.browser.run("scrollTo(0, 2000); return document.querySelector('.outage').getBoundingClientRect()")
        self.assertTrue(self.browser.run("return scrollY") > 700 and box["top"] >= 0 and box["bottom"] < 200, box)

    def test_repeated_blanks_are_kept(self) -> None:
        name = "a   b"
        self.do("lock", name, "--detach", "--ttl", 600, "--label", name)
        self.do("rollout", "start", name, "--version", name)
        self.do("rollout", "hold", name, name, "--force")
        self.put_all({f"+svc/{name}/{name}/instance": fields(address="10.0.0.1:80", zone=name, status="down")})
        for route in ["overview", "rollouts", f"rollout?name={quote(name)}", "services", f"service?name={quote(name)}",
                      "keys", "locks"]:
            self.visit(route)
            self.sees("a b")
            self.assertNotIn("a b", self.browser.run("return document.body.innerText + document.title"), route)
        self.click("Break")
        self.sees("a b", "dialog")
        self.assertNotIn("a b", self.browser.run("return document.querySelector('dialog').innerText"))

    def test_the_drain_of_a_stopped_instance_is_shown_and_ended(self) -> None:
        self.put_all({f"+svc/web/{name}/instance": fields(address=f"10.0.0.{name[-1]}:80") for name in ["web-1", "web-2"]})
        self.do("override", "web", "web-1", "--status", "draining", "--reason", "bad disk")
        self.do("override", "--host", "10.0.0.2", "--status", "draining")
        for name in ["web-1", "web-2"]:
            self.do("del", f"+svc/web/{name}/instance")
        # A new console has never seen the service.
        self.console.kill()
        self.console.wait()
        self.start_console()
        for route in ["services", "service?name=web"]:
            self.visit(route)
            self.sees("web-1 Draining bad disk", "tbody")
        self.fits_narrow_screens()
        self.act("Restore", "web-1", ["override", "web", "web-1", "--clear"])
        self.misses("web-1")
        self.click("10.0.0.2")
        self.act("Restore all", "", ["override", "--host", "10.0.0.2", "--clear"])
        self.assertEqual(self.output("get", "--prefix", "+svc/"), "")

    def test_the_pause_of_a_rollout_that_has_succeeded_is_shown(self) -> None:
        self.do("rollout", "start", "os", "--version", 1, "--fleet", 1)
        self.assertEqual(self.host("os", "a", "true").wait(), 0)
        self.do("rollout", "pause", "os", "--reason", "sales week")
        for route in ["rollouts", "rollout?name=os"]:
            self.visit(route)
            self.sees("Succeeded Paused")
            self.sees("Paused: sales week; the next version will wait too")
        self.assertEqual((self.status()[0], self.status()[1]["attention"][0]["kind"]), (0, "paused"))

    def test_a_dialog_ignores_a_double_tap_and_closes_with_its_page(self) -> None:
        self.do("semaphore", "backups", "--set-limit", 1)
        self.browser.look(360, 700)
        self.visit("overview")
        self.visit("semaphores")
        self.sees("Freeze")
        # The dialog's first moment lasts until the test ends it, however slow this machine is.
        is_hit = """const button = document.querySelector("dialog [type=submit]"), box = button.getBoundingClientRect();
            return document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === button"""
        self.browser.run("""[...document.querySelectorAll("button")].find((one) => one.textContent === "Freeze").click();
            for (const one of document.getAnimations()) one.pause(), one.currentTime = 300""")
        self.assertFalse(self.browser.run(is_hit))
        self.browser.press(ENTER)
        self.sees("--freeze", "dialog[open] [aria-busy=false], dialog[open] code")
        self.browser.run("for (const one of document.getAnimations()) one.finish()")
        self.assertTrue(self.browser.run(is_hit))
        self.browser.call("/back")
        self.sees("", "main[data-view=overview]")
        self.assertEqual(self.browser.text("dialog[open]"), "")
        self.assertFalse(self.item("semaphores", "backups")["frozen"])

    def test_a_hold_is_as_old_as_its_grant(self) -> None:
        def contenders() -> list[dict[str, int]]:
            return list(json.loads(self.output("lock", "job", "--list", "-w", "json"))["contenders"])
        self.visit("locks")
        first = self.hold("job", "first")
        second = self.conclave("lock", "job", "--label", "second", "--", "sh", "-c", "touch runs; sleep 600")
        self.until("a wait", lambda: len(queue := contenders()) == 2 and queue[1]["age_ms"] > 1500)
        # This key stands for a program that has waited since 1970, and that does not record its grant.
        self.store_call("lease/grant", {"TTL": 600, "ID": 7})
        self.put_all({"job/7+lock-1": fields(host="old", pid=1, label="third", since_ms=1)}, lease=7)
        ended = time.time()
        first.terminate()
        self.until("the command", (self.folder / "runs").exists)
        self.assertLessEqual(contenders()[0]["age_ms"], 1000 * (time.time() - ended) + 1)
        second.terminate()
        self.sees("third", "tr:has(.good)")
        self.assertRegex(self.browser.text("tr:has(.good) time"), r"^\d+ s$")

    def test_keys_are_unknown_if_they_are_first_opened_in_an_outage(self) -> None:
        self.visit("overview")
        next(iter(self.members.values())).send_signal(signal.SIGKILL)
        self.sees("The cluster does not answer")
        self.visit("keys")
        self.sees("The keys cannot be listed")
        self.assertNotIn("0 keys", self.browser.text())

    def test_every_failed_task_can_be_read_and_retried(self) -> None:
        # Without successes in between, the worker would pause.
        self.do("tasks", "add", "q", *(f"{kind}-{number:02}" for number in range(70) for kind in ["task", "good"]))
        self.conclave("tasks", "work", "q", "--retries", 0, "--until-empty", "--keep-errors", "--",
                      "sh", "-c", 'case $CONCLAVE_TASK_ID in task*) echo "no $CONCLAVE_TASK_ID" >&2; exit 3; esac').wait()
        self.visit("queues")
        for shown in [8, 50]:
            self.sees(f"{shown} of 70")
            self.click("Show more")
        self.click("exit status 3", "task-00")
        self.sees("no task-00", "pre")
        self.act("Retry", "task-00", ["tasks", "retry", "q", "task-00"])
        self.sees("1 waiting, 0 running, 69 failed")
        self.sees("Waits for a retry task-00")
        self.sees("task-01")

    def test_a_rollout_invents_no_host_and_shows_why_one_has_failed(self) -> None:
        self.do("rollout", "start", "os", "--version", 1, "--fleet", 1)
        for route in ["filter=failed", "chosen=failed"]:
            self.visit(f"rollout?name=os&{route}")
            self.sees("No host matches")
            self.assertEqual(self.browser.text(".card button, .more a"), "")
        self.put_all({"+svc/web/a/instance": fields(address="10.0.0.1:80")})
        self.conclave("rollout", "run", "os", "--id", "a", "--state-dir", "host", "--drain-host", "10.0.0.1",
                      "--drain-time", 0, "--", "sh", "-c", 'echo "$0" >&2; exit 100', MARKUP).wait()
        self.visit("rollout?name=os")
        self.click("Show output")
        self.sees(MARKUP, "pre")
        self.fits_narrow_screens()
        self.visit("host?name=10.0.0.1")
        self.begin("Restore all", "", ["override", "--host", "10.0.0.1", "--clear"])
        self.sees("a drain of the rollout os, which ends now", "dialog")
        self.do("rollout", "start", "os", "--version", 2, "--fleet", 1)
        self.visit("rollout?name=os&filter=" + socket.gethostname())
        self.act("Hold", "", ["rollout", "hold", "os", "a"])

    def test_a_host_is_drained_by_its_name_as_the_command_does_it(self) -> None:
        def addresses() -> list[str]:
            return self.output("discover", "web", "-w", "addr").split()
        instances = {f"+svc/web/{name}/instance": fields(address=f"{address}:80", host_name=host, own_address=1)
                     for name, host, address in [("a", "web-1", "10.0.0.1"), ("b", "web-1", "10.1.0.1"), ("c", "web-2", "10.0.0.2")]}
        stale = fields(**{"key.0": "+svc/api/stale/instance", "address.0": "web-1:81"})
        self.put_all(instances | {"+missing/bridge-1": stale})
        self.visit("host?name=web-1")
        self.act("Drain all", "", ["override", "--host", "web-1"])
        self.assertEqual(addresses(), ["10.0.0.2:80"])
        self.assertEqual(self.output("override", "--host", "10.1.0.1", "--clear"), "web b\n")
        self.do("del", "+svc/web/a/instance")
        self.do("del", "+svc/web/b/instance")
        self.assertEqual(self.output("override", "--host", "web-1", "--clear"), "api stale\nweb a\n")
        self.assertEqual(self.conclave("override", "--host", "web-9").wait(), 1)

        self.store_call("lease/grant", {"TTL": 600, "ID": 7})
        self.put_all({"+svc/db/leader/instance": fields(address="10.0.0.2:5432")}, lease=7)
        self.visit("host?name=web-2")
        self.sees("2 instances")
        self.begin("Drain all", "", ["override", "--host", "web-2"])
        self.confirm()
        self.sees("still gets requests here", "dialog .bad")
        self.assertEqual(addresses(), [])
        self.assertEqual(self.conclave("override", "--host", "web-2").wait(), 1)


class StatesOnEtcd(States):
    program = PEERS / "etcd"
