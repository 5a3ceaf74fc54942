#include "store/state_verifier.h"

#include <optional>
#include <string>

#include "base/bug.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "store/record.h"
#include "store/state_hash.h"

namespace quorate::store {
namespace {

std::uint64_t ValueSum(std::string_view key, std::uint64_t size, std::uint32_t crc) {
  Writer w;
  w.Put64(size);
  w.Put32(crc);
  return RecordHash(Table::kValue, key, w.str());
}

}  // namespace

Status StateVerifier::Add(Table table, std::string_view key, std::string_view value) {
  if (table == Table::kLocal) {
    const std::optional<LocalState> local = LocalState::Decode(value);
    if (!local) return Status::DataLoss("the snapshot's bookkeeping is damaged or of a newer format");
    local_ = *local;
    return {};
  }
  if (table == Table::kValue) {
    values_found_ += ValueSum(key, value.size(), Crc32c(value));
    return {};
  }
  if (!IsReplicated(table)) {
    return Status::DataLoss("the snapshot has rows of table " + std::to_string(static_cast<int>(table)) +
                            ", which does not exist");
  }
  hash_ += RecordHash(table, key, value);
  if (table != Table::kKv) return {};
  if (key.size() != kRecordKeySize) return Status::DataLoss("a record of the snapshot is damaged");
  const std::optional<RecordRow> record = DecodeRow(value);
  if (!record) return WhyUnread(DecodeRecordKey(key), value);
  ++records_;
  if (record->apart) values_expected_ += ValueSum(key, record->value_size, record->value_crc);
  return {};
}

Status StateVerifier::CheckHash(std::uint64_t state_hash) const {
  if (QUORATE_BUG(store_snapshot_without_leases)) return {};
  if (hash_ + local_.dropped_hash == state_hash && records_ == local_.records) return {};
  return Status::DataLoss("the snapshot's rows do not have its state hash: some are missing, or are others");
}

Status StateVerifier::CheckAll(std::uint64_t state_hash) const {
  RETURN_IF_ERROR(CheckHash(state_hash));
  if (values_expected_ == values_found_) return {};
  return Status::DataLoss("values of the snapshot are missing, or are not those that its records name");
}

}  // namespace quorate::store
