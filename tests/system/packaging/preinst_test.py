"""The packages refuse an upgrade that would close a port which the site uses, and no other upgrade."""
import os
import pathlib
import subprocess
import unittest

from rig import BIN, Rig

PACKAGING = pathlib.Path(__file__).resolve().parents[3] / "packaging"
TLS = "CONCLAVE_CERT_FILE=c\nCONCLAVE_KEY_FILE=k\n"
PEER = "CONCLAVE_LISTEN_PEER_URLS=http://0.0.0.0:2380\n"


class Upgrade(Rig):
    package = ""

    def setUp(self) -> None:
        super().setUp()
        (self.folder / "etc/default").mkdir(parents=True)
        self.unit("", "")

    def unit(self, environment: str, flags: str) -> None:
        """What systemctl shows of the server's unit."""
        start = f"{{ path=/usr/bin/conclaved ; argv[]=/usr/bin/conclaved{flags} ; ignore_errors=no ; pid=0 }}"
        (self.folder / "systemctl").write_text(f"#!/bin/sh\ncase $* in *Environment*) echo '{environment}' ;; *) echo '{start}' ;; esac\n")
        (self.folder / "systemctl").chmod(0o755)

    def refusal(self, lines: str, former: str = "0.10.0-1") -> str:
        """The lines follow those of the shipped file. An upgrade that may go on says nothing."""
        (self.folder / "etc/default" / self.package).write_text((PACKAGING / f"systemd/{self.package}.default").read_text() + lines)
        done = subprocess.run(["sh", PACKAGING / f"debian/{self.package}.preinst", "upgrade", former, "0.11.0-1"], text=True, capture_output=True,
                              env={"DPKG_ROOT": str(self.folder), "PATH": f"{self.folder}:{BIN}:{os.environ['PATH']}"})
        self.assertEqual(done.returncode, 1 if done.stderr else 0, done.stderr)
        return done.stderr

    def serve(self) -> int:
        [port] = self.start_store(BIN / "conclaved")
        return port

    def enable_login(self) -> None:
        self.do("user", "add", "root:secret")
        self.do("auth", "enable")


class Server(Upgrade):
    package = "conclaved"

    def test_a_client_port_needs_a_login_or_a_choice(self) -> None:
        port = self.serve()
        wide = f"CONCLAVE_LISTEN_CLIENT_URLS=http://0.0.0.0:{port}\n"
        here = f"http://127.0.0.1:{port}"
        for lines in (wide, wide.replace("\n", "\r\n"), wide + "#CONCLAVE_TRUST_NETWORK=true\n",
                      f'CONCLAVE_LISTEN_CLIENT_URLS="{here},\n  http://10.0.0.1:2379"\n', f"CONCLAVE_LISTEN_CLIENT_URLS={here},\\\nhttp://[::]:1\n",
                      f"{TLS}CONCLAVE_LISTEN_CLIENT_URLS={here},https://10.0.0.1:2379\n",
                      f"{TLS}CONCLAVE_TRUSTED_CA_FILE=ca\nCONCLAVE_LISTEN_CLIENT_URLS={here},https://10.0.0.1:1,http://10.0.0.1:2\n"):
            self.assertIn("add the line CONCLAVE_TRUST_NETWORK=true to /etc/default/conclaved", self.refusal(lines), lines)
        for lines in ("", wide + "CONCLAVE_TRUST_NETWORK=true\n", wide + "CONCLAVE_TRUST_NETWORK='false'\n", wide.replace("CONCLAVE", "ETCD"),
                      "CONCLAVE_LISTEN_CLIENT_URLS=http://localhost:1,http://[::1]:1,http://127.0.1.1:1,unix://socket\n",
                      "CONCLAVE_LISTEN_METRICS_URLS=http://0.0.0.0:2381\n",
                      f"{TLS}CONCLAVE_TRUSTED_CA_FILE=ca\nCONCLAVE_LISTEN_CLIENT_URLS={here},https://10.0.0.1:2379\n"):
            self.assertEqual(self.refusal(lines), "", lines)
        self.assertEqual(self.refusal(wide, former="0.11.0-1"), "")
        self.enable_login()
        self.assertEqual(self.refusal(wide), "")
        self.assertIn("act as a member", self.refusal(wide + PEER))

    def test_a_peer_port_needs_a_ca_or_trust(self) -> None:
        secure = PEER.replace("http", "https")
        for lines in PEER, PEER.replace("CONCLAVE", "ETCD"), PEER + "CONCLAVE_TRUST_NETWORK=false\n", secure + "CONCLAVE_PEER_AUTO_TLS=true\n":
            self.assertIn("act as a member", self.refusal(lines), lines)
        for lines in PEER + "CONCLAVE_TRUST_NETWORK=1\n", secure + "CONCLAVE_PEER_TRUSTED_CA_FILE=ca\n", PEER.replace("0.0.0.0", "127.0.0.1"):
            self.assertEqual(self.refusal(lines), "", lines)

    def test_the_settings_of_setup_pass(self) -> None:
        self.endpoints = f"127.0.0.1:{self.three_ports()}"
        for words in ("cluster", "--dir", "ca", f"a={self.endpoints}"), ("install", "ca/a.bundle", "--root", "a"):
            self.assertEqual(self.start(BIN / "conclave", "setup", *words).wait(), 0, self.recent())
        settings = (self.folder / "a/etc/default/conclaved").read_text()
        self.assertEqual(self.refusal(settings.replace("https://127.0.0.1:", "https://0.0.0.0:")), "")

    def test_a_login_counts_behind_tls(self) -> None:
        self.endpoints, secure = f"127.0.0.1:{self.port()}", self.port()
        self.start(BIN / "conclaved", "--auto-tls", "--listen-client-urls", f"http://{self.endpoints},https://127.0.0.1:{secure}")
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        lines = f"CONCLAVE_AUTO_TLS=true\nCONCLAVE_LISTEN_CLIENT_URLS=https://0.0.0.0:{secure}\n"
        self.assertIn("refuses other machines", self.refusal(lines))
        self.enable_login()
        self.assertEqual(self.refusal(lines), "")

    def test_a_guard_without_effect_is_named(self) -> None:
        self.assertIn("client-cert-auth keeps nobody out", self.refusal("CONCLAVE_CLIENT_CERT_AUTH=true\n"))
        self.assertEqual(self.refusal("CONCLAVE_CLIENT_CERT_AUTH=false\nCONCLAVE_TRUSTED_CA_FILE=\n"), "")

    def test_what_the_new_server_would_refuse_is_named(self) -> None:
        self.assertIn("must be true or false", self.refusal(PEER + "CONCLAVE_TRUST_NETWORK=yes\n"))
        (self.folder / "etc/etcd.yml").write_text("name: a\n")
        self.assertIn("only /etc/etcd.yml counts", self.refusal("CONCLAVE_CONFIG_FILE=/etc/etcd.yml\nETCD_CLIENT_CERT_AUTH=true\n"))

    def test_a_drop_in_counts(self) -> None:
        for unit in (f"CONCLAVE_NAME=a {PEER.strip()}", ""), ("", " --name a --pre-vote --listen-peer-urls http://10.0.0.1:2380"):
            self.unit(*unit)
            self.assertIn("act as a member", self.refusal(""), unit)
            self.assertEqual(self.refusal("CONCLAVE_TRUST_NETWORK=true\n"), "", unit)

    def test_a_configuration_file_counts_alone(self) -> None:
        def with_file(text: str) -> str:
            (self.folder / "etc/etcd.yml").write_text(text)
            return self.refusal("CONCLAVE_CONFIG_FILE=/etc/etcd.yml\nCONCLAVE_TRUST_NETWORK=true\n")
        for text in "listen-peer-urls: 'http://10.0.0.1:2380'\n", "listen-peer-urls:\n  - http://10.0.0.1:2380\n  - http://[::1]:1\n":
            self.assertIn("add the line trust-network: true to /etc/etcd.yml", with_file(text), text)
            self.assertEqual(with_file(text + "trust-network: yes  # our own network\n"), "", text)
        self.assertEqual(with_file("listen-peer-urls: [https://10.0.0.1:2380]\npeer-transport-security:\n  trusted-ca-file: ca\n"), "")


class Console(Upgrade):
    package = "conclave"

    def test_a_console_on_the_network_needs_a_login_or_a_choice(self) -> None:
        self.serve()
        cluster = f"CONCLAVE_ENDPOINTS={self.endpoints}\n"
        wide = ("CONSOLE_OPTIONS=--listen :2390 --read-only\n", 'CONSOLE_OPTIONS="--title a \\\n  --listen=10.0.0.1:2390"\n',
                f"CONSOLE_OPTIONS=--endpoints {self.endpoints} --listen [::]:2390\n")
        for lines in wide:
            self.assertIn("add the line CONCLAVE_TRUST_NETWORK=true to /etc/default/conclave.", self.refusal(cluster + lines), lines)
        for lines in ("", "CONSOLE_OPTIONS=--listen 127.0.0.1:80\n", "CATALOG_OPTIONS=--listen :8500\n", wide[0] + "CONCLAVE_TRUST_NETWORK=true\n",
                      "CONSOLE_OPTIONS=--listen :2390 --cert-file c --key-file k --trusted-ca-file ca\n"):
            self.assertEqual(self.refusal(cluster + lines), "", lines)
        self.enable_login()
        for lines in wide:
            self.assertEqual(self.refusal(cluster + lines), "", lines)

    def test_units_in_use_must_agree_with_the_settings_file(self) -> None:
        (self.folder / "etc/conclave").mkdir()
        (self.folder / "etc/conclave/connection.conf").write_text("export CONCLAVE_ENDPOINTS='https://a:1,https://b:1' # ours\nCONCLAVE_NAMESPACE=/x/\n")
        self.assertEqual(self.refusal(""), "")
        (self.folder / "etc/systemd/system/multi-user.target.wants/conclave-dns.service").mkdir(parents=True)
        self.assertIn("differ in CONCLAVE_ENDPOINTS", self.refusal(""))
        for lines in "CONCLAVE_ENDPOINTS=b:1\n", "CONCLAVE_ENDPOINTS=\nCONCLAVE_NAMESPACE=/y/\n":
            self.assertIn("differ in CONCLAVE_NAMESPACE", self.refusal(lines), lines)
        for lines in ("CONCLAVE_SETTINGS_FILE=/dev/null\n", "CONCLAVE_ENDPOINTS=\n", "CONCLAVE_ENDPOINTS=c:1,B:1\nCONCLAVE_NAMESPACE=/x/\n",
                      "CONCLAVE_ENDPOINTS=b:1\nCONCLAVE_NAMESPACE=\n"):
            self.assertEqual(self.refusal(lines), "", lines)
        self.assertIn("CONCLAVE_BARE_NAMESPACE=true", self.refusal("CONCLAVE_SETTINGS_FILE=/dev/null\nCONCLAVE_NAMESPACE=prod\n"))
        (self.folder / "etc/conclave/connection.conf").chmod(0o600)
        self.assertIn("may not read", self.refusal(""))


if __name__ == "__main__":
    unittest.main()
