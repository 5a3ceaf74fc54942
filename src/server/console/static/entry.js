// Shows one key or znode, with its earlier versions, and the dialogs that change it.
import {nameOf} from "./api.js";
import {fromText, label, toText} from "./bytes.js";
import {changesOf} from "./changes.js";
import {lastRevisionOf, recentDeletions} from "./deleted.js";
import {field, input, openDialog} from "./dialog.js";
import {diffValues} from "./diff.js";
import {button, facts, h, loadSection, messageOf, note, section} from "./dom.js";
import {createEditor} from "./editor.js";
import {jsonType, pretty, size} from "./format.js";
import {Write} from "./write.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./stores.js").Store} Store */
/** @typedef {import("./stores.js").Entry} Entry */

/** Only etcd's keys have earlier versions in the store. @param {Route} route */
const hasVersions = route => !route.get("model");

/** Says where a dialog writes, because all models and spaces may have a key of the same name. @param {Route} route */
function whereNote(route) {
  const model = {zookeeper: "A znode", consul: "A Consul key"}[route.get("model")] ?? "An etcd key";
  return note(`${model} in the space ${nameOf(route.space)}.`);
}

/** @param {Route} route @param {Store} store @param {string} folder */
export function openCreateDialog(route, store, folder) {
  const name = input("key", {value: toText(folder) ?? "", required: true, class: "mono"});
  const editor = createEditor(), write = new Write(store, null);
  openDialog("Create", [whereNote(route), field("Name", name), editor.element, write.element], "Create", async () => {
    const key = fromText(name.value), notice = await write.attempt(key, editor.value());
    route.with({key, revision: ""}).go();
    return notice;
  }, () => editor.isEdited() || name.value !== name.defaultValue);
}

/** Creates an element that shows what a write would change, and a function that updates it. @param {Write} write @param {() => string} value */
function createPreview(write, value) {
  const element = h("div");
  function update() {
    try {
      const isSame = write.storedValue === value();
      element.replaceChildren(isSame ? note("The value is unchanged.")
        : h(diffValues(write.storedValue, value()), {id: "preview", "aria-label": "Changes to save"}));
    } catch (error) {
      element.replaceChildren(note(messageOf(error)));
    }
  }
  update();
  return {element, update};
}

/** @param {Route} route @param {Store} store @param {Entry} entry */
function openEditDialog(route, store, entry) {
  const editor = createEditor(entry.value), write = new Write(store, entry), preview = createPreview(write, editor.value);
  const consent = input("consent", {type: "checkbox"});
  const question = h("label", {class: "warning choice", hidden: true}, consent, "Save it although it is no longer valid JSON");

  editor.element.oninput = preview.update;
  openDialog(`Edit ${label(entry.key)}`, [whereNote(route), editor.element, preview.element, question, write.element], "Save", async () => {
    const value = editor.value(), breaksJson = jsonType(write.storedValue) !== null && jsonType(value) === null;
    question.hidden = !breaksJson;
    if (breaksJson && !consent.checked) throw new Error("The stored value is valid JSON, and the new one is not. To save it, tick the box.");
    return write.attempt(entry.key, value).finally(preview.update);
  }, editor.isEdited);
}

/** @param {Route} route @param {Store} store @param {Entry | null} entry Null if the key does not exist. @param {Entry} old */
function openRestoreDialog(route, store, entry, old) {
  const write = new Write(store, entry), preview = createPreview(write, () => old.value);
  const hadLease = !entry && old.facts.some(([name, value]) => name === "lease" && value);
  const content = [whereNote(route), hadLease && note("The key had a lease. It comes back without one."), preview.element, write.element];
  openDialog(`Restore ${label(old.key)} as of revision ${old.version}?`, content, "Restore", async () => {
    const notice = await write.attempt(old.key, old.value).finally(preview.update);
    route.with({revision: ""}).go();
    return notice;
  });
}

/** @param {Route} route @param {Store} store @param {Entry} entry */
function openDeleteDialog(route, store, entry) {
  const write = new Write(store, entry);
  const undoable = hasVersions(route) ? "You can restore it until its history is compacted." : "Only a backup can bring it back.";
  openDialog(`Delete ${label(entry.key)}?`, [whereNote(route), note(undoable), write.element], "Delete", async () => {
    const notice = await write.attempt(entry.key, null);
    // Only root can look up the last revision of a deleted key, so the URL keeps it.
    if (hasVersions(route)) route.with({revision: write.stored?.version}).go();
    return notice;
  });
}

/**
 * Shows the version at a revision, and how it differs from the current one.
 * @param {Route} route @param {Store} store @param {Entry | null} entry Null if the key does not exist.
 */
async function history(route, store, entry) {
  if (!hasVersions(route)) return [];
  const older = (/** @type {Entry | null} */ than) => than?.earlier && route.with({revision: than.earlier}).link("Earlier version");
  const revision = route.text("revision") || (entry ? "" : await lastRevisionOf(route));
  if (!revision) return [h("p", {}, older(entry))];

  const close = entry && route.with({revision: ""}).link("Close");
  try {
    const old = await store.get(route.get("key"), revision);
    if (!old) return [note("The key did not exist at that revision."), close];
    const shown = entry ? [h("h3", {}, `Changes since revision ${old.version}`), diffValues(old.value, entry.value)]
      : [h("h3", {}, `Its value at revision ${old.version}`), h("pre", {id: "deleted-value", tabindex: 0}, pretty(old.value))];
    return [...shown, h("p", {class: "bar"}, button("Restore this value", () => openRestoreDialog(route, store, entry, old)), older(old), close)];
  } catch (error) {
    return [note(/compacted/.test(messageOf(error)) ? "Earlier versions have been compacted." : messageOf(error)), close];
  }
}

/** @param {Route} route @param {Store} store */
export function entryPane(route, store) {
  const key = route.get("key");
  const openByName = route.form("Open", {key: "Any key, even a deleted one"});
  if (!key && route.get("deleted") && hasVersions(route)) {
    return loadSection("Deleted keys", async () => [openByName, ...await recentDeletions(route)]);
  }
  if (!key) return section("Value", note("Select a key to see its value."), openByName);
  return loadSection(label(key), async () => {
    const entry = await store.get(key);
    const past = [...await history(route, store, entry), ...await changesOf(route, entry?.version ?? "")];
    if (!entry) return [note("This key does not exist."), ...past];
    return [
      h("div", {class: "bar"}, button("Edit", () => openEditDialog(route, store, entry)),
        button("Delete", () => openDeleteDialog(route, store, entry))),
      entry.value ? h("pre", {id: "value", tabindex: 0}, pretty(entry.value)) : note("The value is empty."),
      facts([["size", size(entry.value.length) + (toText(entry.value) === null ? ", binary" : "")], ...entry.facts]),
      ...past,
    ];
  });
}
