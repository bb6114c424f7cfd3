"""A server that runs as root in another user's directory, as in a container with a folder of its host."""
import os
import unittest

from rig import BIN, Rig, get


@unittest.skipUnless(os.geteuid() == 0, "this needs root")
class RootServer(Rig):
    def serve_once(self, *flags: str) -> None:
        port = self.port()
        self.endpoints = f"127.0.0.1:{port}"
        server = self.start(BIN / "conclaved", "--data-dir", "data", "--listen-client-urls", f"http://{self.endpoints}", *flags)
        self.until("the server", lambda: get(port, "/readyz")[0] == 200)
        self.do("put", "greeting", "hello")
        server.terminate()
        self.assertEqual(server.wait(), 0, self.recent())

    def test_it_uses_files_that_only_root_may_open(self) -> None:
        (self.folder / "data").mkdir()
        os.chown(self.folder / "data", 65534, 65534)
        for name in "revoked", "server.log":
            (self.folder / name).touch(0o600)
        for _ in range(2):
            self.serve_once("--revocation-file", "revoked", "--log-outputs", "server.log")
        self.assertEqual((self.folder / "server.log").read_text().count("ready to serve"), 2)

    def test_its_socket_and_its_log_stay_roots(self) -> None:
        (self.folder / "data").mkdir()
        os.chown(self.folder / "data", 65534, 65534)
        port = self.port()
        self.start(BIN / "conclaved", "--data-dir", "data", "--log-outputs", "server.log",
                   "--listen-client-urls", f"http://127.0.0.1:{port},unix://socket:1")
        self.until("the server", lambda: get(port, "/readyz")[0] == 200)
        self.assertEqual({(self.folder / name).stat().st_uid for name in ("socket:1", "server.log")}, {0})

    def test_data_that_are_roots_stay_roots(self) -> None:
        self.serve_once()
        os.chown(self.folder / "data", 65534, 65534)
        self.serve_once("--force-new-cluster")
        self.assertEqual({path.lstat().st_uid for path in (self.folder / "data").rglob("*")}, {0})
