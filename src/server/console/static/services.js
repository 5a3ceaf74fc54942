// The services view: Consul's catalog, as lists of services and nodes, and one page for each of them.
import {consul} from "./api.js";
import {escapeUrl, fromText} from "./bytes.js";
import {facts, h, note, section, styled, table} from "./dom.js";
import {count} from "./format.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {{Node: string, Name: string, Status: string, Output: string, ServiceName: string, ServiceID: string}} Check */

const FAILING_NODES_MAX = 50;  // Sorting the services needs one request for each.

/** @param {Route} route @param {"service" | "node"} kind @param {string} name */
const link = (route, kind, name) => route.to("services", {[kind]: fromText(name)}).link(name);
/** @param {Check[]} checks */
const worst = checks => ["critical", "warning"].find(status => checks.some(check => check.Status === status)) ?? "passing";
/** Sorts by health, and keeps the order otherwise. @template T @param {T[]} items @param {(item: T) => Check[]} checksOf */
function criticalFirst(items, checksOf) {
  const statuses = items.map(item => worst(checksOf(item)));
  return ["critical", "warning", "passing"].flatMap(status => items.filter((_, at) => statuses[at] === status));
}
/** @param {Check[]} checks */
const health = checks => styled(worst(checks), worst(checks));
/** @param {{Address: string, Port: number}} service @param {string} nodeAddress */
const address = (service, nodeAddress) => (service.Address || nodeAddress) + (service.Port ? `:${service.Port}` : "");
/** @param {Check[]} checks */
const checkList = checks => h("div", {}, ...checks.map(check =>
  h("div", {}, styled(check.Status, check.Status), ` ${check.Name}`, check.Output && h("div", {class: "soft mono"}, check.Output))));

/** @param {Route} route @returns {Promise<Check[]>} */
const failingChecks = async ({space}) =>
  (await Promise.all(["critical", "warning"].map(status => consul(space, `health/state/${status}`)))).flat();

/** @param {Check[]} failing */
const summary = failing => failing.length ? styled(worst(failing), `${count(failing.length)} not passing`) : styled("passing", "all passing");

/** A failing check of a node counts for every service on that node. @param {Route} route */
async function serviceList(route) {
  const [services, failing] = await Promise.all([consul(route.space, "catalog/services"), failingChecks(route)]);
  const failingNodes = [...new Set(failing.filter(check => !check.ServiceID).map(check => check.Node))];
  const servicesOnNode = new Map(await Promise.all(failingNodes.slice(0, FAILING_NODES_MAX).map(async node => {
    const found = await consul(route.space, `catalog/node/${escapeUrl(fromText(node))}`);
    return /** @type {const} */ ([node, Object.values(found?.Services ?? {}).map(service => service.Service)]);
  })));
  const failingOf = (/** @type {string} */ name) =>
    failing.filter(check => check.ServiceID ? check.ServiceName === name : servicesOnNode.get(check.Node)?.includes(name));
  const [names, pager] = route.page(criticalFirst(Object.keys(services), failingOf), name => name);
  const shown = await Promise.all(names.map(async name => {
    /** @type {{Checks: Check[]}[] | null} A name that has no URL, or too many instances, must not spoil the list. */
    const instances = await consul(route.space, `health/service/${escapeUrl(fromText(name))}`).catch(() => null);
    return {name, instances, checks: instances?.flatMap(one => one.Checks) ?? failingOf(name)};
  }));
  const rows = criticalFirst(shown, service => service.checks).map(({name, instances, checks}) => [
    link(route, "service", name), health(checks),
    instances ? `${count(instances.filter(one => worst(one.Checks) === "passing").length)} of ${count(instances.length)}` : "not known",
    services[name].join(", ")]);
  return section("Services", route.form("Search", {search: "Name"}),
    table("Services", ["service", "worst check", "healthy", "tags"], rows, "No service is visible."),
    failingNodes.length > FAILING_NODES_MAX && note("Many nodes fail, so other pages may have critical services too."), pager);
}

/** @param {Route} route */
async function nodeList(route) {
  const [all, failing] = await Promise.all([consul(route.space, "catalog/nodes"), failingChecks(route)]);
  const failingOf = (/** @type {any} */ node) => failing.filter(check => check.Node === node.Node);
  const [nodes, pager] = route.page(criticalFirst(all, failingOf), node => node.Node);
  const rows = nodes.map(node => [link(route, "node", node.Node), summary(failingOf(node)), node.Address]);
  return section("Nodes", route.form("Search", {search: "Name"}),
    table("Nodes", ["node", "checks", "address"], rows, "No node is visible."), pager);
}

/** @param {Route} route */
async function servicePage(route) {
  /** @type {any[]} */
  const all = await consul(route.space, `health/service/${escapeUrl(route.get("service"))}`);
  const [instances, pager] = route.page(criticalFirst(all, one => one.Checks), one => `${one.Service.ID} ${one.Node.Node}`);
  const rows = instances.map(({Node, Service, Checks}) => [Service.ID, health(Checks), link(route, "node", Node.Node),
    address(Service, Node.Address), (Service.Tags ?? []).join(", "), checkList(Checks)]);
  return section(`Service ${route.text("service")}`, note(`Instances: ${count(all.length)}`), route.form("Search", {search: "Instance or node"}),
    table("Instances", ["instance", "health", "node", "address", "tags", "checks"], rows), pager);
}

/** @param {Route} route */
async function nodePage(route) {
  const name = escapeUrl(route.get("node")), title = `Node ${route.text("node")}`;
  const [found, checks] = await Promise.all([consul(route.space, `catalog/node/${name}`), consul(route.space, `health/node/${name}`)]);
  if (!found) return section(title, note("This node is not visible."));
  const checksOf = (/** @type {string} */ id) => checks.filter((/** @type {Check} */ check) => check.ServiceID === id);
  const [services, pager] = route.page(/** @type {any[]} */ (Object.values(found.Services ?? {})), service => service.ID);
  const rows = services.map(service => [service.ID, health([...checksOf(""), ...checksOf(service.ID)]), link(route, "service", service.Service),
    address(service, found.Node.Address), checkList(checksOf(service.ID))]);
  return section(title, facts([["address", found.Node.Address], ["checks", checkList(checksOf(""))]]), h("h3", {}, "Instances"),
    table("Instances", ["instance", "health", "service", "address", "checks"], rows), pager);
}

/** @param {Route} route @returns {Promise<Node[]>} */
export async function servicesView(route) {
  const showsNodes = Boolean(route.get("node") || route.get("list"));
  const page = route.get("service") ? servicePage : route.get("node") ? nodePage : showsNodes ? nodeList : serviceList;
  const tabs = [route.to("services").link("Services", !showsNodes), route.to("services", {list: "nodes"}).link("Nodes", showsNodes)];
  return [h("nav", {class: "tabs", "aria-label": "Catalog"}, ...tabs), await page(route)];
}
