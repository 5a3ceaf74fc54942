// Builds and updates the page. Strings always become text nodes, so stored data is never parsed as markup.

/** @typedef {Node | string | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | undefined | ((event: Event) => unknown)>} Attributes */

const HANDLERS = /** @type {const} */ (["onclick", "onsubmit"]);
const MANY_COLUMNS = 8;

/**
 * Creates an element. An attribute that is false or undefined is left out, and so is such a child.
 * @param {string | Element} tag
 * @param {Attributes} attributes
 * @param {...Child} children
 * @returns {HTMLElement}
 */
export function h(tag, attributes = {}, ...children) {
  const element = /** @type {HTMLElement} */ (typeof tag === "string" ? document.createElement(tag) : tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Object.assign(element, {[name]: value});
    else if (value !== false && value !== undefined) element.setAttribute(name, String(value));
  }
  for (const child of children) if (child) element.append(child);
  return element;
}

/**
 * Makes the children of `parent` equal to `nodes`. It keeps the existing nodes where it can, so that an update
 * preserves the focus, the selection, typed text and a screen reader's position.
 * @param {Element} parent
 * @param {Node[]} nodes
 */
export function patch(parent, nodes) {
  nodes.forEach((fresh, at) => {
    const old = parent.childNodes[at];
    if (!old) parent.append(fresh);
    else if (old.nodeName !== fresh.nodeName) old.replaceWith(fresh);
    else if (old instanceof Element && fresh instanceof Element) patchElement(old, fresh);
    else if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

/** @param {Element} old @param {Element} fresh */
function patchElement(old, fresh) {
  if (old instanceof HTMLInputElement && fresh instanceof HTMLInputElement && old.defaultValue !== fresh.defaultValue) {
    old.value = fresh.defaultValue;
  }
  // The attribute `open` records that the user has unfolded a <details> element.
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name) && name !== "open") old.removeAttribute(name);
  for (const {name, value} of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (old instanceof HTMLElement && fresh instanceof HTMLElement) {
    for (const name of HANDLERS) Object.assign(old, {[name]: fresh[name]});
  }
  patch(old, [...fresh.childNodes]);
}

/** @param {string} id */
export const byId = id => /** @type {HTMLElement} */ (document.getElementById(id));
/** @param {string | undefined} style @param {...Child} children */
export const styled = (style, ...children) => h("span", {class: style}, ...children);
/** @param {string} text */
export const note = text => h("p", {class: "soft"}, text);
/** @param {string} title @param {...Child} children */
export const section = (title, ...children) => h("section", {}, h("h2", {}, title), ...children);
/** @param {string} label @param {() => unknown} onclick */
export const button = (label, onclick) => h("button", {type: "button", onclick}, label);
/** @param {unknown} error */
export const messageOf = error => error instanceof Error ? error.message : String(error);

/**
 * Creates a table whose first column names each row. Without rows, it creates a note instead.
 * @param {string} label
 * @param {string[]} columns
 * @param {Child[][]} rows
 */
export function table(label, columns, rows, empty = "None.") {
  if (rows.length === 0) return note(empty);
  const cells = (/** @type {Child[]} */ row) =>
    columns.map((column, at) => h(at ? "td" : "th", at ? {"data-label": column} : {scope: "row"}, row[at]));
  return h("table", {"aria-label": label, class: columns.length > MANY_COLUMNS && "many-columns"},
    h("thead", {}, h("tr", {}, ...columns.map(column => h("th", {scope: "col"}, column)))),
    h("tbody", {}, ...rows.map(row => h("tr", {}, ...cells(row)))));
}

/** @param {[string, Child][]} pairs */
export const facts = pairs =>
  h("dl", {}, ...pairs.flatMap(([name, value]) => value ? [h("dt", {}, name), h("dd", {}, value)] : []));

/**
 * Creates a section from data that may fail to load. A failure is shown in the section, and spoils no other section.
 * @param {string} title
 * @param {() => Promise<Child[]>} load
 */
export async function loadSection(title, load) {
  try {
    return section(title, ...await load());
  } catch (error) {
    return section(title, h("p", {class: "warning"}, messageOf(error)));
  }
}
