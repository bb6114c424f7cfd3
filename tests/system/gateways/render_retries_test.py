"""Checks and reloads of `render` that fail for a while."""
from rig import BIN, Rig

# Those of shells, systemctl, curl, apt, timeout and ssh, and the neighbours of 118.
USUAL_STATUSES = (1, 2, 5, 7, 75, 100, 111, 117, 119, 124, 127, 255)


class Retries(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.start_store(BIN / "conclaved")
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")

    def tries(self, name: str) -> int:
        path = self.folder / f"{name}.tries"
        return path.read_text().count("\n") if path.exists() else 0

    def test_a_failure_is_repeated_without_a_back_off(self) -> None:
        cases = [("--exec", status) for status in USUAL_STATUSES] + [("--check", 118), ("--check-installed", 118)]
        names = [f"out{flag}{status}" for flag, status in cases]
        for name, (flag, status) in zip(names, cases, strict=True):
            self.conclave("render", "nginx-upstreams", name, flag, f"echo >> {name}.tries; exit {status}")
        # With a back-off, the third attempt would come after three minutes.
        for name in names:
            self.until(f"three attempts at {name}", lambda: self.tries(name) >= 3)

    def test_each_run_with_once_tries_the_reload_whatever_its_status(self) -> None:
        for count in 1, 2:
            words = ("render", "nginx-upstreams", "out", "--once", "--exec", "echo >> out.tries; exit 118")
            self.assertEqual((self.conclave(*words).wait(), self.tries("out")), (1, count))
        self.assertEqual(self.recent().count("--exec exited with status 118"), 2)
