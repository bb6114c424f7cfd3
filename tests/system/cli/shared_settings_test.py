"""Participants that differ in a setting which they should share are told so, and `status` shows it."""
from elect_test import A, B, C, Candidates


class Jobs(Candidates):
    def start_job(self, every: str, *flags: str) -> str:
        done = self.ask("once", "backup", "--every", every, "--label", "backup", *flags, "--", "touch", every)
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)
        return done.stderr

    def test_a_second_schedule_that_is_skipped(self) -> None:
        self.assertEqual(self.start_job("1h") + self.start_job("60m"), "")
        self.assertNotIn("two schedules", self.output("status"))
        text = r"has two schedules: --every 1d on \S+ did not run because of a run with --every 1h"
        self.assertRegex(self.start_job("24h"), text)
        self.assertFalse((self.folder / "24h").exists())
        self.assertEqual(self.start_job("24h", "--quiet") + self.start_job("1h"), "")
        self.assertRegex(self.output("status"), text)
        self.do("once", "backup", "--retire")
        self.assertEqual(self.output("get", "--prefix", "+once/"), "")

    def test_a_fallback_may_have_a_command_of_its_own(self) -> None:
        self.start_job("1h")
        for flags, status in ((), 1), (("--quiet",), 0):
            self.assertEqual(self.ask("once", "backup", "--every", "1d", *flags, "--", "false").returncode, status)

    def test_the_notice_outlasts_other_runs(self) -> None:
        self.start_job("1s")
        self.assertIn("two schedules", self.start_job("1h"))
        (self.folder / "1s").unlink()
        self.until("a second run", lambda: not self.start_job("1s") and (self.folder / "1s").exists())
        self.assertIn("two schedules", self.output("status"))


class Elections(Candidates):
    def warns(self, text: str) -> None:
        self.until(text, lambda: f"warning: this candidate has {text};" in (self.folder / "log").read_text())

    def test_max_lag_and_copies(self) -> None:
        position = "--priority-from", "echo 1"
        self.ttl = 2
        self.stand(A, *position, "--max-lag", 5)
        self.sees(f"{A} lead")
        other = self.stand(B, *position, "--max-lag", 9)
        self.warns("--max-lag 9, but the leader has --max-lag 5")
        self.assertIn(f"{B} has --max-lag 9, but the leader has --max-lag 5", self.ask("status").stdout)
        other.terminate()
        other.wait()
        self.stand(B, *position, "--max-lag", 5)
        self.assertNotIn("different flags", self.ask("status").stdout)
        self.stand(C, *position, "--copies", 2, "--on-detach", "true")
        self.warns("--copies 2, but the leader has no --copies; no --max-lag, but the leader has --max-lag 5")

    def test_failsafe_and_its_ttl(self) -> None:
        self.stand(A, "--failsafe", f"127.0.0.1:{self.port()}")
        self.sees(f"{A} lead")
        self.ttl = 20
        self.stand(B, "--failsafe", f"127.0.0.1:{self.port()}")
        self.warns("--ttl 20s, but the leader has --ttl 10s")
        self.until("a notice, and no problem", lambda: self.ask("status").returncode == 0)
        self.assertIn(f"{B} has --ttl 20s, but the leader has --ttl 10s", self.output("status"))
        self.stand(C)
        self.warns("no --failsafe, but the leader has --failsafe")
        self.assertEqual(self.recent().count("this candidate has"), 2)
