"""One rollout patches and reboots the three machines of a PostgreSQL cluster, under a writer."""
from postgresql_test import SYNCHRONOUS, Cluster
from rig import BIN, Process
from server import Server


class Patching(Cluster):
    ttl_s = 30

    def upgrade(self, server: Server) -> Process:
        """The script knows nothing of elections. It only asks for the reboot."""
        return self.start(
            *server.enter, BIN / "conclave", "--endpoints", self.endpoints, "rollout", "run", "up", "--id", server.name,
            "--state-dir", f"{server.name}.state", "--boot-id-file", f"{server.name}.boot", "--reboot", "--until", "true",
            "--drain-host", server.value.rpartition(":")[0], "--drain-time", "1s", "--settle", "0",
            "--", "touch", f"{server.name}.down")

    def patch_all(self, name: str) -> None:
        self.assertEqual(self.conclave("rollout", "start", "up", "--version", "1", "--fleet", 3).wait(), 0)
        with self.event(name):
            due = list(self.servers)
            while due:
                # The worst order: the primary goes first, and then the machine that has taken over from it.
                server = next((each for each in due if each.is_primary()), due[0])
                due.remove(server)
                (self.folder / f"{server.name}.boot").write_text("1")
                self.assertEqual(self.upgrade(server).wait(400), 0, self.recent())
                self.assertTrue((self.folder / f"{server.name}.down").exists())
                self.assertFalse(server.is_primary(), self.recent())
                self.candidates[server].terminate()
                self.candidates[server].wait()
                server.power_off()
                self.work()
                (self.folder / f"{server.name}.boot").write_text("2")
                self.boot(server)
                self.assertEqual(self.upgrade(server).wait(400), 0, self.recent())
        self.assertEqual(self.conclave("rollout", "wait", "up", "--timeout", 10).wait(), 0, self.recent())

    def test_asynchronous(self) -> None:
        self.begin()
        self.patch_all("a rollout, asynchronous")

    def test_synchronous(self) -> None:
        self.begin(SYNCHRONOUS)
        self.patch_all("a rollout, synchronous")
