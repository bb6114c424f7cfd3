"""A cache equals the store, also after outages, and a change costs the same whatever the number of keys."""
import asyncio
import base64
import os
import pickle
import signal
import sys
import textwrap
import threading
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

from python_rig import BIN, PythonRig, conclave
from rig import PEERS


class Caching(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c = self.connect(command_timeout=2)
        self.keys = {"config/a": b"1", "config/b": b"", "config/ü": b"\xff"}
        for key, value in {**self.keys, "other": b"0"}.items():
            self.c.put(key, value)
        self.cache = self.c.cache("config/", prefix=True)

    def catch_up(self, keys: dict[str, bytes]) -> None:
        self.until("a current copy", lambda: (view := self.cache.view()) == keys and view.current)

    def stop_store(self) -> None:
        self.store.kill()
        self.store.wait()


class Cache(Caching):
    def test_updates_name_the_changes_and_views_stay(self) -> None:
        updates = iter(self.cache)
        first, changes = next(updates)
        self.assertEqual((list(first), changes, first.current), (sorted(self.keys), self.keys, True))
        self.c.put("config/a", "2")
        self.assertEqual(next(updates).changes, {"config/a": b"2"})
        self.c.delete("config/b")
        self.until("the deletion", lambda: len(self.cache.view()) == 2)
        self.assertEqual(next(updates).changes, {"config/b": None})
        self.assertEqual(first, self.keys)
        self.assertEqual(pickle.loads(pickle.dumps(first)), self.keys)
        with ThreadPoolExecutor() as pool:
            rest = pool.submit(list, updates)
            self.cache.close()
            self.assertEqual(rest.result(60), [])
        self.assertRaises(conclave.Closed, self.cache.view)

    def test_one_key_in_asyncio(self) -> None:
        async def follow() -> list[bytes | None]:
            values = []
            async with self.c.cache("config/") as cache:
                async for view, _ in cache:
                    values.append(view.get("config/"))
                    if view:
                        self.assertEqual(await cache.view_async(), {"config/": b"x"})
                        return values
                    await self.c.put_async("config/", "x")
        self.assertEqual(asyncio.run(follow()), [None, b"x"])
        self.assertRaises(conclave.InvalidArgument, self.c.cache, "")

    def test_threads_share_a_cache_and_never_go_back(self) -> None:
        def read() -> list[int]:
            seen = [0]
            while seen[-1] < 50:
                seen.append(int(self.cache.view()["config/a"]))
            return seen
        with ThreadPoolExecutor() as pool:
            readers = [pool.submit(read) for _ in range(4)]
            for number in range(2, 51):
                self.c.put("config/a", str(number))
        for reader in readers:
            self.assertEqual(reader.result(), sorted(reader.result()))

    def test_a_key_need_not_be_text(self) -> None:
        self.do("put", os.fsdecode(b"config/\xff"), "odd")
        self.catch_up({**self.keys, "config/\udcff": b"odd"})

    def test_the_last_view_outlasts_an_outage_and_the_child(self) -> None:
        self.catch_up(self.keys)
        self.stop_store()
        self.until("a stale view", lambda: not self.cache.view().current)
        os.kill(*self.children(), signal.SIGKILL)
        self.assertEqual((view := self.cache.view(), view.current), (self.keys, False))
        self.assertRaises(conclave.Unavailable, self.c.cache("other").__enter__)
        self.restart_store()
        self.do("del", "config/a")
        del self.keys["config/a"]
        self.catch_up(self.keys)

    def test_after_a_compaction(self) -> None:
        self.catch_up(self.keys)
        self.stop_store()
        # On another port, the store changes while the cache cannot reach it.
        endpoint = f"127.0.0.1:{self.port()}"
        hidden = self.start(*(str(word).replace(self.endpoints, endpoint) for word in self.store.args))
        self.until("the store", lambda: self.conclave("get", "x", "--endpoints", endpoint).wait() == 0)
        with conclave.connect(endpoint) as other:
            other.delete("config/a")
            other.put("config/c", "3")
            other.put("other", "1")
            self.do("compaction", other.cache("other").view().revision, "--endpoints", endpoint)
        hidden.kill()
        hidden.wait()
        self.restart_store()
        self.catch_up({"config/b": b"", "config/c": b"3", "config/ü": b"\xff"})


class CacheOnEtcd(Cache):
    store_program = PEERS / "etcd"


class Restore(Caching):
    def test_after_a_restore(self) -> None:
        self.do("snapshot", "save", "backup.db")
        self.c.put("config/a", "2")
        self.catch_up({**self.keys, "config/a": b"2"})
        updates = iter(self.cache)
        next(updates)
        self.stop_store()
        flags = dict(zip(self.store.args[1::2], self.store.args[2::2]))
        (self.folder / flags["--data-dir"]).rename(self.folder / "former")
        names = "--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"
        self.do("snapshot", "restore", "backup.db", *(f"{name}={flags[name]}" for name in names))
        self.restart_store()
        self.catch_up(self.keys)
        self.assertEqual(next(updates).changes, {"config/a": b"1"})


class Cost(Caching):
    def test_the_child_sends_only_what_has_changed(self) -> None:
        request = {"op": "cache", "name": "n", "key": "config/", "prefix": True}
        first = self.c._link.call(request).answer
        self.c.delete("config/a")
        second = self.c._link.call({**request, "seen": first["version"], "wait": True}).answer
        self.assertEqual((first["complete"], len(first["changes"])), (True, 3))
        self.assertEqual((second["complete"], second["changes"]), (False, {"Y29uZmlnL2E=": None}))

    def test_a_change_takes_hardly_more_calls_and_memory_with_ten_times_the_keys(self) -> None:
        def answer(numbers: range, value: str) -> dict:
            changes = {base64.b64encode(b"%d" % number).decode(): value for number in numbers}
            return {"complete": False, "changes": changes, "revision": 1, "current": True, "version": 1}

        def cost(keys: int) -> tuple[int, int]:
            views, calls = [conclave.View()._after(answer(range(keys), ""))], [0]
            tracemalloc.start()
            sys.setprofile(lambda *_: calls.append(calls.pop() + 1))
            for number in range(100):
                views.append(views[-1]._after(answer(range(number, number + 1), "eA==")))
                self.assertEqual(views[-1].changes_since(views[-2]), {str(number): b"x"})
            sys.setprofile(None)
            size = tracemalloc.get_traced_memory()[1]
            tracemalloc.stop()
            return calls[0], size
        for small, large in zip(cost(10_000), cost(100_000)):
            self.assertLess(large, small * 1.5)

    def test_a_read_sends_nothing_to_the_child(self) -> None:
        first = self.cache.view()
        child = self.c._link.child()
        before = child.ticket().id
        for _ in range(1000):
            self.assertEqual(self.cache.view(), first)
        self.assertLess(child.ticket().id - before, 10)

    def test_a_forked_process_reads_at_once_and_then_follows(self) -> None:
        program = self.start(sys.executable, "-c", textwrap.dedent(f"""
            import conclave, os, signal, sys
            c = conclave.connect(command_timeout=600)
            cache = c.cache("config/a").__enter__()
            os.kill({self.store.pid}, signal.SIGSTOP)
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            view = cache.view()
            os.kill({self.store.pid}, signal.SIGCONT)
            assert view["config/a"] == b"1" and not view.current
            c.put("config/a", "2")
            assert next(view for view, _ in cache if view["config/a"] == b"2").current
            """))
        self.succeed(program)

    def test_a_burst_of_an_earlier_package_gets_no_key_again(self) -> None:
        request = {"op": "cache", "name": "n", "key": "config/", "prefix": True}
        request["seen"] = self.c._link.call(request).answer["version"]
        self.assertEqual([self.c._link.call(request).answer["changes"] for _ in range(200)], [{}] * 200)

    def test_a_program_that_cannot_wait_for_an_outage_is_polled(self) -> None:
        script = self.folder / "old"
        script.write_text(f"#!/bin/sh\nsed -u s/while_/unknown_/ | {BIN}/conclave \"$@\"\n")
        script.chmod(0o755)
        self.cache = self.connect(program=script).cache("config/", prefix=True)
        self.catch_up(self.keys)
        self.c.put("config/a", "2")
        self.catch_up({**self.keys, "config/a": b"2"})

    def test_a_dropped_cache_leaves_no_thread(self) -> None:
        self.cache.view()
        del self.cache
        self.until("its end", lambda: all(thread.name != "conclave-cache" for thread in threading.enumerate()))

    def test_an_old_program_is_named(self) -> None:
        script = self.folder / "old"
        script.write_text(f"#!/bin/sh\nsed -u 's/\"op\": \"cache\"/\"op\": \"unknown\"/' | {BIN}/conclave \"$@\"\n")
        script.chmod(0o755)
        with self.assertRaisesRegex(conclave.ProgramError, "release 0.7"):
            self.connect(program=script).cache("k").view()
