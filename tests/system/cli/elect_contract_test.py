"""What docs/hooks.md and hooks/PROTOCOL.md promise to those who write hooks, on real processes."""
import json
import signal
import time

from elect_test import A, B, C, Candidates
from rig import BIN, PEERS, Process

# Answers with the file VALUE.answer, and hangs while VALUE.monitor.hangs exists.
MONITOR = """echo "$CONCLAVE_VALUE monitor starts" >> events
while read -r role leader; do
  echo "$CONCLAVE_VALUE asked $role $leader" >> events
  while [ -e "$CONCLAVE_VALUE.monitor.hangs" ]; do sleep 0.05; done
  cat "$CONCLAVE_VALUE.answer" || exit
done"""
REPORT = '>> "$CONCLAVE_REPORT"'


class Folders(Candidates):
    def write(self, name: str, text: str) -> None:
        """Atomically, because a hook may be reading the file."""
        fresh = self.folder / "fresh"
        fresh.write_bytes(text.encode())
        fresh.chmod(0o755)
        fresh.rename(self.folder / name)

    def hooks(self, name: str = "hooks", **scripts: str) -> str:
        (self.folder / name).mkdir()
        for hook, text in scripts.items():
            self.write(f"{name}/{hook.replace('_', '-')}", f"#!/bin/sh\n{text}\n")
        return name

    def database(self, **scripts: str) -> str:
        return self.hooks(**{"on_leader": "sh hook lead", "on_follower": "sh hook follow", "on_demote": "sh hook demote",
                             **scripts})

    def monitored(self, monitor: str = MONITOR, **scripts: str) -> str:
        for value in (A, B):
            self.write(f"{value}.answer", "ok 5\n")
        return self.database(monitor=monitor, check="sh hook check", priority_from="sh hook position; echo 1", **scripts)

    def campaign(self, value: str, *flags: object) -> Process:
        return self.conclave("elect", "db", value, "--stay", "--ttl", self.ttl, "--register", "db", *flags)

    def two(self, folder: str, *flags: object) -> tuple[Process, Process]:
        flags = ("--hooks", folder, "--check-interval", "100ms", *flags)
        first = self.campaign(A, *flags)
        self.serves("db", A)
        second = self.campaign(B, *flags)
        self.serves("db-replica", B)
        return first, second

    def logged(self) -> str:
        return (self.folder / "log").read_text()

    def logs(self, text: str) -> None:
        self.until(text, lambda: text in self.logged())

    def rounds_pass(self, value: str, count: int = 5) -> None:
        self.sees(f"{value} asked", len(self.events(f"{value} asked")) + count)

    def lists(self, text: str) -> None:
        self.until(text, lambda: text in self.ask("elect", "db", "--list").stdout)


class OnConclaved(Folders):
    def test_a_monitor_replaces_the_check_and_the_position(self) -> None:
        self.two(self.monitored())
        self.sees(f"{A} asked leader {A}")
        self.sees(f"{B} asked follower {A}")
        self.write(f"{A}.answer", "ok 4711\n")
        self.lists("4711")
        positions = self.events(f"{A} position")
        self.rounds_pass(A)
        self.assertEqual(self.events(f"{A} position"), positions)
        self.assertEqual(self.events(f"{A} check"), [])
        self.write(f"{A}.answer", "error the disk is on fire\nfail 4711\n")
        self.serves("db", B)
        self.logs("not healthy: the disk is on fire")
        self.assertEqual(len(self.events(f"{A} monitor starts")), 1)

    def test_a_monitor_leaves_a_round_to_the_files(self) -> None:
        self.two(self.monitored())
        self.write(f"{A}.answer", "check -\n")
        self.sees(f"{A} check begins", 3)
        self.sees(f"{A} position begins", 3)
        self.touch(f"{A}.check.fails")
        self.serves("db", B)

    def test_a_monitor_that_hangs_fails_the_check_and_is_restarted(self) -> None:
        self.two(self.monitored(), "--check-timeout", "1s")
        self.touch(f"{A}.monitor.hangs")
        self.serves("db", B)
        self.logs("not healthy: no answer within 1s")
        self.remove(f"{A}.monitor.hangs")
        self.serves("db-replica", A)
        self.assertGreater(len(self.events(f"{A} monitor starts")), 1)

    def test_a_monitor_that_exits_or_prints_nonsense_deposes_nobody(self) -> None:
        self.two(self.monitored(), "--fall", 1, "--check-timeout", "30s")
        self.write(f"{A}.answer", "ok lots\n")
        self.logs('has printed "ok lots"')
        self.remove(f"{A}.answer")
        self.logs("the monitor has ended")
        self.write(f"{A}.answer", "ok 4711\n")
        self.lists("4711")
        self.assertEqual(self.events(f"{A} demote"), [])

    def watched(self) -> tuple[str, Process]:
        """A folder whose monitor names A's server. Its regular checks are too rare to notice anything."""
        server = self.conclave("watch", "nothing")
        folder = self.monitored(on_detach="true")
        self.write(f"{A}.answer", f"watch-pid {server.pid}\nok 5\n")
        return folder, server

    def test_a_crash_counts_as_soon_as_the_watched_process_ends(self) -> None:
        folder, server = self.watched()
        self.two(folder, "--check-interval", "1h", "--copies", 2)
        self.crash(server)
        self.logs("not healthy: the server is gone")
        self.sees(f"{A} demote")

    def crash(self, server: Process) -> None:
        self.sees(f"{A} asked leader")
        self.write(f"{A}.answer", "crashed\nerror the server is gone\nfail 5\n")
        asked = len(self.events(f"{A} asked"))
        server.send_signal(signal.SIGKILL)
        self.sees(f"{A} asked", asked + 1)

    def assert_crash_waits(self, *flags: object) -> None:
        folder, server = self.watched()
        self.two(folder, "--check-interval", "1h", *flags)
        self.crash(server)
        time.sleep(1)  # for a demotion
        self.assertEqual(self.events(f"{A} demote"), [])

    def test_a_crash_waits_if_writes_may_be_lost(self) -> None:
        self.assert_crash_waits("--max-lag", 100)

    def test_a_crash_waits_for_a_fall_that_was_given(self) -> None:
        self.assert_crash_waits("--copies", 2, "--fall", 100)

    def test_the_end_of_the_watched_process_is_no_failure_by_itself(self) -> None:
        folder, server = self.watched()
        self.two(folder, "--check-interval", "1h", "--fall", 1)
        self.sees(f"{A} asked leader")
        self.write(f"{A}.answer", f"watch-pid {server.pid}\nerror it restarts\nfail 5\n")
        asked = len(self.events(f"{A} asked"))
        server.send_signal(signal.SIGKILL)
        self.sees(f"{A} asked", asked + 1)
        time.sleep(1)  # for a demotion, or for a flood of questions
        self.assertLess(len(self.events(f"{A} asked")), asked + 4)
        self.assertEqual(self.events(f"{A} demote"), [])

    def test_a_check_reports_a_crash_and_is_told_the_protocol(self) -> None:
        check = f'[ "$CONCLAVE_HOOK_PROTOCOL" = 3 ] && echo crashed {REPORT} && [ ! -e "$CONCLAVE_VALUE.gone" ]'
        self.two(self.database(check=f'{check} || {{ echo "$CONCLAVE_VALUE fails" >> events; false; }}',
                               priority_from="echo 1", on_detach="true"), "--copies", 2, "--check-interval", "3s")
        self.assertEqual(self.events(f"{A} demote"), [])
        self.touch(f"{A}.gone")
        self.sees(f"{A} demote")
        self.assertLess(len(self.events(f"{A} fails")), 3)

    def test_a_check_is_told_whether_its_candidate_never_leads(self) -> None:
        folder = self.database(check='echo "$CONCLAVE_VALUE never leads: $CONCLAVE_NEVER_LEAD" >> events')
        self.campaign(A, "--hooks", folder)
        self.campaign(B, "--hooks", folder, "--never-lead")
        self.sees(f"{A} never leads: 0")
        self.sees(f"{B} never leads: 1")

    def test_the_copies_are_set_by_each_folder_in_the_given_order(self) -> None:
        note = 'echo "$CONCLAVE_VALUE copies {} $CONCLAVE_WANTED_COPIES of $CONCLAVE_COPIES" >> events'
        database = self.monitored(on_detach="true", set_copies=note.format("database"))
        address = self.hooks("address", on_leader="true", set_copies=note.format("address"))
        self.campaign(A, "--hooks", database, "--hooks", address, "--copies", 2)
        self.serves("db", A)
        self.do("elect", "db", "--go-alone")
        self.assertEqual(self.events(f"{A} copies")[:2], [f"{A} copies database 1 of 2", f"{A} copies address 1 of 2"])

    def test_the_hooks_for_copies_imply_two_unless_a_flag_chooses(self) -> None:
        folder = self.database(priority_from="echo 1", on_detach="true", set_copies="true",
                               check='echo "$CONCLAVE_ELECTION_NAME wants $CONCLAVE_COPIES" >> events')
        for name, flags, copies in ("plain", (), 2), ("lag", ("--max-lag", 5), 1), ("one", ("--copies", 1), 1):
            self.conclave("elect", name, A, "--hooks", folder, *flags)
            self.sees(f"{name} wants")
            self.assertEqual(self.events(f"{name} wants")[0], f"{name} wants {copies}")

    def test_a_candidate_without_a_flag_inherits_and_tells_its_monitor(self) -> None:
        self.ttl = 3
        folder = self.monitored(f'echo "$CONCLAVE_VALUE wants $CONCLAVE_COPIES" >> events\n{MONITOR}', on_detach="true")
        leader = self.campaign(A, "--hooks", folder, "--copies", 3)
        self.serves("db", A)
        self.campaign(B, "--hooks", folder)
        self.sees(f"{B} wants 3")
        self.serves("db-replica", B)
        self.assertNotIn("may lose acknowledged writes", self.ask("status").stdout)
        refused = self.ask("elect", "db", C, "--priority-from", "echo 9")
        self.assertEqual(refused.returncode, 123)
        self.assertIn(f"{A} has led with --copies, which needs the hooks priority-from and on-detach", refused.stderr)
        self.assertNotIn(C, self.output("elect", "db", "--list"))
        leader.terminate()
        self.serves("db", B)
        self.assertEqual(json.loads(self.output("elect", "db", "--list", "-w", "json"))["copies"], 3)

    def test_a_site_that_replicates_asynchronously_is_refused_the_default_until_it_chooses(self) -> None:
        folder = self.database(priority_from="echo 1", on_detach="true", check=f"echo copies 1 {REPORT}")
        leader, replica = self.two(folder)  # Without set-copies, the folder implies nothing.
        self.until("the report", lambda: "service_copies=1" in self.output("get", "--prefix", "+elect/db/m/"))
        self.write(f"{folder}/set-copies", "#!/bin/sh\n")
        for process in replica, leader:
            process.terminate()
            process.wait()
        for value in B, A, A:
            refused = self.ask("elect", "db", value, "--hooks", folder)
            self.assertEqual(refused.returncode, 123)
            self.assertIn("accept that with --max-lag N or --copies 1", refused.stderr)
        leader = self.campaign(A, "--hooks", folder, "--copies", 1)
        self.serves("db", A)
        self.campaign(B, "--hooks", folder)
        self.serves("db-replica", B)
        self.assertNotIn("copies", json.loads(self.output("elect", "db", "--list", "-w", "json")))
        leader.terminate()
        self.serves("db", B)

    def test_a_service_that_freezes_at_its_promotion_does_not_stop_a_site_with_copies(self) -> None:
        self.ttl = 3
        flags = "--hooks", self.database(priority_from="echo 1", on_detach="true"), "--copies", 2
        self.touch(f"{A}.lead.fails")
        self.touch(f"{A}.demote.fails")
        self.conclave("elect", "db", A, "--ttl", self.ttl, *flags)
        self.sees(f"{A} lead")
        self.campaign(B, *flags)
        self.serves("db", B)

    def test_only_a_promoted_candidate_is_printed_as_the_leader(self) -> None:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "elect", "db", "--leader", "--listen", output="heard")
        self.touch(f"{A}.lead.hangs")
        self.touch(f"{A}.lead.fails")
        self.conclave("elect", "db", A, "--hooks", self.database())
        self.sees(f"{A} lead begins")
        asked = self.ask("elect", "db", "--leader")
        self.assertEqual((asked.returncode, asked.stdout), (1, ""))
        self.campaign(B, "--hooks", "hooks")
        self.remove(f"{A}.lead.hangs")
        self.serves("db", B)
        self.assertEqual(self.output("elect", "db", "--leader"), f"{B}\n")
        self.until("the leader", lambda: B in (self.folder / "heard").read_text())
        self.assertEqual((self.folder / "heard").read_text().splitlines()[1:], [B])

    def test_resume_without_a_pause_bars_a_delayed_one(self) -> None:
        self.two(self.monitored())

        def memory() -> dict[str, object]:
            return dict(json.loads(self.ask("get", "+elect/db/s/memory", "-w", "json").stdout)["kvs"][0])

        before = memory()
        self.assertIn("was not paused", self.ask("elect", "db", "--resume").stdout)
        self.assertNotEqual(memory()["mod_revision"], before["mod_revision"])
        self.assertEqual(memory()["value"], before["value"])

    def test_a_bare_command_with_the_value_of_a_replica_says_why_it_waits(self) -> None:
        self.two(self.monitored())
        self.conclave("elect", "db", B)
        self.logs("not campaigning: it has neither hooks nor a position")

    def test_a_position_that_was_not_asked_for_is_not_used(self) -> None:
        self.campaign(A, "--hooks", self.monitored("while echo ok 4711; do sleep 0.01; done"))
        self.logs("before it has read the question")
        self.serves("db", A)
        self.assertNotIn("4711", self.ask("elect", "db", "--list").stdout)

    def test_an_answer_from_before_a_hook_chooses_no_leader(self) -> None:
        """B's follow hook rewinds it, while its monitor sits on the position from before."""
        monitor = ('while read -r _; do read -r answer < "$CONCLAVE_VALUE.answer"; sh hook asked; echo "$answer"; done')
        folder = self.monitored(monitor)
        self.write(f"{folder}/priority-from", '#!/bin/sh\ncut -c 4- "$CONCLAVE_VALUE.answer"\n')
        self.write(f"{B}.answer", "ok 4711\n")
        self.touch(f"{B}.follow.hangs")
        flags = ("--hooks", folder, "--check-interval", "100ms", "--check-timeout", "60s")
        self.campaign(A, *flags)
        self.serves("db", A)
        self.campaign(B, *flags, "--preempt")
        self.sees(f"{B} follow begins")
        self.touch(f"{B}.asked.hangs")
        self.until("a question is open", lambda: "".join(self.events(f"{B} asked")).endswith("begins"))
        self.write(f"{B}.answer", "ok 3\n")
        self.remove(f"{B}.follow.hangs")
        self.lists("priority 3")
        self.remove(f"{B}.asked.hangs")
        self.rounds_pass(B, 60)
        self.assertEqual(self.events(f"{A} demote"), [])

    def test_a_slow_monitor_gives_the_position_if_no_new_connection_is_accepted(self) -> None:
        folder = self.monitored('while read -r _; do sleep 0.4; echo ok 4711; done')
        self.write(f"{folder}/priority-from", "#!/bin/sh\nsleep 3; exit 1\n")
        self.campaign(A, "--hooks", folder, "--check-timeout", "60s", "--check-interval", "100ms")
        self.lists("4711")
        self.assertNotIn("ranking last", self.logged())

    def test_a_monitor_ends_with_its_candidate(self) -> None:
        folder = self.monitored('sleep 600 & echo $! > "$CONCLAVE_VALUE.pid"\n' + MONITOR)
        for value, process, how in zip((A, B), self.two(folder), (signal.SIGKILL, signal.SIGTERM)):
            child = self.folder.joinpath("/proc", (self.folder / f"{value}.pid").read_text().strip())
            self.assertTrue(child.exists())
            process.send_signal(how)
            self.until("the monitor's child has ended", lambda: not child.exists())

    def test_a_folder_may_have_some_other_script_named_monitor(self) -> None:
        folder = self.monitored("sleep 600")
        self.two(folder, "--fall", 1)
        self.logs("the monitor has not answered in time")
        self.do("elect", "db", "--step-down")
        self.serves("db", B)
        self.assertNotIn("not healthy", self.logged())

    def test_a_slow_check_gets_a_quarter_of_the_ttl(self) -> None:
        self.ttl = 120
        self.campaign(A, "--hooks", self.database(check="sleep 3"), "--fall", 1)
        self.campaign(B, "--check", "sleep 3", "--check-timeout", "2s", "--fall", 1)
        self.serves("db", A)
        self.logs("not healthy: the check has not ended in time")

    def test_progress_moves_the_time_limit(self) -> None:
        work = f"while [ -e works ]; do echo progress {REPORT}; sleep 0.1; done; echo error redo is stuck {REPORT}; sleep 600"
        self.touch("works")
        self.campaign(A, "--hooks", self.database(on_leader=f"sh hook lead; {work}"), "--hook-timeout", "2s")
        self.sees(f"{A} lead")
        time.sleep(4)  # twice the limit
        self.assertEqual(self.events(f"{A} demote"), [])
        self.remove("works")
        self.sees(f"{A} demote")
        self.logs("--on-leader was cut short after 2s without progress; --hook-timeout sets that limit: redo is stuck")

    def test_progress_counts_if_it_replaces_the_report(self) -> None:
        work = 'for _ in 1 2 3 4 5 6 7 8 9 10; do echo progress > "$CONCLAVE_REPORT"; sleep 0.4; done'
        self.campaign(A, "--on-leader", work, "--hook-timeout", "3s")
        self.serves("db", A)
        self.assertNotIn("cut short", self.logged())

    def test_a_demotion_is_told_its_reason(self) -> None:
        folder = self.database(on_demote='echo "$CONCLAVE_VALUE because $CONCLAVE_REASON" >> events', check="sh hook check")
        first, _ = self.two(folder)
        self.do("elect", "db", "--step-down")
        self.serves("db-replica", A)
        self.touch(f"{B}.check.fails")
        self.serves("db", A)
        first.kill()
        self.sees(f"{A} because cut-off")
        self.assertEqual([line for line in self.events() if "because" in line],
                         [f"{A} because hand-over", f"{B} because unhealthy", f"{A} because cut-off"])

    def test_two_folders(self) -> None:
        address = self.hooks("address", on_leader="sh hook add", on_follower="sh hook drop", on_demote="sh hook release",
                             check="sh hook link")
        self.two(self.monitored(), "--hooks", address)

        def steps(value: str) -> list[str]:
            words = [line.split()[1] for line in self.events(value) if line.endswith("begins")]
            return [word for word in words if word not in ("link", "position")]
        self.assertEqual((steps(A), steps(B)), (["lead", "add"], ["drop", "follow"]))
        self.touch(f"{A}.release.hangs")
        self.touch(f"{A}.link.fails")
        self.logs("not healthy: address: the check has ended with 1")
        self.sees(f"{A} demote {A}")
        self.assertEqual(steps(A)[2:4], ["release", "demote"])
        self.touch(f"{A}.release.fails")
        self.remove(f"{A}.release.hangs")
        self.logs("--on-demote exited with status 1")
        self.remove(f"{A}.release.fails")
        self.serves("db", B)

    def test_a_later_folder_still_replaces_one_of_its_kind(self) -> None:
        shipped = self.hooks("shipped", on_leader="sh hook shipped", priority_from="echo 1")
        self.campaign(A, "--hooks", shipped, "--hooks", self.database(priority_from="echo 2"))
        self.serves("db", A)
        self.assertEqual(self.events(f"{A} shipped"), [])
        self.assertIn("--hooks hooks replaces shipped", self.logged())
        refused = self.ask("elect", "db", B, "--hooks", "hooks", "--hooks", shipped)
        self.assertEqual(refused.returncode, 123)
        self.assertIn("but has no on-demote", refused.stderr)

    def test_hooks_that_cannot_start_get_a_warning_and_other_files_are_left_alone(self) -> None:
        folder = self.hooks(on_leader="sh hook lead", on_demote="sh hook demote")
        self.write(f"{folder}/on_demote", "")
        self.write(f"{folder}/on-detach.dpkg-old", "")
        self.touch(f"{folder}/monitor.conf")
        self.write(f"{folder}/on-stop", "")
        self.write(f"{folder}/on-leader.orig", "")
        self.write(f"{folder}/on-leader-notify", "")
        self.write(f"{folder}/check", "true \r\n")
        self.write(f"{folder}/on-follower", "#!/usr/bin/env no-such-shell\n")
        self.campaign(A, "--hooks", folder)
        self.serves("db", A)
        self.assertIn("on-follower needs the interpreter no-such-shell, which is missing", self.logged())
        self.assertIn("on-stop is no hook", self.logged())
        self.assertIn("check has Windows line ends", self.logged())
        self.assertEqual(self.logged().count("is no hook"), 1)

    def problems(self) -> str:
        return self.ask("status").stdout

    def test_status_shows_a_warning_for_as_long_as_a_hook_repeats_it(self) -> None:
        self.two(self.monitored(on_follower=f"[ ! -e full ] || {{ echo error no room for a clone {REPORT}; exit 1; }}"))
        self.until("no problem", lambda: "Nothing needs attention" in self.problems())
        for lines, shown in (("warning a slot keeps WAL", f"has a warning from {B}: a slot keeps WAL"),
                             ("leader-unreachable", f"{B} cannot connect to {A}")):
            self.write(f"{B}.answer", f"{lines}\nok 5\n")
            self.until(shown, lambda: shown in self.problems())
            self.serves("db-replica", B)
            self.write(f"{B}.answer", "ok 5\n")
            self.until("no problem", lambda: "Nothing needs attention" in self.problems())
        self.touch("full")
        self.do("elect", "db", "--step-down")
        self.until("the cause", lambda: "on-follower: no room for a clone" in self.problems())

    def test_a_note_is_no_problem_and_hides_none(self) -> None:
        self.two(self.monitored())
        note = f"has a note from {B}: a slot stays here"
        self.write(f"{B}.answer", "warning note: a slot stays here\nok 5\n")
        self.until("the note alone", lambda: (said := self.ask("status")).returncode == 0 and note in said.stdout)
        self.write(f"{B}.answer", "warning note: a slot stays here\nwarning the disk is full\nok 5\n")
        self.until("both", lambda: (said := self.ask("status")).returncode == 2 and note in said.stdout
                   and f"has a warning from {B}: the disk is full" in said.stdout)

    def test_status_names_why_nobody_leads(self) -> None:
        self.campaign(A, "--check", f"echo error the port is closed {REPORT}; exit 1", "--check-interval", "100ms")
        self.campaign(B, "--on-leader", f"echo error WAL is missing {REPORT}; exit 1")
        self.until("both causes", lambda: all(cause in self.problems() for cause in (
            f"{A}: the check fails: the port is closed", f"{B}: on-leader: WAL is missing")))

    def test_the_leader_serves_while_it_prepares_a_hand_over(self) -> None:
        self.two(self.monitored(before_hand_over='echo "$CONCLAVE_VALUE to $CONCLAVE_SUCCESSOR" >> events; sh hook prepare'))
        self.touch(f"{A}.prepare.hangs")
        operator = self.conclave("elect", "db", "--step-down")
        self.sees(f"{A} to {B}")
        self.rounds_pass(A)
        self.serves("db", A)
        self.assertEqual((self.events(f"{A} demote"), self.events(f"{A} asked")[-1]), ([], f"{A} asked leader {A}"))
        self.remove(f"{A}.prepare.hangs")
        self.assertEqual(operator.wait(), 0, self.recent())
        self.serves("db-replica", A)
        self.touch(f"{B}.prepare.hangs")
        self.conclave("elect", "db", "--step-down")
        self.sees(f"{B} prepare begins")
        self.write(f"{B}.answer", "fail 5\n")
        self.serves("db", A)

    def test_a_hook_refuses_a_hand_over(self) -> None:
        folder = self.database(check="true", before_hand_over=f"sh hook prepare; echo error the archive lags {REPORT}; exit 1")
        self.two(folder)
        for _ in range(2):
            refused = self.ask("elect", "db", "--hand-over", B)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(f"before-hand-over has failed on {A}: the archive lags", refused.stderr)
        self.campaign(C, "--hooks", folder, "--priority", 9, "--preempt")
        self.sees(f"{A} prepare {A}", 3)
        self.until("an answer", lambda: "refusal=" in self.ask("get", "+elect/db/s/request").stdout)
        self.assertEqual(self.events(f"{A} demote"), [])
        self.do("elect", "db", "--hand-over", B, "--force")
        self.assertEqual(len(self.events(f"{A} prepare begins")), 3)

    def test_a_candidate_that_could_not_demote_follows_but_does_not_lead(self) -> None:
        folder = self.database()
        good, broken = "#!/bin/sh\nsh hook demote\n", "#!/bin/sh\r\nsh hook demote\r\n"
        self.write(f"{folder}/on-demote", broken)
        self.campaign(A, "--hooks", folder)
        self.until("the cause", lambda: "on-demote has Windows line ends" in self.problems())
        self.campaign(B)
        self.serves("db", B)
        self.serves("db-replica", A)
        self.assertIn("its on-demote cannot start", self.ask("elect", "db", "--hand-over", A).stderr)
        self.assertEqual(self.events(f"{A} lead"), [])
        self.write(f"{folder}/on-demote", good)
        self.until("a hand-over", lambda: self.ask("elect", "db", "--hand-over", A).returncode == 0)
        self.write(f"{folder}/on-demote", broken)
        self.until("a warning", lambda: "on-demote cannot start" in self.problems())
        self.serves("db", A)
        self.write(f"{folder}/on-demote", good)


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
