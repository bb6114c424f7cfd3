"""A connection's namespace, and changes of its endpoints."""
import asyncio
import importlib
import os
import pickle
import signal

from python_rig import PythonRig, conclave


class Connection(PythonRig):
    def test_namespaces_share_no_lock_and_no_key(self) -> None:
        os.environ["CONCLAVE_NAMESPACE"] = "/b/"
        connections = {"-a/": self.connect(namespace="-a/"), "/b/": self.connect(), "": self.connect(namespace="")}
        for prefix, c in connections.items():
            self.enterContext(c.lock("deploy", timeout=0)).put("key", f"in {prefix}")
        for prefix, c in connections.items():
            self.assertEqual(connections[""].get(f"{prefix}key"), f"in {prefix}".encode())
            with pickle.loads(pickle.dumps(c)) as copy, copy.cache("key") as cache:
                self.assertEqual(cache.view()["key"], f"in {prefix}".encode())
        del os.environ["CONCLAVE_NAMESPACE"]

    def test_settings_that_leave_the_keys_in_doubt_are_refused(self) -> None:
        os.environ["CONCLAVE_SETTINGS_FILE"] = str(self.folder / "settings")
        self.assertRaisesRegex(conclave.Error, "cannot read", self.connect().get, "key")
        for text, complaint in ("CONCLAVE_NAMESPACE: /a/\n", "settings:1 is not"), ("CONCLAVE_NAMESPACE=/a/\n", "is /a/, but"):
            (self.folder / "settings").write_text(text)
            self.assertRaisesRegex(conclave.Error, complaint, self.connect().get, "key")
        self.assertRaisesRegex(conclave.Error, "bare_namespace", self.connect(namespace="/a").get, "key")
        self.connect(namespace="/a", bare_namespace=True).put("key", "value")
        self.assertEqual(self.connect(namespace="").get("/akey"), b"value")

    def test_a_private_server_ignores_the_machines_namespace(self) -> None:
        (self.folder / "settings").write_text("CONCLAVE_NAMESPACE=/a/\n")
        os.environ["CONCLAVE_SETTINGS_FILE"] = str(self.folder / "settings")
        bare = self.connect(namespace="/b", bare_namespace=True)
        testing = importlib.import_module("conclave.testing")
        with testing.Server() as server, server.connect() as own, server.as_default(), conclave.connect() as default:
            bare.put("key", "value")
            self.assertEqual([own.get("/bkey"), default.get("/bkey")], [b"value", b"value"])
        self.assertEqual(os.environ["CONCLAVE_SETTINGS_FILE"], str(self.folder / "settings"))

    def test_new_endpoints_outlast_the_child_and_keep_the_settings_file(self) -> None:
        (self.folder / "settings").write_text(f"CONCLAVE_ENDPOINTS=127.0.0.1:{self.port()}\nCONCLAVE_NAMESPACE=/a/\n")
        os.environ.update(CONCLAVE_SETTINGS_FILE=str(self.folder / "settings"), CONCLAVE_ENDPOINTS="")
        self.do("--namespace", "", "put", "/a/key", "value")
        c = self.connect(command_timeout=60, auto_sync_interval=30)
        asyncio.run(c.set_endpoints_async([self.endpoints]))
        with c.lock("deploy") as lock:
            for wrong in [], "", "no address", "127.0.0.1:99999":
                self.assertRaises(conclave.InvalidArgument, c.set_endpoints, wrong)
            c.set_endpoints(self.endpoints.replace("127.0.0.1", "localhost"))
            lock.put("written", "while held")
        [child] = self.children()
        os.kill(child, signal.SIGKILL)
        self.assertEqual(c.get("key"), b"value")
        with c.cache("key") as cache:
            self.assertEqual(cache.view()["key"], b"value")
        with pickle.loads(pickle.dumps(c)) as copy:
            self.assertEqual(copy.get("key"), b"value")
        if (forked := os.fork()) == 0:
            try:
                os._exit(0 if c.get("key") == b"value" else 1)
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(forked, 0)[1], 0)

    def test_a_test_keeps_its_private_server_and_the_namespace(self) -> None:
        from conclave.testing import Server

        c = self.connect(namespace="/a/")
        with Server() as server, server.as_default():
            c.set_endpoints(self.endpoints)
            c.put("key", "value")
            with server.connect(namespace="/a/") as other:
                self.assertEqual(other.get("key"), b"value")
        self.assertIsNone(c.get("key"))
