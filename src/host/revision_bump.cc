#include "host/revision_bump.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "base/quantities.h"
#include "store/state_hash.h"
#include "store/timeline.h"

namespace quorate::host {
namespace {

struct ClockRule {
  std::int64_t epoch_ns;
  std::int64_t ns_per_revision;
  Revision revision_max;

  Revision RevisionAt(std::int64_t time_ns) const {
    return std::min((std::max(time_ns, epoch_ns) - epoch_ns) / ns_per_revision, revision_max);
  }
};

constexpr std::int64_t kStartOf2026Ns = 1'767'225'600'000'000'000;
constexpr ClockRule kShortRule{kStartOf2026Ns, 10'000, kLongRevisionMin / 100 * 99};
constexpr ClockRule kLongRule{0, 1'000, kLongRevisionMax};

}  // namespace

Revision BumpFromClock(Revision revision, std::int64_t written_ns, std::int64_t now_ns) {
  constexpr std::int64_t kHeadStartNs = 1'000'000'000'000;
  const ClockRule& rule = revision < kLongRevisionMin ? kShortRule : kLongRule;
  const Revision bump_min = kHeadStartNs / rule.ns_per_revision;
  if (QUORATE_BUG(promotion_bump_is_constant)) return bump_min;

  const bool has_aged = written_ns > 0 && now_ns > written_ns;
  const Revision elapsed = has_aged ? rule.RevisionAt(now_ns) - rule.RevisionAt(written_ns) : 0;
  const Revision from_clock = std::max(rule.RevisionAt(now_ns) - revision, bump_min + elapsed);
  return std::max(bump_min, std::min(from_clock, rule.revision_max - revision));
}

Revision RevisionFromClock(std::int64_t now_ns) {
  return kShortRule.RevisionAt(now_ns);
}

Status CheckClockForBump(Revision revision, std::int64_t written_ns, std::int64_t now_ns) {
  constexpr std::int64_t kSkewMaxNs = 60'000'000'000;  // The minimum bump covers many times as much.
  const Revision from_clock = RevisionFromClock(now_ns);
  const bool is_in_range = revision >= kLongRevisionMin || (from_clock > 0 && from_clock < kShortRule.revision_max);
  const bool is_behind = written_ns > kSkewMaxNs && written_ns - kSkewMaxNs > now_ns;
  if (is_in_range && !is_behind) return Status::Ok();

  return Status::FailedPrecondition(
      "this machine's clock shows " + FormatTime(now_ns) + ", which is " +
      (is_behind ? "before the data's time, " + FormatTime(written_ns) : "not between 2026 and May 2057") +
      ". The new revision comes from the clock, so fencing tokens could repeat. Correct the clock, or restore or "
      "recover with a --bump-revision that exceeds every revision that clients have seen");
}

Revision LongRevisionFromClock(std::int64_t now_ns) {
  return kLongRule.RevisionAt(now_ns);
}

Status CopyWithBump(OfflineMachine& source, Revision bump, OfflineMachine& empty) {
  using Rows = std::vector<replica::SnapshotRow>;
  // A state's revision is at least its compact revision, so it is enough to replace that row.
  Writer value;
  value.PutOrdered64(static_cast<std::uint64_t>(source.machine().revision() + bump));
  const replica::SnapshotRow raised{static_cast<std::uint8_t>(store::Table::kMeta),
                                    std::string(store::kCompactRevisionKey), std::move(value).TakeBytes()};
  const auto order = [&raised](const replica::SnapshotRow& row) {
    return std::tie(row.table, row.key) <=> std::tie(raised.table, raised.key);
  };
  const auto hash_of = [](const replica::SnapshotRow& row) {
    return store::RecordHash(store::Table::kMeta, row.key, row.value.view());
  };
  std::uint64_t hash = source.machine().StateHash() + hash_of(raised);
  const Status searched = source.Walk([&](const Rows& rows) {
    for (const replica::SnapshotRow& row : rows) {
      if (std::is_eq(order(row))) hash -= hash_of(row);
    }
    return std::is_lt(order(rows.back())) ? Status() : Status(StatusCode::kCancelled, "far enough");
  });
  if (searched.code() != StatusCode::kCancelled) RETURN_IF_ERROR(searched);
  return empty.Install(source.machine().applied(), hash, [&](const OfflineMachine::Visit& visit) {
    bool inserted = false;
    RETURN_IF_ERROR(source.Walk([&](Rows rows) {
      Rows changed;
      for (replica::SnapshotRow& row : rows) {
        if (std::is_gteq(order(row)) && !std::exchange(inserted, true)) changed.push_back(raised);
        if (std::is_neq(order(row))) changed.push_back(std::move(row));
      }
      return visit(std::move(changed));
    }));
    return inserted ? Status() : visit({raised});
  });
}

}  // namespace quorate::host
