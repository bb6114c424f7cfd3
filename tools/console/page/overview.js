import { actionButton, silenceButton } from "./actions.js";
import { chart } from "./charts.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";
import { badge, bar, card, heading, more, silenceRemark, stacked, table, time } from "./parts.js";
import { link, state } from "./state.js";
import { bytes, capital, counted, number } from "./text.js";

/** @param {Finding} finding */
function findingRow(finding) {
  const { problem, section, name, text, since_ms } = finding;
  const noun = section !== "cluster" ? section.slice(0, -1) : name ? "member" : "cluster";
  const view = name && (section === "rollouts" || section === "services") ? noun : section;
  const row = h(section === "cluster" ? ".finding" : "a.finding", { href: section !== "cluster" && link({ view, name }) },
    h("span.sign", { class: problem ? "bad" : "warn", role: "img", "aria-label": problem ? "Problem" : "Note" },
      icon(problem ? "warn" : "info")),
    h("span.what", null, h("b", null, name || capital(section)), " ", h("span", null, text), silenceRemark(finding)),
    h("span.kind", null, icon(section), capital(noun)),
    h("span.when", null, since_ms > 0 && time(since_ms)));
  return h(".finding-row", null, row, silenceButton(finding));
}

/** @param {Overview} page @param {number} problems */
function attention(page, problems) {
  const isStale = state.frame?.trouble || state.offline;
  const seesAll = Object.keys(state.frame?.unknown ?? {}).length === 0;
  const isSure = seesAll && !isStale;
  const calm = seesAll ? "Nothing needs attention" : "Nothing needs attention among the keys that you see";
  return h("section.card.attention", null,
    problems > 0
      ? h("header", null, h("h2", null, "Needs attention", h("span.count", null, number(problems))))
      : h("header.calm", null, h("span.sign", { class: isSure ? "good" : "warn" }, icon(isSure ? "good" : "info")),
        h("h2", null, isStale ? "Nothing needed attention when the cluster last answered" : calm)),
    page.findings.map(findingRow),
    more(page.findings.length, page.total));
}

/** @param {string} section @param {number} count */
function tile(section, count) {
  const problems = state.frame?.problems[section] ?? 0;
  const unknown = state.frame?.unknown[section];
  const known = unknown ? (count > 0 ? "Any others are unknown" : "Unknown") : count > 0 ? "No problems" : "None";
  const note = state.frame?.trouble || state.offline ? "Unknown at present" : known;
  return h("a.card.tile", { href: link({ view: section }), title: unknown && capital(unknown) },
    h("span.tile-name", null, icon(section), capital(section)),
    h("b", null, unknown && count === 0 ? "?" : number(count)),
    h("span.tile-note", { class: problems > 0 && "bad" },
      problems > 0 ? [icon("warn"), counted(problems, "problem")] : note));
}

/** @param {Member} member @param {Finding[]} findings */
function memberRow(member, findings) {
  const isAway = findings.some((one) => one.kind === "unreachable" && one.name === member.name && !one.problem);
  const answers = member.role !== "unreachable" && member.role !== "unknown";
  const quota = member.quota_bytes;
  return [
    stacked(member.name, member.address),
    badge(isAway ? "away" : member.role),
    answers && (member.lag > 0 ? `${number(member.lag)} behind` : "In step"),
    answers && h(".space", { title: `${bytes(member.used_bytes)} in use` },
      h("span", null, bytes(member.size_bytes), quota > 0 && h("span.faint", null, ` of ${bytes(quota)}`)),
      quota > 0 && bar([["used", member.size_bytes]], quota)),
    member.version,
  ];
}

/** @param {ListedSilence} silence */
function silenceRow({ problem, author, reason, until_ms, key, seen, may }) {
  return [problem, stacked(reason, author), time(until_ms), actionButton(may, {
    action: { kind: "unsilence", name: problem, key, seen }, verb: "End", title: `End the silence of ${problem}?`,
    done: "The silence has ended", text: "If the problem exists or returns, it counts again.",
  })];
}

/** @param {Overview} page */
export function overview(page) {
  const problems = state.frame?.problems ?? {};
  const answering = page.members.filter((member) => member.role !== "unreachable").length;
  /** A count of 0 becomes unknown if the user may not read some keys. @param {1 | 2 | 3 | 4} column @param {string[]} sections
   * @returns {[number, number | null][]} */
  const series = (column, ...sections) => page.samples.map((sample) =>
    [sample[0], sample[column] === 0 && sections.some((one) => state.frame?.unknown[one]) ? null : sample[column]]);
  const isUnhealthy = problems.cluster > 0 || state.frame?.trouble;
  const health = isUnhealthy ? "problem" : page.members.some((member) => member.role === "unknown") ? "unknown" : "healthy";
  return [
    heading("Overview", "The cluster, and what needs attention."),
    attention(page, Object.values(problems).reduce((sum, count) => sum + count, 0)),
    h(".tiles", null, ["locks", "semaphores", "elections", "rollouts", "services", "jobs", "queues"].map((section) =>
      tile(section, page.counts[section]))),
    h(".charts", null,
      chart("Writes per second", series(1), number),
      chart("Size of the store", series(2), bytes),
      chart("Locks and permits", series(3, "locks", "semaphores", "rollouts"), number),
      chart("Instances serving", series(4, "services"), number)),
    card("Members",
      page.members.length > 0 && badge(health, `${answering} of ${page.members.length} answering`),
      table(["Member", "Role", "Lag", "Space", "Version"], page.members.map((one) => memberRow(one, page.findings)))),
    page.silences.length > 0 && card("Silences", null, table(["Problem", "Reason", "Ends", ""], page.silences.map(silenceRow))),
  ];
}
