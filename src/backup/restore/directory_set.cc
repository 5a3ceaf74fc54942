#include "backup/restore/directory_set.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <utility>

#include "base/hex.h"
#include "node/directory/data_archive.h"

namespace quorate::server {
namespace {

struct DirectoryCopy {
  std::string path;
  std::unique_ptr<DataDirectoryReader> reader;
  bool rolled_back = false;
};

Result<DirectoryCopy> OpenCopy(const std::string& path, const RestoreOptions& options, Rebuild* rebuild) {
  DirectoryCopy copy;
  copy.path = path;
  ASSIGN_OR_RETURN(copy.reader, DataDirectoryReader::Open(path, rebuild->stores(), /*is_locked=*/false));
  const ClusterId cluster = copy.reader->identity().cluster;
  if (cluster != options.latest_of_cluster) {
    return Status::FailedPrecondition(path + " belongs to cluster " + Hex(cluster.value) + ", not to " +
                                      Hex(options.latest_of_cluster.value) + ": nothing was changed");
  }

  std::error_code ignored;
  copy.rolled_back = std::filesystem::exists(path + "/" + kRolledBackMarker, ignored);
  if (copy.rolled_back && options.progress)
    options.progress("warning: " + path + " is known to lack writes that its member had acknowledged");
  return copy;
}

Result<RebuiltSpace> LoadBestReplica(const std::vector<DirectoryCopy>& copies, const coord::Space& row) {
  RebuiltSpace best = RebuiltSpace::Absent(row, {});
  for (const DirectoryCopy& copy : copies) {
    ASSIGN_OR_RETURN(RebuiltSpace space, copy.reader->LoadLatest(row));
    const bool is_usable = space.state != nullptr && !space.report.hole && !space.report.quarantined;
    if (copy.rolled_back && is_usable) space.report.loss.clear();

    // If no directory has the space, the report must keep the reason why one should have had it.
    const bool is_better = best.state == nullptr ? space.state != nullptr || !space.report.loss.empty()
                                                 : SourceRank(space.report) > SourceRank(best.report);
    if (is_better) best = std::move(space);
  }
  return best;
}

}  // namespace

Status LoadDirectorySet(const RestoreOptions& options, Rebuild* rebuild) {
  std::vector<DirectoryCopy> copies;
  for (const std::string& path : options.from_data_dirs) {
    ASSIGN_OR_RETURN(copies.emplace_back(), OpenCopy(path, options, rebuild));
  }
  // Members that restore separately must break ties in the same way.
  std::ranges::sort(copies, {}, [](const DirectoryCopy& copy) { return copy.reader->identity().self; });

  std::vector<coord::Space> logged;
  for (const DirectoryCopy& copy : copies)
    std::ranges::move(copy.reader->LoggedSpaces(/*with_removed=*/false), std::back_inserter(logged));
  return rebuild->Load([&copies](const coord::Space& row) { return LoadBestReplica(copies, row); }, logged);
}

Result<ReplicaReports> InspectDirectory(const std::string& directory, ClusterId cluster, const std::string& scratch) {
  RestoreOptions options;
  options.latest_of_cluster = cluster;
  Rebuild rebuild(scratch);
  std::vector<DirectoryCopy> copies;
  ASSIGN_OR_RETURN(copies.emplace_back(), OpenCopy(directory, options, &rebuild));

  ReplicaReports reports;
  const auto load = [&](const coord::Space& row) {
    Result<RebuiltSpace> space = LoadBestReplica(copies, row);
    if (space.ok()) reports[row.group] = space->report;
    return space;
  };
  RETURN_IF_ERROR(rebuild.Load(load, {}));
  if (rebuild.system_group() == nullptr) reports.clear();
  return reports;
}

}  // namespace quorate::server
