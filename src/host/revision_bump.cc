#include "host/revision_bump.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "store/state_hash.h"
#include "store/timeline.h"

namespace quorate::host {

Revision BumpFromClock(Revision revision, std::int64_t written_ns, std::int64_t now_ns) {
  constexpr Revision kBumpMin = 1'000'000'000;
  constexpr Revision kFromClockMax = 9'000'000'000'000'000;  // JavaScript's integers are exact up to 2^53.
  constexpr std::int64_t kNsPerRevision = 1'000;
  if (QUORATE_BUG(promotion_bump_is_constant)) return kBumpMin;
  const Revision elapsed = written_ns > 0 && now_ns > written_ns ? (now_ns - written_ns) / kNsPerRevision : 0;
  const Revision from_clock = std::max(now_ns / kNsPerRevision - revision, kBumpMin + elapsed);
  return std::max(kBumpMin, std::min(from_clock, kFromClockMax - revision));
}

Status CopyWithBump(OfflineMachine& source, Revision bump, OfflineMachine& empty) {
  using Rows = std::vector<replica::SnapshotRow>;
  // A state's revision is at least its compact revision, so it is enough to replace that row.
  Writer value;
  value.PutOrdered64(static_cast<std::uint64_t>(source.machine().revision() + bump));
  const replica::SnapshotRow raised{static_cast<std::uint8_t>(store::Table::kMeta),
                                    std::string(store::kCompactRevisionKey), Bytes(std::move(value).Take())};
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
