"""Follows the part of docs/containers.md that is about Kubernetes, with faults in between. See README.md.

    python3 -m tests.system.containers.kubernetes_test BUILD
"""
import base64
import contextlib
import copy
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Iterator

from ...chaos import network
from ...chaos.__main__ import TREE
from ...chaos.manual import Manual
from . import name_server, policies
from .clients import CREATE_USER, Clients
from .control_plane import ControlPlane, Object
from .forwarder import Forwarder
from .image import build_image
from .node import Node
from .pod import CORE, NAMESPACE, Pod, get, unschedulable
from .support import BUILD, LOGS, ROOT, TOOLS, expect, fail, in_background, run, say, throughout, until

APPS = f"/apis/apps/v1/namespaces/{NAMESPACE}"
HOME = ROOT / "home"
AUTHORITY = HOME / "conclave-ca"
# Long enough for a session to expire, and for every old answer of the name server.
PATIENCE_S = name_server.TTL_S + 10


class Story:
    def __init__(self) -> None:
        self.manual = Manual(TREE / "docs")
        shutil.copytree(TREE / "packaging/kubernetes", HOME / "packaging/kubernetes")
        os.environ.update(PATH=f"{pathlib.Path(__file__).parent}:{BUILD / 'bin'}:{os.environ['PATH']}", TEST_ROOT=str(ROOT), TEST_TOOLS=str(TOOLS))
        image = build_image()
        self.api = ControlPlane()
        self.node = Node(self.api, image)
        Forwarder(("127.0.0.1", 2379), self.forwarded)
        self.holder: Pod | None = None

    # The operator's workstation

    def forwarded(self) -> list[tuple[str, int]]:
        kind, name = (ROOT / "forwarded").read_text().strip().split("/")
        return self.node.targets(name, 2379) if kind == "service" else [(self.node.pods[name].address, 2379)]

    def attempt(self, lines: str) -> tuple[bool, str]:
        settings = f". {AUTHORITY}/admin.env\n" if (AUTHORITY / "admin.env").exists() else ""
        done = subprocess.run(["bash", "-ec", settings + lines], cwd=HOME, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=600)
        with open(LOGS / "workstation.log", "a") as log:
            log.write(f"$ {lines.strip()}\n{done.stdout}")
        return done.returncode == 0, done.stdout

    def do(self, lines: str) -> str:
        has_succeeded, said = self.attempt(lines)
        expect(has_succeeded, f"this has failed:\n{lines}\n{said}")
        return said

    def follow(self, words: str, replacement: tuple[str, str] = ("", "")) -> str:
        """Runs the manual's example that has these words."""
        said = self.do(self.manual.block("containers.md", words).replace(*replacement))
        expect("Warning:" not in said, f"kubectl has warned:\n{said}")
        return said

    def evict(self, member: int) -> bool:
        """Whether the disruption budget has allowed it."""
        name = f"conclave-{member}"
        status, said = self.api.request("POST", f"{CORE}/pods/{name}/eviction", {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
        expect(status in (201, 429), f"the eviction of {name} gets {status}: {said}")
        return status == 201

    # What is observed

    def address_of(self, member: int) -> str:
        pod = self.node.pods.get(f"conclave-{member}")
        return pod.address if pod else ""

    def ready_members(self) -> set[int]:
        return {int(pod.name.removeprefix("conclave-")) for pod in self.node.endpoints("conclave")}

    def lock_keys(self) -> list[Object]:
        return list(json.loads(self.do("conclave get deploy/ --prefix -w json")).get("kvs", []))

    def pod_from(self, workload: str, name: str) -> Object:
        spec = copy.deepcopy(self.api.get(f"{APPS}/{workload}")["spec"]["template"]["spec"])
        return {"metadata": {"name": name, "labels": {"test": name}}, "spec": spec}

    def await_service(self, members: int) -> None:
        since_ns, everybody = time.monotonic_ns(), set(range(members))
        until(f"{members} members are ready, and accept writes",
              lambda: self.ready_members() == everybody and self.clients.served_by(since_ns, ("put",)) == everybody)

    def start_clients(self, name: str) -> None:
        """Starts a history, and a pod that holds a lock through the Service, with the example's settings."""
        self.clients = Clients(name, AUTHORITY, 5, self.address_of)
        until("the lock is free", lambda: not self.lock_keys())
        pod = self.pod_from("deployments/web", name)
        pod["spec"]["restartPolicy"] = "Never"
        pod["spec"]["containers"][0].update(command=["conclave", "lock", "deploy", "--"], args=["sleep", "infinity"], readinessProbe=None)
        self.api.change("POST", f"{CORE}/pods", pod)
        until("the lock is held", self.lock_keys)
        self.holder, self.held = self.node.pods[name], self.lock_keys()
        self.await_service(3)

    @contextlib.contextmanager
    def harmless(self, event: str, members: int = 3) -> Iterator[None]:
        say(event)
        yield
        self.await_service(members)
        expect(self.holder and not self.holder.exits and self.lock_keys() == self.held, "the holder has lost its lock")
        expect(not any(pod.exits for pod in self.node.endpoints("conclave")), "a member has exited")

    # The chapters

    def start(self) -> None:
        say("The manifest is applied with a mistake in the image's name, and then mended under the usual policies")
        self.do("sed -i 's/newName: conclave/newName: mistyped/' packaging/kubernetes/kustomization.yaml")
        self.follow("setup certificate", ("packaging/kubernetes/update.sh", ""))
        until("the pods exist", lambda: len(self.node.pods) == 3)
        self.do(f"kubectl -n conclave apply -f - <<< '{json.dumps(policies.USUAL)}'")
        until("the quota is in force", lambda: self.api.get(f"{CORE}/resourcequotas/usual")["status"].get("used"))
        self.follow("network-policy")
        self.do("sed -i 's/newName: mistyped/newName: conclave/' packaging/kubernetes/kustomization.yaml")
        self.follow("delete pod -l")
        self.follow("port-forward service/")
        expect(self.follow("conclave member list").count("started") == 3, "there are not three members")
        expect(not self.attempt("unset CONCLAVE_CERT CONCLAVE_KEY; conclave get x")[0], "a client without a certificate is served")
        self.follow("setup client web")
        files = AUTHORITY / "web/etc/conclave"
        for stem in files / "client", AUTHORITY / "member":
            expect("permission denied" in self.attempt(f"conclave --cert {stem}.pem --key {stem}.key put x y")[1], f"{stem} may write any key")
        stored = {base64.b64decode(value) for secret in self.api.get(f"{CORE}/secrets")["items"] for value in secret["data"].values()}
        expect(not stored & {(AUTHORITY / name).read_bytes() for name in ("ca.key", "root.key")}, "a Secret has the CA's or root's key")

    def check_policy(self) -> None:
        say("The restricted policy admits the templates' pods, and no privileged one")
        for workload in "statefulsets/conclave", "deployments/web":
            pod = self.pod_from(workload, "trial")
            pod["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "trial"}})
            self.api.change("POST", f"{CORE}/pods?dryRun=All", pod)
            pod["spec"]["containers"][0]["securityContext"].update(privileged=True, allowPrivilegeEscalation=True)
            status, said = self.api.request("POST", f"{CORE}/pods?dryRun=All", pod)
            expect(status == 403 and "restricted" in said, f"a privileged pod gets {status}: {said}")
        say("The network policies allow what members, clients and monitoring need, and close the peer port")
        found = self.api.get(f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies")["items"]
        for flow in (("conclave", "conclave", 2380), ("conclave", "conclave", 2379), ("web", "conclave", 2379), (None, "conclave", 2379),
                     (None, "conclave", 2381), (None, "web", 8080),
                     *((pod, None, 53, protocol) for pod in ("conclave", "web") for protocol in ("UDP", "TCP"))):
            expect(policies.allows(found, *flow), f"the policies deny {flow}")
        expect(not policies.allows(found, None, "conclave", 2380), "the peer port is open to all")

    def drain_example(self) -> None:
        def instances() -> dict[str, list[str]]:
            return {line.split()[0]: line.split()[1:3] for line in self.follow("conclave discover web").splitlines() if line.startswith("web-")}

        def all_are_up() -> bool:
            pods = {name: [f"{pod.address}:8080", "up"] for name, pod in self.node.pods.items() if name.startswith("web-")}
            return len(pods) == 2 and instances() == pods

        say("The example registers its pods, and drains one before it stops")
        until("both pods are registered", all_are_up)
        pod = self.node.pods[min(instances())]
        self.api.change("DELETE", pod.path, {})
        until("the instance drains", lambda: instances().get(pod.name, [""])[-1] == "draining", 10)
        throughout(2, "a draining instance answers", lambda: get(pod.address, 8080, "/", 2) == 200)
        until("the pod has stopped", lambda: not pod.address)
        expect(pod.name not in instances(), "a stopped pod is still listed")
        until("its successor is registered", all_are_up)

    def upgrade(self) -> None:
        with self.harmless("An upgrade waits for a member that is down, and then restarts each member at a new address"):
            before, stale_answers = {self.address_of(member) for member in range(3)}, self.node.names.stale_answers
            self.follow("snapshot save backup-")
            self.do("conclave snapshot status backup-*.db")
            # This is what a restore leaves behind if it is given up.
            self.do("kubectl -n conclave exec -i conclave-0 -c conclaved -- sh -ec 'cd /var/lib/conclave; mkdir restored; touch -d -1hour restored'")
            unschedulable.add("conclave-0")
            until("an eviction is allowed", lambda: self.evict(0))
            until("one member is down", lambda: not self.address_of(0))
            upgrading = in_background(self.follow, "newTag")
            throughout(20, "the majority stays", lambda: self.ready_members() == {1, 2} and {self.address_of(1), self.address_of(2)} <= before)
            expect(upgrading.is_alive(), "the upgrade has ended without one member")
            unschedulable.clear()
            while upgrading.is_alive():
                throughout(1, "the majority stays", lambda: len(self.ready_members()) >= 2)
            expect((self.node.pods["conclave-0"].volumes["data"] / "restored").exists(), "an old restore has taken effect")
            expect(not before & {self.address_of(member) for member in range(3)}, "a member has kept its address")
            expect(self.node.names.stale_answers > stale_answers, "the name server has given no old answer")

    def evict_all(self) -> None:
        """An eviction ignores minReadySeconds, so here the readiness probe alone keeps the majority."""
        with self.harmless("Each member is evicted as soon as the disruption budget allows"):
            for member in range(3):
                before = self.address_of(member)
                until("an eviction is allowed", lambda: self.evict(member))
                until("the member has a new address", lambda: self.address_of(member) not in ("", before))

    def lose_one_volume(self) -> None:
        with self.harmless("One volume is lost"):
            before = self.node.pods["conclave-1"].volumes["data"]
            self.follow("delete pvc/")
            expect(self.node.pods["conclave-1"].volumes["data"] != before, "the member has kept its volume")

    def cut_off_member(self) -> None:
        assert self.holder
        with self.harmless("The holder's member is cut off from the other members"):
            addresses = [self.address_of(member) for member in range(3)]
            victim = addresses.index(self.node.forwarders["conclave", 2379].chosen[self.holder.address])
            others = {0, 1, 2} - {victim}
            with network.dropping(*network.both_ways([addresses[victim]], [addresses[other] for other in others])):
                since_ns = time.monotonic_ns()
                until("only the majority is ready", lambda: self.ready_members() == others, 30)
                throughout(20, "the member that is cut off answers nobody", lambda: victim not in self.clients.served_by(since_ns))
                expect(self.clients.served_by(since_ns, ("put",)) == others, "the majority accepts no writes")
                expect(not self.evict(min(others)), "the disruption budget lets a second member go")

    def scale_up_by_mistake(self) -> None:
        with self.harmless("kubectl scale adds two pods, and removes them"):
            since_ns = time.monotonic_ns()
            self.do("kubectl -n conclave scale statefulset conclave --replicas=5")
            until("the pods have started", lambda: self.address_of(3) and self.address_of(4))
            throughout(15, "the additional pods serve nothing", lambda: self.ready_members() | self.clients.served_by(since_ns) == {0, 1, 2})
            self.do("kubectl -n conclave scale statefulset conclave --replicas=3")
            until("the pods are gone", lambda: not {"conclave-3", "conclave-4"} & set(self.node.pods))

    def lose_two_volumes(self) -> None:
        say("Two volumes are lost")
        self.do("conclave put greeting hello")
        self.follow("port-forward pod/")
        expect("hello" in self.do("conclave get greeting"), "the remaining member lacks the key")
        self.do("kubectl -n conclave delete pvc/data-conclave-{1,2} pod/conclave-{1,2}")
        since_ns = time.monotonic_ns()
        until("the empty members have started", lambda: self.address_of(1) and self.address_of(2) and not self.ready_members())
        throughout(PATIENCE_S, "nothing is served", lambda: not self.ready_members() and not self.clients.served_by(since_ns))
        expect(self.holder and self.holder.exits, "the holder runs without a cluster")
        self.clients.stop_and_check()

        say("The operator continues with the remaining member's data")
        self.follow("snapshot save survivor")
        expect(not self.attempt("head -c -1 survivor.db > cut.db; packaging/kubernetes/restore.sh cut.db")[0], "a damaged snapshot is restored")
        self.follow("restore.sh SNAPSHOT", ("SNAPSHOT", "survivor.db"))
        self.follow("port-forward service/")
        until("all members are ready", lambda: self.ready_members() == {0, 1, 2})
        expect("hello" in self.do("conclave get greeting"), "the data has not come back")
        expect("true" in self.do("conclave auth status"), "authentication is off")
        until("the example has registered again", lambda: len(self.do("conclave discover web -w addr").split()) == 2)

    def grow(self) -> None:
        with self.harmless("The cluster grows to five members", members=5):
            for _ in range(2):
                self.follow("five-members.yaml")
            members = json.loads(self.do("conclave member list -w json"))["members"]
            if sorted(one["name"] for one in members if not one.get("isLearner")) != [f"conclave-{member}" for member in range(5)]:
                fail(f"the members are {members}")

    def scale_down_by_mistake(self) -> None:
        say("kubectl scale leaves one pod, and then brings the others back")
        self.do("kubectl -n conclave scale statefulset conclave --replicas=1")
        until("the cluster has stopped", lambda: not any(self.address_of(member) for member in range(1, 5)) and not self.ready_members())
        self.do("kubectl -n conclave scale statefulset conclave --replicas=5")
        self.await_service(5)

    def tell(self) -> None:
        self.start()
        self.check_policy()
        self.drain_example()
        self.do(CREATE_USER)
        self.start_clients("before-restore")
        self.upgrade()
        self.evict_all()
        self.lose_one_volume()
        self.cut_off_member()
        self.scale_up_by_mistake()
        self.lose_two_volumes()
        self.start_clients("after-restore")
        self.grow()
        self.scale_down_by_mistake()
        self.clients.stop_and_check()


if __name__ == "__main__":
    run(lambda: Story().tell())
