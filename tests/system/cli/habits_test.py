"""What the programs show in a terminal, and what they keep out of pipes and of cron's mail."""
import os
import pty
import re
import select
import socket
import subprocess

from rig import BIN, Rig
from setup_test import SetupRig

RED, PLAIN = "\x1b[31m", "\x1b[0m"
NOTICE = "; still trying"


class Screen:
    """A terminal that collects what programs write to it."""

    def __init__(self, rig: Rig) -> None:
        self.ours, self.device = pty.openpty()
        rig.addCleanup(os.close, self.ours)
        rig.addCleanup(os.close, self.device)
        self.shown = b""

    def text(self) -> str:
        while select.select([self.ours], [], [], 0)[0]:
            self.shown += os.read(self.ours, 65536)
        return self.shown.decode().replace("\r\n", "\n")


class Habits(Rig):
    def launch(self, line: str, output: int, **variables: str) -> subprocess.Popen[bytes]:
        environment = {"PATH": os.environ["PATH"], "TERM": "xterm", "CONCLAVE_ENDPOINTS": self.endpoints, **variables}
        process = self.enterContext(subprocess.Popen([BIN / "conclave", *line.split()], cwd=self.folder, env=environment,
                                                     stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        self.addCleanup(process.kill)
        return process

    def in_terminal(self, line: str, status: int, **variables: str) -> str:
        screen = Screen(self)
        self.assertEqual(self.launch(line, screen.device, **variables).wait(60), status, screen.text())
        return screen.text()

    def in_pipe(self, line: str, status: int) -> str:
        process = self.launch(line, subprocess.PIPE)
        text = b"".join(process.communicate(timeout=60)).decode()
        self.assertEqual(process.returncode, status, text)
        return text

    def test_a_skipped_program_is_reported(self) -> None:
        self.start_store(BIN / "conclaved")
        self.assertIn("nothing was run", self.in_pipe("lock backup touch ran -h db1", 123))
        for line in "lock backup --list -- touch ran", "elect db --list -- touch ran":
            self.assertIn("runs no COMMAND: touch", self.in_pipe(line, 123))
        self.assertIn('--ttl may be meant for "touch"', self.in_pipe("lock backup touch ran --ttl 30", 123))
        self.assertFalse((self.folder / "ran").exists())

    def test_help_after_a_word_too_many(self) -> None:
        self.start_store(BIN / "conclaved")
        self.assertEqual(self.in_pipe("lock status a --help", 0), self.in_pipe("lock --help", 0))
        self.assertRegex(self.in_pipe("lock status a -h", 123), f"^{re.escape(self.in_pipe('lock -h', 0))}Error: nothing was run")

    def test_status_has_colour_only_for_problems_in_a_terminal(self) -> None:
        self.start_store(BIN / "conclaved")
        self.output("put", "+svc/\x1b[32m/a", "{}")
        self.assertNotIn("\x1b[32m", self.in_terminal("status --expect-services web", 2))
        self.output("del", "--prefix", "+svc/")
        line = "status --expect-services web"
        red = re.findall(f"^{re.escape(RED)}(.*){re.escape(PLAIN)}$", self.in_terminal(line, 2, NO_COLOR=""), re.M)
        self.assertEqual([text.split()[:2] for text in red], [["Needs", "attention:"], ["!", "service"], ["web", "no"]])
        for text in (self.in_terminal(line, 2, NO_COLOR="1"), self.in_terminal(line, 2, TERM="dumb"),
                     self.in_terminal(line + " -w json", 2), self.in_pipe(line, 2), self.in_terminal("status", 0)):
            self.assertNotIn("\x1b", text)

    def test_an_unreachable_cluster_is_named_while_the_command_goes_on(self) -> None:
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for port in self.port(), silent.getsockname()[1]:
            self.endpoints = f"127.0.0.1:{port}"
            for line in "get a", "status", "lock a -- true", "once a --every 1h -- true", "watch a":
                screen = Screen(self)
                process = self.launch("--command-timeout 5m --dial-timeout 5m " + line, screen.device)
                self.until(f"the notice of {line}", lambda screen=screen: NOTICE in screen.text())
                self.assertIn(self.endpoints, screen.text())
                self.assertIsNone(process.poll())
                process.kill()

    def test_the_notice_comes_once_and_only_for_people(self) -> None:
        self.endpoints = f"127.0.0.1:{self.port()}"
        text = self.in_terminal("get a --command-timeout 4s", 122)
        self.assertEqual(text.count(NOTICE), 1, text)
        self.assertIn("start a server with conclaved", text)
        self.assertNotIn(NOTICE, self.in_pipe("get a --command-timeout 2s", 122))
        self.assertNotIn(NOTICE, self.in_terminal("lock a --quiet --timeout 2s --command-timeout 2s -- true", 122))

    def test_one_dead_member_causes_no_notice(self) -> None:
        self.start_store(BIN / "conclaved")
        self.endpoints = f"127.0.0.1:{self.port()},{self.endpoints}"
        self.assertNotIn("cannot reach", self.in_terminal("lock a -- sleep 2", 0))

    def test_asking_each_member_causes_no_notice(self) -> None:
        self.start_store(BIN / "conclaved")
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.endpoints += f",127.0.0.1:{silent.getsockname()[1]}"
        self.assertNotIn(NOTICE, self.in_terminal("endpoint health --command-timeout 2s --dial-timeout 2s", 122))

    def test_a_slow_condition_before_the_first_request_causes_no_notice(self) -> None:
        self.start_store(BIN / "conclaved")
        (self.folder / "slow").write_text("#!/bin/sh\nsleep 2\n")
        (self.folder / "slow").chmod(0o755)
        text = self.in_terminal("rollout run up --id a --only-if ./slow --timeout 1m -- true", 1)
        self.assertEqual(text, "Error: there is no rollout up; plan it with conclave rollout start up --version VERSION\n")

    def test_the_servers_short_help_fits_one_screen(self) -> None:
        short, full = (subprocess.check_output([BIN / "conclaved", flag], text=True) for flag in ("-h", "--help"))
        self.assertLess(len(short.splitlines()), 24)
        self.assertLessEqual(max(map(len, short.splitlines())), 80)
        self.assertIn("conclaved --help lists all flags", short)
        self.assertIn("--auto-compaction-retention", full)
        for flag in re.findall("--[a-z-]+", short):
            self.assertRegex(full, f"\n  {flag} ")


class Certificates(SetupRig):
    def test_a_refusal_is_named_beside_a_dead_member(self) -> None:
        self.make_site()
        alive, dead = (f"https://127.0.0.1:{port}" for port in (self.ports["a"], self.port()))
        self.run_line("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=app -keyout k -out c")
        for endpoints in f"{alive},{dead}", f"{dead},{alive}":
            text = self.run_line(f"conclave get a --endpoints {endpoints} --cacert conclave-ca/ca.pem --cert c --key k", 122)
            self.assertRegex(text, f"{self.ports['a']}: .*certificate")
            self.assertNotIn("start a server", text)
