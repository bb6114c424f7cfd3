#!/usr/bin/env python3
"""The manual's checks find what is wrong with a page, and pass what is right."""
import os
import pathlib
import tempfile
import unittest

from check_links import check_pages
from compile_cpp import findings_in, page_examples
from pages import files_of, parse_page
from run_examples import run_page

COMPILER = os.environ.get("CXX", "c++")


def failures_of(*lines: str, patience_s: float = 60.0) -> str:
    text = "\n".join(["<!-- own server -->", "```console", *lines, "```"])
    return "".join(run_page(parse_page("page.md", text), [], patience_s))


def findings_of(text: str) -> list[str]:
    return check_pages([parse_page("README.md", "# A heading\n" + text)], ["README.md", "cli/main.cc"])


class Examples(unittest.TestCase):
    def test_right_ones_pass(self) -> None:
        self.assertEqual(failures_of("$ x='fence 17 of vm:9'", "$ echo $x", "fence 3 … web-3:4711",
                                     "$ false    # exit 1"), "")

    def test_a_wrong_status_fails(self) -> None:
        self.assertIn("page.md:4: exit status 1", failures_of("$ true", "$ false | cat"))
        self.assertIn("exit status 0", failures_of("$ true    # exit 120"))

    def test_wrong_output_fails(self) -> None:
        self.assertIn("not the one that is shown", failures_of("$ echo up", "down"))
        self.assertIn("not the one that is shown", failures_of("$ echo a; echo b", "b", "a"))
        self.assertIn("not the one that is shown", failures_of("$ echo 10.0.0.1:80", "10.0.0.2:80"))

    def test_addresses_keep_their_order(self) -> None:
        hosts = [f"10.0.0.{number}:80" for number in range(1, 10)]
        self.assertEqual(failures_of(*(f"$ echo {host} >> hosts" for host in reversed(hosts)), "$ sort hosts", *hosts), "")

    def test_a_saved_file_is_executable_only_if_the_page_says_so(self) -> None:
        text = "<!-- own server -->\n<!-- file: a.sh -->\n```sh\ntrue\n```\n```console\n$ ./a.sh\n```"
        self.assertIn("exit status 126", "".join(run_page(parse_page("page.md", text), [])))
        self.assertEqual(run_page(parse_page("page.md", "Make it executable.\n" + text), []), [])

    def test_a_failure_in_the_background_fails(self) -> None:
        self.assertIn("page.md:3: exit status 1", failures_of("$ false &", "$ sleep 600"))

    def test_a_command_that_hangs_fails(self) -> None:
        self.assertIn("does not end", failures_of("$ sleep 600", patience_s=0.1))


class CppExamples(unittest.TestCase):
    def test_one_does_not_get_the_includes_of_another(self) -> None:
        page = parse_page("page.md", "```cpp\n#include <cstddef>\nstd::size_t a;\n```\n```cpp\nstd::size_t b;\n```")
        self.assertEqual([len(findings_in(example, set(), [COMPILER])) for example in page_examples([page])], [0, 1])

    def test_a_header_that_is_not_installed_fails(self) -> None:
        [example] = page_examples([parse_page("page.md", "```cpp\n#include <conclave/a.h>\n```")])
        self.assertEqual(findings_in(example, set(), [COMPILER]), ["page.md:1: conclave/a.h is not installed"])


class Pages(unittest.TestCase):
    def test_right_ones_pass(self) -> None:
        self.assertEqual(findings_of("[a](#a-heading) [b](cli) `cli/main.cc` `main.cc`"), [])

    def test_each_fault_is_found(self) -> None:
        for text in ["[a](gone.md)", "[a](README.md#gone)", "`gone.h`", "`cli/gone/`", "```sh\ntrue\n```",
                     "<!-- not run -->\n```sh\ntrue\n```", "<!-- terminal -->\n\ntext", "```text",
                     '[a](gone.md "title")', "[a]: gone.md", '<img src="gone.png">', "~~~sh", "> ```sh",
                     "<!-- file: a.sh -->\n```sh\ntrue\n```\n```console\n$ sh a.sh\n```"]:
            with self.subTest(text):
                self.assertEqual(len(findings_of(text)), 1)

    def test_an_unpacked_archive_has_its_files(self) -> None:
        with tempfile.TemporaryDirectory() as tree:
            for name in ["README.md", "docs/lock.md", "build/results.md"]:
                pathlib.Path(tree, name).parent.mkdir(exist_ok=True)
                pathlib.Path(tree, name).touch()
            self.assertEqual(files_of(pathlib.Path(tree)), ["README.md", "docs/lock.md"])


if __name__ == "__main__":
    unittest.main()
