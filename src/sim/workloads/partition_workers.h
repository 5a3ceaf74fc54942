// PartitionWorkers simulates workers that share the partitions of one lock, as the client libraries do. They join,
// follow their assignments on changing members, stop slowly, and leave. They also stall past their TTL, and write with
// stale tokens and to the partitions of others.
//
// Model checks every command. In addition, the `partitions` checker verifies what the workers are told:
// 1. Each grant is the model's.
// 2. No partition starts while another worker runs it within its TTL in real time.
// 3. A member that has applied a change tells the worker that waits there.
// 4. If no worker has anything to stop, all partitions have an owner, and the shares differ by at most one.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "coord/command.h"
#include "sim/core/random.h"
#include "sim/faults/scenario.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class PartitionWorkers {
 public:
  PartitionWorkers(std::uint64_t seed, const Scenario& scenario, Cluster& cluster);
  void Start();
  void Stop() { stopped_ = true; }

 private:
  // One ticket of a worker, from the request to join until the worker gives it up.
  struct Membership {
    coord::TicketRef ticket;
    bool leaving = false;  // It stops all partitions, and then releases its ticket.
    bool ended = false;
    std::uint64_t safe_until_ns = 0;  // The worker may run its partitions until then.
    coord::AssignmentCursor cursor;
    std::uint64_t wait_number = 0;  // Identifies the one wait whose answer counts.
    std::map<Revision, std::uint32_t> running;
    std::vector<Revision> stopping;          // Still running, but asked to stop.
    std::vector<Revision> stopped;           // The release is not confirmed yet.
    std::vector<coord::Partition> received;  // Includes stale grants.
  };
  using Worker = std::shared_ptr<Membership>;
  using ResponseCallback = std::function<void(const coord::CommandOutcome& outcome)>;

  void ScheduleNextStep(Worker& worker);
  void DoRandomAction(Worker& worker);
  void Join(const Worker& worker);
  void Renew(const Worker& worker);
  void Follow(const Worker& worker);
  void Await(const Worker& worker, Member& member);
  void OnAssignment(Membership& worker, const coord::Assignment& news);
  static void BeginToLeave(Membership& worker);
  void StopAndRelease(const Worker& worker);
  void Write(const Membership& worker);

  void CheckStart(const Membership& worker, const coord::Partition& partition);
  void CheckWakeUp(const Worker& worker, Member& member, std::uint64_t wait_number, bool was_due);
  void CheckBalance();

  void OnRandomMember(const std::function<void(Member& member)>& task);
  // `on_response` runs only if the proposal returns an outcome.
  void Propose(const coord::Command& command, const ResponseCallback& on_response = {});

  const Span count_;
  Cluster& cluster_;
  SeededRandom random_;
  bool stopped_ = false;
  std::uint32_t partition_count_ = 0;
  std::vector<Worker> workers_;
  std::int64_t last_session_;
};

}  // namespace quorate::sim
