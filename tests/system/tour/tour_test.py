"""Each recipe and each job once, with real processes on a cluster of three.

No verdict here depends on the machine's speed. A command runs until the test lets it go, and no lease expires by itself.
Where a holder is killed, the test revokes its lease, as the cluster would after the TTL.
"""
import json
import subprocess

from rig import BIN, Process, Rig

TTL = ("--ttl", 600)
# Usage: sh work NAME. Notes its beginning and its end, and runs until the file NAME.go exists.
WORK = """echo "$1 begins" >> events
until [ -e "$1.go" ]; do sleep 0.05; done
echo "$1 ends" >> events
"""


class Tour(Rig):
    def setUp(self) -> None:
        super().setUp()
        self.members = self.start_store(BIN / "conclaved", count=3)
        (self.folder / "work").write_text(WORK)
        (self.folder / "events").touch()

    def conclave(self, *words: object) -> Process:
        return super().conclave("--command-timeout", "60s", "--dial-timeout", "60s", *words)

    def ask(self, *words: object) -> str:
        """What the command prints, whatever its exit status."""
        command = [BIN / "conclave", "--endpoints", self.endpoints, *map(str, words)]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    def shows(self, text: str, *words: object) -> None:
        self.until(f"{words} shows {text!r}", lambda: text in self.ask(*words))

    def serves(self, service: str, *addresses: str) -> None:
        self.until(f"{service} is {addresses}",
                   lambda: tuple(sorted(self.ask("discover", service, "-w", "addr").split())) == addresses)

    def events(self) -> list[str]:
        return (self.folder / "events").read_text().splitlines()

    def sees(self, event: str) -> None:
        self.until(event, lambda: event in self.events())

    def let_go(self, name: str, process: Process) -> None:
        (self.folder / f"{name}.go").touch()
        self.assertEqual(process.wait(), 0, self.recent())

    def expire_first_key_of(self, prefix: str) -> None:
        [first, *_] = json.loads(self.output("get", prefix, "--prefix", "--sort-by", "CREATE", "-w", "json"))["kvs"]
        self.do("lease", "revoke", f"{first['lease']:x}")


class Recipes(Tour):
    def test_a_lock_has_one_holder_also_when_a_member_dies(self) -> None:
        first = self.conclave("lock", "deploy", *TTL, "--", "sh", "work", "a")
        self.sees("a begins")
        second = self.conclave("lock", "deploy", *TTL, "--", "sh", "work", "b")
        self.shows("1 waiting", "lock", "deploy", "--list")
        next(iter(self.members.values())).kill()
        self.until("a write without that member", lambda: self.conclave("put", "x", "1").wait() == 0)
        self.let_go("a", first)
        self.let_go("b", second)
        self.assertEqual(self.events(), ["a begins", "a ends", "b begins", "b ends"])

    def test_the_next_candidate_leads_when_the_leader_resigns(self) -> None:
        first = self.conclave("elect", "master", "a", *TTL, "--", "sh", "work", "a")
        self.sees("a begins")
        self.conclave("elect", "master", "b", *TTL, "--", "sh", "work", "b")
        self.shows("1 waiting", "elect", "master", "--list")
        self.assertEqual(self.output("elect", "master", "--leader"), "a\n")
        self.let_go("a", first)
        self.sees("b begins")
        self.assertEqual(self.output("elect", "master", "--leader"), "b\n")
        self.assertEqual(self.events(), ["a begins", "a ends", "b begins"])

    def test_a_semaphore_of_two_admits_the_third_when_one_has_left(self) -> None:
        holders = {}
        for name, status in ("a", "1 of 2 held"), ("b", "2 of 2 held"), ("c", "1 waiting"):
            holders[name] = self.conclave("semaphore", "backups", "--limit", 2, *TTL, "--", "sh", "work", name)
            self.shows(status, "semaphore", "backups", "--status")
        self.sees("b begins")
        self.let_go("a", holders["a"])
        self.sees("c begins")
        self.assertEqual(self.events()[-2:], ["a ends", "c begins"])

    def test_the_registry_lists_an_instance_while_it_runs(self) -> None:
        first = self.conclave("register", "web", "127.0.0.1:1", "--check", "true", "--id", "a", *TTL)
        self.conclave("register", "web", "127.0.0.1:2", "--check", "true", "--id", "b", *TTL)
        self.serves("web", "127.0.0.1:1", "127.0.0.1:2")
        first.terminate()
        self.serves("web", "127.0.0.1:2")


class Jobs(Tour):
    def test_a_replica_is_promoted_when_the_primary_dies(self) -> None:
        def campaign(address: str) -> Process:
            return self.conclave("elect", "db", address, "--stay", *TTL, "--register", "db",
                                 *(word for hook in ("leader", "follower", "demote")
                                   for word in (f"--on-{hook}", f"echo {address} {hook} >> events")))
        primary = campaign("127.0.0.1:1")
        self.serves("db", "127.0.0.1:1")
        campaign("127.0.0.1:2")
        self.serves("db-replica", "127.0.0.1:2")
        primary.kill()
        self.sees("127.0.0.1:1 demote")
        self.expire_first_key_of("db/")
        self.serves("db", "127.0.0.1:2")
        self.assertEqual(self.events(), ["127.0.0.1:1 leader", "127.0.0.1:2 follower", "127.0.0.1:1 demote", "127.0.0.1:2 leader"])

    def test_a_rollout_begins_with_its_canary_and_stops_at_a_failure(self) -> None:
        def upgrade(host: str, *command: str) -> Process:
            return self.conclave("rollout", "run", "os", "--id", host, "--state-dir", f"{host}.state", "--", *command)
        (self.folder / "hosts").write_text("a\nb\nc\n")
        self.do("rollout", "start", "os", "--version", "2", "--hosts", "hosts", "--canary", "b")
        broken = upgrade("a", "sh", "-c", "echo a fails >> events; exit 1")
        self.shows("1 waiting", "rollout", "status", "os")
        self.let_go("b", upgrade("b", "sh", "work", "b"))
        self.assertNotEqual(broken.wait(), 0)
        upgrade("c", "sh", "work", "c")
        self.assertEqual(self.conclave("rollout", "wait", "os").wait(), 1)
        self.shows("nobody is admitted: stopped", "rollout", "status", "os")
        self.assertEqual(self.events(), ["b begins", "b ends", "a fails"])

    def test_a_gateways_file_follows_the_healthy_backends(self) -> None:
        def lists(*addresses: str) -> None:
            def listed() -> tuple[str, ...]:
                return tuple(each for each in ("127.0.0.1:1", "127.0.0.1:2") if f"server {each}" in file.read_text())
            self.until(f"the file lists {addresses}", lambda: file.exists() and listed() == addresses)
        file = self.folder / "upstreams.conf"
        for name, address in ("a", "127.0.0.1:1"), ("b", "127.0.0.1:2"):
            self.conclave("register", "web", address, "--id", name, *TTL, "--check", f"test ! -e {name}.broken")
        self.conclave("render", "nginx-upstreams", file, "--exec", "echo reload >> events")
        lists("127.0.0.1:1", "127.0.0.1:2")
        (self.folder / "a.broken").touch()
        lists("127.0.0.1:2")
        self.sees("reload")
