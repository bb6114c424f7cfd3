import { REASON, actionButton } from "./actions.js";
import { h } from "./dom.js";
import {
  alerts, badge, bar, card, chosenChip, empty, facts, grid, heading, legend, listPage, more, searchBox, stacked, table, time,
  unknownItems,
} from "./parts.js";
import { here, link, now, state } from "./state.js";
import { capital, counted, duration, number } from "./text.js";

/** @param {RolloutSummary} rollout */
function stateBadge({ outcome, paused, version }) {
  if (outcome !== "under_way") return [badge(outcome.replace("_", " ")), paused && badge("paused")];
  return badge(paused ? "paused" : version ? "under way" : "standing");
}

/** @param {RolloutSummary} rollout */
function progress({ counts, fleet, version }) {
  const shares = Object.entries(counts);
  const whole = Math.max(fleet, shares.reduce((sum, [, count]) => sum + count, 0));
  return h(".progress", null,
    h("p", null, h("b", null, number(version ? counts.done : counts.running + counts.overdue)),
      h("span.faint", null, !version ? " at work" : fleet ? ` of ${counted(fleet, "host")} done` : " done")),
    bar(shares, whole), legend(shares));
}

/** @param {RolloutSummary} rollout */
const subtitle = ({ version }) => (version ? `Version ${version}` : "A standing plan, without a version");

/** @param {List<RolloutSummary>} page */
export function rollouts(page) {
  return listPage(page, {
    noun: "rollout", about: "Upgrades and reboots, a few hosts at a time.",
    hint: "A rollout is shown once it has a plan. This makes one:",
    command: "rollout start upgrades --version 2026-12 --fleet 40 --limit 10%",
  }, (items) => items.map((one) => card(
    [h("a", { href: link({ view: "rollout", name: one.name }) }, one.name), stateBadge(one)],
    h("span.faint", null, subtitle(one)),
    alerts(one.findings), progress(one),
    h("p.more", null, h("span", null, one.outcome === "under_way" && !one.paused && capital(one.obstacles[0]?.text ?? "")),
      h("a", { href: link({ view: "rollout", name: one.name }) }, "Hosts and waves")))));
}

/** @param {Rollout} rollout */
function rolloutButtons({ name, may, seen, seen_plan, paused, failures, outcome }) {
  return [
    (failures > 0 || outcome === "stopped") && actionButton(may, {
      action: { kind: "forgive", name, seen }, verb: "Forgive", title: `Forgive ${counted(failures, "failure")} of ${name}?`,
      text: "The count begins anew, and a stop by failures ends. Hosts that have failed still wait for a retry.",
      done: `Forgave the failures of ${name}`,
    }),
    actionButton(may, paused ? {
      action: { kind: "resume", name, seen }, verb: "Resume", title: `Resume ${name}?`, done: `Resumed ${name}`,
      text: "Hosts are admitted again, unless something else stops them.",
    } : {
      action: { kind: "pause", name, seen: seen_plan }, verb: "Pause", title: `Pause ${name}?`, done: `Paused ${name}`,
      text: "No further host begins, in this or a later version. Those that are at work go on.", field: REASON,
    }),
    outcome !== "aborted" && outcome !== "succeeded" && actionButton(may, {
      action: { kind: "abort", name, seen: seen_plan }, verb: "Abort", title: `Abort ${name}?`, done: `Aborted ${name}`,
      text: "No further host begins, and waiting hosts give up. Those that are at work go on. " +
        "Only conclave rollout start can undo this.",
      field: REASON, dangerous: true,
    }),
  ];
}

/** @param {Rollout} rollout @param {Host} host */
function hostRow({ name, may, may_retire, version }, host) {
  const { id } = host;
  /** @param {string} kind */
  const action = (kind) => ({ kind, name, target: id, seen: host.seen });
  const isAtWork = host.state === "running" || host.state === "overdue";
  return [
    stacked(host.address ? `${id} (${host.address})` : id, host.zone),
    h(".badges", null, badge(host.state), host.held && badge("held")),
    [host.note || (host.never_asked && "Has never asked"),
      isAtWork && host.deadline_ms > 0 && [host.note ? "; deadline " : "deadline ", time(host.deadline_ms)],
      host.output && !state.route.chosen && h("", null, h("a", { href: here({ chosen: id }) }, "Show output"))],
    time(host.since_ms),
    [
      ["failed", "overdue", "skipped", "done"].includes(host.state) && actionButton(may, {
        action: action("retry"), verb: "Retry", title: `Let ${id} try again?`, done: `${id} may try again`,
        text: isAtWork ? "It keeps its permit, and gets a new deadline." : "It runs when it asks next and the plan admits it.",
      }),
      host.state === "overdue" && actionButton(may, {
        action: action("release_host"), verb: "Release", title: `Release the permit of ${id}?`, dangerous: true,
        text: "A command that still runs is terminated, unless the host cannot be reached. The host waits for a retry.",
        done: `Released the permit of ${id}`, field: REASON,
      }),
      actionButton(may, host.held ? {
        action: action("unhold"), verb: "Unhold", title: `End the hold of ${id}?`, done: `Ended the hold of ${id}`,
        text: "It is admitted again like every other host.",
      } : {
        action: action("hold"), verb: "Hold", title: `Hold ${id}?`, done: `Holding ${id}`, field: REASON,
        text: "It is not admitted, in any version, until the hold ends. If it is at work, it goes on.",
      }),
      version && host.state !== "done" && host.state !== "skipped" && actionButton(may, {
        action: action("skip"), verb: "Skip", title: `Skip ${id}?`, done: `Skipped ${id}`, field: REASON, dangerous: isAtWork,
        text: `It does without ${version}.${isAtWork ? " A running command is terminated, and then the permit is freed." : ""}`,
      }),
      (host.state !== "skipped" || host.held) && actionButton(may_retire, {
        action: action("retire"), verb: "Retire", title: `Retire ${id}?`, done: `Retired ${id}`, field: REASON, dangerous: true,
        text: "For a host that is gone for good. Its permit, its hold and its drains end, and the rollout goes on without it. " +
          "If it is alive after all, its command is terminated, and its instances get requests again.",
      }),
    ],
  ];
}

/** @param {Rollout} rollout */
function waves({ plan, wave, outcome }) {
  return plan.waves.length > 0 && h("ol.waves", null, plan.waves.map((size, i) => {
    const stage = outcome === "succeeded" || i + 1 < wave ? "done" : i + 1 === wave ? "now" : "later";
    return h("li", { class: stage }, h("p", null, h("b", null, `Wave ${i + 1}`), h("span", null, stage)),
      size > 0 ? `Up to ${counted(size, "host")}` : "Everybody");
  }));
}

/** @param {Rollout} rollout */
function planFacts(rollout) {
  const { plan, obstacles } = rollout;
  const stop = obstacles.find((one) => one.reason === "stopped");
  const waitsFor = (stop ? [stop] : obstacles).map((one) => h("", null, capital(one.text)));
  const otherwise = rollout.findings.some((one) => one.kind === "unknown") ? "Unknown" : "Nothing holds it up";
  return facts([
    ["Why it waits", rollout.outcome !== "succeeded" && (waitsFor.length > 0 ? waitsFor : otherwise)],
    ["At once", `${counted(plan.limit, "host")}${plan.zone_limit ? `, ${plan.zone_limit} in each zone` : ""}`],
    ["Failures", `${rollout.failures} of the ${Math.max(plan.failure_budget, 1)} that stop it`],
    ["Soak", plan.soak_ms > 0 && duration(plan.soak_ms)],
    ["Recheck", plan.recheck && "Each host of a wave is checked again after the soak"],
    ["Keeps up", plan.keep_up.map((one) => `${counted(one.instances, "instance")} of ${one.service}`).join("; ")],
    ["Hosts", plan.listed > 0 && `Only the ${number(plan.listed)} that are listed`],
    ["Windows", plan.windows.join("; ") || "Always open"],
    ["Open until", rollout.window_closes],
    ["Next window", rollout.next_window && [rollout.next_window, h(".remark", null, time(rollout.next_window_ms))]],
    ["Estimated end", rollout.estimated_end_ms > now() && time(rollout.estimated_end_ms)],
  ]);
}

/** @param {Rollout | null} page */
export function rollout(page) {
  const { name, filter, chosen } = state.route;
  if (!page) {
    return [heading(name, null, null, "rollouts"),
      unknownItems("rollouts") || empty("search", "No such rollout", "None has this name at present.")];
  }
  return [
    heading(name, [stateBadge(page), subtitle(page)], rolloutButtons(page), "rollouts"),
    alerts(page.findings),
    h(".columns", null,
      card("Progress", h("span.faint", null, "Started ", time(page.started_ms)), progress(page), waves(page),
        page.zones.length > 0 && grid(page.zones, "held")),
      card("Plan", null, planFacts(page))),
    card("Hosts", [chosenChip(), searchBox("Host, zone or state")],
      table(["Host", "State", "Note", "Since", ""], page.hosts.map((host) => hostRow(page, host))),
      chosen && page.hosts[0]?.output &&
        h("pre.value.tail", { tabindex: 0, "aria-label": "Output" }, h("samp", null, page.hosts[0].output)),
      page.total === 0 && h("p.more", null, filter || chosen ? "No host matches."
        : "No host has asked yet. Each one does by conclave rollout run."),
      more(page.hosts.length, page.total)),
    page.successes.length > 0 && card("Latest runs", null,
      table(["Host", "Ended"], page.successes.map((one) => [one.host, time(one.ended_ms)])),
      more(page.successes.length, page.success_count)),
  ];
}
