#include "cli/common/connection_report.h"

#include <algorithm>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <utility>

#include "cli/common/json.h"

namespace quorate::cli {
namespace {

constexpr double kProbeTimeoutSeconds = 1;

struct EndpointProbe {
  std::string endpoint;
  bool answered = false;
  bool knows_leader = false;
  std::string description;
};

// Returns the name of `leader` from the member list, or its id in hex if the name is unknown.
std::string LookUpLeaderName(client::EtcdClient& client, std::uint64_t leader) {
  const Result<etcdserverpb::MemberListResponse> members = client.MemberList({});  // A local read; needs no leader.
  if (members.ok()) {
    for (const etcdserverpb::Member& member : members->members()) {
      if (member.id() == leader && !member.name().empty()) return member.name();
    }
  }
  return Hex(leader);
}

// REQUIRES: `arguments` names exactly one endpoint.
EndpointProbe ProbeEndpoint(const ConnectionArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoint = Endpoints(arguments);
  EndpointProbe probe;
  probe.endpoint = endpoint.ok() ? endpoint->front().ToString() : arguments.endpoints;
  if (!endpoint.ok()) {
    probe.description = endpoint.status().message();
    return probe;
  }
  client::ClientOptions options;
  options.timeout_ns = arguments.timeout_ns();
  client::EtcdClient client(*endpoint, options);
  const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
  if (!status.ok()) {
    const std::string redundant_prefix = "connect: " + probe.endpoint + ": ";
    const std::string error = status.status().message();
    probe.description =
        "does not answer: " + (error.starts_with(redundant_prefix) ? error.substr(redundant_prefix.size()) : error);
    return probe;
  }
  probe.answered = true;
  probe.knows_leader = status->leader() != 0;
  if (!probe.knows_leader) {
    probe.description = "answers, but has no leader";
  } else if (status->leader() == status->header().member_id()) {
    probe.description = "answers, and is the leader";
  } else {
    probe.description = "answers; the leader is " + LookUpLeaderName(client, status->leader());
  }
  return probe;
}

std::string AdviceForProbes(const std::vector<EndpointProbe>& probes) {
  const auto any_probe = [&](bool EndpointProbe::*field) {
    return std::any_of(probes.begin(), probes.end(), std::mem_fn(field));
  };
  const bool any_unreachable = !std::all_of(probes.begin(), probes.end(), std::mem_fn(&EndpointProbe::answered));
  if (!any_probe(&EndpointProbe::answered)) {
    return "Is a server running? Start a cluster with `quorate local`, or set --endpoints or QUORATE_ENDPOINTS to the "
           "address of an existing one.";
  }
  if (!any_probe(&EndpointProbe::knows_leader)) {
    return "Without a leader, the cluster accepts no writes and serves only --serializable reads. More than half of "
           "the members must be running and able to reach each other: start the members that are down. `quorate "
           "doctor` shows which members are missing, and what to do if they are lost.";
  }
  return any_unreachable
             ? "The cluster has a leader: try again without the endpoints that do not answer."
             : "The cluster has a leader: try again, with a longer --timeout if it is busy. `quorate doctor` finds "
               "slow disks and members that are behind.";
}

}  // namespace

std::string DiagnoseConnectionFailure(const std::vector<ConnectionArguments>& connections) {
  std::vector<std::future<EndpointProbe>> pending_probes;
  std::set<std::string> seen;
  for (const ConnectionArguments& arguments : connections) {
    const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
    if (!endpoints.ok()) continue;
    for (const client::Endpoint& endpoint : *endpoints) {
      if (!seen.insert(endpoint.ToString()).second) continue;
      ConnectionArguments single_endpoint = arguments;
      single_endpoint.endpoints = endpoint.Url();
      single_endpoint.timeout_seconds = kProbeTimeoutSeconds;
      pending_probes.push_back(std::async(std::launch::async, ProbeEndpoint, std::move(single_endpoint)));
    }
  }
  std::vector<EndpointProbe> probes;
  std::string report;
  for (std::future<EndpointProbe>& pending : pending_probes) {
    probes.push_back(pending.get());
    report += "  " + probes.back().endpoint + " " + probes.back().description + "\n";
  }
  return report + AdviceForProbes(probes) + "\n";
}

}  // namespace quorate::cli
