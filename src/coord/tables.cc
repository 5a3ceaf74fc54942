#include "coord/tables.h"

#include <utility>

#include "store/state_hash.h"

namespace quorate::coord {

std::optional<Bytes> Tables::Get(store::Table table, std::string_view key) {
  Result<std::optional<Bytes>> value = view_->Get(table, key);
  if (value.ok()) return *std::move(value);
  status_ = value.status();
  return std::nullopt;
}

void Tables::Scan(store::Table table, const std::function<void(std::string_view, std::string_view)>& visit) {
  std::uint64_t hash = 0;
  const Status status = view_->Scan(table, {}, {}, [&](std::string_view key, std::string_view value) {
    hash += store::RecordHash(table, key, value);
    visit(key, value);
    return true;
  });
  if (!status.ok()) {
    status_ = status;
  } else if (scanned_.try_emplace(table, hash).first->second != hash) {
    Damaged("table " + std::to_string(static_cast<int>(table)));
  }
}

Status Tables::Opened(std::uint64_t records_hash) {
  std::uint64_t hash = records_hash + buffer_.local().dropped_hash;
  for (const store::Table table : store::kReplicatedTables) {
    if (table == store::Table::kKv || table == store::Table::kValue) continue;
    if (!scanned_.contains(table)) Scan(table, [](std::string_view, std::string_view) {});
    hash += scanned_[table];
  }
  view_.reset();
  scanned_.clear();
  if (!status_.ok() || hash == buffer_.local().hash) return status_;
  return Status::DataLoss("the rows of the keyspace do not add up to its state hash: some are missing or changed");
}

}  // namespace quorate::coord
