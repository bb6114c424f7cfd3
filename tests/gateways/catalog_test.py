"""`conclave catalog` as an HTTP client sees it."""
import concurrent.futures
import json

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


class OnEtcd(OnConclaved):
    store = PEERS / "etcd"
