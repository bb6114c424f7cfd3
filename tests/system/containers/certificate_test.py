"""`conclave setup certificate`. kubernetes_test.py runs a cluster with its files."""
import subprocess

from rig import BIN, Rig


class Certificate(Rig):
    def setup(self, *words: str, status: int = 0) -> str:
        done = subprocess.run([BIN / "conclave", "setup", *words, "--dir", self.folder / "ca"], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.folder.glob("ca/*") if path.is_file()}

    def is_valid_for(self, *check: str) -> bool:
        return subprocess.run(["openssl", "verify", "-CAfile", "ca.pem", "-purpose", "sslserver", *check, "member.pem"],
                              cwd=self.folder / "ca", stdout=self.log, stderr=self.log).returncode == 0

    def test_it_is_valid_for_the_hosts_and_a_forwarded_port(self) -> None:
        self.setup("certificate", "Store.prod.svc", "*.members.prod.svc", "fd00::1")
        for check in (("-verify_hostname", "store.prod.svc"), ("-verify_hostname", "m-4.members.prod.svc"), ("-verify_ip", "fd00::1"),
                      ("-verify_ip", "127.0.0.1")):
            self.assertTrue(self.is_valid_for(*check), check)
        self.assertFalse(self.is_valid_for("-verify_hostname", "other.prod.svc"))
        for key in "ca.key", "member.key", "root.key":
            self.assertEqual((self.folder / "ca" / key).stat().st_mode & 0o777, 0o600)

    def test_a_renewal_keeps_the_authority(self) -> None:
        self.setup("certificate", "a")
        before = self.files()
        self.setup("certificate", "a")
        self.assertEqual({name for name, text in self.files().items() if text != before[name]}, {"member.pem", "member.key", "root.pem", "root.key"})
        self.assertTrue(self.is_valid_for("-verify_hostname", "a"))

    def test_a_dry_run_and_wrong_hosts_write_nothing(self) -> None:
        self.assertIn("member.pem", self.setup("certificate", "a", "--dry-run"))
        for host in "a:2379", "a,DNS:b", "*", "*.", "*.svc", "a.*.svc", "*.10.0.0.1", "0.0.0.0", "https://a", "a=b":
            self.assertIn("is no host", self.setup("certificate", "a", host, status=123), host)
        self.setup("certificate", status=123)
        self.assertEqual(self.files(), {})

    def test_the_directory_of_another_cluster_is_left_alone(self) -> None:
        self.setup("cluster", "a=10.0.0.1")
        before = self.files()
        self.assertIn("another --dir", self.setup("certificate", "a", status=1))
        self.assertEqual(self.files(), before)
