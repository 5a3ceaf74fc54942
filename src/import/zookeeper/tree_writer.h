// TreeWriter builds the imported znode tree in the Quorate cluster. It keeps a digest of each znode, and sends only the
// changes, in batches. Its calls may block. Not thread-safe.
//
// Invariants:
// 1. Batches are idempotent, so a batch with an unknown outcome is resent. This requires that between two calls to
//    Flush, the caller passes each path at most once, and passes parents before their children.
// 2. The first error is sticky. No batch is sent after it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backup/zookeeper/image.h"
#include "client/etcd_client.h"
#include "quorate/znodes.pb.h"

namespace quorate::cli::zookeeper {

using server::zookeeper_file::DescendantRange;
using server::zookeeper_file::Image;

class TreeWriter {
 public:
  // `timeout` is how long to keep retrying while the cluster is unavailable.
  TreeWriter(client::EtcdClient& cluster, std::chrono::duration<double> timeout);

  bool Put(const coord::ImportedZnode& node);  // Returns false if the parent is missing or ephemeral.
  void Erase(const std::string& path);         // Also erases all descendants.
  std::vector<std::string> ChildrenOf(std::string_view path) const;
  Status Flush();
  Status Verify();  // Checks that the cluster holds exactly the znodes that were put.
  // Makes the cluster's tree equal to `image`, verifies it, and commits the import. The cluster then serves from
  // `zxid`.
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
  std::map<std::string, WrittenZnode, std::less<>> written_;  // The cluster's tree once batch_ is applied.
  v1::ImportZnodesRequest batch_;
  std::size_t batch_bytes_ = 0;
  std::uint64_t changes_ = 0;
  Status status_;
};

}  // namespace quorate::cli::zookeeper
