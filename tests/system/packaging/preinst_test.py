"""The packages refuse an upgrade that skips the last release or would shut other machines out, and nothing else."""
import os
import pathlib
import subprocess
import tempfile
import unittest

from release_list import VERSIONS

DEBIAN = pathlib.Path(__file__).resolve().parents[3] / "packaging/debian"
PACKAGES = "conclave", "conclaved"
*EARLIER, LAST = VERSIONS


class Upgrade(unittest.TestCase):
    def refusal(self, package: str, *words: str, settings: str = "") -> str:
        """An installation that may go on says nothing."""
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "etc/default").mkdir(parents=True)
        (root / "etc/default/conclave").write_text((DEBIAN.parent / "systemd/conclave.default").read_text() + settings)
        done = subprocess.run(["sh", DEBIAN / f"{package}.preinst", *words], text=True, capture_output=True, check=False,
                              env={**os.environ, "DPKG_ROOT": str(root)})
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

    def test_a_port_that_would_close_needs_a_decision(self) -> None:
        for settings in ('CATALOG_OPTIONS="--listen :8500"', "XDS_OPTIONS=--listen=10.0.0.2:18000 --listen-metrics 127.0.0.1:1\r",
                         "FLEETLOCK_OPTIONS=--cert-file a --key-file b \\\n  --listen [::]:3333", "CONSOLE_OPTIONS = '--listen ops:2390'"):
            with self.subTest(settings):
                self.assertIn("add --trust-network to", self.refusal("conclave", "upgrade", "0.11.0-1", settings=settings))
                self.assertEqual(self.refusal("conclave", "upgrade", "0.12.0-1", settings=settings), "")
                for choice, is_refused in ("true", False), ("1", False), ("false", True):
                    said = self.refusal("conclave", "upgrade", "0.11.0-1", settings=f"{settings}\nCONCLAVE_TRUST_NETWORK={choice}")
                    self.assertEqual(bool(said), is_refused)

    def test_one_refusal_names_every_port_that_would_close(self) -> None:
        names = "CATALOG_OPTIONS", "XDS_OPTIONS", "FLEETLOCK_OPTIONS", "CONSOLE_OPTIONS"
        said = self.refusal("conclave", "upgrade", "0.11.0-1", settings="".join(f"{name}=--listen :1\n" for name in names))
        for name in names:
            self.assertIn(f"add --trust-network to {name}", said)

    def test_a_port_that_stays_as_it_is_needs_none(self) -> None:
        for settings in ("CATALOG_OPTIONS=--listen 127.0.0.1:8500", "XDS_OPTIONS=--listen-metrics :18001", "DNS_OPTIONS=--listen :53",
                         "CATALOG_OPTIONS=--listen :8500 --trust-network=false",
                         "#CATALOG_OPTIONS=--listen :8500", "FLEETLOCK_OPTIONS=--listen :3333 --trusted-ca-file ca.pem",
                         "CONSOLE_OPTIONS=--listen :2390 --cert-file a --key-file b", "CONSOLE_OPTIONS=--trust-network --listen :2390"):
            self.assertEqual(self.refusal("conclave", "upgrade", "0.11.0-1", settings=settings), "", settings)

    def test_a_package_that_is_absent_or_was_removed_is_installed(self) -> None:
        for package in PACKAGES:
            for words in ("install",), ("install", f"{EARLIER[-1]}.0-1"), ("abort-upgrade", f"{EARLIER[-1]}.0-1"):
                self.assertEqual(self.refusal(package, *words), "")


if __name__ == "__main__":
    unittest.main()
