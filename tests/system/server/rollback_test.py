"""Members come back from an earlier state: a disk's snapshot, a clone, or a directory that was given up."""
import json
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

    def start_cluster(self):
        self.ports = {name: self.three_ports() for name in "abc"}
        self.members = {}
        for name in "abc":
            self.start_member(name)
        for name in "abc":
            self.until(f"the member {name}", lambda: get(self.ports[name], "/readyz")[0] == 200)
        for name in "abc":
            self.put(name, "nobody")

    def start_copy(self, name, *flags):
        """The copy advertises the original's address, but listens at another."""
        self.kill(name)
        shutil.copytree(self.folder / name, self.folder / "copy")
        self.start_member(name)
        self.until("the original", lambda: get(self.ports[name], "/readyz")[0] == 200)
        words, port = list(self.members[name].args), self.three_ports()
        for flag, value in (("--data-dir", self.folder / "copy"), ("--listen-client-urls", f"http://127.0.0.1:{port}"),
                            ("--listen-peer-urls", f"http://127.0.0.1:{port + 1}")):
            words[words.index(flag) + 1] = value
        self.ports["copy"], self.members["copy"] = port, self.start(*words, *flags)

    def expect_banished(self, name, reason):
        self.until(f"the end of {name}", lambda: self.members[name].poll() == 1)
        again = subprocess.run(self.members[name].args, text=True, stderr=subprocess.PIPE, timeout=60)
        self.assertRegex(again.stderr, "stays stopped.*" + reason)

    def test_members_that_were_given_up_stay_stopped_and_keep_their_data(self):
        self.start_cluster()
        self.kill("abc")
        self.start_member("c", "--force-new-cluster")
        self.put("c", "the survivor")
        for name in "ab":
            self.start_member(name)
        for name in "ab":
            self.expect_banished(name, "was removed")
        self.start_member("a", "--force-new-cluster")
        self.until("the former data", lambda: self.ask("a", "get", "owner", "--print-value-only").stdout == "nobody\n")

    def test_a_copy_stops_and_its_original_goes_on(self):
        self.start_cluster()
        self.start_copy("a")
        self.expect_banished("copy", f"127.0.0.1:{self.ports['a'] + 1}.*is a copy")
        self.kill("c")
        self.put("a", "the original")

    def test_a_forced_copy_stops_nobody_and_is_a_split_from_either_side(self):
        self.start_cluster()
        self.start_copy("a", "--force-new-cluster")
        for name in "copy", *"abc":
            self.put(name, name)
        self.kill("a")
        self.put("b", "the cluster")
        self.put("c", "the cluster")
        # One of the two is the Raft leader, and the other follows it.
        for names in ("b", "copy"), ("copy", "b"), ("c", "copy"), ("copy", "c"):
            endpoints = ",".join(f"127.0.0.1:{self.ports[name]}" for name in names)
            self.assertIn("is split", subprocess.run([BIN / "conclave", "--endpoints", endpoints, "status"], text=True, capture_output=True).stdout)

    def fence(self, name):
        self.put(name, "somebody")
        return int(json.loads(self.ask(name, "get", "owner", "-w", "json").stdout)["header"]["revision"])

    def join(self, name, through):
        self.ports[name] = port = self.three_ports()
        peer = f"http://127.0.0.1:{port + 1}"
        answers = []
        self.until("the new member", lambda: answers.append(self.ask(through, "member", "add", name, "--peer-urls", peer)) or answers[-1].returncode == 0)
        listed = answers[-1].stdout.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0]
        self.members[name] = self.start(
            BIN / "conclaved", "--name", name, "--data-dir", name, "--listen-client-urls", f"http://127.0.0.1:{port}", "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster-state", "auto",
            "--initial-cluster", f"{listed},way-in=http://127.0.0.1:{self.ports[through] + 1}" if str(self.ports[through] + 1) not in listed else listed)
        self.put(name, "the drill")
        self.until("its vote", lambda: '"isLearner":true' not in self.ask(through, "member", "list", "-w", "json").stdout)

    def test_a_lone_member_goes_on_while_its_second_has_not_started(self):
        self.start_cluster()
        self.kill("abc")
        self.start_member("a", "--force-new-cluster")
        self.put("a", "before")
        self.assertEqual(self.ask("a", "member", "add", "d", "--peer-urls", f"http://127.0.0.1:{self.port()}").returncode, 0)
        self.put("a", "after")

    def test_a_drill_that_advertises_the_real_address_grows_and_harms_nobody(self):
        self.start_cluster()
        self.start_copy("a", "--force-new-cluster")
        self.put("copy", "the drill")
        self.assertIn("does not seem to lead to this process", (self.folder / "log").read_text())
        self.kill("a")
        for name in "de":
            self.join(name, "copy")
        self.kill(["copy"])
        self.put("d", "the drill")
        self.start_member("a")
        self.until("the refusal", lambda: "that --force-new-cluster has split off" in (self.folder / "log").read_text())
        for name in "abc":
            self.until(f"the real key at {name}", lambda: self.ask(name, "get", "owner", "--print-value-only").stdout == "nobody\n")

    def test_a_copy_of_a_member_that_was_forced_before_does_not_run_as_that_member(self):
        self.start_cluster()
        self.kill("abc")
        self.start_member("a", "--force-new-cluster")
        self.join("d", "a")
        self.kill("a")
        shutil.copytree(self.folder / "a", self.folder / "copy")
        self.ports["copy"] = self.three_ports()
        self.start_member("copy", "--force-new-cluster")
        self.assertEqual(self.members["copy"].wait(60), 1)
        self.assertIn("If this is a copy", self.recent())
        self.start_member("a", "--force-new-cluster")
        self.put("d", "both")

    def test_a_survivor_takes_its_new_address(self):
        self.start_cluster()
        self.kill("abc")
        self.ports = {"c": self.three_ports()}
        self.start_member("c", "--force-new-cluster")
        self.put("c", "the survivor")
        self.assertIn(f":{self.ports['c'] + 1},", self.ask("c", "member", "list").stdout)
        self.join("d", "c")

    def test_fences_rise_whichever_disk_is_forced_and_on_the_way_back(self):
        self.start_cluster()
        fences = [self.fence("a")]
        self.kill("abc")
        shutil.copytree(self.folder / "b", self.folder / "saved-b")

        # The wrong member, then another, and then a snapshot of that lone member's disk.
        for name in "ab":
            self.start_member(name, "--force-new-cluster")
            fences.append(self.fence(name))
            self.kill(name)
        self.start_member("b")
        fences.append(self.fence("b"))
        self.kill("b")
        shutil.copytree(self.folder / "b", self.folder / "snapshot")
        self.start_member("b")
        fences += [self.fence("b") for _ in range(3)]
        self.kill("b")
        shutil.rmtree(self.folder / "b")
        (self.folder / "snapshot").rename(self.folder / "b")
        self.start_member("b", "--force-new-cluster")
        fences.append(self.fence("b"))
        self.kill("b")

        # The manual's way back from a mistake.
        shutil.rmtree(self.folder / "b")
        (self.folder / "saved-b").rename(self.folder / "b")
        for name in "bc":
            self.start_member(name)
        self.assertLess(self.fence("b"), fences[-1])
        self.assertEqual(self.ask("b", "snapshot", "save", self.folder / "b.db").returncode, 0)
        self.kill("bc")
        self.assertEqual(self.ask("b", "snapshot", "restore", self.folder / "b.db", "--data-dir", self.folder / "restored").returncode, 0)
        self.ports = {"restored": self.three_ports()}
        self.start_member("restored")
        fences.append(self.fence("restored"))
        self.assertEqual(fences, sorted(set(fences)))

    def test_the_members_halt_until_the_operator_chooses_a_history(self):
        self.start_cluster()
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
        for _ in range(40):
            self.ask("c", "lease", "grant", "600")  # This history has more entries, but fewer writes.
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
