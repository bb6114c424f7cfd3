#!/usr/bin/env python3
"""Runs clang-tidy on the given sources and headers: tidy_files.py BUILD_DIRECTORY JOBS FILE...

Most of clang-tidy's time goes into the headers that a source includes. So sources that the build compiles as one batch
are checked as one, too, and a header is checked with a source that includes it. Only findings in the given files count.
"""
import concurrent.futures
import json
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
# Version 22 passes over the system's headers, and takes a third of 14's time. The compiler's own warnings are gcc's
# job, and the analyzer's deep mode would triple the time.
TIDY = ["clang-tidy-22", "--quiet", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*"] + [
    f"--extra-arg={word}" for word in
    ["-Wno-error", "-w", f"-I{ROOT}", "-Xclang", "-analyzer-config", "-Xclang", "mode=shallow",
     # Asio 1.74 does not know that today's clang has the standard's coroutines.
     "-DBOOST_ASIO_HAS_CO_AWAIT", "-DBOOST_ASIO_HAS_STD_COROUTINE"]]

Command = dict[str, str]  # an entry of compile_commands.json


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


def plan(files: list[pathlib.Path], build: pathlib.Path, scratch: pathlib.Path) -> list[pathlib.Path]:
    """Returns the files to run clang-tidy on, and writes their commands to `scratch`."""
    commands: list[Command] = []
    units: list[pathlib.Path] = []
    left = [path for path in files if path.suffix == ".cc"]
    for command in json.loads((build / "compile_commands.json").read_text()):
        batch = pathlib.Path(command["file"])
        if batch.parent.name != "batches":
            commands.append(command)
            continue
        members = included_by(batch, build)
        # clang-tidy takes the flags for a header from the source whose path is nearest.
        commands += [command_for(member, command) for member in members]
        chosen = [member for member in members if member in left]
        left = [path for path in left if path not in chosen]
        if len(chosen) > 1:
            # By this name the analyzer knows that it is to look into the included sources.
            units.append(scratch / f"UnifiedSource_{batch.name}")
            units[-1].write_text("".join(f'#include "{member}"\n' for member in chosen))
            commands.append(command_for(units[-1], command))
        else:
            units += chosen
    (scratch / "compile_commands.json").write_text(json.dumps(commands))
    reached = reached_from([path for path in files if path.suffix == ".cc"], build)
    return units + left + [path for path in files if path not in reached]


def command_for(source: pathlib.Path, like: Command) -> Command:
    return {"directory": like["directory"], "file": str(source),
            "command": like["command"].replace(like["file"], str(source))}


def spellings(path: pathlib.Path, build: pathlib.Path) -> list[str]:
    """A header is also seen through the link to its room."""
    rooms = [link for link in (build / "include/conclave").iterdir() if link.resolve() in path.parents]
    return [str(path)] + [str(link / path.relative_to(link.resolve())) for link in rooms]


def main() -> int:
    build = pathlib.Path(sys.argv[1]).resolve()
    files = [pathlib.Path(name).resolve() for name in sys.argv[3:]]
    only = json.dumps([{"name": name} for path in files for name in spellings(path, build)])
    with tempfile.TemporaryDirectory() as scratch:
        def passes(unit: pathlib.Path) -> bool:
            run = subprocess.run([*TIDY, "-p", scratch, f"--line-filter={only}", str(unit)],
                                 capture_output=True, text=True, check=False)
            if run.returncode != 0:
                print(run.stdout + run.stderr, end="", flush=True)
            return run.returncode == 0

        with concurrent.futures.ThreadPoolExecutor(int(sys.argv[2])) as pool:
            passed = list(pool.map(passes, plan(files, build, pathlib.Path(scratch))))
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
