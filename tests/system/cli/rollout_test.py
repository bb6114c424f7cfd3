"""`conclave rollout` with pretend hosts, which have a directory and a boot id each."""
import datetime
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import time
from typing import Any
from unittest import mock

from rig import BIN, PEERS, Process, Rig

CONCLAVE = BIN / "conclave"
UNITS = pathlib.Path(__file__).resolve().parents[3] / "packaging/systemd"
NOTE = 'echo "$CONCLAVE_ROLLOUT_HOST $CONCLAVE_ROLLOUT_VERSION" >> ran'
NOTE_CHECKPOINT = f'echo "[$({CONCLAVE} checkpoint get)]" >> ran'
BLOCK = f"{NOTE}; until [ -e go ]; do sleep 0.1; done"


class Fleet(Rig):
    store = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        [self.member] = self.start_store(self.store).values()

    def order(self, verb: str, *words: object, status: int = 0) -> str:
        """What it prints."""
        done = subprocess.run([str(word) for word in (CONCLAVE, "--endpoints", self.endpoints, "rollout", verb, "up",
                                                      *words)], capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def state(self) -> Any:
        return json.loads(self.order("status", "-w", "json"))

    def hosts(self) -> dict[str, str]:
        return {host["id"]: host["state"] for host in self.state()["hosts"]}

    def obstacles(self) -> list[str]:
        return [obstacle["reason"] for obstacle in self.state()["obstacles"]]

    def boot(self, host: str) -> None:
        with open(self.folder / f"{host}.boot", "a") as file:
            file.write("x")

    def host(self, host: str, line: str = NOTE, *flags: object) -> Process:
        """All hosts share this machine, so a host drains only if its flags say what. It does not wait for a stale `up`."""
        if not any(str(flag).startswith("--drain") for flag in flags):
            flags = ("--drain=false", *flags)
        if not (self.folder / f"{host}.boot").exists():
            self.boot(host)
        return self.conclave("rollout", "run", "up", "--id", host, "--state-dir", host, "--boot-id-file",
                             f"{host}.boot", "--settle", 0, *flags, "--", "sh", "-c", line)

    def ends(self, process: Process, status: int = 0) -> None:
        self.assertEqual(process.wait(120), status, self.recent())

    def stop_store(self) -> None:
        self.member.kill()
        self.member.wait()

    def restart_store(self) -> None:
        assert isinstance(self.member.args, list)
        self.member = self.start(*self.member.args)
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)

    def lines(self, file: str = "ran") -> list[str]:
        path = self.folder / file
        return path.read_text().splitlines() if path.exists() else []


class OnConclaved(Fleet):
    def zones(self, **clocks: tuple[int, int]) -> int:
        """Time zones whose clocks show an hour at the returned time, which is soon, and are then moved by hours."""
        change = int(time.time()) + 3
        until = time.strftime("%Y %b %d %H:%M:%Su", time.gmtime(change))
        source = ""
        for name, (hour, moved) in clocks.items():
            offset = (hour * 3600 - change + 43200) % 86400 - 43200
            before, after = (f"{'-' if each < 0 else ''}{datetime.timedelta(seconds=abs(each))}"
                             for each in (offset, offset + moved * 3600))
            source += f"Zone {name} {before} - OLD {until}\n{after} - NEW\n"
        subprocess.run(["/usr/sbin/zic", "-d", self.folder / "zones", "-"], input=source.encode(), check=True)
        self.enterContext(mock.patch.dict(os.environ, TZDIR=str(self.folder / "zones")))
        return change

    def test_waves_limits_and_two_versions(self) -> None:
        names = [f"h{number}" for number in range(8)]
        line = f"echo + >> at_once; {NOTE}; sleep 0.1; echo - >> at_once"
        for version in ("v1", "v2"):
            self.order("start", "--version", version, "--fleet", 8, "--limit", "25%", "--waves", "1,50%,100%",
                       "--canary", "h5", "--soak", "100ms")
            for process in [self.host(name, line) for name in names]:
                self.ends(process)
            self.assertIn("8 of 8 done; succeeded", self.order("wait"))
            self.ends(self.host("h0"))
            ran = [each for each in self.lines() if each.endswith(version)]
            self.assertEqual((ran[0], sorted(ran)), (f"h5 {version}", [f"{name} {version}" for name in names]))
        marks = "".join(self.lines("at_once"))
        self.assertLessEqual(max(2 * marks[:end].count("+") - end for end in range(len(marks))), 2)

    def test_a_bad_release_stops_at_the_canary_and_stops_are_independent(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 3, "--waves", "1,100%", "--failure-budget", 3)
        self.conclave("rollout", "watch", "up", "--exec", 'echo $CONCLAVE_ROLLOUT_EVENT $CONCLAVE_ROLLOUT_HOST >> told')
        self.until("a watch", lambda: "watching up" in self.recent())
        self.ends(self.host("a", "exit 75"), 75)
        self.ends(self.host("a", "exit 3"), 3)
        self.assertIn("exit status 3", self.order("wait", status=1))
        self.order("pause")
        self.assertIn("nobody is admitted: stopped", self.order("resume"))
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        self.order("pause")
        self.order("forgive")
        self.assertEqual(self.obstacles(), ["paused"])
        self.order("resume")
        self.ends(self.host("a"), 1)
        self.order("retry", "a")
        self.ends(self.host("a"))
        self.order("hold", "b", "--reason", "busy")
        self.ends(self.host("b", NOTE, "--timeout", 0, "-E", 7), 7)
        self.order("unhold", "b")
        self.order("skip", "b")
        self.ends(self.host("b"))
        self.order("wait", "--timeout", 0, status=120)
        self.order("abort")
        self.ends(self.host("c"), 1)
        self.order("delete")
        self.ends(self.host("a"), 1)
        self.assertEqual(self.lines(), ["a v1"])
        self.until("all events", lambda: "delete" in self.lines("told"))
        self.assertEqual(",".join(self.lines("told")),
                         "start a,postponed a,start a,failure a,stop,pause,resume,pause,forgive,resume,retry a,"
                         "start a,success a,hold b,unhold b,skip b,abort,delete")

    def test_a_reboot_keeps_the_permit_until_the_host_is_healthy(self) -> None:
        self.order("start")
        flags = ("--reboot", "--until", "touch checked; test -e healthy")
        self.ends(self.host("a", f"{NOTE}; exit 143", *flags), 143)
        self.ends(self.host("a", NOTE, *flags))
        self.assertEqual((self.hosts(), self.lines()), ({"a": "running"}, ["a "]))
        self.assertFalse((self.folder / "checked").exists())
        self.ends(self.host("a", NOTE, "--state-dir", "twin"), 1)
        self.boot("a")
        booted = self.host("a", NOTE, *flags)
        self.until("a check", (self.folder / "checked").exists)
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        (self.folder / "healthy").touch()
        self.ends(booted)
        self.ends(self.host("a", NOTE, "--resume"))
        self.assertEqual((self.hosts(), self.lines(), self.state()["failures"]), ({"b": "due"}, ["a "], 0))

    def test_a_checkpoint_belongs_to_the_version_that_was_admitted(self) -> None:
        line = f"{NOTE_CHECKPOINT}; {CONCLAVE} checkpoint put $CONCLAVE_ROLLOUT_VERSION"
        self.order("start", "--version", "v1", "--failure-budget", 9)
        self.ends(self.host("a", line, "--reboot"))
        self.order("start", "--version", "v2", "--failure-budget", 9)
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        self.boot("a")
        self.ends(self.host("a", line, "--reboot"))
        self.assertEqual(self.state()["done"], 0)
        self.ends(self.host("a", f"{line}; false"), 1)
        self.order("retry", "a")
        self.ends(self.host("a", f"{line}; false"), 1)
        self.order("start", "--version", "v3")
        self.ends(self.host("a", line))
        self.assertEqual(self.lines(), ["[]", "[v1]", "[]", "[v2]", "[]"])

    def test_a_vanished_host_keeps_its_permit_unless_the_plan_releases_it(self) -> None:
        self.order("start", "--version", "v1", "--deadline", "2s", "--failure-budget", 9)
        gone = self.host("a", BLOCK)
        self.until("its start", self.lines)
        gone.kill()
        self.until("its deadline", lambda: self.hosts() == {"a": "overdue"})
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        self.order("set", "--on-overdue", "release", "--deadline", "1h")
        self.ends(self.host("b"))
        self.ends(self.host("a"), 1)
        self.assertEqual((self.hosts(), self.lines()), ({"a": "failed", "b": "done"}, ["a v1", "b v1"]))

    def test_a_signal_keeps_the_permit_and_an_operator_takes_it(self) -> None:
        self.order("start", "--version", "v1")
        first = self.host("a", BLOCK)
        self.until("its start", self.lines)
        first.terminate()
        self.ends(first, -15)
        self.order("pause")
        second = self.host("a", BLOCK)
        self.until("that it goes on", lambda: len(self.lines()) == 2)
        self.ends(self.host("a"), 120)
        self.order("delete", status=1)
        self.order("release", "a")
        self.ends(second, 121)
        self.assertEqual(self.hosts(), {"a": "failed"})

    def test_a_skip_frees_the_permit_when_the_script_has_ended(self) -> None:
        self.order("start", "--version", "v1", "--limit", 1)
        first = self.host("a", f"trap 'touch told' TERM; {BLOCK}")
        self.until("the script", (self.folder / "ran").exists)
        self.order("skip", "a")
        self.until("the signal", (self.folder / "told").exists)
        self.ends(self.host("b", NOTE, "--timeout", 0), 120)
        (self.folder / "go").touch()
        self.ends(first, 121)
        self.ends(self.host("b"))
        self.assertEqual(self.hosts(), {"a": "skipped", "b": "done"})

    def test_a_skipped_host_neither_fails_nor_is_retried_while_its_script_ends(self) -> None:
        self.order("start", "--version", "v1", "--limit", 1, "--deadline", "10s")
        first = self.host("a", f"trap 'touch told' TERM; {BLOCK}")
        self.until("the script", (self.folder / "ran").exists)
        self.order("skip", "a")
        self.until("the signal", (self.folder / "told").exists)
        second = self.host("b")
        self.until("the deadline", lambda: self.hosts()["a"] == "overdue")
        self.assertEqual(self.conclave("rollout", "retry", "up", "a").wait(), 1)
        (self.folder / "go").touch()
        self.ends(first, 121)
        self.ends(second)
        self.assertEqual(self.hosts(), {"a": "skipped", "b": "done"})

    def test_a_skip_frees_the_permit_of_a_silent_host(self) -> None:
        self.order("start", "--version", "v1", "--limit", 1)
        first = self.host("a", BLOCK)
        self.until("the script", (self.folder / "ran").exists)
        first.terminate()
        self.ends(first, -15)
        self.order("skip", "a")
        self.assertEqual(self.hosts(), {"a": "skipped"})

    def test_a_command_that_cannot_start_keeps_the_permit_until_a_retry(self) -> None:
        self.order("start", "--version", "v1")
        self.ends(self.conclave("rollout", "run", "up", "--id", "a", "--state-dir", "a", "--", "./missing"), 127)
        self.assertEqual(self.obstacles(), ["stopped", "full"])
        self.ends(self.host("a"), 1)
        self.order("retry", "a")
        self.ends(self.host("a"))
        self.assertEqual(self.lines(), ["a v1"])

    def test_no_outage_interrupts_a_host_and_its_result_outlasts_it(self) -> None:
        self.order("start", "--version", "v1")
        host = self.host("a", f"{BLOCK}; {CONCLAVE} checkpoint put late; {NOTE_CHECKPOINT}", "--ttl", 1)
        self.until("its start", self.lines)
        self.stop_store()
        self.until("the outage", lambda: "waiting for the cluster" in self.recent())
        (self.folder / "go").touch()
        self.until("its result", lambda: "phase=ending" in next(self.folder.glob("a/*.run")).read_text())
        host.kill()
        self.restart_store()
        self.ends(self.host("a"))
        self.assertEqual((self.hosts(), self.lines()), ({"a": "done"}, ["a v1", "[late]"]))

    def test_a_watcher_counts_no_outage_against_the_deadline(self) -> None:
        self.order("start", "--version", "v1", "--deadline", "10s")
        self.conclave("rollout", "watch", "up")
        self.until("a watch", lambda: "watching up" in self.recent())
        host = self.host("a", BLOCK, "--ttl", 60)
        self.until("its start", self.lines)
        time.sleep(1.2)  # The watcher looks at the deadlines once a second.
        self.stop_store()
        time.sleep(10)
        self.restart_store()
        self.until("the watch again", lambda: "watching up again" in self.recent())
        time.sleep(1.2)
        (self.folder / "go").touch()
        self.ends(host)
        self.assertEqual(self.hosts(), {"a": "done"})
        self.assertNotIn("overdue", self.recent())

    def test_a_restored_store_learns_who_is_done(self) -> None:
        self.order("start", "--version", "v1")
        self.stop_store()
        [data] = self.folder.glob("m[0-9]*")
        shutil.copytree(data, self.folder / "backup")
        self.restart_store()
        self.ends(self.host("a"))
        self.stop_store()
        shutil.rmtree(data)
        (self.folder / "backup").rename(data)
        self.restart_store()
        self.assertEqual(self.hosts(), {})
        self.ends(self.host("a"))
        self.assertEqual((self.hosts(), self.lines()), ({"a": "done"}, ["a v1"]))

    def test_a_host_waits_for_the_window(self) -> None:
        hour = datetime.datetime.now(datetime.timezone.utc).hour
        windows = [f"Mon,Wed {(hour + 3) % 24:02}:00-{(hour + 4) % 24:02}:00", f"{(hour + 5) % 24:02}:00-"
                   f"{(hour + 6) % 24:02}:00 UTC"]
        self.order("start", "--version", "v0", "--window", windows[0], "--window", windows[1], "--blackout", "2001-01-01")
        self.order("start", "--version", "v1", "--limit", 3)
        self.assertEqual(self.state()["plan"]["blackouts"], ["2001-01-01"])
        self.assertEqual(self.state()["plan"]["windows"], windows)
        host = self.host("a")
        self.until("its wait", lambda: "waiting: the window opens" in self.recent())
        self.assertEqual((self.hosts(), self.lines()), ({"a": "waiting"}, []))
        self.order("set", "--window", "none")
        self.ends(host)
        self.assertEqual((self.state()["plan"]["limit"], self.lines()), ("3", ["a v1"]))

    def test_the_window_is_checked_again_before_the_command(self) -> None:
        self.order("start", "--version", "v1")
        self.ends(self.host("a", "true", "--reboot"))
        # As if the host had died between its admission and its first write.
        next(self.folder.glob("a/*.run")).unlink()
        hour = datetime.datetime.now(datetime.timezone.utc).hour
        self.order("set", "--window", f"{(hour + 3) % 24:02}:00-{(hour + 4) % 24:02}:00")
        self.ends(self.host("a", NOTE, "--timeout", 0), 120)
        self.assertEqual((self.hosts(), self.lines()), ({"a": "due"}, []))

    def test_a_command_that_never_began_waits_for_the_window_after_a_retry(self) -> None:
        self.zones(Noon=(12, 0), Night=(0, 0))
        self.order("start", "--version", "v1", "--window", "11:00-13:00 local")
        os.environ["TZ"] = "Noon"
        self.ends(self.conclave("rollout", "run", "up", "--id", "a", "--state-dir", "a", "--", "./missing"), 127)
        self.order("retry", "a")
        self.order("forgive")
        os.environ["TZ"] = "Night"
        self.ends(self.host("a", NOTE, "--resume"))
        self.ends(self.host("a", NOTE, "--timeout", 0), 120)
        self.assertEqual((self.hosts(), self.lines()), ({"a": "due"}, []))

    def test_a_reboot_after_a_retry_waits_for_the_present_window(self) -> None:
        self.zones(Noon=(12, 0))
        self.order("start", "--failure-budget", 9)
        self.ends(self.host("a", "sleep 60", "--reboot", "--max-runtime", "100ms"), 124)
        self.order("set", "--window", "02:00-05:00 Noon")
        self.order("retry", "a")
        self.ends(self.host("a", NOTE, "--reboot", "--timeout", 0), 120)
        self.assertEqual((self.hosts(), self.lines()), ({"a": "due"}, []))

    def test_a_machine_without_the_time_zone_shows_the_status_and_sets_another(self) -> None:
        self.zones(Night=(0, 0))
        self.order("start", "--version", "v1", "--fleet", 1, "--window", "11:00-13:00 Night")
        host = self.host("a")
        self.until("its wait", lambda: self.hosts() == {"a": "waiting"})
        del os.environ["TZDIR"]
        self.assertRegex(self.order("status"), "1 waiting(.|\n)*knows no time zone Night")
        self.order("wait", "--timeout", 0, status=120)
        self.order("set", "--window", "00:00-24:00")
        self.ends(host)

    def test_a_damaged_plan_hides_no_other_and_can_be_deleted(self) -> None:
        self.order("start")
        self.do("rollout", "start", "whole")
        host = self.host("a", BLOCK)
        self.until("its start", self.lines)
        self.do("put", "+rollout/up/s/plan", "damaged")
        self.until("that the host sees it", lambda: "cannot be read" in self.recent())
        self.ends(self.conclave("rollout", "status"), 1)
        self.assertRegex(self.recent(), "up/s/plan cannot be read.*\nwhole: standing")
        self.order("delete", status=1)
        self.order("delete", "--force")
        self.ends(host, 121)
        self.assertEqual(self.output("rollout", "status"), "whole: standing\n")

    def test_windows_on_both_nights_of_a_clock_change(self) -> None:
        change = self.zones(Spring=(2, 1), Autumn=(3, -1))
        hosts = []
        for zone, window in (("Spring", "02:30-05:00"), ("Autumn", "02:00-02:30")):
            self.do("rollout", "start", zone, "--window", f"{window} {zone}")
            hosts.append(self.conclave("rollout", "run", zone, "--state-dir", zone, "--", "sh", "-c", "date +%s >> ran"))
        for host in hosts:
            self.ends(host)
        self.assertEqual([int(began) >= change for began in self.lines()], [True, True])
        for window, hours in (("02:00-03:00 Spring", 23), ("01:00-02:30 Spring", 22), ("03:00-05:00 Autumn", 1)):
            self.order("start", "--version", hours, "--window", window)
            self.ends(self.host("a", NOTE, "--timeout", 0), 120)
            self.assertEqual(self.state()["obstacles"][0]["until_ms"], (change + hours * 3600) * 1000)

    def test_local_time_is_that_of_each_host(self) -> None:
        self.zones(Noon=(12, 0), Night=(0, 0))
        self.order("start", "--window", "11:00-13:00 local")
        os.environ["TZ"] = "Night"
        self.host("a")
        os.environ["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
        self.ends(self.host("b"), 1)
        self.assertIn("the local time zone cannot be read", self.recent())
        os.environ["TZ"] = "Noon"
        self.ends(self.host("c"))
        self.until("a host that waits", lambda: self.hosts() == {"a": "waiting"})
        self.assertEqual(self.lines(), ["c "])

    def test_the_largest_calendar(self) -> None:
        today = datetime.date.today()
        last = today + datetime.timedelta(days=700)
        flags = [f"--window={hour:02}:{minute:02}-{hour:02}:{minute + 1:02}" for hour in range(20) for minute in range(5)]
        flags += [f"--blackout=2001-01-01..{last - datetime.timedelta(days=days)}" for days in range(100)]
        self.order("start", *flags)
        self.assertIn(f"{last + datetime.timedelta(days=1)} 00:00 UTC", self.order("status"))

    def test_a_full_zone_holds_up_no_other_and_status_tells_of_it(self) -> None:
        self.order("start", "--version", "v1", "--limit", 3, "--zone-limit", 1)
        hosts = [self.host("a", BLOCK, "--zone", "east")]
        self.until("its start", self.lines)
        hosts.append(self.host("b", NOTE, "--zone", "east"))
        self.until("its wait", lambda: self.hosts().get("b") == "waiting")
        self.ends(self.host("c", NOTE, "--zone", "west"))
        self.assertRegex(self.order("status"), "admitted: the zones of all who wait are full(.|\n)*b in east.*its zone")
        (self.folder / "go").touch()
        for host in hosts:
            self.ends(host)
        self.assertEqual((self.lines(), self.obstacles()), (["a v1", "c v1", "b v1"], []))

    def test_a_command_that_outstays_its_revoked_permit_is_killed(self) -> None:
        self.order("start", "--version", "v1")
        host = self.host("a", f"trap 'echo told >> ran' TERM; {BLOCK}", "--kill-after", "2s")
        self.until("its start", self.lines)
        self.order("release", "a")
        self.ends(host, 121)
        self.assertEqual((self.lines(), self.hosts()), (["a v1", "told"], {"a": "failed"}))

    def test_a_new_version_while_a_host_runs_the_last(self) -> None:
        self.order("start", "--version", "v1")
        old = self.host("a", f"{BLOCK}; exit 3")
        self.until("its start", self.lines)
        new = self.host("b")
        self.until("its wait", lambda: self.hosts().get("b") == "waiting")
        self.assertIn("full", json.dumps(json.loads(self.order("start", "--version", "v2", "-w", "json"))["obstacles"]))
        (self.folder / "go").touch()
        self.ends(old, 3)
        self.ends(new)
        self.ends(self.host("a"))
        self.assertEqual((self.lines(), self.state()["failures"]), (["a v1", "b v2", "a v2"], 0))

    def test_a_retry_of_the_part_after_the_reboot_needs_no_other_reboot(self) -> None:
        line = f'if [ "$({CONCLAVE} checkpoint get)" ]; then test -e mended; else {CONCLAVE} checkpoint put 2; fi'
        self.order("start", "--version", "v1", "--failure-budget", 2)
        self.ends(self.host("a", line, "--reboot"))
        self.boot("a")
        self.ends(self.host("a", line, "--reboot"), 1)
        (self.folder / "mended").touch()
        self.order("retry", "a")
        self.ends(self.host("a", line, "--reboot"))
        self.assertEqual(self.hosts(), {"a": "done"})

    def test_a_wiped_store_gets_the_permit_back(self) -> None:
        self.order("start", "--version", "v1")
        host = self.host("a", BLOCK)
        self.until("its start", self.lines)
        self.stop_store()
        shutil.rmtree(next(self.folder.glob("m[0-9]*")))
        self.restart_store()
        self.until("the permit", lambda: "has it again" in self.recent())
        self.assertEqual(self.obstacles(), ["paused", "full"])
        (self.folder / "go").touch()
        self.ends(host)
        self.assertEqual((self.hosts(), self.lines()), ({"a": "done"}, ["a v1"]))

    def test_a_list_of_hosts_that_a_wipe_has_taken_is_asked_for(self) -> None:
        hosts = self.folder / "hosts.txt"
        hosts.write_text("a\nb\n")
        self.order("start", "--version", "v1", "--hosts", hosts)
        host = self.host("a", BLOCK)
        self.until("its start", self.lines)
        self.stop_store()
        shutil.rmtree(next(self.folder.glob("m[0-9]*")))
        self.restart_store()
        self.until("the permit", lambda: "has it again" in self.recent())
        (self.folder / "go").touch()
        self.ends(host)
        self.assertIn("rollout set up --hosts FILE", self.order("resume"))
        status = subprocess.run([CONCLAVE, "--endpoints", self.endpoints, "status", "-w", "json"], capture_output=True, text=True)
        self.assertEqual((status.returncode, "list_lost" in status.stdout), (2, True))
        self.order("set", "--hosts", hosts)
        self.assertEqual(self.obstacles(), [])
        self.ends(self.host("b"))
        self.assertEqual(self.hosts(), {"a": "done", "b": "done"})

    def test_wait_ends_if_the_last_host_vanishes(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 1, "--failure-budget", 2, "--deadline", "1s",
                   "--on-overdue", "release")
        self.host("a", "true", "--reboot").wait()
        self.assertIn("1 failed; ended with failures", self.order("wait", status=1))

    def test_bad_input_gets_one_error_that_names_it_and_nothing_changes(self) -> None:
        self.order("start", "--version", "v1", "--fleet", 10)
        before = self.state()
        for flag, value, named in (
                ("--waves", "5,2", "2 follows 5"), ("--waves", "1,half", "half"), ("--limit", "0", "limit"),
                ("--window", "02:00-03:00 Mars/Olympus", "Mars/Olympus"), ("--window", "", "--window"),
                ("--window", "02:00-02:00", "never opens"), ("--blackout", "2001-01-01..2999-01-01", "never opens"),
                ("--window", "Mon 02:00-03:00,14:00-15:00", "ambiguous"),
                ("--window", "Mon 02:00-03:00, Tue 14:00-15:00 Europe/Berlin", "ambiguous"),
                ("--window", "sixth Tue 02:00-03:00", "sixth"), ("--blackout", "2026-02-30", "2026-02-30"),
                ("--soak", "30m", "--soak"),
                ("--on-overdue", "drop", "drop"), ("--on-overdue", "release", "deadline"),
                ("--version", "", "--version"), ("--version", "v2\r", "--version")):
            for verb in (("start",) if flag == "--version" else ("start", "--version", "v2"), ("set",)):
                error = self.order(*verb, flag, value, status=123)
                self.assertIn(named, error)
                self.assertEqual(error.count("\n"), 1, error)
        self.order("set", status=123)
        self.order("set", "--version", "v2", status=1)
        self.assertIn("has the version v1", self.order("start", "--limit", 6, status=1))
        self.order("run", status=123)
        self.assertEqual(self.state(), before)
        self.ends(self.host("a"))
        [file] = self.folder.glob("a/*.run")
        file.write_bytes(file.read_bytes()[:-9])
        self.ends(self.host("a"), 1)
        self.assertIn("is damaged", self.recent())


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"


class Units(Fleet):
    def unit(self, name: str, key: str = "ExecStart") -> Process:
        """Runs a line of a unit. Its PATH has stand-ins alone, so nothing can reach the real systemctl."""
        settings = dict(word.split("=", 1) for word in shlex.split((UNITS / "conclave-reboot.default").read_text(), True))
        text = (UNITS / f"{name}.service").read_text().replace("\\\n", " ").replace("/run/", f"{self.folder}/")
        text = text.replace("/proc/", f"{self.folder}/proc/").replace("$$", "$").replace("%%", "%")
        line = re.findall(rf"^{key}=-?(.*)", text, re.MULTILINE)[-1]
        line = line.replace("$OPTIONS", "--id a --state-dir a --boot-id-file a.boot")
        words = [settings[word[2:-1]] if word.startswith("${") else word for word in shlex.split(line)]
        return self.start("/usr/bin/env", f"PATH={self.folder}/bin", f"CONCLAVE_ENDPOINTS={self.endpoints}", *words)

    def setUp(self) -> None:
        super().setUp()
        stand_ins = self.folder / "bin"
        stand_ins.mkdir()
        (stand_ins / "conclave").symlink_to(CONCLAVE)
        (stand_ins / "grep").symlink_to(str(shutil.which("grep")))
        (stand_ins / "systemctl").write_text("""#!/bin/sh
            case $1 in
              is-active) [ "$2" = apt-daily-upgrade -a ! -e updating ] && echo inactive || echo activating ;;
              *) echo "$1" >> ran; [ "$1" = reboot ] || [ -e healthy ] ;;
            esac""")
        (stand_ins / "dnf").write_text("#!/bin/sh\n[ ! -e kernel ] || echo 'Reboot is required to use it.'\nexit 1")
        (stand_ins / "busctl").write_text("""#!/bin/sh
            if [ -e inhibited ]; then echo 's "shutdown:sleep"'; else echo 's "sleep"'; fi""")
        for name in ("systemctl", "dnf", "busctl"):
            (stand_ins / name).chmod(0o755)

    def test_a_pretend_reboot(self) -> None:
        for cause in ("reboot-required", "kernel"):
            self.ends(self.unit("conclave-reboot", "ExecCondition"), 1)
            (self.folder / cause).touch()
            self.ends(self.unit("conclave-reboot", "ExecCondition"))
            (self.folder / cause).unlink()
        self.do("rollout", "start", "reboots")
        self.boot("a")
        self.ends(self.unit("conclave-reboot-done"))
        for cause in ("updating", "inhibited"):
            (self.folder / cause).touch()
            self.ends(self.unit("conclave-reboot"), 75)
            (self.folder / cause).unlink()
        self.order("start", "--version", "v1")
        upgrade = self.host("a", "touch began; until [ -e go ]; do sleep 0.1; done")
        self.until("the upgrade", (self.folder / "began").exists)
        reboot = self.unit("conclave-reboot")
        self.until("its wait", lambda: "holds a permit of the rollout up" in "".join(self.lines("log")))
        self.assertEqual(self.lines(), [])
        (self.folder / "go").touch()
        self.ends(upgrade)
        self.ends(reboot)
        self.boot("a")
        done = self.unit("conclave-reboot-done")
        self.until("a check", lambda: "is-system-running" in self.lines())
        other = ("rollout", "run", "reboots", "--id", "b", "--state-dir", "b", "--timeout", 0, "--", "true")
        self.ends(self.conclave(*other), 120)
        (self.folder / "healthy").touch()
        self.ends(done)
        self.ends(self.conclave(*other))
        self.assertEqual(self.lines().count("reboot"), 1)

    def test_a_host_that_needs_no_reboot_checks_in(self) -> None:
        self.do("rollout", "start", "reboots")
        self.ends(self.unit("conclave-reboot-check-in"))
        self.assertIn("every_ms=5400000", self.output("get", "+rollout/reboots/v/a"))
        self.assertEqual(json.loads(self.output("rollout", "status", "reboots", "-w", "json"))["hosts"], [])

    def test_a_retry_after_a_reboot_by_hand_frees_the_permit(self) -> None:
        self.do("rollout", "start", "reboots")
        self.boot("a")
        self.ends(self.conclave("rollout", "run", "reboots", "--id", "a", "--state-dir", "a", "--boot-id-file", "a.boot",
                                "--reboot", "--max-runtime", "100ms", "--", "sleep", 60), 124)
        self.boot("a")
        self.ends(self.unit("conclave-reboot-done"), 1)
        self.do("rollout", "retry", "reboots", "a")
        self.ends(self.unit("conclave-reboot-done"), 75)
        self.assertEqual(json.loads(self.output("rollout", "status", "reboots", "-w", "json"))["hosts"], [])
