"""The Tab key in real shells."""
import os
import pty
import select
import shutil
import subprocess
import time

from rig import BIN, Rig

AWKWARD = "it's $(touch owned) a:b*"


class Completion(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.environment = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.folder), "TERM": "vt100",
                            "LC_ALL": "C.UTF-8", "CONCLAVE_ENDPOINTS": self.endpoints}
        for name in ("deploy", AWKWARD):
            self.do("lock", name, "--detach", "--ttl", "1h")
        for service in ("web", "db"):
            self.do("put", f"+svc/{service}/a/instance", "address=10.0.0.9:80\n")
        self.do("rollout", "start", "reboots")
        (self.folder / "certificate.pem").touch()

    def answer(self, line: str) -> list[str]:
        done = subprocess.run([BIN / "conclave", "completion", "fish", "--answer"], input=line, text=True,
                              env=self.environment, capture_output=True, timeout=60)
        return [each.split("\t")[0] for each in done.stdout.splitlines()]

    def completed(self, shell: list[str], start: str, typed: str) -> list[str]:
        """The words of the line after a Tab."""
        if not shutil.which(shell[0]):
            self.skipTest(f"there is no {shell[0]}")
        result = self.folder / "words"
        result.unlink(missing_ok=True)
        ours, theirs = pty.openpty()
        process = subprocess.Popen(["setsid", "-c", *shell], stdin=theirs, stdout=theirs, stderr=theirs,
                                   cwd=self.folder, env=self.environment)
        screen = b""

        def read_until(condition) -> None:
            nonlocal screen
            deadline = time.monotonic() + 60
            while not condition():
                self.assertLess(time.monotonic(), deadline, screen)
                if select.select([ours], [], [], 0.05)[0]:
                    screen += os.read(ours, 65536)

        try:
            os.write(ours, f"{start}; w() {{ printf '%s\\n' \"$@\" > new; mv new words; }}; PS1=RE''ADY\n".encode())
            read_until(lambda: b"READY" in screen)
            os.write(ours, f"{typed}\t\x01w \n".encode())
            read_until(result.exists)
        finally:
            process.kill()
            process.wait()
            os.close(ours)
            os.close(theirs)
        return result.read_text().splitlines()

    def check_shell(self, shell: list[str], start: str) -> None:
        del self.environment["CONCLAVE_ENDPOINTS"]
        store = f"conclave --endpoints {self.endpoints}"
        for typed, word in ((f"{store} rollout sta", "sta"), ("conclave rollout pau", "pause"),
                            ("conclave lock x --max-r", "--max-runtime"), (f"{store} lock it", AWKWARD),
                            (f"{store} lock 'dep", "deploy"), (f"{store} render a b --service=db,w", "--service=db,web"),
                            ("conclave get --cacert cert", "certificate.pem")):
            # On a loaded machine the store may miss the time that a Tab waits.
            self.until(f"{word} after {typed}", lambda: self.completed(shell, start, typed)[-1] == word)
        self.assertFalse((self.folder / "owned").exists())

    def test_bash(self) -> None:
        self.check_shell(["bash", "--norc", "-i"], 'eval "$(conclave completion bash)"')

    def test_an_alias_in_bash(self) -> None:
        start = 'set -u; eval "$(conclave completion bash)"; alias c=conclave; complete -F _conclave c'
        self.assertEqual(self.completed(["bash", "--norc", "-i"], start, "c rollout pau"), ["c", "rollout", "pause"])

    def test_zsh(self) -> None:
        self.check_shell(["zsh", "-f", "-i"], "bindkey -e; unsetopt automenu; conclave completion zsh > _conclave; "
                         "fpath=($PWD $fpath); autoload compinit; compinit -u")

    def test_fish(self) -> None:
        if not shutil.which("fish"):
            self.skipTest("there is no fish")

        def offered(typed: str) -> list[str]:
            out = subprocess.check_output(["fish", "-N", "-c", "conclave completion fish | source; complete -C $argv[1]",
                                           typed], env=self.environment, cwd=self.folder, text=True)
            return [line.split("\t")[0] for line in out.splitlines()]

        self.assertEqual(offered("conclave lease k"), ["keep-alive"])
        self.assertEqual(offered("conclave get --cacert cert"), ["certificate.pem"])
        self.until("the locks", lambda: offered("conclave unlock ") == ["deploy", AWKWARD])

    def test_each_place_has_its_own_offers(self) -> None:
        self.do("tasks", "add", "videos", "a")
        for line, offers in (("conclave discover ", ["db", "web"]), ("conclave rollout pause ", ["reboots"]),
                             ("conclave lock --ttl 5s a --also d", ["deploy"]), ("conclave help sema", ["semaphore"]),
                             ("conclave -w json member r", ["remove"]), ("conclave tasks retry ", ["videos"])):
            self.until(line, lambda: self.answer(line) == offers)
        for line in ("conclave elect ", "conclave lock deploy ", "conclave lock a -- ls --", "conclave lock --ttl ",
                     "conclave nonsense ", "conclave --user ann lock ", f"conclave --endpoints 127.0.0.1:{self.port()} lock "):
            self.assertEqual(self.answer(line), [], line)
