#include "cli/consul_compat/switching/leader_watch.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include "base/quantities.h"
#include "client/retry.h"
#include "frontend/consul/input.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::consul {

namespace {

// Parses "[{Suffrage:Voter ID:1 Address:10.0.0.1:8300} {Suffrage:Nonvoter ...}]".
std::vector<std::string> ParseVoterAddresses(std::string_view configuration) {
  constexpr std::string_view kAddressField = " Address:";
  std::vector<std::string> addresses;
  for (const auto part : configuration | std::views::split('}')) {
    const std::string_view server(part);
    const std::size_t field = server.find(kAddressField);
    if (server.contains("{Suffrage:Voter ") && field != std::string_view::npos)
      addresses.emplace_back(server.substr(field + kAddressField.size()));
  }
  return addresses;
}

bool LacksQuorum(const std::vector<std::string>& voters, const std::vector<std::string>& stopped) {
  const auto is_stopped = [&stopped](const std::string& voter) { return std::ranges::contains(stopped, voter); };
  return !voters.empty() && std::cmp_greater_equal(2 * std::ranges::count_if(voters, is_stopped), voters.size());
}

}  // namespace

ConsulLeadership ReadLeadership(const LocalConsul& consul) {
  const Result<std::string> self = consul.Get("agent/self");
  if (!self.ok()) return {};

  frontend::consul::Input input(*self);
  const frontend::consul::Value raft = input["Stats"]["raft"];
  const auto number = [&raft](const char* name) { return ParseInteger<std::uint64_t>(raft[name].Text()).value_or(0); };
  if (raft["state"].Text() != "Leader") return {};
  return {.term = number("term"),
          .last_index = number("LastLogIndex"),
          .has_applied_all = number("AppliedIndex") == number("LastLogIndex") && number("FSMPending") == 0,
          .voters = ParseVoterAddresses(raft["LatestConfiguration"].Text())};
}

// Only a refusal shows that a server has stopped. One that cannot be reached may have another leader.
std::vector<std::string> LeaderWatch::FindStoppedServers() const {
  constexpr double kConnectTimeoutSeconds = 0.25;
  std::vector<std::string> stopped;
  for (const ConsulServerAddress& server : others_) {
    const Status probed = ProbePort({server.raft.host, server.raft.port}, kConnectTimeoutSeconds);
    if (probed.code() == StatusCode::kFailedPrecondition) stopped.push_back(server.raft.ToString());
  }
  return stopped;
}

void LeaderWatch::Run(const std::stop_token& stop) {
  client::Retry poll({.pause = std::chrono::milliseconds(100)});
  for (ConsulLeadership last; !stop.stop_requested(); poll.Pause()) {
    const std::vector<std::string> stopped = FindStoppedServers();
    if (last_term_ == 0 && !stopped.empty()) last = ReadLeadership(consul_);
    last_term_ = LacksQuorum(last.voters, stopped) ? last.term : 0;
  }
}

}  // namespace quorate::cli::consul
