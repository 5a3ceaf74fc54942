#include "monitor/health/health_report.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <concepts>
#include <type_traits>

#include "coord/space/types.h"

namespace quorate::server::health {
namespace {

constexpr std::string_view kRejectionPrefix = "it refused this node: ";  // An env::PeerRejectionName follows.

namespace json = boost::json;

constexpr std::int64_t kNumberMax = std::int64_t{1} << 53;

template <class T, class Record>
concept Is = std::same_as<std::remove_const_t<T>, Record>;

void ForEachField(Is<MemberStatus> auto& record, auto visit) {
  visit("id", record.id);
  visit("name", record.name);
  visit("peer_url", record.peer_url);
  visit("client_url", record.client_url);
  visit("votes", record.is_voter);
  visit("reached", record.reachable);
  visit("set_back", record.rolled_back);
  visit("trouble", record.problem);
  visit("silent_ms", record.silent_ms);
  visit("clock_ahead_ms", record.clock_ahead_ms);
  visit("zone", record.zone);
  visit("role", record.role);
  visit("round_trip_us", record.round_trip_us);
  visit("incarnation", record.incarnation);
  visit("echo_us", record.echo_us);
  visit("log_term", record.log_term);
  visit("log_index", record.log_index);
  visit("data_dir", record.data_dir);
}

void ForEachField(Is<OldAddress> auto& record, auto visit) {
  visit("address", record.address);
  visit("problem", record.problem);
  visit("fenced", record.fenced);
}

void ForEachField(Is<OldSite> auto& record, auto visit) {
  visit("addresses", record.addresses);
  visit("told_to_stop", record.told_to_stop);
}

void ForEachField(Is<Certificate> auto& record, auto visit) {
  visit("flag", record.flag);
  visit("file", record.file);
  visit("ends", record.not_after);
  visit("trouble", record.problem);
}

void ForEachField(Is<ListenerAccess> auto& record, auto visit) {
  visit("protocol", record.protocol);
  visit("protection", record.protection);
  visit("address", record.address);
  visit("undeclared", record.is_undeclared);
}

void ForEachField(Is<SpaceAccess> auto& record, auto visit) {
  visit("is_default", record.is_default);
  visit("users", record.has_users);
  visit("znode_acls", record.znode_acls);
  visit("listeners", record.listeners);
  visit("names", record.names);
  visit("more", record.has_more_names);
  visit("closed", record.is_closed);
  visit("guarded", record.is_guarded);
}

void ForEachField(Is<AccessReport> auto& record, auto visit) {
  visit("listeners", record.listeners);
  visit("spaces", record.spaces);
}

void ForEachField(Is<DiskSpace> auto& record, auto visit) {
  visit("free_bytes", record.free_bytes);
  visit("size_bytes", record.size_bytes);
}

void ForEachField(Is<MemoryConsumer> auto& record, auto visit) {
  visit("space", record.space);
  visit("model", record.model);
  visit("bytes", record.bytes);
}

void ForEachField(Is<Memory> auto& record, auto visit) {
  visit("limit_bytes", record.limit_bytes);
  visit("threshold_bytes", record.threshold_bytes);
  visit("used_bytes", record.used_bytes);
  visit("full", record.is_full);
  visit("paused_spaces", record.paused_spaces);
  visit("consumers", record.consumers);
}

void ForEachField(Is<Degradation> auto& record, auto visit) {
  visit("reason", record.reason);
  visit("description", record.description);
  visit("recovering", record.recovering);
  visit("stepped_aside", record.stepped_aside);
  visit("serving_state", record.serving_state);
  visit("serving_reason", record.serving_reason);
}

void ForEachField(Is<Divergence> auto& record, auto visit) {
  visit("space", record.space);
  visit("quarantined", record.quarantined);
  visit("what", record.description);
}

void ForEachField(Is<Integrity> auto& record, auto visit) {
  visit("agreed_index", record.agreed_index);
  visit("quarantined", record.quarantined);
  visit("differing", record.differing);
  visit("examples", record.examples);
}

void ForEachField(Is<BlockedChecks> auto& record, auto visit) {
  visit("space", record.space);
  visit("not_run", record.not_run);
  visit("refused", record.refused);
}

void ForEachField(Is<ConsulHosts> auto& record, auto visit) {
  visit("space", record.space);
  visit("waiting_count", record.waiting_count);
  visit("waiting", record.waiting);
  visit("ignoring_count", record.ignoring_count);
  visit("ignoring", record.ignoring);
  visit("id_conflicts", record.id_conflicts);
}

void ForEachField(Is<Refusals> auto& record, auto visit) {
  visit("limit", record.limit);
  visit("count", record.count);
}

void ForEachResourceField(Is<HealthReport> auto& record, auto visit) {
  visit("disk", record.disk);
  visit("disk_full", record.disk_full);
  visit("disk_reserve_reached", record.disk_reserve_reached);
  visit("memory", record.memory);
  visit("refuses_growth", record.refuses_growth);
  visit("syncs", record.syncs);
  visit("sync_mean_us", record.sync_mean_us);
  visit("sync_waits_ms", record.sync_in_flight_ms);
  visit("degradation", record.degradation);
}

void ForEachField(Is<HealthReport> auto& record, auto visit) {
  visit("cluster", record.cluster);
  visit("id", record.id);
  visit("name", record.name);
  visit("version", record.version);
  visit("machine", record.machine);
  visit("on_localhost", record.on_localhost);
  visit("data_dir", record.data_dir);
  visit("wall_ms", record.wall_ms);
  visit("uptime_seconds", record.uptime_seconds);
  visit("sent_us", record.sent_us);
  visit("election_ms", record.election_ms);
  visit("seats", record.members);
  visit("leader", record.leader);
  visit("leaderless_seconds", record.leaderless_seconds);
  visit("term", record.term);
  visit("commit", record.commit);
  visit("log_term", record.log_term);
  visit("log_index", record.log_index);
  visit("lag_entries", record.lag_entries);
  visit("lag_seconds", record.lag_seconds);
  visit("installing", record.installing);
  visit("history", record.history);
  visit("feature_level", record.feature_level);
  visit("feature_level_max", record.feature_level_max);
  visit("mixed_seconds", record.mixed_versions_seconds);
  visit("revision", record.revision);
  visit("compact_revision", record.compact_revision);
  visit("size_bytes", record.size_bytes);
  visit("in_use_bytes", record.in_use_bytes);
  visit("znode_bytes", record.znode_bytes);
  visit("consul_bytes", record.consul_bytes);
  visit("quota_bytes", record.quota_bytes);
  visit("compacts", record.auto_compaction);
  visit("alarm_no_space", record.alarm_no_space);
  visit("alarm_corrupt", record.alarm_corrupt);
  visit("in_doubt_seconds", record.in_doubt_seconds);
  visit("recovery_problem", record.recovery_problem);
  visit("database_problems", record.database_problems);
  visit("old_site", record.old_site);
  visit("refusals", record.refusals);
  visit("journal_bytes", record.journal_bytes);
  visit("busiest_thread_percent", record.busiest_thread_percent);
  visit("journal_dropped", record.journal_dropped);
  visit("journal_problem", record.journal_problem);
  visit("backup_ms", record.backup_ms);
  ForEachResourceField(record, visit);
  visit("log_was_cut", record.log_was_cut);
  visit("set_aside", record.archive_folder);
  visit("open_files_max", record.open_files_max);
  visit("connections", record.connections);
  visit("connections_max", record.connections_max);
  visit("spaces", record.spaces);
  visit("ports_failing", record.ports_failing);
  visit("port_trouble", record.port_problem);
  visit("certificates", record.certificates);
  visit("integrity", record.integrity);
  visit("access", record.access);
  visit("blocked_checks", record.blocked_checks);
  visit("consul_hosts", record.consul_hosts);
  visit("ignored_settings", record.ignored_settings);
  visit("in_pod", record.in_pod);
}

template <class T>
json::value ToJson(const T& from) {
  if constexpr (std::integral<T> || Is<T, std::string>) {
    return json::value(from);
  } else if constexpr (Is<T, ReplicaId> || Is<T, ClusterId>) {
    return json::value(std::to_string(from.value));  // Too large for a JavaScript number.
  } else if constexpr (requires { from.begin(); }) {
    json::array items;
    for (const auto& item : from) items.push_back(ToJson(item));
    return items;
  } else {
    json::object fields;
    ForEachField(from, [&](const char* name, const auto& field) { fields[name] = ToJson(field); });
    return fields;
  }
}

template <class T>
void FromJson(const json::value& from, T& to) {
  if constexpr (Is<T, bool>) {
    if (from.is_bool()) to = from.get_bool();
  } else if constexpr (Is<T, std::int64_t>) {
    if (from.is_int64()) to = std::clamp<std::int64_t>(from.get_int64(), -1, kNumberMax);
  } else if constexpr (Is<T, std::string>) {
    if (const json::string* text = from.if_string()) to.assign(text->begin(), text->end());
  } else if constexpr (Is<T, ReplicaId> || Is<T, ClusterId>) {
    if (const json::string* text = from.if_string()) std::from_chars(text->begin(), text->end(), to.value);
  } else if constexpr (requires { to.begin(); }) {
    if (!from.is_array()) return;
    for (const json::value& item : from.get_array()) FromJson(item, to.emplace_back());
  } else if (from.is_object()) {
    ForEachField(to, [&](const char* name, auto& field) {
      if (const json::value* found = from.get_object().if_contains(name)) FromJson(*found, field);
    });
  }
}

}  // namespace

bool MemberStatus::NeverVotes() const {
  const Result<coord::NodeRole> parsed = coord::ParseNodeRole(role);
  return parsed.ok() && coord::NeverVotes(*parsed);
}

const MemberStatus* HealthReport::FindMember(ReplicaId member) const {
  const auto found =
      std::find_if(members.begin(), members.end(), [&](const MemberStatus& peer) { return peer.id == member; });
  return found == members.end() ? nullptr : &*found;
}

bool HealthReport::CanReach(ReplicaId member) const {
  const MemberStatus* peer = FindMember(member);
  return peer != nullptr && peer->reachable;
}

std::int64_t HealthReport::VoterCount() const {
  return std::count_if(members.begin(), members.end(), [](const MemberStatus& peer) { return peer.is_voter; });
}

std::int64_t HealthReport::ReachableVoterCount() const {
  return std::count_if(members.begin(), members.end(),
                       [](const MemberStatus& peer) { return peer.is_voter && peer.reachable; });
}

std::string EncodeHealthReports(const std::vector<HealthReport>& reports) {
  return json::serialize(ToJson(reports));
}

std::optional<std::vector<HealthReport>> DecodeHealthReports(std::string_view text) {
  json::parse_options options;
  options.allow_invalid_utf8 = true;  // Names and paths are arbitrary bytes.
  json::error_code error;
  std::vector<HealthReport> reports;
  FromJson(json::parse(text, error, {}, options), reports);
  if (reports.empty() || std::any_of(reports.begin(), reports.end(), [](const HealthReport& item) { return !item.id; }))
    return std::nullopt;
  return reports;
}

bool IsTlsProblem(const std::string& problem) {
  const bool peer_rejected_tls = problem.starts_with(kRejectionPrefix) && problem.ends_with("tls");
  return peer_rejected_tls || problem.find("certificate") != std::string::npos ||
         problem.find("TLS") != std::string::npos;
}

bool IsConfigurationProblem(const std::string& problem) {
  constexpr std::string_view kReasons[] = {"wrong_cluster", "wrong_receiver", "other_protocol", "no_common_version"};
  return problem.starts_with(kRejectionPrefix) &&
         std::ranges::count(kReasons, std::string_view(problem).substr(kRejectionPrefix.size())) > 0;
}

void RedactReport(HealthReport* report) {
  report->data_dir.clear();
  report->port_problem.clear();
  for (Divergence& divergence : report->integrity.examples) {
    if (divergence.space != "default") divergence.space.clear();
  }
  for (BlockedChecks& blocked : report->blocked_checks) {
    if (blocked.space != "default") blocked.space.clear();
  }
  for (ConsulHosts& hosts : report->consul_hosts) {
    if (hosts.space != "default") hosts.space.clear();
    hosts.waiting.clear();
    hosts.ignoring.clear();
    if (!hosts.id_conflicts.empty()) hosts.id_conflicts = {"the status page names the hosts"};
  }
  for (std::string& setting : report->ignored_settings) setting = "the status page names the setting";
  for (MemoryConsumer& consumer : report->memory.consumers) {
    if (consumer.space != "default") consumer.space.clear();
  }
  for (OldAddress& old : report->old_site.addresses) {
    old.address.clear();
    if (!old.problem.empty()) old.problem = "runs a node; the status page has the details";
  }
  report->access.Redact();
  for (MemberStatus& peer : report->members) {
    peer.peer_url = peer.client_url = peer.data_dir = "";
    // Keep the kind of failure. Without it, the doctor would blame the network for a bad certificate.
    const bool is_fixed_text =
        peer.problem == kSilentPeerProblem || peer.problem == kRunsEtcdProblem || IsConfigurationProblem(peer.problem);
    if (!is_fixed_text) peer.problem = IsTlsProblem(peer.problem) ? "TLS failed" : "";
  }
  for (Certificate& certificate : report->certificates) {
    certificate.file.clear();
    if (!certificate.problem.empty()) certificate.problem = "its status page says why";
  }
  for (std::string& problem : report->database_problems)
    problem = problem.substr(0, problem.find(':')) + ": the status page has the reason";
}

}  // namespace quorate::server::health
