// Follower: keeps a Copy close to a live ensemble, as a client of it: it watches all, walks the tree, and reads again
// what changes. That only shortens the switch. What no client is shown (sessions, containers, TTLs, a new ACL, what it
// may not read) comes from the files then.
//
// Used by the import. Thread rule: one thread.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "cli/common/zookeeper/client.h"
#include "cli/import/zookeeper/tree_writer.h"

namespace quorate::cli::zookeeper {

class EnsembleMirror {
 public:
  EnsembleMirror(Ensemble source, TreeWriter& writer) : source_(std::move(source)), writer_(writer) {}

  Status Connect();
  // Does a little. A failure is the source's; the next call connects again and walks anew.
  Status Advance();

  bool walk_complete() const { return client_ != nullptr && pending_listings_ == 0; }
  bool has_recursive_watch() const { return has_recursive_watch_; }  // not before 3.6
  std::size_t unreadable_count() const { return unreadable_.size(); }
  const std::string& config() const { return config_; }
  Revision last_zxid() const { return last_zxid_; }

 private:
  using Round = std::map<std::string, bool>;  // paths to read; true: and to list

  void Enqueue(const std::string& path, bool list_children);
  Status BeginRound();
  Status ReadBatch();
  Status ReceiveZnode(const std::string& path);
  Status ReceiveChildren(const std::string& path);

  const Ensemble source_;
  TreeWriter& writer_;
  std::unique_ptr<Client> client_;
  Round round_, next_round_;  // two, so that busy znodes keep no others waiting
  std::size_t pending_listings_ = 0;
  bool has_recursive_watch_ = true;
  std::set<std::string> unreadable_;
  std::string config_;
  Revision last_zxid_ = 0;
};

}  // namespace quorate::cli::zookeeper
