// IntegrityGuard quarantines the local replicas that a majority contradicts, and reports all differences between
// replicas for the health report.
//
// A quarantined replica keeps its log, votes and applies entries, so the group loses no fault tolerance. It serves no
// client and gives up leadership. A marker file in the keyspace directory makes the quarantine last across restarts.
// The quarantine ends when that directory is moved aside, because the replica is then rebuilt from its log or from the
// leader's state. That happens automatically only if the replica also fails its own checksums. Otherwise nothing
// proves which side is right, and an operator decides.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "monitor/health/health_report.h"
#include "node/directory/keyspace.h"
#include "spaces/manager/space_manager.h"
#include "spaces/replicas/replica_auditor.h"

namespace quorate::server {

class IntegrityGuard {
 public:
  // `restart` is called when the system group's replica was quarantined, with the result of writing its marker. The
  // node must then start again: that closes all client ports and verifies the keyspace.
  IntegrityGuard(spaces::SpaceManager& manager, std::function<void(const Status& marked)> restart);

  // Quarantines the replicas that have a marker. Requires that the replicas are open and serve no client yet.
  void RestoreQuarantines();
  void Tick() { auditor_.Tick(); }

  health::Integrity Report() const;

 private:
  void OnOutvoted(GroupId group, const spaces::HashComparison& comparison);
  void Quarantine(GroupId group, std::string reason);
  void VerifyReplica(GroupId group);
  bool IsQuarantined(GroupId group) const;
  ReplicaId ReplicaOf(GroupId group) const;
  std::string SpaceName(GroupId group) const;
  std::string Describe(const spaces::HashComparison& comparison) const;

  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_ = manager_.context();
  const std::function<void(const Status&)> restart_;
  Keyspace keyspace_{context_.node.disk};
  std::map<GroupId, std::string> reasons_;  // Why each group was quarantined. An entry outlives its replica.
  spaces::ReplicaAuditor auditor_;
};

}  // namespace quorate::server
