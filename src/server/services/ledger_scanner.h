// LedgerScanner finds the spaces whose SQL transactions have no recovery, or a recovery that reports a problem. It
// visits a few local replicas each second, so its cost does not grow with the number of spaces.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/lifetime_guard.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class LedgerScanner {
 public:
  explicit LedgerScanner(spaces::SpaceManager& manager) : manager_(manager) {}

  void Tick();
  // Returns lines of the form "DATABASE: problem", for at most ten spaces.
  std::vector<std::string> Problems() const;

 private:
  void Scan(spaces::Replica& replica);

  spaces::SpaceManager& manager_;
  std::uint64_t next_scan_ns_ = 0;
  GroupId last_scanned_;
  std::map<GroupId, std::string> problems_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
