#include "cli/kubernetes/steward.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "cli/common/json.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::seconds kStewardsRound(1);
constexpr int kUnansweredMax = 3;

std::string ChangeInWords(const MemberChange& change, const PodNames& names) {
  const std::string name = names.Name(change.ordinal);
  if (!change.comes) return name + " is scaled away: removing member " + Hex(change.goes.value);
  if (!change.goes) return name + " is new: adding member " + Hex(change.comes.value);
  return name + " has no data: replacing member " + Hex(change.goes.value) + " by " + Hex(change.comes.value);
}

}  // namespace

void PodController::Run() {
  Hindrance hindrance;
  while (const std::optional<MembershipState> state = member_.WaitForState()) {
    const bool already_terminating = termination_.requested();
    termination_.Pause({});
    const auto now = std::chrono::steady_clock::now();
    if (now < due_ && termination_.requested() == already_terminating) continue;
    due_ = now + kStewardsRound;
    if (termination_.requested() && MayStop()) break;
    // A follower in good standing leaves the API server alone.
    if (state->leads || !state->has_leader || !recorded_) hindrance.Note(Tend(*state));
    if (outdated_) break;
  }
  member_.Stop();
}

// Who is scaled away ends by being removed: until then the others may need its vote.
bool PodController::MayStop() {
  const Result<Scale> scale = pod_.api.ReadScale();
  if (!scale.ok()) {
    if (leaving_ || ++unanswered_ < kUnansweredMax) return false;
    LogWarn(scale.status().message() + ". If this pod is scaled away, the leader removes its member later");
  } else if (scale->replicas > 0 && pod_.names.own() >= scale->replicas) {
    if (!std::exchange(leaving_, true)) {
      LogInfo("replicas is " + std::to_string(scale->replicas) + ": " + pod_.config.name +
              " leaves the cluster, and serves until the others can do without it");
    }
    return false;
  }
  LogInfo(pod_.config.name + " stops, and stays a member");
  return true;
}

Status PodController::Tend(const MembershipState& state) {
  const Result<Record> record = pod_.api.ReadRecord();
  if (!record.ok()) return record.status();
  outdated_ = record->replaces.contains(owner_.cluster) || record->removed.contains(owner_.member);
  if (outdated_) return Status::Ok();
  if (record->cluster && record->cluster != owner_.cluster) {
    return Status::FailedPrecondition("this member is of cluster " + Hex(owner_.cluster.value) +
                                      ", and the ConfigMap " + pod_.names.set() + "-cluster names " +
                                      Hex(record->cluster.value) +
                                      ". If that is wrong, take all data out of it, and the pods write it anew");
  }
  Record now = *record;
  now.cluster = owner_.cluster;
  now.pods[pod_.names.own()] = owner_.member;
  if (state.leads && state.Settled()) {
    now.members = state.members;
    now.removed.clear();
    for (const auto& [ordinal, id] : now.pods) {
      if (state.removed.contains(id)) now.removed.insert(id);
    }
  }
  RETURN_IF_ERROR(pod_.api.Change(*record, now));
  recorded_ = true;
  const Result<Scale> scale = pod_.api.ReadScale();
  if (!scale.ok()) return scale.status();
  return state.leads ? Resize(state, now, scale->replicas) : CheckMajority(state, now, scale->replicas);
}

Status PodController::Resize(const MembershipState& state, const Record& record, int replicas) {
  Status refused;
  for (const MemberChange& change : PossibleChanges(state, pod_.names, replicas, record.pods)) {
    // The API server may have taken its time, and a change that timed out may have happened.
    if (member_.WaitForState() != state) return Status::Ok();
    const std::string words = ChangeInWords(change, pod_.names);
    const Status outcome = member_.Propose(change);
    if (outcome.ok()) {
      LogInfo(words);
      due_ = {};  // a pod waits to read of it
      return Status::Ok();
    }
    refused = Status::Unavailable(words + " has to wait: " + outcome.message());
  }
  return refused;
}

Status PodController::CheckMajority(const MembershipState& state, const Record& record, int replicas) const {
  // In the middle of a removal only the record still has all whose votes count.
  const auto& members = state.Settled() || record.members.empty() ? state.members : record.members;
  std::size_t beyond = 0;
  int needed = 0;
  for (const auto& [id, peer] : members) {
    const int ordinal = pod_.names.OrdinalAt(peer).value_or(0);
    if (ordinal >= replicas && !state.reached.contains(id)) ++beyond;
    needed = std::max(needed, ordinal + 1);
  }
  if (state.has_leader || replicas <= 0 || 2 * beyond < members.size()) return Status::Ok();
  return Status::Unavailable(
      "no majority: pods were scaled away before their members could leave. Bring them back with kubectl scale "
      "statefulset " +
      pod_.names.set() + " --replicas " + std::to_string(needed) + ", and scale down when all are ready");
}

}  // namespace quorate::cli::kubernetes
