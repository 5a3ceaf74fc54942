#include "store/engine_memory/memory_store.h"

namespace quorate::store {

Result<std::unique_ptr<Engine>> MemoryStore::OpenOn(env::Executor& executor, GroupId group, LogIndex) {
  return std::unique_ptr<Engine>(std::make_unique<MemoryEngine>(storages_[group], executor, hooks_));
}

void MemoryStore::Drop(GroupId group, std::function<void(Status)> done) {
  const Status status = hooks_.write_fate ? hooks_.write_fate({}) : Status();
  const std::uint64_t delay_ns = hooks_.write_delay_ns ? hooks_.write_delay_ns({}) : 0;
  auto drop = [this, group, status, done = std::move(done), alive = lifetime_.token()] {
    if (alive.expired()) return;
    if (status.ok()) storages_.erase(group);
    executor_.Post([status, done, alive] {
      if (!alive.expired()) done(status);
    });
  };
  if (delay_ns == 0) return executor_.Post(std::move(drop));
  executor_.After(delay_ns, std::move(drop));
}

std::vector<GroupId> MemoryStore::groups() const {
  std::vector<GroupId> groups;
  for (const auto& [group, storage] : storages_) {
    if (storage.image()->applied || !storage.image()->tables.empty()) groups.push_back(group);
  }
  return groups;
}

}  // namespace quorate::store
