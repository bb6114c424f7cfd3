"""The packages refuse an upgrade that skips the last release, and nothing else."""
import pathlib
import subprocess
import unittest

from release_list import VERSIONS

DEBIAN = pathlib.Path(__file__).resolve().parents[3] / "packaging/debian"
PACKAGES = "conclave", "conclaved"
*EARLIER, LAST = VERSIONS


class Upgrade(unittest.TestCase):
    def refusal(self, package: str, *words: str) -> str:
        """An installation that may go on says nothing."""
        done = subprocess.run(["sh", DEBIAN / f"{package}.preinst", *words], text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 1 if done.stderr else 0, done.stderr)
        return done.stderr

    def test_an_earlier_release_stays_and_learns_the_way(self) -> None:
        for package in PACKAGES:
            for version in EARLIER:
                said = self.refusal(package, "upgrade", f"{version}.0-1")
                self.assertIn(f"{package} is not upgraded", said)
                self.assertIn(f"Upgrade every machine to {LAST} first", said)

    def test_the_last_release_and_later_ones_are_upgraded(self) -> None:
        for package in PACKAGES:
            for version in f"{LAST}.0-1", f"{LAST}.1-2", "1.0.0-1":
                self.assertEqual(self.refusal(package, "upgrade", version), "")

    def test_a_package_that_is_absent_or_was_removed_is_installed(self) -> None:
        for package in PACKAGES:
            for words in ("install",), ("install", f"{EARLIER[-1]}.0-1"), ("abort-upgrade", f"{EARLIER[-1]}.0-1"):
                self.assertEqual(self.refusal(package, *words), "")


if __name__ == "__main__":
    unittest.main()
