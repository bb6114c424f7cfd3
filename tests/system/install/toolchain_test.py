"""scripts/toolchain.sh, as a copy whose folders lie in the test's. Its micromamba hands out this machine's compiler."""
import os
import pathlib
import platform
import re
import shutil
import subprocess

from rig import Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]
MICROMAMBA = """#!/bin/bash -e
while [ "$1" != -p ]; do shift; done
mkdir -p "$2"/{bin,include,lib/cmake/OpenSSL}
touch "$2"/lib/libssl.so{,.3} "$2"/builtin.specs "$2"/lib/lib{atomic,asan,z}.so.1
for name in libstdc++.so.6 libgcc_s.so.1; do ln -s "$("$REAL" -print-file-name=$name)" "$2/lib"; done
install /dev/stdin "$2/bin/$(uname -m)-conda-linux-gnu-g++" << END
#!/bin/sh
if [ "\\$1" = -print-libgcc-file-name ]; then echo "$2/libgcc.a"; else exec "$REAL" "\\$@"; fi
END
"""


class Toolchain(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.root = self.folder / "root"
        self.tools = self.root / "opt/conclave-tools"
        for name in "usr/local/bin", "etc/ld.so.conf.d":
            (self.root / name).mkdir(parents=True)
        script = re.sub(r"/(opt|usr/local|etc)/", rf"{self.root}/\1/", (SOURCE / "scripts/toolchain.sh").read_text())
        for name, text in {"toolchain.sh": script, "micromamba": MICROMAMBA, "ldconfig": "#!/bin/sh\nexit 1\n"}.items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o755)
        (self.folder / "app.cc").write_text("int main() { delete new int; }\n")
        self.install()

    def call(self, *words: object) -> str:
        variables = {"PATH": f"{self.folder}:{os.environ['PATH']}", "REAL": shutil.which("g++")}
        return subprocess.check_output(words, cwd=self.folder, env=variables, text=True)

    def install(self) -> None:
        self.call("./toolchain.sh")

    def test_it_writes_only_into_its_own_folder(self) -> None:
        outside = [path for path in self.root.rglob("*") if not path.is_dir() and not path.is_relative_to(self.tools)]
        self.assertEqual(outside, [])

    def test_a_second_run_writes_into_no_file(self) -> None:
        def times() -> dict[pathlib.Path, int]:
            return {path: path.stat().st_mtime_ns for path in self.tools.rglob("*") if path.is_file()}
        before = times()
        self.assertIn(self.tools / f"gcc-{platform.machine()}/specs", before)
        self.install()
        self.assertEqual(times(), before)

    def test_a_program_finds_the_runtime_and_no_other_library_of_the_compiler(self) -> None:
        self.call(self.tools / "bin/g++", "app.cc")
        self.assertRegex(self.call("objdump", "-p", "a.out"), rf"PATH .*{self.tools}/runtime")
        self.assertEqual({path.name.split(".")[0] for path in (self.tools / "runtime").iterdir()},
                         {"libstdc++", "libgcc_s", "libatomic", "libasan"})

    def test_cmake_keeps_the_libraries_that_it_loads_but_offers_none(self) -> None:
        self.assertTrue((self.tools / "cmake/lib/libssl.so.3").exists())
        for name in "include", "lib/cmake", "lib/libssl.so":
            self.assertFalse((self.tools / "cmake" / name).exists(), name)

    def test_a_program_that_contains_the_runtime_has_no_run_path(self) -> None:
        self.call(self.tools / "bin/g++", "app.cc", "-static-libstdc++", "-static-libgcc")
        self.assertNotRegex(self.call("objdump", "-p", "a.out"), "R(UN)?PATH")
