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
  /** Why the console is unreachable, or empty if it responds. */
  offline: "",
  /** When the user paused the updates, or 0 if they are not paused. */
  pausedAt: 0,
  clockOffsetMs: 0,
  redraw: () => {},
  redrawDialog: () => {},
};

/** Returns the time by the console's clock. While updates are paused, returns the time of the pause. */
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

/** A stored browser setting. Its key includes the path, as several consoles may share one origin. @param {string} name */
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
