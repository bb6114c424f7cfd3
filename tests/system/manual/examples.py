"""What a page's blocks ask a shell to do, and whether an output is the one that they show. Pure."""
import dataclasses
import re

from pages import Block, Page


@dataclasses.dataclass
class Step:
    line: int
    command: str
    shown: list[str] = dataclasses.field(default_factory=list)
    status: int = 0
    in_background: bool = False
    must_end: bool = False  # in the background only because it has a terminal of its own


def command_step(line: int, text: str) -> Step:
    status = re.search(r"\s# exit (\d+)$", text)
    background = re.fullmatch(r"(.*\s)&\s*(?:#[^\n]*)?", text, re.S)
    return Step(line, background[1] if background else text, status=int(status[1]) if status else 0,
                in_background=bool(background))


def console_steps(block: Block) -> list[Step]:
    steps: list[Step] = []
    lines = enumerate(block.lines, block.line + 1)
    for number, line in lines:
        if line.startswith("$ "):
            text = line[2:]
            while text.endswith("\\"):
                text += "\n" + next(lines, (0, ""))[1]
            steps.append(command_step(number, text))
        elif not steps:
            raise ValueError(f"{number}: output without a command")
        elif line.strip():
            steps[-1].shown.append(line)
    if steps and block.marked("terminal"):
        steps[-1].in_background = steps[-1].must_end = True
    return steps


def quoted(text: str) -> str:
    return "'" + text.replace("'", "'\\''") + "'"


def crontab_steps(block: Block) -> list[Step]:
    """Each job runs once, with cron's shell and no variables but those of the crontab."""
    steps = []
    variables = 'HOME="$HOME" PATH=/usr/bin:/bin CONCLAVE_ENDPOINTS="$CONCLAVE_ENDPOINTS"'
    for number, line in enumerate(block.lines, block.line + 1):
        if re.match(r"\w+=", line):
            variables += " " + quoted(line)
        elif job := re.fullmatch(r"(?:@\w+|(?:[\w*,/-]+\s+){4}[\w*,/-]+)\s+(.*)", line):
            if re.search(r"(?<!\\)%", job[1]):
                raise ValueError(f"{number}: cron ends a command at a %")
            steps.append(Step(number, f"env -i {variables} sh -c " + quoted(job[1].replace("\\%", "%"))))
        elif line.strip() and not line.startswith("#"):
            raise ValueError(f"{number}: no line of a crontab")
    return steps


def steps_of(page: Page) -> list[Step]:
    steps = []
    mode = "755" if any(re.search(r"\b[Mm]ake [^.]*executable", line) for _, line in page.prose) else "644"
    for block in page.blocks_to_run():
        steps += [command_step(block.line, text) for text in block.marked("before")]
        for name in block.marked("file"):
            text = quoted("\n".join(block.lines) + "\n")
            steps.append(Step(block.line, f"printf %s {text} | install -D -m {mode} /dev/stdin {name}"))
        if block.language == "console":
            steps += console_steps(block)
        elif block.language == "crontab":
            steps += crontab_steps(block)
    return steps


def pattern_of(shown: str) -> str:
    kinds = {r"\d+\.\d+\.\d+\.\d+:\d+": None, r"\bweb-\d+:\d+": r"\S+:\d+", r"\d+": r"\d+", "…": ".*", r"\s+": r"\s+"}
    pieces = re.split("(" + "|".join(kinds) + ")", shown.strip())
    return "".join(next((wild for kind, wild in kinds.items() if re.fullmatch(kind, piece)), None) or re.escape(piece)
                   for piece in pieces)


def has_printed(shown: list[str], output: str) -> bool:
    """Whether the output has the shown lines, in their order. Other lines may stand between them."""
    printed = iter(output.splitlines())
    return all(any(re.fullmatch(pattern_of(line), each.strip()) for each in printed) for line in shown)
