#include "coord/txn/reservations.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::cross_space {
namespace {

// A reservation takes effect after this delay. Strict FIFO order would leave the keys idle for a round trip whenever
// they pass to another requester.
constexpr std::uint64_t kActivationDelayNs = 50 * kMillisecond;
constexpr std::uint64_t kReservationTtlNs = 500 * kMillisecond;
constexpr std::uint64_t kGateMsMax = 60'000;
constexpr std::size_t kReservationsMax = 256;
constexpr std::size_t kReservationBytesMax = 32 << 10;
constexpr char kReservationRow = 'c';
constexpr char kGateName = '!';  // Sorts before all other names.

}  // namespace

bool Reservations::Load(std::string_view key, std::string_view row) {
  if (!key.starts_with(kReservationRow)) return false;
  std::optional<Reservation> reservation = Decode<Reservation>(row);
  if (!reservation || start_by_serial_.contains(reservation->serial)) return false;
  AddToIndex(std::string(key.substr(1)), *std::move(reservation));
  return true;
}

void Reservations::AddToIndex(const std::string& name, Reservation reservation) {
  const Reservation& stored = by_name_[name] = std::move(reservation);
  start_by_serial_[stored.serial] = stored.from_ns;
  lock_index_.Add({.number = stored.serial}, stored.locks);
}

void Reservations::Put(const std::string& name, Reservation reservation) {
  Drop(name);
  std::string row = Encode(reservation);
  if (row.size() > kReservationBytesMax) return;
  tables_.Insert(store::Table::kIntent, kReservationRow + name, Bytes(std::move(row)));
  AddToIndex(name, std::move(reservation));
}

std::uint64_t Reservations::NextSerial(std::uint64_t now_ns) const {
  return start_by_serial_.empty() ? now_ns : std::max(now_ns, start_by_serial_.rbegin()->first + 1);
}

void Reservations::Reserve(const std::string& name, IntentLocks locks, std::uint64_t now_ns) {
  Reservation reservation{NextSerial(now_ns), now_ns + kActivationDelayNs, now_ns + kReservationTtlNs,
                          std::move(locks)};
  if (const auto before = by_name_.find(name); before != by_name_.end()) {
    reservation.serial = before->second.serial;
    reservation.from_ns = before->second.from_ns;
  } else if (by_name_.size() >= kReservationsMax) {
    return;
  }
  Put(name, std::move(reservation));
}

bool Reservations::Drop(const std::string& name) {
  const auto found = by_name_.find(name);
  if (found == by_name_.end()) return false;
  const Reservation& reservation = found->second;
  tables_.Erase(store::Table::kIntent, kReservationRow + name, Encode(reservation));
  lock_index_.Remove({.number = reservation.serial}, reservation.locks);
  start_by_serial_.erase(reservation.serial);
  by_name_.erase(found);
  return true;
}

void Reservations::DropExpired(std::uint64_t now_ns) {
  for (auto next = by_name_.begin(); next != by_name_.end();) {
    const auto& [name, reservation] = *next++;
    if (reservation.until_ns <= now_ns) Drop(name);
  }
}

Status Reservations::CloseGate(std::uint64_t gate, std::uint64_t now_ns, std::uint64_t duration_ms) {
  if (by_name_.size() >= 2 * kReservationsMax) return errors::TooManyRequests();
  Put(kGateName + OrderedNumber(gate),
      {NextSerial(now_ns), now_ns, now_ns + std::min(duration_ms, kGateMsMax) * kMillisecond});
  return {};
}

bool Reservations::OpenGate(std::uint64_t gate) {
  return Drop(kGateName + OrderedNumber(gate));
}

std::optional<AttemptId> Reservations::ClosedGate() const {
  if (by_name_.empty() || !by_name_.begin()->first.starts_with(kGateName)) return std::nullopt;
  return AttemptId{.number = by_name_.begin()->second.serial};
}

std::optional<AttemptId> Reservations::FindEarlierConflict(const std::string& name, const IntentLocks& requested,
                                                           std::uint64_t now_ns) const {
  const auto own = by_name_.find(name);
  std::optional<AttemptId> last;
  for (const AttemptId& other : lock_index_.FindConflicts(requested)) {
    if (own != by_name_.end() && other.number >= own->second.serial) break;
    if (start_by_serial_.at(other.number) <= now_ns) last = other;
  }
  return last;
}

}  // namespace quorate::coord::cross_space
