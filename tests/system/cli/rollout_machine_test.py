"""A rollout's host knows what runs on its machine, whatever the addresses are."""
import os
import pathlib
import shutil
import subprocess
import sys

from rig import BIN, PEERS, Process, Rig
from rollout_test import CONCLAVE

LISTEN = "import signal, socket, sys; s = socket.create_server(('', int(sys.argv[1]))); open(sys.argv[2], 'w'); signal.pause()"
HOOKS = ("--stay", "--on-leader", "true", "--on-follower", "true")


class Cloud(Rig):
    """Machine N has the address 10.0.N.2, to which a router forwards 203.0.113.N. All have the same /etc/machine-id."""
    store = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        if subprocess.run(["unshare", "-rnmu", "true"]).returncode != 0:
            self.skipTest("no namespaces may be made here")
        self.pids = {0: self.namespaces(self.start(shutil.which("unshare"), "-rnmu", "sleep", "infinity"))}
        (self.folder / "hosts").write_text("127.0.0.1 localhost\n127.0.1.1 node1\n127.0.1.1 node2\n127.0.1.1 node3\n"
                                           "10.0.1.2 one.example\n10.0.2.2 two.example\n203.0.113.1 public.example\n")
        self.shell(0, "ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward; mount --bind hosts /etc/hosts;"
                      "nft 'add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; };"
                      "add chain ip nat out { type nat hook postrouting priority 100; }'")
        for n in 1, 2, 3:
            self.pids[n] = self.namespaces(self.on(0, "unshare", "-nu", "sleep", "infinity"))
            self.shell(0, f"ip link add to{n} type veth peer name eth0 netns {self.pids[n]}; ip link set to{n} up;"
                          f"ip address add 10.0.{n}.1/24 dev to{n}; nft 'add rule ip nat in ip daddr 203.0.113.{n} dnat to 10.0.{n}.2;"
                          f"add rule ip nat out ip saddr 10.0.{n}.2 snat to 203.0.113.{n}'")
            self.shell(n, f"hostname node{n}; ip link set lo up; ip address add 10.0.{n}.2/24 dev eth0; ip link set eth0 up;"
                          f"ip route add default via 10.0.{n}.1; ip address add 172.18.0.1/16 dev eth0;"
                          "ip link add docker0 type veth peer name inside; ip address add 172.17.0.1/16 dev docker0")

    def namespaces(self, process: Process) -> int:
        self.until("namespaces", lambda: pathlib.Path(f"/proc/{process.pid}/comm").read_text() == "sleep\n")
        return process.pid

    def on(self, machine: int, *words: object, output: str | None = None) -> Process:
        return self.start(shutil.which("nsenter"), "-t", self.pids[machine], "-U", "-n", "-m", "-u", "--preserve-credentials",
                          f"--wd={self.folder}", "env", f"PATH={os.environ['PATH']}:/usr/sbin", "CONCLAVE_TRUST_NETWORK=true", *words, output=output)

    def shell(self, machine: int, line: str) -> None:
        self.assertEqual(self.on(machine, "sh", "-ec", line).wait(), 0, self.recent())

    def listen(self, machine: int, port: int) -> None:
        note = self.folder / f"listens-{machine}-{port}"
        self.on(machine, sys.executable, "-c", LISTEN, port, note)
        self.until("a listener", note.exists)

    def conclave_on(self, machine: int, *words: object, output: str | None = None) -> Process:
        return self.on(machine, CONCLAVE, "--endpoints", self.endpoints, *words, output=output)

    def conclave(self, *words: object) -> Process:
        return self.conclave_on(2, *words)

    def output(self, *words: object) -> str:
        self.conclave_on(2, *words, output="output").wait()
        return (self.folder / "output").read_text()

    def turn(self, machine: int, line: str, *flags: object) -> Process:
        return self.conclave_on(machine, "rollout", "run", "up", "--id", f"h{machine}", "--state-dir", f"h{machine}", "--drain",
                                "--drain-time", 0, "--settle", 0, "--until", "true", *flags, "--", "sh", "-c", line)

    def is_refused(self, machine: int, why: str) -> None:
        log = self.folder / "log"
        before = log.stat().st_size
        self.assertEqual(self.turn(machine, "true", "--timeout", 0).wait(120), 120, self.recent())
        self.assertIn(why, log.read_bytes()[before:].decode())

    def keep_up(self, instances: int) -> None:
        """A minimum is refused unless the service has an instance to spare at that time."""
        for number in range(instances + 1):
            self.do("put", f"+svc/web/spare{number}/instance", "address=192.0.2.1:80\nstatus=down")
        self.do("rollout", "set", "up", "--keep-up", f"web={instances}")
        self.do("del", "--prefix", "+svc/web/spare")

    def seen_in_turn(self, machine: int, command: str, *flags: object) -> list[str]:
        line = f"{CONCLAVE} --endpoints {self.endpoints} {command} > seen"
        self.assertEqual(self.turn(machine, line, *flags).wait(120), 0, self.recent())
        return sorted((self.folder / "seen").read_text().split())

    def hold_permit(self, machine: int) -> None:
        self.turn(machine, "touch began; exec sleep infinity")
        self.until("its start", (self.folder / "began").exists)


class Instances(Cloud):
    def setUp(self) -> None:
        super().setUp()
        self.endpoints = "10.0.1.1:2379"
        self.on(0, self.store, "--data-dir", "store", "--listen-client-urls", "http://10.0.1.1:2379,unix://socket:0",
                "--advertise-client-urls", "http://10.0.1.1:2379", "--listen-peer-urls", "http://127.0.0.1:2380")
        self.until("a store", lambda: self.conclave("rollout", "start", "up", "--limit", 3).wait() == 0)

    def register(self, machine: int, *addresses: str, flags: tuple[str, ...] = ()) -> None:
        for address in addresses:
            self.conclave_on(machine, "register", "web", address, "--id", address, "--check", "true", *flags)
        self.until("the instances", lambda: set(addresses) <= set(self.output("discover", "web", "-w", "addr").split()))

    def test_a_drain_takes_the_machines_instances_and_no_others(self) -> None:
        self.shell(2, "hostname node1")
        self.listen(1, 1)
        self.register(1, "203.0.113.1:1", "one.example:1", "public.example:1", "172.17.0.1:1", "172.18.0.1:1", "127.0.0.1:1")
        self.register(2, "10.0.1.2:1")
        clones = ["203.0.113.1:2", "public.example:2", "172.17.0.1:2", "172.18.0.1:2", "127.0.0.1:2", "one.example:2"]
        self.register(2, *clones)
        self.register(2, "10.0.2.2:3")
        self.register(1, "10.0.2.2:2", "two.example:2")
        self.register(1, "198.51.100.1:2", flags=("--meta", "external=true"))
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"),
                         sorted([*clones, "10.0.2.2:2", "10.0.2.2:3", "two.example:2", "198.51.100.1:2"]))
        self.assertIn("seems to run on this machine behind NAT", self.recent())
        self.assertEqual(len(self.output("discover", "web", "-w", "addr").split()), 17)

    def test_a_private_outside_address_is_drained_but_not_what_a_registrar_announces(self) -> None:
        for machine in 1, 2:
            self.listen(machine, 80)
        self.register(1, "192.168.7.1:80")
        announced = [f"198.51.100.{n}:80" for n in (1, 2, 3)]
        self.register(2, *announced)
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), announced)
        self.assertEqual(self.seen_in_turn(2, "discover web -w addr"), ["192.168.7.1:80", *announced])
        self.assertIn("(and 2 more) is not drained", self.recent())

    def test_a_named_virtual_machine_and_a_container_on_the_bridge_are_drained(self) -> None:
        self.register(3, "10.0.3.2:80")
        self.register(2, "10.0.2.2:80")
        self.listen(1, 8080)
        self.do("put", "+svc/web/container/instance", "address=172.17.0.1:8080")
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr", "--drain-host", "10.0.3.2"), ["10.0.2.2:80"])

    def container(self, machine: int, address: str, *flags: object) -> Process:
        """Registers `address` from a network namespace that has this address, and whose parent process is on the machine."""
        host = address.rpartition(":")[0].strip("[]")
        script = f'hostname container; ip link set lo up; ip address add {host} dev lo; exec "$@"'
        return self.on(machine, "unshare", "--kill-child", "unshare", "-nu", "sh", "-ec", script, "sh",
                       CONCLAVE, "--endpoints", "unix:socket:0", "register", "web", address, "--check", "true", "--drain", 0, *flags)

    def served(self) -> list[str]:
        return sorted(self.output("discover", "web", "-w", "addr").split())

    def test_a_drain_takes_the_machines_containers(self) -> None:
        for address in "10.0.1.2:80", "172.17.0.2:80", "[fd00::2]:80":
            self.container(1, address)
        self.container(2, "172.17.0.2:81")
        self.register(1, "172.17.0.2:82", "[fd00::2]:82")
        self.until("the instances", lambda: len(self.served()) == 6)
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), ["172.17.0.2:81"])
        self.assertNotIn("is not drained", self.recent())

    def test_an_upgrade_may_replace_a_container(self) -> None:
        old = self.container(1, "172.17.0.2:80", "--id", "old", "--ttl", 2)
        self.until("the instance", self.served)
        self.keep_up(1)
        self.is_refused(1, "only 0 instances would stay up")
        self.register(2, "10.0.2.2:80")
        upgrade = self.turn(1, "touch began; until test -e go; do sleep 0.1; done")
        self.until("its start", (self.folder / "began").exists)
        old.kill()
        self.container(1, "172.17.0.3:80", "--id", "new")
        self.until("its drain", lambda: self.output("get", "+svc/web/new/override"))
        self.until("the old one's end", lambda: not self.output("get", "+svc/web/old/instance"))
        (self.folder / "go").touch()
        self.assertEqual(upgrade.wait(120), 0, self.recent())
        self.assertEqual(self.served(), ["10.0.2.2:80", "172.17.0.3:80"])

    def test_a_named_address_of_the_machine_takes_the_instances_of_any_writer(self) -> None:
        self.listen(1, 80)
        self.register(2, "172.18.0.1:80")
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), ["172.18.0.1:80"])
        self.assertIn("add --drain-host 172.18.0.1", self.recent())
        self.do("rollout", "start", "up", "--version", "v2")
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr", "--drain-host", "172.18.0.1"), [])

    def test_a_program_or_a_local_check_tells_an_instance_from_a_neighbor(self) -> None:
        self.listen(1, 80)
        self.register(1, "10.0.1.2:80", "10.0.1.8:80")
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), ["10.0.1.8:80"])
        self.register(1, "203.0.113.1:8080", flags=("--", "sleep", "infinity"))
        self.register(1, "192.168.7.1:8080", flags=("--check", "tcp://localhost:80"))
        self.do("rollout", "start", "up", "--version", "v2")
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), ["10.0.1.8:80"])

    def test_a_machine_that_watches_several_others_drains_none_of_them(self) -> None:
        self.register(1, "10.0.1.2:80", "10.0.1.8:90", "10.0.1.9:90", flags=("--", "sleep", "infinity"))
        self.keep_up(2)
        self.assertEqual(self.seen_in_turn(1, "discover web -w addr"), ["10.0.1.8:90", "10.0.1.9:90"])
        self.assertIn("(and 1 more) is not drained", self.recent())

    def test_the_address_of_any_drained_instance_ends_its_machines_drain(self) -> None:
        self.register(1, "172.18.0.1:80", "10.0.1.2:80")
        self.register(2, "10.0.2.2:80")
        self.register(3, "10.0.3.2:80")
        self.register(1, "172.17.0.1:81")
        self.register(2, "172.17.0.1:82")
        self.hold_permit(2)
        self.assertEqual(self.turn(1, "false").wait(120), 1, self.recent())
        self.assertEqual(self.conclave("override", "--host", "172.17.0.1", "--clear").wait(), 1)
        self.do("override", "--host", "172.18.0.1", "--clear")
        self.assertEqual(self.served(), ["10.0.1.2:80", "10.0.3.2:80", "172.17.0.1:81", "172.18.0.1:80"])

    def test_a_repair_finds_an_alias_whose_instance_has_gone(self) -> None:
        self.do("rollout", "start", "up", "--version", "v1")
        broken = self.conclave_on(1, "register", "web", "one.example:1", "--check", "true", "--id", "first", "--drain", 0)
        self.until("the instance", lambda: self.output("discover", "web", "-w", "addr"))
        self.assertEqual(self.turn(1, "false").wait(120), 1, self.recent())
        broken.terminate()
        broken.wait()
        self.do("rollout", "start", "up", "--version", "v2")
        repair = self.turn(1, "touch began; until test -e go; do sleep 0.1; done")
        self.until("its start", (self.folder / "began").exists)
        self.conclave_on(1, "register", "web", "one.example:1", "--check", "true", "--id", "second")
        self.until("its drain", lambda: self.output("get", "+svc/web/second/override"))
        (self.folder / "go").touch()
        self.assertEqual(repair.wait(120), 0, self.recent())

    def test_a_reboot_without_a_drain_keeps_the_last_instance_in_service(self) -> None:
        self.do("put", "+svc/web/gone/instance", "address=10.0.1.2:80")
        self.register(2, "10.0.2.2:80")
        self.conclave_on(1, "rollout", "run", "up", "--id", "h1", "--state-dir", "h1", "--drain=false",
                         "--", "sh", "-c", "touch began; exec sleep infinity")
        self.until("its start", (self.folder / "began").exists)
        self.do("del", "+svc/web/gone/instance")
        self.is_refused(2, "the service web cannot spare this host while h1 holds a permit")

    def test_keep_up_counts_an_alias_and_a_forwarded_address(self) -> None:
        self.keep_up(1)
        self.listen(1, 1)
        self.listen(2, 2)
        self.register(1, "one.example:1", "203.0.113.1:1")
        self.is_refused(1, "only 0 instances would stay up")
        self.register(2, "203.0.113.1:2")
        self.hold_permit(1)
        self.is_refused(2, "only 0 instances would stay up")

    def test_a_service_behind_one_router_keeps_an_instance(self) -> None:
        self.listen(1, 1)
        self.listen(2, 2)
        self.register(1, "203.0.113.1:1")
        self.register(2, "203.0.113.1:2")
        self.hold_permit(1)
        self.is_refused(2, "the service web cannot spare this host while h1 holds a permit")

    def test_a_leader_hands_over_whatever_its_value_is(self) -> None:
        values = {1: "one.example:5432", 2: "192.168.7.2:5432"}
        for machine, value in values.items():
            self.conclave_on(machine, "elect", "db", value, "--register", "db", *HOOKS)
            self.until("a candidate", lambda: self.output("discover", "db" if machine == 1 else "db-replica", "-w", "addr"))
        self.assertEqual(self.seen_in_turn(1, "elect db --leader"), [values[2]])
        self.until("a replica", lambda: self.output("discover", "db-replica", "-w", "addr"))
        self.hold_permit(2)
        self.assertNotIn(values[2], self.output("discover", "db-replica", "-w", "addr"))
        self.assertEqual(self.output("elect", "db", "--leader").split(), [values[1]])
        self.is_refused(1, "the election db cannot spare this host while h2 holds a permit")


class Members(Cloud):
    def cluster(self) -> dict[int, Process]:
        self.endpoints = ",".join(f"203.0.113.{n}:2379" for n in (1, 2, 3))
        cluster = ",".join(f"member{n}=http://203.0.113.{n}:2380" for n in (1, 2, 3))
        members = {n: self.on(n, self.store, "--name", f"member{n}", "--data-dir", f"m{n}", "--initial-cluster", cluster,
                              "--listen-client-urls", "http://0.0.0.0:2379", "--listen-peer-urls", "http://0.0.0.0:2380",
                              "--advertise-client-urls", f"http://203.0.113.{n}:2379",
                              "--initial-advertise-peer-urls", f"http://203.0.113.{n}:2380") for n in (1, 2, 3)}
        self.until("a cluster", lambda: self.conclave("endpoint", "health").wait() == 0)
        self.do("rollout", "start", "up", "--limit", 3)
        return members

    def test_a_forwarded_member_is_not_rebooted_beside_a_dead_one(self) -> None:
        members = self.cluster()
        self.shell(1, "hostname renamed")
        self.assertEqual(self.turn(1, "true").wait(120), 0, self.recent())
        members[3].kill()
        self.until("a leader", lambda: self.conclave("put", "x", "y").wait() == 0)
        self.is_refused(1, "until member3 is healthy")
        self.shell(3, "hostname member3")
        self.hold_permit(3)
        self.assertIn("member3", self.output("get", "+rollout/up/s/h/h3").partition("groups=")[2].partition("\n")[0])

    def test_members_that_cannot_reach_their_own_address_take_turns(self) -> None:
        self.cluster()
        for n in 1, 2:
            self.shell(n, f"ip route add prohibit 203.0.113.{n}")
        self.hold_permit(1)
        self.is_refused(2, "the cluster cannot spare this host while h1 holds a permit")

    def test_a_machine_without_a_member_asks_no_dead_member(self) -> None:
        self.cluster()[3].kill()
        self.endpoints = "203.0.113.1:2379"
        self.until("a leader", lambda: self.conclave("put", "x", "y").wait() == 0)
        self.shell(3, "nft 'add table ip t; add chain ip t out { type filter hook output priority 0; };"
                      "add rule ip t out ip daddr != 203.0.113.1 tcp dport 2379 counter'")
        self.assertEqual(self.turn(3, "true").wait(120), 0, self.recent())
        self.shell(3, "nft list table ip t | grep -q 'packets 0 '")


class InstancesOnEtcd(Instances):
    store = PEERS / "etcd"


class MembersOnEtcd(Members):
    store = PEERS / "etcd"
