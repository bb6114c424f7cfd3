#!/usr/bin/env python3
"""Compiles the C++ examples of all pages and of all public headers, as one source.

    compile_cpp.py TREE COMPILER FLAG...

Each example gets a namespace of its own, and the compiler's messages name its file and line. In a header, an example is
an indented block of a comment in which a line ends with a semicolon. It may use the names of header_examples.h.
"""
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

from pages import Page, pages_of


def source_of(pages: list[Page]) -> str:
    includes: list[str] = []
    bodies: list[str] = []
    examples = [(page, block) for page in pages for block in page.blocks_to_run() if block.language == "cpp"]
    if not examples:
        return "#error the manual has lost its C++ examples\n"
    for count, (page, block) in enumerate(examples):
        bodies += [f"namespace example_{count} {{", f'#line {block.line + 1} "{page.name}"']
        for number, line in enumerate(block.lines, block.line + 1):
            is_include = line.startswith("#include")
            includes += [f'#line {number} "{page.name}"', line] if is_include else []
            bodies.append("" if is_include else line)
        bodies.append("}")
    return "\n".join(includes + bodies) + "\n"


def public_headers(tree: pathlib.Path) -> Iterator[tuple[str, pathlib.Path]]:
    """Yields the name under which users include each header, and its file."""
    for rooms in sorted([*tree.glob("*/CMakeLists.txt"), *tree.glob("*/*/CMakeLists.txt")]):
        for names in re.findall(r"conclave_room\([^)]*PUBLIC_HEADERS([^)]*)\)", rooms.read_text()):
            for name in re.findall(r"\S+\.h", names):
                yield f"conclave/{rooms.parent.name}/{name}", rooms.parent / name


def examples_in(header: pathlib.Path) -> Iterator[tuple[int, list[str]]]:
    """Yields the number of each example's first line, and its lines."""
    text = header.read_text()
    for block in re.finditer(r"^ *//   .*\n(?:(?: *//\n)? *//   .*\n)*", text, re.MULTILINE):
        lines = [line.lstrip()[5:] for line in block[0].splitlines()]
        if any(line.endswith(";") for line in lines):
            yield text.count("\n", 0, block.start()) + 1, lines


def source_of_headers(tree: pathlib.Path) -> str:
    headers = list(public_headers(tree))
    examples = [(path, *example) for _, path in headers for example in examples_in(path)]
    if not examples:
        return "#error the headers have lost their examples\n"
    includes = [f"#include <{name}>" for name, _ in headers]
    includes.append(f'#include "{pathlib.Path(__file__).resolve().with_name("header_examples.h")}"')
    # An example is a fragment: it may leave a variable unused, or hide one of header_examples.h.
    bodies = [f'#pragma GCC diagnostic ignored "-W{name}"' for name in ("unused-variable", "unused-but-set-variable", "shadow")]
    for count, (path, first, lines) in enumerate(examples):
        includes += [line for line in lines if line.startswith("#include")]
        code = ["" if line.startswith("#include") else line for line in lines]
        is_function = any(re.match(r"boost::asio::awaitable<.*\) \{$", line) for line in code)
        opening, closing = ("", "") if is_function else ("Result<void> example() {", "return {}; }")
        bodies += [f"namespace header_examples::example_{count} {{ {opening}", f'#line {first} "{path}"', *code, closing, "}"]
    return "\n".join(includes + bodies) + "\n"


def main() -> int:
    tree = pathlib.Path(sys.argv[1])
    source = source_of(pages_of(tree)) + source_of_headers(tree)
    return subprocess.run([*sys.argv[2:], "-fsyntax-only", "-x", "c++", "-"], input=source.encode()).returncode


if __name__ == "__main__":
    sys.exit(main())
