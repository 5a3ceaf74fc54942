// What the buckets of an etcd database file are called, and how keys and small tables look in them. Used by both
// directions. Plain functions, any thread.
//
//   key        revision -> mvccpb.KeyValue                    meta       compactions, the index that was applied last
//   lease      id -> leasepb.Lease                            auth       whether it is enabled, its revision
//   authUsers  name -> authpb.User                            authRoles  name -> authpb.Role
//   quorateLocks  the rows of locks as they are, and the revision taken last; etcd passes over it
//
// Members are not among them: whoever restores the file makes a new cluster. A native session becomes a lease, so that
// its keys end there too.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/etcd/plan.h"
#include "base/ids.h"
#include "base/result.h"
#include "coord/session/record.h"
#include "replica/state_machine.h"
#include "store/record.h"

namespace quorate::server::etcd_file {

inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kMetaBucket = "meta";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kUserBucket = "authUsers";
inline constexpr std::string_view kRoleBucket = "authRoles";
inline constexpr std::string_view kLockBucket = "quorateLocks";
inline constexpr std::string_view kZnodeBucket = "quorateZnodes";   // by number: paths may be longer than keys there
inline constexpr std::string_view kConsulBucket = "quorateConsul";  // the same

inline constexpr std::string_view kConsistentIndex = "consistent_index";
inline constexpr std::string_view kScheduledCompaction = "scheduledCompactRev";
inline constexpr std::string_view kFinishedCompaction = "finishedCompactRev";
inline constexpr std::string_view kAuthEnabled = "authEnabled";
inline constexpr std::string_view kAuthRevision = "authRevision";

struct RevisionKey {
  store::RecordKey record;
  bool tombstone = false;
};
std::string EncodeRevisionKey(const RevisionKey& key);
std::optional<RevisionKey> DecodeRevisionKey(std::string_view encoded);

std::string Ordered(std::uint64_t number);  // eight bytes that sort

using Bucket = std::map<std::string, std::string>;

// Their pages from `next_page` on, to `out`, and what the tree of names says of them. Returns the page behind them.
// REQUIRES that none is empty.
std::uint64_t WriteBuckets(const std::map<std::string, Bucket>& buckets, std::uint64_t next_page,
                           std::vector<Element>* names, std::string* out);
// The two halves of WriteBuckets. They may run in slices.
std::vector<BucketPlan> PlanBuckets(const std::map<std::string, Bucket>& buckets, std::uint64_t next_page,
                                    std::vector<Element>* names);
void WritePlannedBuckets(std::map<std::string, Bucket> buckets, const std::vector<BucketPlan>& plans, std::string* out);

// The small tables of a snapshot, row by row, as etcd's buckets.
class SmallBuckets {
 public:
  explicit SmallBuckets(LogIndex applied) : applied_(applied) {}

  Status Add(const replica::SnapshotRow& row);  // DATA_LOSS names the table
  std::map<std::string, Bucket> Take();         // without empty ones

 private:
  // False: damaged.
  bool AddRow(const replica::SnapshotRow& row);
  bool AddLocal(std::string_view value);
  bool AddMeta(std::string_view key, std::string_view value);
  bool AddSession(const std::string& id, std::string_view value);
  bool AddTime(std::string_view key, std::string_view value);
  bool AddUser(const std::string& name, std::string_view value);
  bool AddRole(const std::string& name, std::string_view value);

  const LogIndex applied_;
  Revision compacted_ = 0;         // as readers see it
  Revision compacted_wholly_ = 0;  // as the records are
  std::uint64_t now_ns_ = 0;       // cluster time
  std::vector<std::pair<std::string, coord::SessionRecord>> sessions_;
  std::deque<replica::SnapshotRow> consul_;  // until the time is known
  std::map<std::string, Bucket> buckets_;
};

}  // namespace quorate::server::etcd_file
