"""An input beyond the limits of tools/cli/README.md gets a short refusal, and one within them is read."""
import os
import subprocess

from rig import BIN, Rig

MIB = 1 << 20
SETTINGS = "env -u CONCLAVE_ENDPOINTS CONCLAVE_SETTINGS_FILE=input conclave get k"
RENDER = "conclave render ./input out --once --prefix k/ --set a=1"
HOSTS = "conclave rollout start up --version 1 --hosts input"
CONFIG = "conclaved --config-file input"


class Limits(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.input = self.folder / "input"
        for key in "k/a", "k/b":
            self.do("put", key, "v")

    def shell(self, line: str) -> subprocess.CompletedProcess[bytes]:
        environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "CONCLAVE_ENDPOINTS": self.endpoints}
        return subprocess.run(["sh", "-c", line], cwd=self.folder, env=environment, capture_output=True, timeout=120, check=False)

    def refuses(self, line: str, reason: str) -> None:
        with self.subTest(line=line[:100], reason=reason):
            done = self.shell(line)
            self.assertLess(len(done.stderr), 1000)
            self.assertIn(reason, done.stderr.decode())
            self.assertIn(done.returncode, (1, 2, 123))

    def test_a_disk_image(self) -> None:
        self.input.touch()
        os.truncate(self.input, 1024 * MIB)
        for line, limit in ((CONFIG, 1), (SETTINGS, 1), (RENDER, 1), (HOSTS, 16), ("conclave get k --cacert input", 64),
                            ("conclave render nginx-upstreams out --once --copy input", 256),
                            ("conclave render nginx-upstreams input --once", 64)):
            self.refuses(line, f"larger than the limit of {limit} MiB")
        self.assertEqual(self.input.stat().st_size, 1024 * MIB)

    def test_an_input_without_an_end(self) -> None:
        self.input.symlink_to("/dev/zero")
        for line in CONFIG, RENDER, HOSTS, "yes | conclave put k", "conclave txn < input", "conclave user add a --interactive=false < input":
            self.refuses(line, "larger than the limit")
        self.refuses("yes 'mod(k) = 1' | conclave txn", "more than 20000 lines")

    def test_a_small_input_that_would_become_huge(self) -> None:
        for line, text, reason in (
                (SETTINGS, f"CONCLAVE_ENDPOINTS={self.endpoints}\nA=aaaa\n" + "A=$A$A\n" * 40, "its variables become larger"),
                (CONFIG, f"name: &a {'a' * 100_000}\ncors: [{'*a,' * 9000}]", "its aliases make it larger"),
                (CONFIG, "name: " + "[" * 30_000, "nested too deeply"),
                (RENDER, "{{#keys}}" * 30_000 + "{{/keys}}" * 30_000, "nested too deeply"),
                (RENDER, "{{=< >=}}" + "< ^keys>{{/keys}}" * 30_000, "nested too deeply"),
                (RENDER, "{{#keys}}" * 20 + "a" * 100_000 + "{{/keys}}" * 20, "the result is larger"),
                (RENDER, "{{#keys}}" * 20 + "{{#value.no}}{{/value.no}}" * 10_000 + "{{/keys}}" * 20, "million steps"),
                (RENDER, "{{#keys}}" * 20 + " " * 100_000 + "{{^keys}}{{/keys}}\n" + "{{/keys}}" * 20, "million steps"),
                (HOSTS, "," * MIB, "line 1 is longer"),
                (HOSTS, "a\n" * MIB, "more than 200000 lines"),
                ("conclave txn < input", "a" * MIB, "malformed comparison"),
                ("conclave txn < input", "\n" + "a" * MIB, "unknown command"),
                ("conclave txn < input", "\nput" + " a" * MIB, "more than 40 words"),
                ("conclave txn < input", "\nget k --" + "a" * 30 * MIB, "unknown flag --a"),
                ("conclave txn < input", "\n" + "put k v\n" * 199_000, "more than 20000 lines"),
                ("conclave get $(cat input)", "--prefix " * 10_001, "more than 10000 words"),
                ("conclave get $(cat input)", "k " * 100_000, "unexpected argument"),
                (CONFIG, f"? {'k' * 900_000}\n: 1\n", "is no flag of conclaved"),
                (CONFIG, "".join(f"key-{number}: 1\n" for number in range(9000)), "over 200 keys"),
                (RENDER, "a" * 900_000 + "".join(f"{{{{value.{number}}}}}" for number in range(5000)), "exceed 64 MiB"),
                (RENDER, "".join(f"{{{{value.{number}}}}}\n" for number in range(5000)), "over 1000 keys are missing"),
                ("conclave tasks add q < input", "a\n" * 1_000_001, "a list may have 1000000 tasks"),
                (f"conclave tasks add q --payload {'p' * 60_000} < input", "a\n" * 100_000, "limit of 256 MiB"),
                (f"conclave tasks add q --payload {'p' * 60_000} $(cat input)", "a\n" * 100_000, "limit of 256 MiB")):
            self.input.write_text(text)
            self.refuses(line, reason)
        self.assertEqual(self.shell("conclave tasks list").stdout, b"")
        self.assertFalse((self.folder / "out").exists())

    def test_warnings_do_not_grow_with_the_input(self) -> None:
        self.input.write_text("".join(f"{{{{set.{number}}}}}" for number in range(5000)))
        done = self.shell(RENDER)
        self.assertEqual(done.returncode, 0)
        self.assertIn(done.stderr.count(b"\n"), range(10, 30))

    def test_a_template_at_the_limits(self) -> None:
        for depth, size, status in (100, MIB, 0), (101, MIB, 123), (100, MIB + 1, 123):
            self.input.write_text((("{{#set.a}}" * depth + "{{value.a}}" + "{{/set.a}}" * depth) * 2).ljust(size, "x"))
            self.assertEqual(self.shell(RENDER).returncode, status)
            self.assertEqual((self.folder / "out").read_text().rstrip("x"), "vv")
