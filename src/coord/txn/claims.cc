#include "coord/txn/claims.h"

#include <algorithm>
#include <utility>

#include "coord/errors.h"
#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::across {
namespace {

constexpr std::uint64_t kOvertakenForNs = 50'000'000;  // strict turns leave keys unused for a round at each change
constexpr std::uint64_t kClaimLifeNs = 500'000'000;
constexpr std::uint64_t kGateMsMax = 60'000;
constexpr std::size_t kClaimsMax = 256;
constexpr std::size_t kClaimBytesMax = 32 << 10;
constexpr char kClaimRow = 'c';
constexpr char kGateName = '!';  // before all others

}  // namespace

bool Claims::Load(std::string_view key, std::string_view row) {
  if (!key.starts_with(kClaimRow)) return false;
  std::optional<Claim> claim = Decode<Claim>(row);
  if (!claim || begins_.contains(claim->serial)) return false;
  Keep(std::string(key.substr(1)), *std::move(claim));
  return true;
}

void Claims::Keep(const std::string& name, Claim claim) {
  const Claim& kept = all_[name] = std::move(claim);
  begins_[kept.serial] = kept.from_ns;
  claimed_.Add({.number = kept.serial}, kept.holds);
}

void Claims::Put(const std::string& name, Claim claim) {
  Drop(name);
  std::string row = Encode(claim);
  if (row.size() > kClaimBytesMax) return;
  tables_.Insert(store::Table::kIntent, kClaimRow + name, Bytes(std::move(row)));
  Keep(name, std::move(claim));
}

std::uint64_t Claims::NextSerial(std::uint64_t now_ns) const {
  return begins_.empty() ? now_ns : std::max(now_ns, begins_.rbegin()->first + 1);
}

void Claims::Stake(const std::string& name, Holds holds, std::uint64_t now_ns) {
  Claim claim{NextSerial(now_ns), now_ns + kOvertakenForNs, now_ns + kClaimLifeNs, std::move(holds)};
  if (const auto before = all_.find(name); before != all_.end()) {
    claim.serial = before->second.serial;
    claim.from_ns = before->second.from_ns;
  } else if (all_.size() >= kClaimsMax) {
    return;
  }
  Put(name, std::move(claim));
}

bool Claims::Drop(const std::string& name) {
  const auto found = all_.find(name);
  if (found == all_.end()) return false;
  const Claim& claim = found->second;
  tables_.Erase(store::Table::kIntent, kClaimRow + name, Encode(claim));
  claimed_.Remove({.number = claim.serial}, claim.holds);
  begins_.erase(claim.serial);
  all_.erase(found);
  return true;
}

void Claims::DropLapsed(std::uint64_t now_ns) {
  for (auto next = all_.begin(); next != all_.end();) {
    const auto& [name, claim] = *next++;
    if (claim.until_ns <= now_ns) Drop(name);
  }
}

Status Claims::Close(std::uint64_t gate, std::uint64_t now_ns, std::uint64_t for_ms) {
  if (all_.size() >= 2 * kClaimsMax) return errors::TooManyRequests();
  Put(kGateName + OrderedNumber(gate), {NextSerial(now_ns), now_ns, now_ns + std::min(for_ms, kGateMsMax) * 1'000'000});
  return {};
}

bool Claims::Open(std::uint64_t gate) {
  return Drop(kGateName + OrderedNumber(gate));
}

std::optional<AttemptId> Claims::ClosedGate() const {
  if (all_.empty() || !all_.begin()->first.starts_with(kGateName)) return std::nullopt;
  return AttemptId{.number = all_.begin()->second.serial};
}

std::optional<AttemptId> Claims::Before(const std::string& name, const Holds& wanted, std::uint64_t now_ns) const {
  const auto own = all_.find(name);
  std::optional<AttemptId> last;
  for (const AttemptId& other : claimed_.AtOddsWith(wanted)) {
    if (own != all_.end() && other.number >= own->second.serial) break;
    if (begins_.at(other.number) <= now_ns) last = other;
  }
  return last;
}

}  // namespace quorate::coord::across
