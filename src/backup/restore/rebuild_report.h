// RebuildReport says what a recovery, a promotion or a restore has found in its source.
//
// All these commands follow one rule: a command keeps every acknowledged write that its source should have, or it says
// for each space what is missing and fails. The operator can accept such a loss. Writes that the source never received
// are no loss in this sense, because no command could keep them. The types are plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace quorate::server {

inline constexpr char kAcceptLossFlag[] = "--accept-data-loss";
inline constexpr char kAcceptLossVariable[] = "QUORATE_ACCEPT_DATA_LOSS";

struct RebuiltSpaceReport {
  std::string name;
  LogIndex last_index;  // Zero if nothing of the space was found.
  std::uint64_t term = 0;
  Revision revision = 0;
  std::int64_t first_wall_ns = 0, last_wall_ns = 0;  // The times of the commands that were read. Zero if there is none.
  std::uint64_t writes_in_last_minute = 0;
  LogIndex hole;  // The entry at which the replay had to stop because it is missing, or zero.
  std::uint64_t entries_left_out = 0;
  bool quarantined = false;
  bool may_lag = false;  // The space's log has no write after the chosen time, so nothing proves that it is complete.
  std::string keyspace_damage;  // Why the keyspace was not used. That is no loss if the log makes up for it.
  std::string loss;             // What is missing or wrong. Empty if the space is whole.

  std::string ToString() const;
};

// A transaction that may have been acknowledged, and is not whole. See spaces::IncompleteTransaction.
struct CutTransaction {
  std::string id;
  std::string state;
  std::vector<std::string> present_in = {}, missing_in = {}, databases = {};

  std::string ToString() const;
};

struct RebuildReport {
  std::vector<RebuiltSpaceReport> spaces;  // `default` comes first.
  std::vector<CutTransaction> transactions;

  std::vector<std::string> Losses() const;  // One line for each space that is not whole.
};

// Returns DATA_LOSS with `losses` and the ways to accept them, unless there are none or they are `accepted`.
Status RefuseLosses(const std::vector<std::string>& losses, bool accepted);

}  // namespace quorate::server
