"""backend.py PORT NAME: answers with its name; /slow does so after 16 s, and a WebSocket's bytes come back."""
import http.server
import sys
import time


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        if self.headers["Upgrade"] == "websocket":
            self.connection.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
            while received := self.connection.recv(4096):
                self.connection.sendall(received)
            return
        time.sleep(16 if self.path == "/slow" else 0)
        self.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Length: {len(sys.argv[2])}\r\n\r\n{sys.argv[2]}".encode())


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
