#include "cli/consul_compat/switching/leader_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/quantities.h"
#include "frontend/consul/input.h"
#include "toolkit/blocking_http.h"

namespace quorate::cli::consul {

ConsulLeadership ReadLeadership(const LocalConsul& consul, std::size_t other_count) {
  const Result<std::string> self = consul.Get("agent/self");
  if (!self.ok()) return {};

  frontend::consul::Input input(*self);
  const frontend::consul::Value raft = input["Stats"]["raft"];
  const auto number = [&raft](const char* name) { return ParseInteger<std::uint64_t>(raft[name].Text()).value_or(0); };
  if (raft["state"].Text() != "Leader" || number("NumPeers") != other_count) return {};
  return {.term = number("term"),
          .last_index = number("LastLogIndex"),
          .has_applied_all = number("AppliedIndex") == number("LastLogIndex") && number("FSMPending") == 0};
}

void LeaderWatch::Run(const std::stop_token& stop) {
  constexpr auto kInterval = std::chrono::milliseconds(100);
  constexpr double kConnectTimeoutSeconds = 0.25;
  const std::size_t quorum = (others_.size() + 1) / 2 + 1;
  // Only a refusal shows that a server has stopped. One that cannot be reached may have another leader.
  const auto may_run = [](const ConsulServerAddress& server) {
    return ProbePort({server.raft.host, server.raft.port}, kConnectTimeoutSeconds).code() !=
           StatusCode::kFailedPrecondition;
  };

  for (; !stop.stop_requested(); std::this_thread::sleep_for(kInterval)) {
    if (std::cmp_greater_equal(1 + std::ranges::count_if(others_, may_run), quorum)) {
      last_term_ = 0;
    } else if (last_term_ == 0) {
      last_term_ = ReadLeadership(consul_, others_.size()).term;
    }
  }
}

}  // namespace quorate::cli::consul
