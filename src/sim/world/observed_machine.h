// ObserveMachine: stands between a group and its machine, and shows the monitor every entry that is executed, before
// and after, and every snapshot that was loaded.
//
// For Member and its copies of spaces. Thread rule: one thread.
#pragma once

#include <memory>

#include "coord/machine.h"
#include "sim/checkers/monitor.h"
#include "sim/core/scheduler.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::sim {

std::unique_ptr<replica::StateMachine> ObserveMachine(ReplicaId member, coord::Machine& machine, Monitor& monitor,
                                                      const Scheduler& scheduler, const store::MemoryStorage& keyspace);

}  // namespace quorate::sim
