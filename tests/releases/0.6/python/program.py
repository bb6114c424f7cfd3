"""A program that was written against the Python package of release 0.6. It does not change: see ../../README.md."""
import asyncio
import logging
import threading

import conclave


class SessionWatcher(logging.Handler):
    opened = threading.Event()

    def emit(self, record):
        if getattr(record, "conclave_kind", None) == "session_opened" and record.conclave_lease:
            self.opened.set()


def use_counters(c):
    with c.lock("deploy", timeout=60):
        pass
    for counters in c.counters(), asyncio.run(c.counters_async()):
        assert isinstance(counters, conclave.Counters)
        assert counters.acquisitions == 1 and counters.lost_sessions == 0 and counters.calls > 0
        assert counters.time_holding > 0 and counters.time_waiting > 0


def use_retries(c):
    with c.register("web", "127.0.0.1:81", id="one", drain=0), c.register("web", "127.0.0.1:82", id="two", drain=0):
        web = c.service("web")
        assert {web.pick(tried=["one"]).id for _ in range(20)} == {"two"}
        assert asyncio.run(web.pick_async(tried="two")).id == "one"
        assert web.pick(tried=["one", "two"]).id in ("one", "two")


logging.getLogger("conclave").addHandler(SessionWatcher())
logging.getLogger("conclave").setLevel(logging.INFO)
with conclave.connect(ttl=60) as connection:
    use_counters(connection)
    use_retries(connection)
    assert SessionWatcher.opened.wait(60)
print("all is well")
