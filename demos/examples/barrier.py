"""Waits until three of these programs have arrived; then all three exit. Later arrivals form the next group.

Each round of the loop reads, and then takes one conditional step, so it is safe to begin again after any failure.
If a participant's session ends before it has seen that it may pass, it joins the next group.
"""

import contextlib
import uuid

import conclave


def pass_barrier(prefix: str, size: int) -> None:
    mine = prefix + uuid.uuid4().hex
    with conclave.connect() as c:  # Our key ends with this connection, so a dead waiter does not count.
        while True:
            with contextlib.suppress(conclave.Unavailable, conclave.UnknownOutcome):
                keys = c.read_prefix(prefix)
                waiting = [entry for entry in keys.values() if entry.value == b"waiting"]
                group = sorted(waiting, key=lambda entry: entry.created)[:size]
                if mine not in keys:
                    c.commit({mine: "waiting"}, if_revision={mine: 0}, attach=[mine])
                elif keys[mine].value == b"passed":
                    return
                elif len(group) == size:
                    # The oldest waiters pass together, unless one has gone or passed meanwhile.
                    seen = {entry.key: entry.revision for entry in group}
                    c.commit(dict.fromkeys(seen, "passed"), if_revision=seen, keep_attached=seen)
                else:
                    c.wait_for_change(keys)  # It uses a watch, and misses no change since the read.


if __name__ == "__main__":
    pass_barrier("barrier/", 3)
    print("passed")
