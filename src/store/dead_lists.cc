#include "store/dead_lists.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"

namespace quorate::store {
namespace {

constexpr std::uint8_t kDeadListFormat = 1;

// A record dies only once, so the key of the first one is unique among all lists.
TableWrite EncodeDeadList(std::span<const DeadRecord> records) {
  std::uint64_t bytes = 0;
  for (const DeadRecord& record : records) bytes += record.bytes;

  Writer w;
  w.Put8(kDeadListFormat);
  w.PutVarint(bytes);
  Revision previous = records.front().key.revision;
  for (const DeadRecord& record : records) {
    w.PutVarint(static_cast<std::uint64_t>(record.key.revision - previous));
    w.PutVarint(std::uint64_t{record.key.sub} << 1 | (record.apart ? 1 : 0));
    previous = record.key.revision;
  }
  return {Table::kDead, EncodeRecordKey(records.front().key), std::move(w).TakeBytes()};
}

}  // namespace

std::vector<TableWrite> EncodeDeadLists(std::vector<DeadRecord> records, Revision stripe_size) {
  std::ranges::sort(records, {}, &DeadRecord::key);

  std::vector<TableWrite> rows;
  for (auto first = records.begin(); first != records.end();) {
    const Revision stripe = RoundDown(first->key.revision, stripe_size);
    const auto is_in_stripe = [&](const DeadRecord& record) { return record.key.revision - stripe < stripe_size; };
    const auto end = std::partition_point(first, records.end(), is_in_stripe);
    rows.push_back(EncodeDeadList({first, end}));
    first = end;
  }
  return rows;
}

std::optional<DeadList> DecodeDeadList(std::string_view key, std::string_view value) {
  Reader r(value);
  if (key.size() != kRecordKeySize || r.Get8() != kDeadListFormat) return std::nullopt;

  DeadList list;
  list.bytes = r.GetVarint();
  auto revision = static_cast<std::uint64_t>(DecodeRecordKey(key).revision);
  while (r.ok() && !r.AtEnd()) {
    revision += r.GetVarint();
    const std::uint64_t position = r.GetVarint();
    const RecordKey record{static_cast<Revision>(revision), static_cast<std::uint32_t>(position >> 1)};
    list.records.push_back({record, (position & 1) != 0});
  }
  if (!r.ok() || list.records.empty() || list.records.front().key != DecodeRecordKey(key)) return std::nullopt;
  return list;
}

TableScan ScanOf(const EngineView& view) {
  return std::bind_front(&EngineView::Scan, &view);
}

Status ScanDeadLists(const TableScan& scan, Revision first, Revision last, const std::function<bool(DeadList)>& visit) {
  Status decoded;
  const auto visit_row = [&](std::string_view key, std::string_view value) {
    std::optional<DeadList> list = DecodeDeadList(key, value);
    if (list) return visit(*std::move(list));
    decoded = Status::DataLoss("a list of compacted records is damaged or of a newer format");
    return false;
  };
  const RecordKey end{last, std::numeric_limits<std::uint32_t>::max()};
  RETURN_IF_ERROR(scan(Table::kDead, EncodeRecordKey({first, 0}), EncodeRecordKey(end), visit_row));
  return decoded;
}

Status DeadRowFilter::Scan(Table table, std::string_view begin, std::string_view end, const ScanVisitor& visit) {
  if (table != Table::kKv && table != Table::kValue) return scan_(table, begin, end, visit);

  // One scan for each region, because a scan inside another one would clear the engine's record of a failed read.
  std::string from(begin);
  next_ = 0;
  for (bool needs_lists = true; needs_lists;) {
    needs_lists = false;
    const std::string scan_from = from;
    RETURN_IF_ERROR(scan_(table, scan_from, end, [&](std::string_view table_key, std::string_view row) {
      const RecordKey key = DecodeRecordKey(table_key);
      if (region_ == RoundDown(key.revision, kRegionRevisions)) return IsDead(key) || visit(table_key, row);
      needs_lists = true;
      from = table_key;
      return false;
    }));
    if (needs_lists) RETURN_IF_ERROR(LoadRegion(RoundDown(DecodeRecordKey(from).revision, kRegionRevisions)));
  }
  return {};
}

Status DeadRowFilter::LoadRegion(Revision region) {
  region_.reset();
  dead_.clear();
  next_ = 0;

  RETURN_IF_ERROR(ScanDeadLists(scan_, region, region + (kRegionRevisions - 1), [this](const DeadList& list) {
    for (const DeadRecord& record : list.records) dead_.push_back(record.key);
    return true;
  }));
  std::ranges::sort(dead_);
  region_ = region;
  return {};
}

bool DeadRowFilter::IsDead(RecordKey key) {
  if (next_ < dead_.size() && dead_[next_] < key) {
    const auto rest = std::span(dead_).subspan(next_);
    next_ += static_cast<std::size_t>(std::ranges::lower_bound(rest, key) - rest.begin());
  }
  if (next_ == dead_.size() || dead_[next_] != key) return false;
  ++next_;
  return !QUORATE_BUG(store_dead_rows_revived);
}

}  // namespace quorate::store
