// The confirmation dialog for actions. An action uses the state that was shown at the click, and ignores later updates.

import { commandLine } from "./command.js";
import { draw, h, visible } from "./dom.js";
import { icon } from "./icons.js";
import { call, follow, messageOf } from "./live.js";
import { state } from "./state.js";
import { capital } from "./text.js";

const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("ask"));
/** @type {Question | null} */
let asked = null;
let toastTimer = 0;
/** The user's input for a refused action, kept while the action is offered again. @type {Record<string, string>} */
let retyped = {};

/** @param {string} tone @param {string} text */
function toast(tone, text) {
  draw("toast", h("p", { class: tone }, icon(tone), text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => draw("toast"), tone === "good" ? 4000 : 15000);
}

/** Ignores clicks for 500 ms, so that a double tap cannot confirm a question or a warning that has just appeared. */
const disarmBriefly = () => dialog.animate({ pointerEvents: ["none", "none"] }, 500);
/** Ignores Enter if the key repeats, or if the dialog has only just appeared. @param {KeyboardEvent} event */
const onkeydown = ({ key, repeat }) => key !== "Enter" || !(repeat || dialog.getAnimations().length > 0);

/** @param {unknown} error */
function outcomeOf(error) {
  const isKnown = error instanceof Error && error.cause && error.cause !== 504;
  return capital(messageOf(error)) + (isKnown ? "." : ". It is unknown whether this was done: look before you repeat it.");
}

/** Identifies the item that an action applies to, regardless of the item's state. @param {Action} action */
const subjectOf = ({ kind, name, target, key }) => visible(JSON.stringify([name, kind.endsWith("silence") ? key : target]));

/**
 * After an action is refused, shows the item's current state in the dialog, with the page's current button for the item.
 * @param {Question} question @param {string} refusal @param {Record<string, string>} typed
 */
function showRefusal(question, refusal, typed) {
  const buttons = [...document.querySelectorAll("button")].filter((one) => one.dataset.subject === subjectOf(question.action));
  const again = buttons.find((one) => one.textContent === question.verb && !one.disabled);
  const title = [...document.querySelectorAll(".card h2 a")].find((one) => one.textContent === visible(question.action.name));
  // For a row in a queue of waiters, use the whole card, which also shows the holders or the leader.
  const place = (buttons[0] ?? title)?.closest("table:not(.queue) tr, .finding-row, .card, .page");
  /** @type {Iterable<HTMLElement>} */
  const parts = place?.querySelectorAll(`:scope > td:not(.buttons), :scope > header :is(h2, p), .what, .usage, .alert > span,
    .queue tr:has(.good) > td:nth-child(-n + 3)`) ?? [];
  const texts = [...parts].map((part) => part.innerText.replace(/\n+/g, " ").trim()).filter(Boolean);
  const onclick = () => {
    retyped = typed;
    again?.click();
    retyped = {};
  };
  draw("ask", h("form", { key: refusal },
    h("h2", { id: "ask-title" }, question.title),
    h("p.alert.bad", { role: "alert" }, icon("warn"), h("span", null, refusal)),
    h(".field", null, "At present", h("b", null, texts.join(" · ") || "It is not on this page any more.")),
    h("footer", null,
      h("button", { type: "button", onclick: () => dialog.close() }, "Close"),
      again && h("button.primary", { type: "button", onclick }, `${question.verb}…`))));
}

/** @param {Question} question */
function ask(question) {
  const fields = [question.field ?? []].flat();
  const values = Object.fromEntries(fields.map((field) => [field.name, retyped[field.name] ?? field.value ?? ""]));
  const form = { command: "", warning: "", error: "", isBusy: false, isRefused: false };
  const body = () => ({ ...question.action, ...Object.fromEntries(fields.map(({ name }) => [name, values[name].trim()])) });
  const isOpen = () => asked === question && dialog.open;

  async function preview() {
    const typed = JSON.stringify(values);
    const answer = await call("command", body()).catch((error) => ({ error: `${capital(messageOf(error))}.` }));
    if (typed !== JSON.stringify(values) || form.isRefused) return;
    if (answer.warning && !form.warning) disarmBriefly();
    Object.assign(form, { command: "", warning: "", error: "" }, answer);
    if (isOpen()) show();
  }

  /** @param {SubmitEvent} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (form.isBusy) return;
    Object.assign(form, { isBusy: true, error: "" });
    show();
    // If the preview brings a new warning, show it and wait for a second confirmation.
    const wasWarned = form.warning !== "";
    await preview();
    if (form.warning && !wasWarned) {
      form.isBusy = false;
      return isOpen() ? show() : undefined;
    }
    const { error, warning } = await call("act", body()).catch((thrown) => ({ error: thrown }));
    Object.assign(form, { isBusy: false, error: error ? outcomeOf(error) : "", isRefused: error?.cause === 409 });
    if (state.pausedAt) follow();
    if (form.isRefused) disarmBriefly();
    if (form.error && isOpen()) return show();
    if (isOpen()) dialog.close();
    if (warning) return toast("warn", `${question.done}. Warning: ${warning}.`);
    toast(form.error ? "bad" : "good", form.error || question.done);
  }

  /** @param {InputEvent & {target: HTMLInputElement}} event */
  function oninput(event) {
    values[event.target.name] = event.target.value;
    preview();
  }

  function show() {
    if (form.isRefused) return showRefusal(question, form.error, values);
    draw("ask", h("form", { key: question, onsubmit },
      h("h2", { id: "ask-title" }, question.title),
      h("p", null, question.text),
      fields.map(({ name, label, required }, i) => h("label.field", null, label,
        h("input", { name, value: values[name], oninput, onkeydown, required, autofocus: i === 0, autocomplete: "off",
          maxlength: 256 }))),
      h(".field", null, "The same in a terminal", commandLine(form.command)),
      form.warning && h("p.alert.warn", { role: "alert" }, icon("warn"), h("span", null, form.warning)),
      form.error && h("p.alert.bad", { role: "alert" }, icon("warn"), h("span", null, form.error)),
      h("footer", null,
        h("button", { type: "button", autofocus: fields.length === 0, onclick: () => dialog.close() }, "Cancel"),
        h("button", { type: "submit", class: question.dangerous || form.warning ? "danger" : "primary",
          "aria-busy": String(form.isBusy) }, question.verb))));
  }

  asked = question;
  state.redrawDialog = () => void (isOpen() && form.isRefused && show());
  dialog.close();
  show();
  dialog.showModal();
  disarmBriefly();
  preview();
}

/** @param {boolean} may  by the user's permissions @param {Question} question */
export function actionButton(may, question) {
  if (!state.frame || state.frame.refusal) return null;
  const hindrance = !may ? "Your user has no permission to do this"
    : state.frame.trouble || state.offline ? "Not while the cluster is unreachable" : "";
  return h("button", {
    type: "button", disabled: hindrance !== "", title: hindrance || question.title, onclick: () => ask(question),
    "data-subject": subjectOf(question.action),
  }, question.verb);
}

/** Returns null for a finding that cannot be silenced. @param {Finding} finding */
export function silenceButton({ key, seen = "", may = false, section, name, text, silence }) {
  if (!key) return null;
  const item = name || `the ${section}`;
  const action = { kind: silence ? "unsilence" : "silence", name, key, seen };
  return actionButton(may, silence ? {
    action, verb: "Unsilence", title: `End this silence of ${item}?`, done: "The silence has ended",
    text: "The problem counts again, for the status and for the alerts.",
  } : {
    action, verb: "Silence", title: `Silence this problem of ${item}?`, done: "Silenced",
    text: `For a time, “${text}” becomes a note and raises no alert. Other problems still count.`,
    field: [{ name: "reason", label: "Reason, for others to see", required: true },
      { name: "value", label: "For how long, such as 12h or 30d", value: "7d", required: true }],
  });
}

/** @type {Field} */
export const REASON = { name: "reason", label: "Reason, for others to see (optional)" };
