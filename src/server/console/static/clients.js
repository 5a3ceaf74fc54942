// The view of the heaviest callers, addresses and key prefixes, as in `quorate top`.
import {gateway} from "./api.js";
import {h, loadSection, note, section, styled, table} from "./dom.js";
import {count, size} from "./format.js";

/** @typedef {import("./route.js").Route} Route */

const RATES = ["requests/s", "in/s", "out/s", "errors/s", "limited/s", "events/s"];
const OPEN = ["connections", "watches", "~leases"];
const ESTIMATES = "~ marks an estimate.";

/** @param {any} row */
const nameCells = row => [styled("mono wide", row.estimated && "~", row.name ?? "(others)"), row.space, row.protocol];

/** @param {any} row */
function exampleCell({example}) {
  if (!example) return "";
  const {operation, key, caller, address, address_is_reported, user_agent} = example;
  const parts = [operation, key, `by ${caller} from ${address}`, address_is_reported && "(reported)", user_agent];
  return styled("wide", parts.filter(Boolean).join(" "));
}

/** @param {string} title @param {string} column @param {any[] | undefined} rows */
function trafficSection(title, column, rows = []) {
  const holds = column !== "prefix";
  return section(title, table(title, [column, "space", "protocol", ...RATES, ...holds ? OPEN : [], "example"], rows.map(row => [
    ...nameCells(row), count(row.requests), size(row.bytes_in), size(row.bytes_out), count(row.errors), count(row.limited),
    count(row.watch_events), ...holds ? [row.connections, row.watches, row.leases].map(count) : [], exampleCell(row)])));
}

/** The server scans all keys for this, so it is loaded only on request. @param {Route} route */
async function storage(route) {
  if (!route.get("storage")) return [route.with({storage: "1"}).link("Show which prefixes use the quota")];
  /** @type {{prefixes?: any[]}} */
  const {prefixes = []} = await gateway(route.space, "traffic/storage");
  return [table("Storage", ["prefix", "space", "protocol", "size", "of that, history"],
    prefixes.map(row => [...nameCells(row), size(row.stored_bytes), size(row.history_bytes)]))];
}

/** @param {Route} route @returns {Promise<Node[]>} */
export async function clientsView(route) {
  const {callers, addresses, prefixes, missing_members} = await gateway(route.space, "traffic/top");
  return [
    missing_members ? h("p", {class: "warning"}, `No response from ${missing_members.join(", ")}. ${ESTIMATES}`)
      : note(`The rates cover the last few seconds on all members. ${ESTIMATES}`),
    trafficSection("Callers", "caller", callers),
    trafficSection("Addresses", "address", addresses),
    trafficSection("Key prefixes", "prefix", prefixes),
    await loadSection("Storage", () => storage(route)),
  ];
}
