#include "host/restore_rows.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/bug.h"
#include "base/codec.h"
#include "coord/cluster/history.h"
#include "coord/consul/restore.h"
#include "coord/lock/rows.h"
#include "coord/time/cluster_time.h"
#include "coord/txn/messages.h"
#include "store/engine.h"
#include "store/state_hash.h"
#include "store/timeline.h"

namespace quorate::host {
namespace {

using replica::SnapshotRow;
using store::Table;

bool IsInTable(const SnapshotRow& row, Table table) {
  return row.table == static_cast<std::uint8_t>(table);
}

bool IsLockGrantRow(const SnapshotRow& row) {
  const auto has_kind = [&row](coord::LockRow kind) { return row.key.starts_with(static_cast<char>(kind)); };
  const bool survives_restore =
      has_kind(coord::LockRow::kGuard) || has_kind(coord::LockRow::kIncident) || has_kind(coord::LockRow::kCalls);
  return IsInTable(row, Table::kLock) && !survives_restore;
}

std::uint64_t HashOf(const SnapshotRow& row) {
  return store::RecordHash(static_cast<Table>(row.table), row.key, row.value.view());
}

std::pair<std::uint8_t, std::string_view> PlaceOf(const SnapshotRow& row) {
  return {row.table, row.key};
}

}  // namespace

std::uint64_t HashOfRows(const std::vector<SnapshotRow>& rows) {
  std::uint64_t hash = 0;
  for (const SnapshotRow& row : rows) hash += HashOf(row);
  return hash;
}

RestoreRows::RestoreRows(Revision revision, bool compacted, std::vector<SnapshotRow> added,
                         std::function<void(SnapshotRow*)> adjust)
    : revision_(revision), compacted_(compacted), added_(std::move(added)), adjust_(std::move(adjust)) {
  std::ranges::sort(added_, {}, PlaceOf);
}

void RestoreRows::InsertCompaction(std::vector<SnapshotRow>* out) {
  inserted_ = true;
  if (QUORATE_BUG(promotion_token_falls)) return;  // This row is what raises the revision.
  Writer value;
  value.PutOrdered64(static_cast<std::uint64_t>(revision_));
  out->push_back(
      {static_cast<std::uint8_t>(Table::kMeta), std::string(store::kCompactRevisionKey), std::move(value).TakeBytes()});
  hash_change_ += HashOf(out->back());
}

void RestoreRows::InsertAddedBefore(std::uint8_t table, std::string_view key, std::vector<SnapshotRow>* out) {
  for (; next_added_ < added_.size() && PlaceOf(added_[next_added_]) < std::pair(table, key); ++next_added_)
    hash_change_ += HashOf(out->emplace_back(added_[next_added_]));
}

// Inserts the first row of the lock table. A restore drops all lock holders, and this row records that no fencing token
// of the old cluster exceeds the new revision.
void RestoreRows::InsertTokenBound(std::vector<SnapshotRow>* out) {
  has_locks_ = true;
  InsertAddedBefore(static_cast<std::uint8_t>(Table::kLock), {}, out);
  out->push_back({static_cast<std::uint8_t>(Table::kLock),
                  std::string(1, static_cast<char>(coord::LockRow::kMaxEvictedToken)),
                  Bytes(coord::EncodeFieldsRow(revision_))});
  hash_change_ += HashOf(out->back());
}

void RestoreRows::LiftConsul(SnapshotRow row, std::vector<SnapshotRow>* out) {
  if (!std::exchange(has_consul_, true)) {
    out->push_back({row.table, std::string(coord::consul::kFloorKey), Bytes(coord::consul::FloorRow(revision_))});
    hash_change_ += HashOf(out->back());
  }
  hash_change_ -= HashOf(row);
  if (row.key == coord::consul::kFloorKey) return;
  row.value = Bytes(coord::consul::RowWithRevision(row.key, row.value.view(), revision_));
  hash_change_ += HashOf(out->emplace_back(std::move(row)));
}

void RestoreRows::DropParticipants(SnapshotRow* outcome_row) {
  namespace cross_space = coord::cross_space;
  auto outcome = cross_space::Decode<cross_space::StoredOutcome>(outcome_row->value.view());
  if (!outcome || outcome->groups.empty()) return;
  outcome->groups.clear();
  hash_change_ -= HashOf(*outcome_row);
  outcome_row->value = Bytes(cross_space::Encode(*outcome));
  hash_change_ += HashOf(*outcome_row);
}

std::vector<SnapshotRow> RestoreRows::Pass(std::vector<SnapshotRow> rows) {
  std::vector<SnapshotRow> out;
  out.reserve(rows.size() + 1);
  for (SnapshotRow& row : rows) {
    const bool meta = IsInTable(row, Table::kMeta);
    const bool past_compaction_key =
        row.table > static_cast<std::uint8_t>(Table::kMeta) || (meta && row.key >= store::kCompactRevisionKey);
    if (compacted_ && !inserted_ && past_compaction_key) InsertCompaction(&out);
    if (!has_locks_ && IsInTable(row, Table::kLock)) InsertTokenBound(&out);
    InsertAddedBefore(row.table, row.key, &out);
    if (adjust_ && !IsInTable(row, Table::kLocal) && row.table < static_cast<std::uint8_t>(Table::kKv)) {
      hash_change_ -= HashOf(row);
      adjust_(&row);
      hash_change_ += HashOf(row);
    }
    if (IsInTable(row, Table::kDedup)) DropParticipants(&row);
    const bool replaced =
        IsInTable(row, Table::kSpace) || (compacted_ && meta && row.key == store::kCompactRevisionKey);
    // The recorded leader belongs to the old cluster.
    const bool leader = IsInTable(row, Table::kTime) && row.key == coord::ClusterTime::kLeaderKey;
    const bool history = meta && (row.key == coord::History::kIdKey || row.key == coord::History::kMarkKey);
    if (replaced || leader || history || IsLockGrantRow(row) || IsInTable(row, Table::kMembership) ||
        IsInTable(row, Table::kAlarm) || IsInTable(row, Table::kToken) || IsInTable(row, Table::kIntent)) {
      hash_change_ -= HashOf(row);
      continue;
    }
    if (compacted_ && IsInTable(row, Table::kConsul)) {
      LiftConsul(std::move(row), &out);
    } else {
      out.push_back(std::move(row));
    }
  }
  return out;
}

std::vector<SnapshotRow> RestoreRows::End() {
  std::vector<SnapshotRow> out;
  if (compacted_ && !inserted_) InsertCompaction(&out);
  InsertAddedBefore(UINT8_MAX, {}, &out);
  return out;
}

}  // namespace quorate::host
