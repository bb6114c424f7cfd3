"""Today's hooks for PostgreSQL go on from the notes and settings that the hooks of a release leave."""
import contextlib
import pathlib
import tarfile
import unittest.mock

import hooks_test
from hooks_test import rows
from release_list import repeat_for_later_releases
from server import Server


class HooksOfRelease03(hooks_test.Hooks):
    release = "0.3"

    def released_hooks(self) -> contextlib.AbstractContextManager[object]:
        with tarfile.open(pathlib.Path(__file__).parent / self.release / "hooks.tar.gz") as archive:
            archive.extractall(self.folder)
        return unittest.mock.patch.object(Server, "hooks", self.folder / "hooks/postgresql")

    def test_a_pair_is_handed_over_by_today_s_hooks(self) -> None:
        with self.released_hooks():
            first, second = self.group(2)
        first.sql("INSERT INTO writes VALUES (1)")
        self.succeeds(first, "check", CONCLAVE_ROLE="leader")
        self.succeeds(second, "check", CONCLAVE_ROLE="follower", CONCLAVE_LEADER=first.value)
        self.hand_over(first, second)
        second.sql("INSERT INTO writes VALUES (2)")
        self.follow(first, second)
        self.until("the rows", lambda: rows(first) == ["1", "2"])
        self.assertEqual(first.saved() + second.saved(), [], "no server had to be rewound or cloned again")

    def test_the_note_of_the_election_s_database_still_keeps_another_from_leading(self) -> None:
        server = Server(self, "a")
        with self.released_hooks():
            self.group(1, servers=[server])
        server.power_off()
        server.data.rename(server.folder / "former")
        server.create()
        self.refuses(server, "on-leader", "is not this election's database")


repeat_for_later_releases(HooksOfRelease03)
