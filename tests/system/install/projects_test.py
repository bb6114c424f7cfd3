"""Projects that are built by themselves, against an install."""
import os
import pathlib
import shutil
import subprocess
import sys

from rig import BIN, Rig

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[2]


class Project(Rig):
    def build(self, project: pathlib.Path) -> pathlib.Path:
        """The folder has the same name in each run, so that ccache can help."""
        work = BIN.parent / "tests/system/install" / f"work-{project.name}"
        shutil.rmtree(work, ignore_errors=True)
        shutil.copytree(project, work)
        environment = os.environ | {"CMAKE_CXX_COMPILER_LAUNCHER": shutil.which("ccache") or "", "CCACHE_BASEDIR": str(work)}
        for words in [["--install", BIN.parent, "--prefix", work / "prefix"],
                      ["-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={work}/prefix"], ["--build", "build", "-j", "1"]]:
            status = subprocess.call(["cmake", *words], cwd=work, env=environment, stdout=self.log, stderr=self.log)
            self.assertEqual(status, 0, self.recent())
        self.start_store(work / "prefix/bin/conclaved")
        return work / "build"

    def lines_of(self, *commands: list[object]) -> list[str]:
        """Runs the commands at once. Returns what they have printed, in the order in which they did."""
        path = self.folder / "lines"
        path.unlink(missing_ok=True)
        with open(path, "ab") as output:
            processes = [subprocess.Popen(words, stdout=output, stderr=self.log) for words in commands]
        self.assertEqual([process.wait() for process in processes], [0] * len(commands), self.recent())
        return path.read_text().splitlines()


class Examples(Project):
    def test_each_does_what_it_says(self) -> None:
        built = self.build(SOURCE / "demos/examples")
        with self.subTest("lock"):
            self.assertEqual(self.lines_of(*[[built / "lock", self.endpoints]] * 5), [f"number {n}" for n in range(1, 6)])
        with self.subTest("election"):
            lines = self.lines_of(*[[built / "election", self.endpoints, name] for name in "ab"])
            self.assertIn("".join(line[0] for line in lines), ["aaabbb", "bbbaaa"])
        with self.subTest("semaphore"):
            lines = self.lines_of(*[[built / "semaphore", self.endpoints, name] for name in "abcd"])
            at_work = [sum(1 if line.endswith("begins") else -1 for line in lines[:end + 1]) for end in range(len(lines))]
            self.assertEqual((len(lines), at_work[-1]), (8, 0))
            self.assertLessEqual(max(at_work), 2)
        with self.subTest("registry"):
            addresses = ["127.0.0.1:81", "127.0.0.1:82"]
            services = [self.enterContext(subprocess.Popen([built / "service", self.endpoints, address], text=True,
                                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE)) for address in addresses]
            for service in services:
                self.assertIn("is registered", service.stdout.readline())

            def picked() -> list[str]:
                return sorted(line.split()[-1] for line in self.lines_of([built / "service_client", self.endpoints]))
            self.assertEqual(picked(), sorted(addresses * 2))
            services[0].communicate("\n")
            self.assertEqual((services[0].returncode, picked()), (0, addresses[1:] * 4))


class Plugins(Project):
    LOAD = """
import _ctypes, ctypes, sys
for path in sys.argv[2:]:
    plugin = ctypes.CDLL(path)
    print(plugin.put_under_lock(sys.argv[1].encode()))
    _ctypes.dlclose(plugin._handle)
"""

    def test_a_plugin_with_its_own_etcd_messages_takes_a_lock_and_is_loaded_again(self) -> None:
        built = self.build(HERE / "plugin")
        # Only the shared library can be in a process twice.
        is_shared = any(built.parent.glob("prefix/lib*/**/libconclave_lock.so"))
        plugins = [built / "libfirst.so", built / ("libsecond.so" if is_shared else "libfirst.so")]
        self.assertEqual(self.lines_of([sys.executable, "-c", self.LOAD, self.endpoints, *plugins]), ["0", "0"])
        self.assertEqual(self.output("get", "plugin"), "plugin\nwas here\n")
