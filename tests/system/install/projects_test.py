"""Projects that are built by themselves, against an install."""
import contextlib
import os
import pathlib
import select
import shutil
import signal
import socket
import subprocess
import sys
import threading

from rig import BIN, Process, Rig

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = HERE.parents[2]


class Project(Rig):
    def build(self, project: pathlib.Path) -> pathlib.Path:
        """The folder has the same name in each run, so that ccache can help."""
        work = BIN.parent / "tests/system/install" / f"work-{project.name}"
        shutil.rmtree(work, ignore_errors=True)
        shutil.copytree(project, work)
        environment = os.environ | {"CMAKE_CXX_COMPILER_LAUNCHER": shutil.which("ccache") or "", "CCACHE_BASEDIR": str(work)}
        for words in [["--install", BIN.parent, "--prefix", work / "prefix"],
                      ["-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={work}/prefix"], ["--build", "build", "-j", "1"]]:
            status = subprocess.call(["cmake", *words], cwd=work, env=environment, stdout=self.log, stderr=self.log)
            self.assertEqual(status, 0, self.recent())
        self.start_store(work / "prefix/bin/conclaved")
        return work / "build"

    def lines_of(self, *commands: list[object]) -> list[str]:
        """Runs the commands at once. Returns what they have printed, in the order in which they did."""
        path = self.folder / "lines"
        path.unlink(missing_ok=True)
        with open(path, "ab") as output:
            processes = [subprocess.Popen(words, stdout=output, stderr=self.log) for words in commands]
        self.assertEqual([process.wait() for process in processes], [0] * len(commands), self.recent())
        return path.read_text().splitlines()


class OlderCompiler(Rig):
    def test_each_way_to_the_library_names_the_cause(self) -> None:
        def output_of_failure(*words: object) -> str:
            self.log.truncate(0)
            self.assertNotEqual(self.start(shutil.which("env"), *words).wait(), 0)
            return " ".join((self.folder / "log").read_text().split())
        prefix = self.folder / "prefix"
        subprocess.run(["cmake", "--install", BIN.parent, "--prefix", prefix, "--component", "library"], stdout=self.log, check=True)
        # A machine need not have a second compiler, so this header makes the standard library claim an earlier release.
        (self.folder / "older.h").write_text("#include <version>\n#undef _GLIBCXX_RELEASE\n#define _GLIBCXX_RELEASE 15\n")
        older = f"-include {self.folder}/older.h"
        self.assertRegex(output_of_failure(f"CXXFLAGS={older}", "cmake", "-S", HERE / "embedder", "-B", "build", "-G", "Ninja",
                                           f"-DCMAKE_PREFIX_PATH={prefix}"), "Reason given by package: Conclave needs GCC 16")
        (self.folder / "app.cc").write_text("#include <conclave/lock/mutex.h>\n")
        self.assertIn("Conclave needs GCC 16", output_of_failure("c++", "-std=c++20", *older.split(), f"-I{prefix}/include", "-E", "app.cc",
                                                                 "-o", "/dev/null"))


class LosingRelay(threading.Thread):
    """Leads to a store. It drops the answers from the first request that contains `word`, until cut() ends that connection."""

    def __init__(self, store: str, word: bytes) -> None:
        super().__init__()
        self.store = ("127.0.0.1", int(store.split(":")[1]))
        self.word = word
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.muted: socket.socket | None = None
        self.ends = threading.Event()
        self.start()

    def run(self) -> None:
        other_end: dict[socket.socket, socket.socket] = {}
        while not self.ends.is_set():
            for source in select.select([self.listener, *other_end], [], [], 0.05)[0][:1]:
                if source is self.listener:
                    client, server = source.accept()[0], socket.create_connection(self.store)
                    other_end |= {client: server, server: client}
                    continue
                data = b""
                with contextlib.suppress(OSError):
                    data = source.recv(65536)
                    if self.muted is None and self.word in data:
                        self.muted = other_end[source]
                    if source is not self.muted:
                        other_end[source].sendall(data)
                if not data:
                    other_end.pop(other_end[source]).close()
                    other_end.pop(source).close()
        for each in [self.listener, *other_end]:
            each.close()

    def cut(self) -> None:
        assert self.muted is not None
        self.muted.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.ends.set()
        self.join()


class Examples(Project):
    def test_each_does_what_it_says(self) -> None:
        built = self.build(SOURCE / "demos/examples")
        with self.subTest("lock"):
            self.assertEqual(self.lines_of(*[[built / "lock", self.endpoints]] * 5), [f"number {n}" for n in range(1, 6)])
        with self.subTest("election"):
            lines = self.lines_of(*[[built / "election", self.endpoints, name] for name in "ab"])
            self.assertIn("".join(line[0] for line in lines), ["aaabbb", "bbbaaa"])
        with self.subTest("a program that only campaigns has no failover in it"):
            symbols = subprocess.check_output(["nm", "--demangle", built / "election"], text=True)
            self.assertIn("conclave::Election::Election(", symbols)
            self.assertNotRegex(symbols, r"conclave::election::(Candidate|HandOver|decide)")
        with self.subTest("semaphore"):
            lines = self.lines_of(*[[built / "semaphore", self.endpoints, name] for name in "abcd"])
            at_work = [sum(1 if line.endswith("begins") else -1 for line in lines[:end + 1]) for end in range(len(lines))]
            self.assertEqual((len(lines), at_work[-1]), (8, 0))
            self.assertLessEqual(max(at_work), 2)
        with self.subTest("checkpoint"):
            for steps in [1, 2, 3], [4, 5], [1, 2, 3]:
                self.assertEqual(self.lines_of([built / "checkpoint", self.endpoints]), [f"step {n}" for n in steps])
        with self.subTest("leader_state"):
            self.follower_finds_each_ready_leader(built / "leader_state")
        with self.subTest("tasks"):
            lines = self.lines_of(*[[built / "tasks", self.endpoints]] * 2)
            self.assertEqual((len(lines), len(set(lines))), (30, 30))
        with self.subTest("registry"):
            addresses = ["127.0.0.1:81", "127.0.0.1:82"]
            services = [self.enterContext(subprocess.Popen([built / "service", self.endpoints, address], text=True,
                                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE)) for address in addresses]
            for service in services:
                self.assertIn("is registered", service.stdout.readline())

            def picked() -> list[str]:
                return sorted(line.split()[-1] for line in self.lines_of([built / "service_client", self.endpoints]))
            self.assertEqual(picked(), sorted(addresses * 2))
            services[0].communicate("\n")
            self.assertEqual((services[0].returncode, picked()), (0, addresses[1:] * 4))
        self.barrier = built / "barrier"
        for check in [self.barrier_passes_groups_of_three, self.barrier_does_not_count_the_dead,
                      self.barrier_stays_open_for_the_slow, self.barrier_survives_lost_answers]:
            with self.subTest(check.__name__):
                check()

    def follower_finds_each_ready_leader(self, program: pathlib.Path) -> None:
        first = self.start(program, self.endpoints, "a")
        self.assertEqual(self.lines_of([program, self.endpoints]), ["a"])
        self.start(program, self.endpoints, "b")
        first.kill()
        self.until("the next leader", lambda: self.lines_of([program, self.endpoints]) == ["b"])

    def until_barrier_has(self, *states: str) -> None:
        self.until(f"the barrier has {states}",
                   lambda: sorted(self.output("get", "--prefix", "barrier/", "--print-value-only").split()) == sorted(states))

    def arrive(self, *states: str, endpoint: str = "") -> Process:
        """Starts a participant, and waits until the barrier has these states, if there are any."""
        process = self.start(self.barrier, endpoint or self.endpoints)
        if states:
            self.until_barrier_has(*states)
        return process

    def assert_pass(self, *processes: Process) -> None:
        self.assertEqual([process.wait(60) for process in processes], [0] * len(processes), self.recent())

    def barrier_passes_groups_of_three(self) -> None:
        crowd = [self.arrive() for _ in range(7)]
        self.until("two groups pass", lambda: sum(process.poll() is not None for process in crowd) >= 6)
        self.until_barrier_has("waiting")
        self.assertEqual([process.poll() for process in crowd].count(None), 1)
        self.assert_pass(self.arrive(), self.arrive(), *crowd)
        self.until_barrier_has()

    def barrier_does_not_count_the_dead(self) -> None:
        dead, first = self.arrive("waiting"), self.arrive("waiting", "waiting")
        dead.kill()
        self.until_barrier_has("waiting")
        second = self.arrive("waiting", "waiting")
        self.assertEqual([first.poll(), second.poll()], [None, None])
        self.assert_pass(self.arrive(), first, second)

    def barrier_stays_open_for_the_slow(self) -> None:
        slow, dead = self.arrive("waiting"), self.arrive("waiting", "waiting")
        for process in (slow, dead):
            process.send_signal(signal.SIGSTOP)
        self.assert_pass(self.arrive())
        dead.kill()
        # The keys of the first group do not count for the next.
        late = self.arrive("passed", "passed", "waiting")
        slow.send_signal(signal.SIGCONT)
        self.assert_pass(slow)
        self.until_barrier_has("waiting")
        self.assert_pass(self.arrive(), self.arrive(), late)

    def barrier_survives_lost_answers(self) -> None:
        joining, opening = (self.enterContext(contextlib.closing(LosingRelay(self.endpoints, word)))
                            for word in (b"waiting", b"passed"))
        first = self.arrive("waiting", endpoint=joining.endpoint)
        joining.cut()
        second = self.arrive("waiting", "waiting")
        # Only the third can open the barrier now.
        for process in (first, second):
            process.send_signal(signal.SIGSTOP)
        third = self.arrive("passed", "passed", "passed", endpoint=opening.endpoint)
        opening.cut()
        for process in (first, second):
            process.send_signal(signal.SIGCONT)
        self.assert_pass(first, second, third)
        self.until_barrier_has()


class Plugins(Project):
    LOAD = """
import _ctypes, ctypes, sys
for path in sys.argv[2:]:
    plugin = ctypes.CDLL(path)
    print(plugin.put_under_lock(sys.argv[1].encode()))
    _ctypes.dlclose(plugin._handle)
"""

    def test_a_plugin_with_its_own_etcd_messages_takes_a_lock_and_is_loaded_again(self) -> None:
        built = self.build(HERE / "plugin")
        # Only the shared library can be in a process twice.
        is_shared = any(built.parent.glob("prefix/lib*/**/libconclave_lock.so"))
        plugins = [built / "libfirst.so", built / ("libsecond.so" if is_shared else "libfirst.so")]
        self.assertEqual(self.lines_of([sys.executable, "-c", self.LOAD, self.endpoints, *plugins]), ["0", "0"])
        self.assertEqual(self.output("get", "plugin"), "plugin\nwas here\n")
