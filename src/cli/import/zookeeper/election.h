// Which of the old servers' directories is taken over: the one whose server would lead if they were started again.
//
// Called by the import. Plain functions. Invariant: the winner is the newest of a majority of the voters, so it has
// every write that was acknowledged.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "cli/import/zookeeper/server_files.h"
#include "client/endpoint.h"

namespace quorate::cli::zookeeper {

struct Voters {
  std::set<std::int64_t> ids;
  bool grouped = false;  // then a majority by heads proves nothing, and all are needed
  std::vector<client::Endpoint> election_ports;
};
Voters ParseVotersFromConfig(const std::string& config);  // the data of /zookeeper/config
Result<Voters> ParseVoterList(const std::string& list);   // "1,2,3"

struct ElectionResult {
  ServerFiles winner;
  Revision next_epoch = 0;  // as a zxid
};
Result<ElectionResult> ElectServer(const std::vector<std::string>& directories, const Voters& voters);

}  // namespace quorate::cli::zookeeper
