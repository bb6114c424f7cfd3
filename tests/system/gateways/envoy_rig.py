"""Starts real Envoy behind `conclave xds`, with the generated bootstrap file or with the file that docs/xds.md links to."""
import re

from manual_gateways import ManualGateways, manual_file
from rig import PEERS, Process


class EnvoyRig(ManualGateways):
    def setUp(self) -> None:
        super().setUp()
        self.xds_ports = [self.port(), self.port()]
        self.xds: dict[int, Process] = {}

    def tearDown(self) -> None:
        log = (self.folder / "log").read_text(errors="replace")
        self.assertEqual([line for line in log.splitlines() if "has rejected" in line or "is ended" in line], [])

    def start_xds(self, number: int = 0) -> None:
        if number not in self.xds:
            self.xds[number] = self.conclave("xds", "--listen", f"127.0.0.1:{self.xds_ports[number]}")

    def start_envoy(self, port: int, suffix: str, text: str) -> int:
        self.start_xds()
        (self.folder / f"{port}.{suffix}").write_text(text)
        self.start(PEERS / "envoy", "-c", f"{port}.{suffix}", "--concurrency", 1, "--disable-hot-restart", "-l", "warn")
        return self.listening(port)

    def generated(self, *flags: str, bridges: int = 1) -> int:
        port = self.port()
        listen = ",".join(f"127.0.0.1:{each}" for each in self.xds_ports[:bridges])
        return self.start_envoy(port, "json", self.output(
            "xds", "--bootstrap", "envoy", "--listen", listen, "--envoy-listen", f"127.0.0.1:{port}", *flags))

    def own_file(self, text: str = "") -> int:
        port = self.port()
        ports = {"8080": port, "18000": self.xds_ports[0]}
        return self.start_envoy(port, "yaml", re.sub(r"(?<=port_value: )\d+", lambda number: str(ports[number[0]]),
                                                     text or manual_file("envoy.yaml", "xds.md")))
