// The spaces view: where the replicas of each space are, how full and busy it is, and which replicas are moving.
import {gateway} from "./api.js";
import {h, note, section, styled, table} from "./dom.js";
import {count, size} from "./format.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {{node: string, role: string, trouble?: string}} Replica */

const MOVES_SHOWN = 50;

/** @param {any} space */
const hasProblem = space => Boolean(space.alarmed) || ["leaderless", "degraded"].includes(space.state);
/** @param {any} space @param {...string} roles */
const nodesWith = (space, ...roles) =>
  /** @type {Replica[]} */ (space.copies ?? []).filter(replica => roles.includes(replica.role)).map(replica => replica.node).join(", ");

/** @param {any} space */
function usage(space) {
  const used = Number(space.size_bytes ?? 0), quota = Number(space.settings.quota_bytes ?? 0);
  if (!quota) return size(used);
  const meter = h("meter", {value: used / quota, low: 0.8, high: 0.95, optimum: 0, "aria-label": "share of the quota"});
  return h("span", {}, meter, `${size(used)} of ${size(quota)}`);
}

/** @param {Route} route @param {any} space @param {Map<string, string | undefined>} zones */
function spaceRow(route, space, zones) {
  const replicas = /** @type {Replica[]} */ (space.copies ?? []).map(({node, role, trouble}) => {
    const remarks = [zones.get(node), !["leader", "follower"].includes(role) && role, trouble].filter(Boolean);
    return node + (remarks.length ? ` (${remarks.join(", ")})` : "");
  });
  return [
    route.to("overview", {space: space.settings.name}).link(space.settings.name),
    styled(hasProblem(space) ? "bad" : undefined, space.state, space.alarmed && ", alarm"),
    space.settings.name === "default" ? styled("soft", "see its overview") : count(space.load), usage(space), space.leader || "none", replicas.join(", "), space.settings.protocol,
  ];
}

/** @param {Route} route @returns {Promise<Node[]>} */
export async function spacesView(route) {
  /** @type {[{spaces?: any[], nodes?: any[]}, {space?: any}]} */
  const [{spaces = [], nodes = []}, {space: defaultSpace}] = await Promise.all([
    gateway("default", "spaces/list", {serializable: true}),
    gateway("default", "spaces/describe", {name: "default"}).catch(() => ({})),  // It fails while there is no leader.
  ]);
  const zones = new Map(nodes.map(node => [node.name, node.zone]));
  const all = [...defaultSpace ? [defaultSpace] : [], ...spaces].sort((a, b) => Number(hasProblem(b)) - Number(hasProblem(a)));
  const [shown, pager] = route.page(all, space => space.settings.name);
  const moves = spaces.filter(space => nodesWith(space, "arriving", "leaving") || space.state === "moving").map(space => [
    space.settings.name, nodesWith(space, "leader", "follower", "leaving"), nodesWith(space, "arriving") || "none at the moment"]);
  return [
    section("Spaces", note(`Spaces: ${count(all.length)}. Those with a problem come first.`), route.form("Search", {search: "Name"}),
      table("Spaces", ["space", "state", "requests/s", "size", "leader", "replicas (zone)", "protocol"],
        shown.map(space => spaceRow(route, space, zones))), pager),
    section("Moves in progress", table("Moves", ["space", "now on", "arriving on"], moves.slice(0, MOVES_SHOWN))),
    section("Nodes", note("These figures leave out the space default, which is on every node."), table("Nodes", ["node", "zone", "role", "state", "replicas", "leaders", "size", "requests/s"], nodes.map(node => [
      node.name, node.zone, node.role, styled(node.state === "up" ? undefined : "warning", node.state),
      count(node.copies), count(node.leaders), size(node.size_bytes), count(node.load)]))),
  ];
}
