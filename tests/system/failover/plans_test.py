"""The hooks' decisions, as tables. No server is involved."""
import shlex
import subprocess
import unittest

from server import HOOKS


def call(file: str, *words: object, **facts: object) -> str:
    """The function can start no program, because there is no PATH."""
    lines = "".join(f"{name}={value}\n" for name, value in facts.items() if value is not None)
    return subprocess.run(["/bin/bash", "-euc", '. "$0"; "$@"', HOOKS / file, *map(str, words)], input=lines, env={"PATH": "/none"},
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True).stdout.strip()


class Plans(unittest.TestCase):
    def test_postgresql(self) -> None:
        """The leader has left timeline 1 at 256, and timeline 2 at 4096."""
        first = "# promotion a;1 0/100"
        behind = dict(data="/data", leader="b:1", system=7, leader_system=7, logs_hints="yes", timeline=2, history=first,
                      leader_timeline=3, leader_history=f"{first};# promotion b;2 0/1000", last_start=4000, last_end=4096)
        same = dict(timeline=3, history=behind["leader_history"], last_start=5000, last_end=5100)
        unread = dict(timeline=None, history=None, last_start=None, last_end=None)
        for facts, plan in [
            ({}, "stream$"),
            (same, "stream$"),
            (dict(was_primary="yes"), "stream$"),
            (dict(timeline=1, history="", last_start=200), "stream$"),
            (dict(leader_oldest_wal=9000), "stream$"),
            (dict(is_stalled="yes", leader_oldest_wal=4096, refused_requests=2), "stream$"),
            (unread | dict(is_stalled="yes", leader_oldest_wal=9000, was_primary="yes"), "stream$"),
            (dict(last_start=4096), "rewind 4096$"),
            (dict(timeline=1, history=""), "rewind 256$"),
            (dict(last_start=5000, leader_oldest_wal=4096), "rewind 4096$"),
            (dict(last_start=5000, leader_oldest_wal=4097), "clone .*wal_keep_size"),
            (dict(last_start=5000, logs_hints="no"), "clone .*wal_log_hints"),
            (dict(system=None, rewind_error="x = $(y)"), r"clone x = \$\(y\)$"),
            (dict(is_stalled="yes", leader_oldest_wal=4097), "clone .*wal_keep_size"),
            (dict(is_stalled="yes", refused_requests=3), "clone .*wal_keep_size"),
            (dict(history="# promotion c;1 0/100"), "clone .*never been"),
            (dict(is_restored="yes"), "clone a restored"),
            (dict(leader_history=f"{first};# promotion b restored;# promotion c;2 0/1000"), "clone a restored"),
            (dict(leader_history=f"{first};# promotion b restored;2 0/1000", timeline=1, history=""), "rewind 256$"),
            (dict(timeline=4), "clone .*never been"),
            (dict(leader_history=f"{first};12 0/1000", leader_timeline=13), "clone .*never been"),
            (same | dict(was_primary="yes"), "clone .*never been"),
            (dict(system=None, has_user_data="no"), "clone /data is empty"),
            (dict(system=8, has_user_data="no"), "clone /data is empty"),
            (dict(system=8, has_user_data="yes"), "refuse .*another database"),
            (dict(system=None), "refuse cannot read .*touch /data.conclave/rebuild$"),
            (dict(system=None, wants_rebuild="yes"), "clone .*rebuild"),
            (dict(is_catching_up="yes", wants_rebuild="yes"), "clone .*rebuild"),
            (dict(leader_system="", wants_rebuild="yes"), "refuse"),
            (dict(is_catching_up="yes"), "stream$"),
            (dict(is_catching_up="yes", is_stalled="yes", refused_requests=3), "refuse .*new backup"),
            (dict(is_catching_up="yes", last_start=4096), "refuse .*new backup"),
            (dict(leader_system="", has_user_data="no"), "refuse"),
        ]:
            with self.subTest(facts):
                self.assertRegex(call("postgresql/plan.sh", "plan_following", **behind | facts), "^" + plan)

    def test_redis(self) -> None:
        usual = dict(leader="b:1", leader_role="master", has_keys="yes", history="new", position=500, leader_history="new",
                     leader_position=500, leader_former_history="old", leader_fork=101)
        new = dict(history="other", had_role="no", may_lead="yes", leader_is_unused="yes")
        for facts, plan in [
            ({}, "replicate"),
            (dict(history="old", position=100), "replicate"),
            (dict(history="other", has_keys="no"), "replicate"),
            (dict(position=501), "save"),
            (dict(history="old", position=101), "save"),
            (dict(history="other", position=1), "save"),
            (dict(history="other", has_keys=None), "save"),
            (dict(history=None, leader_history=None), "save"),
            (dict(position="-"), "save"),
            (dict(leader_position="x[$(echo runs >&2)]+999"), "save"),
            (new, "replace"),
            (new | dict(had_role="yes", is_new_election="yes"), "replace"),
            (new | dict(had_role="yes"), "save"),
            (new | dict(had_role="yes", is_new_election="yes", leader_is_unused="no"), "save"),
            (new | dict(leader_is_unused="no"), "keep"),
            (new | dict(leader_is_unused=None), "keep"),
            (new | dict(may_lead=None), "keep"),
            (new | dict(has_keys="no"), "replicate"),
            (new | dict(history="old", position=101), "save"),
            (new | dict(former_history="new"), "save"),
            (dict(leader_role="slave", has_keys="no"), "refuse"),
        ]:
            with self.subTest(facts):
                self.assertEqual(call("redis/plan.sh", "plan_following", **usual | facts).split()[0], plan)

    def test_copies(self) -> None:
        for *settings, is_enough in [
            (1, "off", "", True), (2, "on", "", False), (2, "on", "*", True), (2, "remote_write", "any 1 (a, b)", True),
            (2, "local", "a", False), (2, "off", "a", False), (3, "on", "a, b", False), (3, "on", 'ANY 1 ("2 (x)")', False),
            (3, "on", "FIRST 2(a,b)", True), (3, "on", "2 (a, b)", True), (3, "on", '"15/main"', False),
            (2, "remote_apply", "a", True), (2, "FALSE", "a", False),
        ]:
            with self.subTest(settings):
                self.assertEqual("last-resort" not in call("postgresql/copies.sh", "judge_copies", *settings), is_enough)
        for *counts, warns in [(2, 2, 0, "yes", False), (2, 0, 2, "no", True), (2, 1, 1, "yes", True), (2, 1, 1, "no", False)]:
            with self.subTest(counts):
                self.assertEqual("replica db3," in call("postgresql/copies.sh", "judge_replicas", *counts, "db3"), warns)

    def test_names_of_replicas(self) -> None:
        for names, name, is_named in [
            ("", "a", False), ("*", "a", True), ("b, A", "a", True), ("ANY 1 (b,a)", "a", True), ("ANY 1 (ab)", "a", False),
            ("any 1 (b)", "any", False), ("2 (b, c)", "2", False), ('FIRST 1 ("15/main", "a, b")', "a, b", True),
            ('ANY 1 ("a, b")', "a", False), ('"a""b"', 'a"b', True), ("ANY 1 (b, *)", "a", True),
        ]:
            with self.subTest(names=names, name=name):
                line = f"names_replica {shlex.join([names, name])} && echo True || echo False"
                self.assertEqual(call("postgresql/copies.sh", "eval", line), str(is_named))

    def test_postponed_tests(self) -> None:
        """The monitor asks every 8 s for half an hour, and the inputs change after 1600 s."""
        script = """for ((tested_at = 0; tested_at < 1800; tested_at += 8)); do
            findings= inputs="a $((tested_at / 1600))"
            is_postponed test "$inputs" || { echo "$tested_at"; postpone_failure test "$inputs" "is wrong"; }
            [[ $findings == "5 is wrong"? ]]; done"""
        self.assertEqual(call("postgresql/periodic.sh", "eval", script).split(), "0 8 72 648 1248 1600 1608 1672".split())

    def test_disks(self) -> None:
        for *facts, word in [("ok", 9, 99, ""), ("ok", 29, 99, "warning"), ("ok", 30, 30, "error"), ("ok", 99, 1, "warning"),
                             ("full /data", 0, 99, "warning"), ("failed EIO", 0, 0, "error")]:
            with self.subTest(facts):
                self.assertEqual(call("postgresql/disk.sh", "judge_disks", *facts).partition(" ")[0], word)
