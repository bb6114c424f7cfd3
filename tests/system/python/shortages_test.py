"""A program that has no thread or descriptor left gets an error, leaks nothing, and works again afterwards."""
import asyncio
import os
import resource
import signal
from unittest import mock

from python_rig import PythonRig, conclave


def without_threads():
    return mock.patch("threading.Thread.start", side_effect=RuntimeError("can't start new thread"))


class Shortages(PythonRig):
    def test_a_connection_without_a_thread(self) -> None:
        c, descriptors = self.connect(), os.listdir("/proc/self/fd")
        with without_threads():
            self.assertRaisesRegex(conclave.Unavailable, "thread", c.lock("a").acquire)
        self.assertEqual((self.children(), os.listdir("/proc/self/fd")), ([], descriptors))
        c.lock("a").acquire().release()

    def test_a_connection_without_descriptors(self) -> None:
        limits, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE), os.listdir("/proc/self/fd")
        for limit in range(3, 1000):
            with conclave.connect() as c:
                resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limits[1]))
                try:
                    c._link.child()
                    break
                except conclave.Unavailable as error:
                    self.assertIn("Too many open files", str(error))
                finally:
                    resource.setrlimit(resource.RLIMIT_NOFILE, limits)
                self.assertEqual(os.listdir("/proc/self/fd"), descriptors)
        self.assertGreater(limit, 3)

    def test_a_child_without_descriptors(self) -> None:
        program = self.folder / "limited"
        program.write_text('#!/bin/sh\nulimit -n 8\nexec conclave "$@"\n')
        program.chmod(0o755)
        self.assertRaisesRegex(conclave.Unavailable, "file descriptors", self.connect(program=program).put, "k", "v")

    def test_a_cache_without_a_thread(self) -> None:
        c = self.connect()
        c.put("k", "v")
        cache = self.enterContext(c.cache("other"))
        second = c.cache("k")
        self.addCleanup(second.close)
        with without_threads():
            self.assertRaisesRegex(conclave.Unavailable, "thread", second.view)
            self.assertIsNone(cache.view().get("other"))
        self.assertEqual(second.view()["k"], b"v")

    def test_the_asynchronous_calls_need_no_thread(self) -> None:
        async def main(c: conclave.Connection) -> None:
            await c.put_async("k", "v")
            with without_threads():
                await c.set_endpoints_async(self.endpoints)
                await c.close_async()

        asyncio.run(main(self.connect()))
        self.assertEqual(self.children(), [])

    def test_an_instance_is_announced_again_once_there_are_threads(self) -> None:
        c = self.connect(ttl=3)
        with c.register("web", "127.0.0.1:8080", drain=0) as registration:
            [child] = self.children()
            with without_threads():
                os.kill(child, signal.SIGKILL)
                self.until("a failed attempt", lambda: "cannot start the thread" in (self.folder / "log").read_text())
            self.until("the instance", lambda: registration.state == "registered")
