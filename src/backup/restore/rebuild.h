// Rebuild turns spaces that were rebuilt one by one into the source of a restore. Their states end at different
// moments, so it finishes the transactions between them, and reports those that are not whole
// (spaces/standby/promotion.h).
//
// The methods block. Not thread-safe. The object must outlive the states that it returns.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "backup/restore/data_directory_reader.h"
#include "spaces/standby/promotion.h"

namespace quorate::server {

class Rebuild {
 public:
  using Loader = std::function<Result<RebuiltSpace>(const coord::Space&)>;

  // `scratch` is a directory that the object creates when it needs it, and removes at the end.
  explicit Rebuild(std::string scratch) : stores_(std::move(scratch)) {}

  // Loads `default` and the spaces in its table. If `default` is not whole, also loads those of `other_rows`.
  Status Load(const Loader& load, const std::vector<coord::Space>& other_rows);
  Status Add(Result<RebuiltSpace> space);  // Does nothing if the space is loaded already.
  // Loads the latest state of all spaces in a data directory.
  Status LoadDirectory(DataDirectoryReader& reader);
  // Loads a backup whose spaces may not be consistent with each other. A part of a transaction counts as a loss.
  Status LoadInconsistentBackup(const std::string& path, const std::vector<SpaceFilePart>& parts);

  // Makes the returned states those of a promotion: their sessions end, and their spaces may be placed anywhere.
  void PromoteAt(std::int64_t wall_ns) { promoted_ns_ = wall_ns; }

  // If `name` is set, the report covers only that space.
  RebuildReport Report(const std::string& name = {}) const;
  // These two return DATA_LOSS if the result is not whole, unless `accept_loss` is set and something of it is left.
  Result<SourceState> ClusterState(bool accept_loss);
  Result<SourceSpace> SpaceState(const std::string& name, bool accept_loss);

  ReplayStores& stores() { return stores_; }
  ReplayMachine* system_group() { return spaces_.at(coord::kSystemGroup).state.get(); }  // Null if it is lost.
  std::uint64_t sessions_ended() const { return transactions_.sessions_ended(); }

 private:
  std::vector<std::string> NamesOf(const std::vector<GroupId>& groups) const;
  std::vector<spaces::IncompleteTransaction> CutTransactions() const;
  SourceState StateOf(RebuiltSpace& space);
  Status Finish(RebuiltSpace space, Revision bump, SourceState* state);

  ReplayStores stores_;
  std::map<GroupId, RebuiltSpace> spaces_;
  spaces::Promotion transactions_;
  std::optional<std::int64_t> promoted_ns_;
};

}  // namespace quorate::server
