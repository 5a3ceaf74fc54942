// Modal forms. A dialog is outside the part of the page that updates, so it keeps the state that it was opened with.
import {button, h, messageOf} from "./dom.js";

/** Creates a labelled control. @param {string} label @param {HTMLElement} control */
export const field = (label, control) => h("label", {}, label, control);
/** @param {string} name @param {import("./dom.js").Attributes} attributes */
export const input = (name, attributes = {}) => h("input", {name, autocomplete: "off", spellcheck: "false", ...attributes});

/**
 * Shows a form, and calls `submit` with its values. If `submit` fails, the form stays open and shows the error.
 * @param {string} title
 * @param {import("./dom.js").Child[]} content
 * @param {string} action The label of the button.
 * @param {(values: Record<string, string>) => Promise<unknown>} submit
 */
export function openDialog(title, content, action, submit) {
  const problem = h("p", {class: "bad", role: "alert"});
  const dialog = /** @type {HTMLDialogElement} */ (h("dialog", {"aria-label": title, onclose: () => dialog.remove()}));
  let busy = false;
  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (busy) return;
    busy = true;
    const controls = /** @type {NodeListOf<HTMLInputElement>} */ (dialog.querySelectorAll("[name]"));
    try {
      await submit(Object.fromEntries(Array.from(controls, control => [control.name, control.value])));
      dialog.close();
      dispatchEvent(new Event("changed"));
    } catch (error) {
      problem.textContent = messageOf(error);
    }
    busy = false;
  }
  // If the form has no field, Cancel gets the focus, so that a stray Enter does no harm.
  const buttons = h("div", {class: "bar"}, button("Cancel", () => dialog.close()), h("button", {}, action));
  dialog.append(h("form", {onsubmit}, h("h2", {}, title), ...content, problem, buttons));
  document.body.append(dialog);
  dialog.showModal();
}
