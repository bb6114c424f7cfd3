"""The program behind `make tour`: what it shows, that its checks can fail, and that it leaves nothing behind."""
import os
import pathlib
import re
import shutil
import signal
import subprocess

from processes import working_in
from rig import BIN, Rig

SOURCE = pathlib.Path(__file__).resolve().parents[3]
# These print what the examples would if their recipes did not work.
BROKEN_EXAMPLES = {
    "lock": "printf 'number %s\\n' 1 2 3",
    "election": """echo "$2 leads: step 1"
if [ "$2" = bob ]; then echo 'bob campaigns' >&2; exit; fi
exec python3 repeat.py 'alice leads: step 2'""",
    "semaphore": """echo "$2 begins"
echo >> begun
until [ "$(wc -l < begun)" -ge 3 ]; do sleep 0.05; done
echo "$2 ends" """,
    "service": "echo registered; exec cat",
    "service_client": "exec python3 repeat.py 'request 1 goes to web-1:8080'",
}
# A shell's loop would leave its `sleep` behind when the tour kills it.
REPEAT = """import sys, time
while True:
    print(sys.argv[1], flush=True)
    time.sleep(0.02)
"""


class Tour(Rig):
    def start_tour(self, program: pathlib.Path = BIN / "tour", **variables: str) -> subprocess.Popen[str]:
        (self.folder / "tmp").mkdir(exist_ok=True)
        tour = self.enterContext(subprocess.Popen(
            [program], cwd=self.folder, env={**os.environ, "TMPDIR": str(self.folder / "tmp"), **variables},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, process_group=0))
        self.addCleanup(tour.kill)
        return tour

    def finish(self, tour: subprocess.Popen[str], status: int) -> str:
        """Returns the rest of the output, once the tour has exited and cleaned up."""
        output = tour.communicate()[0]
        self.assertEqual(tour.returncode, status, output)
        self.assertEqual(working_in(self.folder.resolve()), [])
        self.assertEqual(list((self.folder / "tmp").iterdir()), [])
        return output


class Whole(Tour):
    def test_it_shows_what_the_readme_says_whatever_the_users_settings(self) -> None:
        output = self.finish(self.start_tour(ETCD_CONFIG_FILE="absent.yml", CONCLAVE_CONFIG_FILE="absent.yml"), 0)
        self.assertEqual(output.count("OK: "), 4, output)
        self.assertEqual({path.name for path in self.folder.iterdir()}, {"log", "tmp"})
        self.assertLessEqual(max(map(len, output.splitlines())), 80)

        sources = re.findall(r"\w+\.cc", output)
        self.assertEqual(len(sources), 5)
        for name in sources:
            self.assertTrue((SOURCE / "demos/examples" / name).exists(), name)

        def without_numbers(text: str) -> set[str]:
            return {re.sub(r"\d+", "0", line.strip()) for line in text.splitlines()}
        shown = re.findall(r"```text\n(.*?)```", (SOURCE / "demos/examples/README.md").read_text(encoding="utf-8"), re.S)[0]
        self.assertEqual(without_numbers(shown) - without_numbers(output), {"…"}, output)


class Failures(Tour):
    def test_a_signal_leaves_nothing_behind(self) -> None:
        # A terminal sends Ctrl-C to the whole group.
        for send, number in [(os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM)]:
            with self.subTest(number.name):
                tour = self.start_tour()
                assert tour.stdout is not None
                self.assertTrue(any("holds the lock" in line for line in tour.stdout))
                send(tour.pid, number)
                self.assertNotIn("checks passed", self.finish(tour, 128 + number))

    def test_broken_recipes_do_not_pass(self) -> None:
        shutil.copy(BIN / "tour", self.folder)
        (self.folder / "conclaved").symlink_to(BIN / "conclaved")
        (self.folder / "examples").mkdir()
        (self.folder / "repeat.py").write_text(REPEAT)
        for name, script in BROKEN_EXAMPLES.items():
            (self.folder / "examples" / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.folder / "examples" / name).chmod(0o755)
        output = self.finish(self.start_tour(self.folder / "tour"), 1)
        self.assertRegex(output, "(?s)BROKEN: a number.*BROKEN: alice and bob.*BROKEN: 5 workers ran, at most [3-5].*BROKEN: the client")
        self.assertNotRegex(output, "OK: |checks passed")
