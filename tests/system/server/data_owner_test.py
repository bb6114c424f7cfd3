"""What root's programs make in another user's data directory belongs to that user."""
import os
import pathlib
import shutil
import subprocess
import unittest

from rig import BIN, Process, Rig, get

OWNER = (65534, 65533)


@unittest.skipUnless(os.geteuid() == 0, "this needs root")
class RootInAnotherUsersDirectory(Rig):
    def directory_of_owner(self, name: str) -> pathlib.Path:
        (self.folder / name).mkdir(0o700)
        os.chown(self.folder / name, *OWNER)
        return self.folder / name

    def serve(self, *flags: object) -> Process:
        """The server sees a machine on which OWNER is the user of the systemd unit, unless it is told to force."""
        if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
            self.skipTest("no namespaces may be made here")
        users = self.folder / "passwd"
        users.write_text("" if "--force-new-cluster" in flags else f"conclave:x:{OWNER[0]}:{OWNER[1]}::/:/bin/false\n")
        wrapper = shutil.which("unshare"), "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', users
        port = self.port()
        self.endpoints = f"127.0.0.1:{port}"
        server = self.start(*wrapper, BIN / "conclaved", "--listen-client-urls", f"http://{self.endpoints}", *flags)
        self.until("the server", lambda: get(port, "/readyz")[0] == 200)
        return server

    def owners(self, directory: pathlib.Path) -> set[tuple[int, int]]:
        return {(path.lstat().st_uid, path.lstat().st_gid) for path in [directory, *directory.rglob("*")]}

    def write_and_kill(self, *flags: object) -> None:
        server = self.serve(*flags)
        self.do("put", "greeting", "hello")
        self.do("defrag")
        server.kill()
        server.wait()

    def test_a_start_and_a_force_that_are_killed(self) -> None:
        data = self.directory_of_owner("data")
        for flag in "--peer-auto-tls", "--force-new-cluster":
            self.write_and_kill("--data-dir", data, flag)
            self.assertEqual(self.owners(data), {OWNER})
        self.assertTrue((data / "alone").exists())

    def test_a_first_start_with_the_log_elsewhere(self) -> None:
        data = self.directory_of_owner("data")
        self.write_and_kill("--data-dir", data, "--wal-dir", "wal")
        self.assertEqual(self.owners(data) | self.owners(self.folder / "wal"), {OWNER})

    def test_a_link_of_the_owner_makes_no_file_in_a_folder_of_roots(self) -> None:
        private = self.folder / "private"
        private.mkdir()
        private.chmod(0o770)
        data = self.directory_of_owner("data")
        self.write_and_kill("--data-dir", data)
        link = data / "store/data.mdb-lock"
        link.unlink()
        link.symlink_to(private / "new")
        os.lchown(link, *OWNER)
        self.write_and_kill("--data-dir", data, "--force-new-cluster")
        self.assertEqual(self.owners(data), {OWNER})
        (data / "to-private").symlink_to(private)
        os.lchown(data / "to-private", *OWNER)
        self.assertEqual(self.start(BIN / "conclaved", "--data-dir", data / "to-private", "--listen-client-urls", f"http://{self.endpoints}").wait(), 1)
        self.assertEqual(list(private.iterdir()), [])

    def test_a_restore_of_a_snapshot_that_only_root_may_read(self) -> None:
        self.serve("--data-dir", "source")
        self.do("snapshot", "save", "backup.db")
        data = self.directory_of_owner("data")
        self.do("snapshot", "restore", "backup.db", "--data-dir", data)
        self.assertTrue((data / "member").exists())
        self.assertEqual(self.owners(data), {OWNER})
        # Somebody who only owns the parent, such as a home directory, does not get to read the data.
        copy = self.directory_of_owner("home") / "copy"
        self.do("snapshot", "restore", "backup.db", "--data-dir", copy)
        self.assertEqual(self.owners(copy), {(0, os.getegid())})
