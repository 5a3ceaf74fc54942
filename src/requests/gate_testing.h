// A RequestGate for unit tests, with timers of its own.
#pragma once

#include "env/disk_testing.h"
#include "requests/request_gate.h"

namespace quorate::requests {

struct TestGate {
  explicit TestGate(const env::Clock& clock) : node{clock, UINT64_MAX, UINT64_MAX} {}

  env::ManualExecutor executor;
  NodeContext node;
  RequestGate gate{node, executor};
};

}  // namespace quorate::requests
