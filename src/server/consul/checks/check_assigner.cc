#include "server/consul/checks/check_assigner.h"

#include <algorithm>
#include <utility>

#include "base/hash/stable_hash.h"
#include "coord/consul/store.h"
#include "server/consul/checks/network_policy.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Note;

constexpr std::string_view kCheckerNotePrefix = "checker/";  // Followed by the key of the member's node.

// In a check that was registered through the agent API, "localhost" means the host of that agent.
bool TargetsAgentLoopback(const coord::consul::Check& check) {
  if (!check.definition_hidden) return false;
  const Result<ProbeTarget> target = ParseTarget(check.definition);
  return target.ok() && IsLoopbackHost(target->endpoint.host);
}

}  // namespace

bool CheckAssigner::Refresh(const coord::consul::Store& store) {
  const bool was_warmed_up = warmed_up();
  const coord::consul::Strings previous_members = std::exchange(members_, {});
  for (const Note& note : store.All<Note>(kCheckerNotePrefix)) {
    last_heartbeat_ = std::max(last_heartbeat_, note.modify_index);
    const bool is_own = members_.emplace_back(note.id.substr(kCheckerNotePrefix.size())) == self_;
    if (is_own && (heartbeat_indexes_.empty() || heartbeat_indexes_.back() != note.modify_index))
      heartbeat_indexes_.push_back(note.modify_index);
  }
  if (heartbeat_indexes_.size() > kMissedHeartbeatsMax) heartbeat_indexes_.pop_front();
  return members_ != previous_members || warmed_up() != was_warmed_up;
}

coord::consul::Operations CheckAssigner::MakeHeartbeat(const coord::consul::Store& store) const {
  using coord::consul::Verb;
  const Note own_note{std::string(kCheckerNotePrefix) + self_,
                      heartbeat_indexes_.empty() ? "" : std::to_string(heartbeat_indexes_.back())};
  coord::consul::Operations operations{Op(Verb::kSet, own_note)};
  for (const Note& note : store.All<Note>(kCheckerNotePrefix)) {
    if (warmed_up() && note.id != own_note.id && note.modify_index < heartbeat_indexes_.front())
      operations.push_back(Op(Verb::kDelete, note));
  }
  return operations;
}

CheckAssigner::Assignment CheckAssigner::AssignmentOf(const coord::consul::Check& check) const {
  const std::string node = coord::consul::Lower(check.node);
  if (node == self_) return Assignment::kRun;
  if (members_.empty() || std::ranges::binary_search(members_, node)) return Assignment::kNone;
  const auto score = [seed = StableHash(KeyOf(check))](const std::string& member) { return StableHash(member, seed); };
  if (*std::ranges::max_element(members_, {}, score) != self_) return Assignment::kNone;
  if (!TargetsAgentLoopback(check)) return Assignment::kRun;
  return warmed_up() ? Assignment::kMarkCritical : Assignment::kNone;
}

}  // namespace quorate::server::consul
