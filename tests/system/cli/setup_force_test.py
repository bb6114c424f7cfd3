"""What follows --force-new-cluster on a site that `conclave setup` has made."""
import itertools
import pathlib
import shutil
import time

from rig import BIN
from setup_test import SetupRig


class ForcedSite(SetupRig):
    program = BIN / "conclaved"

    def admin(self, words: str) -> str:
        return self.run_line(f". conclave-ca/admin.env; conclave --command-timeout 60s {words}")

    def fence(self) -> int:
        return int(self.run_line("conclave --command-timeout 60s lock deploy -- printenv CONCLAVE_FENCE", machine="app").split()[-1])

    def stop(self, names: str) -> None:
        for name in names:
            self.members[name].kill()
            self.members[name].wait()

    def serve(self, flags: str = "", program: pathlib.Path | None = None, wrapper: str = "") -> None:
        """Restarts a, and waits until it serves."""
        self.stop("a")
        self.members["a"] = self.start("/bin/sh", "-ac", f". a/etc/default/conclaved; exec {wrapper} {program or self.program} {flags}")
        self.admin("get x")

    def force(self) -> None:
        self.serve("--force-new-cluster")
        self.serve()

    def lose_the_majority(self) -> None:
        self.make_site("abc", program=self.program)
        self.await_healthy(3)
        self.stop("abc")
        self.run_line("rm -r b c")
        self.force()

    def replace(self, name: str, port: int = 0, status: int = 0) -> str:
        return self.run_line(f"conclave setup member {name}=127.0.0.1:{port or self.ports[name]} --replaces {name} --command-timeout 60s", status)

    def await_members(self, voters: int, learners: int = 0) -> None:
        expected = ["false"] * voters + ["true"] * learners
        self.until(f"{voters} voters", lambda: sorted(line.split()[-1] for line in self.admin("member list").splitlines()) == expected)


class Replacing(ForcedSite):
    def test_the_survivor_serves_through_a_mistyped_address_and_a_restart(self) -> None:
        self.lose_the_majority()
        self.assertIn("b is a learner", self.replace("b", self.three_ports()))
        self.fence()
        self.assertIn("b is a learner", self.replace("b"))
        self.assertNotIn("the member", self.replace("b"))
        self.serve()
        self.fence()
        self.await_members(voters=1, learners=1)
        self.members["b"] = self.start_member("b")
        self.await_members(voters=2)
        forced_at_s, joined_at_s = (int((self.folder / name / "var/lib/conclave/data/revision").read_text()) // 10**6 for name in "ab")
        self.assertGreaterEqual(joined_at_s, forced_at_s, "b would take the id of a restore from before the force")
        self.assertNotIn("learner", self.replace("c"))
        self.members["c"] = self.start_member("c")
        self.await_healthy(3)

    def test_the_second_member_has_its_vote_when_it_reports_that_it_is_ready(self) -> None:
        def reports() -> int:
            lines = (self.folder / "log").read_text().splitlines()
            return sum("ready to serve" in line and f":{self.ports['b']}" in line for line in lines)

        self.lose_the_majority()
        self.replace("b")
        earlier = reports()
        self.start_member("b")
        self.until("the report of b", lambda: reports() > earlier)
        self.assertNotIn("true", self.admin("member list"))

    def test_the_survivor_can_be_removed_as_soon_as_the_second_member_has_started(self) -> None:
        self.lose_the_majority()
        self.replace("b")
        self.start_member("b")
        self.until("the start of b", lambda: "unstarted" not in self.admin("member list"))
        self.assertIn("remove the member a", self.run_line("conclave setup remove a --command-timeout 60s"))

    def test_both_are_added_first_beside_another_learner(self) -> None:
        self.lose_the_majority()
        self.admin(f"member add standby --learner --peer-urls https://127.0.0.1:{self.port()}")
        for name in "bc":
            self.replace(name)
        for name in "bc":
            self.start_member(name)
        self.await_members(voters=3, learners=1)


class Fences(ForcedSite):
    def new_id(self) -> str:
        return self.run_line("conclave setup restore backup --root a --dry-run").split()[-1]

    def restore(self) -> None:
        restore_id = self.new_id()
        self.stop("a")
        self.run_line(f"conclave setup restore backup --root a --id {restore_id}")
        self.serve()

    def restore_by_hand(self, flags: str) -> None:
        self.stop("a")
        data = "a/var/lib/conclave/data"
        self.run_line(f"rm -r {data}; conclave snapshot restore backup --data-dir {data} --name a "
                      f"--initial-advertise-peer-urls https://127.0.0.1:{self.ports['a'] + 1} {flags}")
        self.serve()

    def setUp(self) -> None:
        super().setUp()
        self.make_site()
        self.admin("snapshot save backup")

    def expect_rising_fences(self, order: str) -> None:
        fences = [self.fence()]
        for step in order:
            self.restore() if step == "r" else self.force()
            fences.append(self.fence())
        for step, (before, after) in enumerate(itertools.pairwise(fences)):
            self.assertLess(before, after, order[:step + 1])

    def test_they_rise_through_every_order_of_three_restores_and_forces(self) -> None:
        self.expect_rising_fences("rrrfrfffrr")

    def test_they_rise_if_the_clock_is_behind_that_of_the_last_restore(self) -> None:
        self.restore_by_hand(f"--time {int(time.time()) + 100}")
        self.expect_rising_fences("frrffr")

    def test_an_id_from_before_a_force_is_refused_once_the_flag_is_gone(self) -> None:
        early_id = self.new_id()
        self.force()
        self.stop("a")
        self.assertIn("gone on alone", self.run_line(f"conclave setup restore backup --root a --id {early_id}", 1))

    def test_a_start_on_a_full_disk_keeps_the_recorded_revision(self) -> None:
        if not shutil.which("strace"):
            self.skipTest("there is no strace")
        self.force()
        file = self.folder / "a/var/lib/conclave/data/revision"
        recorded = file.read_text()
        self.serve(wrapper=f"strace -D -f -o trace -P {file} -P {file}.new -e inject=write,pwrite64:error=ENOSPC")
        self.until("the failed write", lambda: "ENOSPC" in (self.folder / "trace").read_text())
        self.assertEqual(file.read_text(), recorded)

    def test_a_restore_below_fences_that_are_far_ahead_of_the_clock_is_refused(self) -> None:
        self.restore_by_hand(f"--bump-revision {(int(time.time()) + 10**6) * 10**6}")
        self.expect_rising_fences("f")
        self.assertRegex(self.run_line("conclave setup restore backup --root a --dry-run", 1), "fences may fall.*--force")
