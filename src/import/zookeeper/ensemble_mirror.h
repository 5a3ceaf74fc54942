// EnsembleMirror copies a running ZooKeeper ensemble into a TreeWriter, as an ordinary client. It sets a recursive
// watch, walks the tree, and rereads each znode that changes. Not thread-safe.
//
// The mirror only shortens the switchover. A client cannot see sessions, container and TTL flags, ACL changes or znodes
// that it may not read, so the import takes those from the servers' files at the switchover.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "import/zookeeper/tree_writer.h"
#include "toolkit/zookeeper/client.h"

namespace quorate::cli::zookeeper {

class EnsembleMirror {
 public:
  EnsembleMirror(Ensemble source, TreeWriter& writer) : source_(std::move(source)), writer_(writer) {}

  Status Connect();
  // Performs one small step of the copy. An error always concerns the source. The next call then reconnects and
  // restarts the walk.
  Status Advance();

  bool walk_complete() const { return client_ != nullptr && pending_listings_ == 0; }
  bool has_recursive_watch() const { return has_recursive_watch_; }  // Requires ZooKeeper 3.6 or later.
  std::size_t unreadable_count() const { return unreadable_.size(); }
  const std::string& config() const { return config_; }  // The data of /zookeeper/config.
  Revision last_zxid() const { return last_zxid_; }

 private:
  using Round = std::map<std::string, bool>;  // Maps each path to read to whether to list its children too.

  void Enqueue(const std::string& path, bool list_children);
  Status BeginRound();
  Status ReadBatch();
  Status ReceiveZnode(const std::string& path);
  Status ReceiveChildren(const std::string& path);

  const Ensemble source_;
  TreeWriter& writer_;
  std::unique_ptr<Client> client_;
  Round round_, next_round_;  // Two rounds, so that frequently changing znodes cannot starve the others.
  std::size_t pending_listings_ = 0;
  bool has_recursive_watch_ = true;
  std::set<std::string> unreadable_;
  std::string config_;
  Revision last_zxid_ = 0;
};

}  // namespace quorate::cli::zookeeper
