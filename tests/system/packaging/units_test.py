"""What the units do to a machine: the cluster that they use, their backups, and the copies of keys that they leave."""
import os
import pathlib
import re
import shlex
import shutil
import stat
import subprocess
import unittest

from rig import BIN, Rig

UNITS = pathlib.Path(__file__).resolve().parents[3] / "packaging/systemd"
NOBODY = 65534
needs_root = unittest.skipUnless(os.geteuid() == 0, "only root can act for another user")


class Settings(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.folder.chmod(0o755)
        self.start_store(BIN / "conclaved")
        self.do("put", "k", "outside")
        self.do("put", "/app/k", "inside")
        self.shared, self.file = self.folder / "default", self.folder / "connection.conf"
        self.ours = f"CONCLAVE_ENDPOINTS={self.endpoints}\n"
        self.file.write_text(self.ours)

    def unit(self, shared: str, own: str = "", line: str = "get k --print-value-only", user: int | None = None) -> tuple[int, str]:
        """Runs a command with a unit's variables. `own` is the file of this unit alone."""
        self.shared.write_text(shared)
        variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "CONCLAVE_SETTINGS_FILE": str(self.file),
                     "CONCLAVE_UNIT_SETTINGS": str(self.shared), **dict(re.findall(r"^(\w+)=(.*)", shared + own, re.M))}
        with open(BIN / "conclave", "rb") as program:  # another user may not be able to reach its folder
            done = subprocess.run(["conclave", *shlex.split(line)], executable=f"/proc/self/fd/{program.fileno()}", user=user,
                                  pass_fds=[program.fileno()], env=variables, cwd=self.folder, capture_output=True, text=True)
        return done.returncode, (done.stdout + done.stderr).strip()

    def assert_refused(self, result: tuple[int, str]) -> None:
        self.assertEqual(result[0], 123, result)
        self.assertRegex(result[1], f"{self.shared} has .*, but {self.file} ")

    def test_each_unit_names_its_shared_file(self) -> None:
        units = [text for path in UNITS.rglob("*.service") if "=/etc/default/conclave\n" in (text := path.read_text()).replace("=-", "=")]
        self.assertGreater(len(units), 10)
        for text in units:
            self.assertIn("\nEnvironment=CONCLAVE_UNIT_SETTINGS=/etc/default/conclave\n", text)

    def test_another_cluster_is_refused_until_the_operator_chooses(self) -> None:
        other = f"CONCLAVE_ENDPOINTS=127.0.0.1:{self.port()}\n"
        self.assert_refused(self.unit(other))
        self.assert_refused(self.unit(other + "CONCLAVE_NAMESPACE=\n"))
        self.assertEqual(self.unit("DNS_OPTIONS=\n"), (0, "outside"))
        self.file.write_text(other)
        self.assertEqual(self.unit(self.ours + "CONCLAVE_SETTINGS_FILE=/dev/null\n"), (0, "outside"))

    def test_one_common_member_is_enough_in_any_spelling(self) -> None:
        self.file.write_text(f"PORT={self.endpoints.split(':')[1]}\nexport CONCLAVE_ENDPOINTS='127.0.0.1:{self.port()}, 'http://localhost:$PORT/\n")
        self.assertEqual(self.unit(self.ours), (0, "outside"))

    def test_another_namespace_is_refused(self) -> None:
        inside = "CONCLAVE_NAMESPACE=/app/\n"
        self.assert_refused(self.unit(self.ours + inside))
        self.file.write_text(self.ours + inside)
        self.assert_refused(self.unit("CONCLAVE_NAMESPACE=/other/\n"))
        self.assertEqual(self.unit(self.ours)[0], 123)
        self.assertEqual([self.unit(""), self.unit(self.ours + inside)], [(0, "inside")] * 2)

    def test_one_unit_may_choose_for_itself(self) -> None:
        self.assertEqual(self.unit(self.ours, "CONCLAVE_NAMESPACE=/app/\n"), (0, "inside"))
        other = f"CONCLAVE_ENDPOINTS=127.0.0.1:{self.port()}\n"
        self.file.write_text(other)
        self.assertEqual(self.unit(other, self.ours), (0, "outside"))
        self.assertEqual(self.unit(other, line=f"--endpoints {self.endpoints} get k --print-value-only"), (0, "outside"))

    def test_a_hook_outlives_an_edit_of_the_settings_file(self) -> None:
        hook = f"echo CONCLAVE_ENDPOINTS=127.0.0.1:{self.port()} > {self.file}; conclave get k --print-value-only"
        self.assertEqual(self.unit(self.ours, line=f"lock x -- sh -c '{hook}'"), (0, "outside"))

    @needs_root
    def test_a_unit_that_cannot_read_the_settings_file_needs_its_own_connection(self) -> None:
        self.file.chmod(0o600)
        self.assertEqual(self.unit(self.ours + "CONCLAVE_NAMESPACE=/app/\n", user=NOBODY), (0, "inside"))
        # If the settings were accepted, the missing CA would end the command before it connects to the package's address.
        self.assert_refused(self.unit((UNITS / "conclave.default").read_text(), "CONCLAVE_CACERT=missing\n", user=NOBODY))


class Backups(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.backups = self.folder / "var/backups/conclave"
        self.endpoints = f"127.0.0.1:{self.port()}"
        (self.folder / "etc/conclave").mkdir(parents=True)
        (self.folder / "etc/conclave/admin.env").write_text(f"export CONCLAVE_ENDPOINTS={self.endpoints}\n")
        (self.folder / "date").write_text(f'#!/bin/sh\nexec {shutil.which("date")} -d "$NOW" "$@"\n')
        (self.folder / "date").chmod(0o755)
        self.serve()

    def serve(self) -> None:
        self.server = self.start(BIN / "conclaved", "--data-dir", "data", "--listen-client-urls", f"http://{self.endpoints}")
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)

    def restart_after(self, line: str) -> None:
        self.server.terminate()
        self.server.wait()
        self.assertEqual(self.start("/bin/sh", "-ec", line).wait(), 0, self.recent())
        self.serve()

    def write(self, count: int) -> None:
        for key in range(count):
            self.do("put", key, "v")

    def run_unit(self, now: str, limit: str = "unlimited") -> bool:
        unit = (UNITS / "conclave-backup.service").read_text().replace("\\\n", " ").replace("$$", "$").replace("%%", "%")
        variables = {**os.environ, "PATH": f"{self.folder}:{BIN}:{os.environ['PATH']}", "NOW": now}
        lines = re.findall("^ExecStart(?:Pre)?=(.*)", re.sub("/(etc|var)/", rf"{self.folder}/\1/", unit), re.M)
        return all(subprocess.run(f"ulimit -f {limit}; {line}", shell=True, env=variables, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT).returncode == 0 for line in lines)

    def back_up(self, *times: str) -> list[str]:
        """Runs the unit at each time, and returns the days of the files that are left."""
        for now in times:
            self.assertTrue(self.run_unit(now), now)
        return sorted(path.name[:10] for path in self.backups.iterdir())

    @staticmethod
    def days(first: int, last: int) -> list[str]:
        return [f"2030-01-{day:02}" for day in range(first, last + 1)]

    def test_a_week_stays_however_often_the_machine_boots(self) -> None:
        self.backups.mkdir(parents=True)
        self.do("snapshot", "save", self.backups / "day-3.db")
        self.assertEqual(self.back_up(*self.days(1, 9)), [*self.days(3, 9), "day-3.db"])
        self.back_up(*(f"2030-01-09 {hour}:00" for hour in range(1, 10)))
        self.assertEqual(sorted(path.name[11:17] for path in self.backups.glob("2030-01-09*")), ["000000", "090000"])
        self.assertEqual(self.back_up("2030-01-10"), [*self.days(4, 10), "day-3.db"])

    def test_the_last_file_before_a_wipe_or_a_restore_stays(self) -> None:
        self.write(2)
        self.back_up(*self.days(1, 2))
        self.restart_after("rm -r data")
        self.write(3)  # the new history has overtaken the old one before its first backup
        self.back_up(*self.days(3, 4))
        [good] = self.backups.glob("2030-01-02_000000_history_*_revision_3_keys_2.db")
        self.restart_after(f"rm -r data; {BIN}/conclave snapshot restore {good} --data-dir data")
        self.assertEqual(self.back_up(*self.days(5, 13)), ["2030-01-02", "2030-01-04", *self.days(7, 13)])

    def test_the_last_file_before_a_reset_of_the_disk_stays(self) -> None:
        self.restart_after("cp -a data image")
        self.write(2)
        self.back_up("2030-01-01")
        self.restart_after("rm -r data; mv image data")
        self.back_up("2030-01-02")
        self.write(3)
        self.assertEqual(self.back_up(*self.days(3, 12)), [*self.days(1, 2), *self.days(6, 12)])

    def test_a_wrong_clock_deletes_no_newest_file(self) -> None:
        self.back_up(*(f"2099-01-0{day}" for day in range(1, 9)), "2030-01-01")
        self.write(2)
        self.back_up("1970-01-01")
        self.restart_after("rm -r data")
        self.assertLessEqual(set(self.days(4, 10)), set(self.back_up(*self.days(2, 10))))
        self.assertEqual(len(list(self.backups.glob("1970-*_keys_2.db"))), 1)

    def test_a_run_that_fails_deletes_nothing(self) -> None:
        self.do("put", "k", "v" * 5000)
        before = self.back_up(*self.days(1, 7))
        self.assertFalse(self.run_unit("2030-01-08", limit="2"))
        self.assertEqual(self.back_up(), before)
        for left_by_a_crash in "unchecked", "unchecked.part":
            (self.backups / left_by_a_crash).write_text("half")
        self.assertEqual(self.back_up("2030-01-08"), self.days(2, 8))

    def test_a_plain_save_keeps_the_file_of_another_history(self) -> None:
        for count in 0, 1, 2:
            self.write(count)
            self.do("snapshot", "save", "b.db")
        good = (self.folder / "b.db").read_bytes()
        self.assertEqual(list(self.folder.glob("b.db.*")), [])
        self.restart_after("rm -r data")
        for count in 5, 1:
            self.write(count)
            self.do("snapshot", "save", "b.db")
        [kept] = self.folder.glob("b.db.*")
        self.assertEqual(kept.read_bytes(), good)
        self.assertIn(f"is kept as {kept.name}", self.recent())
        self.assertIn("revision 7,", self.output("snapshot", "status", "b.db"))


class Copies(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))
        self.start_store(BIN / "conclaved")
        self.do("put", "app/db/password", "secret")

    def modes(self, *names: str) -> str:
        return " ".join(f"{stat.S_IMODE((self.folder / name).stat().st_mode):o}" for name in names)

    def mirror(self, to: str, *flags: str) -> str:
        self.do("mirror", "app/", "--to", f"{to}/", "--once", *flags)
        return self.modes(to, f"{to}/db", f"{to}/db/password")

    def test_a_new_mirror_is_private_unless_a_mode_is_given(self) -> None:
        (self.folder / "empty").mkdir()
        self.assertEqual([self.mirror("new"), self.mirror("empty")], ["700 700 600", "755 700 600"])
        self.assertEqual(self.modes("empty/%names"), "600")
        os.umask(0o077)
        self.assertEqual(self.mirror("open", "--mode", "644"), "755 755 644")
        self.assertEqual(self.mirror("group", "--owner", f":{os.getegid()}"), "750 750 640")
        for flags in ("--to", "x/", "--mode", "rw"), ("--to", self.endpoints, "--mode", "644"):
            self.assertEqual(self.conclave("mirror", "app/", *flags).wait(), 123)

    def test_an_existing_mirror_stays_readable(self) -> None:
        self.mirror("copy", "--mode", "644")
        self.do("put", "app/db/password", "changed")
        self.do("put", "app/more/key", "new")
        self.assertEqual(self.mirror("copy"), "755 755 644")
        self.assertEqual(self.modes("copy/more", "copy/more/key"), "755 644")
        self.conclave("mirror", "app/", "--to", "copy/")
        self.do("put", "app/first", "v")
        self.until("a running mirror", (self.folder / "copy/first").exists)
        (self.folder / "copy").rename(self.folder / "gone")
        self.do("put", "app/second", "v")
        self.until("the copy again", (self.folder / "copy/second").exists)
        self.assertEqual(self.modes("copy", "copy/second"), "755 644")

    @needs_root
    def test_the_owner_gets_the_files_but_not_the_folders(self) -> None:
        self.assertEqual(self.mirror("copy", "--owner", str(NOBODY)), "755 755 600")
        self.do("put", "app/later", "v")
        self.mirror("copy")
        self.assertEqual([(self.folder / "copy" / name).stat().st_uid for name in ("", "db", "db/password", "later")],
                         [0, 0, NOBODY, NOBODY])

    def test_a_rendered_file_is_private_if_it_has_keys(self) -> None:
        (self.folder / "template").write_text("{{#keys}}{{value}}{{/keys}}\n")
        (self.folder / "plain").write_text("{{#services}}{{name}}{{/services}}\n")
        (self.folder / "old").touch()
        for words in ("new",), ("old",), ("chosen", "--mode", "640"):
            self.do("render", "template", *words, "--prefix", "app/", "--once")
        self.do("render", "plain", "services", "--once", "--allow-missing")
        self.assertEqual(self.modes("new", "old", "chosen", "services"), "600 644 640 644")

    def test_a_saved_registry_is_private_until_it_is_opened(self) -> None:
        copy = self.folder / "saved"
        self.conclave("dns", "--listen", f"127.0.0.1:{self.port()}", "--copy", copy)
        self.until("a copy", copy.exists)
        self.assertEqual(self.modes("saved"), "600")
        copy.chmod(0o644)
        self.conclave("register", "webshop", f"127.0.0.1:{self.port()}", "--check", "true")
        self.until("the next copy", lambda: b"webshop" in copy.read_bytes())
        self.assertEqual(self.modes("saved"), "644")
