// The three data models behind one interface. Keys and values are byte strings (bytes.js). Every write is a
// compare-and-swap against the state that the user has seen.
import {ApiError, consul, consulText, gateway, isFailure, znodes} from "./api.js";
import {escapeUrl, fromText, toText} from "./bytes.js";
import {hexId, time} from "./format.js";
import {isRestricted, readableRanges} from "./permissions.js";

/**
 * @typedef {object} Entry
 * @property {string} key
 * @property {string} value
 * @property {string} version Identifies this state of the entry.
 * @property {[string, string | undefined][]} facts
 * @property {string} [flags] Consul's flags, which a write must repeat.
 * @property {string} [earlier] The revision at which to read the previous version, if there is one.
 *
 * @typedef {object} Item A key or a folder. A znode can be both.
 * @property {string} [key]
 * @property {string} [folder]
 * @property {number} [count] The keys below the folder, or the znode's children.
 * @property {number} [bytes] The size of the value, or of all values in a folder of Consul's keys.
 * @property {string} [id] Identifies an etcd key's value among all spaces and revisions.
 * @property {string} [lease] That of an etcd key, in a scan.
 *
 * @typedef {{items: Item[], next: string | null}} Page `next` is the position after which the next page starts.
 *
 * @typedef {object} Store
 * @property {string} root The folder that contains everything.
 * @property {(folder: string, after: string) => Promise<Page>} list Lists the items directly in `folder`.
 * @property {(folder: string, after: string) => Promise<Page>} scan Lists the keys anywhere below `folder`.
 * @property {(items: Item[]) => Promise<void>} [measure] Adds the counts and sizes that the listing lacks.
 * @property {(folder: string) => Promise<string>} [stamp] Returns a text that differs after any change.
 * @property {() => Promise<boolean>} [mayHideKeys] Returns true if the listings may leave out keys that the user cannot read.
 * @property {(key: string, revision?: string) => Promise<Entry | null>} get
 * @property {(key: string, value: string) => Promise<void>} create
 * @property {(entry: Entry, value: string) => Promise<void>} update
 * @property {(entry: Entry) => Promise<void>} remove
 */

const PAGE_ITEMS = 100, SCAN_KEYS = 1000;
const MEASURED_AT_ONCE = 6, MEASURED_BYTES_MAX = 16 << 20;
const LEDGER = "quorate/dtx/";
// Appended to a folder, this is a position after nearly all of the folder's keys.
const FOLDER_END = "\xff".repeat(8);

/** @param {boolean} succeeded @param {string} version The version that the write has expected, or 0 for a new key. */
function checkSwap(succeeded, version) {
  if (!succeeded) throw new ApiError(version === "0" ? "This key exists already." : "This key has changed since you opened it.", "conflict");
}

/**
 * Lists a folder of a flat keyspace. It jumps over the keys of each large subfolder, so a page needs at most one request
 * for each of its items.
 * @param {(prefix: string, after: string, limit: number) => Promise<Page>} scan
 * @param {string} prefix
 * @param {string} after
 * @returns {Promise<Page>}
 */
async function listFlat(scan, prefix, after) {
  /** @type {Item[]} */
  const items = [];
  /** @type {string | null} */
  let next = after;
  let end = after;  // The position after the last item.
  while (next !== null) {
    const page = await scan(prefix, next, items.length ? SCAN_KEYS : PAGE_ITEMS + 1);
    for (const {key = "", id} of page.items) {
      const folder = key.slice(0, key.indexOf("/", prefix.length) + 1);
      if (folder && folder === items.at(-1)?.folder) continue;
      if (items.length === PAGE_ITEMS) return {items, next: end};
      items.push(folder ? {folder} : {key, id});
      end = folder ? folder + FOLDER_END : key;
    }
    next = page.next !== null && end > page.next ? end : page.next;
  }
  return {items, next};
}

/** Returns the first key after all keys with this prefix, as etcd expects it. @param {string} prefix */
export function prefixEnd(prefix) {
  const stem = prefix.replace(/\xff+$/, "");
  return stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : "\0";
}

/** @type {Map<string | undefined, number | undefined>} The sizes on the last page, by the id of the item. */
let knownSizes = new Map();

/**
 * etcd's API reveals a value's size only with the value, so this reads each new value once, up to a limit for the page.
 * @param {string} space @param {Item[]} items
 */
async function measureEtcdItems(space, items) {
  let bytesRead = 0;
  /** @param {Item} item */
  async function measure(item) {
    item.bytes = knownSizes.get(item.id);
    if (item.folder) {
      const range = {key: btoa(item.folder), range_end: btoa(prefixEnd(item.folder)), count_only: true, serializable: true};
      item.count = Number((await gateway(space, "kv/range", range)).count ?? 0);
    } else if (item.bytes === undefined && bytesRead < MEASURED_BYTES_MAX) {
      const {kvs} = await gateway(space, "kv/range", {key: btoa(item.key ?? ""), serializable: true});
      item.bytes = kvs && atob(kvs[0].value ?? "").length;
      bytesRead += item.bytes ?? 0;
    }
  }
  // A rate limit may refuse these requests. The names are useful without them. A user who may read only a part of a
  // folder gets no count for that folder.
  for (let at = 0; at < items.length; at += MEASURED_AT_ONCE) {
    const results = await Promise.allSettled(items.slice(at, at + MEASURED_AT_ONCE).map(measure));
    if (results.some(result => result.status === "rejected" && !isFailure(result.reason, "denied"))) break;
  }
  knownSizes = new Map(items.map(item => [item.id, item.bytes]));
}

/**
 * Reads the first names from `start` on. etcd refuses a range unless the user may read all of it, so this reads only the
 * parts that the user's roles cover. The reads are serializable, so that they do not wait for a key that an open
 * transaction has locked. A listing is current nonetheless, because `stamp` makes a linearizable read before it.
 * @param {string} space @param {string} start @param {string} end @param {number} limit
 */
async function readNames(space, start, end, limit) {
  const parts = await readableRanges(space, start, end);
  /** @type {(Item & {key: string})[]} */
  const items = [];
  for (const [from, to] of parts) {
    const range = {key: btoa(from), range_end: btoa(to), limit: limit - items.length, keys_only: true, serializable: true};
    const {header, kvs = [], more} = await gateway(space, "kv/range", range);
    for (const kv of kvs) items.push({key: atob(kv.key), id: `${header.cluster_id} ${kv.mod_revision} ${kv.key}`, lease: kv.lease});
    if (more || (items.length === limit && from !== parts.at(-1)?.[0])) return {items, more: true};
  }
  return {items, more: false};
}

/** @param {string} space @param {boolean} showLedger @returns {Store} */
export function etcdStore(space, showLedger) {
  /** @param {string} prefix @param {string} after */
  async function scan(prefix, after, limit = SCAN_KEYS) {
    const {items, more} = await readNames(space, after ? after + "\0" : prefix || "\0", prefixEnd(prefix), limit);
    const hidden = (/** @type {string} */ key) => !showLedger && key.startsWith(LEDGER), last = items.at(-1)?.key ?? "";
    const next = hidden(last) && last < LEDGER + FOLDER_END ? LEDGER + FOLDER_END : last;
    return {items: items.filter(({key}) => !hidden(key)), next: more ? next : null};
  }
  /** A mod revision of 0 means that the key does not exist. @param {string} key @param {string} revision @param {object} op */
  async function writeIf(key, revision, op) {
    const compare = [{key: btoa(key), target: "MOD", result: "EQUAL", mod_revision: revision}];
    checkSwap((await gateway(space, "kv/txn", {compare, success: [op]})).succeeded, revision);
  }
  return {
    root: "", scan, list: (folder, after) => listFlat(scan, folder, after), measure: items => measureEtcdItems(space, items),
    mayHideKeys: () => isRestricted(space),
    async stamp(folder) {
      const ranges = await readableRanges(space, folder || "\0", prefixEnd(folder));
      if (ranges.length === 0) return "";
      const {header} = await gateway(space, "kv/range", {key: btoa(ranges[0][0]), count_only: true});
      return JSON.stringify([header.cluster_id, header.revision, ranges]);
    },
    async get(key, revision) {
      const kv = (await gateway(space, "kv/range", {key: btoa(key), revision})).kvs?.[0];
      if (!kv) return null;
      return {
        key, value: atob(kv.value ?? ""), version: kv.mod_revision,
        earlier: kv.version > 1 ? String(BigInt(kv.mod_revision) - 1n) : undefined,
        facts: [["version", kv.version], ["changed at revision", kv.mod_revision],
          ["created at revision", kv.create_revision], ["lease", kv.lease && hexId(kv.lease)]],
      };
    },
    create: (key, value) => writeIf(key, "0", {request_put: {key: btoa(key), value: btoa(value)}}),
    update: ({key, version}, value) => writeIf(key, version, {request_put: {key: btoa(key), value: btoa(value), ignore_lease: true}}),
    remove: ({key, version}) => writeIf(key, version, {request_delete_range: {key: btoa(key)}}),
  };
}

/** @param {string} space @returns {Store} */
export function consulStore(space) {
  /** @param {string} prefix @param {string} after */
  async function list(prefix, after, recursive = false) {
    const limit = recursive ? SCAN_KEYS : PAGE_ITEMS;
    const query = `keys&sizes&limit=${limit + 1}${recursive ? "" : "&separator=/"}${after && `&after=${escapeUrl(after)}`}`;
    /** @type {{Key: string, Count: number, Bytes: number}[]} */
    const found = await consul(space, `kv/${escapeUrl(prefix)}?${query}`) ?? [];
    /** @type {Item[]} */
    const items = found.slice(0, limit).map(({Key, Count, Bytes}) => {
      const name = fromText(Key), isFolder = !recursive && name.includes("/", prefix.length);
      return {[isFolder ? "folder" : "key"]: name, count: Count, bytes: Bytes};
    });
    const last = items[limit - 1];
    return {items, next: found.length > limit ? last.key ?? last.folder + FOLDER_END : null};
  }
  /** @param {string} method @param {{key: string, version: string, flags?: string}} entry */
  async function writeIf(method, {key, version, flags = "0"}, value = "") {
    const written = await consulText(space, `kv/${escapeUrl(key)}?cas=${version}&flags=${flags}`, method, value);
    checkSwap(written?.trim() === "true", version);
  }
  return {
    root: "", list, scan: (folder, after) => list(folder, after, true), mayHideKeys: async () => true,
    async get(key) {
      const json = await consulText(space, `kv/${escapeUrl(key)}`);
      if (json === null) return null;
      // The flags have 64 bits, which JSON.parse would round.
      const [kv] = JSON.parse(json), flags = json.match(/[^\\]"Flags":\s*(\d+)/)?.[1];
      return {
        key, value: atob(kv.Value ?? ""), version: String(kv.ModifyIndex), flags,
        facts: [["modify index", String(kv.ModifyIndex)], ["create index", String(kv.CreateIndex)], ["flags", flags],
          ["locked by session", kv.Session]],
      };
    },
    create: (key, value) => writeIf("PUT", {key, version: "0"}, value),
    update: (entry, value) => writeIf("PUT", entry, value),
    remove: entry => writeIf("DELETE", entry),
  };
}

/** @param {string} bytes */
function pathOf(bytes) {
  const path = toText(bytes);
  if (path === null) throw new Error("The path of a znode must be text.");
  return path;
}

/** @param {string} space @returns {Store} */
export function znodeStore(space) {
  /** @param {string} folder @param {string} after @param {boolean} recursive */
  async function list(folder, after, recursive = false) {
    const path = pathOf(folder.replace(/(.)\/$/, "$1"));
    const page = await znodes(space, "list", {path, after: pathOf(after), recursive, limit: recursive ? SCAN_KEYS : PAGE_ITEMS});
    /** @type {Item[]} */
    const items = page.znodes.map((/** @type {any} */ {path, children, bytes}) =>
      ({key: fromText(path), folder: children && !recursive ? fromText(path) + "/" : undefined, count: children, bytes}));
    return {items, next: page.more ? items.at(-1)?.key ?? null : null};
  }
  const permissions = (/** @type {number} */ bits) => [..."rwcda"].filter((_, at) => bits & 1 << at).join("");
  return {
    root: "/", list, scan: (folder, after) => list(folder, after, true),
    async get(key) {
      const node = await znodes(space, "get", {path: pathOf(key)});
      if (!node) return null;
      const acl = node.acl.map((/** @type {any} */ entry) => `${entry.scheme}:${entry.id}:${permissions(entry.permissions)}`);
      return {
        key, value: atob(node.data ?? ""), version: node.mzxid,
        facts: [["version", String(node.version)], ["changed", node.mtime ? time(node.mtime) : undefined],
          ["children", String(node.children)], ["ephemeral, of session", node.session], ["ACL", acl.join(", ") || "open to anyone"]],
      };
    },
    create: (key, value) => znodes(space, "create", {path: pathOf(key), data: btoa(value)}),
    update: ({key, version}, value) => znodes(space, "set", {path: pathOf(key), mzxid: version, data: btoa(value)}),
    remove: ({key, version}) => znodes(space, "delete", {path: pathOf(key), mzxid: version}),
  };
}
