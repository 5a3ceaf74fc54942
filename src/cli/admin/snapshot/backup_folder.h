// A folder of backups: quorate-20261125T010203Z.snap, made once or on a schedule, the oldest removed.
//
// Called by `quorate snapshot save --to`. Thread rule: one thread, blocking. Invariants: a backup is removed only after
// a newer one is whole and durable; files of other names are never touched.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace quorate::cli {

struct BackupPlan {
  std::string folder;
  std::int64_t interval_seconds = 0;  // 0: once
  std::size_t keep_count = 0;         // 0: all
};

// Their paths, the oldest first.
std::vector<std::string> ListBackups(const std::string& folder);
// `save` and this give an exit status. A schedule outlasts failures, and ends with SIGTERM or Ctrl-C.
int SaveBackups(const BackupPlan& plan, const std::function<int(const std::string& file)>& save);

}  // namespace quorate::cli
