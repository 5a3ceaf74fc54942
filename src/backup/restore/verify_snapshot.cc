#include "backup/restore/verify_snapshot.h"

#include <filesystem>
#include <memory>
#include <system_error>

#include "backup/restore/progress.h"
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

Status ReadEveryKey(const std::string& title, const coord::Machine& machine, VerifiedSnapshot* summary) {
  ProgressStep step("Reading the keys of " + title);
  const std::string range_all(1, '\0');
  coord::RangeRequest page;
  for (page.key = range_all;; page.key = page.end) {
    page.end = range_all;
    if (const std::string stop = machine.StopOf(page, kPageKeys, kPageBytes); !stop.empty()) page.end = stop;
    ASSIGN_OR_RETURN(const coord::RangeResponse read, machine.Range(page));
    summary->keys += read.kvs.size();
    std::uint64_t value_bytes = 0;
    for (const store::KeyValue& kv : read.kvs) value_bytes += kv.value.size();
    summary->value_bytes += value_bytes;
    step.Advance(value_bytes);
    if (page.end == range_all) return Status::Ok();
  }
}

// Loads `state` into `machine`, and adds its contents to `summary`.
Status LoadAndRead(const SourceState& state, ReplayMachine& machine, VerifiedSnapshot* summary) {
  RETURN_IF_ERROR(machine.Install(state.header.meta.last, state.header.state_hash, [&](const Visit& visit) {
    return state.WalkWithProgress("Loading", [&](std::vector<replica::SnapshotRow> rows) {
      summary->others.Add(rows);
      return visit(std::move(rows));
    });
  }));
  summary->leases += machine.machine().lease_count();
  return ReadEveryKey(state.title, machine.machine(), summary);
}

Status ReadSpace(const std::string& name, const RestoreOptions& options, const ReplayMachine& system_machine,
                 VerifiedSnapshot* summary) {
  ASSIGN_OR_RETURN(SourceState state, FromFile(options));
  state.title = "space " + name;
  ASSIGN_OR_RETURN(const std::unique_ptr<ReplayMachine> loaded, system_machine.Beside(state.header.group));
  ++summary->spaces;
  return LoadAndRead(state, *loaded, summary);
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
  ASSIGN_OR_RETURN(const RestoreReport report, Restore(options));

  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(options.config.data_dir, executor));
  const auto snapshots = replica::ListSnapshots(*disk);
  if (snapshots.empty()) return Status::Internal("the restored directory cannot be read");
  options.file = options.config.data_dir + "/" + replica::SnapshotPath(*snapshots.begin());
  ASSIGN_OR_RETURN(const SourceState state, FromFile(options));
  ASSIGN_OR_RETURN(const std::unique_ptr<ReplayMachine> loaded, ReplayMachine::Open(scratch.path() + "/keyspace"));
  VerifiedSnapshot summary{report.old_revision, state.header.created_wall_ns};
  summary.spaces_left_out = report.spaces_left_out;
  RETURN_IF_ERROR(LoadAndRead(state, *loaded, &summary));
  for (const auto& [group, space] : loaded->machine().spaces().all()) {
    for (const std::uint64_t id : replica::ListSnapshots(*disk, group)) {
      options.file = options.config.data_dir + "/" + replica::SnapshotPath(id, group);
      RETURN_IF_ERROR(ReadSpace(space.name, options, *loaded, &summary));
    }
  }
  return summary;
}

}  // namespace quorate::server
