#include "backup/restore/content_counts.h"

#include "coord/consul/records.h"
#include "coord/lock/rows.h"
#include "coord/znode/paths.h"
#include "coord/znode/rows.h"

namespace quorate::server {

void ContentCounts::Add(const std::vector<replica::SnapshotRow>& rows) {
  for (const replica::SnapshotRow& row : rows) {
    const std::string_view key = row.key;
    // In these tables, the first byte of a key is the type of the row.
    const auto is = [&](store::Table table, auto type) {
      return row.table == static_cast<std::uint8_t>(table) && key.starts_with(static_cast<char>(type));
    };
    if (is(store::Table::kZnode, coord::ZnodeRow::kNode) && !coord::IsBuiltIn(key.substr(1))) ++znodes;
    if (is(store::Table::kConsul, coord::consul::RecordKind::kEntry)) ++consul_keys;
    if (is(store::Table::kConsul, coord::consul::RecordKind::kService)) ++consul_services;
    if (is(store::Table::kLock, coord::LockRow::kTicket)) {
      const std::optional<coord::Ticket> ticket = coord::DecodeFieldsRow<coord::Ticket>(row.value.view());
      if (ticket && ticket->token != 0) ++locks;
    }
  }
}

}  // namespace quorate::server
