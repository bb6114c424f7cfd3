"""A release: its programs, its hooks, and its manual, from which the site takes commands and configurations."""
import dataclasses
import functools
import pathlib
import re

from ..support.system_postgresql import VERSION
from ..system.manual.pages import parse_page


class NotInManual(Exception):
    pass


class Manual:
    def __init__(self, folder: pathlib.Path) -> None:
        self.examples = folder.parent / "packaging/systemd/examples"
        self.pages = {path.name: path.read_text().replace("15/main", f"{VERSION}/main")
                      for path in [*sorted(folder.glob("*.md")), *folder.parent.glob("recipes/rollout/CASES.md"),
                                   *folder.parent.glob("hooks/README.md")]}

    def says(self, words: str) -> bool:
        return any(words in " ".join(text.split()) for text in self.pages.values())

    def block(self, page: str, words: str) -> str:
        """The first example that has these words or this mark. Of a terminal's session, it gives only the commands."""
        for block in parse_page(page, self.pages[page]).blocks:
            text = "\n".join(block.lines) + "\n"
            if words in text or words in block.marked("file"):
                if block.language == "console":
                    return "".join(re.findall(r"^\$ (.*\n)", re.sub(r"\\\n *", "", text), re.M))
                return text
        raise NotInManual(f"{page} has no example with {words!r}")

    def command(self, page: str, words: str) -> str:
        """One command of an example, without a closing &."""
        return next(line for line in self.block(page, words).splitlines() if words in line).removesuffix(" &")

    def render_arguments(self, template: str) -> str:
        """The ready settings. Release 0.11 had none, and showed the command."""
        settings = self.examples / f"render-{template}"
        if not settings.exists():
            return self.command("gateways.md", f"conclave render {template}").removeprefix("conclave render ")
        return settings.read_text().replace("\\\n", "").split("ARGUMENTS=")[1].strip()


@dataclasses.dataclass(frozen=True)
class Release:
    programs: pathlib.Path
    source: pathlib.Path
    hooks: pathlib.Path | None = None  # if they are not those of `source`

    @functools.cached_property
    def manual(self) -> Manual:
        return Manual(self.source / "docs")
