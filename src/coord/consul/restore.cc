#include "coord/consul/restore.h"

#include <algorithm>

#include "coord/consul/records.h"

namespace quorate::coord::consul {
namespace {

static_assert(kFloorKey[0] == static_cast<char>(RecordKind::kTopicMark));

template <class Record, class Change>
std::string RewriteRow(std::string_view key, std::string_view row, Change change) {
  PackedRecord packed{static_cast<RecordKind>(key.empty() ? 0 : key[0]), std::string(row)};
  std::optional<Record> record = Unpack<Record>(packed);
  if (!record) return std::move(packed.bytes);
  change(*record);
  return Pack(*record).bytes;
}

}  // namespace

std::string FloorRow(Revision revision) {
  return Pack(TopicMark{"", static_cast<Index>(revision)}).bytes;
}

std::string RowWithRevision(std::string_view key, std::string_view row, Revision revision) {
  return RewriteRow<Entry>(key, row, [revision](Entry& entry) { entry.modify_index = static_cast<Index>(revision); });
}

std::string RowWithLockIndex(std::string_view key, std::string_view row, Revision revision) {
  return RewriteRow<Entry>(key, row, [revision](Entry& entry) {
    entry.lock_index = std::max(entry.lock_index, static_cast<std::uint64_t>(revision));
  });
}

std::string RowWithRebasedTimer(std::string_view key, std::string_view row, std::uint64_t now_ns) {
  return RewriteRow<Timer>(key, row, [now_ns](Timer& timer) { timer.due_ns -= std::min(timer.due_ns, now_ns); });
}

}  // namespace quorate::coord::consul
