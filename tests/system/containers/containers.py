"""Runs programs of an image as an engine would: as process 1, as an ordinary user, and with a network of their own."""
import dataclasses
import itertools
import pathlib
import shlex
import signal
import subprocess
import time

from ...chaos import network
from ...chaos.host import send
from .image import Image
from .support import ROOT

numbers = itertools.count(10)


class Sandbox:
    """The network and the host name that the containers of a pod share. No two sandboxes get the same address."""

    def __init__(self, name: str, resolver_options: str = "") -> None:
        self.name, self.number = name, next(numbers)
        self.address = f"10.0.0.{self.number}"
        self.files = {"resolv.conf": f"nameserver {network.CLIENTS_ADDRESS}\n{resolver_options}\n",
                      "hosts": f"127.0.0.1 localhost\n{self.address} {name}\n"}
        self.holder = subprocess.Popen(["unshare", "--net", "--uts", "sh", "-ec",
                                        f"hostname {name}; ip link set lo up; echo; exec sleep infinity"], stdout=subprocess.PIPE)
        assert self.holder.stdout
        with self.holder.stdout as said:
            said.readline()
        network.plug(f"pod{self.number}", self.address, self.holder.pid, delay=None)

    def close(self) -> None:
        network.unplug(f"pod{self.number}")
        self.holder.kill()
        self.holder.wait()


@dataclasses.dataclass(frozen=True)
class Mount:
    source: pathlib.Path
    target: str
    is_read_only: bool = False


@dataclasses.dataclass(frozen=True)
class Settings:
    """What a manifest says about one container. Where it says nothing, the image decides."""
    entry_point: list[str] | None
    arguments: list[str] | None
    variables: dict[str, str]
    mounts: list[Mount]
    has_read_only_root: bool
    user: int | None = None
    group: int | None = None
    further_group: int | None = None
    directory: str | None = None


class Container:
    def __init__(self, image: Image, sandbox: Sandbox, settings: Settings, log: pathlib.Path) -> None:
        folder = ROOT / f"container-{sandbox.number}-{len(list(ROOT.glob(f'container-{sandbox.number}-*')))}"
        for name in "root", "work", "upper/etc", *(f"upper{mount.target}" for mount in settings.mounts):
            (folder / name).mkdir(parents=True, exist_ok=True)
        for name, text in sandbox.files.items():
            (folder / "upper/etc" / name).write_text(text)
        steps = ["mount -t overlay overlay -o " + shlex.quote(f"lowerdir={image.root},upperdir=upper,workdir=work") + " root",
                 "mount -t proc proc root/proc", "mount --rbind /dev root/dev",
                 *(f"mount --bind -o {'ro' if mount.is_read_only else 'rw'} {mount.source} root{mount.target}" for mount in settings.mounts),
                 *["mount -o remount,bind,ro root"] * settings.has_read_only_root, 'exec "$@"']
        variables = {"HOSTNAME": sandbox.name, **image.variables, **settings.variables}
        self.as_user = ["setpriv", f"--reuid={image.user if settings.user is None else settings.user}",
                        f"--regid={image.group if settings.group is None else settings.group}",
                        "--clear-groups" if settings.further_group is None else f"--groups={settings.further_group}",
                        "--no-new-privs", "--bounding-set=-all", "env", "-i", *(f"{name}={value}" for name, value in variables.items())]
        words = [*(settings.entry_point or image.entry_point), *(settings.arguments or ([] if settings.entry_point else image.arguments))]
        self.started = time.monotonic()
        with open(log, "ab") as output:
            self.process = subprocess.Popen(
                ["nsenter", f"--target={sandbox.holder.pid}", "--net", "--uts", "unshare", "--mount", "--pid", "--kill-child",
                 "sh", "-ec", "\n".join(steps), "sh", "unshare", "--root=root", f"--wd={settings.directory or image.directory}",
                 *self.as_user, *words], cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def first_process(self) -> list[int]:
        """The container's process 1, if it runs."""
        try:
            return [int(pid) for pid in pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()]
        except OSError:
            return []

    def entry(self) -> list[str]:
        """The words that run a further command in this container."""
        target = (self.first_process() or [0])[0]
        return ["nsenter", f"--target={target}", "--mount", "--net", "--uts", "--pid", "--root", "--wd", *self.as_user]

    def stop(self, grace_s: float) -> bool:
        """Whether SIGTERM was enough."""
        # Process 1 is at first the shell that mounts the volumes, which would never see the signal.
        if self.process.poll() is None:
            time.sleep(max(0, self.started + 5 - time.monotonic()))
        send(self.first_process(), signal.SIGTERM)
        try:
            self.process.wait(grace_s)
            return True
        except subprocess.TimeoutExpired:
            send(self.first_process(), signal.SIGKILL)
            self.process.wait()
            return False
