"""The steps of `conclave setup` on the workstation: what leaves the CA's folder, revoking, removing, and repeating."""
import os
import re
import resource
import signal
import subprocess
import time
from collections.abc import Callable

from rig import BIN, PEERS
from setup_test import SetupRig
from wrong_clock import build_wrong_clock

NOTHING = "There is nothing to do.\n"


class Workstation(SetupRig):
    def setup(self, line: str, status: int = 0) -> str:
        return self.run_line(f"conclave setup {line} --command-timeout 60s", status)

    def admin(self, line: str) -> str:
        return self.run_line(f". conclave-ca/admin.env; conclave --command-timeout 60s {line}")

    def bundle(self, name: str) -> dict[str, str]:
        lines = (self.folder / f"conclave-ca/{name}.bundle").read_text().splitlines()[1:]
        return {key: value.replace("\\n", "\n") for key, value in (line.split("=", 1) for line in lines)}

    def members_in(self, name: str) -> list[str]:
        return [key.removeprefix("member.") for key in self.bundle(name) if key.startswith("member.")]

    def stop(self, name: str) -> None:
        self.members[name].kill()
        self.members[name].wait()

    def expect_refused(self, machine: str, stem: str, members: str, offset: int = 0) -> None:
        for name in members:
            with self.assertRaises(OSError) as caught:
                self.shown_certificate(machine, stem, self.ports[name] + offset)
            self.assertNotIsInstance(caught.exception, (ConnectionRefusedError, FileNotFoundError, TimeoutError))

    def setup_with_clock(self, ahead_s: int, line: str, status: int = 0, timeout: str = "60s") -> str:
        """Runs a step on a workstation whose clock is ahead of the members' clocks."""
        library = build_wrong_clock(self.folder / "wrong_clock.so")
        return self.run_line(f"LD_PRELOAD={library} CLOCK_AHEAD_S={ahead_s} ASAN_OPTIONS=verify_asan_link_order=0 "
                             f"conclave setup {line} --command-timeout {timeout}", status)

    def expect_nothing_to_do(self, line: str) -> None:
        before = self.files("conclave-ca")
        self.assertIn(NOTHING, self.setup(f"{line} --if-needed"))
        self.assertEqual(self.files("conclave-ca"), before)


class Authority(Workstation):
    def test_only_certificates_leave_the_folder(self) -> None:
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999"
        self.run_line(f"{make} -subj /CN=own -keyout key -out certificate; {make} -subj /CN=other -keyout other-key -out other; "
                      "openssl pkey -in key -aes128 -passout pass:secret -out encrypted; openssl ec -in key -out traditional; "
                      "openssl pkey -in key -pubout -out public; echo 'The password is secret.' > comment")
        for parts in ("key certificate", "certificate key", "comment certificate other-key other", "encrypted certificate comment",
                      "other traditional public certificate"):
            with self.subTest(parts):
                expected = "".join((self.folder / part).read_text() for part in parts.split() if part in ("certificate", "other"))
                self.run_line(f"rm -rf conclave-ca pods a; mkdir conclave-ca; cat {parts} > conclave-ca/ca.pem; "
                              "cat certificate key > conclave-ca/ca.key; cp -r conclave-ca pods")
                original = (self.folder / "pods/ca.pem").read_text()
                self.assertIn("private key", self.setup(f"cluster a=127.0.0.1:{self.three_ports()}"))
                self.assertEqual(self.bundle("a")["authority"], expected)
                self.install("a")
                self.setup("certificate a --dir pods")
                for name in "a/etc/conclave/ca.pem", "pods/ca.pem":
                    self.assertEqual((self.folder / name).read_text(), expected)
                [kept] = self.folder.glob("pods/ca.pem.original-*")
                self.assertEqual((kept.read_text(), kept.stat().st_mode & 0o777), (original, 0o600))

    def test_a_linked_file_keeps_its_key(self) -> None:
        self.run_line("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999 -subj /CN=own -keyout key -out certificate")
        certificate, key = ((self.folder / name).read_text() for name in ("certificate", "key"))
        for links in ("ln -s ../both ca.pem; ln -s ../both ca.key", "ln -s ../both ca.pem; ln -s ca.pem ca.key",
                      "cp ../both ca.pem; ln -s ca.pem ca.key", "cp ../both ca.key; ln -s ca.key ca.pem", "ln ../both ca.pem; ln ../both ca.key"):
            with self.subTest(links):
                self.run_line(f"rm -rf conclave-ca; cat certificate key > both; mkdir conclave-ca; cd conclave-ca; {links}")
                self.setup("certificate a")
                self.setup("certificate a")
                self.assertEqual((self.folder / "both").read_text(), certificate + key)
                self.assertEqual((self.folder / "conclave-ca/ca.pem").read_text(), certificate)

    def test_install_takes_no_key_out_of_a_linked_file(self) -> None:
        self.setup(f"cluster a=127.0.0.1:{self.three_ports()}")
        self.run_line("cat conclave-ca/ca.pem conclave-ca/ca.key > both; mkdir -p a/etc/conclave; ln -s $PWD/both a/etc/conclave/ca.pem")
        both = (self.folder / "both").read_text()
        self.install("a")
        self.assertEqual((self.folder / "both").read_text(), both)
        self.assertEqual((self.folder / "a/etc/conclave/ca.pem").read_text(), (self.folder / "conclave-ca/ca.pem").read_text())

    def test_the_manuals_steps_replace_a_lost_folder(self) -> None:
        self.make_site("abc")
        self.run_line("cp -r app former; rm -r conclave-ca")
        self.setup("cluster " + " ".join(f"{name}=127.0.0.1:{port}" for name, port in self.ports.items()))
        for_each_file = "for file in */etc/conclave/ca.pem; do cat conclave-ca/ca.pem"
        self.run_line(f"{for_each_file} >> $file; done")
        for name in "abc":
            self.install(name)
            self.run_line("conclave lock deploy -- true", machine="app")
        self.setup("client app")
        self.setup("admin")
        self.install("app")
        self.run_line(f"{for_each_file} > $file; done")
        self.run_line("conclave lock deploy -- true", machine="app")
        self.expect_refused("former", "client", "abc")
        self.await_healthy(3)


class Revoking(Workstation):
    def test_stolen_keys_stay_refused_and_the_successor_works(self) -> None:
        self.make_site("abc")
        self.run_line("mv app first")
        self.setup("client app --for 'once report'")
        self.install("app", "second", flags="--force")
        self.run_line("sed -i s,/app/,/first/, first/etc/conclave/connection.conf; conclave lock deploy -- true", machine="first")
        # Release 0.5 has kept no record.
        self.run_line("rm -r conclave-ca/issued conclave-ca/app.bundle")
        self.assertIn("--force", self.setup("revoke ap", 1))
        before = self.files("conclave-ca")
        self.assertIn("would delete the user app", self.setup("revoke app --dry-run"))
        self.assertEqual(self.files("conclave-ca"), before)
        self.assertIn("Every member refuses", self.setup("revoke app"))
        self.assertNotIn("app", self.admin("user list").split())
        self.assertIn(NOTHING, self.setup("revoke app"))
        self.assertIn("/app\n", self.bundle("a")["revocations"])
        self.setup("client app --for 'lock deploy'")
        self.install("app", flags="--force")
        self.expect_nothing_to_do("revoke app")
        self.assertRegex(self.setup("revoke app --if-needed"), "stays valid.*without --if-needed")
        self.run_line("conclave lock deploy -- true", machine="app")
        for machine in "first", "second":
            self.expect_refused(machine, "client", "abc")
        self.stop("c")
        self.assertIn("c does not answer", self.setup("revoke app", 1))
        self.expect_refused("app", "client", "ab")

    def test_a_former_member(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        self.assertIn("running member", self.setup("revoke c", 1))
        self.setup("remove c")
        self.stop("c")
        self.assertTrue(self.shown_certificate("c", "member", self.ports["a"] + 1))
        self.setup("revoke c")
        self.run_line("mv c stolen")
        self.setup(f"member c=127.0.0.1:{self.ports['c']}")
        self.start_member("c")
        self.await_healthy(3)
        self.setup("revoke")
        for offset in 0, 1:
            self.expect_refused("stolen", "member", "abc", offset)

    def replace_stolen_member(self, former_host: str) -> None:
        self.ports = {name: self.three_ports() for name in "abc"}
        self.setup(f"cluster a=127.0.0.1:{self.ports['a']} b=127.0.0.1:{self.ports['b']} c={former_host}:{self.ports['c']}")
        self.members = {name: self.start_member(name, state="new") for name in "ab"}
        self.install("c", "stolen")
        self.setup("client app --for services")
        self.install("app", flags="--force")
        self.setup(f"member c=127.0.0.1:{self.ports['c']} --replaces c")
        self.assertIn(f"write c={former_host}", self.setup("revoke c", 1))
        self.start_member("c")
        self.await_healthy(3)
        self.assertTrue(self.shown_certificate("stolen", "member", self.ports["a"] + 1))

    def expect_only_the_successor(self) -> None:
        self.expect_refused("stolen", "member", "abc", 1)
        self.assertTrue(self.shown_certificate("c", "member", self.ports["a"] + 1))
        self.await_healthy(3)

    def test_a_former_member_whose_name_and_address_a_successor_has(self) -> None:
        self.replace_stolen_member("127.0.0.1")
        self.setup("cluster")
        self.setup("client c --for services")
        self.assertIn("keeps its certificate", self.setup("revoke c"))
        self.assertNotIn("c", self.admin("user list").split())
        self.expect_only_the_successor()
        self.assertIn(NOTHING, self.setup("revoke c"))
        self.assertNotIn("write conclave-ca/c.bundle", self.setup("cluster --if-needed").replace(f"{self.folder}/", ""))

    def test_an_address_that_the_record_lacks_is_an_error(self) -> None:
        self.replace_stolen_member("127.0.0.3")
        before = self.files("conclave-ca")
        for machine in "c=127.0.0.33", "c=stolen.example", "b=127.0.0.3", "cc=127.0.0.3", "app=127.0.0.3":
            self.assertIn("knows no certificate", self.setup(f"revoke {machine}", 1))
        self.assertEqual(self.files("conclave-ca"), before)
        self.assertRegex(self.setup("revoke c=127.0.0.33 --force"), r"stays valid: certificate \w+ for 127.0.0.1\n")
        self.expect_only_the_successor()
        self.assertIn(NOTHING, self.setup("revoke c=127.0.0.3"))

    def test_a_wrong_address_spares_no_recorded_certificate_in_a_directory_with_gaps(self) -> None:
        self.replace_stolen_member("127.0.0.3")
        self.run_line("rm conclave-ca/issued/a.*")
        self.assertIn("check that the address is right", self.setup("revoke c=127.0.0.33"))
        self.expect_only_the_successor()

    def test_a_former_member_without_a_record_after_a_renewal(self) -> None:
        self.replace_stolen_member("127.0.0.3")
        self.run_line("rm -r conclave-ca/issued; sed -i /^former/d conclave-ca/cluster")
        self.setup("cluster")
        self.setup("client app")
        self.setup("revoke c=127.0.0.3")
        self.expect_only_the_successor()

    def test_a_running_member_loses_its_earlier_certificates(self) -> None:
        self.make_site()
        self.install("a", "leaked")
        self.setup("cluster")
        self.assertIn("running member", self.setup("revoke a", 1))
        self.install("a")
        self.until("the new certificate in use", lambda: "Every member" in self.run_line("conclave setup revoke a || true"))
        self.assertEqual(self.setup("revoke a").count("stays valid"), 1)
        self.assertIn("running member", self.setup("revoke a=127.0.0.1", 1))
        self.expect_refused("leaked", "member", "a")
        self.assertTrue(self.shown_certificate("a", "member", self.ports["a"]))

    def test_a_former_machine_with_the_name_and_the_address_of_a_running_member(self) -> None:
        self.make_site()
        self.install("a", "stolen")
        self.assertIn("setup cluster", self.setup("revoke a=127.0.0.1", 1))
        self.setup("cluster")
        self.install("a")
        self.until("the revocation", lambda: "Every member" in self.run_line("conclave setup revoke a=127.0.0.1 || true"))
        self.expect_refused("stolen", "member", "a")
        self.assertTrue(self.shown_certificate("a", "member", self.ports["a"]))

    def test_a_former_member_without_a_record_whose_name_a_successor_has(self) -> None:
        self.replace_stolen_member("127.0.0.3")
        self.run_line("rm -r conclave-ca/issued; sed -i /^former/d conclave-ca/cluster")
        self.assertIn("c=ADDRESS", self.setup("revoke c", 1))
        self.setup("revoke c=127.0.0.3")
        self.expect_only_the_successor()

    def test_a_revocation_without_a_connection_cuts_off_no_running_member(self) -> None:
        self.make_site("abc")
        for name in "abc":
            self.stop(name)
        before = self.files("conclave-ca")
        self.assertIn("--force", self.run_line("conclave setup revoke a --command-timeout 1s", 1))
        self.assertEqual(self.files("conclave-ca"), before)
        self.run_line("conclave setup revoke a --force --command-timeout 1s", 122)
        # The members start with their former settings, which know no revocation.
        for name in "abc":
            self.start("/bin/sh", "-ac", f". {name}/etc/default/conclaved; exec {BIN}/conclaved")
        self.await_healthy(3)
        self.assertRegex(self.setup("client app"), "serial/.* is withdrawn.*the member a runs")
        self.assertNotIn("serial", self.bundle("b")["revocations"] + self.admin("role list"))
        self.assertTrue(self.shown_certificate("a", "member", self.ports["b"] + 1))

    def test_an_entry_that_the_members_refuse_blocks_no_later_step(self) -> None:
        self.make_site()
        for line, status in ("client other --for services", 0), ("revoke", 1), ("revoke app", 0):
            self.run_line("echo +revoked:name/4000000000/old >> conclave-ca/revocations")
            self.assertRegex(self.setup(line, status), "is withdrawn.*clocks")
            self.assertNotIn("/old", self.bundle("a").get("revocations", "") + (self.folder / "conclave-ca/revocations").read_text())
        self.expect_refused("app", "client", "a")
        self.assertIn("withdrawn", self.setup_with_clock(1800, "revoke other", 1))

    def test_a_forwarded_port_confirms_only_its_member(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        self.stop("c")
        said = self.run_line("rm conclave-ca/cluster; . conclave-ca/admin.env; conclave setup revoke app --command-timeout 60s", 1)
        self.assertRegex(said, "has stored the revocations, and they are confirmed by (a, b|b, a), but this machine cannot reach c; .*forward the port")
        self.expect_refused("app", "client", "ab")

    def test_a_former_member_without_a_record(self) -> None:
        self.ports = {name: self.three_ports() for name in "abc"}
        self.setup(f"cluster a=127.0.0.1:{self.ports['a']} b=127.0.0.1:{self.ports['b']} c=127.0.0.3:{self.ports['c']}")
        self.members = {name: self.start_member(name, state="new") for name in "ab"}
        self.install("c")
        self.setup("remove c")
        self.run_line("rm -r conclave-ca/issued conclave-ca/c.bundle; sed -i /^former/d conclave-ca/cluster")
        self.assertTrue(self.shown_certificate("c", "member", self.ports["a"] + 1))
        self.setup("revoke c=127.0.0.3")
        self.expect_refused("c", "member", "ab", 1)

    def test_the_administrator(self) -> None:
        self.make_site()
        self.setup("admin")
        self.install("root", "stolen")
        self.run_line("mkdir -p laptop/etc; cp -r conclave-ca laptop/etc/conclave")
        self.setup("revoke root")
        for machine in "stolen", "laptop":
            self.expect_refused(machine, "root", "a")
        self.admin("put key value")
        self.assertNotIn(NOTHING, self.setup("admin --if-needed"))
        self.install("root", "backup")

    def test_the_list_in_a_file_is_there_before_a_member_needs_it(self) -> None:
        self.make_site()
        self.setup("admin")
        self.install("root", "stolen")
        self.setup("revoke root")
        serial = self.run_line("openssl x509 -noout -serial -in stolen/etc/conclave/root.pem").strip().removeprefix("serial=")
        show = "openssl crl -inform DER -noout -text -in conclave-ca/revoked.crl"
        self.assertIn(serial, self.run_line(show))
        # Release 0.6 has not written the file for members that enforce revocations.
        (self.folder / "conclave-ca/revoked.crl").unlink()
        self.setup("revoke")
        self.assertIn(serial, self.run_line(show))

    def test_the_administrator_with_a_clock_that_is_ahead(self) -> None:
        self.run_line("mkdir conclave-ca; cd conclave-ca; "
                      "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 999 -subj /CN=own -keyout ca.key -out ca.pem")
        self.make_site(flags="--enable-auth")
        self.setup("admin")
        self.install("root", "stolen")
        self.assertIn("this machine's clock", self.setup_with_clock(1800, "revoke root", 122, "5s"))
        self.admin("put key value")
        self.assertIn("last five minutes", self.setup_with_clock(120, "revoke root"))
        self.admin("put key value")
        self.expect_refused("stolen", "root", "a")

    def test_a_wiped_cluster_gets_the_revocations_before_the_rights(self) -> None:
        self.make_site()
        self.stop("a")
        self.assertIn("repeat this command", self.run_line("conclave setup revoke app --command-timeout 1s", 122))
        # The member starts with its former settings, which know no revocation.
        self.run_line("rm -r a/var")
        self.start("/bin/sh", "-ac", f". a/etc/default/conclaved; exec {BIN}/conclaved")
        self.assertRegex(self.setup("client app --for 'lock deploy'"), r"(?s)add the revocation.*add the user")
        self.setup("revoke")
        self.expect_refused("app", "client", "a")

    def test_etcd_gets_a_list_in_a_file(self) -> None:
        if not (PEERS / "etcd").exists():
            self.skipTest("there is no etcd")
        self.make_site(program=PEERS / "etcd")
        self.assertIn("revoked.crl", self.setup("revoke app", 1))
        self.assertNotIn("write", self.setup("revoke app", 1))
        self.assertIn("--crl-installed", self.setup("client app --for 'lock deploy'", 1))
        self.assertIn("permission denied", self.run_line("conclave lock deploy -- true", 1, "app"))
        self.stop("a")
        self.run_line("echo CONCLAVE_CLIENT_CRL_FILE=conclave-ca/revoked.crl >> a/etc/default/conclaved")
        self.start_member("a", PEERS / "etcd")
        self.admin("get key")
        self.assertIn("may work again", self.setup("client app --for 'lock deploy' --crl-installed"))
        self.expect_refused("app", "client", "a")
        self.install("app")


class Members(Workstation):
    def test_the_list_comes_from_the_cluster(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        [member_id] = [line.split(",")[0] for line in self.admin("member list").splitlines() if ", c," in line]
        self.until("the removal", lambda: "removed" in self.admin(f"member remove {member_id} || true"))
        self.setup("client app")
        self.assertEqual((self.members_in("app"), self.members_in("a")), (["a", "b"], ["a", "b"]))
        self.setup(f"cluster a=127.0.0.1:{self.ports['a']} b=127.0.0.1:{self.ports['b']}")
        self.expect_nothing_to_do("remove c")
        self.assertIn("no member x", self.setup("remove x", 1))

    def test_bundles_for_a_restore_on_other_machines(self) -> None:
        self.make_site()
        line = "cluster " + " ".join(f"{name}=127.0.0.1:{self.three_ports()}" for name in "xyz")
        self.assertIn("still answers", self.setup(f"{line} --for-restore", 1))
        self.stop("a")
        self.assertIn("--for-restore", self.setup(line, 1))
        self.assertIn("setup restore", self.setup(f"{line} --for-restore"))
        self.expect_nothing_to_do(f"{line} --for-restore")
        self.assertIn("could not be checked", self.setup("cluster"))
        self.assertEqual(self.members_in("x"), ["x", "y", "z"])
        self.assertIn("for_restore", self.bundle("x"))

    def test_a_finished_replacement_keeps_the_new_member(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        self.stop("c")
        key = self.bundle("c")["key"]
        line = f"member c=127.0.0.1:{self.ports['c']} --replaces c"
        self.assertIn("remove the member", self.setup(f"{line} --if-needed"))
        self.assertNotEqual(self.bundle("c")["key"], key)
        self.expect_nothing_to_do(line)
        self.run_line("rm -r c")
        self.members["c"] = self.start_member("c")
        self.await_healthy(3)
        listed = self.admin("member list")
        self.expect_nothing_to_do(line)
        self.assertNotIn("remove the member", self.setup(line))
        self.stop("c")
        self.expect_nothing_to_do(line)
        self.assertEqual(self.admin("member list"), listed)
        self.assertIn("remove the member", self.setup(line))


class Repeating(Workstation):
    def test_a_step_with_nothing_to_do_changes_nothing(self) -> None:
        self.make_site()
        for line in "client app --for 'once z' --for 'elect db' --for services", "admin", "cluster", "certificate a ::1 --dir conclave-ca/pods":
            self.setup(line)
            self.expect_nothing_to_do(line)
        key = self.bundle("app")["key"]
        self.assertIn("grant", self.setup("client app --for 'lock other' --if-needed"))
        self.assertEqual(self.bundle("app")["key"], key)
        self.setup("client app")
        self.assertNotEqual(self.bundle("app")["key"], key)

    def test_a_certificate_is_renewed_if_it_is_missing_wrong_or_near_its_end(self) -> None:
        self.setup("certificate a b")
        self.setup("certificate x --dir new-ca")
        ending = ("python3 -c 'import time; print(time.strftime(\"%Y%m%d%H%M%SZ\", time.gmtime(time.time() + 86400)))' > end; : > index; "
                  r"printf '[ca]\ndefault_ca=d\n[d]\ndatabase=index\nnew_certs_dir=..\nrand_serial=yes\ndefault_md=default\npolicy=p\n"
                  r"[p]\ncommonName=supplied\n' > config; openssl req -new -key root.key -subj /CN=root -out request; "
                  "openssl ca -batch -notext -config config -cert ca.pem -keyfile ca.key -in request -out root.pem "
                  "-startdate 20200101000000Z -enddate $(cat end)")
        for damage, hosts, renewed in (("rm member.pem", "a b", ["member"]), ("cp root.key member.key", "a b", ["member"]),
                                       (":", "a", ["member"]), (":", "c", ["member"]), (ending, "c", ["root"]),
                                       ("cat ../new-ca/ca.pem >> ca.pem; cp ../new-ca/ca.key .", "c", ["member", "root"])):
            self.run_line(f"cd conclave-ca; {damage}")
            self.assertEqual(re.findall(r"(\w+)\.key$", self.setup(f"certificate {hosts} --if-needed"), re.MULTILINE), renewed, damage)


class ManyMachines(Workstation):
    def states(self, ahead_days: int = 0) -> dict[str, str]:
        rows = [line.split() for line in self.setup_with_clock(ahead_days * 86400, "list").splitlines()[1:]]
        return {f"{name} {kind}": state for name, kind, _, state in rows}

    def renewed(self, ahead_days: int = 0) -> list[str]:
        return sorted(re.findall(r"/([^/]+)\.bundle$", self.setup_with_clock(ahead_days * 86400, "renew"), re.MULTILINE))

    def test_several_clients_at_once(self) -> None:
        self.make_site()
        before = self.files("conclave-ca")
        self.assertIn("reserved", self.setup("client w1 root --for 'register web'", 123))
        self.assertEqual(self.files("conclave-ca"), before)
        self.setup("client w1 w2 --for 'register web'")
        for name in "w1", "w2":
            said = self.run_line(f"cat conclave-ca/{name}.bundle | conclave setup install - --root {name} --force --command-timeout 60s")
            self.assertIn(f"accepts {name} ", said)
            self.assertNotIn("delete", said)

    def test_renew_issues_what_is_due_and_not_revoked(self) -> None:
        self.make_site()
        self.setup("client soon gone a --for 'lock x' --namespace team/ --days 100")
        self.setup("admin --days 100")
        self.setup("revoke gone")
        self.assertEqual(self.states(90), {
            "ca.pem CA": "valid", "root.pem administrator": "valid", "a member": "valid", "app client": "valid",
            "a client": "due", "soon client": "due", "gone client": "revoked", "root administrator": "due"})
        self.assertEqual(self.renewed(), [])
        before = self.bundle("soon")
        self.stop("a")
        self.assertEqual(self.renewed(90), ["a.client", "root", "soon"])
        self.assertEqual({key for key, value in self.bundle("soon").items() if before[key] != value}, {"certificate", "key"})
        self.assertEqual(self.renewed(90), [])
        self.assertEqual(self.states(1000)["a member"], "expired")
        (self.folder / "conclave-ca/app.bundle").unlink()
        self.assertEqual(self.renewed(90), [])
        self.assertEqual(self.renewed(1000), ["a", "a.client", "app", "root", "soon"])
        self.assertEqual({state for name, state in self.states(1000).items() if name != "gone client"}, {"valid"})

    def test_renew_covers_a_certificate_for_containers(self) -> None:
        self.setup("certificate a.example.com --days 100")
        self.assertEqual(self.states(90)["member.pem member"], "due")
        self.renewed(90)
        self.assertEqual(set(self.states(90).values()), {"valid"})
        self.assertIn("a.example.com", self.run_line("openssl x509 -in conclave-ca/member.pem -noout -text"))

    def test_a_missing_right_names_the_one_command_that_grants_it(self) -> None:
        self.make_site()
        line = "conclave semaphore --ttl 30 'a b' --limit 2 -- true"
        advice = self.run_line(line, 1, "app").split(" needs: ")[1]
        self.assertRegex(advice, r"^conclave setup client app --for 'semaphore [^-]*$")
        self.run_line(advice)
        self.run_line(line, machine="app")

    def test_the_advice_after_a_typing_mistake_works(self) -> None:
        wrong, right = (f"a=127.0.0.1:{self.three_ports()}" for _ in range(2))
        self.setup(f"cluster {wrong}")
        [path] = re.findall(r"delete (\S+) ", self.setup(f"cluster {right}", 1))
        os.unlink(path)
        self.make_site()


class Interrupting(Workstation):
    """Each command prints a step before it makes that step. A limit on the size of its output therefore kills it between any two."""

    def interrupt(self, line: str, output_bytes: int) -> str:
        limit = 1 << 20

        def set_limits() -> None:
            resource.setrlimit(resource.RLIMIT_FSIZE, (limit, limit))
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))

        with open(self.folder / "output", "a+") as output:
            output.truncate(0)
            output.truncate(limit - output_bytes)
            done = subprocess.run(f"exec {BIN}/conclave setup {line} --command-timeout 60s", shell=True, cwd=self.folder, stdout=output,
                                  stderr=subprocess.DEVNULL, preexec_fn=set_limits,
                                  env={"HOME": str(self.folder), "CONCLAVE_SETTINGS_FILE": os.devnull})
        self.assertEqual(done.returncode, -signal.SIGXFSZ, line)
        return (self.folder / "output").read_text().lstrip("\0")

    def expect_record(self) -> None:
        folder = self.folder / "conclave-ca"
        handed_out = [self.bundle(path.stem)["certificate"] for path in folder.glob("*.bundle")]
        handed_out += [path.read_text() for path in folder.glob("*.pem") if path.name != "ca.pem"]
        self.assertLessEqual(set(handed_out), {path.read_text() for path in folder.glob("issued/*.pem")})

    def at_each_step(self, prepare: Callable[[str], str], check: Callable[[str], object]) -> None:
        """`prepare` gets a new name, makes the situation, and returns the command."""
        for name in "m-a", "m-b":
            steps = subprocess.run(f"{BIN}/conclave setup {prepare(name)} --command-timeout 60s", shell=True, cwd=self.folder, text=True,
                                   env={"HOME": str(self.folder), "CONCLAVE_SETTINGS_FILE": os.devnull}, check=True,
                                   stdout=subprocess.PIPE, stderr=self.log).stdout.splitlines(keepends=True)
        self.assertGreater(len(steps), 2)
        for count in range(len(steps)):
            name = f"m{count:02}"
            line = prepare(name)
            said = self.interrupt(line, len("".join(steps[:count])) + 8)
            self.assertEqual(said.count("\n"), count, said)
            self.expect_record()
            self.setup(line + (" --if-needed" if count % 2 else ""))
            self.expect_record()
            check(name)
            self.expect_nothing_to_do(line)

    def in_new_folder(self, line: str) -> str:
        self.run_line("rm -rf conclave-ca")
        return line

    def test_cluster(self) -> None:
        members = " ".join(f"{name}=127.0.0.1:{self.three_ports()}" for name in "abc")

        def check(name: str) -> None:
            self.assertIn("own_authority", self.bundle("c"))
            self.install("c", name)

        self.at_each_step(lambda _: self.in_new_folder(f"cluster {members}"), check)

    def test_cluster_for_a_restore(self) -> None:
        def prepare(name: str) -> str:
            self.setup(self.in_new_folder(f"cluster a=127.0.0.1:{self.three_ports()}"))
            return f"cluster {name}=127.0.0.1:{self.three_ports()} --for-restore"

        self.at_each_step(prepare, lambda name: self.assertIn("for_restore", self.bundle(name)))

    def test_certificate(self) -> None:
        self.at_each_step(lambda _: self.in_new_folder("certificate a"),
                          lambda _: self.run_line("cd conclave-ca; openssl verify -CAfile ca.pem member.pem root.pem"))

    def test_client_and_administrator(self) -> None:
        self.make_site()
        self.at_each_step(lambda name: f"client {name} --for 'elect db'",
                          lambda name: self.assertIn("accepts", self.install(name, flags="--force")))
        self.at_each_step(lambda _: self.run_line("rm -f conclave-ca/root.*; echo admin").strip(), lambda name: self.install("root", name))

    def test_revoke(self) -> None:
        self.make_site()

        def prepare(name: str) -> str:
            self.setup(f"client {name} --for services")
            self.install(name, flags="--force")
            return f"revoke {name}"

        def check(name: str) -> None:
            self.expect_refused(name, "client", "a")
            self.assertNotIn(name, self.admin("user list").split())
            self.assertNotIn(f"machine-{name}", self.admin("role list").split())
            self.assertIn(f"/{name}\n", self.bundle("a")["revocations"])

        self.at_each_step(prepare, check)

    def test_revoke_the_administrator(self) -> None:
        self.make_site()

        def prepare(name: str) -> str:
            # A second revocation within the same second has other steps, because it must name each certificate's serial number.
            time.sleep(1 - time.time() % 1)
            self.setup("admin")
            self.install("root", name)
            return "revoke root"

        def check(name: str) -> None:
            self.expect_refused(name, "root", "a")
            self.admin("put key value")

        self.at_each_step(prepare, check)

    def test_replace_and_remove(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        self.stop("c")
        names = ["c"]

        def replace(name: str) -> str:
            names.append(name)
            return f"member {name}=127.0.0.1:{self.three_ports()} --replaces {names[-2]}"

        def remove(name: str) -> str:
            self.setup(f"member r{name}=127.0.0.1:{self.three_ports()}")
            return f"remove r{name}"

        def expect(*members: str) -> None:
            self.assertEqual(len(self.admin("member list").splitlines()), len(members))
            for member in members:
                self.assertEqual(self.members_in(member), list(members))

        self.at_each_step(replace, lambda name: expect("a", "b", name))
        self.setup(f"remove {names[-1]}")
        self.at_each_step(remove, lambda _: expect("a", "b"))
