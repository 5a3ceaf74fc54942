// Finds out which etcd keys the user who has logged in may read. Every user may read its own roles.
import {credentials, gateway} from "./api.js";

/** @typedef {[string, string]} KeyRange A first key, and the key after the last. */

const REUSE_MS = 5000;
// etcd writes the end of the keyspace as a zero byte. Here it is a character that sorts after every byte.
const ETCD_END = "\0", END = "\u0100";

/** @type {{token: string, until: number, ranges: Promise<KeyRange[] | null>} | undefined} */
let last;

/** Returns sorted ranges that do not overlap, or null for root. @param {string} space @param {string} user */
async function loadRanges(space, user) {
  /** @type {{roles?: string[]}} */
  const {roles = []} = await gateway(space, "auth/user/get", {name: user});
  if (roles.includes("root")) return null;

  const grants = (await Promise.all(roles.map(role => gateway(space, "auth/role/get", {role})))).flatMap(role => role.perm ?? []);
  /** @type {KeyRange[]} */
  const ranges = grants.filter(grant => grant.permType !== "WRITE").map(grant => {
    const key = atob(grant.key ?? ""), end = atob(grant.range_end ?? "") || key + "\0";
    return [key, end === ETCD_END ? END : end];
  });

  /** @type {KeyRange[]} */
  const merged = [];
  for (const [start, end] of ranges.sort(([one], [other]) => one < other ? -1 : 1)) {
    const previous = merged.at(-1);
    if (!previous || previous[1] < start) merged.push([start, end]);
    else if (previous[1] < end) previous[1] = end;
  }
  return merged;
}

/** Returns null if no limit is known. The server then decides. @param {string} space */
async function rangesOf(space) {
  const {user, token} = credentials(space);
  if (!user || !token) return null;
  if (last?.token !== token || performance.now() > last.until) {
    last = {token, until: performance.now() + REUSE_MS, ranges: loadRanges(space, user).catch(() => null)};
  }
  return last.ranges;
}

/** @param {string} space */
export const isRestricted = async space => await rangesOf(space) !== null;

/**
 * Returns the parts of a range that the user may read, in order. The ends are as etcd's API has them.
 * @param {string} space @param {string} start @param {string} end @returns {Promise<KeyRange[]>}
 */
export async function readableRanges(space, start, end) {
  const ranges = await rangesOf(space), limit = end === ETCD_END ? END : end;
  if (ranges === null) return [[start, end]];
  return ranges.flatMap(range => {
    const from = range[0] > start ? range[0] : start, to = range[1] < limit ? range[1] : limit;
    return from < to ? [/** @type {KeyRange} */ ([from, to === END ? ETCD_END : to])] : [];
  });
}
