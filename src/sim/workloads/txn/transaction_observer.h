// TransactionObserver inspects every entry that a replica applies, and replaces Model for the spaces. It checks that
// all replicas return the same reply for an entry (`model`), and that an attempt ends the same way in all of its spaces
// (`atomicity`). It also records in the trace how long each intent lock was held. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "coord/txn/messages.h"
#include "sim/world/cluster.h"

namespace quorate::sim::cross_space {

using namespace coord::cross_space;

class TransactionObserver {
 public:
  explicit TransactionObserver(Cluster& cluster);

  // Called when a step of the commit protocol has become durable. It runs in a task of `observed_at`, the first node to
  // apply the step.
  std::function<void(Action::Type, Member& coordinator, Member& observed_at)> on_step;

  std::size_t prepared_parts() const;    // Excludes force-deleted spaces.
  std::string DescribeLeftover() const;  // Describes an attempt that a space still keeps. Empty if there is none.
  bool WasForceDeleted(GroupId group) const;
  void CheckAtEnd();

 private:
  struct AttemptState {
    AttemptSpec terms;
    Stage stage = Stage::kUnknown;
    std::uint64_t since_ns = 0;
  };
  struct Space {
    std::map<AttemptId, AttemptState> attempts;
    std::map<LogIndex, std::uint32_t> reply_digests;
  };
  struct FinalStages {
    AttemptSpec terms;
    std::map<GroupId, Stage> stages = {};
  };
  void OnApplied(GroupId group, ReplicaId replica, const consensus::Entry& entry, const coord::Machine& machine,
                 const coord::CommandOutcome& outcome);
  std::string NameOf(GroupId group) const;
  void ReportSteps(const coord::CommandBody& body, Member& observed_at) const;
  void OnReleased(GroupId group, const AttemptState& part, Stage final_stage);

  Cluster& cluster_;
  std::map<GroupId, Space> spaces_;
  std::map<AttemptId, FinalStages> final_stages_;
};

}  // namespace quorate::sim::cross_space
