"""The examples in Go and Java and `conclave lock` exclude each other, and some clients' locks do not."""
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import time

from rig import BIN, PEERS, Process, Rig

TREE = pathlib.Path(__file__).resolve().parents[3]
EXAMPLES = TREE / "demos/examples"
TTL_S = 10


def commands_for(language: str) -> list[str]:
    """The manual's commands behind the prompt `language$`."""
    lines = re.findall(rf"^{language}\$ (.*)", (TREE / "docs/other-languages.md").read_text(), re.M)
    return " && ".join(lines).split(" && ")


class Examples(Rig):
    def said(self) -> str:
        return (self.folder / "said").read_text()

    def queue(self) -> list[str]:
        return self.output("get", "--prefix", "deploy/", "--keys-only").split()

    def hold(self) -> Process:
        holder = self.conclave("lock", "deploy", "--", "sh", "-c", "echo $CONCLAVE_FENCE > fence; exec sleep 600")
        self.until("the lock", lambda: (self.folder / "fence").exists() and (self.folder / "fence").read_text())
        return holder

    def assert_shares_the_lock(self, *program: object) -> Process:
        holder = self.hold()
        example = self.start(*program, output="said")
        self.until("the example in the queue", lambda: len(self.queue()) == 3)
        # Only a lease that is renewed outlasts this.
        time.sleep(TTL_S + 1)
        self.assertEqual(self.said(), "")
        holder.terminate()
        self.until("the example's turn", lambda: self.said().endswith("\n"))
        self.assertGreater(int(self.said().split()[-1]), int((self.folder / "fence").read_text()))
        self.assertEqual(self.conclave("lock", "deploy", "--timeout", 0, "--", "true").wait(), 120)
        return example

    def assert_has_no_gap(self, store: Process, *program: object) -> None:
        example = self.assert_shares_the_lock(*program)
        self.assertEqual(self.output("discover", "web", "-w", "addr").split(), ["10.0.0.7:8080"])
        self.assertEqual(self.said().count("holding"), 1, "two threads hold the lock")
        fence = self.said().split()[-1]
        self.do("lock", "deploy", "--break", fence)
        self.until("the news of the break", lambda: f"stopped the work with fence {fence}" in self.said())
        self.until("the other thread's turn", lambda: self.said().count("holding") == 2)

        def instance() -> str:
            return self.output("get", "+svc/web/web-1/instance", "-w", "json").partition('"kvs"')[2]

        before = instance()
        store.send_signal(signal.SIGSTOP)
        silent_since = time.monotonic()
        self.until("the news of the outage", lambda: self.said().count("stopped") == 2)
        self.assertLess(time.monotonic() - silent_since, TTL_S - 1)
        time.sleep(TTL_S)
        store.send_signal(signal.SIGCONT)
        self.until("the new registration", lambda: instance() not in ("", before))
        self.until("the next turn", lambda: self.said().count("holding") == 3)
        example.terminate()
        self.until("the drain", lambda: "draining" in self.output("get", "+svc/web/web-1/instance"))
        example.wait(60)
        self.assertEqual(instance(), "")


class ForeignLocks(Examples):
    def assert_excludes_nobody(self, python: object, program: str, key: str) -> None:
        """`program` takes the lock and exits without a release, while the command holds the lock."""
        self.start_store(BIN / "conclaved")
        self.hold()
        program = f"import os\nport = {self.endpoints.split(':')[1]}\n{program}\nos._exit(0)"
        self.assertEqual(self.start(python, "-u", "-c", program, output="said").wait(), 0, self.recent())
        self.assertEqual(self.said(), "True\n")
        self.assertEqual(self.output("get", key, "--keys-only").split(), [key])


class Etcd3gw(ForeignLocks):
    def test_its_lock_excludes_nobody(self) -> None:
        if subprocess.run(["/usr/bin/python3", "-c", "import etcd3gw"], stderr=self.log).returncode != 0:
            self.skipTest("there is no etcd3gw: see scripts/setup.sh")
        self.assert_excludes_nobody("/usr/bin/python3", "from etcd3gw.client import Etcd3Client\n"
                                    "print(Etcd3Client('127.0.0.1', port, api_path='/v3/').lock('deploy').acquire())",
                                    "/locks/deploy")


class ToozAndAetcd(ForeignLocks):
    python = PEERS / "../../python-clients/bin/python"

    def test_the_lock_of_tooz_excludes_nobody(self) -> None:
        self.assert_excludes_nobody(self.python, "from tooz import coordination\n"
                                    "c = coordination.get_coordinator(f'etcd3+http://127.0.0.1:{port}?api_version=v3', b'me')\n"
                                    "c.start()\nprint(c.get_lock(b'deploy').acquire())", "/tooz/locksdeploy")

    def test_the_lock_of_aetcd_excludes_nobody(self) -> None:
        self.assert_excludes_nobody(self.python, "import aetcd, asyncio\nasync def main():\n"
                                    "    async with aetcd.Client('127.0.0.1', port) as c:\n"
                                    "        print(await c.lock(b'deploy').acquire())\nasyncio.run(main())", "deploy")


class Go(Examples):
    def test_the_lock_is_shared_and_the_instance_is_listed(self) -> None:
        if not shutil.which("go"):
            self.skipTest("there is no Go")
        [store] = self.start_store(BIN / "conclaved").values()
        shutil.copytree(EXAMPLES / "go", self.folder, dirs_exist_ok=True)
        *preparation, start = commands_for("go")
        # `go run` passes no signal on, so the test starts the program itself.
        self.assertEqual(start, "go run . 127.0.0.1:2379")
        subprocess.run(" && ".join([*preparation, "go build -trimpath", "go vet -trimpath"]),
                       shell=True, check=True, cwd=self.folder, env={**os.environ, "CGO_ENABLED": "0"})
        self.assert_has_no_gap(store, self.folder / "example", self.endpoints)


class Java(Examples):
    def test_the_lock_is_shared_and_the_instance_is_listed(self) -> None:
        if not (shutil.which("mvn") and shutil.which("javac")):
            self.skipTest("there is no Maven or no JDK")
        [store] = self.start_store(BIN / "conclaved").values()
        shutil.copytree(EXAMPLES / "java", self.folder, dirs_exist_ok=True)
        *preparation, start = commands_for("java")
        subprocess.run(" && ".join(preparation).replace("javac", "javac -Werror"), shell=True, check=True, cwd=self.folder)
        program, *arguments = shlex.split(start.replace("127.0.0.1:2379", self.endpoints))
        self.assert_has_no_gap(store, shutil.which(program), *arguments)
