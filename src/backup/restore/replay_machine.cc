#include "backup/restore/replay_machine.h"

#include <utility>

#include "base/time_units.h"
#include "store/engine_rocksdb/rocks_engine.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kStepTimeoutNs = kHour;  // A disk may be slow.
constexpr std::uint64_t kMemoryBytes = 512 << 20;

}  // namespace

struct ReplayMachine::Files {
  env::AsioExecutor executor;
  std::unique_ptr<store::RocksStore> store;
};

Result<std::unique_ptr<ReplayMachine>> ReplayMachine::Open(const std::string& directory, GroupId group) {
  const auto files = std::make_shared<Files>();
  store::RocksOptions rocks;
  rocks.directory = directory;
  Result<std::unique_ptr<store::RocksStore>> store = store::RocksStore::Open(std::move(rocks), files->executor);
  if (!store.ok()) return store.status();
  files->store = *std::move(store);
  return OpenIn(files, group);
}

Result<std::unique_ptr<ReplayMachine>> ReplayMachine::OpenIn(const std::shared_ptr<Files>& files, GroupId group) {
  Result<std::unique_ptr<store::Engine>> engine = files->store->Open(group, LogIndex(1));
  if (!engine.ok()) return engine.status();
  coord::MachineOptions options;
  options.group = group;
  options.memory_bytes = kMemoryBytes;
  Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open(std::move(options), **engine);
  if (!machine.ok()) return machine.status();
  // The function keeps the files open until the machine and its engine are gone.
  const RunUntil run_until = [files](const auto& done) { return files->executor.RunUntil(done, kStepTimeoutNs); };
  return std::unique_ptr<ReplayMachine>(
      new ReplayMachine({group, run_until, *std::move(engine), *std::move(machine)}, files));
}

}  // namespace quorate::server
