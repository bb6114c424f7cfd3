"""The programs look names up as the system does, while the name servers outside the cluster are down. See README.md.

    python3 -m tests.system.containers.lookup_test BUILD
"""
import collections
import os
import subprocess

from ...chaos.host import mount
from ...chaos.network import CLIENTS_ADDRESS
from .name_server import NameServer
from .support import BUILD, LOGS, ROOT, expect, run, say, throughout, until

MEMBERS = "a", "b", "c"
ADDRESSES = {f"{name}.members.cluster.local": [f"127.0.1.{number}"] for number, name in enumerate(MEMBERS, 1)}
# A lookup of a name outside takes five minutes, which is longer than any step may take.
FILES = {"resolv.conf": f"nameserver {CLIENTS_ADDRESS}\nnameserver {CLIENTS_ADDRESS}\nsearch cluster.local\noptions ndots:5 timeout:30 attempts:5\n",
         "hosts": "::1 both-families\n127.0.1.1 both-families\n", "nsswitch.conf": "hosts: files dns\n"}


def start(name: str, address: str, cluster: str) -> subprocess.Popen[bytes]:
    with open(LOGS / f"{name}.log", "ab") as log:
        return subprocess.Popen([BUILD / "bin/conclaved", "--name", name, "--data-dir", ROOT / name, "--initial-cluster", cluster,
                                 "--initial-cluster-state", "new" if name in MEMBERS else "auto",
                                 "--listen-client-urls", f"http://{address}:2379", "--listen-peer-urls", f"http://{address}:2380",
                                 "--initial-advertise-peer-urls", f"http://{name}.members:2380"], stdout=log, stderr=log)


def conclave(endpoints: str, *words: str, **variables: str) -> tuple[int, str]:
    done = subprocess.run([BUILD / "bin/conclave", "--endpoints", endpoints, *words], env=os.environ | variables, timeout=60,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, done.stdout


def await_log(name: str, words: str) -> None:
    until(f"{name} says {words!r}", lambda: words in (LOGS / f"{name}.log").read_text(), 90)


def tell() -> None:
    for name, text in FILES.items():
        (ROOT / name).write_text(text)
        mount("--bind", str(ROOT / name), f"/etc/{name}")
    asked: collections.Counter[str] = collections.Counter()

    def addresses_of(name: str) -> list[str]:
        asked[name] += 1
        return ADDRESSES.get(name, [])
    NameServer(addresses_of, ttl_s=0, zone="cluster.local")

    say("Three members serve, although the lookups of the other two hang")
    cluster = "d=http://d.outside:2380,e=http://e.outside:2380," + ",".join(f"{name}=http://{name}.members:2380" for name in MEMBERS)
    members = [start(name, ADDRESSES[f"{name}.members.cluster.local"][0], cluster) for name in MEMBERS]
    empty = start("empty", "127.0.1.9", "empty=http://empty.members:2380,f=http://f.outside:2380,g=http://gone.cluster.local.:2380")
    until("a write succeeds", lambda: conclave("a.members:2379", "put", "greeting", "hello")[0] == 0, 90)

    say("Clients reach them by any name that the system knows")
    hanging = ",".join(f"{number}.outside:2379" for number in range(5))
    for endpoints in "b.members:2379", "both-families:2379", f"{hanging},c.members:2379":
        status, said = conclave(endpoints, "lock", "deploy", "--", "env")
        expect(status == 0 and "GRPC_DNS" not in said, f"{endpoints}: {status} {said}")
    expect(conclave("a.members:2379,b.members:2379", "endpoint", "status")[0] == 0, "a member gives no status")

    say("A client knows its other endpoint's address before the lookups hang")
    ADDRESSES["spare.cluster.local"] = ["127.0.1.2"]
    with subprocess.Popen([BUILD / "bin/conclave", "--endpoints", "127.0.1.8:2379,spare:2379", "pipe"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as pipe:
        until("the lookup of an endpoint that is not in use", lambda: asked["spare.cluster.local"] > 2, 60)
        del ADDRESSES["spare.cluster.local"]
        said = pipe.communicate('{"id":1,"op":"get","key":"greeting"}\n', timeout=60)[0]
        expect('"value"' in said, f"the client has not reached its second endpoint: {said}")

    say("A failed lookup is named")
    for endpoint, cause in ("x.outside:2379", "the name servers have not answered"), ("gone.cluster.local.:2379", "Name or service not known"):
        status, said = conclave(endpoint, "get", "greeting")
        expect(status == 122 and f"its name cannot be resolved, {cause}" in said, f"{endpoint}: {status} {said}")
    await_log("a", "DNS resolution failed for d.outside: the name servers have not answered")
    await_log("empty", "DNS resolution failed for f.outside: the name servers have not answered")
    await_log("empty", "DNS resolution failed for gone.cluster.local.: Name or service not known")

    say("The user can choose gRPC's own resolver")
    status, said = conclave("gone.cluster.local.:2379", "get", "greeting", GRPC_DNS_RESOLVER="ares")
    expect(status == 122 and "Domain name not found" in said, f"this is not the answer of c-ares: {said}")

    say("A member moves to another address, and the others follow")
    members[2].terminate()
    members[2].wait(60)
    del ADDRESSES["c.members.cluster.local"]
    throughout(4, "two members stay up while their lookups of the third hang", lambda: all(one.poll() is None for one in members[:2]))
    ADDRESSES["c.members.cluster.local"] = ["127.0.1.7"]
    members[2] = start("c", "127.0.1.7", cluster)
    until("a write succeeds", lambda: conclave("c.members:2379", "put", "greeting", "again")[0] == 0, 90)

    say("A lookup that hangs does not hold up a member's exit")
    for member in *members, empty:
        member.terminate()
        member.wait(60)


if __name__ == "__main__":
    run(tell)
