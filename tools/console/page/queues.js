// Task queues.

import { h } from "./dom.js";
import { ownPage } from "./locks.js";
import { alerts, badge, bar, card, listPage, table, time, who } from "./parts.js";
import { counted, number } from "./text.js";

/** @param {Task} task @param {Child} state */
const taskRow = (task, state) => [state, task.id, who(task), time(task.since_ms), task.attempts, task.reason];

/** @param {Queue} queue */
function queueCard(queue) {
  const { waiting, running, failed, workers, limit } = queue;
  const rows = [
    ...queue.failed_tasks.map((task) => taskRow(task, badge("failed"))),
    ...queue.running_tasks.map((task) => taskRow(task, badge(task.abandoned ? "died" : "running"))),
  ];
  return card([ownPage(queue), queue.paused && badge("paused")],
    h("span.faint", null, counted(workers, "worker"), limit > 0 && `, limit ${number(limit)}`),
    h(".block", null,
      waiting + running + failed > 0 && bar([["failed", failed], ["running", running]], waiting + running + failed),
      h("span", null, `${number(waiting)} waiting, ${number(running)} running, ${number(failed)} failed`)),
    alerts(queue.findings),
    table(["State", "Task", "Worker", "Began", "Attempt", "Last failure"], rows),
    rows.length < running + failed && h("p.more", null, "conclave tasks list shows all tasks."));
}

/** @param {List<Queue>} page */
export function queues(page) {
  return listPage(page, {
    noun: "queue", about: "Tasks that wait for a worker, run, or have failed.",
    hint: "A queue is shown once it has had a task or a worker. This adds two tasks:",
    command: "conclave tasks add videos intro.mov outro.mov",
  }, (items) => items.map(queueCard));
}
