// etcdserverpb.Maintenance without Snapshot (snapshot_call.h) and Downgrade (downgrade.h).
//
// Used by EtcdFrontend. Thread rule: the reactor's thread. Status, Hash and HashKV speak of this member alone, without
// a read barrier: they exist to compare members.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

class MaintenanceService {
 public:
  explicit MaintenanceService(const Wiring& wiring) : wiring_(wiring) {}

  void Status(std::string_view message, const Reply& reply);
  void Alarm(std::string_view message, const Reply& reply);
  // Answers once this node has freed the disk space of the compacted records. Other requests are served meanwhile.
  void Defragment(std::string_view message, const Reply& reply);
  void MoveLeader(std::string_view message, const Reply& reply);
  void Hash(std::string_view message, const Reply& reply);
  void HashKv(std::string_view message, const Reply& reply);

 private:
  void DefragmentAfterRemoval(const Reply& reply);

  const Wiring& wiring_;
};

}  // namespace quorate::frontend::etcd
