// An action asks first. It keeps what the page showed when its button was pressed, whatever comes later.

import { draw, h } from "./dom.js";
import { icon } from "./icons.js";
import { call, follow, messageOf } from "./live.js";
import { commandLine } from "./parts.js";
import { state } from "./state.js";
import { capital } from "./text.js";

const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("ask"));
/** @type {Question | null} */
let asked = null;
let toastTimer = 0;

/** @param {string} tone @param {string} text */
function toast(tone, text) {
  draw("toast", h("p", { class: tone }, icon(tone), text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => draw("toast"), tone === "good" ? 4000 : 15000);
}

/** @param {unknown} error */
function outcomeOf(error) {
  const isKnown = error instanceof Error && error.cause && error.cause !== 504;
  return capital(messageOf(error)) + (isKnown ? "." : ". It is unknown whether this was done: look before you repeat it.");
}

/** @param {Question} question */
function ask(question) {
  const { action, field } = question;
  const form = { value: field?.value ?? "", command: "", warning: "", error: "", isBusy: false };
  const body = () => ({ ...action, ...(field && { [field.name]: form.value.trim() }) });
  const isOpen = () => asked === question && dialog.open;

  async function preview() {
    const value = form.value;
    const answer = await call("command", body()).catch((error) => ({ error: `${capital(messageOf(error))}.` }));
    if (value !== form.value) return;
    form.command = answer.command ?? "";
    form.warning = answer.warning ?? "";
    form.error = answer.error ?? "";
    if (isOpen()) show();
  }

  /** @param {SubmitEvent} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (form.isBusy) return;
    Object.assign(form, { isBusy: true, error: "" });
    show();
    // Nobody has confirmed a warning that was not shown yet.
    const wasWarned = form.warning !== "";
    await preview();
    if (form.warning && !wasWarned) {
      form.isBusy = false;
      return isOpen() ? show() : undefined;
    }
    form.error = await call("act", body()).then(() => "", outcomeOf);
    form.isBusy = false;
    if (form.error && isOpen()) return show();
    if (isOpen()) dialog.close();
    toast(form.error ? "bad" : "good", form.error || question.done);
    if (state.pausedAt) follow();
  }

  /** @param {InputEvent & {target: HTMLInputElement}} event */
  function oninput(event) {
    form.value = event.target.value;
    preview();
  }

  function show() {
    draw("ask", h("form", { key: question, onsubmit },
      h("h2", { id: "ask-title" }, question.title),
      h("p", null, question.text),
      field && h("label.field", null, field.label,
        h("input", { value: form.value, oninput, autofocus: true, autocomplete: "off", maxlength: 256 })),
      h(".field", null, "The same in a terminal", commandLine(form.command)),
      form.warning && h("p.alert.warn", { role: "alert" }, icon("warn"), h("span", null, form.warning)),
      form.error && h("p.alert.bad", { role: "alert" }, icon("warn"), h("span", null, form.error)),
      h("footer", null,
        h("button", { type: "button", autofocus: !field, onclick: () => dialog.close() }, "Cancel"),
        h("button", { type: "submit", class: question.dangerous || form.warning ? "danger" : "primary",
          "aria-busy": String(form.isBusy) }, question.verb))));
  }

  asked = question;
  show();
  dialog.showModal();
  preview();
}

/** @param {boolean} may  by the user's rights @param {Question} question */
export function actionButton(may, question) {
  if (!state.frame || state.frame.refusal) return null;
  const hindrance = !may ? "Your user has no right to do this"
    : state.frame.trouble || state.offline ? "Not while the cluster is unreachable" : "";
  return h("button", {
    type: "button", disabled: hindrance !== "", title: hindrance || question.title, onclick: () => ask(question),
  }, question.verb);
}

/** @type {Question["field"]} */
export const REASON = { name: "reason", label: "Reason, for others to see (optional)" };
