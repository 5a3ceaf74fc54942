// ObserveMachine wraps a state machine so that the Monitor sees each entry before and after it is applied, and each
// snapshot that is loaded. The wrapper also reports entries that are applied unprepared or that read from disk.
//
// The slices of a command take no simulated time, so no client would come between them. With an `executor`, the wrapper
// itself reads, hashes and flushes the state there. It is not thread-safe.
#pragma once

#include <memory>

#include "coord/machine.h"
#include "env/executor.h"
#include "sim/checkers/monitor.h"
#include "sim/core/scheduler.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::sim {

std::unique_ptr<replica::StateMachine> ObserveMachine(ReplicaId member, coord::Machine& machine, Monitor& monitor,
                                                      const Scheduler& scheduler, const store::MemoryStorage& keyspace,
                                                      env::Executor* executor = nullptr);

}  // namespace quorate::sim
