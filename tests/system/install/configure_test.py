"""What the build does with a packager's settings, and on a system that lacks apt or libraries."""
import json
import os
import pathlib
import re
import shutil
import subprocess

from rig import Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]
# It calls each method of failover, and two of the plain election.
ELECTION_CALLS = """#include <conclave/election/election.h>
using conclave::Election;
void use(auto&&...) {}
void call(Election& election, conclave::Store& store) {
  use(election.campaign("a"), Election::leader(store, "db"), election.stand("a"), Election::status(store, "db"),
      Election::list_all(store), Election::list_finished(store), Election::hand_over(store, "db", "a"),
      Election::hand_over({}, store, "db", "a"), Election::step_down(store, "db"), Election::pause(store, "db"),
      Election::resume(store, "db"), Election::go_alone(store, "db"), Election::history(store, "db"),
      Election::forget(store, "db", "a"), Election::force_forget(store, "db", "a"));
}
"""
FAILOVER_METHODS = set("stand status list_all list_finished hand_over step_down pause resume go_alone history forget force_forget".split())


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

    def test_one_error_names_all_missing_libraries(self) -> None:
        done = self.configure(*[f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ["gRPC", "spdlog"]],
                              "-DPKG_CONFIG_EXECUTABLE=/bin/false", "-DCONCLAVE_LDNS_LIBRARY=OFF")
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        self.assertIn(": gRPC, spdlog, ldns.", " ".join(done.stderr.split()))

    def test_the_core_needs_nothing_that_is_built_on_it(self) -> None:
        done = self.configure("--preset", "core")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotRegex((self.folder / "CMakeCache.txt").read_text(), "LDNS|UTF8PROC|MUSTACHE")
        rules = (self.folder / "build.ninja").read_text()
        # CMake takes the name of a room that is not built for a library of the system.
        self.assertNotIn("-lconclave_", rules)
        self.assertEqual(set(re.findall(r"\b(recipes|tools)/(\w+)/libconclave_", rules)),
                         {("recipes", room) for room in "machine session lock election semaphore registry cache shards".split()})
        self.assertEqual(set(re.findall(r"^build bin/(conclave\w*):", rules, re.M)), {"conclaved"})

    def methods_said_to_need_failover(self, command: str) -> set[str]:
        """The source must still compile, since a program whose linker drops the calls works with the core alone."""
        done = subprocess.run(f"{command} -Wall -Wextra -Wpedantic -Werror", shell=True, cwd=self.folder, capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return set(re.findall(r"call to .(?:conclave::Election::)?(\w+).*needs failover.*CONCLAVE_CORE_ONLY", done.stderr))

    def test_the_compiler_says_what_an_installed_core_lacks(self) -> None:
        done = self.configure("-DCONCLAVE_SERVER=OFF", "-DCONCLAVE_CORE_ONLY=ON", f"-DCMAKE_INSTALL_PREFIX={self.folder}/prefix")
        self.assertEqual(done.returncode, 0, done.stderr)
        # The rooms install only their headers, so nothing has to be built.
        for script in self.folder.glob("*/**/cmake_install.cmake"):
            subprocess.run(["cmake", "-P", script], stdout=subprocess.DEVNULL, check=True)
        (self.folder / "app.cc").write_text(ELECTION_CALLS)
        for finder, flag in [("pkg-config", "-I"), ("find_package", "-isystem")]:
            with self.subTest(finder):
                self.assertEqual(self.methods_said_to_need_failover(f"c++ -std=c++20 {flag} prefix/include -c app.cc"), FAILOVER_METHODS)

    def test_the_compiler_says_what_the_core_lacks_as_a_subproject(self) -> None:
        (self.folder / "app.cc").write_text(ELECTION_CALLS)
        (self.folder / "CMakeLists.txt").write_text(
            f'cmake_minimum_required(VERSION 3.25)\nproject(app CXX)\nadd_subdirectory("{SOURCE}" conclave)\n'
            "add_library(app app.cc)\ntarget_link_libraries(app PRIVATE Conclave::election)\n")
        for core_only, methods in [("OFF", set()), ("ON", FAILOVER_METHODS)]:
            with self.subTest(core_only=core_only):
                subprocess.run(["cmake", ".", "-G", "Ninja", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", f"-DCONCLAVE_CORE_ONLY={core_only}"],
                               cwd=self.folder, stdout=subprocess.DEVNULL, check=True)
                commands = json.loads((self.folder / "compile_commands.json").read_text())
                [command] = [each["command"] for each in commands if each["file"].endswith("/app.cc")]
                self.assertEqual(self.methods_said_to_need_failover(command), methods)

    def test_without_apt_the_set_up_only_looks(self) -> None:
        def set_up(*programs: str) -> subprocess.CompletedProcess[str]:
            for name in programs:
                os.symlink(shutil.which(name), self.folder / name)
            return subprocess.run([script, "build"], env={"PATH": str(self.folder)}, capture_output=True, text=True, check=False)
        (self.folder / "scripts").mkdir()
        script = shutil.copy(SOURCE / "scripts/setup.sh", self.folder / "scripts")
        self.assertIn("yourself: cmake ninja\n", set_up("bash", "dirname", "mkdir", "c++").stderr)
        self.assertEqual(set_up("cmake", "ninja").returncode, 0)
