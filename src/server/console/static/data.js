// The data view: the folders of one data model on the left, and the selected entry on the right.
import {label} from "./bytes.js";
import {button, h, loadSection, note, styled, table} from "./dom.js";
import {entryPane, openCreateDialog} from "./entry.js";
import {count, size} from "./format.js";
import {consulStore, etcdStore, znodeStore} from "./stores.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./stores.js").Store} Store */

const MODELS = [["", "etcd keys"], ["zookeeper", "znodes"], ["consul", "Consul keys"]];
// One page of a search ends after this many matches or keys, so that it takes a bounded time in any keyspace.
const SEARCH_MATCHES = 100, SEARCH_KEYS = 50_000;
const REUSE_FACTOR = 8;

/** @type {{id: string, stamp?: string, page: Promise<import("./stores.js").Page & {searched: number}>, reuseUntil: number} | undefined} */
let last;
addEventListener("changed", () => { last = undefined; });

/** @param {Route} route */
function storeOf(route) {
  if (route.get("model") === "zookeeper") return znodeStore(route.space);
  return route.get("model") === "consul" ? consulStore(route.space) : etcdStore(route.space, route.get("ledger") !== "");
}

/** @param {Store} store @param {string} folder @param {string} after @param {string} text */
async function search(store, folder, after, text) {
  /** @type {import("./stores.js").Page} */
  const found = {items: [], next: after};
  let searched = 0;
  while (found.next !== null && searched < SEARCH_KEYS) {
    const page = await store.scan(folder, found.next);
    for (const item of page.items) {
      if (found.items.length === SEARCH_MATCHES) return {...found, next: found.items.at(-1)?.key ?? null, searched};
      ++searched;
      if (item.key?.includes(text, folder.length)) found.items.push(item);
    }
    found.next = page.next;
  }
  return {...found, searched};
}

/** @param {Route} route @param {Store} store @param {string} folder */
function breadcrumbs(route, store, folder) {
  const open = (/** @type {string} */ path) => route.with({folder: path, after: "", search: ""});
  const links = [open("").link("top")];
  let path = store.root;
  for (const part of folder.slice(store.root.length).match(/[^/]*\/|[^/]+/g) ?? []) {
    links.push(styled("soft", "›"), open(path += part).link(label(part)));
  }
  return h("nav", {class: "bar mono", "aria-label": "Folder"}, ...links);
}

/**
 * Returns the route's page of names. A page can take seconds, so it is reused while nothing has changed, and otherwise
 * for several times as long as it took. Selecting a key therefore does not wait for it.
 * @param {Route} route @param {Store} store @param {string} folder
 */
async function loadPage(route, store, folder) {
  const id = route.with({key: "", revision: "", changes: "", deleted: ""}).url, stamp = await store.stamp?.(folder), start = performance.now();
  if (last?.id === id && (start < last.reuseUntil || (stamp && stamp === last.stamp))) return last.page;
  const text = route.get("search"), after = route.get("after");
  const page = (text ? search(store, folder, after, text) : store.list(folder, after)).then(async found => {
    await store.measure?.(found.items);
    return {searched: 0, ...found};
  });
  const loading = last = {id, stamp, page, reuseUntil: Infinity};
  try {
    return await page;
  } catch (error) {
    loading.id = "";
    throw error;
  } finally {
    loading.reuseUntil = performance.now() + REUSE_FACTOR * (performance.now() - start);
  }
}

/** @param {Route} route @param {Store} store @param {string} folder */
async function listing(route, store, folder) {
  const text = route.get("search"), page = await loadPage(route, store, folder);
  const start = folder.lastIndexOf("/") + 1, [one, many] = store.root ? ["child", "children"] : ["key", "keys"];
  const rows = page.items.map(item => {
    const target = route.with({key: item.key, revision: "", ...item.folder ? {folder: item.folder, after: ""} : {}});
    const path = item.folder ?? item.key ?? "";
    return [styled("mono", target.link(label(path.slice(start) || path), item.key === route.get("key"))),
      item.folder && item.count !== undefined && `${count(item.count)} ${item.count === 1 ? one : many}`,
      item.bytes !== undefined && size(item.bytes)];
  });
  const isWhole = page.next === null && !route.get("after");
  const noMatch = isWhole ? "No name matches." : "There is no match on this page.";
  const mayHideKeys = await store.mayHideKeys?.();
  return [
    table("Keys", ["name", "contains", "size"], rows, text ? noMatch : mayHideKeys ? "No key is visible here." : "This folder is empty."),
    mayHideKeys && note("The list has only the keys that you may read."),
    text && note(`Searched ${count(page.searched)} names${page.next === null ? "." : ". There are more on the next page."}`),
    route.pager(page.next),
  ];
}

/** @param {Route} route @returns {Promise<Node[]>} */
export async function dataView(route) {
  const store = storeOf(route), ledger = route.get("ledger");
  // A folder of znodes is a whole path. In the other models, it may be any prefix.
  const folder = store.root ? `/${route.get("folder")}/`.replace(/\/+/g, "/") : route.get("folder");
  const [keys, entry] = await Promise.all([loadSection("Keys", () => listing(route, store, folder)), entryPane(route, store)]);
  entry.id = "entry";
  // The controls stay if the listing fails, because a user may be allowed to read only another folder.
  keys.firstElementChild?.after(
    route.form("Show", {folder: store.root ? "Folder" : "Folder or prefix", search: "Search names below it"}),
    h("p", {class: "bar"}, button("Create", () => openCreateDialog(route, store, folder)),
      !route.get("model") && route.with({deleted: "1", key: "", revision: "", changes: ""}).link("Restore a deleted key"),
      !route.get("model") && route.with({ledger: ledger ? "" : "shown"}).link(`${ledger ? "Hide" : "Show"} Quorate's ledger keys`)),
    breadcrumbs(route, store, folder));
  const tabs = MODELS.map(([model, title]) => route.to("data", {model}).link(title, model === route.get("model")));
  return [h("nav", {class: "tabs", "aria-label": "Data model"}, ...tabs), h("div", {class: "columns"}, keys, entry)];
}
