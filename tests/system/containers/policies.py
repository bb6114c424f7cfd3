"""The policies that the namespaces of a shared cluster usually have, and what NetworkPolicies allow."""
from .control_plane import Object


def policy(kind: str, spec: Object, version: str = "v1") -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "usual"}, "spec": spec}


# The range has no defaults for memory, so the quota refuses each container that does not state its own.
USUAL = {"apiVersion": "v1", "kind": "List", "items": [
    policy("ResourceQuota", {"hard": {"requests.cpu": "4", "requests.memory": "8Gi", "limits.cpu": "8", "limits.memory": "16Gi"}}),
    policy("LimitRange", {"limits": [{"type": "Container", "default": {"cpu": "200m"}, "min": {"cpu": "50m"}, "max": {"cpu": "2"},
                                      "maxLimitRequestRatio": {"cpu": "4", "memory": "4"}}]}),
    policy("NetworkPolicy", {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]}, "networking.k8s.io/v1")]}


def allows(policies: list[Object], sender: str | None, receiver: str | None, port: int, protocol: str = "TCP") -> bool:
    """Pods of the namespace are given by their label app.kubernetes.io/name. None is a pod elsewhere, without policies."""
    def selects(selector: Object, pod: str | None) -> bool:
        return pod is not None and selector.get("matchLabels", {}).items() <= {"app.kubernetes.io/name": pod}.items()

    def passes(own: str | None, direction: str, field: str, other: str | None) -> bool:
        rules = [rule for one in policies if selects(one["spec"]["podSelector"], own) for rule in one["spec"].get(direction, [])]
        return own is None or any({"port": port, "protocol": protocol} in rule["ports"] and
                                  (field not in rule or any(selects(peer["podSelector"], other) for peer in rule[field])) for rule in rules)

    return passes(sender, "egress", "to", receiver) and passes(receiver, "ingress", "from", sender)
