// Witness: sees every entry that a space executes, in the place of sim/model. All copies must answer alike (`model`),
// and an attempt that commits does so in all its spaces with the same branch (`atomicity`). It tells the trace what was
// held.
//
// Owned by across::Clients. Thread rule: one thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "coord/txn/messages.h"
#include "sim/world/cluster.h"

namespace quorate::sim::across {

using namespace coord::across;

class Witness {
 public:
  explicit Witness(Cluster& cluster);

  // A step has become durable; `at` is the first node to know. Called from that one's task.
  std::function<void(Move::Verb, Member& coordinator, Member& at)> on_step;

  std::size_t prepared_parts() const;      // parts, in spaces that are there
  std::string Leftover() const;  // of attempts, in words; empty: all are forgotten
  bool WasForced(GroupId group) const;
  void CheckAtEnd();

 private:
  struct Known {
    AttemptSpec terms;
    Stage stage = Stage::kUnheard;
    std::uint64_t since_ns = 0;
  };
  struct Space {
    std::map<AttemptId, Known> attempts;
    std::map<LogIndex, std::uint32_t> reply_digests;
  };
  struct Ends {
    AttemptSpec terms;
    std::map<GroupId, Stage> stages = {};
  };
  void OnExecuted(GroupId group, ReplicaId replica, const consensus::Entry& entry, const coord::Machine& machine,
                  const coord::CommandOutcome& outcome);
  std::string NameOf(GroupId group) const;
  void ReportSteps(const coord::CommandBody& body, Member& at) const;
  void OnReleased(GroupId group, const Known& part, Stage end);

  Cluster& cluster_;
  std::map<GroupId, Space> spaces_;
  std::map<AttemptId, Ends> ends_;
};

}  // namespace quorate::sim::across
