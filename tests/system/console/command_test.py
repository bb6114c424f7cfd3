"""`conclave status`, and the console without a browser."""
import base64
import json
import re
import shlex
import shutil
import signal
import time
import urllib.request
from typing import Any

from console_rig import ConsoleRig, ask, fields
from rig import BIN, PEERS, Process, Rig


class Command(ConsoleRig):
    def page(self, query: str, **headers: str) -> Any:
        def load() -> Any:
            status, text = ask(self.console_port, f"/api/page?view={query}", **headers)
            return status == 200 and json.loads(text)["frame"]["loaded"] and json.loads(text)
        self.until(query, load)
        return load()

    def pause(self, name: str, **headers: str) -> dict[str, str]:
        return {"kind": "pause", "name": name, "seen": self.page(f"rollout&name={name}", **headers)["page"]["seen_plan"]}

    def make_trouble(self) -> None:
        self.do("rollout", "start", "os", "--version", 1)
        self.conclave("rollout", "run", "os", "--id", "web-1", "--state-dir", self.folder / "state", "--", "false").wait()
        self.conclave("once", "report", "--every", "1h", "--", "false").wait()
        self.do("once", "cleanup", "--every", "1h", "--", "true")
        self.do("semaphore", "backups", "--set-limit", 1)
        self.do("semaphore", "backups", "--freeze")
        self.put_all({"+sem/backups/h//db-1+1": fields(host="db-1", pid=1, since_ms=1, deadline_ms=2),
                      "+svc/web/a/instance": fields(address="10.0.0.1:80", status="down"), "+rollout/bad/s/plan": "?"})

    def test_status_and_metrics_tell_what_needs_attention(self) -> None:
        self.assertIn("Cluster: healthy\n", self.output("status"))
        self.make_trouble()
        code, shown = self.status("--expect-elections", "master")
        self.assertEqual((code, [(one["name"], one["kind"]) for one in shown["attention"]]), (2, [
            ("master", "no_leader"), ("backups", "frozen"), ("backups", "overdue"), ("bad", "unreadable"), ("os", "stopped"),
            ("os", "failed"), ("report", "failed"), ("web", "no_instance")]))
        self.start_console("--expect-elections", "master")
        self.assertEqual([one["text"] for one in self.page("overview")["page"]["findings"]],
                         [one["text"] for one in shown["attention"]])
        metrics = dict(line.rsplit(" ", 1) for line in ask(self.console_port, "/metrics")[1].splitlines())
        for name, value in {'semaphore_overdue_holders{name="backups"}': 1, 'rollout_stopped{name="os"}': 1,
                            'election_has_leader{name="master"}': 0, 'service_available_instances{name="web"}': 0,
                            'job_last_success_timestamp_seconds{name="report"}': 0, "console_reaches_store": 1,
                            'job_last_success_timestamp_seconds{name="cleanup"}': shown["jobs"][0]["last_success_ms"] // 1000,
                            "problems": 8}.items():
            self.assertEqual(float(metrics[f"conclave_{name}"]), value, name)

        def election_shows(**gauges: int) -> None:
            lines = {f'conclave_election_{name}{{name="master"}} {value}' for name, value in gauges.items()}
            self.until(str(gauges), lambda: lines <= set(ask(self.console_port, "/metrics")[1].splitlines()))

        def stand(value: str, position: int, follow: str) -> Process:
            return self.conclave("elect", "master", value, "--stay", "--max-lag", 10, "--priority-from", f"echo {position}",
                                 "--on-follower", follow)
        stand("leader", 1000, "true")
        self.until("a first leader", lambda: self.conclave("elect", "master", "--hand-over", "leader").wait() == 0)
        election_shows(has_leader=1, paused=0, failing_followers=0, held_candidates=0, absent_candidates=0, successor_lag=0)
        stand("behind", 700, "true")
        stand("failing", 600, "false")
        leaving = stand("leaving", 900, "true")
        election_shows(paused=0, failing_followers=1, held_candidates=3, absent_candidates=0, successor_lag=100)
        leaving.terminate()
        election_shows(paused=0, failing_followers=1, held_candidates=2, absent_candidates=1, successor_lag=300)
        self.do("elect", "master", "--pause")
        election_shows(paused=1)

    def lock_metrics(self) -> dict[str, float]:
        found = re.findall(r"^conclave_lock_(\S+) (.*)", ask(self.console_port, "/metrics")[1], re.M)
        return {name.removeprefix("oldest_").removesuffix("_seconds"): float(value) for name, value in found}

    def test_metrics_tell_of_contention_in_three_series(self) -> None:
        self.store_call("lease/grant", {"TTL": 600, "ID": 7})
        for key, hours in [*((f"alone-{number}/7+lock-1", 3) for number in range(20)), ("db/7+lock-1", 2), ("db/7+lock-2", 1)]:
            self.put_all({key: fields(host="a", pid=1, since_ms=int(time.time() - 3600 * hours) * 1000)}, lease=7)
        for value in ["leader", "standby"]:
            self.conclave("elect", "master", value, "--stay")
            self.until(value, lambda value=value: value in self.output("get", "--prefix", "master/"))
        self.start_console()
        self.page("locks")
        shown = self.lock_metrics()
        self.assertEqual((len(shown), shown["waiters"], shown["hold"] // 3600, shown["contended_hold"] // 3600), (3, 1, 3, 2))
        self.do("del", "db/7+lock-1")
        self.until("no waiter", lambda: self.lock_metrics()["waiters"] == 0)
        self.assertEqual(self.lock_metrics().keys(), {"waiters", "hold"})
        self.conclave("lock", "db")
        self.until("a waiter", lambda: self.lock_metrics()["waiters"] == 1)
        self.assertLess(self.lock_metrics()["contended_hold"], 600, "the holder's own wait does not count")

    def test_unknown_metrics_of_locks_are_absent(self) -> None:
        self.store_call("lease/grant", {"TTL": 600, "ID": 7})
        self.put_all({"of-etcdctl/7": ""}, lease=7)
        self.start_console()
        self.page("locks")
        self.assertEqual(self.lock_metrics(), {"waiters": 0})
        (member,) = self.members.values()
        member.kill()
        self.until("no metric", lambda: not self.lock_metrics())

    def test_a_value_that_the_leader_shares_is_no_successor(self) -> None:
        for count in (1, 2):
            self.conclave("elect", "vip", "10.0.0.9", "--stay")
            self.until("a candidate", lambda count=count: self.output("get", "--prefix", "vip/").count("10.0.0.9") == count)
        self.until("a leader", lambda: self.conclave("elect", "vip", "--leader").wait() == 0)
        self.start_console()
        self.until("its promotion", lambda: self.page("elections")["page"]["items"][0]["has_leader"])
        leader, follower = self.page("elections")["page"]["items"][0]["candidates"]
        for name in ["10.0.0.9", leader["host"], f"10.0.0.9@{leader['host']}"]:
            self.assertNotEqual(self.conclave("elect", "vip", "--hand-over", name).wait(), 0)
            self.assertIn(f"{name} names both the leader and another candidate", self.recent())
        self.assertIn("already", self.output("elect", "vip", "--hand-over", leader["key"]))
        self.assertIn(follower["key"], self.output("elect", "vip", "--list", "-w", "json"))
        self.assertIn("handed over", self.output("elect", "vip", "--hand-over", follower["key"]))

    def test_status_fits_a_screen_and_follows_the_store(self) -> None:
        self.put_all({f"+svc/s{number}/a/instance": fields(address="10.0.0.1:80") for number in range(100)})
        self.do("lock", "odd", "--detach", "--label", "\x1b[2J\n", "--ttl", 600)
        text = self.output("status")
        self.assertEqual((text.count("\n"), text.count("\x1b")), (40, 0))
        self.assertEqual(self.output("status", "--all").count("1 of 1 up"), 100)
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", "--watch", output="watch")
        self.until("the first state", lambda: "Services: 100" in (self.folder / "watch").read_text())
        self.do("lock", "deploy", "--detach", "--label", "by hand", "--ttl", 600)
        self.until("the lock", lambda: "(by hand)" in (self.folder / "watch").read_text())
        next(iter(self.members.values())).kill()
        code, shown = self.status("--command-timeout", "300ms")
        self.assertEqual((code, shown["available"]), (122, False))
        self.until("the outage", lambda: "NOT AVAILABLE" in (self.folder / "watch").read_text())

    def test_status_finds_what_has_vanished_in_the_history(self) -> None:
        def notices() -> list[str]:
            code, shown = self.status()
            self.assertEqual(code, 0)
            return [one["name"] for one in shown["attention"]]
        candidate = self.conclave("elect", "db/master", "a", "--stay")
        self.until("a leader", lambda: self.item("elections", "db/master").get("leader"))
        candidate.terminate()
        candidate.wait()
        self.put_all({f"+svc/{name}/a/instance": fields(address="10.0.0.1:80") for name in ["a", "a-1", "a0", "b"]})
        saved = self.store_call("kv/range", {"key": "eA=="})["header"]["revision"]
        for name in ["a-1", "a0"]:
            self.do("del", f"+svc/{name}/", "--prefix")
        self.assertEqual(notices(), ["db/master", "a-1", "a0"])
        self.store_call("kv/compaction", {"revision": saved})
        self.assertEqual(notices(), ["a-1", "a0"])
        self.assertEqual(self.status("--expect-services", "a0")[0], 2)

    def test_a_host_is_drained_in_one_guarded_write(self) -> None:
        def act(kind: str, host: str, total: int, then: dict[str, str] | None = None) -> int:
            self.until("the instances", lambda: self.page(f"host&name={host}")["page"]["total"] == total)
            seen = self.page(f"host&name={host}")["page"]["seen"]
            self.put_all(then or {})
            return ask(self.console_port, "/api/act", {"kind": kind, "name": host, "seen": seen})[0]

        def overrides() -> list[int]:
            kvs = json.loads(self.output("get", "+svc/", "--prefix", "-w", "json"))["kvs"]
            return [kv["mod_revision"] for kv in kvs if base64.b64decode(kv["key"]).endswith(b"/override")]
        self.put_all({f"+svc/web/{host}-{n}/instance": fields(address=f"{host}:{n + 1}")
                      for host, count in [("small", 3), ("large", 70)] for n in range(count)})
        self.start_console()
        # The console pauses after the first of these events, so that its copy lacks the second.
        for name in ["small-0", "small-3"]:
            later = {f"other/{n}": "" for n in range(128)} | {f"+svc/web/{name}/instance": fields(address="small:99")}
            self.assertEqual((act("drain_host", "small", 3, later), overrides()), (409, []))
            self.until("the change", lambda: "small:99" in json.dumps(self.page(f"service&name=web&chosen={name}")))
        self.assertEqual(act("drain_host", "small", 4), 200)
        self.assertEqual((len(overrides()), len(set(overrides()))), (4, 1))
        self.assertEqual((act("drain_host", "large", 70), len(overrides())), (200, 74))
        self.until("the drain", lambda: self.page("service&name=web")["page"]["counts"] == {"draining": 74})
        self.assertEqual((act("clear_host", "large", 70), len(overrides())), (200, 4))

    def test_restoring_a_host_forgets_its_lost_instance(self) -> None:
        lost = self.conclave("register", "web", "192.0.2.1:80", "--check", "true", "--ttl", "2s")
        self.until("the record", lambda: "size=1" in self.output("get", "--prefix", "+svc/"))
        lost.kill()
        self.until("the loss", lambda: "/instance" not in self.output("get", "--prefix", "+svc/", "--keys-only"))
        self.start_console()
        seen = self.page("host&name=192.0.2.1")["page"]["seen"]
        self.assertEqual(ask(self.console_port, "/api/act", {"kind": "clear_host", "name": "192.0.2.1", "seen": seen})[0], 200)
        self.assertEqual(self.output("get", "--prefix", "+svc/"), "")

    def test_a_name_does_not_become_a_flag_of_the_command(self) -> None:
        self.put_all({"+svc/web/--help/instance": fields(address="10.0.0.1:80")})
        self.start_console()
        seen = self.page("service&name=web")["page"]["instances"][0]["seen"]
        action = {"kind": "drain", "name": "web", "target": "--help", "seen": seen, "reason": "--"}
        command = json.loads(ask(self.console_port, "/api/command", action)[1])["command"]
        self.assertEqual(self.start(BIN / "conclave", *shlex.split(command)[1:]).wait(), 0, self.recent())
        self.assertEqual(self.item("services", "web")["available"], 0)

    def test_a_break_keeps_the_lock_taken_until_its_holder_has_stopped(self) -> None:
        self.start_console()
        process = self.conclave("lock", "a", "--ttl", "10m", "--", "/bin/sh", "-c", "touch ready; exec sleep 600")
        self.until("the lock", lambda: (self.folder / "ready").exists() and self.page("locks")["page"]["items"])
        process.send_signal(signal.SIGSTOP)
        holder = self.page("locks")["page"]["items"][0]["contenders"][0]
        action = {"kind": "break_lock", "name": "a", "key": holder["key"], "seen": holder["fence"]}
        self.assertEqual([ask(self.console_port, "/api/act", action)[0] for _ in range(2)], [200, 200])
        self.assertEqual(self.conclave("lock", "a", "--timeout", 0, "--", "true").wait(), 120)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(60), 121)
        self.do("lock", "a", "--timeout", 0, "--", "true")

    def test_the_shown_command_works_in_a_shell_for_odd_names(self) -> None:
        self.start_console()
        for number, name in enumerate(["-x", "--", "help", " it's\t$(x) ", "a\u200b\u00a0b", "line\nend"], 10):
            self.store_call("lease/grant", {"TTL": 600, "ID": number})
            self.put_all({f"{name}/{number:x}": ""}, lease=number)
            self.until("the lock", lambda: [one["name"] for one in self.page("locks")["page"]["items"]] == [name])
            holder = self.page("locks")["page"]["items"][0]["contenders"][0]
            action = {"kind": "break_lock", "name": name, "key": holder["key"], "seen": holder["fence"]}
            command = json.loads(ask(self.console_port, "/api/command", action)[1])["command"]
            self.assertTrue(command.isascii() and command.isprintable(), command)
            self.assertEqual(self.start("/bin/bash", "-c", f"{BIN}/{command}".replace(" lock ", " lock --force ", 1)).wait(), 0, self.recent())
            self.assertEqual(self.status()[1]["locks"], [])

    def test_problems_get_their_lines_before_anything_healthy(self) -> None:
        self.put_all({f"+svc/{status}-{number}/a/instance": fields(address="10.0.0.1:80", status=status)
                      for status, count in [("up", 50), ("down", 36)] for number in range(count)})
        self.assertEqual(self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", output="screen").wait(), 2)
        text = (self.folder / "screen").read_text()
        self.assertEqual((text.count("\n  ! "), text.count("\n"), "with --all" in text), (36, 40, True))

    def test_a_store_that_does_not_answer_is_a_problem(self) -> None:
        def has_problems(count: int) -> bool:
            return f"\nconclave_problems {count}\n" in ask(self.console_port, "/metrics")[1]
        (member,) = self.members.values()
        member.send_signal(signal.SIGSTOP)
        self.start_console()
        self.assertFalse(has_problems(0))
        member.send_signal(signal.SIGCONT)
        self.until("no problem", lambda: has_problems(0))

    def test_the_metrics_report_no_health_that_the_console_cannot_see(self) -> None:
        def metrics(login: bytes) -> str:
            return ask(self.console_port, "/metrics", Authorization="Basic " + base64.b64encode(login).decode())[1]
        self.put_all({"+svc/web/a/instance": fields(address="10.0.0.1:80", status="up")})
        for line in ["user add root:secret", "user add ann:hidden", "role add ops", "user grant-role ann ops",
                     "role grant-permission ops read +svc/ --prefix", "auth enable"]:
            self.do(*line.split())
        self.start_console()
        self.until("ann's metrics", lambda: "\nconclave_console_reads_all_keys 0\n" in metrics(b"ann:hidden"))
        self.assertNotIn("\nconclave_problems ", metrics(b"ann:hidden"))
        self.until("root's metrics", lambda: "\nconclave_problems 0\n" in metrics(b"root:secret"))
        self.assertIn('conclave_service_available_instances{name="web"} 1', metrics(b"root:secret"))
        for member in self.members.values():
            member.kill()
        self.until("the outage", lambda: "\nconclave_console_reaches_store 0\n" in metrics(b"root:secret"))
        self.assertNotIn('name="web"', metrics(b"root:secret"))

    def test_the_release_of_a_member_and_the_expiry_of_a_detached_lock_are_shown(self) -> None:
        self.do("lock", "deploy", "--detach", "--ttl", "90m")
        self.assertRegex(self.output("status"), "deploy .*, expires in 1 h")
        shown = self.status()[1]
        self.assertAlmostEqual(shown["locks"][0]["holders"][0]["expires_ms"] / 1000, time.time() + 5400, delta=120)
        self.assertEqual(shown["members"][0]["version"], self.output("endpoint", "status").split(", ")[2])
        self.start_console()
        self.until("the expiry", lambda: self.page("locks")["page"]["items"][0]["contenders"][0]["expires_ms"])

    def test_prefixes_confine_status_and_the_console(self) -> None:
        for name in ["ours", "theirs"]:
            self.do("lock", f"{name}/deploy", "--detach", "--ttl", 600)
            self.do("rollout", "start", name)
        flags = ["--prefixes", "ours/,+rollout/ours/"]
        shown = self.status(*flags)[1]
        self.assertEqual([one["name"] for one in shown["locks"] + shown["rollouts"]], ["ours/deploy", "ours"])
        self.start_console(*flags)
        self.assertEqual(self.page("keys&filter=theirs")["page"]["levels"][0]["total"], 0)
        self.assertEqual(ask(self.console_port, "/api/key?key=%2brollout/theirs/s/plan")[0], 403)
        self.assertEqual(ask(self.console_port, "/api/act", {**self.pause("ours"), "name": "theirs"})[0], 403)
        self.assertEqual(ask(self.console_port, "/api/act", self.pause("ours"))[0], 200)

    def test_other_programs_keys_are_not_walked_to_find_locks(self) -> None:
        def sent_bytes() -> float:
            metrics = ask(next(iter(self.members)), "/metrics")[1]
            return float(re.findall(r"^etcd_network_client_grpc_sent_bytes_total (.*)", metrics, re.M)[0])
        self.put_all({f"/registry/{number:01000}": "" for number in range(500)})
        self.do("lock", "deploy", "--detach", "--ttl", 600)
        before = sent_bytes()
        self.assertTrue(self.item("locks", "deploy"))
        self.start_console()
        self.assertEqual(self.page("locks")["page"]["all"], 1)
        self.assertLess(sent_bytes() - before, 100_000)
        self.assertEqual(self.page("keys")["page"]["all"], 501)
        self.assertGreater(sent_bytes() - before, 500_000)
        for lease in range(1, 503):  # with more leases than keys, the keys are walked
            self.store_call("lease/grant", {"TTL": 600, "ID": lease})
        self.assertTrue(self.item("locks", "deploy"))

    def test_a_user_with_few_rights_finds_locks_whose_lease_has_other_keys(self) -> None:
        lease = int(self.store_call("lease/grant", {"TTL": 600})["ID"])
        self.put_all({f"{owner}/deploy/{lease:x}": "" for owner in ["ours", "theirs"]}, lease=lease)
        for line in ["user add root:secret", "user add ann:hidden", "role add ops", "user grant-role ann ops",
                     "role grant-permission ops read ours/ --prefix", "auth enable"]:
            self.do(*line.split())
        self.assertEqual([one["name"] for one in self.status("--user", "ann:hidden")[1]["locks"]], ["ours/deploy"])

    def test_a_logout_ends_the_watch_of_the_last_session(self) -> None:
        def watches() -> int:
            metrics = ask(next(iter(self.members)), "/metrics")[1]
            return int(re.findall(r"^etcd_debugging_mvcc_watcher_total (.*)", metrics, re.M)[0])
        for line in ["user add root:secret", "auth enable"]:
            self.do(*line.split())
        self.start_console()
        logins = [ask(self.console_port, "/api/login", {"user": "root", "password": "secret"}) for _ in range(2)]
        first, second = [{"X_Conclave_Session": json.loads(login[1])["token"]} for login in logins]
        self.until("one watch", lambda: watches() == 1)
        ask(self.console_port, "/api/logout", {}, **first)
        self.assertEqual((self.page("locks", **second)["frame"]["user"], watches()), ("root", 1))
        ask(self.console_port, "/api/logout", {}, **second)
        self.until("no watch", lambda: watches() == 0)

    def test_a_deeply_nested_body_is_only_bad_input(self) -> None:
        self.start("/usr/bin/prlimit", f"--stack={1 << 20}", BIN / "conclave", "--endpoints", self.endpoints, "console",
                   "--listen", f"127.0.0.1:{self.console_port}")
        self.page("overview")
        body = '{"a":' + "[" * 32_000 + "]" * 32_000 + ',"b":1,"c":1}'
        self.assertEqual(ask(self.console_port, "/api/login", body.encode())[0], 403)

    def test_other_sites_and_unguarded_actions_are_refused(self) -> None:
        self.do("rollout", "start", "os")
        self.start_console("--origin", "https://ops.example/conclave/")
        action = self.pause("os")
        for status, headers in [(421, {"Host": "other.example"}), (403, {"Origin": "http://other.example"}),
                                (403, {"Origin": "null"}), (403, {"Sec_Fetch_Site": "same-site"})]:
            for path, body in [("/api/act", action), ("/api/page?view=keys", None), ("/metrics", None)]:
                self.assertEqual(ask(self.console_port, path, body, **headers)[0], status, (path, headers))
        for body in [{**action, "seen": ""}, {**action, "seen": "0"}, {**action, "kind": "erase"}, [], "x"]:
            self.assertEqual(ask(self.console_port, "/api/act", body)[0], 400, body)
        self.assertFalse(self.item("rollouts", "os")["paused"])
        for status in [200, 409]:
            self.assertEqual(ask(self.console_port, "/any/path/api/act", action, Origin="https://ops.example")[0], status)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.url) as page:
            self.assertIn("default-src 'none'; script-src 'self';", page.headers["Content-Security-Policy"])

    def test_a_read_only_console_allows_no_action(self) -> None:
        self.do("rollout", "start", "os")
        self.start_console("--read-only")
        self.assertEqual(ask(self.console_port, "/api/act", self.pause("os")),
                         (403, "this console was started with --read-only\n"))
        self.assertFalse(self.item("rollouts", "os")["paused"])

    def test_a_tasks_error_and_retry_need_the_rights_for_its_queue(self) -> None:
        for name in ["mine", "seen", "secret", "outside"]:
            self.do("tasks", "add", name, "a")
            self.conclave("tasks", "work", name, "--retries", 0, "--until-empty", "--keep-errors", "--", "sh", "-c", "echo oops >&2; false").wait()
        for line in ["user add root:secret", "user add ann:hidden", "role add ops", "user grant-role ann ops",
                     "role grant-permission ops readwrite +tasks/mine/ --prefix", "role grant-permission ops read +tasks/seen/ --prefix",
                     "role grant-permission ops readwrite +tasks/outside/ --prefix", "auth enable"]:
            self.do(*line.split())
        self.start_console("--prefixes", "+tasks/m,+tasks/s")
        self.until("a login", lambda: ask(self.console_port, "/api/task?name=mine&id=a")[0] == 401)
        token = json.loads(ask(self.console_port, "/api/login", {"user": "ann", "password": "hidden"})[1])["token"]

        def as_ann(path: str, body: object = None) -> tuple[int, str]:
            return ask(self.console_port, f"/api/{path}", body, X_Conclave_Session=token)

        queues = json.loads(as_ann("page?view=queues")[1])["page"]["items"]
        self.assertEqual([(one["name"], one["may"]) for one in queues], [("mine", True), ("seen", False)])
        self.assertIn("oops", json.loads(as_ann("task?name=seen&id=a")[1])["output"])
        self.assertEqual([as_ann(f"task?{query}")[0] for query in ["name=secret&id=a", "name=outside&id=a", "name=mine&id=b"]], [403, 403, 409])
        self.assertEqual([as_ann("act", {"kind": "retry_task", "name": one["name"], "target": "a", "seen": one["failed_tasks"][0]["seen"]})[0]
                          for one in queues], [200, 403])

    def test_rights_of_the_visitor_count_not_those_of_the_console(self) -> None:
        for line in ["rollout start seen", "rollout start secret", "user add root:secret", "user add ann:hidden",
                     "user add bob:none", "role add ops", "user grant-role ann ops",
                     "role grant-permission ops read +rollout/seen/ --prefix", "auth enable"]:
            self.do(*line.split())
        for user, names in [("ann:hidden", ["seen"]), ("bob:none", []), ("root:secret", ["secret", "seen"])]:
            self.assertEqual([one["name"] for one in self.status("--user", user)[1]["rollouts"]], names)
        self.assertEqual(self.status(), (1, None))
        self.start_console("--user", "root:secret")
        self.until("a login", lambda: ask(self.console_port, "/api/page?view=keys")[0] == 401)
        for path in ["/metrics", "/api/key?key=x"]:
            self.assertEqual(ask(self.console_port, path, X_Conclave_Session="made-up")[0], 401)
        for user, password in [("", ""), ("ann", ""), ("root", "hidden")]:
            self.assertEqual(ask(self.console_port, "/api/login", {"user": user, "password": password})[0], 403)
        login = ask(self.console_port, "/api/login", {"user": "ann", "password": "hidden"})
        session = {"X_Conclave_Session": json.loads(login[1])["token"]}
        self.assertEqual(ask(self.console_port, "/api/act", self.pause("seen", **session), **session)[0], 403)
        self.assertEqual(ask(self.console_port, "/api/key?key=%2brollout/secret/s/plan", **session)[0], 403)
        metrics = ask(self.console_port, "/metrics", Authorization="Basic " + base64.b64encode(b"ann:hidden").decode())[1]
        self.assertEqual(("seen" in metrics, "secret" in metrics), (True, False))
        self.do("--user", "root:secret", "user", "delete", "ann")
        self.until("the session's end", lambda: ask(self.console_port, "/api/page?view=keys", **session)[0] == 401)


class WithCertificate(Rig):
    """A store that has no users, and admits whoever has a certificate. Its own expires in two days."""
    admin = ["--cacert", "cert", "--cert", "cert", "--key", "key"]

    def setUp(self) -> None:
        super().setUp()
        (self.folder / "index").touch()
        (self.folder / "ca.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\n"
                                             "default_md=sha256\ncopy_extensions=copy\npolicy=names\n[names]\nCN=supplied\n")
        for line in ["req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=admin -keyout key -out request "
                     "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:TRUE",
                     "ca -batch -notext -config ca.conf -selfsign -create_serial -keyfile key -in request -out cert "
                     "-startdate 20200101000000Z -days 2"]:
            self.assertEqual(self.start("/usr/bin/openssl", *line.split()).wait(), 0, self.recent())
        self.endpoints = f"https://127.0.0.1:{self.port()}"
        self.start(BIN / "conclaved", "--listen-client-urls", self.endpoints, "--advertise-client-urls", self.endpoints,
                   "--listen-peer-urls", f"http://127.0.0.1:{self.port()}", "--cert-file", "cert", "--key-file", "key",
                   "--client-cert-auth", "--trusted-ca-file", "cert")
        self.until("a store", lambda: self.conclave(*self.admin, "rollout", "start", "os").wait() == 0)

    def test_a_certificate_that_expires_soon_is_a_problem(self) -> None:
        self.assertEqual(self.conclave(*self.admin, "status").wait(), 2)
        self.assertRegex(self.recent(), "! member default +warns that the certificate in --cert-file expires at")
        port = self.port()
        self.conclave(*self.admin, "console", "--listen", f"127.0.0.1:{port}")
        self.until("the problem", lambda: "--cert-file expires at" in ask(port, "/api/page?view=overview")[1])

    def test_visitors_see_only_what_they_are_meant_to(self) -> None:
        admin = self.admin
        lease = self.output(*admin, "lease", "grant", 600).split()[1]
        self.do(*admin, "put", "config/a", "public")
        written = self.output(*admin, "put", "secret/a", "hidden", "--lease", lease, "-w", "json")
        for flags, statuses in [([], [200, 403, 403]), (["--show-keys", "config/"], [200, 200, 403]),
                                (["--show-keys", "*"], [200, 200, 200])]:
            port = self.port()
            self.conclave(*admin, "console", "--listen", f"127.0.0.1:{port}", *flags)
            self.until("the keys", lambda: "+rollout/" in ask(port, "/api/page?view=keys")[1])
            self.assertEqual([ask(port, f"/api/key?key={key}")[0] for key in ["%2brollout/os/s/plan", "config/a", "secret/a"]],
                             statuses)
            self.assertEqual("secret/" in ask(port, "/api/page?view=keys")[1], statuses[2] == 200)
            action = {"kind": "break_lock", "name": "secret", "key": "secret/a",
                      "seen": str(json.loads(written)["header"]["revision"])}
            self.assertEqual(ask(port, "/api/act", action)[0], 409)
        self.assertIn("see only Conclave's own keys; --show-keys", self.recent())


class Wiped(ConsoleRig):
    def test_a_store_that_has_passed_its_former_revision_unseen_is_read_again(self) -> None:
        self.put_all({"old": ""})
        console = self.start_console()
        self.until("the key", lambda: '"old"' in ask(self.console_port, "/api/page?view=keys")[1])
        console.send_signal(signal.SIGSTOP)
        (port, member), = self.members.items()
        member.kill()
        member.wait()
        shutil.rmtree(self.folder / f"m{port}")
        self.start(*member.args)
        self.until("the store", lambda: self.conclave("get", "x").wait() == 0)
        self.put_all({"new-1": "", "new-2": ""})
        console.send_signal(signal.SIGCONT)
        self.until("the new keys", lambda: '"new-1"' in ask(self.console_port, "/api/page?view=keys")[1])
        self.assertNotIn('"old"', ask(self.console_port, "/api/page?view=keys")[1])


class CommandOnEtcd(Command):
    program = PEERS / "etcd"
