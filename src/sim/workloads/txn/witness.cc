#include "sim/workloads/txn/witness.h"

#include <set>
#include <sstream>

#include "base/crc32c.h"
#include "coord/txn/participant.h"
#include "sim/checkers/space_monitors.h"
#include "sim/trace/recorder.h"

namespace quorate::sim::across {

Witness::Witness(Cluster& cluster) : cluster_(cluster) {
  cluster_.monitor().spaces().on_applied = std::bind_front(&Witness::OnExecuted, this);
}

void Witness::OnExecuted(GroupId group, ReplicaId replica, const consensus::Entry& entry, const coord::Machine& machine,
                         const coord::CommandOutcome& outcome) {
  if (entry.kind != consensus::EntryKind::kCommand) return;
  Space& space = spaces_[group];
  const auto* reply = std::get_if<coord::PartReply>(&outcome.body);
  const std::uint32_t digest = ExtendCrc32c(Crc32c(outcome.status.message()), reply == nullptr ? "" : reply->bytes);
  if (const auto [first, fresh] = space.reply_digests.emplace(entry.index, digest); !fresh) {
    if (first->second != digest)
      cluster_.monitor().spaces().Of(group).Report("model",
                                                   Numbered("copies answer differently at entry ", entry.index.value));
    return;
  }
  const Intents& intents = machine.participant().intents();
  for (const auto& [attempt, known] : space.attempts) {
    const Stage now = intents.StateOf(attempt).stage;
    if (known.stage == Stage::kPrepared && now != Stage::kPrepared) OnReleased(group, known, now);
  }
  std::erase_if(space.attempts, [&intents](const auto& one) { return intents.Find(one.first) == nullptr; });
  for (const auto& [attempt, intent] : intents.all()) {
    Known& known = space.attempts[attempt];
    if (known.stage != intent.state.stage) known = {intent.spec, intent.state.stage, cluster_.scheduler().now()};
  }
  if (outcome.status.ok())
    ReportSteps(coord::DecodeCommand(entry.payload)->body, cluster_.member(ReplicaId(coord::NodeTagOf(replica).value)));
}

void Witness::ReportSteps(const coord::CommandBody& body, Member& at) const {
  std::vector<Step> steps;
  if (const auto* settle = std::get_if<coord::ApplyPartActions>(&body)) steps = *Decode<std::vector<Step>>(settle->steps);
  if (const auto* part = std::get_if<coord::PreparePart>(&body))
    steps.push_back({Decode<AttemptSpec>(part->spec)->attempt, {Move::Verb::kPrepare}});
  for (const Step& step : steps)
    on_step(step.move.verb, step.attempt.node ? cluster_.member(step.attempt.node) : at, at);
}

void Witness::OnReleased(GroupId group, const Known& part, Stage end) {
  const AttemptSpec& terms = part.terms;
  if (terms.mode != CommitMode::kRecord) ends_.try_emplace(terms.attempt, Ends{terms}).first->second.stages[group] = end;
  Recorder* recorder = cluster_.scheduler().recorder();
  if (recorder == nullptr) return;
  const auto& all = cluster_.monitor().spaces().all();
  std::ostringstream words;
  words << terms.id << "\nasked at member " << terms.attempt.node.value << "\nspaces:";
  for (const GroupId other : terms.groups) {
    words << ' ' << NameOf(other);
    if (all.contains(other)) words << " (" << ProtocolName(all.at(other).row.protocol) << ')';
  }
  words << '\n'
        << (terms.mode == CommitMode::kRecord ? "ended as its record says"
            : IsCommitted(end)        ? "committed"
                                      : "aborted");
  const char* protocol = terms.mode == CommitMode::kRecord ? "with databases" : terms.mode == CommitMode::kClassic ? "classic" : "one round";
  recorder->OnHeld(part.since_ns, cluster_.scheduler().now(), terms.attempt.node, NameOf(group), protocol, words.str());
}

std::string Witness::NameOf(GroupId group) const {
  if (group == coord::kSystemGroup) return std::string(coord::kDefaultSpace);
  return cluster_.monitor().spaces().all().at(group).row.name;
}

bool Witness::WasForced(GroupId group) const {
  return group != coord::kSystemGroup &&
         cluster_.monitor().spaces().all().at(group).row.phase == coord::Space::Phase::kForced;
}

std::size_t Witness::prepared_parts() const {
  std::size_t parts = 0;
  for (const auto& [group, space] : spaces_) {
    for (const auto& [attempt, known] : space.attempts)
      parts += known.stage == Stage::kPrepared && !WasForced(group) ? 1 : 0;
  }
  return parts;
}

std::string Witness::Leftover() const {
  for (const auto& [group, space] : spaces_) {
    const bool listed = group == coord::kSystemGroup || cluster_.monitor().spaces().all().at(group).listed;
    for (const auto& [attempt, known] : space.attempts) {
      if (WasForced(group) || (!listed && known.stage == Stage::kAborted)) continue;
      std::ostringstream out;
      out << "space " << NameOf(group) << " keeps attempt " << attempt.number << " of member " << attempt.node.value
          << " (" << known.terms.id << ") at stage " << static_cast<int>(known.stage) << " since "
          << known.since_ns / kMillisecond << " ms";
      return out.str();
    }
  }
  return {};
}

void Witness::CheckAtEnd() {
  for (auto& [attempt, ends] : ends_) {
    std::set<Stage> stages;
    for (const GroupId group : ends.terms.groups) {
      if (!WasForced(group)) stages.insert(ends.stages.try_emplace(group, Stage::kAborted).first->second);
    }
    if (stages.size() > 1)
      return cluster_.monitor().Report("atomicity",
                                       "transaction " + ends.terms.id + " has ended differently in its spaces");
  }
}

}  // namespace quorate::sim::across
