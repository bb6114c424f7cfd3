"""Three PostgreSQL machines under each of the two managers. Both use the same store, and the same settings of PostgreSQL."""
import abc
import json
import pathlib
import random
import time

from tests.chaos.cluster import on_all
from tests.chaos.host import Host, Unit, mount
from tests.chaos.manual import Release
from tests.chaos.postgresql import CONFIGURATION, PAGE, create_cluster
from tests.support.system_postgresql import BIN, VERSION

from .journal import Journal

STORE_ADDRESS = "10.0.0.1"
ENDPOINT = f"{STORE_ADDRESS}:2379"
# The writers reconnect often, and checking their password would take processor time from the failover.
WRITERS_ACCESS = "host app app 10.0.0.0/24 trust"
SCHEMA = "CREATE USER app; CREATE TABLE writes (id int PRIMARY KEY); GRANT ALL ON writes TO app"
PSQL = "cd /; setpriv --reuid postgres --regid postgres --init-groups psql -XAtq"


def start_store(release: Release, journal: Journal) -> Host:
    """The operator's commands also run on this machine, so that they do not count as work of a database's machine."""
    store = Host("store", STORE_ADDRESS, journal.add)
    store.install(release)
    store.boot()
    store.enable("conclaved", Unit(f"exec env CONCLAVE_TRUST_NETWORK=true conclaved --data-dir /var/lib/conclave "
                                   f"--listen-client-urls http://{ENDPOINT} --advertise-client-urls http://{ENDPOINT}"))
    store.do(f"until conclave --endpoints {ENDPOINT} get x; do sleep 0.1; done")
    return store


class System(abc.ABC):
    name: str
    first_number: int  # the last part of the first machine's address

    def __init__(self, store: Host, journal: Journal) -> None:
        self.store, self.journal = store, journal
        self.hosts = [Host(f"{self.name.lower()}-{1 + index}", f"10.0.0.{self.first_number + index}", journal.add) for index in range(3)]

    def is_whole(self) -> bool:
        """Whether the manager is content, and either replica can acknowledge a commit."""
        question = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'"
        return self.is_content() and any(host.run(f'{PSQL} -c "{question}"') == (True, "2") for host in self.hosts)

    @abc.abstractmethod
    def set_up(self) -> None:
        """Starts the managers, and creates the writers' table."""

    @abc.abstractmethod
    def is_content(self) -> bool:
        """Whether the manager reports a primary with two replicas."""

    @abc.abstractmethod
    def hand_over(self, primary: Host) -> None:
        """Lets the manager choose another primary."""

    @abc.abstractmethod
    def await_phase(self, primary: Host, share: float) -> None:
        """Returns when this share of the time between two of the manager's rounds has passed."""


class Conclave(System):
    """The set-up of docs/postgresql.md, with the commands of that page."""
    name, first_number = "Conclave", 7

    def __init__(self, store: Host, journal: Journal, release: Release) -> None:
        super().__init__(store, journal)
        self.release = release

    def set_up(self) -> None:
        on_all(self.hosts, self.set_up_host)

    def set_up_host(self, host: Host) -> None:
        manual = self.release.manual
        host.install(self.release)
        host.boot()
        create_cluster(host)
        host.do(f"echo '{WRITERS_ACCESS}' >> {CONFIGURATION}/pg_hba.conf")
        if host is self.hosts[0]:
            host.do(manual.block(PAGE, "CREATE DATABASE app") + f"{PSQL} -d app -c '{SCHEMA}'")
        host.do(manual.block(PAGE, "wal_log_hints = on"))
        line = manual.command(PAGE, "conclave elect db 10.0.0.7:5432").replace("10.0.0.7", host.address)
        host.enable("elect", Unit(f"CONCLAVE_ENDPOINTS={ENDPOINT} exec {line}"))

    def is_content(self) -> bool:
        return self.store.run(f"export CONCLAVE_ENDPOINTS={ENDPOINT}; conclave status --expect-elections db\n"
                              '[ "$(conclave discover db-replica -w addr | wc -l)" = 2 ]')[0]

    def hand_over(self, primary: Host) -> None:
        self.store.do(f"conclave --endpoints {ENDPOINT} elect db --step-down")

    def await_phase(self, primary: Host, share: float) -> None:
        """Conclave checks and renews once a second. It logs neither, so the moment is left to chance."""
        time.sleep(random.random())


class Patroni(System):
    """Patroni's safest set-up, with the shortest TTL that it accepts."""
    name, first_number = "Patroni", 17
    LOOP_WAIT_S = 5

    def __init__(self, store: Host, journal: Journal, installation: pathlib.Path) -> None:
        super().__init__(store, journal)
        self.installation = installation

    def configuration(self, host: Host) -> dict[str, object]:
        login = {"username": "postgres", "password": "choose-a-password"}
        # Debian's clusters, which Conclave's machines have, use TLS with these files.
        tls = {"ssl": "on", "ssl_cert_file": "/etc/ssl/certs/ssl-cert-snakeoil.pem", "ssl_key_file": "/etc/ssl/private/ssl-cert-snakeoil.key"}
        parameters = {"shared_buffers": "16MB", "wal_log_hints": "on", "wal_keep_size": "4GB", "log_line_prefix": "%q%u@%d ",
                      "unix_socket_directories": "/run/postgresql", **tls}
        return {
            "scope": "db",
            "name": host.name,
            "log": {"format": "%(message)s"},
            "etcd3": {"host": ENDPOINT},
            "restapi": {"listen": f"{host.address}:8008", "connect_address": f"{host.address}:8008"},
            "bootstrap": {
                "initdb": [{"wal-segsize": "1"}, "no-sync"],
                "dcs": {"ttl": 20, "loop_wait": self.LOOP_WAIT_S, "retry_timeout": 7, "failsafe_mode": True,
                        "synchronous_mode": "quorum", "synchronous_mode_strict": True,
                        "postgresql": {"use_pg_rewind": True, "parameters": parameters}},
            },
            "postgresql": {
                "listen": "*:5432", "connect_address": f"{host.address}:5432", "use_unix_socket": True, "use_unix_socket_repl": True,
                "data_dir": f"/var/lib/postgresql/{VERSION}/main", "bin_dir": BIN, "pgpass": "/var/lib/postgresql/.pgpass",
                "authentication": {"superuser": login, "replication": {**login, "username": "replicator"}},
                "basebackup": {"checkpoint": "fast"},
                "pg_hba": ["local all,replication all trust", WRITERS_ACCESS, "host postgres,replication all 10.0.0.0/24 scram-sha-256"],
            },
        }

    def set_up(self) -> None:
        on_all(self.hosts, self.set_up_host)
        # Any machine may win the race to create the database.
        addresses = ",".join(host.address for host in self.hosts)
        psql = f"PGPASSWORD=choose-a-password psql -Xq 'host={addresses} user=postgres target_session_attrs=read-write'"
        self.store.do(f"until {psql} -c 'SELECT 1'; do sleep 0.5; done; {psql} -c 'CREATE DATABASE app'")
        for host in self.hosts:
            if host.run(f"{PSQL} -c 'SELECT pg_is_in_recovery()'") == (True, "f"):
                host.do(f"{PSQL} -d app -c '{SCHEMA}'")

    def set_up_host(self, host: Host) -> None:
        # The user postgres may have no access to the folders above the installation.
        (host.folder / "usr/local/patroni").mkdir()
        mount("--bind", "-o", "ro", self.installation, host.folder / "usr/local/patroni")
        host.boot()
        host.do("install -d -o postgres -g postgres /var/lib/postgresql")
        host.write("/etc/patroni.yml", json.dumps(self.configuration(host)))
        host.enable("patroni", Unit("cd /; HOME=/var/lib/postgresql exec setpriv --reuid postgres --regid postgres --init-groups "
                                    "/usr/local/patroni/bin/python -m patroni /etc/patroni.yml"))

    def is_content(self) -> bool:
        has_answered, said = self.store.run(f"curl -fsS -m 2 http://{self.hosts[0].address}:8008/cluster")
        members = json.loads(said)["members"] if has_answered else []
        states = sorted((member["role"], member["state"]) for member in members)
        return states == [("leader", "running"), ("quorum_standby", "streaming"), ("quorum_standby", "streaming")]

    def hand_over(self, primary: Host) -> None:
        self.store.do(f"curl -sS --fail-with-body http://{primary.address}:8008/switchover -d '{json.dumps({'leader': primary.name})}'")

    def await_phase(self, primary: Host, share: float) -> None:
        """The leader logs one line in each round."""
        last_round = self.journal.last_time_of(primary.name, "the leader with the lock")
        time.sleep((last_round + share * self.LOOP_WAIT_S - time.monotonic()) % self.LOOP_WAIT_S)
