// Source reads the state of a running Consul through its HTTP API, one list at a time. It never writes to Consul. Its
// calls may block. Not thread-safe.
//
// Source follows changes with stale reads, which a server still answers after it has lost its quorum. It rejects a
// stale reply that is older than the list it already has.
//
// ReadAll also lists the kinds of record that Quorate does not have, and reports them as dropped. They are not
// followed.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "frontend/consul/input.h"
#include "frontend/consul/migration/records.h"
#include "toolkit/consul/server_pool.h"

namespace quorate::cli::consul {

using frontend::consul::migration::ConvertedRecords;

class Source {
 public:
  Source(ServerPool& servers, bool with_acls);

  // Applies the replies of completed blocking queries, and starts new queries. Returns whether anything changed.
  Result<bool> PollChanges();
  // Reads every list again, from the leader if there is one. Returns the name of a list that has changed since the
  // previous read, or an empty string. Changes to services and checks are not reported.
  Result<std::string> ReadAll();
  void ReadUnsupportedLists(const std::string& consistency);

  // Turn it off when the server has all writes and can accept no more. A read from the leader would wait for a quorum.
  void set_asks_leader(bool asks) { asks_leader_ = asks; }

  ConvertedRecords records() const;
  coord::consul::Index index() const;              // The highest index seen.
  bool leaderless() const { return leaderless_; }  // As of the last ReadAll.

 private:
  struct FetchedRecord {
    coord::consul::Index modify_index = 0;
    ConvertedRecords records = {};
  };
  using FetchedRecords = std::map<std::string, FetchedRecord>;  // By id.

  struct List {
    const char* name;
    const char* path;  // Ends in '?' or '&', so that parameters can be appended.
    coord::consul::RecordKind kind;
    // If set, the list omits fields. Each record is then fetched from this path, followed by its `id_field`.
    const char* record_path = nullptr;
    const char* id_field = nullptr;
    coord::consul::Index index = 0;
    ConvertedRecords records = {};
    FetchedRecords fetched = {};
    ServerPool::Id watch = 0;  // The outstanding blocking query, or zero.
    std::optional<Result<net::HttpReply>> pending_reply = {};
  };

  ServerRequest MakeListRequest(const List& list, const std::string& parameters) const;
  Status ReadLists(std::string* changed_list);
  Result<bool> ApplyListReply(List& list, Result<net::HttpReply> reply, const std::string& consistency);
  Status FetchRecord(const List& list, frontend::consul::Value stub, const std::string& consistency,
                     FetchedRecords* fetched);

  ServerPool& servers_;
  std::vector<List> lists_;
  std::map<std::string, ConvertedRecords> unsupported_;  // By the list's path. Only `dropped` is used.
  bool leaderless_ = false;
  bool asks_leader_ = true;
};

}  // namespace quorate::cli::consul
