"""The site's users, and its monitoring. They keep their connections, and record what was acknowledged and by whom."""
import contextlib
import functools
import itertools
import threading
import time
from collections.abc import Callable

import urllib3

from .checks import WEB_CLIENTS
from .database import HTTP_PORT
from .history import Claim, Failure, Health, Read, Request, Write
from .host import Host
from .web import PORT

INTERVAL_S = 0.1
# Writes are numbered before they are sent, so a replica may show them a little out of order.
REORDERING = 50


class Clients:
    def __init__(self, site) -> None:
        self.site, self.history, self.database = site, site.history, site.database
        self.numbers = itertools.count(1)
        self.stopping = threading.Event()

    def start(self) -> None:
        writers: list[Callable[[], None]] = [self.run_application, *(lambda host=host: self.probe(host) for host in self.database.hosts)]
        self.writers = [self.site.start_thread(each) for each in writers]
        for each in self.watch_members, self.watch_status, *[self.browse] * WEB_CLIENTS:
            self.site.start_thread(each)
        for host in self.database.hosts_with_http:
            self.site.start_thread(functools.partial(self.check_role, host))

    def stop(self) -> None:
        """A write that was still on its way during the last read would seem lost."""
        self.stopping.set()
        for writer in self.writers:
            writer.join(15)

    def write(self, connection, server: str, is_application: bool) -> bool:
        number, began = next(self.numbers), self.history.now()
        if is_acknowledged := connection.write(number):
            self.history.add(self.history.writes, Write, number, server, is_application, began)
        return is_acknowledged

    def probe(self, host: Host) -> None:
        """It ignores the election, as the worst client would. So it notices whenever two servers accept writes."""
        seen = {0}
        while not self.stopping.wait(2 * INTERVAL_S):
            with contextlib.suppress(*self.database.errors), contextlib.closing(self.database.connect(host)) as connection:
                while not self.stopping.wait(INTERVAL_S):
                    if not self.write(connection, host.name, False) and (new := connection.read(max(seen) - REORDERING) - seen):
                        seen |= new
                        self.history.add(self.history.reads, Read, host.name, frozenset(new))

    def check_role(self, host: Host) -> None:
        """It asks as HAProxy does, but far more often."""
        pool = urllib3.HTTPConnectionPool(host.address, HTTP_PORT, timeout=self.site.rules.window_s, retries=False)
        while not self.stopping.wait(INTERVAL_S):
            began = self.history.now()
            with contextlib.suppress(urllib3.exceptions.HTTPError):
                if pool.request("OPTIONS", "/primary").status == 200:
                    self.history.add(self.history.claims, Claim, host.name, began)

    def run_application(self) -> None:
        """Like a pool, it looks for the primary only when it has lost its connection."""
        names = {host.address: host.name for host in self.database.hosts}

        def discover() -> str:
            has_succeeded, said = self.site.operator.ask(f"discover {self.database.name} -w addr")
            return said if has_succeeded else ""

        connection = None
        while not self.stopping.wait(INTERVAL_S if connection else 5 * INTERVAL_S):
            try:
                if not connection and self.database.has_virtual_address:
                    connection, address = self.database.connect_to_virtual_address()
                elif not connection:
                    connection, address = self.database.connect_to_primary(discover)
                if not self.write(connection, names[address], True):
                    self.history.add(self.history.failures, Failure, f"{names[address]} is a replica")
            except self.database.errors as error:
                self.history.add(self.history.failures, Failure, str(error).strip().partition("\n")[0])
                if connection:
                    connection.close()
                connection = None

    def browse(self) -> None:
        pool = urllib3.HTTPConnectionPool(self.site.web.gateway.address, PORT, timeout=self.site.ttl_s * 0.6, retries=False)
        while not self.stopping.wait(INTERVAL_S):
            began = self.history.now()
            try:
                answer = pool.request("GET", "/", headers={"Host": "web"})
                result = {"error": f"status {answer.status}"}
                if answer.status == 200:
                    service, host, *marks = answer.data.decode().split()
                    result = {"service": service, "host": host, "out_of_service": " and ".join(marks)}
            except urllib3.exceptions.HTTPError as error:
                result = {"error": type(error).__name__}
            self.history.add(self.history.requests, Request, began, **result)

    def watch_members(self) -> None:
        pool = urllib3.PoolManager(timeout=self.site.ttl_s / 8, retries=False)

        def is_healthy(member: Host) -> bool:
            with contextlib.suppress(urllib3.exceptions.HTTPError):
                return pool.request("GET", f"http://{member.address}:2381/health").status == 200
            return False

        while not self.stopping.wait(1):
            unhealthy = frozenset(member.name for member in self.site.cluster.members if not is_healthy(member))
            self.history.add(self.history.healths, Health, unhealthy)

    def watch_status(self) -> None:
        for user in itertools.cycle(("root", "root", self.database.hosts[0].name)):
            self.history.statuses.append(self.site.operator.status(user))
            if self.stopping.wait(1.5):
                return

    def read_everything(self) -> set[int] | None:
        """The writes that the primary has."""
        for _ in range(10):
            with contextlib.suppress(*self.database.errors), contextlib.closing(self.database.connect(self.site.primary())) as connection:
                if connection.write(next(self.numbers)):
                    return connection.read(0)
            time.sleep(0.2)
        return None
