// Turns the data directory of a stopped standby into that of a new cluster. It is a recovery (recover.h), with the same
// guarantee after a crash, and with these differences:
//  - A space that the node lacks counts as a loss, because a standby should have every space.
//  - The decision of a SQL transaction is applied only if it is known to be committed (ReplayLimit::commit).
//  - All sessions are ended (spaces/standby/promotion.h). Their locks get placeholders, as in a restore.
//  - The old members' addresses are recorded, so that the new cluster fences them (node/membership/old_site.h).
//  - The other standbys of the node's zone are entered as voters that have yet to start. When one of them meets the new
//    cluster, it sets its data aside and joins.
//
// The functions block.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "backup/restore/data_directory_reader.h"
#include "quorate/spaces.pb.h"

namespace quorate::server {

using CommittedIndexes = std::map<GroupId, KnownCommit>;

struct PromoteOptions {
  std::string data_dir;
  std::optional<Revision> bump;  // The default comes from the clock.
  bool accept_loss = false;
  CommittedIndexes committed;  // Has only the groups whose local replica is usable.
  std::set<GroupId> quarantined;
};

Result<v1::PromotionReport> Promote(const PromoteOptions& options);

// Formats a successful promotion for an operator, with the steps that remain.
std::string PromotionText(const v1::PromotionReport& report);

}  // namespace quorate::server
