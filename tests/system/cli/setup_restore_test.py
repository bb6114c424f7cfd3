"""`conclave setup restore`, with a folder in place of each machine. packaging/bad_day.sh has real machines."""
import fcntl
import itertools
import json
import os
import pathlib
import re
import select
import shutil
import subprocess
import time

from rig import BIN, Process, get
from setup_test import SetupRig

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/recovery.md"


class Restore(SetupRig):
    def admin(self, words: str, status: int = 0) -> str:
        return self.run_line(f". conclave-ca/admin.env; conclave --command-timeout 60s {words}", status)

    def save(self, name: str) -> None:
        self.admin(f"put saved {name}")
        self.admin(f"snapshot save {name}")

    def saved(self) -> str:
        return self.admin("get saved --print-value-only").strip()

    def fence(self) -> int:
        return int(self.run_line("conclave --command-timeout 60s lock deploy -- printenv CONCLAVE_FENCE", machine="app").split()[-1])

    def serve(self, name: str) -> Process:
        self.members[name] = self.start("/bin/sh", "-ac", f". {name}/etc/default/conclaved; exec {BIN}/conclaved")
        return self.members[name]

    def stop(self, names: str) -> None:
        for name in names:
            self.members[name].kill()
            self.members[name].wait()

    def new_id(self, operands: str, name: str = "a") -> str:
        return self.run_line(f"conclave setup restore {operands} --root {name} --dry-run").split()[-1]

    def restore(self, operands: str, name: str, restore_id: str, status: int = 0) -> str:
        return self.run_line(f"conclave setup restore {operands} --root {name} --id {restore_id}", status)

    def test_fences_rise_through_any_series_of_restores(self) -> None:
        self.make_site("abc")
        self.save("older")
        fences = [self.fence()]
        for file, is_on_new_machines in ("older", False), ("older", True), ("newer", False), ("older", True):
            self.save("newer")
            self.stop("abc")
            if is_on_new_machines:
                self.run_line("rm -r a b c; sleep 1")
            operands = {name: f"{file} conclave-ca/{name}.bundle" if is_on_new_machines else file for name in "abc"}
            restore_id = self.new_id(operands["a"])
            for name in "abc":
                self.restore(operands[name], name, restore_id)
                self.serve(name)
            self.assertEqual(self.saved(), file)
            fences.append(self.fence())
            self.assertIn("permission denied", self.run_line("conclave put saved x", 1, "app"))
        self.assertEqual(fences, sorted(set(fences)))
        self.assertLess(fences[-1], 2**53)

    def test_a_member_that_goes_on_alone_stays_below_the_next_restore(self) -> None:
        self.make_site("abc")
        self.save("backup")
        fences = []
        for _ in range(2):
            self.stop("abc")
            restore_id = self.new_id("backup")
            for name in "abc":
                self.restore("backup", name, restore_id)
                self.serve(name)
            fences.append(self.fence())
            self.assertEqual(len(self.admin("member list").splitlines()), 3)
            self.stop("abc")
            early_id = self.new_id("backup")
            self.run_line("echo CONCLAVE_FORCE_NEW_CLUSTER=true >> a/etc/default/conclaved; sleep 1")
            self.serve("a")
            fences.append(self.fence())
            self.assertIn("gone on alone", self.restore("backup", "a", early_id, 1))
        self.assertEqual(fences, sorted(set(fences)))

    def restore_by_hand(self, file: str, name: str) -> None:
        self.run_line(f". {name}/etc/default/conclaved; rm -r $CONCLAVE_DATA_DIR; conclave snapshot restore {file} --name {name} "
                      "--data-dir $CONCLAVE_DATA_DIR --initial-cluster $CONCLAVE_INITIAL_CLUSTER "
                      "--initial-advertise-peer-urls $CONCLAVE_INITIAL_ADVERTISE_PEER_URLS")

    def test_fences_rise_through_restores_without_a_time(self) -> None:
        self.make_site("abc")
        self.save("older")
        fences = [self.fence()]
        for file in "older", "older", "newer", "newer", "older":
            if file == "older":
                self.save("newer")
            self.stop("abc")
            for name in "abc":
                self.restore_by_hand(file, name)
                self.serve(name)
            fences.append(self.fence())
        self.assertEqual(fences, sorted(set(fences)))
        self.assertLess(fences[-1], time.time() * 10**6)

    def test_members_that_missed_a_force(self) -> None:
        self.make_site("abc")
        self.save("backup")
        self.stop("abc")
        early_id = self.new_id("backup")
        self.run_line("echo CONCLAVE_FORCE_NEW_CLUSTER=true >> a/etc/default/conclaved")
        self.serve("a")
        highest = self.fence()
        address = f"https://127.0.0.1:{self.ports['a'] + 1}"
        self.assertIn(f"still run at {address}", self.restore("backup", "b", early_id, 1))
        self.restore("backup --force", "b", early_id)
        self.assertEqual(self.serve("b").wait(), 1)
        self.assertIn(f"a former cluster still serves at {address}", self.recent())
        self.stop("a")
        self.restore("backup", "c", early_id)
        for name in "bc":
            self.serve(name)
        self.assertGreater(self.fence(), highest)

    def test_root_follows_no_link_of_the_datas_owner(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("this needs root")
        self.make_site()
        self.save("backup")
        self.stop("a")
        data = "a/var/lib/conclave/data"
        self.run_line("mkdir private; echo precious > private/file")
        before = self.files("private")
        for link, target, status in ("restoring", "file", 0), ("store/data.mdb-lock", "new", 0), ("before-restore-9", "", 1):
            with self.subTest(link):
                self.run_line(f"ln -sf $PWD/private/{target} {data}/{link}; chown -hR 65534:65534 {data}")
                self.restore("backup", "a", self.new_id("backup"), status)
                self.assertEqual(self.files("private"), before)
        self.run_line(f"rm -r {data}; ln -s $PWD/private {data}; chown -h 65534 {data}")
        self.assertIn("through a link of user 65534", self.check("a", 1))

    def test_a_refusal_changes_nothing(self) -> None:
        self.make_site()
        self.save("other")
        self.save("backup")
        self.admin("auth disable")
        self.save("open")
        self.run_line("head -c 500 backup > cut; : > empty; conclave setup cluster --dir second a=127.0.0.1")
        restore_id = self.new_id("backup")
        self.assertIn("is running", self.restore("backup", "a", restore_id, 1))
        self.stop("a")
        before = self.files("a")
        for operands, cause in {"cut": "cut short", "empty": "empty", "absent": "absent", "other": "another snapshot",
                                "backup second/a.bundle": "another cluster", "backup conclave-ca/app.bundle": "not a member's"}.items():
            self.assertRegex(self.restore(operands, "a", restore_id, 1), f"nothing was changed.*{cause}")
        for wrong in "x", "-", restore_id[:-1], "9" * 30 + "-1":
            self.assertIn("mistyped", self.restore("backup", "a", wrong, 1))
        self.assertIn("authentication is off", self.run_line("conclave setup restore open --root a", 1))
        self.assertIn("warning: authentication is off", self.run_line("conclave setup restore open --root a --force --dry-run"))
        self.run_line("cp -r a stale; sed -i 's|/a/|/stale/|; /^CONCLAVE_INITIAL_CLUSTER=/s|$|,d=https://127.0.0.1:1|' stale/etc/default/conclaved")
        self.assertIn("renewed bundle", self.run_line("conclave setup restore backup --root stale", 1))
        self.assertIn("--id is missing", self.run_line("conclave setup restore backup --root a", 1))
        self.assertIn("bundle", self.restore("backup", "fresh", restore_id, 1))
        self.assertIn("would move", self.restore("backup --dry-run", "a", restore_id))
        self.assertEqual(self.files("a"), before)

    def test_a_member_refuses_another_members_bundle(self) -> None:
        self.make_site("abc")
        self.save("backup")
        self.stop("abc")
        restore_id = self.new_id("backup conclave-ca/a.bundle")
        before = self.files("b")
        self.assertIn("is the member b, but the bundle is for a", self.restore("backup conclave-ca/a.bundle --force", "b", restore_id, 1))
        self.assertEqual(self.files("b"), before)

    def test_a_finished_restore_is_not_repeated(self) -> None:
        self.make_site()
        self.save("backup")
        self.stop("a")
        first = self.new_id("backup")
        self.restore("backup", "a", first)
        self.serve("a")
        self.admin("put saved later")
        self.assertIn("already", self.restore("backup", "a", first))
        self.assertEqual(self.saved(), "later")
        self.stop("a")
        second = self.new_id("backup")
        self.restore("backup", "a", second)
        self.assertIn("must be later", self.restore("backup", "a", first, 1))
        self.run_line("rm -r a/var/lib/conclave/data")
        self.assertIn("lost its data", self.restore("backup", "a", second, 1))
        self.assertNotEqual(self.serve("a").wait(), 0, "an empty store has started")

    def test_former_members_must_be_stopped(self) -> None:
        self.make_site()
        self.save("backup")
        self.run_line(f"mkdir moved; cp conclave-ca/ca.* moved; conclave setup cluster --dir moved x=127.0.0.1:{self.three_ports()}")
        self.assertIn("still run at", self.run_line("conclave setup restore backup moved/x.bundle --root x", 1))
        self.stop("a")
        self.restore("backup moved/x.bundle", "x", self.new_id("backup moved/x.bundle", "x"))
        self.serve("x")
        self.assertIn("backup", self.run_line(". moved/admin.env; conclave --command-timeout 60s get saved"))

    def add_member(self, name: str, flags: str = "") -> str:
        """Returns the address of its peer port."""
        self.ports[name] = self.three_ports()
        self.run_line(f"conclave setup member {name}=127.0.0.1:{self.ports[name]} --command-timeout 60s {flags}")
        self.members[name] = self.start_member(name)
        self.until("a new voter", lambda: re.search(f"started, {name}, .*false", self.admin("member list")))
        return f"127.0.0.1:{self.ports[name] + 1}"

    def check(self, name: str, status: int = 0, operands: str = "backup") -> str:
        return self.run_line(f"conclave setup restore {operands} --root {name} --dry-run", status)

    def test_members_that_were_added_after_the_snapshot_must_be_stopped(self) -> None:
        self.make_site("abc")
        self.save("backup")
        self.assertNotIn("warning", self.check("a"))
        self.run_line("cp conclave-ca/a.bundle stale.bundle")
        added = self.add_member("d")
        refusal = f"still run at {added},"
        self.assertIn(refusal, self.check("a", 1))
        self.members["a"].terminate()
        self.members["a"].wait()
        self.stop("b")
        # The member c tells what the data of b cannot.
        for damage in "truncate -s 100 data/store/data.mdb", "rm -r data":
            self.run_line(f"cd b/var/lib/conclave; {damage}")
            before = self.files("b")
            self.assertIn(refusal, self.check("b", 1))
            self.assertEqual(self.files("b"), before)
        self.stop("c")
        self.assertIn(refusal, self.check("a", 1))
        self.assertIn("warning: the former members are unknown", self.check("b"))
        self.run_line("conclave setup cluster")
        self.assertNotIn("warning", self.check("a", operands="backup conclave-ca/a.bundle"))
        self.stop("d")
        for operands in "backup", "backup stale.bundle":
            self.assertRegex(self.check("a", operands=operands), f"warning: the former members were .*{added}.*renewed bundle")

    def test_a_dead_member_is_named_as_the_obstacle(self) -> None:
        self.make_site("abc")
        self.stop("c")
        self.until("its absence", lambda: "unhealthy" in self.admin("endpoint health --cluster || true"))
        self.assertIn("--replaces c", self.run_line(f"conclave setup member d=127.0.0.1:{self.three_ports()} --command-timeout 60s", 1))

    def test_a_member_that_was_replaced_or_removed_after_the_snapshot_is_noticed(self) -> None:
        self.make_site("abc")
        self.save("backup")
        self.stop("c")
        added = self.add_member("d", "--replaces c")
        self.assertIn(f"still run at {added}, so add this member's renewed bundle", self.check("a", 1))
        self.admin("member remove " + re.search(r"(\w+), started, d,", self.admin("member list"))[1])
        self.stop("d")
        remaining = ",".join(sorted(f"https://127.0.0.1:{self.ports[name] + 1}" for name in "ab"))
        self.until("the warning", lambda: f"warning: the former members were {remaining};" in self.check("a"))

    def test_a_time_that_a_wrong_clock_has_left_behind_needs_force(self) -> None:
        self.make_site()
        self.save("backup")
        self.stop("a")
        for record in "etc/conclave/last-restore", "var/lib/conclave/data/restoring":
            (self.folder / "a" / record).write_text(f"{int(time.time()) + 7200}-5c1d09e7\n")
            self.assertRegex(self.check("a", 1), "ahead of its clock.*--force")
            self.restore("backup --force", "a", self.new_id("backup --force"))
            self.assertNotIn("warning", self.check("a"))
        self.serve("a")
        self.assertEqual(self.saved(), "backup")

    def test_status_names_the_members_on_the_other_side_of_a_restore(self) -> None:
        self.make_site("abc")
        self.save("backup")
        self.stop("a")
        self.restore("backup", "a", self.new_id("backup"))
        self.serve("a")
        self.until("the restored member", lambda: get(self.ports["a"] + 2, "/health")[0] in (200, 503))
        for order, others in ("abc", ["b", "c"]), ("bca", ["a"]):
            status = "status --endpoints " + ",".join(f"https://127.0.0.1:{self.ports[name]}" for name in order)
            line = f"unset CONCLAVE_ENDPOINTS; conclave {status} || true"
            self.until("both sides", lambda: re.findall(r"(\w) +has other data, https", self.run_line(f". conclave-ca/admin.env; {line}")) == others)
            self.assertNotIn("unreachable", self.run_line(f". conclave-ca/admin.env; {line.replace('status', 'status -w json')}"))

    def test_a_restore_is_undone_as_the_manual_says(self) -> None:
        steps = re.search(r"### Undo a restore.*?```sh\n(.*?)```", MANUAL.read_text(encoding="utf-8"), re.DOTALL)[1]
        self.make_site("abc")
        self.save("backup")
        for restored in "a", "abc":
            self.admin(f"put saved before-{restored}")
            self.stop(restored)
            restore_id = self.new_id("backup")
            for name in restored:
                self.restore("backup", name, restore_id)
                self.serve(name)
            if restored == "abc":
                highest = self.fence()
            self.stop(restored)
            for name in restored:
                own_steps = re.sub("/(var|etc)/", rf"{self.folder}/{name}/\1/", steps)
                self.run_line(own_steps)
                before = self.files(name)
                self.run_line(own_steps, 2)
                self.assertEqual(self.files(name), before)
                self.assertIn("must be later", self.restore("backup", name, restore_id, 1))
                self.serve(name)
            self.await_healthy(3)
            self.assertEqual(self.saved(), f"before-{restored}")
            self.assertIn("Cluster: healthy", self.admin("status"))
        self.save("again")
        self.stop("abc")
        restore_id = self.new_id("again")
        for name in "abc":
            self.restore("again", name, restore_id)
            self.serve(name)
        self.assertGreater(self.fence(), highest)
        self.assertEqual(len(list(self.folder.glob("a/var/lib/conclave/data/before-restore-undone-*/member"))), 2)

    def test_install_founds_a_changed_cluster_on_fresh_machines(self) -> None:
        self.make_site("abc")
        self.stop("c")
        self.run_line(f"conclave setup member c=127.0.0.1:{self.ports['c']} --replaces c --command-timeout 60s; conclave setup cluster")
        self.stop("ab")
        self.run_line("rm -r a b c")
        for name in "abc":
            self.start_member(name)
        self.admin("put k v")
        before = self.files("a/etc")
        self.assertIn("Nothing to do", self.install("a"))
        self.assertEqual(self.files("a/etc"), before)

    def test_install_takes_the_key_out_of_an_installed_authority(self) -> None:
        self.run_line("conclave setup cluster a=127.0.0.1")
        self.install("a")
        before = self.files("a")
        self.run_line("cat conclave-ca/ca.key >> a/etc/conclave/ca.pem")
        self.assertIn("replace the CA", self.install("a"))
        self.assertEqual(self.files("a"), before)

    def test_snapshot_restore_agrees_on_a_time(self) -> None:
        self.make_site()
        self.save("backup")
        now = int(time.time())
        line = ("conclave snapshot restore backup -w json --initial-cluster a=http://127.0.0.1:1,b=http://127.0.0.1:2 "
                "--name a --initial-advertise-peer-urls http://127.0.0.1:1")
        self.assertEqual(json.loads(self.run_line(f"{line} --time {now - 600}"))["revision"], (now - 600) * 10**6)
        self.assertNotIn("warning", self.run_line(f"{line} --data-dir undated"))
        for flags in f"--time {now - 4000}", f"--time {now + 4000}", f"--time {now} --keep-revisions":
            self.run_line(f"{line} --data-dir wrong {flags}", 123)
        revisions = [json.loads(self.run_line(f"conclave snapshot restore backup -w json --data-dir {name}"))["revision"] for name in "xy"]
        self.assertLess(revisions[0], revisions[1])

    def interrupt(self, words: str, steps: int) -> bool:
        """Kills the command after this number of steps. Returns False if it has ended before that.

        The command prints a line before each step. Its output is a pipe with room for one line, which holds it up at the next one."""
        lines, output = os.pipe2(os.O_DIRECT)
        fcntl.fcntl(output, fcntl.F_SETPIPE_SZ, 1)
        os.write(output, b"\n")
        with subprocess.Popen([BIN / "conclave", *words.split()], cwd=self.folder, stdout=output, stderr=self.log) as command:
            os.close(output)
            for step in range(steps + 1):
                if step > 0:
                    os.read(lines, 4096)
                self.until("the next step", lambda: command.poll() is not None or (
                    select.select([lines], [], [], 0)[0] and "pipe_w" in pathlib.Path(f"/proc/{command.pid}/wchan").read_text()))
            has_ended = command.poll() is not None
            command.kill()
        os.close(lines)
        return not has_ended

    def state_after_reboot(self) -> str:
        if not (self.folder / "a/etc/default/conclaved").exists():
            return "not installed"
        server = self.serve("a")
        self.until("a start or a refusal", lambda: server.poll() is not None or get(self.ports["a"] + 2, "/health")[0] == 200)
        if server.poll() is not None:
            return "refuses"
        self.assertIn("permission denied", self.run_line("conclave put saved x", 1, "app"))
        state = self.saved()
        self.stop("a")
        return state

    def test_a_restore_is_interrupted_after_each_step(self) -> None:
        self.make_site()
        self.save("backup")
        self.admin("put saved former")
        self.stop("a")
        (self.folder / "a").rename(self.folder / "template")
        for operands, first_state in ("backup", "former"), ("backup conclave-ca/a.bundle", "not installed"):
            states = []
            for steps in itertools.count():
                shutil.rmtree(self.folder / "a", ignore_errors=True)
                if first_state == "former":
                    self.run_line("cp -a template a")
                words = f"setup restore {operands} --root a --id {self.new_id(operands)}"
                if not self.interrupt(words, steps):
                    break
                states.append(self.state_after_reboot())
                self.run_line(f"conclave {words}")
                self.assertEqual(self.state_after_reboot(), "backup", steps)
                if first_state == "former":
                    self.run_line("cd a/var/lib/conclave; mv data restored; mv restored/before-restore-1 data")
                    self.assertEqual(self.state_after_reboot(), "former", steps)
            self.assertEqual([state for state, _ in itertools.groupby(states)], [first_state, "refuses", "backup"])

    def test_an_installation_is_interrupted_after_each_step(self) -> None:
        self.run_line("conclave setup cluster a=127.0.0.1")
        self.install("a")
        whole = self.files("a")
        for steps in itertools.count():
            shutil.rmtree(self.folder / "a")
            if not self.interrupt("setup install conclave-ca/a.bundle --root a", steps):
                break
            self.assertEqual(len(self.files("a")), min(steps, len(whole)))
            self.install("a")
            self.assertEqual(self.files("a"), whole)
        self.assertGreater(steps, len(whole))
