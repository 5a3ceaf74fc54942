#include "coord/txn/intents.h"

#include <utility>

#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::cross_space {
namespace {

constexpr std::size_t kPreparedMax = 4'096;
constexpr std::uint64_t kIntentBytesMax = 64 << 20;

std::string IntentKey(const AttemptId& attempt) {
  Writer key(1 + sizeof attempt);
  key.Put8('i');
  for (const std::uint64_t part : {attempt.node.value, attempt.incarnation.value, attempt.number})
    key.PutOrdered64(part);
  return std::move(key).Take();
}

std::string WatermarkKey(NodeId node) {
  return "m" + OrderedNumber(node.value);
}

}  // namespace

bool Intents::Load(std::string_view key, std::string_view row) {
  if (key.starts_with('m')) {
    const std::optional<AttemptId> watermark = Decode<AttemptId>(row);
    return watermark && key == WatermarkKey(watermark->node) &&
           forgotten_watermarks_.emplace(watermark->node, *watermark).second;
  }
  std::optional<Intent> intent = Decode<Intent>(row);
  if (!intent || key != IntentKey(intent->spec.attempt)) return false;
  StoredIntent& stored = intents_[intent->spec.attempt];
  stored = {*std::move(intent), Bytes::Copy(row)};
  Index(stored);
  if (QUORATE_BUG(cross_space_locks_lost_on_restart)) lock_index_.Remove(stored.spec.attempt, stored.locks);
  return true;
}

void Intents::Put(Intent intent) {
  Bytes row(Encode(intent));
  const auto [it, inserted] = intents_.try_emplace(intent.spec.attempt);
  StoredIntent& stored = it->second;
  if (inserted) {
    tables_.Insert(store::Table::kIntent, IntentKey(it->first), row);
  } else {
    tables_.Replace(store::Table::kIntent, IntentKey(it->first), stored.row.view(), row);
    Unindex(stored);
  }
  stored = {std::move(intent), std::move(row)};
  Index(stored);
}

void Intents::Erase(AttemptId attempt) {
  const auto found = intents_.find(attempt);
  if (found == intents_.end()) return;
  tables_.Erase(store::Table::kIntent, IntentKey(attempt), found->second.row.view());
  Unindex(found->second);
  intents_.erase(found);
}

void Intents::Forget(AttemptId attempt) {
  Erase(attempt);
  const auto [watermark, inserted] = forgotten_watermarks_.try_emplace(attempt.node, attempt);
  if (inserted) return tables_.Insert(store::Table::kIntent, WatermarkKey(attempt.node), Bytes(Encode(attempt)));
  if (attempt <= watermark->second) return;
  tables_.Replace(store::Table::kIntent, WatermarkKey(attempt.node), Encode(watermark->second), Bytes(Encode(attempt)));
  watermark->second = attempt;
}

void Intents::Index(const StoredIntent& stored) {
  lock_index_.Add(stored.spec.attempt, stored.locks);
  if (stored.state.stage == Stage::kPrepared) ++prepared_count_;
  bytes_ += stored.row.size();
}

void Intents::Unindex(const StoredIntent& stored) {
  lock_index_.Remove(stored.spec.attempt, stored.locks);
  if (stored.state.stage == Stage::kPrepared) --prepared_count_;
  bytes_ -= stored.row.size();
}

const Intent* Intents::Find(const AttemptId& attempt) const {
  const auto found = intents_.find(attempt);
  return found == intents_.end() ? nullptr : &found->second;
}

const Intent* Intents::FindByTransactionId(const std::string& id) const {
  const std::vector<AttemptId> holders = lock_index_.FindConflicts({{IntentLock::Target::kTransactionId, true, id}});
  return holders.empty() ? nullptr : Find(holders.front());
}

ParticipantState Intents::StateOf(const AttemptId& attempt) const {
  if (const Intent* intent = Find(attempt)) return intent->state;
  const auto watermark = forgotten_watermarks_.find(attempt.node);
  return {watermark != forgotten_watermarks_.end() && attempt <= watermark->second ? Stage::kForgotten
                                                                                   : Stage::kUnknown};
}

bool Intents::full() const {
  return prepared_count_ >= kPreparedMax || bytes_ >= kIntentBytesMax;
}

}  // namespace quorate::coord::cross_space
