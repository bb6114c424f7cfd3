"""Programs of the last release share a semaphore with today's, with the manual's roles, while members are killed."""
import base64
import collections
import json
import os
import pathlib
import subprocess
import sys

from release_list import LAST_COMMIT
from rig import BIN, PEERS, Rig

HERE = pathlib.Path(__file__).resolve().parent
FORMER = pathlib.Path(os.environ["CONCLAVE_LAST_RELEASE"])
LIMIT = 8
ROOT = ("--user", "root:secret")


class OnConclaved(Rig):
    server = BIN / "conclaved"

    def make_roles(self, users):
        self.do("user", "add", "root:secret")
        self.do("role", "add", "root")
        self.do("user", "grant-role", "root", "root")
        for user in users:
            self.do("user", "add", f"{user}:secret")
            self.do("role", "add", user)
            self.do("role", "grant-permission", user, "--for", "semaphore jobs")
            self.do("user", "grant-role", user, user)
        self.do("role", "grant-permission", "private", "--for", "lock private")
        self.do("auth", "enable")

    def start_contenders(self, name, folder, package, threads):
        return self.start("/usr/bin/env", f"CONCLAVE_ENDPOINTS={self.endpoints}", f"PYTHONPATH={package}", sys.executable, "-B",
                          HERE / "semaphore_contenders.py", name, folder / "conclave", threads, LIMIT)

    def turns(self):
        path = self.folder / "turns"
        return [line.split() for line in path.read_text().split("\n")[:-1]] if path.exists() else []

    def await_turns_of_all(self, contenders):
        def counts():
            for name, process in contenders.items():
                self.assertIsNone(process.poll(), f"{name} has ended\n{self.recent()}")
            return collections.Counter(name for event, name, _, _ in self.turns() if event == "in")

        before = counts()
        self.until("20 more turns of each program", lambda: all((counts() - before)[name] >= 20 for name in contenders))

    def check_turns(self):
        weights = {}
        for number, (event, name, weight, slot) in enumerate(self.turns()):
            if event == "out":
                del weights[slot]
                continue
            self.assertNotIn(slot, weights, f"line {number}: {name} has the slot of another")
            self.assertLess(int(slot), LIMIT)
            weights[slot] = int(weight)
            self.assertLessEqual(sum(weights.values()), LIMIT, f"line {number}")

    def admissions(self):
        """Each pair of users of whom the first has admitted a waiter of the second."""
        last = "+sem/jobs/h/end"
        self.do(*ROOT, "put", last, "")
        self.start(BIN / "conclave", "--endpoints", self.endpoints, *ROOT, "watch", "--prefix", "+sem/jobs/h/", "--rev", 1,
                   "-w", "json", output="history")
        history = self.folder / "history"
        self.until("the history", lambda: base64.b64encode(last.encode()).decode() in history.read_text().rpartition("\n")[0])
        users = collections.defaultdict(list)
        for line in history.read_text().splitlines():
            for event in json.loads(line)["Events"] or []:
                if value := base64.b64decode(event["kv"].get("value", "")).decode():
                    users[event["kv"]["create_revision"]].append(dict(field.split("=", 1) for field in value.splitlines())["label"])
        # The first waiter's own key comes first in its transaction.
        return {(first, other) for first, *others in users.values() for other in others}

    def check_rights_on_leases(self, admissions):
        self.assertEqual({first for first, other in admissions if other == "private"}, {"private"})

    def test_nobody_starves_and_the_limit_holds(self):
        package = self.folder / "package.zip"
        subprocess.run(["git", "archive", "-o", package, f"{LAST_COMMIT}:python"], cwd=HERE.parents[1], check=True)
        members = self.start_store(self.server, 3)
        programs = {name: (BIN, HERE.parents[1] / "python", 8) for name in ("first", "second", "private")}
        programs["former"] = (FORMER, package, 8)
        self.make_roles(programs)
        contenders = {name: self.start_contenders(name, *program) for name, program in programs.items()}
        self.await_turns_of_all(contenders)
        for port in [*members] * 2:
            members[port].kill()
            members[port].wait()
            self.await_turns_of_all(contenders)
            members[port] = self.start(*members[port].args)
            self.until("the member", lambda port=port: self.start(
                BIN / "conclave", "--endpoints", f"127.0.0.1:{port}", *ROOT, "get", "x").wait() == 0)

        (self.folder / "end").touch()
        self.until("the last turns", lambda: all((self.folder / f"{name}.done").exists() for name in contenders))
        self.until("no key but the limit",
                   lambda: self.output(*ROOT, "get", "--prefix", "--keys-only", "+sem/").split() == ["+sem/jobs/limit"])
        self.check_turns()
        admissions = self.admissions()
        self.assertTrue({("first", "second"), ("second", "first")} & admissions, "no user has admitted another")
        self.check_rights_on_leases(admissions)
        (self.folder / "exit").touch()
        for process in contenders.values():
            self.assertEqual(process.wait(), 0, self.recent())


class OnEtcd(OnConclaved):
    server = PEERS / "etcd"

    def check_rights_on_leases(self, admissions):
        """Not every version of etcd checks them in a nested transaction."""
