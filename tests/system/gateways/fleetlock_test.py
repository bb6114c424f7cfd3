"""`conclave fleetlock` as curl sees it."""
import concurrent.futures
import json
import os
import socket
import subprocess
import time
import unittest.mock

from rig import BIN, PEERS, Rig, get

HEADER = ("-H", "fleet-lock-protocol: true")
OK = (200, "")


class OnConclaved(Rig):
    store = BIN / "conclaved"

    def setUp(self) -> None:
        super().setUp()
        [self.member] = self.start_store(self.store).values()
        self.do("rollout", "start", "default", "--limit", 1)

    def serve(self, *flags: str) -> None:
        self.at = self.port()
        self.conclave("fleetlock", "--listen", f"127.0.0.1:{self.at}", *flags)
        self.until("health", lambda: get(self.at, "/health")[0] == 200)

    def curl(self, path: str, *words: str) -> tuple[int, str]:
        """The status and the error's kind."""
        output = subprocess.run(["curl", "-sS", "--path-as-is", "--max-time", "25", "-w", "%{http_code}", "-H", "Content-Type:",
                                 *words, f"http://127.0.0.1:{self.at}{path}"], capture_output=True, check=True).stdout
        if not output[:-3]:
            return int(output), ""
        error = json.loads(output[:-3])
        self.assertTrue(error["value"])
        return int(output[-3:]), error["kind"]

    def ask(self, host: object, group: object = "default", path: str = "/v1/pre-reboot") -> tuple[int, str]:
        return self.curl(path, *HEADER, "-d", json.dumps({"client_params": {"id": host, "group": group}}))

    def back(self, host: str, group: str = "default") -> tuple[int, str]:
        return self.ask(host, group, "/v1/steady-state")

    def test_the_protocol(self) -> None:
        self.serve("--long-poll", "0", "--groups", "default,versioned,typo")
        self.assertEqual([self.back("a"), self.ask("a"), self.ask("a"), self.back("A"), self.ask("A"), self.back("a"),
                          self.back("a"), self.ask("A")], [OK, OK, OK, OK, (423, "full"), OK, OK, OK])
        self.do("rollout", "pause", "default")
        self.assertEqual([self.ask("A"), self.back("A"), self.ask("A")], [OK, OK, (423, "paused")])
        self.do("rollout", "start", "versioned", "--version", 1)
        self.assertEqual(self.ask("a", "versioned"), (409, "not_standing"))
        self.assertEqual([self.ask("a", "typo"), self.back("a", "typo")], [(400, "unknown_group")] * 2)
        for host, group in (("", "g"), (7, "g"), ("a\nb", "default"), ("a", ""), ("a", "a/b"), ("a", None)):
            self.assertEqual(self.ask(host, group), (400, "invalid_client_identity"))
        for body in ("", "{", "[]", "{}", '{"client_params":1}', "[" * 60000):
            self.assertEqual(self.curl("/v1/pre-reboot", *HEADER, "-d", body), (400, "decode_error"))
        self.assertEqual(self.curl("/v1/pre-reboot", "-d", "{}"), (400, "missing_header"))
        self.assertEqual(self.curl("/v1/pre-reboot", *HEADER), (405, "method_not_allowed"))
        self.assertEqual(self.curl("/v2/pre-reboot"), (404, "not_found"))
        self.assertEqual(self.ask("a" * 70000), (413, "bad_request"))

    def test_windows_stops_and_zones(self) -> None:
        wrong = self.conclave("fleetlock", "--listen", "127.0.0.1:0", "--groups", "default,db_servers")
        self.assertEqual(wrong.wait(60), 123)
        self.assertIn("db_servers", self.recent())
        self.serve("--long-poll", "1s")
        self.do("rollout", "start", "other")
        self.assertEqual([self.ask("a", "other"), self.back("a", "other")], [(400, "unknown_group")] * 2)
        self.until("the log", lambda: "the group other is not in --groups" in self.recent())
        self.do("rollout", "set", "default", "--limit", 3, "--zone-limit", 1)
        east, west = "/zone/east/v1/pre-reboot", "/zone/west/v1/pre-reboot"
        self.assertEqual([self.ask("a", path=east), self.ask("b", path=east), self.ask("b", path=west), self.back("b")],
                         [OK, (423, "zone_full"), OK, OK])
        hour = time.gmtime().tm_hour
        self.do("rollout", "set", "default", "--window", f"{(hour + 3) % 24}:00-{(hour + 4) % 24}:00")
        self.assertEqual([self.ask("b"), self.ask("a"), self.back("a"), self.ask("a")],
                         [(423, "window_closed"), OK, OK, (423, "window_closed")])
        self.do("rollout", "set", "default", "--window", "none", "--deadline", "1ms")
        self.do("rollout", "hold", "default", "b")
        self.assertEqual([self.ask("b"), self.ask("a")], [(423, "held"), OK])
        self.until("the deadline", lambda: not self.output("get", "--prefix", "+rollout/default/s/t/h/").strip())
        self.assertEqual(self.ask("c"), (423, "stopped"))
        self.do("rollout", "release", "default", "a")
        self.assertEqual(self.ask("a"), (409, "failed"))
        self.do("rollout", "set", "default", "--deadline", 0)
        self.do("rollout", "forgive", "default")
        self.do("rollout", "run", "default", "--id", "p", "--state-dir", "p", "--reboot", "--", "true")
        self.assertEqual([self.back("p"), self.ask("p")], [OK, (409, "other_machine")])
        self.do("rollout", "abort", "default")
        self.assertEqual(self.ask("c"), (409, "aborted"))

    def test_doubled_slashes_and_a_client_that_closes_its_half(self) -> None:
        def half_closed(host: str, path: str) -> int:
            body = json.dumps({"client_params": {"id": host, "group": "default"}})
            with socket.create_connection(("127.0.0.1", self.at), 15) as connection:
                connection.sendall(f"POST {path} HTTP/1.1\r\n{HEADER[1]}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
                connection.shutdown(socket.SHUT_WR)
                with connection.makefile("rb") as file:
                    return int(file.read().split()[1])

        self.serve()
        self.do("rollout", "set", "default", "--limit", 3, "--zone-limit", 1)
        self.assertEqual([half_closed("a", "/zone/east/v1/pre-reboot"), half_closed("b", "//zone//east//v1/pre-reboot"),
                          half_closed("a", "//v1/steady-state"), half_closed("b", "/zone/east//v1/pre-reboot")],
                         [200, 423, 200, 200])
        self.assertIn("b (127.0.0.1)", self.output("rollout", "status", "default"))
        self.until("the log", lambda: "default: b (127.0.0.1) may reboot" in self.recent())

    def test_local_is_the_zone_that_the_plan_records(self) -> None:
        hour = time.gmtime().tm_hour
        with unittest.mock.patch.dict(os.environ, TZ="Asia/Tokyo"):
            self.do("rollout", "set", "default", "--window", f"{(hour + 8) % 24}:00-{(hour + 12) % 24}:00 local")
        with unittest.mock.patch.dict(os.environ, TZ="UTC"):
            self.serve()
            self.assertEqual([self.ask("a"), self.back("a")], [OK, OK])
            key = "+rollout/default/s/plan"
            lines = self.output("get", key, "--print-value-only").splitlines()
            self.do("put", key, "".join(f"{line}\n" for line in lines if line and "Tokyo" not in line))
            self.serve()
        self.assertEqual(self.ask("a"), (423, "window_closed"))

    def test_a_list_of_hosts_and_keep_up(self) -> None:
        (self.folder / "hosts").write_text("host,zone\na,east\nb,east\n")
        self.do("rollout", "set", "default", "--hosts", "hosts", "--limit", 2, "--zone-limit", 1)
        self.serve("--long-poll", "0")
        self.assertEqual([self.ask("a"), self.ask("b"), self.ask("c"), self.back("c")],
                         [OK, (423, "zone_full"), (409, "not_listed"), OK])
        for name in "xy":
            self.do("put", f"+svc/web/{name}/instance", f"address={name}:80")
        self.do("rollout", "set", "default", "--keep-up", "web=1")
        self.assertEqual([self.ask("a"), self.back("a"), self.ask("b")], [OK, OK, (409, "no_drain_host")])
        self.until("the log", lambda: "c (127.0.0.1) is refused" in self.recent() and "--keep-up none" in self.recent())
        self.do("rollout", "set", "default", "--keep-up", "none")
        self.assertEqual(self.ask("b"), OK)

    def test_a_full_store_takes_permits_back_and_gives_none(self) -> None:
        self.serve("--long-poll", "0")
        self.assertEqual(self.ask("a"), OK)
        subprocess.run(["curl", "-sSf", "-d", '{"action":"ACTIVATE","alarm":"NOSPACE","memberID":"1"}',
                        f"http://{self.endpoints}/v3/maintenance/alarm"], stdout=self.log, check=True)
        self.assertEqual([self.ask("a"), self.back("a"), self.ask("b")], [OK, OK, (503, "store_full")])
        self.do("alarm", "disarm")
        self.assertEqual(self.ask("b"), OK)

    def test_a_long_poll_and_an_outage(self) -> None:
        self.serve()
        self.assertEqual(self.ask("a"), OK)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            polling = threads.submit(self.ask, "b")
            self.until("a wait", lambda: "\nconclave_http_waiting_requests 1\n" in get(self.at, "/metrics")[1])
            self.assertEqual([self.back("a"), polling.result()], [OK, OK])
        self.member.kill()
        self.member.wait()
        self.assertEqual(self.ask("b"), (503, "unavailable"))
        self.until("ill health", lambda: get(self.at, "/health")[0] == 503)


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
