// Copy: the tree that an import builds in the cluster. It remembers a digest of each znode, and sends what differs.
//
// Used by the import. Thread rule: one thread. Invariants:
//  1. A step has the same effect when it is executed twice, so one whose outcome is unknown is sent again. For that,
//     callers name no path twice between two Flushes, and no parent after its child.
//  2. The first failure stays, and nothing is sent after it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cli/import/zookeeper/image.h"
#include "client/etcd_client.h"
#include "quorate/znodes.pb.h"

namespace quorate::cli::zookeeper {

class TreeWriter {
 public:
  // `patience`: how long the cluster may be away.
  TreeWriter(client::EtcdClient& cluster, std::chrono::duration<double> timeout);

  bool Put(const coord::ImportedZnode& node);  // false: it has no parent here
  void Erase(const std::string& path);         // with all below it
  std::vector<std::string> ChildrenOf(std::string_view path) const;
  Status Flush();
  Status Verify();  // that the cluster holds exactly what was put
  // Makes it equal to `image`, checks that, and ends the import.
  Status Finish(const Image& image, Revision zxid);

  const Status& status() const { return status_; }
  std::uint64_t size() const { return written_.size(); }
  std::uint64_t changes() const { return changes_; }

 private:
  struct WrittenZnode {
    std::uint64_t digest = 0;
    bool ephemeral = false;
  };

  void ReserveInBatch(std::size_t bytes);
  Status Send(const v1::ImportZnodesRequest& batch, v1::ImportZnodesResponse* response);
  Status RetryUntilTimeout(const std::function<Status()>& call) const;
  Status CommitImport(const Image& image, Revision zxid);

  client::EtcdClient& cluster_;
  const std::chrono::duration<double> timeout_;
  std::map<std::string, WrittenZnode, std::less<>> written_;  // once step_ is executed
  v1::ImportZnodesRequest batch_;
  std::size_t batch_bytes_ = 0;
  std::uint64_t changes_ = 0;
  Status status_;
};

}  // namespace quorate::cli::zookeeper
