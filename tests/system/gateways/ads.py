"""Just enough of HTTP/2 and protobuf to subscribe to assignments on `conclave xds`."""
import socket


def field(number: int, text: bytes) -> bytes:
    assert len(text) < 128
    return bytes([number << 3 | 2, len(text)]) + text


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def subscribe(connection: socket.socket, *services: str, method: bytes = b"StreamAggregatedResources") -> None:
    headers = {b":method": b"POST", b":scheme": b"http", b":authority": b"localhost",
               b":path": b"/envoy.service.discovery.v3.AggregatedDiscoveryService/" + method,
               b"content-type": b"application/grpc", b"te": b"trailers"}
    block = b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in headers.items())
    request = b"".join(field(3, name.encode()) for name in services)
    request += field(4, b"type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment")
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0) + frame(1, 4, 1, block)
                       + frame(0, 0, 1, b"\0" + len(request).to_bytes(4, "big") + request))


def send_part_of_a_request(connection: socket.socket, size: int) -> int:
    """After subscribe(): `size` bytes of a request of 1 GiB. Returns how many were left when the stream was ended."""
    windows = {0: 65000, 1: 65000}
    piece = b"\0" + (1 << 30).to_bytes(4, "big")
    with connection.makefile("rb") as file:
        while size > 0:
            if min(windows.values()) >= len(piece):
                connection.sendall(frame(0, 0, 1, piece))
                windows = {stream: window - len(piece) for stream, window in windows.items()}
                size, piece = size - len(piece), bytes(16000)
                continue
            head = file.read(9)
            payload = file.read(int.from_bytes(head[:3], "big"))
            if head[3] == 3:  # RST_STREAM
                return size
            if head[3] == 8:  # WINDOW_UPDATE
                windows[head[8]] += int.from_bytes(payload, "big")
    return 0


def receives(connection: socket.socket, text: bytes) -> bool:
    """False if the connection ends first."""
    seen = b""
    while text not in seen:
        if not (more := connection.recv(65536)):
            return False
        seen += more
    return True
