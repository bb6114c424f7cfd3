"""Kubernetes' real API server, with conclaved as its store, and its real controllers."""
import http.client
import json
import os
import secrets
import ssl
import subprocess
from typing import Any

from ...chaos.network import CLIENTS_ADDRESS
from .support import BUILD, LOGS, ROOT, TOOLS, expect, output_of, until

Object = dict[str, Any]
FOLDER = ROOT / "control-plane"
PORT = 6443
CONTROLLERS = "statefulset,deployment,replicaset,disruption,serviceaccount,pvc-protection,resourcequota"


def start(*words: object) -> None:
    with open(LOGS / f"{os.path.basename(str(words[0]))}.log", "ab") as log:
        subprocess.Popen([str(word) for word in words], cwd=FOLDER, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


class ControlPlane:
    def __init__(self) -> None:
        FOLDER.mkdir()
        self.token, key, certificate = secrets.token_hex(), FOLDER / "api.key", FOLDER / "api.pem"
        output_of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api", "-addext", "subjectAltName=IP:127.0.0.1",
                  "-keyout", key, "-out", certificate)
        self.tls = ssl.create_default_context(cafile=certificate)
        (FOLDER / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        os.environ["KUBECONFIG"] = str(FOLDER / "config")
        (FOLDER / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": str(certificate)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        start(BUILD / "bin/conclaved", "--listen-client-urls=http://127.0.0.1:12379")
        start(TOOLS / "kube-apiserver", "--etcd-servers=http://127.0.0.1:12379", "--bind-address=127.0.0.1", f"--secure-port={PORT}",
              f"--advertise-address={CLIENTS_ADDRESS}", "--service-cluster-ip-range=10.0.0.224/28", "--token-auth-file=tokens",
              "--authorization-mode=RBAC", f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
              "--service-account-issuer=test", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
              # Without this flag, a privileged pod would be refused even without a policy.
              "--allow-privileged")
        until("the API server is ready", self.is_ready)
        start(TOOLS / "kube-controller-manager", "--kubeconfig=config", f"--controllers={CONTROLLERS}", "--leader-elect=false", "--secure-port=0")

    def is_ready(self) -> bool:
        try:
            return self.request("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def request(self, method: str, path: str, body: Object | None = None) -> tuple[int, str]:
        connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=self.tls, timeout=60)
        try:
            connection.request(method, path, json.dumps(body) if body else None, {
                "Authorization": f"Bearer {self.token}",
                "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def find(self, path: str) -> Object | None:
        status, text = self.request("GET", path)
        expect(status in (200, 404), f"GET {path}: {text}")
        return dict(json.loads(text)) if status == 200 else None

    def get(self, path: str) -> Object:
        found = self.find(path)
        assert found, f"there is no {path}"
        return found

    def change(self, method: str, path: str, body: Object) -> None:
        status, text = self.request(method, path, body)
        expect(status < 300, f"{method} {path}: {text}")
