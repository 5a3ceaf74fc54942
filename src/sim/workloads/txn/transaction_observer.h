// Witness: sees every entry that a space executes, in the place of sim/model. All copies must answer alike (`model`),
// and an attempt that commits does so in all its spaces with the same branch (`atomicity`). It tells the trace what was
// held.
//
// Owned by cross_space::Clients. Thread rule: one thread.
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

  // A step has become durable; `at` is the first node to know. Called from that one's task.
  std::function<void(Action::Type, Member& coordinator, Member& observed_at)> on_step;

  std::size_t prepared_parts() const;    // parts, in spaces that are there
  std::string DescribeLeftover() const;  // of attempts, in words; empty: all are forgotten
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
