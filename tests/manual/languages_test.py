"""The programs of docs/other-languages.md and `conclave lock` exclude each other, and etcd3gw's lock does not."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from rig import BIN, PEERS, Process, Rig

PAGE = (pathlib.Path(__file__).resolve().parents[2] / "docs/other-languages.md").read_text()
TTL_S = 10


class Examples(Rig):
    def save(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text.replace("127.0.0.1:2379", self.endpoints))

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
        self.until("the example in the queue", lambda: len(self.queue()) == 2)
        # Only a lease that is renewed outlasts this.
        time.sleep(TTL_S + 1)
        self.assertEqual(self.said(), "")
        holder.terminate()
        self.until("the example's turn", lambda: self.said().endswith("\n"))
        self.assertGreater(int(self.said().split()[-1]), int((self.folder / "fence").read_text()))
        self.assertEqual(self.conclave("lock", "deploy", "--timeout", 0, "--", "true").wait(), 120)
        return example


class Python(Examples):
    store_program = BIN / "conclaved"

    def test_the_lock_is_shared_and_its_loss_ends_the_program(self) -> None:
        [store] = self.start_store(self.store_program).values()
        for name, text in re.findall(r"<!-- file: (\S+) -->\n```python\n(.*?)```", PAGE, re.S):
            self.save(name, text)
        self.assertEqual(self.start(sys.executable, "lock.py", 0).wait(), 0, self.recent())
        self.assertEqual(self.queue(), [])
        example = self.assert_shares_the_lock(sys.executable, "lock.py", 600)
        store.kill()
        self.assertEqual(example.wait(60), 121)

    def test_the_lock_of_etcd3gw_excludes_nobody(self) -> None:
        if subprocess.run(["/usr/bin/python3", "-c", "import etcd3gw"], stderr=self.log).returncode != 0:
            self.skipTest("there is no etcd3gw: see scripts/setup.sh")
        self.start_store(self.store_program)
        self.hold()
        program = ("from etcd3gw.client import Etcd3Client\n"
                   f"lock = Etcd3Client('127.0.0.1', {self.endpoints.split(':')[1]}, api_path='/v3/').lock('deploy')\n"
                   "print(lock.acquire(), lock.key)")
        self.start("/usr/bin/python3", "-c", program, output="said").wait()
        self.assertEqual(self.said(), "True /locks/deploy\n", self.recent())


class PythonOnEtcd(Python):
    store_program = PEERS / "etcd"


class Go(Examples):
    def test_the_lock_is_shared_and_the_instance_is_listed(self) -> None:
        if not shutil.which("go"):
            self.skipTest("there is no Go")
        self.start_store(BIN / "conclaved")
        [text] = re.findall(r"```go\n(.*?)```", PAGE, re.S)
        self.save("main.go", text)
        subprocess.run("go mod init example && go get go.etcd.io/etcd/client/v3@v3.7.4 && go build -mod=mod -trimpath",
                       shell=True, check=True, cwd=self.folder, env={**os.environ, "CGO_ENABLED": "0"})
        self.assert_shares_the_lock(self.folder / "example")
        self.assertEqual(self.output("discover", "web", "-w", "addr").split(), ["10.0.0.7:8080"])
