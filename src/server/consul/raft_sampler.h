// RaftSampler polls the local replica for the consul.raft.* metrics. It runs on the main thread.
#pragma once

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
  void Tick();
  void SampleContacts();

  const Port::Context& context_;
  frontend::consul::Telemetry& telemetry_;
  replica::GroupStatus last_;
  env::ScopedTimer timer_;
};

}  // namespace quorate::server::consul
