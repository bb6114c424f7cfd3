"""The files that the packages bring: man pages, units, alert rules and the dashboard."""
import json
import os
import pathlib
import re
import shutil
import subprocess

from rig import BIN, PEERS, Rig, get

PACKAGING = pathlib.Path(__file__).resolve().parents[3] / "packaging"


class Files(Rig):
    def run_tool(self, *words: object) -> str:
        if not shutil.which(str(words[0])):
            self.skipTest(f"there is no {words[0]}")
        done = subprocess.run([str(word) for word in words], capture_output=True, text=True, cwd=self.folder)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_the_man_pages_have_all_of_the_help(self) -> None:
        self.run_tool(BIN / "conclave-reference", "--man", ".")
        pages = sorted(self.folder.glob("man?/*"))
        self.assertEqual(self.run_tool("groff", "-k", "-man", "-ww", "-Wbreak", "-z", "-Tutf8", *pages), "")
        for page, words in (("man1/conclave-render.1", ["conclave", "render"]), ("man8/conclaved.8", ["conclaved"]),
                            ("man1/conclave-rollout.1", ["conclave", "rollout", "run"])):
            text = self.run_tool("groff", "-k", "-man", "-Tutf8", "-P-cbou", "-rLL=200n", page, "man1/conclave.1")
            flags = re.findall(r"^ +(?:-., )?(--[a-z-]+)", self.run_tool(BIN / words[0], *words[1:], "--help"), re.M)
            self.assertGreater(len(flags), 15)
            self.assertEqual({flag for flag in flags if flag not in text} - {"--help", "--version"}, set(), page)
        # A line that begins with a dot is a request to roff.
        self.assertIn(".FILE.conclave records", self.run_tool("groff", "-k", "-man", "-Tutf8", "man1/conclave-render.1"))

    def test_the_released_settings_files_never_change(self) -> None:
        """Even for a new comment, dpkg stops the upgrade with a question on each machine whose owner has edited the file."""
        self.run_tool("env", "-C", PACKAGING, "sha256sum", "--check", pathlib.Path(__file__).resolve().with_name("conffiles.sha256"))

    def test_systemd_takes_the_units(self) -> None:
        units = [path for path in (PACKAGING / "systemd").rglob("*") if path.suffix in (".service", ".timer")]
        for unit in units:
            text = re.sub(r"^ExecStart=(/usr/bin/)?(?=conclave)", f"ExecStart={BIN}/", unit.read_text(), flags=re.M)
            (self.folder / unit.name).write_text(text)
        said = self.run_tool("systemd-analyze", "verify", "--man=no", *[self.folder / unit.name for unit in units])
        self.assertNotIn(str(self.folder), said)
        self.run_tool("systemd-analyze", "security", "--offline=yes", "--threshold=20", self.folder / "conclaved.service")

    def test_the_server_needs_the_disk_of_its_data(self) -> None:
        unit = (PACKAGING / "systemd/conclaved.service").read_text().replace("/usr/bin/conclaved", f"{BIN}/conclaved")
        (self.folder / "conclaved.service").write_text(unit)
        (self.folder / "var-lib-conclave-data.mount").write_text("[Mount]\nWhat=tmpfs\nWhere=/var/lib/conclave/data\n")
        said = self.run_tool("env", "SYSTEMD_LOG_LEVEL=debug", "systemd-analyze", "verify", "--man=no", self.folder / "conclaved.service")
        self.assertIn("Requires: var-lib-conclave-data.mount", said)

    def test_the_unit_finds_the_data_with_the_settings_of_every_release(self) -> None:
        def data_dir(settings: str, *with_data: str) -> str:
            """Follows systemd: the files of variables override the unit's, and are read again for each command."""
            root = self.folder / str(len(list(self.folder.iterdir())))
            for name, text in (("etc/default/conclaved", settings), ("run/conclave/socket", ""),
                               *((f"var/lib/{each}/member", "") for each in with_data)):
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(text.replace("/var/", f"{root}/var/"))
            unit = (PACKAGING / "systemd/conclaved.service").read_text().replace("\\\n", " ")
            unit = re.sub("/(etc|run|var)/", rf"{root}/\1/", unit)

            def variables() -> dict[str, str]:
                lines = re.findall("^Environment=(.*)", unit, re.M)
                for file in map(pathlib.Path, re.findall("^EnvironmentFile=-?(.*)", unit, re.M)):
                    lines += file.read_text().split() if file.exists() else []
                return dict(line.split("=") for line in lines)

            for command in re.findall("^ExecStartPre=(.*)", unit, re.M):
                if subprocess.run(command, shell=True, env=variables(), stdout=self.log).returncode != 0:
                    return "refused"
            found = variables()
            return found.get("CONCLAVE_DATA_DIR", found["ETCD_DATA_DIR"]).removeprefix(f"{root}/var/lib/")

        self.assertEqual(data_dir("CONCLAVE_CORS=none", "conclave/data"), "conclave/data")
        self.assertEqual(data_dir("ETCD_DATA_DIR=/var/lib/etcd", "conclave/data"), "conclave/data")
        self.assertEqual(data_dir("ETCD_DATA_DIR=/var/lib/other", "conclave/data", "other"), "other")
        self.assertEqual(data_dir("ETCD_DATA_DIR=/var/lib/other"), "other")
        self.assertEqual(data_dir("CONCLAVE_DATA_DIR=/var/lib/other", "conclave/data"), "other")
        self.assertEqual(data_dir("CONCLAVE_DATA_DIR=/var/lib/conclave", "conclave"), "conclave")
        self.assertEqual(data_dir("", "conclave"), "refused")

    def test_a_unit_is_stopped_with_the_one_that_it_serves(self) -> None:
        for unit, whole in (("conclave-reboot", "conclave-reboot.timer"), ("examples/db-master", "redis-server.service"),
                            ("examples/web-register", "nginx.service")):
            self.assertIn(f"\nPartOf={whole}\n", (PACKAGING / f"systemd/{unit}.service").read_text())

    def test_systemd_leaves_the_ending_of_commands_to_conclave(self) -> None:
        for unit in ("conclave-elect@", "conclave-rollout@", "examples/db-master"):
            self.assertIn("\nKillMode=process\n", (PACKAGING / f"systemd/{unit}.service").read_text())

    def test_needrestart_spares_the_units_that_hold_something(self) -> None:
        """Reads the file and matches a unit as needrestart does."""
        program = """use strict; my %nrconf; eval do { local (@ARGV, $/) = shift; <> }; die $@ if $@;
            for my $unit (@ARGV) { print "$unit\\n" if grep { $unit =~ /$_/ && !$nrconf{override_rc}{$_} }
                                                         keys %{$nrconf{override_rc}} }"""
        holders = ["conclave-rollout@up.service", "conclave-reboot.service", "conclave-reboot-done.service",
                   "conclave-elect@db.service"]
        spared = self.run_tool("perl", "-e", program, PACKAGING / "needrestart/conclave.conf", *holders,
                               "conclaved.service", "conclave-dns.service")
        self.assertEqual(spared.split(), holders)

    def test_a_mirror_that_refuses_is_not_started_again(self) -> None:
        self.start_store(BIN / "conclaved")
        status = self.conclave("mirror", "a/", "--to", self.folder).wait()
        self.assertIn("no mirror has written", self.recent())
        unit = (PACKAGING / "systemd/conclave-mirror@.service").read_text()
        [final] = re.findall("^RestartPreventExitStatus=(.*)", unit, re.M)
        self.assertIn(str(status), final.split())

    def test_a_worker_whose_batch_has_failed_is_not_started_again(self) -> None:
        self.start_store(BIN / "conclaved")
        self.do("tasks", "add", "q", "a")
        status = self.conclave("tasks", "work", "q", "--until-empty", "--retries", 0, "--", "false").wait()
        [final] = re.findall("^RestartPreventExitStatus=(.*)", (PACKAGING / "systemd/conclave-tasks@.service").read_text(), re.M)
        self.assertIn(str(status), final.split())

    def test_a_workers_stop_has_a_limit_unless_infinity_is_chosen(self) -> None:
        unit = (PACKAGING / "systemd/conclave-tasks@.service").read_text().replace("\\\n", " ").replace("$$", "$")

        def succeeds(key: str, limit: str, pid: int = 0) -> bool:
            variables = {**os.environ, "FINISH_TIMEOUT": limit, "MAINPID": str(pid)}
            return all(subprocess.run(["sh", "-c", line], env=variables, capture_output=True, timeout=60).returncode == 0
                       for line in re.findall(f"^{key}=-?(.*)", unit, re.M))

        limits = ["0", "0s", "0.0m", "00h", "", "5min", "10s", "0.5h", "infinity"]
        self.assertEqual([limit for limit in limits if succeeds("ExecStartPre", limit)], ["10s", "0.5h", "infinity"])
        # The file was edited after the start.
        worker = self.start("/usr/bin/env", "--ignore-signal=TERM", "sleep", 600)
        self.until("a worker that ignores the signal", lambda: pathlib.Path(f"/proc/{worker.pid}/comm").read_text() == "sleep\n")
        self.addCleanup(worker.kill)
        self.assertTrue(succeeds("ExecStop", "0s", worker.pid))

    def test_a_render_that_an_early_reload_ends_is_started_again(self) -> None:
        self.assertIn("\nRestartForceExitStatus=SIGHUP\n", (PACKAGING / "systemd/conclave-render@.service").read_text())

    def test_systemctl_cat_has_the_instructions_of_a_timer(self) -> None:
        for timer in (PACKAGING / "systemd").glob("*.timer"):
            [enabled] = re.findall("^PartOf=(.*)", timer.read_text(), re.M) or [timer.name]
            self.assertIn("systemctl enable --now " + enabled.replace("@", "@NAME"), timer.read_text())

    def test_the_packaged_manual_is_whole(self) -> None:
        if not shutil.which("dpkg-query"):
            self.skipTest("the licences come from Debian's packages")
        self.run_tool(PACKAGING / "documents.sh", ".")
        self.assertFalse({"conclave", "conclaved"} & {path.name for path in self.folder.iterdir()}, "the tarball has the programs there")
        for folder in ("docs", "packaging/gateways", "packaging/monitoring", "packaging/systemd/examples"):
            self.assertEqual(self.run_tool("diff", "-r", PACKAGING.parent / folder, folder), "")
        for page in self.folder.rglob("*.md"):
            for link in re.findall(r"\]\(([^)#:\s]+)[)#]", page.read_text()):
                self.assertTrue((page.parent / link).exists(), f"{page}: {link}")
        for package in ("libabsl-dev", "libgrpc-dev", "libprotobuf-dev", "libre2-dev"):
            self.assertIn("Copyright", (self.folder / "licenses" / package).read_text())

    def test_the_alerts_fire(self) -> None:
        self.run_tool(PEERS / "promtool", "check", "rules", PACKAGING / "monitoring/alerts.yml")
        self.run_tool(PEERS / "promtool", "test", "rules", pathlib.Path(__file__).with_name("alerts_test.yml"))

    def test_alerts_and_dashboard_name_real_metrics(self) -> None:
        panels = json.loads((PACKAGING / "monitoring/dashboard.json").read_text())["panels"]
        queries = [target["expr"] for panel in panels for target in panel.get("targets", [])]
        rules = [{"record": f"q{index}", "expr": query.replace("$__rate_interval", "5m")}
                 for index, query in enumerate(queries)]
        (self.folder / "queries.yml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
        self.run_tool(PEERS / "promtool", "check", "rules", "queries.yml")

        ports = list(self.start_store(BIN / "conclaved"))
        # Only a server with TLS has the metrics of certificates.
        ports.append(self.port())
        self.start(BIN / "conclaved", "--listen-client-urls", "https://127.0.0.1:0", "--auto-tls",
                   "--listen-metrics-urls", f"http://127.0.0.1:{ports[-1]}")
        # The console refuses other names than its own, and get() calls it web.
        for words in (("console", "--origin", "http://web"), ("catalog",), ("fleetlock",)):
            ports.append(self.port())
            self.conclave(*words, "--listen", f"127.0.0.1:{ports[-1]}")
        ports.append(self.port())
        self.conclave("xds", "--listen", f"127.0.0.1:{self.port()}", "--listen-metrics", f"127.0.0.1:{ports[-1]}")
        text = " ".join(queries) + (PACKAGING / "monitoring/alerts.yml").read_text()
        missing = set(re.findall(r"\b(?:conclave|etcd|grpc_server|process)_\w+", text))
        self.assertGreater(len(missing), 20)

        def all_seen() -> bool:
            missing.difference_update(*(re.findall(r"\w+", get(port, "/metrics")[1]) for port in ports))
            return not missing

        self.until(missing, all_seen)
