// See overview.h.
#include <algorithm>
#include <utility>

#include "quorate/spaces.pb.h"
#include "server/services/overview.h"

namespace quorate::server::spaces {
namespace {

constexpr std::int64_t kFirstElectionMs = 3'000;
constexpr std::size_t kSpacesNamed = 5;

bool HasReplicaWithRole(const v1::SpaceInfo& space, std::string_view role) {
  return std::any_of(space.copies().begin(), space.copies().end(),
                     [role](const auto& replica) { return replica.role() == role; });
}

struct Ailment {
  health::Severity severity;
  bool (*has)(const v1::SpaceInfo&);
  const char* what;
  const char* remedy;
  const char* command;  // the name follows
};
// A space is told under the first that it has.
constexpr Ailment kAilments[] = {
    {health::Severity::kNote, [](const v1::SpaceInfo& space) { return space.state() == "deleting"; }, "not yet deleted",
     "It waits for its nodes, its transactions, or room for its snapshot", "quorate space describe "},
    {health::Severity::kCritical, [](const v1::SpaceInfo& space) { return space.state() == "leaderless"; },
     "no leader, so clients are refused",
     "Bring back the nodes that have its copies; if they are lost for good, see quorate space recover --help",
     "quorate space describe "},
    {health::Severity::kCritical, [](const v1::SpaceInfo& space) { return space.alarmed(); }, "an alarm refuses writes",
     "Compact it, or raise its quota with quorate space update; then", "quorate alarm disarm --space "},
    {health::Severity::kWarning, [](const v1::SpaceInfo& space) { return HasReplicaWithRole(space, "broken"); },
     "a copy does not open, or has diverged", "A damaged one is made anew if the others are a majority; see why",
     "quorate space describe "},
    {health::Severity::kWarning, [](const v1::SpaceInfo& space) { return HasReplicaWithRole(space, "unreachable"); },
     "a copy is missing", "Start its node, or add one that can take the copy", "quorate space describe "},
    {health::Severity::kWarning,
     [](const v1::SpaceInfo& space) {
       return space.state() == "degraded" && std::cmp_less(space.copies_size(), space.settings().copies());
     },
     "fewer copies than were asked for", "Start or add a node that may take one, or ask for fewer",
     "quorate space update --copies NUMBER "},
    {health::Severity::kWarning,
     [](const v1::SpaceInfo& space) {
       const auto quota = static_cast<std::uint64_t>(space.settings().quota_bytes());
       return quota != 0 && space.size_bytes() >= quota / 5 * 4;
     },
     "over 80 % of the quota is used", "Compact it, or raise its quota", "quorate space update --quota SIZE "},
};

}  // namespace

health::Findings CheckSpaces(const v1::ListSpacesResponse& list, std::int64_t wall_ms) {
  std::map<const Ailment*, std::vector<std::string>> ailing;
  for (const v1::SpaceInfo& space : list.spaces()) {
    const bool young = std::abs(wall_ms - space.created_unix_ms()) < kFirstElectionMs;
    if (young && space.state() == "leaderless") continue;
    const auto* ailment = std::ranges::find_if(kAilments, [&](const Ailment& one) { return one.has(space); });
    if (ailment != std::end(kAilments)) ailing[ailment].push_back(space.settings().name());
  }
  health::Findings findings;
  for (auto& [ailment, names] : ailing) {
    if (const std::size_t all = names.size(); all > kSpacesNamed) {
      names.resize(kSpacesNamed);
      names.push_back(health::Concat(all - kSpacesNamed, " more"));
    }
    findings.push_back(
        {ailment->severity,
         health::Check::kSpaces,
         "",
         health::Concat(names.size() == 1 ? "space " : "spaces ", health::FormatNames(names), ": ", ailment->what),
         {{ailment->remedy, ailment->command + health::ShellWord(names.front())}}});
  }
  return findings;
}

}  // namespace quorate::server::spaces
