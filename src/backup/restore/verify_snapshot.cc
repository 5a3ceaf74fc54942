#include "backup/restore/verify_snapshot.h"

#include <filesystem>
#include <memory>
#include <system_error>

#include "backup/restore/restore_source.h"
#include "backup/restore/scratch_directory.h"
#include "coord/space/space_table.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "replica/snapshot_directory.h"

namespace quorate::server {
namespace {

constexpr std::size_t kPageKeys = 10'000;
constexpr std::uint64_t kPageBytes = 8 << 20;

Status ReadEveryKey(const coord::Machine& machine, VerifiedSnapshot* summary) {
  const std::string range_all(1, '\0');
  coord::RangeRequest page;
  for (page.key = range_all;; page.key = page.end) {
    page.end = range_all;
    if (const std::string stop = machine.StopOf(page, kPageKeys, kPageBytes); !stop.empty()) page.end = stop;
    const Result<coord::RangeResponse> read = machine.Range(page);
    if (!read.ok()) return read.status();
    summary->keys += read->kvs.size();
    for (const store::KeyValue& kv : read->kvs) summary->value_bytes += kv.value.size();
    if (page.end == range_all) return Status::Ok();
  }
}

Status ReadSpace(const RestoreOptions& options, const ReplayMachine& system_machine, VerifiedSnapshot* summary) {
  const Result<SourceState> state = FromFile(options);
  if (!state.ok()) return state.status();
  const Result<std::unique_ptr<ReplayMachine>> loaded = system_machine.Beside(state->header.group);
  if (!loaded.ok()) return loaded.status();
  RETURN_IF_ERROR((*loaded)->Install(state->header.meta.last, state->header.state_hash, state->walk));
  ++summary->spaces;
  summary->leases += (*loaded)->machine().Leases().size();
  return ReadEveryKey((*loaded)->machine(), summary);
}

}  // namespace

Result<VerifiedSnapshot> VerifySnapshot(const std::string& file, const std::string& scratch_parent) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(scratch_parent, ignored))
    return Status::InvalidArgument("--scratch: there is no folder " + scratch_parent);
  const ScratchDirectory scratch(scratch_parent + "/quorate-verify-" + std::to_string(env::OsRandom().Next()));
  env::AsioExecutor executor;
  RETURN_IF_ERROR(env::PosixDisk::Open(scratch.path(), executor).status());  // Creates it with owner-only access.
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
  const Result<SourceState> state = FromFile(options);
  if (!state.ok()) return state.status();
  const Result<std::unique_ptr<ReplayMachine>> loaded = ReplayMachine::Open(scratch.path() + "/keyspace");
  if (!loaded.ok()) return loaded.status();
  RETURN_IF_ERROR((*loaded)->Install(state->header.meta.last, state->header.state_hash, state->walk));
  VerifiedSnapshot summary{report->old_revision, state->header.created_wall_ns};
  summary.leases = (*loaded)->machine().Leases().size();
  RETURN_IF_ERROR(ReadEveryKey((*loaded)->machine(), &summary));
  for (const auto& [group, space] : (*loaded)->machine().spaces().all()) {
    for (const std::uint64_t id : replica::ListSnapshots(**disk, group)) {
      options.file = options.config.data_dir + "/" + replica::SnapshotPath(id, group);
      RETURN_IF_ERROR(ReadSpace(options, **loaded, &summary));
    }
  }
  return summary;
}

}  // namespace quorate::server
