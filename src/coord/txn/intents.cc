#include "coord/txn/intents.h"

#include <utility>

#include "coord/rows.h"
#include "coord/tables.h"

namespace quorate::coord::across {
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

std::string MarkKey(ReplicaId node) {
  return "m" + OrderedNumber(node.value);
}

}  // namespace

bool Intents::Load(std::string_view key, std::string_view row) {
  if (key.starts_with('m')) {
    const std::optional<AttemptId> mark = Decode<AttemptId>(row);
    return mark && key == MarkKey(mark->node) && marks_.emplace(mark->node, *mark).second;
  }
  std::optional<Intent> intent = Decode<Intent>(row);
  if (!intent || key != IntentKey(intent->spec.attempt)) return false;
  StoredIntent& stored = all_[intent->spec.attempt];
  stored = {*std::move(intent), Bytes::Copy(row)};
  Index(stored);
  if (QUORATE_BUG(across_holds_lost_at_a_start)) lock_index_.Remove(stored.spec.attempt, stored.locks);
  return true;
}

void Intents::Put(Intent intent) {
  Bytes row(Encode(intent));
  const auto [place, fresh] = all_.try_emplace(intent.spec.attempt);
  StoredIntent& stored = place->second;
  if (fresh) {
    tables_.Insert(store::Table::kIntent, IntentKey(place->first), row);
  } else {
    tables_.Replace(store::Table::kIntent, IntentKey(place->first), stored.row.view(), row);
    Unindex(stored);
  }
  stored = {std::move(intent), std::move(row)};
  Index(stored);
}

void Intents::Erase(AttemptId attempt) {
  const auto found = all_.find(attempt);
  if (found == all_.end()) return;
  tables_.Erase(store::Table::kIntent, IntentKey(attempt), found->second.row.view());
  Unindex(found->second);
  all_.erase(found);
}

void Intents::Forget(AttemptId attempt) {
  Erase(attempt);
  const auto [mark, fresh] = marks_.try_emplace(attempt.node, attempt);
  if (fresh) return tables_.Insert(store::Table::kIntent, MarkKey(attempt.node), Bytes(Encode(attempt)));
  if (attempt <= mark->second) return;
  tables_.Replace(store::Table::kIntent, MarkKey(attempt.node), Encode(mark->second), Bytes(Encode(attempt)));
  mark->second = attempt;
}

void Intents::Index(const StoredIntent& stored) {
  lock_index_.Add(stored.spec.attempt, stored.locks);
  if (stored.state.stage == Stage::kPrepared) ++prepared_;
  bytes_ += stored.row.size();
}

void Intents::Unindex(const StoredIntent& stored) {
  lock_index_.Remove(stored.spec.attempt, stored.locks);
  if (stored.state.stage == Stage::kPrepared) --prepared_;
  bytes_ -= stored.row.size();
}

const Intent* Intents::Find(const AttemptId& attempt) const {
  const auto found = all_.find(attempt);
  return found == all_.end() ? nullptr : &found->second;
}

const Intent* Intents::HolderOf(const std::string& id) const {
  const std::vector<AttemptId> holders = lock_index_.AtOddsWith({{IntentLock::Of::kId, true, id}});
  return holders.empty() ? nullptr : Find(holders.front());
}

ParticipantState Intents::StateOf(const AttemptId& attempt) const {
  if (const Intent* intent = Find(attempt)) return intent->state;
  const auto mark = marks_.find(attempt.node);
  return {mark != marks_.end() && attempt <= mark->second ? Stage::kForgotten : Stage::kUnheard};
}

bool Intents::full() const {
  return prepared_ >= kPreparedMax || bytes_ >= kIntentBytesMax;
}

}  // namespace quorate::coord::across
