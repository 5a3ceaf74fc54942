#include "host/lock_placeholders.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/codec.h"
#include "base/time_units.h"
#include "coord/lock/rows.h"
#include "coord/session/record.h"
#include "coord/time/cluster_time.h"
#include "store/engine.h"
#include "store/state_hash.h"

namespace quorate::host {
namespace {

using replica::SnapshotRow;
using store::Table;

SnapshotRow MakeLockRow(coord::LockRow kind, const std::string& key_suffix, std::string value) {
  return {static_cast<std::uint8_t>(Table::kLock), static_cast<char>(kind) + key_suffix, Bytes(std::move(value))};
}

// Returns a positive id that is not in `used`, and adds it. The id is a hash, so that it also avoids the ids of the
// sessions that the old cluster opened after the backup.
std::int64_t NewSessionId(coord::TicketId ticket, std::set<std::int64_t>* used) {
  for (std::uint64_t attempt = 0;; ++attempt) {
    const std::uint64_t hash =
        store::RecordHash(Table::kSession, coord::OrderedNumber(ticket), coord::OrderedNumber(attempt));
    const auto id = static_cast<std::int64_t>(hash >> 1);
    if (id != 0 && used->insert(id).second) return id;
  }
}

}  // namespace

Result<LockPlaceholders> LockPlaceholders::Of(OfflineMachine& state) {
  LockPlaceholders placeholders;
  const Status walked = state.Walk([&placeholders](const std::vector<SnapshotRow>& rows) {
    placeholders.Read(rows);
    const bool has_read_enough = !rows.empty() && rows.back().table > static_cast<std::uint8_t>(Table::kTime);
    return has_read_enough ? Status(StatusCode::kCancelled, "the remaining rows are not needed") : Status();
  });
  if (walked.code() != StatusCode::kCancelled) RETURN_IF_ERROR(walked);
  return placeholders;
}

void LockPlaceholders::Read(const std::vector<SnapshotRow>& rows) {
  for (const SnapshotRow& row : rows) ReadRow(row);
}

void LockPlaceholders::ReadRow(const SnapshotRow& row) {
  const auto table = static_cast<Table>(row.table);
  if (table == Table::kSession) {
    const auto id = static_cast<std::int64_t>(Reader(row.key).GetOrdered64());
    const std::optional<coord::SessionRecord> session = coord::DecodeSession(row.value.view());
    if (session) ttl_ms_by_session_[id] = session->ttl_ms;
  } else if (table == Table::kLock && row.key.starts_with(static_cast<char>(coord::LockRow::kTicket))) {
    std::optional<coord::Ticket> ticket = coord::DecodeFieldsRow<coord::Ticket>(row.value.view());
    const bool holds = ticket && ticket->token != 0 && ttl_ms_by_session_.contains(ticket->session);
    if (holds) holders_.push_back(*std::move(ticket));
  } else if (table == Table::kTime && row.key == coord::ClusterTime::kTimeKey) {
    cluster_time_ns_ = coord::ClusterTime::Decode(row.value.view()).value_or(0);
  }
}

// Ticket ids and the newest tokens of locks must be distinct, and must not exceed the revision, so they count down from
// it. They stay positive, because each holder has used up a revision. The token of every placeholder is the revision
// itself. After a small bump, any lower number could be the token of a former holder.
std::vector<SnapshotRow> LockPlaceholders::MakeRows(Revision revision, std::uint64_t start_delay_ns) const {
  std::set<std::int64_t> used_sessions;
  for (const auto& [id, ttl_ms] : ttl_ms_by_session_) used_sessions.insert(id);

  std::vector<SnapshotRow> rows;
  std::set<std::string> locks;
  coord::TicketId next_id = static_cast<coord::TicketId>(revision) - holders_.size();
  for (coord::Ticket ticket : holders_) {
    coord::SessionRecord session;
    session.kind = coord::SessionRecord::Kind::kNative;
    session.ttl_ms = ttl_ms_by_session_.at(ticket.session);
    session.deadline_ns = cluster_time_ns_ + start_delay_ns + session.ttl_ms * kMillisecond;

    ticket.id = next_id++;
    ticket.session = NewSessionId(ticket.id, &used_sessions);
    ticket.owns_session = true;
    ticket.call = 0;
    ticket.thread = 0;  // Otherwise a former holder that asks for its lock again could count as deadlocked.
    ticket.since_ns = cluster_time_ns_;
    ticket.token = revision;
    if (ticket.mode == coord::LockMode::kPartitioned) ticket.places = 0;

    rows.push_back({static_cast<std::uint8_t>(Table::kSession),
                    coord::OrderedNumber(static_cast<std::uint64_t>(ticket.session)),
                    Bytes(coord::EncodeSession(session))});
    rows.push_back(
        MakeLockRow(coord::LockRow::kTicket, coord::OrderedNumber(ticket.id), coord::EncodeFieldsRow(ticket)));
    const Revision newest_token = revision - static_cast<Revision>(locks.size());
    if (locks.insert(ticket.lock).second)
      rows.push_back(MakeLockRow(coord::LockRow::kLock, ticket.lock, coord::EncodeFieldsRow(newest_token)));
  }
  return rows;
}

}  // namespace quorate::host
