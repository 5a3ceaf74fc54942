// The fields in which the user types a value, as text or in hexadecimal.
import {fromHex, fromText, toHex, toText} from "./bytes.js";
import {field} from "./dialog.js";
import {h, messageOf} from "./dom.js";

/** A text area turns carriage returns into line feeds, so a value with one is no editable text. @param {string} value */
const editableText = value => value.includes("\r") ? null : toText(value);

/** Changing the encoding converts the field, and never changes the value. `value` throws if the hexadecimal is malformed. */
export function createEditor(initial = "") {
  const text = editableText(initial), problem = h("p", {class: "bad"});
  const area = /** @type {HTMLTextAreaElement} */ (h("textarea", {name: "value", spellcheck: "false"}, text ?? toHex(initial)));
  const encoding = /** @type {HTMLSelectElement} */ (h("select", {name: "encoding"}, h("option", {}, "text"), h("option", {}, "hexadecimal")));
  // The list shows a new choice before the field has been converted, so it cannot tell how to read the field.
  let isHex = text === null;
  const value = () => isHex ? fromHex(area.value) : fromText(area.value);

  encoding.selectedIndex = Number(isHex);
  encoding.onchange = () => {
    try {
      const converted = isHex ? editableText(value()) : toHex(value());
      if (converted === null) throw new Error("This value cannot be edited as text.");
      area.value = converted;
      isHex = !isHex;
      problem.textContent = "";
    } catch (error) {
      encoding.selectedIndex = Number(isHex);
      problem.textContent = messageOf(error);
    }
  };

  function isEdited() {
    try {
      return value() !== initial;
    } catch {
      return true;
    }
  }
  return {element: h("div", {}, field("Value", area), field("Edit as", encoding), problem), value, isEdited};
}
