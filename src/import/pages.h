// What reading and writing a whole keyspace needs: pages of a range at one revision, calls that are tried again while a
// server is away, batches of writes, and a hash of what was read.
//
// Called by the importer. Thread rule: one thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/hex.h"
#include "base/result.h"
#include "base/sha256.h"
#include "client/etcd_client.h"
#include "client/retry.h"
#include "toolkit/connection.h"

namespace quorate::cli {

// How long a server may be away before the import is given up, and whether it is to end now.
struct Patience {
  std::chrono::duration<double> seconds{300};
  std::function<bool()> interrupted;
  std::function<void(const Status& why)> waiting;  // told once for each time that a server is away
};

// Calls until the answer is not that the server is away. What is written must bear being written twice.
template <class Call>
auto TryAgain(const Patience& patience, Call call) -> decltype(call()) {
  client::Retry retry({.pause = std::chrono::milliseconds(200), .timeout = patience.seconds});
  for (bool first = true;; first = false) {
    auto answer = call();
    if (answer.ok() || !IsAway(answer.status())) return answer;
    if (patience.interrupted()) return Status(StatusCode::kCancelled, "interrupted");
    if (!retry.Pause()) return answer;
    if (first) patience.waiting(answer.status());
  }
}

struct KeyInterval {
  std::string begin;
  std::string end;  // etcd's: "\0" is to the end of all keys
};

// Key by key in order, at one revision: that of the first page when none is given. Pages are cut so that one has about
// a mebibyte.
class Pages {
 public:
  Pages(client::EtcdClient& client, const Patience& patience, KeyInterval range, std::int64_t revision)
      : client_(client), patience_(patience), range_(std::move(range)), revision_(revision) {}

  // The next page, nothing behind the last. OUT_OF_RANGE: the revision was compacted meanwhile.
  Result<std::optional<etcdserverpb::RangeResponse>> Next();

  std::int64_t revision() const { return revision_; }
  std::int64_t total() const { return total_; }  // keys of the whole range; known with the first page
  std::uint64_t cluster() const { return cluster_; }
  // Where the next page begins; behind the last it is the range's end.
  const std::string& position() const { return range_.begin; }
  bool done() const { return done_; }

 private:
  client::EtcdClient& client_;
  const Patience& patience_;
  KeyInterval range_;
  std::int64_t revision_;
  std::int64_t limit_ = 100;
  std::int64_t total_ = -1;
  std::uint64_t cluster_ = 0;
  bool done_ = false;
};

// Writes, a batch to a transaction. One key is in a batch once: the last write of it counts.
class Batch {
 public:
  void Put(const mvccpb::KeyValue& kv);
  void Delete(const std::string& key);
  bool empty() const { return operations_.empty(); }
  bool full() const;
  void set_operations_max(std::size_t count) { operations_max_ = count; }  // Limits one transaction.

  // In transactions of as many operations as every server takes. The batch is empty then.
  Status Write(client::EtcdClient& client, const Patience& patience,
               const std::function<Status(std::int64_t lease)>& lease_again);

 private:
  std::map<std::string, etcdserverpb::RequestOp> operations_;
  std::size_t bytes_ = 0;
  std::size_t operations_max_ = 100;  // etcd accepts 128 by default.
};

// SHA-256 over keys, values and leases in the order given.
class ContentHash {
 public:
  void Add(const mvccpb::KeyValue& kv);
  std::string Hexadecimal() const { return HexBytes(sha_.Digest()); }

 private:
  Sha256 sha_;
};

}  // namespace quorate::cli
