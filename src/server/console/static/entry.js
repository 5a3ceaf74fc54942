// Shows one key or znode, with its earlier versions, and the dialogs that change it.
import {nameOf} from "./api.js";
import {fromHex, fromText, label, toHex, toText} from "./bytes.js";
import {changesOf} from "./changes.js";
import {field, input, openDialog} from "./dialog.js";
import {diff} from "./diff.js";
import {button, facts, h, loadSection, messageOf, note, section} from "./dom.js";
import {jsonType, plain, pretty, size} from "./format.js";
import {CHANGED} from "./stores.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./stores.js").Store} Store */
/** @typedef {import("./stores.js").Entry} Entry */

/** A text area turns carriage returns into line feeds, so a value with one is no editable text. @param {string} value */
const editableText = value => value.includes("\r") ? null : toText(value);
/** @param {string} text @param {string} encoding */
const parseValue = (text, encoding) => encoding === "text" ? fromText(text) : fromHex(text);
/** @param {Record<string, string>} values */
const valueOf = ({value, encoding}) => parseValue(value, encoding);

/** Creates the fields for a value. Changing the encoding converts the field, and never changes the value. */
function valueFields(value = "") {
  const text = editableText(value), problem = h("p", {class: "bad"});
  const area = /** @type {HTMLTextAreaElement} */ (h("textarea", {name: "value", spellcheck: "false"}, text ?? toHex(value)));
  const encoding = /** @type {HTMLSelectElement} */ (h("select", {name: "encoding"}, h("option", {}, "text"), h("option", {}, "hexadecimal")));
  encoding.value = text === null ? "hexadecimal" : "text";
  encoding.onchange = () => {
    const previous = encoding.value === "text" ? "hexadecimal" : "text";
    try {
      const bytes = parseValue(area.value, previous), converted = previous === "text" ? toHex(bytes) : editableText(bytes);
      if (converted === null) throw new Error("This value cannot be edited as text.");
      [area.value, problem.textContent] = [converted, ""];
    } catch (error) {
      [encoding.value, problem.textContent] = [previous, messageOf(error)];
    }
  };
  return [field("Value", area), field("Edit as", encoding), problem];
}

/** Says where a dialog writes, because all models and spaces may have a key of the same name. @param {Route} route */
function whereNote(route) {
  const model = {zookeeper: "A znode", consul: "A Consul key"}[route.get("model")] ?? "An etcd key";
  return note(`${model} in the space ${nameOf(route.space)}.`);
}

/** @param {Route} route @param {Store} store @param {string} folder */
export function openCreateDialog(route, store, folder) {
  const name = field("Name", input("key", {value: toText(folder) ?? "", required: true, class: "mono"}));
  openDialog("Create", [whereNote(route), name, ...valueFields()], "Create", async values => {
    await store.create(fromText(values.key), valueOf(values));
    route.with({key: fromText(values.key), revision: ""}).go();
  });
}

/**
 * If the space has been recreated or restored, an entry with another value may have the same version.
 * @param {Store} store @param {Entry} entry
 */
async function checkValue(store, entry) {
  if ((await store.get(entry.key))?.value !== entry.value) throw new Error(CHANGED);
}

/** Shows what a write would change. JSON is indented, unless that would hide the change. @param {string} before @param {string} after */
function preview(before, after) {
  if (before === after) return note("The value is unchanged.");
  const indents = jsonType(before) === "object" && jsonType(after) === "object" && pretty(before) !== pretty(after);
  const show = indents ? pretty : plain;
  return h(diff(show(before), show(after)), {id: "preview", "aria-label": "Changes to save"});
}

/** @param {Route} route @param {Store} store @param {Entry} entry */
function openEditDialog(route, store, entry) {
  const fields = h("div", {}, ...valueFields(entry.value)), changes = h("div", {}, preview(entry.value, entry.value));
  const consent = /** @type {HTMLInputElement} */ (h("input", {type: "checkbox", name: "consent"}));
  const question = h("label", {class: "warning choice", hidden: true}, consent, "Save it although it is no longer valid JSON");
  const breaksJson = (/** @type {string} */ value) => jsonType(entry.value) !== null && jsonType(value) === null;

  fields.oninput = () => {
    const {value, encoding} = /** @type {any} */ (consent.form).elements;
    try {
      changes.replaceChildren(preview(entry.value, parseValue(value.value, encoding.value)));
    } catch (error) {
      changes.replaceChildren(note(messageOf(error)));
    }
  };
  openDialog(`Edit ${label(entry.key)}`, [whereNote(route), fields, changes, question], "Save", async values => {
    const value = valueOf(values);
    question.hidden = !breaksJson(value);
    if (breaksJson(value) && !consent.checked) throw new Error("The stored value is valid JSON, and the new one is not. Nothing was written.");
    await checkValue(store, entry);
    await store.update(entry, value);
  });
}

/** `entry` has no version if the key does not exist. @param {Route} route @param {Store} store @param {Entry} entry @param {Entry} old */
function openRestoreDialog(route, store, entry, old) {
  const hadLease = !entry.version && old.facts.some(([name, value]) => name === "lease" && value);
  const content = [whereNote(route), hadLease && note("The key had a lease. It comes back without one."), preview(entry.value, old.value)];
  openDialog(`Restore ${label(entry.key)} as of revision ${old.version}?`, content, "Restore", async () => {
    if (entry.version) await checkValue(store, entry);
    await (entry.version ? store.update(entry, old.value) : store.create(entry.key, old.value));
    route.with({revision: ""}).go();
  });
}

/** @param {Route} route @param {Store} store @param {Entry} entry */
function actions(route, store, entry) {
  const edit = () => openEditDialog(route, store, entry);
  const undoable = route.get("model") ? "Only a backup can bring it back." : "quorate undo can bring it back until its history is compacted.";
  const remove = () => openDialog(`Delete ${label(entry.key)}?`, [whereNote(route), note(undoable)], "Delete",
    () => checkValue(store, entry).then(() => store.remove(entry)));
  return h("div", {class: "bar"}, button("Edit", edit), button("Delete", remove));
}

/** Shows how the version at the route's revision differs from the current one. @param {Route} route @param {Store} store @param {Entry} entry */
async function history(route, store, entry) {
  const older = (/** @type {Entry} */ than) => than.earlier && route.with({revision: than.earlier}).link("Earlier version");
  if (!route.get("revision")) return [h("p", {}, older(entry))];
  const close = route.with({revision: ""}).link("Close");
  try {
    const old = await store.get(entry.key, route.text("revision"));
    if (!old) return [note("The key did not exist at that revision."), close];
    return [h("h3", {}, `Changes since revision ${old.version}`), diff(pretty(old.value), pretty(entry.value)),
      h("p", {class: "bar"}, button("Restore this value", () => openRestoreDialog(route, store, entry, old)), older(old), close)];
  } catch (error) {
    return [note(/compacted/.test(messageOf(error)) ? "Earlier versions have been compacted." : messageOf(error)), close];
  }
}

/** @param {Route} route @param {Store} store */
export function entryPane(route, store) {
  const key = route.get("key");
  if (!key) return section("Value", note("Select a key to see its value."), route.form("Open", {key: "Any key, even a deleted one"}));
  return loadSection(label(key), async () => {
    const entry = await store.get(key);
    const changes = await changesOf(route, entry?.version ?? "");
    if (!entry) return [note("This key does not exist."), ...await history(route, store, {key, value: "", version: "", facts: []}), ...changes];
    return [
      actions(route, store, entry),
      entry.value ? h("pre", {id: "value", tabindex: 0}, pretty(entry.value)) : note("The value is empty."),
      facts([["size", size(entry.value.length) + (toText(entry.value) === null ? ", binary" : "")], ...entry.facts]),
      ...await history(route, store, entry),
      ...changes,
    ];
  });
}
