"""The hooks for a virtual address, on machines in network namespaces."""
import os
import subprocess
import sys
from collections.abc import Callable
from unittest import mock

from network import Host, Network
from rig import BIN, PEERS, Rig
from server import HOOKS

ADDRESS = "10.47.0.100"


class Machines(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.network = Network(self, 2)
        self.enterContext(mock.patch.dict(os.environ, XDG_RUNTIME_DIR=str(self.folder)))

    def hook(self, host: Host, name: str, value: str, role: str = "none", **variables: str) -> tuple[int, str]:
        done = subprocess.run([*host.enter, HOOKS / "virtual-ip" / name], capture_output=True, text=True,
                              env={**os.environ, "CONCLAVE_VALUE": value, "CONCLAVE_ROLE": role, **variables})
        return done.returncode, done.stderr

    def holders(self, address: str) -> list[Host]:
        return [host for host in self.network.hosts if host.ip(f"address show to {address}")]

    def hub_sends_to(self, host: Host, address: str) -> bool:
        return host.ip("link show eth0").split("link/ether ")[1][:17] in self.network.hub.ip(f"neighbour show {address}")

    def contact(self, address: str) -> None:
        program = "import socket, sys; socket.create_connection((sys.argv[1], 1), 30)"
        said = subprocess.run([*self.network.hub.enter, sys.executable, "-c", program, address], capture_output=True, text=True)
        self.assertIn("Connection refused", said.stderr)

    def read(self, host: Host, setting: str) -> str:
        return subprocess.run([*host.enter, "cat", f"/proc/sys/net/{setting}"], capture_output=True, text=True, check=True).stdout.strip()

    def mislead_hub(self, address: str) -> None:
        """As if it had missed the announcements."""
        self.network.hub.ip(f"neighbour replace {address} lladdr 02:00:00:00:00:fe dev eth0 nud stale")

    def monitor(self, host: Host, value: str) -> Callable[[str], str]:
        """Returns a function that asks for a role, and returns the lines of the answer."""
        process = self.enterContext(subprocess.Popen(
            [*host.enter, HOOKS / "virtual-ip/monitor"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True,
            env={**os.environ, "CONCLAVE_VALUE": value}))

        def ask(role: str) -> str:
            assert process.stdin and process.stdout
            print(role, value, file=process.stdin, flush=True)
            lines = ""
            while not lines.endswith(" -\n"):
                self.assertTrue(line := process.stdout.readline(), self.recent())
                lines += line
            return lines
        return ask


class VirtualIp(Machines):
    def test_the_address_follows_the_leader(self) -> None:
        hub, endpoint = self.network.hub, f"{self.network.hub.address}:2379"
        self.start(*hub.enter, BIN / "conclaved", "--data-dir", "store", "--trust-network", "--listen-client-urls", f"http://{endpoint}")
        for host in self.network.hosts:
            candidate = self.start(*host.enter, BIN / "conclave", "--endpoints", endpoint, "elect", "web", ADDRESS, "--stay",
                                   "--ttl", 8, "--check-timeout", "10s", "--hooks", HOOKS / "virtual-ip")
            self.addCleanup(candidate.wait)
            self.addCleanup(candidate.terminate)
        self.until("a holder", lambda: self.holders(ADDRESS))
        [first] = self.holders(ADDRESS)
        [second] = set(self.network.hosts) - {first}
        self.contact(ADDRESS)
        self.assertTrue(self.hub_sends_to(first, ADDRESS))

        self.network.cut(first, hub)
        self.until("the move", lambda: second in self.holders(ADDRESS))
        self.assertEqual(self.holders(ADDRESS), [second])
        # The hub has sent nothing since, so only an announcement can have changed its table.
        self.until("the announcement", lambda: self.hub_sends_to(second, ADDRESS))
        self.network.heal()
        second.ip(f"address del {ADDRESS}/32 dev eth0")
        self.until("the address again", lambda: self.holders(ADDRESS))

    def test_ipv6(self) -> None:
        for index, host in enumerate((self.network.hub, *self.network.hosts), 1):
            host.ip(f"address add fd47::{index}/64 dev eth0 nodad")
        first, second = self.network.hosts
        self.assertEqual(self.hook(first, "on-leader", "[fd47::100]:80")[0], 0)
        self.contact("fd47::100")
        self.assertIn("another machine", self.hook(second, "on-leader", "fd47::100")[1])
        self.assertEqual(self.hook(second, "on-demote", "fd47::100"), (0, ""))
        self.assertEqual(self.hook(first, "check", "fd47::100", "follower")[0], 1)
        for _ in range(2):
            self.assertEqual(self.hook(first, "on-demote", "fd47::100"), (0, ""))
            self.assertEqual(self.hook(second, "on-leader", "fd47::100")[0], 0)
        self.assertEqual(self.holders("fd47::100"), [second])
        self.assertEqual(self.read(second, "ipv6/conf/eth0/ndisc_notify"), "0")
        self.until("the announcement", lambda: self.hub_sends_to(second, "fd47::100"))

    def test_wrong_settings_are_named_and_cost_no_address(self) -> None:
        host = self.network.hosts[0]
        host.ip("address add 10.49.0.7/32 dev eth0")
        for value, variables, cause in (("web; reboot", {}, "not an IP address"), ("10.48.0.1", {}, "VIRTUAL_IP_DEVICE"),
                                        (ADDRESS, {"VIRTUAL_IP_DEVICE": "eth9"}, "down or missing"),
                                        (f"{host.address}:80", {}, "ordinary address"),
                                        (f"{host.address}/24", {}, "ordinary address"),
                                        ("10.49.0.7:80", {}, "ordinary address")):
            status, said = self.hook(host, "on-leader", value, **variables)
            self.assertEqual((status, len(said.splitlines())), (1, 1), said)
            self.assertIn(cause, said)
            for hook in "on-demote", "on-follower":
                self.hook(host, hook, value, **variables)
        self.assertEqual(self.holders(host.address) + self.holders("10.49.0.7"), [host, host])

    def test_an_address_outside_the_network_or_added_by_hand_is_removed(self) -> None:
        host = self.network.hosts[0]
        self.assertEqual(self.hook(host, "on-leader", "any", VIRTUAL_IP="10.48.0.1/24", VIRTUAL_IP_DEVICE="eth0")[0], 0)
        host.ip(f"address add {ADDRESS}/32 dev eth0")
        for address in "10.48.0.1", ADDRESS:
            self.assertEqual(self.holders(address), [host])
            self.assertEqual(self.hook(host, "on-follower", address), (0, ""))
            self.assertEqual(self.holders(address), [])

    def test_several_addresses_move_together_and_are_announced_again(self) -> None:
        for index, host in enumerate((self.network.hub, *self.network.hosts), 1):
            host.ip(f"address add fd47::{index}/64 dev eth0 nodad")
        host, addresses = self.network.hosts[0], (ADDRESS, "10.47.0.101", "fd47::100")
        value = f"{ADDRESS}, 10.47.0.101/24 fd47::100"
        self.assertEqual(self.hook(host, "on-leader", f"{value} 10.48.0.1")[0], 1)
        self.assertEqual(self.holders(ADDRESS), [])
        self.assertEqual(self.hook(host, "on-leader", value)[0], 0)
        monitor = self.monitor(host, value)
        for passes in lambda: self.hook(host, "check", value, "leader") == (0, ""), lambda: monitor("leader") == "ok -\n":
            for address in addresses:
                self.mislead_hub(address)
            self.until("the announcements", lambda: passes() and all(self.hub_sends_to(host, address) for address in addresses))
        host.ip("address del 10.47.0.101/24 dev eth0")
        self.until("a failure", lambda: monitor("leader") == "error 10.47.0.101 has disappeared from eth0\nfail -\n")
        self.assertEqual(self.hook(host, "on-demote", value), (0, ""))
        self.assertEqual([self.holders(address) for address in (*addresses, host.address)], [[], [], [], [host]])
        self.assertEqual(monitor("follower"), "ok -\n")

    def test_the_monitor_answers_while_an_announcement_hangs_and_reports_its_failure(self) -> None:
        host, release = self.network.hosts[0], self.folder / "release"
        self.assertEqual(self.hook(host, "on-leader", ADDRESS)[0], 0)
        (self.folder / "arping").write_text(f"#!/bin/sh\nuntil [ -e {release} ]; do sleep 0.1; done\necho refused\n")
        (self.folder / "arping").chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{self.folder}:{os.environ['PATH']}"):
            monitor = self.monitor(host, ADDRESS)
        self.assertEqual([monitor("leader") for _ in range(3)], ["ok -\n"] * 3)
        release.touch()
        self.until("the warning", lambda: monitor("leader") == "warning cannot announce its address to the neighbours: refused\nok -\n")

    def test_the_other_addresses_of_a_network_stay(self) -> None:
        host, setting = self.network.hosts[0], "ipv4/conf/eth0/promote_secondaries"
        subprocess.run([*host.enter, "sh", "-c", "echo 0 | tee /proc/sys/net/ipv4/conf/*/promote_secondaries"], check=True, stdout=self.log)
        read_only = ["unshare", "--mount", "sh", "-c", 'mount --bind -o ro /proc/sys /proc/sys && exec "$@"', "sh"]
        for enter in host.enter, [*host.enter, *read_only]:
            for value in "10.48.0.1/24", "10.48.0.2/24":
                self.assertEqual(self.hook(host, "on-leader", value, VIRTUAL_IP_DEVICE="eth0")[0], 0)
            host.ip("address add 10.48.0.3/24 dev eth0")
            with mock.patch.object(host, "enter", enter):
                self.assertEqual(self.hook(host, "on-demote", "10.48.0.1/24"), (0, ""))
                self.assertEqual([self.holders(f"10.48.0.{index}") for index in (1, 2, 3)], [[], [host], [host]])
                self.assertEqual(self.hook(host, "on-demote", "10.48.0.2/24"), (0, ""))
            self.assertEqual((self.holders("10.48.0.2"), self.read(host, setting)), ([], "0"))
            host.ip("address del 10.48.0.3/24 dev eth0")


class OtherArping(Machines):
    def test_the_other_arping_announces_the_virtual_address(self) -> None:
        root, host = PEERS.parents[1] / "arping", self.network.hosts[0]
        if not (root / "usr/sbin/arping").exists():
            self.skipTest(f"there is no {root}: see scripts/setup.sh")
        self.mislead_hub(ADDRESS)
        variables = {"PATH": f"{root}/usr/sbin:{os.environ['PATH']}", "LD_LIBRARY_PATH": str(next(root.glob("usr/lib/*-linux-*")))}
        self.assertEqual(self.hook(host, "on-leader", ADDRESS, **variables), (0, f"virtual-ip: has {ADDRESS} on eth0\n"))
        self.until("the announcement", lambda: self.hub_sends_to(host, ADDRESS))


class WithRedis(Machines):
    def ask(self, *words: str) -> str:
        return subprocess.run([*self.network.hub.enter, "timeout", "5", PEERS / "redis-cli", "-h", ADDRESS, *words],
                              capture_output=True, text=True).stdout.strip()

    def test_the_address_leads_to_the_master(self) -> None:
        hub, endpoint = self.network.hub, f"{self.network.hub.address}:2379"
        self.enterContext(mock.patch.dict(os.environ, VIRTUAL_IP=ADDRESS, REDIS_NOTES=str(self.folder), CONCLAVE_ENDPOINTS=endpoint,
                                          PATH=f"{PEERS}:{os.environ['PATH']}"))
        self.start(*hub.enter, BIN / "conclaved", "--data-dir", "store", "--trust-network", "--listen-client-urls", f"http://{endpoint}")
        for host in self.network.hosts:
            self.start(*host.enter, PEERS / "redis-server", "--replicaof", "127.0.0.1", 0, "--protected-mode", "no", "--save", "",
                       "--dbfilename", f"{host.address}.rdb", "--repl-diskless-sync-delay", 0)
            candidate = self.start(*host.enter, BIN / "conclave", "elect", "cache", f"{host.address}:6379", "--stay",
                                   "--check", "true", "--hooks", HOOKS / "redis", "--hooks", HOOKS / "virtual-ip")
            self.addCleanup(candidate.wait)
            self.addCleanup(candidate.terminate)
        self.until("a write", lambda: self.ask("set", "k", "1") == "OK")
        before = self.holders(ADDRESS)
        self.until("a hand-over", lambda: self.start(*hub.enter, BIN / "conclave", "elect", "cache", "--step-down").wait() == 0)
        self.until("another write", lambda: self.ask("set", "other", "1") == "OK")
        self.assertEqual((self.holders(ADDRESS), self.ask("get", "k")), (list(set(self.network.hosts) - set(before)), "1"))

        # --check has not replaced the watch over the address.
        subprocess.run([*self.holders(ADDRESS)[0].enter, "ip", "address", "flush", "to", ADDRESS], check=True)
        self.until("the address", lambda: self.holders(ADDRESS))
