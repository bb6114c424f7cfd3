"""Consul's real clients register with `conclave catalog --agent`, and get requests through Traefik and Envoy."""
import json
import shutil
import signal
import subprocess
import sys
import threading
import time
import urllib.request

from envoy_rig import EnvoyRig
from manual_gateways import HERE, manual_file
from rig import BIN, PEERS, Process, get

JAR, GO, LIBRARIES = PEERS / "consul-spring.jar", PEERS / "consul-go", PEERS / "consul-python"


class Clients(EnvoyRig):
    def start_spring(self, port: int) -> Process:
        (self.folder / "application.properties").write_text(manual_file("application.properties", "agent.md"))
        process = self.start(shutil.which("java") or "java", "-XX:TieredStopAtLevel=1", "-jar", JAR,
                             "--spring.application.name=web", "--server.address=127.0.0.1", f"--server.port={port}",
                             f"--spring.cloud.consul.port={self.bridge_ports['8500']}", *(
                                 f"--spring.cloud.consul.discovery.{each}" for each in (
                                     "ip-address=127.0.0.1", "tags=traefik.enable=true", "health-check-interval=1s")))
        deadline = time.monotonic() + 300  # a loaded machine takes minutes
        while get(port, "/")[0] != 200:
            self.assertTrue(process.poll() is None and time.monotonic() < deadline, self.recent())
            time.sleep(0.5)
        return process

    def stop_spring(self, process: Process, port: int) -> None:
        """Does what systemd does with the manual's ExecStop line."""
        agent_port = self.bridge_ports["8500"]
        line = self.localized(manual_file("stop.conf", "agent.md")).partition("ExecStop=-")[2]
        self.assertIn(f"web-{port}", json.loads(get(agent_port, "/v1/agent/services")[1]))
        subprocess.run(line.replace("web-8080", f"web-{port}").split(), check=True)
        self.assertNotIn(f"web-{port}", json.loads(get(agent_port, "/v1/agent/services")[1]))
        process.terminate()
        process.wait()

    def comes_to(self, names: set[str]) -> None:
        for port in self.gateways:
            self.until(f"requests on {port} go to {names}", lambda: {get(port, "/")[1] for _ in range(20)} == names)

    def test_gateways_tell_apart_two_machines_that_use_one_id(self) -> None:
        self.start_store(BIN / "conclaved")
        agents = {"a": self.port(), "b": self.port()}

        def put(name: str, path: str, body: object = None) -> None:
            request = urllib.request.Request(f"http://127.0.0.1:{agents[name]}/v1/agent/service/{path}",
                                             json.dumps(body).encode(), method="PUT")
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60).close()

        for (name, agent_port), host in zip(agents.items(), ("127.0.0.1", "localhost")):
            self.conclave("catalog", "--listen", f"127.0.0.1:{agent_port}", "--agent", name)
            self.listening(agent_port)
            port = self.port()
            self.start(sys.executable, HERE / "backend.py", port, name)
            put(name, "register", {"Name": "web", "Address": host, "Port": port, "Tags": ["traefik.enable=true"]})
        self.gateways = [self.traefik_by_catalog(), self.generated()]
        for name in agents:
            self.comes_to(set(agents))
            put(name, "maintenance/web?enable=true")
            self.comes_to(set(agents) - {name})
            put(name, "maintenance/web?enable=false")

    def test_applications_come_and_go(self) -> None:
        if not all(path.exists() for path in (JAR, GO, LIBRARIES)):
            self.skipTest("Consul's clients are missing: see scripts/setup.sh")
        [store] = self.start_store(BIN / "conclaved").values()
        agent_port = self.bridge_ports["8500"]
        words = (*self.command("catalog", "agent.md"), "--advertise", "127.0.0.1")
        agent = self.bridges[self.command("catalog", "gateways.md")] = self.conclave(*words)
        self.listening(agent_port)
        ports = {name: self.port() for name in ("spring", "go", "python")}
        spring = self.start_spring(ports["spring"])
        self.start(GO, f"127.0.0.1:{agent_port}", ports["go"])
        self.start(sys.executable, "-B", HERE / "consul_clients/application.py", LIBRARIES, agent_port, ports["python"])
        self.gateways = [self.traefik_by_catalog(), self.generated()]
        self.comes_to(set(ports))

        answers: list[tuple[int, str, str]] = []
        stop = threading.Event()

        def load() -> None:
            while not stop.wait(0.05):
                answers.extend(get(port, "/") for port in self.gateways)

        thread = threading.Thread(target=load)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        for name, port in ports.items():
            self.assertEqual(get(port, "/maintenance?on=true", "POST")[0], 200, self.recent())
            self.comes_to(set(ports) - {name})
            self.assertEqual(get(ports["spring"], "/view")[1], "OUT_OF_SERVICE 2" if name == "spring" else "UP 2")
            self.assertEqual(get(port, "/maintenance?on=false", "POST")[0], 200, self.recent())
            self.comes_to(set(ports))

        store.send_signal(signal.SIGSTOP)
        agent.kill()
        agent.wait()
        self.conclave(*words)
        self.listening(agent_port)
        for _ in range(10):
            self.assertEqual(get(ports["spring"], "/actuator/health")[0], 200, self.recent())
            time.sleep(0.5)
        store.send_signal(signal.SIGCONT)
        self.comes_to(set(ports))

        self.stop_spring(spring, ports["spring"])
        self.assertEqual(get(ports["go"], "/leave", "POST")[0], 200, self.recent())
        self.comes_to({"python"})
        stop.set()
        thread.join()
        print(f"{len(answers)} requests", file=sys.stderr)
        self.assertEqual([each for each in answers if each[0] != 200], [], self.recent())

        # Without the manual's line, Spring deregisters by itself.
        spring = self.start_spring(ports["spring"])
        self.comes_to({"python", "spring"})
        spring.terminate()
        spring.wait()
        self.assertEqual(get(ports["python"], "/leave", "POST")[0], 200, self.recent())
        self.until("an empty service", lambda: self.output("get", "--prefix", "+svc/") == "")
