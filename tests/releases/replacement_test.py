"""`setup member` after --force-new-cluster, where servers of the last release take part."""
import os
import pathlib

import setup_force_test

FORMER = pathlib.Path(os.environ["CONCLAVE_LAST_RELEASE"]) / "conclaved"


class CurrentSurvivor(setup_force_test.ForcedSite):
    learner = FORMER

    def test_it_keeps_serving_and_promotes_a_learner_of_the_other_release(self) -> None:
        self.lose_the_majority()
        self.replace("b")
        self.fence()
        self.start_member("b", self.learner)
        self.await_members(voters=2)


class FormerSurvivor(CurrentSurvivor):
    program, learner = FORMER, CurrentSurvivor.program
