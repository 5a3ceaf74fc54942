#include "coord/kv/txn_cost.h"

#include <algorithm>
#include <limits>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "coord/errors.h"
#include "coord/kv/kv_executor.h"
#include "coord/kv/range.h"
#include "coord/machine.h"

namespace quorate::coord {
namespace {

constexpr std::int64_t kSampledKeys = 1'024;
constexpr std::uint64_t kBytesPerVisit = 2048;      // A large record counts as several keys.
constexpr std::uint64_t kResponseBytesPerKey = 80;  // Overhead in addition to the key and the value.

// The operations of all branches, at every level of nesting.
struct FlatTxn {
  struct Scan {
    std::string_view key, end;
  };

  void Add(const TxnRequest& txn) {
    for (const Compare& compare : txn.compares) AddScan(compare.key, compare.end);
    for (const auto* branch : {&txn.success, &txn.failure}) {
      for (const RequestOp& op : *branch) std::visit([this](const auto& request) { Add(request); }, op);
    }
  }
  void Add(const std::shared_ptr<const TxnRequest>& nested) {
    if (nested != nullptr) Add(*nested);
  }
  void Add(const PutRequest& put) { puts.push_back(&put); }
  void Add(const DeleteRangeRequest& erase) { AddScan(erase.key, erase.end); }
  void Add(const RangeRequest& range) {
    AddScan(range.key, range.end);
    if (!range.count_only) ranges.push_back(&range);
  }
  void AddScan(std::string_view key, std::string_view end) {
    if (!end.empty()) scans.push_back({key, end});
  }

  absl::InlinedVector<Scan, kKeyspacePassesMax> scans;                  // Accesses to more than one key.
  absl::InlinedVector<const RangeRequest*, kKeyspacePassesMax> ranges;  // Ranges that return keys.
  absl::InlinedVector<const PutRequest*, kKeyspacePassesMax> puts;
};

// Counts the transaction's own puts that fall into a range. The keyspace's index does not have those keys yet.
class OwnPuts {
 public:
  struct Sum {
    std::uint64_t count = 0, bytes = 0;
  };

  explicit OwnPuts(const FlatTxn& txn) : puts_(txn.puts.begin(), txn.puts.end()) {
    std::ranges::sort(puts_, {}, KeyOf);
    for (const PutRequest* put : puts_) {
      bytes_before_.push_back(bytes_before_.back() + put->key.size() + put->value.size() + kResponseBytesPerKey);
    }
  }

  Sum Within(std::string_view key, std::string_view end) const {
    const auto first = std::ranges::lower_bound(puts_, key, {}, KeyOf);
    auto last = puts_.end();
    if (end.empty()) {
      last = std::ranges::upper_bound(first, last, key, {}, KeyOf);
    } else if (end != std::string_view("\0", 1)) {
      last = std::ranges::lower_bound(first, last, end, {}, KeyOf);
    }
    return {static_cast<std::uint64_t>(last - first),
            bytes_before_[last - puts_.begin()] - bytes_before_[first - puts_.begin()]};
  }

 private:
  static std::string_view KeyOf(const PutRequest* put) { return put->key; }

  std::vector<const PutRequest*> puts_;
  std::vector<std::uint64_t> bytes_before_ = {0};
};

// Estimates how many index entries `scan` visits. Those include deleted keys, which a range has to skip until they are
// compacted.
std::uint64_t CountStoredKeyVisits(const Machine& machine, const FlatTxn::Scan& scan) {
  const RangeRequest range{.key = std::string(scan.key), .end = std::string(scan.end)};
  return machine.ReadBytes(range) / kBytesPerVisit + machine.CountIndexEntries(range);
}

Status CheckVisits(const Machine& machine, const FlatTxn& txn, std::size_t spare_visits) {
  if (txn.scans.size() <= kKeyspacePassesMax) return {};
  const std::uint64_t visits_per_pass =
      machine.stats().keyspace.keys + machine.size_bytes() / kBytesPerVisit + txn.puts.size();
  const std::uint64_t allowed = kKeyspacePassesMax * visits_per_pass + spare_visits;
  if (txn.scans.size() * visits_per_pass <= allowed) return {};
  const OwnPuts own_puts(txn);
  std::uint64_t visits = 0;
  for (const FlatTxn::Scan& scan : txn.scans) {
    visits += CountStoredKeyVisits(machine, scan) + own_puts.Within(scan.key, scan.end).count;
    if (visits <= allowed) continue;
    return errors::Make(
        Reason::kTooManyOps, StatusCode::kResourceExhausted,
        "quorate: the ranges of this transaction visit the same keys too often; send them in several requests");
  }
  return {};
}

// Returns the bytes that a keys-only range loads into memory.
Result<std::uint64_t> KeysOnlyBytes(const Machine& machine, const RangeRequest& range) {
  RangeRequest probe{.key = range.key, .end = range.end, .limit = LimitOfReading(range), .revision = range.revision};
  const bool loads_records = range.revision > 0 || range.target == RangeRequest::SortTarget::kValue;
  std::uint64_t bytes = loads_records ? machine.ReadBytes(probe) : 0;

  // The first keys stand for all of them. The newest ones are in memory.
  const std::int64_t limit =
      std::exchange(probe.limit, std::min(probe.limit > 0 ? probe.limit : kSampledKeys, kSampledKeys));
  probe.revision = 0;
  probe.keys_only = true;
  ASSIGN_OR_RETURN(const RangeResponse sample, machine.Range(probe));
  if (sample.kvs.empty()) return bytes;

  std::uint64_t sample_bytes = 0;
  for (const store::KeyValue& kv : sample.kvs) sample_bytes += kv.key.size() + kResponseBytesPerKey;
  const auto keys = static_cast<std::uint64_t>(limit > 0 ? std::min(limit, sample.count) : sample.count);
  return bytes + sample_bytes * keys / sample.kvs.size();
}

Status CheckExtraReadBytes(const Machine& machine, const FlatTxn& txn) {
  std::uint64_t bytes = 0;
  if (txn.ranges.size() > kKeyspacePassesMax) {
    const OwnPuts own_puts(txn);
    for (const RangeRequest* range : txn.ranges) bytes += own_puts.Within(range->key, range->end).bytes;
  }
  for (const RangeRequest* range : txn.ranges) {
    if (!range->keys_only || bytes > kReadBytesMax) continue;
    ASSIGN_OR_RETURN(const std::uint64_t range_bytes, KeysOnlyBytes(machine, *range));
    bytes += range_bytes;
  }
  return bytes > kReadBytesMax ? errors::ReadsTooMuch() : Status();
}

}  // namespace

Status CheckTxnCost(const Machine& machine, const TxnRequest& txn, std::size_t spare_visits) {
  FlatTxn flat;
  flat.Add(txn);
  RETURN_IF_ERROR(CheckVisits(machine, flat, spare_visits));
  return IsReadOnly(txn) ? Status() : CheckExtraReadBytes(machine, flat);  // A read has a budget of its own.
}

}  // namespace quorate::coord
