#!/usr/bin/env python3
"""Runs clang-tidy on the given sources and headers: tidy_files.py BUILD_DIRECTORY JOBS FILE...

Most of clang-tidy's time goes into the headers that a source includes. So sources that the build compiles in batches
are checked many at a time, and a header is checked with a source that includes it. If they do not compile together,
since two names collide, each batch is checked by itself. Only findings in the given files count.
"""
import concurrent.futures
import dataclasses
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

from tidy_cache import ROOT, Command, TidyCache

# By itself, clang would read the standard library of Debian's GCC, which is too old.
GCC = pathlib.Path(subprocess.check_output(["g++", "-print-libgcc-file-name"], text=True)).parent
# Version 22 passes over the system's headers, and takes a third of 14's time. The compiler's own warnings are gcc's
# job. The analyzer gives up early on a function with very many paths: its defaults, which `make tidy` has, would take
# several times as long.
TIDY = ["clang-tidy-22", "--quiet", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*"] + [
    f"--extra-arg={word}" for word in
    ["-Wno-error", "-w", f"-I{ROOT}", f"--gcc-install-dir={GCC}",
     "-Xclang", "-analyzer-config", "-Xclang", "mode=shallow,max-nodes=10000",
     # Asio 1.74 does not know that today's clang has the standard's coroutines.
     "-DBOOST_ASIO_HAS_CO_AWAIT", "-DBOOST_ASIO_HAS_STD_COROUTINE"]]
SOURCES_OF_UNIT = 20


def included_by(path: pathlib.Path, build: pathlib.Path) -> list[pathlib.Path]:
    """The files of this tree that `path` names in its #include lines."""
    names = re.findall(r'^#include "([^"]+)"', path.read_text(), re.M)
    places = [folder / name for name in names for folder in (ROOT, build / "include")]
    return [place.resolve() for place in places if place.is_file()]


def reached_from(sources: list[pathlib.Path], build: pathlib.Path) -> set[pathlib.Path]:
    reached = set(sources)
    waiting = list(sources)
    while waiting:
        found = set(included_by(waiting.pop(), build)) - reached
        reached |= found
        waiting += found
    return reached


@dataclasses.dataclass
class Unit:
    """What one run of clang-tidy reads."""
    sources: list[pathlib.Path]
    command: Command | None = None  # None: clang-tidy finds one by the path
    parts: list["Unit"] = dataclasses.field(default_factory=list)


def command_for(source: pathlib.Path, like: Command) -> Command:
    return {"directory": like["directory"], "file": str(source),
            "command": like["command"].replace(like["file"], str(source))}


def joined(parts: list[Unit]) -> Unit:
    if len(parts) == 1:
        return parts[0]
    commands = [part.command for part in parts if part.command]
    flags = dict.fromkeys(flag for each in commands for flag in re.findall(r" -(?:D|I|isystem )\S+", each["command"]))
    return Unit([source for part in parts for source in part.sources],
                commands[0] | {"command": commands[0]["command"] + "".join(flags)}, parts)


def packed(batches: list[Unit]) -> list[Unit]:
    """Joins neighbours. Tests, the product, and tests with planted bugs stay among their own kind."""
    kinds: dict[tuple[bool, bool], list[list[Unit]]] = {}
    for batch in batches:
        is_planted = "/planted/include" in (batch.command or {}).get("command", "")
        packs = kinds.setdefault((ROOT / "tests" in batch.sources[0].parents, is_planted), [[]])
        if sum(len(part.sources) for part in packs[-1]) >= SOURCES_OF_UNIT:
            packs.append([])
        packs[-1].append(batch)
    return [joined(pack) for packs in kinds.values() for pack in packs]


def plan(files: list[pathlib.Path], build: pathlib.Path) -> tuple[list[Unit], list[Command]]:
    """Returns what to run clang-tidy on, and the commands for single files."""
    commands: list[Command] = []
    batches: list[Unit] = []
    programs: list[Unit] = []
    left = [path for path in files if path.suffix == ".cc"]
    for command in json.loads((build / "compile_commands.json").read_text()):
        batch = pathlib.Path(command["file"])
        if batch.parent.name != "Unity":
            commands.append(command)
            continue
        members = included_by(batch, build)
        # clang-tidy takes the flags for a header from the source whose path is nearest.
        commands += [command_for(member, command) for member in members]
        if chosen := [member for member in members if member in left]:
            left = [path for path in left if path not in chosen]
            has_main = any("\nint main(" in path.read_text() for path in chosen)
            (programs if has_main else batches).append(Unit(chosen, command))
    reached = reached_from([path for path in files if path.suffix == ".cc"], build)
    alone = left + [path for path in files if path not in reached]
    return packed(batches) + programs + [Unit([path]) for path in alone], commands


def spellings(path: pathlib.Path, build: pathlib.Path) -> list[str]:
    """A header is also seen through the link to its room."""
    rooms = [link for link in (build / "include/conclave").iterdir() if link.resolve() in path.parents]
    return [str(path)] + [str(link / path.relative_to(link.resolve())) for link in rooms]


def main() -> int:
    build = pathlib.Path(sys.argv[1]).resolve()
    files = [pathlib.Path(name).resolve() for name in sys.argv[3:]]
    only = json.dumps([{"name": name} for path in files for name in spellings(path, build)], ensure_ascii=False)
    units, commands = plan(files, build)
    cache = TidyCache(TIDY, files)

    def passes(unit: Unit) -> bool:
        with tempfile.TemporaryDirectory() as scratch:
            source, known = unit.sources[0], commands
            if unit.command:
                if len(unit.sources) > 1:
                    # By this name the analyzer knows that it is to look into the included sources.
                    source = pathlib.Path(scratch, "UnifiedSource.cc")
                    source.write_text("".join(f'#include "{each}"\n' for each in unit.sources))
                known = [command_for(source, unit.command)]
            mark = cache.mark([command for command in known if command["file"] == str(source)])
            if mark and mark.exists():
                return True
            pathlib.Path(scratch, "compile_commands.json").write_text(json.dumps(known))
            # In a file, since one word of a command line may have only 128 KiB.
            options = pathlib.Path(scratch, "options")
            options.write_text(shlex.quote(f"--line-filter={only}"))
            run = subprocess.run([*TIDY, "-p", scratch, f"@{options}", str(source)],
                                 capture_output=True, text=True, check=False)
        is_clean = run.returncode == 0
        errors = [line for line in run.stdout.splitlines() if "[clang-diagnostic-error]" in line]
        if unit.parts and errors:
            print(f"lint: {len(unit.parts)} batches are checked one by one, after: {errors[0]}", flush=True)
            is_clean = all([passes(part) for part in unit.parts])
        elif not is_clean:
            print(run.stdout + run.stderr, end="", flush=True)
        if is_clean and mark:
            mark.touch()
        return is_clean

    with concurrent.futures.ThreadPoolExecutor(int(sys.argv[2])) as pool:
        passed = list(pool.map(passes, units))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
