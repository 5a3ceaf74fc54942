// Calls the server. Credentials are kept per space and only in memory, so closing or reloading the page logs out.

/** @typedef {{user?: string, token?: string, consulToken?: string, digest?: string}} Credentials */

const TIMEOUT_MS = 15_000;
const UNIMPLEMENTED = 12, UNAUTHENTICATED = 16;  // gRPC's status codes.

/** What this port offers. `problem` says why it serves no data, and is empty if it does. `isDown` reflects the last request. */
export const port = {isAdmin: location.pathname === "/", boundSpace: "", problem: "", isDown: false};

/** @type {Map<string, Credentials>} */
const credentialsBySpace = new Map();
/** @param {string} space */
export const nameOf = space => space || port.boundSpace || "default";

/** @param {string} space */
export function credentials(space) {
  const found = credentialsBySpace.get(nameOf(space)) ?? {};
  credentialsBySpace.set(nameOf(space), found);
  return found;
}

export class ApiError extends Error {
  /** @param {string} message @param {number} code */
  constructor(message, code) {
    const needsLogin = code === UNAUTHENTICATED || message.includes("user name is empty");
    const denied = message.startsWith("etcdserver: permission denied");
    super(needsLogin ? `Log in to see this (${message}).` : denied ? "Your user has no permission for this, or not for all of it." : message);
    /** True if the space does not serve the protocol. */
    this.notServed = code === UNIMPLEMENTED;
  }
}

/** @param {string} path @param {RequestInit} options @returns {Promise<any>} */
export async function fetchJson(path, options = {}) {
  const response = await fetch(path, {...options, signal: AbortSignal.timeout(TIMEOUT_MS)}).catch(cause => {
    port.isDown = true;
    throw new Error("The request to this member failed or timed out", {cause});
  });
  port.isDown = false;
  const text = await response.text();
  if (response.ok) return JSON.parse(text);
  const error = text.startsWith("{") ? JSON.parse(text) : {message: text.trim()};
  throw new ApiError(error.message || error.reason || `HTTP status ${response.status}`, error.code);
}

/** @param {string} path @param {object} body @param {Record<string, string>} headers @param {string | undefined} token */
const post = (path, body, headers, token) =>
  fetchJson(path, {method: "POST", body: JSON.stringify(body), headers: token ? {...headers, Authorization: token} : headers});

/** Calls the JSON gateway. @param {string} space @param {string} method */
export const gateway = (space, method, body = {}) =>
  post(`/v3/${method}`, body, space ? {"Quorate-Space": space} : {}, credentials(space).token);

/** Calls one of the console's own routes. @param {string} space @param {string} route */
export const consoleRoute = (space, route, body = {}) =>
  post(`/console/api/${route}`, {space, ...body}, {}, credentials(route === "status" ? "default" : space).token);

/** @param {string} space @param {string} route */
export const znodes = (space, route, body = {}) =>
  consoleRoute(space, `znodes/${route}`, {digest: credentials(space).digest, ...body});

/**
 * Calls Consul's API, and returns the response's body as text, or null for status 404.
 * @param {string} space
 * @param {string} target The path below /v1/, and the query.
 * @returns {Promise<string | null>}
 */
export async function consulText(space, target, method = "GET", value = "") {
  const request = {method, target: `/v1/${target}`, value: btoa(value), token: credentials(space).consulToken};
  const {status, body} = await consoleRoute(space, "consul", request);
  if (status === 200 || status === 404) return status === 200 ? body : null;
  throw new ApiError(`Consul: ${body.trim()}`, status === 403 ? UNAUTHENTICATED : 0);
}
/** @param {string} space @param {string} target */
export const consul = async (space, target) => JSON.parse(await consulText(space, target) ?? "null");

export async function inspectPort() {
  try {
    port.boundSpace = (await consoleRoute("", "port")).space ?? "";
    port.problem = "";
  } catch (error) {
    port.problem = error instanceof Error ? error.message : "unknown error";
  }
}
