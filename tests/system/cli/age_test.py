"""What goes wrong only on a site that has been running for long."""
import json
import subprocess
import time

from rig import BIN, PEERS, Rig, get


class Age(Rig):
    def status(self, *flags: object) -> str:
        self.start(BIN / "conclave", "--endpoints", self.endpoints, *flags, "status", "-w", "json", output="status").wait()
        return (self.folder / "status").read_text()

    def test_a_quiet_watch_outlasts_a_compaction_and_a_restart(self) -> None:
        [(port, store)] = self.start_store(BIN / "conclaved").items()
        self.conclave("watch", "quiet", "--rev", 1)
        self.do("put", "quiet", "first-value")
        self.until("the watch", lambda: "first-value" in self.recent())
        for _ in range(3):
            self.do("put", "other", "x")

        def answers() -> int:
            return sum(int(each.split()[-1]) for each in get(port, "/metrics")[1].splitlines()
                       if each.startswith('grpc_server_msg_sent_total{grpc_method="Watch"'))

        before = answers()
        self.until("the progress", lambda: answers() > before)
        self.do("compaction", 5)
        store.kill()
        store.wait()
        self.start(*store.args)
        self.until("the next event", lambda: self.conclave("put", "quiet", "next-value").wait() == 0 and "next-value" in self.recent())

    def test_status_names_an_etcd_that_nobody_compacts(self) -> None:
        self.start_store(PEERS / "etcd")
        puts = "".join(json.dumps({"id": i, "op": "put", "key": "k", "value": "eA=="}) + "\n" for i in range(1, 601))
        subprocess.run([BIN / "conclave", "--endpoints", self.endpoints, "pipe"], input=puts.encode(), stdout=self.log, check=True)
        self.assertIn("has never been compacted", self.status())
        self.do("compaction", 500)
        self.assertNotIn("compact", self.status())

    def test_replicas_that_keep_up_write_less_and_one_that_lags_shows(self) -> None:
        self.start_store(BIN / "conclaved")
        for name in "abc":
            self.conclave("elect", "db", name, "--stay", "--ttl", 60, "--on-follower", "true", "--check-interval", "100ms",
                          "--priority-from", f"cat stuck-{name} 2>/dev/null || date +%s%3N")
            self.until("a leader", lambda: self.conclave("elect", "db", "--leader").wait() == 0)

        def versions() -> list[int]:
            return [kv["version"] for kv in json.loads(self.output("get", "--prefix", "+elect/db/m/", "-w", "json"))["kvs"]]

        self.until("the pacing", lambda: self.output("get", "--prefix", "+elect/db/m/").count("keeps_up") == 2)
        before = versions()
        self.until("the leader's readings", lambda: max(versions()) > max(before) + 40)
        *replicas, leader = sorted(new - old for old, new in zip(before, versions(), strict=True))
        self.assertLess(sum(replicas), leader)
        stuck = str(time.time_ns() // 10**6)
        (self.folder / "stuck-b").write_text(stuck)
        self.until("the lag", lambda: f"position={stuck}" in self.output("get", "--prefix", "+elect/db/m/"))
        self.do("elect", "db", "--step-down")
        self.assertEqual(self.output("elect", "db", "--leader").split()[-1], "c")

    def test_a_certificate_near_its_end_is_named_until_it_is_renewed(self) -> None:
        def shell(line: str) -> None:
            subprocess.run(line, shell=True, check=True, cwd=self.folder, stderr=self.log)

        def issue(days: int) -> None:
            shell("openssl ca -batch -notext -config ca.cnf -cert ca.pem -keyfile key -in app.csr -out new.pem "
                  f"-startdate 20200101000000Z -days {days} && mv new.pem app.pem && : > index")

        (self.folder / "ca.cnf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\n"
                                            "default_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")
        shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999 -subj /CN=ca -keyout key -out ca.pem "
              "-addext subjectAltName=IP:127.0.0.1 && openssl req -new -key key -subj /CN=app -out app.csr && touch index")
        issue(20)
        metrics = self.port()
        self.endpoints = f"https://127.0.0.1:{self.port()}"
        self.start(BIN / "conclaved", "--listen-client-urls", self.endpoints, "--cert-file=ca.pem", "--key-file=key",
                   "--trusted-ca-file=ca.pem", f"--listen-metrics-urls=http://127.0.0.1:{metrics}")
        self.until("the server", lambda: get(metrics, "/health")[0] == 200)
        tls = ("--cacert=ca.pem", "--key=key", "--cert")
        self.conclave(*tls, "app.pem", "watch", "k")
        self.until("the problem", lambda: "client app at 127.0.0.1 expires" in self.status(*tls, "ca.pem"))
        self.assertIn('{client="app"', get(metrics, "/metrics")[1])
        self.until("the client's warning", lambda: "app.pem expires" in self.recent())
        issue(700)
        self.until("the end of the problem", lambda: "expires" not in self.status(*tls, "ca.pem"))

    def test_a_retired_service_is_no_problem_and_a_dead_one_is(self) -> None:
        self.start_store(BIN / "conclaved")
        for service, status in (("retired", "draining"), ("dead", "up")):
            self.do("put", f"+svc/{service}/a/instance", f"address=10.0.0.7:80\nstatus={status}\n")
        self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", "--watch", output="seen")
        seen = self.folder / "seen"
        self.until("the first status", lambda: "retired" in seen.read_text())
        self.do("del", "--prefix", "+svc/")
        self.until("the notice", lambda: "any more" in seen.read_text())
        self.assertRegex(seen.read_text(), r"! service dead +has no instance")
        self.assertNotRegex(seen.read_text(), r"! .*any more")
