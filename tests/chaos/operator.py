"""The person at the workstation, who runs commands as root and takes the steps that `status` asks for."""
import base64
import json
import re
import time

from .cluster import AS_ROOT
from .history import ClusterState, Status
from .host import Host


class Operator:
    def __init__(self, site) -> None:
        self.site = site
        self.workstation: Host = site.workstation
        self.pauses = 0  # those that an event is still using

    def ask(self, words: str) -> tuple[bool, str]:
        return self.workstation.run(f"{AS_ROOT}exec conclave {words}", 10 * self.site.ttl_s)

    def do(self, words: str) -> bool:
        has_succeeded, said = self.ask(words)
        # A restore or a wipe may have removed an override already.
        has_succeeded = has_succeeded or "nothing was decided" in said
        self.site.note(f"conclave {words}{'' if has_succeeded else ' FAILS'}: {said}")
        return has_succeeded

    def insist(self, words: str) -> None:
        """Repeats a command that a fault may hold up."""
        began = self.site.history.now()
        while not self.do(words) and not self.site.is_overdue(began):
            time.sleep(self.site.ttl_s / 4)

    def status(self, user: str = "root") -> Status:
        """Any other user is a database machine's, whose certificate the workstation has made."""
        site = self.site
        login = "" if user == "root" else f"CONCLAVE_CERT=conclave-ca/{user}.pem CONCLAVE_KEY=conclave-ca/{user}.key "
        expected = f"--expect-elections {site.database.name}" + " --expect-services web" * (user == "root")
        began = site.history.now()
        has_succeeded, said = self.workstation.run(f"{AS_ROOT}{login}exec conclave status -w json {expected}", 4 * site.ttl_s)
        lines = [line for line in said.splitlines() if line.startswith("{")]
        found = json.loads(lines[0]).get("attention", []) if lines else []
        texts = {True: [], False: []}
        for each in found:
            texts[each["problem"]].append(f"{each['section']} {each['name']}: {each['text']}")
        if not has_succeeded and not texts[True]:
            texts[True].append(said.splitlines()[-1] if said else "status does not answer")
        return Status(user, tuple(texts[True]), tuple(texts[False]), began, site.history.now())

    def note_cluster_state(self) -> None:
        """Notes nothing if the cluster does not answer."""
        answers = [self.ask(f"{words} -w json") for words in ("endpoint status", "get --prefix +elect/", "get --prefix +svc/")]
        if not all(has_answered for has_answered, _ in answers):
            self.site.note(f"cannot read the cluster's state: {answers}")
            return
        members, *ranges = (json.loads(said) for _, said in answers)
        sessions = frozenset((base64.b64decode(key["key"]).decode(), key["lease"])
                             for keys in ranges for key in keys.get("kvs", []) if key.get("lease"))
        sessions = frozenset(one for one in sessions if "/+seen:" not in one[0])  # presence records are on no session
        term = max(member["Status"]["raftTerm"] for member in members)
        self.site.note(f"the Raft term is {term}, and these keys have a session: {' '.join(sorted(key for key, _ in sessions))}")
        self.site.history.add(self.site.history.cluster_states, ClusterState, term, sessions)

    def host_at(self, address: str) -> Host:
        return next(host for host in self.site.hosts if host.address == address)

    def force_hand_over(self, texts: tuple[str, ...]) -> None:
        """Does that if one of these findings of `status` asks for it."""
        name = self.site.database.name
        if any(re.match(rf"elections? {name}:.*wiped or restored.*--force", text) for text in texts):
            self.do(f"elect {name} --hand-over {self.site.database.value(self.site.primary())} --force")

    def take_steps(self) -> None:
        """Does what the manual says for each finding that asks for a person."""
        name, status = self.site.database.name, self.status()
        self.force_hand_over(status.problems + status.notices)
        for text in status.problems + status.notices:
            if re.match(rf"elections? {name}:.*paused", text) and not self.pauses:
                self.do(f"elect {name} --resume")
            elif "program that has been replaced; restart" in text:
                self.do(f"elect {name} --step-down")
            elif found := re.search(r"(10\.0\.0\.\d+).*runs with max_connections", text):
                self.site.note(f"restarts PostgreSQL at {found[1]}")
                self.host_at(found[1]).restart(self.site.database.unit)
            elif found := re.search(r"(10\.0\.0\.\d+).*new base backup, and then delete (/\S+)", text):
                self.site.note(f"deletes {found[2]} at {found[1]}")
                self.host_at(found[1]).run(f"rm {found[2]}")
            elif found := re.search(r"if it is gone for good, use conclave (override \S+ \S+ --clear)", text):
                self.do(found[1])
            elif "conclave rollout set upgrades --hosts" in text:
                self.do("rollout set upgrades --hosts hosts.csv")
            elif found := re.match(r"rollouts? (upgrades|reboots):.*paused", text):
                self.do(f"rollout resume {found[1]}")
            elif found := re.match(r"rollouts? (upgrades|reboots):.*(failed|stopped)", text):
                for host in re.findall(r"^\s*failed\s+([\w-]+)", self.ask(f"rollout status {found[1]}")[1], re.M):
                    self.do(f"rollout retry {found[1]} {host}")
                self.do(f"rollout forgive {found[1]}")
