// Charts and timelines.

import { h } from "./dom.js";
import { now } from "./state.js";
import { moment, tick } from "./text.js";

// Samples come every 10 s, so a longer gap is an outage. The line breaks at gaps and at unknown values.
const GAP_MS = 25000;

/** @param {number} from @param {number} to @param {number} marks */
function axis(from, to, marks) {
  return h(".axis", null, Array.from({ length: marks }, (_, i) =>
    h("span", null, i === marks - 1 ? "now" : tick(from + ((to - from) * i) / (marks - 1), to - from))));
}

/** @param {string} title @param {[number, number | null][]} samples @param {(value: number) => string} form */
export function chart(title, samples, form) {
  const points = [...samples];
  if (points.length === 1) points.unshift([points[0][0] - 1000, points[0][1]]);
  const [to, last] = points.at(-1) ?? [now(), null];
  const from = Math.min(points[0]?.[0] ?? to, to - 1000);
  const highest = Math.max(...points.map(([, value]) => value ?? -Infinity));
  /** @param {number} ms */
  const x = (ms) => ((300 * (ms - from)) / (to - from)).toFixed(1);
  let line = "";
  let area = "";
  points.forEach(([ms, value], i) => {
    if (value === null) return;
    const at = `${x(ms)} ${(79 - (value / (highest || 1)) * 62).toFixed(1)}`;
    const [begins, ends] = [points[i - 1], points[i + 1]]
      .map((next) => !next || next[1] === null || Math.abs(next[0] - ms) > GAP_MS);
    line += `${begins ? "M" : "L"}${at}`;
    area += `${begins ? `M${x(ms)} 80` : ""}L${at}${ends ? `L${x(ms)} 80z` : ""}`;
  });
  return h("section.card.chart", null,
    h("h3", null, title),
    h("p", null, h("b", null, last === null ? "Unknown" : form(last)),
      highest >= 0 && h("span.faint", null, `peak ${form(highest)}`)),
    h("svg", { viewBox: "0 0 300 80", preserveAspectRatio: "none", "aria-hidden": "true" },
      h("path.area", { d: area }), h("path.line", { d: line })),
    axis(from, to, 2));
}

/**
 * @param {{name: string, spans: {from: number, to: number, state: string, text: string}[]}[]} lanes
 *   `to` is 0 for a span that lasts
 */
export function timeline(lanes) {
  const to = now();
  const first = Math.min(to - 30000, ...lanes.flatMap((lane) => lane.spans.map((span) => span.from)));
  const from = first - (to - first) / 50;
  /** @param {number} ms */
  const place = (ms) => Math.min(1, (ms - from) / (to - from));
  return h(".timeline", { class: lanes.some((lane) => lane.name) && "named" },
    lanes.map((lane) => h(".lane", null,
      h("span.lane-name", { title: lane.name }, lane.name),
      h(".track", null, lane.spans.map((span) => {
        const title = `${span.text}, ${moment(span.from)}`;
        const vars = { from: place(span.from), to: place(span.to || to) };
        return h("i", { class: `is-${span.state}`, role: "img", title, "aria-label": title, vars });
      })))),
    axis(from, to, 4));
}
