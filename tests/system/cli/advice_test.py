"""A message names the real cause of a mistake, and a command that it advises works as it is copied."""
import grp
import os
import re
import shlex
import shutil
import subprocess
import tempfile

from rig import BIN, Rig

CRLF = "has Windows line ends (CRLF)"


class Advice(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")

    def said(self, line: str, status: int | None, text: str = "") -> str:
        done = subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, *shlex.split(line)], cwd=self.folder, input=text,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
        self.assertIn(status, (None, done.returncode), f"{line}\n{done.stdout}")
        return done.stdout

    def says(self, line: str, text: str) -> None:
        """For a command that goes on running."""
        self.log.truncate(0)
        process = self.conclave(*shlex.split(line))
        self.until(text, lambda: text in self.recent())
        process.terminate()
        process.wait()

    def script(self, name: str, text: str) -> None:
        (self.folder / name).write_bytes(text.encode())
        (self.folder / name).chmod(0o755)

    def test_a_command_ends_its_line(self) -> None:
        self.said("rollout start up --version 1 --fleet 3 --failure-budget 3", 0)
        self.said("rollout run up --id a --state-dir a -- false", 1)
        self.said("rollout hold up b --force", 0)
        failed = re.search(r"a has failed, \d[^;]*; after its repair, run conclave (.*)", self.said("status", 2))
        held = re.search("b is held; to end that, run conclave (.*)", self.said("rollout wait up --timeout 0", 120))
        assert failed and held, self.recent()
        self.assertEqual((failed[1], held[1]), ("rollout retry up a", "rollout unhold up b"))
        self.assertIn('"a has failed; after its repair, run conclave rollout retry up a"', self.said("status -w json", 2))
        for key in "job/a b", "job/aa":
            self.do("put", key, "x")
        for line in re.findall("with: conclave (del .*a b.*)", self.said("lock --list job", 0)):
            self.said(line, 0)
        self.assertEqual(self.said("get job/ --prefix --keys-only", 0).split(), ["job/aa"])

    def test_a_program_in_the_place_of_a_name(self) -> None:
        self.script("deploy.sh", "#!/bin/sh\n")
        for line in f"lock {self.folder}/deploy.sh", "elect db ./deploy.sh":
            self.says(line, 'deploy.sh" is taken as an operand, so this command joins a queue; to run it, put -- before it')
        self.assertIn("write conclave lock NAME -- COMMAND\n", self.said("lock ./deploy.sh", 123))
        for line in ("lock ./deploy.sh -- ./deploy.sh", "lock ./deploy.sh --list", "lock ./deploy.sh --detach --ttl 1m",
                     "elect ./deploy.sh --list", "put ./deploy.sh x"):
            self.assertNotIn("hint", self.said(line, 0), line)
        self.script("dos.sh", "#!/bin/sh\r\n")
        self.assertNotIn("is taken as", self.said("lock ./dos.sh -- ./dos.sh", 127))
        for name in "true", "/locks/deploy", "/tmp":
            self.says(f"lock {name}", f"{name}/")
            self.assertNotIn("hint", self.recent())

    def test_a_script_that_cannot_start(self) -> None:
        for text, flaw in (("#!/bin/sh\r\ntrue\r\n", CRLF), ("#!/usr/bin/env sh\r\ntrue\r\n", CRLF),
                           ("#!/no/bash\n", "needs the interpreter /no/bash")):
            self.script("bad.sh", text)
            for line in "lock a", "semaphore a --limit 1", "elect a b", "register web 127.0.0.1:80 --check true --drain 0":
                said = self.said(line + " -- ./bad.sh", 127)
                self.assertEqual(said.count(flaw), 1, said)
                self.assertNotIn("bad.sh: No such file", said)
            for line in ("watch a -- ./bad.sh", "register web 127.0.0.1:80 --drain 0 --check true --check './bad.sh now'",
                         "elect db a --stay --check ./bad.sh", "semaphore b --limit 1 --until ./bad.sh -- true",
                         "rollout run up --state-dir up --only-if ./bad.sh -- true", "render nginx-upstreams out --exec ./bad.sh"):
                self.says(line, f"./bad.sh {flaw}")
        self.assertEqual(self.said("lock a -- ./absent.sh", 127), "conclave: cannot run ./absent.sh: No such file or directory\n")
        self.script("good.sh", "#!/bin/sh\nexit 127\n")
        self.assertEqual(self.said("lock a -- ./good.sh", 127), "")

    def test_a_shell_line_in_the_place_of_a_program(self) -> None:
        for line in "lock a -- 'true && true'", "lock a -- FOO=1 true", "once a --every 1h -- 'date|cat'":
            self.assertIn("; to run a shell line, write -- sh -c 'LINE'\n", self.said(line, 127))

    def test_a_script_of_this_folder_or_a_shell_line_in_the_place_of_a_program(self) -> None:
        self.script("job.sh", "#!/bin/sh\n")
        self.said("rollout start up --limit 9 --failure-budget 9", 0)
        for number, (command, advice) in enumerate((("job.sh", "did you mean ./job.sh?"), ("'cd /tmp'", "write -- sh -c 'LINE'"))):
            for line in ("lock a", "semaphore a --limit 1", "elect a b", "register web 127.0.0.1:80 --check true --drain 0",
                         f"once a{number} --every 1h", f"rollout run up --id h{number} --state-dir h{number}"):
                self.assertIn(advice, self.said(f"{line} -- {command}", 127))
            self.says(f"watch a -- {command}", advice)
        for line in "register web 127.0.0.1:80 --drain 0 --check job.sh", "elect db a --stay --on-leader job.sh":
            self.says(line, "job.sh is not in PATH; did you mean ./job.sh?")

    def test_an_error_names_the_flag_or_command_that_is_missing(self) -> None:
        for line, status, advice in (
                ("rollout start u --version 1 --limit 10%", 123, "--limit 10% needs --fleet or --hosts"),
                ("rollout start u --version 1 --zone-limit 10%", 123, "--zone-limit 10% needs --fleet or --hosts"),
                ("rollout start u --version 1 --waves 1,10%", 123, "--waves 10% needs --fleet or --hosts"),
                ("semaphore s --limit 10% -- true", 1, "limit 10% needs --fleet"),
                ("lock deploy --break", 123, "write --break N: remove the holder whose fencing token is N, which --list shows as fence"),
                ("once a --every -- true", 123, "--every lacks its value; write --every TIME: the shortest time"),
                ("get a -w", 123, "--write-out lacks its value; write --write-out TEXT: "),
                ("semaphore backups -- true", 1, "give it a limit with --initial-limit N"),
                ("rollout run u --state-dir u -- true", 1, "; plan it with conclave rollout start u --version VERSION\n"),
                ("rollout set u --limit 2", 1, "; plan it with conclave rollout start u --version VERSION\n"),
                ("rollout delete u", 1, "there is no rollout u\n")):
            self.assertIn(advice, self.said(line, status))

    def test_a_password_without_a_terminal(self) -> None:
        for line, status, advice in ("--user ann get a", 0, "--password-file"), ("user add ann", 123, "--interactive=false"):
            done = subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, *line.split()], stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=60, check=False, start_new_session=True)
            self.assertEqual((done.returncode, done.stdout), (status, ""), done.stderr)
            self.assertIn(advice, done.stderr)

    def test_an_invisible_character_is_named(self) -> None:
        name = "a no-break space (U+00A0)"
        self.assertIn(name, self.said("lock a --ttl\u00a05 -- true", 123))
        endpoints = f"CONCLAVE_ENDPOINTS={self.endpoints}\n"
        for text, status, line in (f"export\u00a0{endpoints}", 1, 1), (f"{endpoints}\u00a0CONCLAVE_NAMESPACE=a\n", 1, 2):
            (self.folder / "settings").write_text(text, encoding="utf-8")
            done = subprocess.run([BIN / "conclave", "get", "a"], cwd=self.folder, env={"CONCLAVE_SETTINGS_FILE": "settings"},
                                  capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(f"settings:{line} has {name}", done.stderr)

    def test_tls_to_a_plain_server(self) -> None:
        self.endpoints = "https://" + self.endpoints
        self.until("the cause", lambda: "the server does not use TLS" in self.said("get a --command-timeout 1s", 122))

    def test_a_file_that_only_a_group_may_read(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("this needs root")
        group = grp.getgrgid(1)
        # The build's folder may be closed to other users.
        program = shutil.copy(BIN / "conclave", self.enterContext(tempfile.TemporaryDirectory()))
        for folder in os.path.dirname(program), self.folder:
            os.chmod(folder, 0o755)
        (self.folder / "keys").mkdir()
        for name, mode in ("key", 0o640), ("private", 0o600), ("keys/key", 0o644), ("keys", 0o750):
            (self.folder / name).touch()
            os.chown(self.folder / name, 0, group.gr_gid)
            os.chmod(self.folder / name, mode)
        (self.folder / "link").symlink_to("keys/key")
        for name in "key", "private", "keys/key", "link":
            tls = f"CONCLAVE_ENDPOINTS=https://{self.endpoints} CONCLAVE_CERT={name} CONCLAVE_KEY={name}"
            (self.folder / "settings").write_text(tls.replace(" ", "\n"))
            (self.folder / "settings").chmod(0o644)
            for variables in (tls, "CONCLAVE_SETTINGS_FILE=settings",
                              f"CONCLAVE_ENDPOINTS={self.endpoints} CONCLAVE_USER=ann CONCLAVE_PASSWORD_FILE={name}"):
                done = subprocess.run([program, "get", "x"], cwd=self.folder, env=dict(one.split("=") for one in variables.split()),
                                      user=65534, group=65534, extra_groups=[], capture_output=True, text=True, timeout=60, check=False)
                self.assertTrue(done.stderr.endswith("Permission denied\n"), f"{variables}: {done.stderr}")

    def test_the_command_of_a_refusal_grants_what_is_missing(self) -> None:
        self.said("semaphore pool --limit 1 -- true", 0)
        self.said("once job --every 1h -- true", 0)
        token = self.said("lock held --detach --ttl 10m", 0).strip()
        for line in "user add root:secret", "user add bob:secret", "role add ROLE", "user grant-role bob ROLE", "auth enable":
            self.said(line, 0)
        self.conclave("--user=root:secret", "elect", "db", "a")
        self.until("a leader", lambda: self.said("--user root:secret elect db --leader", None) == "a\n")
        # These keep trying.
        for line, right in ("register web 127.0.0.1:80 --check true", "readwrite '+svc/web/'"), ("render nginx-upstreams out", "read '+svc/'"):
            self.says(f"--user bob:secret {line}", f"the user needs: conclave role grant-permission ROLE {right} --prefix")
        txn = 'version("c") = "0"\n\nput p 1\nget g --prefix\n\ndel d e\n\n'
        for line in ("txn", "elect db --leader", "elect db --list", "elect db --history",
                     "elect other 127.0.0.1:80 --register other --on-leader true -- true",
                     "elect other a --priority 2 -- true", "elect --list",
                     "lock a --also b -- true", "lock a --list", "lock --list", f"unlock held {token}", "semaphore pool --status",
                     "semaphore pool --freeze", "semaphore --status", "once job --list", "once --list", "rollout status", "services"):
            refusal = self.said(f"--user bob:secret {line}", 1, txn)
            self.assertEqual(refusal.count(" needs: "), 1, f"{line}: {refusal}")
            for grant in refusal.partition(" needs: ")[2].split(" && "):
                self.said(grant.replace("conclave", "--user root:secret", 1), 0)
            self.said(f"--user bob:secret {line}", 0, txn)
            for reset in "role delete ROLE", "role add ROLE", "user grant-role bob ROLE":
                self.said(f"--user root:secret {reset}", 0)
