// The overview: the cluster's health and members, and the traffic of all spaces or of one.
import {consoleRoute, fetchJson, gateway, isFailure, nameOf, port} from "./api.js";
import {h, loadSection, messageOf, note, section, styled, table} from "./dom.js";
import {count, duration, hexId, size, time} from "./format.js";
import {otherConsoles, rememberMembers} from "./members.js";
import {plot} from "./plot.js";

/** @type {{content: Node[], time: Date} | undefined} What the member last reported, apart from the verdict. */
let lastGood;

/** @param {any} health @param {string} member */
function verdict(health, member) {
  const word = health.verdict[0].toUpperCase() + health.verdict.slice(1);
  document.title = [word, member, "Quorate"].filter(Boolean).join(" · ");
  const fix = (/** @type {any} */ step) =>
    h("li", {}, step.text + (step.command ? ":" : "."), step.command && h("code", {}, step.command));
  const finding = (/** @type {any} */ found) => {
    const title = [h("b", {class: found.severity}, `${found.severity}: `), found.what];
    const details = h("ul", {}, ...(found.details ?? []).map((/** @type {string} */ line) => h("li", {}, line)), ...found.mend.map(fix));
    const folded = found.severity === "note" && details.hasChildNodes();
    return folded ? h("li", {}, h("details", {}, h("summary", {}, ...title), details)) : h("li", {}, ...title, details);
  };
  return h("section", {id: "verdict", class: health.verdict, "aria-label": "Verdict"},
    h("div", {role: "status"}, h("h2", {id: "state"}, `${word}: ${health.summary}`)),
    h("ul", {id: "findings"}, ...health.findings.map(finding)));
}

/** @param {any[]} reports This member's health report, and then those that it has received. @param {any[]} findings */
function members(reports, findings) {
  const own = reports[0];
  const rows = own.seats.map((/** @type {any} */ member) => {
    const report = reports.find(one => one.id === member.id), unknown = styled("soft", "not known");
    const severity = (/** @type {string[]} */ ...checks) =>
      findings.find(found => checks.includes(found.check) && [member.name, ""].includes(found.member))?.severity;
    const reach = member.reached ? undefined : "bad";
    const role = member.id === own.leader ? "leader" : !member.votes ? member.role?.replace("-", " ") || "learner" : own.leader === "0" ? "voter" : "follower";
    const contact = member.id === own.id ? "this one" : member.silent_ms < 0 ? "none yet"
      : member.reached && member.silent_ms < 2000 ? "just now" : `${duration(member.silent_ms, 1000)} ago`;
    return [
      h("b", {}, member.name || "(not started)"),
      styled(reach, member.reached ? role : "not reached", member.votes && member.role && `\n${member.role}`,
        member.zone && `\nzone ${member.zone}`),
      report ? styled(severity("behind"), report.installing ? "loading a snapshot"
        : report.lag_entries ? `${count(report.lag_entries)} entries\n${duration(report.lag_seconds)}` : "none") : unknown,
      styled(reach ?? (member.round_trip_us >= 0 && severity("round-trip") === "warning" ? "warning" : undefined), contact,
        member.round_trip_us >= 0 && `\nround trip ${(member.round_trip_us / 1000).toFixed(1)} ms`),
      report ? styled(severity("degraded", "disk-full", "room", "slow-disk"), report.disk_full ? "full" : `${size(report.disk.free_bytes)} free`,
        report.degradation?.reason && (report.degradation.recovering ? "\nrecovering" : "\ndegraded"),
        report.syncs > 0 && `\nsync ${(report.sync_mean_us / 1000).toFixed(1)} ms`) : unknown,
      report ? styled(severity("quota", "alarm"), report.quota_bytes
        ? `${Math.floor(100 * report.size_bytes / report.quota_bytes)} % of ${size(report.quota_bytes)}` : "none") : unknown,
      styled("soft", report && `${report.version}\n`, hexId(member.id)),
      styled("soft", `${member.client_url}\n${member.peer_url}`.trim()),
    ];
  });
  const columns = ["name", "role", "lag", "last contact", "disk", "quota", "version, id", "clients, peers"];
  return section("Members", table("Members", columns, rows));
}

/** A member counts only the requests of its own clients. @param {Record<string, number[]>} seconds @param {string} member */
function plots(seconds, member) {
  const ms = (/** @type {number[]} */ microseconds) => microseconds.map(us => us ? us / 1000 : null);
  const others = otherConsoles();
  return h("div", {},
    h("p", {id: "plot-scope", class: "bar soft"}, `The plots cover only the clients of ${member}. The view Clients covers all members.`,
      others.length > 0 && " Plots of the others:", ...others),
    h("div", {class: "columns"},
      plot(`Requests per second on ${member}`, {writes: seconds.writes, reads: seconds.reads}),
      plot(`Watches on ${member}`, {watches: seconds.watches}),
      plot(`Write latency on ${member}, ms`, {p50: ms(seconds.write_p50_us), p99: ms(seconds.write_p99_us)}, 2),
      plot(`Read latency on ${member}, ms`, {p50: ms(seconds.read_p50_us), p99: ms(seconds.read_p99_us)}, 2)));
}

/** @param {Record<string, string>} figures */
const tiles = figures => h("div", {class: "tiles"},
  ...Object.entries(figures).map(([name, value]) => h("div", {}, styled("soft", name), h("b", {}, value))));

/** @param {any} status */
const thisMember = status => section(`This member, ${status.name}`,
  note(`${status.protocol} · feature level ${status.feature_level} · up ${duration(status.uptime_seconds)} · ` +
    "the figures for data are those of the space default"),
  tiles({
    "term": count(status.term), "committed": count(status.commit_index), "applied": count(status.applied_index),
    "revision": count(status.revision), "compacted": status.compact_revision > 0 ? count(status.compact_revision) : "never",
    "keys": count(status.keys), "data": size(status.size_bytes), "in use": size(status.size_in_use_bytes),
    "watches": count(status.watches), "leases": count(status.leases), "connections": count(status.connections),
    "memory": size(status.resident_bytes),
    "writes/s": count(status.seconds.writes.at(-1)), "reads/s": count(status.seconds.reads.at(-1)),
  }));

/** @param {any} recovery */
const databases = recovery => section("Transactions over databases",
  h("p", {class: recovery.oldest_seconds > 60 ? "bad" : "soft"}, `${recovery.by} runs recovery · `,
    recovery.oldest_seconds ? `the oldest in doubt began ${duration(recovery.oldest_seconds)} ago` : "none is in doubt"),
  table("Databases", ["database", "branches in doubt", "need an operator", "missing", "problem"],
    recovery.databases.map((/** @type {any} */ one) => [one.name, count(one.prepared),
      styled(one.for_people ? "bad" : undefined, count(one.for_people)), styled(one.missing ? "bad" : undefined, count(one.missing)),
      styled(one.trouble ? "bad" : "soft", one.trouble || "none")])));

/** @param {string} space */
const contents = space => loadSection(`The space ${nameOf(space)}`, async () => {
  const [found, status] = await Promise.all([gateway(space, "spaces/count"), gateway(space, "maintenance/status")]);
  return [tiles({
    "leader": Number(status.leader) ? "elected" : "none", "revision": count(status.header.revision), "data": size(status.dbSize),
    "keys": count(found.keys), "znodes": count(found.znodes), "Consul keys": count(found.consul_keys),
    "service instances": count(found.consul_services), "locks": count(found.locks),
  }), ...(status.errors ?? []).map((/** @type {string} */ error) => h("p", {class: "bad"}, error))];
});

/** The admin port's status document needs neither the JSON gateway nor a login. @param {string} space */
async function fetchStatus(space) {
  if (!port.isAdmin) return consoleRoute(space, "status");
  const query = space ? `?space=${encodeURIComponent(space)}` : "";
  return {status: await fetchJson(`/status.json${query}`), vitals: await fetchJson("/vitals")};
}

/** Shows what a user of one space may see. @param {string} space */
async function spaceOverview(space) {
  const [summary, seconds] = await Promise.all([contents(space), consoleRoute(space, "traffic")]);
  return [summary, plots(seconds, "this member")];
}

/** @param {unknown} error */
function unreachable(error) {
  const what = messageOf(error) + (lastGood ? ` The data below is from ${time(lastGood.time.getTime())}.` : "");
  const mend = [{text: "The other members may be healthy. Open another member's page, or run", command: "quorate doctor"}];
  const health = {verdict: "critical", summary: "this member does not answer", findings: [{severity: "critical", what, mend}]};
  return [verdict(health, ""), h("div", {class: "stale"}, ...(lastGood?.content ?? []).map(node => node.cloneNode(true)))];
}

/** @param {import("./route.js").Route} route @returns {Promise<Node[]>} */
export async function overview({space}) {
  if (port.boundSpace) {
    document.title = "Overview · Quorate";
    return spaceOverview(space);
  }
  try {
    const {status, vitals} = await fetchStatus(space);
    rememberMembers(vitals[0].seats.map((/** @type {any} */ {id, name, client_url}) => ({id, name, urls: [client_url]})), vitals[0].id);
    const content = [members(vitals, status.health.findings), plots(status.seconds, status.name), thisMember(status)];
    if (space && !port.problem) content.splice(1, 0, await contents(space));
    if (status.transactions) content.push(databases(status.transactions));
    lastGood = {content: content.map(node => node.cloneNode(true)), time: new Date()};
    return [verdict(status.health, status.name), h("div", {}, ...content)];
  } catch (error) {
    if (isFailure(error, "no-response")) return unreachable(error);
    document.title = "Overview · Quorate";
    // A tenant's space may have a leader while the space default has none.
    const isRefused = isFailure(error, "needs-login", "denied");
    if (port.isAdmin || (!isRefused && nameOf(space) === "default")) throw error;
    const reason = isRefused ? "Log in as root of the space default to see the cluster's health." : messageOf(error);
    return [note(reason), ...await spaceOverview(space)];
  }
}
