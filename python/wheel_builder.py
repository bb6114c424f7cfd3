"""Builds the package: for pip (PEP 517 and 660), and with the programs for `make wheel`.

It needs only the standard library, so that `pip install` works on a machine without a package
index.

    python3 wheel_builder.py OUTPUT_FOLDER FOLDER_WITH_PROGRAMS PLATFORM_TAG
"""

import base64
import hashlib
import os
import re
import sys
import tarfile
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
RELEASE = re.findall(r'__version__ = "(.+)"', (HERE / "conclave/__init__.py").read_text())[0]
# An unrelated project has the same name and the version 1.0.0. The epoch "1!" ranks this package
# above that project, so that an upgrade keeps this package. A requirement such as `conclave<1`
# refuses every version with an epoch, so the variable leaves the epoch out.
VERSION = RELEASE if os.environ.get("CONCLAVE_WHEEL_EPOCH") == "0" else f"1!{RELEASE}"
NAME = f"conclave-{VERSION}"
INFO = f"{NAME}.dist-info"
METADATA = f"""\
Metadata-Version: 2.1
Name: conclave
Version: {VERSION}
Summary: Locks, elections, semaphores and service discovery, on Conclave or etcd
License: Apache-2.0
Requires-Python: >=3.15
Classifier: Framework :: AsyncIO
Classifier: Framework :: Pytest
Classifier: Operating System :: POSIX :: Linux
Classifier: Typing :: Typed
"""
PROGRAMS = ("conclave", "conclaved")


def sources() -> dict[str, bytes]:
    paths = [*sorted(HERE.glob("conclave/*.py")), HERE / "conclave/py.typed"]
    return {str(path.relative_to(HERE)): path.read_bytes() for path in paths}


def write_wheel(folder: str, files: dict[str, bytes], platform: str = "any") -> str:
    is_pure = platform == "any"
    entry_points = "[pytest11]\nconclave = conclave.pytest_plugin\n"
    if not is_pure:
        entry_points += "[console_scripts]\n"
        entry_points += "".join(f"{name} = conclave._programs:{name}\n" for name in PROGRAMS)
    files = {
        **files,
        f"{INFO}/METADATA": METADATA.encode(),
        f"{INFO}/entry_points.txt": entry_points.encode(),
        f"{INFO}/WHEEL": (
            f"Wheel-Version: 1.0\nGenerator: conclave\nRoot-Is-Purelib: {str(is_pure).lower()}\n"
            f"Tag: py3-none-{platform}\n"
        ).encode(),
    }
    for licence in (HERE.parent / "LICENSE", HERE / "LICENSE"):
        if licence.exists():
            files[f"{INFO}/LICENSE"] = licence.read_bytes()
    record = ""
    for path, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
        record += f"{path},sha256={digest},{len(data)}\n"
    files[f"{INFO}/RECORD"] = f"{record}{INFO}/RECORD,,\n".encode()

    name = f"{NAME}-py3-none-{platform}.whl"
    with zipfile.ZipFile(Path(folder, name), "w") as wheel:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (0o100755 if path.startswith("conclave/bin/") else 0o100644) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return name


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    return write_wheel(wheel_directory, sources())


def build_editable(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    return write_wheel(wheel_directory, {"conclave.pth": f"{HERE}\n".encode()})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    metadata = Path(sdist_directory, "PKG-INFO")
    metadata.write_text(METADATA)
    with tarfile.open(Path(sdist_directory, f"{NAME}.tar.gz"), "w:gz") as archive:
        for path in ("pyproject.toml", "wheel_builder.py", *sources()):
            archive.add(HERE / path, f"{NAME}/{path}")
        for extra in (metadata, HERE.parent / "LICENSE"):
            if extra.exists():
                archive.add(extra, f"{NAME}/{extra.name}")
    metadata.unlink()
    return f"{NAME}.tar.gz"


def build_with_programs(output: str, programs: Path, platform: str) -> Path:
    files = sources()
    files.update({f"conclave/bin/{name}": (programs / name).read_bytes() for name in PROGRAMS})
    # `conclave elect --database` looks for them beside the program.
    for hook in sorted(HERE.parent.glob("hooks/*/*")):
        files[f"conclave/bin/{hook.relative_to(HERE.parent)}"] = hook.read_bytes()
    # Those of the libraries that are linked into the programs.
    for licence in sorted(programs.glob("licenses/*")):
        files[f"{INFO}/licenses/{licence.name}"] = licence.read_bytes()
    return Path(output, write_wheel(output, files, platform))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    print(build_with_programs(sys.argv[1], Path(sys.argv[2]), sys.argv[3]))
