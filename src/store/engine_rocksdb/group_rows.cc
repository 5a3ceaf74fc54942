#include "store/engine_rocksdb/group_rows.h"

#include <memory>
#include <utility>

#include "base/codec.h"
#include "store/engine_rocksdb/guarded_files.h"

namespace quorate::store {
namespace {

constexpr std::string_view kPointerKey = "group";  // followed by the group's id

// Leaves `out` alone when there is no such row.
Status Get64(rocksdb::DB& db, const std::string& key, std::uint64_t* out) {
  std::string encoded;
  const rocksdb::Status status = db.Get({}, key, &encoded);
  if (status.IsNotFound()) return {};
  RETURN_IF_ERROR(FromRocks(status));
  Reader r(encoded);
  const std::uint64_t value = r.GetOrdered64();
  if (!r.Done()) return Status::DataLoss("keyspace: a number of " + std::to_string(encoded.size()) + " bytes");
  *out = value;
  return {};
}

}  // namespace

Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return {};
  const std::string text = "keyspace: " + status.ToString();
  if (status.IsNoSpace() || status.subcode() == rocksdb::Status::kSpaceLimit) return Status::ResourceExhausted(text);
  if (!status.IsCorruption()) return Status::Unavailable(text);
  const rocksdb::IOStatus unread = TakeFailedRead();
  return unread.ok() ? Status::DataLoss(text) : Status::Unavailable("keyspace: " + unread.ToString());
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

std::string PointerKey(GroupId group) {
  return RowKey(RowPrefix(GroupId(), 0), Table::kLocal, std::string(kPointerKey) + Encode64(group.value));
}

std::string Encode64(std::uint64_t v) {
  Writer w;
  w.PutOrdered64(v);
  return std::move(w).Take();
}

Result<GroupPlace> FindGroup(rocksdb::DB& db, GroupId group) {
  GroupPlace place;
  RETURN_IF_ERROR(Get64(db, PointerKey(group), &place.incarnation));
  std::uint64_t applied = 0;
  RETURN_IF_ERROR(Get64(db, RowKey(RowPrefix(group, place.incarnation), Table::kLocal, kAppliedKey), &applied));
  place.applied = LogIndex(applied);
  return place;
}

Result<std::vector<std::pair<GroupId, std::uint64_t>>> FindIncarnations(rocksdb::DB& db) {
  std::vector<std::pair<GroupId, std::uint64_t>> found;
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator(options));
  (void)TakeFailedRead();
  for (at->Seek(RowPrefix(GroupId(1), 0)); at->Valid();) {
    Reader key(std::string_view(at->key().data(), at->key().size()));
    const GroupId group(key.GetOrdered64());
    const std::uint64_t incarnation = key.GetOrdered64();
    if (!key.ok() || incarnation == UINT64_MAX) return Status::DataLoss("keyspace: a row that is no group's");
    found.emplace_back(group, incarnation);
    at->Seek(RowPrefix(group, incarnation + 1));
  }
  RETURN_IF_ERROR(FromRocks(at->status().ok() ? TakeFailedRead() : at->status()));
  return found;
}

}  // namespace quorate::store
