#include "store/engine_rocksdb/group_rows.h"

#include <memory>
#include <utility>

#include "base/codec.h"
#include "store/engine_rocksdb/guarded_file_system.h"

namespace quorate::store {
namespace {

constexpr std::string_view kIncarnationKeyPrefix = "group";  // The group id follows.

// Leaves `out` alone when there is no such row.
Status Get64(rocksdb::DB& db, const std::string& key, std::uint64_t* out) {
  std::string encoded;
  const rocksdb::Status status = db.Get({}, key, &encoded);
  if (status.IsNotFound()) return {};
  RETURN_IF_ERROR(FromRocksStatus(status));
  Reader r(encoded);
  const std::uint64_t value = r.GetOrdered64();
  if (!r.Done()) return Status::DataLoss("keyspace: a number of " + std::to_string(encoded.size()) + " bytes");
  *out = value;
  return {};
}

}  // namespace

Status FromRocksStatus(const rocksdb::Status& status) {
  if (status.ok()) return {};
  const std::string message = "keyspace: " + status.ToString();
  if (status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit) return Status::ResourceExhausted(message);
  if (!status.IsCorruption()) return Status::Unavailable(message);
  const rocksdb::IOStatus read_failure = TakeFailedRead();
  return read_failure.ok() ? Status::DataLoss(message) : Status::Unavailable("keyspace: " + read_failure.ToString());
}

std::string RowPrefix(GroupId group, std::uint64_t incarnation) {
  Writer w;
  w.PutOrdered64(group.value);
  w.PutOrdered64(incarnation);
  return std::move(w).Take();
}

std::string RowKey(std::string_view prefix, Table table, std::string_view key) {
  std::string row;
  row.reserve(prefix.size() + 1 + key.size());
  row.append(prefix);
  row.push_back(static_cast<char>(table));
  row.append(key);
  return row;
}

std::string IncarnationKey(GroupId group) {
  return RowKey(RowPrefix(GroupId(), 0), Table::kLocal, std::string(kIncarnationKeyPrefix) + Encode64(group.value));
}

std::string Encode64(std::uint64_t v) {
  Writer w;
  w.PutOrdered64(v);
  return std::move(w).Take();
}

Result<GroupState> FindGroup(rocksdb::DB& db, GroupId group) {
  GroupState state;
  RETURN_IF_ERROR(Get64(db, IncarnationKey(group), &state.incarnation));
  std::uint64_t applied = 0;
  RETURN_IF_ERROR(Get64(db, RowKey(RowPrefix(group, state.incarnation), Table::kLocal, kAppliedKey), &applied));
  state.applied = LogIndex(applied);
  return state;
}

Result<std::vector<std::pair<GroupId, std::uint64_t>>> FindIncarnations(rocksdb::DB& db) {
  std::vector<std::pair<GroupId, std::uint64_t>> found;
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> iterator(db.NewIterator(options));
  (void)TakeFailedRead();
  for (iterator->Seek(RowPrefix(GroupId(1), 0)); iterator->Valid();) {
    Reader key(std::string_view(iterator->key().data(), iterator->key().size()));
    const GroupId group(key.GetOrdered64());
    const std::uint64_t incarnation = key.GetOrdered64();
    if (!key.ok() || incarnation == UINT64_MAX) return Status::DataLoss("keyspace: a row that is no group's");
    found.emplace_back(group, incarnation);
    iterator->Seek(RowPrefix(group, incarnation + 1));
  }
  RETURN_IF_ERROR(FromRocksStatus(iterator->status().ok() ? TakeFailedRead() : iterator->status()));
  return found;
}

}  // namespace quorate::store
