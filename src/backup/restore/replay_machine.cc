#include "backup/restore/replay_machine.h"

#include <unistd.h>

#include <filesystem>
#include <utility>

#include "base/time_units.h"
#include "env/posix/posix_disk.h"
#include "store/engine_rocksdb/rocks_engine.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kStepTimeoutNs = kHour;  // A disk may be slow.
constexpr std::uint64_t kMemoryBytes = 512 << 20;
constexpr std::uint64_t kSpaceMemoryBytes = 32 << 20;  // All spaces of a node may be open together.

// Table files are immutable, so they are hard-linked where possible to save disk space.
Status CloneKeyspace(const std::string& from, const std::string& to) {
  namespace fs = std::filesystem;
  std::error_code error;
  for (fs::recursive_directory_iterator at(from, error), end; !error && at != end; at.increment(error)) {
    const fs::path target = to / at->path().lexically_relative(from);
    if (at->path().extension() == ".sst" && ::link(at->path().c_str(), target.c_str()) == 0) continue;
    if (at->is_directory(error)) {
      fs::create_directory(target, error);
    } else if (fs::copy_file(at->path(), target, error)) {
      // The copy has the mode of its source, which may be write-protected.
      fs::permissions(target, fs::perms::owner_read | fs::perms::owner_write, fs::perm_options::add, error);
    }
    if (error) break;
  }
  return error ? Status::Internal("cannot copy " + from + " to " + to + ": " + error.message()) : Status::Ok();
}

}  // namespace

struct ReplayMachine::Files {
  std::shared_ptr<const ScratchDirectory> scratch;  // Declared first, so that it outlives the store. May be null.
  std::string directory;
  env::AsioExecutor executor;
  std::unique_ptr<store::RocksStore> store;
  bool replays_etcd = false;
  bool failed = false;  // The store would retry its write forever.
};

Result<std::unique_ptr<ReplayMachine>> ReplayMachine::Open(const std::string& directory, GroupId group) {
  ASSIGN_OR_RETURN(const std::shared_ptr<Files> files, OpenFiles(directory));
  return OpenIn(files, group);
}

Result<std::unique_ptr<ReplayMachine>> ReplayMachine::OpenForEtcd(const std::string& directory) {
  ASSIGN_OR_RETURN(const std::shared_ptr<Files> files, OpenFiles(directory));
  files->replays_etcd = true;
  return OpenIn(files, GroupId(1));
}

Result<std::shared_ptr<ReplayMachine::Files>> ReplayMachine::OpenFiles(const std::string& directory) {
  auto files = std::make_shared<Files>();
  files->directory = directory;
  store::RocksOptions rocks;
  rocks.directory = directory;
  rocks.on_failure = [&failed = files->failed](const Status&) { failed = true; };
  Result<std::unique_ptr<store::RocksStore>> store = store::RocksStore::Open(std::move(rocks), files->executor);
  if (!store.ok()) return store.status();
  files->store = *std::move(store);
  return files;
}

Result<std::unique_ptr<ReplayMachine>> ReplayMachine::OpenIn(const std::shared_ptr<Files>& files, GroupId group) {
  Result<std::unique_ptr<store::Engine>> engine = files->store->Open(group, LogIndex(1));
  if (!engine.ok()) return engine.status();
  coord::MachineOptions options;
  options.group = group;
  options.limits_command_reads = !files->replays_etcd;
  options.memory_bytes = group == GroupId(1) ? kMemoryBytes : kSpaceMemoryBytes;
  Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open(std::move(options), **engine);
  if (!machine.ok()) return machine.status();
  // The function keeps the files open until the machine and its engine are gone.
  const RunUntil run_until = [files](const auto& done) {
    const auto ended = [&] {
      files->failed = files->failed || files->store->out_of_room();
      return files->failed || done();
    };
    if (!ended()) files->executor.RunUntil(ended, kStepTimeoutNs);
    return done();
  };
  return std::unique_ptr<ReplayMachine>(
      new ReplayMachine({group, run_until, *std::move(engine), *std::move(machine)}, files));
}

Result<std::string> ReplayMachine::Close() {
  RETURN_IF_ERROR(FlushAndClose());
  files_->store.reset();
  return files_->directory;
}

Result<ReplayStores::Files> ReplayStores::CreateStore(const std::string& keyspace) {
  const std::string name = std::to_string(clones_.size() + stores_.size());
  const std::string path = scratch_->path() + "/" + name;
  env::AsioExecutor executor;
  // This creates the directory with access for its owner only.
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(scratch_->path(), executor));
  RETURN_IF_ERROR(disk->CreateDirectory(name));
  if (!keyspace.empty()) RETURN_IF_ERROR(CloneKeyspace(keyspace, path));
  ASSIGN_OR_RETURN(Files files, ReplayMachine::OpenFiles(path));
  files->scratch = scratch_;
  return files;
}

Result<std::unique_ptr<ReplayMachine>> ReplayStores::OpenEmpty(GroupId group) {
  std::size_t& used = stores_used_[group];
  if (used == stores_.size()) {
    ASSIGN_OR_RETURN(Files files, CreateStore({}));
    stores_.push_back(std::move(files));
  }
  return ReplayMachine::OpenIn(stores_[used++], group);
}

Result<std::unique_ptr<ReplayMachine>> ReplayStores::OpenInClone(const std::string& keyspace, GroupId group) {
  if (!clones_.contains(keyspace)) clones_.emplace(keyspace, CreateStore(keyspace));
  const Result<Files>& files = clones_.at(keyspace);
  RETURN_IF_ERROR(files.status());
  return ReplayMachine::OpenIn(*files, group);
}

}  // namespace quorate::server
