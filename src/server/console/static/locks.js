// The view of locks, their incidents, sessions and open transactions in one space.
import {ApiError, consul, gateway, isFailure, mayHaveHappened, nameOf, znodes} from "./api.js";
import {fromText, label} from "./bytes.js";
import {field, input, openDialog} from "./dialog.js";
import {button, h, loadSection, note, styled, table} from "./dom.js";
import {count, duration, hexId, time} from "./format.js";
import {keyLocks} from "./key_locks.js";
import {isPartitioned, partitionedCells, workersView} from "./partitions.js";

/** @typedef {import("./route.js").Route} Route */

const LOCKS_SHOWN = 50, TICKETS_SHOWN = 10, TICKETS_MAX = 1000, INCIDENTS_SHOWN = 20, ROWS_SHOWN = 50;
const LEDGER_KEY = "quorate/dtx/service";

/** @param {string | undefined} base64 */
const keyLabel = base64 => label(atob(base64 ?? ""));
/** A guard for znodes or Consul's keys has a reserved prefix. @param {string} base64 */
const guardLabel = base64 => label(atob(base64).replace("\0quorate/znode", "znode:").replace("\0quorate/consul/", "consul:"));
/** @param {number} total @param {number} shown */
const moreNote = (total, shown) => total > shown && note(`These are the first ${shown} of ${count(total)}.`);

/** Returns false if the ticket may still hold its lock. @param {string} space @param {any} ticket */
async function hasLostLock(space, {name, ticket}) {
  const {locks: [lock = {}] = []} = await gateway(space, "locks/list", {name, tickets: TICKETS_MAX});
  /** @type {{holders?: any[], holder_count?: number}} */
  const {holders = [], holder_count = 0} = lock;
  return holders.length >= holder_count && holders.every(holder => holder.ticket !== ticket);
}

/**
 * Breaks only the ticket that the user has seen, even if the lock has a new holder by now. Returns a notice for the user.
 * @param {string} space @param {any} ticket @param {Record<string, string>} values
 */
async function breakLock(space, ticket, {why, who}) {
  try {
    const {broken} = await gateway(space, "locks/break", {name: ticket.name, ticket: ticket.ticket, why, who: who || "console"});
    return broken ? "" : "This holder has lost the lock already.";
  } catch (error) {
    if (!mayHaveHappened(error)) throw error;
    if (await hasLostLock(space, ticket).catch(() => false)) return "A request was not confirmed, but this holder has lost the lock now.";
    throw new ApiError("The request was not confirmed, so the outcome is unknown. It is safe to try again.", "unconfirmed");
  }
}

/** @param {string} space @param {any} ticket */
function openBreakDialog(space, ticket) {
  const reason = input("why", {required: true, maxlength: 256});
  const content = [
    note(`${ticket.owner || "The holder"} loses the lock, and may not notice. Only guarded data is safe from its later writes.`),
    field("Reason", reason),
    field("Your name", input("who", {maxlength: 256})),
  ];
  openDialog(`Break the lock ${ticket.name}?`, content, "Break the lock", values => breakLock(space, ticket, values), () => reason.value !== "");
}

/** @param {string} space @param {any} ticket */
const breakButton = (space, ticket) => button("Break", () => openBreakDialog(space, ticket));

/** A key that a Consul session holds has no ticket and no age, and its session may have no TTL. @param {any} ticket */
function sessionCells(ticket) {
  if (ticket.ticket) return [hexId(ticket.session), duration(ticket.age_ms, 1000), duration(ticket.ttl_left_ms, 1000)];
  return ["", styled("soft", "not known"), ticket.ttl_ms ? duration(ticket.ttl_left_ms, 1000) : "no TTL"];
}

/** @param {Route} route @param {any} lock */
function lockRows(route, lock) {
  const row = (/** @type {any} */ ticket, /** @type {string} */ state) => [
    state, ticket.places ? `one of ${ticket.places}` : (ticket.mode ?? "exclusive").toLowerCase(),
    ticket.owner && styled("wide", ticket.owner), ticket.token, ...sessionCells(ticket),
    ticket.token && breakButton(route.space, {...ticket, name: lock.name}),
  ];
  const rest = (/** @type {number} */ total, /** @type {string} */ verb) =>
    total > TICKETS_SHOWN ? [[`${count(total - TICKETS_SHOWN)} more ${verb}`]] : [];
  /** @type {{holders?: any[], waiters?: any[], guards?: string[]}} */
  const {holders = [], waiters = [], guards = []} = lock;
  const rows = isPartitioned(lock) ? [partitionedCells(route, lock)] : [
    ...holders.map(ticket => row(ticket, "holds")), ...rest(lock.holder_count, "hold"),
    ...waiters.map((ticket, at) => row(ticket, `waits, no. ${at + 1}`)), ...rest(lock.waiter_count, "wait")];
  return (rows.length ? rows : [["free"]]).map((cells, at) =>
    [!at && styled("mono", lock.name),
      !at && guards.length > 0 && styled("mono", guards.map(guardLabel).join("\n")), ...cells]);
}

/** @param {Route} route @param {any} list */
function locks(route, {locks = [], more}) {
  const columns = ["lock", "guards", "state", "mode", "owner", "token", "session", "since", "TTL left", "action"];
  return [route.form("Search", {search: "Prefix of the name"}),
    table("Locks", columns, locks.flatMap((/** @type {any} */ lock) => lockRows(route, lock))),
    route.pager(more ? fromText(locks.at(-1).name) : null)];
}

/** @param {any} list @param {boolean} deadlocks @returns {any[]} */
const recentIncidents = ({incidents = []}, deadlocks) =>
  incidents.filter((/** @type {any} */ one) => (one.kind === "DEADLOCK") === deadlocks).slice(-INCIDENTS_SHOWN).reverse();

/** @param {any} list */
const waitCycles = list => [
  note("The server ends each cycle of waiting clients by refusing the youngest request. These are the latest cycles."),
  table("Wait cycles", ["when", "refused lock", "cycle"],
    recentIncidents(list, true).map(one => [time(one.time_ms), styled("mono", one.name), one.what])),
];

/** @param {any} list */
const incidents = list => [table("Incidents", ["when", "lock", "what", "who", "why"], recentIncidents(list, false).map(one => [
  time(one.time_ms), styled("mono", one.name), `${one.kind.toLowerCase().replace("_", " ")}: ${one.what}`,
  [one.who, one.user && `user ${one.user}`].filter(Boolean).join(", "), one.why]))];

/** A lease may have very many keys, so they are fetched only for the selected one. @param {Route} route */
async function leases(route) {
  /** @type {{leases?: {ID: string}[]}} */
  const {leases = []} = await gateway(route.space, "lease/leases");
  const rows = await Promise.all(leases.slice(0, ROWS_SHOWN).map(async ({ID}) => {
    const selected = route.get("lease") === ID;
    const {grantedTTL, TTL, keys = []} = await gateway(route.space, "lease/timetolive", {ID, keys: selected});
    const rest = keys.length > ROWS_SHOWN && ` and ${count(keys.length - ROWS_SHOWN)} more`;
    return [styled("mono", hexId(ID)), duration(grantedTTL), duration(TTL), selected
      ? styled("mono", keys.slice(0, ROWS_SHOWN).map(keyLabel).join(" ") || "none", rest) : route.with({lease: ID}).link("Show keys")];
  }));
  return [table("Leases", ["id", "granted", "remaining", "keys"], rows), moreNote(leases.length, ROWS_SHOWN)];
}

/** @param {string} space */
async function zookeeperSessions(space) {
  const {count, sessions} = await znodes(space, "sessions");
  const rows = sessions.map((/** @type {any} */ one) => [styled("mono", one.id), duration(one.timeout_ms, 1000)]);
  return [table("ZooKeeper sessions", ["id", "timeout"], rows), moreNote(count, rows.length)];
}

/** @param {string} space */
async function consulSessions(space) {
  /** @type {any[]} */
  const sessions = await consul(space, "session/list");
  const rows = sessions.slice(0, ROWS_SHOWN).map(one => [styled("mono", one.ID), one.Name, one.Node, one.TTL, one.Behavior]);
  return [table("Consul sessions", ["id", "name", "node", "TTL", "behavior"], rows, "None is visible."), moreNote(sessions.length, ROWS_SHOWN)];
}

/** @param {unknown} error */
function noteIfNotServed(error) {
  if (isFailure(error, "not-served")) return [note("This space has no port for the protocol.")];
  throw error;
}

/** @param {string} space */
async function crossSpaceTransactions(space) {
  /** @type {{parts?: any[], unheard?: string[]}} */
  const {parts = [], unheard = []} = await gateway(space, "dtx/held");
  const own = parts.filter(part => !space || part.space === nameOf(space));
  const rows = own.slice(0, ROWS_SHOWN).map(part => [styled("mono", part.id), part.space, (part.spaces ?? []).join(", "), part.commit,
    part.asked, time(part.since_ms), styled("mono", (part.keys ?? []).map((/** @type {any} */ one) => keyLabel(one.key)).join("\n"))]);
  return [table("Transactions across spaces", ["id", "space", "participants", "commit", "coordinator", "since", "locked keys"], rows),
    moreNote(own.length, ROWS_SHOWN), unheard.length > 0 && h("p", {class: "warning"}, `No response from: ${unheard.join(", ")}`)];
}

/** @param {string} space */
async function databaseTransactions(space) {
  // Listing would create the ledger, and a space without one must not get a key from being looked at.
  if (!(await gateway(space, "kv/range", {key: btoa(LEDGER_KEY), count_only: true})).count) return [note("None.")];
  /** @type {{transactions?: any[], more?: boolean}} */
  const {transactions = [], more} = await gateway(space, "dtx/list", {limit: ROWS_SHOWN});
  const rows = transactions.map(one => [styled("mono", one.id), (one.outcome ?? "open").toLowerCase(),
    (one.branches ?? []).map((/** @type {any} */ branch) => branch.database).join(", "), time(one.begun_ms), time(one.limit_ms)]);
  return [table("Transactions with databases", ["id", "state", "databases", "begun", "time limit"], rows),
    more && note("There are more. Run: quorate dtx ls")];
}

/** @param {Route} route @returns {Promise<Node[]>} */
export function locksView(route) {
  const {space} = route;
  if (route.get("workers")) {
    return Promise.all([loadSection(`Workers of ${route.text("workers")}`, () => workersView(route, ticket => breakButton(space, ticket)))]);
  }
  const list = gateway(space, "locks/list",
    {prefix: route.text("search"), after: route.text("after"), limit: LOCKS_SHOWN, tickets: TICKETS_SHOWN, incidents: true});
  return Promise.all([
    loadSection("Locks", async () => locks(route, await list)),
    loadSection("Locks and elections made of etcd keys", () => keyLocks(route)),
    loadSection("Wait cycles", async () => waitCycles(await list)),
    loadSection("Broken locks and forced writes", async () => incidents(await list)),
    loadSection("Open transactions across spaces", () => crossSpaceTransactions(space)),
    loadSection("Open transactions with databases", () => databaseTransactions(space)),
    loadSection("Leases", () => leases(route)),
    loadSection("ZooKeeper sessions", () => zookeeperSessions(space).catch(noteIfNotServed)),
    loadSection("Consul sessions", () => consulSessions(space).catch(noteIfNotServed)),
  ]);
}
