// Calls the server. Credentials are kept per space and only in memory, so closing or reloading the page logs out.

/**
 * @typedef {object} Credentials
 * @property {string} [user]
 * @property {string} [token] The user's token. It is removed when the server no longer accepts it, as is `consulToken`.
 * @property {string} [consulToken]
 * @property {string} [digest]
 * @property {boolean} [expired] True if a token has been removed since the last login.
 *
 * @typedef {"needs-login" | "denied" | "not-served" | "conflict" | "unavailable" | "no-response" | "unconfirmed" | "other"} Failure
 */

const TIMEOUT_MS = 15_000;
/** @type {Record<number, Failure>} The keys are gRPC's status codes. */
const FAILURES = {7: "denied", 10: "conflict", 12: "not-served", 14: "unavailable", 16: "needs-login"};
const STALE_TOKEN = /invalid auth token|revision of auth store is old/;
const PROXY_STATUSES = [502, 504];
const NO_LEADER = "etcdserver: no leader";
export const UNKNOWN_CONSUL_TOKEN = "ACL not found";

/** What this port offers. `problem` says why it serves no data, and is empty if it does. `isDown` reflects the last request. */
export const port = {isAdmin: location.pathname === "/", boundSpace: "", problem: "", isDown: false};

/** @type {Map<string, Credentials>} */
const credentialsBySpace = new Map();
/** @param {string} space */
export const nameOf = space => space || port.boundSpace || "default";
export const hasAnyCredentials = () => [...credentialsBySpace.values()].some(one => one.token || one.consulToken || one.digest);

/** @param {string} space */
export function credentials(space) {
  const found = credentialsBySpace.get(nameOf(space)) ?? {};
  credentialsBySpace.set(nameOf(space), found);
  return found;
}

/** @param {string} text @param {Failure} failure */
function explain(text, failure) {
  if (failure === "needs-login") return `Log in to see this (${text}).`;
  if (text.startsWith("etcdserver: permission denied")) return "Your user has no permission for this, or not for all of it.";
  if (failure !== "unavailable") return text;
  return `This member cannot serve the request now (${text}). If this lasts, run quorate doctor on a node.`;
}

export class ApiError extends Error {
  /** @param {string} text @param {Failure} failure @param {boolean} mayHaveHappened True if a write's outcome is unknown. */
  constructor(text, failure, mayHaveHappened = false) {
    super(explain(text, failure));
    this.text = text;
    this.failure = failure;
    this.mayHaveHappened = mayHaveHappened;
    /** @type {string | undefined} The space whose credentials the request had. */
    this.space = undefined;
  }
}

/** @param {unknown} error @param {...Failure} failures @returns {error is ApiError} */
export const isFailure = (error, ...failures) => error instanceof ApiError && failures.includes(error.failure);
/** @param {unknown} error */
export const mayHaveHappened = error => error instanceof ApiError && error.mayHaveHappened;

/** A proxy's error has no code, and does not say whether the request has arrived. @param {number} status @param {string} body */
function errorOf(status, body) {
  const error = body.startsWith("{") ? JSON.parse(body) : {message: body.trim()};
  const text = error.message || error.reason || `HTTP status ${status}`;
  const needsLogin = STALE_TOKEN.test(text) || text.includes("user name is empty");
  const failure = needsLogin ? "needs-login" : FAILURES[error.code] ?? "other";
  return new ApiError(text, failure, error.may_have_happened ?? (status >= 500 && failure !== "not-served"));
}

/** @param {string} path @param {RequestInit} options @returns {Promise<any>} */
export async function fetchJson(path, options = {}) {
  let response, body;
  try {
    response = await fetch(path, {...options, signal: AbortSignal.timeout(TIMEOUT_MS)});
    body = await response.text();
  } catch {
    // The check below reports this.
  }

  // A proxy answers for a member that is down with a page of its own.
  if (!response || body === undefined || body.startsWith("<") || (PROXY_STATUSES.includes(response.status) && !body.startsWith("{"))) {
    port.isDown = true;
    throw new ApiError("The request to this member failed or timed out.", "no-response", true);
  }
  port.isDown = false;
  if (!response.ok) throw errorOf(response.status, body);
  return JSON.parse(body);
}

/**
 * Forgets a token that the server has refused, unless the user has logged in again since the request was sent.
 * @param {Credentials} login @param {"token" | "consulToken"} kind @param {string | undefined} sent
 */
function expire(login, kind, sent) {
  if (sent && login[kind] === sent) Object.assign(login, {[kind]: undefined, expired: true});
}

/** @param {ApiError} error @param {string} space */
function withLoginAdvice(error, space) {
  error.space = space;
  if (error.failure === "needs-login" && credentials(space).expired) error.message = "Your login has expired. Log in again.";
  return error;
}

/** @param {string} path @param {object} body @param {Record<string, string>} headers @param {string} space @param {Credentials} login */
async function post(path, body, headers, space, login) {
  const {token} = login;
  try {
    return await fetchJson(path, {method: "POST", body: JSON.stringify(body), headers: token ? {...headers, Authorization: token} : headers});
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (STALE_TOKEN.test(error.text)) expire(login, "token", token);
    throw login === credentials(space) ? withLoginAdvice(error, space) : error;
  }
}

/** @param {string} space @returns {Record<string, string>} */
const spaceHeader = space => space ? {"Quorate-Space": space} : {};

/** Calls the JSON gateway. @param {string} space @param {string} method */
export const gateway = (space, method, body = {}, login = credentials(space)) => post(`/v3/${method}`, body, spaceHeader(space), space, login);

/** Returns true if this member knows no leader of the space. It says so at once, and to anyone. @param {string} space */
export const lacksLeader = space => post("/v3/auth/status", {}, {...spaceHeader(space), "Grpc-Metadata-Hasleader": "true"}, space, {})
  .then(() => false, error => error.text === NO_LEADER);

/** Calls one of the console's own routes. @param {string} space @param {string} route */
export function consoleRoute(space, route, body = {}) {
  const loginSpace = route === "status" ? "default" : space;
  return post(`/console/api/${route}`, {space, ...body}, {}, loginSpace, credentials(loginSpace));
}

/** @param {string} space @param {string} route */
export const znodes = (space, route, body = {}) =>
  consoleRoute(space, `znodes/${route}`, {digest: credentials(space).digest, ...body});

/**
 * Calls Consul's API, and returns Consul's HTTP status and the response's body as text.
 * @param {string} space
 * @param {Credentials} login
 * @param {string} target The path below /v1/, and the query.
 * @returns {Promise<{status: number, body: string}>}
 */
export const consulResponse = (space, login, target, method = "GET", value = "") =>
  post("/console/api/consul", {space, method, target: `/v1/${target}`, value: btoa(value), token: login.consulToken}, {}, space, login);

/** Returns the body of Consul's response, or null for status 404. @param {string} space @param {string} target */
export async function consulText(space, target, method = "GET", value = "") {
  const login = credentials(space), {consulToken} = login;
  const {status, body} = await consulResponse(space, login, target, method, value);
  if (status === 200 || status === 404) return status === 200 ? body : null;

  const text = `Consul: ${body.trim()}`;
  if (status !== 403) throw new ApiError(text, "other", status >= 500);
  const isUnknownToken = body.includes(UNKNOWN_CONSUL_TOKEN);
  if (isUnknownToken) expire(login, "consulToken", consulToken);
  throw withLoginAdvice(new ApiError(text, consulToken && !isUnknownToken ? "denied" : "needs-login"), space);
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
