// Shows the view that the URL names, and keeps it up to date. A view is a function that fetches its data and returns
// its whole content, which is then patched into the page.
import {gateway, hasAnyCredentials, inspectPort, lacksLeader, port} from "./api.js";
import {fromText} from "./bytes.js";
import {clientsView} from "./clients.js";
import {dataView} from "./data.js";
import {showNotice} from "./dialog.js";
import {byId, h, messageOf, note, patch, section} from "./dom.js";
import {locksView} from "./locks.js";
import {loginLabel, openLogin} from "./login.js";
import {loadMembers, outageNotice} from "./members.js";
import {overview} from "./overview.js";
import {Route} from "./route.js";
import {servicesView} from "./services.js";
import {spacesView} from "./spaces.js";

/** @type {Map<string, {title: string, render: (route: Route) => Promise<Node[]>, intervalMs: number}>} */
const VIEWS = new Map([
  ["overview", {title: "Overview", render: overview, intervalMs: 1000}],
  ["data", {title: "Data", render: dataView, intervalMs: 1000}],
  ["services", {title: "Services", render: servicesView, intervalMs: 2000}],
  ["locks", {title: "Locks and transactions", render: locksView, intervalMs: 2000}],
  ["clients", {title: "Clients", render: clientsView, intervalMs: 2000}],
  ["spaces", {title: "Spaces", render: spacesView, intervalMs: 2000}],
]);
// A view that is slow to load waits this many times as long before it loads again, which bounds the server's load.
const IDLE_FACTOR = 4;
const LEADER_CHECK_MS = 1000;

const spaceInput = /** @type {HTMLInputElement} */ (byId("space"));
let paused = false, lastRefresh = 0, timer = 0, shownView = "";
let shownRoute = new Route("", {});
/** @type {number | null} When the view began to load. It is null once the view has loaded. */
let loadingSince = null;
/** @type {string | null} The space that had no leader at the last check. */
let leaderless = null;

/** @param {Route} route */
function updateHeader(route) {
  const offered = [...VIEWS].filter(([name]) => name !== "spaces" || !port.boundSpace);
  patch(byId("views"), offered.map(([name, {title}]) => route.to(name).link(title, name === route.view)));
  spaceInput.placeholder = port.boundSpace || (route.view === "overview" ? "all spaces" : "default");
  spaceInput.disabled = port.boundSpace !== "";
  if (document.activeElement !== spaceInput) spaceInput.value = route.space;
  patch(byId("login"), [new Text(loginLabel(route.space))]);
  byId("login").hidden = port.problem !== "";
  byId("logout").hidden = !hasAnyCredentials();
}

/** @param {Route} route */
async function render(route) {
  const view = VIEWS.get(route.view);
  if (!view) return [section("Not found", note("The console has no such view."))];
  if (port.problem && route.view !== "overview") await inspectPort();
  if (port.problem && route.view !== "overview") {
    return [section("This port serves no data", h("p", {class: "warning"}, port.problem),
      note("If the JSON gateway is on, open /console/ on the client port."))];
  }
  if (route.view !== "overview") document.title = `${view.title} · Quorate`;
  return view.render(route).catch(error => [section(view.title, h("p", {class: "warning"}, messageOf(error)))]);
}

/** Scrolls to what a navigation has changed: a new listing, or the entry, which a phone shows below it. @param {Route} route */
function reveal(route) {
  const changed = (/** @type {string} */ name) => route.get(name) !== shownRoute.get(name);
  if (route.view === shownRoute.view && (changed("folder") || changed("after"))) scrollTo(0, 0);
  else if (route.get("key") && changed("key")) document.getElementById("entry")?.scrollIntoView({block: "nearest"});
  shownRoute = route;
}

async function refresh() {
  const number = ++lastRefresh, route = Route.current(), start = performance.now();
  clearTimeout(timer);
  updateHeader(route);
  // The buttons of one space must not remain on the screen under the name of another.
  if (shownView !== route.to(route.view).url) {
    byId("view").replaceChildren(note("Loading…"));
    showNotice("");
  }
  shownView = route.to(route.view).url;
  loadingSince = start;
  const content = await render(route);
  if (number !== lastRefresh) return;
  loadingSince = null;
  patch(byId("view"), content);
  patch(byId("outage"), outageNotice(leaderless));
  updateHeader(route);  // The view's requests may have found that the login has expired.
  reveal(route);
  loadMembers(route.space);
  byId("view").ariaBusy = "false";
  // A request that has timed out has caused no load, and the page should notice soon that the member is back.
  const idleMs = port.isDown ? 0 : IDLE_FACTOR * (performance.now() - start);
  const waitMs = Math.max(VIEWS.get(route.view)?.intervalMs ?? 60_000, idleMs);
  timer = setTimeout(refreshIfWatched, waitMs);
}

function refreshIfWatched() {
  if (!paused && !document.hidden) refresh();
}

/** Without a leader, a request fails only after seconds. So if a view is slow, this finds out why, and tells the user at once. */
async function checkLeader() {
  const isSlow = loadingSince !== null && performance.now() - loadingSince > LEADER_CHECK_MS;
  if (!port.problem && !document.hidden && (isSlow || leaderless !== null)) {
    const route = Route.current(), space = route.view === "spaces" ? "default" : route.space, hadNoLeader = leaderless !== null;
    leaderless = await lacksLeader(space) ? space : null;
    patch(byId("outage"), outageNotice(leaderless));
    if (hadNoLeader && leaderless === null) refreshIfWatched();
  }
  setTimeout(checkLeader, LEADER_CHECK_MS);
}

// Only root of `default` may list the spaces. Anyone else types the name.
async function suggestSpaces() {
  const {spaces = []} = await gateway("default", "spaces/list", {serializable: true}).catch(() => ({}));
  const names = ["default", ...spaces.map((/** @type {any} */ space) => space.settings.name)];
  byId("space-names").replaceChildren(...names.map(value => h("option", {value})));
}

/** @param {Event} event */
function selectSpace(event) {
  event.preventDefault();
  const route = Route.current();
  route.to(route.view, {space: fromText(spaceInput.value.trim()), model: route.get("model")}).go();
}

spaceInput.onfocus = suggestSpaces;
spaceInput.onchange = byId("space-form").onsubmit = selectSpace;
byId("login").onclick = () => openLogin(Route.current().space);
// A reload forgets the credentials of all spaces, and everything that was read with them.
byId("logout").onclick = () => location.reload();
addEventListener("login-wanted", event => openLogin(/** @type {CustomEvent} */ (event).detail));
byId("pause").onclick = () => {
  paused = !paused;
  byId("pause").textContent = paused ? "Resume updates" : "Pause updates";
  refreshIfWatched();
};
await inspectPort();
addEventListener("hashchange", () => {
  byId("view").ariaBusy = "true";
  refresh();
});
addEventListener("changed", refresh);
document.addEventListener("visibilitychange", refreshIfWatched);
refresh();
checkLeader();
