"""What each call of the package does. The calls themselves are in usage.py, so that any version of Python can run them."""
from python_rig import PYTHON, PythonRig
from rig import PEERS


class Package(PythonRig):
    def test_blocking_calls(self) -> None:
        self.succeed(self.start(PYTHON, "-W", "error", "-m", "unittest", "usage.Blocking"))

    def test_asyncio(self) -> None:
        self.succeed(self.start(PYTHON, "-W", "error", "-m", "unittest", "usage.Asyncio"))


class PackageOnEtcd(Package):
    store_program = PEERS / "etcd"
