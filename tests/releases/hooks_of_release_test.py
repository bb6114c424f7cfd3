"""Today's hooks for PostgreSQL and Redis go on from the notes and settings that the hooks of a release leave."""
import contextlib
import pathlib
import tarfile
import unittest.mock

import hooks_test
import redis_rig
from hooks_test import rows
from release_list import repeat_for_later_releases
from server import Server


def unpack_hooks(release: str, folder: pathlib.Path) -> pathlib.Path:
    with tarfile.open(pathlib.Path(__file__).parent / release / "hooks.tar.gz") as archive:
        archive.extractall(folder)
    return folder / "hooks"


class HooksOfRelease03(hooks_test.Hooks):
    release = "0.3"

    def released_hooks(self) -> contextlib.AbstractContextManager[object]:
        return unittest.mock.patch.object(Server, "hooks", unpack_hooks(self.release, self.folder) / "postgresql")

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


class RedisHooksOfRelease011(redis_rig.RedisRig):
    release = "0.11"

    def released_hooks(self) -> contextlib.AbstractContextManager[object]:
        return unittest.mock.patch.object(redis_rig, "HOOKS", unpack_hooks(self.release, self.folder) / "redis")

    def test_the_note_of_a_role_lets_a_former_master_save_its_data_and_follow(self) -> None:
        with self.released_hooks():
            former, leader = self.former_master(), self.former_master()
        self.ask(former, "set", "k", "precious")
        self.ask(leader, "set", "k", "new")
        [copy] = self.follow(former, leader)
        self.assertEqual(self.ask(self.redis(dump=copy), "get", "k"), "precious")

    def test_the_note_of_foreign_data_keeps_them_and_ranks_them_last(self) -> None:
        foreign = self.redis()
        self.ask(foreign, "set", "k", "precious")
        with self.released_hooks():
            leader = self.former_master()
            self.ask(leader, "set", "k", "new")
            self.assertEqual(self.hook("on-follower", foreign, leader=leader), 1)
        self.assertEqual(self.position(foreign), 0)
        self.assertEqual(self.hook("on-follower", foreign, leader=leader), 1)
        self.assertIn("has other data than", self.reported)
        self.assertEqual(self.ask(foreign, "get", "k"), "precious")


repeat_for_later_releases(HooksOfRelease03)
repeat_for_later_releases(RedisHooksOfRelease011)
