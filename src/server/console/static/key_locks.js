// Lists the locks and elections that etcd's recipes build from keys, as `quorate lock` and `quorate elect` do. Each
// client writes the key NAME/LEASE with that lease. The oldest key below NAME/ holds the lock, and the others wait.
import {gateway} from "./api.js";
import {label} from "./bytes.js";
import {h, note, styled, table} from "./dom.js";
import {count, hexId} from "./format.js";
import {etcdStore, prefixEnd} from "./stores.js";

/** @typedef {import("./route.js").Route} Route */

const LOCKS_SHOWN = 50, KEYS_SHOWN = 10, LEASES_SEARCHED = 100, LEASE_KEYS_MAX = 1000;

/** @type {Set<string>} The leases with so many keys that they are not read again. */
const largeLeases = new Set();

/** @param {{key?: string, lease?: string}} item */
const isLockKey = ({key = "", lease}) => Boolean(lease) && key.endsWith(`/${hexId(lease)}`);

/** @param {string} space */
async function keysOfLeases(space) {
  /** @type {{leases?: {ID: string}[]}} */
  const {leases = []} = await gateway(space, "lease/leases");
  const searched = leases.slice(0, LEASES_SEARCHED).filter(({ID}) => !largeLeases.has(ID));
  const items = await Promise.all(searched.map(async ({ID}) => {
    /** @type {{keys?: string[]}} */
    const {keys = []} = await gateway(space, "lease/timetolive", {ID, keys: true});
    if (keys.length > LEASE_KEYS_MAX) largeLeases.add(ID);
    return keys.map(key => ({key: atob(key), lease: ID}));
  }));
  return {items: items.flat(), isComplete: searched.length === leases.length};
}

/** No index lists these locks, so this searches the first keys and then the first leases. @param {string} space @param {string} prefix */
async function findNames(space, prefix) {
  const page = await etcdStore(space, false).scan(prefix, "");
  const byLease = page.next === null ? {items: [], isComplete: true}
    : await keysOfLeases(space).catch(() => ({items: [], isComplete: false}));
  const keys = [...page.items, ...byLease.items].filter(isLockKey).map(({key = ""}) => key).filter(key => key.startsWith(prefix));
  return {names: [...new Set(keys.map(key => key.slice(0, key.lastIndexOf("/"))))].sort(), isComplete: byLease.isComplete};
}

/** @param {Route} route @param {string} name */
async function lockRows(route, name) {
  const range = {key: btoa(`${name}/`), range_end: btoa(prefixEnd(`${name}/`)), sort_target: "CREATE", sort_order: "ASCEND", limit: KEYS_SHOWN};
  /** @type {{kvs?: any[], count?: number} | null} A user may be allowed to read only some of the keys. */
  const queue = await gateway(route.space, "kv/range", range).catch(() => null);
  if (!queue) return [[styled("mono", label(name)), "not known"]];

  const {kvs = [], count: total = 0} = queue;
  const rows = kvs.map((kv, at) => [!at && styled("mono", label(name)), at ? `waits, no. ${at}` : "holds",
    styled("mono", route.to("data", {folder: `${name}/`, key: atob(kv.key)}).link(label(atob(kv.key)))),
    styled("mono", label(atob(kv.value ?? ""))), kv.create_revision]);
  return total > kvs.length ? [...rows, [false, `${count(total - kvs.length)} more wait`]] : rows;
}

/** @param {Route} route */
export async function keyLocks(route) {
  const {names, isComplete} = await findNames(route.space, route.get("search"));
  const rows = await Promise.all(names.slice(0, LOCKS_SHOWN).map(name => lockRows(route, name)));
  const isPartial = !isComplete || names.length > LOCKS_SHOWN;
  return [
    note("These are the keys named NAME/LEASE that you may read, as quorate lock, quorate elect and etcd's libraries write them. " +
      "They have no age and no token. The locks of ZooKeeper's recipes are not listed: open their znodes under Data."),
    table("Locks made of keys", ["lock", "state", "key", "value", "created at revision"], rows.flat(), "None was found."),
    isPartial && h("p", {class: "warning"}, "There may be more. To find a lock, search for its name above."),
  ];
}
