#include "backup/etcd/key_history_hash.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "backup/etcd/buckets.h"
#include "base/crc32c.h"
#include "etcd/kv.pb.h"

namespace quorate::server::etcd_file {
namespace {

using VisitRevision = std::function<Status(const RevisionKey& at, std::string_view key, std::string_view value)>;

Status DamagedHistory() {
  return Status::DataLoss("a key in etcd's file is damaged");
}

Status WalkHistory(EtcdFileReader& file, const VisitRevision& visit) {
  return file.Walk(kKeyBucket, [&visit](std::string_view key, std::string_view value) {
    const std::optional<RevisionKey> at = DecodeRevisionKey(key);
    return at ? visit(*at, key, value) : DamagedHistory();
  });
}

// A compaction that was only scheduled counts, because etcd resumes it when it opens the file.
Status ReadCompactRevision(EtcdFileReader& file, Revision* compacted) {
  return file.Walk(kMetaBucket, [compacted](std::string_view key, std::string_view value) {
    if (key != kScheduledCompaction && key != kFinishedCompaction) return Status::Ok();
    const std::optional<RevisionKey> at = DecodeRevisionKey(value);
    if (at && (at->record.revision > 0 || key == kFinishedCompaction))
      *compacted = std::max(*compacted, at->record.revision);
    return Status::Ok();
  });
}

}  // namespace

Result<KeyHistoryHash> HashKeyHistory(EtcdFileReader& file, Revision revision) {
  KeyHistoryHash result;
  RETURN_IF_ERROR(ReadCompactRevision(file, &result.compact_revision));
  const Revision compacted = result.compact_revision;
  Revision current = std::max<Revision>(compacted, 1);
  std::unordered_map<std::string, store::RecordKey> live;  // The keys that exist at `revision`.
  RETURN_IF_ERROR(WalkHistory(file, [&](const RevisionKey& at, std::string_view, std::string_view value) {
    current = std::max(current, at.record.revision);
    if (revision != 0 && at.record.revision > revision) return Status::Ok();
    mvccpb::KeyValue kv;
    if (!kv.ParseFromArray(value.data(), static_cast<int>(value.size()))) return DamagedHistory();
    if (at.tombstone) {
      live.erase(kv.key());
    } else {
      live[kv.key()] = at.record;
    }
    return Status::Ok();
  }));
  if (revision > 0 && revision < compacted)
    return Status(StatusCode::kOutOfRange, "mvcc: required revision has been compacted");
  if (revision > current) return Status(StatusCode::kOutOfRange, "mvcc: required revision is a future revision");
  result.revision = revision == 0 ? current : revision;

  // Of the compacted history, etcd hashes only the records that are current at `revision`. If no key exists then, it
  // hashes all that the file still has, except for the deletions at the compacted revision.
  std::set<store::RecordKey> kept;
  for (const auto& [key, record] : live) kept.insert(record);
  result.hash = ExtendCrc32c(0, kKeyBucket);
  RETURN_IF_ERROR(WalkHistory(file, [&](const RevisionKey& at, std::string_view key, std::string_view value) {
    const bool superseded = at.record.revision <= compacted && !kept.empty() && !kept.contains(at.record);
    if (at.record.revision <= result.revision && !superseded && !(at.tombstone && at.record.revision == compacted))
      result.hash = ExtendCrc32c(ExtendCrc32c(result.hash, key), value);
    return Status::Ok();
  }));
  return result;
}

}  // namespace quorate::server::etcd_file
