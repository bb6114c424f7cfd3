"""The same situations at a terminal, under flock and under `conclave lock`. tools/runner/README.md lists the differences."""
import dataclasses
import os
import pathlib
import signal
import socket
import subprocess
import time
import unittest
from collections.abc import Sequence

from processes import working_in
from rig import BIN, PEERS, Rig
from terminal_rig import Step, Terminal as T

FLOCK, CONCLAVE = "flock file", "conclave lock NAME --"
VERBS = ("semaphore NAME --limit 1", "once NAME --every 1d", "elect NAME a", "elect NAME a --stay",
         "elect NAME a --on-leader true --on-demote true", "register NAME 127.0.0.1:80 --check true --drain 0")
REFUSED = "?cannot be suspended"


@dataclasses.dataclass
class Row:
    """A result is the exit statuses that the user saw, and then the programs' notes; see Terminal.play()."""
    steps: Sequence[Step]
    result: str
    under_dash: str | None = None  # if the result differs
    ours: "Row | None" = None  # an intended difference from flock


def interrupt_command(terminal: T) -> None:
    os.kill(int((terminal.folder / "pid").read_text()), signal.SIGINT)


def differs(start: Sequence[Step], flock: Sequence[Step], result: str, ours: Sequence[Step], our_result: str) -> Row:
    return Row([*start, *flock], result, ours=Row([*start, *ours], our_result))


ANSWER: list[Step] = ["?Name? ", "ann", "$"]
PASSWORD: list[Step] = ["?Password: ", "sesame", "$", "!sesame"]
CTRL_C: list[Step] = ["?holding", "^C", "$"]
LEFT_BEHIND: list[Step] = ["$", "?holding", T.go]
IGNORING_SIGTTIN = "env --ignore-signal=TTIN,TTOU"

TABLE = {
    "an exit status": Row(["$LOCK sh -c 'exit 3'", "$"], "3"),
    "a question": Row(["$LOCK ask", *ANSWER], "0 ann"),
    "a question after the lock": Row(["steps '$LOCK true; ask'", *ANSWER], "0 ann next"),
    "a question after a missing program": Row(["steps '$LOCK ./missing; ask'", *ANSWER], "0 ann next"),

    "Ctrl-C": Row(["$LOCK hold", *CTRL_C], "130"),
    "Ctrl-C in a script": Row(["steps '$LOCK hold'", *CTRL_C], "130"),
    "Ctrl-C in a script's loop": Row(["loop '$LOCK hold'", *CTRL_C], "130"),
    "Ctrl-C in a typed loop": Row(["for turn in 1 2; do $LOCK hold; echo next >> notes; done", *CTRL_C], "130"),
    # make's own status is 130 or 2, depending on whether it notices its signal or its child's death first.
    "Ctrl-C under make": Row(["make", "?holding", "^C", "."], ""),
    "Ctrl-C under two locks": Row(["steps '$LOCK $INNER hold'", *CTRL_C], "130"),
    "Ctrl-C in a script with a trap": Row(["steps 'trap \"echo trap >> notes\" INT; $LOCK hold'", *CTRL_C], "0 trap next"),
    "Ctrl-C with redirected input": Row(["steps '$LOCK hold < input'", *CTRL_C], "130"),
    "Ctrl-C at a question": Row(["steps '$LOCK password < input'", "?Password: ", "^C", "$"], "130"),
    "Ctrl-C while waiting": Row([T.occupy, "steps '$LOCK hold'", T.waits, "^C", "$", T.release, "!holding"], "130"),
    "Ctrl-C that COMMAND handles, and fails": differs(
        ["steps '$LOCK handle 1'", "?holding", "^C", "?tidying"], ["$", T.go], "130 handled", [T.go, "$"], "130 handled"),
    "Ctrl-C that COMMAND handles, and succeeds": differs(
        ["steps '$LOCK handle 0'", "?holding", "^C", "?tidying"], ["$", T.go], "130 handled", [T.go, "$"], "0 handled next"),
    "Ctrl-C that COMMAND handles in a pipeline": Row(
        ["steps '$LOCK handle 0 | cat'", "?holding", "^C", "?tidying", T.go, "$"], "130 handled"),
    "Ctrl-C, and output while COMMAND tidies up": differs(
        ["$LOCK sh -c 'trap \"sleep 0.3; echo bye; echo tidied >> notes\" INT; hold' | cat", "?holding", "^C"], ["."], "", ["."], "tidied"),
    "SIGINT from elsewhere": Row(["steps '$LOCK hold'", "?holding", interrupt_command, "$"], "0 next"),
    "SIGINT from COMMAND to its group": differs(["steps '$LOCK sh -c \"kill -INT 0\"'", "$"], [], "130", [], "0 next"),

    "Ctrl-\\": Row(["$LOCK hold", "?holding", "^\\", "$"], "131"),
    "Ctrl-\\ in a script": Row(["steps '$LOCK hold'", "?holding", "^\\", "$"], "0 next", under_dash="131"),
    "Ctrl-\\ that COMMAND survives": differs(
        ["$LOCK env --ignore-signal=QUIT sh -c 'work; exit 3'", "?holding", "^\\"], ["$", T.go], "131 worked", [T.go, "$"], "3 worked"),
    "Ctrl-\\ while waiting": Row([T.occupy, "$LOCK hold", T.waits, "^\\", "$", T.release, "!holding"], "131"),

    # The prompt can come before `ask` has stopped, and `ask` would then read the start of the next line.
    "Ctrl-Z": differs(["steps '$LOCK ask'", "?Name? ", "^Z"], ["$", T.job_stops, T.foreground, *ANSWER], "148 0 ann next",
                      [REFUSED, *ANSWER], "0 ann next"),
    "Ctrl-Z with redirected input": differs(["$LOCK work < /dev/null", "?holding", "^Z"], ["$", T.foreground, T.go, "$"],
                                            "148 0 worked", [REFUSED, T.go, "$"], "0 worked"),
    "Ctrl-Z while waiting": Row([T.occupy, "$LOCK ask", T.waits, "^Z", "$", T.foreground, T.release, *ANSWER], "148 0 ann"),

    "first in a pipeline": Row(["steps '$LOCK ask | cat'", *ANSWER], "0 ann next"),
    "in the middle of a pipeline": Row(["steps 'cat input | $LOCK password | cat'", *PASSWORD], "0 sesame dump next"),
    "last in a pipeline": Row(["steps 'cat input | $LOCK password'", *PASSWORD], "0 sesame dump next"),
    "before a pager": Row(["steps '$LOCK sh -c \"echo; work\" | pager'", "?More? ", "q", "$"], "0 q worked next"),
    "typed before a pager": Row(["$LOCK sh -c 'echo; work' | pager", "?More? ", "q", "."], "q worked"),
    "a question, and then a pager": Row(
        ["$LOCK sh -c 'ask; echo; work' | pager", "?Name? ", "ann", "?More? ", "q", "."], "ann q worked"),
    "after a question": Row(["steps '{ ask; echo; } | $LOCK cat'", *ANSWER], "0 ann next"),
    "Ctrl-C in a pipeline": Row(["steps 'sleep 600 | $LOCK hold | sleep 600'", *CTRL_C], "130"),
    "two locks before a pipe": Row(["steps '$LOCK $INNER ask | cat'", *ANSWER], "0 ann next"),
    "two locks in a pipeline": Row(
        ["$LOCK sh -c 'ask; echo; work' | $INNER pager", "?Name? ", "ann", "?More? ", "q", "$"], "0 ann q worked"),
    "a substitution": Row(["x=$($LOCK ask)", *ANSWER], "0 ann"),

    "redirected input": Row(["$LOCK password < input", *PASSWORD], "0 sesame dump"),
    "redirected input in a script": Row(["steps '$LOCK password < input'", *PASSWORD], "0 sesame dump next"),
    "a child that catches SIGTTOU": Row(["steps '$LOCK steps catch < input'", *PASSWORD], "0 sesame dump next next"),
    "SIGTTIN ignored": Row([f"$LOCK {IGNORING_SIGTTIN} password < input", *PASSWORD], "0 sesame dump"),
    "SIGTTIN ignored in a pipeline": Row([f"$LOCK {IGNORING_SIGTTIN} ask | cat", *ANSWER], "0 ann"),
    "SIGTTIN ignored in a script's pipeline": differs(
        [f"steps '$LOCK {IGNORING_SIGTTIN} ask | cat'"], ANSWER, "0 ann next", ["$"], "0 next"),

    "a background job": Row(["$LOCK work &", "$", "?holding", "ask", *ANSWER, T.go, "wait", "$"], "0 0 0 ann worked"),
    "a background job that ignores SIGTTOU": Row([f"{IGNORING_SIGTTIN} $LOCK stty sane & wait $!", "$"], "0"),
    "a script's background job": Row(["steps '$LOCK work & ask; touch go; wait'", "?holding", *ANSWER], "0 ann worked next"),
    "a question in the background": differs(["$LOCK ask &", "$", T.command_stops],
                                            [T.job_stops, "", ".", T.foreground, *ANSWER], "0 0 ann",
                                            ["?type fg", T.foreground, *ANSWER], "0 0 ann"),
    "Ctrl-C after fg": Row(["steps '$LOCK hold' &", "$", "?holding", T.foreground, "^C", "$"], "0 130"),

    "a question of a job that is left behind": Row(["steps 'nohup $LOCK late head -1 > log 2>&1 &'", *LEFT_BEHIND], "0 next failed"),
    "a setting of a job that is left behind": Row(["steps '$LOCK late stty -echo &'", *LEFT_BEHIND], "0 next failed"),
    "two locks that are left behind": Row(["steps '$LOCK $INNER late head -1 &'", *LEFT_BEHIND], "0 next failed"),
    "a script that is left behind": Row(["(steps '$LOCK late head -1' &)", *LEFT_BEHIND], "0 failed next"),
    "a question in a background script": Row(
        ["steps '$LOCK ask' &", "$", T.command_stops, "sleep 2", ".", T.foreground, *ANSWER], "0 0 ann next"),
    "two locks in a pipeline without a shell's job": Row(
        ["exec steps '$LOCK $INNER sh -c \"ask; echo; sleep 2\" | { read -r _; $OTHER password; }'",
         "?Name? ", "ann", "?Password: ", "sesame"], "ann sesame next"),

    "an editor": Row(["$LOCK vim -u NONE -n notes", "?~", "itext\x1b:wq", "$"], "0 text"),
    "an editor with redirected input": Row(
        ["steps 'echo notes | $LOCK xargs -o vim -u NONE -n'", "?~", "itext\x1b:wq", "$"], "0 text next"),
    "a resized window": Row(["$LOCK size", "?holding", T.resize, "?30 100", "."], ""),
    "a resized window in a pipeline": Row(["$LOCK size | cat", "?holding", T.resize, "?30 100", "."], ""),

    "a closed terminal": Row(["steps '$LOCK hold'", "?holding", T.close], ""),
    "a closed terminal in a pipeline": Row(["steps '$LOCK hold | cat'", "?holding", T.close], ""),
    "nohup": Row(["nohup $LOCK work", "?holding", T.close, T.go], "worked"),
    "under timeout": Row(["timeout 600 $LOCK ask", *ANSWER], "0 ann"),
    "after timeout's time": Row(["timeout 1 $LOCK sleep 600", "$"], "124"),
    "timeout as COMMAND": Row(["$LOCK timeout -s KILL 0.1 sleep 600", "$"], "137"),
}

MUCH = "seq 500000"

# Ctrl-C kills the reader of COMMAND's output. Under flock, COMMAND then dies of SIGPIPE.
ROLLBACKS = {name: Row([f"steps '{line}'", "?holding", "^C", "$"], "130 undone") for name, line in {
    "a pipe": "$LOCK deploy echo | tee log",
    "standard error": '$LOCK deploy "echo >&2" < input 2>&1 > /dev/null | tee log',
    "two pipes": '{ $LOCK deploy "echo && echo >&2" | cat; } 2>&1 | cat',
    "another descriptor": '$LOCK deploy "echo >&3" < input 3>&1 > /dev/null | tee log',
    "a question before the pipe": '$LOCK sh -c "stty sane; exec deploy echo" | tee log',
    "a named pipe": "mkfifo fifo; cat fifo | $LOCK deploy echo > fifo",
    "a substitution": "x=$($LOCK deploy echo)",
    "a pipe in a substitution": "x=$($LOCK deploy echo | tee log)",
    "much output": f'$LOCK deploy "{MUCH}" | tee log',
    "late output": '$LOCK deploy "sleep 3; echo" | tee log',
    "a reader that ends slowly": f'$LOCK deploy "{MUCH}" | sh -c "trap \\"sleep 0.6\\" INT; sleep 600"',
    "two locks": f'$LOCK $INNER deploy "sleep 3; {MUCH}" | tee log',
}.items()}

# The reader does not die of a key.
READERS = {
    "a reader that leaves": Row(["steps '$LOCK chatter | head -1'", "$"], "0 next"),
    "a reader that leaves long after Ctrl-C": Row(
        ["steps '$LOCK chatter | survive \"sleep 4\"; exit'", "?holding", "?reading", "^C", "."], ""),
    "a slow reader that survives Ctrl-C": Row(
        [f"steps '$LOCK deploy \"{MUCH}\" | survive \"sleep 3; wc -l >> notes\"; exit'", "?holding", "?reading", "^C", "."], "undone 500000"),
}

SSH = "ssh -t -q -F /etc/test/ssh_config server"
AS_ANN = "setpriv --reuid=4242 --regid=4242 --clear-groups"
WITH_SERVICES = {
    "a question under ssh -t": Row([f"{SSH} \"$THERE $LOCK password < $PWD/input\"", *PASSWORD], "0 sesame dump"),
    "Ctrl-C under ssh -t": Row([f"{SSH} \"$THERE steps '$LOCK hold'\"", *CTRL_C], "255"),
    "Ctrl-Z under ssh -t": Row([f"{SSH} \"$THERE $LOCK ask\"", "?Name? ", "^Z", "?^Z", *ANSWER], "0 ann"),
    "a broken connection of ssh -t": Row([f"{SSH} \"$THERE steps '$LOCK hold'\"", "?holding", "", "~.", "$"], "255"),
    "ssh -t as COMMAND": Row([f"$LOCK {SSH} \"$THERE ask\"", *ANSWER], "0 ann"),
    "a question under sudo": Row(["sudo -E $LOCK ask", *ANSWER], "0 ann"),
    "redirected input under sudo": Row(["sudo -E $LOCK password < input", *PASSWORD], "0 sesame dump"),
    "a pipeline under sudo": Row(["cat input | sudo -E $LOCK password | cat", *PASSWORD], "0 sesame dump"),
    "Ctrl-C under sudo": Row(["sudo -E steps '$LOCK hold'", *CTRL_C], "130"),
    "sudo's password in a job that is left behind": Row(
        [f"umask 0; steps '{AS_ANN} $LOCK ./late sudo -k true &'", *LEFT_BEHIND], "0 next failed"),
    "sudo's password": Row([f"steps '$LOCK {AS_ANN} sudo -k -p Password:\\  tee notes < input'", *PASSWORD], "0 dump next"),
}


class TableRig(Rig):
    launcher: Sequence[str] = ()

    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")

    def check(self, row: Row, shell: str, lock: str) -> None:
        with T(self.folder, shell, lock, self.endpoints, self.launcher) as terminal:
            expected = row.under_dash if shell == "dash" and row.under_dash is not None else row.result
            self.assertEqual(terminal.play(row.steps), expected, terminal.screen)
            if lock == CONCLAVE:
                self.do("lock", terminal.folder.name, "--timeout", 0, "--", "true")

    def check_table(self, table: dict[str, Row], shell: str) -> None:
        for name, row in table.items():
            with self.subTest(name, under="flock"):
                self.check(row, shell, FLOCK)
            with self.subTest(name, under="conclave"):
                self.check(row.ours or row, shell, CONCLAVE)


class BesideFlock(TableRig):
    def test_under_bash(self) -> None:
        self.check_table(TABLE, "bash")

    def test_under_dash(self) -> None:
        self.check_table(TABLE, "dash")

    def test_a_job_that_is_left_behind_while_it_waits_for_the_terminal(self) -> None:
        start = "env --ignore-signal=HUP steps 'echo $$ > script; $LOCK late head -1' &"
        self.check(Row([start, ".", "?holding", T.go, "?type fg", "kill -KILL $(cat script)", "."], "failed"), "bash", CONCLAVE)

    def test_ctrl_c_reaches_the_other_steps_of_make_at_once(self) -> None:
        for step in "handle 1", "handle 0", "$INNER handle 1":
            with self.subTest(step):
                # The locked step cannot end before the other one has had the key.
                steps: list[Step] = [f'make -j2 parallel STEP="{step}"', "?holding", "?reading", "^C", "."]
                with T(self.folder, "bash", CONCLAVE, self.endpoints) as terminal:
                    self.assertEqual(sorted(terminal.play(steps).split()), ["beside", "handled"], terminal.screen)

    def test_a_job_that_answers_ctrl_c_with_success_is_not_done(self) -> None:
        for verb in VERBS[:2]:
            self.check(Row(["$LOCK handle 0", "?holding", "^C", "?tidying", T.go, "$"], "130 handled"), "bash", f"conclave {verb} --")

    def test_a_job_is_not_done_after_a_long_rollback(self) -> None:
        steps: list[Step] = ["$LOCK handle 0", "?holding", "^C", "?tidying", lambda _: time.sleep(11), T.go, "$"]
        self.check(Row(steps, "130 handled"), "bash", f"conclave {VERBS[1]} --")

    def test_the_other_verbs(self) -> None:
        for verb in VERBS:
            names = ["Ctrl-C in a script", "Ctrl-C with redirected input", "Ctrl-C at a question"]
            names += ["a question of a job that is left behind"] * ("--stay" not in verb)
            for name in names + ["redirected input in a script"] * ("--stay" not in verb):
                with self.subTest(name, verb=verb):
                    self.check(TABLE[name], "bash", f"conclave {verb} --")


class WithAReader(TableRig):
    def test_a_rollback_outlasts_the_reader(self) -> None:
        for shell in "bash", "dash":
            for name, row in ROLLBACKS.items():
                with self.subTest(name, shell=shell):
                    self.check(row, shell, CONCLAVE)

    def test_a_rollback_outlasts_the_log_of_a_whole_script(self) -> None:
        self.check(Row(["steps 'exec > >(tee log) 2>&1; $LOCK deploy echo'", *CTRL_C], "130 undone"), "bash", CONCLAVE)

    def test_a_program_that_works_on_is_reported_and_ends_at_a_further_ctrl_c(self) -> None:
        steps: list[Step] = ["steps '$LOCK persist | tee log'", "?holding", "^C", "?output is discarded", "^C", "$"]
        self.check(Row(steps, "130"), "bash", CONCLAVE)

    @unittest.skipUnless(os.geteuid() == 0, "this needs root")
    def test_a_reader_that_conclave_may_not_inspect_gets_all_output(self) -> None:
        self.folder.chmod(0o755)
        rollback = '$LOCK deploy "sleep 3; seq 200"'
        count: list[Step] = [lambda t: t.until("the last line", lambda: (t.folder / "log").read_text().endswith("200\n")), "wc -l < log >> notes", "."]
        self.launcher = ["setpriv", "--bounding-set=-sys_ptrace"]
        # The script's status is left open. bash dies of the key only if conclave ends after tee, and both end together.
        piped = f"steps '{rollback} | {AS_ANN} tee -i log > /dev/null; exit'"
        self.check(Row([piped, "?holding", "^C", ".", *count], "undone 200"), "bash", CONCLAVE)
        for locks in "$LOCK", "$LOCK $INNER":
            apart = f"steps '{locks} deploy \"{MUCH}\" | (trap \"\" INT; exec setsid -w {AS_ANN} sh -c \"sleep 5; wc -l >> notes\"); exit'"
            self.check(Row(["install -m 666 /dev/null notes", ".", apart, "?holding", "^C", "."], "undone 500000"), "bash", CONCLAVE)
        self.launcher = ()
        logger = ["mkfifo -m 666 pipe; setsid -f sh -c 'cat pipe > log'; install -m 666 /dev/null notes", "."]
        self.check(Row([*logger, f"{AS_ANN} steps '{rollback} > pipe'", *CTRL_C, *count], "130 undone 200"), "bash", CONCLAVE)

    def test_a_rollback_outlasts_two_quick_keys(self) -> None:
        self.check(Row(["steps '$LOCK deploy \"sleep 3; echo\" | tee log'", "?holding", "^C", "^C", "$"], "130 undone"), "bash", CONCLAVE)

    def test_a_rollback_after_ctrl_backslash(self) -> None:
        self.check(Row(["steps '$LOCK deploy echo | tee log'", "?holding", "^\\", "$"], "131 undone"), "dash", CONCLAVE)

    def test_a_rollback_under_the_other_verbs(self) -> None:
        self.do("tasks", "add", "jobs", "one")
        self.do("rollout", "start", "plan")
        for verb in *VERBS, "register NAME 127.0.0.1:80 --check true --drain 3s", "tasks work jobs", "rollout run plan":
            with self.subTest(verb):
                self.check(ROLLBACKS["much output"], "bash", f"conclave {verb} --")

    def test_other_readers_fare_as_under_flock(self) -> None:
        self.check_table(READERS, "bash")


class WithSshAndSudo(TableRig):
    """The accounts and the settings exist only in a mount namespace."""

    def setUp(self) -> None:
        if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
            self.skipTest("mount namespaces need root")
        if not (PEERS / "sudo").exists():
            self.skipTest("there is no sudo: see scripts/setup.sh")
        super().setUp()
        port = self.port()
        etc = self.folder / "etc"
        (etc / "test").mkdir(parents=True)
        self.assertEqual(self.start("/usr/bin/ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", etc / "test/key").wait(), 0)
        secret = subprocess.check_output(["openssl", "passwd", "-6", "sesame"], text=True).strip()
        for name, text in {
            "passwd": "root:x:0:0::/:/bin/sh\nsshd:x:4241:4241::/:/bin/false\nann:x:4242:4242::/:/bin/sh",
            "shadow": f"root:*:::::::\nann:{secret}:::::::",
            "sudoers": "Defaults use_pty, !fqdn, !lecture, !syslog, !pam_session\nALL ALL=(ALL) SETENV: ALL",
            "test/sshd_config": f"ListenAddress 127.0.0.1:{port}\nHostKey /etc/test/key\nAuthorizedKeysFile /etc/test/key.pub\n"
                                "StrictModes no\nPasswordAuthentication no\nPidFile none\nPrintLastLog no",
            "test/ssh_config": f"HostName 127.0.0.1\nPort {port}\nIdentityFile /etc/test/key\nBatchMode yes\n"
                               "StrictHostKeyChecking no\nUserKnownHostsFile /dev/null",
        }.items():
            (etc / name).write_text(text + "\n")
        self.launcher = ["unshare", "--mount", "sh", "-ec",
                         f"mount -t overlay -o lowerdir={etc}:/etc etc /etc; mount -t overlay -o lowerdir={PEERS.parent}:/usr usr /usr;"
                         'mount -t tmpfs -o mode=755 run /run; mkdir /run/sshd; mount -t tmpfs log /var/log; exec "$@"', "sh"]
        self.start("/usr/bin/env", *self.launcher, "/usr/sbin/sshd", "-D", "-e", "-f", "/etc/test/sshd_config")

        def listens() -> bool:
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0
        self.until("sshd", listens)

    def test_under_bash(self) -> None:
        self.check_table(WITH_SERVICES, "bash")

    def test_under_dash(self) -> None:
        self.check_table(WITH_SERVICES, "dash")


# Notes each SIGTERM. After the first, it goes on for longer than the guardian holds a signal back.
COUNTER = """
import pathlib, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
pathlib.Path("runs").touch()
count = 0
while signal.sigtimedwait([signal.SIGTERM], 1.5 if count else 600):
    count += 1
    pathlib.Path("count").write_text(str(count))
"""


class UnderAServiceManager(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.unit = self.folder / "unit"
        self.unit.mkdir()

    def service(self, verb: str) -> subprocess.Popen[bytes]:
        for old in self.unit.iterdir():
            old.unlink()
        process = self.start("/usr/bin/env", "-C", self.unit, BIN / "conclave", "--endpoints", self.endpoints, *verb.split(),
                             "--", "python3", "-c", COUNTER)
        self.until("COMMAND", (self.unit / "runs").exists)
        return process

    def guardian(self) -> int:
        (pid,) = (pid for pid in working_in(self.unit) if pathlib.Path(f"/proc/{pid}/comm").read_text() == "lock-guardian\n")
        return pid

    def signal_as(self, name: str, pids: Sequence[int]) -> None:
        self.start("/bin/sh", "-c", f"printf {name} > /proc/$$/comm; kill {' '.join(map(str, pids))}; sleep 600; true")

    def assert_one_signal(self, process: subprocess.Popen[bytes]) -> None:
        self.assertEqual(process.wait(60), 0, self.recent())
        self.assertEqual((self.unit / "count").read_text(), "1")

    def test_a_signal_to_all_processes_arrives_once(self) -> None:
        for verb in "lock a", "elect b v", "elect c v --on-leader true --on-demote true", "register d 127.0.0.1:80 --check true --drain 0":
            with self.subTest(verb):
                process = self.service(verb)
                # systemd begins with the main process. Here it comes last, so that the test's own pace does not matter.
                self.signal_as("systemd", sorted(working_in(self.unit), key=lambda pid, main=process.pid: (pid == main, pid)))
                self.assert_one_signal(process)

    def test_a_signal_to_conclave_or_the_guardian_alone_is_forwarded(self) -> None:
        process = self.service("lock a")
        process.terminate()
        self.assert_one_signal(process)
        process = self.service("lock a")
        os.kill(self.guardian(), signal.SIGTERM)
        self.assert_one_signal(process)

    def test_a_signal_to_both_from_another_program_is_forwarded(self) -> None:
        process = self.service("lock a")  # as `killall /usr/bin/conclave` finds them
        for pid in process.pid, self.guardian():
            os.kill(pid, signal.SIGTERM)
        self.assertEqual(process.wait(60), 0, self.recent())
        self.assertTrue((self.unit / "count").exists())
