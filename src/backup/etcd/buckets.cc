#include "backup/etcd/buckets.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/codec.h"
#include "base/limits/sliced_task.h"
#include "base/time_units.h"
#include "coord/auth/records.h"
#include "coord/consul/restore.h"
#include "coord/time/cluster_time.h"
#include "etcd/stored_auth.pb.h"
#include "etcd/stored_lease.pb.h"
#include "store/engine.h"
#include "store/timeline.h"

namespace quorate::server::etcd_file {
namespace {

using store::Table;

constexpr std::size_t kRevisionBytes = 17;  // two numbers of eight bytes, and '_' between them
constexpr char kTombstoneMark = 't';
constexpr std::uint64_t kMsPerSecond = 1'000;

std::string EncodeLease(std::string_view id, const coord::SessionRecord& session, std::uint64_t now_ns) {
  const std::uint64_t left_ns = session.deadline_ns > now_ns ? session.deadline_ns - now_ns : 0;
  leasepb::Lease lease;
  lease.set_id(static_cast<std::int64_t>(Reader(id).GetOrdered64()));
  lease.set_ttl(static_cast<std::int64_t>((session.ttl_ms + kMsPerSecond - 1) / kMsPerSecond));
  lease.set_remainingttl(static_cast<std::int64_t>(std::max<std::uint64_t>(1, left_ns / kSecond)));
  return lease.SerializeAsString();
}

std::string EncodeUser(const std::string& name, const coord::UserRecord& record) {
  authpb::User user;
  user.set_name(name);
  user.set_password(record.password_hash);
  for (const std::string& role : record.roles) user.add_roles(role);
  user.mutable_options()->set_no_password(record.no_password);
  return user.SerializeAsString();
}

std::string EncodeRole(const std::string& name, const coord::RoleRecord& permissions) {
  authpb::Role role;
  role.set_name(name);
  for (const coord::Permission& permission : permissions) {
    authpb::Permission* const out = role.add_keypermission();
    out->set_permtype(static_cast<authpb::Permission::Type>(permission.type));
    out->set_key(permission.key);
    out->set_range_end(permission.end);
  }
  return role.SerializeAsString();
}

void AddNumbered(std::string_view key, std::string_view value, Bucket* bucket) {
  Writer both;
  both.PutBytes(key);
  both.PutRaw(value);
  bucket->emplace_hint(bucket->end(), Ordered(bucket->size()), std::move(both).Take());
}

}  // namespace

std::string Ordered(std::uint64_t number) {
  Writer w;
  w.PutOrdered64(number);
  return std::move(w).Take();
}

std::vector<BucketPlan> PlanBuckets(const std::map<std::string, Bucket>& buckets, std::uint64_t next_page,
                                    std::vector<Element>* names) {
  std::vector<BucketPlan> plans;
  for (const auto& [name, bucket] : buckets) {
    BucketPlan& plan = plans.emplace_back();
    for (const auto& [key, value] : bucket) {
      SlicedTask::CountWork(kVisitWork);
      plan.Add(key, value.size());
    }
    plan.Place(next_page);
    names->push_back({name, EncodeBucket(plan.root()), true});
    next_page = plan.end();
  }
  return plans;
}

void WritePlannedBuckets(std::map<std::string, Bucket> buckets, const std::vector<BucketPlan>& plans,
                         std::string* out) {
  for (auto&& [bucket, plan] : std::views::zip(buckets | std::views::values, plans)) {
    BucketWriter writer(plan);
    while (!bucket.empty()) {
      Bucket::node_type element = bucket.extract(bucket.begin());
      SlicedTask::CountWork((2 * kCopyWork) + (element.mapped().size() / kBytesPerWork));
      writer.Add({std::move(element.key()), std::move(element.mapped())}, out);
    }
  }
}

std::uint64_t WriteBuckets(const std::map<std::string, Bucket>& buckets, std::uint64_t next_page,
                           std::vector<Element>* names, std::string* out) {
  const std::vector<BucketPlan> plans = PlanBuckets(buckets, next_page, names);
  WritePlannedBuckets(buckets, plans, out);
  return plans.empty() ? next_page : plans.back().end();
}

std::string EncodeRevisionKey(const RevisionKey& key) {
  Writer w(kRevisionBytes + 1);
  w.PutOrdered64(static_cast<std::uint64_t>(key.record.revision));
  w.Put8('_');
  w.PutOrdered64(key.record.sub);
  if (key.tombstone) w.Put8(kTombstoneMark);
  return std::move(w).Take();
}

std::optional<RevisionKey> DecodeRevisionKey(std::string_view encoded) {
  Reader r(encoded);
  RevisionKey key;
  key.record.revision = static_cast<Revision>(r.GetOrdered64());
  const bool parted = r.Get8() == '_';
  const std::uint64_t sub = r.GetOrdered64();
  key.record.sub = static_cast<std::uint32_t>(sub);
  key.tombstone = encoded.size() > kRevisionBytes;
  if (key.tombstone && r.Get8() != kTombstoneMark) return std::nullopt;
  return r.Done() && parted && sub == key.record.sub && key.record.revision > 0 ? std::optional<RevisionKey>(key)
                                                                                : std::nullopt;
}

bool SmallBuckets::AddMeta(std::string_view key, std::string_view value) {
  if (key == store::kCompactRevisionKey) compacted_ = static_cast<Revision>(Reader(value).GetOrdered64());
  if (key == store::kAllocatedRevisionKey) buckets_[std::string(kLockBucket)][std::string(key)] = value;
  if (key != coord::kAuthStateKey) return true;
  const std::optional<coord::AuthState> state = coord::DecodeAuthState(value);
  if (!state) return false;
  Bucket& auth = buckets_[std::string(kAuthBucket)];
  auth[std::string(kAuthEnabled)] = std::string(1, state->enabled ? '\1' : '\0');
  auth[std::string(kAuthRevision)] = Ordered(state->revision);
  return true;
}

bool SmallBuckets::AddSession(const std::string& id, std::string_view value) {
  const std::optional<coord::SessionRecord> session = coord::DecodeSession(value);
  if (session) sessions_.emplace_back(id, *session);
  return session.has_value();
}

bool SmallBuckets::AddUser(const std::string& name, std::string_view value) {
  const std::optional<coord::UserRecord> user = coord::DecodeUser(value);
  if (user) buckets_[std::string(kUserBucket)][name] = EncodeUser(name, *user);
  return user.has_value();
}

bool SmallBuckets::AddRole(const std::string& name, std::string_view value) {
  const std::optional<coord::RoleRecord> role = coord::DecodeRole(value);
  if (role) buckets_[std::string(kRoleBucket)][name] = EncodeRole(name, *role);
  return role.has_value();
}

bool SmallBuckets::AddLocal(std::string_view value) {
  const std::optional<store::LocalState> local = store::LocalState::Decode(value);
  if (local) compacted_wholly_ = local->compacted[store::Model::kEtcd];
  return local.has_value();
}

bool SmallBuckets::AddTime(std::string_view key, std::string_view value) {
  if (key != coord::ClusterTime::kTimeKey) return true;
  const std::optional<std::uint64_t> time_ns = coord::ClusterTime::Decode(value);
  now_ns_ = time_ns.value_or(0);
  return time_ns.has_value();
}

bool SmallBuckets::AddRow(const replica::SnapshotRow& row) {
  const std::string_view value = row.value.view();
  switch (static_cast<Table>(row.table)) {
    case Table::kLocal:
      return AddLocal(value);
    case Table::kMeta:
      return AddMeta(row.key, value);
    case Table::kSession:
      return AddSession(row.key, value);
    case Table::kLock:
      buckets_[std::string(kLockBucket)][row.key] = value;
      return true;
    case Table::kZnode:
      AddNumbered(row.key, value, &buckets_[std::string(kZnodeBucket)]);
      return true;
    case Table::kConsul:
      consul_.push_back(row);
      return true;
    case Table::kTime:
      return AddTime(row.key, value);
    case Table::kUser:
      return AddUser(row.key, value);
    case Table::kRole:
      return AddRole(row.key, value);
    default:
      return true;
  }
}

Status SmallBuckets::Add(const replica::SnapshotRow& row) {
  return AddRow(row) ? Status::Ok() : Status::DataLoss("a row of table " + std::to_string(row.table) + " is damaged");
}

std::map<std::string, Bucket> SmallBuckets::Take() {
  for (const auto& [id, session] : sessions_) {
    SlicedTask::CountWork(kChangeWork);
    buckets_[std::string(kLeaseBucket)][id] = EncodeLease(id, session, now_ns_);
  }
  for (; !consul_.empty(); consul_.pop_front()) {
    const replica::SnapshotRow& row = consul_.front();
    SlicedTask::CountWork(kChangeWork + (row.value.size() / kBytesPerWork));
    AddNumbered(row.key, coord::consul::RowWithRebasedTimer(row.key, row.value.view(), now_ns_),
                &buckets_[std::string(kConsulBucket)]);
  }
  Bucket& meta = buckets_[std::string(kMetaBucket)];
  meta[std::string(kConsistentIndex)] = Ordered(applied_.value);
  if (compacted_ > 0) {
    meta[std::string(kScheduledCompaction)] = EncodeRevisionKey({{compacted_, 0}, false});
    meta[std::string(kFinishedCompaction)] = EncodeRevisionKey({{std::min(compacted_, compacted_wholly_), 0}, false});
  }
  return std::move(buckets_);
}

}  // namespace quorate::server::etcd_file
