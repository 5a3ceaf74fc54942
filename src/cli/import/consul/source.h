// Source: all that a live Consul holds, read list by list through its API. Nothing is written there.
//
// Owned by the import, in its thread; its calls await the servers. Invariants:
//  1. It follows with stale reads, which a server that has lost its quorum still answers.
//  2. No list is replaced by an older one, of a server that is behind.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/common/consul/server_pool.h"
#include "cli/import/consul/rows.h"
#include "frontend/consul/input.h"

namespace quorate::cli::consul {

class Source {
 public:
  Source(ServerPool& servers, bool with_acls);

  // Takes in what blocking queries have brought since, and asks again. Whether anything has changed.
  Result<bool> PollChanges();
  // Reads all anew, from the leader if there is one. The name of a list that clients have changed; empty: none.
  Result<std::string> ReadAll();

  Rows rows() const;
  coord::consul::Index index() const;              // the highest that it has seen
  bool leaderless() const { return leaderless_; }  // at the last ReadAll

 private:
  struct List {
    const char* name;
    const char* path;  // up to its parameters
    coord::consul::RecordKind kind;
    coord::consul::Index index = 0;
    Rows rows = {};
    ServerPool::Id watch = 0;
    std::optional<Result<net::HttpReply>> pending_reply = {};
  };

  ServerRequest MakeListRequest(const List& list, const std::string& parameters) const;
  Result<bool> ApplyListReply(List& list, Result<net::HttpReply> reply, const std::string& consistency);
  Status FetchAclRecord(const List& list, frontend::consul::Value stub, const std::string& consistency, Rows* rows);

  ServerPool& servers_;
  std::vector<List> lists_;
  bool leaderless_ = false;
};

}  // namespace quorate::cli::consul
