#include "import/zookeeper/election.h"

#include <algorithm>
#include <charconv>
#include <sstream>
#include <utility>

namespace quorate::cli::zookeeper {
namespace {

// Parses "host:2888:3888", or several such addresses separated by '|'. The last port is the election port.
void AddElectionPorts(const std::string& addresses, Voters* voters) {
  std::istringstream stream(addresses);
  for (std::string address; std::getline(stream, address, '|');) {
    const std::size_t second = address.rfind(':');
    const std::size_t first = address.substr(0, second).rfind(':');
    if (first == std::string::npos) continue;
    const auto parsed = client::ParseEndpoints(address.erase(first, second - first));
    if (parsed.ok()) voters->election_ports.push_back(parsed->front());
  }
}

Status CheckMajority(const std::vector<ServerFiles>& servers, const Voters& voters) {
  if (servers.size() == 1 && servers.front().standalone && voters.ids.size() <= 1) return Status::Ok();
  std::set<std::int64_t> given_ids;
  for (const ServerFiles& server : servers) {
    const auto refuse = [&](const std::string& reason) { return Status::FailedPrecondition(server.name + reason); };
    const std::string is_of_server = " belongs to server " + std::to_string(server.id);
    if (server.standalone) return refuse(" has no currentEpoch: it does not belong to a member of an ensemble");
    if (voters.ids.empty())
      return refuse(is_of_server + " of an ensemble: list all voters of the ensemble, like --voters 1,2,3");
    if (!voters.ids.contains(server.id)) return refuse(is_of_server + ", which does not vote: leave it out");
    if (!given_ids.insert(server.id).second)
      return refuse(is_of_server + ", and so does another of the given directories");
  }
  const std::size_t needed = voters.grouped ? voters.ids.size() : voters.ids.size() / 2 + 1;
  if (given_ids.size() >= needed) return Status::Ok();
  return Status::FailedPrecondition(
      "the directories of " + std::to_string(given_ids.size()) + " of " + std::to_string(voters.ids.size()) +
      " voters may lack acknowledged writes: " + std::to_string(needed) + " directories are needed");
}

}  // namespace

Voters ParseVotersFromConfig(const std::string& config) {
  constexpr std::string_view kServer = "server.";
  Voters voters;
  std::istringstream lines(config);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("group.")) voters.grouped = true;
    const std::size_t role = line.find(":participant");
    if (!line.starts_with(kServer) || role == std::string::npos) continue;
    line.resize(role);
    std::int64_t id = 0;
    std::from_chars(line.data() + kServer.size(), line.data() + line.size(), id);
    voters.ids.insert(id);
    AddElectionPorts(line.substr(line.find('=') + 1), &voters);
  }
  return voters;
}

Result<Voters> ParseVoterList(const std::string& list) {
  Voters voters;
  std::istringstream stream(list);
  for (std::string item; std::getline(stream, item, ',');) {
    std::int64_t id = -1;
    if (*std::from_chars(item.data(), item.data() + item.size(), id).ptr != '\0' || id < 0) {
      return Status::InvalidArgument("--voters: \"" + item + "\" is not a server ID");
    }
    voters.ids.insert(id);
  }
  return voters;
}

Result<ElectionResult> ElectServer(const std::vector<std::string>& directories, const Voters& voters) {
  std::vector<ServerFiles> servers;
  Revision next_epoch = 0;
  for (const std::string& directory : directories) {
    ASSIGN_OR_RETURN(ServerFiles server, ServerFiles::Open(directory));
    ASSIGN_OR_RETURN(const Revision next_of_server, server.NextEpochZxid());
    next_epoch = std::max(next_epoch, next_of_server);
    servers.push_back(std::move(server));
  }
  RETURN_IF_ERROR(CheckMajority(servers, voters));
  const auto vote = [](const ServerFiles& server) { return std::pair(server.current_epoch, server.last_zxid); };
  return ElectionResult{*std::ranges::max_element(servers, {}, vote), next_epoch};
}

}  // namespace quorate::cli::zookeeper
