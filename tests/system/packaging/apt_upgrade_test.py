"""hooks/apt/upgrade with the real apt and dpkg. They work in a directory of the test, so it needs no root."""
import fcntl
import hashlib
import json
import os
import pathlib
import shutil
import signal
import subprocess

from rig import BIN, Process, Rig

UPGRADE = pathlib.Path(__file__).resolve().parents[3] / "hooks/apt/upgrade"
# A package's script stays here for as long as the file `slow` exists.
SLOW = 'touch "$HOME/reached"; while [ -e "$HOME/slow" ]; do sleep 0.05; done'


class AptUpgrade(Rig):
    def setUp(self) -> None:
        super().setUp()
        if not shutil.which("apt-get"):
            self.skipTest("there is no apt-get")
        self.root, self.mirror = self.folder / "root", self.folder / "mirror"
        self.mirror.mkdir()
        self.published: dict[str, str] = {}
        for name in ("etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/dpkg", "var/lib/apt/lists/partial",
                     "var/cache/apt/archives/partial", "var/log/apt"):
            (self.root / name).mkdir(parents=True)
        (self.root / "var/lib/dpkg/status").touch()
        (self.root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{self.mirror} ./\n")
        (self.folder / "apt.conf").write_text(
            f'Dir "{self.root}/"; Dir::State::status "{self.root}/var/lib/dpkg/status"; APT::Sandbox::User root;\n'
            'Acquire::Retries 0; DPkg::Path "/usr/sbin:/usr/bin:/sbin:/bin";\n')
        # A machine for builds may have told dpkg to keep edited files, which a user's machine has not.
        (self.folder / ".dpkg.cfg").write_text(f"root {self.root}\nrefuse-confold\nrefuse-confdef\nforce-not-root\n"
                                               "force-script-chrootless\nforce-unsafe-io\nlog /dev/null\n")
        # The PATH is cron's.
        self.host = [shutil.which("env"), "-i", "PATH=/usr/bin:/bin", f"HOME={self.folder}", f"DPKG_ROOT={self.root}",
                     f"APT_CONFIG={self.folder}/apt.conf", "LANG=C.UTF-8", "LANGUAGE=de"]
        self.publish("app", 1)
        self.succeed("apt-get", "update")
        self.succeed("apt-get", "-y", "install", "app")

    def publish(self, name: str, version: int, fields: str = "", **scripts: str) -> None:
        """The package has one configuration file, which changes with each version."""
        tree, file = self.folder / f"{name}_{version}", self.mirror / f"{name}_{version}.deb"
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: nobody\nDescription: a test\n{fields}"
        files = {"DEBIAN/control": control, "DEBIAN/conffiles": f"/etc/{name}.conf\n", f"etc/{name}.conf": f"port {version}\n"}
        for path, text in (files | {f"DEBIAN/{script}": f"#!/bin/sh -e\n{line}\n" for script, line in scripts.items()}).items():
            (tree / path).parent.mkdir(parents=True, exist_ok=True)
            (tree / path).parent.chmod(0o755)
            (tree / path).write_text(text)
            (tree / path).chmod(0o755)
        self.succeed("dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, file)
        self.published[file.name] = (f"{control}Filename: {file.name}\nSize: {file.stat().st_size}\n"
                                     f"SHA256: {hashlib.sha256(file.read_bytes()).hexdigest()}\n")
        (self.mirror / "Packages").write_text("\n".join(self.published.values()))
        # apt takes a list with the same time for the same list.
        os.utime(self.mirror / "Packages", (len(self.published) * 1000,) * 2)

    def succeed(self, *words: object) -> None:
        self.assertEqual(self.start(*self.host, *words).wait(), 0, self.recent())

    def installed(self) -> list[str]:
        query = self.start(*self.host, "dpkg-query", "-Wf", r"${Package} ${Version} ${db:Status-Status}\n", output="installed")
        self.assertEqual(query.wait(), 0, self.recent())
        return (self.folder / "installed").read_text().replace(" installed", "").splitlines()

    def start_until_slow_script(self, *words: object) -> Process:
        (self.folder / "slow").touch()
        process = self.start(*self.host, *words)
        self.until("the package's script", (self.folder / "reached").exists)
        return process

    def cut_the_power_in_slow_script(self) -> None:
        upgrade = self.start_until_slow_script(UPGRADE)
        # A parent dies before its children, so that it cannot record their end.
        doomed = [upgrade.pid]
        for pid in doomed:
            try:
                doomed += map(int, subprocess.run(["pgrep", "-P", str(pid)], capture_output=True).stdout.split())
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                continue
        upgrade.wait()
        (self.folder / "slow").unlink()

    def test_a_rollout_installs_an_update_that_is_not_in_the_hosts_lists_yet(self) -> None:
        self.publish("app", 2)
        self.start_store(BIN / "conclaved")
        self.do("rollout", "start", "upgrades", "--version", "2", "--fleet", "1")
        self.succeed(BIN / "conclave", "--endpoints", self.endpoints, "rollout", "run", "upgrades", "--state-dir", "state", "--", UPGRADE)
        self.assertIn("1 of 1 done", self.output("rollout", "status", "upgrades"))
        self.assertEqual(self.installed(), ["app 2"])
        self.assertEqual((self.root / "etc/app.conf").read_text(), "port 2\n")

    def test_it_fails_if_one_list_cannot_be_fetched(self) -> None:
        self.publish("app", 2)
        with open(self.root / "etc/apt/sources.list", "a") as sources:
            sources.write(f"deb [trusted=yes] http://127.0.0.1:{self.port()}/security ./\n")
        self.assertEqual(self.start(*self.host, UPGRADE).wait(), 100)
        self.assertIn("E: Failed to fetch", self.recent())
        self.assertEqual(self.installed(), ["app 1"])

    def test_it_keeps_an_edited_file_and_asks_nothing(self) -> None:
        (self.root / "etc/app.conf").write_text("mine\n")
        self.publish("app", 2, postinst='[ "$DEBIAN_FRONTEND" = noninteractive ]')
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 2"])
        self.assertEqual((self.root / "etc/app.conf").read_text(), "mine\n")

    def test_it_waits_for_each_lock(self) -> None:
        locks = "lib/dpkg/lock-frontend", "lib/dpkg/lock", "lib/apt/lists/lock", "cache/apt/archives/lock"
        for version, name in enumerate(locks, 2):
            self.publish("app", version)
            self.log.truncate(0)
            with open(self.root / "var" / name, "w") as lock:
                fcntl.lockf(lock, fcntl.LOCK_EX)
                upgrade = self.start(*self.host, UPGRADE)
                self.until(f"a wait for {name}", lambda: "waiting for that lock" in self.recent())
            self.assertEqual(upgrade.wait(), 0, self.recent())
            self.assertEqual(self.installed(), [f"app {version}"])

    def test_it_installs_a_new_dependency_and_respects_a_hold(self) -> None:
        self.publish("kernel", 1)
        self.succeed(UPGRADE, "kernel")
        self.succeed("apt-mark", "hold", "app")
        self.publish("app", 2)
        self.publish("image", 2)
        self.publish("kernel", 2, "Depends: image\n")
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 1", "image 2", "kernel 2"])

    def test_status_names_what_apt_has_kept_back_unless_that_was_asked_for(self) -> None:
        for name in "held", "pinned", "shop":
            self.publish(name, 1)
        self.succeed(UPGRADE, "held", "pinned", "shop")
        self.succeed("apt-mark", "hold", "held")
        (self.root / "etc/apt/preferences.d/pin").write_text("Package: pinned\nPin: version 1\nPin-Priority: 1001\n")
        for name in "app", "held", "pinned", "shop":
            self.publish(name, 2, "Depends: library\n" * (name in ("app", "shop")))
        self.start_store(BIN / "conclaved")
        for version, warnings in ("1", ["apt has kept back these updates: app shop"]), ("2", []):
            self.do("rollout", "start", "upgrades", "--version", version, "--fleet", "1")
            self.succeed(BIN / "conclave", "--endpoints", self.endpoints, "rollout", "run", "upgrades", "--state-dir", "state", "--", UPGRADE)
            state = json.loads(self.output("rollout", "status", "upgrades", "-w", "json"))
            self.assertEqual(([each["text"] for each in state["warnings"]], state["done"]), (warnings, 1))
            self.publish("library", 1)
        self.assertEqual(self.installed(), ["app 2", "held 1", "library 1", "pinned 1", "shop 2"])

    def test_settings_among_the_arguments_apply_to_the_lists_too(self) -> None:
        allowed = "Acquire::AllowReleaseInfoChange"
        (self.folder / "allow.conf").write_text(f"{allowed} true;\n")
        arguments = ((), ("--allow-releaseinfo-change",), ("--allow-releaseinfo-change-label", "app"), ("-o", f"{allowed}=true"),
                     (f"-o{allowed}=true", "--purge"), ("-c", "allow.conf"))
        for version, words in enumerate(arguments, 2):
            self.publish("app", version)
            packages = (self.mirror / "Packages").read_bytes()
            (self.mirror / "Release").write_text(f"Label: {version}\nDate: Sat, 0{version} Jan 2000 00:00:00 UTC\n"
                                                 f"SHA256:\n {hashlib.sha256(packages).hexdigest()} {len(packages)} Packages\n")
            os.utime(self.mirror / "Release", (version * 1000,) * 2)
            if version == 3:
                self.assertEqual(self.start(*self.host, UPGRADE).wait(), 100, self.recent())
            self.succeed(UPGRADE, *words)
            self.assertEqual(self.installed(), [f"app {version}"])

    def test_a_choice_of_sources_leaves_the_lists_of_the_others(self) -> None:
        self.publish("extra", 1)
        self.succeed(UPGRADE)
        (self.folder / "security.list").touch()
        self.succeed(UPGRADE, "-o", f"Dir::Etc::SourceList={self.folder}/security.list")
        self.succeed("apt-get", "-y", "install", "extra")

    def test_it_removes_a_package_only_if_that_is_allowed(self) -> None:
        self.publish("library", 1)
        self.succeed(UPGRADE, "library")
        self.publish("library", 2, "Breaks: app\n")
        for words in ("library",), ("library", "--autoremove"):
            self.assertEqual(self.start(*self.host, UPGRADE, *words).wait(), 100, self.recent())
            self.assertIn("add the argument --remove", self.recent())
            self.assertEqual(self.installed(), ["app 1", "library 1"])
        self.succeed(UPGRADE, "library", "--remove", "--purge")
        self.assertEqual(self.installed(), ["library 2"])

    def test_autoremove_removes_what_is_unused(self) -> None:
        self.publish("library", 1)
        self.publish("app", 2, "Depends: library\n")
        self.succeed(UPGRADE)
        self.publish("app", 3)
        self.succeed(UPGRADE, "--autoremove", "--purge")
        self.assertEqual(self.installed(), ["app 3"])

    def test_autoremove_may_be_given_as_an_option(self) -> None:
        self.publish("library", 1)
        self.publish("app", 2, "Depends: library\n")
        self.succeed(UPGRADE)
        self.publish("app", 3)
        self.succeed(UPGRADE, "-o", "APT::Get::AutomaticRemove=true", "--purge")
        self.assertEqual(self.installed(), ["app 3"])

    def test_it_installs_a_phased_update_that_is_not_offered_to_this_machine(self) -> None:
        with open(self.folder / "apt.conf", "a") as settings:
            settings.write(f'Dir::Bin::ischroot "/bin/false"; APT::Machine-ID "{"1" * 32}";\n')
        self.publish("app", 2, "Phased-Update-Percentage: 0\n")
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 2"])

    def test_it_ends_although_a_daemon_keeps_its_standard_error(self) -> None:
        (self.folder / "slow").touch()
        self.addCleanup((self.folder / "slow").unlink, missing_ok=True)
        with open(self.folder / "apt.conf", "a") as settings:
            settings.write('DPkg::Post-Invoke { "(cd $HOME; while [ -e slow ]; do sleep 0.05; done; touch ended) > /dev/null &"; };\n')
        self.publish("app", 2)
        self.assertEqual(self.start(*self.host, UPGRADE).wait(60), 0, self.recent())
        (self.folder / "slow").unlink()
        self.until("the daemon's end", (self.folder / "ended").exists)

    def test_it_waits_for_a_dpkg_that_names_the_holder_of_its_lock(self) -> None:
        dpkg = self.folder / "bin/dpkg"
        dpkg.parent.mkdir()
        dpkg.write_text('#!/bin/sh\nrm "$0"\n'
                        'echo "dpkg: error: dpkg frontend lock was locked by /usr/bin/apt process with pid 7" >&2\nexit 2\n')
        dpkg.chmod(0o755)
        self.succeed(f"PATH={dpkg.parent}:/usr/bin:/bin", UPGRADE)
        self.assertIn("waiting for that lock", (self.folder / "log").read_text())

    def test_arguments_choose_a_version_and_go_back(self) -> None:
        for version in 2, 3:
            self.publish("app", version)
        for version in 2, 1:
            self.succeed(UPGRADE, "--allow-downgrades", f"app={version}")
            self.assertEqual(self.installed(), [f"app {version}"])

    def test_a_broken_package_fails_every_run_until_a_newer_one_mends_it(self) -> None:
        self.publish("app", 2, postinst="false")
        for _ in range(2):
            self.assertEqual(self.start(*self.host, UPGRADE).wait(), 100, self.recent())
        self.publish("app", 3)
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 3"])

    def test_a_refused_upgrade_leaves_no_other_service_stopped(self) -> None:
        service = {"preinst": 'rm -f "$HOME/runs"', "postinst": 'touch "$HOME/runs"'}
        self.publish("database", 1, **service)
        self.succeed(UPGRADE, "database")
        self.publish("library", 1)
        self.publish("database", 2, "Depends: library\n", **service)
        self.publish("app", 2, preinst="false")
        self.assertEqual(self.start(*self.host, UPGRADE).wait(), 100, self.recent())
        self.assertEqual(self.installed(), ["app 1", "database 2", "library 1"], self.recent())
        self.assertTrue((self.folder / "runs").exists())

    def test_it_finishes_after_a_power_cut_while_configuring(self) -> None:
        self.publish("library", 2, postinst=SLOW)
        self.publish("app", 2, "Depends: library\n")
        (self.root / "etc/app.conf").write_text("mine\n")
        self.cut_the_power_in_slow_script()
        self.assertEqual(self.installed(), ["app 2 unpacked", "library 2 half-configured"])
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 2", "library 2"])
        self.assertEqual((self.root / "etc/app.conf").read_text(), "mine\n")

    def test_it_finishes_after_a_power_cut_while_unpacking(self) -> None:
        self.publish("library", 1)
        self.succeed(UPGRADE, "library")
        # Whichever package comes second is interrupted, and the first then lacks its dependency.
        second_is_slow = f'if ! mkdir "$HOME/first"; then {SLOW}; fi'
        self.publish("library", 2, "Depends: app (= 2)\n", preinst=second_is_slow)
        self.publish("app", 2, "Depends: library (= 2)\n", preinst=second_is_slow)
        self.cut_the_power_in_slow_script()
        self.assertCountEqual([line.split()[-1] for line in self.installed()], ["unpacked", "half-installed"])
        self.succeed(UPGRADE)
        self.assertEqual(self.installed(), ["app 2", "library 2"])

    def test_each_signal_that_conclave_passes_on_waits_for_dpkg(self) -> None:
        for version, number in enumerate((signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM), 2):
            self.publish("app", version, postinst=SLOW)
            (self.folder / "reached").unlink(missing_ok=True)
            # A shell cannot trap a signal that this test has inherited as ignored.
            upgrade = self.start_until_slow_script("env", "--default-signal", UPGRADE)
            upgrade.send_signal(number)
            with self.assertRaises(subprocess.TimeoutExpired, msg=number.name):
                upgrade.wait(0.5)
            (self.folder / "slow").unlink()
            self.assertEqual(upgrade.wait(), -number, self.recent())
            self.assertEqual(self.installed(), [f"app {version}"])

    def test_stopping_conclave_lets_dpkg_finish(self) -> None:
        # The package's script goes on for longer than conclave spares the processes that a command has left behind.
        self.publish("app", 2, postinst=f"{SLOW}; sleep 2")
        self.start_store(BIN / "conclaved")
        self.do("rollout", "start", "upgrades", "--version", "2", "--fleet", "1")
        run = BIN / "conclave", "--endpoints", self.endpoints, "rollout", "run", "upgrades", "--state-dir", "state", "--", UPGRADE
        host = self.start_until_slow_script(*run)
        host.terminate()
        (self.folder / "slow").unlink()
        host.wait()
        self.assertEqual(self.installed(), ["app 2"], self.recent())
        self.succeed(*run)
        self.assertIn("1 of 1 done", self.output("rollout", "status", "upgrades"))

    def test_skipping_the_host_lets_dpkg_finish(self) -> None:
        self.publish("app", 2, postinst=f"{SLOW}; sleep 2")
        self.start_store(BIN / "conclaved")
        self.do("rollout", "start", "upgrades", "--version", "2", "--fleet", "1")
        host = self.start_until_slow_script(BIN / "conclave", "--endpoints", self.endpoints, "rollout", "run", "upgrades",
                                            "--id", "a", "--state-dir", "state", "--", UPGRADE)
        self.do("rollout", "skip", "upgrades", "a")
        with self.assertRaises(subprocess.TimeoutExpired):
            host.wait(3)
        (self.folder / "slow").unlink()
        self.assertEqual(host.wait(), 121, self.recent())
        self.assertEqual(self.installed(), ["app 2"], self.recent())
