// Importer: copies a live etcd into a running cluster, and follows it until the clients are switched over.
//
// Called by `quorate import etcd`. Thread rule: Run blocks; everything happens on the calling thread. How it works, and
// why it is right:
//  1. All keys are listed at one revision, page by page, and written. If the source compacts that revision away, the
//     listing starts over; from then on each page is compared with what the destination holds in the same interval, so
//     that what has gone at the source goes here too.
//  2. A watch from the next revision brings the changes; those of one revision are written in one transaction where the
//     destination takes so many. A lost connection is the client's to mend, from the revision after the last seen.
//  3. At the end both sides are read again, the source at the revision up to which it was followed: keys, values and
//     lease ids must be the same, one by one. Writes that go on at the source meanwhile do not matter to that.
//  4. The clients would lose such writes at the switch. So without `once`, steps 2 and 3 repeat until there are none.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "import/leases.h"
#include "import/pages.h"

namespace quorate::cli {

struct ImportOptions {
  std::vector<client::Endpoint> from;
  std::vector<client::Endpoint> to;
  std::string prefix;
  bool force = false;             // what the destination holds there is replaced
  bool once = false;              // ends when it has caught up, instead of at Ctrl-C
  bool drop_unsupported = false;  // Accepts that the destination lacks the source's users, roles or authentication.
  double patience_seconds = 300;
  client::ClientOptions from_client;  // who asks the source, and for how long
  client::ClientOptions to_client;
};

struct ImportReport {
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values
  std::uint64_t leases = 0;
  std::uint64_t changes = 0;   // followed after the listing
  std::uint64_t listings = 0;  // more than one: the source compacted, or the sides did not agree at first
  std::int64_t source_revision = 0;
  std::int64_t destination_revision = 0;
  std::string hash;  // of both sides
};

class Importer {
 public:
  explicit Importer(ImportOptions options);
  // CANCELLED: interrupted before the end; FAILED_PRECONDITION: the destination is not to be written to; DATA_LOSS:
  // both sides differ in the end.
  Result<ImportReport> Run();

 private:
  Status CheckSides();
  Status CheckAccessRules();
  Status CopyAll(bool compare);
  Status CopyPage(const etcdserverpb::RangeResponse& page, const std::map<std::string, mvccpb::KeyValue>& here);
  Result<std::map<std::string, mvccpb::KeyValue>> Here(const KeyInterval& interval);
  Status Follow();
  Status FollowAndVerify();
  Result<bool> SourceIsAhead();
  Status Apply(const etcdserverpb::WatchResponse& response);
  bool FollowedFarEnough();
  Result<bool> NothingBetween(std::int64_t before, std::int64_t after);
  Status Verify();
  Status WriteBatch();
  Status CheckCluster(std::uint64_t cluster) const;
  void Tell(const std::string& text, bool always);

  const ImportOptions options_;
  const KeyInterval range_;
  Patience patience_;
  client::EtcdClient from_;
  client::EtcdClient to_;
  client::EtcdClient watcher_;  // of the source
  LeaseCopies leases_;
  Batch batch_;
  ImportReport report_;
  Status failure_;  // in a call that could not say so itself
  std::uint64_t source_cluster_ = 0;
  struct Following {
    std::int64_t applied = 0;  // everything up to here is at the destination
    std::int64_t target = 0;   // up to here it is to be followed; 0: not known yet
    std::chrono::steady_clock::time_point last_news;
    std::chrono::steady_clock::time_point last_look;
  } following_;
  std::chrono::steady_clock::time_point told_;
};

}  // namespace quorate::cli
