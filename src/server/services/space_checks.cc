// Implements CheckSpaces and CheckZones, which space_overview.h declares.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "monitor/health/quota_advice.h"
#include "quorate/spaces.pb.h"
#include "server/services/space_overview.h"

namespace quorate::server {
namespace {

constexpr std::int64_t kFirstElectionMs = 3'000;
constexpr std::int64_t kCaWarningMs = std::int64_t{30} * 86'400'000;
constexpr std::size_t kListedSpacesMax = 5;

bool HasReplicaWithRole(const v1::SpaceInfo& space, std::string_view role) {
  return std::any_of(space.copies().begin(), space.copies().end(),
                     [role](const auto& replica) { return replica.role() == role; });
}

bool AreAllVotersBroken(const v1::SpaceInfo& space) {
  return !space.copies().empty() && std::ranges::all_of(space.copies(), [](const auto& replica) {
    return replica.never_votes() || replica.role() == "broken";
  });
}

struct SpaceProblem {
  health::Severity severity;
  bool (*matches)(const v1::SpaceInfo&);
  const char* description;
  const char* remedy = nullptr;   // Null selects QuotaRemedies.
  const char* command = nullptr;  // The space's name is appended.
  const char* after_name = "";
};
// A space is reported only under the first problem that matches.
constexpr SpaceProblem kSpaceProblems[] = {
    {health::Severity::kNote, [](const v1::SpaceInfo& space) { return space.state() == "deleting"; }, "not yet deleted",
     "The deletion is waiting for the space's nodes, its open transactions, or disk space for its snapshot",
     "quorate space describe "},
    {health::Severity::kCritical, AreAllVotersBroken, "no replica can be opened, so clients are refused",
     "Restore each of these spaces from a backup. Instead of FILE, --from-data-dir DIR tries a copy of its node's data "
     "directory",
     "quorate space restore --replace ", " FILE"},
    {health::Severity::kCritical, [](const v1::SpaceInfo& space) { return space.state() == "leaderless"; },
     "no leader, so clients are refused",
     "Bring back the nodes that have its replicas; if they are permanently lost, see quorate space recover --help",
     "quorate space describe "},
    {health::Severity::kCritical, [](const v1::SpaceInfo& space) { return space.alarmed(); },
     "writes are refused because of an alarm"},
    {health::Severity::kWarning, [](const v1::SpaceInfo& space) { return HasReplicaWithRole(space, "broken"); },
     "a replica cannot be opened or has diverged",
     "A damaged replica is rebuilt if the others form a majority. To see the cause", "quorate space describe "},
    {health::Severity::kWarning, [](const v1::SpaceInfo& space) { return HasReplicaWithRole(space, "unreachable"); },
     "a replica is unreachable", "Start its node, or add a node that can host the replica", "quorate space describe "},
    {health::Severity::kWarning,
     [](const v1::SpaceInfo& space) {
       const auto voters = std::ranges::count(space.copies(), false, &v1::SpaceInfo::Copy::never_votes);
       return space.state() == "degraded" && std::cmp_less(voters, space.settings().copies());
     },
     "fewer replicas than configured", "Start or add a node that can host a replica, or configure fewer replicas",
     "quorate space update --copies NUMBER "},
    {health::Severity::kWarning,
     [](const v1::SpaceInfo& space) {
       const auto quota = static_cast<std::uint64_t>(space.settings().quota_bytes());
       return quota != 0 && space.size_bytes() >= quota / 5 * 4;
     },
     "over 80 % of the quota is used"},
};

// This problem depends on the time, and does not exclude the others.
constexpr SpaceProblem kCaExpires{
    health::Severity::kWarning, nullptr, "its own CA has expired, or expires within 30 days",
    "Renew the CA certificate, and give the space the new file", "quorate space update --trusted-ca-file FILE "};

std::vector<health::Remedy> QuotaRemedies(const v1::SpaceInfo& space) {
  // The doctor receives these numbers from a server, so they are limited to keep their sum from overflowing.
  const auto bytes = [](std::uint64_t count) { return static_cast<std::int64_t>(std::min(count, UINT64_MAX / 8)); };
  health::QuotaUsage usage{.space = space.settings().name(),
                           .revision = space.revision(),
                           .quota_bytes = space.settings().quota_bytes(),
                           .key_bytes = bytes(space.contents().key_bytes()),
                           .znode_bytes = bytes(space.contents().znode_bytes()),
                           .consul_bytes = bytes(space.contents().consul_bytes())};
  usage.history_bytes = bytes(space.size_bytes()) - usage.key_bytes - usage.znode_bytes - usage.consul_bytes;
  std::vector<health::Remedy> fixes = health::FreeQuotaRemedies(usage);
  if (space.alarmed()) fixes.push_back(health::DisarmRemedy(usage));
  return fixes;
}

std::vector<health::Remedy> RemediesFor(const SpaceProblem& problem, const v1::SpaceInfo& space) {
  if (problem.remedy == nullptr) return QuotaRemedies(space);
  return {{problem.remedy, problem.command + ShellQuote(space.settings().name()) + problem.after_name}};
}

// Returns, for example, "space a" or "spaces a, b and c".
std::string NameSpaces(std::vector<std::string> names) {
  if (const std::size_t total = names.size(); total > kListedSpacesMax) {
    names.resize(kListedSpacesMax);
    names.push_back(health::Concat(total - kListedSpacesMax, " more"));
  }
  return health::Concat(names.size() == 1 ? "space " : "spaces ", health::FormatNames(names));
}

// Returns the spaces that each zone's loss would stop, because the zone has at least half of their voters.
std::map<std::string, std::vector<std::string>> SpacesByCriticalZone(const v1::ListSpacesResponse& list,
                                                                     bool include_default) {
  std::map<std::string, std::vector<std::string>> by_zone;
  const auto add = [&by_zone](const std::string& space, const std::multiset<std::string>& voter_zones) {
    for (auto zone = voter_zones.begin(); zone != voter_zones.end(); zone = voter_zones.upper_bound(*zone)) {
      if (!zone->empty() && 2 * voter_zones.count(*zone) >= voter_zones.size()) by_zone[*zone].push_back(space);
    }
  };
  std::map<std::string, std::string> zone_of_node;
  std::multiset<std::string> voter_zones;
  for (const auto& node : list.nodes()) {
    zone_of_node[node.name()] = node.zone();
    if (!node.learner()) voter_zones.insert(node.zone());
  }
  if (include_default) add("default", voter_zones);
  for (const v1::SpaceInfo& space : list.spaces()) {
    voter_zones.clear();
    for (const auto& replica : space.copies()) {
      if (!replica.never_votes() && replica.role() != "leaving") voter_zones.insert(zone_of_node[replica.node()]);
    }
    add(space.settings().name(), voter_zones);
  }
  return by_zone;
}

void CheckStandby(const v1::ListSpacesResponse& list, const std::string& node, health::Findings* out) {
  std::vector<std::string> lacking;
  for (const v1::SpaceInfo& space : list.spaces()) {
    const auto is_there = [&node](const auto& replica) {
      return replica.node() == node && replica.role() == "read replica";
    };
    const bool serves = space.state() != "deleting" && space.state() != "restoring";
    if (serves && std::ranges::none_of(space.copies(), is_there)) lacking.push_back(space.settings().name());
  }
  if (lacking.empty()) return;
  out->push_back({health::Severity::kWarning,
                  health::Check::kZones,
                  node,
                  health::Concat("the standby ", node, " has no complete replica of ", NameSpaces(lacking), " yet"),
                  {{"A new replica needs time to catch up. To follow it, ask the standby", "quorate standby status"}}});
}

}  // namespace

health::Findings CheckZones(const v1::ListSpacesResponse& list, bool include_default) {
  health::Findings findings;
  const auto has_role = [&list](std::string_view role) {
    return std::ranges::any_of(list.nodes(), [role](const auto& node) { return node.role() == role; });
  };
  // A cluster has a tie-breaker only in order to survive the loss of a site.
  const health::Severity severity = has_role("tie-breaker") ? health::Severity::kWarning : health::Severity::kNote;
  for (const auto& [zone, names] : SpacesByCriticalZone(list, include_default)) {
    const bool has_fallback = has_role("standby") && names.front() == "default";
    const health::Remedy remedy =
        has_fallback
            ? health::Remedy{"If that happens, promote a standby in another zone (docs/guide/sites.md)",
                             "quorate standby promote"}
            : health::Remedy{
                  "To survive that, keep fewer than half of each space's voters in any zone (docs/guide/sites.md)"};
    findings.push_back({severity,
                        health::Check::kZones,
                        "",
                        health::Concat("the loss of zone ", zone, " would stop ", NameSpaces(names)),
                        {remedy}});
  }
  for (const auto& node : list.nodes()) {
    if (node.role() == "standby" && node.state() == "up") CheckStandby(list, node.name(), &findings);
  }
  return findings;
}

health::Findings CheckSpaces(const v1::ListSpacesResponse& list, std::int64_t wall_ms) {
  std::map<const SpaceProblem*, std::vector<std::string>> names_by_problem;
  std::map<const SpaceProblem*, const v1::SpaceInfo*> examples;  // The remedies are those of the first space.
  const auto add = [&](const SpaceProblem* problem, const v1::SpaceInfo& space) {
    names_by_problem[problem].push_back(space.settings().name());
    examples.emplace(problem, &space);
  };
  for (const v1::SpaceInfo& space : list.spaces()) {
    const std::int64_t ca_expires_ms = space.trusted_ca_expires_unix_ms();
    if (ca_expires_ms != 0 && ca_expires_ms < wall_ms + kCaWarningMs) add(&kCaExpires, space);
    const bool just_created = std::abs(wall_ms - space.created_unix_ms()) < kFirstElectionMs;
    if (just_created && space.state() == "leaderless") continue;
    const auto* problem =
        std::ranges::find_if(kSpaceProblems, [&](const SpaceProblem& candidate) { return candidate.matches(space); });
    if (problem != std::end(kSpaceProblems)) add(problem, space);
  }
  health::Findings findings;
  for (const auto& [problem, names] : names_by_problem) {
    findings.push_back({problem->severity, health::Check::kSpaces, "",
                        health::Concat(NameSpaces(names), ": ", problem->description),
                        RemediesFor(*problem, *examples.at(problem))});
    if (problem->remedy == nullptr) findings.back().full_space = examples.at(problem)->settings().name();
  }
  return findings;
}

}  // namespace quorate::server
