#include "host/housekeeping.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "coord/znode/tree.h"

namespace quorate::host {
namespace {

constexpr std::uint64_t kTickNs = 100'000'000;
constexpr std::uint64_t kDozeNs = 60'000'000'000;
constexpr std::uint64_t kBetweenNs = 500'000;  // from one due command to the next: as long as its work takes, about
// A wait for a commit counts as ordinary latency up to this length. If all of it paused the clock, nothing would ever
// expire on slow disks.
constexpr std::uint64_t kCommitLatencyMaxNs = 500 * kMillisecond;

}  // namespace

Housekeeping::Housekeeping(const HostOptions& options, GroupBackend& backend, const members::CatchUpState& present,
                           env::Executor& executor, const env::Clock& clock, std::function<void()> chores)
    : published_(options.self),
      of_a_space_(options.is_space_group()),
      phase_ns_(options.group.phase_ns),
      election_ns_(options.group.core.election_ticks * options.group.tick_ns),
      pause_tolerance_ns_(options.group.pause_tolerance_ns),
      standstill_ns_(2 * options.disk_stall_ns),
      storage_progress_(options.storage_progress),
      chores_(std::move(chores)),
      backend_(backend),
      present_(present),
      executor_(executor),
      clock_(clock),
      alive_(std::make_shared<const bool>(true)) {
  ScheduleTick();
  backend_.machine().watches().SetWake([this] { PumpWatches(FullSinks::kSkip); });
}

Housekeeping::~Housekeeping() {
  executor_.Cancel(timer_);
  backend_.machine().watches().SetWake(nullptr);
}

void Housekeeping::OnApplied() {
  PumpWatches(FullSinks::kSkip);
}

void Housekeeping::OnWake() {
  if (!dozing_) return;
  executor_.Cancel(timer_);
  ScheduleTick();
}

// All groups at the same moments, at which they tick too: the node wakes once.
void Housekeeping::ScheduleTick() {
  dozing_ = of_a_space_ && backend_.asleep() && !flushes_at_standstill_ &&
            !(backend_.IsLeader() && backend_.machine().HasChores());
  const std::uint64_t every_ns = dozing_ ? kDozeNs : kTickNs;
  const std::uint64_t now_ns = clock_.MonotonicNs();
  const std::uint64_t into_ns = (now_ns + phase_ns_ + kBetweenNs) % kTickNs;
  const std::uint64_t delay_ns = every_ns + kBetweenNs - into_ns;
  timer_ = executor_.After(delay_ns, [this] { Tick(); });

  const std::uint64_t overdue_ns = now_ns + delay_ns + kTickNs;
  backend_.machine().ScheduleClockPause(now_ns, stall_clock_.Sample(now_ns, SampleStall(now_ns), overdue_ns));
}

void Housekeeping::Tick() {
  dozing_ = false;
  PumpWatches(FullSinks::kAskAgain);  // what a failed read left waiting
  ObserveMembers();
  DetectStandstill(clock_.MonotonicNs());
  ProposeDue();
  Publish();
  chores_();
  ScheduleTick();
}

void Housekeeping::ObserveMembers() {
  if (!backend_.IsLeader() || backend_.machine().znodes().tree().sessions().empty()) return grace_.reset();
  if (grace_ == nullptr) grace_ = std::make_unique<SessionGrace>(election_ns_, pause_tolerance_ns_);
  grace_->Observe(backend_.group(), backend_.peers(), backend_.machine().ClusterTimeAt(clock_.MonotonicNs()));
}

// While the group commits nothing, no client can renew. The leader may refuse because its disk is full, or too many
// disks may hang. A refusal by another member is not seen here, because its clients can renew elsewhere.
StallClock::Stall Housekeeping::SampleStall(std::uint64_t now_ns) {
  const replica::Group& group = backend_.group();
  // ZooKeeper's sessions may be short, and are promised their whole timeout. So for them every wait counts.
  const bool has_sessions = grace_ != nullptr;
  const bool waits = group.IsWaitingToCommit() || (has_sessions && group.status().proposals_pending > 0);
  commit_stall_.Sample(now_ns, waits, group.decided().value);
  if (commit_stall_.stalled_ns() > (has_sessions ? 0 : kCommitLatencyMaxNs)) return StallClock::Stall::kNoCommit;

  // During a long command, renewals commit but are not answered. During its flush, they are not even proposed.
  const coord::Machine& machine = backend_.machine();
  const bool is_busy = machine.is_applying_long_command() || machine.is_preparing_bulk_change() || bulk_bytes_ != 0;
  return is_busy ? StallClock::Stall::kLongCommand : StallClock::Stall::kNone;
}

// Under heavy load, applying waits for flushes all the time, also for those of other groups. That is a standstill only
// if no flush of any group finishes.
void Housekeeping::DetectStandstill(std::uint64_t now_ns) {
  const coord::Machine& machine = backend_.machine();
  if (std::exchange(flushed_, machine.flushed()) != machine.flushed()) ++storage_progress_->flushes;
  const std::uint64_t flushes = storage_progress_->flushes;
  const bool holds_proposals = backend_.IsLeader() && machine.backlogged() && !machine.is_applying_long_command();
  const bool waits = backend_.group().IsWaitingForStorage() && !machine.is_preparing_bulk_change();
  apply_stall_.Sample(now_ns, waits || holds_proposals, machine.applied().value + flushes);
  const std::uint64_t flush_allowance_ns = UpdateFlushAllowance();

  // A former leader applies again for a while as a follower. Its disk has recovered only when a flush finishes.
  if (apply_stall_.stalled_ns() >= standstill_ns_ + flush_allowance_ns) {
    flushes_at_standstill_ = flushes;
  } else if (!machine.backlogged() || flushes_at_standstill_ != flushes) {
    flushes_at_standstill_.reset();
  }
  if (flushes_at_standstill_) storage_progress_->standstill_seen_ns = now_ns;
}

// One command on millions of keys leaves a batch that even a good disk needs seconds for, on every member alike.
std::uint64_t Housekeeping::UpdateFlushAllowance() {
  constexpr std::uint64_t kOrdinaryStepBytes = 48 << 20, kFlushBytesPerMillisecond = 16 << 10;
  if (backend_.machine().is_applying_long_command()) return bulk_bytes_ / kFlushBytesPerMillisecond * kMillisecond;

  const std::uint64_t backlog = backend_.machine().backlog_bytes();
  const std::uint64_t before = std::exchange(backlog_bytes_, backlog);
  if (backlog > before + kOrdinaryStepBytes) bulk_bytes_ += backlog - before;
  bulk_bytes_ = backend_.machine().backlogged() ? std::min(bulk_bytes_, backlog) : 0;
  return bulk_bytes_ / kFlushBytesPerMillisecond * kMillisecond;
}

// One round at a time: a leader that cannot get its commands decided must not pile up more of the same. What was
// decided may have been a part only, as of many leases that end at once: the next follows soon, not with the next tick.
void Housekeeping::ProposeDue() {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  if (due_in_flight_ > 0 || backend_.machine().is_applying_long_command()) return;
  std::vector<coord::Command> due = backend_.machine().Due(now_ns);
  if (grace_ != nullptr)
    grace_->Adjust(backend_.group(), backend_.machine().znodes(), backend_.machine().ClusterTimeAt(now_ns), &due);
  for (coord::Command& command : due) {
    ++due_in_flight_;
    backend_.Propose({}, std::move(command),
                     [this, alive = std::weak_ptr<const bool>(alive_)](const Result<coord::CommandOutcome>& outcome) {
                       if (alive.expired() || --due_in_flight_ > 0 || !outcome.ok()) return;
                       executor_.After(kBetweenNs, [this, alive] {
                         if (!alive.expired()) ProposeDue();
                       });
                     });
  }
}

void Housekeeping::Publish() {
  if (of_a_space_ || publishing_ || !present_.caught_up()) return;
  const std::vector<coord::MemberInfo> known = backend_.machine().members();
  const auto self = std::find_if(known.begin(), known.end(),
                                 [this](const coord::MemberInfo& member) { return member.id == published_.id; });
  if (self == known.end()) return;  // This member was removed.
  if (self->name == published_.name && self->client_urls == published_.client_urls) return;
  publishing_ = true;
  backend_.Propose({}, coord::Command{{}, published_},
                   [this, alive = std::weak_ptr<const bool>(alive_)](const Result<coord::CommandOutcome>&) {
                     if (!alive.expired()) publishing_ = false;
                   });
}

// During a long command nothing is delivered. OnApplied follows its end, or else the next tick.
void Housekeeping::PumpWatches(FullSinks full_sinks) {
  coord::Machine& machine = backend_.machine();
  asks_full_sinks_ = asks_full_sinks_ || full_sinks == FullSinks::kAskAgain;
  if (machine.is_applying_long_command()) return;

  if (!delivering_ || !backend_.SinksLag()) {
    delivering_ = std::exchange(asks_full_sinks_, false) ? machine.watches().Pump() : machine.watches().Deliver();
    if (delivering_) PostPump();
  }
  machine.locks().Pump();
}

void Housekeeping::PumpSoon() {
  asks_full_sinks_ = true;
  PostPump();
}

void Housekeeping::PostPump() {
  if (std::exchange(pump_posted_, true)) return;
  executor_.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    pump_posted_ = false;
    PumpWatches(FullSinks::kSkip);
  });
}

}  // namespace quorate::host
