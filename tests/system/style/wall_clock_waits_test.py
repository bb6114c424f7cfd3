"""No library or program of ours calls a function whose time-out follows the wall clock."""
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

BUILD = pathlib.Path(os.environ["CONCLAVE_BIN"]).parent
PRODUCT = ["client", "common", "kvcore", "recipes", "tools"]
ON_WALL_CLOCK = {"pthread_cond_timedwait", "pthread_mutex_timedlock", "pthread_rwlock_timedrdlock",
                 "pthread_rwlock_timedwrlock", "pthread_timedjoin_np", "sem_timedwait", "cnd_timedwait", "mtx_timedlock"}
WAITS = """#include <condition_variable>
void wait(std::condition_variable& changed, std::unique_lock<std::mutex>& lock) {
  changed.wait_until(lock, std::chrono::system_clock::now() + std::chrono::seconds(1));
}
"""


def wall_clock_waits(compiled):
    listed = subprocess.run(["nm", "--undefined-only", "--just-symbols", compiled],
                            capture_output=True, text=True, check=True)
    return ON_WALL_CLOCK & set(listed.stdout.split())


class WallClockWaits(unittest.TestCase):
    def test_no_object_of_the_product_has_one(self):
        # The folder may also have objects that are left from an earlier version.
        outputs = [BUILD / each["output"] for each in json.loads((BUILD / "compile_commands.json").read_text())]
        objects = [path for path in outputs if path.relative_to(BUILD).parts[0] in PRODUCT and path.exists()]
        self.assertGreater(len(objects), 30)
        found = {str(path.relative_to(BUILD)): waits for path in objects if (waits := wall_clock_waits(path))}
        self.assertEqual(found, {}, "use common/base/os/condition_variable.h")

    def test_such_a_wait_is_found(self):
        with tempfile.NamedTemporaryFile(suffix=".o") as compiled:
            subprocess.run(["c++", "-c", "-x", "c++", "-", "-o", compiled.name], input=WAITS, text=True, check=True)
            self.assertEqual(wall_clock_waits(compiled.name), {"pthread_cond_timedwait"})
