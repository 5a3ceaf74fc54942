#include "coord/txn/outcomes.h"

#include <algorithm>
#include <utility>

#include "coord/rows.h"
#include "coord/txn/texts.h"

namespace quorate::coord::across {
namespace {

constexpr std::string_view kBoundsKey = "b";
constexpr std::uint64_t kNewestStepMs = 1'000;   // so that the bounds are seldom written
constexpr std::uint64_t kRowWeight = 256;        // besides its bytes
constexpr std::uint64_t kWeightMax = 512 << 10;  // of what one command forgets, and of the flushed rows in memory

std::string OutcomeKey(std::uint64_t made_ms, std::string_view id) {
  Writer key(1 + sizeof made_ms + id.size());
  key.Put8('o');
  key.PutOrdered64(made_ms);
  key.PutRaw(id);
  return std::move(key).Take();
}

}  // namespace

Outcomes::Outcomes(Tables& tables, store::WriteBuffer& buffer) : tables_(tables), buffer_(buffer) {
  const std::optional<Bytes> row = tables_.Get(store::Table::kDedup, kBoundsKey);
  if (!row) return;
  bounds_ = Decode<OutcomeBounds>(row->view()).value_or(OutcomeBounds());
  if (bounds_.newest_ms == 0) tables_.Damaged("the table of outcomes");
  if (!QUORATE_BUG(across_outcomes_lost_at_a_start)) cold_ = OutcomeKey(bounds_.newest_ms + 1, {});
}

// As much as Forget may take, and one row more.
Status Outcomes::Scan(const store::EngineView& view, const Span& span, Rows* rows) {
  std::uint64_t weight = 0;
  return view.Scan(store::Table::kDedup, span.begin, span.end, [&](std::string_view key, std::string_view row) {
    rows->emplace(key, Bytes::Copy(row));
    return std::exchange(weight, weight + kRowWeight + row.size()) < kWeightMax;
  });
}

Outcomes::Span Outcomes::Oldest() const {
  return {std::max(bounds_.forgotten + '\0', OutcomeKey(0, {})), {}};
}

bool Outcomes::IsCold(const std::string& key) const {
  return key <= cold_ && key > bounds_.forgotten && !recent_.contains(key);
}

bool Outcomes::CanFind(const Terms& terms, const Loaded& loaded) {
  const std::string key = OutcomeKey(terms.made_ms, terms.id);
  return terms.made_ms == 0 || !IsCold(key) || Has({key, key + '\0'}, loaded);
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

Result<std::optional<KeptOutcome>> Outcomes::Find(const Terms& terms) const {
  if (terms.made_ms == 0) return std::optional<KeptOutcome>();
  const std::string key = OutcomeKey(terms.made_ms, terms.id);
  if (key <= bounds_.forgotten) return errors::TransactionExpired(terms.id);
  Bytes row;
  if (const auto found = recent_.find(key); found != recent_.end()) row = found->second.row;
  if (IsCold(key)) row = InEngine({key, key + '\0'})[key];
  if (row.empty()) return std::optional<KeptOutcome>();
  std::optional<KeptOutcome> kept = Decode<KeptOutcome>(row.view());
  if (!kept) return Status::DataLoss("quorate: the outcome of transaction " + terms.id + " is damaged");
  if (kept->digest != terms.digest) return errors::IdUsedOtherwise(terms.id);
  return kept;
}

void Outcomes::Add(const Terms& terms, const KeptOutcome& outcome) {
  std::string key = OutcomeKey(terms.made_ms, terms.id);
  if (terms.made_ms == 0 || key <= bounds_.forgotten) return;
  Evict();
  Bytes row(Encode(outcome));
  recent_.emplace_hint(recent_.end(), key, Recent{row, buffer_.applied().Next()});
  tables_.Insert(store::Table::kDedup, std::move(key), std::move(row));
  if (terms.made_ms > bounds_.newest_ms) Set({bounds_.forgotten, bounds_.oldest_ms, terms.made_ms + kNewestStepMs});
  if (bounds_.oldest_ms == 0 || terms.made_ms < bounds_.oldest_ms)
    Set({bounds_.forgotten, terms.made_ms, bounds_.newest_ms});
}

void Outcomes::Evict() {
  if (evicted_at_ == buffer_.flushed()) return;
  evicted_at_ = buffer_.flushed();
  std::uint64_t weight = 0;
  for (auto it = recent_.end(); it != recent_.begin();) {
    if ((--it)->second.index > evicted_at_) continue;
    weight += kRowWeight + it->second.row.size();
    if (weight <= kWeightMax) continue;
    if (it->first > cold_) cold_ = it->first;
    it = recent_.erase(it);
  }
}

// Members differ in what they have flushed, and not in the first rows of engine and memory together.
void Outcomes::Forget(std::uint64_t before_ms) {
  if (bounds_.oldest_ms == 0) return;
  Rows rows = InEngine(Oldest());
  read_.reset();
  auto recent = recent_.begin();
  for (std::size_t taken = 0; recent != recent_.end() && taken <= kWeightMax / kRowWeight; ++taken, ++recent) {
    rows.emplace(recent->first, recent->second.row);
  }
  OutcomeBounds bounds{bounds_.forgotten, 0, bounds_.newest_ms};
  std::uint64_t weight = 0;
  for (const auto& [key, row] : rows) {
    const std::uint64_t made_ms = Reader(std::string_view(key).substr(1)).GetOrdered64();
    if (made_ms >= before_ms || weight >= kWeightMax) {
      bounds.oldest_ms = made_ms;
      break;
    }
    weight += kRowWeight + row.size();
    tables_.Erase(store::Table::kDedup, key, row.view());
    recent_.erase(key);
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
