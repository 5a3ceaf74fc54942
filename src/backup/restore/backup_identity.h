// BackupIdentity says which cluster and which spaces a backup holds, and when it was taken. It comes from the file's
// content, because names and file times change when backups are copied. Saving, pruning, verifying, restoring and the
// doctor all use it. The functions block.
//
// One folder can hold backups of several histories. A cluster that starts again on empty disks keeps its cluster id,
// and its newest backup has none of the real data. So ListBackupFiles divides the files into series. A series holds the
// backups of one history of a cluster, or of one history of a single space.
//
// From feature level 13 on, each file has the id of its history. A file without an id is never in the series of a file
// with one, because nothing shows whether the cluster was upgraded or founded again between them. Among files without
// an id, a new series begins wherever the log index or the revision goes back. The first file of such a series is the
// only lasting evidence of that, because the new history soon overtakes the old one. It must therefore not be pruned.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "replica/snapshot_file.h"

namespace quorate::server {

struct BackupIdentity {
  // Zero if the file does not say. That holds for etcd's format, and for a space that version 0.7.3 or older saved,
  // whose header has the space's id in this place.
  ClusterId cluster;
  std::int64_t created_ns = 0;            // Zero for etcd's format.
  std::uint64_t history = 0;              // Of the first space. Zero below feature level 13, and for etcd's format.
  std::map<GroupId, std::string> spaces;  // A plain snapshot does not name its space, so the id stands in for the name.
  bool inconsistent = false;              // See SpaceFilePart.

  static BackupIdentity OfSnapshot(const replica::SnapshotHeader& header);
  bool has_default() const;
  std::vector<std::string> SpaceNames() const;
  std::string ToString() const;
};

// Reads only the file's first header and its footers, so it does not find all damage.
Result<BackupIdentity> ReadBackupIdentity(const std::string& path);

// Returns true if the file begins as a backup, or is a snapshot in etcd's format. A database that etcd runs on is not.
bool IsBackupFile(const std::string& path);

struct BackupFile {
  std::string path;
  Result<BackupIdentity> identity;
  // The time in the content. If there is none, the time in the name, or else the file's time.
  std::int64_t time_ns = 0;
  std::optional<replica::SnapshotHeader> header = {};  // Of the first space. A damaged file may still have it.
  std::optional<std::size_t> series = {};              // Equal for the files of one series. Unset if it is unknown.
  bool separates_series = false;                       // Only this file shows that the older ones are another series.
};

// Returns the files *.snap and *.db in `folder`, newest first. Those that cannot be read are included.
Result<std::vector<BackupFile>> ListBackupFiles(const std::string& folder);

// Returns one line for each series among `files`, with the number of its files and its newest file. Series of single
// spaces are left out if there is a series of a cluster. REQUIRES: `files` are sorted newest first.
std::vector<std::string> DescribeHistories(const std::vector<BackupFile>& files);

struct NewestBackup {
  std::string path;
  std::vector<std::string> histories = {};  // Those of the folder, from DescribeHistories.
};

// Returns `path` unless it is a folder. Otherwise returns its newest *.snap of a cluster, or if there is none, of one
// space. A file that cannot be read is not skipped, so that nobody gets an older backup without knowing it.
Result<NewestBackup> FindNewestBackup(const std::string& path);

// Returns the file that a restore uses: that of FindNewestBackup. If the folder has several histories, returns
// FAILED_PRECONDITION with a list of them, so that the operator names a file.
Result<std::string> ChooseBackup(const std::string& path);

}  // namespace quorate::server
