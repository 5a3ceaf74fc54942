// These functions read records from the engine's tables kKv and kValue. They block, and may run on any thread.
// Internal to store/.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/result.h"
#include "store/engine.h"
#include "store/keyspace.h"
#include "store/write_buffer.h"

namespace quorate::store {

using StoredMetadata = std::pair<RecordKey, NewestMeta>;

// Both skip the records that the engine does not hold. REQUIRES that `keys` ascend.
Result<std::vector<BufferedRecord>> ReadRecords(const EngineView& view, const std::vector<RecordKey>& keys);
Result<std::vector<StoredMetadata>> ReadMetadata(const EngineView& view, const std::vector<RecordKey>& keys);

// Selects the records of one model, from `first` up to the end of the revision `last`.
struct RecordScan {
  enum class Cut : std::uint8_t { kBetweenRevisions, kAnywhere };

  Model model = Model::kEtcd;
  RecordKey first;
  Revision last = 0;
  std::size_t rows_max = 0;  // The rows of other models count too.
  std::size_t bytes_max = 0;
  Cut cut = Cut::kBetweenRevisions;  // Where the scan may end once it has reached a limit.
};

struct ScannedRecords {
  std::vector<BufferedRecord> records;
  Revision last_revision = 0;     // Of the last row that was examined.
  std::optional<RecordKey> next;  // Set if a limit has ended the scan.
};

Status ScanRecords(const EngineView& view, const RecordScan& scan, ScannedRecords* scanned);
// The same for records that are in memory. Call it on the buffer's thread.
void ScanRecords(const WriteBuffer& buffer, const RecordScan& scan, ScannedRecords* scanned);

}  // namespace quorate::store
