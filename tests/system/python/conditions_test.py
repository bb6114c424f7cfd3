"""Keys that expire, caches that catch up, and writes for instances that are still registered."""
import asyncio
import inspect
import json
import pickle
import unittest.mock

from python_rig import PythonRig, conclave
from rig import PEERS


class Conditions(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.c = self.connect()

    def test_a_key_expires_without_its_writer_unless_it_is_written_again(self) -> None:
        with conclave.connect() as writer, writer.lock("a") as lock:
            writer.put("kept", "1", ttl=5)
            writer.put("kept", "2")
            writer.put("long", "3", ttl=600)
            lock.put("short", "4", ttl=5.5)
            for key, ttl in ("b", 0), ("b", -1), ("a/below-a-lock", 1):
                self.assertRaises(conclave.InvalidArgument, writer.put, key, "5", ttl=ttl)
        self.until("the expiry", lambda: self.c.get("short") is None)
        self.assertEqual((self.c.get("kept"), self.c.get("long")), (b"2", b"3"))
        self.c.delete("long")

    def test_keys_that_are_written_again_leave_few_leases(self) -> None:
        def leases() -> list[str]:
            return self.output("lease", "list").splitlines()[1:]

        for _ in range(20):
            self.c.put("cart", "1", ttl=86400)
        [lease] = leases()
        self.do("lease", "revoke", lease)
        self.assertRaises(conclave.Unavailable, self.c.put, "cart", "2", ttl=86400)
        self.c.put("cart", "2", ttl=86400)
        self.assertTrue(self.c.delete("cart"))

    def test_mocks_and_help_see_blocking_calls(self) -> None:
        self.assertIn("ttl", inspect.signature(self.c.put).parameters)
        for mock in unittest.mock.Mock(spec=conclave.Connection), unittest.mock.create_autospec(conclave.Connection, instance=True):
            mock.get.return_value = b"1"
            self.assertEqual(mock.get("a"), b"1")

    def test_a_cache_has_the_writes_of_others_after_sync(self) -> None:
        writer = self.connect(endpoints=self.endpoints.replace("127.0.0.1", "localhost"))  # The cache knows nothing of its writes.
        with self.c.cache("config/", prefix=True) as cache:
            for number in map(str, range(100)):
                writer.put("config/a", number)
                self.assertEqual(cache.sync(), {"config/a": number.encode()})
                writer.put("elsewhere", number)
                self.assertEqual(asyncio.run(cache.sync_async()), cache.view(wait=False))
            writer.delete("config/a")
            self.in_fork(lambda: (self.assertEqual(cache.sync(), {}), self.c.close()))
        self.assertRaises(conclave.Closed, cache.sync)

    def test_sync_fails_in_an_outage(self) -> None:
        with self.connect(command_timeout=5).cache("a") as cache:
            self.store.kill()
            self.store.wait()
            try:
                self.assertRaises(conclave.Unavailable, cache.sync)
            finally:
                self.restart_store()

    def test_a_guard_holds_for_one_stay_of_an_instance(self) -> None:
        def holds(guard) -> bool:
            return self.c.commit({"job": "w"}, if_revision=guard)

        workers = iter(self.c.service("workers", keep_missing=0).follow())
        with self.connect().register("workers", "w:1", drain=0) as worker:
            lost, guard = worker.lost, worker.guard
            [seen] = next(filter(None, workers))
            self.assertEqual(pickle.loads(pickle.dumps(seen)).guard, guard)
            worker.set_status("draining")
            worker.set_status("up")
            self.assertEqual((holds(guard), bool(lost)), (True, False))
            [key] = json.loads(self.output("get", *guard, "-w", "json"))["kvs"]
            self.do("lease", "revoke", f"{key['lease']:x}")
            self.assertTrue(lost.wait(60))
            self.until("the new registration", lambda: not worker.lost)
            self.assertEqual((holds(guard), holds(worker.guard)), (False, True))
            next(each for each in workers if each and each[0].guard == worker.guard)
            self.in_fork(lambda: self.assertTrue(worker.lost))
        self.assertEqual((holds(worker.guard), bool(worker.lost)), (False, False))
        self.assertRaises(conclave.InvalidArgument, holds, self.c.register("workers", "never:1").guard)

    def test_a_registration_is_lost_with_its_child(self) -> None:
        with self.c.register("workers", "w:1", drain=0) as worker:
            lost, guard = worker.lost, worker.guard
            self.c._link.child()._process.kill()
            self.assertTrue(lost.wait(60))
            self.until("the new registration", lambda: not worker.lost)
            self.assertEqual([self.c.commit({}, if_revision=each) for each in (guard, worker.guard)], [False, True])

    def test_a_shard_writes_only_while_it_is_held(self) -> None:
        for shards in self.c.shards("mail", "me", count=1, join_delay=0):
            if shards:
                shards[0].put("cursor", "7")
                self.c.delete(*shards[0].guard)
                self.assertRaises(conclave.Lost, shards[0].commit, {"cursor": "8"})
                break
        self.assertEqual(self.c.get("cursor"), b"7")


class ConditionsOnEtcd(Conditions):
    store_program = PEERS / "etcd"
