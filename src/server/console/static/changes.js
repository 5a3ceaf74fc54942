// Shows who changed a key, as in `quorate history`. The key may have been deleted.
import {credentials, gateway} from "./api.js";
import {h, messageOf, note, table} from "./dom.js";
import {count, time} from "./format.js";

/** @typedef {import("./route.js").Route} Route */

const SHOWN_CHANGES = 50, REUSE_MS = 10_000;
/** @type {Record<string, string>} */
const KINDS = {zookeeper: "znode", consul: "consul-key"};
/** @type {Record<string, string>} */
const LEVELS = {all: "Every write was recorded", deletions: "Only deletions were recorded", gap: "Gap: nothing was recorded"};

/** The members scan their journals for a history, so it is reused. @type {{id: string, until: number, history: ReturnType<typeof load>}} */
let last;

/** @param {any} period */
const levelOf = ({level, excluded}) => LEVELS[level] + (excluded ? `, except below ${excluded.join(", ")},` : "");

/** @param {string} word @param {string | undefined} ms */
const bound = (word, ms) => ms ? ` ${word} ${time(ms)}` : "";

/** @param {Route} route */
async function load(route) {
  /** @type {Record<string, any[]>} */
  const all = {changes: [], periods: [], versions: [], missing: []};
  const query = {key: btoa(route.get("key")), kind: KINDS[route.get("model")] ?? "key"};
  for (let more = true, after_index = "0"; more;) {
    const page = await gateway(route.space, "journal/history", {...query, after_index, skip_members: all.missing});
    all.changes = all.changes.concat(page.changes ?? []).slice(-SHOWN_CHANGES);
    all.versions = page.versions ?? all.versions;
    all.missing = page.missing_members ?? [];
    for (const period of page.periods ?? []) {
      const previous = all.periods.at(-1);
      if (previous && levelOf(previous) === levelOf(period)) previous.until_ms = period.until_ms;
      else all.periods.push({from_ms: previous?.until_ms, ...period});
    }
    [more, after_index] = [page.more, page.last_index];
  }
  return all;
}

/** @param {any} change */
const changeRow = ({time_ms, revision, caller, address, operation, key = "", end, count: keys, detail}) => [
  time(time_ms), revision, caller ?? "-", address ?? "-",
  [operation, end && `of ${count(keys)} keys from ${key}`, detail && `(${detail})`].filter(Boolean).join(" ")];

/** @param {Route} route @param {string} version That of the key, or empty if the key does not exist. */
export async function changesOf(route, version) {
  if (!route.get("changes")) return [h("p", {}, route.with({changes: "1"}).link("Who changed this?"))];
  const id = JSON.stringify([route.url, version, credentials(route.space)]);
  if (last?.id !== id || performance.now() > last.until) last = {id, until: performance.now() + REUSE_MS, history: load(route)};
  try {
    const {changes, periods, versions, missing} = await last.history;
    const values = versions.filter(one => one.read_at).map(one => route.with({revision: one.read_at}).link(one.revision));
    return [
      h("h3", {}, `The last ${SHOWN_CHANGES} changes`),
      table("Changes", ["time", "revision", "caller", "from", "change"], changes.map(changeRow).reverse(), "None was recorded."),
      ...periods.map(period => note(`${levelOf(period)}${bound("from", period.from_ms)}${bound("until", period.until_ms)}.`)),
      !periods.length && note("No member has a journal of this space."),
      missing.length > 0 && h("p", {class: "warning"}, `No response from ${missing.join(", ")}.`),
      values.length > 0 && h("p", {class: "bar"}, "Value at revision", ...values),
    ];
  } catch (error) {
    last.id = "";
    return [note(`The history, which needs root of the space, cannot be read: ${messageOf(error)}`)];
  }
}
