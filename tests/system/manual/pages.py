"""Reads the Markdown pages of a tree: prose, fenced blocks, and the marks above these."""
import dataclasses
import pathlib
import re
import subprocess

MARK = re.compile(r"<!-- (not run|file|before|terminal|own server)(?:: (.+))? -->")
UNREAD_FENCE = re.compile(r"\s*(~~~|>[>\s]*```)")
MARKS_WITH_TEXT = {"not run", "file", "before"}
CHECKED_LANGUAGES = {"console", "crontab", "cpp", "text", "mermaid"}


@dataclasses.dataclass
class Block:
    line: int  # of the opening fence
    language: str
    marks: list[tuple[str, str]]
    lines: list[str] = dataclasses.field(default_factory=list)

    def marked(self, name: str) -> list[str]:
        return [text for mark, text in self.marks if mark == name]


@dataclasses.dataclass
class Page:
    name: str  # relative to the tree
    prose: list[tuple[int, str]] = dataclasses.field(default_factory=list)
    blocks: list[Block] = dataclasses.field(default_factory=list)
    faults: list[str] = dataclasses.field(default_factory=list)

    def blocks_to_run(self) -> list[Block]:
        return [block for block in self.blocks if not block.marked("not run")]


def parse_page(name: str, text: str) -> Page:
    page = Page(name)
    marks: list[tuple[str, str]] = []
    block: Block | None = None
    indent = ""
    for number, line in enumerate(text.splitlines(), 1):
        fence = re.fullmatch(r"(\s*)```(\S*)\s*", line)
        if block and fence:
            block = None
        elif block:
            block.lines.append(line.removeprefix(indent))
        elif fence:
            indent = fence[1]
            block = Block(number, fence[2], marks)
            marks = []
            page.blocks.append(block)
            if block.language not in CHECKED_LANGUAGES and not (block.marked("not run") or block.marked("file")):
                page.faults.append(f"{name}:{number}: this example is neither run nor marked with a reason")
        elif mark := MARK.fullmatch(line.strip()):
            if bool(mark[2]) != (mark[1] in MARKS_WITH_TEXT):
                page.faults.append(f"{name}:{number}: malformed mark")
            marks.append((mark[1], mark[2] or ""))
        else:
            if marks:
                page.faults.append(f"{name}:{number}: a mark stands directly above its fence")
                marks = []
            if UNREAD_FENCE.match(line):
                page.faults.append(f"{name}:{number}: an example stands between lines of three backticks")
            page.prose.append((number, line))
    if block:
        page.faults.append(f"{name}:{block.line}: this fence is not closed")
    return page


def files_of(tree: pathlib.Path) -> list[str]:
    """All files that are in the repository, or would be after `git add`."""
    if not (tree / ".git").exists():
        # An unpacked archive. Git would fail, or answer for a repository around it.
        tops = [top for top in tree.iterdir() if not top.name.startswith(("build", ".cache"))]
        return sorted(str(path.relative_to(tree)) for top in tops for path in [top, *top.rglob("*")]
                      if path.is_file() and path.parent.name != "__pycache__")
    listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                            cwd=tree, capture_output=True, check=True, text=True).stdout
    return sorted({name for name in listed.split("\0") if (tree / name).is_file()})


def pages_of(tree: pathlib.Path) -> list[Page]:
    return [parse_page(name, (tree / name).read_text(encoding="utf-8"))
            for name in files_of(tree) if name.endswith(".md")]


def report(findings: list[str], summary: str) -> int:
    for finding in findings:
        print(finding)
    print(f"{summary}: {len(findings)} findings")
    return 1 if findings else 0
