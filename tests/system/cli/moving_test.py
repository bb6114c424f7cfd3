"""Moves from etcd and back, by the steps and commands of docs/etcd.md."""
import base64
import fcntl
import gzip
import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import time
import urllib.error
import urllib.request
from typing import Any

from rig import BIN, PEERS, Process, Rig, get

ROOT = pathlib.Path(__file__).resolve().parents[3]
SAMPLE = ROOT / "tests/unit/fuzz/corpus/etcd_snapshot/etcd-3.7.db"
CONCLAVE = BIN / "conclave"


def example_of(section: str) -> str:
    text = (ROOT / "docs/etcd.md").read_text().split(f"\n## {section}\n")[1]
    return re.sub(r"(?m)^(\$| +) ", "", text.split("```console\n")[1].split("```")[0])


def commands_of(section: str) -> list[str]:
    # tests/system/packaging/move_in.sh runs those that need the package.
    return re.findall(r"^((?:conclave|etcdutl) .*?)(?: &&)?$", example_of(section), re.MULTILINE)


class Servers(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.public, self.private = self.port(), self.port()
        self.endpoints = f"127.0.0.1:{self.public}"
        self.peer = f"http://127.0.0.1:{self.port()}"
        self.member = ["--initial-advertise-peer-urls", self.peer, "--initial-cluster", f"default={self.peer}"]

    def serve(self, program: pathlib.Path, directory: str, port: int) -> Process:
        url = f"http://127.0.0.1:{port}"
        server = self.start(program, "--data-dir", directory, "--listen-peer-urls", self.peer, *self.member,
                            "--listen-client-urls", url, "--advertise-client-urls", url, "--bcrypt-cost", 4)
        self.until("a leader", lambda: get(port, "/health")[0] == 200)
        return server

    def json(self, *words: object) -> Any:
        return json.loads(self.output(*words, "-w", "json"))


class WithCurrentEtcd(Servers):
    etcd = PEERS / "etcd-3.7"
    etcdutl = PEERS / "etcdutl-3.7"

    def follow(self, command: str, *more: str) -> None:
        command = command.replace("12379", str(self.private)).replace("/var/lib/", "").replace("/data", "")
        program, *words = command.split()
        if "restore" in words:
            words += self.member
        process = self.start({"conclave": CONCLAVE, "etcdutl": self.etcdutl}[program], *words, *more)
        self.assertEqual(process.wait(), 0, self.recent())

    def state(self, port: int, revision: int) -> list[object]:
        def ask(*words: object) -> str:
            return self.output("--user", "root:r", *words)
        self.endpoints, public = f"127.0.0.1:{port}", self.endpoints
        hashed = json.loads(ask("endpoint", "hashkv", "--rev", revision, "-w", "json"))[0]["HashKV"]
        state = [hashed["hash"], hashed["compact_revision"],
                 json.loads(ask("get", "k", "--prefix", "-w", "json"))["kvs"], ask("get", "k", "--rev", "4"),
                 re.sub(r"remaining\(\d+s\)", "", ask("lease", "timetolive", self.lease, "--keys")),
                 ask("user", "list"), ask("user", "get", "ann"), ask("role", "get", "reader")]
        self.endpoints = public
        return state

    def fill(self) -> None:
        for value in range(4):
            self.do("put", "k", value)
        self.lease = self.output("lease", "grant", 3600).split()[1]
        for line in (f"put k-leased x --lease {self.lease}", f"put k-long {'v' * 100_000}", "put k-gone x",
                     "del k-gone", "compaction 4", "user add root:r", "user grant-role root root", "user add ann:p",
                     "role add reader", "role grant-permission reader read k --prefix", "user grant-role ann reader",
                     "auth enable"):
            self.do(*line.split())

    def move(self, server: Process, section: str, old: tuple[pathlib.Path, str],
             new: tuple[pathlib.Path, str]) -> Process:
        fences = self.folder / f"fences-{section.split()[-1]}"
        lock = ("--user", "root:r", "lock", "job", "--ttl", "6s", "--", "sh", "-c")
        note = f"echo $CONCLAVE_FENCE >> {fences.name}"
        holder = self.conclave(*lock, note + "; exec sleep 600")
        self.until("a holder", lambda: fences.exists() and fences.read_text())

        server.terminate()
        server.wait()
        server = self.serve(*old, self.private)
        save, *others = commands_of(section)
        # The holder's lease may end at any moment, so the hash is taken at the snapshot's revision.
        self.follow(save, "--user", "root:r")
        revision = self.json("snapshot", "status", save.split()[-1])["revision"]
        before = self.state(self.private, revision)
        server.terminate()
        server.wait()
        for command in others:
            self.follow(command)
        server = self.serve(*new, self.public)

        self.assertEqual(self.state(self.public, revision), before)
        self.assertEqual(holder.wait(60), 121, self.recent())
        self.do(*lock, note)
        first, second = map(int, fences.read_text().split())
        self.assertGreater(second, revision)
        self.assertGreaterEqual(revision, first)
        self.assertLess(second, revision + 5, "revisions are kept")
        self.do("--user", "ann:p", "get", "k")
        for refused in (("--user", "ann:p", "put", "k", "x"), ("--user", "ann:x", "get", "k"), ("get", "k")):
            self.assertEqual(self.conclave(*refused).wait(), 1, refused)
        return server

    def test_in_and_out_while_a_lock_is_held(self) -> None:
        ours = (BIN / "conclaved", "conclave")
        server = self.serve(self.etcd, "etcd", self.public)
        self.fill()
        server = self.move(server, "Moving in", (self.etcd, "etcd"), ours)
        # etcd has to check a password that conclaved has hashed.
        self.do("--user", "root:r", "user", "add", "bob:q")
        self.do("--user", "root:r", "user", "grant-role", "bob", "reader")
        self.move(server, "Moving out", ours, (self.etcd, "etcd-new"))
        self.do("--user", "bob:q", "get", "k")
        self.do("--user", "root:r", "lease", "revoke", self.lease)
        self.assertEqual(self.output("--user", "root:r", "get", "k-leased"), "")

    def test_rights_and_passwords_mean_the_same_on_both_sides(self) -> None:
        server = self.serve(self.etcd, "etcd", self.public)
        password = "0123456789" * 9
        # Only etcd 3.4 stores such a password, and a permission without a key. Later ones inherit both.
        if self.conclave("user", "add", f"root:{password}").wait() != 0:
            self.do("user", "add", f"root:{password[:72]}")
        for line in ("user add ann:p", "role add app", "user grant-role ann app", "role grant-permission app read c",
                     *["role grant-permission app readwrite c --prefix"] * 2):
            self.do(*line.split())
        void = {"name": "app", "perm": {"permType": "READWRITE", "range_end": base64.b64encode(b"\0").decode()}}
        try:
            urllib.request.urlopen(f"http://{self.endpoints}/v3/auth/role/grant", json.dumps(void).encode()).close()
            has_void = True
        except urllib.error.HTTPError as refusal:
            refusal.close()
            has_void = False
        self.do("auth", "enable")
        root = ("--user", f"root:{password}")

        def rights() -> list[bool]:
            return [self.conclave("--user", "ann:p", *line.split()).wait() == 0
                    for line in ("get c1", "put c1 x", "get secret", "put secret x")]

        self.assertEqual(rights(), [True, True, False, False])
        self.do(*root, "snapshot", "save", "etcd.db")
        server.terminate()
        server.wait()
        self.do("snapshot", "restore", "etcd.db", "--data-dir", "moved", *self.member)
        self.assertEqual("the role app has a permission that grants nothing" in self.recent(), has_void)
        server = self.serve(BIN / "conclaved", "moved", self.public)
        self.assertEqual(rights(), [True, True, False, False])
        self.assertEqual(self.conclave("--user", f"root:{password[:71]}", "get", "c").wait(), 1)
        self.do(*root, "role", "grant-permission", "app", "read", "c", "--prefix")
        self.assertEqual(rights(), [True, False, False, False])

        self.do(*root, "snapshot", "save", "ours.db")
        server.terminate()
        server.wait()
        self.do("snapshot", "export", "ours.db", "--to-etcd", "back.db")
        self.follow("etcdutl snapshot restore back.db --data-dir back")
        self.serve(self.etcd, "back", self.public)
        self.assertEqual(rights(), [True, False, False, False])
        self.do(*root, "get", "c")

    def test_an_alarm_that_moves_along_is_named(self) -> None:
        server = self.serve(self.etcd, "etcd", self.public)
        alarm = {"action": "ACTIVATE", "memberID": "1", "alarm": "CORRUPT"}
        urllib.request.urlopen(f"http://{self.endpoints}/v3/maintenance/alarm", json.dumps(alarm).encode()).close()
        self.do("snapshot", "save", "etcd.db")
        server.terminate()
        server.wait()
        self.do("snapshot", "restore", "etcd.db", "--data-dir", "moved", *self.member)
        self.assertIn("the alarm CORRUPT, so the new cluster will refuse all writes", self.recent())
        self.start(BIN / "conclaved", "--data-dir", "moved", "--listen-client-urls", f"http://{self.endpoints}")
        self.until("the alarm", lambda: "CORRUPT" in get(self.public, "/health")[1])
        self.do("alarm", "disarm")
        self.do("put", "k", "v")

    def test_the_file_of_a_stopped_member(self) -> None:
        server = self.serve(self.etcd, "etcd", self.public)
        self.do("put", "k", "v")
        restore = ("snapshot", "restore", "etcd/member/snap/db", "--data-dir", "new", *self.member)
        self.assertEqual(self.conclave(*restore, "--timeout", "0").wait(), 1)
        self.assertIn("another process is writing this file", self.recent())
        server.terminate()
        server.wait()
        before_us = time.time_ns() // 1000
        self.do(*restore)
        self.serve(BIN / "conclaved", "new", self.public)
        got = self.json("get", "k")
        self.assertIn(got["header"]["revision"], range(before_us, time.time_ns() // 1000))
        self.assertEqual(got["kvs"][0]["mod_revision"], 2)


class WithDebiansEtcd(WithCurrentEtcd):
    etcd = PEERS / "etcd"
    etcdutl = PEERS / "etcdctl"


class Files(Servers):
    def refused(self, *words: object) -> str:
        before = sorted(self.folder.rglob("*"))
        ended = subprocess.run([str(word) for word in (CONCLAVE, "snapshot", *words)], cwd=self.folder,
                               capture_output=True, text=True, check=False)
        self.assertEqual((ended.returncode, ended.stdout, ended.stderr.count("\n")), (1, "", 1), ended.stderr)
        self.assertEqual(sorted(self.folder.rglob("*")), before)
        return ended.stderr

    def test_scripts_for_etcdutl(self) -> None:
        self.do("snapshot", "restore", SAMPLE, "--data-dir", "new", "--wal-dir", "wal", "--skip-hash-check",
                "--initial-memory-map-size", 10**10, "--bump-revision", 100, "--mark-compacted", *self.member)
        self.assertTrue(list(self.folder.glob("wal/log-1/*")))
        self.serve(BIN / "conclaved", "new", self.public)
        self.do("--user", "root:secret", "snapshot", "save", "ours.db")
        ours = self.json("snapshot", "status", "ours.db")
        self.assertEqual([ours[field] for field in ("revision", "totalKey", "totalSize", "hash")],
                         [109, 4, (self.folder / "ours.db").stat().st_size, ours["checksum"]])
        self.do("snapshot", "export", "ours.db", "--to-etcd", "back.db")
        self.assertEqual(self.json("snapshot", "status", "back.db")["revision"], 109)
        for file in (SAMPLE, "back.db"):
            etcdutl = self.start(WithCurrentEtcd.etcdutl, "snapshot", "status", file, "-w", "json", output="theirs")
            self.assertEqual(etcdutl.wait(), 0, self.recent())
            theirs, status = json.loads((self.folder / "theirs").read_text()), self.json("snapshot", "status", file)
            for field in ("hash", "totalKey", "totalSize", "version"):
                self.assertEqual(status[field], theirs[field], field)

    def test_an_etcd_whose_revision_was_bumped(self) -> None:
        def etcdutl(*words: object) -> str:
            self.assertEqual(self.start(WithCurrentEtcd.etcdutl, *words, output="theirs").wait(), 0, self.recent())
            return (self.folder / "theirs").read_text()

        file, root = str(SAMPLE), ("--user", "root:secret")
        for directory in ("once", "twice"):
            etcdutl("snapshot", "restore", file, "--data-dir", directory, "--skip-hash-check", "--bump-revision", 100,
                    "--mark-compacted")
            file = f"{directory}/member/snap/db"
        self.do("snapshot", "restore", file, "--keep-revisions", "--data-dir", "new", *self.member)
        self.serve(BIN / "conclaved", "new", self.public)
        ours = self.json(*root, "endpoint", "hashkv")[0]["HashKV"]
        self.assertEqual((ours["header"]["revision"], self.json(*root, "get", "", "--prefix")["count"]), (209, 4))
        self.do(*root, "snapshot", "save", "ours.db")
        self.do("snapshot", "export", "ours.db", "--to-etcd", "back.db")
        for theirs in (file, "back.db"):
            self.assertEqual(json.loads(etcdutl("hashkv", theirs, "-w", "json"))["hash"], ours["hash"], theirs)

    def test_a_directory_takes_one_restore_at_a_time(self) -> None:
        (self.folder / "new").mkdir()
        held = os.open(self.folder / "new", os.O_RDONLY)
        self.addCleanup(os.close, held)
        fcntl.flock(held, fcntl.LOCK_EX)
        self.assertIn("new is in use", self.refused("restore", SAMPLE, "--data-dir", "new"))

    def test_a_member_that_was_restored_alone_is_refused_as_one_of_several(self) -> None:
        self.do("snapshot", "restore", SAMPLE, "--data-dir", "new")
        server = self.serve(BIN / "conclaved", "new", self.public)
        server.terminate()
        server.wait()
        self.assertNotIn("cluster of one", self.recent())
        self.member[-1] += f",other=http://127.0.0.1:{self.port()}"
        for state in "new", "auto":
            server = self.start(BIN / "conclaved", "--data-dir", "new", "--listen-peer-urls", self.peer, *self.member,
                                "--listen-client-urls", f"http://127.0.0.1:{self.public}", "--initial-cluster-state", state)
            self.assertEqual(server.wait(), 1)
        self.assertIn("names 2 members, but the data in new are of a cluster of one", self.recent())

    def test_a_damaged_file_leaves_nothing(self) -> None:
        whole = SAMPLE.read_bytes()
        in_a_value = whole.replace(b"0000001", b"0000002")
        for damaged in (whole[:10_000], whole[:-7], in_a_value, whole[:8192] + bytes(len(whole) - 8192), b""):
            (self.folder / "bad.db").write_bytes(damaged)
            for words in (("status",), ("restore", "--data-dir", "a/b"), ("export", "--to-etcd", "out.db")):
                self.assertRegex(self.refused(*words, "bad.db"), r"bad.db: .*damaged.* at byte \d+")

    def test_a_file_without_its_hash_is_called_unverified(self) -> None:
        self.do("snapshot", "restore", SAMPLE, "--data-dir", "whole")
        self.assertNotIn("warning", self.recent())
        (self.folder / "cut.db").write_bytes(SAMPLE.read_bytes()[:-32])
        for count, words in enumerate((("status",), ("restore", "--data-dir", "cut"), ("export", "--to-etcd", "out"))):
            self.do("snapshot", *words, "cut.db")
            self.assertEqual(self.recent().count("could not be verified"), count + 1, self.recent())

    def test_a_restore_reads_the_settings_as_the_server_does(self) -> None:
        self.do("snapshot", "restore", SAMPLE, "--name", "default\r", "--data-dir", "new\r", "--wal-dir", "wal\r",
                *self.member)
        self.assertEqual(sorted(path.name for path in self.folder.iterdir()), ["log", "new", "wal"])

    def test_other_files_are_called_by_their_names(self) -> None:
        (self.folder / "packed").write_bytes(gzip.compress(SAMPLE.read_bytes()))
        self.assertIn("gzip -dc", self.refused("status", "packed"))
        self.assertIn("member/snap/db", self.refused("status", "."))
        self.assertIn("not a snapshot", self.refused("status", __file__))

    def test_what_exists_is_kept(self) -> None:
        (self.folder / "mine").mkdir()
        (self.folder / "mine/file").write_text("precious")
        self.assertIn("exists", self.refused("export", SAMPLE, "--to-etcd", "mine/file"))
        self.assertIn("not empty", self.refused("restore", SAMPLE, "--data-dir", "mine"))
        self.assertEqual((self.folder / "mine/file").read_text(), "precious")

        # Also a file that appears while the export waits for its input.
        (self.folder / "in.db").write_bytes(SAMPLE.read_bytes())
        with open(self.folder / "in.db", "rb") as held:
            fcntl.flock(held, fcntl.LOCK_EX)
            export = self.conclave("snapshot", "export", "in.db", "--to-etcd", "late", "--timeout", "1m")
            self.until("a part", (self.folder / "late.part").exists)
            (self.folder / "late").write_text("precious")
        self.assertEqual(export.wait(), 1)
        self.assertEqual([file.read_text() for file in self.folder.glob("late*")], ["precious"])

    def test_a_signal_leaves_nothing(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("snapshot", "save", "own.db")
        os.mkfifo(self.folder / "pipe")
        for words in (("restore", "--data-dir", "new"), ("export", "--to-etcd", "new")):
            process = self.conclave("snapshot", *words, "pipe")
            with open(self.folder / "pipe", "wb", 0) as pipe:
                pipe.write((self.folder / "own.db").read_bytes()[:24])
                self.until("the target", lambda: list(self.folder.glob("new*")))
                process.terminate()
                self.assertEqual(process.wait(), -signal.SIGTERM)
            self.assertEqual(list(self.folder.glob("new*")), [])

    def test_a_save_that_is_ended_leaves_nothing(self) -> None:
        (server,) = self.start_store(BIN / "conclaved").values()
        (self.folder / "old").write_text("precious")
        self.do("put", "k", "v" * 5000)
        limited = self.start("/bin/sh", "-c", 'ulimit -f 2; exec "$@"', "sh", CONCLAVE, "--endpoints", self.endpoints,
                             "snapshot", "save", "old")
        self.assertEqual(limited.wait(), 1)
        self.assertEqual([file.read_text() for file in self.folder.glob("old*")], ["precious"])

        server.send_signal(signal.SIGSTOP)
        save = self.conclave("snapshot", "save", "old", "--command-timeout", "1m", "--dial-timeout", "1m")
        self.until("a part", (self.folder / "old.part").exists)
        save.terminate()
        self.assertEqual(save.wait(), -signal.SIGTERM)
        self.assertEqual([file.read_text() for file in self.folder.glob("old*")], ["precious"])

    def test_a_save_into_a_full_pipe_ends_at_a_signal(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "k", "v" * 100000)
        os.mkfifo(self.folder / "pipe")
        save = self.conclave("snapshot", "save", "pipe")
        with open(self.folder / "pipe", "rb", buffering=0) as pipe:
            self.assertTrue(pipe.read(1))
            save.terminate()
            # Work that has something to remove would get 7 s.
            self.assertEqual(save.wait(6), -signal.SIGTERM)

    def test_a_save_that_breaks_off_claims_no_size(self) -> None:
        (server,) = self.start_store(BIN / "conclaved").values()
        (self.folder / "value").write_text("v" * 1000000)
        for key in range(40):
            with open(self.folder / "value", "rb") as value:
                subprocess.run([CONCLAVE, "--endpoints", self.endpoints, "put", str(key)], stdin=value,
                               stdout=self.log, check=True)
        with subprocess.Popen([CONCLAVE, "--endpoints", self.endpoints, "snapshot", "save", "-"],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as save:
            self.assertTrue(save.stdout and save.stdout.read(1))
            server.kill()
            self.assertRegex(save.communicate()[1].decode(), r"broke off after \d+ bytes: ")
        self.assertNotEqual(save.returncode, 0)

    def test_a_save_waits_for_a_pipe_that_does_not_block(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("put", "k", "v" * 100000)
        reading, writing = os.pipe()
        os.set_blocking(writing, False)
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 4096)
        with (subprocess.Popen([CONCLAVE, "--endpoints", self.endpoints, "snapshot", "save", "-"], stdout=writing,
                               stderr=self.log) as save, open(reading, "rb") as pipe):
            os.close(writing)
            self.assertIn(b"v" * 100000, pipe.read())
        self.assertEqual(save.returncode, 0)

    def test_a_pasted_example_ends_at_a_failed_save(self) -> None:
        # What follows would stop the store, and put an earlier run's file into service.
        stubs = "".join(f"{name}() {{ echo {name}; false; }}\n"
                        for name in ("conclave", "systemctl", "mkdir", "mv", "chown", "etcdutl"))
        for section in ("Moving in", "Moving out"):
            ran = subprocess.run(["/bin/sh", "-c", stubs + example_of(section)], env={"PATH": str(self.folder)},
                                 capture_output=True, text=True)
            self.assertEqual((ran.stdout, ran.stderr), ("conclave\n", ""))

    def test_pipes_and_the_progress_bar(self) -> None:
        terminal, its_device = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, its_device)
        exported = subprocess.run([CONCLAVE, "snapshot", "export", "-", "--to-etcd", "-"], input=SAMPLE.read_bytes(),
                                  stdout=subprocess.PIPE, stderr=its_device, env={**os.environ, "TERM": "xterm"},
                                  check=True).stdout
        shown = b""
        while b"revision 9" not in shown:
            shown += os.read(terminal, 10_000)
        self.assertRegex(shown, rb"exporting \[[#.]+\] \d+% of ")
        status = subprocess.run([CONCLAVE, "snapshot", "status", "-"], input=exported, capture_output=True, check=True)
        self.assertEqual((status.stdout[:11], status.stderr), (b"revision 9,", b""))
