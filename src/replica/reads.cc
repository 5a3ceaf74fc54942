#include "replica/reads.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quorate::replica {
namespace {

template <class T>
void MoveInto(std::vector<T>& to, std::vector<T>&& from) {
  to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
}

}  // namespace

void Reads::Add(std::uint64_t deadline_ns, std::function<void(Fate)> done) {
  waiting_.push_back({deadline_ns, std::move(done)});
}

std::optional<ReadId> Reads::BeginRound(std::uint64_t now_ns, LogIndex applied) {
  if (waiting_.empty() || rounds_.size() >= rounds_max_) return std::nullopt;
  last_id_ = last_id_.Next();
  rounds_.emplace_hint(rounds_.end(), last_id_, Round{now_ns, applied, std::exchange(waiting_, {})});
  return last_id_;
}

LogIndex Reads::AppliedAtStart(ReadId id) const {
  const auto round = rounds_.find(id);
  return round == rounds_.end() ? LogIndex() : round->second.applied;
}

void Reads::Ready(ReadId id, LogIndex index, std::uint64_t now_ns) {
  const auto it = rounds_.find(id);
  if (it == rounds_.end()) return;
  rounds_max_ = now_ns >= it->second.began_ns + kSlowRoundNs ? kSlowRoundsMax : kRoundsMax;
  if (now_ns >= it->second.began_ns + kRoundTimeoutNs) ++slow_rounds_;
  MoveInto(confirmed_[index], std::move(it->second.barriers));
  rounds_.erase(it);
}

void Reads::Failed(ReadId id) {
  const auto it = rounds_.find(id);
  if (it == rounds_.end()) return;
  MoveInto(waiting_, std::move(it->second.barriers));
  rounds_.erase(it);
}

void Reads::ServeUpTo(LogIndex applied) {
  while (!confirmed_.empty() && confirmed_.begin()->first <= applied) {
    const Barriers served = std::move(confirmed_.begin()->second);
    confirmed_.erase(confirmed_.begin());
    for (const Barrier& barrier : served) barrier.done(Fate::kApplied);
  }
}

void Reads::FailAll(Fate fate) {
  Barriers all = std::exchange(waiting_, {});
  for (auto& [id, round] : rounds_) MoveInto(all, std::move(round.barriers));
  for (auto& [index, barriers] : confirmed_) MoveInto(all, std::move(barriers));
  rounds_.clear();
  confirmed_.clear();
  failures_ += all.size();
  for (const Barrier& barrier : all) barrier.done(fate);
}

void Reads::TakeLate(Barriers& from, std::uint64_t now_ns, Barriers* late) {
  Barriers kept;
  for (Barrier& barrier : from) (barrier.deadline_ns <= now_ns ? *late : kept).push_back(std::move(barrier));
  from = std::move(kept);
}

std::size_t Reads::size() const {
  std::size_t size = waiting_.size();
  for (const auto& [id, round] : rounds_) size += round.barriers.size();
  for (const auto& [index, barriers] : confirmed_) size += barriers.size();
  return size;
}

void Reads::Expire(std::uint64_t now_ns, bool leader_known, std::uint64_t election_timeout_ns) {
  std::vector<ReadId> given_up;
  for (const auto& [id, round] : rounds_) {
    const std::uint64_t timeout_ns = std::max(kRoundTimeoutNs, id > last_id_before_link_ ? election_timeout_ns : 0);
    if (round.began_ns + timeout_ns <= now_ns) given_up.push_back(id);
  }
  slow_rounds_ += given_up.size();
  for (const ReadId id : given_up) Failed(id);
  Barriers late;
  TakeLate(waiting_, now_ns, &late);
  for (auto& [id, round] : rounds_) TakeLate(round.barriers, now_ns, &late);
  for (auto& [index, barriers] : confirmed_) TakeLate(barriers, now_ns, &late);
  failures_ += late.size();
  for (const Barrier& barrier : late) barrier.done(leader_known ? Fate::kTimedOut : Fate::kNoLeader);
}

}  // namespace quorate::replica
