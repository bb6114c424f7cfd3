"""A store, connections and Python programs. After each test, no key of a recipe and no child process may be left."""
import base64
import json
import logging
import os
import pathlib
import sys
import traceback
import unittest.mock
import uuid
from collections.abc import Callable

from rig import BIN, Process, Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(SOURCE / "python"))
import conclave  # noqa: E402

# The programs that the tests start can run under another version of Python.
PYTHON = os.environ.get("CONCLAVE_TEST_PYTHON", sys.executable)
PRESENCE = "/+seen:"  # This record of an instance is meant to outlast a death, so that `status` can report it.


class PythonRig(Rig):
    store_program = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        [self.store] = self.start_store(self.store_program).values()
        self.addCleanup(lambda: (self.store.kill(), self.store.wait()))  # also after restart_store()
        self.mark = uuid.uuid4().hex
        self.enterContext(unittest.mock.patch.dict(
            os.environ, CONCLAVE_ENDPOINTS=self.endpoints, PATH=f"{BIN}:{os.environ['PATH']}", TEST_MARK=self.mark,
            PYTHONPATH=f"{SOURCE}/python:{SOURCE}/tests/system/python:{SOURCE}/tests/support", PYTHONDONTWRITEBYTECODE="1"))
        handler = logging.FileHandler(self.folder / "log")
        logging.getLogger("conclave").addHandler(handler)
        self.addCleanup(handler.close)
        self.addCleanup(logging.getLogger("conclave").removeHandler, handler)
        self.addCleanup(self.assert_nothing_is_left)

    def assert_nothing_is_left(self) -> None:
        self.until("the end of all children", lambda: not self.children())
        self.until("the end of all keys", lambda: not self.leased_keys())

    def leased_keys(self) -> bool:
        keys = json.loads(self.output("--namespace", "", "get", "", "--prefix", "-w", "json")).get("kvs", [])
        return any(key.get("lease") and PRESENCE.encode() not in base64.b64decode(key["key"]) for key in keys)

    def children(self, parent: int | None = None) -> list[int]:
        """The running processes `conclave pipe` of this test."""
        found = []
        for folder in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                if (b"\0pipe\0" in (folder / "cmdline").read_bytes() and self.mark.encode() in (folder / "environ").read_bytes()
                        and parent in (None, int((folder / "stat").read_text().rsplit(")", 1)[1].split()[1]))):
                    found.append(int(folder.name))
            except OSError:
                pass
        return found

    def connect(self, **settings) -> conclave.Connection:
        return self.enterContext(conclave.connect(**settings))

    def example(self, name: str) -> pathlib.Path:
        """Writes that program of the manual into the test's folder."""
        manual = (SOURCE / "docs/python.md").read_text()
        (self.folder / name).write_text(manual.split(f"<!-- file: {name} -->\n```python\n")[1].split("```")[0])
        return self.folder / name

    def queue(self, name: str) -> list[str]:
        return [key for key in self.output("get", "--prefix", f"{name}/", "--keys-only").split() if PRESENCE not in key]

    def program(self, *words: object) -> Process:
        """Runs a function of holders.py."""
        return self.start(PYTHON, SOURCE / "tests/system/python/holders.py", *words)

    def succeed(self, *processes: Process) -> None:
        for process in processes:
            self.assertEqual(process.wait(240), 0, self.recent())

    def await_file(self, name: str) -> str:
        path = self.folder / name
        self.until(f"the file {name}", lambda: path.exists() and path.read_text())
        return path.read_text()

    def in_fork(self, check: Callable[[], object]) -> None:
        if (forked := os.fork()) == 0:
            try:
                check()
                os._exit(0)
            except BaseException:
                self.log.write(traceback.format_exc().encode())
                self.log.flush()
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(forked, 0)[1], 0, self.recent())

    def restart_store(self) -> None:
        self.store = Process(self.store.args, cwd=self.folder, stdout=self.log, stderr=self.log)
        self.until("the store", lambda: self.conclave("get", "x").wait() == 0)
