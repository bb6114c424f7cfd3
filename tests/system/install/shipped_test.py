"""What the tarball and the wheel promise about their programs. Small programs stand in for ours."""
import os
import pathlib
import subprocess

from rig import Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]
STATIC = "-static-libstdc++", "-static-libgcc"


class Promises(Rig):
    def build(self, name: str, statement: str, *flags: str) -> None:
        (self.folder / "bin").mkdir(exist_ok=True)
        subprocess.run(["c++", "-x", "c++", "-", "-o", self.folder / "bin" / name, *flags], text=True, check=True,
                       input=f"#include <stdlib.h>\nint main() {{ {statement}; }}\n")

    def make_wheel(self) -> subprocess.CompletedProcess[str]:
        (self.folder / "CMakeCache.txt").write_text("CMAKE_PROJECT_VERSION:STATIC=0.0.0\n")
        for name in "cmake", "ninja":
            (self.folder / name).write_text("#!/bin/sh\n")
            (self.folder / name).chmod(0o755)
        return subprocess.run([SOURCE / "packaging/wheel.sh", self.folder], capture_output=True, text=True, check=False,
                              env=os.environ | {"PATH": f"{self.folder}:{os.environ['PATH']}"})

    def test_they_name_the_glibc_that_the_more_demanding_program_needs(self) -> None:
        self.build("conclave", "", *STATIC)
        for statement, minor in ("", 34), ("arc4random()", 36):
            self.build("conclaved", statement, *STATIC)
            done = self.make_wheel()
            self.assertIn(f"need glibc 2.{minor} or later", done.stdout, done.stderr)
            self.assertRegex(done.stdout, rf"-manylinux_2_{minor}_\w+\.whl\n$")

    def test_a_program_that_depends_on_this_machine_is_refused(self) -> None:
        self.build("conclave", "", *STATIC)
        for flags in (), (*STATIC, "-Wl,-rpath,/opt/compiler"):
            self.build("conclaved", "delete new int", *flags)
            done = self.make_wheel()
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("conclaved depends on this machine's compiler", done.stderr)
            self.assertEqual([*self.folder.glob("*.whl"), *self.folder.glob("*.tar.gz")], [])
