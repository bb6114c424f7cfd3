// Task queues.

import { actionButton } from "./actions.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";
import { call, messageOf } from "./live.js";
import { moreRows, ownPage } from "./locks.js";
import { alerts, badge, bar, card, listPage, stacked, table, time, who } from "./parts.js";
import { here, state } from "./state.js";
import { capital, counted, number } from "./text.js";

// The polled page has only the first tasks, with truncated reasons. More tasks, and the chosen task's full error, are
// fetched separately whenever the queue changes.
/** @type {{of?: string, name?: string, id?: string, reason?: string, output?: string, queue?: Queue, trouble?: string}} */
let details = {};

/** @param {Queue} live */
function detailsOf(live) {
  const { name, chosen: id, limit } = state.route;
  const of = JSON.stringify([live, id, limit]);
  if (live.name !== name || !(id || limit)) return {};
  if (details.of === of) return details;
  const earlier = details.name !== name ? {} : details.id === id ? details : { queue: details.queue };
  const own = (details = { ...earlier, of, name, id, trouble: "" });
  call(`task?${new URLSearchParams({ name, id, limit })}`).then((answer) => Object.assign(own, answer), (error) => {
    own.trouble = capital(messageOf(error));
    // Make the first redraw after 2 s retry the request.
    setTimeout(() => (own.of = ""), 2000);
  }).then(state.redraw);
  return own;
}

/** Returns no button for a task that has attempts left. @param {Queue} queue @param {Task} task */
const retryButton = ({ name, may }, { id, seen }) => seen && actionButton(may, {
  action: { kind: "retry_task", name, target: id, seen },
  verb: "Retry", title: `Retry the task ${id}?`, done: `Retrying ${id}`,
  text: "The task starts next. It keeps its checkpoint, and gets all its attempts anew.",
});

/** Shows the chosen task's failure, if the task is in this queue. @param {Queue} queue @param {typeof details} fetched */
function failureCard(queue, { reason, output }) {
  const task = queue.name === state.route.name &&
    [...queue.failed_tasks, ...queue.retrying_tasks.filter((one) => one.attempts > 0)]
      .find(({ id }) => id === state.route.chosen);
  if (!task) return null;
  return card(h("span.chosen", null, `Why ${task.id} has failed`),
    [h("a", { href: here({ chosen: "" }) }, "Close"), retryButton(queue, task)],
    h("pre.block", { "aria-label": "Reason" }, h("samp.wrapped", null, reason || task.reason)),
    output ? h("pre.value.tail", { key: task.id, tabindex: 0, "aria-label": "Output" }, h("samp", null, output))
      : reason && h("p.more", null, "No output is stored. conclave tasks work --keep-errors stores the end of standard error."));
}

/** @param {Task} task @param {Child} mark @param {Child} reason @param {Child} [button] */
const taskRow = (task, mark, reason, button) => [mark, task.id, who(task), time(task.since_ms), task.attempts, button, reason];

/** @param {Queue} queue */
function queueCard(queue) {
  const { name, waiting, running, retrying, failed, failed_earlier, finished, workers, limit } = queue;
  const failedNow = failed - (failed_earlier ?? 0);
  const whole = finished === null || failed_earlier === null ? 0 : waiting + running + failedNow + finished;
  /** @param {Task} task */
  const errorLink = (task) =>
    h("a", { href: here({ name, chosen: task.id, filter: "" }), title: "Show the error" }, task.reason || "No reason");
  const rows = [
    ...queue.failed_tasks.map((task) => taskRow(task, badge("failed"), errorLink(task), retryButton(queue, task))),
    ...queue.running_tasks.map((task) => taskRow(task, badge(task.abandoned ? "died" : "running"), task.reason)),
    ...queue.retrying_tasks.map((task) => taskRow(task,
      stacked(badge("waiting", "Waits for a retry"), task.due_ms > 0 && ["due ", time(task.due_ms)]),
      task.attempts > 0 ? errorLink(task) : task.reason)),
  ];
  return card([ownPage(queue), queue.paused && badge("paused")],
    h("span.faint", null, counted(workers, "worker"), limit > 0 && `, limit ${number(limit)}`),
    h(".block", null,
      whole > 0 && bar([["done", finished ?? 0], ["failed", failedNow], ["running", running], ["retrying", retrying]], whole),
      h("span", null, `${number(waiting)} waiting, ${number(running)} running, ${number(failed)} failed; `,
        finished === null ? "it is unknown how many have finished in this batch" : `${number(finished)} finished in this batch`,
        Boolean(failed_earlier) && `; ${number(failed - failedNow)} had failed before it began`)),
    alerts(queue.findings),
    table(["State", "Task", "Worker", "Began", "Attempt", "", "Last failure"], rows),
    moreRows(queue, rows.length, running + retrying + failed));
}

/** @param {List<Queue>} page */
export function queues(page) {
  return listPage(page, {
    noun: "queue", about: "Tasks that wait for a worker, run, or have failed.",
    hint: "A queue is shown once it has had a task or a worker. This adds two tasks:",
    command: "tasks add videos intro.mov outro.mov",
  }, (items) => items.map((live) => {
    const fetched = detailsOf(live);
    const queue = { ...live, ...fetched.queue };
    return [fetched.trouble && h("p.alert.warn", null, icon("info"), h("span", null, fetched.trouble)),
      failureCard(queue, fetched), queueCard(queue)];
  }));
}
