"""A gRPC client follows `conclave xds` while backends drain, die and return, and the bridge restarts.

usage: follow_test.py BIN STORE CLIENT. CLIENT takes the words of xds_peer; xds-go also validates.
"""
import os
import socket
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable
from pathlib import Path

BIN, STORE, CLIENT = sys.argv[1:]
started: list[subprocess.Popen[bytes]] = []
held: list[socket.socket] = []


def address() -> str:
    """While it is bound, the system gives the port to nobody else; a server that names it can listen."""
    held.append(free := socket.socket())
    free.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    free.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{free.getsockname()[1]}"


def start(*words: str, output: str = "log") -> subprocess.Popen[bytes]:
    with open(output, "ab") as file, open("log", "ab") as log:
        started.append(subprocess.Popen(words, stdout=file, stderr=log))
    return started[-1]


def conclave(*words: str) -> bytes:
    return subprocess.run([f"{BIN}/conclave", *words], capture_output=True, check=True).stdout


def wait(what: str, has_come: Callable[[], object]) -> None:
    end = time.monotonic() + 60
    while time.monotonic() < end:
        try:
            if has_come():
                return
        except (OSError, subprocess.CalledProcessError):
            pass
        time.sleep(0.1)
    sys.exit(f"never: {what}\n{calls()[-5:]}\n{Path('log').read_text()[-3000:]}")


def calls() -> list[str]:
    return Path("calls").read_text().split("\n")[:-1]


def comes_to(*names: str) -> None:
    begin = len(calls())
    wait(f"calls go to {names}",
         lambda: len(last := calls()[begin:][-200:]) == 200 and {line[3:] for line in last} == set(names))


def failures() -> list[str]:
    return [line for line in calls() if not line.startswith("ok ")]


def play() -> None:
    store, peer, bridge, pages = (address() for _ in range(4))
    os.environ.update(CONCLAVE_ENDPOINTS=store, GRPC_XDS_BOOTSTRAP=os.path.abspath("grpc.json"))
    Path("calls").touch()
    server = start(STORE, "--data-dir", "data", "--listen-client-urls", f"http://{store}",
                   "--advertise-client-urls", f"http://{store}", "--listen-peer-urls", f"http://{peer}")
    wait("the store answers", lambda: conclave("endpoint", "health") is not None)
    at = {name: address() for name in "abc"}
    backends = {name: start(f"{BIN}/xds_peer", "backend", name, at[name]) for name in at}
    for name, value in {"a": f"address={at['a']}\nweight=90\nzone=near",
                        "a-again": f"address={at['a']}\nweight=1\nzone=near",
                        "b": f"address={at['b'].replace('127.0.0.1', 'localhost')}\nweight=10\nzone=near",
                        "c": f"address={at['c']}\nzone=far",
                        "idle": f"address={at['c']}\nweight=0"}.items():
        conclave("put", f"+svc/web/{name}/instance", value)
    for one in at.values():
        wait("a backend listens", lambda: socket.create_connection(("127.0.0.1", int(one[10:]))).close() is None)

    def start_bridge() -> subprocess.Popen[bytes]:
        process = start(f"{BIN}/conclave", "xds", "--listen", bridge, "--listen-metrics", pages)
        wait("the bridge is healthy", lambda: urllib.request.urlopen(f"http://{pages}/health").status == 200)
        return process

    xds = start_bridge()
    Path("grpc.json").write_bytes(conclave("xds", "--listen", bridge, "--bootstrap", "grpc", "--zone", "near"))
    if CLIENT.endswith("xds-go"):
        subprocess.run([CLIENT, "resources", bridge, "web", "unknown"], check=True)
        for tls in [], ["--client-cacert", "ca", "--client-cert", "cert", "--client-key", "key"]:
            Path("envoy.json").write_bytes(conclave("xds", "--listen", bridge, "--bootstrap", "envoy", *tls))
            subprocess.run([CLIENT, "bootstrap", "envoy.json"], check=True)
    for service in 'a "b\\<c>', "conclave-hex:22":
        conclave("put", f"+svc/{service}/c/instance", f"address={at['c']}")
        client = start(CLIENT, "client", "xds:///" + urllib.parse.quote(service), output="odd")
        wait(f"a call to {service}", lambda: Path("odd").read_text().startswith("ok c\n"))
        client.kill()
        client.wait()
        Path("odd").unlink()
    start(CLIENT, "client", "xds:///web", output="calls")
    comes_to("a", "b")
    begin = len(calls())
    wait("1,000 calls", lambda: len(calls()) >= begin + 1000)
    light = calls()[begin:begin + 1000].count("ok b")
    assert 55 <= light <= 150, f"weights of 9:1 gave {1000 - light}:{light}"
    conclave("override", "web", "b", "--status", "draining")
    comes_to("a")
    xds.kill()
    xds.wait()
    comes_to("a")
    start_bridge()
    conclave("override", "web", "b", "--clear")
    comes_to("a", "b")
    conclave("override", "--host", "127.0.0.1")
    comes_to("b")
    conclave("override", "--host", "127.0.0.1", "--clear")
    comes_to("a", "b")
    assert not failures(), failures()
    for name, rest in ("b", "a"), ("a", "c"):
        backends[name].kill()
        comes_to(rest)
    server.kill()
    start(f"{BIN}/xds_peer", "backend", "a", at["a"])
    comes_to("a")
    assert len(failures()) <= 4, f"more than those under way on a killed backend: {failures()}"
    metrics = urllib.request.urlopen(f"http://{pages}/metrics").read().decode()
    assert "conclave_xds_streams 1\n" in metrics, metrics
    assert "has rejected" not in Path("log").read_text(), Path("log").read_text()
    print(f"{len(calls())} calls, {len(failures())} failed; weights of 9:1 gave {1000 - light}:{light}")


if not (Path(CLIENT).exists() and Path(STORE).exists()):
    print(f"skipped: this needs {CLIENT} and {STORE}; scripts/setup.sh long gets them")
    sys.exit(77)
with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    try:
        play()
    finally:
        for each in started:
            each.kill()
            each.wait()
