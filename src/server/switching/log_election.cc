#include "server/switching/log_election.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "base/codec.h"

namespace quorate::server::switching {
namespace {

template <class Predicate>
std::vector<SwitchState> StatesWhere(std::vector<SwitchState> states, Predicate predicate) {
  std::erase_if(states, [&](const SwitchState& state) { return !predicate(state); });
  return states;
}

template <class Predicate>
bool IsQuorumFor(const LogSummary& log, const std::vector<SwitchState>& states, Predicate counts) {
  std::set<ReplicaId> ids;
  for (const SwitchState& state : states) {
    if (counts(state)) ids.insert(state.log.owner);
  }
  return log.membership.IsQuorum(ids);
}

// The second phase of Paxos. `promisers` have promised the ballot of `self`, which is among them.
void Propose(const std::vector<SwitchState>& promisers, SwitchState* self) {
  const LogSummary* winner = WinningLog(promisers);
  if (winner == nullptr) return;
  const SwitchState& latest = *std::ranges::max_element(promisers, {}, &SwitchState::accepted_ballot);
  self->accepted = latest.accepted_ballot.number == 0 ? *winner : latest.accepted;
  self->accepted_ballot = self->promised;
}

void PutIds(const std::vector<ReplicaId>& ids, Writer* w) {
  w->PutVarint(ids.size());
  for (const ReplicaId id : ids) w->PutId(id);
}

std::vector<ReplicaId> GetIds(Reader* r) {
  std::vector<ReplicaId> ids(r->GetCount());
  for (ReplicaId& id : ids) id = r->GetId<ReplicaId>();
  return ids;
}

// Client URLs and removed members are left out, because only the log's owner needs them.
void PutLog(const LogSummary& log, Writer* w) {
  w->PutId(log.owner);
  w->PutVarint(log.end.term);
  w->PutVarint(log.end.index);
  w->PutVarint(log.membership.members.size());
  for (const coord::MemberInfo& member : log.membership.members) {
    w->PutId(member.id);
    w->PutBytes(member.name);
    w->PutBool(member.learner);
    w->PutVarint(member.peer_urls.size());
    for (const std::string& url : member.peer_urls) w->PutBytes(url);
  }
  PutIds(log.membership.previous_voters, w);
}

LogSummary GetLog(Reader* r) {
  LogSummary log;
  log.owner = r->GetId<ReplicaId>();
  log.end.term = r->GetVarint();
  log.end.index = r->GetVarint();
  log.membership.members.resize(r->GetCount(4));
  for (coord::MemberInfo& member : log.membership.members) {
    member.id = r->GetId<ReplicaId>();
    member.name = r->GetBytes();
    member.learner = r->GetBool();
    member.peer_urls.resize(r->GetCount());
    for (std::string& url : member.peer_urls) url = r->GetBytes();
  }
  log.membership.previous_voters = GetIds(r);
  return log;
}

}  // namespace

bool LogSummary::IsCandidate() const {
  const coord::MemberInfo* member = membership.Find(owner);
  return member != nullptr && !member->learner;
}

// A log's members matter only for the quorum of that log, and all versions skip the log of a learner.
void LogSummary::Withdraw() {
  for (coord::MemberInfo& member : membership.members) {
    if (member.id == owner) member.learner = true;
  }
}

const LogSummary* WinningLog(const std::vector<SwitchState>& states) {
  const LogSummary* winner = nullptr;
  for (const SwitchState& candidate : states) {
    const LogSummary& log = candidate.log;
    if (!log.IsCandidate()) continue;
    if (!IsQuorumFor(log, states, [&](const SwitchState& voter) { return voter.log.end <= log.end; })) continue;
    if (winner == nullptr || std::tie(winner->end, winner->owner) < std::tie(log.end, log.owner)) winner = &log;
  }
  return winner;
}

SwitchState NextState(SwitchState self, const std::vector<SwitchState>& others) {
  std::vector<SwitchState> all = others;
  all.push_back(self);
  if (self.phase == Phase::kWaiting) {
    if (WinningLog(all) != nullptr) self.phase = Phase::kCommitted;
    return self;
  }
  const std::vector<SwitchState> committed =
      StatesWhere(std::move(all), [](const SwitchState& state) { return state.phase == Phase::kCommitted; });
  for (const SwitchState& state : committed) self.promised = std::max(self.promised, state.promised);
  const ReplicaId id = self.log.owner;
  const auto is_proposer = [&](const SwitchState& state) { return state.log.owner == self.promised.owner; };
  if (std::ranges::none_of(committed, is_proposer)) {
    // Any member could start a ballot. Leaving it to one of them avoids duels.
    const LogSummary* winner = WinningLog(committed);
    if (winner != nullptr && winner->owner == id) self.promised = {self.promised.number + 1, id};
  }
  if (self.accepted_ballot == self.promised) return self;
  for (const SwitchState& state : committed) {
    if (state.accepted_ballot != self.promised) continue;
    self.accepted_ballot = state.accepted_ballot;
    self.accepted = state.accepted;
    return self;
  }
  const auto has_promised = [&](const SwitchState& state) {
    return state.promised == self.promised || state.log.owner == id;
  };
  if (self.promised.owner == id) Propose(StatesWhere(committed, has_promised), &self);
  return self;
}

const LogSummary* ChosenLog(const std::vector<SwitchState>& states) {
  for (const SwitchState& state : states) {
    const auto agrees = [&](const SwitchState& other) { return other.accepted_ballot == state.accepted_ballot; };
    if (state.accepted_ballot.number != 0 && IsQuorumFor(state.accepted, states, agrees)) return &state.accepted;
  }
  return nullptr;
}

std::string EncodeSwitchState(const SwitchState& state) {
  Writer w;
  w.Put64(state.cluster.value);
  w.Put8(static_cast<std::uint8_t>(state.phase));
  PutLog(state.log, &w);
  for (const Ballot& ballot : {state.promised, state.accepted_ballot}) {
    w.PutVarint(ballot.number);
    w.PutId(ballot.owner);
  }
  PutLog(state.accepted, &w);
  return std::move(w).Take();
}

std::optional<SwitchState> DecodeSwitchState(std::string_view input) {
  Reader r(input);
  SwitchState state;
  state.cluster = ClusterId(r.Get64());
  state.phase = static_cast<Phase>(r.Get8());
  state.log = GetLog(&r);
  for (Ballot* ballot : {&state.promised, &state.accepted_ballot}) {
    ballot->number = r.GetVarint();
    ballot->owner = r.GetId<ReplicaId>();
  }
  state.accepted = GetLog(&r);
  return r.Done() && state.phase <= Phase::kConverted ? std::optional(std::move(state)) : std::nullopt;
}

}  // namespace quorate::server::switching
