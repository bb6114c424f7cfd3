import { h } from "./dom.js";

/** @param {number} x @param {number} y @param {number} r */
const ring = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
/** @param {number} x @param {number} y @param {number} width @param {number} height */
const box = (x, y, width, height) =>
  `M${x + 1.5} ${y}h${width - 3}q1.5 0 1.5 1.5v${height - 3}q0 1.5-1.5 1.5` +
  `h${3 - width}q-1.5 0-1.5-1.5v${3 - height}q0-1.5 1.5-1.5z`;

/** The SVG path of each icon, on a 20 by 20 grid. @type {Record<string, string>} */
const PATHS = {
  overview: box(3, 3, 6, 8) + box(12, 3, 5, 4.5) + box(3, 14, 6, 3.5) + box(12, 10.5, 5, 7),
  locks: `${box(4, 9, 12, 8.5)}M6.8 9V6.2a3.2 3.2 0 0 1 6.4 0V9M10 12.5v1.5`,
  semaphores: box(6, 2, 8, 16) + ring(10, 6, 0.7) + ring(10, 10, 0.7) + ring(10, 14, 0.7),
  elections: "M3 6l3.8 3.4L10 4l3.2 5.4L17 6l-1.4 8H4.4zM5 17h10",
  rollouts: "M10 2.5l6.5 6.5H13v4.5H7V9H3.5zM7 17h6",
  services: `${box(3, 3.5, 14, 5.5) + box(3, 11.5, 14, 5.5)}M6 6.2h.5M6 14.2h.5`,
  queues: "M3 5h14M3 10h14M3 15h7M13.5 15l1.6 1.6 2.9-3.2",
  jobs: `${ring(10, 10, 7.2)}M10 6v4.2l2.7 1.6`,
  keys: `${ring(6.5, 13.5, 3.5)}M9 11l7.5-7.5M14 6l2.3 2.3M11.7 8.3l1.6 1.6`,
  cluster: `${ring(10, 4.5, 2.2) + ring(4.5, 14.5, 2.2) + ring(15.5, 14.5, 2.2)}M8.8 6.6l-3.2 5.8M11.2 6.6l3.2 5.8M7 14.5h6`,
  good: "M4.5 10.5l3.5 3.5 7.5-8",
  bad: "M5.5 5.5l9 9M14.5 5.5l-9 9",
  warn: "M10 3.2l7.5 13.3h-15zM10 8.5v3.3M10 14.2v.1",
  info: `${ring(10, 10, 7.2)}M10 9.5v4M10 6.6v.1`,
  busy: "M6.5 4.5l9 5.5-9 5.5z",
  idle: ring(10, 10, 5),
  pause: "M7.2 4.5v11M12.8 4.5v11",
  skip: "M5 10h10",
  down: "M10 4v11M5.5 11l4.5 4.5 4.5-4.5",
  search: `${ring(9, 9, 5.5)}M13.2 13.2L17 17`,
  next: "M8 5l5 5-5 5",
  theme: `${ring(10, 10, 7)}M10 3v14M10 6.5h4M10 10h5.5M10 13.5h4`,
  leave: "M8 3.5H4v13h4M12.5 6.5L16 10l-3.5 3.5M16 10H8",
  copy: `${box(7, 7, 10, 10)}M4.5 13H3V3h10v1.5`,
};

/** @param {string} name */
export function icon(name) {
  return h("svg.icon", { viewBox: "0 0 20 20", "aria-hidden": "true" }, h("path", { d: PATHS[name] }));
}
