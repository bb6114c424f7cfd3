// The layout around every page, and the login form.

import { h } from "./dom.js";
import { icon } from "./icons.js";
import { follow, logIn, logOut, messageOf, stopFollowing } from "./live.js";
import { since } from "./parts.js";
import { link, now, remembered, state } from "./state.js";
import { capital, counted } from "./text.js";

const SECTIONS = ["overview", "locks", "semaphores", "elections", "rollouts", "services", "jobs", "queues", "keys"];
/** @type {Record<string, string>} */
const PARENTS = { rollout: "rollouts", service: "services", host: "services" };
const theme = remembered("theme");

export function applyTheme() {
  document.documentElement.style.colorScheme = theme.get();
}

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const next = (theme.get() || system) === "dark" ? "light" : "dark";
  theme.set(next === system ? "" : next);
  applyTheme();
}

function switchUpdates() {
  state.pausedAt = state.pausedAt ? 0 : now();
  if (state.pausedAt) stopFollowing();
  else follow();
  state.redraw();
}

/** @param {string | undefined} title */
function brand(title) {
  return h("a.brand", { href: link({ view: "overview" }) },
    h("img", { src: "assets/icon.svg", alt: "", width: 30, height: 30 }),
    h("span", null, h("b", null, "Conclave"), title && h("small", null, title)));
}

/** @param {string} section */
function navigationLink(section) {
  const { view } = state.route;
  const problems = state.frame?.problems[section === "overview" ? "cluster" : section] ?? 0;
  return h("a", { href: link({ view: section }), "aria-current": (PARENTS[view] ?? view) === section && "page" },
    icon(section), h("span", null, capital(section)),
    problems > 0 && h("span.count", { title: counted(problems, "problem") }, problems));
}

function controls() {
  const { frame, pausedAt } = state;
  const [tone, word] = pausedAt ? ["warn", "Paused"] : state.offline || frame?.trouble ? ["bad", "Offline"] : ["good", "Live"];
  return h(".controls", null,
    h(".standing", null,
      frame?.namespace && h("span", null, "Namespace ", h("b", null, frame.namespace)),
      frame?.user && h("span", null, "Logged in as ", h("b", null, frame.user)),
      frame?.limited && h("span", null, "You see only some keys"),
      frame?.refusal && h("span", { title: capital(frame.refusal) }, "Read-only")),
    h("button.quiet.live", { title: pausedAt ? "Resume updates" : "Pause updates", onclick: switchUpdates },
      h("i", { class: tone }), word),
    h("button.quiet", { title: "Light or dark", "aria-label": "Light or dark", onclick: switchTheme }, icon("theme")),
    frame?.user && h("button.quiet", { title: "Log out", "aria-label": "Log out", onclick: logOut }, icon("leave")));
}

/** @param {Child} page */
function outage(page) {
  const { frame, offline } = state;
  if (!offline && !frame?.trouble) return null;
  return h(".outage", { role: "alert" }, icon("warn"), h("", null,
    h("b", null, offline ? "The console is unreachable" : "The cluster does not answer"),
    h("p", null, page && "This is the last known state. ", "The page goes on by itself when it is back."),
    h("p.remark", null, offline ? capital(offline) : frame?.trouble)),
  !offline && h("span", { "aria-hidden": "true" }, since(frame?.trouble_since_ms ?? 0)));
}

/** @param {Child} page */
export function framed(page) {
  const { view, name } = state.route;
  const color = state.frame?.color;
  return h(".layout", { class: color && "colored", vars: { cluster: color ?? "" } },
    h("button.skip", { onclick: () => document.querySelector("main")?.focus() }, "Skip to the content"),
    h("aside", null, brand(state.frame?.title), h("nav", { "aria-label": "Pages" }, SECTIONS.map(navigationLink)), controls()),
    h("main", { tabindex: -1, "data-view": page && view },
      outage(page), h(".page", { key: view === "keys" || `${view} ${name}` }, page)));
}

let loginError = "";

/** @param {SubmitEvent & {target: HTMLFormElement}} event */
async function submitLogin(event) {
  event.preventDefault();
  const form = new FormData(event.target);
  loginError = await logIn(String(form.get("user")), String(form.get("password"))).then(() => "", (error) =>
    error.cause === 403 ? "The name or the password is wrong." : `${capital(messageOf(error))}.`);
  state.redraw();
}

export function loginPage() {
  return h("main.login", null, h("form.card", { onsubmit: submitLogin },
    brand(state.login?.title),
    h("", null, h("h1", null, "Log in"), h("p.faint", null, "As a user of the store. You see and do what that user may.")),
    h("label.field", null, "User", h("input", { name: "user", required: true, autofocus: true, autocomplete: "username" })),
    h("label.field", null, "Password", h("input", { name: "password", type: "password", autocomplete: "current-password" })),
    loginError && h("p.alert.bad", { role: "alert" }, icon("warn"), h("span", null, loginError)),
    h("button.primary", { type: "submit" }, "Log in"),
    h("p.remark", null, "No password? A certificate does not log you in here. An administrator can add a user with ",
      h("code", null, "conclave user add NAME"), " and ", h("code", null, "conclave user grant-role NAME ROLE"), ".")));
}
