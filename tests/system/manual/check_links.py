#!/usr/bin/env python3
"""Checks the links, anchors, source paths and marks of all pages.

    check_links.py TREE
"""
import collections
import pathlib
import posixpath
import re
import sys

from pages import Page, files_of, pages_of, report

LINK = re.compile(r"""\]\(([^)\s]+)(?:\s+["'][^)]*)?\)""")
# A link's definition on a line of its own, and one in HTML.
OTHER_LINKS = [re.compile(r"^\[[^]^]+\]: +(\S+)"), re.compile(r'<\w[^>]* (?:href|src)="([^"]+)"')]
SOURCE_FILE = re.compile(r"`([\w/]+\.(?:h|cc|proto|cmake|py|md))`")
# The steps of an upgrade name the files of their time, and a generated page is no source file.
HISTORY = {"CHANGELOG.md", "docs/upgrading-to-0.11.md"}
GENERATED = {"results.md"}


def anchors_of(page: Page) -> set[str]:
    """The anchors that GitHub makes of the headings."""
    seen: collections.Counter[str] = collections.Counter()
    anchors = set()
    for _, line in page.prose:
        if heading := re.match(r"#+ (.*)", line):
            anchor = re.sub(r"[^\w\- ]", "", LINK.sub("", heading[1]).lower()).replace(" ", "-")
            anchors.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
            seen[anchor] += 1
    return anchors


def links_of(page: Page) -> list[tuple[int, str, str]]:
    """Line, file and anchor of each link within the tree."""
    links = []
    for number, line in page.prose:
        text = re.sub(r"`[^`]*`", "", line)
        for link in (link for form in [LINK, *OTHER_LINKS] for link in form.findall(text)):
            if "://" not in link:
                path, _, anchor = link.partition("#")
                target = posixpath.join(posixpath.dirname(page.name), path) if path else page.name
                links.append((number, posixpath.normpath(target), anchor))
    return links


def check_links(pages: list[Page], paths: set[str]) -> list[str]:
    anchors = {page.name: anchors_of(page) for page in pages}
    findings = []
    for page in pages:
        for number, target, anchor in links_of(page):
            if target not in paths:
                findings.append(f"{page.name}:{number}: there is no {target}")
            elif anchor and anchor not in anchors.get(target, ()):
                findings.append(f"{page.name}:{number}: {target} has no heading #{anchor}")
    return findings


def check_named_paths(pages: list[Page], paths: set[str]) -> list[str]:
    """A source file may be named by the end of its path; a path from the top must be whole."""
    endings = {path.split("/", depth)[-1] for path in paths for depth in range(path.count("/") + 1)}
    top_folders = "|".join(re.escape(path) for path in {path.split("/")[0] for path in paths if "/" in path})
    from_the_top = re.compile(rf"`((?:{top_folders})/[\w./]*)`")
    findings = []
    for page in pages:
        for number, line in page.prose if page.name not in HISTORY else []:
            missing = {name for name in SOURCE_FILE.findall(line) if name not in endings | GENERATED}
            missing |= {name for name in from_the_top.findall(line) if name.rstrip("/") not in paths}
            findings += [f"{page.name}:{number}: there is no {name}" for name in sorted(missing)]
    return findings


def check_saved_files(pages: list[Page]) -> list[str]:
    """A reader does not see the marks, so a page that uses a saved file must say what to call it."""
    findings = []
    for page in pages:
        commands = [line for block in page.blocks if block.language == "console" for line in block.lines]
        for block in page.blocks:
            told = block.lines + [line for _, line in page.prose]
            findings += [f"{page.name}:{block.line}: only the mark says that this block is {name}"
                         for name in map(posixpath.basename, block.marked("file"))
                         if any(name in line for line in commands) and not any(name in line for line in told)]
    return findings


def check_reach(pages: list[Page]) -> list[str]:
    """Each page of the manual is at most two links from the README."""
    linked = {page.name: {target for _, target, _ in links_of(page)} for page in pages}
    first = linked.get("README.md", set())
    near = first.union(*(linked.get(name, set()) for name in first))
    return [f"{page.name}: more than two links from the README"
            for page in pages if page.name.startswith("docs/") and page.name not in near]


def check_pages(pages: list[Page], files: list[str]) -> list[str]:
    paths = set(files) | {str(folder) for name in files for folder in pathlib.PurePosixPath(name).parents}
    faults = [fault for page in pages for fault in page.faults]
    return faults + check_links(pages, paths) + check_named_paths(pages, paths) + check_saved_files(pages) + check_reach(pages)


def main() -> int:
    tree = pathlib.Path(sys.argv[1])
    pages = pages_of(tree)
    return report(check_pages(pages, files_of(tree)), f"checked {len(pages)} pages")


if __name__ == "__main__":
    sys.exit(main())
