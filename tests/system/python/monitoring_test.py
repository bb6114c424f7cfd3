"""The client's events reach Python's `logging`, and its counters reach the connection."""
import asyncio
import logging
import re
import threading
import time
import unittest

from python_rig import PYTHON, PythonRig, conclave
from rig import get


class Recorder(logging.Handler):
    """Keeps all records of the logger `conclave` during a test."""

    def __init__(self, test: unittest.TestCase) -> None:
        super().__init__()
        self.records = []
        self.emit = self.records.append
        logger = logging.getLogger("conclave")
        logger.addHandler(self)
        test.addCleanup(logger.removeHandler, self)
        logger.setLevel(logging.DEBUG)
        test.addCleanup(logger.setLevel, logging.NOTSET)

    def of(self, kind: str) -> list[logging.LogRecord]:
        return [each for each in self.records if getattr(each, "conclave_kind", None) == kind]


class Monitoring(PythonRig):
    def test_the_log_and_the_counters_tell_of_an_outage(self) -> None:
        recorder = Recorder(self)
        c = self.connect(ttl=4)
        lock = c.lock("a").acquire()
        # Only a request that is under way can be retried, so the holder's watch has to be open.
        port = int(self.endpoints.rpartition(":")[2])
        self.until("a watch", lambda: re.search(r"^etcd_debugging_mvcc_watcher_total [1-9]", get(port, "/metrics")[1], re.M))
        self.store.kill()
        self.store.wait()
        self.assertTrue(lock.lost.wait(60))
        self.assertRaises(conclave.Unavailable, c.get, "k")
        self.until("the session's loss", lambda: recorder.of("session_lost"))
        self.restart_store()
        c.lock("b", timeout=60).acquire().release()
        self.until("the second session", lambda: len(recorder.of("session_opened")) >= 2)

        for kind, level in {"connected": "INFO", "disconnected": "WARNING", "retry": "INFO", "session_opened": "INFO",
                            "session_in_jeopardy": "WARNING", "session_lost": "WARNING"}.items():
            self.assertEqual({each.levelname for each in recorder.of(kind)}, {level}, kind)
        self.assertGreaterEqual(len(recorder.of("connected")), 2)
        self.assertIn(self.endpoints, recorder.of("disconnected")[0].conclave_endpoint)
        self.assertIn(recorder.of("session_lost")[0].conclave_lease, [each.conclave_lease for each in recorder.of("session_opened")])
        counters = c.counters()
        for name in ("failed_calls", "retries", "reconnections", "lost_sessions"):
            self.assertGreater(getattr(counters, name), 0, name)

    def test_the_counters_follow_calls_waits_and_holds(self) -> None:
        c = self.connect()
        self.assertEqual(c.counters(), conclave.Counters(0, 0, 0, 0, 0, 0, 0, 0))
        began = time.monotonic()
        with c.lock("a"):
            self.assertRaises(conclave.Timeout, c.lock("a", timeout=1).acquire)
        self.until("the hold's time", lambda: c.counters().time_holding > 0)
        counters = asyncio.run(c.counters_async())
        self.assertEqual(counters.acquisitions, 1)
        self.assertGreaterEqual(counters.calls, 2)
        self.assertTrue(0.9 <= counters.time_holding <= time.monotonic() - began, counters)
        self.assertTrue(0 < counters.time_waiting <= time.monotonic() - began, counters)


class StandIn(PythonRig):
    """A script takes the place of `conclave`. It sends as many events as the key of a `get` says, and knows no other operation."""

    def setUp(self) -> None:
        super().setUp()
        self.script = self.folder / "conclave"
        self.script.write_text(f"""#!{PYTHON} -u
import json, sys
print('{{"event":"hello","protocol":1,"release":"0.11.0","ttl_ms":600000}}')
for request in map(json.loads, sys.stdin):
    answer = {{"error": {{"code": "invalid_argument", "message": "no such operation"}}}}
    if request["op"] == "get":
        for _ in range(int(request["key"])):
            print('{{"event":"log","kind":"disconnected","message":"an event"}}')
        print('{{"event":"warning","message":"a warning"}}')
        answer = {{"value": None}}
    print(json.dumps({{"id": request["id"], **answer}}))
""")
        self.script.chmod(0o755)

    def test_events_are_printed_only_if_logging_is_configured(self) -> None:
        for setup, printed in (("", "a warning\n"), ("logging.basicConfig(format='%(message)s')", "an event\na warning\n")):
            text = (f"import conclave, logging, sys, threading\nsys.stderr = sys.stdout\n{setup}\n"
                    "with conclave.connect(program='./conclave') as c: c.get('1')\n"
                    "for each in threading.enumerate(): each.name == 'conclave-log' and each.join()")
            self.succeed(self.start(PYTHON, "-c", text, output="said"))
            self.assertEqual(sorted((self.folder / "said").read_text().splitlines()), sorted(printed.splitlines()))

    def test_events_do_not_pile_up_behind_a_handler_that_blocks(self) -> None:
        recorder, goes_on = Recorder(self), threading.Event()
        self.addCleanup(goes_on.set)
        recorder.emit = lambda record: (goes_on.wait(120), recorder.records.append(record))
        c = self.connect(program=self.script)
        c.get("5000")
        goes_on.set()
        self.until("the log's end", lambda: recorder.records and all(each.name != "conclave-log" for each in threading.enumerate()))
        # At most one event was in the handler when the warning came.
        self.assertIn("a warning", [each.getMessage() for each in recorder.records[:2]])
        kept = len(recorder.of("disconnected"))
        self.assertLess(kept, 1100)
        c.get("1")
        self.until("the next event", lambda: len(recorder.of("disconnected")) > kept)
        # If the log's thread starts late, it makes room for one event in the middle, which reports the losses up to then.
        messages = " ".join(each.getMessage() for each in recorder.of("disconnected"))
        self.assertEqual(sum(map(int, re.findall(r"\((\d+) earlier events were dropped", messages))), 5000 - kept)

    def test_the_exit_waits_for_warnings_but_not_for_events(self) -> None:
        self.succeed(self.start(PYTHON, "-c", """if True:
            import conclave, logging, threading
            handler = logging.Handler()
            handler.emit = lambda record: (threading.main_thread().join(), print(record.getMessage()))
            logging.getLogger("conclave").addHandler(handler)
            with conclave.connect(program="./conclave") as c:
                c.get("500")""", output="said"))
        said = (self.folder / "said").read_text().splitlines()
        self.assertIn("a warning", said)
        # Each of at most two threads had taken one event before the main thread ended.
        self.assertLessEqual(said.count("an event"), 2)

    def test_counters_name_a_wrong_setting(self) -> None:
        self.assertRaisesRegex(conclave.InvalidArgument, "ttl", self.connect(ttl=0).counters)
