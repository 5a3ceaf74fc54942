#include "coord/txn/outcomes.h"

#include <algorithm>
#include <utility>

#include "coord/rows.h"
#include "coord/txn/errors.h"

namespace quorate::coord::cross_space {
namespace {

constexpr std::string_view kBoundsKey = "b";
constexpr std::uint64_t kNewestStepMs = 1'000;       // newest_ms rises in steps, so the bounds are rarely rewritten.
constexpr std::uint64_t kCountBucketMs = 1'000;      // The rows in the engine are counted per second of their ids.
constexpr std::uint64_t kRowOverheadBytes = 256;     // Added to the size of each row in a batch.
constexpr std::uint64_t kBatchBytesMax = 512 << 10;  // Limits one Forget, and the flushed rows that stay in memory.

std::uint64_t IdTimeMsOf(std::string_view key) {
  return Reader(key.substr(1)).GetOrdered64();
}

}  // namespace

Outcomes::Outcomes(Tables& tables, store::WriteBuffer& buffer) : tables_(tables), buffer_(buffer) {
  const std::optional<Bytes> row = tables_.Get(store::Table::kDedup, kBoundsKey);
  if (!row) return;
  bounds_ = Decode<OutcomeBounds>(row->view()).value_or(OutcomeBounds());
  if (bounds_.newest_ms == 0) tables_.Damaged("the table of outcomes");
  if (!QUORATE_BUG(cross_space_outcomes_lost_on_restart)) max_cold_key_ = KeyOf(bounds_.newest_ms + 1, {});
  tables_.Scan(store::Table::kDedup, [this](std::string_view key, std::string_view stored) {
    if (key == kBoundsKey) return;
    bytes_ += key.size() + stored.size();
    ++cold_counts_[IdTimeMsOf(key) / kCountBucketMs];
  });
}

std::string Outcomes::KeyOf(std::uint64_t id_time_ms, std::string_view id) {
  Writer key(1 + sizeof id_time_ms + id.size());
  key.Put8('o');
  key.PutOrdered64(id_time_ms);
  key.PutRaw(id);
  return std::move(key).Take();
}

std::optional<std::string_view> Outcomes::IdOfKey(std::string_view key) {
  constexpr std::size_t kPrefixBytes = 1 + sizeof(std::uint64_t);
  return key.size() < kPrefixBytes ? std::nullopt : std::optional(key.substr(kPrefixBytes));
}

Outcomes::RowKey Outcomes::RowKeyOf(const AttemptSpec& spec) {
  return {spec.id_time_ms, KeyOf(spec.id_time_ms, spec.id)};
}

// Reads one row, or as many rows as one Forget can delete plus one more.
Status Outcomes::Scan(const store::EngineView& view, const Span& span, Rows* rows) {
  if (span.one_row) {  // Unlike a scan, a lookup cannot skip a damaged file.
    const Result<std::optional<Bytes>> row = view.Get(store::Table::kDedup, span.begin);
    if (row.ok() && row->has_value()) rows->emplace(span.begin, **row);
    return row.status();
  }
  std::uint64_t cost = 0;
  return view.Scan(store::Table::kDedup, span.begin, {}, [&](std::string_view key, std::string_view row) {
    rows->emplace(key, Bytes::Copy(row));
    return std::exchange(cost, cost + kRowOverheadBytes + row.size()) < kBatchBytesMax;
  });
}

Outcomes::Span Outcomes::OldestSpan() const {
  return {std::max(bounds_.last_forgotten_key + '\0', KeyOf(0, {}))};
}

bool Outcomes::IsCold(const RowKey& row_key) const {
  return row_key.key <= max_cold_key_ && row_key.key > bounds_.last_forgotten_key && !recent_.contains(row_key);
}

bool Outcomes::CanFind(const AttemptSpec& spec, const LoadCallback& on_loaded) {
  const RowKey row_key = RowKeyOf(spec);
  return spec.id_time_ms == 0 || !IsCold(row_key) || EnsureLoaded({row_key.key, true}, on_loaded);
}

bool Outcomes::CanForget(const LoadCallback& on_loaded) {
  if (!EnsureLoaded(OldestSpan(), on_loaded)) return false;
  if (IsComplete(prefetch_->rows)) return true;
  prefetch_.reset();
  on_loaded(buffer_.ReportDamage(Status::DataLoss("a scan has missed outcomes of transactions")));
  return false;
}

// Returns false if the scan returned fewer cold rows than cold_counts_ expects. If the scan was cut off, its last
// second cannot be checked. The next scan that passes that second checks it.
bool Outcomes::IsComplete(const Rows& oldest) const {
  std::uint64_t cost = 0;
  for (const auto& [key, row] : oldest) cost += kRowOverheadBytes + row.size();
  const std::uint64_t end = cost < kBatchBytesMax ? UINT64_MAX : IdTimeMsOf(oldest.rbegin()->first) / kCountBucketMs;
  std::uint64_t found = 0;
  for (const auto& [key, row] : oldest) {
    if (IdTimeMsOf(key) / kCountBucketMs < end && !recent_.contains(RowKey{IdTimeMsOf(key), key})) ++found;
  }
  std::uint64_t written = 0;
  for (auto at = cold_counts_.begin(); at != cold_counts_.end() && at->first < end; ++at) written += at->second;
  return found >= written;
}

bool Outcomes::EnsureLoaded(Span span, const LoadCallback& on_loaded) {
  if (IsLoaded()) return true;
  prefetch_ = std::make_shared<Prefetch>(Prefetch{buffer_.applied()});
  buffer_.engine().Read(
      nullptr,
      [span = std::move(span), prefetch = prefetch_](const store::EngineView& view) {
        return Scan(view, span, &prefetch->rows);
      },
      [prefetch = prefetch_, on_loaded](const Status& status) {
        prefetch->done = status.ok();
        on_loaded(status);
      });
  return false;
}

Outcomes::Rows Outcomes::ReadFromEngine(const Span& span) const {
  if (IsLoaded()) return prefetch_->rows;
  Rows rows;
  const Status status = Scan(*buffer_.engine().Pin(), span, &rows);
  CHECK(status.ok()) << "the outcomes of transactions cannot be read: " << status.message();
  return rows;
}

Result<std::optional<StoredOutcome>> Outcomes::Find(const AttemptSpec& spec) const {
  if (spec.id_time_ms == 0) return std::optional<StoredOutcome>();
  const RowKey row_key = RowKeyOf(spec);
  const std::string& key = row_key.key;
  if (key <= bounds_.last_forgotten_key) return errors::TransactionExpired(spec.id);
  Bytes row;
  if (const auto found = recent_.find(row_key); found != recent_.end()) row = found->second.row;
  if (IsCold(row_key)) row = ReadFromEngine({key, true})[key];
  if (row.empty()) return std::optional<StoredOutcome>();
  std::optional<StoredOutcome> stored = Decode<StoredOutcome>(row.view());
  if (!stored) return Status::DataLoss("quorate: the outcome of transaction " + spec.id + " is damaged");
  if (stored->digest != spec.digest) return errors::TransactionIdReused(spec.id);
  return stored;
}

void Outcomes::CheckKnown(const AttemptSpec& spec, std::function<void(bool)> done) const {
  RowKey row_key = RowKeyOf(spec);
  if (!IsCold(row_key)) return done(row_key.key <= bounds_.last_forgotten_key || recent_.contains(row_key));
  const auto absent = std::make_shared<bool>();
  const auto lookup = [key = std::move(row_key.key), absent](const store::EngineView& view) {
    const Result<std::optional<Bytes>> row = view.Get(store::Table::kDedup, key);
    *absent = row.ok() && !row->has_value();
    return row.status();
  };
  buffer_.engine().Read(nullptr, lookup, [absent, done = std::move(done)](const Status&) { done(!*absent); });
}

void Outcomes::Add(const AttemptSpec& spec, const StoredOutcome& outcome) {
  RowKey row_key = RowKeyOf(spec);
  if (spec.id_time_ms == 0 || row_key.key <= bounds_.last_forgotten_key) return;
  if (evicted_at_ != buffer_.flushed()) Evict(kBatchBytesMax);
  Bytes row(Encode(outcome));
  bytes_ += row_key.key.size() + row.size();
  tables_.Insert(store::Table::kDedup, row_key.key, row);
  recent_.emplace_hint(recent_.end(), std::move(row_key), CachedRow{std::move(row), buffer_.applied().Next()});
  if (spec.id_time_ms > bounds_.newest_ms)
    SetBounds({bounds_.last_forgotten_key, bounds_.oldest_ms, spec.id_time_ms + kNewestStepMs});
  if (bounds_.oldest_ms == 0 || spec.id_time_ms < bounds_.oldest_ms)
    SetBounds({bounds_.last_forgotten_key, spec.id_time_ms, bounds_.newest_ms});
}

// Does nothing while a prefetch for the next entry exists. The prefetch may predate the last flush, and is then
// complete only together with the rows in memory.
void Outcomes::EvictFlushed() const {
  if (fully_evicted_at_ == buffer_.flushed() || (prefetch_ && prefetch_->applied_index == buffer_.applied())) return;
  fully_evicted_at_ = buffer_.flushed();
  Evict(0);
}

void Outcomes::Evict(std::uint64_t keep_bytes) const {
  evicted_at_ = buffer_.flushed();
  std::uint64_t cost = 0;
  for (auto it = recent_.end(); it != recent_.begin();) {
    if ((--it)->second.index > evicted_at_) continue;
    cost += kRowOverheadBytes + it->second.row.size();
    if (cost <= keep_bytes) continue;
    if (it->first.key > max_cold_key_) max_cold_key_ = it->first.key;
    ++cold_counts_[it->first.id_time_ms / kCountBucketMs];
    it = recent_.erase(it);
  }
}

// Replicas differ in which rows they have flushed. Merging the engine's rows with those in memory gives the same oldest
// rows on every replica.
void Outcomes::Forget(std::uint64_t before_ms) {
  if (bounds_.oldest_ms == 0) return;
  Rows rows = ReadFromEngine(OldestSpan());
  prefetch_.reset();
  auto recent = recent_.begin();
  for (std::size_t count = 0; recent != recent_.end() && count <= kBatchBytesMax / kRowOverheadBytes;
       ++count, ++recent) {
    rows.emplace(recent->first.key, recent->second.row);
  }
  OutcomeBounds bounds{bounds_.last_forgotten_key, 0, bounds_.newest_ms};
  std::uint64_t cost = 0;
  for (const auto& [key, row] : rows) {
    const std::uint64_t id_time_ms = IdTimeMsOf(key);
    if (id_time_ms >= before_ms || cost >= kBatchBytesMax) {
      bounds.oldest_ms = id_time_ms;
      break;
    }
    cost += kRowOverheadBytes + row.size();
    tables_.Erase(store::Table::kDedup, key, row.view());
    bytes_ -= key.size() + row.size();
    if (recent_.erase(RowKey{id_time_ms, key}) == 0 && --cold_counts_[id_time_ms / kCountBucketMs] == 0) {
      cold_counts_.erase(id_time_ms / kCountBucketMs);
    }
    bounds.last_forgotten_key = key;
  }
  SetBounds(std::move(bounds));
}

void Outcomes::SetBounds(OutcomeBounds bounds) {
  if (bounds_.newest_ms == 0) {
    tables_.Insert(store::Table::kDedup, std::string(kBoundsKey), Bytes(Encode(bounds)));
  } else {
    tables_.Replace(store::Table::kDedup, std::string(kBoundsKey), Encode(bounds_), Bytes(Encode(bounds)));
  }
  bounds_ = std::move(bounds);
}

}  // namespace quorate::coord::cross_space
