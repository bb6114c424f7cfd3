"""`conclave elect` with hooks, checks and the registry, on real processes."""
import fcntl
import json
import os
import pathlib
import pty
import shutil
import signal
import subprocess
import time
import urllib.request
from typing import cast

from rig import BIN, PEERS, Process, Rig

# A hook fails while the file VALUE.HOOK.fails exists, and hangs while VALUE.HOOK.hangs does.
HOOK = """echo "$CONCLAVE_VALUE $1 begins" >> events
while [ -e "$CONCLAVE_VALUE.$1.hangs" ]; do sleep 0.05; done
[ -e "$CONCLAVE_VALUE.$1.fails" ] && exit 1
echo "$CONCLAVE_VALUE $1 $CONCLAVE_LEADER $CONCLAVE_FENCE" >> events
"""
A, B, C = "a:1", "b:1", "c:1"


def children(pid: int) -> list[int]:
    return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


class Candidates(Rig):
    store = BIN / "conclaved"
    ttl = 10

    def setUp(self) -> None:
        super().setUp()
        [self.member] = self.start_store(self.store).values()
        (self.folder / "hook").write_text(HOOK)
        self.touch("events")
        self.addCleanup(self.end_guardians)

    def end_guardians(self) -> None:
        """They would repeat their demotions in a folder that is gone."""
        for path in [*self.folder.glob("*.hangs"), *self.folder.glob("*.fails")]:
            path.unlink()

        def works_here(process: pathlib.Path) -> bool:
            try:
                return (process / "cwd").readlink() == self.folder and "guardian" in (process / "comm").read_text()
            except OSError:
                return False
        self.until("no guardian", lambda: not any(map(works_here, pathlib.Path("/proc").glob("[0-9]*"))))

    def touch(self, name: str) -> None:
        (self.folder / name).touch()

    def remove(self, name: str) -> None:
        (self.folder / name).unlink()

    def ask(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, *words], cwd=self.folder,
                              capture_output=True, text=True, timeout=60, check=False)

    def stand(self, value: str, *flags: object) -> Process:
        process = self.conclave("elect", "db", value, "--stay", "--ttl", self.ttl, "--register", "db",
                                "--on-leader", "sh hook lead", "--on-follower", "sh hook follow",
                                "--on-demote", "sh hook demote", *flags)
        self.until(f"{value} stands", lambda: value in self.ask("elect", "db", "--list").stdout)
        return process

    def events(self, beginning: str = "") -> list[str]:
        return [line for line in (self.folder / "events").read_text().splitlines() if line.startswith(beginning)]

    def sees(self, beginning: str, times: int = 1) -> None:
        self.until(f"{beginning} ({times})", lambda: len(self.events(beginning)) >= times)

    def serves(self, service: str, *values: str) -> None:
        self.until(f"{service} is {values}",
                   lambda: tuple(sorted(self.ask("discover", service, "-w", "addr").stdout.split())) == values)

    def pair(self, *flags: object) -> tuple[Process, Process]:
        first = self.stand(A, *flags)
        self.serves("db", A)
        second = self.stand(B, *flags)
        self.serves("db-replica", B)
        return first, second

    def foreign(self, value: str) -> tuple[str, ...]:
        """Enters as etcdctl does. Returns the key, the value and the lease's flag."""
        lease = self.output("lease", "grant", 600).split()[1]
        words = (f"db/{lease}", value, f"--lease={lease}")
        self.do("put", *words)
        return words

    def wipe(self) -> None:
        self.member.kill()
        self.member.wait()
        [data] = self.folder.glob("m[0-9]*")
        shutil.rmtree(data)
        self.member = self.start(*cast(list[str], self.member.args))

    def assert_one_at_a_time(self) -> None:
        leader = None
        for value, hook, rest in (line.split(" ", 2) for line in self.events()):
            if (hook, rest) == ("lead", "begins"):
                self.assertIsNone(leader, self.events())
                leader = value
            elif hook == "demote" and rest != "begins" and value == leader:
                leader = None


class OnConclaved(Candidates):
    def test_two_hand_overs_at_once(self) -> None:
        self.pair()
        self.stand(C)
        self.serves("db-replica", B, C)
        self.touch(f"{A}.demote.hangs")
        first = self.conclave("elect", "db", "--hand-over", C)
        self.sees(f"{A} demote begins")
        self.serves("db")
        self.assertIn("another hand-over", self.ask("elect", "db", "--hand-over", B).stderr)
        self.touch(f"{C}.lead.hangs")
        self.remove(f"{A}.demote.hangs")
        self.sees(f"{C} lead begins")
        self.until("B queues again", lambda: self.ask("get", "db/", "--prefix").stdout.count(B))
        self.assertIn("another hand-over", self.ask("elect", "db", "--hand-over", B).stderr)
        self.assertEqual(self.events(f"{A} follow") + self.events(f"{B} follow {C}"), [])
        self.remove(f"{C}.lead.hangs")
        self.assertEqual(first.wait(), 0, self.recent())
        self.serves("db", C)
        self.serves("db-replica", A, B)
        self.sees(f"{A} follow {C}")
        fences = [int(line.split()[3]) for line in self.events() if " lead " in line and "begins" not in line]
        self.assertEqual(fences, sorted(set(fences)))
        self.assert_one_at_a_time()

    def test_failing_hooks(self) -> None:
        self.pair()
        self.touch(f"{A}.demote.fails")
        self.assertEqual(self.ask("elect", "db", "--hand-over", B).returncode, 1)
        self.sees(f"{A} demote begins", 2)
        self.assertEqual(self.events(f"{B} lead"), [])
        self.remove(f"{A}.demote.fails")
        self.serves("db", A)
        self.touch(f"{B}.lead.fails")
        self.assertEqual(self.ask("elect", "db", "--hand-over", B).returncode, 1)
        self.sees(f"{B} demote {B}")
        self.serves("db", A)
        self.assert_one_at_a_time()

    def test_a_flapping_check(self) -> None:
        for value in (A, B):
            self.stand(value, "--check", f"! test -e {value}.ill", "--check-interval", "100ms", "--fall", 1)
            self.serves("db", A)
        for ill, other in ((A, B), (B, A), (A, B)):
            self.touch(f"{ill}.ill")
            self.serves("db", other)
            self.serves("db-replica")
            self.remove(f"{ill}.ill")
            self.serves("db-replica", ill)
        self.assert_one_at_a_time()

    def hooks_folder(self, **scripts: str) -> str:
        folder = self.folder / "it's a folder"
        folder.mkdir(exist_ok=True)
        for name, text in scripts.items():
            path = folder / name.replace("_", "-")
            path.write_text(f"#!/bin/sh\n{text}\n")
            path.chmod(0o755)
        return folder.name

    def test_a_folder_of_hooks_keeps_correcting_the_role(self) -> None:
        role = '"$CONCLAVE_VALUE.role"'
        folder = self.hooks_folder(
            check=f'echo "$CONCLAVE_VALUE warns" >&2; [ $CONCLAVE_ROLE = none ] || [ $CONCLAVE_ROLE = "$(cat {role})" ]',
            priority_from='echo "$CONCLAVE_VALUE is $CONCLAVE_ROLE $CONCLAVE_LEADER" >> events; echo 7',
            on_leader=f"echo leader > {role}; sh hook lead; (sleep 0.5; echo daemon runs >> events) &",
            on_follower=f"echo follower > {role}; sh hook follow", on_demote="exit 1")
        for value in (A, B):
            self.conclave("elect", "db", value, "--stay", "--hooks", folder, "--on-demote", "sh hook demote",
                          "--check-interval", "100ms", "--fall", 1)
            self.sees(f"{A} is leader {A}")
        self.assertEqual(self.events()[0], f"{A} is none ")
        self.sees("daemon runs")
        self.sees(f"{B} is follower {A}")
        (self.folder / f"{B}.role").write_text("leader")
        self.sees(f"{B} follow {A}", 2)
        (self.folder / f"{A}.role").write_text("follower")
        self.sees(f"{A} demote {A}")
        self.sees(f"{B} is leader {B}")
        self.assertEqual((self.folder / "log").read_text().count(f"{A} warns"), 1)

    def test_a_bad_folder_of_hooks(self) -> None:
        def refusal(*words: str) -> str:
            refused = self.ask("elect", "db", A, "--hooks", *words)
            self.assertEqual((refused.returncode, refused.stderr.count("\n")), (123, 1), refused.stderr)
            return refused.stderr
        self.assertIn("No such file", refusal("missing"))
        self.assertIn("none of the files", refusal(self.hooks_folder()))
        folder = self.hooks_folder(priority_from="echo 1")
        self.assertIn("--priority", refusal(folder, "--priority", "1"))
        self.assertIn("--fall needs", refusal(folder, "--fall", "1"))
        self.touch(f"{folder}/on-demote.sh")
        self.assertIn("rename it to on-demote", refusal(folder))
        self.assertIn("--fall needs", refusal(folder, "--on-demote", f"sh {folder}/on-demote.sh", "--fall", "1"))
        self.touch(f"{folder}/on-demote")
        self.assertIn("on-demote is not an executable", refusal(folder))
        self.remove(f"{folder}/on-demote")
        self.remove(f"{folder}/on-demote.sh")
        self.assertIn("missing: No such file", refusal("missing", "--hooks", folder))
        for file in ("on_demote", "On-Demote", "ondemote", "on-demote.py", "on-demote ", "demote", "on-stop"):
            self.touch(f"{folder}/{file}")
            self.assertRegex(refusal(folder), f"/{file} .*on-demote")
            self.remove(f"{folder}/{file}")
        self.touch(f"{folder}/set_copies")
        self.assertIn("rename it to set-copies", refusal(folder))
        self.remove(f"{folder}/set_copies")
        self.hooks_folder(on_demote="")
        (self.folder / folder / "on-demote").write_bytes(b"rm -f promoted\r\n")
        self.assertIn("on-demote has Windows line ends", refusal(folder))

    def test_hooks_that_restart_the_service_run_once(self) -> None:
        restart = ('touch $CONCLAVE_VALUE.down; n=$(grep -c "$CONCLAVE_VALUE fails" events);'
                   ' until [ $(grep -c "$CONCLAVE_VALUE fails" events) -gt $((n + 2)) ]; do sleep 0.05; done;'
                   ' rm $CONCLAVE_VALUE.down; sh hook ')
        check = "! test -e $CONCLAVE_VALUE.down || ! echo $CONCLAVE_VALUE fails >> events"
        self.touch(f"{A}.lead.hangs")
        flags = ("--on-leader", restart + "lead", "--on-follower", restart + "follow", "--check-interval", "50ms",
                 "--fall", 1, "--check", check + "&& echo $CONCLAVE_VALUE passes as $CONCLAVE_ROLE >> events")
        self.stand(A, *flags)
        self.stand(B, *flags)
        self.sees(f"{B} passes")
        self.remove(f"{A}.lead.hangs")
        self.sees(f"{B} passes as follower", 10)
        self.serves("db-replica", B)
        self.assertEqual([line for line in self.events() if "begins" in line], [f"{A} lead begins", f"{B} follow begins"])

    def test_a_follow_hook_ends_at_its_timeout_and_with_its_leaders_term(self) -> None:
        leader = self.stand(A)
        self.serves("db", A)
        self.touch(f"{B}.follow.hangs")
        self.touch(f"{C}.follow.hangs")
        self.stand(B, "--hook-timeout", "10s", "--follow-timeout", "1h")
        self.stand(C, "--follow-timeout", "200ms", "--priority", "-1")
        self.sees(f"{C} follow begins", 2)
        leader.terminate()
        self.serves("db", B)

    def test_priorities_that_change(self) -> None:
        for value, number in ((A, "1"), (B, "3"), (C, "2")):
            (self.folder / value).write_text(number + "\r\n")
        leader = self.stand(A, "--priority-from", f"cat {A}")
        self.serves("db", A)
        for value in (B, C):
            self.stand(value, "--priority-from", f"cat {value}", "--check-interval", "100ms")
        (self.folder / C).write_text("5000000000")
        self.until("the number", lambda: "priority 5000000000" in self.ask("elect", "db", "--list").stdout)
        leader.terminate()
        self.assertEqual(leader.wait(), 0)
        self.serves("db", C)
        (self.folder / B).write_text("many")
        self.until("no number", lambda: "priority last" in self.ask("elect", "db", "--list").stdout)
        self.assertEqual(self.events(f"{B} lead"), [])

    def test_a_master_that_was_started_twice_is_no_replica(self) -> None:
        leader, _ = self.pair()
        self.stand(B)
        self.sees(f"{B} follow {A}", 2)
        leader.terminate()
        self.serves("db", B)
        self.serves("db-replica")

    def test_a_check_that_cannot_be_ended_has_failed_at_its_time_out(self) -> None:
        # With its guardian stopped, nothing ends the check, as if it hung in the kernel.
        self.stand(A, "--check", "test ! -e ill || { kill -STOP $PPID; echo check hangs $PPID >> events; }",
                   "--check-interval", "100ms", "--check-timeout", "500ms", "--fall", 2)
        self.serves("db", A)
        self.touch("ill")
        self.sees("check hangs")
        try:
            self.serves("db")
        finally:
            self.remove("ill")
            os.kill(int(self.events("check hangs")[-1].split()[2]), signal.SIGCONT)
        self.serves("db", A)

    def test_a_hand_over_passes_the_key_of_the_successors_killed_process(self) -> None:
        self.ttl = 600
        self.stand(A)
        self.serves("db", A)
        # The next process would revoke the lease of one that has no command.
        first = self.stand(B, "--", "sleep", 600)
        self.until("a key", lambda: B in self.ask("get", "db/", "--prefix").stdout)
        first.kill()
        self.stand(B)
        self.until("two keys", lambda: self.ask("get", "db/", "--prefix").stdout.count(B) == 2)
        self.do("elect", "db", "--hand-over", B, "--timeout", "1m")
        self.serves("db", B)

    def test_a_leader_that_is_back_with_the_same_key_is_followed_with_its_new_fence(self) -> None:
        leader = self.foreign(B)
        follower = self.stand(A, "--check", "false")  # so it never takes the turn itself
        self.sees(f"{A} follow {B}")
        follower.send_signal(signal.SIGSTOP)
        self.do("del", leader[0])
        self.do("put", *leader)
        follower.send_signal(signal.SIGCONT)
        self.sees(f"{A} follow {B}", 2)
        self.assertEqual(len(set(self.events(f"{A} follow {B}"))), 2)

    def test_a_candidate_that_gets_no_new_session_follows(self) -> None:
        first, second = self.foreign(B), self.foreign(C)
        self.stand(A)
        self.sees(f"{A} follow {B}")
        self.until("A queues", lambda: A in self.ask("get", "db/", "--prefix").stdout)
        lease = self.output("get", "db/", "--prefix", "--sort-by", "create", "--keys-only").split()[2][3:].split("+")[0]
        urllib.request.urlopen(f"http://{self.endpoints}/v3/maintenance/alarm",
                               b'{"action": "ACTIVATE", "alarm": "NOSPACE"}').close()
        self.do("lease", "revoke", lease)
        self.until("no session", lambda: "space exceeded" in self.recent())
        self.do("del", first[0])
        self.sees(f"{A} follow {second[1]}")

    def test_a_command_runs_in_each_term(self) -> None:
        self.pair("--", "sh", "-c", 'echo "$CONCLAVE_VALUE command runs" >> events; exec sleep 600')
        self.do("elect", "db", "--hand-over", B)
        self.do("elect", "db", "--hand-over", A)
        self.sees(f"{A} command runs", 2)
        ended = self.ask("elect", "other", C, "--stay", "--on-demote", "echo demoted", "--", "sh", "-c", "exit 7")
        self.assertEqual((ended.returncode, ended.stdout), (7, "demoted\n"))

    def test_after_a_wipe_a_waiter_lets_the_forgotten_leader_end(self) -> None:
        command = ("sh", "-c", "flock -n held sh -c 'echo command runs >> events; exec sleep 600' ||"
                   " echo command overlaps >> events")
        for flags in ((), ("--stay",)):
            with self.subTest(flags=flags):
                self.doCleanups()
                self.setUp()
                leader = self.conclave("elect", "db", A, "--ttl", 60, *flags, "--", *command)
                self.sees("command runs")
                self.conclave("elect", "db", B, "--ttl", 10, *flags, "--", *command)
                self.until("B waits", lambda: B in self.ask("get", "db/", "--prefix").stdout)
                leader.send_signal(signal.SIGSTOP)  # it learns of the wipe late, and its command goes on
                self.wipe()
                self.until("B has a new session", lambda: self.ask("get", "+elect/db/", "--prefix").stdout)
                time.sleep(0.5)  # time for a waiter that does not wait to start its command
                leader.send_signal(signal.SIGCONT)
                self.sees("command", 2)
                self.assertEqual(self.events("command"), ["command runs"] * 2)

    def test_json_has_the_same_fields_with_and_without_hooks(self) -> None:
        fields = []
        for name, *flags in (("plain",), ("staying", "--stay")):
            self.start(BIN / "conclave", "--endpoints", self.endpoints, "elect", name, A, "-w", "json", *flags,
                       output=name)
            self.until("the key", lambda: (self.folder / name).read_text().endswith("\n"))
            reply = json.loads((self.folder / name).read_text())
            fields.append((sorted(reply), sorted(reply["header"]), sorted(reply["kvs"][0])))
        self.assertEqual(fields[0], fields[1])
        self.assertEqual(fields[1][1], ["cluster_id", "member_id", "raft_term", "revision"])

    def test_a_hook_that_hangs_is_terminated_with_its_children(self) -> None:
        # The output ends only when the child has ended too.
        ended = self.ask("elect", "db", A, "--hook-timeout", "1s", "--on-leader", "sleep 600 & sleep 600", "--on-demote", "echo demoted")
        self.assertEqual((ended.returncode, ended.stdout), (1, "demoted\n"))

    def test_a_daemon_outlives_the_hook_that_has_started_it(self) -> None:
        daemon = '(for _ in $(seq 1200); do [ -e asked ] && break; sleep 0.05; done; echo "$CONCLAVE_VALUE answers" >> events) &'
        self.pair("--on-leader", daemon, "--on-follower", daemon)
        self.assertEqual(self.events(), [])
        self.touch("asked")
        self.sees(f"{A} answers")
        self.sees(f"{B} answers")

    def test_checks_do_not_hang_up_a_group_with_a_stopped_member(self) -> None:
        group = self.start("/usr/bin/setsid", "sh", "-c", 'sleep 600 & kill -STOP $!; echo $! > stopped; exec "$@"',
                           "sh", BIN / "conclave", "--endpoints", self.endpoints, "elect", "db", A,
                           "--check", "echo check runs >> events", "--check-interval", "50ms")
        self.addCleanup(os.killpg, group.pid, signal.SIGKILL)
        self.until("checks", lambda: len(self.events("check")) >= 5 or group.poll() is not None)
        self.assertIsNone(group.poll())
        self.assertIn(") T ", pathlib.Path("/proc", (self.folder / "stopped").read_text().strip(), "stat").read_text())

    def test_a_check_reads_from_the_terminal(self) -> None:
        keyboard, terminal = (self.enterContext(open(end, "r+b", buffering=0)) for end in pty.openpty())
        self.start("/usr/bin/setsid", "sh", "-c", f'exec "$@" < {os.ttyname(terminal.fileno())}', "sh",
                   BIN / "conclave", "--endpoints", self.endpoints, "elect", "db", A, "--check-timeout", "1m",
                   "--check", "read line && echo $line >> events")
        keyboard.write(b"typed\n")
        self.sees("typed")

    def test_hooks_and_checks_do_without_a_reader_of_their_output(self) -> None:
        for value, is_closed in ((A, True), (B, False)):
            reader, writer = (self.enterContext(open(end, mode, buffering=0))
                              for end, mode in zip(os.pipe(), ("rb", "wb")))
            writer.write(bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
            if is_closed:
                reader.close()
            leader = subprocess.Popen(
                [BIN / "conclave", "--endpoints", self.endpoints, "elect", "db", value, "--check", "echo PONG",
                 "--register", "db", "--on-leader", "echo promoting && sh hook lead",
                 "--on-demote", "echo demoting && sh hook demote"], cwd=self.folder, stdout=writer, stderr=self.log)
            self.addCleanup(leader.wait)
            self.addCleanup(leader.kill)
            self.serves("db", value)
            leader.terminate()
            self.assertEqual(leader.wait(60), 0, self.recent())
            self.sees(f"{value} demote {value}")

    def test_a_demotion_outlasts_its_process_and_passes_to_the_next(self) -> None:
        leader = self.stand(A)
        self.serves("db", A)
        self.touch(f"{A}.demote.fails")
        leader.terminate()
        self.assertEqual(leader.wait(), 1)
        self.stand(A)
        self.sees(f"{A} demote begins", len(self.events(f"{A} demote begins")) + 2)
        self.assertEqual(len(self.events(f"{A} lead begins")), 1)
        self.remove(f"{A}.demote.fails")
        self.serves("db", A)
        self.assert_one_at_a_time()

    def test_a_service_manager_that_signals_what_is_left_skips_no_demotion(self) -> None:
        leader = self.stand(A)
        self.serves("db", A)
        guardian = children(leader.pid)[-1]
        self.touch(f"{A}.demote.hangs")
        leader.kill()
        self.sees(f"{A} demote begins")
        for process in (guardian, *children(guardian)):
            os.kill(process, signal.SIGTERM)
        self.sees(f"{A} demote begins", 2)
        self.remove(f"{A}.demote.hangs")
        self.sees(f"{A} demote {A}")

    def test_a_killed_guardian_and_a_broken_turn(self) -> None:
        first, _ = self.pair()
        os.kill(children(first.pid)[-1], signal.SIGKILL)
        self.assertEqual(first.wait(), 1)
        self.serves("db", B)
        self.assert_one_at_a_time()
        self.do("elect", "db", "--break", self.events(f"{B} lead {B}")[0].split()[3])
        self.sees(f"{B} demote {B}")
        self.sees(f"{B} lead {B}", 2)

    def test_a_leader_is_demoted_if_the_guardian_of_its_check_or_priority_is_killed(self) -> None:
        for value, flag in ((A, "--check"), (B, "--priority-from")):
            leader = self.stand(value, flag, f"test ! -e {value}.dies || kill -KILL $PPID; echo 1",
                                "--check-interval", "100ms")
            self.serves("db", value)
            self.touch(f"{value}.dies")
            self.assertEqual(leader.wait(), 1)
            self.assertTrue(self.events(f"{value} demote {value}"), self.recent())

    def test_a_check_whose_guardian_is_killed_fails(self) -> None:
        self.conclave("register", "db", A, "--check", "test ! -e dies || kill -KILL $PPID", "--check-interval", "100ms")
        self.serves("db", A)
        self.touch("dies")
        self.serves("db")

    def test_rights(self) -> None:
        for line in ("user add root:secret", "role add root", "user grant-role root root", "user add ann:secret",
                     "role add db", "user grant-role ann db", "role grant-permission db readwrite db/ --prefix",
                     "auth enable"):
            self.do(*line.split())
        ann = ("--user", "ann:secret", "elect", "db", A)
        self.do(*ann, "--", "true")
        refused = self.ask(*ann, "--on-leader", "sh hook lead")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("'+elect/db/'", refused.stderr)
        self.do("--user", "root:secret", "role", "grant-permission", "db", "readwrite", "+elect/db/", "--prefix")
        self.assertIn("'+svc/db-replica/'", self.ask(*ann, "--register", "db", "--on-leader", "sh hook lead").stderr)
        self.assertEqual(self.events(), [])
        self.do(*ann, "--on-leader", "sh hook lead", "--", "true")

    def test_bad_input(self) -> None:
        for words in ((A, "--on-leader", " "), (A, "--on-demote", ""), ("a", "--register", "db"), (A, "--register", ""),
                      (A, "--priority-from", "true", "--priority", "1"), (A, "--hook-timeout", "0"), (A, "--fall", "2"),
                      (A, "--check", "ftp://127.0.0.1"), (A, "--follow-timeout", "0"), ("--list", "--stay")):
            refused = self.ask("elect", "db", *words)
            self.assertEqual((refused.returncode, refused.stderr.count("\n")), (123, 1), (words, refused.stderr))
            self.assertIn(words[1], refused.stderr)
        self.assertEqual(self.ask("get", "", "--prefix").stdout, "")


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
