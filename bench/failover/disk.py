"""The disk that has the files of all machines."""
import os
import pathlib
import statistics
import subprocess
import tempfile
import time

PAGE_BYTES, SYNCS = 8192, 500


def mount_of(folder: pathlib.Path) -> tuple[str, str]:
    """The device and the file system."""
    said = subprocess.check_output(["findmnt", "--noheadings", "--raw", "--nofsroot", "--output", "SOURCE,FSTYPE", "--target", folder], text=True)
    device, file_system = said.splitlines()[-1].split()
    return device, file_system


def is_in_memory(folder: pathlib.Path) -> bool:
    return mount_of(folder)[1] in ("tmpfs", "ramfs")


def measure_syncs_ms(folder: pathlib.Path) -> list[float]:
    """Each time is that of a commit in PostgreSQL's log: a page of an existing file is overwritten and synced."""
    times_ms = []
    with tempfile.TemporaryFile(dir=folder, buffering=0) as file:
        for _ in range(SYNCS):
            file.write(bytes(PAGE_BYTES))
        os.fsync(file.fileno())
        for number in range(SYNCS):
            page, began = os.urandom(PAGE_BYTES), time.perf_counter()
            os.pwrite(file.fileno(), page, number * PAGE_BYTES)
            os.fdatasync(file.fileno())
            times_ms.append(1000 * (time.perf_counter() - began))
    return times_ms


def describe(folder: pathlib.Path) -> str:
    device, file_system = mount_of(folder)
    cuts = statistics.quantiles(measure_syncs_ms(folder), n=100)
    return (f"All data is on {device} ({file_system}). Writing {PAGE_BYTES // 1024} KiB with fdatasync takes {cuts[49]:.2f} ms there "
            f"(the median of {SYNCS}; 99% take less than {cuts[98]:.2f} ms).")
