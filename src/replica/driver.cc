#include "replica/driver.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/bug.h"
#include "base/check.h"
#include "base/probe.h"
#include "replica/peer_message.h"

namespace quorate::replica {

Driver::Driver(DriverEnv env, std::unique_ptr<consensus::Core> core, LogIndex log_start, DriverListener& listener)
    : env_(env),
      message_head_(EncodePeerMessage(env.group, CoreMessage{})),
      core_(std::move(core)),
      listener_(listener),
      log_start_(log_start),
      applied_told_(std::max(env.machine.applied(), log_start)),
      apply_(env.machine, env.clock, applied_told_, [this] { SchedulePump(); }),
      installer_(env.machine, apply_,
                 {[this](const consensus::SnapshotMeta& loaded) {
                    TellApplied();
                    listener_.OnMembershipDecided(loaded.members);
                    SchedulePump();
                  },
                  [this](const Status& status) { listener_.OnFailure(status); }}),
      alive_(std::make_shared<const bool>(true)) {}

void Driver::Step(consensus::Event event) {
  SchedulePump();
  core_->Step(std::move(event));
}

void Driver::PauseApplying(bool paused) {
  apply_.SetPaused(paused);
  SchedulePump();
}

void Driver::SkipBacklog() {
  SchedulePump();
  installer_.SkipQueue();
  TellApplied();
}

void Driver::SchedulePump() {
  if (pump_scheduled_) return;
  pump_scheduled_ = true;
  listener_.BeforeEvents();
  env_.executor.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) Pump();
  });
}

void Driver::Pump() {
  pump_scheduled_ = false;
  listener_.BeforePump();
  Execute();  // what waited for its data, or for a snapshot
  ReportCongestion();
  ReportPersisted();
  while (core_->HasReady()) Act(core_->TakeReady());
  listener_.AfterPump(env_.machine.applied());
}

// A leader does not quiesce while a linked peer lacks entries, so its ticks poll for the end of congestion.
void Driver::ReportCongestion() {
  std::vector<ReplicaId> congested;
  for (const auto& [peer, link] : links_) {
    if (env_.transport.IsCongested(peer)) congested.push_back(peer);
  }
  if (congested == congested_) return;
  congested_ = congested;
  core_->Step(consensus::Congestion{std::move(congested)});
}

void Driver::Act(consensus::Ready ready) {
  listener_.OnReady(ready.may_quiesce);
  if (ready.leadership) {
    if (!leads_) last_written_ = LogIndex();
    leads_ = ready.leadership->role == consensus::Role::kLeader;
    follows_ = !leads_ && ready.leadership->established;
    env_.machine.OnLeadership(*ready.leadership, env_.clock.MonotonicNs());
    listener_.OnLeadership(*ready.leadership);
  }
  if (ready.membership) listener_.OnMembership(*ready.membership);
  // Messages that wait for nothing leave before the write is handed over: a leader's appends overlap its own sync.
  Send(std::move(ready.outbound));
  Take(std::move(ready.decided));  // before a snapshot that the batch may install covers them
  if (ready.write) Submit(*std::move(ready.write));
  Execute();
  for (const auto& [id, index] : ready.reads) listener_.OnReadReady(id, index);
  for (const ReadId id : ready.failed_reads) listener_.OnReadFailed(id);
  for (const consensus::Failed& failed : ready.failed) listener_.OnProposalFailed(failed);
  if (ready.load_log) Load(*ready.load_log);
  for (const consensus::SendSnapshot& wanted : ready.send_snapshot) listener_.OnSendSnapshot(wanted.to);
  for (const ReplicaId peer : ready.forgetful) listener_.OnForgetful(peer);
}

void Driver::Submit(consensus::WriteBatch batch) {
  const PersistSeq seq = batch.seq;
  std::uint64_t& bytes = unsynced_.batches.emplace_back(seq, 0).second;
  for (const consensus::LogOp& op : batch.ops) {
    if (const auto* put = std::get_if<consensus::PutEntry>(&op)) {
      bytes += put->entry.payload.size();
      last_written_ = std::max(last_written_, put->entry.index);
      log_end_.Include(put->entry);
    }
    if (const auto* cut = std::get_if<consensus::TruncateAfter>(&op))
      log_end_.index = std::min(log_end_.index, cut->last_kept);
    const auto* install = std::get_if<consensus::InstallSnapshot>(&op);
    if (install == nullptr) continue;
    log_end_ = {std::max(log_end_.term, install->meta.ballot.number), install->meta.last};
    installer_.Submitted(seq, install->meta);
    listener_.OnLogRestarted(install->meta.last);
  }
  unsynced_.bytes += bytes;
  env_.log.Submit(env_.group, std::move(batch), [this, seq, alive = std::weak_ptr<const bool>(alive_)] {
    if (!alive.expired()) OnPersisted(seq);
  });
}

void Driver::OnPersisted(PersistSeq seq) {
  CHECK(seq > durable_) << "batch " << seq.value << " became durable after " << durable_.value;
  durable_ = seq;
  while (!unsynced_.batches.empty() && unsynced_.batches.front().first <= seq) {
    unsynced_.bytes -= unsynced_.batches.front().second;
    unsynced_.batches.pop_front();
  }
  ReportPersisted();
}

bool Driver::DelaysAcks() const {
  return follows_ && (apply_.bytes() > queue_bytes_max_ || apply_.IsPausedAndFull());
}

void Driver::ReportPersisted() {
  if (persisted_ == durable_ || DelaysAcks()) return;

  persisted_ = durable_;
  for (auto& [peer, queue] : held_) {
    while (!queue.empty() && queue.front().after <= persisted_) {
      SendNow(queue.front());
      queue.pop_front();
    }
  }
  Step(consensus::Persisted{persisted_});
  installer_.Persisted(persisted_);
}

void Driver::Send(std::vector<consensus::Outbound> outbound) {
  const bool fifo = core_->traits().needs_fifo_links;
  for (consensus::Outbound& out : outbound) {
    Queue& queue = held_[out.to];
    const bool durable = out.after <= persisted_ || QUORATE_BUG(replica_sends_before_durable);
    const bool overtakes = !fifo || (out.may_overtake && DelaysAcks());
    if (durable && (queue.empty() || overtakes)) {
      SendNow(out);
      continue;
    }
    // Behind a message that is held its own batch may be the earlier one; the queue is released from the front.
    if (!queue.empty()) out.after = std::max(out.after, queue.back().after);
    queue.push_back(std::move(out));
  }
}

void Driver::SendNow(const consensus::Outbound& out) {
  const auto link = links_.find(out.to);
  if (link == links_.end() || (out.link && out.link != link->second)) {  // its session is over
    QUORATE_PROBE(replica_held_message_outlives_its_session);
    return;
  }
  env_.transport.SendJoined(out.to, message_head_.view(), out.payload);
}

void Driver::SetLink(ReplicaId peer, LinkId link) {
  if (link) {
    links_[peer] = link;
  } else {
    links_.erase(peer);
  }
}

void Driver::Take(std::vector<consensus::Entry> decided) {
  if (decided.empty()) return;
  listener_.OnDecided(decided);
  apply_.Push(std::move(decided));
  installer_.Decided();
  if (installer_.wanted()) TellApplied();
}

void Driver::Execute() {
  std::vector<LogIndex> memberships;
  const bool moved = apply_.Run([&](const consensus::Entry& entry, std::unique_ptr<Outcome> outcome) {
    if (entry.kind == consensus::EntryKind::kMembership) memberships.push_back(entry.index);
    listener_.OnExecuted(entry, std::move(outcome));
  });
  if (apply_.entries() != 0 && !halted_) {
    const Status halted = env_.machine.halted();
    halted_ = !halted.ok();
    if (halted_) listener_.OnFailure(halted);
  }
  if (!moved) return;
  TellApplied();
  for (const LogIndex index : memberships) listener_.OnMembershipDecided(core_->MetaAt(index).members);
}

void Driver::TellApplied() {
  // The awaited snapshot replaces the entries up to wanted(), so the core need not keep them in memory.
  const LogIndex applied = std::max(env_.machine.applied(), installer_.wanted());
  if (applied <= applied_told_) return;
  applied_told_ = applied;
  core_->Step(consensus::Applied{applied});
}

void Driver::Load(consensus::LoadLog wanted) {
  env_.log.Load(
      env_.group, wanted,
      [this, first = wanted.first, alive = std::weak_ptr<const bool>(alive_)](std::vector<consensus::Entry> entries) {
        if (!alive.expired()) Step(consensus::LogLoaded{first, std::move(entries)});
      });
}

}  // namespace quorate::replica
