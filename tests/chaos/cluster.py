"""Three members with TLS and users, set up as docs/production.md says. The store is conclaved or etcd."""
import concurrent.futures
import pathlib
import shutil
import threading
import time
from collections.abc import Callable, Iterable

from .host import Host, SetUpError, Unit
from .manual import Manual

AS_ROOT = ". /etc/conclave/admin.env\n"
AS_SERVICE = "exec setpriv --reuid conclave --regid conclave --clear-groups"
# etcd has the same settings under another prefix.
ETCD_SETTINGS = """eval "$(sed -e /CORS/d -e 's/^CONCLAVE_/export ETCD_/' /etc/default/conclaved)"
export ETCD_ADVERTISE_CLIENT_URLS=$ETCD_LISTEN_CLIENT_URLS ETCD_LOG_LEVEL=error ETCD_LOGGER=zap
"""
# For etcd.
RESTORE_BY_HAND = """(. /etc/default/conclaved; {} /var/backups/restore.db --name $CONCLAVE_NAME --data-dir $CONCLAVE_DATA_DIR \\
  --initial-cluster $CONCLAVE_INITIAL_CLUSTER --initial-advertise-peer-urls $CONCLAVE_INITIAL_ADVERTISE_PEER_URLS)
chown -R conclave: /var/lib/conclave/data
systemctl start --no-block conclaved
"""


def on_all(hosts: Iterable[Host], work: Callable[[Host], object]) -> None:
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(work, hosts))


class Cluster:
    def __init__(self, manual: Manual, members: list[Host], workstation: Host, etcd: pathlib.Path | None) -> None:
        self.manual, self.members, self.workstation, self.etcd = manual, members, workstation, etcd
        self.keeps_history = True
        self.rights = ""  # the commands that create the users and roles in an empty store
        # An operator who replaces the data of all members does not start one of them meanwhile.
        self.maintenance = threading.Lock()
        if etcd:
            # Debian's etcd restores with etcdctl, and the current one with etcdutl.
            restorer = etcd.with_name(etcd.name.replace("etcd", "etcdutl"))
            self.restore_flags = "--bump-revision 1000000000 --mark-compacted" if restorer.exists() else ""
            for member in members:
                member.add_program("etcd", etcd)
                member.add_program("etcdutl", restorer if restorer.exists() else etcd.with_name("etcdctl"))

    def step(self, words: str) -> str:
        return self.manual.block("production.md", words)

    def set_up(self, clients: dict[Host, list[str]]) -> None:
        """Each client gets the rights for these commands."""
        self.workstation.do(self.manual.command("production.md", "conclave setup cluster")
                            + "\ninstall -D conclave-ca/admin.env /etc/conclave/admin.env")
        on_all(self.members, self.set_up_member)
        for host, commands in clients.items():
            flags = " ".join(f"--for '{command}'" for command in commands)
            self.workstation.do(f"conclave setup client {host.name} {flags} --command-timeout 60s")
            self.note_user(host, f"conclave role grant-permission {host.name} {flags}\n")
        on_all(clients, self.set_up_client)

    def install(self, host: Host, name: str) -> None:
        shutil.copy(self.workstation.folder / f"root/conclave-ca/{name}.bundle", host.folder / "root")
        host.do(f"conclave setup install {name}.bundle --command-timeout 60s --dial-timeout 10s"
                + " --force" * (host.is_behind_nat and host in self.members))

    def add_server(self, host: Host) -> None:
        host.do("id conclave || useradd --system --no-log-init conclave\ninstall -d -o conclave /var/lib/conclave")
        history = "" if self.keeps_history else "{0}_AUTO_COMPACTION_MODE=periodic {0}_AUTO_COMPACTION_RETENTION=3s"
        # The command's own settings are not the server's.
        clean = "unset ${!CONCLAVE_*}; set -a\n" + history.format("ETCD" if self.etcd else "CONCLAVE") + "\n"
        host.units["conclaved"] = Unit(clean + (f"{ETCD_SETTINGS}{AS_SERVICE} etcd" if self.etcd else
                                               f". /etc/default/conclaved; {AS_SERVICE} conclaved"))

    def set_up_member(self, host: Host) -> None:
        self.add_server(host)
        if self.etcd or any(member.is_behind_nat for member in self.members):
            host.do("mkdir -p /etc/default; echo CONCLAVE_INITIAL_CLUSTER_STATE=new >> /etc/default/conclaved")
        self.install(host, host.name[-1])

    def set_up_client(self, host: Host) -> None:
        self.install(host, host.name)
        # The operator also looks at the site as this user.
        for kind in "pem", "key":
            shutil.copy(host.folder / f"etc/conclave/client.{kind}", self.workstation.folder / f"root/conclave-ca/{host.name}.{kind}")

    def note_user(self, host: Host, grants: str, *roles: str) -> None:
        """Each host has a user and a role of its own name."""
        self.rights += f"conclave user add {host.name} --no-password\nconclave role add {host.name}\n{grants}"
        self.rights += "".join(f"conclave user grant-role {host.name} {role}\n" for role in (host.name, *roles))

    def enable_authentication(self) -> None:
        """A command that fails is repeated, because after a wipe other faults may be going on."""
        for line in (self.rights + "conclave user add root --no-password\nconclave auth enable").splitlines():
            deadline = time.monotonic() + 90
            while not (result := self.workstation.run(AS_ROOT + line))[0] and "already exists" not in result[1]:
                if time.monotonic() > deadline:
                    raise SetUpError(f"{line}: {result[1]}")
                time.sleep(0.5)

    def back_up(self) -> tuple[bool, str]:
        return self.workstation.run(AS_ROOT + "conclave snapshot save /var/backups/latest.db")

    def replace_data(self, line: str) -> None:
        """Stops all members, takes their data away, and lets `line` start each of them again."""
        on_all(self.members, lambda member: member.stop("conclaved"))
        on_all(self.members, lambda member: member.do("rm -r /var/lib/conclave/data\n" + line))

    def wipe(self) -> None:
        with self.maintenance:
            # Members that were restored would refuse to found an empty cluster, and the others would wait for one that is cut off.
            self.replace_data("sed -i /^CONCLAVE_INITIAL_CLUSTER_STATE=/d /etc/default/conclaved; systemctl start conclaved")
        self.enable_authentication()

    def restore(self) -> None:
        with self.maintenance:
            for member in self.members:
                shutil.copy(self.workstation.folder / "var/backups/latest.db", member.folder / "var/backups/restore.db")
            if self.etcd:
                self.replace_data(RESTORE_BY_HAND.format(f"etcdutl snapshot restore {self.restore_flags} "
                                                         f"--initial-cluster-token restored-{time.monotonic_ns()}"))
            else:
                check = self.manual.command("recovery.md", "restore.db --dry-run") + " --force"  # after a wipe, it may lack users
                is_good, printed = self.members[0].run(check)
                if not is_good:
                    raise SetUpError(f"{check}: {printed}")
                line = printed[printed.rindex("conclave setup restore"):]
                on_all(self.members, lambda member: member.do(f"rm -rf /var/lib/conclave/data/before-restore-*\n{line}"))
