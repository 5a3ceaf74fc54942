// MemoryStore is a Store of MemoryEngines, for the simulator and tests. MemoryStorages acts as its disk and must
// outlive it. Not thread-safe.
//
// Destroying the store and its engines simulates a crash. A Drop in flight may or may not have taken effect, and its
// callback never runs.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/lifetime_guard.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::store {

using MemoryStorages = std::map<GroupId, MemoryStorage>;

class MemoryStore final : public Store {
 public:
  MemoryStore(MemoryStorages& storages, env::Executor& executor, MemoryEngineHooks hooks = {})
      : storages_(storages), executor_(executor), hooks_(std::move(hooks)) {}

  Result<std::unique_ptr<Engine>> Open(GroupId group, LogIndex first_log_index) override {
    return OpenOn(executor_, group, first_log_index);
  }
  Result<std::unique_ptr<Engine>> OpenOn(env::Executor& executor, GroupId group, LogIndex first_log_index) override;
  void Drop(GroupId group, std::function<void(Status)> done) override;
  std::vector<GroupId> groups() const override;

 private:
  MemoryStorages& storages_;
  env::Executor& executor_;
  const MemoryEngineHooks hooks_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::store
