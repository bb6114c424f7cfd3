import { h } from "./dom.js";
import { icon } from "./icons.js";

/** A command for a terminal, with a button that copies it. @param {string} command */
export function commandLine(command) {
  /** @param {MouseEvent & {currentTarget: HTMLElement}} event */
  const onclick = ({ currentTarget }) => {
    // Also select the text, because browsers offer no clipboard API without TLS.
    if (currentTarget.previousSibling) getSelection()?.selectAllChildren(currentTarget.previousSibling);
    navigator.clipboard?.writeText(command).catch(() => {});
  };
  // A line should not end between the dashes of a flag and its name.
  const pieces = command.split(/(?<= )(--[a-z-]+)/).map((piece, i) => (i % 2 === 1 ? h("span.flag", null, piece) : piece));
  return h(".command", null, h("code", null, pieces),
    h("button.quiet", { type: "button", "aria-label": "Copy the command", title: "Copy", onclick }, icon("copy")));
}
