import { timeline } from "./charts.js";
import { h } from "./dom.js";
import { ownPage } from "./locks.js";
import { alerts, badge, card, listPage, since, table, time, who } from "./parts.js";
import { link, state } from "./state.js";
import { counted, duration } from "./text.js";

/** @param {Run} run */
function runRow(run) {
  const took = run.duration_ms < 1000 ? `${run.duration_ms} ms` : duration(run.duration_ms);
  return [
    badge(run.state, run.state === "failed" ? `Failed with ${run.status}` : undefined),
    who(run),
    [run.label, run.left_out > 0 && h(".remark", null, `${counted(run.left_out, "period")} left out`)],
    time(run.since_ms),
    run.state === "running" ? since(run.since_ms) : run.state !== "died" && took,
    run.attempt,
  ];
}

/** @param {Job} job */
function jobCard(job) {
  const spans = job.runs.map((run) => ({
    from: run.since_ms, to: run.state === "running" ? 0 : run.since_ms + run.duration_ms, state: run.state,
    text: `Run ${run.number} on ${run.host}: ${run.state}`,
  })).reverse();
  const isMissed = job.findings.some((finding) => finding.kind === "missed" && finding.problem);
  return card([ownPage(job), isMissed ? badge("overdue") : badge(job.runs[0].state)],
    h("span.faint", null, job.last_success_ms ? ["Last success ", time(job.last_success_ms)] : "No success is known"),
    alerts(job.findings),
    h(".block", null, timeline([{ name: "", spans }])),
    state.route.name ? table(["Result", "Where", "What", "Began", "Took", "Attempt"], job.runs.map(runRow))
      : h("p.more", null, h("span", null, "Last run on ", who(job.runs[0]), ", ", time(job.runs[0].since_ms)),
        h("a", { href: link({ view: "jobs", name: job.name }) }, counted(job.runs.length, "run"))));
}

/** @param {List<Job>} page */
export function jobs(page) {
  return listPage(page, {
    noun: "job", about: "The last runs of what one machine does in each period.",
    hint: "A job is shown once it has run. Put a line like this into the crontab of each machine:",
    command: "once report --every 1h -- date",
  }, (items) => items.map(jobCard));
}
