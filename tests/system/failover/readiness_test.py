"""The hooks notice in advance what would spoil the next failover, and a repair costs no more than it must."""
import os
import pathlib
import socket
import stat
import subprocess

from copies_test import SYNCHRONOUS, WithCopies
from hooks_test import recycle_wal, rows
from redis_rig import RedisRig
from server import HOOKS, OWNER, PROGRAMS, Server
from settings_test import WithMonitor


class WithCandidates(WithCopies):
    def watch(self, server: Server, *others: Server) -> None:
        file = self.folder / "candidates"
        file.write_text("".join(f"{other.value}\n" for other in others))
        server.environment["CONCLAVE_CANDIDATES"] = str(file)
        self.watched, self.watcher = server, self.monitor(server)

    def expect(self, role: str, leader: Server, *texts: str) -> None:
        """Waits for exactly these warnings. The server stays healthy meanwhile."""
        def has_them() -> bool:
            *lines, health = self.lines(self.watcher, role, leader)
            # On a busy machine, the monitor may find the postmaster waiting for the disk.
            if health == "check":
                self.succeeds(self.watched, "check", CONCLAVE_ROLE=role, CONCLAVE_LEADER=leader.value)
                return False
            self.assertEqual(health, "ok")
            warnings = [line for line in lines if line.startswith("warning")]
            return len(warnings) == len(texts) and all(text in "".join(warnings) for text in texts)

        self.until(f"the warnings {texts}", has_them)

    def consume(self, server: Server, slot: str) -> None:
        self.start(PROGRAMS / "pg_recvlogical", "-h", self.folder, "-p", server.port, "-U", OWNER.pw_name, "-d", "postgres",
                   "--slot", slot, "--start", "--no-loop", "--file", "-", "--status-interval", 1, "--fsync-interval", 1, output="changes")
        self.until("the consumer", lambda: server.answers(f"SELECT active FROM pg_replication_slots WHERE slot_name = '{slot}'", "t"))


class Readiness(WithCandidates):
    def test_a_delayed_replica_needs_never_lead(self) -> None:
        leader, replica = self.group(2)
        for server in leader, replica:
            self.change(server, "ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
        self.until("the reload", lambda: replica.answers("SHOW recovery_min_apply_delay", "1h"))
        follows = {"CONCLAVE_ROLE": "follower", "CONCLAVE_LEADER": leader.value}
        for flag in "1", "":
            self.succeeds(replica, "check", CONCLAVE_NEVER_LEAD=flag, **follows)
        self.refuses(replica, "on-leader", "--never-lead")
        replica.environment["CONCLAVE_NEVER_LEAD"] = leader.environment["CONCLAVE_NEVER_LEAD"] = "0"
        self.assertEqual(self.lines(self.monitor(replica), "follower", leader)[-1], "check")
        self.refuses(replica, "check", "--never-lead", **follows)
        replica.power_off()
        self.refuses(replica, "check", "--never-lead", CONCLAVE_ROLE="none")
        self.assertGreater(self.position(replica), 0)
        # The setting means nothing to a primary whose hand-over is cancelled.
        for name in "on-demote", "check", "on-leader":
            self.succeeds(leader, name)

    def test_a_successor_that_nobody_could_follow_is_named_and_refused(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        rules = replica.data / "pg_hba.conf"
        before = rules.read_text()
        rules.write_text("host replication all all reject\n" + before)
        self.change(replica, "ALTER SYSTEM SET synchronous_standby_names = 'other, walreceiver_2'")
        self.watch(leader, replica)
        self.expect("leader", leader, f"could not follow {replica.value};")
        self.refuses(leader, "before-hand-over", "pg_hba.conf rejects", CONCLAVE_SUCCESSOR=replica.value)
        rules.write_text(before)
        replica.sql("SELECT pg_reload_conf()")
        self.expect("leader", leader, 'add "walreceiver" to synchronous_standby_names there')
        self.refuses(leader, "before-hand-over", "too few servers could acknowledge", CONCLAVE_SUCCESSOR=replica.value)
        self.change(replica, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 2 (walreceiver)'")
        self.refuses(leader, "before-hand-over", "too few servers could acknowledge", CONCLAVE_SUCCESSOR=replica.value)
        self.change(replica, "ALTER SYSTEM RESET synchronous_standby_names")
        self.expect("leader", leader)
        self.succeeds(leader, "before-hand-over", CONCLAVE_SUCCESSOR=replica.value)

    def test_a_primary_is_tested_in_a_pause_too(self) -> None:
        leader, _ = self.group(2, SYNCHRONOUS, "wal_level = logical", "archive_mode = on", "archive_command = false")
        leader.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding'), pg_switch_wal()")
        self.consume(leader, "feed")
        leader.append("postgresql.conf", "default_transaction_read_only = on", "synchronous_standby_names = 'ANY 2 (walreceiver)'")
        leader.append("pg_hba.conf", "nonsense")
        leader.sql("SELECT pg_reload_conf()")
        self.watch(leader)
        self.expect("none", leader, "warning a failover would strand the consumers of these slots: feed;",
                    "archiver keeps failing", "default_transaction_read_only", "waits for 2 replicas",
                    "would not start again")

    def test_only_a_line_that_would_stop_a_start_is_reported(self) -> None:
        leader, _ = self.group(2, SYNCHRONOUS, "default_text_search_config = 'public.elsewhere'",
                               "default_tablespace = elsewhere", "transaction_deferrable = off")
        leader.append("pg_hba.conf", "hostssl all all 192.0.2.0/24 scram-sha-256", "hostssl all all 192.0.2.0/24 nonsense")
        line = len((leader.data / "pg_hba.conf").read_text().splitlines())
        self.watch(leader)
        self.expect("leader", leader, f"correct line {line} of pg_hba.conf")
        leader.append("postgresql.conf", "transaction_isolation = nonsense")
        line = len((leader.data / "postgresql.conf").read_text().splitlines())
        self.assertIn(f"line {line}: setting could not be applied", self.warnings(leader, leader))

    def test_the_slot_of_a_backup_must_exist_on_the_replica_too(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        leader.sql("SELECT pg_create_physical_replication_slot('backup')")
        (self.folder / "wal").mkdir()
        self.start(PROGRAMS / "pg_receivewal", "-h", self.folder, "-p", leader.port, "-U", OWNER.pw_name, "--slot", "backup", "--no-loop",
                   "--synchronous", "-D", self.folder / "wal")
        self.until("the receiver", lambda: leader.answers("SELECT count(write_lsn) FROM pg_stat_replication", "2"))
        self.watch(leader, replica)
        self.expect("leader", leader, "would strand the slot backup")
        replica.sql("SELECT pg_create_physical_replication_slot('backup')")
        self.expect("leader", leader)

    def test_a_stream_that_confirms_commits_but_is_no_replica_is_no_copy(self) -> None:
        leader, _ = self.group(2, "synchronous_standby_names = '*'", "wal_level = logical")
        monitor = self.monitor(leader)

        def expect(copies: int, text: str = "") -> None:
            self.until(f"{copies} copies", lambda: f"copies {copies}" in self.lines(monitor, "leader", leader))
            self.assertRegex(self.warnings(leader, leader), f"^{text}copies {copies}\nacknowledgers 1$")

        (self.folder / "wal").mkdir()
        backup = self.start(PROGRAMS / "pg_receivewal", "-h", self.folder, "-p", leader.port, "-U", OWNER.pw_name, "--no-loop",
                            "--synchronous", "-D", self.folder / "wal")
        expect(1, 'warning .foreign_stream. "pg_receivewal" .*\n')
        self.change(leader, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 2 (*)'")
        expect(2)
        backup.kill()
        self.change(leader, "ALTER SYSTEM RESET synchronous_standby_names")
        leader.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
        self.consume(leader, "feed")
        leader.sql("INSERT INTO writes VALUES (1)")
        expect(1, 'warning .foreign_stream. "pg_recvlogical" .*\n')
        self.change(leader, f"ALTER SYSTEM SET {SYNCHRONOUS}")
        expect(2)

    def test_one_psql_tells_the_answers_of_several_servers_apart(self) -> None:
        leader, first, second = self.group(3, SYNCHRONOUS)
        self.change(first, "ALTER SYSTEM SET synchronous_standby_names = ''")
        script = """for each in wal health leader periodic readiness server; do . "$0/$each.sh"; done
            peers=("$@") connection_options=$(list_connection_options)
            is_running && ask_all_servers && printf '%s\\n' "${row%%|*}" "${answers[@]}" """
        said = subprocess.check_output(["bash", "-c", script, HOOKS / "postgresql", first.value, second.value], text=True,
                                       env={**leader.hook_environment(), "PGSSLCRL": "/a 'b' \\c \"d\" `e`"})
        self.assertEqual(said.splitlines(), ["f", "off ", f"off {second.sql('SHOW synchronous_standby_names')[0]}"])

    def test_the_timeline_is_reported_to_a_conclave_that_knows_such_lines(self) -> None:
        old, new = self.group(2)
        self.hand_over(old, new)
        self.follow(old, new)
        for server, role in (new, "leader"), (old, "follower"):
            self.assertNotIn("timeline", self.warnings(server, new))
            server.environment["CONCLAVE_HOOK_PROTOCOL"] = "3"
            self.assertIn("position-unit bytes\nfact timeline 2", self.warnings(server, new))
            self.assertIn("fact timeline 2", self.lines(self.monitor(server), role, new))
            self.assertIn(f"acts-as {role}", self.lines(self.monitor(server), "none", new))
        old.stop()
        self.succeeds(old, "check", CONCLAVE_ROLE="none")
        self.assertIn("acts-as none", old.reports)
        (new.folder / "data.conclave/rebuild").touch()
        self.assertIn("[rebuild_asked]", self.warnings(new, new))

    def test_a_kept_answer_hides_no_write(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        for server, role in (leader, "leader"), (replica, "follower"):
            monitor = self.monitor(server)
            for _ in range(3):
                *_, before = (int(self.ask(monitor, f"{role} {leader.value}")[1]) for _ in range(5))
                leader.sql("INSERT INTO writes VALUES (1)")
                self.assertGreater(int(self.ask(monitor, f"{role} {leader.value}")[1]), before)


class Reloads(WithCandidates):
    """A failover reloads the files, which may have changed since the server has read them."""

    RULES = "local all all trust\nhost all all 127.0.0.1/32 trust\nhost replication all 127.0.0.1/32 trust\n"

    def setUp(self) -> None:
        super().setUp()
        self.leader, self.replica = self.group(2, SYNCHRONOUS)
        self.rules = self.replica.data / "pg_hba.conf"
        self.load(self.RULES)

    def load(self, rules: str) -> None:
        self.rules.write_text(rules)
        (self.leader.data / "pg_hba.conf").write_text(self.RULES)
        before = self.loaded_at()
        self.replica.sql("SELECT pg_reload_conf()")
        self.until("the reload", lambda: self.loaded_at() != before)
        # The times of files lag by up to a tick of the kernel, so an edit right now could seem older than the reload.
        self.until("the next tick", lambda: self.file_time() > self.loaded_at())

    def loaded_at(self) -> float:
        return float(self.replica.sql("SELECT extract(epoch FROM pg_conf_load_time())")[0])

    def file_time(self) -> float:
        (self.folder / "clock").touch()
        return (self.folder / "clock").stat().st_ctime

    def findings(self, **variables: str) -> list[str]:
        """Runs the test once, and returns the kinds of its findings."""
        script = """for each in wal health leader periodic readiness server; do . "$0/$each.sh"; done
            findings= peers=("$1"); is_running; test_reload; echo "$findings" """
        said = subprocess.check_output(["bash", "-c", script, HOOKS / "postgresql", self.leader.value], text=True,
                                       env=self.replica.hook_environment() | variables)
        return [("note " if " note: " in line else "") + line.rpartition("[")[2][:-1] for line in said.splitlines() if line]

    def test_an_edit_before_the_first_test_is_reported_until_the_reload(self) -> None:
        self.watch(self.replica, self.leader)
        self.expect("follower", self.leader)
        self.rules.write_text("host replication all all reject\n" + self.RULES)
        self.expect("follower", self.leader, "untested rules for replication")
        self.replica.sql("SELECT pg_reload_conf()")
        self.expect("follower", self.leader)

    def test_only_an_edit_that_could_spoil_a_failover_is_a_problem(self) -> None:
        self.assertEqual(self.findings(), [])
        for rules, expected in [
            (self.RULES, []), ("# a comment\n" + self.RULES.replace(" ", "\t"), []), (self.RULES + "nonsense\n", []),
            ("host app app 192.0.2.0/24 md5\n" + self.RULES, ["note unloaded_files"]),
            ("host replication backup 192.0.2.0/24 md5\n" + self.RULES, ["note unloaded_files"]),
            (self.RULES + "host replication all 192.0.2.0/24 md5\nlocal all all md5\n", ["note unloaded_files"]),
            (self.RULES.replace("replication", "app"), ["unloaded_rules"]),
            (self.RULES.replace("replication all 127.0.0.1", "replication all 192.0.2.1"), ["unloaded_rules"]),
            (self.RULES.removesuffix("trust\n") + "md5\n", ["unloaded_rules"]),
            ("local all all md5\n" + self.RULES, ["unloaded_rules"]), (self.RULES, []),
        ]:
            with self.subTest(rules):
                self.rules.write_text(rules)
                self.assertEqual(self.findings(), expected)

    def test_every_way_to_name_the_login_of_the_hooks_counts(self) -> None:
        name = OWNER.pw_name
        for statement in "CREATE ROLE staff", "CREATE ROLE admins IN ROLE staff", "CREATE ROLE others", f'GRANT admins TO "{name}"':
            self.change(self.leader, statement)
        self.until("the roles", lambda: self.replica.answers("SELECT count(*) FROM pg_auth_members WHERE roleid = to_regrole('admins')", "1"))
        self.assertEqual(self.findings(), [])
        cases = {"all +staff": True, f"postgres +{name}": True, "all +others": False, "app all": False, "all other": False,
                 "/^post all": self.replica.version() >= 16, "all /.": self.replica.version() >= 16, "all /^other": False}
        cases |= {f"{word} all": name == "postgres" for word in ("sameuser", "samerole", "samegroup")}
        for words, applies in cases.items():
            with self.subTest(words):
                self.rules.write_text(f"local {words} reject\n{self.RULES}")
                self.assertEqual(self.findings(), ["unloaded_rules" if applies else "note unloaded_files"])

    def test_an_edit_of_a_file_that_the_rules_use_is_reported(self) -> None:
        files = {"pg_ident.conf": f"own {OWNER.pw_name} {OWNER.pw_name}\nown root {OWNER.pw_name}\n", "users": "all\n"}
        rules = "local all all peer map=own\nhost replication @users 127.0.0.1/32 trust\n"
        if self.replica.version() >= 16:
            files["more.conf"] = "host replication all 192.0.2.0/24 trust\n"
            rules += "include more.conf\n"
        for name, text in files.items():
            (self.replica.data / name).write_text(text)
        self.load(rules)
        self.assertEqual(self.findings(), [])
        for name, text in files.items():
            with self.subTest(name):
                (self.replica.data / name).write_text("other\n" if name == "users" else "")
                self.assertEqual(self.findings(), ["unloaded_rules"])
                (self.replica.data / name).write_text(text)
                self.assertEqual(self.findings(), [])

    def test_a_site_needs_no_file_of_maps(self) -> None:
        (self.replica.data / "pg_ident.conf").unlink()
        self.assertEqual(self.findings(), [])
        self.rules.write_text(self.RULES.replace("replication", "app"))
        self.assertEqual(self.findings(), ["unloaded_rules"])

    def test_an_edit_from_before_the_monitor_is_a_problem_only_if_no_replica_could_log_in(self) -> None:
        self.rules.touch()
        self.assertEqual(self.findings(), ["note unloaded_files"])
        self.rules.write_text(self.RULES.replace("replication", "app"))
        self.assertEqual(self.findings(), ["unloaded_rules"])

    def test_a_rule_for_the_loopback_address_admits_no_other_machine(self) -> None:
        self.rules.touch()
        self.assertEqual(self.findings(CONCLAVE_VALUE="192.0.2.7:5432"), ["unloaded_rules"])
        self.rules.write_text(self.RULES + "host replication all 192.0.2.0/24 md5\n")
        self.assertEqual(self.findings(CONCLAVE_VALUE="192.0.2.7:5432"), ["note unloaded_files"])

    def test_only_a_setting_that_a_failover_depends_on_is_reported(self) -> None:
        file = self.replica.data / "postgresql.conf"
        before = file.read_text()
        for text, expected in [
            (before + "work_mem = 9MB\nmax_connections = 200\nssl = 'FALSE'\n", []), (before + "ssl = nonsense\n", []),
            (before + "synchronous_standby_names = other\n", ["unloaded_settings"]), (before.replace(SYNCHRONOUS, ""), ["unloaded_settings"]),
            (before + "restore_command = 'exit 255'\n", ["unloaded_settings"]), (before + "ssl = on\n", ["unloaded_settings"]), (before, []),
        ]:
            with self.subTest(text[-60:]):
                file.write_text(text)
                self.assertEqual(self.findings(), expected)


class Restores(WithMonitor):
    def back_up(self, server: Server, folder: pathlib.Path) -> None:
        server.as_owner(PROGRAMS / "pg_basebackup", "-h", self.folder, "-p", server.port, "-U", OWNER.pw_name, "-c", "fast", "-N", "-D", folder)

    def restore(self) -> tuple[Server, Server]:
        """Both servers are stopped. The first has a backup, which lacks the row of the second."""
        leader, replica = self.group(2)
        self.back_up(leader, leader.folder / "backup")
        leader.sql("INSERT INTO writes VALUES (1)")
        self.until("the row", lambda: rows(replica) == ["1"])
        replica.stop()
        self.succeeds(leader, "on-demote")
        leader.power_off()
        leader.data.rename(leader.folder / "former")
        (leader.folder / "backup").rename(leader.data)
        return leader, replica

    def warnings_of_promotion(self, server: Server) -> str:
        self.succeeds(server, "on-leader")
        return "".join(line for line in server.reports if line.startswith("warning"))

    def test_a_backup_that_starts_as_a_standby_replaces_newer_data(self) -> None:
        leader, replica = self.restore()
        leader.as_owner("touch", leader.data / "standby.signal")
        leader.start()
        self.assertEqual(self.warnings_of_promotion(leader), "")
        self.follow(replica, leader)
        self.assertEqual((rows(leader), rows(replica), len(replica.saved())), ([], [], 1))

    def assert_replaces_replica(self, leader: Server, replica: Server) -> None:
        # A candidate reports its position before it leads, and that changes the hooks' notes.
        self.position(leader)
        self.assertIn("begin a new timeline", self.succeeds(leader, "on-leader"))
        self.assertIn("a restored backup has written", self.follow(replica, leader))
        self.assertEqual((rows(replica), len(replica.saved())), (["2"], 1))
        self.assertNotIn("new timeline", self.succeeds(leader, "on-leader"))

    def test_a_backup_that_starts_as_a_primary_replaces_newer_data_and_ignores_their_archive(self) -> None:
        leader, replica = self.restore()
        leader.append("postgresql.conf", "restore_command = 'cp ../former/pg_wal/%f %p'")
        leader.start()
        leader.sql("INSERT INTO writes VALUES (2)")
        self.assert_replaces_replica(leader, replica)
        self.assertIn("former", leader.sql("SHOW restore_command")[0])

    def test_a_demotion_does_not_hide_a_restore(self) -> None:
        leader, replica = self.restore()
        leader.start()
        leader.sql("INSERT INTO writes VALUES (2)")
        self.succeeds(leader, "on-demote")
        self.assert_replaces_replica(leader, replica)

    def test_a_plain_copy_of_the_files_counts_as_a_backup(self) -> None:
        leader, replica = self.restore()
        (leader.data / "backup_label").rename(leader.folder / "label")
        # The promotion was a while before the copy.
        os.utime(leader.folder / "data.conclave/promoted", (1, 1))
        if int(subprocess.check_output(["stat", "-c", "%W", leader.data])) == 0:  # the file system keeps no times of creation
            for note in "promoted", "has-led":
                (leader.folder / "data.conclave" / note).unlink()
        leader.start()
        leader.sql("INSERT INTO writes VALUES (2)")
        self.assert_replaces_replica(leader, replica)

    def test_a_backup_that_has_run_as_a_primary_is_cloned_before_it_follows(self) -> None:
        restored, leader = self.restore()
        self.succeeds(leader, "on-leader")
        restored.start()
        restored.sql("INSERT INTO writes VALUES (2)")
        self.assertIn("a restored backup has written", self.follow(restored, leader))
        self.assertEqual(rows(restored), ["1"])

    def test_a_site_that_began_with_a_backup_and_a_promotion_by_hand_need_no_restart(self) -> None:
        source, server, replica = (Server(self, name) for name in "abc")
        source.create()
        self.back_up(source, server.data)
        server.append("postgresql.conf", f"port = {server.port}")
        server.start()
        self.follow(replica, server)
        for _ in range(2):
            self.assertNotIn("new timeline", self.succeeds(server, "on-leader"))
            subprocess.run(["chmod", "-R", "go-rwx", server.data], check=True)
        self.assertTrue(replica.pg_ctl("promote"), self.recent())
        self.assertNotIn("new timeline", self.succeeds(replica, "on-leader"))


class Drift(WithCandidates):
    def findings(self, server: Server, test: str, peer: Server, **variables: str) -> str:
        script = """for each in wal health leader plan periodic readiness server; do . "$0/$each.sh"; done
            findings= rules_hash=1 connection_options=; is_running; is_standby=$(sql 'SELECT pg_is_in_recovery()')
            leader=$2 reached_peers=${REACHED-" $2"}; "$@"; echo "$findings" """
        return subprocess.check_output(["bash", "-c", script, HOOKS / "postgresql", test, peer.value], text=True,
                                       env=server.hook_environment() | variables).strip()

    RULE = "host app app 192.0.2.0/24 scram-sha-256"

    def test_a_rule_that_the_replica_lacks_is_reported_until_it_is_copied(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        self.watch(replica, leader)
        self.until("the first test", lambda: self.lines(self.watcher, "follower", leader) and (replica.folder / "data.conclave/primary-rules").exists())
        self.findings(leader, "test_rules", leader)
        leader.append("pg_hba.conf", self.RULE)
        line = len((leader.data / "pg_hba.conf").read_text().splitlines())
        before = self.position(leader)
        self.assertEqual(self.findings(leader, "test_rules", leader), "")
        self.until("the WAL that tells the replica", lambda: self.position(replica) > before)
        # Another role brings the next test forward.
        self.expect("none", leader, f'lacks the rule "host app app 192.0.2.0 scram-sha-256" in line {line} of pg_hba.conf on the primary {leader.value}')
        self.assertIn("last-resort\n", self.reports)
        self.succeeds(replica, "check", CONCLAVE_ROLE="none")
        self.assertIn("last-resort", replica.reports)
        replica.append("pg_hba.conf", self.RULE)
        replica.sql("SELECT pg_reload_conf()")
        self.expect("follower", leader)
        self.assertNotIn("last-resort\n", self.reports)

    def test_a_successor_that_lacks_a_rule_is_refused_unless_the_rule_is_exempt(self) -> None:
        leader, replica = self.group(2)
        rules = leader.data / "pg_hba.conf"
        common = rules.read_bytes()
        rules.write_bytes(common + f"{self.RULE}\n".encode())
        self.refuses(leader, "before-hand-over", 'or end that line with "# not compared"', CONCLAVE_SUCCESSOR=replica.value)
        rules.write_bytes(common + f"# caf\xe9\n{self.RULE} # not compared\n".encode("latin-1"))
        self.succeeds(leader, "before-hand-over", CONCLAVE_SUCCESSOR=replica.value)

    def test_a_rule_that_a_failover_has_lost_is_still_reported(self) -> None:
        old, new = self.group(2, SYNCHRONOUS)
        common = (old.data / "pg_hba.conf").read_text()
        old.append("pg_hba.conf", self.RULE)
        self.findings(old, "test_rules", old)
        self.assertIn("on the primary", self.findings(new, "test_rules", old))
        old.power_off()
        self.assertIn("on the primary", self.findings(new, "test_rules", old, REACHED=""))
        self.succeeds(new, "on-leader")
        for _ in range(2):
            self.assertRegex(self.findings(new, "test_rules", new), f"(?m)^0 .*on the former primary {old.value}; .* delete /.*/primary-rules$")
        self.assertNotIn("last-resort", self.warnings(new, new))
        self.follow(old, new)
        self.assertIn(f"its successor {new.value} lacks", self.findings(old, "test_rules", new))
        self.assertNotIn("last-resort", self.warnings(old, new))
        self.assertIn("not compared", self.findings(new, "test_rules", old))
        (old.data / "pg_hba.conf").write_text(f"{common}{self.RULE} # not compared\n")
        self.assertEqual(self.findings(new, "test_rules", old) + self.findings(old, "test_rules", new), "")

    def test_what_is_particular_to_a_machine_is_no_drift(self) -> None:
        leader, replica = self.group(2)
        common = (leader.data / "pg_hba.conf").read_text()
        radius = "host app app all radius radiusservers=127.0.0.1 radiussecrets="
        for leaders, replicas, is_missing in [
            ("", "host app app all md5", False), ("host a,b app all md5", "host b app all md5\nhost a app all md5", False),
            ("host all all 192.0.2.7/32 md5", "", False), (radius + "secret", radius + "other", False), (radius + "secret", "", True),
            ("host all all 192.0.2.7/30 md5", "", True), ("host all all 192.0.2.8/32 md5", "", True), ("local app app md5", "", True),
            ("host app app 127.0.0.1/32 md5", "", True), ("host app app all md5", "host app app all reject", True),
            ("host a,b app all md5", "host a app all md5", True),
        ]:
            (leader.data / "pg_hba.conf").write_text(f"{common}{leaders}\n")
            (replica.data / "pg_hba.conf").write_text(f"{common}{replicas}\n")
            with self.subTest(leaders=leaders, replicas=replicas):
                said = self.findings(replica, "test_rules", leader, CONCLAVE_VALUE="192.0.2.7:5432")
                self.assertEqual("[missing_rule]" in said if is_missing else said, is_missing or "")
                done = leader.hook("before-hand-over", CONCLAVE_VALUE="192.0.2.7:5432", CONCLAVE_SUCCESSOR=replica.value)
                self.assertEqual(done.returncode, is_missing, done.stderr)
                self.assertNotIn("secret", said + done.stderr + (replica.folder / "data.conclave/primary-rules").read_text())
        leader.sql("CREATE ROLE replicator LOGIN REPLICATION")
        self.assertRegex(self.findings(replica, "test_rules", leader, PGUSER="replicator"), "^0 note: cannot compare")

    def test_only_a_collation_in_use_must_have_the_version_that_sorted_the_data(self) -> None:
        [server] = self.group(1)
        name = "a' \\! `b`"
        server.sql(f'CREATE DATABASE "{name}" TEMPLATE template0 ENCODING utf8 LOCALE_PROVIDER icu ICU_LOCALE de')

        def after(statement: str) -> str:
            server.as_owner("env", f"PGDATABASE={name}", PROGRAMS / "psql", "-h", self.folder, "-p", server.port, "-c", statement)
            return self.findings(server, "test_collations", server)

        self.assertEqual(after("CREATE COLLATION old (provider = icu, locale = 'de', version = '1.0')"), "")
        self.assertRegex(after("CREATE TABLE names (name text COLLATE old)"), "of the collation old in .* sorted by version 1.0")
        self.assertEqual(after("ALTER COLLATION old REFRESH VERSION"), "")
        of_database = "UPDATE pg_database SET {} WHERE datname = current_database()"
        self.assertIn(f'the default collation in the database "{name}"', after(of_database.format("datcollversion = '1.0'")))
        self.assertIn('lacks the locale "xx_XX"', after(of_database.format("datcollate = 'xx_XX', datcollversion = NULL")))


class Logins(WithCandidates):
    def with_passwords(self) -> tuple[Server, Server, pathlib.Path]:
        leader, replica = self.group(2)
        leader.sql(f'ALTER ROLE "{OWNER.pw_name}" PASSWORD \'secret\'')
        for server in leader, replica:
            (server.data / "pg_hba.conf").write_text("local all all trust\nhost all,replication all 127.0.0.1/32 scram-sha-256\n")
            self.change(server, "ALTER SYSTEM SET synchronous_standby_names = '*'")
        passwords = replica.data / "passwords"
        replica.as_owner("install", "-m", "600", "/dev/null", passwords)
        replica.environment["PGPASSFILE"] = str(passwords)
        return leader, replica, passwords

    def test_the_password_is_the_one_that_the_server_would_find(self) -> None:
        leader, replica, passwords = self.with_passwords()
        passwords.write_text(f"*:*:{OWNER.pw_name}:*:secret\n*:*:postgres:*:secret\n")
        self.refuses(replica, "on-follower", "cannot replicate", CONCLAVE_LEADER=leader.value)
        passwords.write_text("*:*:replication:*:secret\n")
        replica.environment["PGPASSFILE"] = passwords.name
        self.follow(replica, leader)
        replica.environment["PGPASSWORD"] = "former"
        self.assertTrue(replica.pg_ctl("restart"), self.recent())
        del replica.environment["PGPASSWORD"]
        self.watch(replica, leader)
        self.expect("none", leader, "PGPASSWORD; restart it")

    def test_a_stale_password_is_not_tried_again_until_it_changes(self) -> None:
        leader, replica, passwords = self.with_passwords()
        passwords.write_text("*:*:*:*:former\n")
        self.watch(replica, leader)
        self.expect("follower", leader, "password authentication failed")
        # This finding takes two further tests.
        replica.append("pg_hba.conf", "nonsense")
        self.expect("follower", leader, "password authentication failed", "would not start again")
        self.assertEqual(leader.server_log().count("password authentication failed"), 2)
        passwords.write_text("*:*:*:*:secret\n")
        self.expect("follower", leader, "would not start again")


class Commands(WithCandidates):
    def test_only_a_fatal_result_is_reported_and_nothing_cleans_up(self) -> None:
        server = Server(self, "a")
        server.environment["ARCHIVE"] = "of-the-server"
        server.create()
        del server.environment["ARCHIVE"]
        script = """for each in wal health leader periodic readiness server; do . "$0/$each.sh"; done
            findings= COMMAND_PATIENCE_S=2; is_running; test_commands "$@"; echo "$findings" """
        for *commands, switch, found in [
            ("echo %f %r 100%% $ARCHIVE > ../asked; touch %p", "touch ../cleaned", "touch ../cleaned", "", ""),
            ("exit 125", "missing || true", "", "", ""), ("sleep 60", "", "", "", ""), ("exit 255", "", "", "no", ""),
            ("exit 255", "", "", "", "status 255"), ("missing %f", "", "", "", "status 127"), ("kill -9 $$", "", "", "", "status 137"),
            ("", "/missing %r", "", "", "recovery_end_command"), ("", "", "./PG_VERSION %p", "", "archive_command"),
        ]:
            with self.subTest(commands):
                said = subprocess.check_output(["bash", "-c", script, HOOKS / "postgresql", *commands], text=True,
                                               env=server.hook_environment(PG_TEST_RESTORE=switch)).strip()
                self.assertTrue(found in said if found else not said, said)
        self.assertEqual((server.folder / "asked").read_text(), f"7FFFFFFF.history {'0' * 24} 100% of-the-server\n")
        self.assertEqual([*server.folder.glob("cleaned"), *server.data.glob("pg_wal/*history")], [])

    def test_the_monitor_names_a_broken_command_and_a_lost_key(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS)
        replica.as_owner("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=db", "-keyout", "data/server.key",
                         "-out", "data/server.crt")
        self.change(replica, "ALTER SYSTEM SET ssl = on")
        self.change(replica, "ALTER SYSTEM SET restore_command = 'true | exit 255'")
        (replica.data / "server.key").unlink()
        self.watch(replica, leader)
        self.expect("follower", leader, "restore_command exits with status 255", f"read {replica.data}/server.key")
        self.change(replica, "ALTER SYSTEM SET restore_command = 'false'")
        self.expect("follower", leader, "server.key")


class SlotCopies(WithCandidates):
    def test_a_failover_slot_that_a_replica_lacks_is_reported(self) -> None:
        leader, replica = self.group(2, SYNCHRONOUS, "wal_level = logical")
        leader.sql("SELECT pg_create_logical_replication_slot('feed', 'test_decoding', failover => true)")
        self.consume(leader, "feed")
        self.watch(leader, replica)
        self.expect("leader", leader, f"a failover to {replica.value} would strand the slot feed")
        leader.sql("SELECT pg_create_physical_replication_slot('replica')")
        for setting in "primary_slot_name = 'replica'", "hot_standby_feedback = on", "sync_replication_slots = on":
            self.change(replica, f"ALTER SYSTEM SET {setting}")
        self.until("a lasting copy", lambda: leader.sql("SELECT pg_log_standby_snapshot()") and replica.answers(
            "SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary", "1"))
        self.expect("leader", leader)


class Rewinds(WithMonitor):
    def test_a_rewind_that_has_changed_nothing_is_tried_again(self) -> None:
        old, new = self.diverge("max_connections = 5")
        clients = []
        with self.assertRaisesRegex(OSError, "too many clients"):
            while True:
                clients.append(new.connect())
        self.refuses(old, "on-follower", "cannot rewind yet", CONCLAVE_LEADER=new.value)
        for client in clients:
            client.close()
        variables = old.replace_program("pg_rewind", f'exec {PROGRAMS}/pg_rewind "$@" --source-server port={self.port()}')
        for _ in range(2):
            self.assertIn("cannot rewind yet", old.hook("on-follower", CONCLAVE_LEADER=new.value, **variables).stderr)
        self.assertIn("is rewound", self.follow(old, new))
        [saved] = old.saved()
        self.assertEqual(self.rows_in(saved), ["1"])

    def test_a_rewind_that_has_begun_to_copy_is_not_tried_again(self) -> None:
        old, new = self.diverge()
        variables = old.replace_program("pg_rewind", f'{PROGRAMS}/pg_rewind "$@"; echo server closed the connection; exit 1')
        self.assertIn("because the rewind has failed", self.succeeds(old, "on-follower", CONCLAVE_LEADER=new.value, **variables))

    def test_a_lost_logical_slot_is_reported(self) -> None:
        old, new = self.group(2, "wal_level = logical")
        old.sql("SELECT pg_create_logical_replication_slot('feed', 'pgoutput'), pg_create_physical_replication_slot('backup')")
        self.succeeds(new, "on-leader")
        self.assertIn("loses the slot backup", self.follow(old, new))
        warning = self.warnings(old, new)
        self.assertIn("in a rewind or a clone: feed;", warning)
        os.unlink(warning.rpartition("delete ")[2])
        self.assertEqual(self.warnings(old, new), "")

    def test_a_rewound_server_archives_what_its_dead_leader_has_left(self) -> None:
        old, new, archive = Server(self, "a"), Server(self, "b"), self.folder / "archive"
        old.as_owner("mkdir", archive)
        (new.folder / "obstacle").touch()
        self.diverge("archive_mode = on", f"archive_command = 'test ! -e ../obstacle && test ! -e {archive}/%f && cp %p {archive}/%f'",
                     servers=[old, new])
        recycle_wal(new)
        self.assertIn("is rewound", self.follow(old, new))
        new.power_off()
        first, *waiting = sorted(mark.stem for mark in new.data.glob("pg_wal/archive_status/*.ready"))
        self.assertGreater(len(waiting), 2)
        new.as_owner("cp", new.data / "pg_wal" / first, archive)
        new.as_owner("mv", *(new.data / f"pg_wal/archive_status/{first}.{mark}" for mark in ("ready", "done")))
        self.succeeds(old, "on-leader")
        old.sql("INSERT INTO writes VALUES (3)")
        waiting += old.sql("SELECT pg_walfile_name(pg_switch_wal())")
        monitor = self.monitor(old)
        self.until("a whole archive", lambda: self.ask(monitor, f"leader {old.value}") and all((archive / name).exists() for name in waiting))
        (new.folder / "obstacle").unlink()
        self.follow(new, old)
        self.assertEqual(self.warnings(new, old), "")

    def test_the_group_can_read_what_the_hooks_write(self) -> None:
        def unreadable(server: Server) -> list[pathlib.Path]:
            return [path for path in server.data.rglob("*") if path.exists() and not path.stat().st_mode & stat.S_IRGRP]

        old, new = Server(self, "a"), Server(self, "b")
        old.create()
        old.stop()
        subprocess.run(["chmod", "-R", "g+rX", old.data], check=True)
        self.succeeds(old, "on-leader")
        self.follow(new, old)
        self.assertEqual(unreadable(old) + unreadable(new), [])
        self.succeeds(new, "on-leader")
        self.assertIn("is rewound", self.follow(old, new))
        self.assertEqual(unreadable(old) + unreadable(new), [])


class Redis(RedisRig):
    def test_each_replica_that_could_answer_a_wait_is_counted(self) -> None:
        master, replica = self.site(2)
        monitor = self.monitor(master, CONCLAVE_COPIES="2")
        self.ask(self.redis(), "replicaof", "127.0.0.1", master)
        self.until("two replicas", lambda: "acknowledgers 2\n" in self.round(monitor, "leader"))
        self.crash(replica)
        self.until("one replica", lambda: "acknowledgers 1\n" in self.round(monitor, "leader"))

    def test_a_stale_masterauth_is_named_and_refuses_a_hand_over(self) -> None:
        self.variables["REDISCLI_AUTH"] = password = 'a "b" \\c'
        master, replica = self.site(2, f"requirepass '{password}'", f"masterauth '{password}'")
        successor = f"127.0.0.1:{replica}"
        for stale in "", "former":
            self.ask(master, "config", "set", "masterauth", stale)
            self.assertEqual(self.hook("before-hand-over", master, CONCLAVE_SUCCESSOR=successor), 1)
            self.assertIn("masterauth", self.reported)
        (self.folder / "candidates").write_text(f"{successor}\n")
        monitor = self.monitor(master, CONCLAVE_CANDIDATES=str(self.folder / "candidates"))
        self.until("a warning", lambda: f"warning could not follow {successor}; check masterauth" in self.round(monitor, "leader"))
        self.assertRegex(self.round(monitor, "leader"), r"\nok \d+$")
        self.ask(master, "config", "set", "masterauth", password)
        self.until("its end", lambda: "warning" not in self.round(monitor, "leader"))
        self.succeed("before-hand-over", master, CONCLAVE_SUCCESSOR=successor)

    def test_the_servers_own_certificate_is_tried(self) -> None:
        for name in "trusted", "other":
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}", "-keyout", name,
                            "-out", name], check=True, stderr=self.log, cwd=self.folder)
        trusted = str(self.folder / "trusted")
        self.cli_words = ["--tls", "--cacert", trusted, "--cert", trusted, "--key", trusted]
        self.variables["REDIS_CLI_ARGS"] = " ".join(self.cli_words)
        master, replica = self.site(2, "port 0", "tls-port PORT", "tls-replication yes",
                                    *(f"tls-{kind}-file ../trusted" for kind in ("cert", "key", "ca-cert")))
        successor = f"127.0.0.1:{replica}"
        self.succeed("before-hand-over", master, CONCLAVE_SUCCESSOR=successor)
        self.assertEqual(self.ask(master, "config", "set", "tls-client-cert-file", "../other", "tls-client-key-file", "../other"), "OK")
        self.assertEqual(self.hook("before-hand-over", master, CONCLAVE_SUCCESSOR=successor), 1)
        (self.folder / "candidates").write_text(f"{successor}\n")
        monitor = self.monitor(master, CONCLAVE_CANDIDATES=str(self.folder / "candidates"))
        self.until("a warning", lambda: f"warning could not follow {successor};" in self.round(monitor, "leader"))

    def test_a_master_that_takes_no_writes_in_a_pause_says_so(self) -> None:
        master, replica = self.site(2)
        self.ask(master, "config", "set", "maxmemory", 1)
        self.crash(replica)
        monitor = self.monitor(master)
        self.until("two warnings", lambda: self.round(monitor, "none").count("warning refuses writes") == 2)
        self.crash(master)
        self.boot(master)
        self.until("a warning of the restart", lambda: "restarted as a replica" in self.round(monitor, "none"))

    def test_a_master_is_unhealthy_only_if_its_address_stays_silent(self) -> None:
        [master] = self.site(1)
        address = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        variables = {"CONCLAVE_VALUE": f"127.0.0.1:{address.getsockname()[1]}", "REDIS_PORT": str(master)}
        monitor = self.monitor(master, **variables)
        for _ in range(7):
            self.succeed("check", master, "leader", **variables)
            self.assertNotIn("does not answer", self.round(monitor, "leader"))
        self.assertIn("error does not answer at", self.round(monitor, "leader"))
        self.assertEqual(self.hook("check", master, "none", **variables), 1)

    def test_a_full_sync_may_be_slow_but_must_not_repeat(self) -> None:
        master, replica = self.redis(), self.redis()
        self.fill(master, 100)
        dump = self.folder / str(replica) / "dump.rdb"
        dump.mkdir()
        self.assertEqual(self.hook("on-follower", replica, leader=master), 1)
        self.assertIn("repeats its full sync", self.reported)
        self.ask(master, "config", "set", "rdb-key-save-delay", 100_000)
        dump.rmdir()
        self.succeed("on-follower", replica, leader=master)
