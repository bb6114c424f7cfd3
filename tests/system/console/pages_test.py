"""Every page and action in Chromium, against what the command prints."""
import json
import shlex
import signal
from urllib.parse import quote

from browser import ENTER, ESCAPE, TAB
from console_rig import BrowserRig, ask, fields
from rig import BIN, PEERS, Process

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;"
VIEWS = ["overview", "locks", "semaphores", "elections", "rollouts", "services", "jobs", "queues", "keys"]


class Acting(BrowserRig):
    def begin(self, verb: str, beside: str, command: list[object], typed: str = "") -> None:
        self.click(verb, beside, "main button")
        if typed:
            self.type("dialog input", typed)
        wanted = ["conclave", *map(str, command), "--endpoints", self.endpoints]
        self.until(f"{wanted}", lambda: shlex.split(self.browser.text("dialog code"))[:len(wanted)] == wanted)

    def confirm(self) -> None:
        self.click("", selector="dialog button[type=submit]")

    def act(self, verb: str, beside: str, command: list[object], typed: str = "") -> None:
        self.begin(verb, beside, command, typed)
        self.confirm()
        self.until("the dialog closes", lambda: not self.browser.text("dialog[open]"))

    def is_refused_as_changed(self) -> None:
        self.confirm()
        self.sees("changed since the page showed it", "dialog")
        self.browser.press(ESCAPE)

    def hold(self, name: str, label: str) -> Process:
        process = self.conclave("lock", name, "--label", label)
        self.sees(label)
        return process

    def fence(self, name: str) -> int:
        return int(json.loads(self.output("lock", name, "--list", "-w", "json"))["contenders"][0]["fence"])

    def host(self, rollout: str, name: str, *command: str) -> Process:
        return self.conclave("rollout", "run", rollout, "--id", name, "--zone", MARKUP, "--state-dir",
                             self.folder / str(hash(name)), "--", *command)

    def fits_narrow_screens(self) -> None:
        self.browser.look(360, 700)
        self.assertEqual(self.browser.run("return document.documentElement.scrollWidth"), 360)
        self.browser.look()
        self.assertEqual(self.browser.run("return document.querySelectorAll('main img').length"), 0)


class Pages(Acting):
    """Each name that a user can choose has markup in it."""

    def setUp(self) -> None:
        super().setUp()
        self.start_console("--title", MARKUP)

    def test_locks(self) -> None:
        self.visit("locks")
        first = self.hold(MARKUP, f"first {MARKUP}")
        second = self.hold(MARKUP, "second")
        self.hold(MARKUP, "third")
        self.fits_narrow_screens()
        self.begin("Break", "first", ["lock", MARKUP, "--break", self.fence(MARKUP)])
        first.terminate()
        self.misses("first")
        self.is_refused_as_changed()
        self.assertIsNone(second.poll())
        self.act("Break", "second", ["lock", MARKUP, "--break", self.fence(MARKUP)])
        self.assertEqual(second.wait(), 121)
        self.misses("second")
        self.assertEqual(self.browser.text("tbody code"), str(self.fence(MARKUP)))

    def test_semaphores(self) -> None:
        self.visit("semaphores")
        self.conclave("semaphore", MARKUP, "--limit", 1, "--id", MARKUP, "--durable", "--deadline", "1s", "--", "sleep", 600)
        self.sees(f"{MARKUP} is overdue")
        self.conclave("semaphore", MARKUP, "--label", "next", "--zone", MARKUP, "--", "sleep", 600)
        self.sees("Waits, no. 1")
        self.fits_narrow_screens()
        self.begin("Change limit", "", ["semaphore", MARKUP, "--set-limit", 5], "5")
        self.do("semaphore", MARKUP, "--freeze")
        self.is_refused_as_changed()
        self.act("Unfreeze", "", ["semaphore", MARKUP, "--unfreeze"])
        self.misses("Frozen")
        self.act("Change limit", "", ["semaphore", MARKUP, "--set-limit", 2], "2")
        self.sees("2 of 2 taken")
        self.act("Release", "Overdue", ["semaphore", MARKUP, "--release", MARKUP])
        self.sees("1 of 2 taken")
        shown = json.loads(self.output("semaphore", MARKUP, "--status", "-w", "json"))
        self.assertEqual([one["label"] for one in shown["holders"]], ["next"])
        self.act("Forget", "Unfinished", ["semaphore", MARKUP, "--forget", MARKUP])
        self.misses("Unfinished")
        self.act("Freeze", "", ["semaphore", MARKUP, "--freeze", "--reason", MARKUP], MARKUP)
        self.sees(f"Is frozen: {MARKUP}")

    def test_elections(self) -> None:
        self.visit("elections")
        candidates = []
        for value in ["first", "second", MARKUP]:
            candidates.append(self.conclave("elect", MARKUP, value, "--stay"))
            self.sees(value, "tbody")
        self.fits_narrow_screens()
        self.begin("Hand over", "onerror", ["elect", MARKUP, "--hand-over", MARKUP])
        candidates[0].terminate()
        self.sees("Leader second")
        self.is_refused_as_changed()
        self.act("Hand over", "onerror", ["elect", MARKUP, "--hand-over", MARKUP])
        self.assertEqual(self.output("elect", MARKUP, "--leader"), MARKUP + "\n")
        self.sees(f"{MARKUP} first second", ".lane-name")
        for candidate in candidates:
            candidate.terminate()
        self.click("Overview", selector="aside nav a")
        self.sees("has no candidate any more")
        self.sees("Nothing needs attention")
        self.assertEqual(self.status()[0], 0)
        self.click("has no candidate any more")
        self.sees("Terms that this console has seen")

    def test_an_elections_history_pause_and_failing_follower(self) -> None:
        self.visit("elections")
        hooks = ("--stay", "--on-follower", 'test "$CONCLAVE_LEADER" != first')
        for value in ["first", MARKUP]:
            self.conclave("elect", "db", value, *hooks)
            self.sees(value, "tbody")
        self.sees("its follow hook fails, out of sync", "tbody")
        self.do("elect", "db", "--step-down")
        self.sees("hand-over", "tbody")
        self.do("elect", "db", "--pause")
        self.sees("Is paused, so there is no failover")
        self.fits_narrow_screens()

    def test_an_elections_positions_and_bars(self) -> None:
        self.visit("elections")
        for value, position in [("first", 1000), ("second", 700)]:
            self.conclave("elect", "db", value, "--stay", "--priority-from", f"echo {position}")
            self.sees(str(position), "tbody")
            self.sees("Leader first")
        self.sees("lag 300", "td[data-title=Position]")
        self.act("Hand over", "second", ["elect", "db", "--hand-over", "second"])
        self.sees("second was behind the leader", "#toast")
        self.sees("hand-over", "tbody")
        bars = "return [...document.querySelectorAll('.track i')].map((bar) => bar.getBoundingClientRect())"
        self.until("two bars of which the first ends before the second begins",
                   lambda: len(shown := self.browser.run(bars)) == 2 and shown[0]["right"] <= shown[1]["left"] + 0.5)

    def test_an_elections_slow_replay_and_old_position(self) -> None:
        self.visit("elections")
        self.conclave("elect", "db", "first", "--stay", "--priority-from", "echo 1000")
        self.sees("Leader first")
        second = self.conclave("elect", "db", "second", "--stay", "--priority-from",
                               'echo replay-lag 250 >> "$CONCLAVE_REPORT"; echo 700')
        self.sees("250 to replay", "tbody")
        second.terminate()
        self.sees("last known", "td[data-title=Position]")

    def test_rollouts(self) -> None:
        def shown(*names: str) -> list[object]:
            state = self.item("rollouts", MARKUP)
            return [state[name] for name in names]
        self.do("rollout", "start", MARKUP, "--version", MARKUP, "--fleet", 3, "--waves", "1,100%")
        self.assertEqual(self.host(MARKUP, MARKUP, "false").wait(), 1)
        self.visit("rollouts")
        self.click("Hosts and waves")
        self.sees("Stopped")
        self.sees("Wave 1 now Up to 1 host")
        self.fits_narrow_screens()
        self.act("Pause", "", ["rollout", "pause", MARKUP, "--reason", MARKUP], MARKUP)
        self.sees(f"Paused: {MARKUP}")
        self.act("Forgive", "", ["rollout", "forgive", MARKUP])
        self.assertEqual(shown("outcome", "paused", "failed"), ["under_way", True, 1])
        self.misses("Stopped")
        self.host(MARKUP, "web-2", "true")
        self.act("Hold", "web-2", ["rollout", "hold", MARKUP, "web-2"])
        self.sees("Held")
        self.act("Resume", "", ["rollout", "resume", MARKUP])
        self.misses("Paused")
        self.begin("Skip", "onerror", ["rollout", "skip", MARKUP, MARKUP])
        self.do("rollout", "retry", MARKUP, MARKUP)
        self.is_refused_as_changed()
        self.misses("Failed", "tbody")
        self.act("Skip", "onerror", ["rollout", "skip", MARKUP, MARKUP])
        self.sees("1 skipped")
        self.act("Unhold", "web-2", ["rollout", "unhold", MARKUP, "web-2"])
        self.sees("1 of 3 hosts done")
        self.assertEqual(shown("done", "skipped", "paused"), [1, 1, False])
        self.act("Retry", "onerror", ["rollout", "retry", MARKUP, MARKUP])
        self.assertEqual(shown("skipped"), [0])
        self.do("rollout", "set", MARKUP, "--window", "second Tue 02:00-02:01")
        self.sees("Next window Tue")
        self.put_all({f"+rollout/{MARKUP}/x/many-{number}": "" for number in range(100)})
        self.click("", selector="i[title='many-42: due, held']")
        self.until("one host", lambda: self.browser.text("tbody .strong") == "many-42")
        self.act("Abort", "", ["rollout", "abort", MARKUP, "--reason", MARKUP], MARKUP)
        self.assertEqual(shown("outcome"), ["aborted"])

    def test_the_permit_of_an_overdue_host_is_released(self) -> None:
        self.do("rollout", "start", "reboots", "--deadline", "1s")
        self.host("reboots", MARKUP, "sleep", "600")

        def visit_after_failure(count: int) -> None:
            """The page counts a missed deadline at once. The host stores it a moment later, which changes its permit."""
            self.until("the failure", lambda: f"count={count}" in self.output("get", "+rollout/reboots/s/failures"))
            [permit] = json.loads(self.output("get", "--prefix", "+rollout/reboots/s/h/", "-w", "json"))["kvs"]
            self.until("the console's copy",
                       lambda: f" {permit['mod_revision']} 0" in ask(self.console_port, "/api/page?view=rollout&name=reboots")[1])
            self.visit("overview")
            self.visit("rollout?name=reboots")
        visit_after_failure(1)
        self.sees("is overdue")
        # A retry starts the deadline's timer again, for which the console needs a lease.
        self.act("Retry", "onerror", ["rollout", "retry", "reboots", MARKUP])
        visit_after_failure(2)
        self.sees("2 of the 1 that stop it")
        self.act("Release", "onerror", ["rollout", "release", "reboots", MARKUP])
        self.assertEqual(self.item("rollouts", "reboots")["running"], 0)

    def test_a_dead_host_is_retired_with_its_drains(self) -> None:
        self.put_all({"+svc/web/a/instance": fields(address="10.0.0.1:80")})
        self.do("rollout", "start", "reboots", "--deadline", "1h")
        host = self.conclave("rollout", "run", "reboots", "--id", MARKUP, "--state-dir", "host", "--drain-host", "10.0.0.1",
                             "--drain-time", 0, "--", "sleep", 600)
        self.visit("rollout?name=reboots")
        self.sees("its command runs; deadline in")
        host.kill()
        self.fits_narrow_screens()
        self.begin("Retire", "onerror", ["rollout", "retire", "reboots", MARKUP])
        self.do("rollout", "hold", "reboots", MARKUP)
        self.is_refused_as_changed()
        self.sees("Held")
        self.assertIn("draining", self.output("discover", "web"))
        self.act("Retire", "onerror", ["rollout", "retire", "reboots", MARKUP])
        self.assertEqual(self.output("discover", "web", "-w", "addr"), "10.0.0.1:80\n")
        self.assertEqual(json.loads(self.output("rollout", "status", "reboots", "-w", "json"))["hosts"], [])

    def test_a_rollout_names_silent_hosts_and_the_service_that_it_keeps_up(self) -> None:
        (self.folder / "hosts").write_text("web-1\nweb-2\n")
        self.put_all({"+svc/web/a/instance": fields(address="10.0.0.1:80"), "+svc/web/b/instance": fields(address="10.0.0.2:80", status="down")})
        self.do("rollout", "start", "os", "--version", 1, "--hosts", "hosts", "--keep-up", "web=1")
        self.visit("rollout?name=os")
        self.sees("web-1 and 1 more have never asked")
        self.sees("only 0 instances would stay up")
        self.put_all({"+svc/web/b/instance": fields(address="10.0.0.2:80")})
        self.sees("Nothing holds it up")

    def test_the_icon_of_an_override_leaves_room_for_the_name(self) -> None:
        self.put_all({f"+svc/web/web-{number}/instance": fields(address=f"10.0.0.{number}:80") for number in (1, 2)})
        self.do("override", "web", "web-2", "--weight", 7)
        self.visit("service?name=web")
        self.sees("overridden")
        cut = self.browser.run("return [...document.querySelectorAll('.cell span')].map((name) => name.scrollWidth > name.clientWidth)")
        self.assertEqual(cut, [False, False])

    def test_services(self) -> None:
        self.put_all({f"+svc/{service}/{name}/instance": fields(address=address, zone=MARKUP, version=MARKUP)
                      for service, name, address in [(MARKUP, MARKUP, "10.0.0.1:80"), (MARKUP, "other", "10.0.0.2:80"),
                                                     ("db", "db-1", "10.0.0.1:5432")]})
        self.visit("services")
        self.click("onerror")
        self.sees("2 of 2 up")
        self.fits_narrow_screens()
        self.act("Set weight", "other", ["override", MARKUP, "other", "--weight", 7], "7")
        self.sees("overridden")
        self.act("Drain", "other", ["override", MARKUP, "other", "--status", "draining", "--reason", MARKUP], MARKUP)
        self.sees("1 of 2 up")
        listed = json.loads(self.output("discover", MARKUP, "-w", "json"))["instances"]
        self.assertEqual([(one["status"], one["weight"]) for one in listed], [("up", 100), ("draining", 7)])
        self.act("Restore", "other", ["override", MARKUP, "other", "--clear", "--weight", 7])
        self.sees("2 of 2 up")
        self.assertRegex(self.output("discover", MARKUP), "other .* up +7 ")
        self.act("Restore", "other", ["override", MARKUP, "other", "--clear"])
        self.misses("overridden")
        self.click("10.0.0.1:80")
        self.begin("Drain all", "", ["override", "--host", "10.0.0.1"])
        self.sees("This takes the last instance of db out of service", "dialog")
        self.put_all({"+svc/new/new-1/instance": fields(address="10.0.0.1:81")})
        self.sees("3 instances")
        self.is_refused_as_changed()
        self.act("Drain all", "", ["override", "--host", "10.0.0.1"])
        self.assertEqual([one["available"] for one in self.status()[1]["services"]], [1, 0, 0])
        self.act("Restore all", "", ["override", "--host", "10.0.0.1", "--clear"])
        self.assertEqual([one["available"] for one in self.status()[1]["services"]], [2, 1, 1])

    def test_queues(self) -> None:
        self.visit("queues")
        self.do("tasks", "add", MARKUP, MARKUP, "second", "third")
        self.sees("3 tasks waiting, and no worker")
        self.conclave("tasks", "work", MARKUP, "--retries", 0, "--", "sh", "-c", '[ "$CONCLAVE_TASK_ID" = second ] && sleep 600')
        self.sees("1 waiting, 1 running, 1 failed")
        self.assertRegex(self.browser.text("tbody"), "^Failed <img .* exit status 1 Running second ")
        self.fits_narrow_screens()

    def test_a_failed_task_shows_its_error_and_is_retried(self) -> None:
        odd = f"-{MARKUP}"
        script = '[ "$CONCLAVE_TASK_ID" = good ] || { printf "%s\\n\\342\\200\\256%s\\n" "$0" "$1" >&2; exit 3; }'

        def work(word: str, *flags: str) -> None:
            self.conclave("tasks", "work", MARKUP, "--retries", 0, "--until-empty", *flags, "--", "sh", "-c", script, MARKUP, word).wait()

        self.do("tasks", "add", "--", MARKUP, "good", odd)
        work("first", "--keep-errors")
        self.visit("queues")
        self.sees("0 waiting, 0 running, 1 failed; 1 finished in this batch")
        self.click("exit status 3")
        self.sees(f"{MARKUP} \\u202efirst", "pre")
        self.fits_narrow_screens()
        self.click("Retry", "Failed", "main button")
        self.until("the command", lambda: shlex.split(self.browser.text("dialog code"))
                   == ["conclave", "tasks", "retry", "--endpoints", self.endpoints, "--", MARKUP, odd])
        self.do("tasks", "retry", MARKUP, "--all")
        work("second")
        self.sees("No output is stored")
        self.is_refused_as_changed()
        self.assertEqual(self.item("queues", MARKUP)["failed"], 1)
        self.click("Retry", "Why", "main button")
        self.confirm()
        self.sees("1 waiting, 0 running, 0 failed; 1 finished")
        self.misses("Why")
        # A producer of release 0.9 puts this key, and counts nothing.
        self.do("tasks", "add", "old", "a")
        self.do("put", "+tasks/old/state/tail", "")
        self.visit("queues")
        self.sees("unknown how many have finished")

    def test_jobs_and_keys(self) -> None:
        for command in ["false", "true"]:
            self.conclave("once", MARKUP, "--every", "1h", "--attempts", 2, "--label", MARKUP, "--", command).wait()
        self.visit("jobs")
        self.click("2 runs")
        self.sees("Failed with 1")
        self.assertRegex(self.browser.text("tbody"), "^Succeeded .* 2 Failed with 1 .* 1$")
        self.fits_narrow_screens()
        self.put_all({f"many/{number:04}": "" for number in range(300)} | {b"odd/\xff\x01": "bytes"})
        for version in range(1, 13):
            self.put_all({f"a/b/{MARKUP}": f"{MARKUP} {version}"})
        self.visit("keys")
        for text in ["a/", "b/", "onerror", "Earlier", "Version 2"]:
            self.click(text)
        self.sees(f"{MARKUP} 2", "pre")
        self.assertIn(f"{MARKUP} 2\n", self.output(*shlex.split(self.browser.text(".key .command code"))[1:]))
        self.fits_narrow_screens()
        self.browser.press("/0299")
        self.sees("many/0299")
        self.type("input[type=search]", "ODD")
        self.click("odd/\\xff\\x01")
        self.sees("bytes", "pre")
        self.put_all({b"odd/\xff\x01": "changed"})
        self.sees("changed", "pre")


class Visits(Acting):
    """Other ways to use the page."""

    def setUp(self) -> None:
        super().setUp()
        self.start_console("--title", MARKUP)

    def test_empty_pages_name_commands_that_fill_them(self) -> None:
        self.visit("overview")
        self.sees("Nothing needs attention")
        self.sees("1 of 1 answering")
        self.sees(MARKUP, "aside")
        self.fits_narrow_screens()
        for view in reversed(VIEWS[1:]):
            self.click(view.capitalize(), selector="aside nav a")
            self.sees(f"No {view}")
            self.conclave(*shlex.split(self.browser.text(".empty code"))[1:])
            self.misses(f"No {view}")
        self.assertEqual([len(self.status()[1][view]) for view in VIEWS[1:-1]], [1] * 7)

    def test_every_command_on_a_page_names_the_namespace(self) -> None:
        self.do("lock", "outside", "--detach", "--ttl=600")
        self.console_port = self.port()
        self.url = f"http://127.0.0.1:{self.console_port}/"
        self.start_console("--namespace", "team a/")
        self.visit("locks")
        self.sees("Namespace team a/", "aside")
        self.sees("conclave --namespace 'team a/' lock deploy")
        self.do("--namespace", "team a/", "lock", "deploy", "--detach", "--ttl=600", "--label", "inside")
        self.do("--namespace", "team a/", "put", "greeting", "hello")
        self.click("Break", "inside", "main button")
        self.sees("--namespace 'team a/'", "dialog code")
        self.confirm()
        self.until("the end of the lock", lambda: self.status("--namespace", "team a/")[1]["locks"] == [])
        self.visit("keys?chosen=greeting")
        self.sees("conclave --namespace 'team a/' get greeting")

    def test_a_keyboard_is_enough_and_updates_can_be_paused(self) -> None:
        def tab_to(text: str) -> None:
            self.until(text, lambda: self.browser.press(TAB) or self.browser.text(":focus") == text)
        self.visit("overview")
        tab_to("Locks")
        self.browser.press(ENTER)
        holder = self.hold("deploy", "mine")
        tab_to("Live")
        self.browser.press(ENTER)
        self.conclave("lock", "later")
        self.until("the lock", lambda: "later" in ask(self.console_port, "/api/page?view=locks")[1])
        self.assertNotIn("later", self.browser.text("main"))
        tab_to("Break")
        self.browser.press(ENTER)
        self.sees("Cancel", ":focus")
        self.browser.press(TAB + ENTER)
        self.assertEqual(holder.wait(), 121)

    def test_users_see_and_do_what_they_may(self) -> None:
        self.put_all({f"+svc/{name}/{name}-1/instance": fields(address="10.0.0.1:80") for name in ["mine", "seen", "secret"]})
        self.visit("services")
        self.sees("secret")
        for line in ["user add root:secret", "user add ann:hidden", "role add web", "user grant-role ann web",
                     "role grant-permission web readwrite +svc/mine/ --prefix",
                     "role grant-permission web read +svc/seen/ --prefix", "auth enable"]:
            self.do(*line.split())
        self.type("input[name=user]", "ann")
        self.type("input[name=password]", "wrong" + ENTER)
        self.sees("password is wrong")
        self.sees("conclave user add NAME")
        self.type("input[name=password]", "hidden" + ENTER)
        self.sees("seen")
        self.assertNotIn("secret", self.browser.text())
        self.visit("service?name=seen")
        self.assertEqual(self.browser.text("main button:disabled"), "Drain Set weight")
        self.visit("service?name=mine")
        self.act("Drain", "mine-1", ["override", "mine", "mine-1", "--status", "draining"])
        self.visit("keys?filter=instance&chosen=" + quote("+svc/secret/secret-1/instance"))
        self.sees("2 of 3 keys match")
        self.do("--user", "root:secret", "role", "revoke-permission", "web", "+svc/seen/", "--prefix")
        self.sees("1 of 2 keys match")
        self.click("", selector="button[title='Log out']")
        self.sees("Log in")

    def test_below_a_path_behind_nginx(self) -> None:
        port, other = self.port(), self.port()
        (self.folder / "nginx.conf").write_text(f"""daemon off; master_process off; pid pid; events {{}}
            http {{ access_log off;
              {" ".join(f"{kind}_temp_path .;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])}
              server {{ listen 127.0.0.1:{port}; location /ops/conclave/ {{
                proxy_pass {self.url}; proxy_set_header Host $http_host; }} }}
              server {{ listen 127.0.0.1:{other}; default_type text/html; return 200 elsewhere; }} }}""")
        self.start(PEERS.parent / "sbin" / "nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        self.until("nginx", lambda: ask(other, "/")[0] == 200)
        self.do("rollout", "start", "reboots")
        self.browser.open(f"http://127.0.0.1:{port}/ops/conclave#/rollout?name=reboots")
        self.act("Pause", "", ["rollout", "pause", "reboots"])
        self.sees("Paused")
        self.assertEqual(self.browser.complaints(), [])
        seen = json.loads(ask(self.console_port, "/api/page?view=rollout&name=reboots")[1])["page"]["seen"]
        self.browser.open(f"http://127.0.0.1:{other}/")
        outcomes = self.browser.run("""const [url, body] = arguments;
            const headers = {"Content-Type": "application/json"};
            return Promise.allSettled([fetch(url + "api/page?view=keys"), fetch(url + "api/act", {method: "POST", body, headers}),
                fetch(url + "api/act", {method: "POST", body, mode: "no-cors"})]).then((all) => all.map((one) => one.status))""",
                                    self.url, json.dumps({"kind": "resume", "name": "reboots", "seen": seen}))
        self.assertEqual(outcomes, ["rejected"] * 3)
        self.assertTrue(self.item("rollouts", "reboots")["paused"])
        self.browser.complaints()


class Faults(Acting):
    """One page stays open through all of it."""
    member_count = 3
    restore = [BIN / "conclave", "snapshot", "restore"]

    def goes_on(self, name: str) -> None:
        self.until("a put", lambda: self.conclave("put", f"+svc/{name}/a/instance", "address=10.0.0.1:80\n").wait() == 0)
        self.sees(name)
        self.misses("goes on by itself")

    def kill_members(self) -> None:
        for member in self.members.values():
            member.kill()
            member.wait()

    def start_members(self) -> None:
        self.members = {port: self.start(*member.args) for port, member in self.members.items()}

    def test_leader_change_restart_and_restore(self) -> None:
        console = self.start_console()
        self.visit("services")
        self.browser.run("window.isFirstLoad = true")
        self.goes_on("saved")
        self.assertEqual(self.start(BIN / "conclave", "--endpoints", self.endpoints.split(",")[0], "snapshot", "save",
                                    "backup").wait(), 0, self.recent())
        leader = next(one["name"] for one in self.status()[1]["members"] if one["role"] == "leader")
        self.members[int(leader[1:])].send_signal(signal.SIGSTOP)
        self.goes_on("after-leader")
        self.sees("Overview 1", "aside")
        self.assertEqual([(one["name"], one["kind"]) for one in self.status()[1]["attention"]], [(leader, "unreachable")])

        self.kill_members()
        self.sees("The cluster does not answer")
        self.sees("after-leader")
        self.start_members()
        self.goes_on("after-restart")

        console.kill()
        self.sees("The console is unreachable")
        self.start_console()
        self.goes_on("after-console")

        self.kill_members()
        for member in self.members.values():
            flags = dict(zip(member.args[1::2], member.args[2::2]))
            (self.folder / flags["--data-dir"]).rename(self.folder / f"old-{flags['--name']}")
            named = [word for flag in flags if "listen" not in flag and "client" not in flag for word in (flag, flags[flag])]
            self.assertEqual(self.start(*self.restore, "backup", *named).wait(), 0, self.recent())
        self.start_members()
        self.goes_on("after-restore")
        self.sees("after-restart No instance")
        self.sees("saved 1 of 1 up")
        self.assertTrue(self.browser.run("return window.isFirstLoad"))


class PagesOnEtcd(Pages):
    program = PEERS / "etcd"


class VisitsOnEtcd(Visits):
    program = PEERS / "etcd"


class FaultsOnEtcd(Faults):
    program = PEERS / "etcd"
    restore = [PEERS / "etcdctl", "snapshot", "restore"]
