// Modal forms. A dialog is outside the part of the page that updates, so it keeps the state that it was opened with.
import {isFailure} from "./api.js";
import {button, byId, h, messageOf} from "./dom.js";

const UNCONFIRMED = "Your request was not confirmed, and may still take effect.";

/** Creates a labelled control. @param {string} label @param {HTMLElement} control */
export const field = (label, control) => h("label", {}, label, control);
/** @param {string} name @param {import("./dom.js").Attributes} attributes */
export const input = (name, attributes = {}) =>
  /** @type {HTMLInputElement} */ (h("input", {name, autocomplete: "off", spellcheck: "false", ...attributes}));

/** Shows a message above the view. An empty text removes the message. @param {string} text */
export function showNotice(text) {
  byId("notice").replaceChildren(...text ? [h("section", {class: "bar"}, text, button("Dismiss", () => showNotice("")))] : []);
}

/**
 * Shows a form, and calls `submit` with its values. If `submit` fails, the form stays open and shows the error. If it
 * returns a text, that text is shown after the form has closed.
 *
 * A request cannot be taken back, so the form cannot be closed while `submit` runs.
 * @param {string} title
 * @param {import("./dom.js").Child[]} content
 * @param {string} action The label of the button.
 * @param {(values: Record<string, string>) => Promise<string | void>} submit
 * @param {() => boolean} hasUnsavedText If it returns true, the form asks before it closes.
 */
export function openDialog(title, content, action, submit, hasUnsavedText = () => false) {
  const dialog = /** @type {HTMLDialogElement} */ (h("dialog", {"aria-label": title}));
  const controls = /** @type {HTMLFieldSetElement} */ (h("fieldset"));
  const problem = h("p", {class: "bad", role: "alert"}), remedy = h("span"), pending = h("p", {class: "warning", role: "status"});
  let isUnconfirmed = false;

  /** @param {Event} event */
  function warnBeforeUnload(event) {
    if (controls.disabled || hasUnsavedText()) event.preventDefault();
  }

  function close() {
    removeEventListener("beforeunload", warnBeforeUnload);
    dialog.onclose = null;
    dialog.close();
    dialog.remove();
  }

  /** @param {string} text @param {...HTMLElement} buttons */
  function showProblem(text, ...buttons) {
    problem.textContent = text;
    remedy.replaceChildren(...buttons);
    if (text) remedy.scrollIntoView({block: "nearest"});
  }

  function abandon() {
    close();
    if (isUnconfirmed) showNotice(UNCONFIRMED);
  }

  function cancel() {
    if (controls.disabled) return;
    const state = isUnconfirmed ? UNCONFIRMED : "Your text is not saved.";
    if (hasUnsavedText()) showProblem(`${state} Do you want to discard your text?`, button("Discard", abandon));
    else abandon();
  }

  /** Offers a login in a second dialog, so that this one keeps its text. @param {unknown} error */
  function showError(error) {
    if (!isFailure(error, "needs-login") || error.space === undefined) {
      showProblem(messageOf(error));
      return;
    }
    showProblem(error.message, button("Log in", () => {
      showProblem("");
      dispatchEvent(new CustomEvent("login-wanted", {detail: error.space}));
    }));
  }

  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (controls.disabled) return;
    const fields = /** @type {NodeListOf<HTMLInputElement>} */ (dialog.querySelectorAll("[name]"));
    const focused = /** @type {HTMLElement | null} */ (document.activeElement);
    showProblem("");
    controls.disabled = true;
    pending.textContent = "Waiting for the member. The request cannot be cancelled.";

    try {
      const notice = await submit(Object.fromEntries(Array.from(fields, ({name, value}) => [name, value])));
      close();
      showNotice(notice ?? "");
      dispatchEvent(new Event("changed"));
    } catch (error) {
      isUnconfirmed ||= isFailure(error, "unconfirmed");
      controls.disabled = false;
      pending.textContent = "";
      focused?.focus();
      showError(error);
    }
  }

  dialog.oncancel = event => {
    event.preventDefault();
    cancel();
  };
  // Browsers let a page prevent only the first of several presses of Escape.
  dialog.onclose = () => dialog.showModal();
  addEventListener("beforeunload", warnBeforeUnload);

  // If the form has no field, Cancel gets the focus, so that a stray Enter does no harm.
  controls.append(h("div", {}, ...content), problem, pending, h("div", {class: "bar"}, button("Cancel", cancel), h("button", {}, action), remedy));
  dialog.append(h("form", {onsubmit}, h("h2", {}, title), controls));
  showNotice("");
  document.body.append(dialog);
  dialog.showModal();
}
