"""The package in fresh virtual environments outside the checkout."""
import os
import platform
import re
import subprocess
import sys
import zipfile

from python_rig import BIN, PYTHON, SOURCE, PythonRig, conclave


class Installed(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        del os.environ["PYTHONPATH"]
        self.python = self.folder / "venv/bin/python"

    def run_ok(self, *words: object) -> str:
        self.succeed(self.start(*words, output="said"))
        return (self.folder / "said").read_text()

    def assert_runs_the_readme(self) -> None:
        [example] = re.findall(r"```python\n(.*?)```", (SOURCE / "README.md").read_text(), re.S)
        (self.folder / "example.py").write_text(example)
        self.assertRegex(self.run_ok(self.python, "example.py"), r"fencing token \d+")


class Wheel(Installed):
    def test_the_wheel_needs_nothing_else(self) -> None:
        # `make wheel` packs programs that it builds for other machines. These here are built already.
        programs = self.folder / "programs"
        programs.mkdir()
        for name in ("conclave", "conclaved"):
            subprocess.run(["strip", "-o", programs / name, BIN / name], check=True)
        wheel = self.run_ok(sys.executable, SOURCE / "python/wheel_builder.py", ".", programs, f"linux_{platform.machine()}")
        self.run_ok(PYTHON, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
        self.run_ok(self.python, "-m", "pip", "install", "--no-index", wheel.strip())
        os.environ["PATH"] = "/nowhere"
        self.assert_runs_the_readme()
        version = self.run_ok(self.python, "-c", "import conclave; print(conclave.__version__)")
        self.assertIn(version.strip(), self.run_ok(self.folder / "venv/bin/conclave", "version"))
        [hook] = self.folder.glob("venv/lib/*/site-packages/conclave/bin/hooks/redis/on-leader")
        self.assertTrue(os.access(hook, os.X_OK))

        page = (SOURCE / "docs/python.md").read_text()
        [example] = [each for each in re.findall(r"```python\n(.*?)```", page, re.S) if "conclave_server" in each]
        (self.folder / "test_example.py").write_text(example)
        self.assertIn("2 passed", self.run_ok(self.python, "-m", "pytest", "test_example.py"))


class Source(Installed):
    def install(self, *what: object) -> None:
        self.run_ok(PYTHON, "-m", "venv", "venv")
        self.run_ok(self.python, "-m", "pip", "install", "--no-index", *what)
        self.assert_runs_the_readme()

    def test_from_the_checkout(self) -> None:
        self.install(SOURCE / "python")
        self.assertTrue(list(self.folder.glob("venv/lib/*/site-packages/conclave/py.typed")))
        os.environ["PATH"] = "/nowhere"
        self.assertEqual(self.start(self.python, "example.py").wait(), 1)
        self.assertRegex(self.recent(), "ProgramError: the program conclave is not on the PATH.*make wheel")

    def offer_foreign_package(self) -> None:
        """Puts a stand-in for the unrelated project of the same name into the folder `wheels`."""
        (self.folder / "wheels").mkdir()
        with zipfile.ZipFile(self.folder / "wheels/conclave-1.0.0-py3-none-any.whl", "w") as wheel:
            for name, text in (("METADATA", "Metadata-Version: 2.1\nName: conclave\nVersion: 1.0.0\n"), ("RECORD", ""),
                               ("WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")):
                wheel.writestr(f"conclave-1.0.0.dist-info/{name}", text)

    def assert_upgrades_keep_the_package(self, *requirements: str) -> None:
        for requirement in requirements:
            self.run_ok(self.python, "-m", "pip", "install", "--no-index", "--find-links", "wheels", "--upgrade", requirement)
            version = self.run_ok(self.python, "-c", "import conclave; print(conclave.__version__)")
            self.assertEqual(version.strip(), conclave.__version__, requirement)

    def test_an_upgrade_does_not_bring_the_foreign_package(self) -> None:
        self.offer_foreign_package()
        self.install(f"conclave @ {(SOURCE / 'python').as_uri()}")
        self.assert_upgrades_keep_the_package("conclave", "conclave>=0.4", "conclave>=1!0.6", "conclave~=1!0.6", "conclave~=1!0.9",
                                              "conclave>1!0.9.0", f"conclave==1!{conclave.__version__}")
        for requirement, status in (("conclave>=1!0.6", 1), ("conclave~=1!0.6", 1), ("conclave<1!1", 0)):
            download = self.start(self.python, "-m", "pip", "download", "--no-index", "--find-links", "wheels", requirement)
            self.assertEqual(download.wait(), status, requirement)

    def test_without_the_epoch_upper_bounds_are_met(self) -> None:
        self.offer_foreign_package()
        os.environ["CONCLAVE_WHEEL_EPOCH"] = "0"
        self.install(SOURCE / "python")
        self.assert_upgrades_keep_the_package("conclave~=0.4", "conclave~=0.9", "conclave>=0.4,<1", f"conclave=={conclave.__version__}")

    def test_editable(self) -> None:
        self.install("--editable", SOURCE / "python")

    def test_from_a_git_url(self) -> None:
        self.run_ok("/bin/sh", "-ec", f"git init -q clone; cp -r '{SOURCE}/python' clone; cd clone; git add .; "
                    "git -c user.name=test -c user.email=test@example.com commit -qm test")
        self.install(f"git+file://{self.folder}/clone#subdirectory=python")

    def test_from_a_source_archive(self) -> None:
        script = f"import sys; sys.path.insert(0, '{SOURCE}/python'); import wheel_builder; print(wheel_builder.build_sdist('.'))"
        self.install(self.folder / self.run_ok(PYTHON, "-c", script).strip())
