"""Certificates and logins reach the child, as arguments and as variables."""
import os
import pathlib
import subprocess

from python_rig import BIN, PythonRig, conclave


class Settings(PythonRig):
    def test_tls_with_a_client_certificate(self) -> None:
        subprocess.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key.pem "
                       "-addext subjectAltName=IP:127.0.0.1 -out cert.pem".split(), cwd=self.folder, check=True, stderr=self.log)
        url = f"https://127.0.0.1:{self.port()}"
        self.start(BIN / "conclaved", "--data-dir=tls", f"--listen-client-urls={url}", "--cert-file=cert.pem",
                   "--key-file=key.pem", "--trusted-ca-file=cert.pem", "--client-cert-auth")
        cert = self.folder / "cert.pem"
        with self.connect(endpoints=[url], cacert=cert, cert=cert, key=self.folder / "key.pem").lock("a", timeout=60) as lock:
            self.assertTrue(lock.held)
        self.assertRaises(conclave.Unavailable, self.connect(endpoints=url, cacert=cert, command_timeout=1).get, "key")

    def test_logins(self) -> None:
        for words in ("user add root:top", "user grant-role root root", "user add app:secret", "role add app",
                      "user grant-role app app", "role grant-permission app readwrite mine/ --prefix", "auth enable"):
            self.do(*words.split())
        self.addCleanup(self.do, "--user=root:top", "auth", "disable")
        self.assertRaisesRegex(conclave.PermissionDenied, "log in", self.connect().lock("mine").acquire)
        self.assertRaises(conclave.PermissionDenied, self.connect(user="app", password="wrong").lock("mine").acquire)

        (self.folder / "password").write_text("secret\n")
        os.environ.update(CONCLAVE_USER="app", CONCLAVE_PASSWORD_FILE=str(self.folder / "password"))
        for c in (self.connect(), self.connect(password="secret")):
            with c.lock("mine") as lock:
                lock.put("mine/deeper/key", "value")
            for call in (c.lock("other").acquire, c.semaphore("other", 1).acquire, c.election("other").leader,
                         c.service("other").pick, c.register("other", "10.0.0.7:80").announce):
                self.assertRaisesRegex(conclave.PermissionDenied, "grant-permission ROLE read.*other/", call)
        for child in self.children():
            self.assertNotIn(b"secret", pathlib.Path(f"/proc/{child}/cmdline").read_bytes())

    def test_a_revoked_right_is_named_as_the_cause_of_a_loss(self) -> None:
        for words in ("user add root:top", "user grant-role root root", "user add app:secret", "role add app",
                      "user grant-role app app", "role grant-permission app readwrite mine/ --prefix", "auth enable"):
            self.do(*words.split())
        self.addCleanup(self.do, "--user=root:top", "auth", "disable")
        lock = self.connect(user="app", password="secret").lock("mine", shared=True).acquire()
        command = self.conclave("--user=app:secret", "lock", "--shared", "mine", "--", "sh", "-c", "echo yes > holds; exec sleep 600")
        self.await_file("holds")
        self.do("--user=root:top", "user", "revoke-role", "app", "app")
        self.assertTrue(lock.lost.wait(60))
        self.assertRaisesRegex(conclave.Lost, "refuses to renew the session.*permission denied", lock.check)
        command.wait(60)
        self.assertIn("conclave: the cluster refuses to renew the session", self.recent())
