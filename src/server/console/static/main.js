// Shows the view that the URL names, and keeps it up to date. A view is a function that fetches its data and returns
// its whole content, which is then patched into the page.
import {gateway, inspectPort, port} from "./api.js";
import {fromText} from "./bytes.js";
import {clientsView} from "./clients.js";
import {dataView} from "./data.js";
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

const spaceInput = /** @type {HTMLInputElement} */ (byId("space"));
let paused = false, lastRefresh = 0, timer = 0, shownView = "";
let shownRoute = new Route("", {});

/** @param {Route} route */
function updateHeader(route) {
  const offered = [...VIEWS].filter(([name]) => name !== "spaces" || !port.boundSpace);
  patch(byId("views"), offered.map(([name, {title}]) => route.to(name).link(title, name === route.view)));
  spaceInput.placeholder = port.boundSpace || (route.view === "overview" ? "all spaces" : "default");
  spaceInput.disabled = port.boundSpace !== "";
  if (document.activeElement !== spaceInput) spaceInput.value = route.space;
  patch(byId("login"), [new Text(loginLabel(route.space))]);
  byId("login").hidden = port.problem !== "";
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
  if (shownView !== route.to(route.view).url) byId("view").replaceChildren(note("Loading…"));
  shownView = route.to(route.view).url;
  const content = await render(route);
  if (number !== lastRefresh) return;
  patch(byId("view"), content);
  patch(byId("outage"), outageNotice());
  reveal(route);
  loadMembers(route.space);
  byId("view").ariaBusy = "false";
  const waitMs = Math.max(VIEWS.get(route.view)?.intervalMs ?? 60_000, IDLE_FACTOR * (performance.now() - start));
  timer = setTimeout(refreshIfWatched, waitMs);
}

function refreshIfWatched() {
  if (!paused && !document.hidden) refresh();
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
