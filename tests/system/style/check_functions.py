#!/usr/bin/env python3
"""Checks that functions in C++ and Python have under 70 lines, counted from the signature to the end of the body.

long_functions.txt lists the exceptions. A listed function may not grow, and has to leave the list once it is short enough.
Prints one line a finding and exits 1 if there is any.
"""
import ast
import dataclasses
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tests/system/manual"))
from pages import files_of  # noqa: E402

EXCEPTIONS = "tests/system/style/long_functions.txt"
LINES_MAX = 69
# The samples of a release never change.

# Text whose brackets do not count: comments, raw strings, strings, characters and the preprocessor's lines.
NOT_CODE = re.compile(r"""//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\\w+|\\.|[^'\\\n])'|^\#(?:\\\n|[^\n])*""",
                      re.S | re.M)
# The words before a brace that encloses declarations.
OPENS_SCOPE = re.compile(r"\s*(template\s*<.*>\s*)?((inline\s+)?namespace|class|struct|union|extern)\b[^(]*$", re.S)
ACCESS_LABEL = re.compile(r"\b(public|protected|private):")
# After these words, a brace initializes a member of a constructor's class.
ENDS_IN_MEMBER = re.compile(r"\)\s*(noexcept\s*)?:(?!:)(.*,)?\s*\w+$", re.S)
NAME = re.compile(r"\bTEST\w*\(\s*(\w+),\s*(\w+)\)|((?:\w+::)*(?:operator(?:\(\)|[^\w\s(]+)|~?\w+))\(")


@dataclasses.dataclass(frozen=True)
class Function:
    name: str
    first_line: int
    lines: int


def end_of_brackets(code: str, start: int) -> int:
    """The position after the bracket that closes the one at `start`."""
    depth = 0
    for bracket in re.compile(r"[(){}]").finditer(code, start):
        depth += 1 if bracket[0] in "({" else -1
        if depth == 0:
            return bracket.end()
    raise SyntaxError(f"the bracket in line {line_at(code, start)} is never closed")


def line_at(code: str, position: int) -> int:
    return code.count("\n", 0, position) + 1


def cpp_functions(source: str) -> list[Function]:
    """A lambda or a local class counts as a part of the function around it."""
    code = NOT_CODE.sub(lambda found: "\n" * found[0].count("\n"), source)
    code = ACCESS_LABEL.sub("", code)
    functions = []
    declaration = position = 0
    while mark := re.compile(r"[({};]").search(code, position):
        head = code[declaration:mark.start()]
        if mark[0] in "};" or (mark[0] == "{" and OPENS_SCOPE.match(head)):
            declaration = position = mark.end()
            continue
        position = end_of_brackets(code, mark.start())
        if mark[0] == "(" or ENDS_IN_MEMBER.search(head):
            continue
        # Without parameters, or after a "=", the braces hold data.
        if (names := NAME.search(head)) and not head.rstrip().endswith("="):
            first_line = line_at(code, mark.start() - len(head.lstrip()))
            name = ".".join(filter(None, names.groups()))
            functions.append(Function(name, first_line, line_at(code, position) - first_line + 1))
        declaration = position
    return functions


def python_functions(source: str) -> list[Function]:
    return [Function(node.name, node.lineno, (node.end_lineno or node.lineno) - node.lineno + 1)
            for node in ast.walk(ast.parse(source)) if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]


def judge(functions: dict[str, list[Function]], exceptions: str) -> list[str]:
    """`functions` has the functions of each file, and `exceptions` is the text of the list."""
    rows = [line.split() for line in exceptions.splitlines() if line.strip() and not line.startswith("#")]
    unused = {(path, name): int(lines) for path, name, lines in rows}
    findings = []
    for path, in_file in functions.items():
        for function in in_file:
            if function.lines <= LINES_MAX:
                continue
            allowed = unused.pop((path, function.name), LINES_MAX)
            where = f"{path}:{function.first_line}: {function.name} has {function.lines} lines"
            if function.lines > allowed:
                findings.append(f"{where}, over {allowed}; split it")
            elif function.lines < allowed:
                findings.append(f"{where}; lower its number in {EXCEPTIONS}")
    return findings + [f"{EXCEPTIONS}: {path} has no long function {name}; remove the row" for path, name in unused]


def main() -> int:
    readers = {".h": cpp_functions, ".cc": cpp_functions, ".py": python_functions}
    functions = {}
    findings = []
    for name in files_of(ROOT):
        path = ROOT / name
        if path.suffix in readers:
            try:
                functions[name] = readers[path.suffix](path.read_text(encoding="utf-8"))
            except SyntaxError as error:
                findings.append(f"{name}: {error}")
    findings += judge(functions, (ROOT / EXCEPTIONS).read_text())
    for finding in findings:
        print(finding)
    print(f"checked {sum(map(len, functions.values()))} functions: {len(findings)} findings")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
