"""A member's disk is reset to an earlier snapshot, and the members then have two histories."""
import shutil
import subprocess

from rig import BIN, Rig, get


class RolledBackDisk(Rig):
    def start_member(self, name, *flags):
        client, peer = f"http://127.0.0.1:{self.ports[name]}", f"http://127.0.0.1:{self.ports[name] + 1}"
        cluster = ",".join(f"{each}=http://127.0.0.1:{port + 1}" for each, port in self.ports.items())
        self.members[name] = self.start(
            BIN / "conclaved", "--name", name, "--data-dir", self.folder / name, "--listen-client-urls", client, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster", cluster, *flags)

    def kill(self, names):
        for name in names:
            self.members[name].kill()
            self.members[name].wait()

    def ask(self, name, *words):
        return subprocess.run([BIN / "conclave", "--endpoints", f"127.0.0.1:{self.ports[name]}", "--command-timeout", "2s", *words],
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def put(self, name, value):
        self.until(f"a write at {name}", lambda: self.ask(name, "put", "owner", value).returncode == 0)

    def await_halt(self, names):
        for name in names:
            self.until(f"the halt of {name}", lambda: "two histories" in self.ask(name, "endpoint", "status", "-w", "json").stdout)
            self.until(f"the mark of {name}", lambda: (mark := self.folder / name / "halted").exists() and mark.read_text())
            self.assertNotEqual(self.ask(name, "get", "owner", "--consistency", "s").returncode, 0)
            self.assertEqual(get(self.ports[name], "/livez")[0], 200, "a restart would not help")

    def test_the_members_halt_until_the_operator_chooses_a_history(self):
        self.ports = {name: self.three_ports() for name in "abc"}
        self.members = {}
        for name in "abc":
            self.start_member(name)
        for name in "abc":
            self.until(f"the member {name}", lambda: get(self.ports[name], "/readyz")[0] == 200)
        for name in "abc":
            self.put(name, "nobody")
        self.kill("bc")
        shutil.copytree(self.folder / "b", self.folder / "snapshot")
        self.start_member("b")
        for _ in range(20):
            self.put("a", "first")

        self.kill("ab")
        shutil.rmtree(self.folder / "b")
        (self.folder / "snapshot").rename(self.folder / "b")
        self.start_member("b")
        self.start_member("c")
        self.put("c", "second")
        self.start_member("a")
        self.await_halt("abc")
        self.until("the advice", lambda: "The longest first; a: " in " ".join(self.ask("c", "status").stdout.split()))
        self.assertEqual(self.ask("a", "snapshot", "save", self.folder / "a.db").returncode, 0)

        self.kill("abc")
        self.start_member("b")
        self.start_member("c")
        self.await_halt("bc")

        self.start_member("a", "--force-new-cluster")
        self.until("the chosen history", lambda: self.ask("a", "get", "owner", "--print-value-only").stdout == "first\n")
        self.kill("a")
        self.start_member("a")
        self.put("a", "third")
