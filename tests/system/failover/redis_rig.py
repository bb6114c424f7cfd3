"""Real Redis servers, and the shipped hooks run on them."""
import os
import pathlib
import shutil
import socket
import subprocess

from processes import pause
from rig import PEERS, Process, Rig

HOOKS = pathlib.Path(__file__).resolve().parents[3] / "hooks/redis"
AS_IN_THE_MANUAL = "replicaof 127.0.0.1 0"


class RedisRig(Rig):
    programs = PEERS
    flavour = "redis"

    def setUp(self) -> None:
        super().setUp()
        self.servers: dict[int, Process] = {}
        self.cli_words: list[str] = []
        self.fence = 1
        if not self.programs.is_dir():
            self.skipTest(f"there is no {self.programs}: see scripts/setup.sh")
        (self.folder / "bin").mkdir()
        (self.folder / "bin" / f"{self.flavour}-cli").symlink_to(self.programs / f"{self.flavour}-cli")
        self.variables = {"PATH": f"{self.folder}/bin:/usr/bin:/bin", "REDIS_NOTES": str(self.folder / "notes")}

    def ask(self, port: int, *words: object) -> str:
        return subprocess.run([self.programs / f"{self.flavour}-cli", *self.cli_words, "-p", str(port), *map(str, words)],
                              env=self.variables, capture_output=True, text=True, check=False).stdout.strip()

    def info(self, port: int) -> dict[str, str]:
        return dict(line.split(":", 1) for line in self.ask(port, "info").splitlines() if ":" in line)

    def setting(self, port: int, name: str) -> str:
        return self.ask(port, "config", "get", name).splitlines()[-1]

    def redis(self, *settings: str, dump: pathlib.Path | None = None, enter: tuple[str, ...] = ()) -> int:
        """In a setting, PORT stands for the server's port."""
        port = self.port()
        folder = self.folder / str(port)
        folder.mkdir()
        if dump:
            shutil.copy(dump, folder / "dump.rdb")
        lines = ("bind 127.0.0.1", "port PORT", f"dir {folder}", 'save ""', "repl-diskless-sync-delay 0",
                 "repl-ping-replica-period 3600", *settings)
        (folder / "redis.conf").write_text("".join(line.replace("PORT", str(port)) + "\n" for line in lines))
        self.boot(port, enter)
        return port

    def boot(self, port: int, enter: tuple[str, ...] = ()) -> None:
        self.servers[port] = self.start(*enter, self.programs / f"{self.flavour}-server", self.folder / str(port) / "redis.conf")
        self.until("a Redis", lambda: self.info(port).get("loading") == "0")

    def crash(self, port: int) -> None:
        self.servers[port].kill()
        self.servers[port].wait()

    def freeze(self, port: int) -> None:
        pause(self.servers[port].pid)

    def fill(self, port: int, count: int, name: str = "key") -> None:
        """Each key is a command of its own."""
        said = subprocess.run([self.programs / f"{self.flavour}-cli", *self.cli_words, "-p", str(port)], env=self.variables,
                              input="".join(f"set {name}{index} {'x' * 100}\n" for index in range(count)),
                              capture_output=True, text=True, check=True).stdout
        self.assertEqual(said.split(), ["OK"] * count)

    def client(self, port: int, command: str = "ping") -> socket.socket:
        connection = self.enterContext(socket.create_connection(("127.0.0.1", port), 60))
        self.assertTrue(self.send(connection, command))
        return connection

    def send(self, connection: socket.socket, command: str) -> str:
        """The answer is empty if Redis has closed the connection."""
        try:
            connection.sendall(f"{command}\r\n".encode())
            return connection.recv(4096).decode().strip()
        except ConnectionError:
            return ""

    def environment(self, port: int, **variables: str) -> dict[str, str]:
        return {**self.variables, "CONCLAVE_VALUE": f"127.0.0.1:{port}", "CONCLAVE_FENCE": str(self.fence), **variables}

    def hook(self, name: str, port: int, role: str = "none", leader: object = "", **variables: str) -> int:
        """Keeps the hook's output in `said`, and its report in `reported`."""
        report = self.folder / "report"
        report.write_text("")
        self.fence += name == "on-leader"
        environment = self.environment(port, CONCLAVE_ROLE=role, CONCLAVE_REPORT=str(report), **variables,
                                       CONCLAVE_LEADER=f"127.0.0.1:{leader}" if isinstance(leader, int) else str(leader))
        done = subprocess.run([HOOKS / name], env=environment, stdout=subprocess.PIPE, stderr=self.log, text=True)
        self.said, self.reported = done.stdout, report.read_text()
        return done.returncode

    def succeed(self, name: str, port: int, role: str = "none", leader: object = "", **variables: str) -> None:
        self.assertEqual(self.hook(name, port, role, leader, **variables), 0, self.recent())

    def position(self, port: int) -> int:
        self.succeed("priority-from", port)
        return int(self.said)

    def follow(self, port: int, leader: int, host: str = "127.0.0.1") -> list[pathlib.Path]:
        """Returns the copies that the follower has made so far."""
        self.until("the hook", lambda: self.hook("on-follower", port, leader=f"{host}:{leader}") == 0)
        self.assertEqual(self.info(port)["master_link_status"], "up")
        return [*(self.folder / str(port)).glob("*.saved-*"), *(self.folder / "notes").glob(f"*_{port}.rdb.saved-*")]

    def former_master(self, *settings: str, enter: tuple[str, ...] = ()) -> int:
        """A server that takes writes, although a later term has begun."""
        port = self.redis(*settings, enter=enter)
        self.succeed("on-leader", port, REDIS_MIN_REPLICAS="0")
        self.fence += 1
        return port

    def site(self, count: int, *settings: str) -> list[int]:
        """A master that takes writes, and its replicas."""
        master, *replicas = (self.redis(AS_IN_THE_MANUAL, *settings) for _ in range(count))
        self.succeed("on-leader", master)
        for replica in replicas:
            self.follow(replica, master)
        self.until("the replicas", lambda: self.info(master)["min_slaves_good_slaves"] == str(count - 1))
        return [master, *replicas]

    def catch_up(self, replica: int, master: int) -> None:
        self.until("the replica", lambda: self.info(replica)["master_repl_offset"] == self.info(master)["master_repl_offset"])

    def monitor(self, port: int, **variables: str) -> "subprocess.Popen[str]":
        return self.enterContext(subprocess.Popen([HOOKS / "monitor"], env=self.environment(port, **variables), text=True,
                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log))

    def round(self, monitor: "subprocess.Popen[str]", role: str, leader: int | None = None) -> str:
        """All lines up to the monitor's answer."""
        assert monitor.stdin and monitor.stdout
        print(role, f"127.0.0.1:{leader}" if leader else "", file=monitor.stdin, flush=True)
        lines = ""
        while not (line := monitor.stdout.readline()).startswith(("ok ", "fail ", "check ")):
            self.assertTrue(line, self.recent())
            lines += line
        return lines + line.strip()

    def container(self) -> tuple[str, ...]:
        """The words that give a Redis a folder `volume` which only it can see."""
        if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], stderr=subprocess.DEVNULL).returncode:
            self.skipTest("mount namespaces need root")
        for name in "volume", "disk":
            (self.folder / name).mkdir(exist_ok=True)
        return ("/usr/bin/unshare", "--mount", "sh", "-c", 'mount --bind disk volume && exec "$@"', "sh")
