// The dialog in which the user gives credentials for one space.
import {UNKNOWN_CONSUL_TOKEN, consulResponse, credentials, gateway, isFailure, nameOf} from "./api.js";
import {field, input, openDialog} from "./dialog.js";
import {note} from "./dom.js";

/** @typedef {import("./api.js").Credentials} Credentials */

/** @param {string} space @param {Credentials} login */
async function consulAccepts(space, login) {
  const {status, body} = await consulResponse(space, login, "kv/quorate-console-login?keys&limit=1");
  if (![200, 403, 404].includes(status)) throw new Error(`Consul: ${body.trim()}`);
  return !body.includes(UNKNOWN_CONSUL_TOKEN);
}

/**
 * Throws if Consul's API refuses the token. Returns false if the API ignores tokens, as it does without ACLs and for root.
 * @param {string} space @param {Credentials} login
 */
async function verifyConsulToken(space, login) {
  try {
    if (!await consulAccepts(space, login)) throw new Error("Consul's ACLs do not know this token.");
    const madeUp = crypto.getRandomValues(new Uint32Array(4)).join("-");
    return !await consulAccepts(space, {...login, consulToken: madeUp});
  } catch (error) {
    if (isFailure(error, "needs-login")) throw new Error("A Consul token is not enough here. Log in as a user of the space.", {cause: error});
    throw error;
  }
}

/** Keeps the earlier credentials whose fields are empty. @param {string} space @param {Record<string, string>} values */
async function logIn(space, {user, password, consulToken, digest}) {
  if (!user && !consulToken && !digest) throw new Error("Fill in a user, a token or a digest.");
  if (digest && !digest.includes(":")) throw new Error("A digest has the form user:password.");

  const login = {...credentials(space), expired: false};
  if (digest) login.digest = digest;
  if (user) Object.assign(login, {user, token: (await gateway(space, "auth/authenticate", {name: user, password}, {})).token});
  const isTokenIgnored = Boolean(consulToken) && !await verifyConsulToken(space, {...login, consulToken});
  if (consulToken && !isTokenIgnored) login.consulToken = consulToken;

  Object.assign(credentials(space), login);
  return isTokenIgnored ? "The Consul token is not used, because Consul's API asks you for none." : "";
}

/** @param {string} space */
export function openLogin(space) {
  const {user, token} = credentials(space);
  const content = [
    note("Root of the space sees all of its data. Anyone else sees what each protocol's credentials allow. " +
      "Fill in what you have. If you have only root's certificate, run: quorate auth console"),
    field("User", input("user", {autocomplete: "username", value: token ? undefined : user})),
    field("Password", input("password", {type: "password", autocomplete: "current-password"})),
    field("Consul ACL token", input("consulToken", {type: "password"})),
    field("ZooKeeper digest, as user:password", input("digest", {type: "password"})),
  ];
  openDialog(`Log in to the space ${nameOf(space)}`, content, "Log in", values => logIn(space, values));
}

/** ZooKeeper accepts any digest, so a digest does not count as a login. @param {string} space */
export function loginLabel(space) {
  const {user, token, consulToken, digest, expired} = credentials(space);
  if (expired) return "Log in again";
  if (token) return `Logged in as ${user}`;
  if (consulToken) return "Logged in with a Consul token";
  return digest ? "Using a ZooKeeper digest" : "Log in";
}
