"""What the public headers of a release declared is still declared, so that its users' programs compile."""
import pathlib
import tempfile
import unittest

from declarations import Declaration, breaks, declarations_in, public_headers
from release_list import VERSIONS

HERE = pathlib.Path(__file__).resolve().parent
HEADER = """namespace conclave {
struct Options { int limit = 1; std::function<void(const Error& why)> on_error{}; bool shared = false; };
class Lock {
 public:
  using Done = std::function<void(int status)>;
  Result<void> release(std::chrono::seconds timeout = std::chrono::seconds(5), const Options& options = {1, true});
  bool get(int) const;
  bool get(const std::string& key) const;
 private:
  int helper(int);
};
}
"""


class Declarations(unittest.TestCase):
    def test_today_keeps_what_each_release_declared(self) -> None:
        files = [HERE / version / "declarations.txt" for version in VERSIONS]
        releases = [[Declaration(*line.split("\t")) for line in file.read_text().splitlines()] for file in files]
        self.assertGreaterEqual(len(releases), 3)
        now = declarations_in(public_headers(HERE.parents[1]))
        for file, released in zip(files, releases):
            with self.subTest(release=file.parent.name):
                self.assertGreater(len(released), 500)
                # Where the latest release broke an earlier one, its own programs depend on the change.
                self.assertEqual(breaks(released, now) - breaks(released, releases[-1]), set())

    def breaks_by(self, old: str, new: str) -> str:
        self.assertIn(old, HEADER)
        header = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "lock.h"
        sides = []
        for text in HEADER, HEADER.replace(old, new):
            header.write_text(text)
            sides.append(declarations_in([header]))
        return "\n".join(breaks(*sides))

    def test_each_kind_of_break_is_found(self) -> None:
        for old, new, finding in (
                ("std::chrono::seconds timeout", "Timeout timeout", "release is no longer"),
                ("{1, true})", "{1, true}, int more = 0)", "release is no longer"),
                ("get(int) const", "get(long) const", "get is no longer bool(int) const"),
                (" private:", "Result<void> release(Timeout timeout);\n private:", "release has got its first overload"),
                ("int helper", "int release", "release has got its first overload"),
                ("void(int status)", "void(long status)", "Done is no longer"),
                ("const Error& why", "Error why", "on_error is no longer"),
                ("bool shared", "int weight; bool shared", "fields of conclave::Options")):
            with self.subTest(new):
                self.assertIn(finding, self.breaks_by(old, new))

    def test_harmless_changes_pass(self) -> None:
        for old, new in (("timeout =", "patience ="), ("seconds(5)", "seconds(6)"), ("get(int)", "get(int index)"),
                         ("Error& why", "Error&"), ("helper(int)", "helper(long)"), ("= false;", "= false; int weight = 0;"),
                         ("key) const", "key CONCLAVE_LIFETIME_BOUND) const CONCLAVE_LIFETIME_BOUND"),
                         (" private:", "bool get(double) const;\nvoid async_release(Done done);\n private:")):
            with self.subTest(new):
                self.assertEqual(self.breaks_by(old, new), "")
