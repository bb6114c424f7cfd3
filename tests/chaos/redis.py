"""Debian's Redis, set up as the manual says, and its usual Python client."""
import contextlib
import random
import shlex
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import redis

from ..support.wrong_clock import build_wrong_clock
from .database import CLOCKS_AHEAD_S, Database
from .host import ROOT, Host, Unit

PASSWORD = "choose-a-password"
BULK_KEYS = 3000
LINES = {
    ("persistence", "none"): 'save ""',
    ("persistence", "dump"): "save 10 1",
    ("persistence", "append-only"): "appendonly yes",
    ("timeouts", "strict"): "timeout 10",
    ("backlog", "small"): "repl-backlog-size 16kb",
    ("login", "user"): f"user default off\nuser app on >{PASSWORD} ~* +@all",
    ("login", "tls"): "port 0\ntls-port 6379\ntls-replication yes\ntls-auth-clients optional\ntls-ca-cert-file /etc/redis/ca.pem\n"
                      "tls-cert-file /etc/redis/client.pem\ntls-key-file /etc/redis/client-key.pem",
}


class Connection:
    def __init__(self, address: str, waits: Callable[[], bool], **login: object) -> None:
        self.waits = waits
        self.client = redis.Redis(address, socket_connect_timeout=2, socket_timeout=4, single_connection_client=True, **login)

    def write(self, number: int) -> bool:
        try:
            self.client.zadd("writes", {number: number})
        except redis.ReadOnlyError:
            return False
        if self.waits() and not self.client.wait(1, 1000):
            raise redis.TimeoutError("no replica has confirmed the write")
        return True

    def read(self, above: int) -> set[int]:
        return set(map(int, self.client.zrangebyscore("writes", f"({above}", "+inf")))

    def close(self) -> None:
        self.client.close()
        self.client.connection_pool.disconnect()


class Redis(Database):
    name, port, unit, program, directory = "cache", 6379, "redis-server", "redis-server", "var/lib/redis"
    errors = (redis.RedisError,)

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        # The certificate has to be valid already by the slowest clock.
        slow = {"LD_PRELOAD": build_wrong_clock(ROOT / "wrong_clock.so"), "CLOCK_AHEAD_S": str(min(CLOCKS_AHEAD_S))}
        self.key_and_certificate = subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=redis -keyout -".split(),
                                                  env=slow, capture_output=True, text=True, check=True).stdout
        self.is_durable = self.settings["persistence"] == "append-only"
        self.page = "redis.md"
        self.variables, self.login = f"REDISCLI_AUTH={PASSWORD}", {"password": PASSWORD}
        if self.settings["login"] == "user":
            self.variables += " REDIS_CLI_ARGS='--user failover'"
            self.login["username"] = "app"
        elif self.settings["login"] == "tls":
            self.variables += " REDIS_CLI_ARGS=" + shlex.quote(self.manual.block(self.page, "--tls").strip().partition("=")[2])
            self.login |= {"ssl": True, "ssl_cert_reqs": "none"}
        # Without append-only files, a cold start destroys all copies.
        self.is_synchronous = self.is_durable and self.settings["replication"] == "synchronous"
        if self.is_synchronous:
            self.flags = "--copies 2"
        elif self.settings["lag"] == "limited":
            self.flags = "--max-lag 1048576"
        for host in self.hosts:
            host.add_program("redis-server", self.peers / "bin/redis-server")
            host.add_program("redis-cli", self.peers / "bin/redis-cli")

    def set_up(self, host: Host) -> None:
        lines = [text for (name, value), text in LINES.items() if self.settings[name] == value]
        if self.settings["odd-host"] == "yes" and host is self.hosts[0]:
            lines += ['save ""', "appendonly no"]
        if self.settings["login"] == "user":
            lines.append(self.manual.block(self.page, "masteruser"))
        host.write("/etc/redis/redis.conf", "\n".join(
            ["dir /var/lib/redis", "maxclients 100", "loglevel warning", "repl-diskless-sync-delay 1", *lines]))
        for name in "ca", "client", "client-key":
            host.write(f"/etc/redis/{name}.pem", self.key_and_certificate)
        host.do("id redis || useradd --system --no-log-init redis; chown -R redis: /etc/redis /var/lib/redis")
        host.units[self.unit] = Unit("flags=$(cat start-flags 2> /dev/null || true); rm -f start-flags\n"
                                     f"{' '.join(self.clock_variables(host))} "
                                     "exec setpriv --reuid redis --regid redis --clear-groups redis-server /etc/redis/redis.conf $flags",
                                     restart_s=0.1, restarts_after_success=True)
        listens = "* -::*" if self.has_virtual_address else f"127.0.0.1 {host.address}"
        host.do(self.manual.block(self.page, "replicaof 127.0.0.1 0").replace("127.0.0.1 10.0.0.7", listens))

    def replicate_by_hand(self) -> None:
        master, *replicas = self.hosts
        for host, words in (master, ("NO", "ONE")), *((host, (master.address, self.port)) for host in replicas):
            deadline = time.monotonic() + 30
            while not self.command(host, "REPLICAOF", *words) and time.monotonic() < deadline:
                time.sleep(0.2)

    def needs_replica(self, primary: Host) -> bool:
        """Redis turns the rule off if either setting is 0."""
        values = [self.command(primary, "CONFIG", "GET", name)[1:] for name in ("min-replicas-to-write", "min-replicas-max-lag")]
        return all(value and int(value[0]) > 0 for value in values)

    def connect_to(self, address: str) -> Connection:
        return Connection(address, lambda: self.is_synchronous and not self.is_alone, **self.login)

    def connect_to_primary(self, discover) -> tuple[Connection, str]:
        if not (address := discover().partition(":")[0]):
            raise redis.ConnectionError("the registry lists no master")
        return self.connect_to(address), address

    def command(self, host: Host, *words: object) -> Any:
        """Redis's answer, or an empty list if the command has failed."""
        with contextlib.suppress(redis.RedisError), contextlib.closing(self.connect(host)) as connection:
            return connection.client.execute_command(*words)
        return []

    def load(self, host: Host) -> None:
        self.command(host, "EVAL", f"for i = 1, {BULK_KEYS} do redis.call('set', 'bulk' .. i, string.rep('x', 1000)) end", 0)

    def repair_after_full_disk(self, site, host: Host) -> bool:
        """Redis cuts off a short write, but goes on writing behind it. The gap would keep it from starting."""
        def is_rewritten() -> bool:
            state = self.command(host, "INFO", "persistence")
            return bool(state) and state["aof_last_bgrewrite_status"] == "ok" and not (
                state["aof_rewrite_in_progress"] or state["aof_rewrite_scheduled"])

        if self.command(host, "CONFIG", "GET", "appendonly")[1:] != [b"yes"]:
            return True
        self.command(host, "BGREWRITEAOF")
        return site.wait_until(is_rewritten, ttls=2)

    @contextlib.contextmanager
    def stale_password(self, host: Host) -> Iterator[None]:
        self.command(host, "CONFIG", "SET", "masterauth", "former")
        yield
        self.command(host, "CONFIG", "SET", "masterauth", PASSWORD)

    def erase(self, host: Host) -> None:
        for folder in self.directory, "var/lib/conclave-redis":
            for path in (host.folder / folder).glob("*"):
                shutil.rmtree(path) if path.is_dir() else path.unlink()

    def slow_down_next_start(self, host: Host, duration_s: float) -> None:
        """The delay stands for gigabytes. It applies to each key of the dump, which is written now."""
        self.command(host, "BGREWRITEAOF")
        (host.folder / "root/start-flags").write_text(
            f"--key-load-delay {int(duration_s * 1e6 / BULK_KEYS)} --loading-process-events-interval-bytes 1024")

    def change_setting(self, site, chance: random.Random) -> bool:
        has_changed = True
        for host in self.hosts:
            try:
                client = self.connect(host).client
                client.config_set("maxmemory", f"{chance.randint(100, 200)}mb")
                client.config_rewrite()
            except redis.RedisError as error:
                site.note(f"CONFIG SET and CONFIG REWRITE on {host.name}: {error}")
                has_changed = False
        return has_changed
