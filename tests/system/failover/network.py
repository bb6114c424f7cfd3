"""Machines in network namespaces on one bridge, whose links a test can cut. This needs root."""
import os
import subprocess

from rig import Rig


class Host:
    """A network namespace. It lasts as long as the process that made it, so nothing is left behind."""

    def __init__(self, rig: Rig, address: str) -> None:
        if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], stderr=subprocess.DEVNULL).returncode:
            rig.skipTest("network namespaces need root")
        self.address = address
        self.pid = rig.start("/usr/bin/unshare", "--net", "sleep", "infinity").pid
        rig.until("a namespace", lambda: os.readlink(f"/proc/{self.pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        self.enter = ["/usr/bin/nsenter", f"--net=/proc/{self.pid}/ns/net"]

    def ip(self, *commands: str) -> str:
        return subprocess.run([*self.enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True,
                              stdout=subprocess.PIPE, check=True).stdout


class Network:
    def __init__(self, rig: Rig, count: int) -> None:
        self.hub = Host(rig, "10.47.0.1")
        self.hub.ip("link set lo up", "link add eth0 address 02:00:00:00:00:01 type bridge",
                    f"address add {self.hub.address}/24 dev eth0", "link set eth0 up")
        self.hosts = [Host(rig, f"10.47.0.{2 + index}") for index in range(count)]
        for index, host in enumerate(self.hosts):
            self.hub.ip(f"link add port{index} type veth peer name eth0 netns {host.pid}",
                        f"link set port{index} master eth0 up")
            host.ip("link set lo up", f"address add {host.address}/24 dev eth0", "link set eth0 up")

    def cut(self, one: Host, other: Host) -> None:
        """Packets between the two vanish without an error, because they go to a card that does not exist."""
        for sender, receiver in (one, other), (other, one):
            sender.ip(f"neighbour replace {receiver.address} lladdr 02:00:00:00:00:ff dev eth0 nud permanent")

    def heal(self, *hosts: Host) -> None:
        """Without arguments, it heals all links."""
        for host in hosts or (self.hub, *self.hosts):
            host.ip("neighbour flush dev eth0 nud permanent")
