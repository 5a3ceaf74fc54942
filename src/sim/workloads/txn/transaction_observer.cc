#include "sim/workloads/txn/transaction_observer.h"

#include <set>
#include <sstream>

#include "base/crc32c.h"
#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "sim/checkers/space_monitors.h"
#include "sim/trace/recorder.h"

namespace quorate::sim::cross_space {

TransactionObserver::TransactionObserver(Cluster& cluster) : cluster_(cluster) {
  cluster_.monitor().spaces().on_applied = std::bind_front(&TransactionObserver::OnApplied, this);
}

void TransactionObserver::OnApplied(GroupId group, ReplicaId replica, const consensus::Entry& entry,
                                    const coord::Machine& machine, const coord::CommandOutcome& outcome) {
  if (entry.kind != consensus::EntryKind::kCommand) return;
  Space& space = spaces_[group];
  const auto* reply = std::get_if<coord::PartReply>(&outcome.body);
  const std::uint32_t digest = ExtendCrc32c(Crc32c(outcome.status.message()), reply == nullptr ? "" : reply->bytes);
  if (const auto [first, inserted] = space.reply_digests.emplace(entry.index, digest); !inserted) {
    if (first->second != digest)
      cluster_.monitor().spaces().MonitorFor(group).Report(
          "model", Numbered("replicas return different results at entry ", entry.index.value));
    return;
  }
  const Intents& intents = machine.participant().intents();
  for (const auto& [attempt, state] : space.attempts) {
    const Stage stage = intents.StateOf(attempt).stage;
    if (state.stage == Stage::kPrepared && stage != Stage::kPrepared) OnReleased(group, state, stage);
  }
  std::erase_if(space.attempts,
                [&intents](const auto& entry_pair) { return intents.Find(entry_pair.first) == nullptr; });
  for (const auto& [attempt, intent] : intents.all()) {
    AttemptState& state = space.attempts[attempt];
    if (state.stage != intent.state.stage) state = {intent.spec, intent.state.stage, cluster_.scheduler().now()};
  }
  if (outcome.status.ok())
    ReportSteps(coord::DecodeCommand(entry.payload)->body, cluster_.member(ReplicaId(coord::NodeTag(replica).value)));
}

void TransactionObserver::ReportSteps(const coord::CommandBody& body, Member& observed_at) const {
  std::vector<PartAction> steps;
  if (const auto* settle = std::get_if<coord::ApplyPartActions>(&body))
    steps = *Decode<std::vector<PartAction>>(settle->actions);
  if (const auto* part = std::get_if<coord::PreparePart>(&body))
    steps.push_back({Decode<AttemptSpec>(part->spec)->attempt, {Action::Type::kPrepare}});
  for (const PartAction& step : steps)
    on_step(step.action.type, step.attempt.node ? cluster_.member(MemberIdOf(step.attempt.node)) : observed_at,
            observed_at);
}

void TransactionObserver::OnReleased(GroupId group, const AttemptState& part, Stage final_stage) {
  const AttemptSpec& terms = part.terms;
  if (terms.mode != CommitMode::kByLedger)
    final_stages_.try_emplace(terms.attempt, FinalStages{terms}).first->second.stages[group] = final_stage;
  Recorder* recorder = cluster_.scheduler().recorder();
  if (recorder == nullptr) return;
  const auto& all = cluster_.monitor().spaces().all();
  std::ostringstream description;
  description << terms.id << "\nasked at member " << terms.attempt.node.value << "\nspaces:";
  for (const GroupId other : terms.groups) {
    description << ' ' << NameOf(other);
    if (all.contains(other)) description << " (" << ProtocolName(all.at(other).row.protocol) << ')';
  }
  description << '\n'
              << (terms.mode == CommitMode::kByLedger ? "ended as its record says"
                  : IsCommitted(final_stage)          ? "committed"
                                                      : "aborted");
  const char* protocol = terms.mode == CommitMode::kByLedger  ? "with databases"
                         : terms.mode == CommitMode::kClassic ? "classic"
                                                              : "one round";
  recorder->OnHeld(part.since_ns, cluster_.scheduler().now(), MemberIdOf(terms.attempt.node), NameOf(group), protocol,
                   description.str());
}

std::string TransactionObserver::NameOf(GroupId group) const {
  if (group == coord::kSystemGroup) return std::string(coord::kDefaultSpace);
  return cluster_.monitor().spaces().all().at(group).row.name;
}

bool TransactionObserver::WasForceDeleted(GroupId group) const {
  return group != coord::kSystemGroup &&
         cluster_.monitor().spaces().all().at(group).row.phase == coord::Space::Phase::kForceDeleting;
}

std::size_t TransactionObserver::prepared_parts() const {
  std::size_t parts = 0;
  for (const auto& [group, space] : spaces_) {
    for (const auto& [attempt, state] : space.attempts)
      parts += state.stage == Stage::kPrepared && !WasForceDeleted(group) ? 1 : 0;
  }
  return parts;
}

std::string TransactionObserver::DescribeLeftover() const {
  for (const auto& [group, space] : spaces_) {
    const bool listed = group == coord::kSystemGroup || cluster_.monitor().spaces().all().at(group).listed;
    for (const auto& [attempt, state] : space.attempts) {
      if (WasForceDeleted(group) || (!listed && state.stage == Stage::kAborted)) continue;
      std::ostringstream out;
      out << "space " << NameOf(group) << " keeps attempt " << attempt.number << " of member " << attempt.node.value
          << " (" << state.terms.id << ") at stage " << static_cast<int>(state.stage) << " since "
          << state.since_ns / kMillisecond << " ms";
      return out.str();
    }
  }
  return {};
}

void TransactionObserver::CheckAtEnd() {
  for (auto& [attempt, final_stages] : final_stages_) {
    std::set<Stage> stages;
    for (const GroupId group : final_stages.terms.groups) {
      if (!WasForceDeleted(group)) stages.insert(final_stages.stages.try_emplace(group, Stage::kAborted).first->second);
    }
    if (stages.size() > 1)
      return cluster_.monitor().Report("atomicity",
                                       "transaction " + final_stages.terms.id + " has ended differently in its spaces");
  }
}

}  // namespace quorate::sim::cross_space
