"""Debian's PostgreSQL, set up as docs/postgresql.md says, and its usual Python client."""
import contextlib
import random
import re
import shutil
from collections.abc import Iterator

import psycopg2

from ..support.system_postgresql import VERSION
from .database import Database
from .host import ROOT, Host, Unit, mount

PAGE = "postgresql.md"
CONFIGURATION = f"/etc/postgresql/{VERSION}/main"
# A standby refuses serializable transactions, which some sites have as their default.
READ_COMMITTED = r"-c default_transaction_isolation=read\ committed"
LINES = {
    ("archive", "on"): "archive_mode = on\narchive_command = 'cp %p /var/lib/archive/%f'",
    ("archive", "restoring"): "archive_mode = on\narchive_command = 'cp %p /var/lib/archive/%f.new && "
                              "mv /var/lib/archive/%f.new /var/lib/archive/%f'\nrestore_command = 'cp /var/lib/archive/%f %p'",
    ("isolation", "repeatable-read"): "default_transaction_isolation = 'repeatable read'",
    ("isolation", "serializable"): "default_transaction_isolation = serializable",
    ("timeouts", "strict"): "statement_timeout = 3s\nlock_timeout = 1s\nidle_session_timeout = 10s\n"
                            "idle_in_transaction_session_timeout = 10s",
    ("standby", "reports"): "max_standby_streaming_delay = -1",
    ("standby", "feedback"): "hot_standby_feedback = on",
    ("logging", "collector"): "logging_collector = on\nlog_directory = '/var/log/postgresql'",
}

# Like systemd's Restart=always, this starts the server 0.1 s after its end, unless its unit has been stopped.
RESTARTER = f"""while sleep 0.1; do
  read -r pid < /var/lib/postgresql/{VERSION}/main/postmaster.pid && [ -e "/proc/$pid" ] && continue
  [ -e /run/unit-is-stopped ] || pg_ctlcluster {VERSION} main start || true
done"""


def create_cluster(host: Host, *lines: str) -> None:
    """Does what Debian's package does, with these further lines of configuration."""
    host.add_script("sudo", 'user=$2; shift 2; cd /; exec setpriv --reuid "$user" --regid "$user" --init-groups "$@"')
    # Small WAL files keep clones quick.
    host.do("install -d -o postgres -g postgres /var/lib/postgresql /var/log/postgresql\n"
            f"pg_createcluster -p 5432 {VERSION} main -- --wal-segsize 1 --no-sync")
    host.write(f"{CONFIGURATION}/conf.d/site.conf", "\n".join(["shared_buffers = 16MB", *lines]))
    control = f"pg_ctlcluster {VERSION} main"
    host.enable("postgresql", Unit(f"{control} start", stop_line=f"{control} stop -m fast", reload_line=f"{control} reload"))


def restart_always(host: Host) -> None:
    unit = host.units["postgresql"]
    host.add_script("restarter", RESTARTER)
    watch = "setsid -f flock -no /run/restarter.lock restarter &> /dev/null"
    unit.line = f"rm -f /run/unit-is-stopped; {watch}; {unit.line}"
    unit.stop_line = f"touch /run/unit-is-stopped; {unit.stop_line}"
    host.do(watch)


class Connection:
    def __init__(self, hosts: str, **more: str) -> None:
        self.connection = psycopg2.connect(
            host=hosts, user="app", password="app", dbname="app", sslmode="disable", connect_timeout=2, tcp_user_timeout=4000,
            keepalives_idle=2, keepalives_interval=1, options=READ_COMMITTED, **more)
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()

    def query(self, text: str) -> list:
        self.cursor.execute(text)
        return [row[0] for row in self.cursor] if self.cursor.description else []

    def write(self, number: int) -> bool:
        if self.query("SELECT pg_is_in_recovery()") == [True]:
            return False
        self.query(f"INSERT INTO writes VALUES ({number})")
        return True

    def read(self, above: int) -> set[int]:
        return set(self.query(f"SELECT id FROM writes WHERE id > {above}"))

    def close(self) -> None:
        self.connection.close()


class PostgreSQL(Database):
    name, port, unit, program, directory = "db", 5432, "postgresql", "postgres", "var/lib/postgresql"
    page = PAGE
    errors = (psycopg2.Error,)
    max_connections = 100

    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self.is_synchronous = self.settings["replication"] == "synchronous"
        if self.is_synchronous:
            self.flags = "--copies 2"
        elif "--max-lag" not in self.manual.command(PAGE, "conclave elect db 10.0.0.7:5432"):
            self.flags = "--max-lag 1048576"
        self.standby_names = re.findall(r"^synchronous_standby_names = (.*)", self.manual.block(PAGE, "wal_log_hints = on"), re.M)[0]
        (ROOT / "archive").mkdir()
        (ROOT / "archive").chmod(0o777)
        for host in self.hosts:
            (host.folder / "var/lib/archive").mkdir()
            mount("--bind", ROOT / "archive", host.folder / "var/lib/archive")

    def sql(self, host: Host, text: str, timeout_s: float = 20, options: str = "") -> tuple[bool, str]:
        return host.run(f"cd /; PGOPTIONS='{READ_COMMITTED} {options}' exec setpriv --reuid postgres --regid postgres --init-groups "
                        f"psql -XAtq -d app -c \"{text}\"", timeout_s)

    def set_up(self, host: Host) -> None:
        lines = [text for (name, value), text in LINES.items() if self.settings[name] == value]
        if self.settings["slots"] == "physical":
            lines += [f"primary_slot_name = '{host.name.replace('-', '_')}'", "max_slot_wal_keep_size = 200MB"]
        create_cluster(host, *lines)
        host.write(f"{CONFIGURATION}/environment", "\n".join(self.clock_variables(host)))
        host.do(f"echo 'host app app 10.0.0.0/24 password' >> {CONFIGURATION}/pg_hba.conf")
        if host is self.hosts[0]:
            host.do(self.manual.block(PAGE, "CREATE DATABASE app") + "sudo -u postgres psql -d app -c \"CREATE USER app PASSWORD 'app';"
                    "CREATE TABLE writes (id int PRIMARY KEY); GRANT ALL ON writes TO app; CREATE TABLE reports (id int)\"")
        self.set_synchronous(host, self.is_synchronous and self.settings["start"] == "new")
        if self.settings["odd-host"] == "yes" and host is self.hosts[-1]:
            # Patroni leaves its configuration like this.
            host.do(f"cd {CONFIGURATION}; cp -p postgresql.conf postgresql.base.conf; "
                    "echo \"include 'postgresql.base.conf'\" > postgresql.conf")
        host.do(self.manual.block(PAGE, "wal_log_hints = on"))
        if self.settings["restart"] == "always":
            restart_always(host)

    def replicate_by_hand(self) -> None:
        """Each replica connects under a name of its own. The primary commits without waiting for them."""
        primary, *replicas = self.hosts
        for host in replicas:
            slot = f"-C -S {host.name.replace('-', '_')}" * (self.settings["slots"] == "physical")
            host.stop(self.unit)
            self.erase(host)
            host.do(f"sudo -u postgres env HOME=/{self.directory} pg_basebackup -c fast -N -R {slot} -D /{self.directory}/{VERSION}/main "
                    f"-d 'host={primary.address} application_name={host.name}'")
            self.set_synchronous(host, self.is_synchronous and self.settings["start"] == "adopted-with-stricter-replicas")
            host.start(self.unit)

    def finish_adoption(self) -> None:
        """The list gets the names that the replicas use, beside the name under which the primary will connect one day."""
        names = self.sql(self.hosts[0], "SELECT application_name FROM pg_stat_replication")[1].split()
        self.standby_names = self.standby_names.replace("(", "(" + "".join(f'"{name}", ' for name in names))
        for host in self.hosts:
            self.set_synchronous(host, self.is_synchronous)
            host.reload(self.unit)

    def needs_replica(self, primary: Host) -> bool:
        has_answered, names = self.sql(primary, "SHOW synchronous_standby_names")
        return has_answered and bool(names)

    def connect_to(self, address: str) -> Connection:
        return Connection(address)

    def connect_to_primary(self, discover) -> tuple[Connection, str]:
        connection = Connection(",".join(host.address for host in self.hosts), target_session_attrs="read-write")
        return connection, connection.connection.info.host

    def configure(self, host: Host, name: str, value: object) -> None:
        """It writes past the host, so that one which is down gets the setting too."""
        (host.folder / f"postgresql/{VERSION}/main/conf.d/{name}.conf").write_text(f"{name} = {value}\n")

    def set_synchronous(self, host: Host, is_on: bool) -> None:
        self.configure(host, "synchronous_standby_names", self.standby_names if is_on else "''")

    def load(self, host: Host) -> None:
        self.sql(host, "SET statement_timeout = 0; BEGIN; CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 6000); ROLLBACK")

    @contextlib.contextmanager
    def stale_password(self, host: Host) -> Iterator[None]:
        file = host.folder / self.directory / ".pgpass"
        before = file.read_text()
        file.write_text("*:*:*:postgres:former\n")
        yield
        file.write_text(before)

    def erase(self, host: Host) -> None:
        for path in (host.folder / self.directory / str(VERSION)).iterdir():
            shutil.rmtree(path)

    def change_setting(self, site, chance: random.Random) -> bool:
        """A standby needs at least the primary's value. So the primary is restarted first for less, and last for more."""
        change = chance.choice((-10, 10))
        self.max_connections += change
        primary, has_changed = site.primary(), True
        for host in sorted(self.hosts, key=lambda host: (host is primary) == (change > 0)):
            self.configure(host, "max_connections", self.max_connections)
            has_changed &= site.restart_database(host)
        return has_changed

    def change_password(self, site, password: str) -> bool:
        has_changed, said = self.sql(site.primary(), f"SET synchronous_commit = local; ALTER ROLE postgres PASSWORD '{password}'")
        site.note(f"ALTER ROLE: {said or 'done'}")
        for host in self.hosts if has_changed else ():
            (host.folder / self.directory / ".pgpass").write_text(f"*:*:*:postgres:{password}\n")
        return has_changed
