"""fragile_backend.py HOST PORT NAME: answers with its name, but closes the connection if the path ends in /bug."""
import contextlib
import socket
import sys
import threading


def serve(client: socket.socket) -> None:
    with client, client.makefile("rb") as lines, contextlib.suppress(OSError):
        while (request := lines.readline()) and b"/bug " not in request:
            length = 0
            while header := lines.readline().strip().lower():
                if header.startswith(b"content-length:"):
                    length = int(header.partition(b":")[2])
            lines.read(length)
            client.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(sys.argv[3])}\r\n\r\n{sys.argv[3]}".encode())


with socket.create_server((sys.argv[1], int(sys.argv[2]))) as server:
    while True:
        threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()
