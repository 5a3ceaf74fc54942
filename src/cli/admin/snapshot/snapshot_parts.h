// What the parts of `quorate snapshot` share. Thread rule: one thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/quantities.h"
#include "base/result.h"
#include "cli/common/action.h"
#include "client/etcd_client.h"

namespace CLI {
class App;
}

namespace quorate::cli {

void AddSnapshotSave(CLI::App& snapshot, Action* action, const std::vector<std::string>* tail);
void AddSnapshotRestore(CLI::App& snapshot, Action* action);
void AddSnapshotVerify(CLI::App& snapshot, Action* action);

// Saves in etcd's own format, which etcd and Quorate restore, and checks it.
Status SaveEtcdSnapshot(client::EtcdClient& client, const std::string& path);

// What etcdctl tells of a snapshot.
struct SnapshotSummary {
  std::uint32_t hash = 0;
  std::int64_t revision = 0;
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
};
// Of a file in Quorate's format.
Result<SnapshotSummary> Summarize(const std::string& path);

}  // namespace quorate::cli
