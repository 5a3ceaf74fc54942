// Tables: the way from coord/ to the replicated tables. Writes go to the write buffer, which keeps the hash over all
// tables and takes them to the engine together with their applied index.
//
// Owned by Machine; used by everything in coord/ that has replicated state. Thread rule: the owner's thread.
//
// Invariant: writers say what they replace; they know, because structures in memory are views of the tables.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/result.h"
#include "store/write_buffer.h"

namespace quorate::coord {

class Tables {
 public:
  explicit Tables(store::WriteBuffer& buffer) : buffer_(buffer), view_(buffer.engine().Pin()) {}

  // For opening, before anything is written; both block. What fails, Opened() says, and then nothing was found.
  std::optional<Bytes> Get(store::Table table, std::string_view key);
  void Scan(store::Table table, const std::function<void(std::string_view key, std::string_view value)>& visit);
  // A view has met a row that it cannot read. It goes on without it, to no use: Opened() says what is damaged.
  void Damaged(const std::string& what) {
    if (status_.ok()) status_ = Status::DataLoss(what + " is damaged or of a newer format");
  }
  // Called when every view is loaded. Checks that the rows add up to the state hash, together with `records_hash`, the
  // part of kKv. After a failure, none of the views may be used.
  Status Opened(std::uint64_t records_hash);

  // REQUIRES no record under `key`.
  void Insert(store::Table table, std::string_view key, Bytes value) { buffer_.Insert(table, key, std::move(value)); }
  // REQUIRES `old_value` to be what is there.
  void Replace(store::Table table, std::string_view key, std::string_view old_value, Bytes value) {
    buffer_.Replace(table, key, old_value, std::move(value));
  }
  void Erase(store::Table table, std::string_view key, std::string_view old_value) {
    buffer_.Erase(table, key, old_value);
  }

 private:
  store::WriteBuffer& buffer_;
  std::shared_ptr<const store::EngineView> view_;
  Status status_;
  std::map<store::Table, std::uint64_t> scanned_;  // The part of the state hash that each scan has found.
};

}  // namespace quorate::coord
