"""`setup member` after --force-new-cluster, where servers of 0.9 take part."""
import os
import pathlib

import setup_force_test

FORMER = pathlib.Path(os.environ["CONCLAVE_RELEASES"]) / "0.9/conclaved"


class FormerSurvivor(setup_force_test.ForcedSite):
    program = FORMER

    def test_the_second_member_votes_at_once_and_the_operator_is_warned(self) -> None:
        self.lose_the_majority()
        for count, name in (2, "b"), (3, "c"):
            self.assertEqual("has no majority" in self.replace(name), count == 2)
            self.start_member(name, FORMER)
            self.await_members(voters=count)
        self.await_healthy(3)


class CurrentSurvivor(setup_force_test.ForcedSite):
    def test_a_learner_of_the_former_release_is_promoted_after_a_step_back_and_forth(self) -> None:
        self.lose_the_majority()
        self.replace("b")
        self.serve(program=FORMER)
        self.fence()
        self.start_member("b", FORMER)
        self.until("the start of b", lambda: "unstarted" not in self.admin("member list"))
        self.await_members(voters=1, learners=1)
        self.serve()
        self.await_members(voters=2)
