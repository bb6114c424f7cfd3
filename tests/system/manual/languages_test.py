"""The programs of docs/other-languages.md and `conclave lock` exclude each other, and some clients' locks do not."""
import os
import pathlib
import re
import shutil
import subprocess
import time

from rig import BIN, PEERS, Process, Rig

PAGE = (pathlib.Path(__file__).resolve().parents[3] / "docs/other-languages.md").read_text()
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

    def assert_shares_but_misses_a_break(self, store: Process, *program: object) -> None:
        example = self.assert_shares_the_lock(*program)
        self.assertEqual(self.output("discover", "web", "-w", "addr").split(), ["10.0.0.7:8080"])
        self.do("lock", "deploy", "--break", self.said().split()[-1])
        self.do("lock", "deploy", "--timeout", 0, "--", "sleep", 2)
        self.assertIsNone(example.poll())
        store.kill()
        self.assertEqual(example.wait(120), 1)
        self.assertIn("the lock is lost", self.recent())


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
        [text] = re.findall(r"```go\n(.*?)```", PAGE, re.S)
        self.save("main.go", text)
        subprocess.run("go mod init example && go get go.etcd.io/etcd/client/v3@v3.7.4 && go build -mod=mod -trimpath",
                       shell=True, check=True, cwd=self.folder, env={**os.environ, "CGO_ENABLED": "0"})
        self.assert_shares_but_misses_a_break(store, self.folder / "example")


class Java(Examples):
    def test_the_lock_is_shared_and_the_instance_is_listed(self) -> None:
        if not (shutil.which("mvn") and shutil.which("javac")):
            self.skipTest("there is no Maven or no JDK")
        [store] = self.start_store(BIN / "conclaved").values()
        [text] = re.findall(r"```java\n(.*?)```", PAGE, re.S)
        self.save("Deploy.java", text)
        self.save("pom.xml", "<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>deploy</artifactId>"
                  "<version>1</version><dependencies><dependency><groupId>io.etcd</groupId><artifactId>jetcd-core</artifactId>"
                  "<version>0.8.5</version></dependency></dependencies></project>")
        subprocess.run("mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies "
                       "-DoutputDirectory=jars && javac -cp 'jars/*' Deploy.java", shell=True, check=True, cwd=self.folder)
        self.assert_shares_but_misses_a_break(store, shutil.which("java"), "-cp", ".:jars/*", "Deploy")
