#!/usr/bin/env python3
"""Compiles each C++ example of the pages and of the public headers by itself.

    compile_cpp.py TREE COMPILER FLAG...

A page's example is compiled as it stands, as if it had been pasted into an empty file.

In a header, an example is an indented block of a comment in which a line ends with a semicolon. It is a fragment, so it
gets the header that it stands in, the declarations of header_examples.h, and those of READERS_OBJECTS that it uses.
"""
import concurrent.futures
import dataclasses
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

from pages import Page, pages_of, report

COMPILERS_AT_ONCE = 2
# A reader who already has one of these objects has included its header.
READERS_OBJECTS = {
    "client": ("Client", "conclave/client/client.h"),
    "session": ("Session", "conclave/session/session.h"),
    "mutex": ("Mutex", "conclave/lock/mutex.h"),
    "lock": ("Result<Lock>", "conclave/lock/mutex.h"),
    "directory": ("Directory", "conclave/registry/directory.h"),
}
INCLUDE = re.compile(r"#include <(.*)>")


@dataclasses.dataclass
class Example:
    place: str
    source: str


def page_examples(pages: list[Page]) -> list[Example]:
    return [Example(f"{page.name}:{block.line}", "\n".join([f'#line {block.line + 1} "{page.name}"', *block.lines, ""]))
            for page in pages for block in page.blocks if block.language == "cpp"]


def public_headers(tree: pathlib.Path) -> Iterator[tuple[str, pathlib.Path]]:
    """Yields the name under which users include each header, and its file."""
    for rooms in sorted([*tree.glob("*/CMakeLists.txt"), *tree.glob("*/*/CMakeLists.txt")]):
        for names in re.findall(r"conclave_room\([^)]*PUBLIC_HEADERS([^)]*)\)", rooms.read_text()):
            for name in re.findall(r"\S+\.h", names):
                yield f"conclave/{rooms.parent.name}/{name}", rooms.parent / name


def fragments_in(text: str) -> Iterator[tuple[int, list[str]]]:
    """Yields the number of each example's first line, and its lines."""
    for block in re.finditer(r"^ *//   .*\n(?:(?: *//\n)? *//   .*\n)*", text, re.MULTILINE):
        lines = [line.lstrip()[5:] for line in block[0].splitlines()]
        if any(line.endswith(";") for line in lines):
            yield text.count("\n", 0, block.start()) + 1, lines


def objects_taken_for_granted(code: list[str]) -> list[str]:
    """The names in READERS_OBJECTS that the code uses, and does not declare."""
    text = re.sub(r'"[^"\n]*"|//.*', "", "\n".join(code))
    return [name for name in READERS_OBJECTS
            if re.search(rf"(?<![\w.>:]){name}\b", text) and not re.search(rf"(?<!return)(?<=[\w>&]) {name}\b", text)]


def header_examples(name: str, text: str) -> Iterator[Example]:
    for first, lines in fragments_in(text):
        code = ["" if INCLUDE.match(line) else line for line in lines]
        objects = objects_taken_for_granted(code)
        is_function = any(re.match(r"boost::asio::awaitable<.*\) \{$", line) for line in code)
        opening, closing = ("", "") if is_function else ("Result<void> example() {", "return {}; }")
        yield Example(f"{name}:{first}", "\n".join([
            f"#include <{name}>",
            *filter(INCLUDE.match, lines),
            *(f"#include <{READERS_OBJECTS[each][1]}>" for each in objects),
            f'#include "{pathlib.Path(__file__).resolve().with_name("header_examples.h")}"',
            # A fragment may leave a variable unused.
            *(f'#pragma GCC diagnostic ignored "-W{each}"' for each in ("unused-variable", "unused-but-set-variable")),
            "namespace header_examples {",
            *(f"extern {READERS_OBJECTS[each][0]}& {each};" for each in objects),
            opening, f'#line {first} "{name}"', *code, closing, "}", ""]))


def findings_in(example: Example, public: set[str], compiler: list[str]) -> list[str]:
    # The build tree also has the headers that an install leaves out.
    if private := [name for name in INCLUDE.findall(example.source) if name.startswith("conclave/") and name not in public]:
        return [f"{example.place}: {name} is not installed" for name in private]
    done = subprocess.run([*compiler, "-fsyntax-only", "-x", "c++", "-"], input=example.source, stderr=subprocess.PIPE,
                          encoding="utf-8")
    return [f"{example.place}: this example does not compile by itself\n{done.stderr}"] if done.returncode else []


def main() -> int:
    tree = pathlib.Path(sys.argv[1])
    headers = dict(public_headers(tree))
    of_pages = page_examples(pages_of(tree))
    of_headers = [example for name, path in headers.items() for example in header_examples(name, path.read_text())]
    findings = [] if of_pages and of_headers else ["the pages or the headers have lost their examples"]
    with concurrent.futures.ThreadPoolExecutor(COMPILERS_AT_ONCE) as pool:
        for found in pool.map(lambda example: findings_in(example, set(headers), sys.argv[2:]), of_pages + of_headers):
            findings += found
    return report(findings, f"compiled {len(of_pages)} examples of pages and {len(of_headers)} of headers")


if __name__ == "__main__":
    sys.exit(main())
