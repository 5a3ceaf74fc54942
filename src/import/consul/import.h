// Implements `quorate import consul` (docs/guide/from-consul.md). The command copies a running Consul and then follows
// its changes. At the switchover, it verifies that writes to Consul have stopped and that the copy is identical.
//
// The import never writes to Consul, so it is safe to run again. It runs on the calling thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

struct ImportArguments {
  ServerPoolArguments from, to;
  std::string snapshot;  // A file of Consul's to import in place of `from`.
  std::vector<std::string> directories;
  double grace_seconds = 900;  // For how long after the import a node or TTL check may go without a report.
  bool finish = false;         // Only declares the copy that the cluster has to be complete.
  bool once = false, replace = false, drop_unsupported = false, json = false;
};

// The steps of an import into members that `consul prepare` runs, and that hold nothing else. Each step blocks.
class PreparedImport {
 public:
  static Result<std::unique_ptr<PreparedImport>> Open(ImportArguments arguments);
  virtual ~PreparedImport() = default;

  virtual Status CopyAll() = 0;
  virtual void SyncChanges() = 0;        // Takes a fraction of a second.
  virtual Status CopyLastChanges() = 0;  // REQUIRES: the server has applied all writes that Consul has acknowledged.
  virtual Status CheckNothingIsDropped() = 0;  // SyncChanges does not notice data that cannot be kept.
  virtual Status MarkFinished() = 0;
};

int RunImport(const ImportArguments& arguments);  // Returns the exit status.

}  // namespace quorate::cli::consul
