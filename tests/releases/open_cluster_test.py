"""A cluster of the last release without TLS or login, on three machines, is upgraded after it has set CONCLAVE_TRUST_NETWORK."""
import os
import pathlib
import unittest

from network import Host, Network
from rig import BIN, Process, Rig

FORMER = pathlib.Path(os.environ["CONCLAVE_LAST_RELEASE"])


class OpenCluster(Rig):
    def conclave(self, *words: object, programs: pathlib.Path = BIN) -> Process:
        return self.start(*self.network.hub.enter, programs / "conclave", "--endpoints", self.endpoints, *words)

    def start_member(self, host: Host, programs: pathlib.Path, *variables: str) -> Process:
        return self.start(*host.enter, "env", *variables, programs / "conclaved", "--name", host.address,
                          "--listen-client-urls", f"http://{host.address}:2379", "--listen-peer-urls", f"http://{host.address}:2380",
                          "--initial-advertise-peer-urls", f"http://{host.address}:2380",
                          "--initial-cluster", ",".join(f"{each.address}=http://{each.address}:2380" for each in self.network.hosts))

    def await_health(self) -> None:
        self.until("three healthy members", lambda: self.conclave("endpoint", "health").wait() == 0)

    def test_a_lock_of_another_machine_is_held_throughout(self) -> None:
        self.network = Network(self, 3)
        self.endpoints = ",".join(f"{host.address}:2379" for host in self.network.hosts)
        members = {host: self.start_member(host, FORMER) for host in self.network.hosts}
        self.await_health()
        holder = self.conclave("lock", "deploy", "--ttl", 30, "--", "sh", "-c", "touch holds; until [ -e end ]; do sleep 0.1; done", programs=FORMER)
        self.until("the lock", (self.folder / "holds").exists)
        for programs in FORMER, BIN:
            for host, member in members.items():
                member.terminate()
                self.assertEqual(member.wait(), 0, self.recent())
                if programs == BIN:
                    self.assertEqual(self.start_member(host, BIN).wait(60), 2, "without the variable, it must refuse to start")
                members[host] = self.start_member(host, programs, "CONCLAVE_TRUST_NETWORK=true")
                self.await_health()
                self.assertEqual(self.conclave("lock", "deploy", "--timeout", 0, "--", "true").wait(), 120, self.recent())
        (self.folder / "end").touch()
        self.assertEqual(holder.wait(60), 0, self.recent())
        self.do("lock", "deploy", "--timeout", 0, "--", "true")


if __name__ == "__main__":
    unittest.main()
