// Shows which worker owns which partitions of a partitioned lock.
import {gateway} from "./api.js";
import {fromText} from "./bytes.js";
import {h, note, table} from "./dom.js";
import {count, duration, hexId} from "./format.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {{number?: number, token: string}} Partition The gateway omits the number 0. */

const WORKERS_SHOWN = 1000, RANGES_SHOWN = 4;

/** A restore's placeholders have no places, and are shown as plain holders. @param {any} lock */
export const isPartitioned = lock => lock.holders?.[0]?.mode === "PARTITIONED" && Boolean(lock.holders[0].places);
/** @param {any} worker @returns {Partition[]} */
const partitionsOf = worker => worker.partitions ?? [];
/** @param {any} worker @param {Partition} partition */
const isStopping = (worker, {token}) => Boolean(worker.stop_from) && BigInt(token) >= BigInt(worker.stop_from);
/** @param {any} worker */
const stoppingOf = worker => partitionsOf(worker).filter(partition => isStopping(worker, partition));

/** Returns texts such as "0-15" and "17". @param {Partition[]} partitions */
function ranges(partitions) {
  const numbers = partitions.map(({number = 0}) => number).sort((a, b) => a - b);
  const firsts = numbers.filter((number, at) => numbers[at - 1] !== number - 1);
  const lasts = numbers.filter((number, at) => numbers[at + 1] !== number + 1);
  return firsts.map((first, at) => first === lasts[at] ? `${first}` : `${first}-${lasts[at]}`);
}

/** Shows the first ranges, and folds the others away. @param {Partition[]} partitions */
function rangeList(partitions) {
  const all = ranges(partitions), first = all.slice(0, RANGES_SHOWN).join(", "), rest = all.slice(RANGES_SHOWN);
  if (rest.length === 0) return first;
  return h("details", {}, h("summary", {}, `${first}, and ${count(rest.length)} more`), rest.join(", "));
}

/** Returns the state, mode and owner of a partitioned lock for the table of all locks. @param {Route} route @param {any} lock */
export const partitionedCells = (route, lock) => ["shared out", `partitions: ${count(lock.holders[0].places)}`,
  route.to("locks", {workers: fromText(lock.name)}).link(`Workers: ${count(lock.holder_count)}`)];

/** @param {any[]} workers @param {string} wanted The number of a partition, as typed. */
function findOwner(workers, wanted) {
  for (const worker of workers) {
    const partition = partitionsOf(worker).find(({number = 0}) => String(number) === wanted);
    if (!partition) continue;
    const stopping = isStopping(worker, partition) ? " It is being stopped." : "";
    return {shown: [worker], answer: `Partition ${wanted} has the token ${partition.token}.${stopping}`};
  }
  return {shown: [], answer: `No listed worker has partition ${wanted}.`};
}

/**
 * Lists the workers of the lock that the parameter `workers` names.
 * @param {Route} route
 * @param {(ticket: any) => HTMLElement} breakButton
 */
export async function workersView(route, breakButton) {
  const name = route.text("workers"), wanted = route.text("partition").trim();
  const {locks: [lock = {}] = []} = await gateway(route.space, "locks/list", {name, tickets: WORKERS_SHOWN});
  const back = h("p", {}, route.to("locks").link("All locks"));
  if (!isPartitioned(lock)) return [back, note("This lock has no workers now.")];

  /** @type {any[]} */
  const workers = lock.holders;
  const shares = workers.map(worker => partitionsOf(worker).length);
  const summary = `Partitions: ${count(workers[0].places)}. Workers: ${count(lock.holder_count)}. ` +
    `Smallest share: ${count(Math.min(...shares))}. Largest share: ${count(Math.max(...shares))}. ` +
    `Being stopped: ${count(workers.flatMap(stoppingOf).length)}.`;
  const {shown, answer} = wanted ? findOwner(workers, wanted) : {shown: workers, answer: ""};
  const rows = shown.map(worker => [worker.owner || `ticket ${worker.ticket}`, count(partitionsOf(worker).length),
    rangeList(partitionsOf(worker)), worker.stop_from && h("div", {class: "warning"}, rangeList(stoppingOf(worker))),
    hexId(worker.session), duration(worker.age_ms, 1000), duration(worker.ttl_left_ms, 1000), breakButton({...worker, name})]);
  return [back, h("p", {}, summary),
    lock.holder_count > workers.length && note(`The figures and the table cover the first ${count(workers.length)} workers.`),
    route.form("Find its owner", {partition: "Number of a partition"}), answer && h("p", {}, answer),
    rows.length > 0 && table("Workers", ["owner", "count", "partitions", "being stopped", "session", "since", "TTL left", "action"], rows)];
}
