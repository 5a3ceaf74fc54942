// Defines the rows of Table::kLock (docs/dev/disk-format.md). The first byte of a key is the row type. A value is
// a format version followed by fields in the encoding of coord/fields.h.
//
// These bytes are stored on disk. LockRows is not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "coord/lock/types.h"
#include "coord/lock/used_calls.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord {

// Each comment gives the rest of the key, then the value.
enum class LockRow : char {
  kMaxEvictedToken = 'f',  // (empty) -> an upper bound on the tokens of all locks that have no row
  kGuard = 'g',            // the Guard's fields -> Guard
  kIncident = 'i',         // number -> LockIncident
  kLock = 'l',             // name -> the lock's newest token
  kPartition = 'p',        // token -> PartitionOwner
  kCalls = 's',            // session -> UsedCalls
  kTicket = 't',           // id -> Ticket
  kLeavingWorker = 'w',    // ticket id -> true
};

struct Guard {
  std::string prefix, lock;
  auto operator<=>(const Guard&) const = default;
};

struct PartitionOwner {
  TicketId worker = 0;
  std::uint32_t number = 0;
};

template <>
inline constexpr auto kFields<PartitionOwner> = std::tuple(&PartitionOwner::worker, &PartitionOwner::number);
template <>
inline constexpr auto kFields<Guard> = std::tuple(&Guard::prefix, &Guard::lock);
template <>
inline constexpr auto kFields<LockIncident> =
    std::tuple(&LockIncident::kind, &LockIncident::lock, &LockIncident::description, &LockIncident::actor,
               &LockIncident::reason, &LockIncident::user, &LockIncident::wall_time_ns);
template <>
inline constexpr auto kFields<UsedCalls::Run> = std::tuple(&UsedCalls::Run::first, &UsedCalls::Run::last);
template <>
inline constexpr auto kFields<UsedCalls> = std::tuple(&UsedCalls::runs);
template <>
inline constexpr auto kFields<Ticket> = std::tuple(
    &Ticket::lock, &Ticket::owner, &Ticket::user, &Ticket::session, &Ticket::owns_session, &Ticket::call,
    &Ticket::thread, &Ticket::mode, &Ticket::places, &Ticket::since_ns, &Ticket::wait_until_ns, &Ticket::token);

// Reads and writes the rows of one type. A row is addressed by its key without the type byte.
template <LockRow kRow, class Value>
class LockRows {
 public:
  explicit LockRows(Tables& tables) : tables_(tables) {}

  // Calls visit(key_suffix, value) for each row. If a row does not decode or `visit` returns false, reports the table
  // as damaged.
  template <class Visitor>
  void Load(Visitor visit) {
    tables_.Scan(store::Table::kLock, [&](std::string_view key, std::string_view row) {
      if (!key.starts_with(static_cast<char>(kRow))) return;
      std::optional<Value> value = DecodeFieldsRow<Value>(row);
      if (!value || !visit(key.substr(1), *std::move(value))) tables_.Damaged("the table of locks");
    });
  }
  // `before` is the row's current value, or null if the row does not exist.
  void Put(std::string_view key_suffix, const Value* before, const Value& value) {
    if (before == nullptr) return tables_.Insert(store::Table::kLock, Key(key_suffix), Bytes(EncodeFieldsRow(value)));
    tables_.Replace(store::Table::kLock, Key(key_suffix), EncodeFieldsRow(*before), Bytes(EncodeFieldsRow(value)));
  }
  void Erase(std::string_view key_suffix, const Value& before) {
    tables_.Erase(store::Table::kLock, Key(key_suffix), EncodeFieldsRow(before));
  }

 private:
  static std::string Key(std::string_view key_suffix) {
    return std::string(1, static_cast<char>(kRow)).append(key_suffix);
  }

  Tables& tables_;
};

}  // namespace quorate::coord
