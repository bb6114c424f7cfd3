#!/usr/bin/env python3
"""Runs a release's own tests, unchanged, on today's programs, hooks and Python package. See README.md.

    tests/releases/own_tests.py BUILD COMMIT [TESTS[/CASES]]

TESTS and CASES are regular expressions, which are searched for in the names of the release's tests and of their cases.
"""
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# The release's tests that drive the product from outside, by their names in ctest. Their twins on etcd are left out.
TESTS = re.compile(r"""
    cli_\w+_conclaved_test | cli_(advice|habits|age|ending|limits|identity|logins|rights|setup|setup_workstation|setup_restore)
  | cli_(namespace|shared_settings|tasks|terminal) | server_(revocation|rollback)
  | elect_(hooks|hooks_faults|contract|failsafe|alone|failover)
  | rollout_(command|units|host|drains|election|groups|machine|outcome|status|plan|two_plans)
  | failover_(plans|postgresql|virtual_ip|hooks_(roles|copies|alone|underconclave|switches|readiness|logins|commands))
  | failover_redis_(election|hooks|alone|demotions|health|readiness)
  | gateways_(catalog|fleetlock|render|selection|serving|debian|agent|revocation) | console_(command|truth)
  | python_(protocol|package|bad_days|settings|applications|monitoring|cache|connection|leaders|runs|tasks)
  | tour_\w+ | manual_(examples|quick_start)""", re.X)
# The other tests in these folders are left out, each on purpose. One that neither pattern names fails the check.
FOLDERS = re.compile(r"/tests/system/(cli|console|failover|gateways|manual|python|server|tour)$")
LEFT_OUT = re.compile(r"""
  # They need etcd, a browser, other versions of the databases, or clients that only the long tests install.
    \w+_etcd | cli_(absence|cluster|command|once|registry|semaphore)_test | moving | console_(faults|pages|scripts|visits)
  | cli_(tasks_faults|terminal_ssh_sudo) | console_silences | python_refusals
  | \w+_newest | failover_(major_version|other_arping|redis_oldest|redis_valkey) | gateways_(agent_clients|conda|envoy)
  | manual_(etcd3gw|go|java|tooz_and_aetcd) | release_mixed_revocation
  # They read or build the release's own sources.
  | conclaved_test | manual_(checks|cpp|links) | python_(install|wheel)
  # They would take the check beyond 20 minutes.
  | cli_setup_interrupted | elect_failover_slow | failover_(handover|partitions|patching|restarts|upgrades|virtualaddress)
  | failover_hooks_(adoption|archive|clocks|debian|effects|machines|monitor|repairs|replay|restarts)
  | failover_hooks_(servicemanager|settings|slots|slowwork|tablespaces|rewinds)
  | failover_redis_(histories|returns|settings) | gateways_(promise|promise_table|silent|silent_long|events|lone_instance)
  | manual_(production|procedures)\w* | python_exclusion""", re.X)
HELPER_PROGRAMS = {"gateways_serving": "xds_peer"}
REASONS = ("corrected result", "wording", "new word", "internals")
# These two scripts print a test's cases, one on a line.
LIST_UNITTESTS = """
import sys, unittest
def cases(test): return [case for part in test for case in cases(part)] if isinstance(test, unittest.TestSuite) else [test.id()]
print(*cases(unittest.defaultTestLoader.loadTestsFromNames(sys.argv[1:])), sep="\\n")"""
LIST_PAGES = """
import pathlib, sys, examples, pages
print(*(page.name for page in pages.pages_of(pathlib.Path(sys.argv[1])) if examples.steps_of(page)), sep="\\n")"""


@dataclasses.dataclass
class Test:
    command: list[str]
    directory: str
    environment: list[str]

    def output_of(self, *words: str) -> str:
        return subprocess.check_output(["env", *self.environment, *words], cwd=self.directory, text=True)

    def cases(self) -> dict[str, list[str]]:
        """Each case with the command that runs it alone."""
        if "unittest" in self.command:
            end = self.command.index("-v") + 1
            names = self.output_of("python3", "-B", "-c", LIST_UNITTESTS, *self.command[end:]).split()
            return {name.partition(".")[2]: [*self.command[:end], name] for name in names}
        if len(self.command) == 1:
            suites = re.findall(r"^(\S+\.).*\n((?:  .*\n)+)", self.output_of(*self.command, "--gtest_list_tests"), re.M)
            names = [suite + line.split()[0] for suite, lines in suites for line in lines.splitlines()]
            return {name: [*self.command, f"--gtest_filter={name}"] for name in names}
        script, tree = self.command[2:4]
        pages = self.output_of(f"PYTHONPATH={os.path.dirname(script)}", "python3", "-B", "-c", LIST_PAGES, tree).split()
        return {page: [*self.command, page] for page in pages}


def link(place: pathlib.Path, target: pathlib.Path) -> None:
    if place.is_symlink():
        place.unlink()
    elif place.exists():
        shutil.rmtree(place)
    place.parent.mkdir(parents=True, exist_ok=True)
    place.symlink_to(target)


def configure(tree: pathlib.Path, *options: str) -> None:
    subprocess.run(["cmake", "--preset", "default", "-B", "build", *options], cwd=tree, stdout=subprocess.DEVNULL, check=True)


def unpack(commit: str, build: pathlib.Path) -> pathlib.Path:
    """Makes the release's tree, in which today's product stands in for the release's."""
    tree = build / "releases" / f"tests-{commit}"
    if not (tree / "build/build.ninja").exists():
        files = subprocess.run(["git", "archive", commit], cwd=ROOT, stdout=subprocess.PIPE, check=False)
        if files.returncode:
            sys.exit(f"own_tests: this clone lacks commit {commit}; get it with git fetch --unshallow")
        tree.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "-x", "-C", tree], input=files.stdout, check=True)
        # With the options of today's build, ccache may have the libraries already.
        cache = build / "CMakeCache.txt"
        werror = re.findall(r"^CONCLAVE_WERROR:.*", cache.read_text(), re.M) if cache.exists() else []
        configure(tree, f"-DCMAKE_PROJECT_INCLUDE={HERE / 'own_tests.cmake'}", *(f"-D{line}" for line in werror))
    for name in "bin/conclave", "bin/conclaved", "peers":
        link(tree / "build" / name, build / name)
    for folder in *tree.glob("hooks/*"), tree / "python/conclave":
        if folder.suffix != ".md":
            link(folder, ROOT / folder.relative_to(tree))
    return tree


def chosen_tests(tree: pathlib.Path, pattern: str) -> list[dict]:
    tests = json.loads(subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=tree / "build"))["tests"]
    for test in tests:
        folder = next(each["value"] for each in test["properties"] if each["name"] == "WORKING_DIRECTORY")
        if FOLDERS.search(folder) and not TESTS.fullmatch(test["name"]) and not LEFT_OUT.fullmatch(test["name"]):
            sys.exit(f"own_tests: add the release's test {test['name']} to TESTS or to LEFT_OUT")
    return [test for test in tests if TESTS.fullmatch(test["name"]) and re.search(pattern, test["name"])]


def build_programs(tree: pathlib.Path, pattern: str) -> None:
    names = [test["name"] for test in chosen_tests(tree, pattern)]
    programs = [name.replace("_conclaved_test", "_test") for name in names if name.endswith("_conclaved_test")]
    programs += [HELPER_PROGRAMS[name] for name in names if name in HELPER_PROGRAMS]
    if programs:
        ninja = ["ninja", "-C", str(tree / "build"), "--quiet", "-j", os.environ.get("JOBS") or str(os.cpu_count()), *programs]
        if subprocess.run(ninja, check=False).returncode:
            print("own_tests: a newer compiler has new warnings, so this builds again, and tolerates them", flush=True)
            configure(tree, "-DCONCLAVE_WERROR=OFF")
            subprocess.run(ninja, check=True)


def find_cases(tree: pathlib.Path, pattern: str) -> dict[str, Test]:
    found = {}
    for entry in chosen_tests(tree, pattern):
        properties = {each["name"]: each["value"] for each in entry["properties"]}
        test = Test(entry["command"], properties["WORKING_DIRECTORY"], properties.get("ENVIRONMENT", []))
        cases = test.cases()
        if not cases:
            sys.exit(f"own_tests: {entry['name']} has no case")
        found |= {f"{entry['name']}/{name}": dataclasses.replace(test, command=command) for name, command in cases.items()}
    return found


def read_expected_failures(text: str, commit: str) -> dict[str, str]:
    """Each case of the release that has to fail, with what its output must contain."""
    failures = {}
    for line in text.splitlines():
        if line.strip() and not line.startswith("#"):
            columns = [column.strip() for column in line.split("|", 3)]
            if len(columns) != 4 or not all(columns) or columns[2] not in REASONS:
                sys.exit(f"own_tests: a row needs commits, a case, a reason ({', '.join(REASONS)}) and a text: {line}")
            if commit in columns[0].split():
                failures[columns[1]] = columns[3]
    return failures


def run(cases: dict[str, Test], failures: dict[str, str], folder: pathlib.Path) -> int:
    """Makes each case a test of ctest. run_tests.py then also fails the run for a skip, or for a process that is left."""
    def quoted(*words: str) -> str:
        return " ".join(f"[==[{word}]==]" for word in words)

    with open(folder / "CTestTestfile.cmake", "w", encoding="utf-8") as file:
        for name, case in cases.items():
            command = ["env", *case.environment, *case.command]
            if name in failures:
                command = [str(HERE / "fails_with.sh"), failures[name], *command]
            print(f"add_test({quoted(name, *command)})", file=file)
            print(f"set_tests_properties({quoted(name)} PROPERTIES TIMEOUT 600 WORKING_DIRECTORY {quoted(case.directory)})", file=file)
    # As in a long part, a missing partner is no reason to skip a case.
    return subprocess.run([ROOT / "scripts/run_tests.py", folder], env=os.environ | {"TEST_PLATFORM": "long"}, check=False).returncode


def main(build: str, release: str, pattern: str = "") -> int:
    commit = subprocess.run(["git", "rev-parse", "--short=8", release], cwd=ROOT, capture_output=True, text=True,
                            check=False).stdout.strip() or release
    failures = read_expected_failures((HERE / "expected_failures.txt").read_text(encoding="utf-8"), commit)
    of_tests, _, of_cases = pattern.partition("/")
    tree = unpack(commit, pathlib.Path(build).resolve())
    build_programs(tree, of_tests)
    cases = find_cases(tree, of_tests)
    if unknown := [name for name in failures if name not in cases and re.search(of_tests, name.partition("/")[0])]:
        sys.exit(f"own_tests: expected_failures.txt names cases that {commit} lacks: {' '.join(unknown)}")
    cases = {name: case for name, case in cases.items() if re.search(of_cases, name.partition("/")[2])}
    print(f"{len(cases)} cases of {commit}, of which {len(cases.keys() & failures)} pass only by failing as listed", flush=True)
    with tempfile.TemporaryDirectory() as folder:
        return run(cases, failures, pathlib.Path(folder))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (3, 4) else __doc__)
