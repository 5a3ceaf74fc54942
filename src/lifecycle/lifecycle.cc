#include "lifecycle/lifecycle.h"

#include "base/check.h"
#include "base/log.h"
#include "base/reason.h"
#include "base/text.h"

namespace quorate::server {
namespace {

using coord::ServingState;

bool IsTransition(NodeState from, NodeState to) {
  using enum NodeState;
  switch (to) {
    case kOpening:
      return from == kClosed || from == kOpening || from == kJoining;
    case kJoining:
    case kAwaitsReplacement:
    case kLoading:
      return from == kOpening;
    case kRunning:
      return from == kLoading;
    case kLeaving:
      return from == kRunning;
    case kDraining:
      return from == kRunning || from == kLeaving;
    case kStopping:
      return from == kRunning || from == kDraining;
    case kMarking:
      return from == kAwaitsReplacement || from == kRunning || from == kLeaving || from == kDraining ||
             from == kStopping;
    case kClosed:
      return from != kClosed;
  }
  return false;
}

ServingState ServingStateOf(const HoldFacts& hold) {
  if (hold.awaits_converted_data) return ServingState::kAwaitsConvertedData;
  return hold.has_server_list_conflict ? ServingState::kServerListConflict : ServingState::kServing;
}

// Such a node founded because nobody answered at its start, and it has promised nothing to anybody.
bool HasFoundedInVain(const MemberFacts& member) {
  return member.is_founder && !member.has_met_peers && !member.has_applied;
}

}  // namespace

ServingState Lifecycle::serving_state() const {
  if (state_ == NodeState::kAwaitsReplacement) return ServingState::kAwaitsReplacement;
  return RunsGroups() ? hold_ : ServingState::kStarting;
}

bool Lifecycle::RunsGroups() const {
  using enum NodeState;
  return state_ == kRunning || state_ == kLeaving || state_ == kDraining || state_ == kStopping;
}

NodeAction Lifecycle::Enter(NodeState next, NodeAction action) {
  CHECK(IsTransition(state_, next)) << "from " << static_cast<int>(state_) << " to " << static_cast<int>(next);
  CHECK((next == NodeState::kClosed) == (action == NodeAction::kClose));
  CHECK(!stop_requested_ || exit_ != NodeExit::kRestart) << "a node that was asked to stop would start again";
  if (next == NodeState::kLoading) CHECK(!directory_.needs_identity && !directory_.is_marked_rolled_back);
  state_ = next;
  return action;
}

// ---- The start

NodeAction Lifecycle::Start() {
  CHECK(state_ == NodeState::kClosed && exit_ == NodeExit::kRestart);
  exit_ = NodeExit::kStop;
  result_ = Status::Ok();
  removed_ = false;
  return Enter(NodeState::kOpening, NodeAction::kOpenDirectory);
}

NodeAction Lifecycle::OnDirectoryOpened(const DirectoryFacts& directory) {
  directory_ = directory;
  if (directory.needs_identity) return Enter(NodeState::kJoining, NodeAction::kJoin);
  if (directory.is_marked_rolled_back)
    return HoldBack(options_.data_dir + " is older than what this member had promised the others");
  return Enter(NodeState::kOpening, NodeAction::kOpenLog);
}

NodeAction Lifecycle::OnAdmitted() {
  CHECK(state_ == NodeState::kJoining);
  directory_ = {};
  return Enter(NodeState::kOpening, NodeAction::kOpenLog);
}

NodeAction Lifecycle::OnLogOpened(const Status& status) {
  if (state_ == NodeState::kClosed) return NodeAction::kNone;  // The log has already reported its failure.
  if (status.reason() == Reason::kLogTruncated) return HoldBack(options_.data_dir + "/" + status.message());
  return status.ok() ? Enter(NodeState::kLoading, NodeAction::kStartGroups) : OnFailed(status);
}

// The member may lack entries or promises that others rely on, so it takes no part in any group.
NodeAction Lifecycle::HoldBack(std::string loss) {
  if (directory_.is_alone) {
    return OnFailed(
        Status::DataLoss(loss +
                         ". This server is alone. Restore a backup, or accept the loss, which raises the revision: "
                         "quorate recover --accept-data-loss --data-dir " +
                         ShellQuote(options_.data_dir)));
  }
  loss_ = std::move(loss);
  return Enter(NodeState::kAwaitsReplacement, NodeAction::kReportLoss);
}

NodeAction Lifecycle::OnReplaced() {
  CHECK(state_ == NodeState::kAwaitsReplacement);
  return Rejoin("was set back, and has been replaced: " + loss_);
}

NodeAction Lifecycle::OnGroupsStarted(const HoldFacts& hold) {
  if (state_ == NodeState::kClosed) return NodeAction::kNone;  // A group or the keyspace has failed meanwhile.
  hold_ = ServingStateOf(hold);
  if (hold.awaits_converted_data) LogInfo(std::string(coord::RulesOf(hold_).reason));
  return Enter(NodeState::kRunning, NodeAction::kOpenPorts);
}

// ---- While the groups run

NodeAction Lifecycle::OnHoldFacts(const HoldFacts& hold) {
  const ServingState next = ServingStateOf(hold);
  if (state_ != NodeState::kRunning || next == hold_) return NodeAction::kNone;
  if (hold_ == ServingState::kServing) {
    LogWarn(std::string(coord::RulesOf(next).reason));
    return OnRestartNeeded();  // That closes the connections of all protocols.
  }
  hold_ = next;
  return NodeAction::kAdmitClients;
}

NodeAction Lifecycle::OnRefused(env::PeerRejection reason, const MemberFacts& member) {
  if (!RunsGroups()) return NodeAction::kNone;
  switch (reason) {
    case env::PeerRejection::kSetBack:
      // The mark keeps the next start from voting, even among peers that do not know of the loss.
      LogWarn("member " + options_.name + " was set back: a peer has refused " + options_.data_dir + " as outdated");
      exit_ = ExitToRestart();
      return Enter(NodeState::kMarking, NodeAction::kMarkRolledBack);
    case env::PeerRejection::kOtherDirectory:
      return OnUnknownDirectory(member);
    case env::PeerRejection::kRemoved:
      return HasFoundedInVain(member) ? OnUnknownDirectory(member) : OnRemoved();
    case env::PeerRejection::kSuperseded:
      return Rejoin(
          "belongs to a cluster that was given up: a recovery, or the promotion of a standby, has replaced that "
          "cluster");
    default:
      return NodeAction::kNone;  // The operator may correct either node, so this one keeps trying.
  }
}

NodeAction Lifecycle::OnUnknownDirectory(const MemberFacts& member) {
  // Restored data has no members and no history id before its first leader. A peer that knows another directory is
  // then of an earlier restore, which must not undo this one.
  if (member.has_applied && !member.has_member_table) {
    if (std::exchange(warned_of_earlier_restore_, true)) return NodeAction::kNone;
    LogWarn("this cluster was founded or restored twice: a peer knows member " + options_.name +
            " with another data directory. Restore that peer from the same file. To join its history instead, "
            "start this member with an empty directory");
    return NodeAction::kNone;
  }
  if (HasFoundedInVain(member))
    return Rejoin("began with an empty data directory, and the cluster knew it with another");

  // Only a person can say which of two directories that both hold data is the right one.
  return OnFailed(Status::FailedPrecondition(
      "the cluster knows member " + options_.name + " with another data directory than " + options_.data_dir +
      ": this one has forgotten what it promised, and must not vote under the same id. "
      "Bring the old directory back, or move this one away and start again"));
}

// A node that is already stopping goes on with that, and ends with whichever finishes first.
NodeAction Lifecycle::OnRemoved() {
  if (!RunsGroups() || std::exchange(removed_, true)) return NodeAction::kNone;
  if (options_.caller_readmits) exit_ = NodeExit::kDismissed;
  return state_ == NodeState::kRunning ? Enter(NodeState::kLeaving, NodeAction::kSendLastAnswers)
                                       : NodeAction::kSendLastAnswers;
}

NodeAction Lifecycle::OnClusterAbandoned(const std::string& why, bool may_found_again) {
  if (state_ != NodeState::kRunning) return NodeAction::kNone;
  return Rejoin(why, may_found_again ? NodeAction::kSetUnusedDataAside : NodeAction::kSetDataAside);
}

// The node must not promise anything again under its id.
NodeAction Lifecycle::Rejoin(const std::string& why, NodeAction action) {
  const bool is_routine = removed_;
  result_ = Status::FailedPrecondition("member " + options_.name + " " + why +
                                       (is_routine ? "" : ". It does not go on under its id"));
  if (is_routine) {
    LogInfo(result_.message());
  } else {
    LogError("stopping: " + result_.message());
  }
  exit_ = options_.caller_readmits ? NodeExit::kDismissed : ExitToRestart();
  return Enter(NodeState::kMarking, action);
}

NodeAction Lifecycle::OnRestartNeeded() {
  if (state_ != NodeState::kRunning) return NodeAction::kNone;
  exit_ = NodeExit::kRestart;
  return Enter(NodeState::kStopping, NodeAction::kStopGroups);
}

NodeAction Lifecycle::OnStopRequested() {
  stop_requested_ = true;
  if (exit_ == NodeExit::kRestart) exit_ = NodeExit::kStop;
  if (state_ == NodeState::kRunning || state_ == NodeState::kLeaving)
    return Enter(NodeState::kDraining, NodeAction::kDrain);
  const bool is_ending = RunsGroups() || state_ == NodeState::kMarking || state_ == NodeState::kClosed;
  return is_ending ? NodeAction::kNone : Enter(NodeState::kClosed, NodeAction::kClose);
}

NodeAction Lifecycle::OnFailed(const Status& failure) {
  CHECK(!failure.ok());
  if (state_ == NodeState::kClosed && !result_.ok()) return NodeAction::kNone;  // The first reason is the cause.
  if (RunsGroups() || state_ == NodeState::kMarking) LogError("stopping: " + failure.message());
  result_ = failure;
  if (exit_ == NodeExit::kRestart) exit_ = NodeExit::kStop;
  return state_ == NodeState::kClosed ? NodeAction::kNone : Enter(NodeState::kClosed, NodeAction::kClose);
}

// ---- The end

NodeAction Lifecycle::OnLeft(bool may_rejoin, const std::string& advice) {
  if (!removed_ || !RunsGroups()) return NodeAction::kNone;
  if (options_.caller_readmits) return Enter(NodeState::kClosed, NodeAction::kClose);
  if (may_rejoin) return Rejoin("was removed from the cluster, and can be added again");
  return OnFailed(Status::FailedPrecondition("member " + options_.name +
                                             " was removed from the cluster. Its data directory " + options_.data_dir +
                                             " is of no use any more: " + advice));
}

NodeAction Lifecycle::OnDrained() {
  return state_ == NodeState::kDraining ? Enter(NodeState::kStopping, NodeAction::kStopGroups) : NodeAction::kNone;
}

NodeAction Lifecycle::OnGroupsStopped() {
  return state_ == NodeState::kStopping ? Enter(NodeState::kClosed, NodeAction::kClose) : NodeAction::kNone;
}

NodeAction Lifecycle::OnMarked(const Status& status) {
  CHECK(state_ == NodeState::kMarking);
  if (status.ok()) return Enter(NodeState::kClosed, NodeAction::kClose);

  // Without the mark, the next start would vote again.
  exit_ = NodeExit::kStop;
  const std::string cause = result_.ok() ? "member " + options_.name + " was set back" : result_.message();
  return OnFailed({status.code(), cause + "; marking the directory failed: " + status.message()});
}

}  // namespace quorate::server
