"""The hooks for PostgreSQL on a machine with a disk that hangs or is full, or with an unusual configuration."""
import os
import shutil
import subprocess
import time

from server import OWNER, Server
from settings_test import WithMonitor


class Machines(WithMonitor):
    def test_a_demotion_needs_no_disk(self) -> None:
        old, new, image = Server(self, "a"), Server(self, "b"), self.folder / "image"
        if subprocess.run(["sh", "-ec", 'mkfs.ext4 -q "$0" 400m; mount -o loop "$0" "$1"', image, old.folder], capture_output=True).returncode:
            self.skipTest("a loop device needs root")
        self.addCleanup(subprocess.run, ["umount", "--lazy", old.folder], check=True)
        self.addCleanup(old.power_off)
        os.chown(old.folder, OWNER.pw_uid, OWNER.pw_gid)
        self.group(2, servers=[old, new])
        subprocess.run(["fsfreeze", "-f", old.folder], check=True)
        try:
            # What hangs on the disk would keep a pipe open.
            done = subprocess.run([old.hooks / "on-demote"], env=old.hook_environment(CONCLAVE_REASON="unhealthy"), timeout=100,
                                  stdout=self.log, stderr=self.log)
        finally:
            subprocess.run(["fsfreeze", "-u", old.folder], check=True)
        self.assertEqual(done.returncode, 0, self.recent())
        self.until("the server's end", lambda: not old.processes("postgres"))
        self.assertFalse(old.pg_ctl("start"))
        self.succeeds(new, "on-leader")
        self.follow(old, new)

    def test_a_stopped_primary_is_reported_in_a_pause(self) -> None:
        [server] = self.group(1)
        server.power_off()
        server.as_owner("touch", "-d", "-1 minute", "data/global/pg_control")
        self.succeeds(server, "check", CONCLAVE_ROLE="none")
        self.assertIn("was the primary, and is not running", "".join(server.reports))

    def test_a_full_disk_is_reported(self) -> None:
        server = Server(self, "a")
        server.mount_disk(120)
        self.group(1, servers=[server])
        self.assertEqual(self.warnings(server, server), "")
        subprocess.run(["dd", "if=/dev/zero", f"of={server.folder}/ballast", "bs=1M"], stderr=self.log)
        self.assertIn("is full", self.warnings(server, server))

    def test_the_monitor_notices_a_disk_that_hangs_or_fills(self) -> None:
        server, image = Server(self, "a"), self.folder / "image"
        if subprocess.run(["sh", "-ec", 'mkfs.ext4 -q "$0" 200m; mount -o loop "$0" "$1"', image, server.folder], capture_output=True).returncode:
            self.skipTest("a loop device needs root")
        self.addCleanup(subprocess.run, ["umount", "--lazy", server.folder], check=True)
        self.addCleanup(server.power_off)
        os.chown(server.folder, OWNER.pw_uid, OWNER.pw_gid)
        # With the tests' usual mmap, the server's statistics lie on the disk, and every session hangs with it.
        self.group(1, "dynamic_shared_memory_type = posix", servers=[server])
        self.addCleanup(server.pg_ctl, "stop", "-m", "immediate")
        monitor = self.monitor(server)

        def reports() -> str:
            time.sleep(0.5)
            self.ask(monitor, f"leader {server.value}")
            return "".join(line for line in self.reports if not line.startswith(("watch-pid ", "replay-lag ", "copies ")))

        self.assertEqual([reports() for _ in range(4)], [""] * 4)
        subprocess.run(["fsfreeze", "-f", server.folder], check=True)
        try:
            self.until("a warning of the hang", lambda: "its disk hangs" in reports())
        finally:
            subprocess.run(["fsfreeze", "-u", server.folder], check=True)
        subprocess.run(["fallocate", "-l", str(shutil.disk_usage(server.folder).free - (4 << 20)), server.folder / "ballast"], check=True)
        self.until("a warning of the full disk", lambda: "is full" in reports())

    def test_a_relative_socket_directory_and_included_files_outlast_a_rewind(self) -> None:
        old, new = self.diverge()
        old.append("postgresql.auto.conf", f"unix_socket_directories = '., {self.folder}'")
        old.as_owner("sh", "-ec", "mkdir data/own; echo work_mem = 7MB > data/own/memory.conf")
        old.append("postgresql.conf", "include_dir 'own'")
        self.assertIn("is rewound", self.follow(old, new))
        self.assertEqual(old.sql("SHOW work_mem"), ["7MB"])
