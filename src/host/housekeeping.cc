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
constexpr std::uint64_t kPostponeMaxNs = 30'000'000'000;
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
  backend_.machine().watches().SetWake([this] { PumpWatches(); });
}

Housekeeping::~Housekeeping() {
  executor_.Cancel(timer_);
  backend_.machine().watches().SetWake(nullptr);
}

void Housekeeping::OnApplied() {
  PumpWatches();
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
  tick_due_ns_ = now_ns + delay_ns;
  timer_ = executor_.After(delay_ns, [this] { Tick(); });
}

void Housekeeping::Tick() {
  dozing_ = false;
  PumpWatches();  // what a failed read left waiting
  ObserveMembers();
  PauseClockIfStalled(clock_.MonotonicNs());
  DetectStandstill(clock_.MonotonicNs());
  ProposeDue();
  Publish();
  chores_();
  UpdateStallWait(clock_.MonotonicNs());  // The long step may have been this one.
  ScheduleTick();
}

void Housekeeping::ObserveMembers() {
  if (!backend_.IsLeader() || backend_.machine().znodes().tree().sessions().empty()) return grace_.reset();
  if (grace_ == nullptr) grace_ = std::make_unique<SessionGrace>(election_ns_, pause_tolerance_ns_);
  grace_->Observe(backend_.group(), backend_.peers(), clock_.MonotonicNs());
}

// While the group commits nothing, no client can renew. The leader may refuse because its disk is full, or too many
// disks may hang. A refusal by another member is not seen here, because its clients can renew elsewhere.
void Housekeeping::PauseClockIfStalled(std::uint64_t now_ns) {
  const replica::Group& group = backend_.group();
  // During a bulk change, renewals commit but are not answered. During its flush, they are not even proposed.
  const bool is_bulk = backend_.IsLeader() && (backend_.machine().is_preparing_bulk_change() || bulk_bytes_ != 0);
  const LogIndex progress = is_bulk ? backend_.machine().applied() : group.decided();
  const std::uint64_t added_ns = commit_stall_.Sample(now_ns, is_bulk || group.IsWaitingToCommit(), progress.value);
  if (commit_stall_.stalled_ns() > kCommitLatencyMaxNs) backend_.machine().PauseClock(now_ns, added_ns);
}

// Under heavy load, applying waits for flushes all the time, also for those of other groups. That is a standstill only
// if no flush of any group finishes.
void Housekeeping::DetectStandstill(std::uint64_t now_ns) {
  const coord::Machine& machine = backend_.machine();
  if (std::exchange(flushed_, machine.flushed()) != machine.flushed()) ++storage_progress_->flushes;
  const std::uint64_t flushes = storage_progress_->flushes;
  const bool holds_proposals = backend_.IsLeader() && machine.backlogged();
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
  const std::uint64_t backlog = backend_.machine().backlog_bytes();
  const std::uint64_t before = std::exchange(backlog_bytes_, backlog);
  if (backlog > before + kOrdinaryStepBytes) bulk_bytes_ += backlog - before;
  bulk_bytes_ = backend_.machine().backlogged() ? std::min(bulk_bytes_, backlog) : 0;
  return bulk_bytes_ / kFlushBytesPerMillisecond * kMillisecond;
}

// A leader stays in office through a long step of its event loop, but logs no renewal meanwhile. So nothing expires for
// as long again as the step took. The bound lets expiry go on when one long step follows another.
bool Housekeeping::UpdateStallWait(std::uint64_t now_ns) {
  if (grace_ != nullptr && now_ns > tick_due_ns_ + kTickNs) grace_->RecordStall(tick_due_ns_ - kTickNs, now_ns);
  if (now_ns > tick_due_ns_ + election_ns_) {
    if (wait_until_ns_ == 0) waiting_since_ns_ = now_ns;
    wait_until_ns_ = std::max(wait_until_ns_, now_ns + (now_ns - tick_due_ns_));
  }
  if (now_ns >= std::min(wait_until_ns_, waiting_since_ns_ + kPostponeMaxNs)) wait_until_ns_ = 0;
  return wait_until_ns_ != 0;
}

// One round at a time: a leader that cannot get its commands decided must not pile up more of the same. What was
// decided may have been a part only, as of many leases that end at once: the next follows soon, not with the next tick.
void Housekeeping::ProposeDue() {
  const std::uint64_t now_ns = clock_.MonotonicNs();
  if (UpdateStallWait(now_ns) || due_in_flight_ > 0) return;
  std::vector<coord::Command> due = backend_.machine().Due(now_ns);
  if (grace_ != nullptr) grace_->Adjust(backend_.group(), backend_.machine().znodes(), now_ns, &due);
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

void Housekeeping::PumpWatches() {
  if (!delivering_ || !backend_.SinksLag()) {
    delivering_ = backend_.machine().watches().Pump();
    if (delivering_) PumpSoon();
  }
  backend_.machine().locks().Pump();
}

void Housekeeping::PumpSoon() {
  if (std::exchange(pump_posted_, true)) return;
  executor_.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
    if (alive.expired()) return;
    pump_posted_ = false;
    PumpWatches();
  });
}

}  // namespace quorate::host
