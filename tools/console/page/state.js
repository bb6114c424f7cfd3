// State that all modules share: the route, the latest response and the redraw callbacks.

export const state = {
  /** @type {Route} */
  route: routeOf(location.hash),
  /** @type {Frame | null} */
  frame: null,
  /** @type {{route: Route, page: unknown} | null} the data, with the route that they are for */
  shown: null,
  /** @type {{title: string, color: string} | null} set while the visitor has to log in */
  login: null,
  /** Why the console's process does not answer; empty: it does. */
  offline: "",
  /** When the visitor paused the updates; 0: they run. */
  pausedAt: 0,
  clockOffsetMs: 0,
  redraw: () => {},
  redrawDialog: () => {},
};

/** By the console's clock, which stands still while updates are paused. */
export function now() {
  return state.pausedAt || Date.now() + state.clockOffsetMs;
}

/** @param {string} hash @returns {Route} */
export function routeOf(hash) {
  const [, view, query] = /^#?\/?([a-z]*)\??(.*)$/s.exec(hash) ?? [];
  const given = new URLSearchParams(query);
  const [name, filter, chosen, limit] = ["name", "filter", "chosen", "limit"].map((key) => given.get(key) ?? "");
  return { view: view || "overview", name, filter, chosen, limit };
}

/** @param {Partial<Route>} route */
export function link({ view, ...rest }) {
  const query = new URLSearchParams(Object.entries(rest).filter(([, value]) => value)).toString();
  return `#/${view}${query && "?"}${query}`;
}

/** The present page with other parameters. @param {Partial<Route>} changes */
export function here(changes) {
  return link({ ...state.route, ...changes });
}

/** Several consoles may lie below one origin, so each has names of its own. @param {string} name */
export function remembered(name) {
  const key = `conclave ${location.pathname} ${name}`;
  let value = "";
  return {
    get() {
      try {
        return localStorage.getItem(key) ?? "";
      } catch {
        return value; // the browser allows no storage
      }
    },
    /** @param {string} given */
    set(given) {
      try {
        localStorage.setItem(key, given);
      } catch {
        value = given;
      }
    },
  };
}
