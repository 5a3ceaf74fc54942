// ReplicaUnderTest drives one Raft core by hand. The test plays the peers by delivering messages, and writes become
// durable only when it calls Persist.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core.h"
#include "consensus/raft/messages.h"

namespace quorate::consensus::raft {

inline constexpr std::uint64_t kElectionTicks = 10;
inline constexpr std::uint64_t kHeartbeatTicks = 2;

inline Entry MakeEntry(std::uint64_t index, std::uint64_t term) {
  return {LogIndex(index), {term, ReplicaId()}, EntryKind::kCommand, {}, Bytes(std::to_string(index))};
}
inline std::vector<Entry> MakeLog(const std::vector<std::uint64_t>& terms) {
  std::vector<Entry> log;
  log.reserve(terms.size());
  for (const std::uint64_t term : terms) log.push_back(MakeEntry(log.size() + 1, term));
  return log;
}

// The replica under test is always node 1.
class ReplicaUnderTest {
 public:
  explicit ReplicaUnderTest(std::uint64_t members, std::uint64_t term = 0, std::vector<std::uint64_t> log_terms = {},
                            ReplicaId vote = ReplicaId(), std::uint64_t seed = 1) {
    options_.self = ReplicaId(1);
    options_.election_ticks = kElectionTicks;
    options_.heartbeat_ticks = kHeartbeatTicks;
    options_.seed = seed;
    for (std::uint64_t id = 1; id <= members; ++id) options_.initial.voters.push_back(ReplicaId(id));
    Recovered recovered;
    if (term > 0) {
      recovered.hard_state = EncodeHardState({Term(term), vote, LogIndex(), Life(1), options_.initial});
      recovered.log = MakeLog(log_terms);
      log_ = recovered.log;
    }
    Boot(std::move(recovered));
  }
  ReplicaUnderTest(Options options, Recovered recovered)
      : options_(std::move(options)), log_(recovered.log), snapshot_(recovered.snapshot) {
    Boot(std::move(recovered));
  }

  void Step(Event event) {
    core_->Step(std::move(event));
    core_->CheckInvariants();
    while (core_->HasReady()) ProcessReady();
  }
  void Deliver(std::uint64_t from, std::uint64_t term, Body body) {
    Step(Receive{ReplicaId(from), LinkId(1), EncodeMessage({Term(term), std::move(body)})});
  }
  void Tick(std::uint64_t count) {
    for (; count > 0; --count) Step(consensus::Tick{});
  }
  void Persist() {
    if (written_ > persisted_) {
      persisted_ = written_;
      Step(Persisted{written_});
    }
  }
  void Propose(const std::string& text) { Step(consensus::Propose{{ReplicaId(1), Incarnation(1), {}}, Bytes(text)}); }
  // Makes all pending writes durable, then restarts the node from them.
  void Restart() {
    Persist();
    Boot({EncodeHardState(hard_state_), snapshot_, log_, snapshot_.last});
  }
  // Delivers a reply in which peer `from` acknowledges the entries up to `match`.
  void Acknowledge(std::uint64_t from, std::uint64_t match) { Deliver(from, term(), AppendReply{LogIndex(match)}); }
  void ProposeMembers(std::vector<ReplicaId> voters, std::vector<ReplicaId> learners = {}) {
    const Origin origin{ReplicaId(9), Incarnation(1), ProposalId(++changes_)};
    Step(ChangeMembers{origin, {std::move(voters), {}, std::move(learners)}});
  }
  // Reports the entries up to `index` as applied, and releases them from the log.
  void Release(std::uint64_t index) {
    Step(Applied{LogIndex(index)});
    Step(SnapshotTaken{core_->MetaAt(LogIndex(index))});
  }
  // Leaves log loads for the test to answer. By default, a load finds that the entries were released.
  void HoldLoads() { hold_loads_ = true; }
  Core& core() { return *core_; }

  // Makes node 1 the leader: every peer grants its pre-vote and its vote.
  void Elect() {
    while (role() != Role::kCandidate) Tick(1);
    for (const ReplicaId peer : Peers()) Deliver(peer.value, term() + 1, VoteReply{true, true});
    Persist();
    for (const ReplicaId peer : Peers()) Deliver(peer.value, term(), VoteReply{false, true});
    ASSERT_EQ(role(), Role::kLeader);
  }
  std::vector<ReplicaId> Peers() const {
    std::vector<ReplicaId> peers;
    std::copy_if(options_.initial.voters.begin(), options_.initial.voters.end(), std::back_inserter(peers),
                 [this](ReplicaId id) { return id != options_.self; });
    return peers;
  }

  // Returns the messages of one kind sent since the last ClearOutputs, to peer `to` or, if `to` is 0, to any peer.
  template <class Kind>
  std::vector<Kind> Sent(std::uint64_t to = 0) const {
    std::vector<Kind> found;
    for (const Outbound& out : outbound_) {
      if (to != 0 && out.to != ReplicaId(to)) continue;
      const Message message = DecodeMessage(out.payload).value();
      if (const auto* body = std::get_if<Kind>(&message.body)) found.push_back(*body);
    }
    return found;
  }
  // Returns the write that must be durable before the latest message may be sent.
  PersistSeq LastMessagePersistSeq() const { return outbound_.back().after; }
  Term LastMessageTerm() const { return DecodeMessage(outbound_.back().payload)->term; }
  void ClearOutputs() {
    outbound_.clear();
    decided_.clear();
    reads_.clear();
  }

  Role role() const { return leadership_.role; }
  std::uint64_t term() const { return leadership_.ballot.number; }
  const Leadership& leadership() const { return leadership_; }
  const HardState& hard_state() const { return hard_state_; }
  const std::vector<Entry>& log() const { return log_; }
  const std::vector<ReplicaId>& peers_with_lost_log() const { return peers_with_lost_log_; }
  std::vector<std::uint64_t> LogTerms() const {
    std::vector<std::uint64_t> terms;
    terms.reserve(log_.size());
    for (const Entry& entry : log_) terms.push_back(entry.ballot.number);
    return terms;
  }
  std::vector<std::uint64_t> Decided() const {
    std::vector<std::uint64_t> indices;
    indices.reserve(decided_.size());
    for (const Entry& entry : decided_) indices.push_back(entry.index.value);
    return indices;
  }
  const std::vector<std::pair<ReadId, LogIndex>>& reads() const { return reads_; }
  const std::vector<ReadId>& failed_reads() const { return failed_reads_; }
  const std::vector<LoadLog>& loads() const { return loads_; }
  const std::vector<Failed>& failed() const { return failed_; }
  const std::vector<Entry>& decided() const { return decided_; }
  const Membership& members() const { return members_; }
  const SnapshotMeta& snapshot() const { return snapshot_; }
  bool installed_with_hard_state() const { return installed_with_hard_state_; }
  const std::vector<std::uint64_t>& snapshot_targets() const { return snapshot_targets_; }
  PersistSeq written() const { return written_; }
  bool wrote_without_sync() const { return wrote_without_sync_; }

 private:
  void Boot(Recovered recovered) {
    Result<std::unique_ptr<Core>> created = MakeCore(Protocol::kRaft, options_, std::move(recovered));
    ASSERT_TRUE(created.ok()) << created.status().message();
    core_ = std::move(created).value();
    written_ = persisted_ = PersistSeq();
    leadership_ = Leadership();
    while (core_->HasReady()) ProcessReady();
    Persist();
  }
  void ProcessReady() {
    Ready ready = core_->TakeReady();
    if (ready.write) {
      written_ = ready.write->seq;
      wrote_without_sync_ = !ready.write->sync;
      if (ready.write->hard_state) hard_state_ = DecodeHardState(*ready.write->hard_state).value();
      for (const LogOp& op : ready.write->ops) {
        if (const auto* put = std::get_if<PutEntry>(&op)) {
          log_.push_back(put->entry);
        } else if (const auto* install = std::get_if<InstallSnapshot>(&op)) {
          snapshot_ = install->meta;
          installed_with_hard_state_ = ready.write->hard_state.has_value();
          log_.clear();
        } else {
          log_.resize(std::get<TruncateAfter>(op).last_kept.value - snapshot_.last.value);
        }
      }
    }
    if (ready.leadership) leadership_ = *ready.leadership;
    if (ready.membership) members_ = *ready.membership;
    for (const SendSnapshot& send : ready.send_snapshot) snapshot_targets_.push_back(send.to.value);
    peers_with_lost_log_.insert(peers_with_lost_log_.end(), ready.forgetful.begin(), ready.forgetful.end());
    if (ready.load_log) loads_.push_back(*ready.load_log);
    if (ready.load_log && !hold_loads_) Step(LogLoaded{ready.load_log->first, {}});
    std::move(ready.outbound.begin(), ready.outbound.end(), std::back_inserter(outbound_));
    std::move(ready.decided.begin(), ready.decided.end(), std::back_inserter(decided_));
    reads_.insert(reads_.end(), ready.reads.begin(), ready.reads.end());
    failed_reads_.insert(failed_reads_.end(), ready.failed_reads.begin(), ready.failed_reads.end());
    failed_.insert(failed_.end(), ready.failed.begin(), ready.failed.end());
  }

  Options options_;
  std::unique_ptr<Core> core_;
  PersistSeq written_, persisted_;
  HardState hard_state_;
  std::vector<Entry> log_;  // Includes writes that are not yet durable.
  SnapshotMeta snapshot_;
  bool installed_with_hard_state_ = false;
  Leadership leadership_;
  Membership members_;
  std::vector<std::uint64_t> snapshot_targets_;
  std::vector<ReplicaId> peers_with_lost_log_;
  std::uint64_t changes_ = 0;
  std::vector<Outbound> outbound_;
  std::vector<Entry> decided_;
  std::vector<std::pair<ReadId, LogIndex>> reads_;
  std::vector<ReadId> failed_reads_;
  std::vector<Failed> failed_;
  std::vector<LoadLog> loads_;
  bool hold_loads_ = false;
  bool wrote_without_sync_ = false;
};

}  // namespace quorate::consensus::raft
