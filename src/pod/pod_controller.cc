#include "pod/pod_controller.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "toolkit/json.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::seconds kReconcileInterval(1);
constexpr int kFailedScaleReadsMax = 3;

std::string DescribeMemberChange(const MemberChange& change, const PodNames& names) {
  const std::string name = names.Name(change.ordinal);
  if (!change.to_add) return name + " was removed by a scale-down: removing member " + Hex(change.to_remove.value);
  if (!change.to_remove) return name + " is new: adding member " + Hex(change.to_add.value);
  return name + " has no data: replacing member " + Hex(change.to_remove.value) + " by " + Hex(change.to_add.value);
}

}  // namespace

void PodController::Run() {
  StallLogger stall_logger;
  while (const std::optional<MembershipState> state = member_.WaitForState()) {
    const bool already_terminating = termination_.requested();
    termination_.WaitFor({});
    const auto now = std::chrono::steady_clock::now();
    if (now < next_reconcile_ && termination_.requested() == already_terminating) continue;
    next_reconcile_ = now + kReconcileInterval;
    if (termination_.requested() && MayStop()) break;
    // A follower that has a leader and is already in the record does not poll the API server.
    if (state->is_leader || !state->has_leader || !recorded_) stall_logger.Report(Reconcile(*state));
    if (superseded_) break;
  }
  member_.Stop();
}

// Decides whether the member may stop after SIGTERM. A pod that was scaled away keeps running until its member is
// removed, because the other members may need its vote until then.
bool PodController::MayStop() {
  const Result<StatefulSetScale> scale = pod_.api.ReadScale();
  if (!scale.ok()) {
    if (leaving_ || ++failed_scale_reads_ < kFailedScaleReadsMax) return false;
    LogWarn(scale.status().message() +
            ". If a scale-down is removing this pod, the leader will remove its member later");
  } else if (scale->desired_replicas > 0 && pod_.names.own_ordinal() >= scale->desired_replicas) {
    if (!std::exchange(leaving_, true)) {
      LogInfo("replicas is " + std::to_string(scale->desired_replicas) + ": " + pod_.config.name +
              " is leaving the cluster, and keeps serving until its member is removed");
    }
    return false;
  }
  LogInfo(pod_.config.name + " is stopping, but remains a member");
  return true;
}

Status PodController::Reconcile(const MembershipState& state) {
  ASSIGN_OR_RETURN(const ClusterRecord record, pod_.api.ReadRecord());
  superseded_ = record.replaced_clusters.contains(identity_.cluster) || record.removed.contains(identity_.member);
  if (superseded_) return Status::Ok();
  if (record.cluster && record.cluster != identity_.cluster) {
    return Status::FailedPrecondition(
        "this member belongs to cluster " + Hex(identity_.cluster.value) + ", but the ConfigMap " +
        pod_.names.stateful_set() + "-cluster names " + Hex(record.cluster.value) +
        ". If the ConfigMap is wrong, remove all data from it, and the pods will write it again");
  }
  ClusterRecord updated = record;
  updated.cluster = identity_.cluster;
  updated.pods[pod_.names.own_ordinal()] = identity_.member;
  updated.offers.erase(pod_.names.own_ordinal());  // A running member's volume changes, so its offer is outdated.
  if (state.is_leader && state.IsStable()) {
    updated.members = state.members;
    updated.removed.clear();
    for (const auto& [ordinal, id] : updated.pods) {
      if (state.removed.contains(id)) updated.removed.insert(id);
    }
  }
  RETURN_IF_ERROR(pod_.api.UpdateRecord(record, updated));
  recorded_ = true;
  ASSIGN_OR_RETURN(const StatefulSetScale scale, pod_.api.ReadScale());
  return state.is_leader ? Resize(state, updated, scale.desired_replicas)
                         : CheckMajority(state, updated, scale.desired_replicas);
}

Status PodController::Resize(const MembershipState& state, const ClusterRecord& record, int replicas) {
  Status last_error;
  for (const MemberChange& change : DueMemberChanges(state, pod_.names, replicas, record.pods)) {
    // Recheck the state: the API calls may have been slow, and a change that timed out may have been committed.
    if (member_.WaitForState() != state) return Status::Ok();
    const std::string description = DescribeMemberChange(change, pod_.names);
    const Status outcome = member_.Propose(change);
    if (outcome.ok()) {
      LogInfo(description);
      next_reconcile_ = {};  // Publish the change at once, because a pod may be waiting for it.
      return Status::Ok();
    }
    last_error = Status::Unavailable(description + " has to wait: " + outcome.message());
  }
  return last_error;
}

Status PodController::CheckMajority(const MembershipState& state, const ClusterRecord& record, int replicas) const {
  // During a removal, only the record still lists all members whose votes count.
  const auto& members = state.IsStable() || record.members.empty() ? state.members : record.members;
  std::size_t scaled_away = 0;
  int replicas_needed = 0;
  for (const auto& [id, peer] : members) {
    const int ordinal = pod_.names.OrdinalOfAddress(peer).value_or(0);
    if (ordinal >= replicas && !state.connected.contains(id)) ++scaled_away;
    replicas_needed = std::max(replicas_needed, ordinal + 1);
  }
  if (state.has_leader || replicas <= 0 || members.empty() || 2 * scaled_away < members.size()) return Status::Ok();
  return Status::Unavailable(
      "no majority: a scale-down removed pods before their members could leave. Bring them back with kubectl scale "
      "statefulset " +
      pod_.names.stateful_set() + " --replicas " + std::to_string(replicas_needed) +
      ", and scale down when all are ready");
}

}  // namespace quorate::cli::kubernetes
