"""`conclave catalog` as an HTTP client sees it."""
import concurrent.futures
import http.client
import json
from typing import Any

from rig import BIN, PEERS, Rig, get


class OnConclaved(Rig):
    store = BIN / "conclaved"

    def test_follows_the_registry_and_outlasts_the_store(self) -> None:
        [member] = self.start_store(self.store).values()
        text = '"q" <b>\n,\u00e9'
        stored = text.replace("\n", "\\n")
        self.do("put", "+svc/web/a/instance", f"address=[::1]:80\ntag.0={stored}\nmetadata.a-b={stored}\n")
        port, bare = self.port(), self.port()
        flags = ("catalog", "--listen", f"127.0.0.1:{port}", "--copy", "copy")
        bridge = self.conclave(*flags)
        path = "/v1/health/service/web?passing"
        self.until("a view", lambda: get(port, path)[0] == 200)
        _, body, index = get(port, path)
        service = json.loads(body)[0]["Service"]
        self.assertEqual([service[name] for name in ("Address", "Port", "Tags", "Meta")],
                         ["::1", 80, [text], {"a-b": text}])
        self.assertEqual(json.loads(get(port, "/http_sd")[1])[0]["labels"]["__meta_conclave_metadata_a_b"], text)
        self.assertEqual(get(port, f"{path}&index={index}&wait=50ms"), (200, body, index))
        self.assertEqual(get(port, "/v1/kv/a", "PUT")[0], 405)
        self.assertEqual(get(port, "/v1/kv/fabio?recurse")[::2], (404, "1"))

        with concurrent.futures.ThreadPoolExecutor() as threads:
            blocked = threads.submit(get, port, f"{path}&index={index}")
            self.until("a wait", lambda: "\nconclave_http_waiting_requests 1\n" in get(port, "/metrics")[1])
            self.do("put", "+svc/api/a/instance", "address=127.0.0.1:81\n")
            self.do("override", "web", "a", "--status", "draining")
            self.assertEqual(blocked.result()[1], "[]")
            self.assertGreater(int(blocked.result()[2]), int(index))

        names = get(port, "/v1/catalog/services")[1]
        bridge.terminate()
        bridge.wait()
        member.kill()
        self.conclave(*flags)
        self.until("the copy", lambda: get(port, "/health")[0] == 200)
        self.assertEqual(get(port, "/v1/catalog/services")[1], names)
        self.conclave("catalog", "--listen", f"127.0.0.1:{bare}")
        self.until("a refusal", lambda: get(bare, "/health")[0] == 503)
        self.assertEqual(get(bare, "/v1/catalog/services")[0], 503)

    def test_missing_instances_are_shown(self) -> None:
        self.start_store(self.store)
        for name in "abcd":
            self.do("put", f"+svc/web/{name}{'' if name == 'd' else '-lost'}/instance", f"address=127.0.0.7:{ord(name)}")
        port, strict = self.port(), self.port()
        bridge = self.conclave("catalog", "--listen", f"127.0.0.1:{port}")
        self.conclave("catalog", "--listen", f"127.0.0.1:{strict}", "--keep-missing", "0")
        self.until("views", lambda: get(port, "/health")[0] == get(strict, "/health")[0] == 200)
        self.do("del", "+svc/web/a", "+svc/web/d")
        self.until("the list", lambda: self.output("discover", "web").count(" missing ") == 3)
        self.assertEqual(self.output("discover", "web", "-w", "addr"), "127.0.0.7:100\n")
        self.assertEqual(json.loads(self.output("discover", "web", "-w", "json"))["missing"][0],
                         {"id": "a-lost", "address": "127.0.0.7:97"})
        news = "has 3 missing instances that still get requests: a-lost, b-lost, c-lost"
        self.assertIn("web " + news, self.recent())
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", output="status").wait()
        self.assertIn(news, (self.folder / "status").read_text())
        self.assertIn("\nconclave_registry_missing_instances 3\n", get(port, "/metrics")[1])
        self.assertEqual([len(json.loads(get(each, "/v1/health/service/web?passing")[1])) for each in (port, strict)], [4, 1])
        self.do("put", "+svc/web/a-lost/instance", "address=127.0.0.7:97")
        self.do("override", "web", "b-lost", "--status", "down")
        self.until("a shorter list", lambda: self.output("discover", "web").count(" missing ") == 1)
        bridge.terminate()
        self.until("no list", lambda: "missing" not in self.output("discover", "web"))

    def test_answers_the_requests_of_apisix_and_fabio(self) -> None:
        """The requests and fields are those in their sources; neither program runs here."""
        self.start_store(self.store)
        port = self.port()
        self.conclave("catalog", "--listen", f"127.0.0.1:{port}")
        self.until("a view", lambda: get(port, "/health")[0] == 200)
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        self.addCleanup(connection.close)

        def ask(path: str, status: int = 200) -> tuple[Any, int]:
            connection.request("GET", "/v1" + path, headers={"X-Consul-Token": ""})
            answer = connection.getresponse()
            body, index = answer.read(), int(answer.headers["X-Consul-Index"])
            self.assertEqual(answer.status, status, path)
            # With index 0 Fabio would spin, and APISIX take it for a failure.
            self.assertGreater(index, 0, path)
            self.assertTrue(answer.headers["X-Consul-LastContact"].isdigit(), path)
            if status != 200:
                return None, index
            # APISIX decodes a body only if its type is exactly this.
            self.assertEqual(answer.headers["Content-Type"], "application/json", path)
            return json.loads(body), index

        def announce(number: int, status: str) -> None:
            self.do("put", f"+svc/web/i{number}/instance",
                    f"address=10.0.0.7:{number}\nstatus={status}\ntag.0=urlprefix-web/\n")
            self.until("the instance", lambda: f'"i{number}"' in get(port, "/v1/health/state/any")[1])

        self.assertEqual(ask("/agent/self")[0]["Config"]["Datacenter"], "dc1")
        ask("/kv/fabio/config?consistent=&recurse=", 404)
        self.assertEqual(ask("/catalog/services?wait=60s&index=0")[0], {})
        self.assertEqual(ask("/health/state/any?wait=60s&index=0")[0], [])
        announce(80, "up")
        names, index = ask("/catalog/services?")
        announce(81, "draining")
        # Old versions of APISIX watch only the names, and read the instances when this index moves.
        self.assertNotEqual(ask("/catalog/services?")[1], index)
        self.assertEqual(ask(f"/catalog/services?wait=60s&index={index}")[0], names)
        [passing] = ask("/health/service/web?passing")[0]
        self.assertEqual([passing["Service"][name] for name in ("Address", "Port", "Meta")], ["10.0.0.7", 80, {}])

        # Fabio takes the checks that have its tag, and finds their instances by node and id.
        checks = {(check["Node"], check["ServiceID"]): (check["ServiceName"], check["ServiceTags"], check["Status"])
                  for check in ask("/health/state/any?consistent=")[0]}
        tags = ["urlprefix-web/"]
        self.assertEqual([(row["ServiceName"], row["ServiceTags"], row["ServiceAddress"], row["ServicePort"],
                           checks[row["Node"], row["ServiceID"]]) for row in ask("/catalog/service/web?consistent=")[0]],
                         [("web", tags, "10.0.0.7", 80, ("web", tags, "passing")),
                          ("web", tags, "10.0.0.7", 81, ("web", tags, "critical"))])


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
