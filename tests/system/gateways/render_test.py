"""What `conclave render` does to the file that it finds."""
import json
import os
import shutil
import signal
import struct
from unittest import mock

from rig import BIN, Rig


class Render(Rig):
    def setUp(self) -> None:
        super().setUp()
        [(self.store_port, self.store)] = self.start_store(BIN / "conclaved").items()
        self.do("put", "app/a", "1")
        (self.folder / "template").write_text("a={{value.a}}")
        self.words = ("render", "template", "out", "--prefix", "app/", "--once")
        self.out = self.folder / "out"

    def access(self) -> tuple[int, int, int]:
        found = self.out.stat()
        return found.st_uid, found.st_gid, found.st_mode & 0o777

    def test_owner_and_mode_are_for_a_new_file(self) -> None:
        user, group = (65534, 65533) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
        for wrong in ("--mode", "648"), ("--owner", "no such user"):
            self.assertEqual(self.conclave(*self.words, *wrong).wait(), 123)
        self.assertFalse(self.out.exists())
        self.do(*self.words, "--owner", f"{user}:{group}", "--mode", "640")
        self.assertEqual(self.access(), (user, group, 0o640))
        self.do("put", "app/a", "2")
        self.do(*self.words, "--owner", os.geteuid(), "--mode", "644")
        self.assertEqual((self.out.read_text(), self.access()), ("a=2", (user, group, 0o640)))

    def test_the_name_of_a_new_file_is_synced(self) -> None:
        # LeakSanitizer does not work in a traced process.
        traced = self.start("/usr/bin/strace", "-E", "ASAN_OPTIONS=detect_leaks=0", "-f", "-y", "-o", "calls", "-e", "trace=fsync,/rename",
                            BIN / "conclave", "--endpoints", self.endpoints, *self.words)
        self.assertEqual(traced.wait(), 0, self.recent())
        self.assertRegex((self.folder / "calls").read_text(), rf'(?s)/out".*fsync\(\d+<{self.folder.resolve()}>')

    def test_a_gateway_gets_a_file_before_its_first_backend(self) -> None:
        self.out.write_text("of the package")
        self.do("render", "nginx-upstreams", "out", "--service", "web", "--once")
        self.assertIn("upstream web", self.out.read_text())
        self.assertEqual((self.folder / ".out.saved-1").read_text(), "of the package")
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        self.do("render", "nginx-upstreams", "out", "--service", "web", "--once")
        typo = ("render", "nginx-upstreams", "out", "--service", "wbe", "--once")
        self.assertEqual(self.conclave(*typo).wait(), 1)
        self.assertIn("127.0.0.7:80", self.out.read_text())
        self.do(*typo, "--allow-missing")

    def test_an_old_caddy_gets_only_what_it_knows(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.folder}:{os.environ['PATH']}"))
        caddy = self.folder / "caddy"
        caddy.touch(0o755)
        for version, flags, is_new in (("", (), None), ("2.6.2", (), True), ("v2.5.2 h1:x", (), False), ("2.4.6", (), False),
                                       ("v2.11.9 h1:x", (), True), ("unknown", (), None),
                                       ("", ("--set", "caddy_2_5=no"), True), ("2.6.2", ("--set", "caddy_2_5=yes"), False)):
            caddy.write_text(f"#!/bin/sh\necho {version}")
            for template in "caddy", "caddy-upstreams":
                self.out.unlink(missing_ok=True)
                render = self.conclave("render", template, "out", "--service", "web", "--once", "--set", "timeout=60s", *flags)
                self.assertEqual(render.wait(), 123 if is_new is None else 0, version)
                self.assertEqual("lb_retry_match" in self.out.read_text() if self.out.exists() else None, is_new, version)
        self.assertIn("add --set caddy_2_5=no", self.recent())

    def test_the_built_in_templates_have_their_time_limits(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        for flags in (), ("--set", "timeout="):
            self.assertEqual(self.conclave("render", "caddy", "out", "--once", "--set", "caddy_2_5=no", *flags).wait(), 123)
        self.assertEqual(self.recent().count("such as --set timeout=60s"), 2)
        self.assertFalse(self.out.exists())
        for template, values, line in (("nginx", "port=80", "keepalive_timeout 1s;"), ("nginx-upstreams", "port=80", "keepalive_timeout 1s;"),
                                       ("nginx-upstreams", "idle=5s", "keepalive_timeout 5s;"),
                                       ("caddy", "caddy_2_5=no,timeout=1h", "response_header_timeout 1h")):
            self.do("render", template, "out", "--once", "--set", values)
            self.assertIn(line, self.out.read_text())

    def test_a_template_that_is_cut_off_empties_no_file(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        head = "# head\nlisten {{set.port}};\n"
        whole = head + "{{#services}}{{#available}}server {{address}};{{/available}}{{/services}}"
        template = self.folder / "template"
        template.write_text(whole)
        words = ("render", "template", "out", "--set", "port=80")
        render = self.conclave(*words)
        self.until("the file", self.out.exists)
        for count, cut in enumerate(("", "\0" * 9, "# head", head, head + "{", head + "{{#serv", whole[:-13]), 1):
            template.write_text(cut)
            render.send_signal(signal.SIGHUP)
            self.until(f"a refusal of {cut!r}", lambda: self.recent().count("stays as it was") == count)
            self.assertEqual(self.conclave(*words, "--once").wait(), 123, cut)
            self.assertEqual(self.out.read_text(), "# head\nlisten 80;\nserver 127.0.0.7:80;")
        template.write_text("listen {{set.port}}")
        for port in "80", "8":
            self.do("render", "template", "short", "--once", "--set", f"port={port}")

    def test_a_value_that_never_had_a_key_is_empty(self) -> None:
        (self.folder / "template").write_text("a={{value.a}}\nb={{value.b}}")
        self.do(*self.words)
        self.assertEqual(self.out.read_text(), "a=1\nb=")
        self.assertIn("value.b in line 2", self.recent())

    def test_a_hole_that_begins_a_line_replaces_a_foreign_file(self) -> None:
        (self.folder / "template").write_text("{{value.b}}\n{{value.a}}")
        self.out.write_text("by hand")
        self.do(*self.words)
        self.assertEqual((self.out.read_text(), (self.folder / ".out.saved-1").read_text()), ("\n1", "by hand"))
        self.assertIn("value.b in line 1", self.recent())
        self.do("del", "app/a")
        self.assertEqual((self.conclave(*self.words).wait(), self.out.read_text()), (1, "\n1"))

    def test_a_reload_that_was_cut_short_is_repeated_by_the_next_process(self) -> None:
        def reloads() -> int:
            return self.output(*self.words, "--exec", "echo reloaded").count("reloaded")

        hung = self.conclave(*self.words[:-1], "--exec", "touch hangs; exec sleep 60")
        self.until("the reload", (self.folder / "hangs").exists)
        hung.kill()
        hung.wait()
        self.assertEqual([reloads(), reloads()], [2, 1])
        # A check asks the gateway for nothing.
        for flag, count in ("--check-installed", 1), ("--exec", 2):
            self.assertEqual(self.conclave(*self.words, flag, "sleep 60", "--exec-timeout", "50ms").wait(), 1)
            self.assertEqual(reloads(), count)

    def stuck_services(self) -> list[str]:
        status = self.start(BIN / "conclave", "--endpoints", self.endpoints, "status", "-w", "json", output="status").wait()
        names = [each["name"] for each in json.loads((self.folder / "status").read_text())["attention"] if each["kind"] == "stuck_gateway"]
        self.assertEqual(status, 2 if names else 0)
        return names

    def test_status_reports_a_stuck_gateway_until_it_follows_again(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        self.conclave("render", "nginx-upstreams", "out", "--service", "web", "--check-installed", "test -e mended")
        self.conclave("render", "nginx-upstreams", "all", "--exec", "test -e mended")
        self.until("both problems", lambda: self.stuck_services() == ["", "web"])
        self.assertIn("is stuck at out: --check-installed exited with status 1", (self.folder / "status").read_text())
        (self.folder / "mended").touch()
        self.do("put", "+svc/web/b/instance", "address=127.0.0.8:80")
        self.until("no problem", lambda: not self.stuck_services())

    def test_a_refused_reload_is_reported_and_waits_for_sighup(self) -> None:
        self.do("put", "+svc/web/a/instance", "address=127.0.0.7:80")
        render = self.conclave("render", "nginx-upstreams", "out", "--service", "web", "--exec", "echo >> tries; test -e mended || exit 118")
        self.until("the problem", lambda: self.stuck_services() == ["web"])
        self.assertIn("the gateway has refused the reload", (self.folder / "status").read_text())
        # A problem takes 15 s, in which any other failure is tried three times. A slow run may see the attempt after a minute.
        self.assertLess((self.folder / "tries").read_text().count("\n"), 3)
        self.do("put", "+svc/web/b/instance", "address=127.0.0.8:80")
        self.until("the new file", lambda: "127.0.0.8" in self.out.read_text())
        # Without the signals, these attempts would take longer than until() waits.
        for count in 2, 3, 4:
            render.send_signal(signal.SIGHUP)
            self.until("another attempt", lambda: (self.folder / "tries").read_text().count("\n") >= count)
        (self.folder / "mended").touch()
        render.send_signal(signal.SIGHUP)
        self.until("no problem", lambda: not self.stuck_services())

    def test_a_stuck_render_that_may_only_read_names_the_right_and_goes_on(self) -> None:
        for line in ("user add root:secret", "user add reader:secret", "role add reader", "user grant-role reader reader",
                     "role grant-permission reader read +svc/ --prefix", "auth enable"):
            self.do(*line.split())
        self.conclave("--user=reader:secret", "render", "nginx-upstreams", "out", "--check", "test -e mended")
        self.until("the advice", lambda: "grant-permission ROLE write +missing/ --prefix" in self.recent())
        (self.folder / "mended").touch()
        self.do("--user=root:secret", "put", "+svc/web/a/instance", "address=127.0.0.7:80")
        self.until("the file", lambda: self.out.exists() and "127.0.0.7" in self.out.read_text())

    def test_a_users_file_called_fallback_stays(self) -> None:
        own = self.folder / ".out.fallback"
        own.write_text("mine")
        self.do(*self.words, "--check-installed", "true", "--exec", "true")
        self.assertEqual({path.name for path in self.folder.glob(".*")}, {own.name, ".out.conclave"})
        self.assertEqual(own.read_text(), "mine")

    def test_a_wiped_store_with_the_same_revisions_and_another_value_is_followed(self) -> None:
        (self.folder / "template").write_text("{{#keys}}{{name}}={{value}} {{/keys}}")
        render = self.conclave("render", "template", "out", "--prefix", "app/")
        self.until("the first file", self.out.exists)
        render.send_signal(signal.SIGSTOP)
        self.store.kill()
        self.store.wait()
        shutil.rmtree(self.folder / f"m{self.store_port}")
        assert isinstance(self.store.args, list)
        self.start(*self.store.args)
        self.until("the new store", lambda: self.conclave("get", "x").wait() == 0)
        self.do("put", "app/a", "2")
        self.do("put", "app/b", "3")
        render.send_signal(signal.SIGCONT)
        self.until("the new values", lambda: self.out.read_text() == "a=2 b=3 ")

    def test_a_group_that_is_shut_out_stays_so(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("only root can make another user's file")
        self.folder.chmod(0o777)
        program = shutil.copy(BIN / "conclave", self.folder)  # the user may have no way to BIN

        def status_as_a_user() -> int:
            return self.start("/usr/bin/setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", program,
                              "--endpoints", self.endpoints, *self.words).wait()

        self.out.write_text("old")
        os.chown(self.out, 65534, 65533)
        self.out.chmod(0o604)
        self.assertEqual(status_as_a_user(), 1, self.recent())
        # u::rw,u:33:r,g::-,m::r,o::r, whose mode is 644.
        entries = (1, 6, -1), (2, 4, 33), (4, 0, -1), (16, 4, -1), (32, 4, -1)
        try:
            os.setxattr(self.out, "system.posix_acl_access",
                        struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries))
        except OSError:
            self.out.chmod(0o604)  # this file system has no ACLs
        else:
            self.assertEqual(status_as_a_user(), 1, self.recent())
            os.removexattr(self.out, "system.posix_acl_access")
        self.assertEqual((self.out.read_text(), self.out.stat().st_gid), ("old", 65533))
        self.out.chmod(0o644)
        self.assertEqual(status_as_a_user(), 0, self.recent())
        self.assertEqual(self.out.read_text(), "a=1")

    def test_a_mount_point_in_a_read_only_directory_is_saved_once(self) -> None:
        for name in "etc", "tmp":
            (self.folder / name).mkdir()
        (self.folder / "etc/out").touch()
        self.out.write_text("by hand")

        def status_in_container(*words: object) -> int:
            mounts = "mount --bind etc etc && mount -o remount,bind,ro etc && mount --bind out etc/out"
            return self.start("/usr/bin/env", f"TMPDIR={self.folder}/tmp", "unshare", "-rm", "sh", "-c",
                              mounts + ' && exec "$@"', "sh", *words).wait()

        if status_in_container("true") != 0:
            self.skipTest("no mount namespace can be made")
        words = (BIN / "conclave", "--endpoints", self.endpoints, "render", "template", "etc/out", *self.words[3:])
        for value in "123":
            self.do("put", "app/a", value)
            self.assertEqual(status_in_container(*words), 0, self.recent())
            self.assertEqual(self.out.read_text(), f"a={value}")
        [spare] = (self.folder / "tmp").iterdir()
        self.assertEqual([copy.read_text() for copy in spare.glob(".out.saved-*")], ["by hand"])

        shutil.rmtree(spare)
        (self.folder / "elsewhere").mkdir(0o700)
        spare.symlink_to(self.folder / "elsewhere")
        self.assertEqual(status_in_container(*words), 0, self.recent())
        self.assertEqual(list((self.folder / "elsewhere").iterdir()), [])
