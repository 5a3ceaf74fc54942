#include "coord/txn/claims.h"

#include <algorithm>
#include <utility>

#include "coord/errors.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::across {
namespace {

constexpr std::uint64_t kOvertakenForNs = 50'000'000;  // strict turns leave keys unused for a round at each change
constexpr std::uint64_t kReservationTtlNs = 500'000'000;
constexpr std::uint64_t kGateMsMax = 60'000;
constexpr std::size_t kReservationsMax = 256;
constexpr std::size_t kReservationBytesMax = 32 << 10;
constexpr char kReservationRow = 'c';
constexpr char kGateName = '!';  // before all others

}  // namespace

bool Reservations::Load(std::string_view key, std::string_view row) {
  if (!key.starts_with(kReservationRow)) return false;
  std::optional<Reservation> reservation = Decode<Reservation>(row);
  if (!reservation || begins_.contains(reservation->serial)) return false;
  AddToIndex(std::string(key.substr(1)), *std::move(reservation));
  return true;
}

void Reservations::AddToIndex(const std::string& name, Reservation reservation) {
  const Reservation& stored = all_[name] = std::move(reservation);
  begins_[stored.serial] = stored.from_ns;
  claimed_.Add({.number = stored.serial}, stored.locks);
}

void Reservations::Put(const std::string& name, Reservation reservation) {
  Drop(name);
  std::string row = Encode(reservation);
  if (row.size() > kReservationBytesMax) return;
  tables_.Insert(store::Table::kIntent, kReservationRow + name, Bytes(std::move(row)));
  AddToIndex(name, std::move(reservation));
}

std::uint64_t Reservations::NextSerial(std::uint64_t now_ns) const {
  return begins_.empty() ? now_ns : std::max(now_ns, begins_.rbegin()->first + 1);
}

void Reservations::Stake(const std::string& name, IntentLocks locks, std::uint64_t now_ns) {
  Reservation reservation{NextSerial(now_ns), now_ns + kOvertakenForNs, now_ns + kReservationTtlNs, std::move(locks)};
  if (const auto before = all_.find(name); before != all_.end()) {
    reservation.serial = before->second.serial;
    reservation.from_ns = before->second.from_ns;
  } else if (all_.size() >= kReservationsMax) {
    return;
  }
  Put(name, std::move(reservation));
}

bool Reservations::Drop(const std::string& name) {
  const auto found = all_.find(name);
  if (found == all_.end()) return false;
  const Reservation& reservation = found->second;
  tables_.Erase(store::Table::kIntent, kReservationRow + name, Encode(reservation));
  claimed_.Remove({.number = reservation.serial}, reservation.locks);
  begins_.erase(reservation.serial);
  all_.erase(found);
  return true;
}

void Reservations::DropLapsed(std::uint64_t now_ns) {
  for (auto next = all_.begin(); next != all_.end();) {
    const auto& [name, reservation] = *next++;
    if (reservation.until_ns <= now_ns) Drop(name);
  }
}

Status Reservations::Close(std::uint64_t gate, std::uint64_t now_ns, std::uint64_t for_ms) {
  if (all_.size() >= 2 * kReservationsMax) return errors::TooManyRequests();
  Put(kGateName + OrderedNumber(gate), {NextSerial(now_ns), now_ns, now_ns + std::min(for_ms, kGateMsMax) * 1'000'000});
  return {};
}

bool Reservations::Open(std::uint64_t gate) {
  return Drop(kGateName + OrderedNumber(gate));
}

std::optional<AttemptId> Reservations::ClosedGate() const {
  if (all_.empty() || !all_.begin()->first.starts_with(kGateName)) return std::nullopt;
  return AttemptId{.number = all_.begin()->second.serial};
}

std::optional<AttemptId> Reservations::Before(const std::string& name, const IntentLocks& wanted, std::uint64_t now_ns) const {
  const auto own = all_.find(name);
  std::optional<AttemptId> last;
  for (const AttemptId& other : claimed_.AtOddsWith(wanted)) {
    if (own != all_.end() && other.number >= own->second.serial) break;
    if (begins_.at(other.number) <= now_ns) last = other;
  }
  return last;
}

}  // namespace quorate::coord::across
