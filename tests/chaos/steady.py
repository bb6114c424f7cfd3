"""The steady run: the same round of work again and again, which restarts none of the processes that should last."""
import random

from .cluster import AS_ROOT
from .growth import CLUSTER
from .host import Unit
from .plan import Step

# An hour has 15 rounds at the default TTL, so each part that growth.py compares has the same work.
ROUND_TTLS = 30
# Each event of a round, and when it begins.
ROUND = {"hand_over:replica": 0, "deploy:web": 1, "cut_from_cluster:primary": 2, "roll_out:webs": 5, "step_down:primary": 8,
         "isolate:member": 11, "cut_from_cluster:bridge": 14, "isolate:web": 16, "kill_service:primary": 19, "back_up:members": 21,
         "roll_out:databases": 22}
FAULT_TTLS = 1.5
# The store's history grows by design until it is compacted, which by default takes an hour. With a short history, the members
# need no exemption. An agent outlives its instances, and each of these has a new id that somebody could forget to drop.
SETTINGS = {"history": "short", "registration": "agent", "ids": "new-at-each-start", "upgrade": "restart", "members": "apart",
            "servers": "three", "timers": "one"}
LASTING_ROLES = {CLUSTER, "conclaved", "hook-guardian", "lock-guardian", "monitor",
                 *(f"conclave {verb}" for verb in ("elect", "register", "catalog", "render", "dns", "xds", "pipe"))}
# An allocator keeps the pages of a process's busiest moment, so the resident memory creeps up for hours while the memory in use stays
# the same. With these settings, jemalloc returns each free page at once, and only a leak adds up.
VARIABLES = {"LD_PRELOAD": "libjemalloc.so.2", "MALLOC_CONF": "narenas:1,tcache:false,dirty_decay_ms:0,muzzy_decay_ms:0,thp:never"}
WRITER = """import base64, itertools, json, time
for number in itertools.count(1):
    print(json.dumps({"id": number, "op": "put", "key": "busy", "value": base64.b64encode(b"x" * 2048).decode()}), flush=True)
    time.sleep(0.05)"""


def pick_steps(seed: int, ttl_s: int, length_s: float) -> list[Step]:
    chance, steps = random.Random(seed), []
    for first in range(0, int(length_s / ttl_s), ROUND_TTLS):
        for event, start in ROUND.items():
            if (start_s := (first + start) * ttl_s) < length_s:
                steps.append(Step(len(steps) + 1, start_s, *event.split(":"), FAULT_TTLS * ttl_s, chance.getrandbits(32)))
    return steps


def add_roles(site) -> None:
    """Starts the roles that the site would lack: `register`, which no rollout restarts, and the bridges of the other gateways."""
    web = site.web
    for host in web.servers[:2]:
        host.enable("admin", web.registered_unit(host, "admin", 9090))
    bridges = {"nginx": "conclave render nginx-upstreams /run/upstreams.conf --service web",
               "haproxy": site.manual.command("gateways.md", "conclave dns"), "envoy": site.manual.command("xds.md", "conclave xds")}
    for gateway, line in bridges.items():
        if gateway != site.settings["gateway"]:
            web.gateway.enable(f"bridge-of-{gateway}", Unit(f"exec {line}"))


def fill_raft_log(site) -> None:
    """Each member keeps up to 32 MiB of the end of its Raft log, for followers that lag.

    The site alone would need hours to fill that, which would look like a leak. A busy key fills it in a quarter of an hour.
    Each member has a watcher of that key, so that a leak for each event adds up.
    """
    host = site.workstation
    for member in site.cluster.members:
        host.enable(f"watch-{member.name}", Unit(f"{AS_ROOT}CONCLAVE_ENDPOINTS=https://{member.address}:2379 exec conclave watch busy > /dev/null"))
    host.write("/root/writer.py", WRITER)
    host.enable("writer", Unit(f"{AS_ROOT}python3 writer.py | conclave pipe | grep --line-buffered error", restarts_after_success=True))
