// BackupIdentity says which cluster and which spaces a backup holds, and when it was taken. It comes from the file's
// content, because names and file times change when backups are copied. Saving, pruning, verifying, restoring and the
// doctor all use it. The functions block.
#pragma once

#include <cstdint>
#include <map>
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
  LogIndex last_index;                    // Of the first space.
  std::map<GroupId, std::string> spaces;  // A plain snapshot does not name its space, so the id stands in for the name.
  bool inconsistent = false;              // See SpaceFilePart.

  static BackupIdentity OfSnapshot(const replica::SnapshotHeader& header);
  bool has_default() const;
  std::vector<std::string> SpaceNames() const;
  std::string ToString() const;
};

// Reads only the file's first header and its footers, so it does not find all damage.
Result<BackupIdentity> ReadBackupIdentity(const std::string& path);

struct BackupFile {
  std::string path;
  Result<BackupIdentity> identity;
  // The time in the content. If there is none, the time in the name, or else the file's time.
  std::int64_t time_ns = 0;
};

// Returns the files *.snap and *.db in `folder`, newest first. Those that cannot be read are included.
Result<std::vector<BackupFile>> ListBackupFiles(const std::string& folder);

// Returns `path` unless it is a folder. Otherwise returns its newest *.snap of a cluster, or if there is none, of one
// space. A file that cannot be read is not skipped, so that nobody gets an older backup without knowing it.
Result<std::string> ChooseBackup(const std::string& path);

}  // namespace quorate::server
