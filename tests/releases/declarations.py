#!/usr/bin/env python3
"""The declarations in the public headers of a source tree. See README.md.

    tests/releases/declarations.py SOURCE > declarations.txt

A line has a kind, a qualified name and a type, separated by tabs. Comments, bodies, default values, marks of
lifetimes and the names of parameters are left out, so they may change.
"""
import collections
import json
import pathlib
import re
import subprocess
import sys
import tempfile
from typing import NamedTuple

# A parameter that ends in one of these words has no name.
TYPE_WORDS = {"bool", "char", "short", "int", "long", "unsigned", "float", "double", "auto", "const"}
TYPE_WITH_PARENTHESES = re.compile(r"std::function<([^()]*)(\([^()]*\))>|decltype\((?:[^()]|\([^()]*\))*\)")
COMMENT_OR_MARK = re.compile(r"(?<!\S)//.*|\bCONCLAVE_LIFETIME_BOUND\b")


class Declaration(NamedTuple):
    kind: str  # function, field, alias, or private for a function that only counts as an overload of a public one
    name: str
    type: str


def public_headers(source: pathlib.Path) -> list[pathlib.Path]:
    headers = []
    for lists in sorted([*source.glob("*/CMakeLists.txt"), *source.glob("*/*/CMakeLists.txt")]):
        for names in re.findall(r"PUBLIC_HEADERS((?:\s+[\w/]+\.h)+)", lists.read_text()):
            headers += [lists.parent / name for name in names.split()]
    return headers


def parameter_type(parameter: str) -> str:
    words = re.findall(r"\w+|::|\S", parameter)
    is_named = (len(words) > 1 and words[-1].isidentifier() and words[-1] not in TYPE_WORDS and words[-2] != "::"
                and words[:-1] != ["const"])
    return spelled(" ".join(words[:-1] if is_named else words))


def spelled(text: str) -> str:
    return re.sub(r" (?!\w)|(?<!\w) ", "", text.removeprefix("typename:"))


def function_type(result: str, signature: str) -> str:
    parameters, depth, in_default = [""], 0, False
    for at, letter in enumerate(signature[1:], 1):
        depth += (letter in "(<{[") - (letter in ")>}]")
        if depth < 0:
            break
        if depth == 0 and letter in ",=":
            in_default = letter == "="
            parameters += [] if in_default else [""]
        elif not in_default:
            parameters[-1] += letter
    return f"{spelled(result)}({', '.join(map(parameter_type, parameters))}){signature[at + 1:]}"


def tags_in(headers: list[pathlib.Path]) -> list[dict[str, str]]:
    """ctags overlooks some declarations that have std::function or decltype, so it gets plain names for those types."""
    types: list[str] = []

    def hide(found: re.Match[str]) -> str:
        text, result, parameters = (" ".join(part.split()) for part in (found[0], *found.groups("")))
        types.append(f"std::function<{function_type(result, parameters)}>" if parameters else text)
        return f"Hidden{len(types) - 1}_"

    with tempfile.TemporaryDirectory() as folder:
        copies = [pathlib.Path(folder, f"{number}.h") for number in range(len(headers))]
        for header, copy in zip(headers, copies):
            copy.write_text(TYPE_WITH_PARENTHESES.sub(hide, re.sub(COMMENT_OR_MARK, "", header.read_text())))
        lines = subprocess.run(["ctags-universal", "--options=NONE", "--output-format=json", "--language-force=C++",
                                "--kinds-C++=cfmpst", "--fields=+Saz", "--sort=no", "-f", "-", *copies],
                               capture_output=True, text=True, check=True).stdout
    shown = re.sub(r"Hidden(\d+)_", lambda found: types[int(found[1])], lines)
    return [json.loads(line) for line in shown.splitlines()]


def declarations_in(headers: list[pathlib.Path]) -> list[Declaration]:
    declarations, hidden = [], set()
    for tag in tags_in(headers):
        scope = tag.get("scope", "")
        name = f"{scope}::{tag['name']}"
        is_hidden = (tag.get("access", "public") != "public" or scope in hidden or re.search(r"detail\b|__anon", name)
                     or tag.get("scopeKind") == "function")
        if is_hidden and tag["kind"] in ("class", "struct"):
            hidden.add(name)
        elif tag["kind"] in ("function", "prototype"):
            kind = "private" if is_hidden else "function"
            declarations.append(Declaration(kind, name, function_type(tag.get("typeref", ""), tag["signature"])))
        elif tag["kind"] in ("member", "typedef") and not is_hidden:
            kind = "field" if tag["kind"] == "member" else "alias"
            declarations.append(Declaration(kind, name, spelled(tag.get("typeref", ""))))
    public = {each.name for each in declarations if each.kind != "private"}
    return [each for each in dict.fromkeys(declarations) if each.name in public]


def breaks(released: list[Declaration], now: list[Declaration]) -> set[str]:
    """The changes that can keep a program of the release from compiling, or change what it means."""
    found = set()
    present = set(now)
    forms_before, forms_now = (collections.Counter(each.name for each in side) for side in (released, now))
    for each in released:
        if each.kind != "private" and each not in present:
            found.add(f"{each.name} is no longer {each.type}")
        if each.kind == "function" and forms_before[each.name] == 1 < forms_now[each.name]:
            found.add(f"{each.name} has got its first overload")
    fields_now = fields_by_struct(now)
    for struct, fields in fields_by_struct(released).items():
        if fields_now[struct][:len(fields)] != fields:
            found.add(f"the first {len(fields)} fields of {struct} have changed their order")
    return found


def fields_by_struct(declarations: list[Declaration]) -> dict[str, list[str]]:
    fields = collections.defaultdict(list)
    for each in declarations:
        if each.kind == "field":
            fields[each.name.rpartition("::")[0]].append(each.name)
    return fields


if __name__ == "__main__":
    for each in declarations_in(public_headers(pathlib.Path(sys.argv[1]))):
        print(*each, sep="\t")
