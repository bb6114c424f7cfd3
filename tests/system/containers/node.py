"""Stands in for a node: it runs the pods that the API server lists, and gives them Services and names."""
import functools
import time

from ...chaos import network
from .control_plane import ControlPlane, Object
from .forwarder import Forwarder
from .image import Image
from .name_server import NameServer
from .pod import CORE, NAMESPACE, Pod
from .support import in_background


class Node:
    def __init__(self, api: ControlPlane, image: Image) -> None:
        self.api, self.image = api, image
        self.pods: dict[str, Pod] = {}
        self.services: dict[str, Object] = {}
        self.forwarders: dict[tuple[str, int], Forwarder] = {}
        self.names = NameServer(self.addresses_of, zone="cluster.local")
        in_background(self.follow)

    def follow(self) -> None:
        while True:
            known = {pod.metadata["uid"]: pod for pod in self.pods.values()}
            pods = {}
            for one in self.api.get(f"{CORE}/pods")["items"]:
                uid = one["metadata"]["uid"]
                pod = pods[one["metadata"]["name"]] = known.pop(uid) if uid in known else Pod(self.api, self.image, one)
                if "deletionTimestamp" in one["metadata"]:
                    pod.deleted.set()
            for pod in known.values():
                pod.deleted.set()
            self.pods = pods
            self.services = {one["metadata"]["name"]: one["spec"] for one in self.api.get(f"{CORE}/services")["items"]}
            self.open_services()
            time.sleep(0.5)

    def open_services(self) -> None:
        for name, service in self.services.items():
            for port in service["ports"] if service["clusterIP"] != "None" else []:
                if (name, port["port"]) not in self.forwarders:
                    network.ip(f"address replace {service['clusterIP']}/24 dev switch")
                    self.forwarders[name, port["port"]] = Forwarder(
                        (service["clusterIP"], port["port"]), functools.partial(self.targets, name, port["targetPort"]))

    def endpoints(self, name: str) -> list[Pod]:
        service = self.services[name]
        return [pod for pod in self.pods.values() if pod.address and service["selector"].items() <= pod.metadata["labels"].items() and
                (service.get("publishNotReadyAddresses") or (pod.is_ready and not pod.deleted.is_set()))]

    def targets(self, service: str, port: int) -> list[tuple[str, int]]:
        return [(pod.address, port) for pod in self.endpoints(service)]

    def addresses_of(self, name: str) -> list[str]:
        for service, spec in self.services.items():
            domain = f"{service}.{NAMESPACE}.svc.cluster.local"
            if name == domain and spec["clusterIP"] != "None":
                return [spec["clusterIP"]]
            if name.endswith(domain) and spec["clusterIP"] == "None":
                return [pod.address for pod in self.endpoints(service)
                        if name in (domain, f"{pod.spec.get('hostname')}.{pod.spec.get('subdomain')}.{NAMESPACE}.svc.cluster.local")]
        return []
