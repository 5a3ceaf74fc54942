// The dialog in which the user gives credentials for one space.
import {credentials, gateway, nameOf} from "./api.js";
import {field, input, openDialog} from "./dialog.js";
import {note} from "./dom.js";

/** @param {string} space */
export function openLogin(space) {
  const content = [
    note("Root of the space sees all of its data. Anyone else sees what each protocol's credentials allow. " +
      "Fill in what you have, or nothing to log out. If you have only root's certificate, run: quorate auth console"),
    field("User", input("user", {autocomplete: "username"})),
    field("Password", input("password", {type: "password", autocomplete: "current-password"})),
    field("Consul ACL token", input("consulToken", {type: "password"})),
    field("ZooKeeper digest, as user:password", input("digest", {type: "password"})),
  ];
  openDialog(`Log in to the space ${nameOf(space)}`, content, "Log in", async ({user, password, consulToken, digest}) => {
    const token = user ? (await gateway(space, "auth/authenticate", {name: user, password})).token : undefined;
    Object.assign(credentials(space), {user, token, consulToken, digest});
  });
}

/** @param {string} space */
export function loginLabel(space) {
  const {user, consulToken, digest} = credentials(space);
  return user ? `Logged in as ${user}` : consulToken || digest ? "Logged in" : "Log in";
}
