"""Web servers under `conclave register` or an agent, and a gateway with its bridges, from the manual's files and commands."""
import pathlib
import re

from .host import Host, Unit
from .manual import Manual

PORT = 8080
IDLE_S = {"off": 0, "short": 0.2, "long": 60}
NGINX_CONF = """daemon off; pid /run/nginx.pid; error_log stderr error; events {}
http { access_log off; include /etc/nginx/conf.d/*.conf; }"""


class Web:
    def __init__(self, manual: Manual, servers: list[Host], gateway: Host, spare: Host, settings: dict[str, str], ttl_s: int,
                 peers: pathlib.Path) -> None:
        self.manual, self.servers, self.gateway, self.settings, self.ttl_s = manual, servers, gateway, settings, ttl_s
        # A longer TTL is for a loaded machine, on which a gateway also needs longer.
        self.drain_s = max(3, ttl_s // 3)
        self.idle_s = IDLE_S[settings["keep-alive"]]
        if self.idle_s:
            self.idle_s = max(2, self.idle_s)
        self.has_agents = settings["registration"] == "agent"
        self.ports = {server: PORT for server in servers}
        # Only Envoy's page advises several bridges. The others belong on the gateway's machine.
        self.bridges = [gateway, spare] if settings["gateway"] == "envoy" else [gateway]
        name = settings["gateway"]
        gateway.add_program(name, peers / ("bin" if name == "envoy" else "sbin") / name)

    def unit(self, host: Host, service: str, port: int) -> Unit:
        # A container gets a new name whenever it starts.
        new_id = "" if self.settings["ids"] == "lasting" else f"{host.name}-$SRANDOM"
        if self.has_agents:
            # As Consul allows, all machines use the same lasting id.
            return Unit(f"exec serve {service} {port} {self.idle_s} {new_id or (service if service == 'web' else f'{service}-{port}')}")
        return self.registered_unit(host, service, port, new_id)

    def registered_unit(self, host: Host, service: str, port: int, new_id: str = "") -> Unit:
        address, name = f"{host.address}:{port}", new_id and f"--id {new_id}"
        return Unit(f"exec conclave register {service} {address} {name} --check http://{address}/health --ttl {self.ttl_s} "
                    f"--drain {self.drain_s} -- serve {service} {port} {self.idle_s}")

    def set_up_server(self, host: Host) -> None:
        if self.has_agents:
            line = self.manual.command("agent.md", "conclave catalog") + f" --drain {self.drain_s}s"
            host.enable("agent", Unit(f"exec {line} --ttl {self.ttl_s}" + f" --advertise {host.address}" * host.is_behind_nat))
        host.enable("web", self.unit(host, "web", PORT))

    def give_address_away(self, host: Host) -> None:
        """The service `admin` gets the port of the stopped web server, which will start on a new one."""
        port = self.ports[host]
        self.ports[host] += 1
        host.units["web"].line = self.unit(host, "web", port + 1).line
        host.enable(f"admin-{port}", self.unit(host, "admin", port))

    def set_up_gateway(self) -> None:
        getattr(self, f"set_up_{self.settings['gateway']}")()

    def configuration(self, name: str) -> str:
        return re.sub(rf"127\.0\.0\.1:{PORT}", f"{self.gateway.address}:{PORT}", self.manual.block("gateways.md", name))

    def set_up_nginx(self) -> None:
        host = self.gateway
        host.write("/etc/nginx/nginx.conf", NGINX_CONF)
        host.do("rm -rf /etc/nginx/conf.d; mkdir -p /etc/nginx/conf.d /var/lib/nginx /var/log/nginx\n"
                "until conclave render nginx-upstreams /etc/nginx/conf.d/upstreams.conf --service web --once; do sleep 1; done")
        host.write("/etc/nginx/conf.d/site.conf", self.configuration("site.conf"))
        host.enable("gateway", Unit("exec nginx"))
        host.do("until [ -s /run/nginx.pid ]; do sleep 0.1; done")
        host.enable("bridge", Unit(f"exec conclave render {self.manual.render_arguments('nginx-upstreams')}"))

    def set_up_haproxy(self) -> None:
        self.gateway.enable("bridge", Unit(f"exec {self.manual.command('gateways.md', 'conclave dns')} --copy /var/lib/services"))
        self.gateway.write("/etc/haproxy/haproxy.cfg", self.configuration("haproxy.cfg"))
        self.gateway.enable("gateway", Unit("exec haproxy -db -f /etc/haproxy/haproxy.cfg"))

    def set_up_envoy(self) -> None:
        for host in self.bridges:
            line = self.manual.command("xds.md", "conclave xds")
            host.enable("bridge", Unit(f"exec {line} --listen {host.address}:18000 --trust-network --copy /var/lib/services"))
        line = self.manual.command("xds.md", "--envoy-listen 10.0.0.9:8000").replace("10.0.0.9:8000", f"{self.gateway.address}:{PORT}")
        for example, host in zip(("10.0.0.2:", "10.0.0.3:"), self.bridges):
            line = line.replace(example, f"{host.address}:")
        self.gateway.do(line)
        self.gateway.enable("gateway", Unit("exec envoy -c envoy.json --concurrency 1 --disable-hot-restart -l error"))
