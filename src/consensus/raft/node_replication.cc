// Log replication and commitment: paper 5.3 and 5.4.2, pipelined (thesis 10.2.1).
#include <algorithm>
#include <span>
#include <utility>

#include "base/bug.h"
#include "base/probe.h"
#include "consensus/impossible.h"
#include "consensus/raft/node.h"

namespace quorate::consensus::raft {
namespace {
constexpr std::uint64_t kLoadMessages = 4;  // a cold load fetches as much as this many messages carry
constexpr std::uint64_t kGatherFrom = 16;   // entries that are not committed; fewer go out at once
}  // namespace

// ---- As follower

void Node::Handle(ReplicaId from, const AppendRequest& request) {
  HearLeader(from);
  // What our snapshot covers is committed, so any leader has it.
  const bool matches = request.prev_index < log_.snapshot_last() ||
                       log_.Matches(request.prev_index, request.prev_term) ||
                       (QUORATE_BUG(raft_append_skips_prev_term_check) && request.prev_index <= log_.last());
  if (!matches) {
    const LogIndex hint = log_.LastNotAbove(request.prev_index, request.prev_term);
    Send(from, AppendReject{request.prev_index, hint, log_.GenerationAt(hint).value_or(Term())});
    return;
  }
  if (!TakeEntries(request)) {
    CountImpossible("entries that no leader has", &counters_.malformed_messages);
    // Or it is this member that was given a snapshot of what was never decided. Said often enough, the leader parts
    // with it; without a word it would send the same again with every heartbeat.
    const LogIndex hint = std::min(request.prev_index, hard_.commit);
    return Send(from, AppendReject{request.prev_index, hint, log_.GenerationAt(hint).value_or(Term())});
  }
  const LogIndex end = std::max(LogIndex(request.prev_index.value + request.entries.size()), log_.snapshot_last());
  Follower& follower = std::get<Follower>(role_);
  follower.verified = std::max(follower.verified, end);
  // Only what this message has verified: the rest of the log may be of another branch (figure 2, step 5).
  const LogIndex limit = QUORATE_BUG(raft_follower_commits_unverified_suffix) ? log_.last() : end;
  CommitUpto(std::min(request.commit, limit));
  const PersistSeq after = QUORATE_BUG(raft_ack_before_durable) ? PersistSeq() : writes_.Barrier();
  Send(from, AppendReply{QUORATE_BUG(raft_acknowledges_unverified_suffix) ? log_.last() : end}, after);
}

// Figure 2, steps 3 and 4: entries that are there already stay, for a late or repeated message must not take away what
// was appended after it; the first that differs goes, with all that follow.
bool Node::TakeEntries(const AppendRequest& request) {
  const auto last_kept_by_bug = std::max(request.prev_index, hard_.commit);
  if (QUORATE_BUG(raft_append_always_truncates) && log_.last() > last_kept_by_bug) {
    CutAfter(last_kept_by_bug);
  }
  const auto first = std::find_if(request.entries.begin(), request.entries.end(), [this](const Entry& entry) {
    return entry.index > log_.snapshot_last() && !log_.Matches(entry.index, TermOf(entry));
  });
  const std::span<const Entry> fresh(first, request.entries.end());
  if (fresh.empty()) return true;
  if (!MayAppend(fresh)) return false;
  if (fresh.front().index <= log_.last()) CutAfter(fresh.front().index.Prev());
  for (const Entry& entry : fresh) Append(entry);
  return true;
}

// A leader has all that is committed (paper 5.4, Leader Completeness), terms never fall along its log, and its changes
// of members follow from each other. Who sends anything else is not obeyed.
bool Node::MayAppend(std::span<const Entry> entries) const {
  const LogIndex kept = entries.front().index.Prev();
  return kept >= hard_.commit && log_.GenerationAt(kept) <= TermOf(entries.front()) &&
         ChangesFollow(configurations_.At(kept), entries);
}

void Node::Append(Entry entry) {
  if (entry.kind == EntryKind::kMembership) {
    configurations_.Append(entry.index, DecodeChange(entry.payload).value());
  }
  writes_.Put(entry);
  log_.Append(std::move(entry));
}

void Node::CutAfter(LogIndex last_kept) {
  QUORATE_PROBE(raft_cuts_a_conflicting_tail);
  log_.TruncateAfter(last_kept);
  writes_.TruncateAfter(last_kept);
  if (!QUORATE_BUG(raft_truncation_keeps_members)) configurations_.TruncateAfter(last_kept);
}

void Node::Handle(ReplicaId from, const Heartbeat& heartbeat) {
  HearLeader(from);
  CommitUpto(std::min(heartbeat.commit, log_.last()));
  const LogIndex verified = std::get<Follower>(role_).verified;
  // Repeating an acknowledgement is a promise; it is left out while anything is on its way to disk.
  const bool quiet = !writes_.Barrier();
  const LogIndex match = quiet ? std::min(verified, writes_.durable()) : LogIndex();
  Send(from, HeartbeatReply{heartbeat.round, heartbeat.sent_upto, verified, match});
}

void Node::Handle(ReplicaId from, const CommitNotice& notice) {
  HearLeader(from);
  CommitUpto(std::min(notice.commit, log_.last()));
}

// ---- As leader

void Node::AppendOwn(EntryKind kind, Origin origin, Bytes payload) {
  Leader& leader = std::get<Leader>(role_);
  Entry entry{log_.last().Next(), Ballot{hard_.term.value, ReplicaId()}, kind, origin, std::move(payload)};
  leader.uncommitted_bytes += entry.payload.size();
  Append(std::move(entry));
}

void Node::Handle(ReplicaId from, const AppendReply& reply) {
  if (auto* leader = std::get_if<Leader>(&role_)) Acknowledge(*leader, from, reply.match);
}

void Node::Acknowledge(Leader& leader, ReplicaId from, LogIndex match) {
  const auto found = leader.peers.find(from);
  if (found == leader.peers.end() || match > log_.last()) return;
  found->second.MarkActive();
  if (!found->second.OnAcknowledged(match)) return;
  MaybeCommit();
  AdvanceTransfer(leader);
}

void Node::Handle(ReplicaId from, const AppendReject& reject) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  const auto found = leader->peers.find(from);
  if (found == leader->peers.end()) return;
  found->second.MarkActive();
  // The follower has nothing above hint_term up to hint_index, and the leader's entries of higher terms cannot match
  // there: each side skips whole terms, as paper 5.3 suggests.
  const LogIndex retry = log_.LastNotAbove(reject.hint_index, reject.hint_term);
  if (found->second.OnRejected(reject.prev_index, retry)) out_.forgetful.push_back(from);
}

void Node::Handle(ReplicaId from, const HeartbeatReply& reply) {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  if (reply.sent_upto > log_.last()) {
    return CountImpossible("an echo of what was never sent", &counters_.malformed_messages);
  }
  Acknowledge(*leader, from, reply.match);
  const auto found = leader->peers.find(from);
  if (found == leader->peers.end()) return;
  found->second.OnHeartbeatAnswered(reply.sent_upto, reply.verified);
  if (reply.round <= leader->reads.last_round()) found->second.OnConfirmed(reply.round);
  ConfirmReads(*leader);
}

// The commit rule of paper 5.4.2: an entry of an earlier term is never committed by counting (figure 8); once one of
// this term is, all before it are by the Log Matching property.
void Node::MaybeCommit() {
  auto* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  const LogIndex agreed = AgreedMatch(*leader);
  if (agreed <= hard_.commit) return;
  if (log_.GenerationAt(agreed) != hard_.term && !QUORATE_BUG(raft_commits_old_term_by_counting)) return;
  for (LogIndex index = hard_.commit.Next(); index <= agreed; index = index.Next()) {
    leader->uncommitted_bytes -= log_.At(index).payload.size();
  }
  CommitUpto(agreed);
  Settle(*leader);
}

void Node::CommitUpto(LogIndex commit) {
  hard_.commit = std::max(hard_.commit, commit);
}

void Node::SendHeartbeats(Leader& leader) {
  leader.heartbeat_elapsed = 0;
  for (const auto& [id, peer] : leader.peers) {
    const LogIndex commit =
        QUORATE_BUG(raft_heartbeat_commit_unbounded) ? hard_.commit : std::min(hard_.commit, peer.match());
    Send(id, Heartbeat{commit, leader.reads.last_round(), peer.sent_upto()});
  }
}

// Under load an append that reaches a follower while its disk is at the one before only waits there, and costs both
// ends a message. So what comes meanwhile gathers, until the one before is acknowledged or, should the follower be far
// away, the first that waits is durable here.
bool Node::Gathers(const Leader& leader, const Progress& peer) const {
  const std::uint64_t uncommitted = log_.last().value - hard_.commit.value;
  return peer.inflight_messages() > 0 && peer.next() > writes_.durable() && uncommitted >= kGatherFrom &&
         leader.uncommitted_bytes < options_.message_bytes_max;
}

bool Node::CanSendAppend(const Leader& leader, ReplicaId to, const Progress& peer) const {
  // A learner gets no entries until a quorum has one of this term. Otherwise, if this leader died, the learner could
  // have the newest log. It cannot campaign, and would refuse its vote to a candidate whose log promotes it.
  if (!OwnTermCommitted(leader) && !IsVoter(members(), to)) return false;
  if (peer.next() <= log_.snapshot_last() || !peer.WantsAppend(log_.last(), Limits())) return false;
  if (Gathers(leader, peer) || std::ranges::count(congested_, to) != 0) return false;
  return peer.probing() || !log_.IsCold(peer.next()) || !log_.loading();
}

bool Node::OwesCommitNotice(const Progress& peer) const {
  return peer.replicating() && std::min(hard_.commit, peer.match()) > peer.commit_told();
}

// A commit notice has no consistency check, so it must wait for the follower's acknowledgement. That costs a distant
// follower a round trip. In a busy group, the next append carries the commit index. In a quiet one, an empty append
// does.
bool Node::OwesEarlyCommit(const Progress& peer) const {
  const bool is_quiet = hard_.commit == log_.last() && peer.next() > log_.last();
  return is_quiet && peer.replicating() && std::max(peer.match(), peer.commit_told()) < hard_.commit;
}

void Node::FlushAppends(Leader& leader, Ready* ready) {
  bool loaded_in_use = false;
  std::vector<EncodedAppend> encoded;
  for (auto& [id, peer] : leader.peers) {
    if (peer.WantsSnapshot(log_.snapshot_last())) AskForSnapshot(id, peer, log_.snapshot_last());
    while (CanSendAppend(leader, id, peer)) {
      if (!peer.probing() && log_.IsCold(peer.next())) {
        ready->load_log = log_.StartLoad(peer.next(), kLoadMessages * options_.message_bytes_max);
        break;
      }
      SendAppend(id, peer, &encoded);
    }
    if (OwesEarlyCommit(peer)) {
      Send(id, AppendRequest{log_.last(), log_.last_generation(), hard_.commit, {}});
      peer.OnCommitTold(hard_.commit);
    }
    if (OwesCommitNotice(peer)) {
      const LogIndex commit = std::min(hard_.commit, peer.match());
      Send(id, CommitNotice{commit});
      peer.OnCommitTold(commit);
    }
    loaded_in_use = loaded_in_use || (!peer.in_snapshot() && peer.next() < log_.first_cached());
  }
  if (!loaded_in_use) log_.DropLoaded();
}

// The whole commit index may travel here: the follower takes it only as far as this message verifies.
Node::EncodedAppend Node::EncodeAppend(LogIndex first) const {
  AppendRequest request;
  request.prev_index = first.Prev();
  request.prev_term = log_.GenerationAt(request.prev_index).value();
  request.commit = hard_.commit;
  request.entries = log_.From(first, options_.message_bytes_max);
  std::uint64_t bytes = 0;
  for (const Entry& entry : request.entries) bytes += entry.payload.size();
  const LogIndex last(request.prev_index.value + request.entries.size());
  return {first, last, bytes, EncodeMessage({hard_.term, std::move(request)})};
}

// Followers that are equally far get the same message, so `encoded` keeps those of this round.
void Node::SendAppend(ReplicaId to, Progress& peer, std::vector<EncodedAppend>* encoded) {
  auto append = std::ranges::find(*encoded, peer.next(), &EncodedAppend::first);
  if (append == encoded->end()) append = encoded->insert(append, EncodeAppend(peer.next()));
  out_.outbound.push_back({to, append->message, PersistSeq()});
  peer.OnAppendSent(append->last, append->payload_bytes, hard_.commit);
}

}  // namespace quorate::consensus::raft
