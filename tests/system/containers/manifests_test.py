"""A release's Kubernetes manifests run today's programs, and today's manifests can be applied over them. See README.md.

    python3 -m tests.system.containers.manifests_test BUILD VERSION
"""
import shutil

from ...chaos.__main__ import TREE
from .clients import CREATE_USER
from .kubernetes_test import HOME, Story
from .support import RELEASE, expect, run, say, unpack_from_release, until

MANIFESTS = "packaging/kubernetes"


class Upgrade(Story):
    def apply_over_release(self, namespace: str, former_flag: str, flag: str) -> None:
        """The node runs no pod of this namespace."""
        def apply(folder: str, how: str) -> str:
            return f"kubectl apply {how} -k {namespace}/{folder}; kubectl apply {how} -k {namespace}/{folder}/example"

        def strategy() -> dict[str, object]:
            return dict(self.api.get(f"/apis/apps/v1/namespaces/{namespace}/statefulsets/conclave")["spec"]["updateStrategy"])

        say(f"Today's manifests are applied over those of {RELEASE}: {namespace}")
        shutil.copytree(HOME / MANIFESTS, HOME / namespace / "former")
        shutil.copytree(TREE / MANIFESTS, HOME / namespace / "today")
        self.do(f"sed -i 's/^namespace: .*/namespace: {namespace}/' {namespace}/*/{{,example/}}kustomization.yaml")
        self.do(f"kubectl create namespace {namespace}; {apply('former', former_flag)}")
        # The first time changes who owns the fields.
        for _ in range(2):
            self.do(apply("today", flag))
            expect(strategy() == {"type": "OnDelete"}, f"the update strategy is {strategy()}")

    def tell(self) -> None:
        unpack_from_release(RELEASE, MANIFESTS)
        self.apply_over_release("client-side", "", "")
        self.apply_over_release("server-side", "--server-side", "--server-side")
        self.apply_over_release("client-then-server-side", "", "--server-side")
        self.apply_over_release("server-then-client-side", "--server-side", "")

        say(f"The manifests of {RELEASE} run today's programs")
        self.follow("setup certificate", (f"{MANIFESTS}/update.sh", ""))
        until("all members are ready", lambda: "conclave" in self.node.services and self.ready_members() == {0, 1, 2})
        self.follow("port-forward service/")
        self.follow("setup client web")
        self.drain_example()
        self.do(CREATE_USER)
        self.start_clients("upgrade")
        with self.harmless("Today's manifests replace each member"):
            before = {self.address_of(member) for member in range(3)}
            shutil.copytree(TREE / MANIFESTS, HOME / MANIFESTS, dirs_exist_ok=True)
            self.follow("newTag")
            expect(not before & {self.address_of(member) for member in range(3)}, "a member has not been replaced")
        self.clients.stop_and_check()


if __name__ == "__main__":
    run(lambda: Upgrade().tell())
