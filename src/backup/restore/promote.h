// Turns the data directory of a stopped standby into that of a new cluster. It is a recovery (recover.h), with the same
// guarantee after a crash, and with these differences:
//  - Only committed entries are applied. An uncommitted entry may hold a decision that the old cluster never made.
//  - Transactions are resolved and sessions are ended first (spaces/standby/promotion.h).
//  - The other standbys of the node's zone are entered as voters that have yet to start. When one of them meets the new
//    cluster, it sets its data aside and joins.
//
// The functions block.
#pragma once

#include <string>

#include "backup/restore/node_recovery.h"
#include "quorate/spaces.pb.h"

namespace quorate::server {

struct PromoteOptions {
  std::string data_dir;
  Revision bump = kDefaultBump;
  CommittedIndexes committed;  // Has only the groups whose local replica is usable.
};

Result<v1::PromotionReport> Promote(const PromoteOptions& options);

// Formats a successful promotion for an operator, with the steps that remain.
std::string PromotionText(const v1::PromotionReport& report);

}  // namespace quorate::server
