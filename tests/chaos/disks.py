"""Disks that hang or are slow. Whoever uses one waits in the kernel, as with a real disk."""
import contextlib
import ctypes
import fcntl
import os
import pathlib
import select
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator

from .host import LIBC, mount

THAWER = "CHAOS_THAWER_FD"
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
# From <linux/fanotify.h>
FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_ACCESS_PERM, FAN_EVENT_ON_CHILD, FAN_ALLOW = 1, 4, 1, 0x20000, 0x8000000, 1
FAN_EVENT, FAN_RESPONSE = struct.Struct("IBBHQii"), struct.Struct("iI")


def mount_ext4(image: pathlib.Path, folder: pathlib.Path, size: str) -> None:
    subprocess.run(["mkfs.ext4", "-q", image, size], stdout=subprocess.DEVNULL, check=True)
    mount("-o", "loop", image, folder)


def thaw(descriptor: int) -> None:
    with contextlib.suppress(OSError):
        fcntl.ioctl(descriptor, FITHAW)
    os.close(descriptor)


def start_thawer() -> int:
    """Not even SIGKILL ends a run while its disk is frozen. So each freeze is ended by a process outside, which outlasts Ctrl-C."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    if os.fork() == 0:
        os.setsid()
        ours.close()
        timers = []
        while (request := socket.recv_fds(theirs, 64, 1))[0]:
            timers.append(threading.Timer(float(request[0]), thaw, request[1]))
            timers[-1].start()
        for timer in timers:
            timer.join()
        os._exit(0)
    theirs.close()
    return ours.detach()


def freeze(folder: pathlib.Path, duration_s: float) -> None:
    """Returns at once."""
    descriptor = os.open(folder, os.O_RDONLY)
    with socket.socket(fileno=os.dup(int(os.environ[THAWER]))) as thawer:
        fcntl.ioctl(descriptor, FIFREEZE)
        socket.send_fds(thawer, [str(duration_s).encode()], [descriptor])
    os.close(descriptor)


@contextlib.contextmanager
def slow_reads(folder: pathlib.Path, pids: list[int], delay_s: float) -> Iterator[None]:
    """Delays each read of these processes in the folder's files. Under strace, the hooks would take the processes for frozen."""
    group = LIBC.fanotify_init(FAN_CLOEXEC | FAN_CLASS_CONTENT, os.O_RDONLY | os.O_CLOEXEC)
    if group < 0 or LIBC.fanotify_mark(group, FAN_MARK_ADD, ctypes.c_uint64(FAN_ACCESS_PERM | FAN_EVENT_ON_CHILD), -1, bytes(folder)) != 0:
        raise OSError(ctypes.get_errno(), "a slow replay needs a kernel with CONFIG_FANOTIFY_ACCESS_PERMISSIONS")
    is_over = threading.Event()

    def allow_reads() -> None:
        while not is_over.is_set():
            if select.select([group], [], [], 0.1)[0]:
                *_, descriptor, pid = FAN_EVENT.unpack(os.read(group, FAN_EVENT.size))
                time.sleep(delay_s * (pid in pids))
                os.write(group, FAN_RESPONSE.pack(descriptor, FAN_ALLOW))
                os.close(descriptor)

    thread = threading.Thread(target=allow_reads, daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
        # The kernel then allows the reads that are still waiting.
        os.close(group)
