#include "store/record_reads.h"

#include <span>
#include <string>
#include <string_view>

namespace quorate::store {
namespace {

constexpr std::size_t kScanRecordsMin = 8;  // For fewer neighbours, look-ups are cheaper.
constexpr Revision kNeighbourRevisions = 4;

// Decides which rows belong to the result of a RecordScan.
class ScanSelector {
 public:
  enum class Verdict : std::uint8_t { kTake, kSkip, kStop };

  ScanSelector(const RecordScan& scan, ScannedRecords* scanned) : scan_(scan), scanned_(scanned) {
    *scanned = {.records = {}, .last_revision = scan.first.revision, .next = std::nullopt};
  }

  Verdict Examine(RecordKey key, Model model, std::size_t record_bytes) {
    if (key.revision > scan_.last) return Verdict::kStop;

    const bool may_end = scan_.cut == RecordScan::Cut::kAnywhere ? rows_ > 0 : key.revision != scanned_->last_revision;
    if (may_end && (rows_ >= scan_.rows_max || bytes_ >= scan_.bytes_max)) {
      scanned_->next = key;
      return Verdict::kStop;
    }

    scanned_->last_revision = key.revision;
    ++rows_;
    if (model != scan_.model) return Verdict::kSkip;
    bytes_ += record_bytes;
    return Verdict::kTake;
  }

 private:
  const RecordScan& scan_;
  ScannedRecords* const scanned_;
  std::size_t rows_ = 0;
  std::size_t bytes_ = 0;
};

// A row of kKv and its key.
struct StoredRow {
  RecordKey key;
  Bytes row;
};

// Stores the rows of `keys`, which lie close together, in `rows`. It gives up if many other rows lie between them, as
// those of a large transaction do.
Status ScanNeighbours(const EngineView& view, Table table, std::span<const RecordKey> keys,
                      std::span<std::optional<Bytes>> rows) {
  std::size_t next = 0;
  std::size_t visits_left = keys.size() * kNeighbourRevisions;
  const auto visit = [&](std::string_view table_key, std::string_view row) {
    const RecordKey key = DecodeRecordKey(table_key);
    while (next < keys.size() && keys[next] < key) ++next;
    if (next < keys.size() && keys[next] == key) rows[next++] = Bytes::Copy(row);
    return --visits_left > 0 && next < keys.size();
  };
  const EncodedRecordKey end({keys.back().revision, keys.back().sub + 1});
  return view.Scan(table, EncodedRecordKey(keys.front()).view(), end.view(), visit);
}

// Returns the row of each of `keys`, which ascend. Keys that were written one after the other are read by a scan.
Result<std::vector<std::optional<Bytes>>> ReadRows(const EngineView& view, Table table,
                                                   std::span<const RecordKey> keys) {
  std::vector<std::optional<Bytes>> rows(keys.size());
  for (std::size_t first = 0; first < keys.size();) {
    std::size_t end = first + 1;
    while (end < keys.size() && keys[end].revision - keys[end - 1].revision <= kNeighbourRevisions) ++end;
    if (end - first >= kScanRecordsMin) {
      RETURN_IF_ERROR(ScanNeighbours(view, table, keys.subspan(first, end - first), std::span(rows).subspan(first)));
    }
    first = end;
  }

  // This also asks again for each row that a scan has not found, because a scan can skip a damaged file.
  std::vector<std::string> table_keys;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (!rows[i]) table_keys.push_back(EncodeRecordKey(keys[i]));
  }
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> looked_up, view.MultiGet(table, table_keys));
  auto next = looked_up.begin();
  for (std::optional<Bytes>& row : rows) {
    if (!row) row = std::move(*next++);
  }
  return rows;
}

// Reads the large values of `rows`, and returns the complete records in the same order.
Result<std::vector<BufferedRecord>> JoinValues(const EngineView& view, std::vector<StoredRow> rows) {
  std::vector<RecordKey> value_keys;
  for (const auto& [key, row] : rows) {
    const std::optional<RecordRow> decoded = DecodeRow(row.view());
    if (!decoded || decoded->apart) value_keys.push_back(key);  // JoinRecord reports a row that does not decode.
  }
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> values, ReadRows(view, Table::kValue, value_keys));

  std::vector<BufferedRecord> records;
  records.reserve(rows.size());
  std::size_t next_value = 0;
  for (auto& [key, row] : rows) {
    if (next_value < value_keys.size() && value_keys[next_value] == key) {
      ASSIGN_OR_RETURN(row, JoinRecord(row.view(), std::move(values[next_value++]).value_or(Bytes())));
    }
    records.push_back({key, std::move(row)});
  }
  return records;
}

}  // namespace

Result<std::vector<BufferedRecord>> ReadRecords(const EngineView& view, const std::vector<RecordKey>& keys) {
  ASSIGN_OR_RETURN(std::vector<std::optional<Bytes>> rows, ReadRows(view, Table::kKv, keys));
  std::vector<StoredRow> stored;
  stored.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (std::optional<Bytes>& row = rows[i]) stored.push_back({keys[i], *std::move(row)});
  }
  return JoinValues(view, std::move(stored));
}

Result<std::vector<StoredMetadata>> ReadMetadata(const EngineView& view, const std::vector<RecordKey>& keys) {
  ASSIGN_OR_RETURN(const std::vector<std::optional<Bytes>> rows, ReadRows(view, Table::kKv, keys));

  std::vector<StoredMetadata> metadata;
  metadata.reserve(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::optional<Bytes>& row = rows[i];
    if (!row) continue;

    const std::optional<RecordRow> decoded = DecodeRow(row->view());
    if (!decoded) return WhyUnread(keys[i], row->view());
    metadata.emplace_back(keys[i], NewestMeta{decoded->create, decoded->version, decoded->lease});
  }
  return metadata;
}

Status ScanRecords(const EngineView& view, const RecordScan& scan, ScannedRecords* scanned) {
  ScanSelector selector(scan, scanned);
  std::vector<StoredRow> stored;
  const auto visit = [&](std::string_view table_key, std::string_view row) {
    const RecordKey key = DecodeRecordKey(table_key);
    const std::optional<RecordRow> decoded = DecodeRow(row);  // JoinValues reports a row that does not decode.
    const ScanSelector::Verdict verdict =
        selector.Examine(key, decoded ? decoded->model : scan.model, decoded ? decoded->record_size : 0);
    if (verdict == ScanSelector::Verdict::kTake) stored.push_back({key, Bytes::Copy(row)});
    return verdict != ScanSelector::Verdict::kStop;
  };
  RETURN_IF_ERROR(view.Scan(Table::kKv, EncodeRecordKey(scan.first), EncodeRecordKey({scan.last + 1, 0}), visit));

  ASSIGN_OR_RETURN(scanned->records, JoinValues(view, std::move(stored)));
  return {};
}

void ScanRecords(const WriteBuffer& buffer, const RecordScan& scan, ScannedRecords* scanned) {
  ScanSelector selector(scan, scanned);
  buffer.ForEachRecord(scan.first, [&](const BufferedRecord& buffered) {
    const ScanSelector::Verdict verdict =
        selector.Examine(buffered.key, ModelOf(buffered.record.view()), buffered.record.size());
    if (verdict == ScanSelector::Verdict::kTake) scanned->records.push_back(buffered);
    return verdict != ScanSelector::Verdict::kStop;
  });
}

}  // namespace quorate::store
