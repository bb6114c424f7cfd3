"""What the build does with a packager's settings, and on a system that lacks apt or libraries."""
import json
import os
import pathlib
import re
import shutil
import subprocess

from rig import Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]


class Configure(Rig):
    def configure(self, *options: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["cmake", "-S", SOURCE, "-B", self.folder, "-G", "Ninja", *options],
                              capture_output=True, text=True, check=False)

    def test_a_packager_chooses_flags_and_folders(self) -> None:
        done = self.configure("-DCONCLAVE_SERVER=OFF", "-DCMAKE_CXX_FLAGS=-Os", "-DCMAKE_INSTALL_LIBDIR=lib/triplet")
        self.assertEqual(done.returncode, 0, done.stderr)
        commands = json.loads((self.folder / "compile_commands.json").read_text())
        self.assertEqual({word for each in commands for word in each["command"].split() if word.startswith(("-O", "-Werror"))}, {"-Os"})
        for words in ["prefix=${pcfiledir}/../../..\n", "-L${prefix}/lib/triplet/conclave "]:
            self.assertIn(words, (self.folder / "conclave.pc").read_text())

    def levels(self, *options: str) -> set[str]:
        """The last -O of a command is the one that counts."""
        done = self.configure("-DCONCLAVE_SERVER=OFF", *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        commands = json.loads((self.folder / "compile_commands.json").read_text())
        return {re.findall(r" (-O\w)", each["command"])[-1] for each in commands}

    def test_only_the_build_for_tests_optimizes_less(self) -> None:
        self.assertEqual(self.levels(), {"-O2"})
        self.assertEqual(self.levels("--preset", "library"), {"-O2"})
        self.assertEqual(self.levels("--preset", "default"), {"-O2", "-O1", "-Og"})
        # The manual's command for an install, in the folder that `make test` has used.
        self.assertEqual(self.levels("-DBUILD_TESTING=OFF"), {"-O2"})

    def test_one_error_names_all_missing_libraries(self) -> None:
        done = self.configure(*[f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ["gRPC", "yaml-cpp"]],
                              "-DPKG_CONFIG_EXECUTABLE=/bin/false", "-DCONCLAVE_LDNS_LIBRARY=OFF")
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        self.assertIn(": gRPC, yaml-cpp, ldns.", " ".join(done.stderr.split()))

    def test_the_core_needs_nothing_that_is_built_on_it(self) -> None:
        done = self.configure("--preset", "core")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotRegex((self.folder / "CMakeCache.txt").read_text(), "LDNS|MUSTACHE")
        rules = (self.folder / "build.ninja").read_text()
        # CMake takes the name of a room that is not built for a library of the system.
        self.assertNotIn("-lconclave_", rules)
        self.assertEqual(set(re.findall(r"\b(recipes|tools)/(\w+)/libconclave_", rules)),
                         {("recipes", room) for room in "machine session lock election semaphore registry cache shards".split()})
        self.assertEqual(set(re.findall(r"^build bin/(conclave\w*):", rules, re.M)), {"conclaved"})

    def test_the_headers_of_an_installed_core_leave_the_users_warnings_alone(self) -> None:
        done = self.configure("-DCONCLAVE_SERVER=OFF", "-DCONCLAVE_CORE_ONLY=ON", f"-DCMAKE_INSTALL_PREFIX={self.folder}/prefix")
        self.assertEqual(done.returncode, 0, done.stderr)
        # The rooms install only their headers, so nothing has to be built.
        for script in self.folder.glob("*/**/cmake_install.cmake"):
            subprocess.run(["cmake", "-P", script], stdout=subprocess.DEVNULL, check=True)
        for header in self.folder.glob("prefix/include/**/*.h"):
            self.assertNotRegex(header.read_text(), "#include <absl/|#pragma GCC", header)
        (self.folder / "app.cc").write_text(
            '#include <conclave/election/election.h>\n[[gnu::warning("my own")]] void old();\nvoid call() { old(); }\n')
        done = subprocess.run("c++ -std=c++20 -Werror -I prefix/include -c app.cc".split(), cwd=self.folder, capture_output=True,
                              text=True, check=False)
        self.assertEqual(len(re.findall("error: ", done.stderr)), 1, done.stderr)
        self.assertRegex(done.stderr, "error: .*my own")

    def test_without_apt_the_set_up_only_looks(self) -> None:
        def set_up(*programs: str) -> subprocess.CompletedProcess[str]:
            for name in programs:
                os.symlink(shutil.which(name), self.folder / name)
            return subprocess.run([script, "build"], env={"PATH": str(self.folder)}, capture_output=True, text=True, check=False)
        (self.folder / "scripts").mkdir()
        script = shutil.copy(SOURCE / "scripts/setup.sh", self.folder / "scripts")
        self.assertIn("yourself: cmake ninja\n", set_up("bash", "dirname", "mkdir", "c++").stderr)
        self.assertEqual(set_up("cmake", "ninja").returncode, 0)
