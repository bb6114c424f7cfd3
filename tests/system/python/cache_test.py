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
from unittest import mock

from python_rig import PythonRig, conclave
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


class Freshness(Caching):
    """A read has the process's own writes, and after a fork those of others."""

    def setUp(self) -> None:
        super().setUp()
        # A read that waits in vain now fails the test, and a slow machine does not.
        self.enterContext(mock.patch.object(conclave._cache, "_CATCH_UP_MAX_S", 3600))
        self.catch_up(self.keys)

    def read(self) -> conclave.View:
        pool = ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(self.cache.view).result(60)

    def test_each_kind_of_write_is_read_back(self) -> None:
        with mock.patch.dict(os.environ, UNRELATED="1"):
            other = self.connect(command_timeout=30)
        for value in (b"%d" % number for number in range(20)):
            for writer in self.c, other:
                writer.put("config/n", value)
                self.assertEqual(self.cache.view()["config/n"], value)
                writer.delete("config/n")
                self.assertNotIn("config/n", self.cache.view())
            for turn in self.c.lock("l"), self.c.semaphore("s", 1):
                held = turn.acquire()
                held.put("config/n", value)
                self.assertEqual(self.cache.view()["config/n"], value)
                held.delete("config/n")
                self.assertNotIn("config/n", self.cache.view())
                held.commit_and_release({"other": value, "config/none": None, "config/n": value})
                self.assertEqual(next(iter(self.cache)).view["config/n"], value)
                turn.acquire().commit_and_release({"other": value, "config/n": None})
                self.assertNotIn("config/n", self.cache.view())

    def test_threads_and_tasks_read_their_own_writes(self) -> None:
        async def task(key: str) -> None:
            for value in (b"%d" % number for number in range(20)):
                await self.c.put_async(key, value)
                self.assertEqual((await self.cache.view_async())[key], value)

        async def tasks(thread: int) -> None:
            await asyncio.gather(*(task(f"config/{thread}/{number}") for number in range(4)))
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda thread: asyncio.run(tasks(thread)), range(4)))

    def test_a_write_that_changes_none_of_the_keys_makes_no_read_wait(self) -> None:
        self.c.put("config", "1")
        self.connect(namespace="/elsewhere/").put("config/a", "2")
        self.c.delete("config/none")
        self.c.lock("l").acquire().commit_and_release({"other": "1", "config/none": None})
        self.assertEqual(self.read(), self.keys)
        self.cache = self.c.cache("config/a").__enter__()
        self.c.put("config/ab", "1")
        self.assertEqual(self.read(), {"config/a": b"1"})

    def test_reads_share_one_wait_for_a_write_that_does_not_arrive(self) -> None:
        arrives = threading.Event()
        self.addCleanup(arrives.set)
        updated = conclave._cache._updated
        self.enterContext(mock.patch.object(conclave._cache, "_updated", lambda *given: arrives.wait() and updated(*given)))
        self.c.put("config/a", "2")
        with mock.patch.object(conclave._cache, "_CATCH_UP_MAX_S", 0.1):
            self.assertEqual(self.read(), self.keys)
        self.assertEqual(self.read(), self.keys)
        arrives.set()
        self.c.put("config/a", "3")
        self.assertEqual(self.read()["config/a"], b"3")

    def test_a_forked_process_begins_with_the_present_keys_even_if_they_are_slow_to_load(self) -> None:
        self.succeed(self.start(sys.executable, "-c", textwrap.dedent("""
            import conclave, os, subprocess, sys, time
            cache = conclave.connect(command_timeout=600).cache("config/a").__enter__()
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            subprocess.run(["conclave", "put", "config/a", "2"], check=True)
            after = conclave.View._after
            conclave.View._after = lambda *given: time.sleep(5) or after(*given)
            conclave._cache._CATCH_UP_MAX_S = 4
            view = cache.view()
            assert view["config/a"] == b"2" and view.current
            """)))


class FreshnessOnEtcd(Freshness):
    store_program = PEERS / "etcd"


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

    def test_a_forked_process_waits_once_in_an_outage_and_then_follows(self) -> None:
        program = self.start(sys.executable, "-c", textwrap.dedent(f"""
            import conclave, os, processes, signal, sys
            c = conclave.connect(command_timeout=600)
            cache = c.cache("config/a").__enter__()
            processes.pause({self.store.pid})
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            cache.view()
            conclave._cache._CATCH_UP_MAX_S = 3600
            view = cache.view()
            os.kill({self.store.pid}, signal.SIGCONT)
            assert view["config/a"] == b"1" and not view.current
            c.put("config/a", "2")
            assert cache.view()["config/a"] == b"2" and cache.view().current
            """))
        self.succeed(program)

    def test_a_fork_does_not_wait_in_an_outage_that_its_parent_has_noticed(self) -> None:
        program = self.start(sys.executable, "-c", textwrap.dedent(f"""
            import conclave, os, processes, signal, sys, time
            conclave._cache._CATCH_UP_MAX_S = conclave._cache._OUTAGE_MEMORY_S = 3600
            cache = conclave.connect(command_timeout=600).cache("config/a").__enter__()
            processes.pause({self.store.pid})
            while cache.view().current:
                time.sleep(0.1)
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            view = cache.view()
            os.kill({self.store.pid}, signal.SIGCONT)
            assert view["config/a"] == b"1" and not view.current
            """))
        self.succeed(program)

    def test_an_outage_that_only_a_grandparent_has_noticed_is_not_trusted(self) -> None:
        program = self.start(sys.executable, "-c", textwrap.dedent(f"""
            import conclave, os, processes, signal, sys, time
            conclave._cache._CATCH_UP_MAX_S = conclave._cache._OUTAGE_MEMORY_S = 3600
            c = conclave.connect(command_timeout=600)
            cache = c.cache("config/a").__enter__()
            processes.pause({self.store.pid})
            while cache.view().current:
                time.sleep(0.1)
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            os.kill({self.store.pid}, signal.SIGCONT)
            c.put("config/a", "2")
            if os.fork():
                sys.exit(os.wait()[1] != 0)
            assert cache.view()["config/a"] == b"2"
            """))
        self.succeed(program)

    def test_a_burst_of_reads_that_do_not_wait_gets_no_key_again(self) -> None:
        request = {"op": "cache", "name": "n", "key": "config/", "prefix": True}
        request["seen"] = self.c._link.call(request).answer["version"]
        self.assertEqual([self.c._link.call(request).answer["changes"] for _ in range(200)], [{}] * 200)

    def test_a_dropped_cache_leaves_no_thread(self) -> None:
        self.cache.view()
        del self.cache
        self.until("its end", lambda: all(thread.name != "conclave-cache" for thread in threading.enumerate()))
