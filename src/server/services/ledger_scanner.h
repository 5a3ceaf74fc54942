// LedgerScanner finds the spaces that have SQL transactions but no recovery.
//
// A client of a space records its SQL transactions in that space, but `serve --databases` recovers only `default`. If
// nobody runs `quorate dtx recover --space`, the branches of a client that dies stay prepared. The scanner visits a few
// local replicas each second, so its cost does not grow with the number of spaces.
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
