"""Builds the Containerfile with buildah, from the programs of the build folder. Nothing is pulled."""
import dataclasses
import json
import pathlib
import re
import shutil

from ...chaos.__main__ import TREE
from .support import BASE, BUILD, ROOT, expect, output_of, say

PROGRAMS = "conclave", "conclaved"


@dataclasses.dataclass(frozen=True)
class Image:
    root: pathlib.Path
    entry_point: list[str]
    arguments: list[str]
    variables: dict[str, str]
    directory: str
    user: int
    group: int


def buildah(*words: object) -> str:
    return output_of("env", "BUILDAH_RUNTIME=runc", f"TMPDIR={ROOT}", "buildah", "--root", ROOT / "storage", "--runroot", ROOT / "runroot",
                     "--storage-driver", "overlay", *words).strip()


def make_base() -> None:
    """A minimal Debian takes the place of debian:12-slim. It also gets the libraries that a release's programs have built in."""
    container = buildah("from", "scratch")
    root = pathlib.Path(buildah("mount", container))
    output_of("cp", "-a", f"{BASE}/.", root)
    shutil.rmtree(root / "var/cache/apt")
    for library in set(re.findall(r"=> (/\S+)", output_of("ldd", *(BUILD / "bin" / name for name in PROGRAMS)))):
        if not (place := root / "usr/lib" / pathlib.Path(library).name).exists() and not (root / library[1:]).exists():
            shutil.copy(library, place)
    buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", container)
    buildah("commit", "--quiet", "--rm", container, "debian:12-slim")


def build_image() -> Image:
    say("buildah builds the image, and runs it")
    make_base()
    context = ROOT / "context"
    (context / "licenses").mkdir(parents=True)
    for source in TREE / "LICENSE", *(BUILD / "bin" / name for name in PROGRAMS):
        shutil.copy(source, context)
    buildah("build", "--quiet", "--pull-never", "--file", TREE / "Containerfile", "--build-arg", "PROGRAMS=prebuilt", "--tag", "conclave", context)
    container = buildah("from", "--pull-never", "conclave")
    expect(buildah("run", container, "--", "conclaved", "--version") == output_of(BUILD / "bin/conclaved", "--version").strip(),
           "the image has another server")
    config = json.loads(buildah("inspect", "--type", "image", "conclave"))["OCIv1"]["config"]
    expect(re.fullmatch(r"[1-9]\d*:\d+", config["User"]), f"runAsNonRoot would refuse the user {config['User']}")
    user, group = map(int, config["User"].split(":"))
    return Image(pathlib.Path(buildah("mount", container)), config["Entrypoint"], config.get("Cmd", []),
                 dict(one.split("=", 1) for one in config["Env"]), config.get("WorkingDir") or "/", user, group)
