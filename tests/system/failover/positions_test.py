"""The calculations with positions in PostgreSQL's WAL, as tables. No server is involved.

The expected values follow from the format. A page has 0x2000 bytes. Its header takes 0x18 of them, or 0x28 on the first page of a
file. A record is padded to 8 bytes, and continues after the next page's header.
"""
import itertools
import shlex
import unittest

from plans_test import call

MIB = 1 << 20


def calculate(*words: object, shown: str = "") -> str:
    """What the function prints, followed by `shown`; "no" if it fails."""
    line = f'fail() {{ exit 1; }}; ({shlex.join(map(str, words))} && echo "{shown}") || echo no'
    return call("postgresql/positions.sh", "eval", line)


def record(start: int, length: int, manager: str = "Heap", description: str = "INSERT off 2 flags 0x00") -> str:
    """A line of pg_waldump. The first length leaves out the images of pages."""
    return (f"rmgr: {manager:<11} len (rec/tot): {min(length, 54):6}/{length:6}, tx: {735:10}, "
            f"lsn: {start >> 32:X}/{start % (1 << 32):08X}, prev 0/000FFF00, desc: {description}")


def switch(start: int) -> str:
    return record(start, 24, "XLOG", "SWITCH ")


def position_after(usable_bytes: int, segment_size: int) -> int:
    """PostgreSQL reserves WAL in bytes that leave out the headers, and turns those into a position by division."""
    segments, rest = divmod(usable_bytes - 1, segment_size // 8192 * 8168 - 16)
    pages, offset = divmod(rest + 16, 8168)
    return segments * segment_size + pages * 8192 + 24 + offset + 1


class Positions(unittest.TestCase):
    def assert_holds(self, holds: bool, *words: object) -> None:
        self.assertEqual(calculate(*words, shown="yes"), "yes" if holds else "no")

    def assert_bounds(self, line: str, segment_size: int, start: int, end: int) -> None:
        with self.subTest(line, segment_size=segment_size):
            self.assertEqual(calculate("parse_record", line, segment_size, shown="$last_start $last_end"), f"{start} {end}")

    def test_notation(self) -> None:
        for lsn, position in [("0/0", 0), ("0/FFFFFFFF", 2**32 - 1), ("1/0", 2**32), ("1A/28", 0x1A_0000_0028),
                              ("7FFFFFFF/FFFFFFFF", 2**63 - 1)]:
            with self.subTest(lsn):
                self.assertEqual(calculate("bytes_of", lsn), str(position))
                self.assertEqual(calculate("lsn_of", position), lsn)
        for text in ["", "12", "1/", "0/100000000", "0/G", "0/1+1"]:
            with self.subTest(text):
                self.assertEqual(calculate("bytes_of", text), "no")

    def test_names_of_files(self) -> None:
        for size_mib, start, name in [
            (16, 0x100_0000, "0000000000000001"), (16, 0xFF00_0000, "00000000000000FF"), (16, 0x1_0000_0000, "0000000100000000"),
            (1, 0x100_0000, "0000000000000010"), (1, 0x2_FFF0_0000, "0000000200000FFF"), (64, 0x1A_FC00_0000, "0000001A0000003F"),
            (1024, 0x9_C000_0000, "0000000900000003"),
        ]:
            with self.subTest(name, size_mib=size_mib):
                size = size_mib * MIB
                self.assertEqual(calculate("segment_name", start, size), name)
                self.assertEqual(calculate("segment_name", start + size - 1, size), name)
                self.assert_holds(True, "file_begins_at", "0000000B" + name, start, size)
                self.assert_holds(False, "file_begins_at", "0000000B" + name, start - size, size)

    def test_ends_of_records(self) -> None:
        for size_mib, start, length, end in [
            (16, 0x100_0028, 0x40, 0x100_0068),
            (16, 0x100_0028, 0x41, 0x100_0070),
            # A record that fills its page ends before the next header.
            (16, 0x100_1FC0, 0x39, 0x100_2000),
            (16, 0x100_1FC0, 0x40, 0x100_2000),
            (16, 0x100_1FC0, 0x41, 0x100_2020),
            (16, 0x100_1FF8, 8 + 0x1FE8, 0x100_4000),
            (16, 0x100_1FF8, 8 + 0x1FE8 + 1, 0x100_4020),
            # The ends of files.
            (16, 0x1FF_FFC0, 0x40, 0x200_0000),
            (16, 0x1FF_FFC0, 0x41, 0x200_0030),
            (16, 0x1FF_FFC0, 0x40 + 0x1FD8, 0x200_2000),
            (16, 0x1FF_FFC0, 0x40 + 0x1FD8 + 1, 0x200_2020),
            (16, 0xFFFF_FFC0, 0x41, 0x1_0000_0030),
            (64, 0x4FF_FFC0, 0x41, 0x500_0020),
            (16, 0x10F_FFC0, 0x41, 0x110_0020),
            (1, 0x10F_FFC0, 0x41, 0x110_0030),
            (1, 0x10F_FFC0, 0x40 + 0x1FD8 + 127 * 0x1FE8 + 1, 0x120_0030),
            (1024, 0xA_7FFF_FFC0, 0x41, 0xA_8000_0030),
        ]:
            self.assert_bounds(record(start, length), size_mib * MIB, start, end)

    def test_records_end_where_postgresql_reserves_their_space(self) -> None:
        for size, before_end, length in itertools.product([MIB, 16 * MIB, 1024 * MIB], [0, 8, 32, 8168], [26, 8152, 8169, 3 * MIB]):
            used = 4 * (size // 8192 * 8168 - 16) - before_end
            start = position_after(used + 1, size) - 1
            self.assert_bounds(record(start, length), size, start, position_after(used + length + -length % 8, size))

    def test_a_switch_takes_the_rest_of_the_file_in_which_it_ends(self) -> None:
        for size_mib, start, end in [
            (16, 0x100_0060, 0x200_0000), (16, 0x100_1FF8, 0x200_0000), (16, 0x1FF_FFE8, 0x200_0000), (16, 0x1FF_FFF0, 0x300_0000),
            (16, 0xFF00_0060, 0x1_0000_0000), (1, 0x100_0060, 0x110_0000), (1024, 0x1_0000_0060, 0x1_4000_0000),
        ]:
            self.assert_bounds(switch(start), size_mib * MIB, start, end)
            self.assertEqual(calculate("switch_start", switch(start)), str(start))
        self.assertEqual(calculate("switch_start", record(0x100_0060, 24)), "no")

    def test_other_lines_are_no_records(self) -> None:
        for line in ["", "first record is after 0/1000000, at 0/1000028, skipping over 40 bytes", switch(0x100_0060)[:75]]:
            with self.subTest(line):
                self.assert_holds(False, "parse_record", line, 16 * MIB)
                self.assert_holds(False, "switch_start", line)

    def test_positions_that_need_a_look_at_the_wal(self) -> None:
        for size_mib, position, may_be_torn, may_follow_switch in [
            (16, 0x1FF_FFF8, False, False), (16, 0x200_0000, True, True), (16, 0x200_1000, False, True), (16, 0x200_1FF8, False, True),
            (16, 0x200_2000, True, False), (16, 0x210_0060, False, False), (1, 0x210_0060, False, True), (64, 0x500_0000, True, False),
        ]:
            with self.subTest(hex(position), size_mib=size_mib):
                self.assert_holds(may_be_torn, "may_be_torn", position)
                self.assert_holds(may_follow_switch, "may_follow_switch", position, size_mib * MIB)

    def test_servers_that_do_not_answer(self) -> None:
        for state, redo, received, lag in [
            ("shut down", "0/1000", 0, 0), ("in production", "0/1000", 0, 904), ("shutting down", "0/1000", 0, 904),
            ("shut down in recovery", "0/1000", 5000, 904), ("in archive recovery", "0/1000", 5000, 904),
            ("in archive recovery", "0/2018", 5000, 0),
        ]:
            with self.subTest(state, redo=redo):
                self.assertEqual(calculate("derive_position", 5000, state, redo, shown="$position $received $replay_lag"),
                                 f"5000 {received} {lag}")

    def test_the_search_for_a_checkpoint_stays_in_its_file(self) -> None:
        for size_mib, end, start in [
            (16, 0x200_0000, "0/2000000"), (16, 0x200_00A0, "0/2000000"), (16, 0x200_00D0, "0/2000008"), (16, 0x200_2020, "0/2001F58"),
            (16, 0x210_00A0, "0/20FFFD8"), (1, 0x210_00A0, "0/2100000"), (16, 0x1_0000_00A0, "1/0"),
        ]:
            with self.subTest(hex(end), size_mib=size_mib):
                self.assertEqual(calculate("checkpoint_search_start", end, size_mib * MIB), start)

    def test_when_a_switch_counts(self) -> None:
        start = 0x200_0000
        for counted, received, plan in [
            (0, 0, "examine"), (start - 8, start - 8, "examine"), (0, start, "count"), (0, start + 0x60, "count"),
            (start, 0, "keep"), (start + 0x60, start, "keep"), ("", 0, "keep"), ("1x", 0, "keep"),
        ]:
            with self.subTest(counted=counted, received=received):
                self.assertEqual(calculate("plan_switch", start, counted, received), plan)
        for manager, description, has_failed, counts in [
            ("Transaction", "COMMIT", "no", True), ("Transaction", "COMMIT", "yes", True), ("Heap", "INSERT", "no", False),
            ("XLOG", "CHECKPOINT_ONLINE", "no", False), ("XLOG", "CHECKPOINT_SHUTDOWN", "no", True),
            ("XLOG", "CHECKPOINT_SHUTDOWN", "yes", False),
        ]:
            with self.subTest(description, has_failed=has_failed):
                lines = [record(start + 0x28, 50, "Standby", "RUNNING_XACTS"), record(start + 0x60, 114, manager, description)]
                self.assert_holds(counts, "makes_switch_count", "\n".join(lines), has_failed)
