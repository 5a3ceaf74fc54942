// MemoryStore: a Store of MemoryEngines. MemoryStorages is its disk, and outlives it.
//
// Made by the simulator and by tests. Thread rule: the owner's thread. A crash is the destruction of the engines and
// the store: a drop under way has not happened, or has without anyone having been told.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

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
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::store
