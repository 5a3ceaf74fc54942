#include "backup/restore/verify.h"

#include <filesystem>
#include <memory>
#include <system_error>

#include "backup/restore/part.h"
#include "backup/restore/restore_source.h"
#include "coord/space/table.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "replica/snapshot_directory.h"

namespace quorate::server {
namespace {

constexpr std::size_t kPageKeys = 10'000;
constexpr std::uint64_t kPageBytes = 8 << 20;

Status ReadEveryKey(const coord::Machine& machine, VerifiedSnapshot* found) {
  const std::string all(1, '\0');
  coord::RangeRequest page;
  for (page.key = all;; page.key = page.end) {
    page.end = all;
    if (const std::string stop = machine.StopOf(page, kPageKeys, kPageBytes); !stop.empty()) page.end = stop;
    const Result<coord::RangeResponse> read = machine.Range(page);
    if (!read.ok()) return read.status();
    found->keys += read->kvs.size();
    for (const store::KeyValue& kv : read->kvs) found->value_bytes += kv.value.size();
    if (page.end == all) return Status::Ok();
  }
}

Status ReadSpace(const RestoreOptions& of, const ReplayMachine& first, VerifiedSnapshot* found) {
  const Result<OldState> state = FromFile(of);
  if (!state.ok()) return state.status();
  const Result<std::unique_ptr<ReplayMachine>> loaded = first.Beside(state->header.group);
  if (!loaded.ok()) return loaded.status();
  RETURN_IF_ERROR((*loaded)->Install(state->header.meta.last, state->header.state_hash, state->walk));
  ++found->spaces;
  found->leases += (*loaded)->machine().Leases().size();
  return ReadEveryKey((*loaded)->machine(), found);
}

}  // namespace

Result<VerifiedSnapshot> VerifySnapshot(const std::string& file, const std::string& below) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(below, ignored))
    return Status::InvalidArgument("--scratch: there is no folder " + below);
  const Part scratch(below + "/quorate-verify-" + std::to_string(env::OsRandom().Next()));
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(scratch.path(), executor).status());  // made for its owner alone
  RestoreOptions options;
  options.file = file;
  options.config = *Validate({});
  options.config.data_dir = scratch.path() + "/member";
  const Result<RestoreReport> report = Restore(options);
  if (!report.ok()) return report.status();

  const Result<std::unique_ptr<env::PosixDisk>> disk = env::PosixDisk::Open(options.config.data_dir, executor);
  if (!disk.ok()) return disk.status();
  const auto snapshots = replica::ListSnapshots(**disk);
  if (snapshots.empty()) return Status::Internal("the restored directory cannot be read");
  options.file = options.config.data_dir + "/" + replica::SnapshotPath(*snapshots.begin());
  const Result<OldState> state = FromFile(options);
  if (!state.ok()) return state.status();
  const Result<std::unique_ptr<ReplayMachine>> loaded = ReplayMachine::Open(scratch.path() + "/keyspace");
  if (!loaded.ok()) return loaded.status();
  RETURN_IF_ERROR((*loaded)->Install(state->header.meta.last, state->header.state_hash, state->walk));
  VerifiedSnapshot found{report->old_revision, state->header.created_wall_ns};
  found.leases = (*loaded)->machine().Leases().size();
  RETURN_IF_ERROR(ReadEveryKey((*loaded)->machine(), &found));
  for (const auto& [group, space] : (*loaded)->machine().spaces().all()) {
    for (const std::uint64_t id : replica::ListSnapshots(**disk, group)) {
      options.file = options.config.data_dir + "/" + replica::SnapshotPath(id, group);
      RETURN_IF_ERROR(ReadSpace(options, **loaded, &found));
    }
  }
  return found;
}

}  // namespace quorate::server
