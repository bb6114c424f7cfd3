// The pieces that several pages are made of.

import { silenceButton } from "./actions.js";
import { commandLine } from "./command.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";
import { here, link, now, state } from "./state.js";
import { capital, counted, duration, moment, number, relative, shellWord } from "./text.js";

/** The tone and the icon of each state. @type {Record<string, [string, string]>} */
const LOOKS = {
  done: ["good", "good"], up: ["good", "good"], succeeded: ["good", "good"], healthy: ["good", "good"],
  holds: ["good", "locks"], leader: ["good", "elections"], open: ["good", "good"],
  running: ["busy", "busy"], starting: ["busy", "busy"], "under way": ["busy", "busy"], standing: ["busy", "busy"],
  failed: ["bad", "bad"], died: ["bad", "bad"], down: ["bad", "bad"], unreachable: ["bad", "bad"],
  stopped: ["bad", "warn"], frozen: ["bad", "warn"], problem: ["bad", "warn"], "some failed": ["bad", "bad"],
  overdue: ["warn", "warn"], draining: ["warn", "down"], paused: ["warn", "pause"], held: ["warn", "pause"],
  skipped: ["plain", "skip"], aborted: ["plain", "skip"], idle: ["plain", "skip"],
};

/** Shows a state as a badge with a colour, an icon and a label. @param {string} name @param {string} [text] */
export function badge(name, text = capital(name)) {
  const [tone, shape] = LOOKS[name] ?? ["plain", "idle"];
  return h("span.badge", { class: tone }, icon(shape), text);
}

/** @param {number} ms @param {(ms: number) => string} [form] */
export function time(ms, form = relative) {
  return ms ? h("time", { title: moment(ms) }, form(ms)) : h("span.faint", null, "–");
}

/** @param {number} ms */
export const since = (ms) => time(ms, (then) => duration(now() - then));

/** @param {Process} process @param {string} [otherwise] */
export function who(process, otherwise = "–") {
  if (!process.host) return h("span.faint", null, otherwise);
  return h("span", null, process.host, h("span.faint", null, `:${process.pid}`));
}

/** A name with a remark below it. @param {Child} main @param {Child} remark */
export const stacked = (main, remark) => h("", null, h(".strong", null, main), remark && h(".remark", null, remark));

/** @param {string} title @param {Child} subtitle @param {Child} [tools] @param {string} [parent]  a view */
export function heading(title, subtitle, tools, parent) {
  return h("header.heading", null,
    h(".titles", null,
      parent && h("a.back", { href: link({ view: parent }) }, capital(parent), icon("next")),
      h("h1", null, title),
      h("p", null, subtitle)),
    h(".tools", null, tools));
}

/** @param {string} label */
export function searchBox(label) {
  /** @param {InputEvent & {target: HTMLInputElement}} event */
  const oninput = (event) => {
    const chosen = state.route.view === "keys" ? state.route.chosen : "";
    location.replace(here({ filter: event.target.value, chosen, limit: "" }));
  };
  return h("label.search", null, icon("search"),
    h("input", { type: "search", placeholder: label, "aria-label": label, value: state.route.filter, oninput }),
    h("kbd", { "aria-hidden": "true" }, "/"));
}

/** @param {Child} title @param {Child} tools @param {...Child} body */
export function card(title, tools, ...body) {
  return h("section.card", null, h("header", null, h("h2", null, title), h(".tools", null, tools)), body);
}

/**
 * On a narrow screen each row is a block, and each cell has its title before it.
 * @param {string[]} titles  "": a column of buttons
 * @param {Child[][]} rows
 * @param {string} [kind]  a class that gives several tables the same columns
 */
export function table(titles, rows, kind = "") {
  if (rows.length === 0) return null;
  return h("table", { class: kind },
    h("thead", null, h("tr", null, titles.map((title) =>
      h("th", { scope: "col" }, title || h("span.unseen", null, "Actions"))))),
    h("tbody", null, rows.map((cells) => h("tr", null, cells.map((cell, i) =>
      h("td", { "data-title": titles[i], class: !titles[i] ? "buttons" : !cell && cell !== 0 && "blank" }, cell))))));
}

/** @param {number} shown @param {number} total @param {string} [href] */
export function more(shown, total, href = here({ limit: String(Math.max(shown * 4, 200)) })) {
  if (shown >= total) return null;
  const canGrow = href !== here({}) && shown < 10000;
  return h("p.more", null, `${number(shown)} of ${number(total)}`, canGrow && h("a", { href }, "Show more"));
}

/** Builds a command line like the server's advised_command(). @param {string} words the verb and its arguments */
export function advisedCommand(words) {
  const namespace = state.frame?.namespace;
  if (!namespace) return `conclave ${words}`;
  const bare = /[A-Za-z0-9\P{ASCII}]$/u.test(namespace) ? " --bare-namespace" : "";
  return `conclave --namespace${namespace.startsWith("-") ? "=" : " "}${shellWord(namespace)}${bare} ${words}`;
}

/** @param {string} shape @param {string} title @param {string} text @param {string} [command] */
export function empty(shape, title, text, command) {
  return h("section.card.empty", null,
    h(".emblem", null, icon(shape)), h("h2", null, title), h("p", null, text), command && commandLine(advisedCommand(command)));
}

/** @param {Finding} finding */
export function silenceRemark({ silence, not_silenced }) {
  if (silence) return h("small", null, `Silenced by ${silence.author} until ${moment(silence.until_ms)}: ${silence.reason}`);
  return not_silenced && h("small", null, `Its silence does not cover ${not_silenced}.`);
}

/** @param {Finding[]} findings */
export function alerts(findings) {
  return h(".alerts", null, findings.map((finding) =>
    h("p.alert", { class: finding.problem ? "bad" : "warn" }, icon(finding.problem ? "warn" : "info"),
      h("span", null, finding.text.replace(/^(is|has|runs|stopped|paused)\b/, capital), silenceRemark(finding)),
      finding.since_ms > 0 && time(finding.since_ms), silenceButton(finding))));
}

/**
 * The page of a section.
 * @template T
 * @param {List<T>} page
 * @param {{noun: string, about: string, hint: string, command: string}} texts
 * @param {(items: T[]) => Child} body
 * @returns {Child[]}
 */
export function listPage(page, { noun, about, hint, command }, body) {
  const { view, name, filter } = state.route;
  return [
    name ? heading(name, about, null, view)
      : heading(capital(view), about, (page.all > 0 || filter) && searchBox(`Filter ${counted(page.all, noun)}`)),
    alerts(page.findings),
    page.total > 0 ? body(page.items)
    : unknownItems(view) || (name || filter ? empty("search", `No such ${noun}`, "None has this name at present.")
      : empty(view, `No ${noun}s`, hint, command)),
    more(page.items.length, page.total),
  ];
}

/** Replaces the "no items" message if the user cannot see the section's items. @param {string} section */
export function unknownItems(section) {
  const why = state.frame?.unknown[section];
  return why && empty("search", "Unknown", `${capital(why)}.`);
}

/** Shares of a whole, as one bar. @param {[string, number][]} counts @param {number} whole */
export function bar(counts, whole) {
  const present = counts.filter(([, count]) => count > 0);
  const rest = whole - present.reduce((sum, [, count]) => sum + count, 0);
  const label = present.map(([name, count]) => `${count} ${name}`).join(", ") || "none";
  return h(".bar", { role: "img", "aria-label": label },
    present.map(([name, count]) => h("i", { class: `is-${name}`, title: `${count} ${name}`, vars: { share: count } })),
    (rest > 0 || present.length === 0) && h("i", { vars: { share: Math.max(rest, 1) } }));
}

/** @param {[string, number][]} counts */
export function legend(counts) {
  return h(".legend", null, counts.filter(([, count]) => count > 0).map(([name, count]) =>
    h("span", null, h("i.mark", { class: `is-${name}` }), h("b", null, number(count)), ` ${name}`)));
}

/** @type {WeakMap<Zone[], VNode>} caches each grid per response, because a grid can have thousands of cells */
const grids = new WeakMap();
/** @type {Map<string, VNode>} the cells of the last grid, which the next grid mostly reuses */
let marks = new Map();
const NAMED_CELLS_MAX = 80;

/**
 * A click on a cell shows that item in the table below. Keyboard users get the same result with the table's filter.
 * @param {Zone[]} zones
 * @param {string} markedAs  what the mark of a cell means
 */
export function grid(zones, markedAs) {
  const known = grids.get(zones);
  if (known) return known;
  const isNamed = zones.reduce((sum, zone) => sum + zone.cells.length, 0) <= NAMED_CELLS_MAX;
  /** @param {string} id */
  const choose = (id) => here({ chosen: id === state.route.chosen ? "" : id, filter: "" });
  const before = marks;
  marks = new Map();
  /** @param {Zone["cells"][0]} cell */
  const draw = ([id, name, marked]) => {
    const title = `${id}: ${name}${marked ? `, ${markedAs}` : ""}`;
    if (isNamed) {
      const props = { class: `is-${name}`, href: choose(id), title, "aria-current": id === state.route.chosen && "true" };
      return h("a.cell", props, h("i.mark"), h("span", null, id), marked && icon("pause"));
    }
    const mark = before.get(title) ??
      { tag: "i", props: { class: `mark is-${name}${marked ? " marked" : ""}`, title }, children: [] };
    marks.set(title, mark);
    return mark;
  };
  /** @param {Zone} zone @returns {(event: MouseEvent & {target: Element, currentTarget: Element}) => void} */
  const onclick = (zone) => (event) => {
    const cell = zone.cells[[...event.currentTarget.children].indexOf(event.target)];
    if (cell) location.assign(choose(cell[0]));
  };
  // The icon of a marked cell is as wide as three letters.
  const letters = isNamed
    ? Math.max(0, ...zones.flatMap((zone) => zone.cells.map(([id, , marked]) => id.length + (marked ? 3 : 0)))) : 0;
  const made = h(".grid", { class: isNamed ? "named" : "dense", vars: { letters } }, zones.map((zone) => h(".zone", null,
    h("h3", null, zone.zone || "No zone", h("span.faint", null, ` ${number(zone.cells.length)}`)),
    h(".cells", { onclick: !isNamed && onclick(zone), vars: { cells: zone.cells.length } }, zone.cells.map(draw)))));
  grids.set(zones, made);
  return made;
}

/** The "Show all" button beside a table that shows only the chosen row. */
export function chosenChip() {
  return state.route.chosen && h("a.button.chosen", { href: here({ chosen: "" }) }, icon("bad"), "Show all");
}

/** @param {[string, Child][]} pairs */
export function facts(pairs) {
  return h("dl.facts", null, pairs.filter(([, value]) => value).map(([title, value]) =>
    h("", null, h("dt", null, title), h("dd", null, value))));
}
