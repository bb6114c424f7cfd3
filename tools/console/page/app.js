// The entry point. It maps the URL to a view, and redraws the screen after each response.

import { draw, visible } from "./dom.js";
import { elections } from "./elections.js";
import { applyTheme, framed, loginPage } from "./frame.js";
import { jobs } from "./jobs.js";
import { forgetValues, keys } from "./keys.js";
import { follow, stopFollowing } from "./live.js";
import { locks, semaphores } from "./locks.js";
import { overview } from "./overview.js";
import { queues } from "./queues.js";
import { rollout, rollouts } from "./rollouts.js";
import { host, service, services } from "./services.js";
import { routeOf, state } from "./state.js";
import { capital } from "./text.js";

/** @type {Record<string, (page: never, route: Route) => Child>} */
const VIEWS = { overview, locks, semaphores, elections, rollouts, rollout, services, service, host, jobs, queues, keys };

/** Whether the routes show the same thing, perhaps filtered in another way. @param {Route} one @param {Route} other */
const isSamePage = (one, other) => one.view === other.view && (one.name === other.name || one.view === "keys");

let revealed = "";

function redraw() {
  const { route, shown, frame, login } = state;
  const problems = Object.values(frame?.problems ?? {}).reduce((sum, count) => sum + count, 0);
  const words = [login ? "Log in" : route.name || capital(route.view), frame?.namespace, (frame ?? login)?.title, "Conclave"];
  document.title = visible((problems > 0 ? `(${problems}) ` : "") + words.filter(Boolean).join(" · "))
    .replaceAll("  ", " \u00a0");
  if (login) {
    forgetValues();
    return draw("app", loginPage());
  }
  const isThere = shown && frame?.loaded && isSamePage(shown.route, route);
  draw("app", framed(isThere && VIEWS[route.view](/** @type {never} */ (shown.page), shown.route)));
  state.redrawDialog();
  // Scroll to the chosen item's details, which may be far below the grid that was clicked.
  if (isThere && shown.route.chosen !== revealed) {
    revealed = shown.route.chosen;
    document.querySelector(".card:has(.chosen), .card.key")?.scrollIntoView({ block: "nearest" });
  }
}

function navigate() {
  const route = routeOf(location.hash);
  if (!Object.hasOwn(VIEWS, route.view)) return location.replace("#/overview");
  const isNew = !isSamePage(route, state.route);
  state.route = route;
  document.querySelector("dialog")?.close();
  follow();
  redraw();
  if (!isNew) return;
  scrollTo(0, 0);
  // Restore the keyboard focus if the focused link has been removed.
  if (document.activeElement === document.body) document.querySelector("main")?.focus({ preventScroll: true });
}

/** @param {KeyboardEvent} event */
function focusSearch(event) {
  if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
  const search = document.querySelector("input[type=search]");
  if (!(search instanceof HTMLElement)) return;
  event.preventDefault();
  search.focus();
}

state.redraw = redraw;
applyTheme();
navigate();
addEventListener("hashchange", navigate);
addEventListener("keydown", focusSearch);
// Another tab has logged in or out.
addEventListener("storage", follow);
document.addEventListener("visibilitychange", () => (document.hidden || state.pausedAt ? stopFollowing() : follow()));
setInterval(() => document.hidden || redraw(), 1000); // keeps the displayed ages current
