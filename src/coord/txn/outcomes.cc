#include "coord/txn/outcomes.h"

#include <algorithm>
#include <utility>

#include "coord/rows.h"
#include "coord/txn/texts.h"

namespace quorate::coord::across {
namespace {

constexpr std::string_view kBoundsKey = "b";
constexpr std::uint64_t kNewestStepMs = 1'000;   // so that the bounds are seldom written
constexpr std::uint64_t kCountedMs = 1'000;      // The rows in the engine are counted per second of their ids.
constexpr std::uint64_t kRowWeight = 256;        // besides its bytes
constexpr std::uint64_t kWeightMax = 512 << 10;  // of what one command forgets, and of the flushed rows in memory

std::string OutcomeKey(std::uint64_t made_ms, std::string_view id) {
  Writer key(1 + sizeof made_ms + id.size());
  key.Put8('o');
  key.PutOrdered64(made_ms);
  key.PutRaw(id);
  return std::move(key).Take();
}

std::uint64_t MadeMsOf(std::string_view key) {
  return Reader(key.substr(1)).GetOrdered64();
}

}  // namespace

Outcomes::Outcomes(Tables& tables, store::WriteBuffer& buffer) : tables_(tables), buffer_(buffer) {
  const std::optional<Bytes> row = tables_.Get(store::Table::kDedup, kBoundsKey);
  if (!row) return;
  bounds_ = Decode<OutcomeBounds>(row->view()).value_or(OutcomeBounds());
  if (bounds_.newest_ms == 0) tables_.Damaged("the table of outcomes");
  if (!QUORATE_BUG(across_outcomes_lost_at_a_start)) cold_ = OutcomeKey(bounds_.newest_ms + 1, {});
  tables_.Scan(store::Table::kDedup, [this](std::string_view key, std::string_view stored) {
    if (key == kBoundsKey) return;
    bytes_ += key.size() + stored.size();
    ++cold_counts_[MadeMsOf(key) / kCountedMs];
  });
}

Outcomes::RowName Outcomes::NameOf(const AttemptSpec& spec) {
  return {spec.made_ms, OutcomeKey(spec.made_ms, spec.id)};
}

// As much as Forget may take, and one row more.
Status Outcomes::Scan(const store::EngineView& view, const Span& span, Rows* rows) {
  if (span.one_row) {  // Unlike a scan, a lookup cannot skip a damaged file.
    const Result<std::optional<Bytes>> row = view.Get(store::Table::kDedup, span.begin);
    if (row.ok() && row->has_value()) rows->emplace(span.begin, **row);
    return row.status();
  }
  std::uint64_t weight = 0;
  return view.Scan(store::Table::kDedup, span.begin, {}, [&](std::string_view key, std::string_view row) {
    rows->emplace(key, Bytes::Copy(row));
    return std::exchange(weight, weight + kRowWeight + row.size()) < kWeightMax;
  });
}

Outcomes::Span Outcomes::Oldest() const {
  return {std::max(bounds_.forgotten + '\0', OutcomeKey(0, {}))};
}

bool Outcomes::IsCold(const RowName& name) const {
  return name.key <= cold_ && name.key > bounds_.forgotten && !recent_.contains(name);
}

bool Outcomes::CanFind(const AttemptSpec& spec, const Loaded& loaded) {
  const RowName name = NameOf(spec);
  return spec.made_ms == 0 || !IsCold(name) || Has({name.key, true}, loaded);
}

bool Outcomes::CanForget(const Loaded& loaded) {
  if (!Has(Oldest(), loaded)) return false;
  if (IsComplete(read_->rows)) return true;
  read_.reset();
  loaded(buffer_.ReportDamage(Status::DataLoss("a scan has missed outcomes of transactions")));
  return false;
}

// If the scan was cut off, its last second cannot be checked. The next scan that passes that second checks it.
bool Outcomes::IsComplete(const Rows& oldest) const {
  std::uint64_t weight = 0;
  for (const auto& [key, row] : oldest) weight += kRowWeight + row.size();
  const std::uint64_t end = weight < kWeightMax ? UINT64_MAX : MadeMsOf(oldest.rbegin()->first) / kCountedMs;
  std::uint64_t found = 0;
  for (const auto& [key, row] : oldest) {
    if (MadeMsOf(key) / kCountedMs < end && !recent_.contains(RowName{MadeMsOf(key), key})) ++found;
  }
  std::uint64_t written = 0;
  for (auto at = cold_counts_.begin(); at != cold_counts_.end() && at->first < end; ++at) written += at->second;
  return found >= written;
}

bool Outcomes::Has(Span span, const Loaded& loaded) {
  if (WasRead()) return true;
  read_ = std::make_shared<Read>(Read{buffer_.applied()});
  buffer_.engine().Read(
      nullptr,
      [span = std::move(span), read = read_](const store::EngineView& view) { return Scan(view, span, &read->rows); },
      [read = read_, loaded](const Status& status) {
        read->done = status.ok();
        loaded(status);
      });
  return false;
}

Outcomes::Rows Outcomes::InEngine(const Span& span) const {
  if (WasRead()) return read_->rows;
  Rows rows;
  const Status status = Scan(*buffer_.engine().Pin(), span, &rows);
  CHECK(status.ok()) << "the outcomes of transactions cannot be read: " << status.message();
  return rows;
}

Result<std::optional<StoredOutcome>> Outcomes::Find(const AttemptSpec& spec) const {
  if (spec.made_ms == 0) return std::optional<StoredOutcome>();
  const RowName name = NameOf(spec);
  const std::string& key = name.key;
  if (key <= bounds_.forgotten) return errors::TransactionExpired(spec.id);
  Bytes row;
  if (const auto found = recent_.find(name); found != recent_.end()) row = found->second.row;
  if (IsCold(name)) row = InEngine({key, true})[key];
  if (row.empty()) return std::optional<StoredOutcome>();
  std::optional<StoredOutcome> stored = Decode<StoredOutcome>(row.view());
  if (!stored) return Status::DataLoss("quorate: the outcome of transaction " + spec.id + " is damaged");
  if (stored->digest != spec.digest) return errors::IdUsedOtherwise(spec.id);
  return stored;
}

void Outcomes::WhetherKnown(const AttemptSpec& spec, std::function<void(bool)> done) const {
  RowName name = NameOf(spec);
  if (!IsCold(name)) return done(name.key <= bounds_.forgotten || recent_.contains(name));
  const auto absent = std::make_shared<bool>();
  const auto lookup = [key = std::move(name.key), absent](const store::EngineView& view) {
    const Result<std::optional<Bytes>> row = view.Get(store::Table::kDedup, key);
    *absent = row.ok() && !row->has_value();
    return row.status();
  };
  buffer_.engine().Read(nullptr, lookup, [absent, done = std::move(done)](const Status&) { done(!*absent); });
}

void Outcomes::Add(const AttemptSpec& spec, const StoredOutcome& outcome) {
  RowName name = NameOf(spec);
  if (spec.made_ms == 0 || name.key <= bounds_.forgotten) return;
  if (evicted_at_ != buffer_.flushed()) Evict(kWeightMax);
  Bytes row(Encode(outcome));
  bytes_ += name.key.size() + row.size();
  tables_.Insert(store::Table::kDedup, name.key, row);
  recent_.emplace_hint(recent_.end(), std::move(name), Recent{std::move(row), buffer_.applied().Next()});
  if (spec.made_ms > bounds_.newest_ms) Set({bounds_.forgotten, bounds_.oldest_ms, spec.made_ms + kNewestStepMs});
  if (bounds_.oldest_ms == 0 || spec.made_ms < bounds_.oldest_ms)
    Set({bounds_.forgotten, spec.made_ms, bounds_.newest_ms});
}

// What was read for the next entry may be of before the last flush, and is whole only together with memory.
void Outcomes::Shed() const {
  if (shed_at_ == buffer_.flushed() || (read_ && read_->after == buffer_.applied())) return;
  shed_at_ = buffer_.flushed();
  Evict(0);
}

void Outcomes::Evict(std::uint64_t keep_bytes) const {
  evicted_at_ = buffer_.flushed();
  std::uint64_t weight = 0;
  for (auto it = recent_.end(); it != recent_.begin();) {
    if ((--it)->second.index > evicted_at_) continue;
    weight += kRowWeight + it->second.row.size();
    if (weight <= keep_bytes) continue;
    if (it->first.key > cold_) cold_ = it->first.key;
    ++cold_counts_[it->first.made_ms / kCountedMs];
    it = recent_.erase(it);
  }
}

// Members differ in what they have flushed, and not in the first rows of engine and memory together.
void Outcomes::Forget(std::uint64_t before_ms) {
  if (bounds_.oldest_ms == 0) return;
  Rows rows = InEngine(Oldest());
  read_.reset();
  auto recent = recent_.begin();
  for (std::size_t count = 0; recent != recent_.end() && count <= kWeightMax / kRowWeight; ++count, ++recent) {
    rows.emplace(recent->first.key, recent->second.row);
  }
  OutcomeBounds bounds{bounds_.forgotten, 0, bounds_.newest_ms};
  std::uint64_t weight = 0;
  for (const auto& [key, row] : rows) {
    const std::uint64_t made_ms = MadeMsOf(key);
    if (made_ms >= before_ms || weight >= kWeightMax) {
      bounds.oldest_ms = made_ms;
      break;
    }
    weight += kRowWeight + row.size();
    tables_.Erase(store::Table::kDedup, key, row.view());
    bytes_ -= key.size() + row.size();
    if (recent_.erase(RowName{made_ms, key}) == 0 && --cold_counts_[made_ms / kCountedMs] == 0) {
      cold_counts_.erase(made_ms / kCountedMs);
    }
    bounds.forgotten = key;
  }
  Set(std::move(bounds));
}

void Outcomes::Set(OutcomeBounds bounds) {
  if (bounds_.newest_ms == 0) {
    tables_.Insert(store::Table::kDedup, std::string(kBoundsKey), Bytes(Encode(bounds)));
  } else {
    tables_.Replace(store::Table::kDedup, std::string(kBoundsKey), Encode(bounds_), Bytes(Encode(bounds)));
  }
  bounds_ = std::move(bounds);
}

}  // namespace quorate::coord::across
