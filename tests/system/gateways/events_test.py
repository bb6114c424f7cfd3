"""One table of events for every configuration that Conclave ships or teaches. It needs root.

The gateways of a case follow the same six instances on two machines, in a network of the test's own. Each gets 20 requests a second,
of which half are POSTs with a body. Caddy must be 2.11.2 or later for those.
"""
import concurrent.futures
import ctypes
import functools
import pathlib
import random
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable

from envoy_rig import EnvoyRig
from manual_gateways import CONDA, DEBIAN, HERE, NGINX_PATHS
from promise_test import Request
from rig import BIN, Process, get

# The exceptions in the guarantees of docs/gateways.md.
IGNORE_WEIGHTS = {"caddy_by_dns"}
START_EMPTY = {"haproxy_of_manual", "haproxy_of_tutorial"}
KEEP_WAITING = {"caddy_by_dns", "caddy_whole", "caddy_without_check"}
FAIL_AT_RELOADS = {"caddy_by_dns", "caddy_by_render", "caddy_whole", "caddy_whole_with_check", "caddy_without_check"}

DOCS = HERE / "../../../docs"
NEAR, FAR, NAME_SERVER, HOST_NAME = "127.0.1.1", "127.0.1.2", "127.0.0.53", "near.site.test"
NEW_NETWORK_AND_MOUNTS = 0x40020000


def serve_host_name(server: socket.socket) -> None:
    question = b"".join(bytes([len(label)]) + label.encode() for label in HOST_NAME.split(".")) + b"\0\0\1\0\1"
    record = bytes.fromhex("c00c 0001 0001 0000003c 0004") + socket.inet_aton(NEAR)
    while True:
        query, client = server.recvfrom(512)
        asked = query[12:query.index(0, 12) + 5]
        answers = int(asked == question)
        server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, answers, 0, 0, 0, 0]) + asked + record * answers, client)


def share_that_waited(requests: list[Request]) -> float:
    """A busy machine delays all requests alike. One that waits for a dead machine is overtaken by quick ones."""
    quick = [each for each in requests if each.ended - each.began < 0.5]
    slow = [each for each in requests if each.ended - each.began > 0.99]
    if len(quick) > len(slow):
        slow = [each for each in slow if any(each.began + 0.25 < other.began and other.ended < each.ended - 0.25 for other in quick)]
    return len(slow) / len(requests)


class Events(EnvoyRig):
    def setUp(self) -> None:
        if ctypes.CDLL(None).unshare(NEW_NETWORK_AND_MOUNTS) != 0:
            self.skipTest("only root can make a network")
        subprocess.run("mount --make-rprivate / && ip link set lo up", shell=True, check=True)
        super().setUp()
        (self.folder / "resolv.conf").write_text(f"nameserver {NAME_SERVER}\n")
        self.shell("mount --bind resolv.conf /etc/resolv.conf")
        self.addCleanup(subprocess.run, ["umount", "--lazy", "/etc/resolv.conf"], check=True)
        names = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        names.bind((NAME_SERVER, 53))
        threading.Thread(target=serve_host_name, args=(names,), daemon=True).start()
        self.instances: dict[str, Process] = {}
        self.requests: dict[str, list[Request]] = {}
        self.sent: list[concurrent.futures.Future[None]] = []
        self.reloads: list[Callable[[], None]] = []
        self.stand_in("caddy", f'began=$(date +%s.%N); {CONDA}/caddy "$@" && echo "$began $(date +%s.%N) $*" >> caddy-runs')

    def shell(self, line: str) -> None:
        self.assertEqual(self.start("/bin/sh", "-ec", line).wait(), 0, self.recent())

    def whole(self, template: str, program: pathlib.Path, arguments: str, reload: str, *flags: str) -> int:
        """In `arguments` and `reload`, FILE is the rendered file, and PID the gateway's process."""
        port = self.port()
        file = f"whole-{port}"
        (self.folder / f"{file}.tmpl").write_text(template)
        words = ("render", f"{file}.tmpl", file, "--set", f"port={port}", *flags)
        self.do(*words, "--once")
        gateway = self.start(program, *arguments.replace("FILE", file).split())
        self.listening(port)
        reload = reload.replace("FILE", file).replace("PID", str(gateway.pid))
        self.conclave(*words, "--exec", reload)
        self.reloads.append(functools.partial(self.shell, reload))
        return port

    def nginx_whole(self) -> int:
        template = "daemon off; pid whole.pid;\n" + self.output("render", "nginx", "--show").replace("http {", "http {" + NGINX_PATHS)
        return self.whole(template, DEBIAN / "nginx", f"-p {self.folder} -e stderr -c FILE", "kill -HUP PID")

    def haproxy_whole(self) -> int:
        reload = self.command("render haproxy-backends", "gateways.md")[-1].replace("haproxy-master", "FILE")
        return self.whole(self.output("render", "haproxy", "--show"), DEBIAN / "haproxy", "-W -db -S unix@FILE.sock -f FILE", reload)

    def caddy(self, text: str, *flags: str) -> int:
        template = f"{{\nadmin 127.0.0.1:{self.port()}\n}}\n" + text
        file = "--adapter caddyfile --config FILE"
        return self.whole(template, CONDA / "caddy", f"run {file}", f"caddy reload --force {file}", *flags)

    def caddy_without_check(self) -> int:
        """The snippet with only the lines that its header advises, as in the manual of 0.7."""
        snippet = self.output("render", "caddy-upstreams", "--show")
        advice = "".join(re.findall(r"^#   (.*\n)", snippet, re.M)).replace("NAME", "web")
        return self.caddy(snippet + ":{{set.port}} {\nreverse_proxy {\n" + advice + "}\n}\n")

    def caddy_whole(self, *flags: str) -> int:
        return self.caddy(self.output("render", "caddy", "--show"), "--set", "timeout=60s", *flags)

    def caddy_whole_with_check(self) -> int:
        return self.caddy_whole("--set", "check=/health")

    def haproxy_of_manual(self, page: str = "gateways.md") -> int:
        self.bridge("dns")
        (self.folder / page).mkdir()
        port = self.configure("haproxy.cfg", folder=page, page=page)
        master = self.start(DEBIAN / "haproxy", "-W", "-db", "-f", f"{page}/haproxy.cfg")
        self.reloads.append(lambda: master.send_signal(signal.SIGUSR2))
        return self.listening(port)

    def haproxy_of_tutorial(self) -> int:
        return self.haproxy_of_manual("tutorial-gateway.md")

    def register(self, name: str, host: str) -> None:
        port = 9000 + ord(name)
        tags = [f"--tag={tag}" for tag in sorted(set(re.findall(r"--tag (traefik[^\s`]+)", (DOCS / "gateways.md").read_text())))]
        # All gateways share this machine's processors when they reload, so they get more than the default drain time.
        self.instances[name] = self.conclave("register", "web", f"{host}:{port}", "--id", name, "--check", f"tcp://{host}:{port}", *tags,
                                             "--drain", "6s", "--", sys.executable, "-S", HERE / "fragile_backend.py", host, port, name)

    def ask(self, row: str) -> None:
        began = time.monotonic()
        status, body, _ = get(self.ports[row], "/web/", *random.choice((("GET", None), ("POST", b"order=1"))))
        self.requests[row].append(Request(began, time.monotonic(), status, body))

    def send_requests(self, stop: threading.Event) -> None:
        """A request does not wait for the one before, or slow answers would hide how many they are."""
        with concurrent.futures.ThreadPoolExecutor(1000) as threads:
            due = time.monotonic()
            while not stop.wait(due - time.monotonic()):
                due = max(due, time.monotonic() - 0.1) + random.uniform(0, 0.1)
                self.sent += [threads.submit(self.ask, row) for row in self.ports]

    def reaches(self, names: str) -> None:
        began = time.monotonic()
        for row, requests in self.requests.items():
            self.until(f"{names} through {row}", lambda: {each.body for each in requests[-100:] if each.began > began} >= set(names))

    def sample(self, after_s: float, length_s: float) -> dict[str, list[Request]]:
        time.sleep(after_s)
        began, first = time.monotonic(), len(self.sent)
        time.sleep(length_s)
        concurrent.futures.wait(self.sent[first:])
        return {row: [each for each in requests if began < each.began < began + length_s] for row, requests in self.requests.items()}

    def deploy(self) -> None:
        self.instances["a"].terminate()
        self.instances["a"].wait()
        self.register("a", NEAR)
        self.reaches("a")

    def crash(self) -> None:
        began = time.monotonic()
        self.instances["b"].kill()
        self.until("the death", lambda: not subprocess.check_output(["ss", "-Hltn", f"sport = {9000 + ord('b')}"]))
        self.deaths.append((began, time.monotonic()))
        time.sleep(12)

    def host_name(self) -> None:
        self.register("g", HOST_NAME)
        self.reaches("g")

    def unequal_weights(self) -> None:
        self.do("override", "web", "a", "--weight", 250)
        time.sleep(20)
        for row, requests in self.requests.items():
            share = 1 / 6 if row in IGNORE_WEIGHTS else 1 / 3
            self.until(f"the weights through {row}", lambda: abs(sum(each.body == "a" for each in requests[-400:]) / 400 - share) < 0.05)
        self.do("override", "web", "a", "--clear")
        time.sleep(5)

    def poisoned_request(self) -> None:
        """A user tries the broken page a few times, too."""
        for count in 1, 6:
            for row, port in self.ports.items():
                for _ in range(count):
                    self.assertIn(get(port, "/web/bug")[0], (502, 503), row)
            time.sleep(3)

    def reload(self) -> None:
        """Traefik reloads when its file changes. Envoy has no reload, but gets everything again from a new bridge."""
        for reload in self.reloads:
            reload()
        lines = {"nginx_by_render": self.command("render nginx-upstreams", "gateways.md")[-1],
                 "traefik_by_catalog": "sed -i s/20/21/ retry.yml",
                 "haproxy_by_render": self.command("render haproxy-backends", "gateways.md")[-1],
                 "caddy_by_dns": "caddy reload --force --config Caddyfile",
                 "caddy_by_render": "caddy reload --force --config etc/caddy/Caddyfile"}
        for row in lines.keys() & self.ports.keys():
            self.shell(lines[row])
        if self.xds:
            self.xds[0].kill()
            self.xds.pop(0).wait()
            self.start_xds()
        time.sleep(6)
        self.reaches("acdefg")

    def dead_machine(self) -> None:
        # Within its TTL and a minute, the crashed instance would be listed again. Its second end would be another event amid this one.
        time.sleep(max(0, self.deaths[-1][1] + 65 - time.monotonic()))
        self.shell(f"nft 'add table power; add chain power off {{ type filter hook input priority 0; }}; "
                   f"add rule power off ip daddr {FAR} drop; add rule power off ip saddr {FAR} drop'")
        for name in "def":
            self.instances[name].kill()
        # For one more second, a gateway may send a request on a connection that it has kept.
        self.last_sent_to_dead = time.monotonic() + 1
        for row, requests in self.sample(after_s=15, length_s=35).items():
            share = share_that_waited(requests)
            slow = sum(each.ended - each.began > 1 for each in requests)
            print(f"{row}: {share:.1%} of {len(requests)} requests waited for the dead machine; {slow} took over 1 s", file=sys.stderr)
            with self.subTest(row=row):
                self.assertLess(share, 0.35 if row in KEEP_WAITING else 0.05)
        self.assertGreaterEqual(self.output("discover", "web").count(" missing "), 3)

    def was_in_flight(self, request: Request) -> bool:
        has_hung = request.ended - request.began > 14 and request.began < self.last_sent_to_dead < request.ended
        return has_hung or any(request.ended > began and request.began < ended for began, ended in self.deaths)

    def was_cut_by_reload(self, row: str, event: str, request: Request) -> bool:
        """Caddy closes a connection that it has just accepted, and gives up on a request that has met a dead instance."""
        was_retried = request.status == 502 and (event == "crash" or (event == "dead_machine" and request.ended - request.began > 1))
        if not was_retried and not request.body.startswith(("RemoteDisconnected", "ConnectionReset")):
            return False
        file = {"caddy_by_dns": "Caddyfile", "caddy_by_render": "etc/caddy/Caddyfile"}.get(row, f"whole-{self.ports[row]}")
        runs = map(str.split, (self.folder / "caddy-runs").read_text().splitlines())
        offset = time.time() - time.monotonic()
        return any(float(began) < request.ended + offset and request.began + offset < float(ended) + 0.5
                   for began, ended, verb, *words in runs if verb == "reload" and file in words)

    def check(self, *rows: str) -> None:
        self.start_store(BIN / "conclaved")
        self.deaths: list[tuple[float, float]] = []
        for name in "abcdef":
            self.register(name, NEAR if name < "d" else FAR)
        self.until("the instances", lambda: self.output("get", "--prefix", "+svc/").count("status=up") == 6)
        self.ports: dict[str, int] = {row: getattr(self, row)() for row in rows}
        self.requests = {row: [] for row in rows}
        stop = threading.Event()
        load = threading.Thread(target=self.send_requests, args=(stop,))
        load.start()
        self.addCleanup(load.join)
        self.addCleanup(stop.set)
        self.reaches("abcdef")
        times = {}
        for event in self.deploy, self.crash, self.host_name, self.unequal_weights, self.poisoned_request, self.reload, self.dead_machine:
            began = time.monotonic()
            event()
            times[event.__name__] = began, time.monotonic()
        stop.set()
        load.join()
        for row, requests in self.requests.items():
            failures = {name: [each for each in requests if began <= each.began < ended and each.status != 200]
                        for name, (began, ended) in times.items()}
            print(f"{row}: {len(requests)} requests, failed:", {name: len(some) for name, some in failures.items() if some}, file=sys.stderr)
            for name, some in failures.items():
                with self.subTest(row=row, event=name):
                    failed = [each for each in some if not self.was_in_flight(each)]
                    if row in START_EMPTY and name == "reload":
                        failed = [each for each in failed if each.status != 503 or each.began > failed[0].began + 1]
                    if row in FAIL_AT_RELOADS:
                        # Each of the dead machine's three leases ends with a reload, which can fail the requests of a second.
                        self.assertLess(len(failed), 3 * 20 if name == "dead_machine" else len(requests) / 200)
                        failed = [each for each in failed if not self.was_cut_by_reload(row, name, each)]
                    self.assertEqual(failed, [], f"it began at {times[name][0]}")

    def test_nginx_and_haproxy(self) -> None:
        self.check("nginx_by_render", "nginx_whole", "haproxy_of_manual", "haproxy_of_tutorial", "haproxy_by_render", "haproxy_whole")

    def test_caddy(self) -> None:
        self.check("caddy_by_dns", "caddy_by_render", "caddy_whole", "caddy_whole_with_check", "caddy_without_check")

    def test_traefik_and_envoy(self) -> None:
        self.check("traefik_by_catalog", "generated", "own_file")
