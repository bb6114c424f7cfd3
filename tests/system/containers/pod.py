"""Does for one pod what a scheduler and a kubelet would, with the pod's specification from the API server."""
import base64
import contextlib
import datetime
import http.client
import os
import pathlib
import re
import shlex
import threading
import time

from .containers import Container, Mount, Sandbox, Settings
from .control_plane import ControlPlane, Object
from .image import Image
from .support import LOGS, ROOT, expect, fail, in_background, say

NAMESPACE = "conclave"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
RESOLVER_OPTIONS = f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5"
# The stand-in for `kubectl exec` finds a script for each running pod here.
ENTRIES = ROOT / "entries"
# A container with another field, such as envFrom or lifecycle, would not run here as it does under a kubelet.
KNOWN_FIELDS = {"name", "image", "imagePullPolicy", "command", "args", "workingDir", "env", "ports", "resources", "securityContext",
                "volumeMounts", "startupProbe", "livenessProbe", "readinessProbe", "terminationMessagePath", "terminationMessagePolicy"}
# Pods of these names stay pending, as if no node had room for them.
unschedulable: set[str] = set()


def expanded(text: str, variables: dict[str, str]) -> str:
    """Kubernetes replaces $(NAME) if that variable is defined, and $$ by $."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


def get(address: str, port: int, path: str, timeout_s: float) -> int:
    """The status of the answer, or 0."""
    with contextlib.suppress(OSError, http.client.HTTPException), \
            contextlib.closing(http.client.HTTPConnection(address, port, timeout=timeout_s)) as connection:
        connection.request("GET", path)
        answer = connection.getresponse()
        answer.read()
        return answer.status
    return 0


class Pod:
    def __init__(self, api: ControlPlane, image: Image, pod: Object) -> None:
        self.api, self.image, self.metadata, self.spec = api, image, pod["metadata"], pod["spec"]
        self.name: str = self.metadata["name"]
        self.path = f"{CORE}/pods/{self.name}"
        self.address = ""
        self.is_ready = False
        self.exits = 0
        self.deleted = threading.Event()
        in_background(self.live)

    def live(self) -> None:
        if any(one["image"].partition(":")[0] != "conclave" for one in self.spec.get("initContainers", []) + self.spec["containers"]):
            return  # There is no such image, so the pod stays pending.
        while self.name in unschedulable or (volumes := self.find_volumes()) is None:
            if self.deleted.wait(0.5):
                return
        self.volumes = volumes
        binding = {"metadata": {"name": self.name, "uid": self.metadata["uid"]}, "target": {"name": "node"}}
        if self.api.request("POST", f"{self.path}/binding", binding)[0] != 201:
            return  # The pod was deleted meanwhile.
        self.sandbox = Sandbox(self.name, RESOLVER_OPTIONS)
        self.address = self.sandbox.address
        say(f"    {self.name} starts at {self.address}")
        for spec in self.spec.get("initContainers", []):
            expect(self.start(spec).process.wait() == 0, f"{spec['name']} of {self.name} has failed")
        (spec,) = self.spec["containers"]
        while not self.deleted.is_set():
            self.supervise(spec)
            self.deleted.wait(None if self.spec["restartPolicy"] == "Never" else 10)
        self.address = ""
        self.sandbox.close()
        self.report("Succeeded")
        self.api.change("DELETE", self.path, {"gracePeriodSeconds": 0})

    def find_volumes(self) -> dict[str, pathlib.Path] | None:
        """The folder of each volume, or None while a claim or a Secret is missing."""
        folders, group = {}, self.spec["securityContext"].get("fsGroup", 0)
        for volume in self.spec["volumes"]:
            secret = volume.get("secret")
            source = self.api.find(f"{CORE}/secrets/{secret['secretName']}" if secret else
                                   f"{CORE}/persistentvolumeclaims/{volume['persistentVolumeClaim']['claimName']}")
            if not source or "deletionTimestamp" in source["metadata"]:
                return None
            folder = folders[volume["name"]] = ROOT / "volumes" / (source["metadata"]["uid"] + (self.metadata["uid"] if secret else ""))
            folder.mkdir(parents=True, exist_ok=True)
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
            if not secret:
                (folder / "lost+found").mkdir(0o700, exist_ok=True)
            for name, content in source.get("data", {}).items():
                (folder / name).write_bytes(base64.b64decode(content))
                (folder / name).chmod(secret["defaultMode"])
        return folders

    def start(self, spec: Object) -> Container:
        expect(set(spec) <= KNOWN_FIELDS, f"this test does not know {set(spec) - KNOWN_FIELDS}")
        fields = {"metadata.name": self.name, "metadata.namespace": self.metadata["namespace"], "status.podIP": self.address}
        variables: dict[str, str] = {}
        for one in spec.get("env", []):
            variables[one["name"]] = fields[one["valueFrom"]["fieldRef"]["fieldPath"]] if "valueFrom" in one else expanded(one["value"], variables)
        security = self.spec["securityContext"] | spec["securityContext"]
        return Container(self.image, self.sandbox, Settings(
            entry_point=[expanded(word, variables) for word in spec.get("command", [])],
            arguments=[expanded(word, variables) for word in spec.get("args", [])],
            variables=variables,
            mounts=[Mount(self.volumes[one["name"]], one["mountPath"], one.get("readOnly", False)) for one in spec["volumeMounts"]],
            has_read_only_root=security.get("readOnlyRootFilesystem", False),
            user=security.get("runAsUser"), group=security.get("runAsGroup"), further_group=security.get("fsGroup"),
            directory=spec.get("workingDir")), LOGS / f"{self.name}@{self.address}.log")

    def supervise(self, spec: Object) -> None:
        """Runs the container until it exits, or the pod is deleted. No event of the test justifies a kill."""
        container = self.start(spec)
        while not container.first_process() and container.process.poll() is None:
            time.sleep(0.01)
        ENTRIES.mkdir(exist_ok=True)
        (ENTRIES / self.name).write_text(f'exec {shlex.join(container.entry())} "$@"\n')
        self.is_ready = "readinessProbe" not in spec
        self.report("Running")
        ended = threading.Event()
        prober = in_background(self.probe_all, spec, ended)
        while container.process.poll() is None and not self.deleted.wait(0.1):
            pass
        ended.set()
        (ENTRIES / self.name).unlink()
        if not self.deleted.is_set():
            self.exits += 1
            say(f"    {self.name} has exited with status {container.process.returncode}")
        expect(container.stop(self.spec["terminationGracePeriodSeconds"]), f"{self.name} has not stopped at SIGTERM")
        prober.join()
        self.is_ready = False
        self.report("Running")

    def probe_all(self, spec: Object, ended: threading.Event) -> None:
        def follow(kind: str, until_success: bool = False) -> None:
            probe, failures = spec[kind], 0
            port = {one["name"]: one["containerPort"] for one in spec["ports"]}.get(probe["httpGet"]["port"], probe["httpGet"]["port"])
            expect(probe["successThreshold"] == 1, "this test knows no successThreshold")
            ended.wait(probe.get("initialDelaySeconds", 0))
            while not ended.is_set():
                failures = 0 if 200 <= get(self.address, port, probe["httpGet"]["path"], probe["timeoutSeconds"]) < 400 else failures + 1
                if ended.is_set() or (until_success and not failures):
                    return
                has_failed = failures >= probe["failureThreshold"]
                if kind != "readinessProbe" and has_failed:
                    fail(f"a kubelet would kill {self.name}, whose {kind} has failed")
                if kind == "readinessProbe" and (has_failed if self.is_ready else not failures):
                    self.is_ready = not self.is_ready
                    say(f"    {self.name} is {'ready' if self.is_ready else 'not ready'}")
                    self.report("Running")
                ended.wait(probe["periodSeconds"])

        if "startupProbe" in spec:
            follow("startupProbe", until_success=True)
        for thread in [in_background(follow, kind) for kind in ("livenessProbe", "readinessProbe") if kind in spec]:
            thread.join()

    def report(self, phase: str) -> None:
        now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        self.api.change("PATCH", f"{self.path}/status", {"status": {
            "phase": phase, "podIP": self.sandbox.address, "podIPs": [{"ip": self.sandbox.address}],
            "conditions": [{"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now}]}})
