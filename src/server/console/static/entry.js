// Shows one key or znode, with its earlier versions, and the dialogs that change it.
import {fromHex, fromText, label, toHex, toText} from "./bytes.js";
import {field, input, openDialog} from "./dialog.js";
import {diff} from "./diff.js";
import {button, facts, h, loadSection, messageOf, note, section} from "./dom.js";
import {pretty, size} from "./format.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./stores.js").Store} Store */
/** @typedef {import("./stores.js").Entry} Entry */

/** A text area turns carriage returns into line feeds, so a value that has one is edited in hexadecimal. */
function valueFields(value = "") {
  const text = value.includes("\r") ? null : toText(value);
  const encodings = ["text", "hexadecimal"].map(name => h("option", {selected: name === "hexadecimal" && text === null}, name));
  return [
    field("Value", h("textarea", {name: "value", spellcheck: "false"}, text ?? toHex(value))),
    field("Read the value as", h("select", {name: "encoding"}, ...encodings)),
  ];
}
/** @param {Record<string, string>} values */
const valueOf = ({value, encoding}) => encoding === "text" ? fromText(value) : fromHex(value);

/** @param {Route} route @param {Store} store @param {string} folder */
export function openCreateDialog(route, store, folder) {
  const name = field("Name", input("key", {value: toText(folder) ?? "", required: true, class: "mono"}));
  openDialog("Create", [name, ...valueFields()], "Create", async values => {
    await store.create(fromText(values.key), valueOf(values));
    route.with({key: fromText(values.key), revision: ""}).go();
  });
}

/** @param {Store} store @param {Entry} entry */
function actions(store, entry) {
  const name = label(entry.key);
  const edit = () => openDialog(`Edit ${name}`, valueFields(entry.value), "Save", values => store.update(entry, valueOf(values)));
  const remove = () => openDialog(`Delete ${name}?`, [note("This cannot be undone.")], "Delete", () => store.remove(entry));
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
      h("p", {class: "bar"}, older(old), close)];
  } catch (error) {
    return [note(/compacted/.test(messageOf(error)) ? "Earlier versions have been compacted." : messageOf(error)), close];
  }
}

/** @param {Route} route @param {Store} store */
export function entryPane(route, store) {
  const key = route.get("key");
  if (!key) return section("Value", note("Select a key to see its value."));
  return loadSection(label(key), async () => {
    const entry = await store.get(key);
    if (!entry) return [note("This key does not exist.")];
    return [
      actions(store, entry),
      entry.value ? h("pre", {id: "value", tabindex: 0}, pretty(entry.value)) : note("The value is empty."),
      facts([["size", size(entry.value.length) + (toText(entry.value) === null ? ", binary" : "")], ...entry.facts]),
      ...await history(route, store, entry),
    ];
  });
}
