"""`conclave pipe` keeps what tools/bridges/pipe/README.md says."""
import base64
import json
import os
import signal
import subprocess
import sys
import time

from python_rig import BIN, PythonRig


class Protocol(PythonRig):
    def setUp(self) -> None:
        super().setUp()
        self.pipe = self.open()

    def open(self, *flags: str) -> subprocess.Popen:
        pipe = self.enterContext(subprocess.Popen([BIN / "conclave", "pipe", *flags], stdin=subprocess.PIPE,
                                                  stdout=subprocess.PIPE, stderr=self.log))
        self.assertEqual(json.loads(pipe.stdout.readline())["protocol"], 1)
        return pipe

    def write(self, line: bytes) -> None:
        self.pipe.stdin.write(line + b"\n")
        self.pipe.stdin.flush()

    def read(self) -> dict:
        while (message := json.loads(self.pipe.stdout.readline())).get("event") == "tick":
            pass
        return message

    def ask(self, **request) -> dict:
        self.write(json.dumps(request).encode())
        return self.read()

    def test_copies_do_not_pile_up_behind_a_reader_that_pauses(self) -> None:
        self.pipe = self.open("--ttl", "2s")
        connection = self.connect()
        changes = 30
        with connection.election("e").campaign("me") as term:
            self.write(b'{"id":1,"op":"copy_leader","name":"e","as":"e"}\n{"id":2,"op":"leader_view","name":"e"}')
            for number in range(changes):
                term.publish(f"{number:06}" * 50_000)
                # A tick comes every 0.2 s. If it comes later, this test only proves less.
                time.sleep(0.2)
            last = base64.b64encode(f"{changes - 1:06}".encode() * 50_000).decode()
            copies = 1
            while (message := self.read()).get("event") != "copy" or message["fields"].get("state") != last:
                copies += message.get("event") == "copy"
        self.assertLess(copies, changes // 2)

    def test_a_bad_line_gets_one_error_and_disturbs_no_hold(self) -> None:
        self.assertIn("fence", self.ask(id=1, op="lock", name="a"))
        nested = b"[" * 200_000 + b"]" * 200_000
        without_id = [b"", b"{", b"[]", b"7", b"\xff\xfe", b'{"op":"get"}', b'{"id":-1}', b'{"id":1.5}', b'{"id":"2"}',
                      b'{"id":18446744073709551615}', b'{"id":2,"op":"release","of":1}\0x', b'{"id":2,"op":"\\ud800"}', nested,
                      b'{"id":1,"op":"lock","name":"b"}', b" " * (9 << 20) + b'{"id":2,"op":"release","of":1}']
        with_id = [b'"op":7', b'"op":"fly"', b'"op":"lock"', b'"op":"lock","name":""', b'"op":"lock","name":"a\\r"',
                   b'"op":"lock","name":"b","timout_ms":1', b'"op":"lock","name":"b","timeout_ms":-1',
                   b'"op":"lock","name":"b","shared":1', b'"op":"lock","name":"b","heartbeat_ms":0', b'"op":"release"',
                   b'"op":"release","of":1,"outcome":"done"', b'"op":"get_checkpoint"', b'"op":"get_checkpoint","while":1',
                   b'"op":"semaphore","name":"s","limit":1,"run":""', b'"op":"put_checkpoint","while":1',
                   b'"op":"release","of":1,"x":1', b'"op":"put","key":"k","value":"!"', b'"op":"get","key":' + nested,
                   b'"op":"semaphore","name":"s","limit":0', b'"op":"semaphore","name":"s","limit":1,"weight":0',
                   b'"op":"release","of":1,"reason":"x"', b'"op":"take"', b'"op":"take","name":"q","retries":-1',
                   b'"op":"add_tasks","name":"q","ids":["a"]', b'"op":"add_tasks","name":"q","ids":["a"],"payloads":["!"]',
                   b'"op":"add_tasks","name":"q","ids":[""],"payloads":[""]',
                   b'"op":"read"', b'"op":"commit","changes":[7]', b'"op":"commit","changes":[{"key":"aw=="}]',
                   b'"op":"commit","conditions":[{"key":"aw==","revision":1,"value":""}]', b'"op":"commit","changes":' + nested,
                   b'"op":"commit","changes":[{"key":"aw==","delete":true,"attach":true}]', b'"op":"await_change","prefix":""',
                   b'"op":"await_change","prefix":"","revision":9223372036854775807', b'"op":"copy_leader","name":"e"',
                   b'"op":"copy_service","service":"web","as":"a","records":{"1":"x"}', b'"op":"close_service"',
                   b'"op":"register","service":"web","address":"nowhere"', b'"op":"pick","service":"web","tags":' + nested,
                   b'"op":"register","service":"web","address":"a:1","status":"fine"', b'"op":"pick","service":"a\\n"']
        for expected_id, lines in ((None, without_id), (2, [b'{"id":2,%s}' % fields for fields in with_id])):
            for line in lines:
                self.write(line)
                answer = self.read()
                self.assertEqual((answer["id"], answer["error"]["code"]), (expected_id, "invalid_argument"), line[:80])
        self.assertEqual(self.ask(**{"id": 2, "op": "put", "key": "k", "value": "", "while": 1}), {"id": 2})
        self.assertEqual(self.ask(id=3, op="release", of=1), {"id": 3})
        self.assertEqual(self.ask(id=3, op="release", of=1)["error"]["code"], "not_held")

    def test_holds_outlast_signals_and_a_reader_that_does_not_read(self) -> None:
        self.pipe = self.open("--ttl", "4")
        self.ask(id=1, op="lock", name="a", timeout_ms=2**63 - 1)
        value = base64.b64encode(os.urandom(500_000)).decode()
        self.ask(id=2, op="put", key="big", value=value)
        for number in range(10, 15):
            self.write(b'{"id":%d,"op":"get","key":"big"}' % number)
        for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            self.pipe.send_signal(each)
        time.sleep(6)  # Only a lease that is renewed outlasts this.
        self.assertEqual([self.read()["value"] for _ in range(5)], [value] * 5)
        self.assertEqual(self.ask(id=3, op="release", of=1), {"id": 3})

    def test_the_end_of_the_input_answers_every_request_and_releases_everything(self) -> None:
        self.pipe = self.open("--ttl", "1h")
        self.ask(id=1, op="lock", name="a")
        self.ask(id=2, op="semaphore", name="s", limit=1)
        self.ask(id=3, op="register", service="web", address="a:1")
        self.write(b'{"id":4,"op":"lock","name":"a"}\n{"id":5,"op":"leader","name":"e","seen":"none"}\n'
                   b'{"id":6,"op":"put","key":"k","value":"dg==","while":1}')
        self.pipe.stdin.close()
        answers = {each["id"]: each.get("error", {}).get("code") for each in map(json.loads, self.pipe.stdout) if "id" in each}
        self.assertEqual(answers, {4: "cancelled", 5: "cancelled", 6: None})
        self.assertEqual(self.pipe.wait(), 0)
        self.assertFalse(self.leased_keys())

    def test_the_parents_death_releases_although_another_process_keeps_the_input_open(self) -> None:
        reading, writing = os.pipe()
        self.addCleanup(os.close, writing)
        parent = self.enterContext(subprocess.Popen(
            [sys.executable, "-c", "import subprocess; subprocess.run(['conclave', 'pipe', '--ttl', '1h'])"], stdin=reading,
            stdout=self.log))
        self.addCleanup(parent.kill)
        os.close(reading)
        os.write(writing, b'{"id":1,"op":"lock","name":"a"}\n')
        self.until("the lock", lambda: self.queue("a"))
        parent.kill()
        self.until("the release", lambda: not self.queue("a"))

    def test_a_task_is_a_hold(self) -> None:
        self.assertEqual(self.ask(id=1, op="add_tasks", name="q", ids=["a"], payloads=["eA=="]), {"id": 1, "outcomes": ["added"]})
        for ending, attempt, checkpoint in (({}, 1, None), ({"outcome": "failed", "reason": "no"}, 1, "MQ=="),
                                            ({"outcome": "finished"}, 2, "MQ==")):
            task = self.ask(id=2, op="take", name="q", retries=1, retry_pause_ms=1)
            self.assertEqual([task[field] for field in ("task", "payload", "attempt", "last_attempt", "checkpoint")],
                             ["a", "eA==", attempt, attempt == 2, checkpoint])
            self.assertEqual(self.ask(**{"id": 3, "op": "put_checkpoint", "value": "MQ==", "while": 2}), {"id": 3})
            self.assertEqual(self.ask(id=3, op="release", of=2, **ending), {"id": 3})
        self.assertEqual(self.ask(id=2, op="take", name="q", until_empty=True)["error"]["code"], "not_found")
        self.assertEqual(self.ask(id=2, op="take", name="q", timeout_ms=0)["error"]["code"], "timed_out")
        # This key has a lease of a day, and belongs to no client.
        self.assertEqual(self.ask(id=2, op="delete", key="+tasks/q/state/timer")["deleted"], True)

    def test_announced_tells_whether_any_process_has_the_instance(self) -> None:
        question = {"id": 1, "op": "announced", "service": "web", "instance": "rack/7"}
        with self.connect().register("web", "10.0.0.7:80", id="rack/7", status="down"):
            self.assertEqual(self.ask(**question), {"id": 1, "announced": True})
        self.assertEqual(self.ask(**question), {"id": 1, "announced": False})

    def test_a_write_names_its_changes_on_request(self) -> None:
        self.assertEqual(self.ask(id=1, op="report_changes"), {"id": 1})
        put = self.ask(id=2, op="put", key="a", value="")
        self.assertEqual(put["changed"], ["a"])
        self.assertEqual(self.ask(id=3, op="delete", key="b"), {"id": 3, "deleted": False, "changed": [], "revision": put["revision"]})
        fence = self.ask(id=4, op="lock", name="l")["fence"]
        self.assertEqual(self.ask(id=5, op="commit_and_release", of=4, put={"c": ""}, delete=["b", "a"]),
                         {"id": 5, "changed": ["c", "a"], "revision": fence + 1})

    def test_events_come_only_after_the_request_for_them(self) -> None:
        self.assertIn("fence", self.ask(id=1, op="lock", name="a"))
        self.pipe = self.open()
        self.assertEqual(self.ask(id=1, op="log"), {"id": 1})
        self.write(b'{"id":2,"op":"lock","name":"b"}')
        events = {}
        while "id" not in (message := self.read()):
            self.assertEqual(message["event"], "log")
            events[message["kind"]] = message
        self.assertIn(self.endpoints, events["connected"]["endpoint"])
        self.assertEqual([key.partition("+")[0] for key in self.queue("b")], [f"b/{events['session_opened']['lease']}"])

    def test_events_are_dropped_and_counted_while_the_reader_is_behind(self) -> None:
        self.ask(id=1, op="put", key="big", value=base64.b64encode(os.urandom(900_000)).decode())
        self.ask(id=2, op="log")
        self.write(b'{"id":3,"op":"get","key":"big"}')
        # The child has begun to write the long answer, and keeps the rest of it.
        while not self.pipe.stdout.peek().startswith(b'{"id":3'):
            self.pipe.stdout.readline()
        # The first lock opens a session, which is an event.
        self.write(b'{"id":4,"op":"lock","name":"a"}')
        self.until("the lock", lambda: self.queue("a"))
        while (message := self.read()).get("id") != 4:
            self.assertNotEqual(message.get("event"), "log")
        # A registration opens a session of its own.
        self.write(b'{"id":5,"op":"register","service":"web","address":"a:1"}')
        while (message := self.read()).get("event") != "log":
            self.assertNotEqual(message.get("id"), 5)
        self.assertGreater(message["dropped"], 0)

    def test_a_request_is_not_taken_for_the_password(self) -> None:
        self.assertEqual(self.conclave("pipe", "--user", "app").wait(), 123)
        self.assertIn("--user needs --password", self.recent())
