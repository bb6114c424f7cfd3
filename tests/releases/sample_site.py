#!/usr/bin/env python3
"""The machines of a site that `conclave setup` has made. See README.md.

    tests/releases/sample_site.py PROGRAMS ARCHIVE      records the site that the programs in PROGRAMS make

A machine is a folder. Its commands run in that folder, under its name, and see its subfolder etc as /etc. All machines
share a network of their own. So the files name the usual paths and ports, and are valid wherever they are unpacked.
"""
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile

ADDRESSES = {name: f"10.0.0.{number}" for number, name in enumerate("abcde", 1)}
# The workstation's home is /etc, because that is the only folder that a machine has for itself.
AUTHORITY = "workstation/etc/conclave-ca"
# What the packages have left in /etc. A user namespace has only the user and the group 0.
INSTALLED = {"passwd": "conclave:x:0:0::/:/bin/false\n", "group": "conclave:x:0:\nconclave-clients:x:0:\n",
             "default/conclaved": "CONCLAVE_DATA_DIR=data\n"}
AWAIT_HEALTH = "until conclave endpoint health --cluster; do /bin/sleep 0.1; done"
LIBRARY_CACHE = pathlib.Path("/etc/ld.so.cache")


class Site(contextlib.ExitStack):
    def __init__(self, programs: pathlib.Path) -> None:
        super().__init__()
        self.programs = programs.resolve()
        self.members: dict[str, subprocess.Popen[bytes]] = {}
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.log = self.enter_context(open(self.folder / "log", "ab"))
        (self.folder / "tools").mkdir()
        (self.folder / "tools/chown").symlink_to("/bin/chown")  # for `setup restore`
        self.fixed_date = self.folder / "fixed_date.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", self.fixed_date, pathlib.Path(__file__).with_name("fixed_date.c")], check=True)
        addresses = "".join(f"ip address add {address} dev lo; " for address in ADDRESSES.values())
        self.network = self.enter_context(subprocess.Popen(
            ["unshare", "--map-root-user", "--net", "sh", "-ec", f"ip link set lo up; {addresses}echo ready; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        if not self.network.stdout or not self.network.stdout.readline():
            self.close()
            raise PermissionError("no user namespace can be made")

    def _words(self, machine: str, line: str) -> list[str]:
        etc = self.folder / machine / "etc"
        if not etc.exists():
            (etc / "default").mkdir(parents=True)
            for name, text in INSTALLED.items():
                (etc / name).write_text(text)
        if LIBRARY_CACHE.exists() and not (etc / LIBRARY_CACHE.name).exists():
            shutil.copy(LIBRARY_CACHE, etc)
        # The path has no systemctl, so `setup install` starts and stops nothing.
        return ["nsenter", f"--target={self.network.pid}", "--user", "--net", "--preserve-credentials", "unshare", "--mount", "--uts",
                "sh", "-ec", 'cd "$1"; hostname "$0"; mount --bind etc /etc; shift; exec env -i "$@"', machine, str(etc.parent),
                f"PATH={self.programs}:{self.folder}/tools", "HOME=/etc", f"LD_PRELOAD={self.fixed_date}",
                "ASAN_OPTIONS=verify_asan_link_order=0", "CONCLAVE_COMMAND_TIMEOUT=60s", "/bin/sh", "-ec", line]

    def run(self, machine: str, line: str, status: int = 0) -> str:
        done = subprocess.run(self._words(machine, line), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        if done.returncode != status:
            log = (self.folder / "log").read_text(errors="replace")[-3000:]
            raise AssertionError(f"on {machine}, {line} exits with status {done.returncode}:\n{done.stdout}\n{log}")
        return done.stdout

    def administer(self, line: str, status: int = 0) -> str:
        return self.run("workstation", f". ~/conclave-ca/admin.env; {line}", status)

    def install(self, machine: str, bundle: str = "") -> str:
        return self.run(machine, f"conclave setup install ../{AUTHORITY}/{bundle or machine}.bundle")

    def start(self, *names: str, flags: str = "") -> None:
        for name in names:
            words = self._words(name, f"set -a; . /etc/default/conclaved; exec conclaved {flags}")
            self.members[name] = self.enter_context(subprocess.Popen(words, stdout=self.log, stderr=self.log))
            self.callback(self.members[name].kill)

    def stop(self, *names: str) -> None:
        for name in names:
            self.members[name].terminate()
            self.members[name].wait()


def revoke_and_restore(site: Site) -> None:
    """The administrator's key on the machine `stolen` is revoked, and the cluster is restored. Then d is installed anew, under `auto`."""
    site.install("stolen", "root")
    site.administer("conclave snapshot save ../backup; conclave put deploy/version 8")
    site.run("workstation", "conclave setup revoke root; conclave setup admin")
    site.install("a", "root")
    site.stop(*"abd")
    restore_id = site.run("a", "conclave setup restore ../backup --dry-run").split()[-1]
    for name in "abd":
        site.run(name, f"conclave setup restore ../backup --id {restore_id}")
    site.start(*"abd")
    site.administer(AWAIT_HEALTH)
    site.run("workstation", "conclave setup revoke")
    site.stop("d")
    shutil.rmtree(site.folder / "d")
    site.install("d")
    site.start("d")
    site.administer(AWAIT_HEALTH)


def halt_copies(site: Site) -> None:
    """Gives each stopped member a second data directory, `halted`. There b's disk was reset, and a has another history than b and d."""
    def put(member: str, value: str) -> None:
        site.administer(f"conclave --endpoints https://{ADDRESSES[member]}:2379 put deploy/owner {value}")

    for name in "abd":
        site.run(name, "/bin/cp -a data intact")
    site.start(*"ab")
    for _ in range(20):
        put("a", "first")
    site.stop(*"ab")
    site.run("b", "/bin/rm -r data; /bin/cp -a intact data")
    site.start(*"bd")
    put("d", "second")
    site.start("a")
    for name in "abd":
        site.run(name, "until [ -s data/halted ]; do /bin/sleep 0.1; done")
    site.stop(*"abd")
    for name in "abd":
        site.run(name, "/bin/mv data halted; /bin/mv intact data")


def give_up_copies(site: Site) -> None:
    """Gives each stopped member a further data directory, `forced`. There a has gone on alone, and b knows that, but d does not."""
    for name in "abd":
        site.run(name, "/bin/cp -a data intact")
    site.start("a", flags="--force-new-cluster")
    site.administer(f"conclave --endpoints https://{ADDRESSES['a']}:2379 put deploy/owner survivor")
    site.start("b")
    site.members["b"].wait()
    site.stop("a")
    for name in "abd":
        site.run(name, "/bin/mv data forced; /bin/mv intact data")


def restore_copies(site: Site) -> None:
    """Gives each stopped member a further data directory, `undated`, whose revision the first Raft leader has yet to raise."""
    cluster = ",".join(f"{name}=https://{ADDRESSES[name]}:2380" for name in "abd")
    for name in "abd":
        site.run(name, f"conclave snapshot restore ../second-backup --data-dir undated --name {name} --initial-cluster {cluster} "
                       f"--initial-advertise-peer-urls https://{ADDRESSES[name]}:2380")


def record(site: Site, archive: pathlib.Path) -> None:
    """The steps of docs/production.md. The member d replaces c, and a takes the backups."""
    site.run("workstation", "conclave setup cluster " + " ".join(f"{name}={ADDRESSES[name]}" for name in "abc"))
    for name in "abc":
        site.install(name)
        site.start(name)
    site.run("workstation", "conclave setup client app --for 'lock deploy'")
    site.stop("c")
    site.run("workstation", f"conclave setup member d={ADDRESSES['d']} --replaces c")
    site.install("d")
    site.start("d")
    site.run("workstation", "conclave setup cluster; conclave setup client app; conclave setup admin")
    for machine in "a", "b", "d", "app":
        site.install(machine)
    site.install("a", "root")
    site.administer(f"conclave put deploy/version 7; {AWAIT_HEALTH}")
    machines = ["workstation", "a", "b", "d", "app"]
    if "revoke" in site.run("workstation", "conclave setup --help"):
        revoke_and_restore(site)
        machines.append("stolen")
    minor = int(site.run("workstation", "conclave version").split(".")[1])
    if minor >= 9:
        site.run("workstation", "conclave setup client staging --namespace /staging/ --for 'lock deploy'")
        site.install("staging")
        site.run("staging", "conclave put deploy/version staged")
        machines.append("staging")
    if minor >= 11:
        site.run("workstation", "CONCLAVE_BARE_NAMESPACE=true conclave setup client bare --namespace /bare --for 'lock deploy'")
        site.install("bare")
        site.run("bare", "conclave put deploy/version bare")
        machines.append("bare")
        site.administer("conclave snapshot save ../second-backup")
    site.stop(*"abd")
    if minor >= 11:
        restore_copies(site)
    if minor >= 7:
        halt_copies(site)
    if minor >= 8:
        give_up_copies(site)
    subprocess.run(["tar", "--create", "--gzip", "--owner=0", "--group=0", "--numeric-owner", f"--exclude={LIBRARY_CACHE.name}",
                    "--file", archive.resolve(), *machines], cwd=site.folder, check=True)


if __name__ == "__main__":
    with Site(pathlib.Path(sys.argv[1])) as new_site:
        record(new_site, pathlib.Path(sys.argv[2]))
