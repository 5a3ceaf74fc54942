#include "monitor/health/vitals.h"

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <concepts>
#include <type_traits>

namespace quorate::server::health {
namespace {

namespace json = boost::json;

constexpr std::int64_t kNumberMax = std::int64_t{1} << 53;

template <class T, class Record>
concept Of = std::same_as<std::remove_const_t<T>, Record>;

void EachField(Of<MemberStatus> auto& of, auto visit) {
  visit("id", of.id);
  visit("name", of.name);
  visit("peer_url", of.peer_url);
  visit("client_url", of.client_url);
  visit("votes", of.votes);
  visit("reached", of.reached);
  visit("set_back", of.rolled_back);
  visit("trouble", of.problem);
  visit("silent_ms", of.silent_ms);
  visit("clock_ahead_ms", of.clock_ahead_ms);
}

void EachField(Of<Certificate> auto& of, auto visit) {
  visit("flag", of.flag);
  visit("file", of.file);
  visit("ends", of.ends);
  visit("trouble", of.problem);
}

void EachField(Of<ListenerAccess> auto& of, auto visit) {
  visit("protocol", of.protocol);
  visit("protection", of.protection);
  visit("address", of.address);
}

void EachField(Of<SpaceAccess> auto& of, auto visit) {
  visit("is_default", of.is_default);
  visit("users", of.users);
  visit("znode_acls", of.znode_acls);
  visit("listeners", of.listeners);
  visit("names", of.names);
  visit("more", of.more);
}

void EachField(Of<AccessReport> auto& of, auto visit) {
  visit("listeners", of.listeners);
  visit("spaces", of.spaces);
}

void EachField(Of<DiskSpace> auto& of, auto visit) {
  visit("free_bytes", of.free_bytes);
  visit("size_bytes", of.size_bytes);
}

void EachField(Of<Divergence> auto& of, auto visit) {
  visit("space", of.space);
  visit("quarantined", of.quarantined);
  visit("what", of.what);
}

void EachField(Of<Integrity> auto& of, auto visit) {
  visit("agreed_index", of.agreed_index);
  visit("quarantined", of.quarantined);
  visit("differing", of.differing);
  visit("examples", of.examples);
}

void EachField(Of<HealthReport> auto& of, auto visit) {
  visit("cluster", of.cluster);
  visit("id", of.id);
  visit("name", of.name);
  visit("version", of.version);
  visit("machine", of.machine);
  visit("on_localhost", of.on_localhost);
  visit("data_dir", of.data_dir);
  visit("wall_ms", of.wall_ms);
  visit("uptime_seconds", of.uptime_seconds);
  visit("seats", of.members);
  visit("leader", of.leader);
  visit("leaderless_seconds", of.leaderless_seconds);
  visit("term", of.term);
  visit("commit", of.commit);
  visit("lag_entries", of.lag_entries);
  visit("lag_seconds", of.lag_seconds);
  visit("installing", of.installing);
  visit("feature_level", of.feature_level);
  visit("feature_level_max", of.feature_level_max);
  visit("mixed_seconds", of.mixed_seconds);
  visit("revision", of.revision);
  visit("compact_revision", of.compact_revision);
  visit("size_bytes", of.size_bytes);
  visit("in_use_bytes", of.in_use_bytes);
  visit("quota_bytes", of.quota_bytes);
  visit("compacts", of.compacts);
  visit("alarm_no_space", of.alarm_no_space);
  visit("alarm_corrupt", of.alarm_corrupt);
  visit("in_doubt_seconds", of.in_doubt_seconds);
  visit("recovery_problem", of.recovery_problem);
  visit("database_problems", of.database_problems);
  visit("backup_ms", of.backup_ms);
  visit("disk", of.disk);
  visit("disk_full", of.disk_full);
  visit("syncs", of.syncs);
  visit("sync_mean_us", of.sync_mean_us);
  visit("sync_waits_ms", of.sync_waits_ms);
  visit("set_aside", of.set_aside);
  visit("open_files_max", of.open_files_max);
  visit("connections", of.connections);
  visit("connections_max", of.connections_max);
  visit("spaces", of.spaces);
  visit("ports_failing", of.ports_failing);
  visit("port_trouble", of.port_problem);
  visit("certificates", of.certificates);
  visit("integrity", of.integrity);
  visit("access", of.access);
}

template <class T>
json::value ToJson(const T& from) {
  if constexpr (std::integral<T> || Of<T, std::string>) {
    return json::value(from);
  } else if constexpr (Of<T, ReplicaId> || Of<T, ClusterId>) {
    return json::value(std::to_string(from.value));  // more digits than a browser's numbers have
  } else if constexpr (requires { from.begin(); }) {
    json::array all;
    for (const auto& one : from) all.push_back(ToJson(one));
    return all;
  } else {
    json::object fields;
    EachField(from, [&](const char* name, const auto& field) { fields[name] = ToJson(field); });
    return fields;
  }
}

template <class T>
void FromJson(const json::value& from, T& to) {
  if constexpr (Of<T, bool>) {
    if (from.is_bool()) to = from.get_bool();
  } else if constexpr (Of<T, std::int64_t>) {
    if (from.is_int64()) to = std::clamp<std::int64_t>(from.get_int64(), -1, kNumberMax);
  } else if constexpr (Of<T, std::string>) {
    if (const json::string* text = from.if_string()) to.assign(text->begin(), text->end());
  } else if constexpr (Of<T, ReplicaId> || Of<T, ClusterId>) {
    if (const json::string* text = from.if_string()) std::from_chars(text->begin(), text->end(), to.value);
  } else if constexpr (requires { to.begin(); }) {
    if (!from.is_array()) return;
    for (const json::value& one : from.get_array()) FromJson(one, to.emplace_back());
  } else if (from.is_object()) {
    EachField(to, [&](const char* name, auto& field) {
      if (const json::value* found = from.get_object().if_contains(name)) FromJson(*found, field);
    });
  }
}

}  // namespace

const MemberStatus* HealthReport::FindMember(ReplicaId member) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const MemberStatus& peer) { return peer.id == member; });
  return found == members.end() ? nullptr : &*found;
}

bool HealthReport::Reaches(ReplicaId member) const {
  const MemberStatus* peer = FindMember(member);
  return peer != nullptr && peer->reached;
}

std::int64_t HealthReport::Voters() const {
  return std::count_if(members.begin(), members.end(), [](const MemberStatus& peer) { return peer.votes; });
}

std::int64_t HealthReport::VotersReached() const {
  return std::count_if(members.begin(), members.end(), [](const MemberStatus& peer) { return peer.votes && peer.reached; });
}

std::string EncodeHealthReports(const std::vector<HealthReport>& all) {
  return json::serialize(ToJson(all));
}

std::optional<std::vector<HealthReport>> DecodeHealthReports(std::string_view text) {
  json::parse_options options;
  options.allow_invalid_utf8 = true;  // names and paths are bytes
  json::error_code error;
  std::vector<HealthReport> all;
  FromJson(json::parse(text, error, {}, options), all);
  if (all.empty() || std::any_of(all.begin(), all.end(), [](const HealthReport& one) { return !one.id; }))
    return std::nullopt;
  return all;
}

void WithholdPlaces(HealthReport* report) {
  report->data_dir.clear();
  report->port_problem.clear();
  for (Divergence& divergence : report->integrity.examples) {
    if (divergence.space != "default") divergence.space.clear();
  }
  report->access.Withhold();
  for (MemberStatus& peer : report->members) peer.peer_url = peer.client_url = peer.problem = "";
  for (Certificate& certificate : report->certificates) {
    certificate.file.clear();
    if (!certificate.problem.empty()) certificate.problem = "its status page says why";
  }
  for (std::string& problem : report->database_problems)
    problem = problem.substr(0, problem.find(':')) + ": the status page has the reason";
}

}  // namespace quorate::server::health
