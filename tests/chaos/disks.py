"""A real file system that can be frozen, so that whoever writes to it hangs in the kernel."""
import contextlib
import fcntl
import os
import pathlib
import socket
import subprocess
import threading

from .host import mount

THAWER = "CHAOS_THAWER_FD"
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878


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
