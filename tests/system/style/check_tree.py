#!/usr/bin/env python3
"""Holds the tree against what ARCHITECTURE.md promises of it.

Includes run one way: a room may include only itself and the rooms its CMakeLists.txt names in DEPENDS (and
what those may include), and the top-level folders stand in floors. tools/cli/ only parses and prints. Nothing decides
by an error's text. One function writes the commands that messages advise. Lines stay short. The project speaks of itself alone.
The roots of Conclave's keys are spelled in one table. Comments name files that exist. No hook times a wait by the wall clock.
Documents name the version that CMakeLists.txt has. Each release in the changelog says what to do when you upgrade.
Prints one line a finding and exits 1 if there is any.
"""
import itertools
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tests/system/manual"))
from pages import files_of  # noqa: E402

# The folders from the ground up. One may include those before it, and no other.
FLOORS = ["common", "client", "kvcore", "recipes", "tools/inspect", "tools/runner", "tools/bridges", "tools/console", "tools/setup", "tools/cli",
          "packaging", "bench"]
# CMakeLists.txt lists the rooms of the core first.
FIRST_ROOM_BEYOND_CORE = "failover"
COLUMNS_MAX = 100
# Stubs of the wire come from api's second target; test programs and demos may use whatever they test.
GRPC_ROOMS = {"kvcore/listener", "kvcore/transport", "kvcore/conclaved", "client", "tools/bridges/xds"}

# The folders of tools/cli/ that all verbs share. Each of the others has a group of verbs.
SHARED_BY_VERBS = {"args", "format", "turns", "verbs"}
# What belongs below tools/cli/. Without a pause, a loop can hardly retry anything.
NOT_IN_CLI = {
    "a thread": r"std::(j?thread|async|condition_variable)|pthread_create",
    "a poll": r"::(p?poll|p?select|epoll_p?wait)\(|<poll\.h>",
    "a fork": r"\b(v?fork|posix_spawnp?|popen)\(|::system\(|GuardedCommand::prepare",
    "a pause, as of a retry loop": r"\b(sleep_for|sleep_until|u?sleep|nanosleep)\(|\bBackoff\b",
}

# Reading an error's message, which is for people and may change.
DECIDES_BY_MESSAGE = r'\b(message|what\(\))(\.(r?find|starts_with|ends_with|contains)\(| [!=]= ("|(\w+::)*k[A-Z]))|\bjudge_text\('
# The client turns the server's texts into reasons. The proxy passes those texts on, and asks the client what they mean.
# The benchmark is a client of its own.
# A Store that a user wrote for release 0.1 sets no reasons, so has_reason() falls back on etcd's text.
MAY_READ_MESSAGES = ("client/", "kvcore/proxy/", "bench/", "recipes/machine/actions.h")

# A comment, a character, or a string with the strings that continue it.
CPP_TOKEN = r"""//.*|'(?:\\.|[^'\\])'|(?:"(?:\\.|[^"\\\n])*"\s*)+"""
# What stands before a help text.
BEFORE_HELP = r"(\.(help|summary|details|example)|k\w+Details(\[\])?) =\s*$"
# No namespace changes what these verbs do, so a message may spell them out.
CLUSTER_WIDE_VERBS = {"alarm", "auth", "compaction", "completion", "defrag", "endpoint", "member", "move-leader", "role", "setup",
                      "snapshot", "user", "version"}
# These messages speak of a verb, or of its usage, and have no command to paste.
NOT_ADVICE = (
    r"conclave [a-z ]+ --help", r"conclave (catalog|xds) (serves|does not serve|is read-only)",
    r"conclave (semaphore|rollout run) (needs|was started)", r"too few arguments: conclave", r"only for the COMMAND of: conclave",
    r"for N holders at once, use conclave", r"conclave status with the same user", r"needs a current conclave", r"`conclave status`",
    r"^conclave elect\\n$", r"conclave COMMAND -h")

WALL_CLOCK_IN_BASH = r"\b(?:SECONDS|EPOCHSECONDS|EPOCHREALTIME)\b|\bdate .*%s|%\(%s\)T"

ROOTS_TABLE = "recipes/session/key_roots.h"
KEY_ROOT = r"(?<![\w)\]])\+[a-z]+/"
# A comment may name a file by the end of its path. A script's name without a folder is a user's, as in an example.
FILE_IN_COMMENT = r"(?<![\w/.<-])(?:[\w/]+\.(?:h|cc|proto|cmake|md)|\w+/[\w/]+\.(?:py|sh))\b"

# The rooms of the map; demos may use whatever they show.
ROOM_FOLDERS = list(dict.fromkeys(
    folder for rooms in re.findall(r"conclave_add_rooms\(([^)]*)\)", (ROOT / "CMakeLists.txt").read_text())
    for folder in rooms.split() if not folder.startswith("demos/")))


# The released target `election` links both the plain election and failover.
FOLDER_OF_TARGET = {"plain_election": "election", "election": "failover"}


def permissions():
    """Room name -> names it may include, itself and indirect ones among them."""
    direct = {}
    for folder in ROOM_FOLDERS:
        lists = ROOT / folder / "CMakeLists.txt"
        room = pathlib.Path(folder).name
        if not lists.exists():
            continue
        named = set()
        for depends in re.findall(r"DEPENDS\s+([a-z_ \n]+?)(?=\s+[A-Z]{4,}|\))", lists.read_text()):
            named |= set(depends.split())
        for links in re.findall(r"LINKS\s+([^)]*)\)", lists.read_text()):
            named |= set(re.findall(r"conclave_(\w+)", links))
        direct[room] = {FOLDER_OF_TARGET.get(name, name) for name in named}
    allowed = {}
    for room in direct:
        seen, waiting = {room}, [room]
        while waiting:
            for other in direct.get(waiting.pop(), ()):
                if other not in seen:
                    seen.add(other)
                    waiting.append(other)
        allowed[room] = seen
    return allowed


def check_includes(findings):
    allowed = permissions()
    for folder in ROOM_FOLDERS:
        room = pathlib.Path(folder).name
        for path in sorted((ROOT / folder).rglob("*")):
            if path.suffix not in {".h", ".cc"}:
                continue
            for number, line in enumerate(path.read_text().splitlines(), 1):
                where = f"{path.relative_to(ROOT)}:{number}"
                found = re.match(r'#include ["<]conclave/([a-z_]+)/', line)
                if found and found[1] not in allowed.get(room, {room}):
                    findings.append(f"{where}: room {room} may not include room {found[1]}")
                if line.startswith('#include "../'):
                    findings.append(f"{where}: name the header by its room, as conclave/ROOM/FILE")
                if re.match(r"#include <grpc", line) and folder not in GRPC_ROOMS:
                    findings.append(f"{where}: room {room} may not include gRPC")


def check_floors(findings):
    """Whatever a room's CMakeLists.txt permits, no arrow runs back up."""
    floor_of = {pathlib.Path(folder).name: re.match(r"(tools/)?\w+", folder)[0] for folder in ROOM_FOLDERS}
    unknown = set(floor_of.values()) - set(FLOORS)
    findings += [f"{floor}: FLOORS in {pathlib.Path(__file__).name} lacks it" for floor in sorted(unknown)]
    for room, others in permissions().items():
        for other in sorted(others & set(floor_of)):
            own, theirs = floor_of[room], floor_of[other]
            if not {own, theirs} & unknown and FLOORS.index(theirs) > FLOORS.index(own):
                findings.append(f"room {room} in {own}/ depends on room {other} in {theirs}/, a floor above it")


def check_core(findings: list[str]) -> None:
    """The core depends on nothing that is built on it."""
    rooms = [pathlib.Path(folder).name for folder in ROOM_FOLDERS]
    core = set(itertools.takewhile(lambda room: room != FIRST_ROOM_BEYOND_CORE, rooms))
    for room, others in sorted(permissions().items()):
        if room in core:
            findings += [f"room {room} of the core depends on room {other}" for other in sorted(others & set(rooms) - core)]


def check_command(findings: list[str]) -> None:
    """A verb parses its flags, calls a function below tools/cli/, and prints the result."""
    for path in sorted((ROOT / "tools/cli").rglob("*")):
        if path.suffix not in {".h", ".cc"}:
            continue
        loops: list[int] = []  # the indentation of each loop around the line
        for number, line in enumerate(path.read_text().splitlines(), 1):
            where = f"{path.relative_to(ROOT)}:{number}"
            found = re.match(r'#include "conclave/cli/(\w+)/', line)
            if found and found[1] not in SHARED_BY_VERBS | {path.parent.name}:
                findings.append(f"{where}: tools/cli/{found[1]} has other verbs; move what both need to tools/cli/verbs")
            code = re.sub(r'"(\\.|[^"\\])*"|//.*', "", line)
            findings += [f"{where}: {what} belongs below tools/cli/" for what, pattern in NOT_IN_CLI.items()
                         if re.search(pattern, code)]
            if code.strip():
                indentation = len(code) - len(code.lstrip())
                loops = [outer for outer in loops if outer < indentation]
                if re.match(r"\s*(for \([^:]*;|while \(|do \{)", code):
                    loops.append(indentation)
            if loops and "is_transient(" in code:
                findings.append(f"{where}: a retry loop belongs below tools/cli/")


def check_errors(findings: list[str]) -> None:
    """Errors are told apart by their code and reason."""
    for folder in ROOM_FOLDERS:
        for path in sorted((ROOT / folder).rglob("*")):
            name = str(path.relative_to(ROOT))
            if path.suffix not in {".h", ".cc"} or name.startswith(MAY_READ_MESSAGES):
                continue
            for number, line in enumerate(path.read_text().splitlines(), 1):
                if re.search(DECIDES_BY_MESSAGE, line.split("//")[0]):
                    findings.append(f"{name}:{number}: decide by Error::reason, not by the text of a message")


def check_advice(findings: list[str]) -> None:
    """A command that a message spells out would lack the namespace, and act on the keys of another site."""
    verbs = set(re.findall(r"^### ([a-z-]+)", (ROOT / "docs/commands.md").read_text(), re.M)) - CLUSTER_WIDE_VERBS
    for folder in ROOM_FOLDERS:
        for path in sorted((ROOT / folder).rglob("*")):
            if path.suffix not in {".h", ".cc"} or folder == "bench":
                continue
            source = path.read_text()
            for token in re.finditer(CPP_TOKEN, source):
                text = re.sub(r'"\s+"', "", token[0].strip())[1:-1]
                has_command = verbs & set(re.findall(r"\bconclave ([a-z-]+)", text)) or re.search(r"[a-z:] conclave ($|\{\})", text)
                if token[0][0] != '"' or not has_command:
                    continue
                before = source[:token.start()]
                # The examples in a help text are indented.
                is_help = re.search(BEFORE_HELP, before[-100:]) or text.startswith("  conclave ")
                if not is_help and not any(re.search(pattern, text) for pattern in NOT_ADVICE):
                    findings.append(f"{path.relative_to(ROOT)}:{len(before.splitlines())}: build the command with advised_command()")


def check_key_roots(findings: list[str], files: list[pathlib.Path]) -> None:
    """A root that the table lacks is unknown to the mirror and the console."""
    table = (ROOT / ROOTS_TABLE).read_text()
    manual = (ROOT / "docs/other-languages.md").read_text()
    roots = re.findall(rf'(\w+) = "({KEY_ROOT})"', table)
    if not roots:
        findings.append(f"{ROOTS_TABLE}: no root is written in the form that this check knows")
    for constant, root in roots:
        if not re.search(rf"\.prefix = {constant}\b", table):
            findings.append(f"{ROOTS_TABLE}: kAll lacks {constant}")
        if not re.search(rf"^\|.*`{re.escape(root)}", manual, re.M):
            findings.append(f"docs/other-languages.md: its table lacks the root {root}")
    product = tuple(f"{folder}/" for folder in [*ROOM_FOLDERS, "hooks", "python"])
    for path in files:
        name = str(path.relative_to(ROOT))
        if not name.startswith(product) or name == ROOTS_TABLE or path.suffix not in {".h", ".cc", ".js", ".py", ".sh", ""}:
            continue
        for number, line in enumerate(path.read_text().splitlines(), 1):
            # Comments and the examples in a flag's help are for people.
            code = re.sub(r'(^|\s)(//|#) .*|such as [^"]*', "", line)
            findings += [f"{name}:{number}: take the root {root} from {ROOTS_TABLE}" for root in re.findall(KEY_ROOT, code)]


def check_hook_clocks(findings: list[str], files: list[pathlib.Path]) -> None:
    """A step of the wall clock would cut a hook's wait short, or stretch it."""
    for path in files:
        if path.is_relative_to(ROOT / "hooks") and path.suffix != ".md":
            for number, line in enumerate(path.read_text().splitlines(), 1):
                findings += [f"{path.relative_to(ROOT)}:{number}: {clock} follows the wall clock; use read_clock"
                             for clock in re.findall(WALL_CLOCK_IN_BASH, line)]


def check_named_files(findings: list[str], files: list[pathlib.Path]) -> None:
    """The files that comments name exist."""
    paths = [path.relative_to(ROOT) for path in files]
    endings = {"/".join(path.parts[depth:]) for path in paths for depth in range(len(path.parts))}
    for path in paths:
        # The samples of a release name the files of their time.
        if path.suffix not in {".h", ".cc", ".proto"}:
            continue
        for number, line in enumerate((ROOT / path).read_text().splitlines(), 1):
            findings += [f"{path}:{number}: there is no {name}" for name in re.findall(FILE_IN_COMMENT, line.partition("//")[2])
                         if name.removeprefix("conclave/") not in endings]


def check_sizes(findings, files):
    for path in files:
        if path.suffix not in {".h", ".cc", ".py", ".sh"}:
            continue
        lines = path.read_text().splitlines()
        for number, line in enumerate(lines, 1):
            if path.suffix in {".h", ".cc"} and re.match(r"\s*//.*[.:)] - [A-Z]", line):
                findings.append(f"{path.relative_to(ROOT)}:{number}: items of a list that run together")
            if path.suffix in {".h", ".cc"} and len(line) > COLUMNS_MAX and "http" not in line:
                findings.append(f"{path.relative_to(ROOT)}:{number}: {len(line)} columns, over {COLUMNS_MAX}")


def check_words(findings, files):
    unfinished = re.compile(r"\b(TO" + "DO|FIX" + r"ME|XX" + r"X)\b")
    for path in files:
        if path.suffix not in {".h", ".cc", ".py", ".sh", ".md", ".proto"} or path.name == "LICENSE":
            continue
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if unfinished.search(line):
                findings.append(f"{path.relative_to(ROOT)}:{number}: unfinished work is not marked, it is done")


def check_version(findings, files):
    """CMakeLists.txt has the version; what users copy from a document has to follow."""
    version = re.search(r"^project\(conclave VERSION (\d+\.\d+)\.\d+", (ROOT / "CMakeLists.txt").read_text(), re.M)
    changelog = re.search(r"^## (\d+\.\d+)\.\d+", (ROOT / "CHANGELOG.md").read_text(), re.M)
    package = re.search(r'^__version__ = "(\d+\.\d+)\.\d+"', (ROOT / "python/conclave/__init__.py").read_text(), re.M)
    copies = [("CHANGELOG.md", changelog[1]), ("python/conclave/__init__.py", package[1])]
    for path in files:
        if path.suffix in {".md", ".txt", ".cmake"}:
            found = re.findall(r"find_package\(Conclave (\d+\.\d+) REQUIRED", path.read_text())
            copies += [(path.relative_to(ROOT), each) for each in found]
    for path, copy in copies:
        if copy != version[1]:
            findings.append(f"{path}: names version {copy}, but CMakeLists.txt has {version[1]}")


def check_upgrade_steps(findings: list[str]) -> None:
    heading = "What to do when you upgrade"
    for major, minor, text in re.findall(r"^## (\d+)\.(\d+)(.*?)(?=^## |\Z)", (ROOT / "CHANGELOG.md").read_text(), re.M | re.S):
        steps = re.findall(rf"^### {heading}\n(.*?)(?=^### |\Z)", text, re.M | re.S)
        if (int(major), int(minor)) >= (0, 2) and not "".join(steps).strip():
            findings.append(f'CHANGELOG.md: {major}.{minor} lacks "{heading}"; see CONTRIBUTING.md')


def main():
    files = [ROOT / name for name in files_of(ROOT)]
    findings = []
    check_includes(findings)
    check_floors(findings)
    check_core(findings)
    check_command(findings)
    check_errors(findings)
    check_advice(findings)
    check_key_roots(findings, files)
    check_hook_clocks(findings, files)
    check_named_files(findings, files)
    check_sizes(findings, files)
    check_words(findings, files)
    check_version(findings, files)
    check_upgrade_steps(findings)
    for finding in findings:
        print(finding)
    print(f"checked {len(files)} files: {len(findings)} findings")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
