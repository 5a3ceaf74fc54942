#include "server/consul/checks/sharing.h"

#include <algorithm>
#include <utility>

#include "base/scatter.h"
#include "coord/consul/store.h"
#include "server/consul/checks/reach.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Note;

constexpr std::string_view kCheckerNote = "checker/";  // and the key of a member's node

// What was registered with an agent's API means that agent's host by "localhost".
bool IsBoundToItsHost(const coord::consul::Check& check) {
  if (!check.hidden) return false;
  const Result<Target> target = TargetOf(check.definition);
  return target.ok() && MeansThisHost(target->where.host);
}

}  // namespace

bool Sharing::Refresh(const coord::consul::Store& store) {
  const bool was_settled = settled();
  const coord::consul::Texts before = std::exchange(members_, {});
  for (const Note& note : store.All<Note>(kCheckerNote)) {
    const bool own = members_.emplace_back(note.id.substr(kCheckerNote.size())) == self_;
    if (own && (beats_.empty() || beats_.back() != note.modify_index)) beats_.push_back(note.modify_index);
  }
  if (beats_.size() > kBeatsMissed) beats_.pop_front();
  return members_ != before || settled() != was_settled;
}

coord::consul::Operations Sharing::Beat(const coord::consul::Store& store) const {
  using coord::consul::Verb;
  const Note own{std::string(kCheckerNote) + self_, beats_.empty() ? "" : std::to_string(beats_.back())};
  coord::consul::Operations beat{Op(Verb::kSet, own)};
  for (const Note& note : store.All<Note>(kCheckerNote)) {
    if (settled() && note.id != own.id && note.modify_index < beats_.front()) beat.push_back(Op(Verb::kDelete, note));
  }
  return beat;
}

Sharing::Duty Sharing::DutyOf(const coord::consul::Check& check) const {
  const std::string node = coord::consul::Lower(check.node);
  if (node == self_) return Duty::kRun;
  if (members_.empty() || std::ranges::binary_search(members_, node)) return Duty::kNone;
  const auto draw = [seed = Scatter(KeyOf(check))](const std::string& member) { return Scatter(member, seed); };
  if (*std::ranges::max_element(members_, {}, draw) != self_) return Duty::kNone;
  if (!IsBoundToItsHost(check)) return Duty::kRun;
  return settled() ? Duty::kMourn : Duty::kNone;
}

}  // namespace quorate::server::consul
