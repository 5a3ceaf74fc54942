// Finds deleted etcd keys and their last values, so that the user can restore them. This needs root of the space.
import {credentials, gateway, isFailure} from "./api.js";
import {fromText, label} from "./bytes.js";
import {note, styled, table} from "./dom.js";
import {count, time} from "./format.js";

/** @typedef {import("./route.js").Route} Route */

const SHOWN_DELETIONS = 50, SHOWN_ROUTINE_DELETIONS = 10, DAY_MS = 86_400_000, REUSE_MS = 30_000;

/** @type {{id: string, until: number, result: Promise<any>} | undefined} */
let last;
addEventListener("changed", () => { last = undefined; });

/**
 * The members scan their journals for a history, so the last result is reused.
 * @template T
 * @param {Route} route @param {() => Promise<T>} load @returns {Promise<T>}
 */
function reuse(route, load) {
  const id = JSON.stringify([route.url, credentials(route.space)]);
  if (last?.id !== id || performance.now() > last.until) last = {id, until: performance.now() + REUSE_MS, result: load()};
  return last.result;
}

/** Returns the revision at which a deleted key had its last value, or an empty text if that is unknown. @param {Route} route */
export const lastRevisionOf = route => reuse(route, async () => {
  /** @type {{versions?: {read_at?: string}[]}} */
  const {versions = []} = await gateway(route.space, "journal/history", {key: btoa(route.get("key")), kind: "key"}).catch(() => ({}));
  return versions.find(one => one.read_at)?.read_at ?? "";
});

/** Expired keys, and those that may be a lock's NAME/LEASE, must not crowd out the others. @param {{operation: string, key?: string}} change */
const isRoutine = ({operation, key = ""}) => operation === "expire" || /\/[0-9a-f]{12,16}$/.test(key);

/** @param {Route} route */
async function loadDeletions(route) {
  const query = {key: btoa(route.get("folder")), prefix: true, kind: "key", since_ms: Date.now() - DAY_MS};
  /** @type {any[]} */
  let deletions = [];
  for (let page = {more: true, last_index: "0", changes: [], missing_members: []}; page.more;) {
    page = await gateway(route.space, "journal/history", {...query, after_index: page.last_index, skip_members: page.missing_members});
    const all = [...deletions, ...(page.changes ?? []).filter(({operation}) => operation !== "put")];
    deletions = [...all.filter(isRoutine).slice(-SHOWN_ROUTINE_DELETIONS), ...all.filter(one => !isRoutine(one)).slice(-SHOWN_DELETIONS)];
  }
  return deletions.reverse();
}

/** The journal writes some bytes of a key as \xHH. @param {string} text */
const keyOf = text => fromText(text).replace(/\\x([0-9a-f]{2})/gi, (_, pair) => String.fromCharCode(parseInt(pair, 16)));

/** Lists the latest deletions below the route's folder. @param {Route} route */
export async function recentDeletions(route) {
  const deletions = await reuse(route, () => loadDeletions(route)).catch(error => {
    throw isFailure(error, "denied") ? new Error(`Only root of the space can list deleted keys (${error.text}).`) : error;
  });
  const rows = deletions.map(deletion => {
    const key = keyOf(deletion.key ?? "");
    const name = deletion.end ? `${count(deletion.count)} in a range from ${label(key)}` : route.with({key, deleted: ""}).link(label(key));
    return [styled("mono", name), time(deletion.time_ms), deletion.caller ?? "-"];
  });
  return [
    note(`These are the last ${SHOWN_DELETIONS} deletions below this folder that the journal has recorded in the past day, ` +
      `and then the last ${SHOWN_ROUTINE_DELETIONS} keys that have expired or look like those of locks. ` +
      "Select a key to restore it. To restore a range, run quorate undo."),
    table("Deleted keys", ["key", "time", "caller"], rows, "None was recorded."),
  ];
}
