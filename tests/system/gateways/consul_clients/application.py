"""application.py LIBRARIES AGENT_PORT PORT: the application of go/main.go with py-consul. It answers "python"."""
import http.server
import importlib
import sys

sys.path.insert(0, sys.argv[1])
consul = importlib.import_module("consul")
agent = consul.Consul(host="127.0.0.1", port=int(sys.argv[2])).agent
port = int(sys.argv[3])


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\nConnection: close\r\n\r\npython")

    def do_POST(self) -> None:
        if self.path == "/leave":
            assert agent.service.deregister("web/python")
        else:
            assert agent.service.maintenance("web/python", self.path.partition("=")[2], "a test")
        self.do_GET()


server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Handler)
assert agent.service.register("web", "web/python", port=port, tags=["traefik.enable=true"], check=consul.Check.ttl("1h"),
                              extra_checks=[consul.Check.tcp("127.0.0.1", port, "1s", deregister="10m")])
assert agent.check.ttl_pass("service:web/python:1")
server.serve_forever()
