// DataDirectoryReader rebuilds the spaces of a stopped member in temporary state machines, and checks that each has all
// that the member had stored. Every command that takes its state from a data directory uses it.
//
// A space is whole if a verified state and an unbroken run of log entries together reach the end of its log. Each
// segment begins with the last index of every group, so that end is known even if older segments are damaged. Damage
// with no segment after it hides the end, and then no space counts as whole. The state comes from the keyspace. If that
// is damaged, the reader tries the log from its first entry, a snapshot file, and the keyspaces that were moved aside.
//
// The reader opens the member's files read-only, so they may be on a read-only mount. The methods block. Not
// thread-safe.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/restore/rebuild_report.h"
#include "backup/restore/restore_source.h"
#include "backup/restore/uncommitted_entries.h"
#include "env/posix/posix_disk.h"
#include "wal/archive.h"

namespace quorate::server {

struct RebuiltSpace {
  coord::Space row;
  RebuiltSpaceReport report;
  std::shared_ptr<ReplayMachine> state;  // Null if nothing of the space was found.
  replica::SnapshotHeader header;
  Revision base_revision = 0;  // Where the replay began.
  bool reached_limit = false;

  // Returns a space without a state. `loss` is empty if the source was not supposed to have the space.
  static RebuiltSpace Absent(const coord::Space& row, std::string loss);
  // Replaces the content of `state` with a snapshot.
  Status Install(const SourceState& snapshot);
  // Makes `header` and `report` describe `state`.
  void UpdatePosition();
  bool IsBetterThan(const RebuiltSpace& other) const;
};

coord::Space DefaultSpaceRow();

// What a running standby knew of one of its replicas.
struct KnownCommit {
  LogIndex index;
  bool is_current = false;  // The replica has heard a leader since the node started, so it has forgotten no commit.
};

// Where a replay ends. Without a limit, it applies all entries, because each of them may have been acknowledged.
struct ReplayLimit {
  std::optional<Revision> revision = {};
  std::optional<std::int64_t> wall_ns = {};
  // Stops before the first later entry that decides a SQL transaction. The old cluster may have decided otherwise, and
  // may have told the databases so.
  std::optional<KnownCommit> commit = {};
};

class DataDirectoryReader {
 public:
  // Takes a shared lock on the directory, unless the caller has locked it. That fails if a server uses the directory,
  // and keeps a server from starting on it. `stores` must outlive the reader.
  static Result<std::unique_ptr<DataDirectoryReader>> Open(const std::string& directory, ReplayStores& stores,
                                                           bool is_locked);

  // These two describe damage in the result's report. They return errors such as a full disk or a newer format.
  Result<RebuiltSpace> LoadLatest(const coord::Space& row, std::optional<KnownCommit> commit = {});
  // Does not use the keyspace. The replay begins at `backup`, or as early as possible if that is null.
  Result<RebuiltSpace> LoadEarlier(const coord::Space& row, const SourceState* backup, const ReplayLimit& limit);

  // Returns nullopt if the log does not know the group. The result must not outlive the reader.
  std::optional<ReplicaLog> LogOf(GroupId group) const;
  // Makes the group's log end at `last_kept` for all later calls. Requires that the log knows the group.
  void DiscardAfter(GroupId group, LogIndex last_kept);

  // Returns the spaces that the log knows. The rows have only a group, a name and a protocol.
  std::vector<coord::Space> LoggedSpaces(bool with_removed) const;
  // Returns the time of the latest command in any space, or 0.
  Result<std::int64_t> LastWallNs();
  wal::ArchiveRange RangeOf(GroupId group) const;
  const std::string& directory() const { return directory_; }
  const wal::Identity& identity() const { return identity_; }
  const std::string& gap() const { return gap_; }            // Damage after which the log goes on.
  const std::string& lost_end() const { return lost_end_; }  // Why the log's last writes are missing, if they are.

 private:
  DataDirectoryReader(std::string directory, ReplayStores& stores)
      : directory_(std::move(directory)), stores_(stores) {}

  Status OpenLog();
  Status VerifyKeyspace(const std::string& folder, GroupId group);
  Result<std::unique_ptr<ReplayMachine>> OpenKeyspace(const std::string& folder, GroupId group);
  Result<RebuiltSpace> LoadFromKeyspace(const std::string& folder, const coord::Space& row, const ReplayLimit& limit);
  std::optional<std::string> WhyQuarantined(const std::string& folder, const coord::Space& row) const;
  bool Contradicts(const replica::SnapshotHeader& backup);
  Status InstallSnapshotIfNeeded(const ReplayLimit& limit, RebuiltSpace* space);
  Result<bool> ApplyLog(const ReplayLimit& limit, RebuiltSpace* space);
  Status Replay(const ReplayLimit& limit, RebuiltSpace* space);
  std::string DescribeLoss(const RebuiltSpace& space, const ReplayLimit& limit, bool crossed_gap) const;

  const std::string directory_;
  ReplayStores& stores_;
  env::AsioExecutor executor_;
  std::unique_ptr<env::PosixDisk> disk_;
  wal::Identity identity_;
  std::unique_ptr<wal::ArchiveReader> log_;  // Null if no write can be read.
  std::map<GroupId, wal::ArchiveRange> ranges_, removed_ranges_;
  std::string gap_, lost_end_;
  std::map<std::string, std::map<GroupId, Status>> verified_;  // The key is the folder of a keyspace.
};

}  // namespace quorate::server
