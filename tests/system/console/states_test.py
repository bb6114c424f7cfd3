"""The page says what an action does, and shows the states that are easy to overlook."""
import signal
from urllib.parse import quote

from browser import ESCAPE
from console_rig import fields
from pages_test import Acting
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
        self.do("rollout", "hold", name, name)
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


class StatesOnEtcd(States):
    program = PEERS / "etcd"
