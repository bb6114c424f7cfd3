"""Starts real gateways and their bridges with the files and commands that the manual shows."""
import os
import pathlib
import re
import shlex
import unittest.mock
from collections.abc import Callable

from rig import PEERS, Process, Rig, get

HERE = pathlib.Path(__file__).resolve().parent
DEBIAN = (PEERS / "../sbin").resolve()
CONDA = (PEERS / "../../conda/bin").resolve()
NGINX_PATHS = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
SHIPPED = HERE / "../../../packaging/gateways"
# The configurations that the manual links to instead of showing them, by the names under which the tests save them.
SHIPPED_AS = {"etc/haproxy/haproxy.cfg": "haproxy-render.cfg", "Caddyfile": "dns.Caddyfile", "etc/caddy/Caddyfile": "render.Caddyfile",
              **{name: name for name in ("traefik.yml", "retry.yml", "prometheus.yml", "envoy.yaml")}}
EXAMPLES = HERE / "../../../packaging/systemd/examples"
DEFAULT_LISTEN = {"dns": "127.0.0.1:5300", "catalog": "127.0.0.1:8500"}


def manual_file(name: str, page: str) -> str:
    manual = (HERE / "../../../docs" / page).read_text()
    if name in SHIPPED_AS:
        assert f"(../packaging/gateways/{SHIPPED_AS[name]})" in manual, f"{page} does not link to {SHIPPED_AS[name]}"
        return (SHIPPED / SHIPPED_AS[name]).read_text()
    [text] = re.findall(rf"<!-- file: {name} -->\n```\w+\n(.*?)```", manual, re.S)
    return str(text)


class ManualGateways(Rig):
    """Each method that is named after a configuration starts it, and returns the gateway's port."""

    def setUp(self) -> None:
        super().setUp()
        self.bridge_ports = {"8500": self.port(), "5300": self.port()}
        self.bridges: dict[tuple[str, ...], Process] = {}
        for name in "bin", "etc/nginx/conf.d", "etc/haproxy", "etc/caddy":
            (self.folder / name).mkdir(parents=True)
        self.enterContext(unittest.mock.patch.dict(
            os.environ, PATH=f"{self.folder}/bin:{DEBIAN}:{CONDA}:{os.environ['PATH']}",
            XDG_CONFIG_HOME=str(self.folder), XDG_DATA_HOME=str(self.folder)))
        self.stand_in("systemctl", 'exec "$1-$2"')

    def stand_in(self, name: str, line: str) -> None:
        (self.folder / "bin" / name).write_text(f"#!/bin/sh\n{line}\n")
        (self.folder / "bin" / name).chmod(0o755)

    def localized(self, text: str, port: int = 0) -> str:
        ports = {**self.bridge_ports, "8080": port}
        text = re.sub(r"(?:(?<=127\.0\.0\.1:)|(?<=^:))\d+", lambda number: str(ports[number[0]]), text, flags=re.M)
        return text.replace("/etc/", f"{self.folder}/etc/").replace("/var/lib/", "").replace("/run/", "./")

    def configure(self, name: str, folder: str = ".", before: str = "", page: str = "gateways.md") -> int:
        """Writes the manual's file with this test's ports, and returns that of the gateway."""
        port = self.port()
        (self.folder / folder / name).write_text(before + self.localized(manual_file(name, page), port))
        return port

    def command(self, verb: str, page: str) -> tuple[str, ...]:
        text = (HERE / "../../../docs" / page).read_text().replace("\\\n", "")
        if verb.startswith("render "):
            assert f"/examples/{verb.replace(' ', '-')} " in text, f"{page} does not copy the settings for {verb}"
            return self.ready_settings(verb.removeprefix("render "))
        [line] = re.findall(rf"^\$ conclave ({verb}(?: .*)?) &$", text, re.M)
        if verb in DEFAULT_LISTEN:
            line += f" --listen {DEFAULT_LISTEN[verb]}"
        return tuple(shlex.split(self.localized(line)))

    def ready_settings(self, template: str) -> tuple[str, ...]:
        [line] = re.findall("^ARGUMENTS=(.*)", (EXAMPLES / f"render-{template}").read_text().replace("\\\n", ""), re.M)
        return ("render", *shlex.split(self.localized(line)))

    def bridge(self, verb: str, page: str = "gateways.md") -> None:
        """Starts the manual's command, unless it runs already."""
        words = self.command(verb, page)
        if words not in self.bridges:
            self.bridges[words] = self.conclave(*words)

    def need(self, program: pathlib.Path) -> None:
        if not program.exists():
            self.skipTest(f"there is no {program}: see scripts/setup.sh")

    def first_file(self, template: str, path: str, *flags: str) -> None:
        self.do("render", template, path, "--service", "web", "--once", *flags)

    def listening(self, port: int) -> int:
        self.until(f"a gateway on {port}", lambda: get(port, "/")[0] != 0)
        return port

    def start_caddy(self, path: str) -> int:
        port = self.configure(path, before=f"{{\nadmin 127.0.0.1:{self.port()}\ndefault_bind 127.0.0.1\n}}\n")
        self.start(CONDA / "caddy", "run", "--config", path)
        return self.listening(port)

    def start_nginx(self) -> int:
        port = self.configure("site.conf", folder="etc/nginx/conf.d")
        self.first_file("nginx-upstreams", "etc/nginx/conf.d/upstreams.conf")
        (self.folder / "nginx.conf").write_text(
            f"daemon off; pid nginx.pid; events {{}} http {{ access_log off; {NGINX_PATHS} include etc/nginx/conf.d/*.conf; }}")
        words = (DEBIAN / "nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        self.stand_in("nginx", f'exec {shlex.join(map(str, words))} "$@"')
        self.start(*words)
        return self.listening(port)

    def nginx_by_render(self) -> int:
        port = self.start_nginx()
        self.bridge("render nginx-upstreams")
        return port

    def haproxy_by_dns(self, edit: Callable[[str], str] = str) -> int:
        self.bridge("dns")
        port = self.configure("haproxy.cfg")
        (self.folder / "haproxy.cfg").write_text(edit((self.folder / "haproxy.cfg").read_text()))
        self.start(DEBIAN / "haproxy", "-db", "-f", "haproxy.cfg")
        return self.listening(port)

    def start_haproxy_master(self) -> int:
        port = self.configure("etc/haproxy/haproxy.cfg")
        self.first_file("haproxy-backends", "etc/haproxy/backends.cfg", "--set", "spare=yes")
        self.start(DEBIAN / "haproxy", "-W", "-db", "-S", "unix@haproxy-master.sock",
                   "-f", "etc/haproxy/haproxy.cfg", "-f", "etc/haproxy/backends.cfg")
        self.stand_in("socat", f'exec {PEERS}/socat "$@"')
        return self.listening(port)

    def haproxy_by_render(self) -> int:
        port = self.start_haproxy_master()
        self.bridge("render haproxy-backends")
        return port

    def caddy_by_dns(self) -> int:
        self.bridge("dns")
        return self.start_caddy("Caddyfile")

    def caddy_by_render(self) -> int:
        self.need(CONDA / "caddy")
        self.first_file("caddy-upstreams", "etc/caddy/upstreams")
        port = self.start_caddy("etc/caddy/Caddyfile")
        self.stand_in("reload-caddy", "exec caddy reload --config etc/caddy/Caddyfile")
        self.bridge("render caddy-upstreams")
        return port

    def caddy_by_whole_file(self) -> int:
        self.need(CONDA / "caddy")
        port = self.port()
        self.do("render", "caddy", "whole", "--set", f"port={port},timeout=60s", "--once")
        (self.folder / "Caddyfile").write_text("{\nadmin off\ndefault_bind 127.0.0.1\n}\nimport whole\n")
        self.start(CONDA / "caddy", "run", "--config", "Caddyfile")
        return self.listening(port)

    def traefik_by_catalog(self) -> int:
        self.bridge("catalog")
        self.configure("retry.yml")
        port = self.configure("traefik.yml", before="global: {checkNewVersion: false, sendAnonymousUsage: false}\n")
        self.start(CONDA / "traefik", "--configFile=traefik.yml")
        return self.listening(port)
