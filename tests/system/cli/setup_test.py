"""`conclave setup`, with a folder in place of each machine. packaging/secure_site.sh has real machines."""
import contextlib
import http.client
import os
import pathlib
import signal
import socket
import ssl
import subprocess

from rig import BIN, PEERS, Rig


def is_ready(metrics_port: int) -> bool:
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection("127.0.0.1", metrics_port, timeout=10)) as member:
        member.request("GET", "/readyz")
        return member.getresponse().status == 200
    return False


class SetupRig(Rig):
    def run_line(self, line: str, status: int = 0, machine: str = "nowhere") -> str:
        variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(self.folder), "LSAN_OPTIONS": os.environ.get("LSAN_OPTIONS", ""),
                     "CONCLAVE_SETTINGS_FILE": os.devnull if machine == "nowhere" else f"{self.folder}/{machine}/etc/conclave/connection.conf"}
        done = subprocess.run(line, shell=True, cwd=self.folder, env=variables, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, f"{line}\n{done.stdout}\n{self.recent()}")
        return done.stdout

    def install(self, name: str, root: str = "", status: int = 0, flags: str = "") -> str:
        return self.run_line(f"conclave setup install conclave-ca/{name}.bundle --root {root or name} {flags}", status)

    def start_member(self, name: str, program: pathlib.Path = BIN / "conclaved", state: str = "auto"):
        """With the state `new`, a majority founds the cluster without the other members."""
        self.install(name)
        settings = (self.folder / name / "etc/default/conclaved").read_text().replace("0.0.0.0", "127.0.0.1").replace("[::]", "127.0.0.1")
        settings = settings.replace("STATE=auto", f"STATE={state}")
        if program.name != "conclaved":
            settings = settings.replace("CONCLAVE_CORS", "#").replace("STATE=auto", "STATE=new").replace("CONCLAVE_", "ETCD_")
        return self.start("/bin/sh", "-ac", f"{settings}\nexec {program}")

    def make_site(self, names: str = "a", host: str = "127.0.0.1", program: pathlib.Path = BIN / "conclaved", flags: str = "") -> None:
        self.ports = {name: self.three_ports() for name in names}
        self.run_line("conclave setup cluster " + " ".join(f"'{name}={host}:{port}'" for name, port in self.ports.items()))
        self.members = {name: self.start_member(name, program) for name in names}
        if len(names) > 1 and program.name == "conclaved":
            # A member accepts the first change of accounts only once it has met all the others.
            self.until("all members", lambda: all(is_ready(port + 2) for port in self.ports.values()))
        self.run_line(f"conclave setup client app --for 'lock deploy' --command-timeout 60s {flags}")
        self.assertIn("accepts app", self.install("app", flags="--force --command-timeout 60s"))
        self.assertEqual(self.run_line("conclave lock deploy -- conclave get deploy/x", machine="app"), "")
        self.assertIn("permission denied", self.run_line("conclave lock other -- true", 1, "app"))

    def files(self, folder: str) -> dict[pathlib.Path, bytes]:
        return {path: path.read_bytes() for path in (self.folder / folder).rglob("*") if path.is_file()}

    def await_healthy(self, count: int) -> None:
        line = "conclave endpoint health --cluster || true"
        self.until(f"{count} members", lambda: self.run_line(line, machine="app").count("is healthy") == count)

    def shown_certificate(self, machine: str, stem: str, port: int) -> bytes:
        folder = self.folder / machine / "etc/conclave"
        context = ssl.create_default_context(cafile=folder / "ca.pem")
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_cert_chain(folder / f"{stem}.pem", folder / f"{stem}.key")
        context.set_alpn_protocols(["h2"])
        with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 30), server_hostname="127.0.0.1") as connection:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
            if not connection.recv(1):
                raise ConnectionResetError
            return connection.getpeercert(binary_form=True)


class Setup(SetupRig):
    def test_five_members_by_name(self) -> None:
        self.make_site("abcde", "localhost")

    def test_ipv6(self) -> None:
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("this machine has no IPv6")
        self.make_site("a", "[::1]")

    def test_etcd(self) -> None:
        if not (PEERS / "etcd").exists():
            self.skipTest("there is no etcd")
        self.make_site(program=PEERS / "etcd")

    def test_an_own_authority_never_turns_authentication_on_unasked(self) -> None:
        self.run_line("mkdir conclave-ca; cd conclave-ca; openssl req -x509 -newkey rsa:2048 -nodes -days 999 -subj /CN=own -keyout ca.key -out ca.pem")
        authority = self.files("conclave-ca")
        self.make_site(flags="--enable-auth")
        self.assertLess(authority.items(), self.files("conclave-ca").items())
        self.run_line(". conclave-ca/admin.env; conclave auth disable; rm conclave-ca/cluster")
        line = ". conclave-ca/admin.env; conclave setup client other --for services"
        self.assertIn("--enable-auth", self.run_line(line, 1))
        self.assertFalse((self.folder / "conclave-ca/other.bundle").exists())
        self.run_line(line + " --enable-auth")
        self.install("other", flags="--force")

    def lose_data(self, names: str) -> None:
        for member in self.members.values():
            member.kill()
            member.wait()
        self.run_line(f"rm -r {' '.join(f'{name}/var/lib/conclave/data' for name in names)}")

    def test_a_wiped_cluster_admits_only_the_administrator(self) -> None:
        for names in "a", "xyz":
            self.run_line("rm -rf conclave-ca app")
            self.make_site(names)
            self.lose_data(names)
            for name in names:
                self.start_member(name)
            self.run_line(". conclave-ca/admin.env; conclave --command-timeout 60s put deploy/secret x")
            self.assertIn("permission denied", self.run_line("conclave --command-timeout 60s get deploy/secret", 1, "app"))

    def test_two_empty_members_found_nothing(self) -> None:
        self.make_site("abc")
        self.lose_data("bc")
        for name in "bc":
            self.start_member(name)
        self.until("the wait of both", lambda: self.recent().count("no answer from a;") >= 2)
        self.assertFalse(any(is_ready(self.ports[name] + 2) for name in "bc"))

    def test_a_lock_outlasts_a_renewal_and_a_replaced_member(self) -> None:
        self.make_site("abc")
        holder = self.start("/usr/bin/env", "-i", "CONCLAVE_SETTINGS_FILE=app/etc/conclave/connection.conf", BIN / "conclave", "lock", "deploy", "--ttl=60")
        replace = f"conclave setup member d=127.0.0.1:{self.three_ports()} --replaces c --command-timeout 60s"
        self.assertIn("is running", self.run_line(replace, 1))
        self.members["c"].terminate()
        self.members["c"].wait()
        self.assertIn("add the member", self.run_line(replace))
        self.assertNotIn("the member", self.run_line(replace))
        self.start_member("d")
        before = self.shown_certificate("app", "client", self.ports["a"])
        self.run_line("conclave setup cluster && conclave setup client app")
        key = self.folder / "app/etc/conclave/client.key"
        key.chmod(0o440)
        for name in "a", "b", "d", "app":
            self.install(name)
        self.assertEqual(key.stat().st_mode & 0o777, 0o440)
        self.until("the new certificate", lambda: self.shown_certificate("app", "client", self.ports["a"]) != before)
        self.until("three members", lambda: self.run_line("conclave endpoint health || true", machine="app").count("is healthy") == 3)
        self.assertIsNone(holder.poll())

    def test_three_members_become_five(self) -> None:
        self.make_site("abc")
        self.assertIn("--replaces c", self.run_line(f"conclave setup member c=127.0.0.1:{self.ports['c']}", 1))
        for count, name in (4, "d"), (5, "e"):
            line = f"conclave setup member {name}=127.0.0.1:{self.three_ports()} --command-timeout 60s"
            self.assertIn("add the member", self.run_line(line))
            repeated = self.run_line(line)
            self.assertNotIn("the member", repeated)
            self.assertIn(f"--replaces {name}", repeated)
            self.start_member(name)
            self.await_healthy(count)

    def test_the_last_member_gets_two_others_again(self) -> None:
        self.make_site("abc")
        self.await_healthy(3)
        for member in self.members.values():
            member.kill()
            member.wait()
        self.run_line("rm -r b c; echo CONCLAVE_FORCE_NEW_CLUSTER=true >> a/etc/default/conclaved")
        self.start_member("a")
        for count, name in (2, "b"), (3, "c"):
            self.run_line(f"conclave setup member {name}=127.0.0.1:{self.ports[name]} --replaces {name} --command-timeout 60s")
            self.start_member(name)
            self.await_healthy(count)

    def test_the_manuals_steps_replace_the_authority(self) -> None:
        self.make_site()
        self.run_line("cp -r app former; conclave setup cluster --dir new-ca x=127.0.0.1")
        for_each_file = "for file in conclave-ca/ca.pem a/etc/conclave/ca.pem app/etc/conclave/ca.pem former/etc/conclave/ca.pem; do"
        self.run_line(f"{for_each_file} cat new-ca/ca.pem >> $file; done")
        self.run_line("cp new-ca/ca.key conclave-ca && conclave setup cluster && conclave setup client app")
        for name in "a", "app":
            self.install(name)
            self.run_line("conclave lock deploy -- true", machine="app")
        self.assertTrue(self.shown_certificate("former", "client", self.ports["a"]))
        self.run_line(f"{for_each_file} cat new-ca/ca.pem > $file; done")
        self.run_line("conclave lock deploy -- true && conclave setup client app", machine="app")
        self.assertRaises(OSError, self.shown_certificate, "former", "client", self.ports["a"])

    def test_a_client_cannot_pose_as_a_member(self) -> None:
        self.make_site()
        self.assertTrue(self.shown_certificate("a", "member", self.ports["a"] + 1))
        self.assertRaises(OSError, self.shown_certificate, "app", "client", self.ports["a"] + 1)
        for name in "root", "conclave-member", "'x/CN=root'", "'$(id)'", "../x", "'x\ny'":
            self.run_line(f"conclave setup client {name} --for services", 123)
        for path, text in self.files(".").items():
            if b"PRIVATE KEY" in text:
                self.assertEqual(path.stat().st_mode & 0o77, 0, path)

    def test_a_wrong_bundle_changes_nothing(self) -> None:
        self.make_site()
        self.run_line("conclave setup client other --for services; conclave setup cluster --dir second a=127.0.0.1; cd conclave-ca; "
                      "cp ../second/a.bundle foreign.bundle; head -c 900 app.bundle > cut.bundle; sed s/=app/=apq/ app.bundle > edited.bundle; "
                      r": > empty.bundle; sed 's/$/ \r/' app.bundle > mailed.bundle")
        before = self.files("app")
        for name, cause in dict(foreign="another cluster", cut="damaged", edited="damaged", empty="no bundle", other="for the machine other").items():
            [line] = self.install(name, "app", 1).splitlines()
            self.assertIn(cause, line)
        self.assertNotIn("write", self.install("mailed", "app"))
        self.assertIn("would write", self.install("other", "app", flags="--force --dry-run"))
        self.assertEqual(self.files("app"), before)

    def test_wrong_members_and_dry_runs_write_nothing(self) -> None:
        for members in "", "a=h b=i", "a=h a=i b=j", "a=h b=h c=i", "a", "a=", "a=0.0.0.0", "a=10.0.0.256", "'a=h,DNS:x'", "a=h:0":
            self.run_line(f"conclave setup cluster {members}", 123)
        self.run_line("conclave setup cluster a=127.0.0.1 --dry-run")
        self.assertEqual(self.files("conclave-ca"), {})
        self.run_line("conclave setup cluster a=127.0.0.1")
        self.assertIn("other members", self.run_line("conclave setup cluster b=127.0.0.1", 1))

    def test_install_names_the_cause(self) -> None:
        self.make_site()
        self.run_line(". conclave-ca/admin.env; conclave role revoke-permission machine-app deploy/ --prefix")
        self.assertIn("lacks the permission", self.install("app", status=1))
        self.run_line("conclave setup client app --for 'lock deploy' && conclave lock deploy -- true", machine="app")
        self.run_line(". conclave-ca/admin.env; conclave user delete app && conclave role delete machine-app")
        self.assertIn("permission denied", self.run_line("conclave lock deploy -- true", 1, "app"))
        self.assertIn("conclave setup revoke app", self.run_line("conclave setup client app --for 'lock deploy'"))
        self.members["a"].kill()
        self.assertIn("is not started yet", self.install("app", status=122))

    def test_install_waits_for_as_long_as_it_is_told(self) -> None:
        self.make_site()
        self.assertIn("accepts app", self.install("app", flags="--command-timeout 0 --dial-timeout 0"))
        self.members["a"].send_signal(signal.SIGSTOP)
        patient = self.start(BIN / "conclave", "setup", "install", "conclave-ca/app.bundle", "--root=app", "--command-timeout=120s")
        # The default timeout is 5 s.
        self.assertRaises(subprocess.TimeoutExpired, patient.wait, 7)
        self.members["a"].send_signal(signal.SIGCONT)
        self.assertEqual(patient.wait(), 0, self.recent())

    def test_any_setting_turns_the_file_off(self) -> None:
        self.make_site()
        self.start_store(BIN / "conclaved")
        self.run_line(f"conclave --endpoints {self.endpoints} put k v && CONCLAVE_ENDPOINTS={self.endpoints} conclave put k w", machine="app")
        package = pathlib.Path(__file__).resolve().parents[3] / "python"
        self.run_line(f"PYTHONPATH={package} python3 -Bc 'import conclave; conclave.connect().lock(\"deploy\", timeout=60).acquire()'", machine="app")
        (self.folder / "app/etc/conclave/connection.conf").write_text("")
        self.assertIn("has no CONCLAVE_ENDPOINTS", self.run_line("conclave get k", 1, "app"))
