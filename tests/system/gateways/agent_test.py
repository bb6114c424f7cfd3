"""`conclave catalog --agent` with real processes, as docs/agent.md describes it."""
import http.client
import http.server
import json
import re
import shutil
import signal
import socket
import threading
import time
from typing import Any

from rig import BIN, Process, Rig, get


class Agent(Rig):
    def setUp(self) -> None:
        super().setUp()
        [self.store] = self.start_store(BIN / "conclaved").values()
        self.agent_port = self.port()

    def start_agent(self, *flags: object, port: int = 0) -> Process:
        port = port or self.agent_port
        process = self.conclave("catalog", "--listen", f"127.0.0.1:{port}", "--agent", f"agent-{port}",
                                "--advertise", "127.0.0.1", *flags)
        self.until("the agent", lambda: get(port, "/v1/status/leader")[0] == 200)
        return process

    def put(self, path: str, body: object = None, port: int = 0, **headers: str) -> int:
        connection = http.client.HTTPConnection("127.0.0.1", port or self.agent_port, timeout=60)
        self.addCleanup(connection.close)
        connection.request("PUT", f"/v1/agent/{path}", json.dumps(body) if body else "", headers)
        return connection.getresponse().status

    def register(self, name: str, **fields: object) -> None:
        self.assertEqual(self.put("service/register", {"Name": "web", "ID": name, "Port": 80, **fields}), 200)

    def read(self, path: str) -> Any:
        status, body, _ = get(self.agent_port, f"/v1/{path}")
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def comes_to(self, **statuses: str) -> None:
        self.until(f"{statuses}", lambda: statuses == dict(re.findall(
            r"^\+svc/web/(\w+)@.*?^status=(\w+)", self.output("get", "--prefix", "+svc/"), re.S | re.M)))

    def test_the_life_of_an_instance(self) -> None:
        self.start_agent()
        tagged = {"grpc": {"Address": "grpc://127.0.0.1:9000", "Port": 9000}}
        self.register("a", Check={"TTL": "1h"}, Meta={"team": "shop"}, TaggedAddresses=tagged)
        self.comes_to(a="starting")
        self.put("check/pass/service:a")
        self.until("the catalog", lambda: get(self.agent_port, "/v1/health/service/web?passing")[1].startswith("[{"))
        [entry] = self.read("health/service/web?passing")
        self.assertEqual([entry["Service"][field] for field in ("ID", "Meta", "TaggedAddresses")], ["a", {"team": "shop"}, tagged])
        self.put("check/warn/service:a")
        self.until("the warning", lambda: self.read("health/state/warning") and not self.read("health/service/web?passing"))
        self.comes_to(a="up")
        self.do("override", "--host", "127.0.0.1")
        self.assertEqual(self.output("discover", "web").split()[2], "draining")
        self.do("override", "--host", "127.0.0.1", "--clear")
        self.put("service/maintenance/a?enable=true&reason=disk")
        self.comes_to(a="draining")
        self.until("the check of the maintenance", lambda: ("Service Maintenance Mode", "a", "disk") in [
            (each["Name"], each["ServiceID"], each["Notes"]) for each in self.read("health/checks/web")])
        self.put("service/deregister/a")
        self.comes_to()

    def test_checks_are_run(self) -> None:
        seen = set()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_HEAD(self) -> None:
                seen.add((self.command, self.headers["X-Key"], self.rfile.read(int(self.headers["Content-Length"] or 0))))
                self.send_response(int(self.path[1:]))
                self.send_header("Content-Length", "5" if self.command == "HEAD" else "0")
                self.end_headers()

            do_GET = do_POST = do_HEAD

            def log_message(self, *_: object) -> None:
                pass

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        address = f"127.0.0.1:{server.server_port}"
        self.start_agent()
        checks = {"head": {"HTTP": f"http://{address}/200", "Method": "HEAD"},
                  "post": {"HTTP": f"http://{address}/200", "Method": "POST", "Body": "b", "Header": {"X-Key": ["k"]}},
                  "failing": {"HTTP": f"http://{address}/503"}, "tcp": {"TCP": address},
                  "grpc": {"GRPC": f"127.0.0.1:{self.port()}"}, "busy": {"HTTP": f"http://{address}/429"},
                  "moved": {"HTTP": f"http://{address}/302"}}
        for name, check in checks.items():
            self.register(name, Check={"Interval": "1s", "Status": "critical" if name in ("head", "post", "tcp", "busy", "moved") else "passing", **check})
        self.comes_to(head="up", post="up", failing="down", tcp="up", grpc="down", busy="up", moved="up")
        self.assertEqual([self.read("agent/checks")[f"service:{name}"]["Status"] for name in ("busy", "moved")], ["passing", "passing"])
        self.assertEqual(seen, {("HEAD", None, b""), ("POST", "k", b"b"), ("GET", None, b"")})
        self.assertIn("503", self.read("agent/checks")["service:failing"]["Output"])

    def test_registrations_outlast_the_agent_and_the_store(self) -> None:
        agent = self.start_agent("--ttl", "1h")
        self.register("a", Check={"TCP": self.endpoints, "Interval": "1h"})
        self.register("b", Check={"TTL": "1h", "Status": "passing"})
        self.register("c")
        self.put("service/maintenance/c?enable=true")
        self.comes_to(a="up", b="up", c="draining")
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "watch", "+svc/web/a", "+svc/web/d", "--rev",
                   json.loads(self.output("get", "x", "-w", "json"))["header"]["revision"] + 1, output="changes")
        for round_number, number in enumerate((signal.SIGTERM, signal.SIGKILL), 1):
            agent.send_signal(number)
            agent.wait()
            agent = self.start_agent("--ttl", "1h" if number == signal.SIGTERM else "10s")
            self.until("the keys are taken over", lambda: (self.folder / "changes").read_text().count("PUT") >= 3 * round_number)
        self.assertNotRegex((self.folder / "changes").read_text(), "DELETE|status=(down|starting)")
        self.store.kill()
        self.store.wait()
        [data] = self.folder.glob("m[0-9]*")
        shutil.rmtree(data)
        assert isinstance(self.store.args, list)
        self.start(*self.store.args)
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        self.comes_to(a="up", b="up", c="draining")

    def test_only_an_agent_that_dies_loses_its_instances(self) -> None:
        for number, is_lost in (signal.SIGTERM, False), (signal.SIGKILL, True):
            agent = self.start_agent("--ttl", "2s")
            self.register("a")
            self.until("the presence record", lambda: "+seen:" in self.output("get", "--prefix", "+svc/"))
            agent.send_signal(number)
            agent.wait()
            self.comes_to()
            self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", output="status").wait()
            self.assertEqual("has lost a@" in (self.folder / "status").read_text(), is_lost)

    def test_a_restart_keeps_an_instance_whose_check_outlasts_the_lease(self) -> None:
        answers = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                answers.wait()
                self.send_response(200)
                self.end_headers()

            def log_message(self, *words: object) -> None:
                pass

        def lease() -> int:
            found = json.loads(self.output("get", "--prefix", "+svc/web/a", "-w", "json")).get("kvs")
            return int(found[0]["lease"]) if found else 0

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        self.addCleanup(answers.set)
        answers.set()
        agent = self.start_agent("--ttl", "1h")
        self.register("a", Check={"HTTP": f"http://127.0.0.1:{server.server_port}/", "Interval": "1h", "Timeout": "5m"})
        self.comes_to(a="up")
        answers.clear()
        former = lease()
        agent.kill()
        agent.wait()
        agent = self.start_agent("--ttl", "1h")
        self.until("the takeover", lambda: lease() not in (0, former))
        self.do("lease", "revoke", f"{former:x}")
        self.comes_to(a="up")
        # An agent that has been away for longer than its lease does not trust the saved result.
        agent.kill()
        agent.wait()
        self.do("lease", "revoke", f"{lease():x}")
        self.start_agent()
        self.register("b")
        self.comes_to(b="up")
        answers.set()
        self.comes_to(a="up", b="up")

    def test_an_unreadable_file_costs_only_its_service(self) -> None:
        agent = self.start_agent()
        for name in "ab":
            self.register(name)
        agent.kill()
        agent.wait()
        first = self.folder / f"agent-{self.agent_port}/1.service.json"
        self.assertEqual(first.stat().st_mode & 0o777, 0o600)
        first.unlink()
        first.mkdir()
        self.start_agent()
        self.assertEqual(list(self.read("agent/services")), ["b"])
        self.assertIn(first.name, self.recent())

    def test_a_crashed_application_gives_way_to_the_next_one_on_its_port(self) -> None:
        self.start_agent()
        port = self.port()
        fields = {"Port": port, "Check": {"TCP": f"127.0.0.1:{port}", "Interval": "1s"}}
        with socket.create_server(("127.0.0.1", port)):
            self.register("a", **fields)
            self.comes_to(a="up")
        self.comes_to(a="down")
        with socket.create_server(("127.0.0.1", port)):
            self.register("admin", Name="admin", **fields)
            self.until("the newcomer", lambda: self.read("health/service/admin?passing"))
            self.until("the reason", lambda: "admin may be answering" in self.read("agent/checks")["service:a"]["Output"])
            self.comes_to(a="down")

    def test_it_starts_with_a_damaged_copy_outlasts_sighup_and_lists_nodes(self) -> None:
        (self.folder / f"agent-{self.agent_port}").mkdir()
        (self.folder / f"agent-{self.agent_port}/registry").write_text("garbage")
        self.start_agent().send_signal(signal.SIGHUP)
        self.assertEqual(self.read("catalog/services"), {})
        self.register("a")
        self.register("b", Weights={"Passing": 1, "Warning": 1})
        self.until("the warning", lambda: "default weight" in self.output("status"))
        self.assertEqual([node["Node"] for node in self.read("catalog/nodes")], ["127.0.0.1"])
        self.assertEqual(list(self.read("catalog/node/127.0.0.1")["Services"]), ["a", "b"])
        self.assertIsNone(self.read("catalog/node/other"))

    def test_an_application_starts_while_the_cluster_is_unreachable(self) -> None:
        self.store.send_signal(signal.SIGSTOP)
        self.start_agent()
        self.assertEqual(get(self.agent_port, "/v1/kv/config/web/?recurse")[0], 404)
        self.register("a", Check={"TTL": "1h"})
        self.assertEqual(self.put("check/pass/service:a"), 200)
        self.assertEqual(get(self.agent_port, "/v1/catalog/services")[0], 503)
        self.assertEqual(get(self.agent_port, "/v1/health/service/web")[0], 503)
        self.store.send_signal(signal.SIGCONT)
        self.comes_to(a="up")

    def test_two_machines_may_use_one_id(self) -> None:
        for port, address in (self.agent_port, "127.0.0.1"), (self.port(), "127.0.0.2"):
            self.start_agent(port=port)
            self.put("service/register", {"Name": "web", "Port": 80, "Address": address}, port)
        self.comes_to(web="up")
        self.until("both", lambda: self.output("discover", "web", "-w", "addr").split() == ["127.0.0.1:80", "127.0.0.2:80"])

    def test_an_application_waits_for_its_drain(self) -> None:
        self.start_agent()
        self.register("a")
        self.comes_to(a="up")
        began = time.monotonic()
        self.assertEqual(self.put("service/deregister/a"), 200)
        self.assertGreaterEqual(time.monotonic() - began, 3)

    def test_who_may_register(self) -> None:
        service = {"Name": "web", "Port": 80}
        catalog = self.port()
        self.conclave("catalog", "--listen", f"127.0.0.1:{catalog}")
        self.until("the catalog", lambda: get(catalog, "/health")[0] == 200)
        self.assertEqual(self.put("service/register", service, catalog), 405)
        self.assertEqual(self.conclave("catalog", "--agent", "other", "--listen", ":0").wait(), 123)
        self.start_agent()
        self.assertEqual(self.put("service/register", service, Origin="http://localhost"), 403)
        self.assertNotEqual(self.conclave("catalog", "--agent", f"agent-{self.agent_port}", "--listen", "127.0.0.1:0").wait(), 0)
        self.assertIn("another agent uses", self.recent())
        (self.folder / "token").write_text("secret\n")
        guarded = self.port()
        self.start_agent("--agent-token-file", "token", port=guarded)
        self.assertEqual([self.put(f"service/register?token={token}", service, guarded) for token in ("", "secreT", "secret")],
                         [403, 403, 200])
        for header in {"X-Consul-Token": "secret"}, {"Authorization": "Bearer secret"}:
            self.assertEqual(self.put("service/register", service, guarded, **header), 200)
        self.assertEqual(get(guarded, "/v1/agent/services")[0], 403)
