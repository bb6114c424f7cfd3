"""What an operator puts into a rollout's plan, and who may change it."""
import os
import shlex
import shutil
import subprocess
from unittest import mock

from rig import PEERS
from rollout_test import BLOCK, CONCLAVE, NOTE, Fleet


class OnConclaved(Fleet):
    def file(self, text: str) -> str:
        path = self.folder / "hosts.csv"
        path.write_bytes(text.encode())
        return str(path)

    def announce(self, host: str, status: str = "up") -> None:
        self.do("put", f"+svc/web/{host}/instance", f"address={host}:80\nstatus={status}\n")

    def test_the_next_version_keeps_the_safeguards(self) -> None:
        for host in "abc":
            self.announce(host)
        self.order("start", "--version", "v1", "--canary", "a", "--waves", "1,100%", "--soak", "1h", "--deadline", "1h",
                   "--keep-up", "web=2", "--hosts", self.file("a\nb\nc\n"))
        plan = self.state()["plan"]
        for _ in range(2):
            shown = self.order("start", "--version", "v2")
            self.assertIn("wave 1 of 2 (1,100%); canaries a; soak 1h\n  limit 1", shown)
            self.assertNotIn("conclave:", shown)
            self.assertEqual(self.state()["plan"], plan)
        self.order("start", "--version", "v3", "--fleet", 5, "--keep-up", "none")
        self.assertEqual(self.state()["plan"], plan | {"fleet": 5, "listed": 0, "keep_up": []})
        shown = self.order("start", "--version", "v4", "--reset", "--deadline", "2h")
        self.assertEqual(shown, "up v4: 0 done\n  limit 1; failures 0 of 1; deadline 2h\n")

    def test_a_new_deadline_does_not_inherit_the_release_of_overdue_hosts(self) -> None:
        for number, (flags, action) in enumerate([(["--deadline", "1h", "--on-overdue", "release"], "release"), ([], "release"),
                                                  (["--deadline", "5m"], "hold")]):
            self.order("start", "--version", f"v{number}", *flags)
            self.assertEqual(self.state()["plan"]["on_overdue"], action)

    def test_a_retired_canary_is_not_inherited(self) -> None:
        for version, is_done, reason in ("v1", True, ()), ("v2", False, ("--reason", "its disk")):
            self.order("start", "--version", version, "--canary", "a")
            if is_done:
                self.ends(self.host("a"))
            self.order("retire", "a", *reason)
            self.assertIn("the canary a is retired", self.order("start", "--version", "next", status=123))
            self.assertEqual(self.state()["version"], version)
        self.order("start", "--version", "v3", "--canary", "b")
        self.order("skip", "b")
        self.assertIn("canaries b", self.order("start", "--version", "v4"))

    def test_a_safeguard_that_cannot_work_is_refused_and_changes_nothing(self) -> None:
        self.announce("a")
        self.announce("b", "down")
        self.order("start", "--version", "v1", "--canary", "a1,b1", "--hosts", self.file("a1\nb1\nc\n"))
        self.ends(self.host("a1"))
        (self.folder / "others").write_text("a1\nc\n")
        (self.folder / "racks").write_text("host,rack\na1,x\nb1,x\n")
        before = self.state()["revision"]
        for line, cause in {"start --version v2 --canary a": "the canary a is not in the list of hosts; the nearest name is a1",
                            f"start --version v2 --hosts {self.folder}/others": "the canary b1 is not in the list",
                            f"set --hosts {self.folder}/others": "the canary b1 is not in the list",
                            f"set --hosts {self.folder}/racks --zone-limit 1": "rename that column to zone",
                            "start --version v2 --keep-up wbe=1": "wbe=1 names a service without instances",
                            "start --version v2 --waves 100% --soak 1h": "a single wave",
                            "start --version v2 --fleet 3 --waves 3 --soak 1h": "a single wave",
                            "set --recheck": "done already", "hold b": "the nearest name is b1", "skip b": "the nearest name is b1"}.items():
            self.assertIn(cause, self.order(*line.split(), status=123))
        self.assertEqual(self.state()["revision"], before)
        self.order("set", "--hosts", self.file("b1\nc\n"), "--keep-up", "web=1")

    def test_a_minimum_is_accepted_while_instances_are_missing(self) -> None:
        self.announce("a")
        self.assertIn("only 0 instances would stay up", self.order("start", "--version", "v1", "--keep-up", "web=2"))
        self.do("del", "+svc/web/a/instance")
        self.order("start", "--version", "v2", "--keep-up", "web=2")

    def test_a_list_of_ten_thousand_hosts(self) -> None:
        names = [f"web-{number}.frontend.production.eu-central.datacenter.example" for number in range(10_000)]
        rows = "".join(f"{name};rack-{number % 40}\r\n" for number, name in enumerate(names))
        start = "start", "--version", "v1", "--hosts", self.file("\ufeffhost;zone\r\n" + rows), "--limit", "1%"
        self.assertIn(f"web-7 is not in the list of hosts; the nearest name is {names[7]}", self.order(*start, "--canary", "web-7", status=123))
        self.order(*start)
        self.ends(self.host(names[41]))
        self.ends(self.host("stranger"), 1)
        self.assertIn("stranger is not in the list", self.recent())
        self.assertIn("line 2", self.order("set", "--hosts", self.file("a east\na west\n"), status=123))
        self.assertIn("the list has 10000", self.order("set", "--fleet", 7, status=123))
        self.assertRegex(self.order("wait", "--timeout", 0, status=120), "never asked: web-0.* and 9989 more")
        self.order("set", "--hosts", self.file(f"{names[41]}\nlate\n"))
        self.assertIn("late, has never asked", self.order("status"))
        self.ends(self.host("late"))
        self.assertIn("2 of 2 done", self.order("wait"))
        self.assertEqual([host["zone"] for host in self.state()["hosts"] if host["id"] == names[41]], ["rack-1"])

    def test_keep_up_refuses_and_explains(self) -> None:
        for host, status in ("a", "up"), ("b", "up"), ("c", "down"):
            self.announce(host, status)
        self.assertIn("SERVICE=N", self.order("start", "--keep-up", "web", status=123))
        shown = self.order("start", "--version", "v1", "--keep-up", "web=2")
        self.assertIn("nobody is admitted: keep-up web=2: only 1 instance would stay up", shown)
        self.ends(self.host("a"), 1)
        self.assertIn("none with --drain=false", self.recent())
        self.order("set", "--keep-up", "none")
        self.ends(self.host("a"))

    def test_a_wrong_drain_host_is_a_problem_and_each_obstacle_is_named_once(self) -> None:
        def overview() -> str:
            return subprocess.run([CONCLAVE, "--endpoints", self.endpoints, "status"], capture_output=True,
                                  text=True, timeout=120).stdout

        for host in "ab":
            self.announce(host)
        self.assertIn("apart from a, nobody is admitted: canaries have to succeed first: a\n",
                      self.order("start", "--version", "v1", "--keep-up", "web=1", "--canary", "a"))
        self.assertNotIn("exempt", overview())
        host = self.host("a", BLOCK, "--drain-host", "127.0.0.9", "--drain-time", "0s")
        self.until("its start", self.lines)
        self.assertIn("a is exempt from --keep-up, because --drain-host matches no instance", overview())
        self.assertIn("\n  nobody is admitted: canaries have to succeed first: a\n"
                      "  nobody is admitted: wave 1 is full, and still at work\n"
                      "  nobody is admitted: the limit of 1 at once is reached\n", self.order("status"))
        (self.folder / "go").touch()
        self.ends(host)

    def test_a_waiting_host_pauses_a_store_that_has_gone_back(self) -> None:
        def restart(restore: bool) -> None:
            self.member.kill()
            self.member.wait()
            [data] = self.folder.glob("m[0-9]*")
            if restore:
                shutil.rmtree(data)
            shutil.copytree(*((self.folder / "backup", data) if restore else (data, self.folder / "backup")))
            assert isinstance(self.member.args, list)
            self.member = self.start(*self.member.args)
            self.until("a store", lambda: self.conclave("get", "x").wait() == 0)

        self.order("start", "--version", "v1")
        restart(restore=False)
        self.order("pause")
        host = self.host("a")
        self.until("its wait", lambda: self.hosts() == {"a": "waiting"})
        restart(restore=True)
        self.until("the pause", lambda: "paused: the store has gone back" in self.order("status"))
        self.assertEqual(self.lines(), [])
        self.order("resume")
        self.ends(host)

    def test_a_host_runs_with_the_role_that_the_hint_names_and_gives_no_orders(self) -> None:
        self.order("start", "--version", "v1", "--waves", "1,100%", "--soak", "1s", "--deadline", "1h",
                   "--hosts", self.file("a east\nb east\n"))
        for line in ("user add root:secret", "user add host:hidden", "role add ROLE", "user grant-role host ROLE",
                     "auth enable"):
            self.do(*line.split())
        self.enterContext(mock.patch.dict(os.environ, CONCLAVE_USER="host:hidden"))
        self.ends(self.host("a"), 1)
        hint = self.recent().split("a host needs: ")[1].split(";")[0]
        with mock.patch.dict(os.environ, CONCLAVE_USER="root:secret"):
            for command in hint.split(" && "):
                self.do(*shlex.split(command)[1:])

        first = self.host("a", BLOCK)
        self.until("its start", self.lines)
        second = self.host("b", f"{NOTE}; exit 3")
        self.until("its wait", lambda: self.hosts()["b"] == "waiting")
        (self.folder / "go").touch()
        self.ends(first)
        self.ends(second, 3)
        before = self.state()
        for line in ("start --version evil", "set --limit 9", "resume", "forgive", "hold a", "retry b", "abort",
                     "delete", "delete --force"):
            self.assertIn("an operator, but no host, needs", self.order(*line.split(), status=1))
        for key in ("s/plan", "x/a", "y/0", "deleted"):
            self.ends(self.conclave("put", f"+rollout/up/{key}", "x"), 1)
        self.assertEqual((self.state(), self.lines()), (before, ["a v1", "b v1"]))


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
