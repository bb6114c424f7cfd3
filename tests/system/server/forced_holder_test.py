"""A client outlives --force-new-cluster on data that lack its latest releases."""
import pathlib
import shutil
import sys

from rig import BIN, Rig, get

PACKAGE = pathlib.Path(__file__).resolve().parents[3] / "python"
PROGRAM = """
import contextlib, pathlib, sys, time
sys.path.insert(0, sys.argv[1])
import conclave

def wait_for(name):
    while not pathlib.Path(name).exists():
        time.sleep(0.05)

def take_all(stack, name):
    stack.enter_context(client.semaphore(name, initial_limit=1))
    stack.enter_context(client.election(name + "-leader").campaign("me"))
    stack.enter_context(client.register(name, "10.0.0.7:80", drain=0))
    return stack.enter_context(client.lock(name))

with conclave.connect(sys.argv[2], ttl=30, program=sys.argv[3]) as client, contextlib.ExitStack() as kept:
    lock = take_all(kept, "kept")
    with contextlib.ExitStack() as gone:
        take_all(gone, "gone")
        pathlib.Path("held").touch()
        wait_for("release")
    pathlib.Path("released").touch()
    wait_for("write")
    lock.put("written", "under the lock")
"""


class Force(Rig):
    def serve(self, directory: str, *flags: str) -> None:
        self.server = self.start(BIN / "conclaved", "--data-dir", directory, "--listen-client-urls", f"http://{self.endpoints}", *flags)
        self.until("the server", lambda: get(self.client_port, "/readyz")[0] == 200)

    def kill_server(self) -> None:
        self.server.kill()
        self.server.wait()

    def keys(self, word: str) -> set[str]:
        """Without the limit of a semaphore and the presence record of an instance, which are on no session."""
        return {key for key in self.output("get", "--prefix", "", "--keys-only").split()
                if word in key and not key.endswith("/limit") and "/+seen:" not in key}

    def setUp(self) -> None:
        super().setUp()
        self.client_port = self.port()
        self.endpoints = f"127.0.0.1:{self.client_port}"
        self.serve("data")
        self.program = self.start(sys.executable, "-B", "-c", PROGRAM, PACKAGE, self.endpoints, BIN / "conclave")
        self.until("the holder", (self.folder / "held").exists)
        lease = self.keys("kept/").difference(self.keys("+sem/"), self.keys("+svc/")).pop().removeprefix("kept/").split("+")[0]
        self.do("put", "--lease", lease, "kept-by-user", "1")
        # This key has the form of a lock's key, and is named after one that will be released.
        self.do("put", "--lease", lease, "kept-note/" + self.keys("gone/").difference(self.keys("+sem/"), self.keys("+svc/")).pop().split("/")[1], "1")
        self.until("the instances", lambda: len(self.keys("+svc/")) == 2)
        self.kept = self.keys("kept")
        self.kill_server()
        shutil.copytree(self.folder / "data", self.folder / "survivor")
        self.serve("data")
        (self.folder / "release").touch()
        self.until("the releases", lambda: (self.folder / "released").exists() and not self.keys("gone"))
        self.kill_server()
        self.serve("survivor", "--force-new-cluster")

    def expect_holder_to_go_on(self) -> None:
        self.assertEqual((self.keys("kept"), len(self.kept)), (self.kept, 6))
        (self.folder / "write").touch()
        self.assertEqual(self.program.wait(), 0, self.recent())

    def test_the_holder_goes_on(self) -> None:
        self.expect_holder_to_go_on()

    def test_what_was_released_ends(self) -> None:
        self.until("the end of the released keys", lambda: not self.keys("gone"))
        self.expect_holder_to_go_on()
