// RaftSampler polls the local replica for the consul.raft.* metrics. It runs on the main thread.
#pragma once

#include <cstdint>
#include <map>

#include "base/ids.h"
#include "env/scoped_timer.h"
#include "frontend/consul/telemetry.h"
#include "replica/group.h"
#include "server/consul/port.h"

namespace quorate::server::consul {

class RaftSampler {
 public:
  RaftSampler(const Port::Context& context, frontend::consul::Telemetry& telemetry);

 private:
  struct Contact {
    std::uint64_t frames = 0, heard_ns = 0;
  };

  void Tick();
  void SampleContacts(bool leads);

  const Port::Context& context_;
  frontend::consul::Telemetry& telemetry_;
  replica::GroupStatus last_;
  std::map<ReplicaId, Contact> contacts_;  // Empty unless this member leads.
  env::ScopedTimer timer_;
};

}  // namespace quorate::server::consul
