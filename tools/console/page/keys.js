import { commandLine } from "./command.js";
import { h } from "./dom.js";
import { icon } from "./icons.js";
import { call, messageOf } from "./live.js";
import { advisedCommand, empty, facts, heading, more, searchBox } from "./parts.js";
import { here, state } from "./state.js";
import { bytes, capital, counted, number, shellWord } from "./text.js";

// The polled page has no values. The chosen key's value is fetched separately whenever it changes.
const nothing = () => ({ key: "", revision: "", error: "", isBusy: false, picked: "", end: "", next: "",
  /** @type {Version[]} */ versions: [] });
let history = nothing();

/** Drops the fetched values, so that the next user of this browser cannot see them. */
export function forgetValues() {
  history = nothing();
}

/** @param {string} revision  the revision to start at @param {Version[]} newer  the versions already fetched */
async function fetchVersions(revision, newer) {
  const own = history;
  own.isBusy = true;
  try {
    /** @type {Versions} */
    const answer = await call(`key?${new URLSearchParams({ key: own.key, revision })}`);
    Object.assign(own, answer, { error: "", versions: [...newer, ...answer.versions] });
  } catch (error) {
    own.error = capital(messageOf(error));
    // Make the first redraw after 2 s retry the request.
    setTimeout(() => (own.revision = ""), 2000);
  }
  own.isBusy = false;
  state.redraw();
}

/** @param {Folder[]} levels @param {number} depth @returns {Child} */
function tree(levels, depth) {
  const { folder, entries, total } = levels[depth];
  const open = levels[depth + 1]?.folder;
  const isListed = entries.some(({ path }) => path === open);
  return h("ul", null,
    [...entries, ...(open && !isListed ? [{ path: open, keys: -1 }] : [])].map(({ path, keys }) => {
      const name = path.slice(folder.length) || path;
      if (keys === 0) {
        return h("li", null, h("a", { href: here({ chosen: path }), "aria-current": path === state.route.chosen && "true" },
          icon("keys"), h("span", null, name)));
      }
      return h("li", null,
        h("a", { href: here({ name: path === open ? folder : path }), "aria-expanded": String(path === open) },
          icon("next"), h("span", null, name), keys > 0 && h("small", null, number(keys))),
        path === open && tree(levels, depth + 1));
    }),
    entries.length < total && h("li", null, more(entries.length, total)));
}

/** Shows a value, and marks the lines that are new. @param {Version} version @param {Version | undefined} before */
function valueText(version, before) {
  if (version.bytes === 0) return h("p.more", null, "The value is empty.");
  const lines = version.value.split(/(?<=\n)/);
  const old = new Set(before?.value.split("\n"));
  return h("pre.value", { tabindex: 0, "aria-label": "Value" }, !before || lines.length > 2000
    ? h("samp", null, version.value)
    : lines.map((line) => h("samp", { class: !old.has(line.replace(/\n$/, "")) && "changed" }, line)));
}

/** @param {string} key */
function versionsOf(key) {
  const { versions, picked, end } = history;
  const at = Math.max(0, versions.findIndex((one) => one.revision === picked));
  const version = versions[at];
  /** @param {string} revision */
  const pick = (revision) => () => {
    history.picked = revision;
    state.redraw();
  };
  const flag = at > 0 ? ` --rev ${version.revision}` : '';
  const command = key.startsWith('-') ? `get${flag} -- ${shellWord(key)}` : `get ${shellWord(key)}${flag}`;
  return version && [
    h('.versions', {role: 'group', 'aria-label': 'Versions'},
      versions.map(
          (one, i) =>
              h('button',
                {'aria-pressed': String(i === at), onclick: pick(i > 0 ? one.revision : '')},
                `Version ${one.version}`)),
      end === 'more' &&
          h('button.quiet',
            {onclick: () => history.isBusy || fetchVersions(history.next, versions)}, 'Earlier'),
      end === 'compacted' && h('span.faint', null, 'Earlier ones are compacted')),
    valueText(version, versions[at + 1]),
    facts([
      ['Size', bytes(version.bytes) + (version.cut ? '; the beginning is shown' : '')],
      ['Revision', version.revision],
      ['Created at', version.created],
      ['Lease', version.lease || 'None'],
    ]),
    h('.block', null, commandLine(advisedCommand(command))),
  ];
}

/** @param {string} key @param {string} revision  empty: there is no such key */
function valueCard(key, revision) {
  if (!key) return empty("keys", "No key is chosen", "Choose one to see its value and its earlier versions.");
  if (history.key !== key) history = { ...nothing(), key };
  if (revision && history.revision !== revision && !history.isBusy) {
    history.revision = revision;
    fetchVersions(revision, []);
  }
  return h("section.card.key", null,
    h("header", null, h("h2", null, h("code", null, key))),
    h(".alerts", null, (history.error || !revision) && h("p.alert.warn", null, icon("info"),
      h("span", null, revision ? history.error : "There is no such key at present."))),
    versionsOf(key));
}

/** @param {Keys} page @param {Route} route  the route that `page` was fetched for; the URL may have changed since */
export function keys(page, route) {
  const found = page.levels[0].total;
  const count = route.filter ? `${number(found)} of ${counted(page.all, "key")} match.` : counted(page.all, "key");
  return [
    heading("Keys", !page.error && count, searchBox("Search all names")),
    page.error ? empty("warn", "The keys cannot be listed", capital(page.error))
      : page.all === 0 ? empty("keys", "No keys", "This writes one:", "put greeting hello")
      : h(".browser", null,
        h("nav.card.tree", { "aria-label": "Keys" },
          found > 0 ? tree(page.levels, 0) : h("p.more", null, "No name has this in it.")),
        valueCard(route.chosen, page.revision)),
  ];
}
