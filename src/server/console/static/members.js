// Remembers the consoles of the other members, so that the page can offer them when its own member cannot serve.
import {gateway, nameOf, port} from "./api.js";
import {h} from "./dom.js";

const RELOAD_MS = 30_000;

/** @type {{name: string, url: string}[]} */
let others = [];
let reloadAt = 0;
addEventListener("changed", () => { reloadAt = 0; });  // The user may have logged in.

/** @param {{id: string, name: string, urls: string[]}[]} members @param {string} ownId */
export function rememberMembers(members, ownId) {
  const found = members.flatMap(({id, name, urls}) => {
    const url = urls.find(one => /^https?:\/\//.test(one));
    return url && id !== ownId ? [{name, url}] : [];
  });
  if (found.length > 0) others = found;
}

/** A tenant may see only its space's list, which has addresses only if the space has its own port. @param {string} space */
export async function loadMembers(space) {
  if (port.isDown || port.problem || performance.now() < reloadAt) return;
  reloadAt = performance.now() + RELOAD_MS;
  /** @type {{header?: any, members?: any[]}} */
  const {header, members = []} =
    await gateway("", "cluster/member/list").catch(() => space ? gateway(space, "cluster/member/list") : {}).catch(() => ({}));
  rememberMembers(members.map(({ID, name, clientURLs = []}) => ({id: ID, name, urls: clientURLs})), header?.member_id);
}

/** Returns links to the current view on the other members. */
export const otherConsoles = () => others.map(({name, url}) => h("a", {href: `${url}/console/${location.hash}`}, name));

/** Returns advice if this member is down or knows no leader. @param {string | null} leaderless The space that has no leader. */
export function outageNotice(leaderless) {
  if (port.isDown) {
    const advice = others.length > 0 ? "Continue on" : "Open the console of another member.";
    return [h("section", {class: "bar"}, h("b", {class: "bad"}, `This member does not answer. ${advice}`), ...otherConsoles())];
  }
  if (leaderless === null) return [];
  return [h("section", {},
    h("b", {class: "bad"}, `This member knows no leader of the space ${nameOf(leaderless)}.`),
    h("p", {}, "Until a majority of the space's members can reach each other, nobody can log in, read or write here, and the page may be " +
      "out of date. Start the members that are down. To find them, run this on a node: ", h("code", {}, "quorate doctor --data-dir DIR")),
    others.length > 0 && h("p", {class: "bar"}, "If only this member is cut off, continue on", ...otherConsoles()))];
}
