#include "replica/proposals.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/probe.h"

namespace quorate::replica {

[[gnu::flatten]] bool Proposals::Admit(WaitingProposal& proposal) {
  proposal.bytes = proposal.command.size();
  if (bytes_ + proposal.bytes > bytes_max_) return false;
  bytes_ += proposal.bytes;
  proposal.turn = ++admitted_;
  waiting_.push_back(std::move(proposal));
  return true;
}

[[gnu::flatten]] std::optional<WaitingProposal> Proposals::NextWaiting() {
  if (waiting_.empty()) return std::nullopt;
  if (std::exchange(out_of_turn_, false)) std::ranges::sort(waiting_, {}, &WaitingProposal::turn);
  std::optional<WaitingProposal> next(std::move(waiting_.front()));
  waiting_.pop_front();
  return next;
}

[[gnu::flatten]] ProposalId Proposals::MarkSent(WaitingProposal proposal, ReplicaId leader) {
  last_id_ = last_id_.Next();
  sent_.emplace(last_id_.value, Sent{std::move(proposal), leader});
  return last_id_;
}

template <class Which>
std::vector<ProposalId> Proposals::SentThatAre(Which which) const {
  std::vector<ProposalId> ids;
  for (const auto& [id, sent] : sent_) {
    if (which(sent)) ids.push_back(ProposalId(id));
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

void Proposals::Answer(WaitingProposal& proposal, Fate fate) {
  bytes_ -= proposal.bytes;
  ++failures_;
  ProposeResult result;
  result.fate = fate;
  proposal.done(std::move(result));
}

std::function<void(ProposeResult)> Proposals::Executed(ProposalId id) {
  const auto it = sent_.find(id.value);
  if (it == sent_.end()) return nullptr;
  std::function<void(ProposeResult)> done = std::move(it->second.proposal.done);
  bytes_ -= it->second.proposal.bytes;
  sent_.erase(it);
  return done;
}

void Proposals::Refused(ProposalId id) {
  const auto it = sent_.find(id.value);
  if (it == sent_.end()) return;
  WaitingProposal& proposal = waiting_.emplace_back(std::move(it->second.proposal));
  if (!proposal.sent_command.empty()) proposal.command = std::exchange(proposal.sent_command, {}).ToString();
  out_of_turn_ = true;
  sent_.erase(it);
}

void Proposals::Fail(ProposalId id, Fate fate) {
  const auto it = sent_.find(id.value);
  if (it == sent_.end()) return;
  Sent sent = std::move(it->second);
  sent_.erase(it);
  Answer(sent.proposal, fate);
}

bool Proposals::IsChange(ProposalId id) const {
  const auto it = sent_.find(id.value);
  return it != sent_.end() && it->second.proposal.members != nullptr;
}

bool Proposals::IsSentToAnother(ProposalId id, ReplicaId than) const {
  const auto it = sent_.find(id.value);
  return it != sent_.end() && it->second.leader != than;
}

void Proposals::FailAllSent(Fate fate) {
  const std::vector<ProposalId> lost = SentThatAre([](const Sent&) { return true; });
  if (lost.size() > 1) QUORATE_PROBE(replica_many_proposals_become_unknown);
  for (const ProposalId id : lost) QUORATE_BUG(replica_retries_unknown) ? Refused(id) : Fail(id, fate);
}

void Proposals::FailSentTo(ReplicaId leader, Fate fate) {
  for (const ProposalId id : SentThatAre([&](const Sent& sent) { return sent.leader == leader; })) Fail(id, fate);
}

void Proposals::FailAllWaiting(Fate fate) {
  for (WaitingProposal& proposal : std::exchange(waiting_, {})) Answer(proposal, fate);
}

void Proposals::Expire(std::uint64_t now_ns) {
  const auto late = [&](const Sent& sent) { return sent.proposal.deadline_ns <= now_ns; };
  for (const ProposalId id : SentThatAre(late)) Fail(id, Fate::kTimedOut);
  if (sent_.empty()) sent_.clear();  // gives back the room that a burst took, which every walk would cross
  if (waiting_.empty()) return;
  std::deque<WaitingProposal> kept;
  std::vector<WaitingProposal> unsent;
  for (WaitingProposal& proposal : waiting_) {
    if (proposal.deadline_ns <= now_ns) {
      unsent.push_back(std::move(proposal));
    } else {
      kept.push_back(std::move(proposal));
    }
  }
  waiting_.swap(kept);
  for (WaitingProposal& proposal : unsent) Answer(proposal, Fate::kNoLeader);
}

bool HeldProposals::Add(ForwardedProposal proposal, std::uint64_t now_ns) {
  if (bytes_ + proposal.command.size() > bytes_max_) return false;
  bytes_ += proposal.command.size();
  held_.push_back({std::move(proposal), now_ns});
  return true;
}

std::optional<ForwardedProposal> HeldProposals::Next() {
  if (held_.empty()) return std::nullopt;
  std::optional<ForwardedProposal> next(std::move(held_.front().proposal));
  held_.pop_front();
  bytes_ -= next->command.size();
  return next;
}

void HeldProposals::Expire(std::uint64_t now_ns, std::uint64_t timeout_ns) {
  while (!held_.empty() && held_.front().since_ns + timeout_ns <= now_ns) Next();
}

}  // namespace quorate::replica
