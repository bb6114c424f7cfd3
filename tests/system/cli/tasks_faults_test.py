"""A batch with checkpoints, while workers are killed and paused and members restart. CONCLAVE_SEED repeats the choice of faults."""
import collections
import json
import os
import random
import signal
import time

from rig import PEERS
from tasks_test import TasksRig

TASKS = 200
STEPS = 4
LIMIT = 4
# Each line of the notes is written after the store has answered.
SCRIPT = f"""
step=$(conclave checkpoint get) || exit
echo "$CONCLAVE_TASK_ID $CONCLAVE_FENCE began ${{step:=0}}" >> notes
while [ $step -lt {STEPS} ]; do
  sleep 0.2
  step=$((step + 1))
  conclave checkpoint put $step || exit
  echo "$CONCLAVE_TASK_ID $CONCLAVE_FENCE saved $step" >> notes
done
"""


class OnConclaved(TasksRig):
    def test_every_task_finishes_once_and_none_falls_behind_its_checkpoint(self) -> None:
        seed = int(os.environ.get("CONCLAVE_SEED", random.randrange(1 << 32)))
        print("seed", seed)
        chance = random.Random(seed)
        members = list(self.start_store(self.program, 3).values())
        ids = [f"task-{number}" for number in range(TASKS)]
        self.run_conclave("tasks", "add", "q", *ids)
        flags = ("--limit", LIMIT, "--ttl", 3, "--retries", 20, "--retry-pause", "100ms")
        kinds = [(), (), (), ("-j", 4), ("-j", 4, "--keep-errors")]
        workers = [self.work(SCRIPT, *flags, *kind) for kind in kinds]
        waiting = self.conclave("tasks", "wait", "q", "--timeout", "20m")
        faults: list[str] = []
        while waiting.poll() is None:
            time.sleep(chance.uniform(0.5, 2))
            faults.append(("kill", "pause", "member", "kill", "stop", "member", "pause", "cluster")[len(faults) % 8])
            index = chance.randrange(len(workers))
            if faults[-1] == "pause":
                workers[index].send_signal(signal.SIGSTOP)
                time.sleep(chance.uniform(1, 6))
                workers[index].send_signal(signal.SIGCONT)
            elif faults[-1] in ("kill", "stop"):
                self.assertIsNone(workers[index].poll(), self.recent())
                workers[index].send_signal(signal.SIGKILL if faults[-1] == "kill" else signal.SIGTERM)
                workers[index].wait()
                workers[index] = self.work(SCRIPT, *flags, *kinds[index])
            else:
                for each in range(3) if faults[-1] == "cluster" else [index % 3]:
                    members[each] = self.restart(members[each])
        self.assertEqual(waiting.returncode, 0, self.recent())
        self.assertEqual([worker.poll() for worker in workers], [None] * len(workers), self.recent())

        attempts = collections.defaultdict(list)
        for task, fence, event, step in map(str.split, self.notes()):
            attempts[task].append((int(fence), event, int(step)))
        self.assertCountEqual(attempts, ids)
        resumed = 0
        for task, events in attempts.items():
            self.assertEqual(events, sorted(events), f"attempts of {task} overlap")
            steps = [step for _, _, step in events]
            self.assertEqual((steps, steps[-1]), (sorted(steps), STEPS), f"{task} fell behind")
            resumed += any(event == "began" and step > 0 for _, event, step in events)
        print(len(faults), "faults;", resumed, "tasks went on from a checkpoint")
        self.assertGreater(resumed, 0)

        # Each finish leaves a key that names its fence, and a second finish would raise that key's version or add another.
        self.until("a store", lambda: self.conclave("get", "x").wait() == 0)
        done = json.loads(self.output("get", "--prefix", "+tasks/q/done/", "-w", "json"))["kvs"]
        self.assertEqual([kv["version"] for kv in done], [1] * TASKS)
        self.assertEqual((self.queue()["tasks"], self.queue()["finished"]), ([], TASKS))


class OnEtcd(OnConclaved):
    program = PEERS / "etcd"
