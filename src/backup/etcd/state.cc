#include "backup/etcd/state.h"

#include <algorithm>
#include <optional>

#include "backup/etcd/buckets.h"
#include "base/codec.h"
#include "base/time_units.h"
#include "coord/auth/records.h"
#include "coord/cluster/feature_level.h"
#include "coord/cluster/types.h"
#include "coord/lock/rows.h"
#include "coord/session/record.h"
#include "coord/znode/rows.h"
#include "etcd/kv.pb.h"
#include "etcd/stored_auth.pb.h"
#include "etcd/stored_lease.pb.h"
#include "store/engine.h"
#include "store/record.h"
#include "store/state_hash.h"
#include "store/timeline.h"

namespace quorate::server::etcd_file {
namespace {

using replica::SnapshotRow;
using store::Table;

constexpr std::size_t kRowsBytes = 1 << 20;  // that are given out at once
constexpr std::uint64_t kMsPerSecond = 1'000;
constexpr std::int64_t kMinLeaseSeconds = 2;  // etcd raises a lower TTL when it reads the lease.

constexpr std::uint8_t Number(Table table) {
  return static_cast<std::uint8_t>(table);
}

template <class Message>
bool Parse(std::string_view bytes, Message* message) {
  return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

Revision RevisionOf(std::string_view encoded) {
  const std::optional<RevisionKey> key = DecodeRevisionKey(encoded);
  return key ? key->record.revision : 0;
}

std::optional<Bytes> ToRecord(const RevisionKey& at, std::string_view encoded) {
  mvccpb::KeyValue kv;
  if (!Parse(encoded, &kv)) return std::nullopt;
  const Revision revision = at.record.revision;
  if (at.tombstone) return store::EncodeTombstone(kv.key(), revision);
  if (kv.create_revision() <= 0 || kv.create_revision() > revision || kv.version() <= 0) return std::nullopt;
  return store::EncodePut(kv.key(), kv.value(), kv.create_revision(), revision, kv.version(), kv.lease());
}

}  // namespace

Result<std::shared_ptr<EtcdState>> EtcdState::Open(const std::string& path) {
  Result<std::unique_ptr<EtcdFileReader>> file = EtcdFileReader::Open(path);
  if (!file.ok()) return file.status();
  std::shared_ptr<EtcdState> state(new EtcdState(*std::move(file)));
  RETURN_IF_ERROR(state->ReadMeta());
  RETURN_IF_ERROR(state->ReadLeases());
  RETURN_IF_ERROR(state->ReadAuth());
  RETURN_IF_ERROR(state->ReadKeys());
  RETURN_IF_ERROR(state->ReadLocks());
  RETURN_IF_ERROR(state->ReadZnodes());
  RETURN_IF_ERROR(state->ReadConsul());
  for (const auto& [place, value] : state->small_) {
    state->header_.state_hash += store::RecordHash(static_cast<Table>(place.first), place.second, value);
  }
  state->header_.cluster = ClusterId(state->header_.state_hash | 1);
  return state;
}

void EtcdState::Put(std::uint8_t table, std::string key, std::string value) {
  small_[{table, std::move(key)}] = std::move(value);
}

Status EtcdState::ReadMeta() {
  // What the state needs, so that members of several builds make the same of one file; the cluster rises by itself.
  header_.feature_level = coord::kAuthLevel;
  header_.meta.last = LogIndex(1);
  header_.meta.ballot.number = 1;
  Put(Number(Table::kMeta), std::string(coord::FeatureLevel::kKey), coord::FeatureLevel::Encode(coord::kAuthLevel));
  Revision compacted = 0;
  RETURN_IF_ERROR(file_->Walk(kMetaBucket, [&](std::string_view key, std::string_view value) {
    if (key == kConsistentIndex) header_.meta.last = LogIndex(std::max<std::uint64_t>(1, Reader(value).GetOrdered64()));
    if (key == kFinishedCompaction) compacted_wholly_ = RevisionOf(value);
    if (key == kScheduledCompaction || key == kFinishedCompaction) compacted = std::max(compacted, RevisionOf(value));
    return Status::Ok();
  }));
  if (compacted > 0)
    Put(Number(Table::kMeta), std::string(store::kCompactRevisionKey), Ordered(static_cast<std::uint64_t>(compacted)));
  return Status::Ok();
}

// Cluster time begins anew, at 0.
Status EtcdState::ReadLeases() {
  return file_->Walk(kLeaseBucket, [this](std::string_view key, std::string_view value) {
    leasepb::Lease lease;
    if (!Parse(value, &lease) || key != Ordered(static_cast<std::uint64_t>(lease.id()))) {
      return Status::DataLoss("a lease in etcd's file is damaged");
    }
    if (lease.ttl() <= 0) lease.set_ttl(kMinLeaseSeconds);
    const std::int64_t left = lease.remainingttl() > 0 ? lease.remainingttl() : lease.ttl();
    coord::SessionRecord session;
    session.ttl_ms = static_cast<std::uint64_t>(lease.ttl()) * kMsPerSecond;
    session.deadline_ns = static_cast<std::uint64_t>(left) * kSecond;
    Put(Number(Table::kSession), std::string(key), coord::EncodeSession(session));
    return Status::Ok();
  });
}

Status EtcdState::ReadAuth() {
  coord::AuthState state;
  bool there = false;
  RETURN_IF_ERROR(file_->Walk(kAuthBucket, [&](std::string_view key, std::string_view value) {
    there = true;
    if (key == kAuthEnabled) state.enabled = value == std::string_view("\1", 1);
    if (key == kAuthRevision) state.revision = Reader(value).GetOrdered64();
    return Status::Ok();
  }));
  if (there) Put(Number(Table::kMeta), std::string(coord::kAuthStateKey), coord::EncodeAuthState(state));
  RETURN_IF_ERROR(file_->Walk(kUserBucket, [this](std::string_view key, std::string_view value) {
    authpb::User user;
    if (!Parse(value, &user)) return Status::DataLoss("a user in etcd's file is damaged");
    coord::UserRecord record{user.password(), user.options().no_password(), {user.roles().begin(), user.roles().end()}};
    std::sort(record.roles.begin(), record.roles.end());
    Put(Number(Table::kUser), std::string(key), coord::EncodeUser(record));
    return Status::Ok();
  }));
  return file_->Walk(kRoleBucket, [this](std::string_view key, std::string_view value) {
    authpb::Role role;
    if (!Parse(value, &role)) return Status::DataLoss("a role in etcd's file is damaged");
    coord::RoleRecord permissions;
    for (const authpb::Permission& permission : role.keypermission()) {
      permissions.push_back(
          {static_cast<coord::Permission::Type>(permission.permtype()), permission.key(), permission.range_end()});
    }
    std::sort(permissions.begin(), permissions.end(),
              [](const coord::Permission& a, const coord::Permission& b) { return a.key < b.key; });
    Put(Number(Table::kRole), std::string(key), coord::EncodeRole(permissions));
    return Status::Ok();
  });
}

// Which keys end with which lease is not in the file: their newest records say it.
Status EtcdState::ReadKeys() {
  std::map<std::string, std::int64_t, std::less<>> owners;
  RETURN_IF_ERROR(WalkRecords([&](const std::string& key, const Bytes& encoded) {
    const std::string row = store::EncodeRow(encoded);
    header_.state_hash += store::RecordHash(Table::kKv, key, row);
    header_.revision = store::DecodeRecordKey(key).revision;
    ++records_;
    const std::optional<store::RecordRow> record = store::DecodeRow(row);
    const bool owned = record->lease != 0 &&
                       small_.contains({Number(Table::kSession), Ordered(static_cast<std::uint64_t>(record->lease))});
    if (owned) {
      owners.insert_or_assign(std::string(record->key), record->lease);
    } else if (const auto owner = owners.find(record->key); owner != owners.end()) {
      owners.erase(owner);
    }
    return Status::Ok();
  }));
  for (const auto& [key, lease] : owners) Put(Number(Table::kSessionKey), coord::EncodeAttachment(lease, key), {});
  const auto compacted = small_.find({Number(Table::kMeta), std::string(store::kCompactRevisionKey)});
  const Revision least =
      compacted == small_.end() ? 1 : static_cast<Revision>(Reader(compacted->second).GetOrdered64());
  header_.revision = std::max(header_.revision, least);
  if (bumped_revision_ > header_.revision) {
    header_.revision = bumped_revision_;
    NeedLevel(coord::kLocksLevel);
    Put(Number(Table::kMeta), std::string(store::kAllocatedRevisionKey),
        Ordered(static_cast<std::uint64_t>(bumped_revision_)));
  }
  return Status::Ok();
}

// Of a file that Quorate wrote. An etcd may have run on it since, so a holder is taken only if its lease is left.
// The restore needs the holders to keep their locks blocked. Waiters, partitions and call numbers are of no use to it.
Status EtcdState::ReadLocks() {
  return file_->Walk(kLockBucket, [this](std::string_view key, std::string_view value) {
    NeedLevel(coord::kLocksLevel);
    const auto is = [key](coord::LockRow kind) { return key.starts_with(static_cast<char>(kind)); };
    if (key == store::kAllocatedRevisionKey) {
      header_.revision = std::max(header_.revision, static_cast<Revision>(Reader(value).GetOrdered64()));
      Put(Number(Table::kMeta), std::string(key), std::string(value));
    } else if (is(coord::LockRow::kTicket)) {
      const std::optional<coord::Ticket> ticket = coord::DecodeFieldsRow<coord::Ticket>(value);
      const bool holds =
          ticket && ticket->token != 0 &&
          small_.contains({Number(Table::kSession), Ordered(static_cast<std::uint64_t>(ticket->session))});
      if (holds && ticket->mode == coord::LockMode::kPartitioned) NeedLevel(coord::kPartitionsLevel);
      if (holds) Put(Number(Table::kLock), std::string(key), std::string(value));
    } else if (!is(coord::LockRow::kCalls) && !is(coord::LockRow::kPartition) && !is(coord::LockRow::kLeavingWorker)) {
      Put(Number(Table::kLock), std::string(key), std::string(value));
    }
    return Status::Ok();
  });
}

Status EtcdState::ReadConsul() {
  return file_->Walk(kConsulBucket, [&](std::string_view, std::string_view both) {
    Reader in(both);
    const std::string key(in.GetBytes());
    if (key.empty()) return Status::DataLoss("a row of Consul's port in etcd's file is damaged");
    NeedLevel(coord::kConsulLevel);
    Put(Number(Table::kConsul), key, std::string(in.rest()));
    return Status::Ok();
  });
}

// The file has their sessions as leases, or no longer. They become sessions again, so that their ephemerals end.
Status EtcdState::ReadZnodes() {
  constexpr std::uint64_t kSeconds = 40;  // ZooKeeper's longest time-out, unless it is told otherwise
  const coord::SessionRecord session{coord::SessionRecord::Kind::kNative, kSeconds * kMsPerSecond, kSeconds * kSecond};
  return file_->Walk(kZnodeBucket, [&](std::string_view, std::string_view both) {
    Reader in(both);
    const std::string key(in.GetBytes());
    if (key.empty()) return Status::DataLoss("a znode in etcd's file is damaged");
    NeedLevel(coord::kZnodesLevel);
    Put(Number(Table::kZnode), key, std::string(in.rest()));
    if (key.starts_with(static_cast<char>(coord::ZnodeRow::kSession))) {
      Put(Number(Table::kSession), key.substr(1), coord::EncodeSession(session));
    }
    return Status::Ok();
  });
}

void EtcdState::NeedLevel(std::uint32_t level) {
  if (header_.feature_level >= level) return;
  header_.feature_level = level;
  Put(Number(Table::kMeta), std::string(coord::FeatureLevel::kKey), coord::FeatureLevel::Encode(level));
}

Status EtcdState::WalkRecords(const std::function<Status(std::string key, Bytes record)>& visit) {
  store::RecordKey last;
  return file_->Walk(kKeyBucket, [&](std::string_view key, std::string_view value) {
    const std::optional<RevisionKey> at = DecodeRevisionKey(key);
    const bool follows = at && last < at->record;  // a deletion and a put may not have one number
    if (follows && value.empty()) {  // `etcdutl snapshot restore --bump-revision` writes a record that no client sees.
      bumped_revision_ = at->record.revision;
      return Status::Ok();
    }
    std::optional<Bytes> record = follows ? ToRecord(*at, value) : std::nullopt;
    if (!record)
      return Status::DataLoss("a record in etcd's file is damaged, after revision " + std::to_string(last.revision));
    last = at->record;
    return visit(store::EncodeRecordKey(at->record), *std::move(record));
  });
}

Status EtcdState::WalkTable(std::uint8_t table, const Visit& visit) {
  std::vector<SnapshotRow> rows;
  std::size_t bytes = 0;
  RETURN_IF_ERROR(WalkRecords([&](std::string key, const Bytes& record) {
    Bytes value = table == Number(Table::kKv) ? Bytes(store::EncodeRow(record)) : store::ApartValue(record);
    if (value.empty()) return Status::Ok();
    bytes += key.size() + value.size();
    rows.push_back({table, std::move(key), std::move(value)});
    if (bytes < kRowsBytes) return Status::Ok();
    bytes = 0;
    return visit(std::exchange(rows, {}));
  }));
  return rows.empty() ? Status::Ok() : visit(std::move(rows));
}

Status EtcdState::Walk(const Visit& visit) {
  store::LocalState local;
  local.hash = header_.state_hash;
  local.records = records_;
  local.compacted[store::Model::kEtcd] = compacted_wholly_;
  std::vector<SnapshotRow> rows = {
      {Number(Table::kLocal), std::string(store::LocalState::kKey), Bytes(local.Encode())}};
  for (const auto& [place, value] : small_) rows.push_back({place.first, place.second, Bytes(value)});
  RETURN_IF_ERROR(visit(std::move(rows)));
  RETURN_IF_ERROR(WalkTable(Number(Table::kKv), visit));
  return WalkTable(Number(Table::kValue), visit);
}

}  // namespace quorate::server::etcd_file
