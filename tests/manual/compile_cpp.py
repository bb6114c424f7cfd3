#!/usr/bin/env python3
"""Compiles the C++ examples of all pages, as one source.

    compile_cpp.py TREE COMPILER FLAG...

Each example gets a namespace of its own, and the compiler's messages name its page and line.
"""
import pathlib
import subprocess
import sys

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


def main() -> int:
    source = source_of(pages_of(pathlib.Path(sys.argv[1])))
    return subprocess.run([*sys.argv[2:], "-fsyntax-only", "-x", "c++", "-"], input=source.encode()).returncode


if __name__ == "__main__":
    sys.exit(main())
