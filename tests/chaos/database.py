"""What PostgreSQL and Redis have in common: two or three servers under `conclave elect`, with the manual's command."""
import abc
import contextlib
import pathlib
import random
import re
from typing import Protocol

from ..support.wrong_clock import build_wrong_clock
from . import disks, network
from .host import CLOCK_LIBRARY, Host, Unit, mount
from .manual import Manual

DISK_SIZE = "1g"
HTTP_PORT = 8008
VIRTUAL_ADDRESS = "10.0.0.50"
CLOCKS_AHEAD_S = (0, -300, 420)


class Connection(Protocol):
    """A client's connection. Each method raises one of the database's `errors` if it fails."""

    def write(self, number: int) -> bool:
        """False means that the server is a replica."""

    def read(self, above: int) -> set[int]: ...

    def close(self) -> None: ...


class Database(abc.ABC):
    name: str  # of the election, and of the primary's service
    port: int
    unit: str
    program: str
    directory: str
    page: str  # of the manual
    errors: tuple[type[Exception], ...]
    # Whether a server that restarts still has its writes, and whether a write waits for a replica.
    is_durable = True
    is_synchronous = False
    # Whether the operator has let the primary go on without replicas, and has told the application so.
    is_alone = False
    disabled: str | None = None  # see --without

    def __init__(self, manual: Manual, hosts: list[Host], settings: dict[str, str], ttl_s: int, peers: pathlib.Path) -> None:
        self.manual, self.hosts, self.settings, self.ttl_s, self.peers = manual, hosts, settings, ttl_s, peers
        self.flags = ""
        self.variables = ""
        self.hosts_with_http: list[Host] = []
        self.has_virtual_address = settings["address"] == "virtual"
        for host in hosts:
            (host.folder / self.directory).mkdir()
            if settings["disk"] == "ext4":
                disks.mount_ext4(host.folder / "disk", host.folder / self.directory, DISK_SIZE)
            elif settings["disk"] == "memory":
                mount("-t", "tmpfs", "-o", f"size={DISK_SIZE},mode=755", "disk", host.folder / self.directory)

    def repair_after_full_disk(self, site, host: Host) -> bool:
        """Takes the steps that the manual asks for, if any. The result is whether they have succeeded."""
        return True

    def resize_disk(self, host: Host, size: object = DISK_SIZE) -> None:
        mount("-o", f"remount,size={size}", host.folder / self.directory)

    def clock_variables(self, host: Host) -> list[str]:
        """The assignments that give the database's server a clock of its own, which no event steps."""
        if self.settings["clocks"] == "equal":
            return ["CLOCK_FILE=''"]
        build_wrong_clock(host.file(CLOCK_LIBRARY))
        return ["CLOCK_FILE=''", f"LD_PRELOAD='{CLOCK_LIBRARY}'", f"CLOCK_AHEAD_S='{CLOCKS_AHEAD_S[self.hosts.index(host)]}'"]

    def value(self, host: Host) -> str:
        return f"{host.address}:{self.port}"

    def campaign(self, host: Host) -> None:
        # The long line, from which flags can be left out. newcomer.py runs the short one.
        words = f"conclave elect {self.name} 10.0.0.7:{self.port}"
        page = "failover-rules.md" if "failover-rules.md" in self.manual.pages else self.page
        line = self.manual.command(page, f"{words} --stay" if self.manual.says(f"{words} --database") else words)
        line = re.sub(r" --(ttl|copies|failsafe) \S+", "", line[line.index("conclave elect"):]).replace("10.0.0.7", host.address)
        if self.settings["failsafe"] == "on" and self.disabled != "failsafe":
            line += f" --failsafe {host.address}:2391"
        if host in self.hosts_with_http:
            line += f" --http :{HTTP_PORT}"
        if self.disabled == "failover" and host is not self.hosts[0]:
            line += " --never-lead"
        flags = self.flags.replace("--copies 2", "") if self.disabled == "copies" else self.flags
        # The hooks imply --copies 2.
        flags = {"--copies 2": "", "": "--copies 1"}.get(flags, flags)
        variables = self.variables
        if self.has_virtual_address:
            variables += f" VIRTUAL_IP={VIRTUAL_ADDRESS}"
            line += " --hooks /usr/share/conclave/hooks/virtual-ip"
        host.enable("elect", Unit(f"{variables} exec {line} --ttl {self.ttl_s} {flags}"))

    def holders_of_address(self) -> list[Host]:
        return [host for host in self.hosts if f" {VIRTUAL_ADDRESS}/" in host.run("ip -o address")[1]]

    def connect_to_virtual_address(self) -> tuple[Connection, str]:
        """Also returns the own address of the host that has answered."""
        connection = self.connect_to(VIRTUAL_ADDRESS)
        return connection, network.neighbour_at(VIRTUAL_ADDRESS)

    def connect(self, host: Host) -> Connection:
        return self.connect_to(host.address)

    @abc.abstractmethod
    def set_up(self, host: Host) -> None:
        """Prepares the server for its candidate. The first host gets the data."""

    @abc.abstractmethod
    def replicate_by_hand(self) -> None:
        """Makes the first server the primary of the others, as in a site that has no Conclave yet."""

    def finish_adoption(self) -> None:
        """The manual's steps after all candidates have started."""

    @abc.abstractmethod
    def needs_replica(self, primary: Host) -> bool:
        """Whether the server itself says that it accepts no write without a replica."""

    @abc.abstractmethod
    def connect_to(self, address: str) -> Connection: ...

    @abc.abstractmethod
    def connect_to_primary(self, discover) -> tuple[Connection, str]:
        """Finds the primary as the manual tells an application to. Also returns the address that it has found."""

    @abc.abstractmethod
    def load(self, host: Host) -> None:
        """Writes some megabytes that no client waits for."""

    @abc.abstractmethod
    def stale_password(self, host: Host) -> contextlib.AbstractContextManager[None]:
        """Meanwhile, the host has a wrong password for replication. Its open connections stay."""

    @abc.abstractmethod
    def erase(self, host: Host) -> None:
        """Leaves a host that is off as a new machine would be."""

    @abc.abstractmethod
    def change_setting(self, site, chance: random.Random) -> bool:
        """Changes one setting on all servers, as the database's own manual says. The result is whether that has worked."""
