// Remembers the consoles of the other members, so that the page can offer them when its own member is down.
import {gateway, port} from "./api.js";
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

/** Returns a notice with links to the current view on the other members, if this member is down. */
export function outageNotice() {
  if (!port.isDown || others.length === 0) return [];
  return [h("section", {class: "bar"}, h("b", {class: "bad"}, "This member does not answer. Continue on"),
    ...others.map(({name, url}) => h("a", {href: `${url}/console/${location.hash}`}, name)))];
}
