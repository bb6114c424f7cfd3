"""An example of the last release's manual may be changed only by a step that the changelog's table has."""
import pathlib
import tempfile
import unittest

from last_manual import HERE, ROOT, read_steps, take_steps

STEP = '[[step]]\npage = "page.md"\nchangelog = "Add `--new`"\nold = "run job"\nnew = "run --new job"\n'
ROW = "| A script runs a job. | An error. | Add `--new`. |"


class Steps(unittest.TestCase):
    def test_the_changelog_has_every_listed_step(self) -> None:
        text = (HERE / "manual_steps.toml").read_text(encoding="utf-8")
        steps = read_steps(text, (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"))
        self.assertEqual(len(steps), text.splitlines().count("[[step]]"))

    def test_only_the_table_of_the_newest_release_counts(self) -> None:
        for changelog in "# Changelog\n## 2\n- Add `--new`.\n", f"# Changelog\n## 2\n## 1\n{ROW}\n":
            self.assertRaisesRegex(ValueError, "has no row", read_steps, STEP, changelog)

    def test_a_step_changes_its_page_and_must_apply(self) -> None:
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (tree / "page.md").write_text("$ run job\n")
        steps = read_steps(STEP, f"# Changelog\n## 2\n{ROW}\n")
        take_steps(steps, tree)
        self.assertEqual((tree / "page.md").read_text(), "$ run --new job\n")
        self.assertRaisesRegex(ValueError, "lacks 'run job'", take_steps, steps, tree)
