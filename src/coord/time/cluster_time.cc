#include "coord/time/cluster_time.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"

namespace quorate::coord {
namespace {

std::string Encode(std::uint64_t time_ns) {
  Writer w;
  w.Put8(1);  // format version
  w.Put64(time_ns);
  return std::move(w).Take();
}

std::string Encode(consensus::Ballot leader) {
  Writer w;
  w.Put8(1);  // format version
  w.Put64(leader.number);
  w.Put64(leader.owner.value);
  return std::move(w).Take();
}

}  // namespace

ClusterTime::ClusterTime(Tables& tables) : tables_(tables) {
  if (const std::optional<Bytes> stored = tables_.Get(store::Table::kTime, kLeaderKey)) {
    Reader r(stored->view());
    const std::uint8_t version = r.Get8();
    newest_.number = r.Get64();
    newest_.owner = ReplicaId(r.Get64());
    if (!r.Done() || version != 1) tables_.Damaged("the table of time");
  }
  const std::optional<Bytes> stored = tables_.Get(store::Table::kTime, kTimeKey);
  if (!stored) return;
  const std::optional<std::uint64_t> time_ns = Decode(stored->view());
  if (!time_ns) tables_.Damaged("the table of time");
  applied_ns_ = time_ns.value_or(0);
}

std::optional<std::uint64_t> ClusterTime::Decode(std::string_view record) {
  Reader r(record);
  const std::uint8_t version = r.Get8();
  const std::uint64_t time_ns = r.Get64();
  return r.Done() && version == 1 ? std::optional<std::uint64_t>(time_ns) : std::nullopt;
}

bool ClusterTime::IsLate(consensus::Ballot leader) const {
  return leader < newest_ && !QUORATE_BUG(coord_late_stamp_counts);
}

void ClusterTime::Apply(std::uint64_t stamp_ns, consensus::Ballot leader) {
  if (IsLate(leader)) return;
  if (leader > newest_) {
    if (newest_ == consensus::Ballot()) {
      tables_.Insert(store::Table::kTime, std::string(kLeaderKey), Bytes(Encode(leader)));
    } else {
      tables_.Replace(store::Table::kTime, std::string(kLeaderKey), Encode(newest_), Bytes(Encode(leader)));
    }
    newest_ = leader;
  }
  if (QUORATE_BUG(coord_apply_uses_local_clock)) stamp_ns = std::max(stamp_ns, known());
  if (stamp_ns <= applied_ns_) return;
  if (applied_ns_ == 0) {
    tables_.Insert(store::Table::kTime, std::string(kTimeKey), Bytes(Encode(stamp_ns)));
  } else {
    tables_.Replace(store::Table::kTime, std::string(kTimeKey), Encode(applied_ns_), Bytes(Encode(stamp_ns)));
  }
  applied_ns_ = stamp_ns;
}

std::uint64_t ClusterTime::known() const {
  return leads_ ? std::max(base_ns_, applied_ns_) : applied_ns_;
}

void ClusterTime::OnLeadership(const consensus::Leadership& leadership, std::uint64_t monotonic_ns) {
  const bool leads = leadership.role == consensus::Role::kLeader;
  stamps_as_ = leads && leadership.may_come_late ? leadership.ballot : consensus::Ballot();
  if (leads && !leads_) {
    base_ns_ = applied_ns_;
    base_monotonic_ns_ = monotonic_ns;
  }
  leads_ = leads;
}

void ClusterTime::GoOnAs(const ClusterTime& former) {
  leads_ = former.leads_;
  if (!QUORATE_BUG(coord_clock_stops_after_snapshot)) stamps_as_ = former.stamps_as_;
  base_ns_ = former.base_ns_;
  base_monotonic_ns_ = former.base_monotonic_ns_;
  pause_ = former.pause_;
}

std::uint64_t ClusterTime::Project(std::uint64_t monotonic_ns) const {
  if (!leads_) return applied_ns_;
  if (held_) return std::max<std::uint64_t>(applied_ns_, 1);  // A stamp of 0 would say nothing.
  const std::uint64_t passed = monotonic_ns > base_monotonic_ns_ ? monotonic_ns - base_monotonic_ns_ : 0;
  return std::max(base_ns_ + passed - PausedSinceBase(monotonic_ns), applied_ns_);
}

std::uint64_t ClusterTime::Stamp(std::uint64_t monotonic_ns) {
  const std::uint64_t now = Project(monotonic_ns);
  if (leads_) {
    base_ns_ = now;
    base_monotonic_ns_ = std::max(base_monotonic_ns_, monotonic_ns);
    held_ = held_ && applied_ns_ == 0;
  }
  return now;
}

std::uint64_t ClusterTime::PausedSinceBase(std::uint64_t monotonic_ns) const {
  return pause_.ElapsedAt(std::max(monotonic_ns, base_monotonic_ns_)) - pause_.ElapsedAt(base_monotonic_ns_);
}

void ClusterTime::SchedulePause(std::uint64_t monotonic_ns, const ClockPause& pause) {
  base_monotonic_ns_ += PausedSinceBase(monotonic_ns);
  pause_ = pause;
}

}  // namespace quorate::coord
