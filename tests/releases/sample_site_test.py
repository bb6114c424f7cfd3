"""Today's programs go on from what `conclave setup` of a release has written: the CA's folder, bundles and settings."""
import json
import pathlib
import shutil
import subprocess

from release_list import repeat_for_later_releases
from rig import BIN, Rig
from sample_site import ADDRESSES, AUTHORITY, Site


class SiteOfRelease05(Rig):
    release = "0.5"

    def setUp(self) -> None:
        super().setUp()
        try:
            self.site = self.enterContext(Site(BIN))
        except PermissionError as error:
            self.skipTest(str(error))
        archive = pathlib.Path(__file__).resolve().parent / self.release / "site.tar.gz"
        subprocess.run(["tar", "--extract", "--file", archive], cwd=self.site.folder, check=True)

    def files_in(self, name: str) -> dict[str, bytes]:
        folder = self.site.folder / name
        return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}

    def expect_working_site(self, members: str = "abd") -> None:
        line = "conclave endpoint health --cluster || true"
        self.until("healthy members", lambda: self.site.administer(line).count("is healthy") == len(members))
        listed = json.loads(self.site.administer("conclave member list -w json"))["members"]
        self.assertEqual({each["name"]: each["clientURLs"] for each in listed},
                         {name: [f"https://{ADDRESSES[name]}:2379"] for name in members})
        # The command finds /etc/conclave/connection.conf by itself, and the units load /etc/default/conclave.
        for settings in "", "set -a; . /etc/default/conclave;":
            self.assertEqual(self.site.run("app", f"{settings} conclave lock deploy -- conclave get deploy/version"), "deploy/version\n7\n")
        self.assertIn("permission denied", self.site.run("app", "conclave lock other -- /bin/true", 1))
        self.assertIn("app", self.site.run("a", ". /etc/conclave/admin.env; conclave user list").split())

    def test_the_machines_run_with_the_settings_that_they_have(self) -> None:
        self.site.start(*"abd")
        self.expect_working_site()

    def test_the_bundles_install_on_new_machines(self) -> None:
        for machine in "a", "b", "d", "app":
            (self.site.folder / machine).rename(self.site.folder / f"former-{machine}")
        for name in "abd":
            self.site.install(name)
            (self.site.folder / f"former-{name}/data").rename(self.site.folder / name / "data")
            self.site.start(name)
        self.assertIn("accepts app", self.site.install("app"))
        self.site.install("a", "root")
        self.expect_working_site()
        for machine in "a", "b", "d", "app":
            now = self.files_in(f"{machine}/etc")
            former = self.files_in(f"former-{machine}/etc")
            former.pop("conclave/last-restore", None)  # It is from no bundle.
            for name, recorded in former.items():
                with self.subTest(machine=machine, file=name):
                    # Under `existing`, the fresh members of a changed cluster could never start.
                    expected = recorded.replace(b"CLUSTER_STATE=existing", b"CLUSTER_STATE=auto")
                    self.assertLessEqual(set(expected.splitlines()), set(now[name].splitlines()))

    def test_the_authority_renews_the_certificates_of_its_members_and_clients(self) -> None:
        self.site.start(*"abd")
        before = self.files_in(AUTHORITY)
        self.site.run("workstation", "conclave setup cluster; conclave setup client app; conclave setup admin")
        after = self.files_in(AUTHORITY)
        self.assertEqual({name for name in before if name.endswith(".bundle") and after[name] != before[name]},
                         {f"{name}.bundle" for name in ("a", "b", "d", "app", "root")})
        for name in "ca.pem", "ca.key":
            self.assertEqual(after[name], before[name])
        # The site works while some machines have the release's certificates, and others today's.
        former = self.files_in("app/etc")
        for machines in ("a", "app"), ("b", "d"):
            for machine in machines:
                self.assertRegex(self.site.install(machine), r"write /etc/conclave/(member|client)\.pem")
            self.expect_working_site()
        now = self.files_in("app/etc")
        self.assertEqual({name for name in former if now[name] != former[name]}, {"conclave/client.key", "conclave/client.pem"})

    def test_the_authority_remembers_its_cluster(self) -> None:
        self.site.start(*"abd")
        first = " ".join(f"{name}={ADDRESSES[name]}" for name in "abc")
        self.assertIn("other members", self.site.run("workstation", f"conclave setup cluster {first}", 1))
        # With a CA that `setup` has not made, this would need --enable-auth.
        self.site.administer("conclave auth disable; conclave setup client web --for services")
        self.assertIn("accepts web", self.site.install("web"))
        # A member was replaced, so a fresh one must ask the others before it founds a cluster.
        self.site.run("workstation", "conclave setup cluster")
        self.site.install("empty", "d")
        self.assertIn(b"CONCLAVE_INITIAL_CLUSTER_STATE=auto", self.files_in("empty/etc")["default/conclaved"])
        self.site.run("workstation", f"conclave setup member e={ADDRESSES['e']}")
        self.site.install("e")
        self.site.start("e")
        self.expect_working_site("abde")


class SiteOfRelease06(SiteOfRelease05):
    release = "0.6"

    def expect_working_site(self, members: str = "abd") -> None:
        super().expect_working_site(members)
        for name in members:
            self.expect_stolen_key_refused_by(name)

    def expect_stolen_key_refused_by(self, member: str) -> None:
        line = f". /etc/conclave/admin.env; conclave --endpoints https://{ADDRESSES[member]}:2379 user list"
        self.assertIn("app", self.site.run("a", line).split())
        self.site.run("stolen", f"{line} --command-timeout 2s", 122)
        self.assertIn('showed a certificate for "root", which is revoked', (self.site.folder / "log").read_text(errors="replace"))

    def test_fences_stay_above_those_from_before_the_restore(self) -> None:
        self.site.start(*"abd")
        fence = self.site.run("app", "conclave lock deploy -- /usr/bin/printenv CONCLAVE_FENCE").split()[-1]
        self.assertGreater(int(fence), 10**12)

    def test_a_member_under_auto_recovers_from_the_loss_of_its_disk(self) -> None:
        self.assertIn(b"CONCLAVE_INITIAL_CLUSTER_STATE=auto", self.files_in("d/etc")["default/conclaved"])
        shutil.rmtree(self.site.folder / "d/data")
        self.site.start(*"abd")
        self.expect_working_site()


class SiteOfRelease07(SiteOfRelease06):
    release = "0.7"

    def test_halted_members_serve_nobody_until_a_history_is_chosen(self) -> None:
        def at(member: str) -> str:
            return f"conclave --endpoints https://{ADDRESSES[member]}:2379"

        for name in "abd":
            self.site.run(name, "/bin/rm -r data; /bin/mv halted data")
        # These two are a majority with one history, so only their stored marks keep them from serving.
        self.site.start(*"bd")
        for name in "bd":
            self.until(f"the halt of {name}", lambda name=name: "two histories" in self.site.administer(f"{at(name)} endpoint status -w json || true"))
            self.site.administer(f"{at(name)} get deploy/owner --consistency s --command-timeout 2s", 122)
        self.site.stop(*"bd")
        self.site.run("a", "echo CONCLAVE_FORCE_NEW_CLUSTER=true >> /etc/default/conclaved")
        self.site.start("a")
        self.assertEqual(self.site.administer(f"{at('a')} get deploy/owner").split()[-1], "first")
        self.site.run("app", "conclave lock deploy -- conclave put deploy/owner third")
        self.expect_stolen_key_refused_by("a")


class SiteOfRelease08(SiteOfRelease07):
    release = "0.8"

    def test_members_that_were_given_up_stay_stopped(self) -> None:
        def expect_exit_of(member: str) -> None:
            self.site.start(member)
            self.until(f"the exit of {member}", lambda: self.site.members[member].poll() is not None)
            self.assertIn("removed", self.files_in(f"{member}/data"))

        for name in "abd":
            self.site.run(name, "/bin/rm -r data; /bin/mv forced data")
        # Nobody else runs, so only its stored mark can stop b. d learns from the survivor's stored list.
        expect_exit_of("b")
        self.site.start("a")
        self.assertEqual(self.site.run("app", "conclave lock deploy -- conclave get deploy/owner").split()[-1], "survivor")
        expect_exit_of("d")


class SiteOfRelease09(SiteOfRelease08):
    release = "0.9"

    def test_a_client_keeps_its_namespace_and_goes_on_learning_the_members(self) -> None:
        self.site.start(*"abd")
        self.site.run("workstation", "conclave setup client staging")
        line = "conclave lock deploy -- conclave get deploy/version"
        self.assertEqual(self.site.run("staging", line).split()[-1], "staged")
        shutil.rmtree(self.site.folder / "staging")
        self.site.install("staging")
        self.assertEqual(self.site.run("staging", line).split()[-1], "staged")
        self.assertIn(b"CONCLAVE_AUTO_SYNC_INTERVAL=30s", self.files_in("staging/etc")["default/conclave"])

    def test_the_lineage_of_a_forced_member_gives_up_a_member_that_it_never_knew(self) -> None:
        self.site.start(*"abd")
        self.site.run("workstation", f"conclave setup member e={ADDRESSES['e']}")
        self.site.install("e")
        self.site.start("e")
        self.expect_working_site("abde")
        self.site.stop(*"abde")
        self.site.run("a", "/bin/rm -r data; /bin/mv forced data")
        self.site.start(*"ae")
        self.until("the exit of e", lambda: self.site.members["e"].poll() is not None)
        self.assertIn("removed", self.files_in("e/data"))


class SiteOfRelease010(SiteOfRelease09):
    release = "0.10"


class SiteOfRelease011(SiteOfRelease010):
    release = "0.11"

    def test_a_client_keeps_its_bare_namespace(self) -> None:
        self.site.start(*"abd")
        self.site.run("workstation", "conclave setup client bare")
        line = "conclave lock deploy -- conclave get deploy/version"
        self.assertEqual(self.site.run("bare", line).split()[-1], "bare")
        shutil.rmtree(self.site.folder / "bare")
        self.site.install("bare")
        self.assertEqual(self.site.run("bare", line).split()[-1], "bare")

    def test_the_first_leader_raises_the_revision_of_restored_members(self) -> None:
        def fence() -> int:
            return int(self.site.run("app", "conclave lock deploy -- /usr/bin/printenv CONCLAVE_FENCE").split()[-1])

        self.site.start(*"abd")
        # These fences were issued after the backup.
        issued = [fence() for _ in range(5)]
        self.site.stop(*"abd")
        for name in "abd":
            self.site.run(name, "/bin/rm -r data; /bin/mv undated data")
        self.site.start(*"abd")
        self.assertGreater(fence(), max(issued))
        self.expect_working_site()

    def test_members_that_have_all_lost_their_disks_begin_with_authentication_on(self) -> None:
        for name in "abd":
            shutil.rmtree(self.site.folder / name)
            self.site.install(name)
        self.site.start(*"abd")
        self.assertIn("Status: true", self.site.administer("conclave auth status"))


repeat_for_later_releases(SiteOfRelease011)
