"""The cluster of the releases before `conclave setup`, made with OpenSSL and single grants as their manuals say."""
import re
import shutil

from .cluster import Cluster, on_all
from .host import Host


class HandMadeCluster(Cluster):
    def set_up(self, clients: dict[Host, list[str]]) -> None:
        self.workstation.do("mkdir -p build/packages; touch build/packages/conclave{,d}_1.deb\n" + self.step("-keyout ca.key")
                            + self.step("issue()") + "".join(f"issue {host.name} {host.name} DNS:{host.name}\n" for host in clients))
        self.hand_out(self.workstation, "root", "root")
        self.workstation.do("install -D ca.pem /etc/conclave/ca.pem\n" + self.step("admin.env <<"))
        on_all(self.members, self.set_up_member)
        on_all(clients, self.set_up_client)
        self.rights = self.grants_in("conclave role add host")
        for host, commands in clients.items():
            self.note_user(host, "".join(self.grants(host.name, *command.split()[:2]) for command in commands), "host")
        self.enable_authentication()

    def hand_out(self, host: Host, name: str, as_name: str) -> None:
        for source, target in ("ca.pem", "ca.pem"), (f"{name}.pem", f"{as_name}.pem"), (f"{name}.key", f"{as_name}.key"):
            shutil.copy(self.workstation.folder / "root/conclave-ca" / source, host.folder / "root" / target)

    def set_up_member(self, host: Host) -> None:
        self.hand_out(host, host.name[-1], host.name[-1])
        self.add_server(host)
        host.do(f"NAME={host.name[-1]} IP={host.address}\n" + self.step("CONCLAVE_PEER_CERT_ALLOWED_CN"))
        host.start("conclaved")

    def set_up_client(self, host: Host) -> None:
        self.hand_out(host, host.name, "app")
        host.do(self.step("rm app.key"))

    def grants_in(self, words: str) -> str:
        return "".join(re.findall(r"^conclave.*\n", self.manual.block("security.md", words), re.M))

    def grants(self, role: str, verb: str, name: str = "") -> str:
        """From the table in security.md."""
        words = {"rollout": "`services`", "elect": "--register", "register": "`register SERVICE`", "catalog": "to report [missing"}[verb]
        rows = re.findall(r"^\| (.*?) \| `(\w+)` \| (.*) \|$", self.manual.pages["security.md"], re.M)
        _, right, prefixes = next(row for row in rows if words in row[0])
        text = "".join(f"conclave role grant-permission {role} {right} {re.sub('[A-Z]{2,}', name, each)} --prefix\n"
                       for each in re.findall(r"`(\S+/)`", prefixes))
        if verb == "elect" and self.manual.says("+elect/db/s/drain/"):
            text += self.grants_in("+elect/db/s/drain/").replace("db/", f"{name}/")
        return text
