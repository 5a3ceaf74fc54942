// Chooses the ZooKeeper data directory to import: that of the server which would win the election if the ensemble were
// restarted. The winner is the most up-to-date server among a majority of the voters, so it has every acknowledged
// write. Any thread.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "backup/zookeeper/server_files.h"
#include "client/endpoint.h"

namespace quorate::cli::zookeeper {

using server::zookeeper_file::ServerFiles;

struct Voters {
  std::set<std::int64_t> ids;
  bool grouped = false;  // The ensemble uses hierarchical quorums, so all voters are required.
  std::vector<client::Endpoint> election_ports;
};
Voters ParseVotersFromConfig(const std::string& config);  // Parses the data of /zookeeper/config.
Result<Voters> ParseVoterList(const std::string& list);   // Parses a list such as "1,2,3".

struct ElectionResult {
  ServerFiles winner;
  Revision next_epoch = 0;  // The first zxid of an epoch that no given server has seen.
};
// Fails unless `directories` belong to one standalone server, or to a quorum of `voters`.
Result<ElectionResult> ElectServer(const std::vector<std::string>& directories, const Voters& voters);

}  // namespace quorate::cli::zookeeper
